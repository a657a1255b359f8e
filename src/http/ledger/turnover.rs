//! The turnover of a period: the debits and credits of the accounts with a prefix, by groups of
//! accounts and by the codes of the transfers.

use quorate_client::api::answer::Indexed;
use quorate_client::api::schema;
use quorate_client::api::sums::{CodeSums, Turnover};
use quorate_machine::day::Day;
use quorate_storage::state::{CODES_MAX, Span};

use crate::access::{Access, READ_LEDGER, Scope};
use crate::app::Shared;
use crate::core::{
    ApiError, ClientRequest, Params, Place, READ_PARAMS, Response, Result, Rules, TIME_ZONE,
};
use crate::ledger::dates::{self, BY, Bounds, IN_REPORT};
use crate::ledger::ledgers::LEDGERS;
use crate::ledger::past::{Cutoff, Moment};
use crate::ledger::spreadsheet::{self, CSV, LAYOUT};
use crate::ledger::sums::{Tree, add_up, as_spreadsheet, describe_tree};
use crate::openapi::Operation;
use crate::routes::Routes;

pub fn routes() -> Routes {
    let description = "Adds up the debits and credits of a period for the accounts with a prefix. The work grows with these accounts and \
        their transfers in the period. Closed days need no transfers.";
    let operation = Operation::new(
        "getTurnover",
        "ledgers",
        "Add up the transfers of a period",
        description,
    )
    .reads()
    .path("id", "The ledger.", schema::id())
    .query(
        "from",
        &format!("The beginning, by default that of the ledger. {IN_REPORT}"),
        schema::moment(),
    )
    .query(
        "to",
        "The end, which is excluded. By default there is none. It is a day if `from` is one.",
        schema::moment(),
    )
    .query("code", "Only transfers with this code.", schema::small());
    Routes::default().route(
        "GET /v1/ledgers/{id}/turnover",
        Rules::read(READ_LEDGER),
        turnover,
        describe_tree(dates::describe(operation)).answers_also::<Indexed<Turnover>>(
            200,
            "The sums of the period.",
            &[(CSV, schema::text())],
        ),
    )
}

fn read_period(params: &mut Params<'_>) -> Cutoff {
    let (zone, code) = (params.zone(), params.number("code"));
    let (span, end_ns) = match Bounds::of_period(params) {
        Bounds::Days([from, to]) => {
            let (from, to) = (from.unwrap_or(Day::FIRST), to.unwrap_or(Day::LAST));
            (Span::Dates { from, to, zone }, u64::MAX)
        }
        Bounds::Times([from, to]) => (Span::Since(from.unwrap_or(0)), to.unwrap_or(u64::MAX)),
    };
    Cutoff {
        moment: Some(Moment::Before(end_ns)),
        span: Some(span),
        code,
    }
}

async fn turnover(app: &Shared, call: &ClientRequest) -> Result {
    let ledger = call.path_id(LEDGERS)?;
    let own = [
        "from", "to", BY, TIME_ZONE, "code", "prefix", "depth", LAYOUT,
    ];
    let mut params = call.params(&[READ_PARAMS, &own].concat());
    let terms = call.read_terms(&mut params);
    let is_spreadsheet = spreadsheet::replaces_json(call, &mut params)?;
    let (period, tree) = (read_period(&mut params), Tree::read(&mut params));
    params.problems.finish()?;
    call.check_access(Scope::Ledger, Access::Read, tree.prefix())?;
    let (summed, shown) = add_up(app, call, terms, &ledger, period, tree).await?;
    let response = if is_spreadsheet {
        as_spreadsheet(&summed.sums)
    } else if summed.codes.len() > CODES_MAX {
        let detail = format!(
            "the transfers have more than {CODES_MAX} codes: name one, or use a shorter period"
        );
        return Err(ApiError::invalid(Place::parameter("code"), detail));
    } else {
        let side = summed.sums.total.normal_side;
        let codes = summed
            .codes
            .into_iter()
            .map(|(code, sums)| CodeSums::new(code, side, sums, summed.ledger.scale));
        Response::at(shown.index(), Turnover::new(summed.sums, codes.collect()))
    };
    Ok(response.read(&shown))
}
