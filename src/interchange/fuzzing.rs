//! The reader of files with transfers, for the fuzzer.

use quorate_machine::fuzzing::FuzzTarget;

use super::{Amount, Format, NamedUnit, Options, Transfer, metadata_json, read_transfers, record};

/// The fuzz targets of this crate.
pub const READERS: &[FuzzTarget] = &[
    FuzzTarget::new("csv", csv),
    FuzzTarget::new("json-lines", json_lines),
];

/// Encodings that the first byte of an input selects.
const ENCODINGS: [Option<&str>; 8] = [
    None,
    Some("utf-16le"),
    Some("utf-16be"),
    Some("windows-1252"),
    Some("gbk"),
    Some("shift_jis"),
    Some("iso-2022-jp"),
    Some("latin"),
];

fn csv(bytes: &[u8]) {
    file(bytes, Format::Csv);
}

fn json_lines(bytes: &[u8]) {
    file(bytes, Format::Jsonl);
}

/// Reads a file. The first byte selects the options. If all transfers of the file are in minor units, writes them to a
/// new file, which must contain the same transfers.
fn file(bytes: &[u8], format: Format) {
    let Some((&first, bytes)) = bytes.split_first() else {
        return;
    };
    let options = Options {
        format: (first & 1 == 0).then_some(format),
        encoding: ENCODINGS[usize::from(first >> 1 & 7)],
        unit: match (first & 32, first & 16) {
            (0, _) => NamedUnit::Minor,
            (_, 0) => NamedUnit::Unnamed,
            _ => NamedUnit::Major,
        },
    };
    let Ok(transfers) = read_transfers(bytes, &options) else {
        return;
    };
    for transfer in &transfers {
        for scale in [0, 2, 38] {
            let _ = transfer.amount.minor(scale);
        }
    }
    if transfers.is_empty()
        || transfers
            .iter()
            .any(|row| matches!(row.amount, Amount::Major(_)))
    {
        return;
    }
    let in_minor_units = Options {
        unit: NamedUnit::Minor,
        ..Options::default()
    };
    let again = read_transfers(written(&transfers).as_bytes(), &in_minor_units);
    let again = again.expect("a written file can be read");
    let plain = |transfers: Vec<Transfer>| -> Vec<Transfer> {
        let plain = |transfer| Transfer {
            line: 0,
            dated: None,
            ..transfer
        };
        transfers.into_iter().map(plain).collect()
    };
    assert_eq!(plain(again), plain(transfers));
}

fn written(transfers: &[Transfer]) -> String {
    let heading = [
        "id",
        "debit_account",
        "credit_account",
        "amount",
        "code",
        "linked",
        "metadata",
        "ledger",
        "created_index",
        "seq",
    ];
    let mut text = record(heading);
    for transfer in transfers {
        let (index, seq) = transfer.position.unzip();
        let cells = [
            transfer.id.clone(),
            transfer.debit_account.clone(),
            transfer.credit_account.clone(),
            transfer.amount.to_string(),
            transfer.code.to_string(),
            transfer.linked.to_string(),
            metadata_json(&transfer.metadata),
            transfer.ledger.clone().unwrap_or_default(),
            index.map_or(String::new(), |index| index.to_string()),
            seq.map_or(String::new(), |seq| seq.to_string()),
        ];
        text.push_str(&record(cells.iter().map(String::as_str)));
    }
    text
}
