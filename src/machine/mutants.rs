//! Mutants are deliberate bugs, which show whether the fault tests can find errors. The fault tests must detect every
//! mutant.
//!
//! Mutants exist only in builds with the feature `mutants`. At most one of them is active, and it is chosen when the
//! program starts. In other builds, [`on`] is the constant `false`, and the compiler removes all mutant code. A program
//! that was built with mutants does not start unless a mutant or `none` is chosen, and it reports the choice at each
//! start.
//!
//! Every layer may call this module, because it reads no clock, disk or environment. The command line reads the choice
//! from the environment and passes it to this module.

/// The environment variable that names the active mutant.
pub const VARIABLE: &str = "QUORATE_MUTANT";

/// The environment variable that names a crash point: a place in the code where the process can end itself, as if it
/// had crashed. With `log:synced=17`, the process ends when it passes the point `log:synced` for the 17th time. With
/// `log:synced=17,sleep=800ms`, the thread sleeps for 800 ms instead.
pub const CRASH_VARIABLE: &str = "QUORATE_CRASH";

/// The value of [`VARIABLE`] that activates no mutant.
pub const NONE: &str = "none";

/// The version of this program, as it is shown to users.
pub const VERSION: &str = if cfg!(feature = "mutants") {
    concat!(
        env!("CARGO_PKG_VERSION"),
        ", BROKEN ON PURPOSE: built with mutants"
    )
} else {
    env!("CARGO_PKG_VERSION")
};

/// Defines the mutants. Each mutant has a name in the source code, a name in the environment variable, and a
/// description of the bug.
macro_rules! mutants {
    ($($name:ident $word:literal $says:literal)*) => {
        /// A deliberate bug.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Mutant {
            $(#[doc = $says] $name,)*
        }

        impl Mutant {
            /// All mutants.
            pub const ALL: &[Mutant] = &[$(Mutant::$name,)*];

            /// Returns the name of this mutant in the environment variable.
            pub fn name(self) -> &'static str {
                match self { $(Mutant::$name => $word,)* }
            }

            /// Returns a description of the bug in one sentence.
            pub fn says(self) -> &'static str {
                match self { $(Mutant::$name => $says,)* }
            }
        }
    };
}

mutants! {
    AckBeforeSync "ack-before-sync" "A write is acknowledged before it is on the disk."
    VoteNotSaved "vote-not-saved" "A vote is given without being written down."
    VoteNotSynced "vote-not-synced" "A vote is given before it is on the disk."
    VoteGrantedTwice "vote-granted-twice" "Every candidate gets this node's vote, whomever it promised it to."
    NoVoteGate "no-vote-gate" "A restarted node votes at once, though it has forgotten whose lease it promised to keep."
    LeaderRestored "leader-restored" "Has no effect: openraft never lets a restarted leader lead on without an election."
    LeaseUnchecked "lease-unchecked" "A leader answers lease reads however old its lease is."
    LeaseWithoutMargin "lease-without-margin" "A leader answers lease reads for the whole of its lease, as if all clocks ran alike."
    LeaseFromReceiveTime "lease-from-receive-time" "A leader counts its lease from when an answer came, not from when it asked."
    LeaseKeptInTransfer "lease-kept-in-transfer" "A leader answers lease reads while it hands its leadership over."
    ReadIndexUnconfirmed "read-index-unconfirmed" "A leader answers reads without asking whether it still leads."
    ReadUnapplied "read-unapplied" "A read is answered before what it must see is applied."
    ReadAnywhere "read-anywhere" "Any node answers reads as if it led."
    AppliedTooHigh "applied-too-high" "A read says a higher index than the one it was true at."
    BankReadTorn "bank-read-torn" "A list of accounts is read at two moments."
    TimeoutNotApplied "timeout-not-applied" "A write whose outcome is unknown is said not to be applied."
    AnswersSwapped "answers-swapped" "The answers of one log entry go to each other's clients."
    ClocksInTurn "clocks-in-turn" "Clocks agree that showed the same time one after the other."
    KeysForgotten "keys-forgotten" "Idempotency keys are forgotten after a second."
    TransferPostedAgain "transfer-posted-again" "A transfer that is sent again is posted again."
    FlushedForgotten "sealed-forgotten" "A transfer is not found by its id once the state was sealed."
    LimitsIgnored "limits-ignored" "An account pays out more than its limits allow."
    LegLost "leg-lost" "A transfer debits one account and credits none."
    CasUnconditional "cas-unconditional" "A conditional write does not look at its condition."
    StateNotAtomic "state-not-atomic" "The state says that it holds an entry before it does."
    KeysNotInSnapshot "keys-not-in-snapshot" "A snapshot that is installed brings no idempotency keys."
    SnapshotMislabelled "snapshot-mislabelled" "A snapshot says that it ends where the state is when it is finished, not where it was made of it."
    RefusalLeavesLeg "refusal-leaves-leg" "A transfer that is refused debits its account all the same."
    ChainNotAtomic "chain-not-atomic" "What a chain of transfers posted before one of them was refused stays posted."
    SnapshotOfferedTwice "snapshot-offered-twice" "A node says that it has a snapshot while it still installs it, if the snapshot is offered again."
    PurgeBeyondSnapshot "purge-beyond-snapshot" "The log is purged of everything that is committed, whatever the snapshot holds."
    OldIdAfterWipe "old-id-after-wipe" "A node that lost its disk is taken for what it was."
    StaleTerm "stale-term" "Messages of a leader of before are taken for messages of the one that leads."
    SyncErrorIgnored "sync-error-ignored" "A sync of the log that fails is taken for one that did not."
    MarksIgnored "marks-ignored" "A node takes writes until nothing is left of its disk."
    HalfChangeLeft "half-change-left" "A change of the members that its leader left half done is finished by nobody."
    LogDamageSkipped "log-damage-skipped" "The log is taken to end where it cannot be read."
    DamageBelieved "damage-believed" "Rows of the state are read without a look at their checksums."
    HeldMoneySpent "held-money-spent" "An account spends money that is held for somebody."
    PartCapturedTwice "part-captured-twice" "A captured part of a hold can be captured again."
    LateCapture "late-capture" "A hold is open for two seconds after its end."
    VoidKeepsMoney "void-keeps-money" "A void ends a hold and does not release its money."
    ExcessUnlimited "excess-unlimited" "The part of a capture that its hold does not cover ignores the limits."
    HoldRefusalForgotten "hold-refusal-forgotten" "A frozen hold, or a capture above its hold, can be accepted when it is sent again."
    RefundBeyondPayment "refund-beyond-payment" "More is refunded than was paid."
    OldPairFound "old-pair-found" "A search finds an account by metadata that was changed since."
    ClosedAccountPays "closed-account-pays" "A closed account is debited."
    PastOffByOne "past-off-by-one" "A past balance includes the entry after its moment."
    ItemLostAtRestart "item-lost-at-restart" "A node that restarts does not know what is due."
    RowSurvivesChain "row-survives-chain" "Small rows stay as a chain left them that failed."
    StandstillTwice "standstill-twice" "The time in which the cluster stood still counts twice."
    VersionWithOldMember "level-with-old-member" "New commands are allowed although a member does not know them."
    ChangedEvicted "changed-evicted" "An account leaves the cache before its new balance is written."
    FloorBeforeIndexFlush "floor-before-seal" "The journal is closed although the next start needs it."
    RefusalNotKept "refusal-not-kept" "A refused transfer counts as posted once the journal is closed."
    AnswerNotKept "answer-not-kept" "The answer for an idempotency key leaves with the journal, before the key expires."
    FileUnchecked "file-unchecked" "Any file with the name of a period is taken for the right one."
    TruncationWithOldMember "cut-with-old-member" "The journal is cut although a member does not know truncations."
    RevisionShared "revision-shared" "The writes of one log entry get the same revision."
    LeaseEndsEarly "lease-ends-early" "A lease ends after half of its time to live."
    OldCreditLimit "old-credit-limit" "An account still uses its first credit limit after the limit was lowered."
    SweepTakesHeld "sweep-takes-held" "A transfer of all that is available also takes held money."
    SplitLosesUnit "split-loses-unit" "The last of several parts of a payment gets one minor unit too little."
    RefundsRoundAlone "refunds-round-alone" "Each partial refund rounds its parts as if it were the first one."
    ForceLimited "force-limited" "A forced posting is refused because of a limit."
    FrozenHoldCaptured "frozen-hold-captured" "A capture ignores the freezes of its accounts."
    ClosedDatePosted "closed-date-posted" "A transfer is posted with a date that is closed."
    FailedLeaderStays "failed-leader-stays" "A leader that cannot serve writes keeps the leadership."
    ContactIsProgress "contact-is-progress" "A leader counts as healthy while a majority answers its heartbeats."
    IdleDiskTrusted "idle-disk-trusted" "An idle node does not notice that its disk hangs."
    SnapshotIsStall "snapshot-is-stall" "A leader hands over while its commit waits for a voter that catches up."
    StalledVoterCounts "stalled-voter-counts" "A change of members relies on every voter that answers."
    LagIgnored "lag-ignored" "A voter counts as healthy however far it is behind."
    DeadFollowersCount "dead-followers-count" "A leader counts as reachable unless a majority of all voters says otherwise."
    FixedDiskLimit "fixed-disk-limit" "A voter is slow above a fixed limit, however long its leader has stalled."
    NoTrial "no-trial" "A voter stands for election although it has failed its trial."
    LateAnswerDropped "late-answer-dropped" "An answer counts as none if it takes longer than three quarters of a heartbeat interval."
    HastyTrial "hasty-trial" "The probe of a trial has less time than the regular one."
    NoBackoff "no-backoff" "A leader hands over at once, however many leaders have failed before it."
    SlowMemberKeepsLog "slow-member-keeps-log" "A leader keeps its log for as long as a slow member fetches it."
    LaterValueShown "later-value-shown" "A read shows the present holds and metadata under an earlier log index."
    LaterSelection "later-selection" "A list of an earlier state lacks the rows that no longer meet its conditions."
    ReversalRefundable "reversal-refundable" "A reversal restores its payment, and can be refunded too."
    CodeLost "code-lost" "The refund of a fee or a split does not inherit its code."
    EmptySourceRefused "empty-source-refused" "An optional posting is refused if nothing is available."
    FilterBitLost "filter-bit-lost" "A filter of ids that is built from the table lacks one bit of an id."
}

/// Places in the code where a test can make the process end or sleep. They lie between the steps that make data
/// durable. Each place has a name, and a description of the step directly before or after it.
pub const CRASH_POINTS: &[(&str, &str)] = &[
    (
        "identity:written",
        "a new identity is synced and not in its place",
    ),
    (
        "identity:renamed",
        "a new identity is in its place, its name not synced",
    ),
    ("log:begin", "a group of the log is about to be written"),
    (
        "log:written",
        "a group of the log is written and not synced",
    ),
    (
        "log:synced",
        "a group of the log is synced and not witnessed",
    ),
    (
        "log:marked",
        "a group of the log is witnessed and nobody told",
    ),
    ("sync-mark:begin", "the witness is about to be synced"),
    ("roll:headed", "a new segment has its head and not its name"),
    ("roll:renamed", "a new segment has its name, not synced"),
    (
        "roll:named",
        "a new segment is there and the witness does not know",
    ),
    ("vote:asked", "a vote is about to be written down"),
    ("vote:saved", "a vote is written down and not given"),
    (
        "purge:checked",
        "the state does not need what is to be purged",
    ),
    (
        "purge:released",
        "segments are not needed and the witness is not synced",
    ),
    ("purge:removed", "a segment is removed, its name not synced"),
    ("apply:decided", "entries are decided and not written"),
    ("apply:written", "entries are written to the state"),
    ("flush", "the state is about to be flushed"),
    ("index-flush:noted", "a seal has begun"),
    ("index-flush:ids", "a seal has written the ids"),
    ("index-flush:history", "a seal has written the history"),
    ("index-flush:holds", "a seal has written the holds"),
    ("index-flush:filters", "a seal has made the filters"),
    ("filter:begun", "a new filter of ids is still empty"),
    (
        "filter:built",
        "a new filter of ids is complete and not in use",
    ),
    (
        "index-flush:stamped",
        "a seal is complete and not published",
    ),
    ("close:file", "a period file is there, without its rows"),
    (
        "close:rows",
        "a period has its short rows and is not closed",
    ),
    ("close:floor", "a period is closed and not flushed"),
    (
        "close:flushed",
        "a period is closed and still in the journal",
    ),
    ("close:dropped", "the files of a closed journal are dropped"),
    (
        "checkpoint:flushed",
        "the state is flushed for a checkpoint",
    ),
    (
        "checkpoint:linked",
        "a checkpoint is there, without a manifest",
    ),
    (
        "manifest:written",
        "a manifest is synced and not in its place",
    ),
    (
        "manifest:renamed",
        "a manifest is in its place, its name not synced",
    ),
    (
        "staging:file",
        "a file of a snapshot is there and not verified",
    ),
    (
        "staging:linked",
        "a snapshot that came in is put together, without a manifest",
    ),
    (
        "install:settled",
        "the log is ready for a snapshot that came in",
    ),
    ("install:copied", "the files of the new state are there"),
    ("install:opened", "the new state was opened"),
    (
        "current:written",
        "the name of the new state is synced and not in its place",
    ),
    (
        "current:renamed",
        "the name of the new state is in its place, not synced",
    ),
    ("install:current", "the new state is the current one"),
    (
        "install:done",
        "the new state is in use and its snapshot not known",
    ),
];

/// The effect of a crash point on the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strike {
    /// The process ends at once.
    End,
    /// The thread sleeps for this number of milliseconds, as if the disk were slow, and then continues.
    Sleep(u64),
}

/// The chosen crash point, the number of passes until it takes effect, and its effect.
#[cfg(feature = "mutants")]
static CRASH: std::sync::OnceLock<(&str, std::sync::atomic::AtomicU64, Strike)> =
    std::sync::OnceLock::new();

/// Records that the process has passed the crash point `point` once more. If the crash point takes effect on this pass,
/// returns the effect.
#[cfg(feature = "mutants")]
pub fn strikes(point: &str) -> Option<Strike> {
    let (_, left, strike) = CRASH.get().filter(|(chosen, ..)| *chosen == point)?;
    let before = left.fetch_sub(1, std::sync::atomic::Ordering::Relaxed);
    (before == 1).then_some(*strike)
}

/// Returns `None`, because this build has no crash points.
#[cfg(not(feature = "mutants"))]
#[inline]
pub const fn strikes(_: &str) -> Option<Strike> {
    None
}

/// Activates the crash point that `named` returns, such as `log:synced=17`. A build without mutants does nothing and
/// does not call `named`.
///
/// # Errors
/// If a build with mutants gets an unknown point or an invalid number of passes.
#[cfg(feature = "mutants")]
pub fn choose_crash(named: impl FnOnce() -> Option<String>) -> Result<(), String> {
    let Some(named) = named() else {
        return Ok(());
    };
    let (point, pass, strike) = find_crash(&named)?;
    CRASH
        .set((point, pass.into(), strike))
        .map_err(|_| "the crash point was chosen before".to_owned())
}

/// Does nothing, because this build has no crash points.
#[cfg(not(feature = "mutants"))]
pub fn choose_crash(_: impl FnOnce() -> Option<String>) -> Result<(), String> {
    Ok(())
}

/// Parses the name of a crash point, the number of passes and the effect, such as `log:synced=17` or
/// `log:synced=17,sleep=800ms`.
#[cfg(any(test, feature = "mutants"))]
fn find_crash(named: &str) -> Result<(&'static str, u64, Strike), String> {
    let (at, strike) = match named.split_once(',') {
        Some((at, then)) => (at, find_sleep(then)),
        None => (named, Some(Strike::End)),
    };
    let (name, pass) = at.split_once('=').unwrap_or((at, "1"));
    let point = CRASH_POINTS.iter().find(|(known, _)| *known == name);
    let pass = pass.parse().ok().filter(|pass| *pass > 0);
    match (point, pass, strike) {
        (Some((known, _)), Some(pass), Some(strike)) => Ok((known, pass, strike)),
        _ => {
            let known: Vec<&str> = CRASH_POINTS.iter().map(|(name, _)| *name).collect();
            Err(format!(
                "{CRASH_VARIABLE}={named} names no crash point and pass, as log:synced=17 and log:synced=17,sleep=800ms do; the points are: {}",
                known.join(", ")
            ))
        }
    }
}

/// Parses the effect of a crash point that lets the thread sleep, such as `sleep=800ms`.
#[cfg(any(test, feature = "mutants"))]
fn find_sleep(named: &str) -> Option<Strike> {
    let length = named.strip_prefix("sleep=")?.strip_suffix("ms")?;
    length.parse().ok().map(Strike::Sleep)
}

#[cfg(feature = "mutants")]
static CHOSEN: std::sync::OnceLock<Option<Mutant>> = std::sync::OnceLock::new();

/// Returns true if this mutant is active.
#[cfg(feature = "mutants")]
pub fn on(mutant: Mutant) -> bool {
    // Unit tests have no command line that reads the choice.
    #[cfg(any(test, feature = "testing"))]
    CHOSEN.get_or_init(|| find(std::env::var(VARIABLE).ok().as_deref()).expect("a choice"));
    CHOSEN.get() == Some(&Some(mutant))
}

/// Returns false, because this build has no mutants.
#[cfg(not(feature = "mutants"))]
#[inline]
pub const fn on(_: Mutant) -> bool {
    false
}

/// Activates the named mutant and returns a warning that describes it. Only one call per process can succeed. A build
/// without mutants does nothing and returns `None`.
///
/// # Errors
/// If a build with mutants gets no name or an unknown one, or if a mutant was chosen before.
pub fn choose(named: Option<&str>) -> Result<Option<String>, String> {
    if !cfg!(feature = "mutants") {
        return Ok(None);
    }
    let mutant = find(named)?;
    #[cfg(feature = "mutants")]
    CHOSEN
        .set(mutant)
        .map_err(|_| "the mutant was chosen before".to_owned())?;
    let (name, says) = match mutant {
        Some(mutant) => (mutant.name(), mutant.says()),
        None => (NONE, "Nothing is broken this time."),
    };
    Ok(Some(format!(
        "THIS BUILD IS BROKEN ON PURPOSE ({VARIABLE}={name}): {says} Trust it with nothing."
    )))
}

/// Returns the named mutant, or `None` if the name is `none`.
fn find(named: Option<&str>) -> Result<Option<Mutant>, String> {
    if named == Some(NONE) {
        return Ok(None);
    }
    let mut all = Mutant::ALL.iter().copied();
    let found = all.find(|mutant| Some(mutant.name()) == named);
    found.map(Some).ok_or_else(|| {
        let known: Vec<&str> = Mutant::ALL.iter().map(|mutant| mutant.name()).collect();
        format!(
            "this build is broken on purpose and starts only with {VARIABLE} set to {NONE} or one of: {}",
            known.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mutant_is_found_by_its_word_and_nothing_else_is() {
        assert_eq!(find(Some(NONE)), Ok(None));
        for mutant in Mutant::ALL {
            assert_eq!(find(Some(mutant.name())), Ok(Some(*mutant)));
        }
        for wrong in [None, Some(""), Some("NoVoteGate"), Some("no-vote-gate ")] {
            let refused = find(wrong).unwrap_err();
            assert!(refused.contains("no-vote-gate"), "{refused}");
        }
    }

    #[test]
    fn a_crash_point_is_named_with_its_pass_or_refused() {
        let end = Strike::End;
        assert_eq!(find_crash("log:synced=17"), Ok(("log:synced", 17, end)));
        assert_eq!(find_crash("flush"), Ok(("flush", 1, end)));
        let sleep = Strike::Sleep(800);
        let slept = find_crash("log:synced=17,sleep=800ms");
        assert_eq!(slept, Ok(("log:synced", 17, sleep)));
        for wrong in [
            "",
            "log:synced=0",
            "log:synced=",
            "log:sync",
            "log:synced=1=2",
            "log:synced=1,800ms",
            "log:synced=1,sleep=800",
            "log:synced=1,sleep=-1ms",
        ] {
            let refused = find_crash(wrong).unwrap_err();
            assert!(refused.contains("manifest:written"), "{refused}");
        }
    }

    #[cfg(not(feature = "mutants"))]
    #[test]
    fn a_usual_build_has_none_and_is_told_none() {
        assert_eq!(choose(Some("no-vote-gate")), Ok(None));
        assert_eq!(choose_crash(|| Some("no:such=0".to_owned())), Ok(()));
        let mut points = CRASH_POINTS.iter();
        assert!(points.all(|(name, _)| strikes(name).is_none()));
        assert!(Mutant::ALL.iter().all(|mutant| !on(*mutant)));
        assert_eq!(VERSION, env!("CARGO_PKG_VERSION"));
    }
}
