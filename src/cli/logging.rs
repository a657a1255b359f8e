//! The log on standard error, and the filter of the option `--log`.
//!
//! The target of a line is the path of its module. A filter may also name a component, such as `quorate::raft`.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, IsTerminal as _, Write};

use quorate_raft::LogOutput;
use tracing::{Level, Metadata};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;

use super::priority::with_priority;
use crate::config::LogFormat;

/// The name of each component, and the path of its modules.
const COMPONENTS: &[(&str, &str)] = &[
    ("quorate::client", "quorate_client"),
    ("quorate::http", "quorate_server"),
    ("quorate::raft", "quorate_raft"),
    ("quorate::storage", "quorate_storage"),
    ("quorate::tls", "quorate_net::tls"),
];

/// Writes lines of one level to the [`LogOutput`].
struct Lines(Level);

impl Write for Lines {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        let text = with_priority(self.0, String::from_utf8_lossy(lines).into_owned());
        LogOutput::default().write_all(text.as_bytes())?;
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl MakeWriter<'_> for Lines {
    type Writer = Lines;

    fn make_writer(&self) -> Lines {
        Lines(self.0)
    }

    fn make_writer_for(&self, event: &Metadata<'_>) -> Lines {
        Lines(*event.level())
    }
}

/// Starts the log output. `level` is a filter that selects the lines to write, such as `info`.
///
/// # Errors
/// If `level` is not a valid filter. The error message contains the reason.
pub fn start(level: &str, format: LogFormat) -> Result<(), String> {
    let filter = EnvFilter::try_new(filter(level)).map_err(|error| error.to_string())?;
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(Lines(Level::INFO));
    match format {
        LogFormat::Text => log.compact().with_ansi(io::stderr().is_terminal()).init(),
        LogFormat::Json => log
            .json()
            .flatten_event(true)
            .with_current_span(false)
            .with_span_list(false)
            .init(),
    }
    Ok(())
}

/// Ensures that no later line of the log, and no message of a panic, blocks its thread.
///
/// # Errors
/// If the thread for the output cannot be created.
pub fn detach() -> io::Result<()> {
    LogOutput::detach()?;
    // A task whose panic waited for the output would never end, so the node would not notice its failure.
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        let mut text = format!(
            "\nthread '{}' {panic}\n",
            thread.name().unwrap_or("<unnamed>")
        );
        let backtrace = Backtrace::capture();
        if backtrace.status() == BacktraceStatus::Captured {
            text += &format!("stack backtrace:\n{backtrace}");
        }
        let _ = Lines(Level::ERROR).write_all(text.as_bytes());
        LogOutput::drain();
    }));
    Ok(())
}

/// Extends the filter `level` by the paths of the components that it names.
///
/// Also turns the lines of openraft off, unless the filter names it. Openraft repeats its warnings
/// with each heartbeat, and this program reports the same problems itself.
fn filter(level: &str) -> String {
    let mut directives: Vec<_> = level.split(',').map(split_target).collect();
    // Two targets can lead to the same path. The longer one must win, and the last directive does.
    directives.sort_by_key(|(target, _)| target.len());
    let mut extended = vec![level.to_owned()];
    for (target, rest) in directives {
        extended.extend(paths_of(target).map(|path| path + rest));
    }
    if !level.contains("openraft") {
        extended.push("openraft=off".to_owned());
    }
    extended.join(",")
}

/// Splits a directive of the form `target[span]=level` after its target.
fn split_target(directive: &str) -> (&str, &str) {
    directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len()))
}

/// Returns the further targets that select the components which `target` names, or the modules in one of them.
fn paths_of(target: &str) -> impl Iterator<Item = String> {
    let paths = COMPONENTS
        .iter()
        .filter_map(move |(name, path)| match target.strip_prefix(name) {
            Some(rest) => Some(format!("{path}{rest}")),
            None => name.starts_with(target).then(|| (*path).to_owned()),
        });
    // A needless longer path would override other directives of the user.
    paths.filter(move |path| !path.starts_with(target))
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, pipe};
    use std::sync::Arc;

    use super::*;

    /// Returns the lines of `emit` that pass `filter`, without their targets.
    fn passed(filter: &str, emit: fn()) -> Vec<String> {
        let (mut reader, writer) = pipe().unwrap();
        let log = tracing_subscriber::fmt()
            .with_env_filter(EnvFilter::try_new(filter).unwrap())
            .with_writer(Arc::new(writer))
            .with_ansi(false)
            .with_target(false)
            .without_time();
        tracing::subscriber::with_default(log.finish(), emit);
        let mut text = String::new();
        reader.read_to_string(&mut text).unwrap();
        text.lines().map(|line| line.trim().to_owned()).collect()
    }

    /// Defines two functions that emit the same lines, with the names of components and with their paths as targets.
    macro_rules! emitters {
        ($($named:literal => $path:literal,)*) => {
            fn named() {
                $(tracing::warn!(target: $named, $path);)*
                $(tracing::debug!(target: $named, $path);)*
            }
            fn actual() {
                $(tracing::warn!(target: $path, $path);)*
                $(tracing::debug!(target: $path, $path);)*
            }
        };
    }

    emitters! {
        "quorate::node" => "quorate::node",
        "quorate::client::pool" => "quorate_client::pool",
        "quorate::http::service" => "quorate_server::service",
        "quorate::raft::members" => "quorate_raft::members",
        "quorate::storage::log" => "quorate_storage::log",
        "quorate::tls::node" => "quorate_net::tls::node",
    }

    #[test]
    fn a_filter_selects_a_component_by_its_name() {
        for level in [
            "debug,info",
            "quorate=debug",
            "warn,quorate::http=trace",
            "quorate::raft::members=debug",
            "quorate::storage",
            "quorate::client",
            "quorate::tls",
            "quorate::cli",
            "quorate::raft=off,quorate::=debug",
            "quorate::http[{message}]=debug",
        ] {
            let expected = passed(level, named);
            assert!(!expected.is_empty(), "{level}");
            assert_eq!(passed(&filter(level), actual), expected, "{level}");
        }
    }

    #[test]
    fn a_filter_can_name_the_paths() {
        let lines = passed(&filter("quorate=off,quorate_net=warn"), actual);
        assert_eq!(lines, ["WARN quorate_net::tls::node"]);
    }

    #[test]
    fn openraft_is_heard_only_if_it_is_named() {
        let emit = || tracing::error!(target: "openraft::core", "failed");
        for level in ["info", "quorate=debug", "warn,quorate::http=trace"] {
            assert!(passed(&filter(level), emit).is_empty(), "{level}");
        }
        assert_eq!(
            passed(&filter("info,openraft=debug"), emit),
            ["ERROR failed"]
        );
    }
}
