//! The bytes of steps in the log, in the journal and in stubs. Nodes keep them for ever, so the expected bytes never change.

use quorate_machine::{
    AccountRef, Adjustment, Balance, Command, EndedRecord, FoundHold, NewTransfer, Position,
    Record, Refusal, Step, StepRecord, TransferRecord, entry, store::parse_row,
};

const OF: Position = Position {
    index: 0x11,
    record: 0x12,
};
const PENDING: [Balance; 2] = [
    Balance {
        debits: 0x21,
        credits: 0x22,
    },
    Balance {
        debits: 0x23,
        credits: 0x24,
    },
];

fn capture(keep: bool, excess: bool) -> Step {
    Step::Capture {
        of: OF,
        keep,
        excess,
    }
}

fn adjust(how: Adjustment) -> Step {
    Step::Adjust {
        of: OF,
        how,
        lasts_ns: 0x13,
    }
}

/// Returns numbers of one byte as little-endian fields with these lengths.
fn fields(fields: &[(u8, usize)]) -> Vec<u8> {
    let padded = |&(number, len): &(u8, usize)| std::iter::once(number).chain(vec![0; len - 1]);
    fields.iter().flat_map(padded).collect()
}

fn pending() -> Vec<u8> {
    fields(&[(0x21, 16), (0x22, 16), (0x23, 16), (0x24, 16)])
}

fn encoded(record: &Record<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    record.encode(&mut bytes);
    assert_eq!(Record::decode(&bytes).as_ref(), Ok(record));
    bytes
}

#[test]
fn a_step_has_fixed_bytes_in_the_log() {
    let entry = |step| {
        let transfer = NewTransfer {
            id: "t",
            debit: AccountRef::Number(1),
            credit: AccountRef::Number(2),
            amount: 3,
            code: 0,
            linked: false,
            metadata: "",
            step,
        };
        entry::assemble(&[Command::Transfers(vec![transfer])], 0)
    };
    for (step, kind, flags, lasts_ns) in [
        (capture(false, false), 2, 0, 0),
        (capture(true, false), 2, 1, 0),
        (capture(false, true), 2, 2, 0),
        (capture(true, true), 2, 3, 0),
        (Step::Void { of: OF }, 3, 0, 0),
        (Step::Refund { of: OF }, 4, 0, 0),
        (adjust(Adjustment::Raise), 7, 0, 0x13),
        (adjust(Adjustment::Lower), 7, 1, 0x13),
        (adjust(Adjustment::To), 7, 2, 0x13),
    ] {
        // The step ends the row, and only the id follows.
        let mut wanted = fields(&[(kind, 1), (flags, 1), (0x11, 8), (0x12, 4), (lasts_ns, 8)]);
        wanted.push(b't');
        let (bytes, plain) = (entry(step), entry(Step::Transfer));
        let start = plain.len() - wanted.len();
        assert_eq!(bytes, [&plain[..start], &wanted].concat(), "{step:?}");
    }
}

#[test]
fn the_record_of_a_step_grows_only_for_an_adjusted_hold() {
    let transfer = TransferRecord {
        id: "t",
        debit: 1,
        credit: 2,
        debit_id: "",
        credit_id: "",
        amount: 3,
        code: 4,
        linked: false,
        metadata: "",
        refusal: 0,
        debit_after: Balance::default(),
        credit_after: Balance::default(),
    };
    let adjusted = FoundHold::Adjusted {
        amount: 0x31,
        ends_ns: 0x32,
    };
    for (step, found, before, [kind, flags, found_as]) in [
        (capture(true, false), FoundHold::Plain, &[][..], [2, 1, 0]),
        (capture(false, true), FoundHold::Ended, &[], [2, 2, 2]),
        (
            capture(true, false),
            adjusted,
            &[(0x31, 16), (0x32, 8)],
            [2, 1, 1],
        ),
        (
            adjust(Adjustment::To),
            adjusted,
            &[(0x31, 16), (0x32, 8), (0x13, 8)],
            [7, 2, 1],
        ),
        (
            adjust(Adjustment::Lower),
            FoundHold::Ended,
            &[(0x13, 8)],
            [7, 1, 2],
        ),
    ] {
        let record = StepRecord {
            transfer,
            step,
            all: false,
            found,
            ends_ns: 0x14,
            left: 0x15,
            pending: PENDING,
        };
        let wanted = [
            &encoded(&Record::Transfer(transfer))[1..],
            &fields(before),
            &fields(&[(kind, 1), (flags, 1), (0x11, 8), (0x12, 4)]),
            &fields(&[(0, 1), (found_as, 1), (0x14, 8), (0x15, 16)]),
            &pending(),
        ];
        assert_eq!(
            encoded(&Record::Step(record))[1..],
            wanted.concat(),
            "{step:?}"
        );
    }
}

#[test]
fn so_does_the_record_of_an_expiry() {
    for (adjusted_amount, more) in [(None, &[][..]), (Some(0x31), &[(0x31, 16)])] {
        let record = EndedRecord {
            hold: OF,
            accounts: [1, 2],
            ends_ns: 0x14,
            pending: PENDING,
            adjusted_amount,
        };
        let first = fields(&[(0x11, 8), (0x12, 4), (1, 8), (2, 8), (0x14, 8)]);
        assert_eq!(
            encoded(&Record::Ended(record))[1..],
            [first, pending(), fields(more)].concat()
        );
    }
}

#[test]
fn a_step_has_fixed_bytes_in_a_stub() {
    for (bytes, step) in [
        (&[2, 0x11, 0x12, 0][..], capture(false, false)),
        (&[2, 0x11, 0x12, 1], capture(true, false)),
        (&[2, 0x11, 0x12, 2], capture(false, true)),
        (&[4, 0x11, 0x12], Step::Refund { of: OF }),
        (&[7, 0x11, 0x12, 1, 0x13], adjust(Adjustment::Lower)),
    ] {
        assert_eq!(parse_row::<Step>(bytes), Ok(step));
    }
    assert!(parse_row::<Step>(&[2, 0x11, 0x12, 4]).is_err());
}

#[test]
fn the_remembered_refusals_of_holds_have_fixed_numbers() {
    for (refusal, number) in [
        (Refusal::FrozenForHold { is_debit: true }, Some(9)),
        (Refusal::FrozenForHold { is_debit: false }, Some(10)),
        (Refusal::ExceedsHold { remaining: 1 }, Some(11)),
        (Refusal::AccountFrozen { is_debit: true }, None),
        (Refusal::ExceedsRemaining { remaining: 1 }, None),
    ] {
        assert_eq!(refusal.remembered_as(), number, "{refusal:?}");
    }
}
