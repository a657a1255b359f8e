//! The endpoints that show and list accounts, now or in the past.

mod sheet;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::convert::identity;
use std::time::Instant;

use quorate_client::api::answer::{Indexed, Page};
use quorate_client::api::ledgers::AccountBody;
use quorate_client::api::schema;
use quorate_machine::metadata::pairs;
use quorate_machine::mutants::Mutant;
use quorate_machine::{Fault, id, mutants};
use quorate_storage::state::{
    AccountRow, AccountWithCredit, At, BalanceReader, Span, Standing, View,
};

use crate::access::{Access, READ_LEDGER, Scope};
use crate::app::{Shared, blocking};
use crate::core::{
    ClientRequest, Code, METADATA, Params, READ_PARAMS, Range, Response, Result, Rules, list_params,
};
use crate::ledger::dates::describe_zone;
use crate::ledger::ledgers::{ACCOUNTS, account_body, check_ledger};
use crate::ledger::past::{self, CUTOFF, Cutoff, MOMENT, Past, in_time};
use crate::ledger::spreadsheet::{self, CSV, JSON_OR_CSV, LAYOUT};
use crate::openapi::Operation;
use crate::routes::Routes;

const STATUSES: &[&str; 3] = &["negative", "frozen", "closed"];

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
            .query(METADATA, "Only accounts with this metadata, such as `metadata.customer=9`.", schema::text())
            .answers_also::<Page<AccountBody>>(200, "A page of accounts, or all as a spreadsheet.", &[(CSV, schema::text())]),
        )
        .route(
            "GET /v1/accounts/{id}",
            Rules::read(READ_LEDGER),
            show_account,
            describe_zone(past::describe(about("getAccount", "Get an account", "The answer includes the balance.")))
                .reads()
                .path("id", "The account.", schema::id())
                .answers::<Indexed<AccountBody>>(200, "The account."),
        )
}

async fn list_accounts(app: &Shared, call: &ClientRequest) -> Result {
    let filters = [
        &[
            "ledger", "prefix", "ids", "code", "status", METADATA, LAYOUT,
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
    let wanted = Wanted {
        ledger: params.id("ledger").map(Cow::into_owned),
        prefix: params.get("prefix").unwrap_or_default().into_owned(),
        code: params.number("code"),
    };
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
    // Without newer parameters, the text must stay the same, because cursors of older nodes depend on it.
    let named = params.get("ids").unwrap_or_default();
    let shown = moment.map_or_else(String::new, |moment| format!("{moment:?}{day}"));
    let ids = ids(&mut params);
    let metadata = params.metadata();
    let mut range = Range::read(
        &mut params,
        "accounts",
        &[&format!("{wanted:?}{named}{shown}{metadata}{status}")],
    );
    // The cursor of a list about the past begins with the log index that all its pages show.
    let mut page = None;
    if let (Some(_), Some(after)) = (moment, &range.after) {
        let (index, after) = after.split_once(':').unwrap_or_default();
        page = index.parse().ok();
        range.after = Some(after.to_owned());
    }
    params.problems.finish()?;
    match &ids {
        None => call.check_access(Scope::Ledger, Access::Read, &wanted.prefix)?,
        Some(ids) => ids
            .iter()
            .try_for_each(|id| call.check_access(Scope::Ledger, Access::Read, id))?,
    }
    let (permit, past) = past::permit(app, terms, moment, page).await?;
    app.take_turn(call).await?;
    let (view, after, limit) = (app.raft.view(), range.after.clone(), range.limit);
    check_ledger(&view, wanted.ledger.as_deref(), &permit)?;
    let closed = wanted
        .ledger
        .as_deref()
        .map(|ledger| cutoff.closed_state(&view, ledger))
        .transpose()?
        .flatten();
    // A list that began before the close stays at its log index.
    let past = closed
        .filter(|closed| page.is_none_or(|page| page == closed.index))
        .or(past);
    let source = move |view: &View, after, limit| match standing {
        Some(standing) => look_in(
            view,
            standing,
            |row| {
                wanted.accepts(row, &metadata)
                    && ids.as_ref().is_none_or(|ids| ids.contains(&row.id))
            },
            after,
            limit,
        ),
        None => look(view, &wanted, ids.as_ref(), &metadata, after, limit),
    };
    if is_spreadsheet {
        let source = Box::new(move |view: &View, after| {
            source(view, after, CHUNK).map(Found::without_credit)
        });
        return sheet::answer(call, view, source, cutoff, past, &permit).await;
    }
    let (index, rows, more) = blocking(move || {
        let found = source(&view, after, limit)?;
        let rows = match past {
            Some(past) => {
                let rows = found.rows.into_iter().map(|account| account.row).collect();
                past_accounts(&view, rows, &cutoff, past, terms.deadline)
            }
            None => Ok(found.rows.into_iter().map(account_body).collect()),
        };
        Ok(rows.map(|rows| (found.index, rows, found.more)))
    })
    .await??;
    let (index, more) = match past {
        Some(Past { index, .. }) => (index, more.map(|id| format!("{index}:{id}"))),
        None => (index, more),
    };
    let page = range.page_to(index, rows, more);
    Ok(Response::page(call, &page).read(index, &permit))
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

/// The filters of a list of accounts.
#[derive(Debug)]
struct Wanted {
    ledger: Option<String>,
    prefix: String,
    code: Option<u32>,
}

impl Wanted {
    /// Returns whether `row` meets the filters, and has all pairs of `metadata`.
    fn accepts(&self, row: &AccountRow, metadata: &str) -> bool {
        self.ledger
            .as_ref()
            .is_none_or(|ledger| *ledger == row.ledger)
            && row.id.starts_with(&self.prefix)
            && self.code.is_none_or(|code| code == row.code)
            && pairs(metadata).all(|wanted| pairs(&row.metadata).any(|pair| pair == wanted))
    }
}

/// The accounts that were found for one page of a list.
struct Found<R = AccountRow> {
    /// Log index of the state that the balances belong to.
    index: u64,
    rows: Vec<R>,
    /// Id of the last scanned account. `None` if no further account can match.
    more: Option<String>,
}

impl Found<AccountWithCredit> {
    fn without_credit(self) -> Found {
        let Found { index, rows, more } = self;
        let rows = rows.into_iter().map(|account| account.row).collect();
        Found { index, rows, more }
    }
}

/// Maximum number of accounts that are scanned for one page.
const SCAN_MAX: usize = 10_000;
/// Number of accounts that are read together, from the state at one log index.
const CHUNK: usize = 1000;

/// Returns up to `limit` accounts that match the filters in `wanted`, have one of the `ids`, if given, and have all pairs of
/// `metadata`. The list begins after the id `after`. The accounts come from one index in chunks, and are then compared with the other
/// filters.
///
/// Each chunk can show the state at a different log index. All balances on a page must belong to the same log index, so the page
/// ends with the first chunk that contains a match.
fn look(
    view: &View,
    wanted: &Wanted,
    ids: Option<&BTreeSet<String>>,
    metadata: &str,
    mut after: Option<String>,
    limit: usize,
) -> Result<Found<AccountWithCredit>, Fault> {
    let mut looked_at = 0;
    loop {
        let count = match wanted.code.is_some() || !metadata.is_empty() {
            true => CHUNK,
            false => limit,
        };
        let (ledger, prefix) = (wanted.ledger.as_deref(), &wanted.prefix);
        let with = match ids {
            Some(_) => None,
            None => candidates(view, wanted, metadata, after.as_deref(), count + 1)?,
        };
        let named = with.as_ref().or(ids);
        let read = || view.accounts_with_credit(ledger, prefix, named, after.as_deref(), count + 1);
        let looked = read()?;
        let (mut rows, index) = (looked.value, looked.index);
        if mutants::on(Mutant::BankReadTorn) {
            std::thread::sleep(std::time::Duration::from_millis(5));
            let later = read()?;
            let half = rows.len() / 2;
            rows.splice(half.., later.value.into_iter().skip(half));
        }
        // Accounts of other ledgers are missing in `rows`, but not in `with`.
        let mut more = match &with {
            Some(with) => with
                .iter()
                .nth(count)
                .and(with.iter().nth(count - 1))
                .cloned(),
            None => (rows.len() > count).then(|| rows[count - 1].row.id.clone()),
        };
        looked_at += with.as_ref().map_or(rows.len(), BTreeSet::len);
        rows.retain(|AccountWithCredit { row, .. }| {
            more.as_ref().is_none_or(|last| row.id <= *last) && wanted.accepts(row, metadata)
        });
        if rows.len() > limit {
            rows.truncate(limit);
            more = rows.last().map(|last| last.row.id.clone());
        }
        if !rows.is_empty() || more.is_none() || looked_at >= SCAN_MAX {
            return Ok(Found { index, rows, more });
        }
        after = more;
    }
}

/// Does the same as [`look`] for the accounts with a `standing`. A page ends at the number of an
/// account, because the last one that was compared may be hidden from the client.
fn look_in(
    view: &View,
    standing: Standing,
    accepts: impl Fn(&AccountRow) -> bool,
    after: Option<String>,
    limit: usize,
) -> Result<Found<AccountWithCredit>, Fault> {
    /// No entry is applied while this many accounts are read.
    const AT_ONCE: usize = 256;
    let mut after = after
        .and_then(|number| number.parse::<u32>().ok())
        .map_or(0, u64::from);
    let mut looked_at = 0;
    loop {
        let At {
            index,
            value: mut found,
        } = view.accounts_in(standing, after, AT_ONCE)?;
        let mut more = found.get(AT_ONCE - 1).map(|(number, _)| *number);
        found.retain(|(_, account)| accepts(&account.row));
        if found.len() > limit {
            found.truncate(limit);
            more = found.last().map(|(number, _)| *number);
        }
        looked_at += AT_ONCE;
        match more {
            Some(last) if found.is_empty() && looked_at < SCAN_MAX => after = last,
            _ => {
                let rows = found.into_iter().map(|(_, account)| account).collect();
                return Ok(Found {
                    index,
                    rows,
                    more: more.map(|number| number.to_string()),
                });
            }
        }
    }
}

/// Returns the next `count` ids that a search for `metadata` must compare, or `None` if there is no metadata. Each pair and each ledger has
/// a list of its accounts. The ids come from the list in which they lead furthest, because the fewest accounts need to be compared there.
fn candidates(
    view: &View,
    wanted: &Wanted,
    metadata: &str,
    after: Option<&str>,
    count: usize,
) -> Result<Option<BTreeSet<String>>, Fault> {
    if metadata.is_empty() {
        return Ok(None);
    }
    let of_pairs =
        pairs(metadata).map(|pair| view.accounts_with(pair, &wanted.prefix, after, count));
    let of_ledger = wanted.ledger.iter().map(|ledger| {
        let rows = view.accounts(Some(ledger), &wanted.prefix, None, after, count)?;
        Ok(rows.value.into_iter().map(|row| row.id).collect())
    });
    let mut best = BTreeSet::new();
    for list in of_pairs.chain(of_ledger) {
        let list = list?;
        if list.len() < count {
            return Ok(Some(list));
        }
        if list.last() > best.last() {
            best = list;
        }
    }
    Ok(Some(best))
}

async fn show_account(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(ACCOUNTS)?;
    let mut params = call.params(&[READ_PARAMS, &MOMENT].concat());
    let terms = call.read_terms(&mut params);
    let moment = past::moment(&mut params);
    params.problems.finish()?;
    call.check_access(Scope::Ledger, Access::Read, &id)?;
    let (permit, past) = past::permit(app, terms, moment, None).await?;
    let view = app.raft.view();
    let found = view.account_with_credit(&id)?;
    let Some(past) = past else {
        return Response::found(found, account_body, Code::AccountNotFound, &id, &permit);
    };
    app.take_turn(call).await?;
    let exists = found.value.is_some();
    let account = move || match found.value {
        Some(account) => past_account(&view, account.row, past),
        None => Ok(None),
    };
    let found = At {
        index: past.index,
        value: blocking(account).await?,
    };
    let answer = Response::found(found, identity, Code::AccountNotFound, &id, &permit);
    answer.map_err(|absent| match exists {
        true => absent.explained(format!("{id:?} did not exist yet at that moment")),
        false => absent,
    })
}

/// Returns the account in `row` with its balance in the state `past`. Returns `None` if the account did not exist yet.
fn past_account(view: &View, row: AccountRow, past: Past) -> Result<Option<AccountBody>, Fault> {
    if row.created.index > past.index {
        return Ok(None);
    }
    let balance = view.balance_at(&row.id, past.index)?.unwrap_or_default();
    Ok(Some(past_body(AccountRow { balance, ..row }, past)))
}

/// Does the same as [`past_account`] for a page, with the transfers that `cutoff` selects.
fn past_accounts(
    view: &View,
    rows: Vec<AccountRow>,
    cutoff: &Cutoff,
    past: Past,
    deadline: Instant,
) -> Result<Vec<AccountBody>> {
    if cutoff.span.is_none() {
        let bodies = rows
            .into_iter()
            .filter_map(|row| past_account(view, row, past).transpose());
        return Ok(bodies.collect::<Result<_, Fault>>()?);
    }
    let rows = with_balances(&mut cutoff.reader(view, Some(past))?, rows, deadline)?;
    Ok(rows.into_iter().map(|row| past_body(row, past)).collect())
}

/// Returns the `rows` that existed at the log index of `reader`, with its balances.
fn with_balances(
    reader: &mut BalanceReader,
    mut rows: Vec<AccountRow>,
    deadline: Instant,
) -> Result<Vec<AccountRow>> {
    rows.retain(|row| row.created.index <= reader.index());
    let balances = reader.of(rows.iter().map(|row| row.id.as_str()), &in_time(deadline))?;
    for (row, balance) in rows.iter_mut().zip(balances) {
        row.balance = balance;
    }
    Ok(rows)
}

/// Returns an account with a past balance, without the fields that are known only for the present.
fn past_body(row: AccountRow, past: Past) -> AccountBody {
    AccountBody {
        debits_pending: None,
        credits_pending: None,
        available: None,
        is_final: Some(past.is_final),
        ..account_body(row.into())
    }
}
