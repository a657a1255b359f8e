//! The log on standard error, and the filter of the option `--log`.
//!
//! The target of a line is the path of its module. Filters may also use the released paths, which
//! all begin with `quorate::`.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{IsTerminal as _, Write as _};

use quorate_raft::LogOutput;
use tracing_subscriber::EnvFilter;

use crate::config::LogFormat;

/// The released and the present path of the modules that write lines. Parents come first.
const PATHS: &[(&str, &str)] = &[
    ("quorate::client", "quorate_client"),
    ("quorate::http", "quorate_server"),
    ("quorate::raft", "quorate_raft"),
    ("quorate::raft::client", "quorate_raft::handle"),
    (
        "quorate::raft::maintenance::history",
        "quorate_raft::maintenance::retention",
    ),
    ("quorate::storage", "quorate_storage"),
    (
        "quorate::storage::state::periods",
        "quorate_storage::state::archive::periods",
    ),
    ("quorate::tls", "quorate_net::tls"),
];

/// Starts the log output. `level` is a filter that selects the lines to write, such as `info`.
///
/// # Errors
/// If `level` is not a valid filter. The error message contains the reason.
pub fn start(level: &str, format: LogFormat) -> Result<(), String> {
    let filter = EnvFilter::try_new(filter(level)).map_err(|error| error.to_string())?;
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(LogOutput::default);
    match format {
        LogFormat::Text => log
            .compact()
            .with_ansi(std::io::stderr().is_terminal())
            .init(),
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
pub fn detach() -> std::io::Result<()> {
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
        let _ = LogOutput::default().write_all(text.as_bytes());
        LogOutput::drain();
    }));
    Ok(())
}

/// Extends the filter `level` by the present paths of its targets.
///
/// Also turns the lines of openraft off, unless the filter names it. Openraft repeats its warnings
/// with each heartbeat, and this program reports the same problems itself.
fn filter(level: &str) -> String {
    let mut directives: Vec<_> = level.split(',').map(split_target).collect();
    // Two targets can lead to the same path. The longer one must win, and the last directive does.
    directives.sort_by_key(|(target, _)| target.len());
    let mut extended = vec![level.to_owned()];
    for (target, rest) in directives {
        extended.extend(present_paths(target).into_iter().map(|path| path + rest));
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

/// Returns the further targets that select the modules whose released paths begin with `target`.
fn present_paths(target: &str) -> Vec<String> {
    let mut paths: Vec<String> = Vec::new();
    for (released, present) in PATHS {
        let path = match target.strip_prefix(released) {
            Some(rest) => format!("{present}{rest}"),
            None if released.starts_with(target) => (*present).to_owned(),
            None => continue,
        };
        // A needless longer path would override other directives of the user.
        if !path.starts_with(target) && !paths.iter().any(|parent| path.starts_with(parent)) {
            paths.push(path);
        }
    }
    paths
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

    /// Defines two functions that emit the same lines, with the released and the present targets.
    macro_rules! emitters {
        ($($released:literal => $present:literal,)*) => {
            fn released() {
                $(tracing::warn!(target: $released, $present);)*
                $(tracing::debug!(target: $released, $present);)*
            }
            fn present() {
                $(tracing::warn!(target: $present, $present);)*
                $(tracing::debug!(target: $present, $present);)*
            }
        };
    }

    emitters! {
        "quorate::node" => "quorate::node",
        "quorate::client::pool" => "quorate_client::pool",
        "quorate::http::service" => "quorate_server::service",
        "quorate::raft::members" => "quorate_raft::members",
        "quorate::raft::client" => "quorate_raft::handle",
        "quorate::raft::maintenance::history" => "quorate_raft::maintenance::retention",
        "quorate::storage::log" => "quorate_storage::log",
        "quorate::storage::state::periods" => "quorate_storage::state::archive::periods",
        "quorate::tls::node" => "quorate_net::tls::node",
    }

    #[test]
    fn a_released_filter_selects_the_same_lines() {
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
            "quorate::raft::client=warn,quorate::raft=debug",
            "quorate::raft::maintenance::history",
            "quorate::storage::state::p",
            "quorate::http[{message}]=debug",
        ] {
            let expected = passed(level, released);
            assert!(!expected.is_empty(), "{level}");
            assert_eq!(passed(&filter(level), present), expected, "{level}");
        }
    }

    #[test]
    fn a_filter_can_name_the_present_paths() {
        let lines = passed(&filter("quorate=off,quorate_net=warn"), present);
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
