//! The commands `quorate serve`, which runs a node, and `quorate config`, which shows, checks and explains its settings.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches, Subcommand};
use quorate_machine::text::Text;
use quorate_net::laboratory::Laboratory;
use quorate_storage::clock_offset::ClockOffset;
use quorate_storage::directory::keep_private;
use rustix::process::{Signal, getppid, set_parent_process_death_signal};
use serde::Serialize;
use serde_json::json;

use super::Global;
use super::arguments::PIPE;
use super::format::{table, tell};
use super::output::{Failure, Result, at, print};
use crate::config::memory::Part;
use crate::config::settings::{Kind, Place, SETTINGS, example, find, spelling};
use crate::config::sources::{Derivation, FILE_ENV, Given, Origin};
use crate::config::{BESIDE_BYTES, LogFormat, cgroup};
use crate::node;

/// The settings of the packaged service.
const SERVICE_FILE: &str = "/etc/quorate/quorate.toml";

/// Builds the whole command line. The variables of its options are no misspelled settings.
type CommandLine = fn() -> Command;

/// Run a node.
#[derive(Debug, Args)]
#[command(
    after_help = "Each setting can also come from the file or the environment, for example as QUORATE_NODE_ID.
`quorate config show` takes the same flags and shows the value and the source of each setting.

Example:
  quorate serve --node-id 1 --data-dir ./n1 --listen 127.0.0.1:7001 --peer-listen 127.0.0.1:7101

A new node answers only probes until `quorate init` forms a cluster or `quorate node add` adds the node to one. With --join,
nodes do both by themselves. All hosts can have the same settings:
  quorate serve --join db-1,db-2,db-3 --data-dir ./data --listen 10.0.0.1:7001 --peer-listen 10.0.0.1:7101"
)]
pub struct Serve {
    #[command(flatten)]
    flags: Flags,
    /// Process id of the parent process; the node is killed when that process ends.
    #[arg(long, hide = true, value_name = "PID")]
    parent: Option<u32>,
    /// Address of the laboratory of `quorate dev`, through which the node connects to other nodes.
    #[arg(long, hide = true, value_name = "ADDRESS")]
    laboratory: Option<SocketAddr>,
    /// File with the time by which tests have moved the clock of the laboratory forward.
    #[arg(long, hide = true, value_name = "FILE", requires = "laboratory")]
    laboratory_clock: Option<PathBuf>,
}

impl Serve {
    /// Sets up the memory allocator and the signal handlers. Call this function first, because a signal that arrives
    /// earlier kills the process instead of stopping the node cleanly.
    pub fn prepare() -> Result {
        node::tune_allocator();
        Ok(node::listen_for_signals()?)
    }

    /// Returns the log format. Log output starts before the settings are checked, so this function reads the format
    /// separately.
    pub fn log_format(&self, cli: CommandLine) -> LogFormat {
        self.flags.given(cli).log_format()
    }

    /// Runs the node until a signal or a fault ends it.
    pub fn run(&self, cli: CommandLine) -> Result {
        if let Some(parent) = self.parent {
            follow(parent)?;
        }
        if let Some(path) = &self.laboratory_clock {
            ClockOffset::follow(path.clone()).map_err(at(path))?;
        }
        let given = self.flags.given(cli);
        let derivations = given.derivations();
        let mut config = given.finish().map_err(Failure::usage)?;
        for derivation in derivations {
            tracing::info!("{derivation}");
        }
        keep_private(&config.data_dir);
        let node = config.node_id;
        let laboratory = |address| Laboratory { address, node };
        config.raft.laboratory = self.laboratory.map(laboratory);
        Ok(node::serve(config)?)
    }
}

/// Makes the system kill this process when its parent process ends. SIGTERM would not end a paused process.
fn follow(parent: u32) -> Result {
    let failed = |error| Failure::refused(format!("--parent {parent}: {error}"));
    set_parent_process_death_signal(Some(Signal::KILL)).map_err(failed)?;
    // If the parent ended before the previous call, the system sends no signal.
    match getppid() {
        Some(now) if now.as_raw_nonzero().get().cast_unsigned() == parent => Ok(()),
        _ => Err(Failure::refused(format!(
            "--parent {parent}: this process has ended"
        ))),
    }
}

/// Show, check and explain the settings of a node.
#[derive(Debug, Subcommand)]
pub enum Config {
    /// Print the value and the source of every setting.
    #[command(after_help = "Takes the same flags and environment as `quorate serve`.

Example:
  quorate config show --config node.toml --election-max 3s")]
    Show(#[command(flatten)] Flags),
    /// Check a file of settings, and name every error in it.
    #[command(
        after_help = "Settings that differ between nodes, such as node_id, may be absent.

Example:
  quorate config check node.toml"
    )]
    Check {
        /// The file, or - for standard input.
        file: PathBuf,
    },
    /// Explain a setting: its purpose, default, limits and names.
    Explain {
        /// The name of the setting, such as election_max.
        name: String,
    },
    /// Print an example file with every setting, commented out.
    Example,
}

impl Config {
    /// Runs the command.
    pub fn run(&self, global: &Global, cli: CommandLine) -> Result {
        match self {
            Config::Show(flags) => {
                let given = flags.given(cli);
                tell(global.output, &rows(&given), &json!(report(&given)));
                given.check().map(drop).map_err(Failure::usage)
            }
            Config::Check { file } => {
                let mut given = Given::default();
                match file.as_os_str() == PIPE {
                    true => {
                        let text = std::io::read_to_string(std::io::stdin());
                        let text = text.map_err(|error| Failure::refused(error.to_string()))?;
                        given.text("standard input", &text);
                    }
                    false => given.file(file),
                }
                let missing = given.missing();
                let config = given.check().map_err(Failure::refused)?;
                print(&format!("{}: no errors\n", file.display()));
                if !missing.is_empty() {
                    let names: Vec<_> = missing.iter().map(|place| SETTINGS[*place].name).collect();
                    let names = names.join(", ");
                    print(&format!(
                        "not in the file, so each node needs them as flags or in its environment: {names}\n"
                    ));
                } else if let Err(why) = config.check_addresses() {
                    print(&format!(
                        "needed as a flag or in the environment: {why:#}\n"
                    ));
                }
                Ok(())
            }
            Config::Explain { name } => explain(name),
            Config::Example => {
                print(&example());
                Ok(())
            }
        }
    }
}

/// Returns why the setting at `place` does not have its usual value, although it is not set.
fn reason(derivations: &[Derivation], place: Place) -> Option<String> {
    let found = derivations.iter().find(|derived| derived.place == place);
    found.map(|derived| derived.reason.clone())
}

fn rows(given: &Given) -> String {
    let derivations = given.derivations();
    let cells = given.rows().into_iter().map(|(place, value, origin)| {
        let setting = &SETTINGS[place];
        let value = match (value, setting.unset) {
            (Some(value), _) => format!("{value} {}", setting.kind.unit()),
            (None, unset) => format!("({})", unset.unwrap_or("not set")),
        };
        let value = value.trim_end().to_owned();
        let from = match reason(&derivations, place) {
            Some(reason) => format!("derived, because {reason}"),
            None => origin.to_string(),
        };
        vec![setting.name.to_owned(), value, from]
    });
    let table = table(&["SETTING", "VALUE", "FROM"], &cells.collect::<Vec<_>>());
    table + &memory(&given.derived())
}

/// Returns the memory budget with its parts, and how it compares with the limit.
fn memory(config: &crate::config::Config) -> String {
    let costs = Part::ALL.map(|part| format!("{} for {}", part.cost(config) >> 20, part.setting()));
    let budget = format!(
        "memory: about {} MiB at most: {} and {} for the rest\n",
        config.memory_budget_bytes().div_ceil(1 << 20),
        costs.join(", "),
        BESIDE_BYTES >> 20
    );
    match config.memory_limit() {
        Some(limit) if limit.is_too_small() => format!("{budget}warning: this node {limit}\n"),
        _ => budget,
    }
}

/// The output of `quorate config show` for programs.
#[derive(Serialize)]
struct ConfigReport {
    settings: Vec<SettingRow>,
    memory_budget_bytes: Text<u64>,
}

#[derive(Serialize)]
struct SettingRow {
    name: &'static str,
    value: Option<String>,
    unit: &'static str,
    from: String,
    /// Why the value follows from another setting.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    default: Option<String>,
    bounds: Option<String>,
}

fn report(given: &Given) -> ConfigReport {
    let derivations = given.derivations();
    let row = |(place, value, origin): (Place, Option<String>, &Origin)| {
        let setting = &SETTINGS[place];
        SettingRow {
            name: setting.name,
            value,
            unit: setting.kind.unit(),
            from: origin.to_string(),
            reason: reason(&derivations, place),
            default: setting.default(),
            bounds: setting.kind.bounds(),
        }
    };
    ConfigReport {
        settings: given.rows().into_iter().map(row).collect(),
        memory_budget_bytes: Text(given.memory_budget_bytes()),
    }
}

fn explain(name: &str) -> Result {
    let plain = name.trim_start_matches("--").replace('-', "_");
    let plain = plain.strip_prefix("QUORATE_").unwrap_or(&plain);
    let Some(place) = find(&plain.to_ascii_lowercase()) else {
        let why =
            format!("there is no setting {name:?}: `quorate config example` lists all settings");
        return Err(Failure::usage(why));
    };
    let (setting, spelling) = (&SETTINGS[place], spelling(place));
    let (doc, terms) = (setting.doc, setting.terms());
    let (flag, env) = (&spelling.flag, &spelling.env);
    let name = setting.name;
    print(&format!(
        "{name}: {doc}. {terms}\n  file  {name}\n  env   {env}\n  flag  --{flag}\n"
    ));
    Ok(())
}

/// The settings that were given as flags on the command line.
#[derive(Clone, Debug, Default)]
pub struct Flags {
    file: Option<PathBuf>,
    values: Vec<(Place, String)>,
}

impl Flags {
    /// Reads the settings from the file, the environment and the flags. Later sources in this order override earlier
    /// ones.
    fn given(&self, cli: CommandLine) -> Given {
        let mut given = Given::default();
        if let Some(path) = &self.file {
            given.file(path);
        }
        // A variable that is not UTF-8 cannot be a setting.
        let vars = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        given.env(vars, &other_variables(cli));
        for (place, text) in &self.values {
            given.flag(*place, text);
        }
        given.cgroup(cgroup::memory_limit());
        given
    }
}

/// Returns the settings that `quorate serve` would take from `file` and the environment.
pub fn node_settings(
    file: Option<PathBuf>,
    cli: CommandLine,
) -> Result<crate::config::Config, String> {
    let values = Vec::new();
    Flags { file, values }.given(cli).finish()
}

/// Returns the settings of the node on this machine, from the environment and from the file of the service. Wrong ones are left out,
/// because they may be the reason why somebody asks for the status.
pub fn local_settings(cli: CommandLine) -> crate::config::Config {
    let named = std::env::var_os(FILE_ENV).filter(|path| !path.is_empty());
    let file = Some(named.map_or_else(|| SERVICE_FILE.into(), PathBuf::from));
    let values = Vec::new();
    Flags { file, values }.given(cli).derived()
}

/// Returns the names of all environment variables that set command-line options and are not settings of a node.
fn other_variables(cli: CommandLine) -> Vec<String> {
    fn collect(command: &Command, names: &mut Vec<String>) {
        let vars = command.get_arguments().filter_map(Arg::get_env);
        let is_setting =
            |name: &String| (0..SETTINGS.len()).any(|place| spelling(place).env == *name);
        names.extend(
            vars.map(|name| name.to_string_lossy().into_owned())
                .filter(|name| !is_setting(name)),
        );
        for inner in command.get_subcommands() {
            collect(inner, names);
        }
    }
    let mut names = Vec::new();
    collect(&cli(), &mut names);
    names
}

impl Args for Flags {
    fn augment_args(command: Command) -> Command {
        let file = Arg::new("config")
            .long("config")
            .value_name("FILE")
            .env(FILE_ENV)
            .value_parser(clap::value_parser!(PathBuf))
            .help("File of settings (TOML); the environment and flags take precedence");
        (0..SETTINGS.len()).fold(command.arg(file), |command, place| {
            let (setting, spelling) = (&SETTINGS[place], spelling(place));
            let arg = Arg::new(setting.name)
                .long(&*spelling.flag)
                .value_name(setting.kind.placeholder())
                .help(format!("{} {}", setting.doc, setting.terms()))
                .help_heading(setting.group)
                .overrides_with(setting.name);
            command.arg(match setting.kind {
                Kind::Switch => arg
                    .num_args(0..=1)
                    .require_equals(true)
                    .default_missing_value("true"),
                _ => arg,
            })
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Flags::augment_args(command)
    }
}

impl FromArgMatches for Flags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Flags, Error> {
        let value = |place: Place| {
            let text = matches.get_one::<String>(SETTINGS[place].name)?;
            Some((place, text.clone()))
        };
        Ok(Flags {
            file: matches.get_one("config").cloned(),
            values: (0..SETTINGS.len()).filter_map(value).collect(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Flags::from_arg_matches(matches)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use crate::cli::Cli;

    use super::*;

    #[test]
    fn the_help_of_a_node_names_every_setting_with_its_default_and_bounds() {
        let mut cli = Cli::command();
        let serve = cli.find_subcommand_mut("serve").unwrap();
        let help: String = serve.render_help().to_string();
        let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        let help = words(&help);
        for (place, setting) in SETTINGS.iter().enumerate() {
            let flag = &spelling(place).flag;
            let said = words(&format!("{} {}", setting.doc, setting.terms()));
            assert!(help.contains(&format!("--{flag}")), "{flag}");
            assert!(help.contains(&said), "{flag}: {said}");
        }
    }

    #[test]
    fn a_switch_needs_no_value_and_anything_else_does() {
        let try_parse = |args: &[&str]| {
            let args = ["quorate", "config", "show"].iter().chain(args);
            Cli::try_parse_from(args).map(drop)
        };
        assert!(try_parse(&["--insecure-no-auth", "--node-id", "1"]).is_ok());
        assert!(try_parse(&["--insecure-no-auth=false"]).is_ok());
        assert!(try_parse(&["--heartbeat"]).is_err());
        assert!(try_parse(&["--heartbet", "1s"]).is_err());
    }

    #[test]
    fn what_is_shown_has_values_with_units_and_their_origins() {
        let mut given = Given::default();
        given.flag(find("election_max").unwrap(), "3s");
        let shown = rows(&given);
        let line = |name: &str| {
            let line = shown.lines().find(|line| line.starts_with(name)).unwrap();
            line.split_whitespace().collect::<Vec<_>>().join(" ")
        };
        assert_eq!(line("election_max"), "election_max 3s --election-max");
        assert_eq!(
            line("quorum_loss_probe"),
            "quorum_loss_probe 6s derived, because it is twice election_max"
        );
        assert_eq!(line("heartbeat"), "heartbeat 100ms default");
        assert_eq!(line("node_id"), "node_id (must be set) default");
        assert_eq!(line("queue_bytes_max"), "queue_bytes_max 64MiB default");
        assert_eq!(shown.lines().count(), SETTINGS.len() + 2);
        let last = "memory: about 4544 MiB at most: 512 for state_cache_bytes, 704 for accounts_cache_bytes, 1536 for \
                    seal_journal_bytes, 64 for log_cache_bytes, 768 for id_filter_bytes, 512 for bodies_bytes_max, 64 for \
                    queue_bytes_max and 384 for the rest";
        assert_eq!(shown.lines().last(), Some(last));
        let json = json!(report(&given));
        assert_eq!(json["memory_budget_bytes"], (4544_u64 << 20).to_string());
        assert_eq!(json["settings"].as_array().unwrap().len(), SETTINGS.len());
    }
}
