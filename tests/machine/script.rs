//! Golden scripts: what goes in, and after `---` what came out, in `tests/machine/scripts/<domain>/`. Their names are claims.
//!
//! A script is blocks divided by empty lines; a block is one log entry, whose lines are commands (a line that begins with `#`
//! is a comment). Consecutive transfers are one batch.
//!
//! ```text
//! ledger ID ASSET SCALE
//! account ID LEDGER [code=N] [limits=debits|credits|both] [credit=N]
//! transfer ID DEBIT CREDIT AMOUNT [code=N] [metadata=TEXT] [linked]      an account #3 is given by number
//! posting ID DEBIT CREDIT AMOUNT [hold|capture=AT|void=AT|refund=AT] [keep] [sibling|fee] [percent=N] [linked]
//!                                                                        AT is a position such as 4.0; the amount 0 is all that is left
//! posting ID DEBIT CREDIT AMOUNT raise=AT|lower=AT|to=AT                 an adjustment
//! posting .. [lasts=NANOSECONDS] [excess] [force] [spendable]            further terms; with `spendable`, the amount is a maximum
//! freeze ACCOUNT [off]                                                   both sides
//! version N                                                              alone in its block: raises the cluster version
//! batch                                                                  divides two batches
//! put KEY VALUE [if=absent|present|INDEX.COMMAND]      delete KEY [if=..]
//! key KEY                                                                the next command is under this idempotency key
//! stamp NANOSECONDS                                                      the leader's clock; 0 unless given, `25h` are hours
//! show records|time|digest|value KEY|hold AT                             what to print besides
//! ```
//!
//! Out come a line per reply (per transfer of a batch) and per account whose balance changed. `UPDATE_GOLDEN=1` rewrites the
//! scripts with what came out: read the difference before you commit it. After every script the state is built again from
//! its journal and must be the same.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use quorate_machine::idempotency::fingerprint;
use quorate_machine::notes::{Label, Role, Source};
use quorate_machine::postings::{Posting, PostingTerms, Share, Tie, WHOLE_SHARE};
use quorate_machine::reply::{Existence, fields};
use quorate_machine::{
    AccountRecord, AccountRef, Adjustment, Balance, ChangeOf, Command, Expect, ForgottenRecord,
    Freeze, FreezeCommand, KeyRecord, KeyedCommand, KvDelete, KvMeta, KvPut, KvPutRecord,
    LedgerRecord, Limits, METADATA_LEN_MAX, Memory, ModIndex, NewAccount, NewLedger, NewTransfer,
    Position, Record, Refusal, Reply, ReplyRecord, Step, Store, TransferRecord, TransferResult,
    entry,
};

use crate::history::assert_rebuilds;

#[test]
fn key_value_scripts_give_what_they_say() {
    check_all("kv");
}

#[test]
fn idempotency_scripts_give_what_they_say() {
    check_all("idempotency");
}

#[test]
fn ledger_scripts_give_what_they_say() {
    check_all("ledger");
}

#[test]
fn payment_scripts_give_what_they_say() {
    check_all("payments");
}

fn check_all(domain: &str) {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../tests/machine/scripts")
        .join(domain);
    let listing = std::fs::read_dir(&dir).expect("the scripts' directory is there");
    let mut scripts: Vec<PathBuf> = listing
        .map(|file| file.expect("readable directory").path())
        .collect();
    scripts.sort();
    assert!(!scripts.is_empty(), "no scripts in {}", dir.display());
    let update = std::env::var_os("UPDATE_GOLDEN").is_some();
    let mut differences = String::new();
    for path in scripts {
        let golden = std::fs::read_to_string(&path).expect("a script is UTF-8");
        let actual = run(&golden);
        if update {
            std::fs::write(&path, actual).expect("scripts can be rewritten");
        } else if golden != actual {
            write!(differences, "\n{}", difference(&path, &golden, &actual))
                .expect("a string takes it");
        }
    }
    assert!(differences.is_empty(), "{differences}");
}

/// The first line in which a script differs from what came out.
fn difference(path: &Path, golden: &str, actual: &str) -> String {
    let (golden, actual): (Vec<_>, Vec<_>) = (golden.lines().collect(), actual.lines().collect());
    let line = golden
        .iter()
        .zip(&actual)
        .take_while(|(golden, actual)| golden == actual)
        .count();
    let at = |lines: &[&str]| (*lines.get(line).unwrap_or(&"(end)")).to_owned();
    format!(
        "{}:{}\n  script: {}\n  actual: {}\n",
        path.display(),
        line + 1,
        at(&golden),
        at(&actual)
    )
}

/// Runs a script and returns it with what really came out.
fn run(script: &str) -> String {
    let mut store = Memory::new();
    let mut out = String::new();
    let mut index = 0;
    for block in script
        .split("\n\n")
        .map(str::trim)
        .filter(|block| !block.is_empty())
    {
        let input = block
            .split("\n---")
            .next()
            .expect("split gives at least one");
        write!(out, "{}{input}", if out.is_empty() { "" } else { "\n" })
            .expect("a string takes it");
        out.push('\n');
        if input.lines().all(|line| line.starts_with('#')) {
            continue;
        }
        index += 1;
        out.push_str("---\n");
        out.push_str(&Block::parse(input).run(&mut store, index));
    }
    if store.applied() == index {
        assert_rebuilds(&store);
    }
    out
}

/// One entry of a script.
#[derive(Default)]
struct Block<'a> {
    stamp_ns: u64,
    version: Option<u8>,
    commands: Vec<Command<'a>>,
    /// The keys of commands, by their position.
    keys: Vec<(usize, &'a str)>,
    shows: Vec<Vec<&'a str>>,
}

impl<'a> Block<'a> {
    fn parse(input: &'a str) -> Block<'a> {
        let mut block = Block::default();
        let mut batch_open = false;
        for line in input.lines().filter(|line| !line.starts_with('#')) {
            let words: Vec<&str> = line.split_whitespace().collect();
            let (verb, rest) = words.split_first().expect("no empty lines within a block");
            let in_batch = batch_open;
            batch_open = *verb == "transfer";
            match *verb {
                "key" => block.keys.push((block.commands.len(), rest[0])),
                "stamp" => block.stamp_ns = time(rest[0]),
                "show" => block.shows.push(rest.to_vec()),
                "version" => block.version = Some(number(rest[0])),
                "batch" => {}
                "posting" => match block.commands.last_mut() {
                    Some(Command::Postings(chain)) => chain.push(parse_posting(rest)),
                    _ => block
                        .commands
                        .push(Command::Postings(vec![parse_posting(rest)])),
                },
                "transfer" => match block.commands.last_mut() {
                    Some(Command::Transfers(batch)) if in_batch => batch.push(parse_transfer(rest)),
                    _ => block
                        .commands
                        .push(Command::Transfers(vec![parse_transfer(rest)])),
                },
                _ => block.commands.push(parse_command(verb, rest)),
            }
        }
        for (position, key) in &block.keys {
            let command = block.commands[*position].clone();
            block.commands[*position] = Command::Keyed(KeyedCommand {
                key,
                fingerprint: fingerprint("script", &command),
                command: Box::new(command),
            });
        }
        block
    }

    fn run(&self, store: &mut Memory, index: u64) -> String {
        let before = balances(store);
        let bytes = match self.version {
            Some(version) => entry::switch(version),
            None => entry::assemble(&self.commands, self.stamp_ns),
        };
        let outcome = match store.apply(index, &bytes) {
            Ok(outcome) => outcome,
            Err(fault) => return format!("fault: {fault}\n"),
        };
        let mut out = String::new();
        for (command, reply) in self.commands.iter().zip(&outcome.replies) {
            write_reply(&mut out, command, reply);
        }
        for (account, (id, balance)) in balances(store).into_iter().enumerate() {
            let had = before
                .get(account)
                .map_or(Balance::default(), |(_, balance)| *balance);
            if had != balance {
                line(&mut out, format_args!("{id}: {}", show_balance(&balance)));
            }
        }
        for words in &self.shows {
            show(&mut out, store, index, words);
        }
        out
    }
}

/// Nanoseconds, or hours.
fn time(text: &str) -> u64 {
    match text.strip_suffix('h') {
        Some(hours) => number::<u64>(hours) * 3_600_000_000_000,
        None => number(text),
    }
}

fn number<T: std::str::FromStr>(text: &str) -> T {
    text.parse()
        .ok()
        .unwrap_or_else(|| panic!("{text:?} is not a number in range"))
}

/// The value of an option `name=value`.
fn option<'a>(words: &[&'a str], name: &str) -> Option<&'a str> {
    words
        .iter()
        .find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
}

fn parse_command<'a>(verb: &str, words: &[&'a str]) -> Command<'a> {
    match verb {
        "put" => Command::KvPut(KvPut {
            key: words[0],
            value: words[1].as_bytes(),
            expect: parse_expect(words),
        }),
        "delete" => Command::KvDelete(KvDelete {
            key: words[0],
            expect: parse_expect(words),
        }),
        "ledger" => Command::CreateLedger(NewLedger {
            id: words[0],
            asset: words[1],
            scale: number(words[2]),
        }),
        "freeze" => Command::Freeze(FreezeCommand {
            account: words[0].to_owned(),
            freeze: (!words.contains(&"off")).then_some(Freeze::Both),
        }),
        "account" => with_credit(
            option(words, "credit").map(number),
            NewAccount {
                id: words[0],
                ledger: words[1],
                code: option(words, "code").map_or(0, number),
                limits: match option(words, "limits") {
                    None => Limits::default(),
                    Some(which) => Limits {
                        debits_must_not_exceed_credits: matches!(which, "debits" | "both"),
                        credits_must_not_exceed_debits: matches!(which, "credits" | "both"),
                        ..Limits::default()
                    },
                },
                metadata: "",
            },
        ),
        _ => panic!("unknown command {verb:?}"),
    }
}

fn with_credit(credit_limit: Option<u128>, account: NewAccount<'_>) -> Command<'_> {
    match credit_limit {
        Some(credit_limit) => Command::CreateAccountWithCredit {
            account,
            credit_limit,
        },
        None => Command::CreateAccount(account),
    }
}

fn position(text: &str) -> Position {
    let (index, record) = text.split_once('.').expect("INDEX.RECORD");
    Position {
        index: number(index),
        record: number(record),
    }
}

fn parse_expect(words: &[&str]) -> Expect {
    match option(words, "if") {
        None => Expect::Any,
        Some("absent") => Expect::Absent,
        Some("present") => Expect::Present,
        Some(at) => {
            let (index, command) = at.split_once('.').expect("INDEX.COMMAND");
            Expect::At(ModIndex {
                index: number(index),
                command: number(command),
            })
        }
    }
}

fn parse_transfer<'a>(words: &[&'a str]) -> NewTransfer<'a> {
    let account = |word: &'a str| match word.strip_prefix('#') {
        Some(given) => AccountRef::Number(number(given)),
        None => AccountRef::Id(word),
    };
    let metadata = option(words, "metadata").unwrap_or("");
    assert!(metadata.len() <= METADATA_LEN_MAX);
    NewTransfer {
        id: words[0],
        debit: account(words[1]),
        credit: account(words[2]),
        amount: number(words[3]),
        code: option(words, "code").map_or(0, number),
        linked: words.contains(&"linked"),
        metadata,
        step: Step::Transfer,
    }
}

fn parse_posting<'a>(words: &[&'a str]) -> Posting<'a> {
    let has = |flag: &str| words[4..].contains(&flag);
    let earlier = |name: &str| option(words, name).map(position);
    let (keep, excess) = (has("keep"), has("excess"));
    let lasts_ns = option(words, "lasts").map_or(0, time);
    let adjust = |name, how| earlier(name).map(|of| Step::Adjust { of, how, lasts_ns });
    let steps = [
        has("hold").then_some(Step::Hold { lasts_ns }),
        adjust("raise", Adjustment::Raise),
        adjust("lower", Adjustment::Lower),
        adjust("to", Adjustment::To),
        earlier("capture").map(|of| Step::Capture { of, keep, excess }),
        earlier("void").map(|of| Step::Void { of }),
        earlier("refund").map(|of| Step::Refund { of }),
    ];
    let step = steps.into_iter().flatten().next().unwrap_or(Step::Transfer);
    let tie = if has("fee") {
        Tie::Part
    } else if has("sibling") {
        Tie::Sibling
    } else {
        Tie::First
    };
    Posting {
        transfer: NewTransfer {
            step: if has("spendable") {
                step.sweeping()
            } else {
                step
            },
            ..parse_transfer(words)
        },
        terms: PostingTerms {
            label: Label {
                role: has("fee").then_some(Role::Fee),
                is_forced: has("force"),
                source: if has("spendable") {
                    Source::Spendable
                } else {
                    Source::Available
                },
                ..Label::default()
            },
            tie,
            share: Share {
                size: WHOLE_SHARE / 100 * option(words, "percent").map_or(0, number::<u64>),
                rounds_up: false,
            },
        },
    }
}

fn line(out: &mut String, text: std::fmt::Arguments<'_>) {
    writeln!(out, "{text}").expect("a string takes it");
}

fn balances(store: &mut Memory) -> Vec<(String, Balance)> {
    (1..=store.account_count())
        .map(|number| {
            let id = store.account_id(number).expect("it exists");
            (id, store.account(number).expect("it exists").balance)
        })
        .collect()
}

fn show_balance(balance: &Balance) -> String {
    format!("debits {} credits {}", balance.debits, balance.credits)
}

fn write_reply(out: &mut String, command: &Command<'_>, reply: &Reply) {
    let name = match command {
        Command::KvPut(KvPut { key, .. }) | Command::KvDelete(KvDelete { key, .. }) => key,
        Command::CreateLedger(new) | Command::CreateLedgerInZone { ledger: new, .. } => new.id,
        Command::CreateAccount(new) | Command::CreateAccountWithCredit { account: new, .. } => {
            new.id
        }
        Command::Transfers(_) | Command::Postings(_) => "",
        Command::Freeze(freeze) => &freeze.account,
        Command::Close(_) => "close",
        Command::Dispute(_) => "dispute",
        Command::Change(change) => match change.of {
            ChangeOf::Account { id, .. }
            | ChangeOf::Transfer { id, .. }
            | ChangeOf::CreditLimit { id, .. }
            | ChangeOf::Limits { id, .. } => id,
        },
        Command::Retention(_) | Command::Truncation { .. } => "journal",
        Command::Keys(_) | Command::KeysFrom(_) | Command::SkipRevisions { .. } => "keys",
        Command::Backups(_) => "backups",
        Command::Keyed(_) | Command::Personal(_) => {
            return write_reply(out, command.unwrapped(), reply);
        }
    };
    match reply {
        Reply::Refused(rejection) => {
            let name = if name.is_empty() { "batch" } else { name };
            line(out, format_args!("{name}: {}", show_rejection(rejection)))
        }
        Reply::KvPut(KvMeta {
            created,
            modified,
            version,
            ..
        }) => {
            line(
                out,
                format_args!(
                    "{name}: written at {modified}, created at {created}, version {version}"
                ),
            );
        }
        Reply::Keys { .. } | Reply::ByteKeys { .. } => line(out, format_args!("{name}: {reply:?}")),
        Reply::Changed => line(out, format_args!("{name}: changed")),
        Reply::KvDeleted { was } => line(out, format_args!("{name}: deleted, was {was}")),
        Reply::Replayed(before) => {
            line(out, format_args!("again from entry {}:", before.index));
            write_reply(out, command, &before.reply);
        }
        Reply::Ledger { existence, .. } | Reply::Account { existence, .. } => {
            let word = match existence {
                Existence::Created => "created",
                Existence::Existed => "existed",
            };
            line(out, format_args!("{name}: {word}"));
        }
        Reply::Transfers(results) => {
            let batch = if let Command::Postings(chain) = command {
                Vec::from_iter(chain.iter().map(|posting| posting.transfer))
            } else if let Command::Transfers(batch) = command {
                batch.clone()
            } else {
                panic!("transfers are answered by transfers")
            };
            assert_eq!(batch.len(), results.len(), "a result per transfer");
            for (transfer, result) in batch.iter().zip(results) {
                let result = match result {
                    TransferResult::Created(at) => format!("created at {}.{}", at.index, at.record),
                    TransferResult::Exists(at) => format!("exists at {}.{}", at.index, at.record),
                    TransferResult::Refused(rejection) => show_rejection(rejection),
                    TransferResult::Skipped => "skipped".to_owned(),
                };
                line(out, format_args!("{}: {result}", transfer.id));
            }
        }
    }
}

fn show_rejection(rejection: &Refusal) -> String {
    let code = rejection.code();
    match rejection {
        Refusal::PreconditionFailed { current: Some(at) } => format!("{code} (current {at})"),
        Refusal::ExistsWithDifferentFields { fields: bits } => {
            format!(
                "{code} ({})",
                fields::names(*bits).collect::<Vec<_>>().join(", ")
            )
        }
        Refusal::IdempotencyKeyReused { index, time_ns } => {
            format!("{code} (in entry {index} at {time_ns})")
        }
        Refusal::ExceedsCredits { balance } | Refusal::ExceedsDebits { balance } => {
            format!("{code} ({})", show_balance(balance))
        }
        Refusal::LedgerLeftOut { how } => format!("{code} (its ledger is {})", how.name()),
        Refusal::OnlyPartsLeft { .. } => format!("{code} (only parts are left)"),
        Refusal::HoldEnded { how } => format!("{code} ({})", how.name()),
        Refusal::ExceedsHold { remaining } => format!("{code} (the hold has {remaining})"),
        Refusal::FixedPartRepeated => format!("{code} (fixed part repeated)"),
        _ => code.to_owned(),
    }
}

fn show(out: &mut String, store: &mut Memory, index: u64, words: &[&str]) {
    match words {
        ["time"] => line(out, format_args!("time {}", store.time_ns())),
        ["digest"] => {
            let digest = hex::encode(store.digest());
            line(out, format_args!("digest {digest}"));
        }
        ["value", key] => match store.value(key) {
            Some((meta, value)) => {
                let (value, at) = (value.escape_ascii(), meta.modified);
                line(out, format_args!("{key} = {value} (written at {at})"));
            }
            None => line(out, format_args!("{key} does not exist")),
        },
        ["hold", at] => {
            let hold = store.referred(position(at)).expect("it exists");
            let status = hold.left.ended.map_or("held", |how| how.name());
            let (amount, ends_ns) = (hold.left.amount, hold.ends_ns);
            line(
                out,
                format_args!("hold {at}: {status}, {amount} left, ends at {ends_ns}"),
            );
        }
        ["records"] => {
            for (at, bytes) in store.journal().filter(|(at, _)| at.index == index) {
                let record =
                    show_record(&Record::decode(bytes).expect("the journal holds records"));
                line(
                    out,
                    format_args!("record {}.{}: {record}", at.index, at.record),
                );
            }
        }
        _ => panic!("cannot show {words:?}"),
    }
}

fn show_record(record: &Record<'_>) -> String {
    match record {
        Record::Transfer(transfer) => show_transfer(transfer),
        Record::Step(step) => format!("{:?} {}", step.step, show_transfer(&step.transfer)),
        Record::Changed(change) => format!("{:?}: {} to {}", change.of, change.old, change.new),
        Record::CreditLimit(limit) => format!("{limit:?}"),
        Record::Ended(ended) => format!("hold {} expired", ended.hold),
        Record::Key(KeyRecord::Put(KvPutRecord { key, meta, .. })) => {
            let key = key.escape_ascii();
            format!("put {key} at {} version {}", meta.modified, meta.version)
        }
        Record::Key(KeyRecord::Deleted { key, .. }) => format!("deleted {}", key.escape_ascii()),
        Record::LedgerCreated(LedgerRecord {
            number,
            id,
            asset,
            scale,
        }) => format!("ledger {number} {id} {asset} {scale}"),
        Record::AccountCreated(AccountRecord {
            number,
            id,
            ledger,
            code,
            limits,
        }) => {
            format!(
                "account {number} {id} ledger {ledger} code {code} limits {}",
                limits.to_bits()
            )
        }
        Record::ReplyStored(ReplyRecord {
            key,
            fingerprint,
            time_ns,
            reply,
        }) => {
            let reply = Reply::from_bytes(reply).expect("the journal holds replies");
            let hex = hex::encode(&fingerprint[..4]);
            // A stored reply has no revisions.
            let unset = format!(", revisions: {:?}", quorate_machine::Revisions::default());
            format!("answered {key} ({hex}...) at {time_ns}: {reply:?}").replace(&unset, "")
        }
        Record::ReplyForgotten(ForgottenRecord { key, at }) => {
            format!("forgot {key}, answered at {at}")
        }
        Record::StoodStill { total_ns } => format!("stood still for {total_ns} ns"),
        Record::Retention(_)
        | Record::Truncation { .. }
        | Record::Key(KeyRecord::Was(_))
        | Record::Row(..)
        | Record::ErasableRow(..)
        | Record::LedgerRow(..)
        | Record::LedgerAuthors(_)
        | Record::Authors(_) => {
            format!("{record:?}")
        }
    }
}

fn show_transfer(transfer: &TransferRecord<'_>) -> String {
    let side = |number: u64, id: &str, after: &Balance| match number {
        0 => format!("{id} (did not exist)"),
        _ => format!("#{number} ({})", show_balance(after)),
    };
    format!(
        "{} {} of {} from {} to {}",
        transfer.id,
        if transfer.refusal == 0 {
            "posted".to_owned()
        } else {
            format!("refused for ever ({})", transfer.refusal)
        },
        transfer.amount,
        side(transfer.debit, transfer.debit_id, &transfer.debit_after),
        side(transfer.credit, transfer.credit_id, &transfer.credit_after),
    )
}
