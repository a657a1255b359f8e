//! The effect of each kind of record on the [live state](super::live).

use std::sync::Arc;

use bytes::Bytes;
use quorate_machine::day::Day;
use quorate_machine::id::AccountNumber;
use quorate_machine::row_write::{RowBefore, RowWrite};
use quorate_machine::store::{self, Side};
use quorate_machine::{
    ACCESS_KEY, Account, AccountRecord, Balance, Changed, Fault, ForgottenRecord, KeyRecord,
    Ledger, LedgerRecord, OldReply, Position, Record, ReplyRecord, StepRecord, StoredReply,
    TransferRecord, metadata,
};

use super::accounts::{ACCOUNTS_MAX, AccountState, Accounts, slot};
use super::live::{LedgerState, Live};
use super::overlay::RepliesOverlay;
use crate::state::db::anchors::{Anchor, ChangeSummary};
use crate::state::db::layout::{AccountFixed, KvCell, LedgerFixed};
use crate::state::db::meta::RepliesRow;
use crate::state::db::{Db, table_checksum};

/// Selects the parts of the state that [`Live::derive`] updates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reach {
    /// Set if changed rows of accounts, ledgers, keys and replies are collected for the tables. Not
    /// set if the tables already contain them.
    pub rows: bool,
    /// Set if changed auxiliary rows are collected, without their old values. A caller that needs
    /// these values uses [`Live::write_row`] instead.
    pub auxiliary_rows: bool,
    /// Set if transfers are added to the index of recent transfers. Not set if the tables already contain them.
    pub transfer_index: bool,
    /// Set if the balances in memory must equal the balances before the record. Not set when the
    /// journal is replayed after a start. The balances that were loaded from the tables may then be
    /// newer than the record, because an index flush does not copy all pages at the same time. In
    /// this case, the balance after the record replaces the balance in memory.
    pub exact: bool,
}

impl Reach {
    /// Selects all parts of the state.
    pub const ALL: Reach = Reach {
        rows: true,
        auxiliary_rows: true,
        transfer_index: true,
        exact: true,
    };

    /// Selects the parts for a new entry. `write/apply.rs` writes its auxiliary rows, because it must save their old values.
    pub const APPLY: Reach = Reach {
        auxiliary_rows: false,
        ..Reach::ALL
    };
}

impl Live {
    /// Applies the changes within `reach` that follow from `record`, which is at journal position `at`. The creation times of new accounts and
    /// ledgers are set later, by [`Live::end_entry`]. Accounts that are not in memory come from `db`.
    pub fn derive(
        &mut self,
        db: &Db,
        record: &Record<'_>,
        at: Position,
        reach: Reach,
    ) -> Result<(), Fault> {
        if !self.accounts.is_complete()
            && let Some(sides) = record.sides()
        {
            let numbers = sides.iter().map(|side| side.account);
            self.accounts.fetch(db, numbers)?;
        }
        match record {
            Record::Transfer(transfer) => {
                self.derive_transfer(transfer, store::sides(transfer), at, reach);
            }
            Record::Step(step) => self.derive_step(record, step, at, reach),
            Record::AccountCreated(new) => return self.derive_account(new, at, reach),
            Record::LedgerCreated(new) => self.derive_ledger(new, at, reach),
            Record::Key(change) if reach.rows => {
                self.derive_key(change);
                self.derive_anchor(record, at);
            }
            Record::ReplyStored(reply) if reach.rows => self.add_reply(reply, at),
            Record::ReplyForgotten(old) if reach.rows => self.forget_reply(old),
            Record::Changed(change) => {
                if let Changed::Transfer { at: posted, .. } = change.of {
                    let days = self.own_days.get_mut();
                    days.change(at.index, posted.index, [change.old, change.new]);
                }
            }
            // All other records only change auxiliary rows.
            _ => {}
        }
        if reach.transfer_index {
            self.derive_classes(record, at);
        }
        if reach.auxiliary_rows {
            for write in record.row_writes(at) {
                let before = RowBefore::Absent;
                self.write_row(db, RowWrite { before, ..write })?;
            }
        }
        Ok(())
    }

    #[inline]
    fn derive_key(&mut self, change: &KeyRecord<'_>) {
        let (key, cell) = match *change {
            KeyRecord::Put(put) => {
                let (meta, value) = (put.meta, Bytes::copy_from_slice(put.value));
                (put.key, Some(KvCell { meta, value }))
            }
            KeyRecord::Deleted { key, .. } => (key, None),
            KeyRecord::Was(_) => return,
        };
        if key == ACCESS_KEY.as_bytes() {
            self.access = cell.as_ref().map(|cell| cell.meta.modified);
        }
        self.overlay.bytes += key.len() + cell.as_ref().map_or(0, |cell| cell.value.len());
        Arc::make_mut(&mut self.overlay.kv).insert(key.to_vec(), cell);
    }

    #[inline]
    fn derive_anchor(&mut self, record: &Record<'_>, at: Position) {
        let Some(change) = ChangeSummary::of(record) else {
            return;
        };
        if !change.is_linked() {
            self.anchored_after = at.index;
        } else if change.is_anchor() {
            let ChangeSummary { key, revision, .. } = change;
            self.overlay.bytes += key.len() + size_of::<Anchor>();
            let anchors = Arc::make_mut(&mut self.overlay.anchors).entry(key.to_owned());
            anchors.or_default().push(Anchor { at, revision });
        }
    }

    fn derive_ledger(&mut self, new: &LedgerRecord<'_>, at: Position, reach: Reach) {
        let number = new.number;
        let fixed = LedgerFixed {
            created: at,
            created_ns: 0,
            scale: new.scale,
            asset: new.asset.to_owned(),
            id: new.id.to_owned(),
        };
        let before = self.ledger_numbers.insert(fixed.id.clone(), number);
        assert_eq!(before, None, "a ledger id is used once");
        self.ledgers.push(LedgerState::new(fixed));
        assert_eq!(
            self.ledgers.len() as u64,
            u64::from(number),
            "ledger numbers have no gaps"
        );
        if reach.rows {
            self.overlay.ledgers_from.get_or_insert(number);
        }
    }

    fn derive_account(
        &mut self,
        new: &AccountRecord<'_>,
        at: Position,
        reach: Reach,
    ) -> Result<(), Fault> {
        let number = new.number;
        if number > ACCOUNTS_MAX {
            return Err(Fault::new(format!(
                "account number {number} is beyond the limit of {ACCOUNTS_MAX}"
            )));
        }
        let account = Account {
            ledger: new.ledger,
            code: new.code,
            limits: new.limits,
            balance: Balance::default(),
            marks: 0,
        };
        self.accounts.push_new(account);
        assert_eq!(
            self.accounts.count(),
            number,
            "account numbers have no gaps"
        );
        if reach.rows {
            let row = AccountFixed {
                created: at,
                created_ns: 0,
                ledger: new.ledger,
                code: new.code,
                limits: new.limits,
                id: new.id.to_owned(),
            };
            self.overlay.bytes += 2 * row.id.len() + size_of::<AccountFixed>();
            let before = self.overlay.accounts.insert(row.id.clone(), number);
            assert_eq!(before, None, "an account id is used once");
            self.overlay.account_rows.insert(number, row);
        }
        Ok(())
    }

    #[inline]
    fn derive_transfer(
        &mut self,
        transfer: &TransferRecord<'_>,
        sides: Option<[Side; 2]>,
        at: Position,
        reach: Reach,
    ) {
        let mut postings = [(0, 0); 2];
        // Each slot of the index has two postings: the debit, and then the credit.
        let next = 2 * self.transfer_index.next_slot();
        for ((side, link), posting) in sides.iter().flatten().zip(&mut postings).zip(next..) {
            let previous = self.derive_posting(side, posting, at, reach);
            if reach.transfer_index {
                *link = self.link(side.account, posting, previous);
            }
        }
        if reach.transfer_index {
            let hash = self.seed.hash(transfer.id.as_bytes());
            self.transfer_index
                .push(hash, transfer.id, at, sides.and(Some(postings)));
            if !transfer.metadata.is_empty() && sides.is_some() {
                self.derive_pairs(transfer.metadata, at);
            }
        }
    }

    /// Applies one `side` of the transfer at `at`, which has the number `posting`. Returns that of the account's previous posting.
    #[inline]
    fn derive_posting(&mut self, side: &Side, posting: u64, at: Position, reach: Reach) -> u64 {
        let (state, ledger) = with_ledger(&mut self.accounts, &mut self.ledgers, side.account);
        let (account, previous) = (&mut state.account, state.head);
        if reach.transfer_index {
            state.head = posting;
        }
        let before = if reach.exact {
            side.before
        } else {
            account.balance
        };
        store::post(&Side { before, ..*side }, &mut account.balance, ledger);
        let is_below_zero = account.is_below_zero();
        let was_below_zero = self.accounts.below_zero.set(side.account, is_below_zero);
        if was_below_zero != is_below_zero {
            self.old
                .below_zero
                .push(at.index, side.account, was_below_zero, 0);
        }
        previous
    }

    /// The recent postings of an account form a linked list. Returns the account of `posting` and the distance to its `previous`
    /// one, which is 0 if that has left the memory.
    #[inline]
    fn link(&self, account: AccountNumber, posting: u64, previous: u64) -> (u32, u32) {
        let oldest = self.frozen.as_deref().unwrap_or(&self.transfer_index);
        let distance = if previous < oldest.floor() {
            0
        } else {
            posting - previous
        };
        (
            u32::try_from(account).expect("checked when it was created"),
            u32::try_from(distance).expect("an index flush comes long before 4 billion postings"),
        )
    }

    /// A step is a transfer that is also in the list of the transfer to which it refers.
    fn derive_step(
        &mut self,
        record: &Record<'_>,
        step: &StepRecord<'_>,
        at: Position,
        reach: Reach,
    ) {
        self.derive_transfer(&step.transfer, step.sides(), at, reach);
        if let Some(lists) = self.step_lists.filter(|_| reach.transfer_index) {
            let paged = self.holds.paged;
            let is_in_page = paged.is_some_and(|paged| paged.has_step(record, at));
            lists.each_of(self.seed, step, at, is_in_page, |list| {
                self.transfer_index.push_pair(list)
            });
            // Holds and voids have no sides, so `derive_pairs` has not seen their days.
            if !step.step.moves() {
                let day = Day::in_metadata(step.transfer.metadata);
                self.own_days.get_mut().extend(day, at.index);
            }
        }
    }

    /// Adds the newest transfer to the lists of the classes that `record` gives it.
    #[inline]
    fn derive_classes(&mut self, record: &Record<'_>, at: Position) {
        let Some(lists) = self.class_lists else {
            return;
        };
        lists.each_of(record, at, |class| {
            // An entry with authors has no transfer if all of them existed.
            if self.transfer_index.newest_entry() == Some(at.index) {
                self.transfer_index.push_pair(class.list(self.seed));
            }
        });
    }

    /// Adds the transfer at `at`, which is the newest one, to the transfer lists of the pairs in
    /// its metadata.
    fn derive_pairs(&mut self, metadata: &str, at: Position) {
        if self
            .searchable
            .is_some_and(|searchable| searchable.covers(at))
        {
            for pair in metadata::pairs(metadata) {
                self.transfer_index.push_pair(self.seed.list(pair));
                self.own_days.get_mut().extend(Day::in_pair(pair), at.index);
            }
        }
    }

    /// Rolls back the changes that [`Live::derive`] made for `transfer`, which must be the newest transfer of the entry that is
    /// being applied. `sides` are its effects on the balances.
    pub fn roll_back(&mut self, transfer: &TransferRecord<'_>, sides: Option<[Side; 2]>) {
        let back = self
            .transfer_index
            .pop(self.seed.hash(transfer.id.as_bytes()));
        for (side, back) in sides.iter().flatten().zip(back) {
            let (account, ledger) =
                with_ledger(&mut self.accounts, &mut self.ledgers, side.account);
            store::unpost(side, &mut account.account.balance, ledger);
            account.head = if back == 0 {
                0
            } else {
                account.head - u64::from(back)
            };
            let is_below_zero = account.account.is_below_zero();
            self.accounts.below_zero.set(side.account, is_below_zero);
        }
    }

    fn add_reply(&mut self, reply: &ReplyRecord<'_>, at: Position) {
        let (replies, overlay) = (&mut self.replies, &mut self.overlay);
        let (key, time_ns) = (reply.key.to_owned(), reply.time_ns);
        if replies.row.count == 0 {
            replies.oldest_ns = Some(time_ns);
        }
        replies.row.count += 1;
        for row in table_checksum::reply(self.seed, &key, at) {
            overlay.tallies.replies.add(row);
        }
        overlay.bytes += 2 * key.len() + RepliesOverlay::REPLY_BYTES;
        let reply = StoredReply {
            at,
            time_ns,
            fingerprint: reply.fingerprint,
        };
        overlay.replies.by_key.insert(key.clone(), Some(reply));
        let old = OldReply { at, time_ns, key };
        overlay.replies.in_order.insert(at, Some(old));
    }

    fn forget_reply(&mut self, &ForgottenRecord { key, at }: &ForgottenRecord<'_>) {
        let (replies, overlay) = (&mut self.replies, &mut self.overlay);
        let left = replies.row.count.checked_sub(1);
        replies.row = RepliesRow {
            count: left.expect("only stored answers are deleted"),
            forgotten: Some(at),
        };
        replies.oldest_ns = None;
        for row in table_checksum::reply(self.seed, key, at) {
            overlay.tallies.replies.remove(row);
        }
        overlay.bytes += 2 * key.len() + RepliesOverlay::REPLY_BYTES;
        overlay.replies.by_key.insert(key.to_owned(), None);
        overlay.replies.in_order.insert(at, None);
    }
}

/// Returns an account and its ledger. Both exist, because the account number comes from a journal record.
#[inline]
fn with_ledger<'a>(
    accounts: &'a mut Accounts,
    ledgers: &'a mut [LedgerState],
    number: u64,
) -> (&'a mut AccountState, &'a mut Ledger) {
    let account = accounts.change(number);
    let ledger = &mut ledgers[slot(account.account.ledger.into())].ledger;
    (account, ledger)
}
