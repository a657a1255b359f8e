//! Finds the old versions of edited transactions among the imported ones that a journal lacks.
//!
//! Such a transaction can also belong to another journal, like the rent of last year, and `--edited replace` must not reverse that. The
//! further it is from the dates of the journal, the more it must therefore resemble a new transaction. Doubtful cases get a note.
//! Memory grows with the journal, and not with the number of posted transactions.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::rc::Rc;

use quorate_interchange::Transfer;
use quorate_interchange::journal::{DATE, DESCRIPTION, OPENING, changes, field};

use super::selection::Selection;
use crate::cli::output::note;

/// Maximum number of transactions that a note lists.
const LISTED_MAX: usize = 10;

/// A transaction of the journal, and the posted one that it stands for.
pub struct Versions {
    pub new: Vec<Transfer>,
    pub old: Vec<Transfer>,
}

/// What two versions of a transaction share.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Likeness {
    AllButComment,
    DateAndDescription,
    DateAndPostings,
    DescriptionAndPostings,
    DateAndAmounts,
    Postings,
    DateAndAccounts,
    DescriptionAndAccounts,
}

/// A likeness with the shared values.
type Key = (Likeness, String);

impl Likeness {
    /// All kinds, the most convincing first.
    const ALL: [Likeness; 8] = [
        Likeness::AllButComment,
        Likeness::DateAndDescription,
        Likeness::DateAndPostings,
        Likeness::DescriptionAndPostings,
        Likeness::DateAndAmounts,
        Likeness::Postings,
        Likeness::DateAndAccounts,
        Likeness::DescriptionAndAccounts,
    ];

    fn key(self, chain: &[Transfer]) -> Key {
        let (date, description, postings) = (
            field(chain, DATE),
            field(chain, DESCRIPTION),
            changes(chain),
        );
        let values = match self {
            Likeness::AllButComment => format!("{date} {postings:?} {description}"),
            Likeness::DateAndDescription => format!("{date} {description}"),
            Likeness::DateAndPostings => format!("{date} {postings:?}"),
            Likeness::DescriptionAndPostings => format!("{postings:?} {description}"),
            Likeness::DateAndAmounts => {
                let mut amounts: Vec<_> = postings.values().collect();
                amounts.sort_unstable();
                format!("{date} {amounts:?} {:?}", chain[0].ledger)
            }
            Likeness::Postings => format!("{postings:?}"),
            Likeness::DateAndAccounts => format!("{date} {:?}", postings.keys()),
            Likeness::DescriptionAndAccounts => format!("{:?} {description}", postings.keys()),
        };
        (self, values)
    }
}

/// The posted transactions with one key.
#[derive(Default)]
struct Candidates {
    /// Number of new transactions with the key.
    wanted: usize,
    /// Posted ones from the period of the journal.
    near: Vec<Rc<[Transfer]>>,
    /// The last posted one from another period, and the number of all of them.
    far: Option<(Rc<[Transfer]>, usize)>,
}

/// Number of further candidates that are kept for a key, because a better likeness can take some away.
const SPARE: usize = 8;

/// The search for old versions.
pub struct Edits<'a> {
    selection: &'a Selection,
    /// The first and the last date in the journal.
    dates: [String; 2],
    /// The accounts of the journal.
    accounts: HashSet<String>,
    /// Number of transactions in the journal.
    len: usize,
    /// Set if a part of the journal was imported before.
    is_repeated: bool,
    candidates: HashMap<Key, Candidates>,
    /// Ids of the posted transactions that belong to new ones.
    taken: HashSet<String>,
    /// Number of compared transactions from the period of the journal, and some of them.
    near: (usize, Vec<Rc<[Transfer]>>),
    /// For each month outside that period, the number of compared transactions with an account of the journal.
    far: BTreeMap<String, usize>,
    /// The last date of imported opening balances with an account of the journal.
    opened: String,
}

fn month(date: &str) -> &str {
    date.get(..7).unwrap_or(date)
}

fn year(chain: &[Transfer]) -> i32 {
    field(chain, DATE)
        .get(..4)
        .and_then(|year| year.parse().ok())
        .unwrap_or_default()
}

fn describe(chain: &[Transfer]) -> String {
    format!(
        "{} {:?} ({})",
        field(chain, DATE),
        field(chain, DESCRIPTION),
        chain[0].id
    )
}

impl<'a> Edits<'a> {
    /// Prepares the search for a journal with these `transactions`.
    pub fn new(transactions: &[Vec<Transfer>], selection: &'a Selection) -> Edits<'a> {
        let dates = transactions.iter().map(|chain| field(chain, DATE));
        let accounts = transactions
            .iter()
            .flat_map(|chain| changes(chain).into_keys());
        Edits {
            selection,
            dates: [dates.clone().min(), dates.max()]
                .map(|date| date.unwrap_or_default().to_owned()),
            accounts: accounts.map(str::to_owned).collect(),
            len: transactions.len(),
            is_repeated: false,
            candidates: HashMap::new(),
            taken: HashSet::new(),
            near: (0, Vec::new()),
            far: BTreeMap::new(),
            opened: String::new(),
        }
    }

    /// Sets the transactions of the journal that are not posted.
    pub fn look_for(&mut self, new: &[Vec<Transfer>]) {
        self.is_repeated = new.len() < self.len;
        for chain in new {
            for likeness in Likeness::ALL {
                self.candidates
                    .entry(likeness.key(chain))
                    .or_default()
                    .wanted += 1;
            }
        }
    }

    /// Compares a posted transaction that the journal lacks with the new ones.
    pub fn compare(&mut self, old: Vec<Transfer>) {
        let old: Rc<[Transfer]> = old.into();
        let date = field(&old, DATE);
        let shares_account = changes(&old).keys().any(|id| self.accounts.contains(*id));
        if shares_account && !field(&old, OPENING).is_empty() && date > self.opened.as_str() {
            date.clone_into(&mut self.opened);
        }
        let is_excluded = self.selection.is_early(date) || self.selection.is_late(date);
        let covers = |part: fn(&str) -> &str| {
            !is_excluded
                && (self.selection.from.is_some() || part(&self.dates[0]) <= part(date))
                && (self.selection.to.is_some() || part(date) <= part(&self.dates[1]))
        };
        // A file with only new transactions, such as those of the next week, says nothing about the other days of its months.
        let is_within = covers(|date| date);
        let is_near = is_within || self.is_repeated && covers(month);
        if !is_near {
            if shares_account {
                *self.far.entry(month(date).to_owned()).or_default() += 1;
            }
            if let Some(found) = self
                .candidates
                .get_mut(&Likeness::DescriptionAndPostings.key(&old))
            {
                found.far.get_or_insert((old, 0)).1 += 1;
            }
            return;
        }
        for likeness in Likeness::ALL {
            let is_enough = match likeness {
                Likeness::DateAndAmounts => shares_account,
                Likeness::Postings
                | Likeness::DateAndAccounts
                | Likeness::DescriptionAndAccounts => is_within && self.is_repeated,
                _ => true,
            };
            if is_enough
                && let Some(found) = self.candidates.get_mut(&likeness.key(&old))
                && found.near.len() < found.wanted + SPARE
            {
                found.near.push(Rc::clone(&old));
            }
        }
        self.near.0 += 1;
        if self.near.1.len() < LISTED_MAX {
            self.near.1.push(old);
        }
    }

    /// Removes transactions from `new` whose postings are posted as more or fewer transactions. The CSV of two journals of hledger, and that
    /// of ledger, does not always show where a transaction ends if the next one has the same date and description.
    pub fn remove_regrouped(&mut self, new: &mut Vec<Vec<Transfer>>) {
        let key = |chain: &[Transfer]| Likeness::DateAndDescription.key(chain);
        let mut groups: HashMap<Key, Vec<Transfer>> = HashMap::new();
        for chain in new.iter() {
            let Candidates { wanted, near, .. } = &self.candidates[&key(chain)];
            if !near.is_empty() && near.len() != *wanted {
                groups
                    .entry(key(chain))
                    .or_default()
                    .extend_from_slice(chain);
            }
        }
        groups.retain(|key, transfers| {
            changes(&self.candidates[key].near.concat()) == changes(transfers)
        });
        let old = groups.keys().flat_map(|key| &self.candidates[key].near);
        self.taken.extend(old.map(|chain| chain[0].id.clone()));
        let len = new.len();
        new.retain(|chain| !groups.contains_key(&key(chain)));
        if let Some(line) = groups.values().map(|transfers| transfers[0].line).min() {
            note(&format!(
                "{} transactions count as posted, the first in line {line}: posted ones with the same date and description have the same sums. --edited add posts them too",
                len - new.len()
            ));
        }
    }

    /// Returns the date of posted opening balances that already include some of the `new` transactions.
    pub fn later_opening(&self, new: &[Vec<Transfer>]) -> Option<&str> {
        let is_included = |chain: &Vec<Transfer>| field(chain, DATE) < self.opened.as_str();
        new.iter().any(is_included).then_some(&self.opened)
    }

    /// Returns the edited transactions among `new`, and tells the user about the posted ones that stay.
    pub fn finish(mut self, new: &[Vec<Transfer>]) -> Vec<Versions> {
        let mut edited = Vec::new();
        let mut open: Vec<&[Transfer]> = new.iter().map(Vec::as_slice).collect();
        for likeness in Likeness::ALL {
            open.retain(|chain| {
                let found = self.candidates.entry(likeness.key(chain)).or_default();
                while let Some(old) = found.near.pop() {
                    if self.taken.insert(old[0].id.clone()) {
                        edited.push(Versions {
                            new: chain.to_vec(),
                            old: old.to_vec(),
                        });
                        return false;
                    }
                }
                true
            });
        }
        let missing = self.near.0 - self.taken.len();
        if missing > 0 {
            note(&format!(
                "{missing} posted transactions from the same months are not in this file, and stay in the ledger"
            ));
            for old in self
                .near
                .1
                .iter()
                .filter(|old| !self.taken.contains(&old[0].id))
            {
                note(&format!("  {}", describe(old)));
            }
        }
        edited.extend(self.moved(&open));
        edited.sort_by_key(|versions| versions.new[0].line);
        edited
    }

    /// Returns the transactions among `new` whose date was corrected from outside the period of the journal.
    fn moved(&mut self, new: &[&[Transfer]]) -> Vec<Versions> {
        let mut twins = Vec::new();
        for chain in new {
            let found = self
                .candidates
                .get_mut(&Likeness::DescriptionAndPostings.key(chain));
            if let Some((old, count)) = found.and_then(|found| found.far.take()) {
                // A recurring payment stays in its month. Which of its months is found here depends on the order of posting.
                if count == 1 {
                    self.far
                        .entry(month(field(&old, DATE)).to_owned())
                        .and_modify(|others| *others -= 1);
                }
                twins.push((
                    Versions {
                        new: chain.to_vec(),
                        old: old.to_vec(),
                    },
                    count,
                ));
            }
        }
        let (moved, doubtful): (Vec<_>, Vec<_>) =
            twins
                .into_iter()
                .partition(|(Versions { new, old }, count)| {
                    // A month with further transactions belongs to another journal, and so does a payment that recurs.
                    let is_alone = self.far.get(month(field(old, DATE))) == Some(&0);
                    let years_later = year(old) - year(new);
                    let is_typo = *count == 1 && (self.is_repeated || years_later.abs() > 1);
                    is_alone && is_typo && self.selection.has(old)
                });
        let others: usize = self.far.values().sum();
        if !doubtful.is_empty() {
            note(&format!(
                "warning: {} new transactions differ from posted ones of another period only in their date. Both count, also if the date was corrected",
                doubtful.len()
            ));
            for (Versions { new, old }, _) in doubtful.iter().take(LISTED_MAX) {
                note(&format!("  line {}: {}", new[0].line, describe(old)));
            }
        } else if others > 0 && moved.len() < new.len() {
            note(&format!(
                "{others} posted transactions of these accounts from other periods are not in this file, and stay in the ledger"
            ));
        }
        moved.into_iter().map(|(versions, _)| versions).collect()
    }
}
