//! The parameters that select the transfers of a list.

use quorate_client::api::schema;
use quorate_machine::day::Day;
use quorate_machine::kinds::{Dispute, Kind, Status};
use quorate_storage::state::{Dates, ListScope, Listed, Order, Side, TransferQuery};

use crate::core::{Code, METADATA, Params, TIME_ZONE};
use crate::ledger::dates::{self, BY, Bounds, IN_LIST};
use crate::ledger::spreadsheet::{CSV, LAYOUT};
use crate::openapi::Operation;

/// Names of the parameters that all these lists have.
pub const FILTERS: [&str; 15] = [
    "sort", "side", "code", "from", "to", TIME_ZONE, BY, METADATA, "status", "kind", "prefix",
    "author", "forced", "dispute", "at_index",
];
/// Name of the parameter that lets later steps inherit metadata.
pub const INHERIT: &str = "inherit";
/// Name of the parameter that adds the steps to a search.
pub const STEPS: &str = "steps";
const SORTS: &[&str; 2] = &["created_at", "-created_at"];
const DISPUTES: &[&str; 4] = &[
    Dispute::Open.name(),
    Dispute::Won.name(),
    Dispute::Lost.name(),
    "any",
];
const SIDES: &[&str; 3] = &["debit", "credit", "any"];

/// Describes the parameters `account` and `ledger` of a list.
pub fn describe_scope(list: Operation) -> Operation {
    list.query("account", "Only transfers of this account.", schema::id())
        .query("ledger", "Only transfers of this ledger.", schema::id())
        .sends(&["Quorate-Complete-From"])
}

/// Describes the parameters in [`FILTERS`].
pub fn describe_filters(list: Operation) -> Operation {
    let list = list
        .query("status", "Only those with this status. `held`, `captured`, `voided` and `expired` select holds, and `adjusted` selects adjustments.", schema::one_of(Status::NAMES))
        .query("kind", "Only those of this kind. `transfer` is an ordinary one.", schema::one_of(Kind::NAMES))
        .query("prefix", "Only those with an account whose id starts with this prefix.", schema::id())
        .query("author", "Only those that the token with this name has posted.", schema::text())
        .query("forced", "Only those that were forced.", schema::one_of(&["true"]))
        .query("dispute", "Only chargebacks whose dispute has this state.", schema::one_of(DISPUTES))
        .query(
            "at_index",
            "Shows the list after the recent log entry at this index. With the `index` of an account and `status=held`, it has the \
             holds behind the pending sums. A node that has forgotten this state answers 410 `state_forgotten`.",
            schema::digits(),
        );
    dates::describe_list(list)
        .query(
            "sort",
            "The order: `created_at` starts with the oldest transfer, `-created_at` with the newest.",
            schema::one_of(SORTS),
        )
        .query(
            "side",
            "Only transfers that debit the account, or only those that credit it. The default is `any`.",
            schema::one_of(SIDES),
        )
        .query("code", "Only transfers with this code.", schema::small())
        .query(
            METADATA,
            "Only transfers whose metadata has the value for NAME, such as `metadata.order=77`. Several names narrow the list. A value has \
             at most 64 bytes.",
            schema::text(),
        )
        .query(
            "from",
            &format!("Only transfers from here on. {IN_LIST}"),
            schema::moment(),
        )
        .query(
            "to",
            &format!("Only transfers before this end. {IN_LIST}"),
            schema::moment(),
        )
}

/// Reads the conditions of a list in the format `media`. `account` is that in the path.
pub fn read(
    params: &mut Params<'_>,
    listed: Listed,
    account: Option<String>,
    media: &str,
) -> TransferQuery {
    let invalid = Code::InvalidValue;
    let flag = |params: &mut Params<'_>, name| {
        params.choice(name, invalid, &["false", "true"], [false, true])
    };
    let order = params.choice(
        "sort",
        Code::UnsupportedSort,
        SORTS,
        [Order::Ascending, Order::Descending],
    );
    let side = params.choice(
        "side",
        invalid,
        SIDES,
        [Side::Debit, Side::Credit, Side::Any],
    );
    let zone = params.zone();
    let ([from_ns, to_ns], dates) = match Bounds::of_list(params, zone) {
        Bounds::Times(times) => (times, None),
        Bounds::Days([from, to]) => ([None; 2], Some(Dates { from, to })),
    };
    let mut query = TransferQuery {
        listed,
        order: order.unwrap_or_default(),
        side: side.unwrap_or_default(),
        account: account.or_else(|| params.id("account").map(Into::into)),
        code: params.number("code"),
        from_ns,
        to_ns,
        inherits: flag(params, INHERIT).unwrap_or(listed == Listed::Transactions),
        status: params.choice("status", invalid, Status::NAMES, Status::ALL),
        kind: params.choice("kind", invalid, Kind::NAMES, Kind::ALL),
        prefix: params.id("prefix").map(Into::into),
        author: params.get("author").map(Into::into),
        is_forced: params.choice("forced", invalid, &["true"], [()]).is_some(),
        disputes: params.choice(
            "dispute",
            invalid,
            DISPUTES,
            [
                &[Dispute::Open][..],
                &[Dispute::Won],
                &[Dispute::Lost],
                &[Dispute::Open, Dispute::Won, Dispute::Lost],
            ],
        ),
        ledger: params.id("ledger").map(Into::into),
        metadata: params.metadata(),
        dates,
        zone,
    };
    check(params, &query, media);
    if flag(params, STEPS) == Some(true) {
        if query.metadata.is_empty() {
            params.wrong(STEPS, "\"steps\" needs a search by metadata.NAME");
        }
        if !query.is_plain() {
            params.wrong(STEPS, "these filters need \"inherit\" instead of \"steps\"");
        }
        // The default status does not keep holds and voids from leading to their steps.
        query.status.take_if(|status| *status == Status::Posted);
        query.listed = Listed::Steps;
    }
    query
}

fn check(params: &mut Params<'_>, query: &TransferQuery, media: &str) {
    if query.account.is_none()
        && query.ledger.is_none()
        && query.metadata.is_empty()
        && query.is_plain()
    {
        params.wrong(
            "account",
            "\"account\" is missing: transfers are listed by account, ledger or metadata.NAME",
        );
    }
    if query.account.is_none() && query.side != Side::Any {
        params.wrong("side", "\"side\" needs an \"account\"");
    }
    // A program that posts the file again would move their money.
    if media == CSV && params.get(LAYOUT).is_none() && query.recorded() == ListScope::All {
        params.wrong(
            "status",
            "holds, adjustments, voids and refusals are listed as JSON, NDJSON or a spreadsheet",
        );
    }
    if query.listed == Listed::Transfers && query.inherits && query.metadata.is_empty() {
        params.wrong(INHERIT, "\"inherit\" needs a search by metadata.NAME");
    }
}

/// Returns the text whose hash a cursor of this list has. Nodes continue each other's lists during an upgrade, so it must
/// not change.
pub fn fingerprint(query: &TransferQuery) -> String {
    let TransferQuery {
        listed,
        order,
        account,
        side,
        prefix,
        ledger,
        code,
        from_ns,
        to_ns,
        dates,
        zone,
        metadata,
        inherits,
        kind,
        status,
        author,
        is_forced,
        disputes,
    } = query;
    let account = account.as_deref().unwrap_or_default();
    let mut text = format!(
        "Filter {{ account: {account:?}, order: {order:?}, side: {side:?}, code: {code:?}, from: {from_ns:?}, to: {to_ns:?} }}"
    );
    let is_plain = query.is_plain() || *listed == Listed::Steps;
    let is_held = is_plain && query.is_of_open_holds();
    if is_held || ledger.is_some() || !metadata.is_empty() {
        text +=
            &format!("Search {{ is_held: {is_held}, ledger: {ledger:?}, metadata: {metadata:?} }}");
    }
    if let Some(dates) = dates {
        let [from, to] = [dates.from, dates.to].map(|day| day.as_ref().map(Day::to_string));
        text += &format!("Days {{ from: {from:?}, to: {to:?} }}");
    }
    if *listed == Listed::Steps {
        text += STEPS;
    }
    if !is_plain {
        let kind = kind.map(Kind::name);
        text += &format!(
            "Narrowing {{ listed: {listed:?}, status: {status:?}, kind: {kind:?}, prefix: {prefix:?}, author: {author:?}, \
             is_forced: {is_forced}, inherits: {inherits} }}"
        );
    }
    text += match disputes.unwrap_or_default() {
        [] => "",
        [only] => only.name(),
        // This is the text of 0.1.7 for `any`.
        _ => "openwon",
    };
    text + zone.map_or("", |zone| zone.name())
}
