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
use crate::ledger::dates::{self, BY};
use crate::ledger::ledgers::LEDGERS;
use crate::ledger::past::{Cutoff, Moment};
use crate::ledger::spreadsheet::{self, CSV, LAYOUT};
use crate::ledger::sums::{Tree, add_up, as_spreadsheet, describe_tree};
use crate::openapi::Operation;
use crate::routes::Routes;

pub fn routes() -> Routes {
    let description = "Adds up the debits and credits of a period for the accounts with a prefix. The work grows with these accounts and \
        their transfers in the period. With `by=date`, it grows with their transfers since the last close instead.";
    let operation = Operation::new(
        "getTurnover",
        "ledgers",
        "Add up the transfers of a period",
        description,
    )
    .reads()
    .sends(&["Quorate-Warning"])
    .path("id", "The ledger.", schema::id())
    .query(
        "from",
        "The beginning as a day or a time, by default that of the ledger.",
        schema::moment(),
    )
    .query(
        "to",
        "The end, which is excluded. By default there is none.",
        schema::moment(),
    )
    .query("code", "Only transfers with this code.", schema::small());
    Routes::default().route(
        "GET /v1/ledgers/{id}/turnover",
        Rules::read(READ_LEDGER),
        turnover,
        describe_tree(dates::describe(operation, "`from` and `to`"))
            .answers_also::<Indexed<Turnover>>(
                200,
                "The sums of the period.",
                &[(CSV, schema::text())],
            ),
    )
}

fn read_period(params: &mut Params<'_>) -> Cutoff {
    let (zone, code) = (params.zone(), params.number("code"));
    let (span, end_ns, is_reversed) = if dates::is_asked(params) {
        let from = dates::day(params, "from").unwrap_or(Day::FIRST);
        let to = dates::day(params, "to").unwrap_or(Day::LAST);
        (Span::Dates { from, to, zone }, u64::MAX, from > to)
    } else {
        let (from, to) = (
            params.time("from").unwrap_or(0),
            params.time("to").unwrap_or(u64::MAX),
        );
        (Span::Since(from), to, from > to)
    };
    if is_reversed {
        params.wrong("to", "\"to\" is earlier than \"from\"");
    }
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
    let answer = if is_spreadsheet {
        as_spreadsheet(&summed.sums)
    } else if summed.codes.len() > CODES_MAX {
        let detail = format!(
            "the transfers have more than {CODES_MAX} codes: name one, or use a shorter period"
        );
        return Err(ApiError::invalid(Place::parameter("code"), detail));
    } else {
        let codes = summed
            .codes
            .into_iter()
            .map(|(code, sums)| CodeSums::new(code, sums, summed.ledger.scale));
        Response::at(shown.index(), Turnover::new(summed.sums, codes.collect()))
    };
    Ok(answer.read(&shown).warn(summed.warning))
}
