//! What a response points out so that its success cannot mislead: the postings that a step has left out, and dates that are no days.

use quorate_client::api::transfers::SkippedPosting;
use quorate_machine::TransferResult;

use super::Draft;
use crate::ledger::dates;

/// Maximum number of postings that a warning names. The body of the response has all of them.
const NAMED_MAX: usize = 5;

/// Returns what the steps of one transaction have left out, unless it was refused. `results` are those of `chain`.
pub fn skipped_in(chain: &[Draft<'_>], results: &[TransferResult]) -> Vec<SkippedPosting> {
    let mut skipped = Vec::new();
    for (draft, result) in chain.iter().zip(results) {
        if matches!(result, TransferResult::Refused(_)) {
            return Vec::new();
        }
        let Some(referred) = &draft.referred else {
            continue;
        };
        skipped.extend_from_slice(&referred.passed_over);
        if *result == TransferResult::Skipped {
            skipped.extend(referred.posting.clone());
        }
    }
    skipped
}

/// Returns the warning for the response to a request with these `drafts`, whose steps have left out the postings `skipped`.
pub fn warning(drafts: &[Draft<'_>], skipped: &[SkippedPosting]) -> Option<String> {
    let of_dates = dates::warning(drafts.iter().map(|draft| (&*draft.id, &*draft.metadata)));
    let warnings = about_skipped(skipped).into_iter().chain(of_dates);
    warnings.reduce(|first, second| format!("{first}; {second}"))
}

fn about_skipped(skipped: &[SkippedPosting]) -> Option<String> {
    if skipped.is_empty() {
        return None;
    }
    let describe = |posting: &SkippedPosting| match &posting.name {
        Some(name) => format!("{} ({name})", posting.id),
        None => posting.id.clone(),
    };
    let named = Vec::from_iter(skipped.iter().take(NAMED_MAX).map(describe)).join(", ");
    let others = match skipped.len().saturating_sub(NAMED_MAX) {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    Some(format!("nothing was posted for {named}{others}"))
}
