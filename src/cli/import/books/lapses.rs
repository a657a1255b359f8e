//! The holds that an import lets expire at once.
//!
//! A hold counts for the limits until a later log entry ends it. The rehearsal therefore releases its money only where the import waits.
//! A wait interrupts a batch, so it comes only where a transaction needs it, and serves all holds so far.

use quorate_machine::id::AccountNumber;
use quorate_machine::postings::{Posting, PostingTerms};
use quorate_machine::{AccountRef, Command, NewTransfer, Position, Step};

use super::transaction::{BookPosting, PostingRef};
use crate::cli::import::rehearsal::{Effect, Rehearsal, UNREFERRED};
use crate::cli::import::scratch::{Stored, Tape};

#[derive(Default)]
pub struct Lapses {
    /// The holds that are still open in the rehearsal, with their accounts, and the id of the newest one.
    holds: Tape<(Position, [AccountNumber; 2])>,
    newest: Option<String>,
    /// The id of the hold whose expiry the next transaction must wait for.
    pub awaited: Option<String>,
    /// Set while the transactions are forced rather than delayed.
    pub is_suspended: bool,
}

impl Lapses {
    pub fn add(&mut self, of: &PostingRef, hold: &BookPosting) -> Stored {
        self.newest = Some(of.id());
        self.holds.push((of.at, hold.numbers))
    }

    /// Ends the holds in the `rehearsal`. Returns false if there are none to wait for.
    pub fn release(&mut self, rehearsal: &mut Rehearsal) -> Stored<bool> {
        if self.is_suspended || self.newest.is_none() {
            return Ok(false);
        }
        for hold in std::mem::take(&mut self.holds).iter() {
            let (of, [debit, credit]) = hold?;
            let void = Posting {
                transfer: NewTransfer {
                    id: "t",
                    debit: AccountRef::Number(debit),
                    credit: AccountRef::Number(credit),
                    amount: 0,
                    code: 0,
                    linked: false,
                    metadata: "",
                    step: Step::Void { of },
                },
                terms: PostingTerms::default(),
            };
            let trial =
                rehearsal.attempt(Command::Postings(vec![void]), UNREFERRED, Effect::New)?;
            rehearsal.commit(trial, false)?;
        }
        self.awaited = self.newest.take();
        Ok(true)
    }
}
