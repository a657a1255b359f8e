//! The accounts of a journal, beside those that the cluster has. A journal has few, so they stay in memory.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::Ask;
use quorate_client::accounts::{AccountState, AccountTerms, NormalSide};
use quorate_client::ledgers::Limits;
use quorate_interchange::journal::{self, JournalAccounts, NAME, changes, full_name, short_id};
use quorate_interchange::{Transfer, Unreadable};
use quorate_machine::{decimal, id};

use crate::cli::Global;
use crate::cli::import::cluster::{each, find};
use crate::cli::import::input::unusable;
use crate::cli::import::posted::Sources;
use crate::cli::import::rehearsal::Rehearsal;
use crate::cli::import::scratch::Stored;
use crate::cli::import::send::create_account;
use crate::cli::output::Result;
use crate::cli::unit::Unit;

#[derive(Default)]
pub struct AccountsOfJournal {
    in_file: JournalAccounts,
    /// Those that the cluster has, and those of the old versions of its transactions.
    present: BTreeMap<String, AccountState>,
    /// Those that have transfers, by their ids in the journal.
    pub used: BTreeSet<String>,
    /// The ledger of each account that the transactions to post need.
    needed: BTreeMap<String, String>,
    /// Those of them that the cluster lacks, in the order of their first use.
    missing: Vec<String>,
}

impl AccountsOfJournal {
    pub fn new(in_file: JournalAccounts) -> AccountsOfJournal {
        AccountsOfJournal {
            in_file,
            ..AccountsOfJournal::default()
        }
    }

    /// Lists the accounts of the cluster. Returns those that can have transactions of the journal, and the log index of the list.
    /// If the journal `has_ids` of an export, these are all.
    pub async fn read(&mut self, global: &Global, has_ids: bool) -> Result<(Sources, u64)> {
        let (mut sources, names) = (Sources::default(), &self.in_file.names);
        let look = |state: AccountState| {
            let (asset, sums) = (&state.balance.asset, state.balance.sums);
            let short = short_id(&state.id, asset);
            // An edit can change all accounts of a transaction, so those of the file are not enough.
            if sums.debits_posted > 0 && (has_ids || short != state.id) {
                sources.add(&state);
            }
            let in_journal = format!("{short}@{asset}");
            if sums != Default::default() && names.contains_key(&in_journal) {
                self.used.insert(in_journal);
            }
            if names.contains_key(&state.id) {
                self.present.insert(state.id.clone(), state);
            }
        };
        let index = each(global, "/v1/accounts", look).await?;
        Ok((sources, index))
    }

    /// Reads the accounts of the posted `chains` that the journal lacks.
    pub async fn read_others(
        &mut self,
        global: &Global,
        chains: impl Iterator<Item = Stored<Vec<Transfer>>>,
    ) -> Result {
        let mut ids = BTreeSet::new();
        for chain in chains {
            ids.extend(
                chain?
                    .iter()
                    .flat_map(Transfer::accounts)
                    .map(str::to_owned),
            );
        }
        ids.retain(|id| !self.present.contains_key(id));
        self.present
            .extend(find(global, "accounts", ids.iter().map(String::as_str)).await?);
        Ok(())
    }

    /// Notes the accounts of a `chain` that will be posted, and adds their problems to `wrong`.
    pub fn need(&mut self, chain: &[Transfer], wrong: &mut Unreadable) {
        for transfer in chain {
            let checked = transfer.accounts().into_iter().try_for_each(|id| {
                let present = self.present.get(id);
                if !self.needed.contains_key(id) {
                    self.needed
                        .insert(id.to_owned(), transfer.ledger.clone().unwrap_or_default());
                    self.missing
                        .extend(present.is_none().then(|| id.to_owned()));
                }
                match present {
                    Some(state) if state.closed => Err(format!(
                        "the account {id} is closed. Open it again: quorate account reopen {id}"
                    )),
                    Some(state) => transfer.check_ledger(id, &state.ledger),
                    None => Ok(()),
                }
            });
            wrong.note(transfer.line, checked);
        }
    }

    /// Returns the ledgers of the needed accounts.
    pub fn ledgers(&self) -> BTreeSet<&str> {
        self.needed.values().map(String::as_str).collect()
    }

    fn needed_present(&self) -> impl Iterator<Item = &AccountState> {
        self.needed.keys().filter_map(|id| self.present.get(id))
    }

    pub fn have_limits(&self) -> bool {
        self.needed_present()
            .any(|state| state.limits != Limits::default())
    }

    /// Returns the id of each missing account, and the request that creates it.
    pub fn creations(&self) -> Vec<(String, Ask)> {
        let creation = |id: &String| {
            let mut terms = AccountTerms::new(id, &self.needed[id]);
            if self.in_file.debit_sides.contains(id) {
                terms = terms.normal_side(NormalSide::Debit);
            }
            if let Some(name) = self.in_file.names.get(id) {
                terms = terms.metadata(NAME, name);
            }
            (id.clone(), create_account(&terms))
        };
        self.missing.iter().map(creation).collect()
    }

    /// Returns a copy of the needed accounts, as they would be after their creation. `units` has the ledgers of the journal by their ids.
    pub fn copy(&self, units: &BTreeMap<&str, &journal::Unit>) -> Stored<Rehearsal> {
        let mut rehearsal = Rehearsal::new()?;
        for state in self.needed_present() {
            rehearsal.add_present(state)?;
        }
        for id in &self.missing {
            let journal::Unit {
                ledger,
                asset,
                scale,
            } = units[&*self.needed[id]].clone();
            let ledger = rehearsal.add_ledger(&ledger, || Unit { scale, asset }, 0);
            rehearsal.add_account(id, ledger, Default::default(), None)?;
        }
        Ok(rehearsal)
    }

    /// Fails if an existing account has another full name than in the journal. Its id then belongs to two accounts.
    pub fn check_names(&self) -> Result {
        for state in self.present.values() {
            let account = &state.account;
            let old = full_name(&account.id, &account.balance.asset, &state.metadata);
            if let (Some(old), Some(new)) = (old, self.in_file.names.get(&account.id))
                && old != new
                && name_of(state) != *new
            {
                let id = &account.id;
                return Err(unusable(&format!(
                    "the account {id} has the name {old:?}, and not {new:?}: rename the one in the journal, for example with the option --alias of hledger"
                )));
            }
        }
        Ok(())
    }

    /// Returns true if the amounts `new` in a journal are an export of the posted amounts `old`. An export calls the account `bank` by its id,
    /// but the account `bank` of a journal has the id `bank@USD`. The accounts are therefore compared by their names.
    pub fn is_export(&self, new: &BTreeMap<&str, String>, old: &BTreeMap<&str, String>) -> bool {
        // Ledgers with the same asset can have different scales.
        fn short(amount: &str) -> &str {
            if amount.contains('.') {
                amount.trim_end_matches('0').trim_end_matches('.')
            } else {
                amount
            }
        }
        let is_in_new = |(id, amount): (&&str, &String)| {
            let Some(known) = self.present.get(*id) else {
                return false;
            };
            let name = name_of(known);
            let end = format!("@{}", known.account.balance.asset);
            new.iter().any(|(new_id, new_amount)| {
                // If several accounts have the same name, an export adds numbers to it.
                let number = self.in_file.names[*new_id].strip_prefix(&name);
                let is_number = |text: &str| text.strip_prefix('-').is_some_and(id::is_digits);
                number.is_some_and(|number| number.is_empty() || is_number(number))
                    && new_id.ends_with(&end)
                    && short(new_amount) == short(amount)
            })
        };
        new.len() == old.len() && old.iter().all(is_in_new)
    }
}

/// Returns the name of an account in a journal, in a form that hledger and ledger read as nothing but a name.
pub fn name_of(state: &AccountState) -> String {
    let (id, asset) = (&state.id, &state.balance.asset);
    let is_plain = |name: &&str| {
        let is_virtual = name.starts_with(['(', '[', '<']) && name.ends_with([')', ']', '>']);
        let is_word = |word: &str| {
            !word.is_empty() && !word.contains(|c: char| c.is_whitespace() || c.is_control())
        };
        !is_virtual && !name.starts_with(['*', '!', ';', ':']) && name.split(' ').all(is_word)
    };
    let name = full_name(id, asset, &state.metadata).filter(is_plain);
    let mut name = name.unwrap_or_else(|| short_id(id, asset)).to_owned();
    // ledger drops empty parts of a name, and reads these first words as directives.
    while name.contains("::") {
        name = name.replace("::", ":_:");
    }
    if matches!(name.split(' ').next(), Some("assert" | "check" | "expr")) {
        name.insert_str(0, "x-");
    }
    name
}

/// The number of decimal places of each ledger.
pub type Scales<'a> = BTreeMap<&'a str, u8>;

/// Returns the amounts by which a transaction changes the balances of its accounts, as decimal numbers.
pub fn amounts<'a>(chain: &'a [Transfer], scales: &Scales<'_>) -> BTreeMap<&'a str, String> {
    let mut of_accounts: BTreeMap<&str, u8> = BTreeMap::new();
    for transfer in chain {
        let ledger = transfer.ledger.as_deref().unwrap_or_default();
        let scale = scales.get(ledger).copied().unwrap_or_default();
        of_accounts.insert(&transfer.debit_account, scale);
        of_accounts.insert(&transfer.credit_account, scale);
    }
    let changes = changes(chain).into_iter();
    changes
        .map(|(id, change)| (id, decimal::format_signed(change, of_accounts[id])))
        .collect()
}
