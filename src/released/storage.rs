//! The released paths below `quorate::storage`.

pub use quorate_storage::{Applied, Kind, LogEntry, LogId, OpenError, Pace, Vote};

pub mod audit {
    pub use quorate_storage::audit::{Audit, AuditReport, verify};
}

pub mod backup {
    pub use quorate_storage::backup::{
        Backup, BackupManifest, Content, LedgerSummary, Summary, check, head, read, unpack,
    };
}

pub mod directory {
    pub use quorate_storage::directory::{
        FreeSpace, found, free_space, holder, keep_private, make, make_in_ours, remove, sync,
    };
}

pub mod export {
    pub use quorate_storage::export::{ExportPages, Exported, Line, export, page};
}

pub mod histogram {
    pub use quorate_storage::histogram::{BOUNDS_US, Counted, Histogram};
}

pub mod identity {
    pub use quorate_storage::identity::{
        Boot, DataDir, FORMAT, Identity, Moved, OpenError, Recovered, Restoring, Starts,
    };
}

pub mod log {
    pub use quorate_storage::log::{
        Done, Entries, Log, LogOptions, LogState, LogWriter, Report, verify,
    };

    pub mod disk {
        pub use quorate_storage::log::disk::{Disk, File, RealDisk};
    }

    pub mod model {
        pub use quorate_storage::log::model::{Hang, ModelDisk, SECTOR, Uncertain};
    }
}

pub mod snapshot {
    pub use quorate_storage::snapshot::{
        FileEntry, Missing, SnapshotManifest, SnapshotReport, Staging, check_inside, empty,
        is_over_log, is_removed, make, manifest, note_log, read, remove, state_dir, verify,
        verify_all,
    };
}

pub mod state {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `quorate_storage::state::ReplyRow`")]
    pub use quorate_storage::state::ReplyRow as StoredAnswer;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `quorate_storage::state::Retention`")]
    pub use quorate_storage::state::Retention as History;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `quorate_storage::state::StateChange`")]
    pub use quorate_storage::state::StateChange as Happened;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `quorate_storage::state::StateChanges`")]
    pub use quorate_storage::state::StateChanges as Happenings;
    pub use quorate_storage::state::{
        AccountRow, Applied, At, KeyChange, KeyLog, KvPage, KvRow, LeaseRow, LedgerRow,
        LedgerSummary, Order, Pace, Part, Period, PeriodFiles, Query, Recalled, State,
        StateOptions, Stats, StepRow, Summary, TransferRow, TrialBalance, Unusable, VerifyReport,
        View, When,
    };
}

pub mod watch {
    pub use quorate_storage::watch::{Receiver, Sender, channel};
}
