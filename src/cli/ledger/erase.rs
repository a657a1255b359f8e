//! The command `quorate account erase`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use futures_util::{StreamExt as _, stream};
use quorate_client::api::ledgers::AccountState;
use quorate_client::api::transfers::TransactionBody;
use quorate_client::ledgers::{Change, path};
use quorate_client::{Ask, Client, Level, Repeat};
use quorate_machine::{id, personal};
use serde_json::json;

use crate::cli::Global;
use crate::cli::arguments::checked_id;
use crate::cli::format::{decode, record_lines, tell};
use crate::cli::import::{Pages, check_whole};
use crate::cli::output::{Exit, Failure, Result, hint};

/// Maximum number of concurrent requests.
const AT_ONCE: usize = 32;

/// Erase the metadata named personal.* of an account and of its transfers. This cannot be undone.
#[derive(Debug, Args)]
#[command(after_help = "Example:
  quorate account erase users:alice

Transactions are erased as a whole, also their postings between other accounts. Repeating the command is harmless.
The exit code is 10 if such pairs remain because they were stored before cluster version 8.")]
pub struct Erase {
    /// Id of the account.
    #[arg(value_parser = checked_id)]
    id: String,
}

/// The personal names of an account, or of all postings of a transaction.
#[derive(Default)]
struct Names {
    erasable: BTreeSet<String>,
    /// Names whose values are in the records. Removing such a pair would only write its value once more.
    lasting: BTreeSet<String>,
}

impl Names {
    fn add(&mut self, metadata: &BTreeMap<String, String>, erasable: &[String]) {
        for name in metadata.keys().filter(|name| personal::is_name(name)) {
            if erasable.contains(name) {
                self.erasable.insert(name.clone());
            } else {
                self.lasting.insert(name.clone());
            }
        }
    }
}

/// What the command has done so far.
#[derive(Default)]
struct Tally {
    of_account: usize,
    of_transfers: usize,
    /// Number of the pairs that cannot be erased, and the first of them.
    lasting: usize,
    example: Option<String>,
}

impl Tally {
    fn note_lasting(&mut self, id: &str, names: &Names) {
        self.lasting += names.lasting.len();
        if let Some(name) = names.lasting.first() {
            self.example
                .get_or_insert_with(|| format!("{name} of {id}"));
        }
    }
}

/// Erases the values with these `names` of the object at `target`, and returns their number.
async fn erase(
    global: &Global,
    client: &Client,
    target: String,
    names: BTreeSet<String>,
) -> Result<usize> {
    let count = names.len();
    if count > 0 {
        let change = Change {
            metadata: names.into_iter().map(|name| (name, None)).collect(),
            closed: None,
        };
        // A repetition does no harm, and the cluster has limited room for idempotency keys.
        let ask = Ask::patch(target, &change, Repeat::ById);
        global.ask_of(client, &ask).await?;
    }
    Ok(count)
}

impl Erase {
    pub async fn run(self, global: &Global) -> Result {
        let (client, mut tally) = (global.client()?, Tally::default());
        let target = path("accounts", &self.id, "");
        let ask = Ask::read(target.clone(), Level::Leader);
        let account: AccountState = decode(&global.ask_of(&client, &ask).await?)?;
        let mut names = Names::default();
        names.add(&account.metadata, &account.erasable);
        tally.note_lasting(&self.id, &names);
        tally.of_account = erase(global, &client, target, names.erasable).await?;
        self.erase_transfers(global, &client, &mut tally).await?;

        let counts = [
            ("erased_of_account", tally.of_account),
            ("erased_of_transfers", tally.of_transfers),
            ("not_erasable", tally.lasting),
        ];
        let lines = [
            ("erased of the account", tally.of_account.to_string()),
            ("erased of its transfers", tally.of_transfers.to_string()),
            ("not erasable", tally.lasting.to_string()),
        ];
        let counts = json!(BTreeMap::from(counts));
        tell(global.output, &record_lines(&lines), &counts);
        if let Some(example) = tally.example {
            let why = format!(
                "{example} cannot be erased and stays readable, because it was stored before cluster version 8"
            );
            return Err(Failure::new(Exit::Incomplete, why));
        }
        hint("the bytes leave the disks later: quorate wipe status");
        Ok(())
    }

    async fn erase_transfers(&self, global: &Global, client: &Client, tally: &mut Tally) -> Result {
        // The newest come first, so that an old period file that is missing stops the command as late as possible.
        let ask = Ask::read("/v1/transactions", Level::Leader)
            .param("account", Some(&self.id))
            .param("sort", Some("-created_at"));
        let mut pages = Pages::asked_by(ask);
        while let Some(page) = pages.next::<TransactionBody>(global, client).await? {
            let mut erasures = Vec::new();
            for transaction in &page.data {
                let mut names = Names::default();
                for posting in &transaction.postings {
                    if let Some(metadata) = &posting.metadata {
                        names.add(metadata, &posting.erasable);
                    }
                }
                tally.note_lasting(&transaction.id, &names);
                let own_target = |id: &str| path("transfers", id, "");
                if names.erasable.is_disjoint(&names.lasting) {
                    erasures.push((own_target(&transaction.id), names.erasable));
                    continue;
                }
                // A change of all postings would also remove the pairs that cannot be erased.
                for posting in &transaction.postings {
                    let first = (posting.id == transaction.id).then(|| id::posting(&posting.id, 1));
                    let target = own_target(first.as_ref().unwrap_or(&posting.id));
                    erasures.push((target, BTreeSet::from_iter(posting.erasable.clone())));
                }
            }
            let mut results = stream::iter(erasures)
                .map(|(target, names)| erase(global, client, target, names))
                .buffered(AT_ONCE);
            while let Some(count) = results.next().await {
                tally.of_transfers += count?;
            }
            // A transfer whose metadata is unknown may have values, so the command must not report success.
            let postings = page.data.iter().flat_map(|own| &own.postings);
            let mut unknown = postings.filter(|posting| posting.metadata.is_none());
            unknown.try_for_each(check_whole)?;
        }
        Ok(())
    }
}
