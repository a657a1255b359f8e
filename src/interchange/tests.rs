//! Tests that equivalent forms give the same transfers, and that each problem names line, value and remedy.

use super::*;

const PLAIN: &str = "id,debit_account,credit_account,amount,code,linked,metadata.note\n\
    t1,bank,alice,1250,7,true,\"Coffee, large\"\n\
    t2,bank,shop,99,,,\n";

/// Reads a file in minor units.
fn read(bytes: &[u8], options: &Options<'_>) -> Result<Vec<Transfer>, Unreadable> {
    let unit = NamedUnit::Minor;
    read_transfers(bytes, &Options { unit, ..*options })
}

fn read_accounts(text: &str) -> Result<Vec<Account>, String> {
    let mut reader = RowReader::new(text.as_bytes(), Options::default()).unwrap();
    let accounts = reader.next_rows().unwrap().unwrap();
    reader.finish().map_err(|why| why.to_string())?;
    Ok(accounts)
}

fn read_as(bytes: &[u8], options: &Options<'_>) -> Result<Vec<Transfer>, String> {
    read(bytes, options).map_err(|why| why.to_string())
}

fn rows(text: &str) -> Result<Vec<Transfer>, String> {
    read_as(text.as_bytes(), &Options::default())
}

/// Returns the transfers without line numbers, which differ between the forms.
fn plain(mut transfers: Vec<Transfer>) -> Vec<Transfer> {
    transfers.iter_mut().for_each(|transfer| transfer.line = 0);
    transfers
}

#[track_caller]
fn assert_same(name: &str, bytes: &[u8]) {
    let found = read_as(bytes, &Options::default()).unwrap_or_else(|why| panic!("{name}: {why}"));
    assert_eq!(plain(found), plain(rows(PLAIN).unwrap()), "{name}");
}

fn utf16(text: &str) -> Vec<u8> {
    let units = std::iter::once(0xfeff).chain(text.encode_utf16());
    units.flat_map(u16::to_le_bytes).collect()
}

#[test]
fn a_row_has_its_line_and_its_values() {
    let transfers = rows(PLAIN).unwrap();
    let first = &transfers[0];
    assert_eq!((first.line, transfers[1].line), (2, 3));
    assert_eq!(
        (first.id.as_str(), first.code, first.linked),
        ("t1", 7, true)
    );
    assert_eq!(
        (&*first.debit_account, &*first.credit_account),
        ("bank", "alice")
    );
    assert_eq!(first.amount.minor(2), Ok(1250));
    assert_eq!(first.metadata["note"], "Coffee, large");
    assert!(transfers[1].metadata.is_empty() && !transfers[1].linked);
}

#[test]
fn forms_with_one_meaning_are_read() {
    let semicolons = "id;debit_account;credit_account;amount;code;linked;metadata.note\n\
        t1;bank;alice;1250;7;true;Coffee, large\nt2;bank;shop;99;;;\n";
    for (name, text) in [
        ("no line end at the end", PLAIN.trim_end().to_owned()),
        ("CRLF", PLAIN.replace('\n', "\r\n")),
        ("CR", PLAIN.replace('\n', "\r")),
        ("both", PLAIN.replacen('\n', "\r\n", 1)),
        ("byte-order mark", format!("\u{feff}{PLAIN}")),
        ("semicolons", semicolons.to_owned()),
        ("a line for spreadsheets", format!("sep=;\r\n{semicolons}")),
        ("tabs", semicolons.replace(';', "\t")),
        ("bars", semicolons.replace(';', "|")),
        ("upper case", PLAIN.replace("id,debit_account", "ID,DEBIT_ACCOUNT").replace("true", "TRUE")),
        ("words", PLAIN.replace("debit_account,credit_account", "Debit Account, \"Credit account\" ")),
        ("another order", PLAIN.replace("id,debit_account", "debit_account,id").replace("t1,bank", "bank,t1").replace("t2,bank", "bank,t2")),
        ("spaces", PLAIN.replace(',', ", ").replace("Coffee,  large", "Coffee, large")),
        ("blank rows", PLAIN.replace("\nt2", "\n\n   \n,,,,,,\nt2") + ",,,,,,\n\n"),
        ("titles above the heading", format!("Payments of Example, Inc.\n\"March\n2026\"\n\n{PLAIN}")),
        ("titles in a table", format!("Payments;;;;;;\nMarch;2026;;;;;\n{semicolons}")),
        ("a column without a name", PLAIN.replace('\n', ",\n")),
        ("code as a decimal number", PLAIN.replace(",7,", ",7.0,")),
        ("groups of thousands", semicolons.replace("1250", "1 250")),
        ("quotes everywhere", "\"id\",\"debit_account\",\"credit_account\",\"amount\",\"code\",\"linked\",\"metadata.note\"\n\
            \"t1\",\"bank\",\"alice\",\"1250\",\"7\",\"true\",\"Coffee, large\"\n\"t2\",\"bank\",\"shop\",\"99\",\"\",\"\",\"\"\n".to_owned()),
    ] {
        assert_same(name, text.as_bytes());
    }
    assert_same("UTF-16", &utf16(PLAIN));
}

#[test]
fn json_lines_are_the_same_transfers() {
    let first = r#"{"id":"t1","debit_account":"bank","credit_account":"alice","amount":"1250","code":7,"linked":true,"metadata":{"note":"Coffee, large"}}"#;
    let second =
        r#"{"id":"t2","debit_account":"bank","credit_account":"shop","amount":"99","code":null}"#;
    for end in ["\n", "\r\n", "\r", "\n\n  \n"] {
        assert_same(end, format!("{first}{end}{second}{end}").as_bytes());
    }
    assert_same("mark", format!("\u{feff}{first}\n{second}").as_bytes());
    assert_same("UTF-16", &utf16(&format!("{first}\r\n{second}\r\n")));
    for end in ["\n", "\r\n", "\r"] {
        let transfers = rows(&format!("{end}{first}{end}{end}{second}")).unwrap();
        let lines: Vec<usize> = transfers.iter().map(|transfer| transfer.line).collect();
        assert_eq!(lines, [2, 4], "{end:?}");
    }
}

#[test]
fn a_problem_has_a_line_a_value_and_a_remedy() {
    let heading = "id,debit_account,credit_account,amount";
    for (row, expected) in [
        ("t,a,b", "3 values under 4 columns"),
        ("t t,a,b,1", "id \"t t\" is not an id: "),
        ("o1/2,a,b,1", "\"o1/2\" is a posting of a transaction"),
        ("t,a,b,", "no amount"),
        ("Total,,,5", "no debit_account, no credit_account"),
        ("t,a,b,12.50", "of minor units: write 1250 for 12.50"),
        ("t,a,b,\"1,250\"", "may be 1250 or a decimal number"),
        ("t,a,b,-5", "is negative. Exchange the accounts instead"),
        ("t,a,b,$-5", "amount \"$-5\" is negative"),
        ("t,a,b,5- EUR", "amount \"5- EUR\" is negative"),
        ("t,a,b,1.25E+11", "was shortened by a spreadsheet"),
        ("t,a,b,$5", "contains \"$\". Write only the number 5"),
        ("t,a,b,\"1,2345\"", "is not a whole number of minor units"),
        ("t,a,b,\"1,2345,678\"", "has digits in unknown groups"),
        ("t,a,b,#DIV/0!", "amount \"#DIV/0!\" is not a number"),
    ] {
        let why = rows(&format!("{heading}\n{row}\n")).expect_err(row);
        let is_named = why.starts_with("line 2: ") && why.contains(expected);
        assert!(is_named, "{row:?} gave {why}");
    }
    for (column, value, expected) in [
        ("", "2", "\"2\" stands in column 5, which has no name"),
        ("linked", "WAHR", "\"WAHR\" is neither true nor false"),
        ("linked", "true", "linked to the next transfer, but"),
        ("reversal", "true", "only ordinary transfers"),
        ("status", "refused", "is not \"posted\": remove the row"),
        ("status", "COMPLETED", "and then the status"),
    ] {
        let text = format!("{heading},{column}\nt,a,b,1,{value}\n");
        let why = rows(&text).expect_err(&text);
        let is_named = why.starts_with("line 2: ") && why.contains(expected);
        assert!(is_named, "{text:?} gave {why}");
    }
    for (text, line, expected) in [
        ("t1,bank,alice,5", 1, "is no heading. The first row must"),
        ("Day,HEAD", 1, "unknown column \"Day\". Valid columns"),
        ("Day,HEAD,Fee", 1, "unknown columns \"Day\", \"Fee\""),
        ("HEAD,result.code\nt,a,b,1,2", 1, "column \"result.code\""),
        ("HEAD,Debit Account\nt,a,b,1,c", 1, "are the same field"),
        ("id,debit_account,amount\nt,a,1", 1, "no column credit_acc"),
        ("HEAD\n\nt,a,b,1,2", 3, "5 values under 4 columns"),
        ("t1,a,b,1\nHEAD\nt2,a,b,1", 1, "\"t1,a,b,1\" is no heading"),
        ("t1;a;b;1\nHEAD\nt2,a,b,1", 1, "\"t1;a;b;1\" is no heading"),
        ("HEAD\r\"t\r,a,b,1\r", 2, "a quote is not closed"),
        ("HEAD\nt,a,b,1\n\"t\"2,a,b,1", 3, "follows a closing quote"),
        ("HEAD\nt,a,b,1\nu,a,b,1\nt,a,c,1", 4, "stands in line 2"),
        ("\n{\"id\":\"t\",\"price\":1}", 2, "unknown field \"price\""),
        ("{\"id\":\"t\",\"id\":\"u\"}", 1, "\"id\" is given twice"),
        ("{\"id\":7}", 1, "id must be a string, not \"7\""),
        ("{\"amount\":12}", 1, "must be a string"),
        ("{\"id\":\"t\"},\n{}", 1, ""),
        ("[{\"id\":\"t\"}]", 1, "the file is one JSON array"),
    ] {
        let text = text.replace("HEAD", heading);
        let why = rows(&text).expect_err(&text);
        let is_named = why.starts_with(&format!("line {line}: ")) && why.contains(expected);
        assert!(is_named, "{text:?} gave {why}");
    }
    let two = rows(&format!("{heading}\nt,a,b,x\nu,a,b,1\nv,a,b,y\n")).unwrap_err();
    assert_eq!(two.lines().count(), 2, "{two}");
}

#[test]
fn an_encoding_is_marked_named_or_refused() {
    let text = PLAIN.replace("Coffee, large", "Caf\u{e9}");
    let latin: Vec<u8> = text
        .chars()
        .map(|c| u8::try_from(u32::from(c)).unwrap())
        .collect();
    let refused = read(&latin, &Options::default()).unwrap_err();
    assert_eq!(refused.problems[0].line, 2);
    assert_eq!(
        refused.problems[0].remedy,
        Some(Remedy::Encoding("windows-1252"))
    );
    let named = |encoding| Options {
        encoding: Some(encoding),
        ..Options::default()
    };
    assert_eq!(
        read_as(&latin, &named("windows-1252")).unwrap()[0].metadata["note"],
        "Caf\u{e9}"
    );
    assert!(
        read_as(&latin, &named("klingon"))
            .unwrap_err()
            .contains("\"klingon\"")
    );
    let unmarked = &utf16(PLAIN)[2..];
    let refused = read(unmarked, &Options::default()).unwrap_err();
    assert_eq!(
        refused.problems[0].remedy,
        Some(Remedy::Encoding("utf-16le"))
    );
    assert_eq!(
        plain(read_as(unmarked, &named("utf-16le")).unwrap()),
        plain(rows(PLAIN).unwrap())
    );
    assert_same("the mark has precedence", &utf16(PLAIN));
}

#[test]
fn an_export_is_read_in_its_original_order() {
    let heading = "amount,balances_after.credit.credits_posted,code,created_at,created_index,credit_account,\
        debit_account,id,ledger,linked,metadata,seq,status\n";
    let newest_first = format!(
        "{heading}5,5,0,2026-01-01T00:00:00Z,9,b,a,t2,usd,false,\"{{\"\"k\"\":\"\" v\"\"}}\",1,posted\n\
         5,5,0,2026-01-01T00:00:00Z,9,b,a,t1,usd,true,{{}},0,posted\n"
    );
    let transfers = rows(&newest_first).unwrap();
    let ids: Vec<&str> = transfers.iter().map(|t| t.id.as_str()).collect();
    assert_eq!(ids, ["t1", "t2"]);
    assert_eq!(transfers[1].metadata["k"], " v");
    assert_eq!(transfers[1].ledger.as_deref(), Some("usd"));
    let merged =
        format!("{newest_first}5,5,0,2026-01-01T00:00:00Z,9,b,a,t1,usd,true,{{}},0,posted\n");
    assert_eq!(
        rows(&merged).unwrap().len(),
        2,
        "two accounts list the same transfer"
    );
    let partial = newest_first.replace(",1,posted", ",2,posted");
    assert!(
        rows(&partial)
            .unwrap_err()
            .contains("linked to a transfer that the file lacks")
    );
}

#[test]
fn a_hold_or_a_step_is_refused_even_if_it_was_exported() {
    let file = |kind: &str, of: &str, index: &str| {
        rows(&format!(
            "id,debit_account,credit_account,amount,kind,of,created_index,seq\nt1,a,b,5,{kind},{of},{index},0\n"
        ))
    };
    assert_eq!(file("", "", "7").unwrap().len(), 1);
    let steps = ["adjust", "capture", "refund", "void", ""].map(|kind| (kind, "t0"));
    for (kind, of) in steps.into_iter().chain([("hold", ""), ("capture", "")]) {
        for index in ["7", ""] {
            let refused = file(kind, of, index).unwrap_err();
            let count = refused.matches("send holds and steps as JSON").count();
            assert_eq!(count, 1, "{refused}");
        }
    }
}

#[test]
fn the_columns_of_adjustments_are_accepted_only_without_a_meaning() {
    let file = |cells: &str| {
        rows(&format!(
            "id,debit_account,credit_account,amount,created_index,seq,change,held_before,held_after,excess\nt1,a,b,5,7,0,{cells}\n"
        ))
    };
    for cells in [",,,", ",,,false"] {
        assert_eq!(file(cells).unwrap().len(), 1);
    }
    for cells in ["-5,9,4,false", ",,,true"] {
        let refused = file(cells).unwrap_err();
        assert!(refused.contains("only ordinary transfers"), "{refused}");
    }
}

#[test]
fn an_empty_file_has_no_transfers_in_any_format() {
    for format in [None, Some(Format::Csv), Some(Format::Jsonl)] {
        let options = Options {
            format,
            ..Options::default()
        };
        for text in ["", "\n", "\u{feff}\r\n"] {
            assert_eq!(read_as(text.as_bytes(), &options), Ok(Vec::new()));
        }
    }
    assert_eq!(
        rows("id,debit_account,credit_account,amount\n"),
        Ok(Vec::new())
    );
}

#[test]
fn a_binary_file_is_refused_with_its_cause_in_any_encoding() {
    for bytes in [
        &b"PK\x03\x04\x14\0\0\0\x08\0xl/workbook.xml"[..],
        b"\x1f\x8b\x08\0",
    ] {
        for encoding in [None, Some("windows-1252")] {
            let options = Options {
                encoding,
                ..Options::default()
            };
            let refused = read_as(bytes, &options).unwrap_err();
            assert!(
                refused.contains("a workbook as CSV, an archive unpacked"),
                "{refused}"
            );
        }
    }
}

#[test]
fn rows_after_a_whole_piece_of_blank_lines_are_read() {
    let options = Options {
        format: Some(Format::Csv),
        ..Options::default()
    };
    let text = "\n".repeat(300_000) + PLAIN;
    assert_eq!(read_as(text.as_bytes(), &options).unwrap()[0].line, 300_002);
}

#[test]
fn accounts_are_read_from_both_formats_and_from_exports() {
    let table = "ID;Ledger;Code;limits.debits_must_not_exceed_credits;created_at;balance.display\n\
        users:alice;usd;7;true;2025-03-04;1.00\nbank;usd;;;;\n";
    let lines = "{\"id\":\"users:alice\",\"ledger\":\"usd\",\"code\":7,\"limits\":{\"debits_must_not_exceed_credits\":true,\
        \"credits_must_not_exceed_debits\":false},\"created_at\":\"2025-03-04\",\"balance\":{\"display\":\"1.00\"}}\n\n{\"id\":\"bank\",\"ledger\":\"usd\"}\n";
    let read = read_accounts;
    let account = |line, id: &str, code, debits_must_not_exceed_credits| Account {
        line,
        id: id.to_owned(),
        ledger: "usd".to_owned(),
        code,
        debits_must_not_exceed_credits,
        ..Account::default()
    };
    let exported = "id,ledger,metadata,closed\nbank,usd,\"{\"\"a\"\":\"\"1\"\"}\",false\n";
    let mut described = account(2, "bank", 0, false);
    described.metadata.insert("a".to_owned(), "1".to_owned());
    assert_eq!(read(exported), Ok(vec![described]));
    for (text, last) in [(table, 3), (lines, 3)] {
        let expected = vec![
            account(if text == table { 2 } else { 1 }, "users:alice", 7, true),
            account(last, "bank", 0, false),
        ];
        assert_eq!(read(text), Ok(expected));
    }
    for (text, expected) in [
        ("id,ledger\nbank,\n", "line 2: no ledger"),
        ("id\nbank\n", "line 1: the heading has no column ledger"),
        (
            "id,ledger,amount\n",
            "line 1: unknown column \"amount\". Valid columns: id, ledger, code, ",
        ),
        (
            "{\"id\":\"a\",\"ledger\":\"usd\",\"limits\":{\"none\":true}}",
            "line 1: unknown limit \"none\"",
        ),
        (
            "{\"id\":\"a\",\"ledger\":\"usd\",\"limits\":{\"debits_must_not_exceed_credits\":1}}",
            "line 1: limits ",
        ),
    ] {
        let why = read(text).expect_err(text);
        assert!(why.starts_with(expected), "{text:?} gave {why}");
    }
}

#[test]
fn metadata_have_the_limits_of_the_ledger() {
    let of = |value: &str| {
        rows(&format!(
            "id,debit_account,credit_account,amount,metadata\nt,a,b,1,{value}\n"
        ))
    };
    assert!(
        of("\"{\"\"k\"\":\"\"v\"\",\"\"k\"\":\"\"w\"\"}\"")
            .unwrap_err()
            .contains("metadata.k has two values")
    );
    assert!(
        of("\"{\"\"k\"\":5}\"")
            .unwrap_err()
            .contains("not a JSON object of strings")
    );
    let long = "x".repeat(513);
    assert!(
        of(&format!("\"{{\"\"k\"\":\"\"{long}\"\"}}\""))
            .unwrap_err()
            .contains("513 bytes")
    );
}

#[test]
fn the_length_of_metadata_is_that_of_its_json() {
    let mut metadata = std::collections::BTreeMap::new();
    for value in ["plain", "caf\u{e9}\u{7f}", "a\nb", "end"] {
        assert_eq!(metadata_len(&metadata), metadata_json(&metadata).len());
        metadata.insert(value.len().to_string(), value.to_owned());
    }
}

#[test]
fn a_record_is_quoted_where_it_must_be() {
    let cells = ["a", "", "{\"k\":\"x, y\n\"}"];
    assert_eq!(record(cells), "a,,\"{\"\"k\"\":\"\"x, y\n\"\"}\"\r\n");
}

#[test]
fn a_transfer_at_the_last_position_of_an_entry_can_be_linked_to_no_other() {
    let text = format!(
        "id,debit_account,credit_account,amount,linked,created_index,seq\nt1,a,b,1,true,7,{0}\nt2,a,b,1,false,8,0\n",
        u32::MAX
    );
    assert!(rows(&text).unwrap_err().contains("that the file lacks"));
}

#[test]
fn a_name_that_is_given_twice_is_found_among_many() {
    // If each name were compared with all others, this would take minutes.
    let names = (0..30_000).chain([7]);
    let columns: String = names.clone().map(|n| format!(",metadata.{n}")).collect();
    let table = format!("id,debit_account,credit_account,amount{columns}\n");
    let refused = rows(&table).unwrap_err();
    assert!(refused.contains("are the same field"), "{refused}");
    let members: String = names.map(|n| format!(",\"metadata.{n}\":\"\"")).collect();
    let refused = rows(&format!("{{\"id\":\"t\"{members}}}")).unwrap_err();
    assert!(refused.contains("given twice"), "{refused}");
}

#[test]
fn decimal_points_need_no_option_if_every_amount_has_one() {
    let amounts = |first: &str, second: &str| {
        let text =
            format!("id;debit_account;credit_account;amount\nt;a;b;{first}\nu;a;b;{second}\n");
        let rows = read_transfers(text.as_bytes(), &Options::default()).ok()?;
        rows.iter()
            .map(|row| row.amount.minor(2).ok())
            .collect::<Option<Vec<_>>>()
    };
    assert_eq!(amounts("12.5", "1,000.00"), Some(vec![1250, 100_000]));
    assert_eq!(amounts("12.0", "0.5"), Some(vec![1200, 50]));
    for (first, second) in [
        ("1250", "12"),
        ("1250.0", "12.0"),
        ("12.50", "12"),
        ("12,50", "1,00"),
        ("12.50", "1.000"),
    ] {
        assert_eq!(amounts(first, second), None, "{first} {second}");
    }
}

#[test]
fn a_credit_limit_is_read() {
    let rows = read_accounts("id,ledger,credit_limit\na,usd,50.00\nb,usd,0.5\nc,usd,\n").unwrap();
    let limits = rows.into_iter().map(|row| row.credit_limit?.minor(2).ok());
    assert_eq!(limits.collect::<Vec<_>>(), [Some(5000), Some(50), None]);
}

#[test]
fn each_column_of_an_amount_has_one_unit() {
    let minor = |columns: &str, cells: &str, scale| {
        let text = format!("id,debit_account,credit_account,{columns}\nt,a,b,{cells}\n");
        let rows = read_transfers(text.as_bytes(), &Options::default()).ok()?;
        rows[0].amount.minor(scale).ok()
    };
    let printed = "amount,decimal_amount";
    for (columns, cells, scale, wanted) in [
        ("amount", "1200", 2, None),
        ("amount", "1200", 0, Some(1200)),
        ("amount_minor", "1200", 2, Some(1200)),
        ("amount_minor", "12.00", 2, None),
        ("amount,amount_minor", "12.00,1200", 2, None),
        ("decimal_amount", "12.50", 2, Some(1250)),
        ("decimal_amount", "12", 2, None),
        (printed, "1200,12.00", 2, Some(1200)),
        // A spreadsheet has saved the list again.
        (printed, "1200,12", 2, Some(1200)),
        (printed, "1200,13.00", 2, None),
        (printed, "13.00,12.00", 2, None),
        (printed, "1200,12.00", 3, None),
    ] {
        assert_eq!(
            minor(columns, cells, scale),
            wanted,
            "{columns}: {cells} at {scale}"
        );
    }
}

#[test]
fn a_date_is_read_or_refused() {
    let day = |columns: &str, cells: &str| {
        let rows = rows(&format!(
            "id,debit_account,credit_account,amount,{columns}\nt,a,b,1,{cells}"
        ))?;
        let zone = quorate_machine::zone::Zone::parse("Pacific/Auckland").unwrap();
        Ok::<_, String>(rows[0].dated.map(|dated| dated.day(zone).to_string()))
    };
    let found = |text: &str| Ok(Some(text.to_owned()));
    assert_eq!(day("date", "2026-01-31"), found("2026-01-31"));
    assert_eq!(
        day("created_at", "2026-01-31T20:00:00Z"),
        found("2026-02-01")
    );
    assert_eq!(
        day("date,created_at", "2026-01-05,2026-01-31T20:00:00Z"),
        found("2026-01-05")
    );
    assert_eq!(day("date,metadata.date", "2026-01-05,2026-01-05"), Ok(None));
    for (columns, cells) in [
        ("date", "31.01.2026"),
        ("created_at", "31.01.2026 10:00"),
        ("date,metadata.date", "2026-01-05,2026-01-06"),
    ] {
        assert!(day(columns, cells).is_err(), "{cells}");
    }
}
