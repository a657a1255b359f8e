//! Changes of accounts and transfers, for the commands `quorate account`, `quorate transfer` and `quorate transaction`.

use clap::Args;
use quorate_client::ledgers::Change;

use super::arguments::check_once;
use super::output::Result;

/// Metadata to change.
#[derive(Debug, Args)]
pub struct Pairs {
    /// Metadata to set. Without a value, as in `coupon=`, it is removed.
    #[arg(required = true, value_name = "KEY=VALUE", value_parser = pair)]
    pub pairs: Vec<(String, String)>,
}

impl Pairs {
    /// Returns the change that sets and removes these pairs.
    pub fn into_change(self) -> Result<Change> {
        check_once("metadata", self.pairs.iter().map(|(name, _)| name))?;
        let value = |text: String| (!text.is_empty()).then_some(text);
        let pairs = self.pairs.into_iter();
        Ok(Change {
            metadata: pairs.map(|(name, text)| (name, value(text))).collect(),
            closed: None,
        })
    }
}

/// Parses a name and a value, such as `order=77`.
pub fn pair(text: &str) -> Result<(String, String), String> {
    let (key, value) = text
        .split_once('=')
        .ok_or("write metadata as KEY=VALUE, such as order=77")?;
    Ok((key.to_owned(), value.to_owned()))
}
