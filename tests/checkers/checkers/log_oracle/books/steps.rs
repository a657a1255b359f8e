//! Holds, the steps that refer to an earlier transfer, and the end of holds by log time.

use crate::history::books::{Fate, Item, Kind, Sums};

use super::Books;

/// Effect of a transfer on its accounts, and on the earlier transfer that it refers to.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Effect {
    /// Amount that the answers show.
    pub(super) amount: u128,
    /// Amount that moves from the debit account to the credit account.
    pub(super) moved: u128,
    /// Amount that the transfer reserves.
    pub(super) held: u128,
    /// Amount that was reserved and becomes free.
    pub(super) released: u128,
    /// What is left of the earlier transfer.
    pub(super) rest: Remainder,
}

/// The part of a transfer that its steps change.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Remainder {
    /// Amount that later steps can use.
    pub(super) left: u128,
    /// The way in which a hold ended.
    pub(super) ended: Option<&'static str>,
    /// When a hold ends by itself, or 0.
    pub(super) ends_ns: u64,
}

impl Books {
    /// The effect of a transfer with this `amount`, or why its step is refused.
    pub(super) fn effect(&self, item: &Item, amount: u128) -> Result<Effect, Fate> {
        let plain = Effect {
            amount,
            ..Effect::default()
        };
        let Some(of) = &item.of else {
            return Ok(match item.kind {
                Some(Kind::Hold) => Effect {
                    held: amount,
                    ..plain
                },
                _ => Effect {
                    moved: amount,
                    ..plain
                },
            });
        };
        let is_refund = item.kind == Some(Kind::Refund);
        let earlier = self.transfers.get(of).filter(|earlier| {
            let fits = match is_refund {
                true => earlier.item.moves(),
                false => earlier.item.kind == Some(Kind::Hold),
            };
            fits && earlier.refusal.is_none()
        });
        let Some(earlier) = earlier else {
            return Err(Fate::of("wrong_kind"));
        };
        let before = earlier.rest;
        if item.kind == Some(Kind::Adjust) {
            return self.adjustment(item, before);
        }
        if let (Some(how), false) = (before.ended, item.excess) {
            return Err(refuse("hold_ended", how.to_owned()));
        }
        let left = before.left;
        let amount = match amount {
            0 => left,
            amount => amount,
        };
        if amount == 0 || (amount > left && !item.excess) {
            return Err(refuse("exceeds_remaining", left.to_string()));
        }
        let rest = match is_refund || item.keep {
            true => left.saturating_sub(amount),
            false => 0,
        };
        let ended = match item.kind {
            Some(Kind::Capture) if rest == 0 => Some("captured"),
            Some(Kind::Void) => Some("voided"),
            _ => None,
        };
        Ok(Effect {
            amount,
            moved: if item.moves() { amount } else { 0 },
            held: 0,
            released: if is_refund { 0 } else { left - rest },
            rest: Remainder {
                left: rest,
                ended: before.ended.or(ended),
                ..before
            },
        })
    }

    /// The effect of an adjustment on a hold, or why it is refused.
    fn adjustment(&self, item: &Item, before: Remainder) -> Result<Effect, Fate> {
        let left = item.change.map_or(item.amount, |change| {
            before.left.saturating_add_signed(change.0)
        });
        let only_releases = item.change.map_or(item.amount == 0, |change| change.0 < 0);
        let rest = match before.ended {
            Some(_) if only_releases => before,
            Some(how) => return Err(refuse("hold_ended", how.to_owned())),
            None => Remainder {
                left,
                ended: (left == 0).then_some("voided"),
                ends_ns: item
                    .lasts_ns()
                    .map_or(before.ends_ns, |lasts| self.time_ns + lasts),
            },
        };
        Ok(Effect {
            amount: item.amount,
            moved: 0,
            held: rest.left.saturating_sub(before.left),
            released: before.left.saturating_sub(rest.left),
            rest,
        })
    }

    /// Changes what the accounts of a transfer have reserved.
    pub(super) fn reserve(&mut self, item: &Item, more: u128, less: u128) {
        let change = |sum: u128| sum + more - less;
        let from = self.accounts.get_mut(&item.from).expect("it has accounts");
        from.pending.0 = change(from.pending.0);
        let to = self.accounts.get_mut(&item.to).expect("it has accounts");
        to.pending.1 = change(to.pending.1);
    }

    /// Expires the holds that are due at the log time of the next entry.
    pub(crate) fn pass(&mut self, time_ns: u64) {
        self.time_ns = time_ns;
        while self.next_end().is_some_and(|ends_ns| ends_ns <= time_ns) {
            let Some((ends_ns, id)) = self.ends.pop_first() else {
                return;
            };
            // It may have ended before or have another end by now, and a chain that failed has left no hold.
            let hold = self.transfers.get_mut(&id);
            let Some(hold) =
                hold.filter(|hold| hold.rest.ended.is_none() && hold.rest.ends_ns == ends_ns)
            else {
                continue;
            };
            let (item, left) = (hold.item.clone(), hold.rest.left);
            (hold.rest.left, hold.rest.ended) = (0, Some("expired"));
            self.reserve(&item, 0, left);
        }
    }

    /// When the next hold ends by itself, if it is still open.
    pub(crate) fn next_end(&self) -> Option<u64> {
        self.ends.first().map(|(ends_ns, _)| *ends_ns)
    }
}

fn refuse(code: &str, why: String) -> Fate {
    Fate {
        fields: vec![why],
        ..Fate::of(code)
    }
}

/// Returns the balance of an account without its held money, or `None` if no money is held.
pub(super) fn available(sums: Sums, pending: Sums, grows_by_debits: bool) -> Option<String> {
    let (plus, minus, held) = match grows_by_debits {
        true => (sums.0, sums.1, pending.1),
        false => (sums.1, sums.0, pending.0),
    };
    let minus = minus + held;
    let sign = if plus < minus { "-" } else { "" };
    (held > 0).then(|| format!("{sign}{}", plus.abs_diff(minus)))
}
