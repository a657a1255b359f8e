//! The audit file of a node, `audit.jsonl` in the data directory. It contains one line of JSON for each administrative request,
//! with the sender and the outcome of the request.
//!
//! ```text
//! {"line":7,"before":"00112233445566778899aabbccddeeff","at":"2026-01-31T09:08:07.000000123Z",...}
//! ```
//!
//! `before` is the beginning of the BLAKE3 hash of the previous line. The hashes reveal lines that were changed, removed or
//! inserted, but not lines that were removed from the end of the file. A line is durable before the node answers the request.
//! Once the file has [`LEN_MAX`] bytes, it is renamed to `audit.old.jsonl` and replaces the previous file with that name. The
//! disk usage is therefore limited, and only the oldest lines are lost.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

use super::directory::found;

/// Name of the audit file that new lines are appended to.
const CURRENT: &str = "audit.jsonl";
/// Name of the previous audit file, which no longer changes.
const OLD: &str = "audit.old.jsonl";
/// Size of the audit file, in bytes, at which the node begins a new file.
const LEN_MAX: u64 = 8 << 20;
/// Number of hexadecimal digits of the hash in each line.
const HASH_LEN: usize = 32;

/// The audit file of a node.
#[derive(Debug)]
pub struct Audit {
    dir: PathBuf,
    len_max: u64,
    end: Mutex<Option<End>>,
}

/// The current file, and the data that is needed to append the next line.
#[derive(Debug)]
struct End {
    file: File,
    len: u64,
    next: Next,
}

/// The fields `line` and `before` at the beginning of each line of the audit file.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Next {
    line: u64,
    before: String,
}

/// Result of [`verify`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuditReport {
    /// Number of complete lines.
    pub lines: u64,
    /// Descriptions of the lines whose number or hash does not match the previous line.
    pub problems: Vec<String>,
}

impl Audit {
    /// Returns the audit file in the data directory at `dir`. The file is opened, or created if it does not exist, when the first
    /// line is added.
    pub fn of(dir: &Path) -> Audit {
        Audit {
            dir: dir.to_owned(),
            len_max: LEN_MAX,
            end: Mutex::default(),
        }
    }

    /// Appends `object`, the text of a JSON object with at least one field, as a line. On return, the line is durable.
    ///
    /// # Errors
    /// If the disk fails. The file may then end with an incomplete line, which the next call removes.
    pub fn add(&self, object: &str) -> io::Result<()> {
        let mut held = self.end.lock();
        // `held` is empty during the write. If the write fails, the next call therefore reads the end of the file again.
        let mut end = match held.take() {
            Some(end) => end,
            None => self.find_end()?,
        };
        if end.len >= self.len_max {
            fs::rename(self.dir.join(CURRENT), self.dir.join(OLD))?;
            end = self.find_end()?;
        }
        let Next { line, before } = &end.next;
        let rest = object.strip_prefix('{').unwrap_or(object);
        let text = format!("{{\"line\":{line},\"before\":\"{before}\",{rest}");
        debug_assert!(!text.contains('\n'), "a line is one line");
        end.file.write_all(format!("{text}\n").as_bytes())?;
        end.file.sync_data()?;
        end.len += text.len() as u64 + 1;
        end.next = Next {
            line: line + 1,
            before: hash(&text),
        };
        *held = Some(end);
        Ok(())
    }

    /// Opens the current file, cuts off an incomplete last line, and determines the number and the hash for the next line. If the
    /// last line is invalid, the line numbers start at 0 again, which [`verify`] reports as a problem.
    fn find_end(&self) -> io::Result<End> {
        let path = self.dir.join(CURRENT);
        let is_new = !path.try_exists()?;
        let file = OpenOptions::new().append(true).create(true).open(&path)?;
        if is_new {
            File::open(&self.dir)?.sync_all()?;
        }
        let text = read(&path)?;
        let len = whole(&text).len() as u64;
        if len < text.len() as u64 {
            file.set_len(len)?;
        }
        let last = match last_line(&text) {
            Some(line) => Some(line.to_owned()),
            None => last_line(&read(&self.dir.join(OLD))?).map(str::to_owned),
        };
        let next = last.and_then(|line| {
            Some(Next {
                line: head(&line)?.line + 1,
                before: hash(&line),
            })
        });
        Ok(End {
            file,
            len,
            next: next.unwrap_or_else(Next::first),
        })
    }
}

impl Next {
    fn first() -> Next {
        Next {
            line: 0,
            before: "0".repeat(HASH_LEN),
        }
    }
}

/// Checks that the lines of the audit files in the data directory at `dir` form an unbroken chain of hashes.
///
/// # Errors
/// If an audit file cannot be read.
pub fn verify(dir: &Path) -> io::Result<AuditReport> {
    let mut checked = AuditReport::default();
    let mut next = None;
    for name in [OLD, CURRENT] {
        for line in lines(&read(&dir.join(name))?) {
            checked.lines += 1;
            let found = head(line);
            // The first line of the old file cannot be checked, because the lines before it have been deleted.
            let expected = next.or_else(|| (name == CURRENT).then(Next::first));
            if found.is_none() || expected.is_some_and(|next| Some(next) != found) {
                let at = checked.lines;
                checked.problems.push(format!(
                    "line {at}, counted through {OLD} and {CURRENT}, does not continue the line before it"
                ));
            }
            let number = found.map_or(0, |found| found.line + 1);
            next = Some(Next {
                line: number,
                before: hash(line),
            });
        }
    }
    Ok(checked)
}

/// Returns the fields `line` and `before` of a line, or `None` if the line is invalid.
fn head(line: &str) -> Option<Next> {
    let (line, rest) = line.strip_prefix("{\"line\":")?.split_once(',')?;
    let (before, _) = rest.strip_prefix("\"before\":\"")?.split_once('"')?;
    Some(Next {
        line: line.parse().ok()?,
        before: before.to_owned(),
    })
}

fn hash(line: &str) -> String {
    let hash = blake3::hash(line.as_bytes()).to_hex();
    hash[..HASH_LEN].to_owned()
}

/// Returns the content of a file, or an empty string if the file does not exist.
fn read(path: &Path) -> io::Result<String> {
    let bytes = found(fs::read(path))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Returns the complete lines of `text`. An incomplete last line belongs to a request that was never answered.
fn whole(text: &str) -> &str {
    text.rfind('\n').map_or("", |end| &text[..=end])
}

/// Splits `text` into its complete lines. [`str::lines`] would hide an inserted carriage return from the hashes.
fn lines(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    whole(text).split_terminator('\n')
}

fn last_line(text: &str) -> Option<&str> {
    lines(text).next_back()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dir_with(count: u32) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let audit = Audit::of(dir.path());
        (0..count).for_each(|n| audit.add(&format!("{{\"n\":{n}}}")).unwrap());
        dir
    }

    fn problems(dir: &Path) -> usize {
        verify(dir).unwrap().problems.len()
    }

    #[test]
    fn lines_follow_one_another_over_starts() {
        let dir = dir_with(2);
        Audit::of(dir.path()).add("{\"n\":2}").unwrap();
        let text = read(&dir.path().join(CURRENT)).unwrap();
        let zeros = "0".repeat(32);
        assert!(text.starts_with(&format!("{{\"line\":0,\"before\":\"{zeros}\",\"n\":0}}\n")));
        let last = last_line(&text).unwrap();
        assert!(
            last.starts_with("{\"line\":2,") && last.ends_with(",\"n\":2}"),
            "{last}"
        );
        let checked = verify(dir.path()).unwrap();
        assert_eq!(
            (checked.lines, checked.problems.len()),
            (3, 0),
            "{checked:?}"
        );
    }

    #[test]
    fn a_line_that_was_changed_taken_out_or_put_in_shows() {
        let dir = dir_with(5);
        let path = dir.path().join(CURRENT);
        let text = read(&path).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        let write = |lines: &[&str]| fs::write(&path, lines.join("\n") + "\n").unwrap();
        for at in 0..lines.len() - 1 {
            for (old, new) in [("\"n\":", "\"m\":"), ("}", "}\r")] {
                let changed = lines[at].replace(old, new);
                let mut others = lines.clone();
                others[at] = &changed;
                write(&others);
                assert_eq!(problems(dir.path()), 1, "{changed:?}");
            }
            let mut fewer = lines.clone();
            fewer.remove(at);
            write(&fewer);
            assert_eq!(problems(dir.path()), 1, "line {at} taken out");
            let mut more = lines.clone();
            more.insert(at, "{\"line\":7,\"before\":\"\"}");
            write(&more);
            assert!(problems(dir.path()) > 0, "a line put in at {at}");
        }
        write(&lines);
        assert_eq!(problems(dir.path()), 0);
    }

    #[test]
    fn what_was_torn_off_is_cut_off_by_the_next_line() {
        let dir = dir_with(2);
        let path = dir.path().join(CURRENT);
        let text = read(&path).unwrap();
        let first = text.find('\n').unwrap() + 1;
        for len in first..text.len() {
            fs::write(&path, &text[..len]).unwrap();
            assert_eq!(problems(dir.path()), 0, "nobody was told of it");
            Audit::of(dir.path()).add("{\"n\":1}").unwrap();
            assert_eq!(read(&path).unwrap(), text, "cut at {len}");
        }
    }

    #[test]
    fn after_damage_lines_are_added_and_the_damage_is_told() {
        let dir = dir_with(2);
        let path = dir.path().join(CURRENT);
        fs::write(&path, "nonsense\n").unwrap();
        let audit = Audit::of(dir.path());
        audit.add("{\"n\":0}").unwrap();
        audit.add("{\"n\":1}").unwrap();
        let checked = verify(dir.path()).unwrap();
        assert_eq!(checked.lines, 3);
        assert!(!checked.problems.is_empty());
    }

    #[test]
    fn the_newest_lines_are_kept_and_no_more() {
        let dir = tempfile::tempdir().unwrap();
        let audit = Audit {
            len_max: 300,
            ..Audit::of(dir.path())
        };
        (0..40).for_each(|n| audit.add(&format!("{{\"n\":{n}}}")).unwrap());
        let sizes = [OLD, CURRENT].map(|name| fs::metadata(dir.path().join(name)).unwrap().len());
        assert!(sizes.iter().all(|size| *size < 400), "{sizes:?}");
        let checked = verify(dir.path()).unwrap();
        assert_eq!(checked.problems, Vec::<String>::new());
        assert!((4..40).contains(&checked.lines), "{checked:?}");
        Audit::of(dir.path()).add("{\"n\":40}").unwrap();
        assert_eq!(problems(dir.path()), 0);
    }
}
