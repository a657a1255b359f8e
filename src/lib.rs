//! Quorate: a strongly consistent, replicated ledger and key-value store.
//!
//! A write is acknowledged only after a majority of the voters has it on disk. A client chooses a consistency level for
//! each read (`leader`, `lease` or `follower`), and the response names the level that was reached. Each process runs
//! one node. A node consists of the consensus library openraft, Quorate's own write-ahead log, a state machine that
//! stores its data in RocksDB, and an HTTP server based on axum.
//!
//! # Layers
//!
//! ```text
//! main -> cli | node -> http -> raft -> storage -> machine
//!          \-> client <-/
//!          \-> interchange <-/
//! ```
//!
//! A layer uses only the layers to its right. Each large external crate is used in only one layer: axum in `http`,
//! openraft in `raft`, and RocksDB in `storage`. [`client`] has its own line in the diagram, because several layers use
//! it: `cli` sends requests to nodes with it, `http` forwards requests to the leader with it, and a new `node` asks the
//! other hosts about their cluster with it. They all use the types in [`api`]. All layers that make or accept
//! connections use [`tls`], and those that connect to other nodes use [`laboratory`]. A test reads the source code and
//! enforces these rules. The test also checks that every module and function named on this page exists.
//!
//! | layer | responsibility |
//! |---|---|
//! | [`machine`] | the effect of a command on the state: pure, deterministic, no I/O |
//! | [`storage`] | the files on disk, and which of them can be trusted after a crash |
//! | [`raft`] | committing log entries, electing leaders, and deciding when a node may serve a read |
//! | [`http`] | the HTTP API, and the API of etcd |
//! | [`node`] | starting and stopping all parts in the right order |
//! | [`api`] | the JSON of the HTTP API: response types and schemas |
//! | [`client`] | choosing a node for each request, retrying, and telling whether a failed request may have been applied |
//! | [`tls`] | encrypted connections, and the certificates for them |
//! | [`laboratory`] | connections between the nodes of `quorate dev`, whose process can delay and cut them |
//! | [`interchange`] | reading files with transfers, accounts or journals, in CSV or JSON Lines, and writing CSV |
//! | [`cli`] | the command line |
//!
//! [`mutants`] does not belong to any layer. It contains deliberate bugs, which exist only in the builds for the fault
//! tests.
//!
//! # The life of a write
//!
//! 1. A handler in `http` checks that the request is well formed, and converts the request to a
//!    `machine::commands::Command`. If the request has an `Idempotency-Key` header, the command is executed at most once
//!    (`http::data::idempotency::Terms::once`). A node that is not the leader forwards the request to the leader, which
//!    never forwards it again (`http::service::forward`).
//! 2. `raft::client::Client::write` replaces the ids of known accounts with account numbers, encodes the command and
//!    puts it into a queue. The command is encoded only once: the log, the peers and the state machine all use the same
//!    bytes.
//! 3. `raft::write::batcher::Task::run` combines the waiting commands into one log entry and proposes the entry to
//!    openraft. The entry also contains the current time, if the clocks of a majority of the voters agree on it
//!    (`raft::health::clocks::LogClock::stamp_ns`). A command that is still in the queue at its deadline is removed
//!    from the queue and never applied. The outcome of a proposed command is unknown until its reply arrives.
//! 4. Openraft assigns the log index and calls `raft::store::log_store::LogStore::append`, which does not wait for the
//!    disk. At the same time, `raft::network::stream::Session` sends the entry to the peers.
//! 5. `storage::log::writer::LogWriter::step` writes all queued entries to the log and syncs the log once. It then
//!    records in a small file, the witness, how far the log is durable, and notifies openraft. Followers also write an
//!    entry to their own disk before they acknowledge it.
//! 6. An entry is committed when a majority has it on disk. `raft::store::state_machine::StateMachine::apply` waits
//!    until the entry is also on the disk of this node (`raft::store::flush_gate::FlushGate::wait`). It then passes the
//!    entry to `storage::state::State::apply`.
//! 7. `machine::apply` first ends everything that is due, such as expired idempotency keys, and then executes the commands of the entry. A command
//!    whose idempotency key was used before is not executed again, but gets the stored reply
//!    (`machine::idempotency::known`). All results are recorded in a journal, including the replies that are stored
//!    under idempotency keys. The journal, the changed keys and the id of the last applied entry are written to RocksDB
//!    in one batch. Small entries share a batch, and readers find their results in memory until then. RocksDB's own
//!    write-ahead log is not used. After a crash, the node therefore applies the entries
//!    since the last flush again.
//! 8. The replies return through the batcher to the handlers, which convert them to HTTP responses. If a write gets no
//!    reply, the handler receives a `raft::core::api::WriteError`, which tells whether the write may have been applied.
//!
//! # The life of a read
//!
//! 1. A handler reads the consistency level from the request. A node that is not the leader forwards reads at level
//!    `leader` or `lease` to the leader. It serves reads at level `follower` itself.
//! 2. `raft::client::Client::read` waits until the node may serve the read. For each level, one task collects all
//!    waiting reads, and checks once for all of them that this node is still the leader
//!    (`raft::read::Checker::serve_leader`, `raft::read::Checker::serve_lease`). At level `leader`, a quorum must
//!    confirm the leadership. At level `lease`, a recent confirmation is enough. If the last confirmation is too old,
//!    the read continues at level `leader`. The task then waits until the state has applied every entry that the reads
//!    must see. Reads at level `follower` need no check.
//! 3. After a restart, a node serves no reads until it has applied every entry that was committed before the restart.
//!    Only the applied log can be exported earlier, because an export states the log index at which it ends.
//! 4. The handler reads from a `storage::state::read::View`. The response names the log index of this view, the
//!    requested level and the level that was reached.
//!
//! # The life of a snapshot
//!
//! 1. On every node, `raft::maintenance::log_compactor::LogCompactor` checks the size and the age of the log since the
//!    last snapshot. When the size or the age reaches its limit, `raft::store::snapshots::Snapshots::make` calls
//!    `storage::snapshot::make`. This function creates a checkpoint of the database, which consists mostly of hard
//!    links, and then writes a manifest with the hash of every file. The log entries up to the end of the snapshot are
//!    then deleted, except for the newest ones and those that a running snapshot transfer needs.
//! 2. If a follower needs log entries that the leader has deleted, the leader sends its snapshot on a separate
//!    connection (`raft::network::snapshot::send`). It sends the manifest first, and then the files that the follower
//!    requests.
//! 3. The follower (`raft::peer::snapshot::serve`) requests only the files that it lacks, and collects them in a
//!    staging directory (`storage::snapshot::Staging`). It compares every file with its hash in the manifest. When the
//!    snapshot is complete, the follower checks the rows of the database (`storage::state::db::table_checksum::check`)
//!    and passes the snapshot to openraft.
//! 4. `raft::store::state_machine::StateMachine::install_snapshot` waits until log entries that contradict the snapshot
//!    are durably removed. `storage::state::State::install` then replaces the old state by renaming one file. If the
//!    node crashes before the file is renamed, it keeps the old state, and the next transfer continues with the files
//!    in the staging directory.
//!
//! # The life of a cut
//!
//! 1. On the leader, `raft::maintenance::history::Closer` asks `storage::state::State::next_cut` whether old entries have left the
//!    window of the journal. If so, it proposes a cut, which only records a log index.
//! 2. On every node, `storage::state::State::close_next` writes the ledger records up to this index to a period file, and a short row
//!    for each transfer to the database. It then deletes the entries from the journal, and with them the old values of keys.
//! 3. Commands read an earlier transfer only as a `machine::commands::Past`, which a short row gives, too. Their results therefore
//!    depend neither on the files nor on how far a node has come.
//!
//! # Damage
//!
//! 1. The log verifies all data that it reads (`storage::log`). A node with a damaged log does not start, and the error
//!    names the file and the offset. The node may have acknowledged the damaged entries, so it can return to the
//!    cluster only with a new node id.
//! 2. A damaged state can be replaced as long as the log is intact. Damage is found when a node starts, when it reads
//!    data, or by the regular checks of `raft::maintenance::scrub::Scrubber`. The node then marks its state directory
//!    as damaged (`storage::state::db::dirs`) and stops.
//! 3. `raft::maintenance::consistency_check::Comparer` compares the digest of this node's state with the digests of the
//!    other nodes. If the digest differs from that of the majority, the node marks its state as damaged and stops. If
//!    no digest has a majority, the leader refuses writes (`raft::client::Client::write`).
//! 4. Before a starting node takes part in consensus, `raft::recovery::repair::Opening::open` sets aside a state that
//!    is damaged or does not match the log. The node restores its state from the log, from its own newest intact
//!    snapshot, or from a peer (`raft::recovery::repair`). If the digest of the state differed from that of the
//!    majority, the node does not use its own snapshots, because they may be wrong as well.
//!
//! # The life of a member
//!
//! 1. A new node with a list of hosts (`config::join`) joins their cluster by itself. If there is none, the node with the
//!    smallest id forms one, once all hosts answer and are new (`node::join::Join::run`).
//! 2. To add a node, `raft::members::Members::change` on the leader asks the new node for its identity, and makes the
//!    new node store the id of the cluster. The leader then proposes the node as a learner, which is a member without a
//!    vote. The membership also records the data directory of the node (`raft::core::api::Member`). For every
//!    membership change, `raft::members::plan::plan` decides whether the change is allowed, and which steps are needed.
//! 3. A learner that has nearly all of the log can get a vote, or replace a voter in a single change. During the
//!    change, every decision needs a majority of the old voters and a majority of the new voters. If the leader fails
//!    during the change, the next leader finishes it (`raft::members`).
//! 4. A node checks every request of a peer against the membership (`raft::peer::fence::check_member`). The node
//!    refuses a peer that was removed, and a peer whose data directory is not the one recorded in the membership. The
//!    node also refuses a peer if `raft::health::boot_history::BootHistory` shows that the peer runs on a copy of a
//!    data directory or has lost acknowledged entries. Every refusal states the reason.
//! 5. A removed node learns of its removal when it asks its peers (`raft::members::Members::watch_removal`), and
//!    then stops.
//! 6. If all nodes have new addresses, they cannot elect a leader that would record these addresses. The operator
//!    therefore stores the addresses on the stopped nodes (`raft::recovery::recover`). After the nodes have started
//!    again, the first leader records the addresses in the membership (`raft::members::Members::record_moved`).
//! 7. If a majority of the nodes is permanently lost, one remaining node can continue as a new cluster with another id
//!    (`raft::recovery::recover::Remains::force_new_cluster`).
//!
//! # The life of a backup
//!
//! 1. The client chooses a consistency level for the backup. A node waits until its state satisfies this level, as for
//!    a read (`http::admin::backup`). It then creates a checkpoint of the database, as for a snapshot
//!    (`raft::store::snapshots::Snapshots::make_apart`), and summarizes its contents
//!    (`storage::state::State::summarize`).
//! 2. `storage::backup::Backup::write` sends the manifest, the summary, the files and finally a hash of the whole
//!    stream. The node sends only as fast as the client reads. After the transfer, the node deletes the checkpoint,
//!    even if the connection broke.
//! 3. `storage::backup::read` rejects a backup if even a single byte has changed. `storage::backup::check` derives the
//!    state from the journal in the backup again, and compares the result with the state in the backup.
//! 4. `raft::recovery::recover::restore` creates a data directory from the backup. The node with this directory is the
//!    only member of a new cluster. The identity file is written last (`storage::identity::Restoring::finish`), so no
//!    node can start with the directory of an interrupted restore.
//!
//! # Where to add things
//!
//! | to add | edit |
//! |---|---|
//! | a command | a file in `machine::commands` with its fields, its rules and its record; `machine::commands::Command` names it; its access rule in `http::access`; its line in `storage::export::line` |
//! | the endpoint of this command, and its callers | a handler in `http::data`, a method in `client`, a command in `cli` |
//! | the record of this command, if it changes data in a new way | `machine::record::Record` names it |
//! | the effect of that record | the small rows in `machine::Record::rows`. Only another effect needs code in `machine::memory` and `storage::state::live` |
//! | the end of what this command creates, at a certain time | an item of `machine::agenda`, whose `step` calls the file of the command |
//! | the reply to this command, if no existing one fits | `machine::reply`, `http::data::idempotency` |
//! | a rule that every transfer must test for some accounts | a mark of the account: `machine::store::mark_key` |
//! | a field in every account | `machine::store`, `storage::state::db::layout` (the page of balances must contain the field) |
//! | the new format that this field needs | `storage::state::db::meta` |
//! | a refusal of a command | `machine::reply`, a row in `http::core::code` |
//! | the record of that refusal, if the state remembers it | `machine::commands::refusal` |
//! | a refusal of a membership change | `raft::core::api`, `raft::members::plan`, `http::core::error` |
//! | the error code for that refusal | a row in `http::core::code` |
//! | a metric | `raft::metrics` for a value that the node knows anyway; `raft::core::stats` for a counter, and the code that increments it |
//! | a filter for a list | the file of the list in `http::data` |
//! | an endpoint | a route in a file of `http::data` or `http::admin`. Its rules state the permission, the maximum body size, whether retries are safe, and whether the audit log has the requests |
//! | a response type | `api` if node and client use the same fields, otherwise one type in `http` and one in `client` |
//! | a timeout that depends on the leader lease | `raft::core::times` |
//! | a setting | `config::settings`, and the options of the layer that uses it |
//!
//! # Invariants
//!
//! - An acknowledged write is on the disks of a majority. A node applies only entries that are on its own disk.
//! - The same log entries produce the same state and the same digest on every node. A node whose digest differs from
//!   that of the majority stops.
//! - In every ledger, the sum of all debits equals the sum of all credits after every log entry. A node that finds a
//!   difference stops.
//! - A transfer id is posted at most once. If the state remembers its refusal, it is never posted.
//! - The work of a log entry is limited by its size, and by a budget for the stored keys that it visits (`machine::commands::work`).
//! - A command with an idempotency key is executed once, and repeated requests with this key get the same answer for at
//!   least a day. The day is measured in log time, which is the time in the log entries. Log time advances only as far
//!   as a majority of the clocks confirms.
//! - A refusal, a fault of the node and an unknown outcome are always reported as different errors. See
//!   `machine::reply::Rejection`, `machine::store::Fault` and `raft::core::api::WriteError`.
//! - A node id belongs to one data directory and is never used again in the same cluster. A cluster that was created
//!   from a remaining node or from a backup has another id and a higher epoch than the old cluster. The nodes of the
//!   two clusters refuse each other.
//! - Log entries are deleted only when the state and its snapshot durably contain their effects.
//! - A node refuses writes before its disk is full, so no write to the log fails for lack of space
//!   (`raft::health::disk_space`).
//! - A node that cannot trust its disk or its log stops, and its error message explains how the operator can recover
//!   the node. A state that cannot be trusted is never read again.

pub mod cli;
pub mod config;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod node;
mod released;

pub use quorate_client as client;
pub use released::{api, tls};
#[doc(hidden)]
pub use released::{http, interchange, laboratory, machine, mutants, raft, storage};
