//! The endpoints that show and list accounts, now or in the past.

mod report;
mod sheet;

use std::borrow::Cow;
use std::collections::BTreeSet;

use quorate_client::api::answer::{Indexed, Page};
use quorate_client::api::ledgers::AccountState;
use quorate_client::api::schema;
use quorate_machine::id;
use quorate_storage::state::{AccountQuery, Span, Standing, View};

use self::report::Report;
use crate::access::{Access, READ_LEDGER, Scope};
use crate::app::Shared;
use crate::core::{
    ClientRequest, Code, Cost, METADATA, Params, READ_PARAMS, Range, Response, Result, Rules,
    list_params,
};
use crate::ledger::ledgers::{ACCOUNTS, account_body, check_ledger, shown_account};
use crate::ledger::past::{CUTOFF, Cutoff, PastState};
use crate::ledger::spreadsheet::{self, CSV, JSON_OR_CSV, LAYOUT};
use crate::openapi::Operation;
use crate::routes::Routes;

const STATUSES: &[&str; 3] = &["negative", "frozen", "closed"];
const FIRST_OF: &[&str; 1] = &["ledger"];

pub fn routes() -> Routes {
    let about = |id, summary, description| Operation::new(id, "accounts", summary, description);
    Routes::default()
        .route(
            "GET /v1/accounts",
            Rules::read(READ_LEDGER),
            list_accounts,
            spreadsheet::describe(Cutoff::describe(about(
                "listAccounts",
                "List accounts",
                "The accounts are sorted by id. Each page shows the balances at its own `index`. With `at` or `at_index`, all pages show \
                 the same one.",
            )))
            .makes(JSON_OR_CSV)
            .reads()
            .pages()
            .sends(&["Quorate-Metadata-Index"])
            .query("ledger", "Only accounts of this ledger, which must exist.", schema::id())
            .query("prefix", "Only accounts whose id starts with this prefix.", schema::id_prefix())
            .query(
                "ids",
                "Only the accounts with these ids, which are separated by commas. Unknown ids are left out.",
                schema::pattern(
                    "^[A-Za-z0-9][A-Za-z0-9:_.@-]{0,127}(,[A-Za-z0-9][A-Za-z0-9:_.@-]{0,127})*$",
                ),
            )
            .query(
                "code",
                "Only accounts with this code. A page scans at most 10,000 accounts, so it can be short or empty even if more \
                 pages follow.",
                schema::small(),
            )
            .query(
                "status",
                "Only accounts that are now below zero on their normal side, frozen or closed, in the order of their creation.",
                schema::one_of(STATUSES),
            )
            .query(
                "first_of",
                "Only the first account with the prefix in each ledger. A token with a prefix finds its ledgers in this way.",
                schema::one_of(FIRST_OF),
            )
            .query(METADATA, "Only accounts with this metadata, such as `metadata.customer=9`.", schema::text())
            .answers_also::<Page<AccountState>>(200, "A page of accounts, or all as a spreadsheet.", &[(CSV, schema::text())]),
        )
        .route(
            "GET /v1/accounts/{id}",
            Rules::read(READ_LEDGER),
            show_account,
            Cutoff::describe(about("getAccount", "Get an account", "The answer includes the balance."))
                .reads()
                .sends(&["Quorate-Metadata-Index"])
                .path("id", "The account.", schema::id())
                .answers::<Indexed<AccountState>>(200, "The account."),
        )
}

async fn list_accounts(app: &Shared, call: &ClientRequest) -> Result {
    let filters = [
        &[
            "ledger", "prefix", "ids", "code", "status", "first_of", METADATA, LAYOUT,
        ],
        &CUTOFF[..],
    ]
    .concat();
    let mut params = call.params(&list_params(&filters));
    let terms = call.read_terms(&mut params);
    let is_spreadsheet = spreadsheet::replaces_json(call, &mut params)?;
    if is_spreadsheet {
        call.refuse_range()?;
        if params.get("limit").is_some() || params.get("cursor").is_some() {
            params.wrong(
                LAYOUT,
                "a spreadsheet has the whole list, without \"limit\" or \"cursor\"",
            );
        }
    }
    let ledger = params.id("ledger").map(Cow::into_owned);
    let prefix = params.get("prefix").unwrap_or_default().into_owned();
    let code = params.number("code");
    let cutoff = Cutoff::read(&mut params);
    let moment = cutoff.moment;
    let day = match cutoff.span {
        Some(Span::Before { to, zone }) => format!("{to}{}", zone.map_or("", |zone| zone.name())),
        _ => String::new(),
    };
    let standing = params.choice(
        "status",
        Code::InvalidValue,
        STATUSES,
        [Standing::Negative, Standing::Frozen, Standing::Closed],
    );
    if standing.is_some() && moment.is_some() {
        params.wrong(
            "status",
            "\"status\" describes the present, and excludes \"at\" and \"at_index\"",
        );
    }
    let status = params.get("status").unwrap_or_default();
    let named = params.get("ids").unwrap_or_default();
    let shown = moment.map_or_else(String::new, |moment| format!("{moment:?}{day}"));
    let ids = ids(&mut params);
    let first_of = params.choice("first_of", Code::InvalidValue, FIRST_OF, *FIRST_OF);
    if first_of.is_some() && ids.is_some() {
        params.wrong("first_of", "\"first_of\" excludes \"ids\"");
    }
    let metadata = params.metadata();
    // A cursor has the hash of this text. Nodes continue each other's lists during an upgrade, so it must not change.
    let filters = format!(
        "Wanted {{ ledger: {ledger:?}, prefix: {prefix:?}, code: {code:?} }}{named}{shown}{metadata}{status}{}",
        first_of.unwrap_or_default()
    );
    let mut range = Range::read(app.positions(), &mut params, "accounts", &[&filters])?;
    // The cursor of a list about the past begins with the log index that all its pages show.
    let mut page = None;
    if let (Some(_), Some(after)) = (moment, &range.after) {
        let (index, after) = after.split_once(':').unwrap_or_default();
        page = index.parse().ok();
        range.after = Some(after.to_owned());
    }
    params.problems.finish()?;
    match &ids {
        None => call.check_access(Scope::Ledger, Access::Read, &prefix)?,
        Some(ids) => ids
            .iter()
            .try_for_each(|id| call.check_access(Scope::Ledger, Access::Read, id))?,
    }
    let query = AccountQuery {
        ledger,
        prefix,
        ids,
        code,
        metadata,
        standing,
    };
    let (permit, mut report) = Report::begin(app, call, terms, query, cutoff, page).await?;
    if first_of.is_some() {
        let prefix = report.query.prefix.clone();
        let find = move |view: &View| first_of_each_ledger(view, &prefix);
        report.query.ids = Some(permit.reader().read(Cost::Long, find).await?);
    }
    let mut closed = None;
    if let Some(id) = report.query.ledger.clone() {
        // A ledger that is newer than the moment has an empty list, so it is looked up in the present.
        let present = permit
            .preliminary()
            .ledger(Cost::Long, move |reading, shown| {
                check_ledger(reading, Some(&id), shown)?;
                Ok(cutoff.closed_state(reading, &id)?)
            });
        (closed, _) = present.await?;
    }
    // A list that began before the close stays at its log index.
    closed.take_if(|closed| page.is_some_and(|page| page != closed.index));
    let permit = report.use_close(permit, closed);
    if is_spreadsheet {
        return sheet::answer(permit, report, call.needs_length).await;
    }
    let read = permit.page(app.limits.page_bytes_max, move |reading, shown, room| {
        let mut next = report.portions(reading)?;
        let (rows, more) = room.fill(range.limit, |after, count| {
            next(after.or(range.after.as_ref()).cloned(), count)
        })?;
        let more = match report.past {
            Some(PastState { index, .. }) => more.map(|id| format!("{index}:{id}")),
            None => more,
        };
        Ok(range.page_to(shown.index(), rows, more))
    });
    let (page, shown) = read.await?;
    Ok(Response::page(call, &page).read(&shown))
}

/// Returns the id of the first account with `prefix` in each ledger that has one.
fn first_of_each_ledger(view: &View, prefix: &str) -> Result<BTreeSet<String>> {
    let ledgers = view.ledgers(None, usize::MAX)?.value;
    let found: Result<_> = view.read(None, |reading| {
        let mut ids = BTreeSet::new();
        for ledger in &ledgers {
            let query = AccountQuery {
                ledger: Some(ledger.id.clone()),
                prefix: prefix.to_owned(),
                ..AccountQuery::default()
            };
            let first = reading.with_sums(reading.accounts(&query, None, 1)?.rows)?;
            ids.extend(first.into_iter().map(|account| account.row.id));
        }
        Ok(ids)
    });
    Ok(found?.value)
}

/// Returns the ids in the parameter `ids`, if given.
fn ids(params: &mut Params<'_>) -> Option<BTreeSet<String>> {
    let text = params.get("ids")?;
    let wrong = text.split(',').find(|id| !id::is_valid(id));
    if let Some(wrong) = wrong {
        let detail = format!("{wrong:?} is not an id");
        params.wrong("ids", detail);
    }
    Some(text.split(',').map(str::to_owned).collect())
}

async fn show_account(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(ACCOUNTS)?;
    let mut params = call.params(&[READ_PARAMS, &CUTOFF].concat());
    let terms = call.read_terms(&mut params);
    let cutoff = Cutoff::read(&mut params);
    params.problems.finish()?;
    call.check_access(Scope::Ledger, Access::Read, &id)?;
    if cutoff.moment.is_none() {
        let permit = app.permit(call, terms).await?;
        let read = |view: &View| view.read(None, |reading| shown_account(reading, &id));
        let (account, shown) = permit.point(read)?;
        return Response::found(
            account.map(account_body),
            Code::AccountNotFound,
            &id,
            &shown,
        );
    }
    let query = AccountQuery {
        ids: Some([id.to_string()].into()),
        ..AccountQuery::default()
    };
    let (permit, mut report) =
        Box::pin(Report::begin(app, call, terms, query, cutoff, None)).await?;
    let wanted = id.to_string();
    let present = permit.preliminary().ledger(Cost::Long, move |reading, _| {
        let Some(account) = reading.account(&wanted)? else {
            return Ok(None);
        };
        Ok(Some(cutoff.closed_state(reading, &account.row.ledger)?))
    });
    let (closed, _) = Box::pin(present).await?;
    let exists_now = closed.is_some();
    let permit = report.use_close(permit, closed.flatten());
    let read = permit.ledger(Cost::Long, move |reading, _| {
        report.portions(reading)?(None, 1)
    });
    let ((mut rows, _), shown) = Box::pin(read).await?;
    match Response::found(rows.pop(), Code::AccountNotFound, &id, &shown) {
        Err(absent) if exists_now => {
            Err(absent.explained(format!("{id:?} did not exist yet at that moment")))
        }
        response => response,
    }
}
