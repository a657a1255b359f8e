//! The command-line interface: commands that run a node, send requests to a cluster, or work on files without a running
//! node.
//!
//! [`output::EXIT_CODES`] explains the exit codes.

mod amount;
mod arguments;
mod audit;
mod backup;
mod bench;
mod books;
mod certs;
mod changes;
mod cluster;
mod data_dir;
mod dev;
mod etcd;
mod feed;
mod format;
mod global;
mod history;
mod import;
mod journal;
mod kv;
mod ledger;
mod list;
mod lock;
mod logging;
mod new_file;
mod output;
mod past;
mod priority;
mod program;
mod restored_erasures;
mod restored_tokens;
mod retention;
mod serve;
mod statement;
mod status;
mod trial_balance;
mod undo;
mod unit;
mod wipe;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, CommandFactory, Parser, Subcommand};
use clap_complete::Shell;
use quorate_machine::mutants;
use tokio::signal::unix::SignalKind;

use crate::config::LogFormat;
use crate::node::on_signals;
use format::Format;
use global::{Global, asking};
use output::{Failure, Result, at, print};

/// A strongly consistent, replicated ledger and key-value store.
#[derive(Debug, Parser)]
#[command(name = "quorate", version = mutants::VERSION, disable_help_subcommand = true, after_help = output::EXIT_CODES)]
struct Cli {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: Command,
}

/// Alerting rules for the metrics of this version.
const ALERTS: &str = include_str!("alerts.yml");
/// A dashboard for the same metrics.
const DASHBOARD: &str = include_str!("dashboard.json");

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a node.
    Serve(serve::Serve),
    /// Run a cluster on this machine, for development.
    Dev(dev::Dev),
    /// Show, check and explain the settings of a node.
    #[command(subcommand)]
    Config(serve::Config),
    /// Create certificates for nodes.
    Certs(certs::Certs),
    /// Form a cluster of running nodes.
    Init(cluster::Init),
    /// Create, list, rotate and revoke the tokens of clients.
    #[command(subcommand)]
    Token(cluster::Token),
    /// Show the state of the cluster.
    #[command(after_help = status::HELP)]
    Status,
    /// Show how far each node is behind the leader.
    Lag(status::Lag),
    /// Show the leader, or transfer the leadership.
    #[command(subcommand)]
    Leader(cluster::Leader),
    /// Finish an upgrade of the nodes.
    #[command(subcommand)]
    Upgrade(cluster::Upgrade),
    /// Add, replace and remove the members of the cluster.
    #[command(subcommand)]
    Node(cluster::Node),
    /// Check the data directory of a stopped node.
    Verify(data_dir::Verify),
    /// Make a new cluster from one stopped node after the majority is permanently lost.
    Recover(data_dir::Recover),
    /// Save, list, inspect and verify backups.
    #[command(subcommand)]
    Backup(backup::Backup),
    /// Make the first node of a new cluster from a backup.
    Restore(backup::Restore),
    #[command(subcommand)]
    Etcd(etcd::Etcd),
    /// Print the writes that a node has executed, from its log.
    #[command(subcommand)]
    Log(data_dir::Log),
    #[command(subcommand)]
    History(retention::History),
    #[command(subcommand)]
    Period(retention::Period),
    #[command(subcommand)]
    Wipe(wipe::Wipe),
    /// Print alerting rules for Prometheus.
    #[command(after_help = "Example:
  quorate alerts >/etc/prometheus/rules/quorate.yml")]
    Alerts,
    /// Print a dashboard for Grafana.
    #[command(after_help = "Example:
  quorate dashboard >/var/lib/grafana/dashboards/quorate.json")]
    Dashboard,
    /// Create, show and close ledgers.
    #[command(subcommand)]
    Ledger(ledger::Ledger),
    /// Create accounts and show their balances.
    #[command(subcommand)]
    Account(ledger::Account),
    /// Show the sums over all accounts of a ledger, and whether they balance.
    TrialBalance(trial_balance::TrialBalance),
    /// Post and show transfers.
    #[command(subcommand)]
    Transfer(ledger::Transfer),
    /// Post and show transactions: several postings, all or none.
    #[command(subcommand)]
    Transaction(ledger::Transaction),
    /// Import and export the plain-text books of hledger, ledger and beancount.
    #[command(subcommand)]
    Journal(journal::Journal),
    #[command(subcommand)]
    Books(books::Books),
    Undo(undo::Undo),
    Feed(feed::Feed),
    /// Read and write the key-value store.
    Kv(kv::Kv),
    Lock(lock::Lock),
    Elect(lock::Elect),
    /// Measure throughput and latency.
    Bench(bench::Bench),
    /// Print the completion script of a shell.
    #[command(after_help = "Examples:
  source <(quorate completions bash)
  quorate completions zsh >~/.zfunc/_quorate")]
    Completions {
        /// The shell.
        #[arg(value_enum)]
        shell: Shell,
    },
    /// Print the help of a command.
    Help(Help),
    /// Write the manual pages of all commands.
    #[command(after_help = "Example:\n  quorate man /usr/local/share/man/man1")]
    Man {
        /// The directory for the pages, which must exist.
        dir: PathBuf,
    },
}

/// Runs the command line and returns its exit code.
pub fn main() -> ExitCode {
    if let Some(launcher) = program::Launcher::of_this_process() {
        return launcher.run().report();
    }
    let cli = Cli::parse();
    let prepared = match &cli.command {
        Command::Serve(_) => serve::Serve::prepare(),
        // These commands handle signals themselves.
        Command::Dev(_) | Command::Lock(_) | Command::Elect(_) => Ok(()),
        _ => end_by_signals(),
    };
    if let Err(failure) = prepared {
        return failure.report();
    }
    let named = std::env::var(mutants::VARIABLE).ok();
    match mutants::choose(named.as_deref()) {
        Ok(None) => {}
        Ok(Some(warning)) => output::note(&warning),
        Err(refused) => {
            output::complain(&refused);
            return ExitCode::from(2);
        }
    }
    let crash = || std::env::var(mutants::CRASH_VARIABLE).ok();
    if let Err(refused) = mutants::choose_crash(crash) {
        output::complain(&refused);
        return ExitCode::from(2);
    }
    let level = &cli.global.log;
    let format = match &cli.command {
        Command::Serve(serve) => serve.log_format(Cli::command),
        _ => LogFormat::Text,
    };
    if let Err(error) = logging::start(level, format) {
        output::complain(&format!("--log {level:?}: {error}"));
        return ExitCode::from(2);
    }
    if matches!(cli.command, Command::Serve(_))
        && let Err(error) = logging::detach()
    {
        output::complain(&format!("cannot start the thread for the log: {error}"));
        return ExitCode::FAILURE;
    }
    let ended = output::ended(run(cli));
    let has_output = quorate_raft::LogOutput::drain();
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) if has_output => failure.report(),
        // The message would wait for ever, and the supervisor could not restart the node.
        Err(_) => ExitCode::FAILURE,
    }
}

impl Command {
    /// Only these commands may use the certificate of the local node. It permits everything, so a mistyped command on a host could
    /// otherwise move money, and the audit log would name no user.
    fn only_shows_health(&self) -> bool {
        matches!(
            self,
            Command::Status | Command::Lag(_) | Command::Leader(cluster::Leader::Show)
        )
    }

    fn has_spreadsheet(&self) -> bool {
        use ledger::{Account, Transfer};
        matches!(
            self,
            Command::Account(Account::List { .. } | Account::Statement { .. } | Account::Sum(_))
                | Command::Transfer(Transfer::List(_) | Transfer::Steps { .. })
                | Command::TrialBalance(_)
        )
    }
}

fn run(mut cli: Cli) -> Result {
    if cli.global.output == Format::Spreadsheet && !cli.command.has_spreadsheet() {
        return Err(Failure::usage(
            "-o spreadsheet is only for `account list|statement|sum|turnover`, `transfer list|steps` and `trial-balance`: use -o csv",
        ));
    }
    if cli.command.only_shows_health() && cli.global.names_no_access() {
        cli.global.act_as(&serve::local_settings(Cli::command));
    }
    let result = run_command(cli.command, &cli.global);
    cli.global.save_session();
    result
}

fn run_command(command: Command, global: &Global) -> Result {
    let node_settings = |file| serve::node_settings(file, Cli::command);
    match command {
        Command::Serve(serve) => serve.run(Cli::command),
        Command::Dev(dev) => asking(dev.run(global)),
        Command::Config(config) => config.run(global, Cli::command),
        Command::Verify(verify) => verify.run(global),
        Command::Recover(recover) => asking(recover.run(global)),
        Command::Backup(backup) => backup.run(global, node_settings),
        Command::Restore(restore) => restore.run(global, node_settings),
        Command::Etcd(etcd) => asking(etcd.run(global)),
        Command::Log(log) => log.run(global),
        Command::History(history) => asking(history.run(global)),
        Command::Period(period) => asking(period.run(global)),
        Command::Wipe(wipe) => asking(wipe.run(global)),
        Command::Dashboard => {
            print(DASHBOARD);
            Ok(())
        }
        Command::Alerts => {
            print(ALERTS);
            Ok(())
        }
        Command::Certs(certs) => certs.run(global),
        Command::Bench(bench) => bench.run(global),
        Command::Init(init) => asking(init.run(global)),
        Command::Token(token) => asking(token.run(global)),
        Command::Status => asking(status::run(global)),
        Command::Lag(lag) => asking(lag.run(global)),
        Command::Leader(leader) => asking(leader.run(global)),
        Command::Upgrade(upgrade) => asking(upgrade.run(global)),
        Command::Node(node) => asking(node.run(global)),
        Command::Ledger(ledger) => asking(ledger.run(global)),
        Command::Account(account) => asking(account.run(global)),
        Command::TrialBalance(trial) => asking(trial.run(global)),
        Command::Transfer(transfer) => asking(transfer.run(global)),
        Command::Transaction(transaction) => asking(transaction.run(global)),
        Command::Journal(journal) => asking(journal.run(global)),
        Command::Books(books) => asking(books.run(global)),
        Command::Undo(undo) => asking(undo.run(global)),
        Command::Feed(feed) => asking(feed.run(global)),
        Command::Kv(kv) => asking(kv.run(global)),
        Command::Lock(lock) => asking(lock.run(global)),
        Command::Elect(elect) => asking(elect.run(global)),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "quorate", &mut script);
            output::print_bytes(&script);
            Ok(())
        }
        Command::Help(help) => help.run(),
        Command::Man { dir } => clap_mangen::generate_to(Cli::command(), &dir).map_err(at(&dir)),
    }
}

/// Lets SIGTERM and SIGINT end a command that runs as process 1, such as the only program of a container. Linux ignores these
/// signals for process 1 unless it handles them. In any other process, they end the command anyway.
fn end_by_signals() -> Result {
    if std::process::id() != 1 {
        return Ok(());
    }
    // Shells show the same exit code for a process that the signal has killed.
    let end = |signal: SignalKind| std::process::exit(128 + signal.as_raw_value());
    Ok(on_signals(end)?)
}

/// Print the help of a command.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  quorate help\n  quorate help transfer send")]
struct Help {
    /// The command, such as `transfer send`.
    #[arg(value_name = "COMMAND")]
    path: Vec<String>,
}

impl Help {
    /// Prints the help.
    fn run(&self) -> Result {
        let mut root = Cli::command();
        root.build();
        let mut command = &mut root;
        for name in &self.path {
            let found = command.find_subcommand_mut(name);
            command = found.ok_or_else(|| {
                let path = self.path.join(" ");
                Failure::usage(format!(
                    "there is no command `quorate {path}`: `quorate help` lists the commands"
                ))
            })?;
        }
        print(&command.render_long_help().to_string());
        Ok(())
    }
}

#[cfg(test)]
mod tests;
