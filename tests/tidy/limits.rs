//! `docs/limits.md` states the defaults of the settings. A row that lists settings begins its limit
//! with their defaults, in the same order.
//!
//! The defaults come from `src/config/example.toml`, which a unit test compares with the settings.

use std::collections::BTreeMap;
use std::fs;

use super::assert_clean;
use super::source::root;

/// The units of the settings and of the manual, in bytes or milliseconds.
const UNITS: &[(&str, Dimension, u32)] = &[
    ("B", Dimension::Size, 1),
    ("bytes", Dimension::Size, 1),
    ("KiB", Dimension::Size, 1 << 10),
    ("MiB", Dimension::Size, 1 << 20),
    ("GiB", Dimension::Size, 1 << 30),
    ("ms", Dimension::Time, 1),
    ("s", Dimension::Time, 1_000),
    ("m", Dimension::Time, 60_000),
    ("min", Dimension::Time, 60_000),
    ("h", Dimension::Time, 3_600_000),
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Dimension {
    Count,
    Size,
    Time,
}

#[derive(Debug, PartialEq)]
struct Quantity {
    dimension: Dimension,
    amount: f64,
}

/// A row of a table of limits that names a setting.
struct Row<'a> {
    limit: &'a str,
    settings: &'a str,
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).expect("a text file")
}

/// Returns the numbers in `text` with their units, such as `1536KiB`, `1.5 MiB` or `4,096`.
fn quantities(mut text: &str) -> Vec<Quantity> {
    let mut found = Vec::new();
    while let Some(start) = text.find(|c: char| c.is_ascii_digit()) {
        text = &text[start..];
        let end = text.find(|c: char| !c.is_ascii_digit() && !",.".contains(c));
        let number = text[..end.unwrap_or(text.len())].trim_end_matches([',', '.']);
        text = &text[number.len()..];
        let word = text.trim_start().split(|c: char| !c.is_alphabetic()).next();
        let unit = UNITS.iter().find(|(name, ..)| Some(*name) == word);
        let (_, dimension, factor) = *unit.unwrap_or(&("", Dimension::Count, 1));
        let number: f64 = number.replace(',', "").parse().expect("a number");
        let amount = number * f64::from(factor);
        found.push(Quantity { dimension, amount });
    }
    found
}

/// Returns the value of each setting in the example file, which has them as comments.
fn defaults(example: &str) -> BTreeMap<&str, &str> {
    let lines = example.lines().filter(|line| !line.starts_with("# "));
    let settings = lines.filter_map(|line| line.strip_prefix('#')?.split_once(" = "));
    settings.collect()
}

fn rows(page: &str) -> impl Iterator<Item = Row<'_>> {
    page.lines().filter_map(|line| {
        let mut cells = line.strip_prefix('|')?.split('|').map(str::trim).skip(1);
        let (limit, settings) = (cells.next()?, cells.next()?);
        settings.contains('`').then_some(Row { limit, settings })
    })
}

fn complaint(row: &Row<'_>, defaults: &BTreeMap<&str, &str>) -> Option<String> {
    let mut values = Vec::new();
    for name in row.settings.split('`').skip(1).step_by(2) {
        let Some(value) = defaults.get(name) else {
            return Some(format!("docs/limits.md: no setting is called {name}"));
        };
        values.push(*value);
    }
    // A cell that begins with words explains how the limit follows from a setting.
    let is_list = row.settings.starts_with('`');
    let values = values.join(", ");
    let is_wrong = is_list && !quantities(row.limit).starts_with(&quantities(&values));
    let Row { limit, settings } = row;
    is_wrong.then(|| format!("docs/limits.md: {settings} is {values} by default, not {limit:?}"))
}

fn complaints(page: &str, example: &str) -> Vec<String> {
    let defaults = defaults(example);
    let complaints = rows(page).filter_map(|row| complaint(&row, &defaults));
    complaints.collect()
}

#[test]
fn the_limits_of_the_manual_are_the_defaults_of_the_settings() {
    let page = read("docs/limits.md");
    assert!(rows(&page).count() > 10, "the tables have another form");
    assert_clean(&complaints(&page, &read("src/config/example.toml")));

    let example = "# A size.\n#size = \"1536KiB\"\n#wait = \"1m\"\n#count = 4096\n";
    for wrong in [
        "| a | 1.5 KiB | `size` | |",
        "| a | 60,000 | `wait` | |",
        "| a | 1 min, 4,096 | `count`, `wait` | |",
        "| a | 4,096 | `count`; `wait` | |",
        "| a | 2,048 | half of `gone` | |",
    ] {
        assert_eq!(complaints(wrong, example).len(), 1, "{wrong}");
    }
    let right = "| a | 4,096, 1.5 MiB; 60 s. Or 7 | `count`, `size`; `wait` | `other` |";
    assert_clean(&complaints(right, example));
}
