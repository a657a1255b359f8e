//! Reports by date without a close: their figures against a model, and their costs against reports by the time of posting.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use quorate_machine::day::Day;
use quorate_machine::kinds::{Kind, Status};
use quorate_machine::position::end_of;
use quorate_machine::postings::{Posting, PostingTerms};
use quorate_machine::testing::{account, ledger, transfer};
use quorate_machine::zone::Zone;
use quorate_machine::{
    AccountRef, Balance, Change, ChangeOf, Command, Limits, NewTransfer, Step, entry,
};
use tempfile::TempDir;

use super::workload::Workload;
use super::{open, present, tuning, unsynced_dir};
use crate::LogEntry;
use crate::state::db::own_days::DayCoverage;
use crate::state::db::{ROWS_READ, Table, meta};
use crate::state::memory::read_ahead::ListBalances;
use crate::state::{
    AccountQuery, DatePlace, Dates, Listed, Order, ReadFault, Reading, Span, State, TransferQuery,
};
use crate::testing::commands;

const ACCOUNTS: [&str; 3] = ["ann", "bank", "shop"];
const DAY_NS: u64 = 86_400_000_000_000;
const PAGE: usize = 4;

/// Returns the day with this number, counted from the first day of the log.
fn day(number: u64) -> Day {
    Zone::default().day(number * DAY_NS)
}

#[derive(Clone)]
struct Payment {
    id: String,
    sides: [&'static str; 2],
    amount: u128,
    time_ns: u64,
    first_metadata: String,
    own: Option<Day>,
}

impl Payment {
    fn change_of(&self, account: &str) -> Balance {
        let [debits, credits] = self
            .sides
            .map(|side| self.amount * u128::from(side == account));
        Balance { debits, credits }
    }
}

fn metadata(own: Option<Day>) -> String {
    own.map_or_else(String::new, |own| format!("{{{}}}", own.pair()))
}

/// Returns the payments of `account` in `days`, in the order of a statement.
fn selected<'a>(
    all: &'a [Payment],
    account: &str,
    days: Range<Day>,
    zone: Zone,
) -> Vec<&'a Payment> {
    let date = |payment: &Payment| payment.own.unwrap_or(zone.day(payment.time_ns));
    let counts =
        |payment: &&Payment| payment.sides.contains(&account) && days.contains(&date(payment));
    let mut found = Vec::from_iter(all.iter().filter(counts));
    found.sort_by_key(|payment| date(payment));
    found
}

fn sum(payments: &[&Payment], account: &str) -> Balance {
    let changes = || payments.iter().map(|payment| payment.change_of(account));
    Balance {
        debits: changes().map(|change| change.debits).sum(),
        credits: changes().map(|change| change.credits).sum(),
    }
}

struct Books {
    state: State,
    payments: Vec<Payment>,
    dir: TempDir,
}

impl Books {
    fn new() -> Books {
        let dir = unsynced_dir();
        let state = open(&dir.path().join("state"), tuning(false), None);
        let body = entry::switch(entry::CLUSTER_VERSION).into();
        let switch = LogEntry {
            body,
            ..commands(1, &[])
        };
        state.apply(&[switch]).unwrap();
        let books = Books {
            state,
            payments: Vec::new(),
            dir,
        };
        books.apply(1, &[ledger("usd")]);
        books.apply(1, &ACCOUNTS.map(|id| account(id, "usd", Limits::default())));
        books
    }

    fn apply(&self, time_ns: u64, list: &[Command<'_>]) {
        let entry = LogEntry {
            body: entry::assemble(list, time_ns).into(),
            ..commands(self.state.view().index() + 1, &[])
        };
        self.state.apply(&[entry]).unwrap();
    }

    fn post(&mut self, time_ns: u64, sides: [&'static str; 2], own: Option<Day>, step: Step) {
        let index = self.state.view().index();
        let payment = Payment {
            id: format!("t{index}"),
            sides,
            amount: match step {
                Step::Void { .. } => 0,
                _ => index.into(),
            },
            time_ns,
            first_metadata: metadata(own),
            own,
        };
        let [debit, credit] = sides.map(AccountRef::Id);
        let transfer = NewTransfer {
            step,
            metadata: &payment.first_metadata,
            ..transfer(&payment.id, debit, credit, payment.amount)
        };
        let terms = PostingTerms::default();
        self.apply(
            time_ns,
            &[Command::Postings(vec![Posting { transfer, terms }])],
        );
        self.payments.extend(step.moves().then_some(payment));
    }

    fn redate(&mut self, time_ns: u64, place: usize, own: Option<Day>) {
        self.payments[place].own = own;
        let payment = &self.payments[place];
        let of = ChangeOf::Transfer {
            id: &payment.id,
            original: &payment.first_metadata,
        };
        let metadata = &own.map_or_else(|| r#"{"date":null}"#.to_owned(), |_| metadata(own));
        self.apply(time_ns, &[Command::Change(Change { of, metadata })]);
    }

    /// Restarts the node. Without `keeps_days`, the index is lost, as if a program without it had applied all entries.
    fn restart(self, keeps_days: bool) -> Books {
        let path = self.dir.path().join("state");
        self.state.close().unwrap();
        drop(self.state);
        if !keeps_days {
            let state = open(&path, tuning(false), None);
            let core = state.core();
            let mut batch = core.db.batch();
            meta::delete::<DayCoverage>(&mut batch);
            for number in 0..100 {
                batch.delete(Table::Meta, format!("day:{}", day(number)).as_bytes());
            }
            core.db.write(batch).unwrap();
            core.db.flush().unwrap();
        }
        Books {
            state: open(&path, tuning(false), None),
            ..self
        }
    }

    fn has_all_days(&self) -> bool {
        let core = self.state.core();
        core.read().unwrap().own_days.lock().gap.is_none()
    }

    /// Returns the result of `read`, and the number of rows that it has read.
    fn read<T>(&self, read: impl Fn(&Reading<'_>) -> Result<T, ReadFault>) -> (T, usize) {
        let before = ROWS_READ.get();
        let found = self.state.view().read(None, read).unwrap().value;
        (found, ROWS_READ.get() - before)
    }
}

fn sums(reading: &Reading<'_>, index: u64, span: Option<Span>) -> Result<Vec<Balance>, ReadFault> {
    let mut reader = reading.balances(index)?;
    if let Some(span) = span {
        reader.select(span, None);
    }
    let found = present::sums_of_each(&mut reader, reading, "usd")?;
    Ok(found.into_iter().map(|(_, sum)| sum).collect())
}

fn by_date(days: Range<Day>, zone: Zone) -> TransferQuery {
    TransferQuery {
        zone: Some(zone),
        dates: Some(Dates {
            from: Some(days.start),
            to: Some(days.end),
        }),
        ..TransferQuery::default()
    }
}

/// Returns the ids in all pages of a list. Each page has a new scan, as that of a request has.
fn list(reading: &Reading<'_>, query: &TransferQuery) -> Result<Vec<String>, ReadFault> {
    let (mut ids, mut after) = (Vec::new(), None);
    loop {
        let mut scan = reading.scan(query.clone(), reading.index(), Arc::new(|_| true))?;
        scan.after = after;
        let page = scan.next(reading, PAGE)?;
        assert!(
            page.rows.len() == PAGE || page.more.is_none(),
            "a short page"
        );
        ids.extend(page.rows.into_iter().map(|row| row.id));
        after = page.more;
        if after.is_none() {
            return Ok(ids);
        }
    }
}

/// Returns the ids in the first `pages` of a statement by date.
fn statement(
    reading: &Reading<'_>,
    (index, account): (u64, &str),
    (days, zone): (Range<Day>, Zone),
    pages: usize,
) -> Result<Vec<String>, ReadFault> {
    let query = TransferQuery {
        account: Some(account.to_owned()),
        ..by_date(days.clone(), zone)
    };
    let mut place = DatePlace {
        day: days.start,
        after: None,
        balance: Balance::default(),
    };
    let mut ids = Vec::new();
    for _ in 0..pages {
        let mut scan = reading.scan(query.clone(), index, Arc::new(|_| true))?;
        scan.sort_by_date(reading, place, PAGE)?;
        let page = scan.next(reading, PAGE)?;
        ids.extend(page.rows.into_iter().map(|row| row.id));
        match page.more.and(scan.date_place()) {
            Some(next) => place = next,
            None => break,
        }
    }
    Ok(ids)
}

/// Compares the lists of `days` that have more than posted transfers with the matching rows of the whole list. Returns the kinds of these.
fn check_unposted(books: &Books, days: Range<Day>, zone: Zone) -> Vec<(Kind, Status)> {
    let everything = TransferQuery {
        listed: Listed::Transactions,
        ..TransferQuery::default()
    };
    let (mut rows, _) = books.read(|reading| {
        let mut scan = reading.scan(everything.clone(), reading.index(), Arc::new(|_| true))?;
        Ok(scan.next(reading, 1000)?.rows)
    });
    rows.retain(|row| {
        days.contains(&Day::in_metadata(&row.metadata).unwrap_or(zone.day(row.time_ns)))
    });
    for status in [None, Some(Status::Held), Some(Status::Refused)] {
        for order in [Order::Ascending, Order::Descending] {
            let query = TransferQuery {
                listed: Listed::Transactions,
                status,
                order,
                ..by_date(days.clone(), zone)
            };
            let matches = rows
                .iter()
                .filter(|row| status.is_none_or(|status| status == row.status()));
            let mut wanted = Vec::from_iter(matches.map(|row| &*row.id));
            if order == Order::Descending {
                wanted.reverse();
            }
            assert_eq!(books.read(|it| list(it, &query)).0, wanted, "{query:?}");
        }
    }
    Vec::from_iter(rows.iter().map(|row| (row.kind(), row.status())))
}

#[test]
fn holds_voids_and_refusals_are_listed_on_their_dates() {
    let (mut books, mut random, mut seen) = (Books::new(), Workload::new(4), Vec::new());
    let limits = Limits {
        debits_must_not_exceed_credits: true,
        ..Limits::default()
    };
    books.apply(1, &[account("empty", "usd", limits)]);
    let mut open = Vec::new();
    for step in 1..=120 {
        let time_ns = DAY_NS + step * DAY_NS / 10;
        let own = (random.below(3) > 0).then(|| day(random.below(18)));
        let sides = ["bank", "shop"];
        match random.below(6) {
            0 => books.post(time_ns, sides, own, Step::Transfer),
            1 => books.post(time_ns, ["empty", "shop"], own, Step::Transfer),
            2 if !open.is_empty() => {
                let of = open.pop().unwrap();
                books.post(time_ns, sides, own, Step::Void { of });
            }
            _ => {
                books.post(time_ns, sides, own, Step::Hold { lasts_ns: 0 });
                let view = books.state.view();
                let hold = present::transfer(&view, &format!("t{}", view.index() - 1));
                open.push(hold.unwrap().position);
            }
        }
        if step % 40 == 0 {
            books = books.restart(step != 80);
        }
        let first = random.below(14);
        let days = day(first)..day(first + random.below(8));
        seen.extend(check_unposted(&books, days, Zone::default()));
    }
    for wanted in [Kind::Hold, Kind::Void] {
        let is_accepted =
            |(kind, status): &(Kind, Status)| *kind == wanted && *status != Status::Refused;
        assert!(seen.iter().any(is_accepted), "{wanted:?}");
    }
    assert!(seen.contains(&(Kind::Transfer, Status::Refused)));
}

/// Compares the reports of some days in the state at `index` with its `payments`.
fn check(books: &Books, random: &mut Workload, (index, payments): &(u64, Vec<Payment>)) {
    let zone = match random.below(2) {
        0 => Zone::parse("Pacific/Auckland").unwrap(),
        _ => Zone::parse("America/Los_Angeles").unwrap(),
    };
    let first = random.below(14);
    let (from, to) = (day(first), day(first + random.below(8)));
    let wanted = |days: Range<Day>| {
        let of = |id| sum(&selected(payments, id, days.clone(), zone), id);
        Vec::from(ACCOUNTS.map(of))
    };
    let found = |span| books.read(|reading| sums(reading, *index, Some(span))).0;
    let (named, context) = (Some(zone), format!("{from} to {to} at {index}"));
    let before = Span::Before { to, zone: named };
    assert_eq!(found(before), wanted(Day::FIRST..to), "{context}");
    let between = Span::Dates {
        from,
        to,
        zone: named,
    };
    assert_eq!(found(between), wanted(from..to), "{context}");
    let is_listed =
        |payment: &&Payment| (from..to).contains(&payment.own.unwrap_or(zone.day(payment.time_ns)));
    // A list has the metadata of its reading, so only the present one can be compared.
    if *index == books.state.view().index() {
        let mut wanted = Vec::from_iter(payments.iter().filter(is_listed).map(|it| &*it.id));
        for order in [Order::Ascending, Order::Descending] {
            let ledger = (random.below(2) == 0).then(|| "usd".to_owned());
            let query = TransferQuery {
                order,
                ledger,
                ..by_date(from..to, zone)
            };
            assert_eq!(books.read(|it| list(it, &query)).0, wanted, "{context}");
            wanted.reverse();
        }
    }
    for id in ACCOUNTS {
        let read =
            |reading: &Reading<'_>| statement(reading, (*index, id), (from..to, zone), usize::MAX);
        let wanted = selected(payments, id, from..to, zone).into_iter();
        let wanted = Vec::from_iter(wanted.map(|payment| &*payment.id));
        assert_eq!(books.read(read).0, wanted, "{id}, {context}");
    }
}

#[test]
fn every_transfer_counts_on_its_date_however_many_stray() {
    for (seed, dated_percent) in [(1, 5), (2, 25), (3, 90)] {
        let (mut books, mut random, mut states) = (Books::new(), Workload::new(seed), Vec::new());
        for step in 1..=240 {
            let time_ns = DAY_NS + step * DAY_NS / 20;
            let own = (random.below(100) < dated_percent).then(|| day(random.below(18)));
            let sides = match random.below(10) {
                0 => ["shop", "ann"],
                1..3 => ["shop", "bank"],
                _ => ["bank", "shop"],
            };
            match random.below(12) {
                0 => books.post(time_ns, sides, own, Step::Hold { lasts_ns: 0 }),
                1 if !books.payments.is_empty() => {
                    let place = random.below(books.payments.len() as u64);
                    let own = (random.below(3) > 0).then(|| day(random.below(18)));
                    books.redate(time_ns, place.try_into().unwrap(), own);
                }
                _ => books.post(time_ns, sides, own, Step::Transfer),
            }
            if step % 60 == 0 {
                let keeps_days = step != 120;
                books = books.restart(keeps_days);
                assert_eq!(books.has_all_days(), keeps_days, "seed {seed}, step {step}");
            }
            if step % 4 == 0 {
                states.push((books.state.view().index(), books.payments.clone()));
                let earlier = usize::try_from(random.below(states.len() as u64)).unwrap();
                check(&books, &mut random, &states[states.len() - 1]);
                check(&books, &mut random, &states[earlier]);
            }
        }
    }
}

/// Returns the rows that each report of the days 3 and 4 reads, by the time of posting and by date.
fn costs(books: &Books) -> BTreeMap<&'static str, [usize; 2]> {
    let (from, to, zone) = (day(3), day(5), None);
    let last_before = |reading: &Reading<'_>, number| {
        Ok::<_, ReadFault>(reading.entry_since(number * DAY_NS)?.unwrap() - 1)
    };
    let by_time = |span| books.read(|it| sums(it, last_before(it, 5)?, span)).1;
    let by_date = |span| books.read(|it| sums(it, it.index(), Some(span))).1;
    let page_by_time = books.read(|reading| {
        let query = TransferQuery {
            account: Some("shop".to_owned()),
            ..TransferQuery::default()
        };
        let mut scan = reading.scan(query, last_before(reading, 5)?, Arc::new(|_| true))?;
        scan.after = Some(end_of(last_before(reading, 3)?));
        scan.next(reading, PAGE).map(drop)
    });
    let days = (from..to, Zone::default());
    let page_by_date = books.read(|it| statement(it, (it.index(), "shop"), days.clone(), 1));
    let turnover = [
        by_time(Some(Span::Since(3 * DAY_NS))),
        by_date(Span::Dates { from, to, zone }),
    ];
    BTreeMap::from([
        (
            "balances",
            [by_time(None), by_date(Span::Before { to, zone })],
        ),
        ("turnover", turnover),
        ("statement", [page_by_time.1, page_by_date.1]),
    ])
}

#[test]
fn a_report_by_date_reads_little_more_than_one_by_the_time_of_posting() {
    const DAYS: u64 = 20;
    const PER_DAY: u64 = 200;
    let mut books = Books::new();
    for number in 0..DAYS * PER_DAY {
        let time_ns = 1 + number * DAY_NS / PER_DAY;
        let own = match number % 1000 {
            // These stray in both directions. An own day that is the day of posting must cost nothing.
            500 => Some(day(3)),
            501 => Some(day(DAYS)),
            rest => (rest % 2 == 0).then(|| day(number / PER_DAY)),
        };
        books.post(time_ns, ["bank", "shop"], own, Step::Transfer);
    }
    let is_cheap = |[by_time, by_date]: [usize; 2]| by_date <= by_time + by_time / 4 + 200;

    books = books.restart(false);
    let span = Span::Before {
        to: day(5),
        zone: None,
    };
    let (_, first) = books.read(|reading| sums(reading, reading.index(), Some(span)));
    println!("the first balances without the index: {first} rows");
    assert!(books.has_all_days() && !is_cheap([costs(&books)["balances"][0], first]));
    // The next write stores the index.
    books.post(DAYS * DAY_NS, ["bank", "shop"], None, Step::Transfer);

    books = books.restart(true);
    for (report, rows) in costs(&books) {
        println!("{report}: {rows:?} rows by time and by date");
        assert!(is_cheap(rows), "{report}: {rows:?}");
    }
}

/// Number of transfers that each day of [`imported`] has, in one entry.
const IMPORTED_PER_DAY: u64 = 256;

/// Returns books whose transfers of so many `days` were all posted later. The bank pays to twenty further accounts.
fn imported(days: u64) -> Books {
    let books = Books::new();
    let users = Vec::from_iter((0..20).map(|number| format!("user{number:02}")));
    let accounts = users.iter().map(|id| account(id, "usd", Limits::default()));
    books.apply(1, &Vec::from_iter(accounts));
    for number in 0..days {
        let metadata = &metadata(Some(day(number)));
        let ids = Vec::from_iter((0..IMPORTED_PER_DAY).map(|place| format!("t{number}-{place}")));
        let payments = ids.iter().zip(users.iter().cycle()).map(|(id, user)| {
            let transfer = NewTransfer {
                metadata,
                ..transfer(id, AccountRef::Id("bank"), AccountRef::Id(user), 1)
            };
            let terms = PostingTerms::default();
            Command::Postings(vec![Posting { transfer, terms }])
        });
        books.apply(100 * DAY_NS, &Vec::from_iter(payments));
    }
    // Rows that still wait in memory are not counted, and their number depends on a thread in the background.
    books.state.flush_index().unwrap();
    books
}

#[test]
fn a_day_costs_the_same_beside_ten_times_as_many_others() {
    let (from, to, zone) = (day(1), day(2), Zone::default());
    let [few, many] = [3, 30].map(|days| {
        let books = imported(days);
        let span = Span::Dates {
            from,
            to,
            zone: None,
        };
        let (turnover, of_turnover) = books.read(|it| sums(it, it.index(), Some(span)));
        let credits = turnover.iter().map(|sum| sum.credits);
        assert_eq!(credits.sum::<u128>(), IMPORTED_PER_DAY.into());
        let (listed, of_list) = books.read(|it| list(it, &by_date(from..to, zone)));
        assert_eq!(listed.len() as u64, IMPORTED_PER_DAY);
        let rest = (from..day(days), zone);
        let (lines, of_page) =
            books.read(|it| statement(it, (it.index(), "bank"), rest.clone(), 1));
        assert_eq!(lines, listed[..PAGE]);
        [of_turnover, of_list, of_page]
    });
    for (few, many) in few.into_iter().zip(many) {
        assert!(many <= 2 * few, "{few} rows, and then {many}");
    }
}

#[test]
fn sums_of_many_accounts_read_no_chunk_for_each_transfer() {
    const DAYS: u64 = 8;
    let books = imported(DAYS);
    let span = Some(Span::Since(0));
    let (found, rows) = books.read(|it| sums(it, it.index(), span));
    let (all, credits) = (DAYS * IMPORTED_PER_DAY, found.iter().map(|sum| sum.credits));
    assert_eq!(credits.sum::<u128>(), all.into());
    assert!((rows as u64) < all / 8, "{rows} rows for {all} transfers");
}

#[test]
fn a_list_of_past_balances_that_continues_reads_ahead() {
    let books = imported(8);
    let (to, zone) = (day(5), None);
    let span = Span::Before { to, zone };
    let (wanted, _) = books.read(|it| sums(it, it.index(), Some(span)));
    // A further condition, which all accounts meet, keeps the second list from reading ahead.
    let [ahead, alone] = [None, Some(0)].map(|code| {
        let query = AccountQuery {
            code,
            ..AccountQuery::default()
        };
        let (mut found, mut rows, mut after) = (Vec::new(), 0, None::<String>);
        while found.is_empty() || after.is_some() {
            let (page, of_page) = books.read(|it| {
                let mut reader = it.balances(it.index())?;
                reader.select(span, None);
                let page = it.accounts(&query, after.clone(), 1)?;
                reader.of_page(it, &query, after.clone(), page)
            });
            found.extend(page.rows.iter().map(|row| row.balance));
            (rows, after) = (rows + of_page, page.more);
        }
        assert_eq!(found, wanted);
        rows
    });
    assert!(3 * ahead < 2 * alone, "{ahead} rows, against {alone}");
}

#[test]
fn a_page_gets_its_own_balances_if_there_is_no_time_to_read_ahead() {
    let books = imported(2);
    let view = books.state.view();
    let late = view.clone().until(Some(Instant::now()));
    let (mut reader, _) = books.read(|it| it.balances(it.index()));
    let mut ahead = ListBalances::default();
    for (hurried, count) in [(&view, 3), (&late, 1)] {
        let read = reader.read_ahead([&view, hurried], vec![2], vec![3, 4], &mut ahead);
        read.unwrap();
        assert_eq!(ahead.balances[&2].debits, (2 * IMPORTED_PER_DAY).into());
        assert_eq!(
            (ahead.balances.len(), ahead.is_too_slow),
            (count, count == 1)
        );
    }
}
