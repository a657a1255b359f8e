use proptest::prelude::*;

use super::*;
use crate::{Options, RowReader};

const HEADING: &str = "txnidx,date,date2,status,code,description,comment,account,amount,commodity,credit,debit,posting-status,posting-comment\n";

fn units() -> BTreeMap<String, Unit> {
    let unit = |asset: &str, scale| Unit {
        ledger: asset.to_lowercase(),
        asset: asset.to_owned(),
        scale,
    };
    [
        ("EUR".to_owned(), unit("EUR", 2)),
        ("$".to_owned(), unit("USD", 2)),
    ]
    .into()
}

#[derive(Debug)]
struct Journal {
    transactions: Vec<Vec<Transfer>>,
}

fn journal(text: &str) -> Result<Journal, String> {
    let mut rows = RowReader::new(text.as_bytes(), Options::default()).unwrap();
    let (mut reader, mut postings) = (PostingReader::new(&rows), Vec::new());
    while let Some(next) = reader.next_postings(&mut rows).unwrap() {
        postings.extend(next);
    }
    rows.finish().map_err(|why| why.to_string())?;
    let units = units();
    let mut converter = Converter::new(&reader, &units);
    postings.sort_by_key(|posting| (posting.transaction, posting.hash.clone()));
    let numbered = postings.chunk_by(|a, b| (a.transaction, &a.hash) == (b.transaction, &b.hash));
    let transactions = numbered.flat_map(|postings| converter.add(postings));
    let transactions = transactions.map(|transaction| transaction.chain).collect();
    converter.finish().map_err(|why| why.to_string())?;
    Ok(Journal { transactions })
}

/// The transactions in rows of number, account, amount and commodity.
fn short(rows: &[(u64, &str, &str, &str)]) -> Result<Journal, String> {
    let rows = rows.iter().map(|(number, account, amount, commodity)| {
        format!("{number},2026-01-31,,,,x,,{account},\"{amount}\",{commodity},,,,\n")
    });
    journal(&format!("{HEADING}{}", rows.collect::<String>()))
}

/// Debit account, credit account and amount of all transfers.
fn moves(journal: &Journal) -> Vec<(&str, &str, u128)> {
    let transfers = journal.transactions.iter().flatten();
    let of = |transfer: &'_ Transfer| transfer.amount.minor(0).unwrap();
    transfers
        .map(|transfer| {
            (
                &*transfer.debit_account,
                &*transfer.credit_account,
                of(transfer),
            )
        })
        .collect()
}

#[test]
fn signed_postings_become_transfers() {
    let split = short(&[
        (1, "food", "10.00", "EUR"),
        (1, "home", "2,50", "EUR"),
        (1, "card", "-12.5", "EUR"),
        (2, "(budget)", "3", "EUR"),
    ]);
    let split = split.unwrap();
    assert_eq!(
        moves(&split),
        [
            ("card@EUR", "food@EUR", 1000),
            ("card@EUR", "home@EUR", 250),
            ("equity:conversion@EUR", "budget@EUR", 300),
        ]
    );
    let chain = &split.transactions[0];
    assert_eq!(chain[1].id, format!("{}/2", chain[0].id));
    assert_eq!((chain[0].linked, chain[1].linked), (true, false));
    let exchange = short(&[(1, "bank", "-92.00", "EUR"), (1, "cash", "100.00", "$")]).unwrap();
    assert_eq!(
        moves(&exchange),
        [
            ("bank@EUR", "equity:conversion@EUR", 9200),
            ("equity:conversion@USD", "cash@USD", 10000),
        ]
    );
    assert!(
        short(&[
            (1, "a", "5", "EUR"),
            (1, "a", "-5", "EUR"),
            (2, "a", "0", "EUR")
        ])
        .unwrap()
        .transactions
        .is_empty()
    );
}

#[test]
fn a_transaction_without_its_other_side_is_refused() {
    let whole = [
        (1, "bank", "2000", "EUR"),
        (1, "salary", "-2000", "EUR"),
        (2, "rent", "800", "EUR"),
        (2, "[saved]", "-300", "EUR"),
        (2, "bank", "-500", "EUR"),
    ];
    for len in [3, 4] {
        let why = short(&whole[..len]).unwrap_err();
        assert!(
            why.starts_with("line 4: the transaction does not balance"),
            "{why}"
        );
    }
    assert_eq!(short(&whole).unwrap().transactions.len(), 2);
    // Only ledger writes a posting with a date of its own as another transaction.
    short(&[(1, "rent", "800", "EUR"), (2, "bank", "-800", "EUR")]).unwrap_err();
    let row =
        |day, amount| format!(r#""2026/01/{day}","","x","a{day}","EUR","{amount}","","""#) + "\n";
    journal(&(row(10, 800) + &row(20, -800))).unwrap();
    journal(&(row(10, 800) + &row(20, -80))).unwrap_err();
}

#[test]
fn no_cut_of_a_journal_gives_a_transaction_that_the_whole_lacks() {
    let rows = [
        (1, "bank", "2000.55", "EUR"),
        (1, "salary", "-2000.55", "EUR"),
        (2, "hotel", "120.25", "$"),
        (2, "train", "80.75", "EUR"),
        (2, "cash", "-120.25", "$"),
        (2, "bank", "-80.75", "EUR"),
    ];
    let file = |heading: &str, row: fn(&(u8, &str, &str, &str)) -> String| {
        heading.to_owned() + &String::from_iter(rows.iter().map(row))
    };
    for text in [
        file(HEADING, |(id, account, amount, unit)| {
            format!("{id},2026-01-31,,,,x,,{account},{amount},{unit},,,,\n")
        }),
        file("", |(id, account, amount, unit)| {
            format!(
                "\"2026/01/31\",\"\",\"x{id}\",\"{account}\",\"{unit}\",\"{amount}\",\"\",\"\"\n"
            )
        }),
        file(
            "id,date,account,amount,currency\n",
            |(id, account, amount, unit)| format!("{id},2026-01-31,{account},{amount},{unit}\n"),
        ),
        file(
            "id,date,account,currency,amount\n",
            |(id, account, amount, unit)| format!("{id},2026-01-31,{account},{unit},{amount}\n"),
        ),
    ] {
        let whole = journal(&text).unwrap().transactions;
        assert_eq!(whole.len(), 2, "{text}");
        for len in 0..text.len() {
            if let Ok(cut) = journal(&text[..len]) {
                assert!(whole.starts_with(&cut.transactions), "{}", &text[..len]);
            }
        }
    }
}

#[test]
fn amounts_that_balance_only_before_rounding_are_whole() {
    let rows = ["0.333", "0.333", "0.334", "-1"]
        .map(|amount| format!("1,2026-01-31,,,,x,,a{amount},{amount},EUR,,,,\n"));
    let text = format!("{HEADING}{}", rows.concat());
    let rounded = journal(&text).unwrap();
    assert_eq!(
        changes(&rounded.transactions[0])["equity:conversion@EUR"],
        1
    );
}

#[test]
fn an_amount_of_zero_needs_no_commodity() {
    let rows = [
        (1, "a", "5", "EUR"),
        (1, "b", "-5", "EUR"),
        (1, "c", "0", ""),
    ];
    assert_eq!(moves(&short(&rows).unwrap()), [("b@EUR", "a@EUR", 500)]);
}

#[test]
fn the_fields_and_tags_of_a_transaction_are_its_metadata() {
    let text = format!(
        "{HEADING}7,2026/01/31,,*,R-1,\"Rent, January\",\"paid late, flat:7, sort of: new\nflat: 8, date:x\",a,5,EUR,,,,\n\
         7,2026/01/31,,*,R-1,\"Rent, January\",\"paid late, flat:7, sort of: new\nflat: 8, date:x\",b,-5,EUR,,,,\n"
    );
    let found = journal(&text).unwrap();
    let pairs = found.transactions[0][0].metadata.iter();
    let pairs: Vec<(&str, &str)> = pairs.map(|(name, value)| (&**name, &**value)).collect();
    assert_eq!(
        pairs,
        [
            ("code", "R-1"),
            (
                "comment",
                "paid late, flat:7, sort of: new\nflat: 8, date:x"
            ),
            ("date", "2026-01-31"),
            ("description", "Rent, January"),
            ("flat", "7 8"),
            ("of", "new"),
        ]
    );
}

#[test]
fn the_id_depends_on_the_content_alone() {
    let id = |rows: &[_]| short(rows).unwrap().transactions[0][0].id.clone();
    let first = id(&[(1, "a", "5.00", "EUR"), (1, "b", "-5.00", "EUR")]);
    // Programs recognize old transactions by this id, so it must never change.
    assert_eq!(first, "journal-343a7ea48c0b58d56b84367fa0433705");
    assert_eq!(id(&[(9, "b", "-5", "EUR"), (9, "a", "5", "EUR")]), first);
    assert_ne!(
        id(&[(1, "a", "5.01", "EUR"), (1, "b", "-5.01", "EUR")]),
        first
    );
}

#[test]
fn account_names_become_ids() {
    for (name, id) in [
        ("assets:bank", "assets:bank@EUR"),
        ("assets:my wallet (old)", "assets:my_wallet__old_@EUR"),
        ("_x", "x_x@EUR"),
    ] {
        assert_eq!(account_id(name, "EUR"), id);
        assert_eq!(format!("{}@EUR", short_id(id, "EUR")), id);
    }
    let long = "a".repeat(200);
    for name in ["\u{94f6}\u{884c}", "caf\u{e9}", &long] {
        let id = account_id(name, "EUR");
        assert!(id::is_valid(&id), "{id}");
        assert_ne!(
            id,
            account_id(
                &name.replace(['\u{94f6}', '\u{e9}', 'a'], "\u{73b0}"),
                "EUR"
            )
        );
    }
    assert_eq!(
        (short_id("bank", "EUR"), short_id("@EUR", "EUR")),
        ("bank", "@EUR")
    );
}

#[test]
fn a_contradiction_names_its_line() {
    let why = short(&[(1, "a b", "5", "EUR"), (1, "a_b", "-5", "EUR")]).unwrap_err();
    let wanted = "line 3: the accounts \"a b\" and \"a_b\" would both have the id a_b@EUR";
    assert!(why.starts_with(wanted), "{why}");
    let native = journal("2026-01-31 * Rent\n    a  5 EUR\n    b\n").unwrap_err();
    assert!(
        native.contains("commodity, as hledger -f FILE print -x -O csv writes them"),
        "{native}"
    );
    let american = format!("{HEADING}1,01/31/2026,,,,x,,a,5,EUR,,,,\n");
    assert!(
        journal(&american)
            .unwrap_err()
            .contains("\"01/31/2026\" has another form")
    );
}

proptest! {
    #[test]
    fn the_sum_of_each_account_stays_equal(
        postings in prop::collection::vec((0..4u64, 0..5usize, -300..300i128, any::<bool>()), 1..40)
    ) {
        let names = ["a", "b", "c", "d:e", "f"];
        let text = postings.iter().map(|(number, account, amount, is_euro)| {
            let (sign, size) = (if *amount < 0 { "-" } else { "" }, amount.unsigned_abs());
            let commodity = if *is_euro { "EUR" } else { "$" };
            let (whole, cents) = (size / 100, size % 100);
            // In round brackets, the postings need not balance.
            format!("{number},2026-01-31,,,,x,,({}),{sign}{whole}.{cents:02},{commodity},,,,\n", names[*account])
        });
        let found = journal(&format!("{HEADING}{}", text.collect::<String>())).unwrap();
        let mut wanted: BTreeMap<String, i128> = BTreeMap::new();
        for (_, account, amount, is_euro) in &postings {
            let asset = if *is_euro { "EUR" } else { "USD" };
            *wanted.entry(format!("{}@{asset}", names[*account])).or_default() += amount;
        }
        wanted.retain(|_, sum| *sum != 0);
        let transfers = found.transactions.concat();
        let mut sums = changes(&transfers);
        sums.retain(|id, _| !is_conversion(id));
        let wanted: BTreeMap<&str, i128> = wanted.iter().map(|(id, sum)| (&**id, *sum)).collect();
        prop_assert_eq!(sums, wanted);
        prop_assert!(transfers.len() <= postings.len());
        prop_assert!(moves(&found).iter().all(|(debit, credit, amount)| debit != credit && *amount > 0));
    }
}
