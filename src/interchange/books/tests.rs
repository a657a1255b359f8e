use quorate_machine::calendar::parse_time;

use super::*;
use crate::{Options, RowReader};

/// Returns the line, the id and the note of each row, and the problems.
fn read(bytes: &[u8]) -> (Vec<(usize, String, String)>, String) {
    let mut reader = RowReader::new(bytes, Options::default()).unwrap();
    let mut all = Vec::new();
    while let Some(rows) = reader.next_rows().unwrap() {
        let short = |row: PostingRow| (row.line, row.id, row.metadata["note"].clone());
        all.extend(rows.into_iter().map(short));
    }
    (all, reader.problems().to_string())
}

#[test]
fn rows_and_their_lines_are_the_same_wherever_a_piece_ends() {
    let note = format!("\u{20ac}{}\n\"{}", "x".repeat(200), "y".repeat(200));
    let (quoted, escaped) = (note.replace('"', "\"\""), serde_json::json!(note));
    // The end of the first piece moves through a row: its line end, its quoted value, and a character of three bytes.
    for padding in (0..440).step_by(37).chain(0..12) {
        let (ids, pad) = (1000..1640, " ".repeat(padding));
        let csv = ids.clone().map(|id| format!("{id},1.00,\"{quoted}\"\r\n"));
        let csv = format!("id,amount,metadata.note{pad}\r\n{}", String::from_iter(csv));
        let json = ids.clone().map(|id| {
            format!("{{\"id\":\"{id}\",\"amount\":\"1\",\r\n\"metadata.note\":{escaped}}}\r\n")
        });
        let json = format!("{pad}\n{}", String::from_iter(json));
        let utf16 = format!("\u{feff}{csv}");
        let utf16 = Vec::from_iter(utf16.encode_utf16().flat_map(u16::to_le_bytes));
        let expected = Vec::from_iter(ids.map(|id| (2 * id - 1998, id.to_string(), note.clone())));
        for bytes in [csv.as_bytes(), json.as_bytes(), &utf16] {
            assert!(
                read(bytes) == (expected.clone(), String::new()),
                "{padding}"
            );
        }
    }
}

#[test]
fn the_ends_that_databases_write_for_never_are_no_end() {
    let ends = "infinity\n9999-12-31 23:59:59+00\n10000-01-01 00:59:59+01\n2030-01-01 00:00:00+00";
    let rows = ends.lines().map(|end| format!("a,hold,1.00,{end}\n"));
    let file = format!("id,kind,amount,expires_at\n{}", String::from_iter(rows));
    let mut reader = RowReader::new(file.as_bytes(), Options::default()).unwrap();
    let rows: Vec<PostingRow> = reader.next_rows().unwrap().unwrap();
    assert_eq!(reader.problems().to_string(), "");
    let ends = Vec::from_iter(rows.iter().map(|row| row.expires_ns));
    assert_eq!(ends, [None, None, None, parse_time("2030-01-01T00:00:00Z")]);
}

#[test]
fn a_line_end_that_two_pieces_share_counts_once() {
    let heading = "id,amount,metadata.note";
    let padding = " ".repeat((256 << 10) - heading.len() - "\na,1,b\r".len());
    let (rows, _) = read(format!("{heading}\na,1,b{padding}\r\nc,1,d\n").as_bytes());
    assert_eq!(rows[1], (3, "c".to_owned(), "d".to_owned()));
}

#[test]
fn a_fault_far_into_a_file_is_named_with_its_line() {
    let row = format!("a,1.00,{}\n", "x".repeat(500));
    let start = format!("id,amount,metadata.note\n{}", row.repeat(600));
    for (end, problem) in [
        (
            b"b,1.00,caf\xe9\n".to_vec(),
            "line 602: byte 0xe9 is not UTF-8",
        ),
        (b"b,1.00,\"x\n".to_vec(), "line 602: a quote is not closed"),
        (
            format!("b,1.00,\"{}", row.repeat(4000)).into_bytes(),
            "line 602: the row is longer than 1 MiB",
        ),
    ] {
        let (_, problems) = read(&[start.as_bytes(), &end].concat());
        assert!(problems.starts_with(problem), "{problems}");
    }
}

#[test]
fn times_have_the_order_of_iso_8601() {
    let instant = parse_time("2025-03-04T23:30:00Z").map(Dated::Moment);
    for text in [
        "2025-03-04T23:30:00Z",
        "2025-03-04 23:30:00+00",
        "2025-03-04 23:30:00.000 UTC",
        "2025-03-05 05:00+05:30",
        "2025-03-04 18:30:00 -0500",
    ] {
        assert_eq!(Dated::parse(text), instant, "{text}");
    }
    for text in ["2025-03-04", "2025-03-04 23:30", "2025-03-04T00:00:00.5"] {
        assert_eq!(
            Dated::parse(text),
            Day::parse("2025-03-04").map(Dated::Day),
            "{text}"
        );
    }
    for text in [
        "03/04/2025",
        "4.3.2025",
        "45720",
        "2025-02-30",
        "2025-03-04 25:00",
        "2025-03-04 11:30 PM",
        "2025-03-04 10:00 EST",
    ] {
        assert_eq!(Dated::parse(text), None, "{text}");
    }
}
