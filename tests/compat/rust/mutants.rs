// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::mutants::{CRASH_POINTS, CRASH_VARIABLE, Mutant, NONE, Strike, VARIABLE, VERSION, choose, choose_crash, on, strikes}; }
    let _: &str = mutants::VARIABLE;
    let _: &str = mutants::CRASH_VARIABLE;
    let _: &str = mutants::NONE;
    let _: &str = mutants::VERSION;
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::AckBeforeSync {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::VoteNotSaved {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::VoteNotSynced {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::VoteGrantedTwice {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::NoVoteGate {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::LeaderRestored {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::LeaseUnchecked {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::LeaseWithoutMargin {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::LeaseFromReceiveTime {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::LeaseKeptInTransfer {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::ReadIndexUnconfirmed {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::ReadUnapplied {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::ReadAnywhere {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::AppliedTooHigh {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::BankReadTorn {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::TimeoutNotApplied {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::AnswersSwapped {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::ClocksInTurn {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::KeysForgotten {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::TransferPostedAgain {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::SealedForgotten {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::LimitsIgnored {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::LegLost {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::CasUnconditional {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::StateNotAtomic {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::KeysNotInSnapshot {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::SnapshotMislabelled {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::RefusalLeavesLeg {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::ChainNotAtomic {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::SnapshotOfferedTwice {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::PurgeBeyondSnapshot {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::OldIdAfterWipe {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::StaleTerm {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::SyncErrorIgnored {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::MarksIgnored {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::HalfChangeLeft {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::LogDamageSkipped {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::DamageBelieved {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::HeldMoneySpent {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::PartCapturedTwice {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::LateCapture {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::VoidKeepsMoney {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::RefundBeyondPayment {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::OldPairFound {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::ClosedAccountPays {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::PastOffByOne {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::ItemLostAtRestart {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::RowSurvivesChain {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::StandstillTwice {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::LevelWithOldMember {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::ChangedEvicted {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::FloorBeforeSeal {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::RefusalNotKept {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::AnswerNotKept {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::FileUnchecked {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::CutWithOldMember {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::RevisionShared {  } = value {  } } }
    { fn fields(value: &mutants::Mutant) { if let mutants::Mutant::LeaseEndsEarly {  } = value {  } } }
    let _: &[mutants::Mutant] = <mutants::Mutant>::ALL;
    method!([] [] mutants::Mutant [] [fn old_name(self: Self) -> &'static str] { Self::name(self) });
    method!([] [] mutants::Mutant [] [fn old_says(self: Self) -> &'static str] { Self::says(self) });
    { fn is() where mutants::Mutant: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    let _: &[(&str, &str)] = mutants::CRASH_POINTS;
    { fn fields(value: &mutants::Strike) { if let mutants::Strike::End {  } = value {  } } }
    { fn fields(value: &mutants::Strike) { if let mutants::Strike::Sleep { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn is() where mutants::Strike: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_strikes(a0: &str) -> Option<mutants::Strike> { mutants::strikes(a0) } }
    { fn old_choose_crash(a0: impl std::ops::FnOnce() -> Option<String>) -> Result<(), String> { mutants::choose_crash(a0) } }
    { fn old_on(a0: mutants::Mutant) -> bool { mutants::on(a0) } }
    { fn old_choose(named: Option<&str>) -> Result<Option<String>, String> { mutants::choose(named) } }
}
