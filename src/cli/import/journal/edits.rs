//! Finds the old versions of edited transactions among the imported ones that a journal lacks.
//!
//! Such a transaction can also belong to another journal, like the rent of last year, and `--edited replace` must not reverse that. The
//! further it is from the dates of the journal, the more it must therefore resemble a new transaction. Doubtful cases get a note.

use std::collections::{BTreeMap, BTreeSet};

use quorate_interchange::Transfer;
use quorate_interchange::journal::{DATE, DESCRIPTION, OPENING, Transaction, changes, field};
use serde::{Deserialize, Serialize};

use crate::cli::import::scratch::{DiskMap, Stored, Tape};
use crate::cli::import::selection::Selection;
use crate::cli::output::note;

/// Maximum number of transactions that a note lists.
const LISTED_MAX: usize = 10;

/// A transaction of the journal, and the posted one that it stands for.
#[derive(Clone, Serialize, Deserialize)]
pub struct Versions {
    pub new: Vec<Transfer>,
    pub old: Vec<Transfer>,
}

/// What two versions of a transaction share.
#[derive(Clone, Copy)]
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

    /// Returns this likeness with the shared values.
    fn key(self, chain: &[Transfer]) -> String {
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
        format!("{} {values}", self as u8)
    }
}

/// The posted transactions from the period of the journal with one key.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Candidates {
    /// Number of new transactions with the key.
    wanted: usize,
    ids: Vec<String>,
}

/// Number of further candidates that are kept for a key, because a better likeness can take some away.
const SPARE: usize = 8;

/// The dates and the accounts of a journal.
#[derive(Default)]
pub struct Extent {
    /// The first and the last date.
    dates: Option<[String; 2]>,
    accounts: BTreeSet<String>,
}

impl Extent {
    /// Returns true if `chain` has an earlier date than one before it.
    pub fn add(&mut self, chain: &[Transfer]) -> bool {
        let date = field(chain, DATE);
        let [first, last] = self
            .dates
            .get_or_insert_with(|| [date, date].map(str::to_owned));
        if date < first.as_str() {
            date.clone_into(first);
        } else if date > last.as_str() {
            date.clone_into(last);
        }
        self.accounts
            .extend(changes(chain).into_keys().map(str::to_owned));
        date < last.as_str()
    }
}

/// The search for old versions.
pub struct Edits<'a> {
    selection: &'a Selection,
    extent: Extent,
    /// Set if a part of the journal was imported before.
    is_repeated: bool,
    /// The transactions of the journal that are not posted.
    pub new: Tape<Transaction>,
    near: Near,
    far: Far,
    /// The last date of imported opening balances with an account of the journal.
    opened: String,
}

/// The compared transactions from the period of the journal.
#[derive(Default)]
struct Near {
    count: usize,
    /// The id and the description of the first ones.
    listed: Vec<(String, String)>,
    /// Each by its id, until it is found to belong to a new one.
    free: DiskMap<Option<Vec<Transfer>>>,
    taken: usize,
    candidates: DiskMap<Candidates>,
}

impl Near {
    fn take(&mut self, id: &str) -> Stored<Option<Vec<Transfer>>> {
        let old = self.free.update(id, Option::take)?.flatten();
        self.taken += usize::from(old.is_some());
        Ok(old)
    }
}

/// The compared transactions from other periods.
#[derive(Default)]
struct Far {
    /// For each month, the number of those with an account of the journal.
    months: BTreeMap<String, usize>,
    /// For the description and the postings of each new transaction, the last one that has them too, and the number of all these.
    twins: DiskMap<Option<(Vec<Transfer>, usize)>>,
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
    /// Prepares the search for the `new` transactions of a journal with `len` transactions.
    pub fn new(
        new: Tape<Transaction>,
        len: u64,
        extent: Extent,
        selection: &'a Selection,
    ) -> Stored<Edits<'a>> {
        let mut far = Far::default();
        for transaction in new.iter() {
            far.twins.put(
                Likeness::DescriptionAndPostings.key(&transaction?.chain),
                None,
            )?;
        }
        Ok(Edits {
            selection,
            extent,
            is_repeated: new.len() < len,
            new,
            near: Near::default(),
            far,
            opened: String::new(),
        })
    }

    /// Compares a posted transaction that the journal lacks with the new ones.
    pub fn compare(&mut self, old: Vec<Transfer>) -> Stored {
        let date = field(&old, DATE);
        let shares_account = changes(&old)
            .keys()
            .any(|id| self.extent.accounts.contains(*id));
        if shares_account && !field(&old, OPENING).is_empty() && date > self.opened.as_str() {
            date.clone_into(&mut self.opened);
        }
        let is_excluded = self.selection.is_early(date) || self.selection.is_late(date);
        let [first, last] = self
            .extent
            .dates
            .as_ref()
            .map_or(["", ""], |dates| dates.each_ref().map(String::as_str));
        let covers = |part: fn(&str) -> &str| {
            !is_excluded
                && (self.selection.from.is_some() || part(first) <= part(date))
                && (self.selection.to.is_some() || part(date) <= part(last))
        };
        // A file with only new transactions, such as those of the next week, says nothing about the other days of its months.
        let is_within = covers(|date| date);
        let is_near = is_within || self.is_repeated && covers(month);
        if !is_near {
            if shares_account {
                *self.far.months.entry(month(date).to_owned()).or_default() += 1;
            }
            let key = Likeness::DescriptionAndPostings.key(&old);
            return self
                .far
                .twins
                .update(key, |twin| twin.get_or_insert((old, 0)).1 += 1)
                .map(drop);
        }
        // The file of a new period has no near transactions, and then needs none of these keys.
        if self.near.count == 0 {
            self.count_wanted()?;
        }
        let id = old[0].id.clone();
        for likeness in Likeness::ALL {
            let is_enough = match likeness {
                Likeness::DateAndAmounts => shares_account,
                Likeness::Postings
                | Likeness::DateAndAccounts
                | Likeness::DescriptionAndAccounts => is_within && self.is_repeated,
                _ => true,
            };
            if is_enough {
                self.near.candidates.update(likeness.key(&old), |found| {
                    found
                        .ids
                        .extend((found.ids.len() < found.wanted + SPARE).then(|| id.clone()));
                })?;
            }
        }
        self.near.count += 1;
        if self.near.listed.len() < LISTED_MAX {
            self.near.listed.push((id.clone(), describe(&old)));
        }
        self.near.free.put(id, Some(old))
    }

    fn count_wanted(&mut self) -> Stored {
        for transaction in self.new.iter() {
            let chain = transaction?.chain;
            for likeness in Likeness::ALL {
                self.near
                    .candidates
                    .upsert(likeness.key(&chain), |found| found.wanted += 1)?;
            }
        }
        Ok(())
    }

    /// Removes the new transactions whose postings are posted as more or fewer transactions. The CSV of two journals of hledger, and that
    /// of ledger, does not always show where a transaction ends if the next one has the same date and description.
    pub fn remove_regrouped(&mut self) -> Stored {
        if self.near.count == 0 {
            return Ok(());
        }
        let key = |chain: &[Transfer]| Likeness::DateAndDescription.key(chain);
        let mut groups: DiskMap<Vec<Transfer>> = DiskMap::default();
        for transaction in self.new.iter() {
            let chain = transaction?.chain;
            let Candidates { wanted, ids } =
                self.near.candidates.get(key(&chain))?.unwrap_or_default();
            if !ids.is_empty() && ids.len() != wanted {
                groups.upsert(key(&chain), |transfers| transfers.extend(chain))?;
            }
        }
        let (mut regrouped, mut first_line) = (DiskMap::default(), usize::MAX);
        for group in groups.iter() {
            let (key, transfers) = group?;
            let ids = self.near.candidates.get(&key)?.unwrap_or_default().ids;
            let old = ids
                .iter()
                .map(|id| Ok(self.near.free.get(id)?.flatten().unwrap_or_default()));
            if changes(&old.collect::<Stored<Vec<_>>>()?.concat()) == changes(&transfers) {
                ids.iter().try_for_each(|id| self.near.take(id).map(drop))?;
                first_line = first_line.min(transfers[0].line);
                regrouped.put(key, ())?;
            }
        }
        if first_line < usize::MAX {
            let len = self.new.len();
            self.new = self
                .new
                .only(|new| Ok(regrouped.get(key(&new.chain))?.is_none()))?;
            note(&format!(
                "{} transactions count as posted, the first in line {first_line}: posted ones with the same date and description have the same sums. --edited add posts them too",
                len - self.new.len()
            ));
        }
        Ok(())
    }

    /// Returns the date of posted opening balances that already include some of the new transactions. Those are in the order of dates.
    pub fn later_opening(&self) -> Stored<Option<&str>> {
        let first = self.new.iter().next().transpose()?;
        let is_included =
            first.is_some_and(|first| field(&first.chain, DATE) < self.opened.as_str());
        Ok(is_included.then_some(&self.opened))
    }

    /// Returns the edited transactions among the new ones, and tells the user about the posted ones that stay.
    pub fn finish(&mut self) -> Stored<Tape<Versions>> {
        let (mut edited, mut open) = (Tape::default(), None);
        for likeness in Likeness::ALL {
            if self.near.taken == self.near.count {
                break;
            }
            let rest =
                open.as_ref()
                    .unwrap_or(&self.new)
                    .only(|Transaction { chain, .. }| {
                        let key = likeness.key(chain);
                        while let Some(id) = self
                            .near
                            .candidates
                            .update(&key, |found| found.ids.pop())?
                            .flatten()
                        {
                            if let Some(old) = self.near.take(&id)? {
                                return edited
                                    .push(Versions {
                                        new: chain.clone(),
                                        old,
                                    })
                                    .map(|()| false);
                            }
                        }
                        Ok(true)
                    })?;
            open = Some(rest);
        }
        let missing = self.near.count - self.near.taken;
        if missing > 0 {
            note(&format!(
                "{missing} posted transactions from the same months are not in this file, and stay in the ledger"
            ));
            for (id, description) in &self.near.listed {
                if self.near.free.get(id)?.flatten().is_some() {
                    note(&format!("  {description}"));
                }
            }
        }
        self.add_moved(open.as_ref(), &mut edited)?;
        edited.sorted_by(|versions| versions.new[0].line.to_be_bytes().to_vec())
    }

    /// Adds the transactions whose date was corrected from outside the period of the journal to `edited`. `open` has the new ones
    /// without an old version, unless these are all.
    fn add_moved(
        &mut self,
        open: Option<&Tape<Transaction>>,
        edited: &mut Tape<Versions>,
    ) -> Stored {
        let (open, mut twins) = (open.unwrap_or(&self.new), Tape::default());
        for transaction in open.iter() {
            let new = transaction?.chain;
            let key = Likeness::DescriptionAndPostings.key(&new);
            if let Some((old, count)) = self.far.twins.update(key, Option::take)?.flatten() {
                // A recurring payment stays in its month. Which of its months is found here depends on the order of posting.
                if let (1, Some(others)) =
                    (count, self.far.months.get_mut(month(field(&old, DATE))))
                {
                    *others -= 1;
                }
                twins.push((Versions { new, old }, count))?;
            }
        }
        let (mut doubtful, mut listed) = (0, String::new());
        for twin in twins.iter() {
            let (Versions { new, old }, count) = twin?;
            // A month with further transactions belongs to another journal, and so does a payment that recurs.
            let is_alone = self.far.months.get(month(field(&old, DATE))) == Some(&0);
            let is_typo = count == 1 && (self.is_repeated || year(&old).abs_diff(year(&new)) > 1);
            if is_alone && is_typo && self.selection.has(&old) {
                edited.push(Versions { new, old })?;
                continue;
            }
            doubtful += 1;
            if doubtful <= LISTED_MAX {
                listed += &format!("\n  line {}: {}", new[0].line, describe(&old));
            }
        }
        let others: usize = self.far.months.values().sum();
        if doubtful > 0 {
            note(&format!(
                "warning: {doubtful} new transactions differ from posted ones of another period only in their date. Both count, also if the date was corrected{listed}"
            ));
        } else if others > 0 && twins.len() < open.len() {
            note(&format!(
                "{others} posted transactions of these accounts from other periods are not in this file, and stay in the ledger"
            ));
        }
        Ok(())
    }
}
