//! The health reports that a leader and each member exchange.
//!
//! They travel with [`Call::CanLead`](crate::wire::Call::CanLead). A request without a body gets only a
//! [`Readiness`]. Reports are JSON, so that any version can add a field. They must stay far smaller than a
//! packet, because they must also pass a network that loses large packets. Only those of a
//! [trial](crate::members::trial) are large, in order to find such a network.

use std::collections::BTreeSet;
use std::num::NonZeroU64;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::core::{Cause, Profile, Progress, WrongClock};
use crate::wire::{Readiness, WireError, rare};

/// The body of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Question {
    /// The sender tests its link to the member, and its own client URL.
    Trial { trial_padding: String },
    /// A voter asks whether the member has a leader. Only the name of the field matters.
    Vacancy { seeks_leader: bool },
    /// The leader asks for the report of the member. Any object matches this variant, so it is the last one.
    Health(LeaderReport),
}

/// Report of the leader to one member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaderReport {
    /// The problems of the leader.
    pub causes: Vec<Cause>,
    /// The clocks of the leader and of the member, if they are wrong.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub wrong_clocks: Vec<WrongClock>,
    /// Set if the member has [`Cause::ReplicationStalls`], which only the leader can see.
    pub lacks_entries: bool,
    /// Set if the member must write to its disk before it answers.
    pub wants_disk_test: bool,
    /// The term for which an operator has chosen the member as the leader.
    pub chosen_for: Option<u64>,
    /// The longest recent wait for the disk or the state of the leader.
    pub delay_ms: u64,
    /// Set if the member must make a trial before it answers: the leader's sets of voters, which the member may not know yet.
    pub trial_among: Option<Vec<BTreeSet<u64>>>,
    /// Set if the leader makes way: the number of leaders in a row that have done so.
    pub failed_leaders: Option<u32>,
    /// Set while the leader is silent, because it has given up its term.
    pub resignation: Option<Resignation>,
    /// The last entry in the snapshot of the leader. A member that receives it will need the entries after it.
    pub snapshot_index: Option<u64>,
    /// Each member that catches up, with the log index after which it needs the entries. This is no map, because numbers as keys
    /// cannot be read within a [`Question`].
    pub log_needs: Vec<(u64, u64)>,
}

/// The silence of a leader that lets the others elect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resignation {
    pub term: u64,
    /// After this time, the leader resumes if it has no successor.
    pub remaining_ms: u64,
}

/// Returns a text that needs more than one packet.
pub fn padding() -> String {
    "-".repeat(2000)
}

/// The result of a [trial](crate::members::trial). The voter on trial supports itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Support {
    /// The voters that could elect it.
    pub voters: BTreeSet<u64>,
    /// The voters that could forward requests to it.
    pub forwarders: BTreeSet<u64>,
    /// Set if it has a majority only with voters whose round trip is longer than the election times allow.
    pub is_distant: bool,
}

/// Report of a member to its leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberReport {
    /// The problems that the member sees by itself.
    pub causes: Vec<Cause>,
    /// Set if its disk or its state has lately come near to a stall.
    pub is_slow: bool,
    /// Set if it has lately failed as the leader.
    pub is_resting: bool,
    pub profile: Profile,
    /// The longest recent wait for its disk or its state.
    pub delay_ms: u64,
    /// The same for its disk alone.
    pub disk_delay_ms: u64,
    /// How long the oldest committed entry has waited to be applied.
    pub apply_lag_ms: u64,
    /// The term of the member.
    pub term: u64,
    /// For a voter that seeks a leader: set if the lease of one keeps this member from voting.
    pub has_leader: bool,
    /// The result of the trial that the leader has asked for.
    pub support: Option<Support>,
    /// For a voter on trial: set if this member cannot reach its client URL.
    pub cannot_forward: bool,
    /// For a voter on trial: how long the probe of its client URL has delayed this response.
    pub probe_ms: u64,
    /// Set for a voter on trial.
    pub trial_padding: Option<String>,
    /// The snapshot that it receives.
    pub snapshot: Option<SnapshotProgress>,
    /// Its files lack the values that were erased up to this log index.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clean_index: Option<NonZeroU64>,
}

/// A snapshot on its way to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotProgress {
    /// The log index of its last entry.
    pub index: u64,
    /// The number of its bytes that the member has.
    pub done: u64,
    pub total: u64,
}

impl SnapshotProgress {
    /// Returns this as the progress of a transfer from or to `peer`.
    pub fn with(self, peer: u64) -> Progress {
        let SnapshotProgress { done, total, .. } = self;
        Progress { peer, done, total }
    }
}

/// Response to the question whether a member can lead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidacy {
    pub readiness: Readiness,
    /// `None` if the request had no body.
    pub report: Option<MemberReport>,
}

impl Question {
    pub const VACANCY: Question = Question::Vacancy { seeks_leader: true };

    pub fn trial() -> Question {
        let trial_padding = padding();
        Question::Trial { trial_padding }
    }

    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("plain data into memory")
    }

    /// Decodes the body of a request, which can be empty.
    pub fn decode(body: &[u8]) -> Result<Option<Question>, WireError> {
        decode_unless_empty(body)
    }
}

impl Candidacy {
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = rare::encode(&self.readiness);
        if let Some(report) = &self.report {
            serde_json::to_writer(&mut bytes, report).expect("plain data into memory");
        }
        bytes
    }

    pub fn decode(bytes: &Bytes) -> Result<Candidacy, WireError> {
        let taken = postcard::take_from_bytes(bytes);
        let (readiness, rest) = taken.map_err(|error| WireError::malformed(error.to_string()))?;
        let report = decode_unless_empty(rest)?;
        Ok(Candidacy { readiness, report })
    }
}

fn decode_unless_empty<'a, T: Deserialize<'a>>(json: &'a [u8]) -> Result<Option<T>, WireError> {
    if json.is_empty() {
        return Ok(None);
    }
    serde_json::from_slice(json).map_err(|error| WireError::malformed(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_can_lack_a_report() {
        let bare = Bytes::from(rare::encode(&Readiness::Gated));
        let decoded = Candidacy::decode(&bare).unwrap();
        assert_eq!(
            (decoded.readiness, &decoded.report),
            (Readiness::Gated, &None)
        );
        assert_eq!(decoded.encode(), bare);
    }

    #[test]
    fn each_question_is_told_from_the_others() {
        let health = Question::Health(LeaderReport {
            causes: vec![Cause::DiskLow],
            log_needs: vec![(3, 50)],
            ..LeaderReport::default()
        });
        for question in [Question::trial(), Question::VACANCY, health] {
            let body = question.encode();
            assert_eq!(Question::decode(&body).unwrap(), Some(question));
        }
    }

    #[test]
    fn a_report_of_a_later_version_is_read() {
        let later = b"\0{\"causes\":[\"disk_low\",\"overheats\"],\"fans\":2}";
        let report = Candidacy::decode(&Bytes::from_static(later))
            .unwrap()
            .report;
        assert_eq!(report.unwrap().causes, [Cause::DiskLow, Cause::Unknown]);
        assert!(Candidacy::decode(&Bytes::from_static(b"\0{")).is_err());
    }
}
