//! The manual (`README.md` and `docs/`): the first page is short, everything that is named exists, and the text is no diary.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::source::{blank, root};
use super::{FOLDERS, assert_clean};

/// Longest `README.md`, in bytes: a first page that a new user reads to its end.
const README_LEN_MAX: usize = 8192;

/// A page of the manual.
struct Page {
    /// Path from the project's root.
    path: String,
    text: String,
}

/// A line of a page.
struct Line<'a> {
    number: usize,
    text: &'a str,
    /// The text outside backticks; empty inside a fenced block.
    prose: String,
    /// The text between backticks, or the whole line of a fenced block.
    code: String,
}

impl Page {
    fn new(path: &str, text: &str) -> Page {
        Page {
            path: path.to_owned(),
            text: text.to_owned(),
        }
    }

    /// The page at `path`, a path from the project's root.
    fn read(path: &str) -> Page {
        let text = fs::read_to_string(root().join(path)).expect("pages are UTF-8");
        Page::new(path, &text)
    }

    fn lines(&self) -> Vec<Line<'_>> {
        let (mut in_block, mut in_span) = (false, false);
        self.text
            .lines()
            .enumerate()
            .map(|(at, text)| {
                let mut line = Line {
                    number: at + 1,
                    text,
                    prose: String::new(),
                    code: String::new(),
                };
                if text.trim_start().starts_with("```") {
                    in_block = !in_block;
                } else if in_block {
                    line.code.push_str(text);
                } else {
                    // A span may continue on the next line, but not in the next paragraph.
                    in_span &= !text.trim().is_empty();
                    for (at, part) in text.split('`').enumerate() {
                        in_span ^= at > 0;
                        let side = if in_span {
                            &mut line.code
                        } else {
                            &mut line.prose
                        };
                        side.push_str(part);
                        side.push(' ');
                    }
                }
                line
            })
            .collect()
    }

    /// Whether a heading has `anchor`, which GitHub derives from its text.
    fn has_anchor(&self, anchor: &str) -> bool {
        let is_kept = |c: &char| c.is_alphanumeric() || "-_ ".contains(*c);
        self.lines()
            .iter()
            .filter(|line| line.prose.starts_with('#'))
            .map(|line| line.text.trim_start_matches('#').trim().to_lowercase())
            .map(|title| title.chars().filter(is_kept).collect::<String>())
            .any(|title| title.replace(' ', "-") == anchor)
    }

    /// Whether the relative link `target` leads to a file, and to a heading in it if it names one.
    fn leads_to(&self, target: &str) -> bool {
        let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
        if path.is_empty() {
            return self.has_anchor(anchor);
        }
        let folder = Path::new(&self.path).parent().expect("a page has a folder");
        let path = folder.join(path);
        root().join(&path).exists()
            && (anchor.is_empty() || Page::read(&path.to_string_lossy()).has_anchor(anchor))
    }
}

/// `README.md`, `CHANGELOG.md`, the pages in `docs/` and its reference, and that of the benchmarks.
fn manual() -> Vec<Page> {
    let mut pages = Vec::new();
    for folder in ["docs", "docs/reference"] {
        let entries = fs::read_dir(root().join(folder)).expect("a folder of pages");
        let names = entries.map(|entry| entry.expect("an entry").file_name());
        let paths = names.map(|name| format!("{folder}/{}", name.to_string_lossy()));
        pages.extend(paths.filter(|path| path.ends_with(".md")));
    }
    pages.extend(["README.md", "CHANGELOG.md", "benches/README.md"].map(str::to_owned));
    pages.sort();
    pages.iter().map(|path| Page::read(path)).collect()
}

/// A `README.md` that is too long.
fn readme_length(readme: &Page) -> Vec<String> {
    let len = readme.text.len();
    let is_long = len > README_LEN_MAX;
    let complaint = format!(
        "{}: {len} bytes, over {README_LEN_MAX}: move details to docs/",
        readme.path
    );
    is_long.then_some(complaint).into_iter().collect()
}

/// Relative links that lead nowhere.
fn links(page: &Page) -> Vec<String> {
    let mut complaints = Vec::new();
    for line in page.lines() {
        let targets = line.prose.split("](").skip(1);
        let targets = targets.filter_map(|rest| rest.split_once(')'));
        for (target, _) in targets.filter(|(target, _)| !target.contains(':')) {
            if !page.leads_to(target) {
                let (path, number) = (&page.path, line.number);
                complaints.push(format!("{path}:{number}: no {target}"));
            }
        }
    }
    complaints
}

/// Paths below the project's folders that are named as code and do not exist.
fn paths(page: &Page) -> Vec<String> {
    let is_ours = |word: &&str| {
        let first = word.split_once('/').map(|(first, _)| first);
        first.is_some_and(|first| FOLDERS.contains(&first))
    };
    let mut complaints = Vec::new();
    for line in page.lines() {
        let words = line.code.split_whitespace();
        let words = words.map(|word| word.trim_matches(|c| "\"'(),;:".contains(c)));
        for word in words.filter(is_ours) {
            if !exists(word) {
                complaints.push(format!("{}:{}: no {word}", page.path, line.number));
            }
        }
    }
    complaints
}

/// Whether `path` exists. If its last part has a wildcard, a file in its folder must match.
fn exists(path: &str) -> bool {
    let (folder, name) = path.rsplit_once('/').expect("a path below a folder");
    let Some((start, end)) = name.split_once('*') else {
        return root().join(path).exists();
    };
    let entries = fs::read_dir(root().join(folder)).into_iter().flatten();
    let mut names = entries.map(|entry| entry.expect("an entry").file_name());
    names.any(|name| {
        let name = name.to_string_lossy();
        name.starts_with(start) && name.ends_with(end)
    })
}

/// Items that a page names in brackets after their file, as in `` `src/main.rs` (`main`) ``, and
/// that this file does not define.
fn items(page: &Page) -> Vec<String> {
    let parts: Vec<&str> = page.text.split('`').collect();
    let mut complaints = Vec::new();
    for window in parts.windows(3) {
        let (path, between, item) = (window[0], window[1], window[2]);
        if path.ends_with(".rs") && between.trim() == "(" && !defines(path, item) {
            complaints.push(format!("{}: no {item} in {path}", page.path));
        }
    }
    complaints
}

/// Whether the Rust file at `path` defines a function, a type or a constant with this name.
fn defines(path: &str, name: &str) -> bool {
    const KEYWORDS: [&str; 6] = ["fn", "struct", "enum", "trait", "const", "static"];
    let code = blank(&fs::read_to_string(root().join(path)).unwrap_or_default());
    let is_separator = |c: char| !c.is_alphanumeric() && c != '_';
    let words: Vec<&str> = code.split(is_separator).collect();
    words
        .windows(2)
        .any(|pair| KEYWORDS.contains(&pair[0]) && pair[1] == name)
}

/// Lines with a date, such as 2026-01-31. In code it is an example; elsewhere it tells of the past.
fn dates(page: &Page) -> Vec<String> {
    let is_date = |text: &[u8]| {
        let mut bytes = text.iter().enumerate();
        text.starts_with(b"20")
            && bytes.all(|(at, byte)| match at {
                4 | 7 => *byte == b'-',
                _ => byte.is_ascii_digit(),
            })
    };
    page.lines()
        .iter()
        .filter(|line| line.prose.as_bytes().windows(10).any(is_date))
        .map(|line| format!("{}:{}: a dated line", page.path, line.number))
        .collect()
}

/// Alerts that only the page or only the rules for Prometheus have.
fn alerts(page: &Page) -> Vec<String> {
    let rules = fs::read_to_string(root().join("src/cli/alerts.yml")).expect("the rules");
    let defined = rules.lines().map(str::trim);
    let defined: BTreeSet<&str> = defined
        .filter_map(|line| line.strip_prefix("- alert: "))
        .collect();
    let is_alert =
        |word: &&str| word.starts_with("Quorate") && word.chars().all(char::is_alphabetic);
    let named: BTreeSet<&str> = page.text.split('`').filter(is_alert).collect();
    defined
        .symmetric_difference(&named)
        .map(|name| format!("{}: differs from the rules in {name}", page.path))
        .collect()
}

/// Every complaint of `rule` about a page in `docs/` with this text.
fn about(rule: fn(&Page) -> Vec<String>, text: &str) -> Vec<String> {
    rule(&Page::new("docs/sample.md", text))
}

#[test]
fn the_readme_is_short() {
    assert_clean(&readme_length(&Page::read("README.md")));
    let text = "x".repeat(README_LEN_MAX);
    assert_clean(&about(readme_length, &text));
    assert_eq!(about(readme_length, &(text + "x")).len(), 1);
}

#[test]
fn every_link_of_the_manual_leads_somewhere() {
    assert_clean(&manual().iter().flat_map(links).collect::<Vec<_>>());
    for broken in [
        "[a](gone.md)",
        "see [`a`](../src/gone.rs) and",
        "# One\n[a](#two)",
        "[a](../README.md#no-such-heading)",
        "```sh\n# two\n```\n[a](#two)",
    ] {
        assert_eq!(about(links, broken).len(), 1, "{broken}");
    }
    assert_clean(&about(
        links,
        "## One `two`, three\n[a](#one-two-three) [b](../README.md) [c](https://example.com/d) `[e](f)`",
    ));
}

#[test]
fn every_path_that_the_manual_names_exists() {
    assert_clean(&manual().iter().flat_map(paths).collect::<Vec<_>>());
    for broken in [
        "`src/gone.rs`",
        "`src/gone.*`",
        "the command `scripts/gone.sh up`",
        "a span `that goes on\nin tests/gone` here",
        "```sh\nscripts/gone.sh --help   # what it does\n```",
    ] {
        assert_eq!(about(paths, broken).len(), 1, "{broken}");
    }
    assert_clean(&about(
        paths,
        "`src/lib.rs`, `src/*.rs`, `src/`, `scripts/cluster.sh up`, data/gone, `data/gone`, not code: src/gone",
    ));
}

#[test]
fn every_item_that_the_manual_names_is_in_its_file() {
    assert_clean(&manual().iter().flat_map(items).collect::<Vec<_>>());
    for broken in [
        "`src/main.rs` (`gone`)",
        "`src/main.rs`\n(`mai`)",
        "`src/gone.rs` (`main`)",
        "only used there: `tests/tidy/manual.rs` (`assert_clean`)",
    ] {
        assert_eq!(about(items, broken).len(), 1, "{broken}");
    }
    assert_clean(&about(items, "`src/main.rs` (`main`), `src/lib.rs` or `a`"));
}

#[test]
fn every_alert_has_its_first_step_in_the_manual() {
    let page = Page::read("docs/troubleshooting.md");
    assert_clean(&alerts(&page));
    let renamed = page.text.replace("`QuorateNodeDown`", "`QuorateGone`");
    assert_eq!(about(alerts, &renamed).len(), 2);
}

#[test]
fn the_manual_is_no_diary() {
    assert_clean(&manual().iter().flat_map(dates).collect::<Vec<_>>());
    assert_eq!(about(dates, "Fast.\nMeasured on 2026-01-31.").len(), 1);
    assert_clean(&about(
        dates,
        "`?from=2026-01-31`, 2026-1-31, 12026-01\n```json\n{\"at\": \"2026-01-31\"}\n```",
    ));
}
