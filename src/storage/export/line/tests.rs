use quorate_machine::day::{Day, DayStart};
use quorate_machine::idempotency::fingerprint;
use quorate_machine::notes::Role;
use quorate_machine::postings::{Tie, WHOLE_SHARE};
use quorate_machine::testing::{account, delete, ledger, put, transfer};
use quorate_machine::{
    Adjustment, KeyedCommand, KvPut, Limits, NewTransfer, Position, Step, entry,
};

use super::*;
use crate::testing;

#[test]
fn a_conditional_put_that_may_be_deferred_gets_no_reason_from_the_records() {
    let (mut memory, value) = (Memory::new(), vec![0; 1 << 20]);
    memory
        .apply(1, &entry::switch(entry::CLUSTER_VERSION))
        .unwrap();
    let keys = Vec::from_iter((0..17).map(|key| key.to_string()));
    for (key, index) in keys.iter().zip(2..) {
        apply(&mut memory, &testing::commands(index, &[put(key, &value)])).unwrap();
    }
    let mut changes = Vec::from_iter(keys[1..].iter().map(|key| delete(key)));
    changes.push(Command::KvPut(KvPut {
        key: &keys[0],
        value: b"",
        expect: Expect::Present,
    }));
    let last = LogEntry {
        body: entry::assemble(&changes, 60_000_000_000).into(),
        ..testing::commands(19, &[])
    };
    let earlier = memory.journal().count();
    let exact = apply(&mut memory, &last).unwrap();
    assert_eq!(exact[16].code, Some(Refusal::Deferred.code()));
    let records = memory.journal().skip(earlier);
    let records = Vec::from_iter(records.map(|(_, bytes)| Record::decode(bytes).unwrap()));
    let paired = pair(&last, 0, &records, &|number| Ok(number.to_string())).unwrap();
    assert_eq!((paired[16].result, paired[16].code), (Some(false), None));
}

#[test]
fn the_records_alone_show_the_outcome_of_an_adjustment() {
    let new = |id, step| {
        let plain = transfer(id, AccountRef::Id("a"), AccountRef::Id("b"), 5);
        Command::Transfers(vec![NewTransfer { step, ..plain }])
    };
    let [a, b] = ["a", "b"].map(|id| account(id, "usd", Limits::default()));
    let mut memory = Memory::new();
    memory
        .apply(1, &entry::switch(entry::CLUSTER_VERSION))
        .unwrap();
    let opening = [ledger("usd"), a, b, new("h", Step::Hold { lasts_ns: 0 })];
    apply(&mut memory, &testing::commands(2, &opening)).unwrap();
    let (of, how) = (
        Position {
            index: 2,
            record: 3,
        },
        Adjustment::Lower,
    );
    let last = testing::commands(
        3,
        &[new(
            "i",
            Step::Adjust {
                of,
                how,
                lasts_ns: 0,
            },
        )],
    );
    let earlier = memory.journal().count();
    apply(&mut memory, &last).unwrap();
    let records = memory.journal().skip(earlier);
    let records = Vec::from_iter(records.map(|(_, bytes)| Record::decode(bytes).unwrap()));
    let line = &pair(&last, 0, &records, &|number| Ok(number.to_string())).unwrap()[0];
    assert_eq!(
        (line.f, line.result, &line.value["change"]),
        ("adjust", Some(true), &json!("-5"))
    );
}

/// Returns a forced payment of 10 whose first and last part round to zero.
fn sale() -> Command<'static> {
    let [ann, shop, author] = [1, 2, 3].map(AccountRef::Number);
    let posting = |transfer| Posting {
        transfer,
        terms: PostingTerms::default(),
    };
    let mut payment = posting(transfer("t", ann, shop, 10));
    payment.transfer.linked = true;
    payment.terms.label.name = Some("book".to_owned());
    payment.terms.label.is_forced = true;
    let parts = [("t/2", 1), ("t/3", 50), ("t/4", 1)].map(|(id, percent)| {
        let mut part = posting(transfer(id, shop, author, 0));
        part.transfer.linked = id != "t/4";
        part.terms.tie = Tie::Part;
        part.terms.label.role = Some(Role::Split);
        part.terms.share.size = WHOLE_SHARE / 100 * percent;
        part
    });
    Command::Postings([payment].into_iter().chain(parts).collect())
}

#[test]
fn postings_have_their_final_ids_and_amounts_with_and_without_the_state() {
    let ids = ["ann", "shop", "author"];
    let name = |number| Ok(ids[usize::try_from(number).unwrap() - 1].to_owned());
    let shown = |lines: &[Line]| {
        Value::from_iter(
            lines
                .iter()
                .map(|line| json!([line.key, line.result, line.value])),
        )
    };
    let due = json!([
        ["t", true, {"from": "ann", "to": "shop", "amount": "10", "code": 0, "linked": true, "name": "book", "force": true}],
        ["t/2", true, {"from": "shop", "to": "author", "amount": "5", "code": 0, "role": "split"}],
    ]);
    let keyed = Command::Keyed(KeyedCommand {
        key: "k",
        fingerprint: fingerprint("test", &sale()),
        command: Box::new(sale()),
    });
    for command in [sale(), keyed] {
        let mut memory = Memory::new();
        memory
            .apply(1, &entry::switch(entry::CLUSTER_VERSION))
            .unwrap();
        let mut all = vec![ledger("usd"), put("other", b"")];
        all.extend(ids.map(|id| account(id, "usd", Limits::default())));
        all.push(command.clone());
        let (first, earlier) = (testing::commands(2, &all), memory.journal().count());
        assert_eq!(
            BTreeSet::from_iter(accounts(&first).unwrap()),
            [1, 2, 3].into()
        );
        assert_eq!(shown(&apply(&mut memory, &first).unwrap()[5..]), due);
        let records = memory.journal().skip(earlier);
        let records = Vec::from_iter(records.map(|(_, bytes)| Record::decode(bytes).unwrap()));
        assert_eq!(shown(&pair(&first, 0, &records, &name).unwrap()[5..]), due);

        let again = testing::commands(3, &[command]);
        let exact = apply(&mut memory, &again).unwrap();
        assert_eq!(shown(&exact), due);
        assert!(exact.iter().all(|line| line.dup));
        let split = &pair(&again, 0, &[], &name).unwrap()[2];
        assert_eq!((split.result, &split.value["share"]), (None, &json!("50%")));
    }
}

#[test]
fn a_reversal_and_an_optional_posting_are_marked_and_an_empty_source_has_no_line() {
    let mut memory = Memory::new();
    memory
        .apply(1, &entry::switch(entry::CLUSTER_VERSION))
        .unwrap();
    let [ann, shop] = ["ann", "shop"].map(AccountRef::Id);
    let setup = [
        ledger("usd"),
        account("ann", "usd", Limits::default()),
        account("shop", "usd", Limits::default()),
        Command::Transfers(vec![transfer("paid", ann, shop, 10)]),
    ];
    apply(&mut memory, &testing::commands(2, &setup)).unwrap();
    let mut refund = transfer("back", shop, ann, 10);
    refund.step = Step::Refund {
        of: memory.find_transfer("paid").unwrap().unwrap(),
    };
    apply(
        &mut memory,
        &testing::commands(3, &[Command::Transfers(vec![refund])]),
    )
    .unwrap();

    let of = memory.find_transfer("back").unwrap().unwrap();
    let chain = [
        ("t", shop, ann, Step::Sweep),
        ("t/2", ann, shop, Step::Refund { of }),
        ("t/3", shop, ann, Step::Sweep),
        ("t/4", shop, ann, Step::Sweep),
    ];
    let chain = chain.map(|(id, debit, credit, step)| {
        let (mut transfer, mut terms) = (transfer(id, debit, credit, 10), PostingTerms::default());
        (transfer.step, transfer.linked) = (step, id != "t/4");
        terms.label.is_optional = step.is_sweep();
        terms.label.is_reversal = !step.is_sweep();
        Posting { transfer, terms }
    });
    let last = testing::commands(4, &[Command::Postings(chain.to_vec())]);
    let earlier = memory.journal().count();
    let exact = apply(&mut memory, &last).unwrap();
    let records = memory.journal().skip(earlier);
    let records = Vec::from_iter(records.map(|(_, bytes)| Record::decode(bytes).unwrap()));
    let paired = pair(&last, 0, &records, &|number| Ok(number.to_string())).unwrap();
    for lines in [exact, paired] {
        let shown = lines.iter().map(|line| {
            assert_eq!(line.result, Some(true));
            let flags = ["reversal", "optional", "linked"].into_iter();
            (
                &*line.key,
                Vec::from_iter(flags.filter(|flag| line.value[flag] == true)),
            )
        });
        assert_eq!(
            Vec::from_iter(shown),
            [("t", vec!["reversal", "linked"]), ("t/2", vec!["optional"])]
        );
    }
}

#[test]
fn a_close_shows_when_its_days_began() {
    let day = Day::parse("1970-01-02").unwrap();
    let begin = CloseCommand::BeginWithDays {
        ledger: 1,
        boundary: Boundary {
            before: day,
            last_entry: 3,
        },
        time_zone: "Europe/Berlin".to_owned(),
        days: vec![DayStart {
            day,
            start_ns: 82_800_000_000_000,
        }],
    };
    assert_eq!(
        close_step(&begin),
        json!({
            "step": "begin", "ledger_number": 1, "before": "1970-01-02", "time_zone": "Europe/Berlin",
            "days": [{"day": "1970-01-02", "start_ns": "82800000000000"}],
        })
    );
}
