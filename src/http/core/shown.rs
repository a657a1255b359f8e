//! The state that a response shows. Only a [read](super::reading) can name one.

use std::time::{Duration, Instant};

use axum::http::{HeaderName, HeaderValue};
use quorate_machine::mutants::{self, Mutant};
use quorate_raft::{Permit, ReadLevel};

use crate::core::headers::{EFFECTIVE, Piece, REQUESTED, STALENESS, join_pieces};

const METADATA_INDEX: HeaderName = HeaderName::from_static("quorate-metadata-index");

/// The log index, the level and the staleness of a read.
#[derive(Clone, Debug)]
pub struct Shown {
    pub(super) index: u64,
    /// For a report of the past: the later state whose metadata it has.
    pub(super) metadata_index: Option<u64>,
    pub(super) requested: ReadLevel,
    pub(super) permit: Permit,
    /// The time when the read began to wait for the permit, and the time when it got it.
    pub(super) waited: (Instant, Instant),
}

impl Shown {
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Returns the value of the header `Quorate-Index`.
    pub(super) fn named_index(&self) -> u64 {
        self.index + u64::from(mutants::on(Mutant::AppliedTooHigh))
    }

    /// Returns the other headers that every response to a read has, even if nothing was found.
    pub(super) fn headers(&self) -> impl Iterator<Item = (HeaderName, HeaderValue)> {
        let staleness = match self.permit.staleness(self.index) {
            Some(Duration::ZERO) => HeaderValue::from_static("0ms"),
            Some(age) => {
                let millis = age.as_nanos().div_ceil(1_000_000);
                let millis = u64::try_from(millis).unwrap_or(u64::MAX);
                join_pieces(&[Piece::Number(millis), Piece::Text("ms")])
            }
            None => HeaderValue::from_static("unknown"),
        };
        let level = |level: ReadLevel| HeaderValue::from_static(level.name());
        let headers = [
            (STALENESS, staleness),
            (REQUESTED, level(self.requested)),
            (EFFECTIVE, level(self.permit.effective)),
        ];
        headers.into_iter().chain(
            self.metadata_index
                .map(|index| (METADATA_INDEX, index.into())),
        )
    }

    /// Returns the duration of each stage of a read that has just ended.
    pub(super) fn stages(&self) -> [(&'static str, Duration); 3] {
        let (asked, permitted) = self.waited;
        let confirmed = self.permit.confirmed_at.unwrap_or(asked);
        [
            ("readindex", confirmed.saturating_duration_since(asked)),
            ("wait", permitted.saturating_duration_since(confirmed)),
            ("read", permitted.elapsed()),
        ]
    }
}
