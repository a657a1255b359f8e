//! Chooses the ledger of each commodity in a journal, and the scale of new ledgers.

use std::collections::BTreeMap;

use clap::Args;
use quorate_client::ledgers::Ledger;
use quorate_interchange::journal::{Commodity, Unit};
use quorate_machine::{ASSET_LEN_MAX, SCALE_MAX, id};

/// Common currencies that have cents. Only a user knows the scale of any other asset: all amounts in the first file can be whole.
const WITH_CENTS: &str = "AED ARS AUD BDT BGN BRL CAD CHF CNY COP CZK DKK EGP EUR GBP HKD HUF IDR ILS INR KES KZT MAD MXN MYR NGN NOK \
    NZD PEN PHP PKR PLN QAR RON RSD RUB SAR SEK SGD THB TRY TWD UAH USD ZAR";

/// The options for commodities.
#[derive(Debug, Args)]
pub struct Units {
    /// Asset code of a commodity, such as '$=USD'. The option can be repeated.
    #[arg(long = "commodity", value_name = "NAME=CODE", value_parser = commodity)]
    commodities: Vec<(String, String)>,
    /// Decimal places of a new ledger, such as EUR=2. They never change. The option can be repeated [default: 2 for common currencies with cents].
    #[arg(long = "scale", value_name = "CODE=PLACES", value_parser = scale)]
    scales: Vec<(String, u8)>,
    /// Round amounts that have more decimal places than their ledger.
    #[arg(long)]
    round: bool,
}

fn commodity(text: &str) -> Result<(String, String), String> {
    let (name, code) = text
        .rsplit_once('=')
        .filter(|(_, code)| is_asset(code))
        .ok_or("write the commodity and its asset code, such as '$=USD'")?;
    Ok((name.to_owned(), code.to_owned()))
}

/// Returns the id of a ledger, and its scale.
fn scale(text: &str) -> Result<(String, u8), String> {
    let (code, places) = text.split_once('=').unwrap_or_default();
    match places.parse() {
        Ok(places) if is_asset(code) && places <= SCALE_MAX => Ok((code.to_lowercase(), places)),
        _ => Err(format!(
            "write an asset code and 0 to {SCALE_MAX} decimal places, such as EUR=2"
        )),
    }
}

/// Returns true if `code` can be an asset, and in lower case the id of its ledger.
fn is_asset(code: &str) -> bool {
    id::is_valid(code) && code.len() <= ASSET_LEN_MAX && !code.contains([':', '@'])
}

/// Returns the option that gives the commodity `name` a code, for a shell.
fn code_option(name: &str) -> String {
    format!("--commodity '{}=CODE'", name.replace('\'', "'\\''"))
}

impl Units {
    /// Returns the ledger of each of the `commodities` in `file`. The error names every commodity that needs an option.
    pub fn choose(
        &self,
        file: &str,
        commodities: &BTreeMap<String, Commodity>,
        ledgers: &[Ledger],
    ) -> Result<BTreeMap<String, Unit>, String> {
        let mut units = self.assets(file, commodities, ledgers)?;
        let existing: BTreeMap<_, _> = ledgers
            .iter()
            .map(|ledger| (ledger.id.clone(), ledger.scale))
            .collect();
        let mut fixed = existing.clone();
        for (ledger, wanted) in &self.scales {
            if !existing.contains_key(ledger) && units.values().all(|unit| unit.ledger != *ledger) {
                return Err(format!(
                    "--scale: no commodity of {file} belongs to the ledger {ledger}"
                ));
            }
            let scale = *fixed.entry(ledger.clone()).or_insert(*wanted);
            if scale != *wanted {
                return Err(format!(
                    "--scale: the ledger {ledger} has the scale {scale}, which cannot change. Another asset code in --commodity gives a new ledger"
                ));
            }
        }
        let (mut unknown, mut too_fine) = (Vec::new(), Vec::new());
        for (
            name,
            Unit {
                ledger,
                asset,
                scale,
            },
        ) in &mut units
        {
            let Commodity {
                places,
                finest: (amount, line),
                ..
            } = &commodities[name];
            let has_cents = WITH_CENTS.split(' ').any(|code| code == asset);
            let Some(known) = fixed.get(ledger).copied().or(has_cents.then_some(2)) else {
                unknown.push(format!(
                    "{file}: the new ledger {ledger} needs its number of decimal places, which never changes. For this file, --scale {asset}={} is enough",
                    places.min(&SCALE_MAX)
                ));
                continue;
            };
            *scale = known;
            let places = amount.needed_places();
            if places > known && !self.round {
                let remedy = if existing.contains_key(ledger) {
                    let option = code_option(name);
                    format!(
                        "the ledger has {scale}: use --round, or move {asset} to a new ledger with {option}"
                    )
                } else {
                    format!(
                        "the new ledger {ledger} would have {scale}: use --round, or --scale {asset}={places}"
                    )
                };
                too_fine.push(format!(
                    "{file}, line {line}: \"{amount}\" has {places} decimal places, {remedy}"
                ));
            }
        }
        unless_any(&unknown)?;
        unless_any(&too_fine).map(|()| units)
    }

    /// Returns the ledger and the asset of each commodity, still without a scale.
    fn assets(
        &self,
        file: &str,
        commodities: &BTreeMap<String, Commodity>,
        ledgers: &[Ledger],
    ) -> Result<BTreeMap<String, Unit>, String> {
        let codes: BTreeMap<_, _> = self.commodities.iter().cloned().collect();
        let mut assets: BTreeMap<_, _> = ledgers
            .iter()
            .map(|ledger| (ledger.id.clone(), &ledger.asset))
            .collect();
        let (mut units, mut problems) = (BTreeMap::new(), Vec::new());
        let mut in_order = Vec::from_iter(commodities);
        in_order.sort_by_key(|(_, commodity)| commodity.line);
        for (name, Commodity { line, .. }) in in_order {
            let asset = codes.get(name).unwrap_or(name);
            let ledger = asset.to_lowercase();
            let known = *assets.entry(ledger.clone()).or_insert(asset);
            let why = if !is_asset(asset) {
                format!("the commodity {name:?} needs an asset code, such as USD or EUR:")
            } else if known != asset {
                format!(
                    "the ledger {ledger} is for {known}, not for {asset}: choose another asset code with"
                )
            } else {
                units.insert(
                    name.clone(),
                    Unit {
                        ledger,
                        asset: asset.clone(),
                        scale: 0,
                    },
                );
                continue;
            };
            problems.push(format!("{file}, line {line}: {why} {}", code_option(name)));
        }
        unless_any(&problems).map(|()| units)
    }
}

fn unless_any(problems: &[String]) -> Result<(), String> {
    problems
        .is_empty()
        .then_some(())
        .ok_or_else(|| problems.join("\n"))
}
