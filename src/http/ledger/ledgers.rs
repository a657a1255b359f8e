//! The endpoints for ledgers and their accounts. A ledger is a set of accounts in the same asset.

use std::borrow::Cow;

use quorate_client::api::answer::{Created, Indexed, Page};
use quorate_client::api::ledgers::{AccountState, Ledger, LedgerBody};
use quorate_client::api::sums::{net, signed};
use quorate_client::api::{ledgers, schema};
use quorate_machine::calendar::rfc3339;
use quorate_machine::zone::Zone;
use quorate_machine::{
    ASSET_LEN_MAX, Balance, Command, Fault, Limits, NewAccount, NewLedger, NormalSide, Refusal,
    Reply, SCALE_MAX, personal, reply,
};
use quorate_raft::Written;
use quorate_storage::state::{
    AccountRow, AccountWithCredit, At, LedgerRow, ReadFault, Reading, View,
};
use serde_json::json;

use crate::access::{Access, Need, READ_ALL_LEDGERS, Scope, WRITE_LEDGER};
use crate::app::Shared;
use crate::core::{
    ApiError, ClientRequest, Code, Cost, Place, Range, Repeat, Response, Result, Rules, Shown,
    list_params,
};
use crate::idempotency::{write, write_if};
use crate::input::amount::SentAmount;
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::ledger::metadata::{metadata_pairs, original_metadata, read_account_metadata, shown};
use crate::ledger::{dates, describe_differences, scales};
use crate::openapi::Operation;
use crate::routes::Routes;

pub const LEDGERS: &str = "/v1/ledgers/";

pub fn routes() -> Routes {
    let about = |id, summary, description| Operation::new(id, "ledgers", summary, description);
    let example = json!({ "id": "usd", "asset": "USD", "scale": 2, "time_zone": "Europe/Berlin" });
    Routes::default()
        .route(
            "POST /v1/ledgers",
            Rules::write(Need::Whole(&[(Scope::Ledger, Access::Write)]), Repeat::ById),
            create_ledger,
            about(
                "createLedger",
                "Create a ledger",
                "A ledger is a set of accounts in one asset. Because of the id, the request can be repeated safely.",
            )
            .writes()
            .takes(describe(new_ledger), example)
            .answers::<Created<LedgerBody>>(201, "The ledger was created.")
            .answers::<Created<LedgerBody>>(200, "The ledger already exists with the same fields.")
            .sends(&["Location"]),
        )
        .route(
            "GET /v1/ledgers",
            Rules::read(READ_ALL_LEDGERS),
            list_ledgers,
            about("listLedgers", "List ledgers", "The ledgers are sorted by id.")
                .reads()
                .pages()
                .answers::<Page<LedgerBody>>(200, "A page of ledgers."),
        )
        .route(
            "GET /v1/ledgers/{id}",
            Rules::read(READ_ALL_LEDGERS),
            show_ledger,
            about("getLedger", "Get a ledger", "The answer includes the totals.")
                .reads()
                .path("id", "The ledger.", schema::id())
                .answers::<Indexed<LedgerBody>>(200, "The ledger."),
        )
        .merge(account_routes())
}

fn account_routes() -> Routes {
    let about = |id, summary, description| Operation::new(id, "accounts", summary, description);
    let example = json!({
        "id": "users:alice", "ledger": "usd", "code": 2, "limits": { "debits_must_not_exceed_credits": true },
    });
    Routes::default()
        .route(
            "POST /v1/accounts",
            Rules::write(WRITE_LEDGER, Repeat::ById),
            create_account,
            about(
                "createAccount",
                "Create an account",
                "The normal side never changes, and a limit can be added later but not removed. Because of the id, the \
                 request can be repeated safely. A token with a prefix creates only accounts with the limit \
                 `debits_must_not_exceed_credits` and without credit.",
            )
            .writes()
            .takes(describe(new_account), example)
            .answers::<Created<AccountState>>(201, "The account was created.")
            .answers::<Created<AccountState>>(200, "The account already exists with the same fields.")
            .sends(&["Location"]),
        )
}

async fn create_ledger(app: &Shared, call: &ClientRequest) -> Result {
    call.expect_json()?;
    let terms = call.terms("POST /v1/ledgers")?;
    let draft = read_object(&call.body, new_ledger)?;
    let (id, url) = (&draft.id, format!("{LEDGERS}{}", draft.id));
    let pending = write(app, call, &terms, draft.command());
    let written = pending.await.map_err(|error| error.check(|| url.clone()))?;
    let found = app.state.point(|view| find_ledger(view, id))?.value;
    let sent_zone = draft.zone.map(|zone| zone.name().to_owned());
    match (&written.reply, found) {
        (&Reply::Ledger { existence, totals }, Some(mut value)) => {
            // The stored ledger may already show later writes, so its totals come from the reply to this write.
            value.ledger.totals = totals.into();
            if existence == reply::Existence::Created {
                value.time_zone = sent_zone;
            }
            let index = written.index;
            Ok(Response::created(
                existence,
                &written,
                &url,
                At { index, value },
            ))
        }
        (Reply::Ledger { .. }, None) => Err(ApiError::lost("ledger")),
        (
            Reply::Refused(Refusal::OtherTimeZone),
            Some(LedgerBody {
                time_zone: None, ..
            }),
        ) => {
            let detail = format!(
                "Ledger {id} already exists without a time zone: give it one with PUT {url}/time-zone, or with quorate ledger set"
            );
            Err(ApiError::refused(&written).explained(detail))
        }
        (
            Reply::Refused(Refusal::ExistsWithDifferentFields { .. } | Refusal::OtherTimeZone),
            Some(LedgerBody { ledger, time_zone }),
        ) => {
            let zone = time_zone.unwrap_or_else(|| "absent".to_owned());
            Err(ApiError::refused(&written).explained(describe_differences(
                "Ledger",
                id,
                &[
                    ("asset", &ledger.asset, &draft.asset),
                    ("scale", &ledger.scale, &draft.scale),
                    ("time_zone", &zone, sent_zone.as_ref().unwrap_or(&zone)),
                ],
            )))
        }
        _ => Err(ApiError::refused(&written)),
    }
}

/// Returns the ledger `id` with its totals and its time zone in one state.
fn find_ledger(view: &View, id: &str) -> Result<At<Option<LedgerBody>>> {
    let At { index, value } = view.ledger(id)?;
    view.read(Some(index), |reading| {
        let body = value.clone().map(|row| ledger_body(reading, row));
        Ok(body.transpose()?)
    })
}

/// Returns a ledger as responses show it.
pub fn ledger_body(reading: &Reading<'_>, row: LedgerRow) -> Result<LedgerBody, Fault> {
    Ok(LedgerBody {
        time_zone: reading.time_zone(&row.id)?,
        ledger: Ledger::from(row),
    })
}

/// The ledger that a request body describes.
pub struct LedgerDraft<'a> {
    id: Cow<'a, str>,
    asset: Cow<'a, str>,
    scale: u8,
    zone: Option<Zone>,
}

impl LedgerDraft<'_> {
    /// Returns the command that creates the ledger.
    pub fn command(&self) -> Command<'_> {
        let ledger = NewLedger {
            id: &self.id,
            asset: &self.asset,
            scale: self.scale,
        };
        match self.zone {
            None => Command::CreateLedger(ledger),
            Some(zone) => Command::CreateLedgerInZone {
                ledger,
                time_zone: zone.name(),
            },
        }
    }
}

/// Reads the fields of a new ledger.
pub fn new_ledger<'a>(fields: &mut Fields<'_, 'a>) -> LedgerDraft<'a> {
    let id = fields.about("The id, chosen by the client.").id("id");
    let wanted = "1 to 16 characters of [A-Za-z0-9._-]";
    let asset = fields
        .about("The asset of all accounts in the ledger, such as `USD`.")
        .text("asset", wanted, schema::asset, is_asset);
    let scale = fields
        .about("The decimal places of the minor unit, in which responses give amounts: with 2, `1250` stands for 12.50.")
        .integer("scale", u32::from(SCALE_MAX));
    let scale = u8::try_from(scale).expect("bounded by SCALE_MAX");
    let about = "The time zone in which the days of the ledger begin, for ever. Without it, they are in UTC until the ledger \
        gets one, at the latest with its first close.";
    let zone = dates::read_zone(fields.about(about));
    LedgerDraft {
        id,
        asset,
        scale,
        zone,
    }
}

fn is_asset(asset: &str) -> bool {
    (1..=ASSET_LEN_MAX).contains(&asset.len())
        && asset
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b))
}

async fn list_ledgers(app: &Shared, call: &ClientRequest) -> Result {
    let mut params = call.params(&list_params(&[]));
    let terms = call.read_terms(&mut params);
    let range = Range::read(app.positions(), &mut params, "ledgers", &[])?;
    params.problems.finish()?;
    let permit = app.permit(call, terms).await?;
    let (after, limit) = (range.after.clone(), range.limit + 1);
    // The stored totals exist only for the present, so they decide about the state.
    let read = permit.reader().read(Cost::Long, move |view| {
        let At { index, value } = view.ledgers(after.as_deref(), limit)?;
        view.read(Some(index), |reading| {
            let bodies = value.iter().map(|row| ledger_body(reading, row.clone()));
            Ok(bodies.collect::<Result<Vec<_>, _>>()?)
        })
    });
    let At { index, value: rows } = read.await?;
    let shown = permit.up_to(index);
    let page = range.page(
        shown.index(),
        rows,
        |row| row.ledger.id.clone(),
        |body| body,
    );
    Ok(Response::page(call, &page).read(&shown))
}

async fn show_ledger(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(LEDGERS)?;
    let terms = call.only_read_terms()?;
    let permit = app.permit(call, terms).await?;
    let (body, shown) = permit.point(|view| find_ledger(view, &id))?;
    Response::found(body, Code::LedgerNotFound, &id, &shown)
}

pub const ACCOUNTS: &str = "/v1/accounts/";

/// Returns `balance` on the normal side of the account `row`, as a decimal number.
pub fn balance_text(row: &AccountRow, balance: Balance) -> String {
    net(row.limits.normal_side(), balance, row.scale)
}

/// Returns an account as responses show it.
pub fn account_body(
    AccountWithCredit {
        row,
        credit_limit,
        freeze,
    }: AccountWithCredit,
) -> AccountState {
    let side = row.limits.normal_side();
    let (sign, size) = signed(side, row.balance);
    // Held money is missing on the normal side, so it counts on the other one.
    let Balance { debits, credits } = row.balance;
    let counted = match side {
        NormalSide::Debit => Balance {
            debits,
            credits: credits.saturating_add(row.pending.credits),
        },
        NormalSide::Credit => Balance {
            debits: debits.saturating_add(row.pending.debits),
            credits,
        },
    };
    let (free_sign, free) = signed(side, counted);
    let spendable = credit_limit.map(|limit| {
        if free_sign.is_empty() {
            // No transfer can move more than the largest amount.
            return free.saturating_add(limit).to_string();
        }
        let sign = if limit < free { "-" } else { "" };
        format!("{sign}{}", limit.abs_diff(free))
    });
    let display = balance_text(&row, row.balance);
    let account = ledgers::Account {
        id: row.id,
        ledger: row.ledger,
        code: row.code,
        normal_side: side.name().to_owned(),
        limits: row.limits.into(),
        balance: ledgers::Balance {
            sums: row.balance.into(),
            balance: format!("{sign}{size}"),
            display,
            asset: row.asset,
        },
        created_at: rfc3339(row.created_ns),
        created_index: row.created.index,
    };
    AccountState {
        account,
        metadata: metadata_pairs(&row.metadata),
        erasable: row.erasable,
        closed: row.is_closed,
        frozen: freeze.map(Into::into),
        debits_pending: Some(row.pending.debits),
        credits_pending: Some(row.pending.credits),
        available: Some(format!("{free_sign}{free}")),
        credit_limit,
        spendable,
        is_final: None,
    }
}

async fn create_account(app: &Shared, call: &ClientRequest) -> Result {
    call.expect_json()?;
    let terms = call.terms("POST /v1/accounts")?;
    let AccountDraft {
        id,
        ledger,
        code,
        limits,
        metadata,
        credit_limit,
    } = read_object(&call.body, new_account)?;
    call.check_access(Scope::Ledger, Access::Write, &id)?;
    let scale = scales::of_ledger(app, &ledger, terms.deadline);
    let credit_limit = resolve_credit_limit(credit_limit, scale).await?;
    let new = NewAccount {
        id: &id,
        ledger: &ledger,
        code,
        limits,
        metadata: &metadata,
    };
    let command = match credit_limit {
        None => Command::CreateAccount(new),
        Some(credit_limit) => Command::CreateAccountWithCredit {
            account: new,
            credit_limit,
        },
    };
    let mut permission = call.caller.check_command(&command);
    // No account is ever removed, so the command cannot create this one. A program can thus repeat at each start what another token
    // has had to create for it.
    if permission.is_err() && scales::of_account(app, &id, terms.deadline).await.is_ok() {
        permission = Ok(());
    }
    let pending = write_if(permission, app, call, &terms, command);
    let written = pending
        .await
        .map_err(|error| error.check(|| format!("{ACCOUNTS}{id}")))?;
    match written.reply {
        Reply::Account { existence, .. } => {
            let mut account = account_after(app, &written, &id).await?;
            if existence == reply::Existence::Created {
                // The request describes a new account completely, so a repetition always gets the first response.
                let row = AccountRow {
                    limits,
                    balance: Balance::default(),
                    pending: Balance::default(),
                    metadata: personal::with_values_of(&metadata, &account.value.row.metadata)
                        .into_owned(),
                    is_closed: false,
                    ..account.value.row
                };
                account.value = AccountWithCredit {
                    credit_limit,
                    ..row.into()
                };
                account.index = written.index;
            }
            let url = format!("{ACCOUNTS}{id}");
            Ok(Response::created(
                existence,
                &written,
                &url,
                account.map(account_body),
            ))
        }
        Reply::Refused(refusal) => {
            let refused = ApiError::refused(&written);
            Err(match refusal {
                Refusal::LedgerNotFound => {
                    refused.explained(format!("Ledger {ledger} does not exist"))
                }
                Refusal::ExistsWithDifferentFields { fields } => {
                    let read = |view: &View| view.read(None, |reading| reading.account(&id));
                    match app.state.point(read)?.value {
                        Some(AccountWithCredit { row, .. }) => {
                            refused.explained(differences(&row, &new, credit_limit, fields))
                        }
                        None => refused,
                    }
                }
                _ => refused,
            })
        }
        _ => Err(ApiError::refused(&written)),
    }
}

/// Returns the account `id` with its personal values.
pub fn shown_account(
    reading: &Reading<'_>,
    id: &str,
) -> Result<Option<AccountWithCredit>, ReadFault> {
    let mut account = reading.account(id)?;
    if let Some(account) = &mut account {
        reading.fill_account(&mut account.row)?;
    }
    Ok(account)
}

/// Returns the account `id` for the response to a write that has found it.
pub async fn account_after(
    app: &Shared,
    written: &Written,
    id: &str,
) -> Result<At<AccountWithCredit>> {
    let id = id.to_owned();
    let At { index, value } = app
        .state
        .reader()
        .ledger_after(written, Cost::Point, move |reading| {
            Ok(shown_account(reading, &id)?)
        })
        .await?;
    let value = value.ok_or_else(|| ApiError::lost("account"))?;
    Ok(At { index, value })
}

/// Describes the differences between the request `new` and the existing account. They are in `fields`, as bits of `reply::fields`.
fn differences(
    row: &AccountRow,
    new: &NewAccount<'_>,
    credit_limit: Option<u128>,
    fields: u16,
) -> String {
    let limits = new.limits;
    let sent = credit_limit.map_or_else(|| "absent".to_owned(), |limit| limit.to_string());
    // The request is compared with the first limits and the first credit limit, which reads do not show.
    let differs = fields & reply::fields::LIMITS != 0;
    let present = if differs { row.limits } else { limits };
    let is_other = differs && present == limits;
    let first = if is_other { "different" } else { &sent };
    describe_differences(
        "Account",
        &row.id,
        &[
            ("ledger", &row.ledger, &new.ledger),
            ("code", &row.code, &new.code),
            (
                "limits.debits_must_not_exceed_credits",
                &present.debits_must_not_exceed_credits,
                &limits.debits_must_not_exceed_credits,
            ),
            (
                "limits.credits_must_not_exceed_debits",
                &present.credits_must_not_exceed_debits,
                &limits.credits_must_not_exceed_debits,
            ),
            (
                "normal_side",
                &present.normal_side().name(),
                &limits.normal_side().name(),
            ),
            ("the original credit_limit or limits", &first, &sent),
            (
                "metadata",
                &original_metadata(&row.metadata, new.metadata, fields),
                &shown(new.metadata),
            ),
        ],
    )
}

/// The account that a request body describes.
pub struct AccountDraft<'a> {
    pub id: Cow<'a, str>,
    pub ledger: Cow<'a, str>,
    pub code: u32,
    pub limits: Limits,
    pub credit_limit: Option<SentAmount>,
    pub metadata: Cow<'a, str>,
}

/// Reads the fields of a new account.
pub fn new_account<'a>(fields: &mut Fields<'_, 'a>) -> AccountDraft<'a> {
    let mut draft = AccountDraft {
        id: fields.about("The id, chosen by the client.").id("id"),
        ledger: fields.about("The id of the ledger.").id("ledger"),
        code: fields
            .about("A number of your choice. The default is 0.")
            .optional_integer("code", u32::MAX),
        limits: fields
            .about("Limits on the balance. Without them, it can have any value.")
            .object("limits", limits),
        credit_limit: fields
            .about(
                "How far the balance may go below zero, holds included, such as `50.00`. It implies \
                 `debits_must_not_exceed_credits`, or the other limit if the normal side is `debit`.",
            )
            .amount("credit_limit"),
        metadata: read_account_metadata(fields),
    };
    const SIDES: [&str; 2] = [NormalSide::Debit.name(), NormalSide::Credit.name()];
    let side = fields
        .about(
            "The side that increases the balance, for ever: `debit` for cash, a bank account or an expense. The default is `debit` if \
             the only limit is `credits_must_not_exceed_debits`, and otherwise `credit`.",
        )
        .choice("normal_side", &SIDES, NormalSide::parse);
    match draft
        .limits
        .of_new_account(side, draft.credit_limit.is_some())
    {
        Some(limits) => draft.limits = limits,
        None => fields.wrong("credit_limit", NEEDS_ONE_LIMIT),
    }
    draft
}

/// Description of the refusal of a credit limit that does not fit the limits of its account.
pub const NEEDS_ONE_LIMIT: &str = "A credit limit needs an account with exactly one of the two limits: the one that keeps its balance from going below zero";

/// Converts the field `credit_limit` to minor units. Only a decimal amount awaits `scale`.
pub async fn resolve_credit_limit(
    sent: Option<SentAmount>,
    scale: impl Future<Output = Result<u8>>,
) -> Result<Option<u128>> {
    let wrong = |why: String| ApiError::invalid(Place::Pointer("/credit_limit".to_owned()), why);
    match sent {
        None => Ok(None),
        Some(SentAmount::Minor(units)) => Ok(Some(units)),
        Some(decimal) => decimal
            .minor("credit_limit", scale.await?)
            .map(Some)
            .map_err(wrong),
    }
}

/// Reads the object `limits` of a request.
pub fn limits(fields: &mut Fields<'_, '_>) -> Limits {
    Limits {
        debits_must_not_exceed_credits: fields
            .about("For a wallet that must not be overdrawn.")
            .flag("debits_must_not_exceed_credits"),
        credits_must_not_exceed_debits: fields
            .about("For a loan or a cash box.")
            .flag("credits_must_not_exceed_debits"),
        is_side_reversed: false,
    }
}

/// Checks that the ledger in the filter of a list exists. A misspelt id must not look like an empty ledger.
pub fn check_ledger(reading: &Reading<'_>, id: Option<&str>, shown: &Shown) -> Result<()> {
    match id {
        Some(id) if reading.ledger(id)?.is_none() => {
            Err(ApiError::absent(Code::LedgerNotFound, id, shown))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use quorate_client::api::ledgers::TrialBalance;
    use quorate_machine::{Balance, Position};

    use super::*;

    #[test]
    fn a_trial_balance_shows_whether_it_balances() {
        let sums = |debits, credits| Balance { debits, credits };
        let trial = |totals, summed| {
            let ledger = LedgerRow {
                id: "usd".into(),
                asset: "USD".into(),
                scale: 2,
                created: Position {
                    index: 1,
                    record: 0,
                },
                created_ns: 0,
                totals,
            };
            TrialBalance::from(quorate_storage::state::TrialBalance {
                ledger,
                summed,
                accounts: 2,
            })
            .balanced
        };
        assert!(trial(sums(5, 5), sums(5, 5)));
        assert!(!trial(sums(5, 5), sums(5, 4)));
        assert!(!trial(sums(5, 5), sums(4, 4)));
        assert!(!trial(sums(5, 4), sums(5, 4)));
    }

    #[test]
    fn a_balance_is_counted_on_the_normal_side_and_never_overflows() {
        let sums = |debits, credits| Balance { debits, credits };
        assert_eq!(signed(NormalSide::Credit, sums(10, 50)), ("", 40));
        assert_eq!(signed(NormalSide::Debit, sums(10, 50)), ("-", 40));
        assert_eq!(
            signed(NormalSide::Debit, sums(u128::MAX, 0)),
            ("", u128::MAX)
        );
        assert_eq!(
            signed(NormalSide::Credit, sums(u128::MAX, 0)),
            ("-", u128::MAX)
        );
    }
}
