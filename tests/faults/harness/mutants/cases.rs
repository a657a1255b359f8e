//! For each injected bug, the test that must find it and the expected findings.

use quorate_machine::mutants::Mutant;

/// The test that finds an injected bug.
pub(super) enum By {
    /// A run: workload, faults, seconds of faults.
    Run(&'static str, &'static str, u64),
    /// A run with the default lease. Its faults last longer than a client waits.
    Long(&'static str, &'static str, u64),
    /// A run in which the leader fails by half, by the name of the failure.
    Half(&'static str),
    /// A scenario, by name.
    Scenario(&'static str),
    /// Outages under load: the command and the number of hits.
    Outages(&'static str, &'static str),
    /// Corruption of files, with the number of bit flips.
    Corruption(u64),
    /// The simulation: an optional scenario and the maximum number of seeds.
    Sim(Option<&'static str>, u64),
    /// A test of cargo, by its path. The path begins with its folder in `tests`, or its crate without `quorate-`.
    Test(&'static str),
}

impl By {
    /// Returns true if other tests may run beside this one. Scenarios depend on short times, and
    /// the remaining kinds keep all cores busy. An injected bug may have only one such run, because
    /// the directory of a run is named after the bug.
    pub(super) fn shares_the_machine(&self) -> bool {
        matches!(self, By::Run(..) | By::Long(..) | By::Test(_))
    }
}

/// An injected bug, and the test that must find it.
pub(super) struct Case {
    pub(super) mutant: Mutant,
    /// How it is found.
    pub(super) by: By,
    /// At least one of these findings must occur.
    pub(super) breaks: &'static [&'static str],
}

/// The finding of a scenario.
pub(super) const STALE: &str = "stale read";

/// The finding of damaged files.
pub(super) const SILENT: &str = "silent harm";

/// The finding of a unit test.
pub(super) const FAILED: &str = "unit test";

/// A finding of the simulation that comes from an invariant or from a check inside a node.
pub(super) const INVARIANT: &str = "invariant";

/// Released names of bugs that cannot be injected, because openraft has no such behavior.
pub(super) const IMPOSSIBLE: &[Mutant] = &[Mutant::LeaderRestored];

const RECOVERY: By = By::Sim(Some("recovery"), 4000);
const STATES: By =
    By::Test("cluster::states::each_response_is_that_of_an_idle_cluster_after_the_same_writes");
const MARKET: By = By::Run("market", "kill", 8);
const MARKET_MODEL: By = By::Test("machine::payments::deals_have_the_effects_of_the_model");

/// Every mutant that is found.
pub(super) const CASES: &[Case] = &[
    case(
        Mutant::AckBeforeSync,
        By::Run("set,register", "power", 25),
        &["set", "witness", "linear", "crash"],
    ),
    case(Mutant::AckBeforeSync, By::Scenario("held-syncs"), &[STALE]),
    case(Mutant::AckBeforeSync, By::Outages("kills", "60"), FOUND),
    case(Mutant::AckBeforeSync, By::Outages("cuts", "60"), FOUND),
    case(Mutant::AckBeforeSync, By::Outages("points", "40"), FOUND),
    case(
        Mutant::TransferPostedAgain,
        By::Outages("kills", "20"),
        FOUND,
    ),
    case(
        Mutant::VoteNotSaved,
        By::Run("register", "kill,partition", 20),
        &["witness", "linear", "durable", "digests", "crash"],
    ),
    case(Mutant::VoteNotSynced, By::Sim(None, 400), IN_SIM),
    case(
        Mutant::VoteGrantedTwice,
        By::Run("register", "partition,kill", 20),
        &["witness", "linear", "durable", "digests", "crash"],
    ),
    case(
        Mutant::NoVoteGate,
        By::Sim(Some("shorter-lease"), 20),
        IN_SIM,
    ),
    case(
        Mutant::LeaseUnchecked,
        By::Scenario("paused-leader"),
        &[STALE],
    ),
    case(
        Mutant::LeaseWithoutMargin,
        By::Scenario("fast-followers"),
        &[STALE],
    ),
    case(
        Mutant::LeaseFromReceiveTime,
        By::Sim(Some("late-answers"), 400),
        IN_SIM,
    ),
    case(Mutant::StateNotAtomic, By::Outages("kills", "30"), FOUND),
    case(
        Mutant::LeaseKeptInTransfer,
        By::Sim(Some("deaf-transfer"), 400),
        IN_SIM,
    ),
    case(
        Mutant::ReadIndexUnconfirmed,
        By::Run("register", "partition", 30),
        &["linear", "witness"],
    ),
    case(
        Mutant::ReadUnapplied,
        By::Run("register", "moves,kill", 15),
        &["linear", "witness"],
    ),
    case(
        Mutant::ReadAnywhere,
        By::Run("register", "none", 5),
        &["linear", "witness"],
    ),
    case(
        Mutant::AppliedTooHigh,
        By::Run("register", "none", 5),
        &["witness"],
    ),
    case(
        Mutant::BankReadTorn,
        By::Run("bank", "none", 5),
        &["bank", "witness"],
    ),
    case(
        Mutant::TimeoutNotApplied,
        By::Long("register", "pause,partition", 40),
        &["witness", "linear"],
    ),
    case(
        Mutant::AnswersSwapped,
        By::Run("register", "none", 5),
        &["linear", "witness"],
    ),
    case(
        Mutant::KeysForgotten,
        By::Run("register", "none", 8),
        &["linear", "witness", "once"],
    ),
    case(
        Mutant::ClocksInTurn,
        By::Sim(Some("clocks-in-turn"), 20),
        IN_SIM,
    ),
    case(
        Mutant::TransferPostedAgain,
        By::Run("ledger", "none", 8),
        &["witness", "once", "bank"],
    ),
    case(
        Mutant::FilterBitLost,
        By::Run("ledger", "away", 16),
        &["witness", "once", "crash"],
    ),
    case(
        Mutant::FlushedForgotten,
        By::Run("ledger", "away", 16),
        &["witness", "once", "crash"],
    ),
    case(Mutant::ChainNotAtomic, By::Outages("kills", "20"), FOUND),
    case(
        Mutant::PurgeBeyondSnapshot,
        By::Run("register", "kill,away", 25),
        &["witness", "linear", "durable", "digests", "crash"],
    ),
    case(
        Mutant::KeysNotInSnapshot,
        By::Run("ledger", "away,kill", 25),
        &["once", "witness", "bank", "durable", "digests", "crash"],
    ),
    case(
        Mutant::SnapshotMislabelled,
        By::Run("register", "away,kill", 25),
        &["witness", "linear", "durable", "digests", "crash"],
    ),
    case(
        Mutant::SnapshotOfferedTwice,
        By::Scenario("snapshot-cut"),
        &[STALE],
    ),
    case(
        Mutant::OldIdAfterWipe,
        By::Run("register", "members,kill", 40),
        &[
            "witness", "linear", "durable", "digests", "crash", "members",
        ],
    ),
    case(
        Mutant::StaleTerm,
        By::Run("register", "partition,pause", 25),
        &["witness", "linear", "durable", "digests", "crash"],
    ),
    case(
        Mutant::MarksIgnored,
        By::Outages("full", "20"),
        &["unnoticed", "reads", "crash"],
    ),
    case(
        Mutant::HalfChangeLeft,
        By::Scenario("half-change"),
        &[STALE],
    ),
    case(
        Mutant::SyncErrorIgnored,
        By::Scenario("failed-sync"),
        &[STALE],
    ),
    case(Mutant::DamageBelieved, By::Corruption(4000), &[SILENT]),
    case(Mutant::LogDamageSkipped, By::Corruption(4000), &[SILENT]),
    case(Mutant::LogDamageSkipped, By::Scenario("amnesia"), &[STALE]),
    case(
        Mutant::RefusalLeavesLeg,
        By::Run("bank", "none", 5),
        &["bank", "witness", "crash"],
    ),
    case(
        Mutant::LimitsIgnored,
        By::Run("bank", "none", 5),
        &["bank", "witness"],
    ),
    case(
        Mutant::LegLost,
        By::Run("bank", "none", 5),
        &["bank", "witness", "crash"],
    ),
    case(
        Mutant::CasUnconditional,
        By::Run("register", "none", 5),
        &["linear", "witness"],
    ),
    case(
        Mutant::HeldMoneySpent,
        By::Run("shop", "none", 5),
        &["shop", "witness"],
    ),
    case(
        Mutant::OldCreditLimit,
        By::Run("shop", "none", 5),
        &["witness"],
    ),
    case(
        Mutant::SweepTakesHeld,
        By::Run("shop", "none", 5),
        &["witness"],
    ),
    case(
        Mutant::PartCapturedTwice,
        By::Run("shop", "none", 5),
        &["shop", "witness"],
    ),
    case(
        Mutant::LateCapture,
        By::Run("shop", "none", 5),
        &["witness"],
    ),
    case(
        Mutant::VoidKeepsMoney,
        By::Run("shop", "none", 5),
        &["witness"],
    ),
    case(
        Mutant::RefundBeyondPayment,
        By::Run("shop", "none", 5),
        &["shop", "witness"],
    ),
    case(
        Mutant::ChainNotAtomic,
        By::Run("shop", "none", 5),
        &["shop", "witness"],
    ),
    case(
        Mutant::RowSurvivesChain,
        By::Run("shop", "none", 5),
        &["witness", "crash"],
    ),
    case(Mutant::SplitLosesUnit, MARKET_MODEL, &[FAILED]),
    case(Mutant::SplitLosesUnit, MARKET, &["witness"]),
    case(Mutant::RefundsRoundAlone, MARKET_MODEL, &[FAILED]),
    case(Mutant::RefundsRoundAlone, MARKET, &["witness"]),
    case(Mutant::ForceLimited, MARKET_MODEL, &[FAILED]),
    case(Mutant::ForceLimited, MARKET, &["witness"]),
    case(Mutant::FrozenHoldCaptured, MARKET_MODEL, &[FAILED]),
    case(Mutant::FrozenHoldCaptured, MARKET, &["witness"]),
    case(Mutant::ExcessUnlimited, MARKET_MODEL, &[FAILED]),
    case(Mutant::ExcessUnlimited, MARKET, &["witness"]),
    case(Mutant::HoldRefusalForgotten, MARKET_MODEL, &[FAILED]),
    case(
        Mutant::HoldRefusalForgotten,
        By::Run("shop", "none", 5),
        &["witness"],
    ),
    case(Mutant::ClosedDatePosted, MARKET_MODEL, &[FAILED]),
    case(Mutant::ClosedDatePosted, MARKET, &["witness"]),
    case(Mutant::ReversalRefundable, MARKET_MODEL, &[FAILED]),
    case(Mutant::ReversalRefundable, MARKET, &["witness"]),
    case(Mutant::EmptySourceRefused, MARKET_MODEL, &[FAILED]),
    case(Mutant::EmptySourceRefused, MARKET, &["witness"]),
    case(Mutant::CodeLost, MARKET, &["witness"]),
    case(
        Mutant::ItemLostAtRestart,
        By::Test(
            "storage::state::tests::crashes::a_crash_at_any_point_leaves_a_state_to_go_on_from",
        ),
        &[FAILED],
    ),
    case(
        Mutant::OldPairFound,
        By::Test(
            "storage::state::tests::reads::reads_give_what_was_applied_before_and_after_index_flushes_of_both_kinds",
        ),
        &[FAILED],
    ),
    case(
        Mutant::ClosedAccountPays,
        By::Test(
            "machine::commands::changes::tests::a_closed_account_neither_pays_nor_is_paid_until_it_is_opened_again",
        ),
        &[FAILED],
    ),
    case(
        Mutant::PastOffByOne,
        By::Run("ledger", "none", 5),
        &["witness"],
    ),
    case(
        Mutant::StandstillTwice,
        By::Test("machine::expiry::tests::a_lease_does_not_end_while_the_cluster_stands_still"),
        &[FAILED],
    ),
    case(
        Mutant::VersionWithOldMember,
        By::Test("raft::tests::upgrades::new_commands_wait_until_every_node_knows_them"),
        &[FAILED],
    ),
    case(
        Mutant::ChangedEvicted,
        By::Test("storage::state::tests::archiving::archiving_changes_no_reply_and_no_read"),
        &[FAILED],
    ),
    case(
        Mutant::FloorBeforeIndexFlush,
        By::Test("storage::state::tests::archiving::archiving_waits_for_the_index_flush"),
        &[FAILED],
    ),
    case(
        Mutant::RefusalNotKept,
        By::Test("storage::state::tests::archiving::no_reply_needs_a_period_file"),
        &[FAILED],
    ),
    case(
        Mutant::AnswerNotKept,
        By::Test("storage::state::tests::archiving::no_reply_needs_a_period_file"),
        &[FAILED],
    ),
    case(
        Mutant::FileUnchecked,
        By::Test(
            "storage::state::tests::archiving::a_changed_or_exchanged_file_is_named_and_never_read",
        ),
        &[FAILED],
    ),
    case(
        Mutant::TruncationWithOldMember,
        By::Test("raft::tests::upgrades::the_journal_is_not_truncated_while_a_node_is_old"),
        &[FAILED],
    ),
    case(
        Mutant::RevisionShared,
        By::Test("machine::commands::txn::tests::each_changing_command_takes_the_next_revision"),
        &[FAILED],
    ),
    case(
        Mutant::LeaseEndsEarly,
        By::Test("machine::commands::txn::tests::a_lease_outlives_its_ttl_and_every_outage"),
        &[FAILED],
    ),
    case(
        Mutant::FailedLeaderStays,
        By::Half("low-disk"),
        &["available"],
    ),
    // In a run, such a leader resigns anyway, because the requests that its followers forward fail.
    case(
        Mutant::ContactIsProgress,
        By::Sim(Some("lossy-leader"), 5),
        &[INVARIANT],
    ),
    case(
        Mutant::IdleDiskTrusted,
        By::Sim(Some("idle-hung-disk"), 5),
        &[INVARIANT],
    ),
    case(Mutant::LaterValueShown, STATES, &[FAILED]),
    case(Mutant::LaterSelection, STATES, &[FAILED]),
    case(Mutant::SnapshotIsStall, RECOVERY, &["available"]),
    case(Mutant::StalledVoterCounts, RECOVERY, &["available"]),
    case(Mutant::LagIgnored, RECOVERY, &["truthful", "stable"]),
    case(
        Mutant::DeadFollowersCount,
        RECOVERY,
        &["available", "truthful"],
    ),
    case(
        Mutant::FixedDiskLimit,
        By::Sim(Some("disk-recovery"), 1000),
        &["available"],
    ),
    case(
        Mutant::NoTrial,
        By::Sim(Some("failed-trial"), 20),
        &[INVARIANT],
    ),
    case(Mutant::LateAnswerDropped, RECOVERY, &["available"]),
    case(Mutant::HastyTrial, RECOVERY, &["available"]),
    case(
        Mutant::NoBackoff,
        By::Sim(Some("every-leader-fails"), 5),
        &["stable"],
    ),
    case(Mutant::SlowMemberKeepsLog, By::Sim(None, 300), &[INVARIANT]),
];

/// The findings of the simulation if acknowledged writes or votes are lost.
const IN_SIM: &[&str] = &[
    INVARIANT, "linear", "witness", "durable", "digests", "crash",
];

/// The findings of outages under load.
const FOUND: &[&str] = &["lost", "doubled", "books", "crash"];

/// The case of a mutant.
const fn case(mutant: Mutant, by: By, breaks: &'static [&'static str]) -> Case {
    Case { mutant, by, breaks }
}
