use quorate_client::ledgers::Sums;

use super::*;

#[test]
fn a_table_is_as_wide_as_its_cells() {
    let rows = [("n1", Some("leader")), ("n22", None)];
    let columns: &[Column<(&str, Option<&str>)>] = &[
        ("NODE", |(id, _)| (*id).to_owned()),
        ("ROLE", |(_, role)| optional(*role)),
    ];
    assert_eq!(
        tabulate(columns, &rows),
        "NODE  ROLE\nn1    leader\nn22   -\n"
    );
    assert_eq!(
        seconds("2026-12-21T06:07:08.123456789Z"),
        "2026-12-21T06:07:08Z"
    );
    let long = [format!("a\nb{}", "x".repeat(100))];
    let text = tabulate(&[("V", String::clone)], &long);
    assert!(text.contains("a\\nbxx") && text.contains("..."), "{text}");
    assert_eq!(text.lines().nth(1).unwrap().len(), CELL_MAX);
}

#[test]
fn the_fields_of_a_record_are_lines_and_its_lists_are_tables() {
    let record = json!({
        "id": "usd",
        "state": { "is_open": true, "note": null },
        "totals": [
            { "id": "usd", "asset": "USD", "scale": 2, "accounts": "3",
              "debits_posted": "1250", "credits_posted": "7" },
            { "asset": "JPY", "scale": 0, "closed_at": "2026-12-21T06:07:08.1Z" },
        ],
    });
    let lines = [
        "id             usd",
        "state.is_open  true",
        "state.note     -",
        "",
        "ACCOUNTS  ASSET  CREDITS POSTED  DEBITS POSTED  ID   SCALE  CLOSED AT",
        "3         USD    0.07            12.50          usd  2      -",
        "-         JPY    -               -              -    0      2026-12-21T06:07:08Z",
        "",
    ];
    assert_eq!(fields(&record), lines.join("\n"));
}

#[test]
fn csv_has_one_heading_and_quotes_what_needs_it() {
    let mut csv = Csv::default();
    let first = [json!({ "a": "x,y", "b": { "c": 1 } })];
    assert_eq!(csv.rows(&first), "a,b.c\n\"x,y\",1\n");
    let second = [json!({ "b": { "c": "\"" }, "other": 2 })];
    assert_eq!(csv.rows(&second), ",\"\"\"\"\n");
}

#[test]
fn a_row_keeps_the_fields_that_its_type_lacks() {
    let sent = json!({ "debits_posted": "5", "credits_posted": "7", "newer": 1 });
    let row = WithJson::<Sums>::deserialize(&sent).unwrap();
    assert_eq!((row.value.credits_posted, row.json), (7, sent));
}

#[test]
fn a_value_can_neither_add_a_line_nor_control_the_terminal() {
    let note = "\u{e9}\x1b[2J\r\namount\u{9b}\u{202e}";
    let shown = "note  \u{e9}\\u{1b}[2J\\r\\namount\\u{9b}\\u{202e}\n";
    assert_eq!(record_lines(&[("note", note.to_owned())]), shown);
    assert_eq!(fields(&json!({ "note": note })), shown);
}
