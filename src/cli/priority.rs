//! The priorities of journald. It takes that of a line from a prefix such as `<4>`, and gives all other lines the priority `info`.

use std::sync::LazyLock;

use rustix::fs::fstat;
use tracing::Level;

/// Whether standard error leads to journald. The variable alone does not tell, because a program inherits it also if its output is
/// redirected.
static IS_READ_BY_JOURNALD: LazyLock<bool> = LazyLock::new(|| {
    let (named, stream) = (std::env::var("JOURNAL_STREAM"), fstat(std::io::stderr()));
    matches!((named, stream), (Ok(named), Ok(stream)) if named == format!("{}:{}", stream.st_dev, stream.st_ino))
});

/// Returns `text` with the priority of `level` before each line, if journald reads standard error.
pub fn with_priority(level: Level, text: String) -> String {
    if !*IS_READ_BY_JOURNALD {
        return text;
    }
    let priority = match level {
        Level::ERROR => 3,
        Level::WARN => 4,
        Level::INFO => 6,
        _ => 7,
    };
    let lines = text.split_inclusive('\n');
    lines.map(|line| format!("<{priority}>{line}")).collect()
}
