//! Postings with terms, freezes and closes against the model of a marketplace.

use std::collections::BTreeSet;

use proptest::prelude::*;
use quorate_machine::close_file::FileDigest;
use quorate_machine::closes::{Boundary, CloseCommand, CloseDigest, digest_key};
use quorate_machine::day::Day;
use quorate_machine::disputes::DisputeCommand;
use quorate_machine::entry::{self, Entry};
use quorate_machine::notes::{self, ByPosition, Label, Note};
use quorate_machine::postings::{self, PostingTerms, Share, Tie, WHOLE_SHARE};
use quorate_machine::store::parse_row;
use quorate_machine::{
    AccountRef, Adjustment, Change, ChangeOf, Command, Freeze, FreezeCommand, Limits, Memory,
    NewAccount, NewLedger, NewTransfer, Position, Refusal, Reply, Step, Store, TransferResult,
};

use crate::draw::{CASES, for_some};
use crate::history::assert_rebuilds;
use crate::market::draw::{Dealer, Dice};
use crate::market::model::Market;
use crate::market::{
    self, ACCOUNTS, Deal, Intent, Kind, LEDGER, Order, Part, Posting, Receipt, Role, Rules, Side,
    Source, Subject, Sweep, Transaction, credit_limit, posting_id,
};

/// Number of deals in a history.
const DEALS: usize = 250;

pub(crate) fn open(rules: Rules) -> Memory {
    let version = match rules {
        Rules::Version5 => 5,
        Rules::Version7 => 7,
        Rules::Newest => entry::CLUSTER_VERSION,
    };
    let mut store = Memory::new();
    store.apply(1, &entry::switch(version)).expect("it applies");
    execute(
        &mut store,
        Command::CreateLedger(NewLedger {
            id: LEDGER,
            asset: "EUR",
            scale: 2,
        }),
    );
    for (id, limit) in ACCOUNTS {
        let limits = Limits {
            debits_must_not_exceed_credits: limit == Some(Side::Debits),
            credits_must_not_exceed_debits: limit == Some(Side::Credits),
            ..Limits::default()
        };
        let account = NewAccount {
            id,
            ledger: LEDGER,
            code: 0,
            limits,
            metadata: "",
        };
        let command = match credit_limit(id) {
            Some(limit) => Command::CreateAccountWithCredit {
                account,
                credit_limit: limit.unsigned_abs().into(),
            },
            None => Command::CreateAccount(account),
        };
        execute(&mut store, command);
    }
    store
}

/// Applies `command`, after checking that it is read as it was written.
fn execute(store: &mut Memory, command: Command<'_>) -> Reply {
    let bytes = entry::assemble(std::slice::from_ref(&command), 0);
    assert_eq!(
        Vec::from_iter(Entry::parse(&bytes).expect("an entry").commands()),
        [Ok(command)]
    );
    let reply = store
        .apply(store.applied() + 1, &bytes)
        .expect("it applies")
        .replies
        .remove(0);
    assert_eq!(Reply::from_bytes(&reply.to_bytes()).as_ref(), Ok(&reply));
    reply
}

fn dated(date: &str) -> String {
    format!(r#"{{"date":"{date}"}}"#)
}

fn close(date: &str, last_entry: u64) -> Command<'static> {
    let boundary = Boundary {
        before: Day::parse(date).expect("a date"),
        last_entry,
    };
    Command::Close(CloseCommand::Begin {
        ledger: 1,
        boundary,
        time_zone: "UTC".to_owned(),
    })
}

fn change<'a>(id: &'a str, original: &'a str, metadata: &'a str) -> Command<'a> {
    Command::Change(Change {
        of: ChangeOf::Transfer { id, original },
        metadata,
    })
}

/// Returns a posting without its id and metadata.
fn requested(
    accounts: [&str; 2],
    amount: i64,
    code: u32,
    step: Step,
    terms: PostingTerms,
) -> postings::Posting<'static> {
    let [debit, credit] = accounts.map(|id| {
        AccountRef::Id(
            ACCOUNTS
                .iter()
                .find(|known| known.0 == id)
                .expect("an account")
                .0,
        )
    });
    let transfer = NewTransfer {
        id: "",
        debit,
        credit,
        amount: amount.unsigned_abs().into(),
        code,
        linked: false,
        metadata: "",
        step,
    };
    postings::Posting { transfer, terms }
}

/// Returns the group of postings that a node makes of `order`.
fn expand(store: &mut Memory, model: &Market, order: &Order) -> Vec<postings::Posting<'static>> {
    let label = |name, role: Option<Role>| Label {
        name,
        role: role.map(|role| {
            if role == Role::Fee {
                notes::Role::Fee
            } else {
                notes::Role::Split
            }
        }),
        is_forced: order.force,
        is_reversal: order.reversal,
        is_optional: order.sweep == Some(Sweep::Optional),
        intent: None,
        source: match order.source {
            Source::Available => notes::Source::Available,
            Source::Owed => notes::Source::Owed,
            Source::Both => notes::Source::AvailableAndOwed,
            Source::Spendable => notes::Source::Spendable,
            Source::SpendableAndOwed => notes::Source::SpendableAndOwed,
        },
    };
    let intent = order.statement.map(|said| match said {
        Intent::Chargeback => notes::Intent::Chargeback,
        Intent::NoChargeback => notes::Intent::NoChargeback,
        Intent::Win => notes::Intent::Win,
    });
    let mut group = Vec::new();
    for payment in model.payments(order) {
        for (place, earlier) in payment.iter().enumerate() {
            let mut of = || {
                store
                    .find_transfer(&earlier.id)
                    .expect("memory does not fail")
                    .expect("it was posted")
            };
            let [payer, payee] = earlier.accounts.each_ref().map(String::as_str);
            let (step, accounts) = match order.kind {
                Kind::Transfer => (Step::Transfer, [payer, payee]),
                Kind::Hold => (Step::Hold { lasts_ns: 0 }, [payer, payee]),
                Kind::Capture => (
                    Step::Capture {
                        of: of(),
                        keep: order.amount.is_some(),
                        excess: order.excess,
                    },
                    [payer, payee],
                ),
                Kind::Adjust => {
                    let how = match order.adjustment {
                        market::Adjustment::Raise => Adjustment::Raise,
                        market::Adjustment::Lower => Adjustment::Lower,
                        market::Adjustment::To => Adjustment::To,
                    };
                    (
                        Step::Adjust {
                            of: of(),
                            how,
                            lasts_ns: 0,
                        },
                        [payer, payee],
                    )
                }
                Kind::Void => (Step::Void { of: of() }, [payer, payee]),
                Kind::Refund => (Step::Refund { of: of() }, [payee, payer]),
            };
            let (tie, amount) = if place == 0 {
                (Tie::Sibling, order.amount.unwrap_or(0))
            } else {
                (Tie::Part, 0)
            };
            let terms = PostingTerms {
                label: Label {
                    intent: intent.filter(|_| place == 0),
                    ..label(earlier.name.clone(), earlier.role)
                },
                tie,
                share: Share::default(),
            };
            let step = if order.sweep.is_some() {
                step.sweeping()
            } else {
                step
            };
            let code = order.code.unwrap_or(earlier.code);
            group.push(requested(accounts, amount, code, step, terms));
        }
        for part in &order.parts {
            let share = Share {
                size: WHOLE_SHARE / 100 * part.percent.unsigned_abs(),
                rounds_up: part.rounds_up,
            };
            let terms = PostingTerms {
                label: label(part.name(&payment[0]), Some(part.role)),
                tie: Tie::Part,
                share,
            };
            group.push(requested(
                [&payment[0].accounts[1], &part.account],
                part.fixed,
                part.code,
                Step::Transfer,
                terms,
            ));
        }
    }
    group[0].terms.tie = Tie::First;
    group
}

/// Reads the postings of a transaction, and checks how they refer to each other.
fn recorded(store: &mut Memory, positions: &[Position]) -> Vec<Posting> {
    let mut postings: Vec<Posting> = Vec::new();
    for &at in positions {
        let stub = store.stub(at).expect("a transfer");
        let mut row = |kind: ByPosition| store.row(&kind.key(at)).expect("memory does not fail");
        let Note { label, part_of, .. } =
            parse_row(&row(ByPosition::Notes).expect("a note")).expect("it decodes");
        assert_eq!(row(ByPosition::Forced).is_some(), label.is_forced);
        assert_eq!(stub.linked, Some(&at) != positions.last());
        let kind =
            serde_json::from_value(stub.step.name().unwrap_or("transfer").into()).expect("a kind");
        if kind == Kind::Transfer && label.role.is_some() {
            assert_eq!(
                part_of,
                postings
                    .iter()
                    .rposition(|posting| posting.role.is_none())
                    .map(|place| place + 1)
            );
        }
        postings.push(Posting {
            kind,
            accounts: stub
                .accounts
                .map(|number| store.account_id(number).expect("an account")),
            amount: stub.amount.try_into().expect("a small amount"),
            id: stub.id.expect("a whole record"),
            name: label.name,
            role: label.role.map(|role| {
                if role == notes::Role::Fee {
                    Role::Fee
                } else {
                    Role::Split
                }
            }),
            forced: label.is_forced,
            reversal: label.is_reversal,
            code: stub.code,
        });
    }
    postings
}

fn post(store: &mut Memory, model: &Market, request: &Transaction) -> Receipt {
    let all = Vec::from_iter(
        request
            .orders
            .iter()
            .flat_map(|order| expand(store, model, order)),
    );
    let ids = Vec::from_iter((0..all.len()).map(|place| posting_id(&request.id, place)));
    let metadata = dated(&request.date);
    let chain = all
        .into_iter()
        .zip(&ids)
        .map(|(posting, id)| postings::Posting {
            transfer: NewTransfer {
                id,
                linked: Some(id) != ids.last(),
                metadata: &metadata,
                ..posting.transfer
            },
            terms: posting.terms,
        });
    let Reply::Transfers(results) = execute(store, Command::Postings(chain.collect())) else {
        panic!("no results");
    };
    assert_eq!(results.len(), ids.len());
    let is_repeated = model.request(&request.id).is_some();
    let positions = Vec::from_iter(results.iter().filter_map(TransferResult::position));
    for result in results {
        match result {
            TransferResult::Created(_) => assert!(!is_repeated),
            TransferResult::Exists(_) => assert!(is_repeated),
            TransferResult::Skipped => {}
            TransferResult::Refused(rejection) => {
                assert!(positions.is_empty(), "a transaction is half posted");
                match rejection {
                    Refusal::ChainFailed => {}
                    Refusal::PartsExceedPayment => return Err("parts_exceed_payment".to_owned()),
                    cause => return Err(cause.code().to_owned()),
                }
            }
        }
    }
    Ok(recorded(store, &positions))
}

/// Executes `deal` on the state machine. `model` has not seen it yet.
pub(crate) fn apply(store: &mut Memory, model: &Market, deal: &Deal) -> Receipt {
    let reply = match deal {
        Deal::Post(request) => return post(store, model, request),
        Deal::Freeze(account, sides) => {
            let freeze = match sides[..] {
                [] => None,
                [Side::Debits] => Some(Freeze::Debits),
                [Side::Credits] => Some(Freeze::Credits),
                _ => Some(Freeze::Both),
            };
            execute(
                store,
                Command::Freeze(FreezeCommand {
                    account: account.clone(),
                    freeze,
                }),
            )
        }
        Deal::SetClosed(id, closed) => {
            let of = ChangeOf::Account {
                id,
                closed: Some(*closed),
            };
            execute(store, Command::Change(Change { of, metadata: "" }))
        }
        Deal::Close(date) => execute(store, close(date, 0)),
        Deal::Lose(id) => {
            let find = |place| {
                store
                    .find_transfer(&posting_id(id, place))
                    .expect("memory does not fail")
            };
            let postings = (0..).map_while(find).collect();
            execute(store, Command::Dispute(DisputeCommand::Lose(postings)))
        }
        Deal::Redate { id, date } => {
            let original = dated(&model.request(id).expect("it was posted").date);
            execute(store, change(&format!("{id}/*"), &original, &dated(date)))
        }
    };
    match reply {
        Reply::Changed => Ok(Vec::new()),
        Reply::Refused(rejection) => Err(rejection.code().to_owned()),
        other => panic!("{other:?}"),
    }
}

/// Now and then, makes a mistake that the clients of the fault tests avoid.
fn spoil(deal: &mut Deal, dice: &mut Dice<'_>) {
    if let Deal::Post(request) = deal {
        let is_whole_capture = matches!(request.orders[0].subject, Subject::Earlier(_, None));
        match (dice(30), request.orders[0].parts.first_mut()) {
            (0, Some(part)) => part.fixed += 20,
            (8.., Some(part)) if is_whole_capture => part.fixed += 1,
            (1, _) => "2000-01-01".clone_into(&mut request.date),
            (2..8, _) => (request.orders[0].reversal, request.orders[0].statement) = (false, None),
            _ => {}
        }
    }
}

/// Returns the [`Dice`] of `seed`.
pub(crate) fn dice(seed: u64) -> impl FnMut(u64) -> u64 {
    let mut stream = blake3::Hasher::new()
        .update(&seed.to_le_bytes())
        .finalize_xof();
    move |end| {
        let mut bytes = [0; 8];
        stream.fill(&mut bytes);
        u64::from_le_bytes(bytes) % end
    }
}

/// Plays the history of `seed`, and returns the codes of its refusals.
fn play(seed: u64, rules: Rules) -> Result<BTreeSet<String>, TestCaseError> {
    let mut dice = dice(seed);
    let (mut store, mut model, mut dealer) = (open(rules), Market::new(rules), Dealer::new(rules));
    let (mut deals, mut refusals) = (Vec::<Deal>::new(), BTreeSet::new());
    for number in 0..DEALS {
        // A fifth of the deals are repetitions.
        let place = usize::try_from(dice(5 * number as u64 + 1)).expect("a small number");
        let mut deal = deals
            .get(place)
            .cloned()
            .unwrap_or_else(|| dealer.draw(&format!("t{number}"), &mut dice));
        spoil(&mut deal, &mut dice);
        let receipt = apply(&mut store, &model, &deal);
        prop_assert_eq!(&receipt, &model.apply(&deal), "deal {}: {:?}", number, deal);
        match receipt {
            Ok(postings) => dealer.learn(&postings),
            Err(code) => refusals.extend([code]),
        }
        deals.push(deal);
    }
    let sums = model.sums(|_| true);
    for ((id, _), number) in ACCOUNTS.into_iter().zip(1..) {
        let balance = store.account(number).expect("an account").balance;
        let due = sums
            .get(id)
            .unwrap_or(&[0; 2])
            .map(|sum| u128::from(sum.unsigned_abs()));
        prop_assert_eq!([balance.debits, balance.credits], due, "{}", id);
        let pending = store.pending(number).expect("memory does not fail");
        let due = model.pending(id).map(|sum| u128::from(sum.unsigned_abs()));
        prop_assert_eq!([pending.debits, pending.credits], due, "pending of {}", id);
    }
    assert_rebuilds(&store);
    Ok(refusals)
}

#[test]
fn deals_have_the_effects_of_the_model() {
    for_some(CASES / 8, &any::<u64>().no_shrink(), |seed| {
        play(seed, Rules::Newest).map(drop)
    });
}

#[test]
fn cluster_version_5_keeps_its_rules() {
    for_some(CASES / 16, &any::<u64>().no_shrink(), |seed| {
        play(seed, Rules::Version5).map(drop)
    });
}

#[test]
fn cluster_version_7_keeps_its_rules() {
    for_some(CASES / 16, &any::<u64>().no_shrink(), |seed| {
        play(seed, Rules::Version7).map(drop)
    });
}

#[test]
fn the_drawn_deals_meet_every_refusal() {
    let met =
        BTreeSet::from_iter((0..10).flat_map(|seed| play(seed, Rules::Newest).expect("it holds")));
    let all = [
        "account_closed",
        "account_frozen",
        "date_closed",
        "dispute_ended",
        "exceeds_credits",
        "exceeds_debits",
        "exceeds_remaining",
        "exists_with_different_fields",
        "hold_ended",
        "invalid_value",
        "parts_exceed_payment",
        "wrong_kind",
    ];
    assert_eq!(Vec::from_iter(met), all);
}

#[test]
fn a_transfer_without_a_date_has_the_day_of_its_entry() {
    let mut store = open(Rules::Newest);
    let plain = requested(
        ["bank:eur", "ann:eur"],
        1,
        0,
        Step::Transfer,
        PostingTerms::default(),
    )
    .transfer;
    for id in ["closed", "open"] {
        execute(
            &mut store,
            Command::Transfers(vec![NewTransfer { id, ..plain }]),
        );
    }
    let last_entry = store.applied() - 1;
    execute(&mut store, close("1971-02-01", last_entry));
    let refused = Reply::Refused(Refusal::DateClosed {
        before: Day::parse("1971-02-01").expect("a date"),
    });
    for (id, metadata, due) in [
        ("closed", r#"{"date":"1971-02-01"}"#, &refused),
        ("closed", r#"{"note":"late"}"#, &refused),
        ("open", r#"{"note":"late"}"#, &Reply::Changed),
        ("open", r#"{"date":"1971-01-31"}"#, &refused),
        ("open", r#"{"date":"1971-02-01"}"#, &Reply::Changed),
        ("open", r#"{"date":null}"#, &Reply::Changed),
    ] {
        assert_eq!(
            &execute(&mut store, change(id, "", metadata)),
            due,
            "{id} {metadata}"
        );
    }
}

#[test]
fn a_late_digest_of_a_former_leader_breaks_no_chain() {
    let days = ["1971-02-01", "1971-03-01", "1971-04-01"];
    let day = |place: usize| Day::parse(days[place]).expect("a date");
    let digest = |place: usize, previous: Option<u8>, own: u8| {
        Command::Close(CloseCommand::Digest {
            ledger: 1,
            before: day(place),
            from: place.checked_sub(1).map(day),
            previous: previous.map(|byte| [byte; 32]),
            file: FileDigest {
                sha256: [own; 32],
                len: 1,
            },
        })
    };
    let (mut store, refused) = (open(Rules::Newest), Reply::Refused(Refusal::WrongKind));
    for (place, date) in days.into_iter().enumerate() {
        execute(&mut store, close(date, 0));
        assert_eq!(execute(&mut store, digest(place, None, 9)), refused);
        let complete = CloseCommand::Complete {
            ledger: 1,
            before: day(place),
            open_from: quorate_machine::position::end_of(0),
        };
        execute(&mut store, Command::Close(complete));
    }
    for (command, due) in [
        (digest(1, None, 2), &Reply::Changed),
        (digest(1, None, 9), &Reply::Changed),
        (digest(0, None, 9), &Reply::Changed),
        (digest(2, None, 9), &refused),
        (digest(2, Some(2), 3), &Reply::Changed),
    ] {
        assert_eq!(&execute(&mut store, command), due);
    }
    let stored = [0, 1, 2].map(|place| {
        let row = store.row(&digest_key(1, day(place))).expect("a row")?;
        Some(
            parse_row::<CloseDigest>(&row)
                .expect("a digest")
                .file
                .sha256[0],
        )
    });
    assert_eq!(stored, [None, Some(2), Some(3)]);
}

/// Returns a transaction with one order.
pub(crate) fn single(id: &str, order: Order) -> Deal {
    Deal::Post(Transaction {
        id: id.to_owned(),
        date: "1971-01-01".to_owned(),
        orders: vec![order],
    })
}

/// Returns a transfer or a hold with the name `bell`, from the bank to Ann.
pub(crate) fn to_ann(kind: Kind, amount: i64) -> Order {
    let accounts = ["bank:eur", "ann:eur"].map(str::to_owned);
    Order::plain(
        kind,
        Subject::New("bell".to_owned(), accounts),
        Some(amount),
    )
}

/// Returns a fee that is rounded up, and then up to three splits. Each has its own account.
pub(crate) fn parts(percents: &[i64]) -> Vec<Part> {
    let accounts = ["fees:eur", "bikes:eur", "books:eur", "loan:eur"];
    let part = |(place, &percent): (usize, &i64)| Part {
        role: if place == 0 { Role::Fee } else { Role::Split },
        account: accounts[place].to_owned(),
        fixed: 0,
        percent,
        rounds_up: place == 0,
        code: 0,
    };
    percents.iter().enumerate().map(part).collect()
}

/// Executes `deals`, and returns the amounts or the refusal of the last one.
fn last_amounts(rules: Rules, deals: &[Deal]) -> Result<Vec<i64>, String> {
    let (mut store, mut model, mut receipt) = (open(rules), Market::new(rules), Ok(Vec::new()));
    for deal in deals {
        receipt = apply(&mut store, &model, deal);
        assert_eq!(receipt, model.apply(deal));
    }
    Ok(receipt?.iter().map(|posting| posting.amount).collect())
}

#[test]
fn only_force_passes_a_closed_account() {
    for (force, due) in [
        (false, Err("account_closed".to_owned())),
        (true, Ok(vec![1])),
    ] {
        let deals = [
            Deal::SetClosed("ann:eur".to_owned(), true),
            single(
                "t",
                Order {
                    force,
                    ..to_ann(Kind::Transfer, 1)
                },
            ),
        ];
        assert_eq!(last_amounts(Rules::Newest, &deals), due);
    }
}

#[test]
fn parts_pass_through_a_closed_payee_after_version_5() {
    let capture = Order::plain(Kind::Capture, Subject::Earlier("h".to_owned(), None), None);
    let deals = [
        single("h", to_ann(Kind::Hold, 100)),
        Deal::SetClosed("ann:eur".to_owned(), true),
        single(
            "c",
            Order {
                parts: parts(&[3, 80]),
                ..capture
            },
        ),
    ];
    assert_eq!(last_amounts(Rules::Newest, &deals), Ok(vec![100, 3, 80]));
    assert_eq!(
        last_amounts(Rules::Version5, &deals),
        Err("account_closed".to_owned())
    );
}

/// Returns a step for the hold `h`.
fn of_hold(kind: Kind, amount: i64) -> Order {
    let subject = Subject::Earlier("h".to_owned(), Some("bell".to_owned()));
    Order::plain(kind, subject, Some(amount))
}

#[test]
fn a_freeze_uses_up_the_id_of_a_hold_or_its_step_from_version_8_on() {
    let with_fee = Order {
        parts: parts(&[10]),
        ..of_hold(Kind::Capture, 10)
    };
    for (rules, frozen, order, is_remembered) in [
        (Rules::Newest, "ann:eur", to_ann(Kind::Hold, 10), true),
        (Rules::Newest, "ann:eur", of_hold(Kind::Adjust, 10), true),
        (Rules::Newest, "ann:eur", of_hold(Kind::Capture, 10), true),
        (Rules::Newest, "ann:eur", to_ann(Kind::Transfer, 10), false),
        (Rules::Newest, "fees:eur", with_fee, false),
        (Rules::Version7, "ann:eur", to_ann(Kind::Hold, 10), false),
        (
            Rules::Version7,
            "ann:eur",
            of_hold(Kind::Capture, 10),
            false,
        ),
    ] {
        let deals = [
            single("h", to_ann(Kind::Hold, 100)),
            Deal::Freeze(frozen.to_owned(), vec![Side::Credits]),
            single("t", order.clone()),
            Deal::Freeze(frozen.to_owned(), Vec::new()),
            single("t", order),
        ];
        let refused = Err("account_frozen".to_owned());
        assert_eq!(last_amounts(rules, &deals[..3]), refused);
        assert_eq!(
            last_amounts(rules, &deals) == refused,
            is_remembered,
            "{rules:?}, {:?}",
            deals[2]
        );
    }
}

#[test]
fn only_a_spendable_amount_uses_the_credit_limit() {
    for (source, due) in [(Source::Available, 20), (Source::Spendable, 60)] {
        let accounts = ["ann:eur", "bank:eur"].map(str::to_owned);
        let hold = Order {
            sweep: Some(Sweep::Required),
            source,
            ..Order::plain(
                Kind::Hold,
                Subject::New("bell".to_owned(), accounts),
                Some(600),
            )
        };
        let deals = [single("t", to_ann(Kind::Transfer, 20)), single("h", hold)];
        assert_eq!(last_amounts(Rules::Newest, &deals), Ok(vec![due]));
    }
}

#[test]
fn adjustments_excess_and_spendable_amounts_need_cluster_version_8() {
    let of = Position {
        index: 1,
        record: 0,
    };
    let (how, lasts_ns, keep) = (Adjustment::Raise, 0, false);
    for (step, source, due) in [
        (
            Step::Capture {
                of,
                keep,
                excess: false,
            },
            notes::Source::Available,
            5,
        ),
        (
            Step::Capture {
                of,
                keep,
                excess: true,
            },
            notes::Source::Available,
            8,
        ),
        (
            Step::Adjust { of, how, lasts_ns },
            notes::Source::Available,
            8,
        ),
        (Step::Sweep, notes::Source::Spendable, 8),
        (Step::Sweep, notes::Source::SpendableAndOwed, 8),
    ] {
        let mut posting = requested(["bank:eur", "ann:eur"], 1, 0, step, PostingTerms::default());
        posting.terms.label.source = source;
        let plain = Command::Transfers(vec![posting.transfer]);
        assert_eq!(
            plain.cluster_version() == 8,
            due == 8 && !step.is_sweep(),
            "{step:?}"
        );
        assert_eq!(
            Command::Postings(vec![posting]).cluster_version(),
            due,
            "{step:?}"
        );
    }
}

#[test]
fn a_fee_that_is_rounded_up_leaves_an_exact_split_alone_after_version_5() {
    for (rules, percents, due) in [
        (Rules::Version5, [3, 80, 10], [50, 2, 39, 5]),
        (Rules::Newest, [3, 80, 10], [50, 2, 40, 5]),
        // The payee has no rest.
        (Rules::Version5, [3, 80, 17], [50, 2, 39, 9]),
        (Rules::Newest, [3, 80, 17], [50, 2, 40, 8]),
        (Rules::Newest, [3, 17, 80], [50, 2, 8, 40]),
    ] {
        let order = Order {
            parts: parts(&percents),
            ..to_ann(Kind::Transfer, 50)
        };
        assert_eq!(last_amounts(rules, &[single("t", order)]), Ok(due.to_vec()));
    }
}

#[test]
fn reversals_and_optional_postings_need_cluster_version_6() {
    for (is_reversal, is_optional, due) in [(false, false, 5), (true, false, 6), (false, true, 6)] {
        let plain = requested(
            ["bank:eur", "ann:eur"],
            1,
            0,
            Step::Transfer,
            PostingTerms::default(),
        );
        let mut second = plain.clone();
        second.terms.label = Label {
            is_reversal,
            is_optional,
            ..Label::default()
        };
        assert_eq!(
            Command::Postings(vec![plain, second]).cluster_version(),
            due
        );
    }
}

#[test]
fn statements_and_owed_amounts_need_cluster_version_7() {
    let stating = Label {
        intent: Some(notes::Intent::NoChargeback),
        ..Label::default()
    };
    let owing = Label {
        source: notes::Source::Owed,
        ..Label::default()
    };
    for label in [stating, owing] {
        let terms = PostingTerms {
            label,
            ..PostingTerms::default()
        };
        let posting = requested(["bank:eur", "ann:eur"], 1, 0, Step::Transfer, terms);
        assert_eq!(Command::Postings(vec![posting]).cluster_version(), 7);
    }
}
