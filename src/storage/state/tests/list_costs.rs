//! Counts the rows that lists read, at two sizes of the ledger. The manual must name exactly the filters whose cost grows.
//!
//! Each filter has a rare value, whose list is read to its end, and a common one, of which the first page is read. Each rare
//! value is then combined with the common value of every other filter.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use quorate_machine::day::Day;
use quorate_machine::kinds::{Dispute, Kind, Status};
use quorate_machine::postings::{Posting, PostingTerms};
use quorate_machine::testing::{account, ledger, put, transfer};
use quorate_machine::{
    AccountRef, Change, ChangeOf, Command, Freeze, FreezeCommand, Limits, NewAccount, NewTransfer,
    Position, Step, entry,
};
use tempfile::TempDir;

use self::Activity::*;
use super::present;
use super::{open, unsynced_dir};
use crate::LogEntry;
use crate::state::db::ROWS_READ;
use crate::state::memory::gaps::Gaps;
use crate::state::options::{StateOptions, Tuning};
use crate::state::read::lists::calendars::Calendars;
use crate::state::{
    AccountQuery, Dates, Listed, Order, ReadFault, Side, Standing, State, TransferQuery,
};
use crate::testing::commands;

/// Rounds of the small ledger. It has more of everything than a page, and than the sets that count as few.
const ROUNDS: usize = 12;
const PAGE: usize = 2;
const WEB: &str = r#"{"channel":"web"}"#;
const ORDER: &str = r#"{"order":"77"}"#;
const PENDING: &str = r#"{"state":"pending"}"#;

/// A kind of write. The test fills its ledger in rounds, and each round has one write of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Activity {
    Payment,
    /// A payment whose metadata is changed afterwards.
    Settled,
    /// A payment by a new account.
    Debtor,
    Forced,
    Refusal,
    Held,
    Captured,
    Voided,
    Expired,
    Refund,
    Chargeback,
    Frozen,
    Closed,
}

#[derive(Clone, Default)]
struct Query {
    transfers: TransferQuery,
    accounts: AccountQuery,
    /// The number of rounds after which the state is read. By default, it is the present one.
    after_rounds: Option<usize>,
}

struct Filter {
    /// The words of the manual. They begin with the parameter, of which a list has only one.
    name: &'static str,
    rare: fn(&mut Query),
    common: Option<fn(&mut Query)>,
    /// The activities that only the first round has, so that the value is rare.
    without: &'static [Activity],
}

/// Returns the parameter with which the `name` of a filter begins. A side is part of an account.
fn parameter(name: &str) -> &str {
    let first = name.split(['`', '=']).nth(1).unwrap();
    if first == "side" { "account" } else { first }
}

fn by_value(name: &'static str, rare: fn(&mut Query), common: fn(&mut Query)) -> Filter {
    Filter {
        common: Some(common),
        ..only_rare(name, rare)
    }
}

fn only_rare(name: &'static str, rare: fn(&mut Query)) -> Filter {
    Filter {
        name,
        rare,
        common: None,
        without: &[],
    }
}

fn by_class(name: &'static str, set: fn(&mut Query), without: &'static [Activity]) -> Filter {
    Filter {
        without,
        ..by_value(name, set, set)
    }
}

fn text(text: &str) -> Option<String> {
    Some(text.to_owned())
}

fn on_side(query: &mut Query, account: &str, side: Side) {
    (query.transfers.account, query.transfers.side) = (text(account), side);
}

fn inherited(query: &mut Query, metadata: &str) {
    (query.transfers.metadata, query.transfers.inherits) = (metadata.into(), true);
}

fn from_day(query: &mut Query, from: Day) {
    query.transfers.dates = Some(Dates {
        from: Some(from),
        to: None,
    });
}

#[rustfmt::skip]
fn filters_of_transfers() -> Vec<Filter> {
    vec![
        by_value("`account`", |q| q.transfers.account = text("vip:ann"), |q| q.transfers.account = text("shop")),
        by_value("`side`", |q| on_side(q, "shop", Side::Debit), |q| on_side(q, "shop", Side::Credit)),
        only_rare("`side`, in a list with holds, voids or refusals", |q| {
            on_side(q, "guest", Side::Credit);
            q.transfers.kind = Some(Kind::Hold);
        }),
        by_value("`prefix`", |q| q.transfers.prefix = text("vip:"), |q| q.transfers.prefix = text("sh")),
        by_value("`prefix`, with more than 1,000 accounts", |q| q.transfers.prefix = text("idle:"), |q| q.transfers.prefix = text("debtors:")),
        by_value("`ledger`", |q| q.transfers.ledger = text("eur"), |q| q.transfers.ledger = text("usd")),
        only_rare("`ledger`, with more than 1,000 accounts", |q| q.transfers.ledger = text("chf")),
        by_value("`code`", |q| q.transfers.code = Some(7), |q| q.transfers.code = Some(0)),
        by_value("`metadata`", |q| q.transfers.metadata = ORDER.into(), |q| q.transfers.metadata = WEB.into()),
        by_value("`metadata`, with `inherit`", |q| inherited(q, ORDER), |q| inherited(q, WEB)),
        only_rare("`metadata` that most of its transfers have lost", |q| q.transfers.metadata = PENDING.into()),
        by_value("`author`", |q| q.transfers.author = text("auditor"), |q| q.transfers.author = text("app")),
        by_value("`to`", |q| q.transfers.to_ns = Some(5), |q| q.transfers.from_ns = Some(5)),
        by_value("`by=date`", |q| from_day(q, Day::LAST), |q| from_day(q, Day::FIRST)),
        by_class("`kind=transfer`", |q| q.transfers.kind = Some(Kind::Transfer), &[Payment, Settled, Debtor, Forced]),
        by_class("`kind=hold`", |q| q.transfers.kind = Some(Kind::Hold), &[Held, Captured, Voided, Expired]),
        by_class("`kind=capture`", |q| q.transfers.kind = Some(Kind::Capture), &[Captured]),
        by_class("`kind=void`", |q| q.transfers.kind = Some(Kind::Void), &[Voided]),
        by_class("`kind=refund`", |q| q.transfers.kind = Some(Kind::Refund), &[Refund, Chargeback]),
        by_class("`status=posted`", |q| q.transfers.status = Some(Status::Posted), &[Payment, Settled, Debtor, Forced, Captured, Refund, Chargeback]),
        by_class("`status=held`", |q| q.transfers.status = Some(Status::Held), &[Held]),
        by_class("`status=captured`", |q| q.transfers.status = Some(Status::Captured), &[Captured]),
        by_class("`status=voided`", |q| q.transfers.status = Some(Status::Voided), &[Voided]),
        by_class("`status=expired`", |q| q.transfers.status = Some(Status::Expired), &[Expired]),
        by_class("`status=refused`", |q| q.transfers.status = Some(Status::Refused), &[Refusal]),
        by_class("`forced`", |q| q.transfers.is_forced = true, &[Forced, Chargeback]),
        by_class("`dispute`", |q| q.transfers.disputes = Some(&[Dispute::Open]), &[Refund, Chargeback]),
        only_rare("`dispute`, among many forced transfers and many refunds", |q| q.transfers.disputes = Some(&[Dispute::Won])),
    ]
}

#[rustfmt::skip]
fn filters_of_accounts() -> Vec<Filter> {
    vec![
        by_value("`ledger`", |q| q.accounts.ledger = text("eur"), |q| q.accounts.ledger = text("usd")),
        by_value("`prefix`", |q| q.accounts.prefix = "vip:".into(), |q| q.accounts.prefix = "debtors:".into()),
        only_rare("`ids`", |q| q.accounts.ids = Some(["bank".into(), "shop".into()].into())),
        by_value("`code`", |q| q.accounts.code = Some(7), |q| q.accounts.code = Some(0)),
        by_value("`metadata`", |q| q.accounts.metadata = ORDER.into(), |q| q.accounts.metadata = WEB.into()),
        by_class("`status=negative`", |q| q.accounts.standing = Some(Standing::Negative), &[Debtor]),
        by_class("`status=frozen`", |q| q.accounts.standing = Some(Standing::Frozen), &[Frozen]),
        by_class("`status=closed`", |q| q.accounts.standing = Some(Standing::Closed), &[Closed]),
        only_rare("`at`", |q| q.after_rounds = Some(0)),
        only_rare("`at`, if more than 1,000 accounts existed then", |q| q.after_rounds = Some(ROUNDS)),
    ]
}

/// A ledger that grows round by round.
struct Books {
    state: State,
    /// The log index before the first round, and after each one.
    indexes: Vec<u64>,
    _dir: TempDir,
}

fn posting<'a>(
    id: &'a str,
    [debit, credit]: [&'a str; 2],
    step: Step,
    metadata: &'a str,
) -> Posting<'a> {
    let amount = if id == "large" { 1 << 40 } else { 1 };
    Posting {
        transfer: NewTransfer {
            step,
            metadata,
            ..transfer(id, AccountRef::Id(debit), AccountRef::Id(credit), amount)
        },
        terms: PostingTerms::default(),
    }
}

fn forced(mut posting: Posting<'_>) -> Posting<'_> {
    posting.terms.label.is_forced = true;
    posting
}

fn described<'a>(id: &'a str, metadata: &'a str) -> Command<'a> {
    let (ledger, code, limits) = ("usd", 0, Limits::default());
    Command::CreateAccount(NewAccount {
        id,
        ledger,
        code,
        limits,
        metadata,
    })
}

impl Books {
    fn new() -> Books {
        let dir = unsynced_dir();
        let tuning = Tuning {
            list_row_max: 7,
            ..Tuning::new(StateOptions::default())
        };
        let state = open(&dir.path().join("state"), tuning, None);
        let body = entry::switch(entry::CLUSTER_VERSION).into();
        state
            .apply(&[LogEntry {
                body,
                ..commands(1, &[])
            }])
            .unwrap();
        let mut books = Books {
            state,
            indexes: Vec::new(),
            _dir: dir,
        };
        let limited = Limits {
            debits_must_not_exceed_credits: true,
            ..Limits::default()
        };
        let mut first = Vec::from(["usd", "eur", "chf"].map(ledger));
        first.extend(["bank", "shop", "guest", "hotel"].map(|id| described(id, "")));
        first.extend([
            described("vip:ann", ORDER),
            account("wallet", "usd", limited),
        ]);
        first.extend(["eur:a", "eur:b"].map(|id| account(id, "eur", Limits::default())));
        books.apply("auditor", &first);
        let payments = [
            posting("large", ["bank", "hotel"], Step::Transfer, ""),
            posting("payout", ["shop", "vip:ann"], Step::Transfer, ORDER),
            posting("waiting", ["bank", "shop"], Step::Transfer, PENDING),
            posting("abroad", ["eur:a", "eur:b"], Step::Transfer, ""),
        ];
        books.apply("auditor", &[Command::Postings(payments.into())]);
        books.indexes.push(books.state.view().index());
        books
    }

    fn apply(&self, author: &str, list: &[Command<'_>]) {
        let (index, mut body) = (self.state.view().index() + 1, vec![0; entry::HEADER_LEN]);
        list.iter()
            .for_each(|command| entry::encode_authored(Some(author), command, &mut body));
        entry::write_header(&mut body, list.len().try_into().unwrap(), index);
        let body = body.into();
        self.state
            .apply(&[LogEntry {
                body,
                ..commands(index, &[])
            }])
            .unwrap();
    }

    fn position(&self, id: &str) -> Position {
        present::transfer(&self.state.view(), id).unwrap().position
    }

    fn add_round(&mut self, without: &[Activity]) {
        let round = self.indexes.len();
        let all = [
            Payment, Settled, Debtor, Forced, Refusal, Held, Captured, Voided, Expired, Refund,
            Chargeback, Frozen, Closed,
        ];
        let names = all
            .into_iter()
            .filter(|one| round == 1 || !without.contains(one));
        let names = names.map(|one| {
            (
                one,
                format!("{one:?}s:{round}").to_lowercase(),
                format!("step-{one:?}-{round}"),
            )
        });
        let (names, idle) = (Vec::from_iter(names), format!("idle:{round}"));
        let (mut first, mut then) = (
            vec![
                account(&idle, "chf", Limits::default()),
                put("key", &[0; 50]),
            ],
            Vec::new(),
        );
        let (of, stay) = (self.position("large"), ["guest", "hotel"]);
        for (activity, id, _) in &names {
            if let Debtor | Frozen | Closed = activity {
                first.push(described(id, WEB));
            }
            let posting = match activity {
                Payment => posting(id, ["bank", "shop"], Step::Transfer, WEB),
                Settled => posting(id, ["bank", "shop"], Step::Transfer, PENDING),
                Debtor => posting(id, [id, "shop"], Step::Transfer, WEB),
                Forced => forced(posting(id, ["wallet", "shop"], Step::Transfer, WEB)),
                Refusal => posting(id, ["wallet", "hotel"], Step::Transfer, WEB),
                Held | Captured | Voided => posting(id, stay, Step::Hold { lasts_ns: 0 }, WEB),
                Expired => posting(id, stay, Step::Hold { lasts_ns: 1 }, WEB),
                Refund => posting(id, ["hotel", "bank"], Step::Refund { of }, ""),
                Chargeback => forced(posting(id, ["hotel", "bank"], Step::Refund { of }, "")),
                Frozen | Closed => continue,
            };
            first.push(Command::Postings(vec![posting]));
        }
        self.apply("app", &first);
        for (activity, id, step) in &names {
            let end = |kind| Command::Postings(vec![posting(step, stay, kind, "")]);
            let change = |of, metadata| Command::Change(Change { of, metadata });
            then.push(match activity {
                Captured => end(Step::Capture {
                    of: self.position(id),
                    keep: false,
                    excess: false,
                }),
                Voided => end(Step::Void {
                    of: self.position(id),
                }),
                Settled => change(
                    ChangeOf::Transfer {
                        id,
                        original: PENDING,
                    },
                    r#"{"state":"done"}"#,
                ),
                Closed => change(
                    ChangeOf::Account {
                        id,
                        closed: Some(true),
                    },
                    "",
                ),
                Frozen => Command::Freeze(FreezeCommand {
                    account: id.clone(),
                    freeze: Some(Freeze::Both),
                }),
                _ => continue,
            });
        }
        self.apply("app", &then);
        self.indexes.push(self.state.view().index());
    }

    /// Reads a list, and returns the numbers of its elements and of the rows that were read.
    fn read(&self, list: List, query: &Query, pages: usize) -> (usize, usize) {
        let index = query.after_rounds.map(|rounds| self.indexes[rounds]);
        let (before, mut found) = (ROWS_READ.get(), 0);
        let read = self.state.view().read(index, |reading| {
            let (mut after_account, mut after_transfer) = (None, None);
            for _ in 0..pages {
                if let List::Transfers(listed, order) = list {
                    let query = TransferQuery {
                        listed,
                        order,
                        ..query.transfers.clone()
                    };
                    let mut scan = reading.scan(query, reading.index(), Arc::new(|_| true))?;
                    scan.after = after_transfer;
                    let page = scan.next(reading, PAGE)?;
                    (found, after_transfer) = (found + page.rows.len(), page.more);
                } else {
                    let page = reading.accounts(&query.accounts, after_account, PAGE)?;
                    (found, after_account) = (found + page.rows.len(), page.more);
                }
                if after_account.is_none() && after_transfer.is_none() {
                    break;
                }
            }
            Ok::<_, ReadFault>(())
        });
        read.unwrap();
        (found, ROWS_READ.get() - before)
    }
}

#[derive(Clone, Copy, Debug)]
enum List {
    Transfers(Listed, Order),
    Accounts,
}

/// One request of the test.
struct Case {
    filter: &'static str,
    /// The filter whose common value the request has too.
    partner: Option<&'static str>,
    query: Query,
    pages: usize,
}

/// Returns the cases for each set of activities that the ledger must lack.
fn cases(filters: &[Filter]) -> BTreeMap<&'static [Activity], Vec<Case>> {
    let mut cases = BTreeMap::<_, Vec<Case>>::new();
    for filter in filters {
        let case = |settings: &[fn(&mut Query)], partner, pages| {
            let mut query = Query::default();
            settings.iter().for_each(|set| set(&mut query));
            Case {
                filter: filter.name,
                partner,
                query,
                pages,
            }
        };
        let first_page = filter.common.map(|common| case(&[common], None, 1));
        cases.entry(&[][..]).or_default().extend(first_page);
        let rare = cases.entry(filter.without).or_default();
        rare.push(case(&[filter.rare], None, usize::MAX));
        for other in filters
            .iter()
            .filter(|other| parameter(other.name) != parameter(filter.name))
        {
            rare.extend(
                other
                    .common
                    .map(|common| case(&[common, filter.rare], Some(other.name), usize::MAX)),
            );
        }
    }
    cases
}

/// Returns the words of the manual for each case that reads more than twice as many rows at ten times the size.
fn exceptions(filters: &[Filter], lists: &[List]) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (without, cases) in cases(filters) {
        let [small, large] = [ROUNDS, 10 * ROUNDS].map(|rounds| {
            let mut books = Books::new();
            (0..rounds).for_each(|_| books.add_round(without));
            books.state.flush_index().unwrap();
            books
        });
        for case in cases {
            // A filter that is slow alone gets no help from a common one.
            if found.contains(case.filter) {
                continue;
            }
            let name = case.partner.map_or(case.filter.to_owned(), |other| {
                format!("`{}` with {other}", parameter(case.filter))
            });
            for list in lists {
                let grows = || {
                    let [(listed, few), (_, many)] =
                        [&small, &large].map(|books| books.read(*list, &case.query, case.pages));
                    assert!(case.pages > 1 || listed > 0, "{name} has no common value");
                    many > 2 * few
                };
                if grows() {
                    found.insert(if grows() {
                        name.clone()
                    } else {
                        format!("{name}, until it has been read once")
                    });
                }
            }
        }
    }
    found
}

/// Returns the filters that the manual names as exceptions for `list`.
fn in_manual(list: &str) -> BTreeSet<String> {
    let page = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/reference/payments.md"
    );
    let page = std::fs::read_to_string(page).unwrap();
    let start = format!("| {list} | ");
    let rows = page.lines().filter_map(|line| line.strip_prefix(&start));
    rows.map(|row| row.split(" | ").next().unwrap().to_owned())
        .collect()
}

#[test]
fn lists_of_transfers_read_what_they_return_unless_the_manual_says_otherwise() {
    let lists = [Listed::Transfers, Listed::Transactions].map(|listed| {
        [Order::Ascending, Order::Descending].map(|order| List::Transfers(listed, order))
    });
    assert_eq!(
        exceptions(&filters_of_transfers(), lists.as_flattened()),
        in_manual("transfers")
    );
}

#[test]
fn lists_of_accounts_read_what_they_return_unless_the_manual_says_otherwise() {
    assert_eq!(
        exceptions(&filters_of_accounts(), &[List::Accounts]),
        in_manual("accounts")
    );
}

#[test]
fn the_indexes_change_no_list() {
    let mut books = Books::new();
    for round in 0..ROUNDS {
        books.add_round(&[]);
        if round == ROUNDS / 2 {
            books.state.flush_index().unwrap();
        }
    }
    let filters = filters_of_transfers();
    // The later states leave gaps, which the earlier ones must not use.
    for index in [
        books.indexes[ROUNDS],
        books.indexes[ROUNDS] - 1,
        books.indexes[3] - 1,
    ] {
        let read = books.state.view().read(Some(index), |reading| {
            let everything = TransferQuery {
                listed: Listed::Transactions,
                ..TransferQuery::default()
            };
            let all = reading
                .scan(everything, index, Arc::new(|_| true))?
                .next(reading, 1000)?
                .rows;
            for case in cases(&filters).into_values().flatten().filter(|case| {
                case.query
                    .transfers
                    .to_ns
                    .or(case.query.transfers.from_ns)
                    .is_none()
            }) {
                let mut query = case.query.transfers;
                let mut wanted = query.retain(
                    reading,
                    &mut Calendars::new(None, None, index),
                    &|_| true,
                    all.clone(),
                )?;
                for order in [Order::Ascending, Order::Descending] {
                    query.order = order;
                    let (mut scan, mut found) = (
                        reading.scan(query.clone(), index, Arc::new(|_| true))?,
                        Vec::new(),
                    );
                    loop {
                        let page = scan.next(reading, PAGE)?;
                        found.extend(page.rows);
                        if page.more.is_none() {
                            break;
                        }
                    }
                    assert_eq!(found, wanted, "{query:?} at {index}");
                    wanted.reverse();
                }
            }
            Ok::<_, ReadFault>(())
        });
        assert_eq!(read.unwrap().index, index);
    }
}

#[test]
fn the_last_change_of_the_ledger_is_found_without_reading_the_key_writes_after_it() {
    let [few, many] = [30, 300].map(|puts| {
        let books = Books::new();
        let changed = books.state.view().index();
        (0..puts).for_each(|_| books.apply("app", &[put("key", &[0; 50])]));
        books.state.flush_index().unwrap();
        let find = |deadline| {
            let view = books.state.view().until(deadline);
            view.read(None, |reading| {
                reading.last_ledger_entry(reading.index() - 1)
            })
        };
        let cost = || {
            let before = ROWS_READ.get();
            assert_eq!(find(None).unwrap().value, changed);
            ROWS_READ.get() - before
        };
        let while_running = cost();
        // A start forgets the pauses.
        *books.state.core().ledger_pauses.lock() = Gaps::new();
        assert!(matches!(
            find(Some(Instant::now())),
            Err(ReadFault::TimedOut)
        ));
        assert!(cost() > puts / 2);
        while_running.max(cost())
    });
    assert!(many <= 2 * few, "{few}, {many}");
}
