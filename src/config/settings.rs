//! The table of all settings. Settings are defined only here. `--help`, the example file, `config show` and the parsing
//! of files, environment variables and flags all use this table.
//!
//! A setting has one name in three spellings: `election_min` in a file, `QUORATE_ELECTION_MIN` in the environment and
//! `--election-min` on the command line. Its default is defined in the layer that uses the setting.
//!
//! The rest of this file converts values to text and back.

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;
use std::{io, vec};

use quorate_backup::Location;
use quorate_client::refuse_password;
use quorate_machine::units::{self, DURATIONS, SIZES, Units, millis};
use quorate_machine::{BATCH_LEN_MAX, LARGE_VALUE_LEN_MAX};

use super::{Config, LogFormat};

/// A setting of a node.
#[derive(Debug)]
pub struct Setting {
    /// Heading of the setting's group in help texts.
    pub group: &'static str,
    /// Name of the setting in a file.
    pub name: &'static str,
    /// Type and bounds of the value.
    pub kind: Kind,
    /// Effect of the setting, as one sentence without a full stop.
    pub doc: &'static str,
    /// If the setting has no default value, help texts show this text instead.
    pub unset: Option<&'static str>,
    get: fn(&Config, &Kind) -> Option<String>,
    set: fn(&mut Config, &Kind, &str) -> Result<(), String>,
}

/// The names of a setting as a flag and as an environment variable.
#[derive(Debug)]
pub struct Spelling {
    /// Name of the flag, without dashes.
    pub flag: String,
    /// Name of the environment variable.
    pub env: String,
}

impl Setting {
    /// Returns the value of this setting in `config` as text, or `None` if it is not set.
    pub(super) fn value(&self, config: &Config) -> Option<String> {
        (self.get)(config, &self.kind)
    }

    /// Sets this setting in `config` to the value that a user wrote. Accepts the text that [`Setting::value`] returns.
    ///
    /// # Errors
    /// If the text is not a valid value or is out of bounds. The caller puts the name of the setting and a colon before
    /// the message.
    pub(super) fn assign(&self, config: &mut Config, text: &str) -> Result<(), String> {
        (self.set)(config, &self.kind, text)
    }

    /// Returns the default value, or `None` if the setting has none; see [`Setting::unset`].
    pub fn default(&self) -> Option<String> {
        static DEFAULT: LazyLock<Config> = LazyLock::new(Config::unset);
        match self.unset {
            Some(_) => None,
            None => self.value(&DEFAULT),
        }
    }

    /// Returns true if a node cannot start without this setting.
    pub fn is_required(&self) -> bool {
        self.unset == Some(REQUIRED)
    }

    /// Returns the default and the bounds in brackets. Help texts show them after the description.
    pub fn terms(&self) -> String {
        let default = match self.default() {
            Some(value) => format!("default: {value}"),
            None => self.unset.unwrap_or("not set").to_owned(),
        };
        let bounds = match self.kind {
            Choice(words) => Some(format!("one of: {}", words.join(", "))),
            _ => self.kind.bounds(),
        };
        let terms: Vec<String> = [Some(default), bounds].into_iter().flatten().collect();
        match self.kind.unit() {
            "" => format!("[{}]", terms.join("; ")),
            unit => format!("[{}; in {unit}]", terms.join("; ")),
        }
    }
}

/// An index into [`SETTINGS`].
pub type Place = usize;

/// Returns the flag and the environment variable of the setting `SETTINGS[place]`.
pub fn spelling(place: Place) -> &'static Spelling {
    static SPELLINGS: LazyLock<Vec<Spelling>> = LazyLock::new(|| {
        let spell = |setting: &Setting| Spelling {
            flag: setting.name.replace('_', "-"),
            env: format!("{ENV_PREFIX}{}", setting.name.to_ascii_uppercase()),
        };
        SETTINGS.iter().map(spell).collect()
    });
    &SPELLINGS[place]
}

/// Prefix of the environment variable of every setting.
pub const ENV_PREFIX: &str = "QUORATE_";

/// Returns the index of the setting called `name`.
pub fn find(name: &str) -> Option<Place> {
    SETTINGS.iter().position(|setting| setting.name == name)
}

const REQUIRED: &str = "must be set";
const NODE: &str = "This node";
const CONSENSUS: &str = "Consensus";
const WRITES: &str = "Writes";
const STORAGE: &str = "Storage";
const SNAPSHOTS: &str = "Snapshots";
const BACKUPS: &str = "Backups";
const CLIENTS: &str = "Client connections";
const REQUESTS: &str = "Requests";
const PEERS: &str = "Peer connections";
const THREADS: &str = "Threads";
const STOPPING: &str = "Stopping";

/// Milliseconds in a second.
const SEC: u64 = 1000;
const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

macro_rules! settings {
    ($($group:ident: $name:ident, $kind:expr, $($field:ident).+ $(, unset $unset:expr)?; $doc:literal)+) => {
        /// Every setting, in the order of help texts and the example file.
        pub static SETTINGS: &[Setting] = &[$(Setting {
            group: $group,
            name: stringify!($name),
            kind: $kind,
            doc: $doc,
            unset: settings!(@unset $($unset)?),
            get: |config, kind| config.$($field).+.show(kind),
            set: |config, kind, text| {
                config.$($field).+ = Field::read(kind, text)?;
                Ok(())
            },
        }),+];
    };
    (@unset) => { None };
    (@unset $unset:expr) => { Some($unset) };
}

use Kind::{Address, Bytes, Choice, Count, List, Switch, Text, Time};

settings! {
    NODE: node_id, Count("", 1, u64::MAX), node_id, unset REQUIRED;
        "Id of this node; never reuse the id of another node; optional if join is set"
    NODE: join, List("HOST,HOST..."), join, unset "the node waits for `quorate init` or `quorate node add`";
        "Hosts with which a new node forms a cluster, or whose cluster it joins; the same list on every host, as [ID=]HOST[:PORT]"
    NODE: data_dir, Text("DIR"), data_dir, unset REQUIRED;
        "Directory for all durable data; created if it does not exist"
    NODE: listen, Address, listen, unset REQUIRED;
        "Address of the client listener"
    NODE: peer_listen, Address, peer_listen, unset REQUIRED;
        "Address of the peer listener"
    NODE: etcd_listen, Address, etcd_listen, unset "no such listener";
        "Address of the listener for clients of etcd, with gRPC and JSON"
    NODE: advertise_client_url, Text("URL"), advertise_client_url, unset "derived from listen";
        "Base URL of the client listener for other machines"
    NODE: advertise_etcd_url, Text("URL"), advertise_etcd_url, unset "derived from advertise_client_url and etcd_listen";
        "URL of the listener for clients of etcd in the list of members, to which some clients switch"
    NODE: advertise_peer, Text("HOST:PORT"), advertise_peer, unset "same as peer_listen";
        "Address of the peer listener for other nodes"
    NODE: zone, Text("NAME"), zone, unset "no zone";
        "Group of machines that can fail together, such as a data center; `quorate status` warns if the loss of one would stop writes"
    NODE: leader_priority, Count("", 0, 100), leader_priority;
        "The leader hands over to a voter with a higher priority once that voter has been healthy for a while"
    NODE: memory_max, Bytes(64 * MIB, 1024 * 1024 * GIB), memory_max, unset "the limit of the cgroup, if there is one";
        "Memory that this node may use; the caches that are not set shrink to fit it. A lower limit of the cgroup takes precedence"
    NODE: tls_cert, Text("FILE"), tls.cert, unset "no encryption";
        "File with the certificate of this node; `quorate certs` creates one"
    NODE: tls_key, Text("FILE"), tls.key, unset "no encryption";
        "File with the private key of this node"
    NODE: tls_ca, Text("FILE"), tls.ca, unset "no encryption";
        "File with the certificate authority of all nodes"
    NODE: tls_accept_plain, Switch, tls_accept_plain;
        "Also use connections without TLS, while the nodes of a running cluster switch to TLS one after the other"
    NODE: etcd_tls_cert, Text("FILE"), etcd_tls.cert, unset "the listener uses tls_cert";
        "File with a separate certificate for the listener for clients of etcd"
    NODE: etcd_tls_key, Text("FILE"), etcd_tls.key, unset "the listener uses tls_key";
        "File with the private key of etcd_tls_cert"
    NODE: etcd_tls_ca, Text("FILE"), etcd_tls.ca, unset "the listener uses tls_ca";
        "File with the authority of the clients of etcd, who get the scopes of the token with their common name; implies require_tokens"
    NODE: insecure_no_auth, Switch, insecure_no_auth;
        "Allow connections from other machines without encryption and tokens: any client that connects can move money"
    NODE: require_tokens, Switch, require_tokens;
        "Require a token even before the cluster has one, as every node does that other machines can reach"
    NODE: log_format, Choice(LogFormat::NAMES), log_format;
        "Format of the log lines; json writes one object per line, with all fields"

    CONSENSUS: heartbeat, Time(10, 10 * SEC), raft.heartbeat;
        "Heartbeat interval of an idle leader; at most half of election_min. Of heartbeat, election_min and election_max, one that is not set moves only as far as it must to fit the others"
    CONSENSUS: election_min, Time(50, 60 * SEC), raft.election_min;
        "Minimum time without a leader before a node starts an election"
    CONSENSUS: election_max, Time(100, 120 * SEC), raft.election_max;
        "Maximum time without a leader before a node starts an election, and the leader lease; the same on every node"
    CONSENSUS: quorum_loss_probe, Time(100, 600 * SEC), raft.quorum_loss_probe, unset "twice election_max";
        "Without a quorum, a leader stops and resumes heartbeats at this interval, so others can win; at least twice election_max"
    CONSENSUS: flush_abort, Time(SEC, 600 * SEC), raft.flush_abort;
        "Maximum time for a write to the log; a node whose disk hangs for longer stops"
    CONSENSUS: clock_tolerance, Time(10, 3600 * SEC), raft.clock_tolerance;
        "Maximum difference between clocks that agree; unless the clocks of a majority of voters agree, nothing expires"

    WRITES: queue_commands_max, Count("commands", 1, 1_000_000), raft.queue_commands_max;
        "Maximum number of writes that wait or are in flight; more are refused as overloaded"
    WRITES: queue_bytes_max, Bytes(MIB, 16 * GIB), raft.queue_bytes_max;
        "Maximum total bytes of the writes that wait or are in flight; above a sixteenth of it, large requests wait for their turn"
    WRITES: queue_wait_max, Time(1, 600 * SEC), raft.queue_wait_max;
        "Maximum age of the oldest unanswered write; beyond it, writes are refused as overloaded if over four full entries wait; large requests wait while the queue needs a quarter of it"

    STORAGE: log_segment_bytes, Bytes(8 * KIB, GIB), log.segment_bytes;
        "Initial size of a log file, rounded up to 4 KiB"
    STORAGE: log_cache_bytes, Bytes(0, 64 * GIB), log.cache_bytes;
        "Memory for log entries that followers may still need"
    STORAGE: seal_journal_bytes, Bytes(16 * KIB, 64 * GIB), state.index_flush_journal_bytes;
        "Size of the new changes after which a node writes their index and the balances to disk; a start replays up to twice this much"
    STORAGE: state_cache_bytes, Bytes(MIB, 1024 * GIB), state.cache_bytes;
        "Memory for cached keys, leases, account ids and blocks of the state"
    STORAGE: accounts_cache_bytes, Bytes(KIB, 256 * GIB), state.accounts_bytes;
        "Memory for accounts, at 64 bytes each; the other accounts are read from the disk, which makes batches slower"
    STORAGE: id_filter_bytes, Bytes(8 * MIB, 4 * GIB), state.id_filter_bytes;
        "Maximum memory for the filter that shows that a transfer id is new; with less than a byte for each id, batches with random ids become gradually slower"
    STORAGE: history_dirs, List("DIR,DIR..."), raft.history_dirs, unset "only the folder periods in the data directory";
        "Folders to which you have moved period files, which hold old transfers"
    STORAGE: cut_every, Time(SEC, 30 * 24 * 3600 * SEC), raft.truncation_every;
        "Minimum time between two removals of old changes because of their age; `quorate history set` chooses that age"
    STORAGE: wipe_every, Time(SEC, 30 * 24 * 3600 * SEC), raft.wipe_every;
        "Minimum time between two wipes, which remove erased personal values from the files of this node"

    STORAGE: disk_low_bytes, Bytes(0, 1024 * GIB), raft.space.low_bytes;
        "Free disk space below which a leader hands over to a voter with more, or else accepts only deletes; at most 15 per cent of the disk, 0B for never"
    STORAGE: disk_full_bytes, Bytes(0, 1024 * GIB), raft.space.full_bytes;
        "Free disk space below which a node accepts no data and gives up leadership; at most 5 per cent of the disk, 0B for never"
    STORAGE: scrub_every, Time(SEC, 30 * 24 * 3600 * SEC), raft.scrub.every;
        "Interval between checks of the state, the snapshot and the closed log segments for damage"
    STORAGE: scrub_rate, Bytes(0, 1024 * GIB), raft.scrub.rate;
        "Maximum bytes per second that the damage checks read; 0B disables the checks"

    SNAPSHOTS: snapshot_log_bytes, Bytes(MIB, 1024 * GIB), raft.snapshots.log_bytes;
        "Log size since the last snapshot that triggers the next one; log entries in a snapshot are no longer needed"
    SNAPSHOTS: snapshot_every, Time(SEC, 30 * 24 * 3600 * SEC), raft.snapshots.every;
        "Maximum time between two snapshots, even if less was written; no snapshot is made if nothing was written"
    SNAPSHOTS: log_keep_bytes, Bytes(0, 1024 * GIB), raft.snapshots.log_keep_bytes;
        "Newest log data kept after a snapshot, in whole log files, so that a node needs no snapshot after a short absence"
    SNAPSHOTS: snapshot_rate, Bytes(0, 1024 * GIB), raft.snapshots.rate;
        "Maximum bytes per second of a snapshot sent to one node; 0B for no limit"
    SNAPSHOTS: snapshot_stall, Time(100, 3600 * SEC), raft.snapshots.stall;
        "Maximum time without progress of a snapshot transfer; it is then cancelled, and the next transfer resumes it"

    BACKUPS: backup_target, Text("DIR|s3://BUCKET/FOLDER"), backup.target, unset "no continuous backups";
        "Existing directory or bucket for continuous backups, the same for all nodes; a bucket needs the variables AWS_*"
    BACKUPS: backup_key_file, Text("FILE"), backup.key_file, unset "backups are not encrypted";
        "File of `quorate backup new-key`, whose newest key encrypts the backups and their downloads; a new key needs no restart"
    BACKUPS: backup_log_every, Time(100, 60 * SEC), backup.log_every;
        "Interval between uploads of the log; if all nodes are lost, the writes of about this time are lost too"
    BACKUPS: backup_full_every, Time(SEC, 365 * 24 * 3600 * SEC), backup.full_every;
        "Interval between full backups; a restore applies the log of at most this time"
    BACKUPS: backup_keep, Time(SEC, 36_500 * 24 * 3600 * SEC), backup.keep;
        "Time for which every moment can be restored; older backups are removed, except the two newest full ones"
    BACKUPS: backup_backlog_bytes_max, Bytes(0, 1024 * GIB), backup.backlog_bytes_max;
        "Maximum log that is kept while the target fails; beyond it, the backups get a gap"

    CLIENTS: connections_max, Count("connections", 1, 1_000_000), clients.connections_max;
        "Maximum number of client connections; more are refused, except those of probes and other nodes"
    CLIENTS: connections_per_address_max, Count("connections", 1, 1_000_000), clients.per_address_max;
        "Maximum number of client connections from one address or IPv6 /64 network; raise it behind a proxy"
    CLIENTS: head_timeout, Time(SEC, 300 * SEC), clients.head;
        "Maximum time from the first to the last byte of a request's head; then the connection is closed without an answer"
    CLIENTS: idle_timeout, Time(SEC, 3600 * SEC), clients.idle;
        "Maximum idle time between two requests of a connection"
    CLIENTS: headers_max, Count("headers", 16, 1024), clients.headers_max;
        "Maximum number of headers in a request"
    CLIENTS: head_bytes_max, Bytes(8 * KIB, 256 * KIB), clients.head_len_max;
        "Maximum size of a request's head"

    REQUESTS: timeout_default, Time(10, 3600 * SEC), requests.timeout_default;
        "Deadline of a request that does not set one"
    REQUESTS: timeout_max, Time(10, 3600 * SEC), requests.timeout_max;
        "Maximum deadline of a request; a longer one is reduced to it"
    REQUESTS: uri_bytes_max, Bytes(4 * KIB, 64 * KIB), requests.uri_bytes_max;
        "Maximum size of path and query"
    REQUESTS: body_bytes_max, Bytes(4 * KIB, 8 * MIB), requests.body_bytes_max;
        "Maximum size of a JSON body"
    REQUESTS: batch_body_bytes_max, Bytes(4 * KIB, 64 * MIB), requests.batch_body_bytes_max;
        "Maximum size of the body of a batch"
    REQUESTS: batch_transfers_max, Count("transfers", 1, BATCH_LEN_MAX as u64), requests.batch_transfers_max;
        "Maximum number of transfers in a batch"
    REQUESTS: value_bytes_max, Bytes(1, LARGE_VALUE_LEN_MAX as u64), requests.value_bytes_max;
        "Maximum size of a value in the key-value store"
    REQUESTS: page_bytes_max, Bytes(KIB, 64 * MIB), requests.page_bytes_max;
        "Size that ends a page of a list; in a list of keys, that of the keys and values"
    REQUESTS: bodies_bytes_max, Bytes(MIB, 64 * GIB), requests.bodies_bytes_max;
        "Memory for requests in progress: bodies, what is parsed and read for them, and unsent answers; beyond it, reads wait and others are refused as overloaded"
    REQUESTS: writes_max, Count("writes", 1, 1_000_000), requests.writes_max;
        "Maximum number of writes in progress on a node; more are refused as overloaded before they are parsed"
    REQUESTS: lag_max, Time(1, 600 * SEC), requests.lag_max;
        "Maximum delay of the threads that serve clients; beyond it, writes are refused as overloaded before their body is read"
    REQUESTS: body_timeout, Time(SEC, 600 * SEC), requests.body_timeout;
        "Maximum time to receive a body, at any speed"
    REQUESTS: body_grace, Time(100, 600 * SEC), requests.body_grace;
        "Time before body_rate_min applies"
    REQUESTS: body_rate_min, Bytes(0, GIB), requests.body_rate_min;
        "Minimum bytes per second of a body; 0B for no limit"
    REQUESTS: request_log, Switch, request_log;
        "Log a line for each request: method, path, status, duration and request id"

    PEERS: peer_connections_max, Count("connections", 4, 65_536), peers.connections_max;
        "Maximum number of peer connections; more are refused"

    THREADS: workers, Count("threads", 0, 1024), workers;
        "Worker threads; 0 for one per core"

    STOPPING: stop_hand_over, Time(0, 600 * SEC), stop.hand_over;
        "Maximum time for a stopping leader to transfer leadership to another node"
    STOPPING: stop_polite, Time(0, 600 * SEC), stop.polite;
        "Time for clients to close their connections after an answer that requests it"
    STOPPING: stop_drain, Time(0, 600 * SEC), stop.drain;
        "Maximum wait for answers in progress"
    STOPPING: stop_shutdown, Time(SEC, 3600 * SEC), stop.shutdown;
        "Maximum wait for replication to stop and the state to be written to disk"
}

/// Returns the example file: every setting with its description, default and bounds, commented out.
pub fn example() -> String {
    let mut text = String::from(
        "# All settings of a node. Uncomment the settings that you change. `quorate config check FILE` checks the file.\n\
         # Environment variables (QUORATE_ELECTION_MIN) override this file, and flags (--election-min) override both.\n",
    );
    let mut group = "";
    for setting in SETTINGS {
        if setting.group != group {
            group = setting.group;
            text.push_str(&format!("\n# ---- {group} ----\n"));
        }
        let sample = setting.default().map_or_else(
            || sample(setting.name).to_owned(),
            |value| match setting.kind {
                Count(..) | Switch => value,
                _ => format!("{value:?}"),
            },
        );
        let (doc, terms) = (setting.doc, setting.terms());
        text.push_str(&format!(
            "\n# {doc}. {terms}\n#{} = {sample}\n",
            setting.name
        ));
    }
    text
}

/// Returns an example value for a setting without a default.
fn sample(name: &str) -> &'static str {
    match name {
        "node_id" => "1",
        "join" => "\"db-1.example,db-2.example,db-3.example\"",
        "data_dir" => "\"/var/lib/quorate\"",
        "listen" => "\"127.0.0.1:7001\"",
        "peer_listen" | "advertise_peer" => "\"127.0.0.1:7101\"",
        "etcd_listen" => "\"127.0.0.1:2379\"",
        "advertise_client_url" => "\"https://127.0.0.1:7001\"",
        "advertise_etcd_url" => "\"https://127.0.0.1:2379\"",
        "zone" => "\"eu-west-1a\"",
        "memory_max" => "\"2GiB\"",
        "history_dirs" => "\"/mnt/archive/quorate\"",
        "backup_target" => "\"s3://backups/quorate\"",
        "backup_key_file" => "\"/etc/quorate/backup.key\"",
        "quorum_loss_probe" => "\"4s\"",
        "tls_cert" => "\"/etc/quorate/node-1.pem\"",
        "tls_key" => "\"/etc/quorate/node-1.key\"",
        "tls_ca" => "\"/etc/quorate/ca.pem\"",
        "etcd_tls_cert" => "\"/etc/kubernetes/pki/etcd/server.crt\"",
        "etcd_tls_key" => "\"/etc/kubernetes/pki/etcd/server.key\"",
        "etcd_tls_ca" => "\"/etc/kubernetes/pki/etcd/ca.crt\"",
        _ => "\"\"",
    }
}

/// The type of a setting's value. Times, sizes and counts have a minimum and a maximum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A duration, such as `500ms`. The bounds are in milliseconds.
    Time(u64, u64),
    /// A size, such as `64MiB`.
    Bytes(u64, u64),
    /// A whole number. The first field is the name of the objects that the setting counts, such as `threads`.
    Count(&'static str, u64, u64),
    /// `true` or `false`.
    Switch,
    /// One of the listed words.
    Choice(&'static [&'static str]),
    /// An address to listen on, such as `127.0.0.1:7001`.
    Address,
    /// Text that is used exactly as it was written, such as a path. The field is the placeholder for the text in usage lines, such
    /// as `FILE`.
    Text(&'static str),
    /// A list of items, which the part that uses the setting parses. The field is the placeholder in usage lines.
    List(&'static str),
}

/// Units of a duration in output. They lack days, because nodes compare these texts with those of 0.1.7.
const UP_TO_HOURS: Units = DURATIONS.split_at(1).1;
/// The unit of a number without a unit.
const NO_UNIT: Units = &[("", 1)];

impl Kind {
    /// Returns the units, the minimum and the maximum of a number.
    fn number(&self) -> Option<(Units, u64, u64)> {
        match *self {
            Time(min, max) => Some((UP_TO_HOURS, min, max)),
            Bytes(min, max) => Some((SIZES, min, max)),
            Count(_, min, max) => Some((NO_UNIT, min, max)),
            Switch | Choice(_) | Address | Text(_) | List(_) => None,
        }
    }

    /// Returns the bounds as text, such as `from 1 to 64`. Returns `None` if there are no bounds.
    pub fn bounds(&self) -> Option<String> {
        let (units, min, max) = self.number()?;
        Some(match max {
            u64::MAX => format!("{min} or more"),
            _ => format!(
                "from {} to {}",
                units::format(min, units),
                units::format(max, units)
            ),
        })
    }

    /// Returns the placeholder of the value in a usage line.
    pub fn placeholder(&self) -> &'static str {
        match self {
            Time(..) => "TIME",
            Bytes(..) => "SIZE",
            Count(..) => "N",
            Switch => "BOOL",
            Choice(_) => "WORD",
            Address => "HOST:PORT",
            Text(what) | List(what) => what,
        }
    }

    /// Returns the name of the objects that the setting counts, such as `threads`. Returns an empty string if the value
    /// is not a count.
    pub fn unit(&self) -> &'static str {
        match self {
            Count(what, ..) => what,
            _ => "",
        }
    }
}

/// Fails if `text` contains a control character, or begins or ends with a blank. These characters are invisible, but with them, a
/// path names another file or directory.
///
/// # Errors
/// The returned text names the characters and the remedy.
pub fn check_visible(text: &str) -> Result<(), String> {
    match text.contains(char::is_control) || text.trim() != text {
        false => Ok(()),
        true => Err(format!(
            "{text:?} has an invisible character, such as the \\r at the end of each line of a Windows file. Remove the \
             character. If a directory already has this name, rename it first"
        )),
    }
}

/// Resolves `host:port` to an address. The host is an IP address or a name.
fn address(text: &str) -> Result<SocketAddr, String> {
    let mut found = look_up(text)
        .map_err(|error| format!("{text:?} is not an address to listen on: {error}"))?;
    found
        .next()
        .ok_or_else(|| format!("{text:?} has no address"))
}

/// Returns the addresses of `host:port`. The fuzzer generates host names, and a name server must not get them. Tests therefore look up
/// only `localhost`.
fn look_up(text: &str) -> io::Result<vec::IntoIter<SocketAddr>> {
    let is_known = text.starts_with("localhost:") || text.parse::<SocketAddr>().is_ok();
    if cfg!(any(test, feature = "fuzzing")) && !is_known {
        return Err(io::Error::other("tests look up only localhost"));
    }
    text.to_socket_addrs()
}

/// The type of a field of [`Config`] that contains the value of a setting.
trait Field: Sized {
    /// Returns the value as text, or `None` if it is not set.
    fn show(&self, kind: &Kind) -> Option<String>;
    /// Parses the text that a user wrote.
    fn read(kind: &Kind, text: &str) -> Result<Self, String>;
}

impl Field for u64 {
    fn show(&self, kind: &Kind) -> Option<String> {
        let (units, ..) = kind.number()?;
        Some(units::format(*self, units))
    }

    fn read(kind: &Kind, text: &str) -> Result<u64, String> {
        let (units, min, max) = kind.number().expect("the table gives a number bounds");
        let accepted = if let Time(..) = kind {
            DURATIONS
        } else {
            units
        };
        let parsed = units::parse(text, accepted).map_err(|_| match kind {
            Time(..) => {
                format!("{text:?} is not a time with its unit, such as 500ms, 5s, 2m, 1h or 7d")
            }
            Bytes(..) => {
                format!("{text:?} is not a size with its unit, such as 512B, 64KiB, 8MiB or 1GiB")
            }
            Count(what, ..) if !what.is_empty() => {
                format!("{text:?} is not a whole number of {what}")
            }
            _ => format!("{text:?} is not a whole number"),
        })?;
        match kind.bounds() {
            Some(bounds) if !(min..=max).contains(&parsed) => {
                Err(format!("{} is not {bounds}", units::format(parsed, units)))
            }
            _ => Ok(parsed),
        }
    }
}

impl Field for Option<u64> {
    fn show(&self, kind: &Kind) -> Option<String> {
        self.as_ref()?.show(kind)
    }

    fn read(kind: &Kind, text: &str) -> Result<Option<u64>, String> {
        u64::read(kind, text).map(Some)
    }
}

impl Field for usize {
    fn show(&self, kind: &Kind) -> Option<String> {
        u64::try_from(*self).unwrap_or(u64::MAX).show(kind)
    }

    fn read(kind: &Kind, text: &str) -> Result<usize, String> {
        let number = u64::read(kind, text)?;
        Ok(usize::try_from(number).expect("a bound keeps it small enough"))
    }
}

impl Field for Duration {
    fn show(&self, kind: &Kind) -> Option<String> {
        millis(*self).show(kind)
    }

    fn read(kind: &Kind, text: &str) -> Result<Duration, String> {
        u64::read(kind, text).map(Duration::from_millis)
    }
}

impl Field for bool {
    fn show(&self, _: &Kind) -> Option<String> {
        Some(self.to_string())
    }

    fn read(_: &Kind, text: &str) -> Result<bool, String> {
        text.parse()
            .map_err(|_| format!("{text:?} is neither true nor false"))
    }
}

impl Field for SocketAddr {
    fn show(&self, _: &Kind) -> Option<String> {
        Some(self.to_string())
    }

    fn read(_: &Kind, text: &str) -> Result<SocketAddr, String> {
        refuse_password(text)?;
        address(text)
    }
}

impl Field for Option<String> {
    fn show(&self, _: &Kind) -> Option<String> {
        self.clone()
    }

    fn read(kind: &Kind, text: &str) -> Result<Option<String>, String> {
        if text.is_empty() {
            return Err("is empty".to_owned());
        }
        if let Text(_) = kind {
            check_visible(text)?;
        }
        Ok(Some(text.to_owned()))
    }
}

/// A name, such as that of a zone. It may be empty, because Kubernetes passes a missing label so.
impl Field for String {
    fn show(&self, _: &Kind) -> Option<String> {
        (!self.is_empty()).then(|| self.clone())
    }

    fn read(_: &Kind, text: &str) -> Result<String, String> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if text.len() > 63 || !text.bytes().all(is_allowed) {
            return Err(
                "must have at most 63 letters, digits, hyphens, underscores and points".to_owned(),
            );
        }
        Ok(text.to_owned())
    }
}

impl Field for Option<SocketAddr> {
    fn show(&self, kind: &Kind) -> Option<String> {
        self.as_ref()?.show(kind)
    }

    fn read(kind: &Kind, text: &str) -> Result<Option<SocketAddr>, String> {
        SocketAddr::read(kind, text).map(Some)
    }
}

impl Field for Option<Location> {
    fn show(&self, _: &Kind) -> Option<String> {
        self.as_ref().map(Location::to_string)
    }

    fn read(_: &Kind, text: &str) -> Result<Option<Location>, String> {
        text.parse().map(Some)
    }
}

impl Field for Option<PathBuf> {
    fn show(&self, kind: &Kind) -> Option<String> {
        self.as_ref()?.show(kind)
    }

    fn read(kind: &Kind, text: &str) -> Result<Option<PathBuf>, String> {
        PathBuf::read(kind, text).map(Some)
    }
}

impl Field for PathBuf {
    fn show(&self, _: &Kind) -> Option<String> {
        Some(self.display().to_string()).filter(|path| !path.is_empty())
    }

    fn read(kind: &Kind, text: &str) -> Result<PathBuf, String> {
        let text = Option::<String>::read(kind, text)?;
        Ok(text.unwrap_or_default().into())
    }
}

impl Field for LogFormat {
    fn show(&self, _: &Kind) -> Option<String> {
        Some(LogFormat::NAMES[*self as usize].to_owned())
    }

    fn read(_: &Kind, text: &str) -> Result<LogFormat, String> {
        let names = LogFormat::NAMES;
        let found = names.iter().position(|name| *name == text);
        let found = found.ok_or_else(|| format!("{text:?} is not one of {}", names.join(", ")))?;
        Ok([LogFormat::Text, LogFormat::Json][found])
    }
}

#[cfg(test)]
mod tests;
