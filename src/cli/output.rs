//! Output and exit code of a command, suggestions for the next step after an error, and a progress bar.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, ErrorKind, IsTerminal as _, Write};
use std::os::fd::AsFd as _;
use std::path::Path;
use std::process::ExitCode;
use std::sync::{LazyLock, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use quorate_client::api::problem::RepeatedRefusal;
use quorate_client::{Client, Contact, Error, Problem, url};
use quorate_net::tls::connector::CertificateFault;
use quorate_storage::directory::make_private;
use serde::Deserialize as _;
use tracing::Level;

use super::priority::with_priority;

/// The exit code of a command, for scripts. [`EXIT_CODES`] explains all exit codes to users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// A failure that has no exit code of its own. The request was certainly not applied.
    Failed = 1,
    /// Wrong usage, or a request that the API does not accept.
    Usage = 2,
    /// The named object does not exist.
    NotFound = 3,
    /// The id belongs to an object with other fields, or the condition of a write does not hold.
    Conflict = 4,
    /// The rules of the ledger or of the cluster do not allow the request. An example is a transfer with insufficient
    /// funds.
    Refused = 5,
    /// No node could execute the request in time. The request was certainly not applied.
    Unavailable = 6,
    /// The outcome is unknown: the request may have been applied.
    Unknown = 7,
    /// The client is not permitted to make the request.
    Forbidden = 8,
    /// The cluster is degraded.
    Degraded = 9,
    /// Only a part of the command was done, or its result could not be printed completely.
    Incomplete = 10,
    /// The lock was not acquired.
    NotAcquired = 75,
    /// The lock was lost while the program ran.
    Lost = 76,
}

/// The description of the exit codes in the help.
pub const EXIT_CODES: &str = "Exit codes:
  0  done; healthy
  1  failed, certainly not applied; verify found damage
  2  wrong usage, or a request that the API does not accept
  3  not found
  4  the id exists with other fields, or the condition does not hold
  5  refused by the rules, such as insufficient funds
  6  no node could do it in time; certainly NOT applied
  7  outcome UNKNOWN: it may have been applied; the same command with the same id or
     --idempotency-key executes it once
  8  not allowed: the token, the certificate or the password for a proxy is missing or not accepted
  9  the cluster is degraded (status), or has no leader (leader show)
  10 only a part was done, or the result could not be printed completely

Exit codes of `quorate serve`:
  0   stopped by a signal, or removed from the cluster
  1   the node cannot start
  2   a setting is missing or wrong
  134 the node ended itself, for example because its disk failed or its state is damaged;
      start it again
  137 killed, or ended by a second signal";

/// The result of a command, or of a part of it.
pub type Result<T = (), E = Failure> = std::result::Result<T, E>;

/// The reason why a command failed, with its exit code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    exit: Exit,
    message: String,
}

impl Failure {
    /// Creates a failure with this exit code.
    pub fn new(exit: Exit, message: impl Into<String>) -> Failure {
        Failure {
            exit,
            message: message.into(),
        }
    }

    /// Creates a failure with exit code 1, which means that the request was certainly not applied.
    pub fn refused(message: impl Into<String>) -> Failure {
        Failure::new(Exit::Failed, message)
    }

    /// Creates a failure caused by wrong usage.
    pub fn usage(message: impl Into<String>) -> Failure {
        Failure::new(Exit::Usage, message)
    }

    /// Replaces the exit code with the one for a partly completed command, unless the outcome is unknown. The original
    /// exit code could wrongly claim that nothing was applied.
    pub fn after_a_part(mut self) -> Failure {
        if self.exit != Exit::Unknown {
            self.exit = Exit::Incomplete;
        }
        self
    }

    /// Creates a failure from an error of `client`. If there is a known remedy, the message contains it.
    pub fn of(error: Error, client: &Client) -> Failure {
        let remedy = of_contact(client, &error);
        let is_silent =
            matches!(error, Error::Unavailable(_)) && client.contact() == Contact::Nothing;
        let failure = match client.endpoints() {
            // The error contains only the address of the last attempt. This message names all endpoints instead.
            endpoints @ [_, _, ..] if is_silent => {
                let all: Vec<String> = endpoints.iter().map(|address| url(address)).collect();
                let all = all.join(", ");
                Failure::from(error).saying(format!("no node answers at any of {all}"))
            }
            _ => Failure::from(error),
        };
        failure.with_remedy(remedy)
    }

    /// Adds the remedy to the message as a separate line, if there is one.
    pub fn with_remedy(mut self, remedy: Option<&str>) -> Failure {
        if let Some(remedy) = remedy {
            let _ = write!(self.message, "\n{remedy}");
        }
        self
    }

    /// Replaces the message and keeps the exit code.
    pub fn saying(self, message: String) -> Failure {
        Failure::new(self.exit, message)
    }

    /// Prints the message to standard error and returns the exit code.
    pub fn report(&self) -> ExitCode {
        complain(&self.message);
        ExitCode::from(self.exit as u8)
    }

    /// Returns the exit code.
    pub fn exit(&self) -> Exit {
        self.exit
    }

    /// Adds `what` and a colon before the message.
    pub fn within(self, what: &str) -> Failure {
        Failure::new(self.exit, format!("{what}: {}", self.message))
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let message = error.to_string();
        let remedy = error.code().and_then(of_code);
        match error {
            Error::Rejection(rejection) => {
                // If the transfer was already refused by an earlier request, the message of the node contains a remedy.
                let is_repeated = RepeatedRefusal::deserialize(&rejection.problem.extra).is_ok();
                let remedy = of_final(&rejection.problem).or(remedy);
                let remedy = if is_repeated { None } else { remedy };
                Failure::new(exit(&rejection.problem), message).with_remedy(remedy)
            }
            Error::Unavailable(_) => Failure::new(Exit::Unavailable, message).with_remedy(remedy),
            Error::Unknown(unknown) => {
                let mut message = message;
                if let Some(key) = &unknown.idempotency_key {
                    let _ = write!(
                        message,
                        "\nto learn the result, repeat the command (`kv` needs --idempotency-key {key}): it is executed once"
                    );
                }
                if let Some(check) = &unknown.check {
                    let _ = write!(message, "\nthe result can be read at {check}");
                }
                Failure::new(Exit::Unknown, message)
            }
            Error::Protocol(_) => Failure::new(Exit::Failed, message),
            Error::Invalid(_) => Failure::new(Exit::Usage, message),
        }
    }
}

impl From<anyhow::Error> for Failure {
    fn from(why: anyhow::Error) -> Failure {
        Failure::refused(format!("{why:#}"))
    }
}

/// Returns a function that creates the failure for an error of the file or directory `path`.
pub fn at(path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| Failure::refused(format!("{}: {error}", path.display()))
}

fn exit(problem: &Problem) -> Exit {
    match problem.status {
        404 => Exit::NotFound,
        409 | 412 => Exit::Conflict,
        422 => Exit::Refused,
        401 | 403 | 407 => Exit::Forbidden,
        400 | 405 | 406 | 413..=415 | 431 => Exit::Usage,
        _ => Exit::Failed,
    }
}

/// Prints an error message to standard error.
pub fn complain(message: &str) {
    note(&with_priority(Level::ERROR, format!("quorate: {message}")));
}

/// Prints a line to standard error. The line is a note, not an error message.
pub fn note(line: &str) {
    // If standard error fails, there is no other place for a message.
    let _ = writeln!(io::stderr().lock(), "{}", visible_lines(line));
}

/// Prints the warning of a node, unless an earlier request of this command has got the same one.
pub fn warn_once(warning: &str) {
    static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut printed = PRINTED.lock().unwrap_or_else(PoisonError::into_inner);
    if printed.insert(warning.to_owned()) {
        note(&format!("warning: {warning}"));
    }
}

/// Prints a line to standard error if standard error is a terminal.
pub fn hint(line: &str) {
    if io::stderr().is_terminal() {
        note(line);
    }
}

/// Prints a line to standard error if standard output is a terminal.
pub fn remark(message: &str) {
    if io::stdout().is_terminal() {
        note(message);
    }
}

/// Prints text to standard output. A closed pipe is not a failure. Any other error is reported when the command ends;
/// see [`ended`]. A file or a pipe gets the exact text, and a terminal gets it as [`print_for_people`] writes it.
pub fn print(text: &str) {
    static IS_TERMINAL: LazyLock<bool> = LazyLock::new(|| io::stdout().is_terminal());
    if *IS_TERMINAL {
        print_for_people(text);
    } else {
        print_bytes(text.as_bytes());
    }
}

/// Prints text that no program parses. Its control characters are escaped even in a pipe, which may end at a terminal.
pub fn print_for_people(text: &str) {
    print_bytes(visible_lines(text).as_bytes());
}

/// Escapes the characters with which a user's text could control the terminal, add a line, or reverse
/// the text after it.
pub fn visible(text: &str) -> impl Iterator<Item = char> {
    text.chars().flat_map(|c| {
        let is_unsafe =
            c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        let escaped = is_unsafe.then(|| c.escape_default()).into_iter().flatten();
        escaped.chain((!is_unsafe).then_some(c))
    })
}

/// Does the same as [`visible`], but keeps the line ends.
fn visible_lines(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let content = line.lines().next().unwrap_or_default();
        shown.extend(visible(content));
        shown += &line[content.len()..];
    }
    shown
}

/// Lets only its owner read standard output, if that is a file. A command that prints a token or all data of a cluster calls this
/// before it asks for them, so that a failure loses no token.
pub fn make_output_private() -> Result {
    let stdout = io::stdout().as_fd().try_clone_to_owned();
    let made = stdout.and_then(|stdout| make_private(&File::from(stdout)));
    made.map_err(|error| {
        Failure::refused(format!(
            "other users can read the file for the output, and that cannot be changed ({error}): run `chmod 600` on it, or choose another file"
        ))
    })
}

/// Prints bytes to standard output.
pub fn print_bytes(bytes: &[u8]) {
    put(&mut io::stdout().lock(), bytes, &LOST);
}

/// The first error that occurred while writing to standard output. The text is empty if the program that reads the
/// output closed the pipe.
static LOST: OnceLock<String> = OnceLock::new();

/// Returns true if standard output failed or was closed. A command with a long output can then stop early.
pub fn is_lost() -> bool {
    LOST.get().is_some()
}

fn put(out: &mut impl Write, bytes: &[u8], lost: &OnceLock<String>) {
    // After an error, the output is incomplete. More output would hide the gap.
    if lost.get().is_some() {
        return;
    }
    if let Err(error) = out.write_all(bytes).and_then(|()| out.flush()) {
        let why = match error.kind() {
            ErrorKind::BrokenPipe => String::new(),
            _ => error.to_string(),
        };
        lost.get_or_init(|| why);
    }
}

/// Returns the final result of a command. If a part of the output could not be printed, the result is a failure.
pub fn ended(result: Result) -> Result {
    told(result, LOST.get().map_or("", String::as_str))
}

fn told(result: Result, lost: &str) -> Result {
    if lost.is_empty() {
        return result;
    }
    match result {
        Ok(()) => {
            let what = format!("done, but the result could not be printed: {lost}");
            Err(Failure::new(Exit::Incomplete, what))
        }
        Err(failure) => {
            let what = format!("{}\nthe output is incomplete: {lost}", failure.message);
            Err(Failure::new(failure.exit, what))
        }
    }
}

/// Returns the remedy for the refusals that the cluster remembers only for some kinds of transfers.
fn of_final(problem: &Problem) -> Option<&'static str> {
    match &*problem.code {
        "account_frozen" if problem.is_final => {
            Some("this transfer id stays refused: after the freeze, use a new id")
        }
        "exceeds_remaining" if problem.is_final => {
            Some("this transfer id stays refused: to try again, use a new id")
        }
        _ => None,
    }
}

/// Returns the remedy for an error with this code, or `None` if the message of the node is enough.
fn of_code(code: &str) -> Option<&'static str> {
    Some(match code {
        "exceeds_credits" | "exceeds_debits" | "amount_overflow" => {
            "this transfer id stays refused: to try again later, use a new id"
        }
        "debit_account_not_found" | "credit_account_not_found" => {
            "this transfer id stays refused: create the account with `quorate account create`, then use a new id"
        }
        "account_frozen" => {
            "the id stays free: after the freeze, repeat the command with the same id"
        }
        "date_closed" => "`quorate ledger show` names the first open day",
        "ledger_not_found" => "`quorate ledger list` shows the ledgers",
        "account_not_found" => "`quorate account list` shows the accounts",
        "key_not_found" => "`quorate kv list` shows the keys",
        "precondition_failed" => "`quorate kv get KEY -o json` shows the present mod_index",
        "unauthenticated" => {
            "the token of a command comes from --token-file, QUORATE_TOKEN_FILE or QUORATE_TOKEN"
        }
        "certificate_refused" => {
            "--cert or QUORATE_CERT must name a valid certificate of the cluster: `quorate certs --user NAME` creates one"
        }
        "http_401" | "http_403" | "http_407" => {
            "a proxy may want a login, which this command does not have: --endpoint or QUORATE_ENDPOINTS can name the nodes themselves"
        }
        "http_413" => {
            "send less at once, for example with `transfer batch --batch 1000`, or raise the limit of the proxy"
        }
        "idempotency_key_reused" => "use a new --idempotency-key for a new write",
        "no_leader" | "not_ready" | "read_timeout" | "write_timeout" => {
            "`quorate status` shows the nodes that are missing"
        }
        "overloaded" => "try again later, or send less at once",
        "already_initialized" | "member_not_found" | "not_a_voter" => {
            "`quorate node list` shows the members"
        }
        _ => return None,
    })
}

/// Returns a remedy if no node has answered `client`, for example because the user specified the wrong port.
pub fn of_contact(client: &Client, error: &Error) -> Option<&'static str> {
    match (client.contact(), error) {
        (Contact::Nothing, Error::Unavailable(_)) => Some(match client.certificate_fault() {
            Some(CertificateFault::Expired) => {
                "`quorate certs` creates a new certificate. A running node loads it by itself"
            }
            Some(_) => {
                "--ca or QUORATE_CA must name the certificate authority of the cluster (ca.pem), and the URL a host in the certificate"
            }
            None => {
                "Is a node running there? `quorate dev` starts one. --endpoint or QUORATE_ENDPOINTS names other nodes"
            }
        }),
        (Contact::Stranger, Error::Unavailable(_) | Error::Unknown(_)) => Some(
            "Is it the peer port? --endpoint or QUORATE_ENDPOINTS must name the client port, such as http://127.0.0.1:7001",
        ),
        _ => None,
    }
}

/// Width of the bar in characters.
const WIDTH: u64 = 30;
/// Minimum time between two updates of the bar.
const PACE: Duration = Duration::from_millis(100);

/// The thing that a progress bar counts.
#[derive(Clone, Copy, Debug)]
enum Counted {
    Steps,
    Bytes,
}

impl Counted {
    fn text(self, count: f64) -> String {
        match self {
            Counted::Steps => format!("{count:.0}"),
            Counted::Bytes => format!("{:.1} MB", count / 1e6),
        }
    }
}

/// A progress bar.
#[derive(Debug)]
pub struct Progress {
    label: &'static str,
    counted: Counted,
    total: u64,
    begun: Instant,
    drawn: Option<Instant>,
    shown: bool,
}

impl Progress {
    /// Creates a bar for `total` steps.
    pub fn new(label: &'static str, total: u64) -> Progress {
        Progress {
            label,
            counted: Counted::Steps,
            total,
            begun: Instant::now(),
            drawn: None,
            shown: io::stderr().is_terminal(),
        }
    }

    /// Creates a bar for `total` bytes.
    pub fn of_bytes(label: &'static str, total: u64) -> Progress {
        let mut bar = Progress::new(label, total);
        bar.counted = Counted::Bytes;
        bar
    }

    /// Returns true if the bar is visible.
    pub fn is_shown(&self) -> bool {
        self.shown
    }

    /// Updates the bar to show that `done` steps are finished.
    pub fn at(&mut self, done: u64) {
        let fresh = self.drawn.is_none_or(|drawn| drawn.elapsed() >= PACE);
        if self.shown && fresh {
            self.drawn = Some(Instant::now());
            draw(&format!(
                "\r{}",
                line(
                    self.label,
                    self.counted,
                    done,
                    self.total,
                    self.begun.elapsed()
                )
            ));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.drawn.is_some() {
            // Moves the cursor to the start of the line and erases the line.
            draw("\r\x1b[K");
        }
    }
}

fn draw(text: &str) {
    let mut out = io::stderr().lock();
    // An error means that the terminal was closed, and then the bar is not needed.
    let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
}

fn line(label: &str, counted: Counted, done: u64, total: u64, elapsed: Duration) -> String {
    let part = |of: u64| (done.min(total) * of).checked_div(total).unwrap_or(of);
    let bar: String = (0..WIDTH)
        .map(|cell| if cell < part(WIDTH) { '#' } else { '.' })
        .collect();
    let rate = done as f64 / elapsed.as_secs_f64().max(0.001);
    let [done, total, rate] = [done as f64, total as f64, rate].map(|count| counted.text(count));
    format!(
        "{label} [{bar}] {:3} %  {done} of {total}, {rate}/s ",
        part(100)
    )
}

#[cfg(test)]
mod tests;
