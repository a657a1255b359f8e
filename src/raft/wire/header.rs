//! The kinds of requests, their HTTP paths, and the header that they begin with.

use quorate_storage::Vote;
use quorate_storage::identity::Boot;

use crate::wire::{Cursor, FRAME_LEN_MAX, PROTOCOL, RESPONSE_LEN_MAX, Segments, WireError};

/// Size of a [`Header`] in bytes.
pub const HEADER_LEN: usize = 112;

/// First part of every request except a handshake. It names the sender, the receiver and the vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// Kind of the request. For a unary call, it must match the path of the HTTP request.
    pub call: Call,
    /// Id of the sender's cluster.
    pub cluster: [u8; 16],
    /// Node id of the sender.
    pub from: u64,
    /// Id of the sender's data directory.
    pub from_uuid: [u8; 16],
    /// Identifies the current start of the sender's process on that directory.
    pub boot: Boot,
    /// Node id of the intended receiver.
    pub to: u64,
    /// Id of the intended receiver's data directory, or zeros if the sender does not know it.
    pub to_uuid: [u8; 16],
    /// Vote that the request is about. For an append or a transfer, it is the vote that made the sender the leader. For a vote
    /// request, it is the vote that the candidate asks for.
    pub vote: Vote,
    /// Sequence number of the request on its connection. The response repeats this number.
    /// Its highest bit is [`ASKS_FOR_PROMISE`](crate::wire::ASKS_FOR_PROMISE).
    pub seq: u64,
}

impl Header {
    /// Appends the encoded header to `out`.
    pub fn encode(&self, out: &mut Segments) {
        out.put_u32(PROTOCOL);
        let code = CODES.iter().find(|(call, _)| *call == self.call);
        out.put_u8(code.expect("a handshake has no header").1);
        out.put_u8(u8::from(self.vote.committed));
        out.put(&[0; 2]);
        out.put(&self.cluster);
        out.put_u64(self.from);
        out.put(&self.from_uuid);
        out.put_u64(self.boot.number);
        out.put_u64(self.boot.nonce);
        out.put_u64(self.to);
        out.put(&self.to_uuid);
        out.put_u64(self.vote.term);
        out.put_u64(self.vote.node);
        out.put_u64(self.seq);
    }

    /// Decodes a header from the next bytes of `cursor`.
    pub fn decode(cursor: &mut Cursor) -> Result<Header, WireError> {
        let version = cursor.u32()?;
        if version != PROTOCOL {
            return Err(WireError::Version(version));
        }
        let code = cursor.u8()?;
        let call = CODES.iter().find(|(_, known)| *known == code);
        let call = call.ok_or_else(|| WireError::malformed(format!("unknown call {code}")))?;
        let committed = cursor.flag()?;
        cursor.zeros(2)?;
        Ok(Header {
            call: call.0,
            cluster: cursor.array()?,
            from: cursor.u64()?,
            from_uuid: cursor.array()?,
            boot: Boot {
                number: cursor.u64()?,
                nonce: cursor.u64()?,
            },
            to: cursor.u64()?,
            to_uuid: cursor.array()?,
            vote: Vote {
                term: cursor.u64()?,
                node: cursor.u64()?,
                committed,
            },
            seq: cursor.u64()?,
        })
    }
}

/// Numbers that stand for the kinds of requests in a header. These numbers never change, and a new kind of request gets a new
/// number. A handshake is sent before there is a cluster to name in a header, so it has no number.
const CODES: [(Call, u8); 11] = [
    (Call::Append, 1),
    (Call::Vote, 2),
    (Call::PreVote, 3),
    (Call::Transfer, 4),
    (Call::Snapshot, 5),
    (Call::Fetch, 6),
    (Call::Marks, 7),
    (Call::CanLead, 8),
    (Call::ReadIndex, 9),
    (Call::MembershipFormat, 10),
    (Call::ClusterVersion, 11),
];

/// Kind of a request between nodes. Each kind has its own HTTP path. Every request except [`Call::Snapshot`] gets exactly one
/// response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    /// Asks a node for its identity. This also works before a cluster is formed.
    Hello,
    /// Tells a node to join a cluster.
    Adopt,
    /// Sends a heartbeat, or an append outside an append stream.
    Append,
    /// Asks a node for its vote.
    Vote,
    /// Asks a node whether it would grant a vote.
    PreVote,
    /// Tells a node that the leader transfers leadership.
    Transfer,
    /// Asks a node whether it can take over leadership now. The leader also exchanges health reports in this way.
    CanLead,
    /// Asks the leader for the read index. The leader answers only after a majority has confirmed that it still leads.
    ReadIndex,
    /// Asks a node for the newest format of memberships that it can read. Only a leader of 0.1.7 asks, before it adds a replica.
    MembershipFormat,
    /// Asks a node for the highest cluster version that it knows: see [`quorate_machine::entry::CLUSTER_VERSION`].
    ClusterVersion,
    /// Asks a node for the digests of its state at certain log indexes.
    Marks,
    /// Asks a node for the manifest or a piece of a snapshot. Only a node that has no state to start from sends this.
    Fetch,
    /// Sends a snapshot that the receiver installs. The transfer has a connection of its own, so that no other request waits
    /// behind it.
    Snapshot,
}

impl Call {
    /// All kinds of requests that get exactly one response.
    pub const ALL: [Call; 12] = [
        Call::Hello,
        Call::Adopt,
        Call::Append,
        Call::Vote,
        Call::PreVote,
        Call::Transfer,
        Call::CanLead,
        Call::ReadIndex,
        Call::MembershipFormat,
        Call::ClusterVersion,
        Call::Marks,
        Call::Fetch,
    ];

    /// Returns the HTTP path of this kind of request.
    pub fn path(self) -> &'static str {
        match self {
            Call::Hello => "/raft/hello",
            Call::Adopt => "/raft/adopt",
            Call::Append => "/raft/append",
            Call::Vote => "/raft/vote",
            Call::PreVote => "/raft/pre-vote",
            Call::Transfer => "/raft/transfer",
            Call::CanLead => "/raft/can-lead",
            Call::ReadIndex => "/raft/read-index",
            Call::MembershipFormat => "/raft/membership-format",
            Call::ClusterVersion => "/raft/level",
            Call::Marks => "/raft/marks",
            Call::Fetch => "/raft/fetch",
            Call::Snapshot => SNAPSHOT_PATH,
        }
    }

    /// Returns the maximum size of a response to this kind of request, in bytes.
    pub(crate) fn response_len_max(self) -> usize {
        match self {
            Call::Fetch => FRAME_LEN_MAX,
            _ => RESPONSE_LEN_MAX,
        }
    }
}

/// HTTP path of requests that open an append stream.
pub const STREAM_PATH: &str = "/raft/stream";

/// Protocol name in the HTTP upgrade to an append stream.
pub const STREAM_PROTOCOL: &str = "quorate-stream";

/// HTTP path of requests that send a snapshot.
pub const SNAPSHOT_PATH: &str = "/raft/snapshot";

/// Protocol name in the HTTP upgrade to a snapshot transfer.
pub const SNAPSHOT_PROTOCOL: &str = "quorate-snapshot";
