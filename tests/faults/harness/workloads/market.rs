//! The [marketplace](quorate_checkers::market): all clients make deals between a few accounts, and
//! read the sums of open and closed days.

use quorate_checkers::history::Call;
use quorate_checkers::history::export::DEALS;
use quorate_checkers::history::reports::Report;
use quorate_checkers::market::draw::date;
use quorate_checkers::market::{ACCOUNTS, Deal, LEDGER, Side, credit_limit};
use quorate_checkers::statistics::{MARKET_KINDS, again, refused};
use quorate_test_support::random::Random;
use serde_json::{Value, json};

use super::{Planned, Workload, any_level};
use crate::world::World;

/// The workload `market`.
pub(crate) struct Market;

impl Workload for Market {
    fn name(&self) -> &'static str {
        "market"
    }

    fn says(&self) -> &'static str {
        "payments with fees and splits, refunds of parts, reversals, disputes, codes, sweeps of what is available, spendable or owed, adjustments, captures with excess, forced transfers, freezes, closes, and reports by date"
    }

    fn setup(&self) -> Vec<(&'static str, Value)> {
        let mut requests = vec![(
            "/v1/ledgers",
            json!({"id": LEDGER, "asset": "EUR", "scale": 2, "time_zone": "Pacific/Auckland"}),
        )];
        requests.extend(ACCOUNTS.map(|(id, limit)| {
            let limits = json!({
                "debits_must_not_exceed_credits": limit == Some(Side::Debits),
                "credits_must_not_exceed_debits": limit == Some(Side::Credits),
            });
            let mut account = json!({"id": id, "ledger": LEDGER, "limits": limits});
            if let Some(credit_limit) = credit_limit(id) {
                account["credit_limit_minor"] = json!(credit_limit.to_string());
            }
            ("/v1/accounts", account)
        }));
        requests
    }

    fn resent(&self) -> u64 {
        15
    }

    fn expects(&self) -> Vec<String> {
        let refusals = [
            "account_frozen",
            "date_closed",
            "exceeds_credits",
            "exceeds_remaining",
        ];
        let kinds = MARKET_KINDS.map(str::to_owned).into_iter();
        kinds
            .chain(refusals.map(refused))
            .chain([again("deal")])
            .collect()
    }

    fn checkers(&self) -> &'static [&'static str] {
        &["witness", "closes", "once", "durable", "digests"]
    }

    fn next(&self, world: &World, random: &mut Random) -> Planned {
        let mut dealer = world.dealer();
        if random.percent(30) {
            // Few different reports, so that each is read again and again.
            let day = if random.percent(50) {
                dealer.day
            } else {
                random.below(dealer.day + 1)
            };
            let start = day.saturating_sub(3) / 5 * 5;
            let report = match random.below(5) {
                0 => Report::Present,
                1 | 2 => Report::Before(date(start + 5)),
                _ => Report::Between(date(start), date(start + 5)),
            };
            return Planned {
                call: Call::Report(report),
                ..Planned::read(None, any_level(random))
            };
        }
        let id = format!("{DEALS}{}", world.value());
        let deal = dealer.draw(&id, &mut |end| random.below(end));
        let name = match &deal {
            // A close has no idempotency key, so the log shows only its date.
            Deal::Close(date) => format!("{DEALS}{date}"),
            _ => id,
        };
        Planned {
            name: Some(name),
            ..Planned::write(None, Call::Deal(deal))
        }
    }
}
