//! Random entries from a seed: everything the machine knows, in the shapes that hurt.

use quorate_machine::idempotency::fingerprint;
use quorate_machine::testing::{account, delete, ledger};
use quorate_machine::{
    AccountRef, Adjustment, Change, ChangeOf, Command, Expect, KeyCommand, KeyedCommand, KvPut,
    Limits, Memory, NO_MAXIMUM, NewAccount, NewTransfer, Position, Record, Step, Store as _, entry,
    holds_key, parse_hold_key,
};

use crate::{Kind, LogEntry, LogId};

const HOUR_NS: u64 = 3_600_000_000_000;
/// Log index of the entry that raises the cluster version. The holds before it are in no page.
pub(crate) const UPGRADE_INDEX: u64 = 9;

/// A generator of entries.
pub(crate) struct Workload {
    random: u64,
    /// Maximum number of transfers in most batches. Some have ten times as many.
    pub(crate) batch_max: u64,
    /// Set if every few entries begin with a truncation.
    pub(crate) has_truncations: bool,
    /// Set if there are credit limits and sweeps.
    pub(crate) has_credit: bool,
    /// Set if there are authors, dates and several codes.
    is_for_reports: bool,
    /// Set if most transfers are holds and their steps.
    is_for_holds: bool,
    ledgers: u64,
    /// Ids of accounts.
    accounts: Vec<&'static str>,
    transfers: u64,
    /// The commands so far, if there are truncations.
    sent: Vec<Command<'static>>,
    /// The state after the entries so far.
    memory: Memory,
    /// The last posted transfers: position, accounts, and whether it is a hold.
    known: Vec<(Position, [u64; 2], bool)>,
}

/// Keeps a text until the process ends, because commands only borrow their texts.
fn text(text: String) -> &'static str {
    text.leak()
}

/// Returns the creation of an account with a credit limit.
fn card<'a>(id: &'a str, ledger: &'a str) -> Command<'a> {
    let limits = Limits {
        debits_must_not_exceed_credits: true,
        ..Limits::default()
    };
    Command::CreateAccountWithCredit {
        account: NewAccount {
            id,
            ledger,
            code: 0,
            limits,
            metadata: "",
        },
        credit_limit: 1000,
    }
}

impl Workload {
    pub(crate) fn new(seed: u64) -> Workload {
        Workload {
            random: seed,
            batch_max: 20,
            has_truncations: false,
            has_credit: false,
            is_for_reports: false,
            is_for_holds: false,
            ledgers: 0,
            accounts: Vec::new(),
            transfers: 0,
            sent: Vec::new(),
            memory: Memory::new(),
            known: Vec::new(),
        }
    }

    /// Returns a generator with truncations, authors, codes, and dates at the beginning of 1970.
    pub(crate) fn for_reports(seed: u64) -> Workload {
        Workload {
            has_truncations: true,
            is_for_reports: true,
            ..Workload::new(seed)
        }
    }

    /// Returns a generator whose holds fill several pages, and outlast several index flushes.
    pub(crate) fn for_holds(seed: u64) -> Workload {
        Workload {
            is_for_holds: true,
            has_credit: true,
            ..Workload::new(seed)
        }
    }

    fn date(&mut self) -> &'static str {
        text(format!(r#"{{"date":"1970-01-0{}"}}"#, 1 + self.below(9)))
    }

    /// `count` entries from index 0: a membership, then mostly commands.
    pub(crate) fn entries(&mut self, count: u64) -> Vec<LogEntry> {
        let each = (0..count).map(|index| {
            let entry = self.entry(index);
            if entry.kind == Kind::Commands {
                self.learn(&entry);
            }
            entry
        });
        each.collect()
    }

    /// Applies an entry, and notes its transfers, so that later steps can refer to them.
    fn learn(&mut self, entry: &LogEntry) {
        let index = entry.id.index;
        self.memory
            .apply_in_term(entry.id.term, index, &entry.body)
            .unwrap();
        for record in 0.. {
            let at = Position { index, record };
            let Ok(bytes) = self.memory.record(at) else {
                break;
            };
            let record = Record::decode(&bytes).unwrap();
            if let Some(posted) = record.transfer().filter(|new| new.refusal == 0) {
                let is_hold = record.sides().is_none();
                self.known
                    .push((at, [posted.debit, posted.credit], is_hold));
            }
        }
    }

    /// A number below `below`.
    pub(crate) fn below(&mut self, below: u64) -> u64 {
        // Splitmix64.
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.random;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % below
    }

    fn entry(&mut self, index: u64) -> LogEntry {
        let (kind, body) = match (index, self.below(20)) {
            (2, _) => (Kind::Commands, self.setup(index)),
            (UPGRADE_INDEX, _) => (Kind::Commands, entry::switch(entry::CLUSTER_VERSION)),
            (1, _) | (3.., 0) => (Kind::Blank, Vec::new()),
            (0, _) | (_, 1) => (
                Kind::Membership,
                format!("membership at {index}").into_bytes(),
            ),
            _ => {
                let mut commands: Vec<_> = (0..1 + self.below(4)).map(|_| self.command()).collect();
                if self.has_truncations && index > UPGRADE_INDEX && self.below(4) == 0 {
                    let last = index - 1 - self.below(3);
                    commands.insert(0, Command::Truncation { last });
                }
                (Kind::Commands, self.encode(&commands, index))
            }
        };
        let id = LogId {
            term: 1 + index / 20,
            node: 1,
            index,
        };
        let body = body.into();
        LogEntry { id, kind, body }
    }

    fn setup(&mut self, index: u64) -> Vec<u8> {
        let mut commands = vec![ledger("ledger-1"), ledger("ledger-2")];
        for number in 0..8 {
            let id = text(account_id(number));
            self.accounts.push(id);
            let ledger = ["ledger-1", "ledger-2"][usize::from(number % 2 == 1)];
            commands.push(if self.has_credit && number < 4 {
                card(id, ledger)
            } else {
                account(id, ledger, Limits::default())
            });
        }
        self.ledgers = 2;
        self.encode(&commands, index)
    }

    fn encode(&mut self, commands: &[Command<'_>], index: u64) -> Vec<u8> {
        // Clocks of leaders jump back and forth; on the way there are a few days.
        let hours = index * 3 - self.below(5).min(index * 3);
        let mut bytes = vec![0; entry::HEADER_LEN];
        for command in commands {
            let author = (self.is_for_reports && index > UPGRADE_INDEX)
                .then(|| ["ann", "bob", "eve"][self.place(3)]);
            entry::encode_authored(author, command, &mut bytes);
        }
        entry::write_header(
            &mut bytes,
            commands.len().try_into().unwrap(),
            1_000_000 + hours * HOUR_NS,
        );
        bytes
    }

    fn command(&mut self) -> Command<'static> {
        // A client repeats an earlier command unchanged, mostly one whose entry is archived.
        if self.has_truncations && !self.sent.is_empty() && self.below(4) == 0 {
            let count = self.sent.len() as u64;
            let most = if self.below(2) == 0 {
                count
            } else {
                count.min(15)
            };
            let back = self.place(most);
            return self.sent[self.sent.len() - 1 - back].clone();
        }
        let command = self.new_command();
        self.sent
            .extend(self.has_truncations.then(|| command.clone()));
        command
    }

    fn new_command(&mut self) -> Command<'static> {
        // One in three has an idempotency key, and one in four of those one that is or was in use.
        let (number, plain) = match self.below(12) {
            0 => {
                let number = self.below(self.transfers + 1);
                (number, delete_key(number % 3))
            }
            1..4 => (self.transfers, self.plain()),
            _ => return self.plain(),
        };
        Command::Keyed(KeyedCommand {
            key: text(format!("{number:06} {}", "k".repeat(100))),
            fingerprint: fingerprint("workload", &plain),
            command: Box::new(plain),
        })
    }

    fn plain(&mut self) -> Command<'static> {
        match self.below(16) {
            0 => self.ledger(),
            1 => self.account(),
            2 => self.put(),
            4 => delete_key(self.below(30)),
            5 => self.change(),
            3 => self.lease(),
            6 | 7 if self.is_for_reports => self.change(),
            6 | 7 if self.has_credit => self.credit_limit(),
            _ => {
                let most = self.batch_max * if self.below(6) == 0 { 10 } else { 1 };
                let count = 1 + self.below(most);
                Command::Transfers((0..count).map(|_| self.transfer()).collect())
            }
        }
    }

    fn lease(&mut self) -> Command<'static> {
        let (id, ttl) = (1 + self.below(12), [1, 2, 3600][self.place(3)]);
        let (is_grant, ends) = (self.below(3) > 0, self.below(2) == 0);
        Command::Keys(if is_grant {
            KeyCommand::Grant { id, ttl }
        } else if ends {
            KeyCommand::Revoke(id)
        } else {
            KeyCommand::Renew(id)
        })
    }

    /// A place in a list of `len` items.
    fn place(&mut self, len: u64) -> usize {
        usize::try_from(self.below(len)).unwrap()
    }

    fn ledger(&mut self) -> Command<'static> {
        if self.below(3) > 0 {
            self.ledgers += 1;
        }
        ledger(text(format!("ledger-{}", self.ledgers.max(1))))
    }

    fn account(&mut self) -> Command<'static> {
        let number = self.accounts.len() as u64 + self.below(2);
        let id = text(account_id(number));
        let ledger = ["ledger-1", "ledger-2"][self.place(2)];
        let limits = Limits {
            debits_must_not_exceed_credits: self.below(6) == 0,
            credits_must_not_exceed_debits: self.below(12) == 0,
            ..Limits::default()
        };
        self.accounts.push(id);
        let mut new = account(id, ledger, limits);
        if let Command::CreateAccount(new) = &mut new {
            new.metadata = ["", r#"{"n":"1"}"#][self.place(2)];
        }
        new
    }

    /// Changes an account, or one of the last transfers.
    fn change(&mut self) -> Command<'static> {
        let pairs = ["", r#"{"n":"1"}"#, r#"{"n":null}"#, r#"{"a":"1","n":"2"}"#][self.place(4)];
        let (account, last) = (self.place(8), self.known.last().copied());
        let of = match last {
            Some((at, ..)) if self.below(2) == 0 => {
                let bytes = self.memory.record(at).unwrap();
                let record = Record::decode(&bytes).unwrap();
                let transfer = record.transfer().unwrap();
                ChangeOf::Transfer {
                    id: text(transfer.id.to_owned()),
                    original: text(transfer.metadata.to_owned()),
                }
            }
            _ => ChangeOf::Account {
                id: self.accounts[account],
                closed: [None, Some(true), Some(false), Some(false)][self.place(4)],
            },
        };
        Command::Change(Change {
            of,
            metadata: if self.is_for_reports {
                self.date()
            } else {
                pairs
            },
        })
    }

    fn credit_limit(&mut self) -> Command<'static> {
        let account = self.place(5);
        let of = ChangeOf::CreditLimit {
            id: self.accounts[account],
            closed: None,
            credit_limit: self.below(2000).into(),
        };
        Command::Change(Change { of, metadata: "" })
    }

    fn put(&mut self) -> Command<'static> {
        let key = text(format!("key/{}", self.below(30)));
        let most = if self.below(8) == 0 { 20_000 } else { 60 };
        let len = self.below(most);
        let value: Vec<u8> = (0..len).map(|n| u8::try_from(n % 251).unwrap()).collect();
        Command::KvPut(KvPut {
            key,
            value: value.leak(),
            expect: match self.below(4) {
                0 => Expect::Absent,
                1 => Expect::Present,
                _ => Expect::Any,
            },
        })
    }

    fn transfer(&mut self) -> NewTransfer<'static> {
        // One in ten is a retry of an old id, mostly with other fields; one in ten has an id too long to be a key.
        let number = if self.below(10) == 0 {
            self.below(self.transfers + 1)
        } else {
            self.transfers
        };
        self.transfers += 1;
        let id = match number % 10 {
            0 => format!("t{number:08}{}", "-long".repeat(20)),
            1..5 => format!("{:016x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15)),
            _ => format!("transfer-{number}"),
        };
        let metadata = match self.below(9) {
            0 => format!(r#"{{"n":"{}","order":"{number}"}}"#, number % 5),
            1 => format!(r#"{{"long":"{}","n":"{}"}}"#, "x".repeat(65), number % 3),
            2..5 if self.is_for_reports => self.date().to_owned(),
            _ => String::new(),
        };
        let mut transfer = NewTransfer {
            id: text(id),
            debit: self.account_ref(),
            credit: self.account_ref(),
            amount: u128::from(self.below(1000)),
            code: if self.is_for_reports {
                [1, 7][self.place(2)]
            } else {
                7
            },
            linked: self.below(4) == 0,
            metadata: text(metadata),
            step: Step::Transfer,
        };
        if self.is_for_holds && self.below(4) > 0 {
            // The accounts with odd numbers share a ledger.
            let (debit, step) = (self.below(4), 1 + self.below(3));
            [transfer.debit, transfer.credit] =
                [debit, (debit + step) % 4].map(|place| AccountRef::Number(1 + 2 * place));
        }
        match self.below(8) {
            0..4 if self.is_for_holds => {
                let lasts_ns = [0, 7, 30, 30, 60][self.place(5)] * HOUR_NS;
                transfer.step = Step::Hold { lasts_ns };
            }
            4..7 if self.is_for_holds && !self.known.is_empty() => self.refer(&mut transfer),
            0 => {
                let lasts_ns = self.below(3) * 7 * HOUR_NS;
                transfer.step = Step::Hold { lasts_ns };
            }
            1 if !self.known.is_empty() => self.refer(&mut transfer),
            _ => {}
        }
        if self.memory.applied() >= UPGRADE_INDEX {
            self.use_newest_steps(&mut transfer);
        }
        if self.has_credit && transfer.step.of().is_none() && self.below(4) == 0 {
            transfer.step = transfer.step.sweeping();
            transfer.amount = [transfer.amount, NO_MAXIMUM][self.place(2)];
        }
        transfer
    }

    /// Makes `transfer` a step of one of the last transfers.
    fn refer(&mut self, transfer: &mut NewTransfer<'_>) {
        let reach = if self.is_for_holds && self.below(2) == 0 {
            u64::MAX
        } else {
            60
        };
        let back = self.below(reach.min(self.known.len() as u64));
        let which = self.known.len() - 1 - usize::try_from(back).unwrap();
        let (of, [debit, credit], is_hold) = self.known[which];
        let kind = self.below(8);
        let (step, [debit, credit]) = match (is_hold, kind) {
            // One in eight does not fit.
            (true, 1) => (Step::Void { of }, [debit, credit]),
            (true, 2..) | (false, 0) => {
                let keep = kind > 3;
                (
                    Step::Capture {
                        of,
                        keep,
                        excess: false,
                    },
                    [debit, credit],
                )
            }
            _ => (Step::Refund { of }, [credit, debit]),
        };
        transfer.step = step;
        (transfer.debit, transfer.credit) = (AccountRef::Number(debit), AccountRef::Number(credit));
        transfer.amount = match self.below(3) {
            0 => 0,
            _ => 1 + transfer.amount / 3,
        };
    }

    /// Lets some captures exceed their holds, which may have ended, and turns others into adjustments.
    fn use_newest_steps(&mut self, transfer: &mut NewTransfer<'_>) {
        let Step::Capture { mut of, keep, .. } = transfer.step else {
            return;
        };
        match self.below(8) {
            0..3 => return,
            3 => {
                transfer.amount = 1 + 3 * transfer.amount;
                let excess = true;
                transfer.step = Step::Capture { of, keep, excess };
                return;
            }
            4 => {}
            // Most of the known holds have ended.
            _ => {
                if let Some(open) = self.open_hold() {
                    of = open;
                    let accounts = self.memory.referred(of).unwrap().accounts;
                    [transfer.debit, transfer.credit] = accounts.map(AccountRef::Number);
                }
            }
        }
        let how = [Adjustment::Raise, Adjustment::Lower, Adjustment::To][self.place(3)];
        let lasts_ns = [0, 0, 2, 7, 30, 90][self.place(6)] * HOUR_NS;
        transfer.step = Step::Adjust { of, how, lasts_ns };
    }

    /// Returns an open hold, often the oldest one of its account.
    fn open_hold(&mut self) -> Option<Position> {
        let account = 1 + self.below(8);
        let (from, to) = (holds_key(account), holds_key(account + 1));
        let most = [1, usize::MAX, usize::MAX][self.place(3)];
        let rows = self.memory.rows(&from, &to, most).unwrap();
        let (key, _) = rows.get(self.place(rows.len().max(1) as u64))?;
        parse_hold_key(key)
    }

    /// A number that was surely given out, or an id that may not exist.
    fn account_ref(&mut self) -> AccountRef<'static> {
        // Half of all go to two accounts, whose transfer lists so become long.
        let hot = self.below(2) == 0;
        let which = self.below(if hot { 2 } else { self.accounts.len() as u64 });
        match self.below(12) {
            0 => AccountRef::Id("nobody"),
            1..4 => AccountRef::Id(self.accounts[usize::try_from(which).unwrap()]),
            // The first entry of commands creates eight.
            _ => AccountRef::Number(1 + which % 8),
        }
    }
}

/// Ids whose order is not that of the numbers.
fn account_id(number: u64) -> String {
    format!("account:{:04x}", number.wrapping_mul(0x9e37_79b9) % 0xfff1)
}

fn delete_key(number: u64) -> Command<'static> {
    delete(text(format!("key/{number}")))
}
