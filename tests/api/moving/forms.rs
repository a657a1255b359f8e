//! The forms in which spreadsheets and databases save the same books. Each gives these books, or a message that names its cause.

use super::{ACCOUNTS, Cluster, TRANSFERS, assert_says, folder};
use crate::nodes::run;

/// Returns the rows of `text` with this separator, after `change` has made each cell anew from its column and its value.
fn rewritten(text: &str, separator: u8, change: impl Fn(&str, &str) -> String) -> String {
    let mut reader = csv::Reader::from_reader(text.as_bytes());
    let mut writer = csv::WriterBuilder::new()
        .delimiter(separator)
        .from_writer(Vec::new());
    let heading = reader.headers().unwrap().clone();
    writer.write_record(&heading).unwrap();
    for row in reader.records() {
        let row = row.unwrap();
        let cell = |(column, value): (&str, &str)| {
            if value.is_empty() {
                String::new()
            } else {
                change(column, value)
            }
        };
        writer
            .write_record(heading.iter().zip(&row).map(cell))
            .unwrap();
    }
    String::from_utf8(writer.into_inner().unwrap()).unwrap()
}

/// Returns both files, with each amount changed.
fn amounts(separator: u8, change: impl Fn(&str) -> String) -> [Vec<u8>; 2] {
    let cell = |column: &str, value: &str| {
        if ["amount", "fee", "balance", "credit_limit", "debits_pending"].contains(&column) {
            change(value)
        } else {
            value.to_owned()
        }
    };
    [ACCOUNTS, TRANSFERS].map(|text| rewritten(text, separator, cell).into_bytes())
}

fn both(change: impl Fn(&str) -> Vec<u8>) -> [Vec<u8>; 2] {
    [ACCOUNTS, TRANSFERS].map(change)
}

fn transfers(text: impl Into<Vec<u8>>) -> [Vec<u8>; 2] {
    [ACCOUNTS.into(), text.into()]
}

fn latin(text: &str) -> Vec<u8> {
    text.chars().map(|c| u8::try_from(c).unwrap()).collect()
}

fn short(amount: &str) -> String {
    amount
        .trim_end_matches('0')
        .trim_end_matches('.')
        .to_owned()
}

#[test]
fn each_form_gives_the_same_books_or_names_its_cause() {
    run(async {
        let cluster = Cluster::new().await;
        cluster.import(0, &folder(ACCOUNTS, TRANSFERS), "").await;
        let before = cluster.rows("transactions?ledger=usd").await;
        let (heading, rows) = TRANSFERS.split_once('\n').unwrap();
        let comma = || amounts(b';', |amount| amount.replace('.', ","));
        let cents = || amounts(b',', |amount| amount.replace('.', ""));
        for (name, [accounts, transfers], options) in [
            (
                "CRLF and a mark",
                both(|text| format!("\u{feff}{}", text.replace('\n', "\r\n")).into()),
                "",
            ),
            ("CR", both(|text| text.replace('\n', "\r").into()), ""),
            (
                "UTF-16",
                both(|text| {
                    format!("\u{feff}{text}")
                        .encode_utf16()
                        .flat_map(u16::to_le_bytes)
                        .collect()
                }),
                "",
            ),
            (
                "a title and empty rows",
                both(|text| format!("Books\n\n{}", text.replace('\n', "\n,,,\n")).into()),
                "",
            ),
            (
                "a hint",
                both(|text| {
                    format!(
                        "sep=|\n{}",
                        rewritten(text, b'|', |_, value| value.to_owned())
                    )
                    .into()
                }),
                "",
            ),
            ("tabs", amounts(b'\t', str::to_owned), ""),
            (
                "capitals",
                transfers(format!(
                    "{}\n{}",
                    heading.replace("t_a", "t A"),
                    rows.replace("refund", "REFUND")
                )),
                "",
            ),
            (
                "brackets",
                [
                    ACCOUNTS.replace("-115.00", "(115.00)").into(),
                    TRANSFERS.into(),
                ],
                "",
            ),
            ("a code page", both(latin), "--encoding windows-1252"),
            ("decimal commas", comma(), "--decimal"),
            ("no zeros", amounts(b',', short), "--decimal"),
            ("cents", cents(), "--minor-units"),
        ] {
            // The import compares each row with the cluster, and would change metadata that differs.
            let again = cluster
                .import(
                    0,
                    &folder(accounts, transfers),
                    &format!("{options} -o json"),
                )
                .await
                .json();
            assert_eq!(
                [&again["exists"], &again["balances_compared"]],
                [11, 5],
                "{name}"
            );
        }
        let newest_first = Vec::from_iter(rows.lines().rev()).join("\n");
        for ([accounts, transfers], cause) in [
            (both(latin), "line 2: byte 0xe9 is not UTF-8"),
            (comma(), "the unit of balance \"115,00\" is unclear"),
            (cents(), "the unit of balance \"11500\" is unclear"),
            (
                amounts(b',', |amount| amount.replace('.', "") + ".0"),
                "is unclear",
            ),
            (
                transfers(TRANSFERS.replace("100.00", "1.00E+02")),
                "was shortened by a spreadsheet",
            ),
            (
                transfers(TRANSFERS.replace("100.00", "$100.00")),
                "contains \"$\"",
            ),
            (
                transfers(TRANSFERS.replace("2025-02-03", "02/03/2025")),
                "line 6: created_at \"02/03/2025",
            ),
            (
                transfers(TRANSFERS.replace("2025-02-03 12:00:00+00", "45691.5")),
                "line 6: created_at \"45691.5\" is neither",
            ),
            (
                transfers(TRANSFERS.replace("metadata.note", "note")),
                "unknown column \"note\"",
            ),
            (
                transfers(format!("{TRANSFERS}Total,,,,,,476.00,,,,,\n")),
                "line 13: no debit_account",
            ),
            (
                transfers(format!("{heading}\n{newest_first}")),
                "the oldest must come first",
            ),
            (
                transfers(&TRANSFERS[..TRANSFERS.len() - 30]),
                "line 12: 7 values under 12 columns",
            ),
            (
                transfers(&b"PK\x03\x04\x14\0xl/workbook"[..]),
                "a workbook as CSV",
            ),
        ] {
            assert_says(
                &cluster.import(2, &folder(accounts, transfers), "").await,
                cause,
            );
        }
        assert_eq!(
            cluster.rows("transactions?ledger=usd").await.len(),
            before.len()
        );
        for (now, before) in cluster
            .rows("transactions?ledger=usd")
            .await
            .iter()
            .zip(&before)
        {
            assert_eq!(now["postings"], before["postings"]);
        }
        cluster.nodes.end().await;
    });
}
