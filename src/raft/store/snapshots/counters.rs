//! Counters of the snapshots of a node and of their transfers.

use std::time::Duration;

use quorate_storage::metrics::{
    CounterFamily, FloatCounter, FloatGauge, IntCounter, Metrics, counter, gauge,
};

/// Counters of the snapshots that this node has made or installed.
#[derive(Debug)]
pub struct SnapshotCounters {
    made: IntCounter,
    pub failed: IntCounter,
    pub installed: IntCounter,
    seconds: FloatCounter,
    last_seconds: FloatGauge,
}

impl Default for SnapshotCounters {
    fn default() -> SnapshotCounters {
        SnapshotCounters {
            made: counter("quorate_snapshots_made_total", "Snapshots made."),
            failed: counter(
                "quorate_snapshots_failed_total",
                "Failed attempts to make a snapshot. The log grows until an attempt succeeds.",
            ),
            installed: counter(
                "quorate_snapshots_installed_total",
                "Snapshots from other nodes that replaced the state of this node.",
            ),
            seconds: counter(
                "quorate_snapshot_seconds_total",
                "Time spent on making snapshots, in the background.",
            ),
            last_seconds: gauge(
                "quorate_snapshot_last_seconds",
                "Time spent on making the last snapshot.",
            ),
        }
    }
}

impl SnapshotCounters {
    /// Counts a snapshot that was made in the time `took`.
    pub fn made(&self, took: Duration) {
        self.seconds.inc_by(took.as_secs_f64());
        self.last_seconds.set(took.as_secs_f64());
        self.made.inc();
    }

    /// Adds the counters to `page`.
    pub fn show(&self, page: &mut Metrics) {
        page.add([&self.made]);
        page.add([&self.failed]);
        page.add([&self.installed]);
        page.add([&self.seconds]);
        page.add([&self.last_seconds]);
    }
}

/// Bytes of snapshot files that this node has sent and received.
#[derive(Debug)]
pub struct TransferBytes {
    pub sent: IntCounter,
    pub received: IntCounter,
}

impl Default for TransferBytes {
    fn default() -> TransferBytes {
        let mut family = CounterFamily::new(
            "quorate_snapshot_transfer_bytes_total",
            "Bytes of snapshots sent and received.",
            ["direction"],
        );
        TransferBytes {
            sent: family.create(["out"]),
            received: family.create(["in"]),
        }
    }
}
