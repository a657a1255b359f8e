//! Sums over the accounts of a ledger: by the prefixes of their ids, and the trial balance.

use std::collections::BTreeMap;

use quorate_client::api::answer::Indexed;
use quorate_client::api::schema;
use quorate_client::api::sums::{Group, PrefixSums, TrialBalanceBody, net};
use quorate_interchange::record;
use quorate_machine::{Balance, NormalSide, decimal, id};
use quorate_storage::state::{AccountQuery, LedgerRow, Reading, TrialBalance};

use crate::access::{Access, READ_ALL_LEDGERS, READ_LEDGER, Scope};
use crate::app::Shared;
use crate::core::{
    ApiError, ClientRequest, Code, Cost, EarlierState, Params, Place, READ_PARAMS, ReadTerms,
    Response, Result, Rules, Shown,
};
use crate::ledger::ledgers::LEDGERS;
use crate::ledger::past::{self, CUTOFF, Cutoff};
use crate::ledger::spreadsheet::{self, CSV, CSV_WITH_HEADER, JSON_OR_CSV, LAYOUT};
use crate::openapi::Operation;
use crate::routes::Routes;

/// Maximum number of groups in a response, at all depths together.
const GROUPS_MAX: u32 = 10_000;
/// Maximum of the parameter `depth`. Common JSON parsers refuse much deeper answers.
const DEPTH_MAX: usize = 16;

pub fn routes() -> Routes {
    let about = |id, summary, description| {
        let operation = Operation::new(id, "ledgers", summary, description);
        Cutoff::describe(operation.reads().path("id", "The ledger.", schema::id()))
    };
    Routes::default()
        .route(
            "GET /v1/ledgers/{id}/trial-balance",
            Rules::read(READ_ALL_LEDGERS),
            trial_balance,
            about(
                "getTrialBalance",
                "Get the trial balance of a ledger",
                "Shows the stored totals of the ledger and the sums over its accounts, all at the \
                 same log index. No totals are stored for the past, so `totals` repeats `summed` there.",
            )
            .answers::<Indexed<TrialBalanceBody>>(200, "The trial balance."),
        )
        .route(
            "GET /v1/ledgers/{id}/sums",
            Rules::read(READ_LEDGER),
            sums,
            describe_tree(about(
                "getSums",
                "Add up the accounts with a prefix",
                "All balances are those of one log index. The work grows with the number of \
                 accounts that have the prefix.",
            ))
            .answers_also::<Indexed<PrefixSums>>(200, "The sums.", &[(CSV, schema::text())]),
        )
}

/// Describes the parameters of a [`Tree`], and its spreadsheet.
pub fn describe_tree(operation: Operation) -> Operation {
    spreadsheet::describe(operation)
        .makes(JSON_OR_CSV)
        .query(
            "prefix",
            "Only accounts whose id starts with this prefix, such as `sellers:`.",
            schema::id_prefix(),
        )
        .query(
            "depth",
            "The number of levels of groups, by default 0. More than 10,000 groups are refused.",
            schema::integer(0, DEPTH_MAX),
        )
}

async fn sums(app: &Shared, call: &ClientRequest) -> Result {
    let ledger = call.path_id(LEDGERS)?;
    let mut params = call.params(&[READ_PARAMS, &CUTOFF, &["prefix", "depth", LAYOUT]].concat());
    let terms = call.read_terms(&mut params);
    let is_spreadsheet = spreadsheet::replaces_json(call, &mut params)?;
    let cutoff = Cutoff::read(&mut params);
    let tree = Tree::read(&mut params);
    params.problems.finish()?;
    call.check_access(Scope::Ledger, Access::Read, tree.prefix())?;
    let (summed, shown) = add_up(app, call, terms, &ledger, cutoff, tree).await?;
    let response = if is_spreadsheet {
        as_spreadsheet(&summed.sums)
    } else {
        Response::at(shown.index(), summed.sums)
    };
    Ok(response.read(&shown))
}

async fn trial_balance(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(LEDGERS)?.into_owned();
    let mut params = call.params(&[READ_PARAMS, &CUTOFF].concat());
    let terms = call.read_terms(&mut params);
    let cutoff = Cutoff::read(&mut params);
    params.problems.finish()?;
    let body = |trial: TrialBalance, is_final| TrialBalanceBody {
        trial: trial.into(),
        is_final,
    };
    if cutoff.moment.is_none() {
        let permit = app.permit(call, terms).await?;
        let wanted = id.clone();
        let (trial, shown) = permit
            .single(Cost::Long, move |view| view.trial_balance(&wanted))
            .await?;
        let body = trial.map(|trial| body(trial, None));
        return Response::found(body, Code::LedgerNotFound, &id, &shown);
    }
    let (summed, shown) = add_up(app, call, terms, &id, cutoff, Tree::new("", 0)).await?;
    let total = &summed.sums.total;
    let totals = Balance {
        debits: total.debits_posted,
        credits: total.credits_posted,
    };
    let trial = TrialBalance {
        ledger: LedgerRow {
            totals,
            ..summed.ledger
        },
        summed: totals,
        accounts: total.accounts,
    };
    let response = Response::at(shown.index(), body(trial, summed.sums.is_final));
    Ok(response.read(&shown))
}

/// The result of [`add_up`].
pub struct Summed {
    pub ledger: LedgerRow,
    pub sums: PrefixSums,
    /// The sums of a period by the codes of its transfers.
    pub codes: BTreeMap<u32, Balance>,
}

/// Adds the accounts of the ledger `id` that have the prefix of `tree` to it.
pub async fn add_up(
    app: &Shared,
    call: &ClientRequest,
    terms: ReadTerms,
    id: &str,
    cutoff: Cutoff,
    tree: Tree,
) -> Result<(Summed, Shown)> {
    let (mut permit, past) = past::permit(app, call, terms, cutoff.moment, None).await?;
    let (id, prefixes) = (
        id.to_owned(),
        call.caller.prefixes(Scope::Ledger, Access::Read),
    );
    // The present state decides, because the sums may be those of a time before the ledger and its first account.
    let present = permit
        .preliminary()
        .ledger(Cost::Long, move |reading, shown| {
            if let Some(prefixes) = &prefixes {
                check_ledger_seen(reading, prefixes, &id)?;
            }
            let absent = || ApiError::absent(Code::LedgerNotFound, &id, shown);
            Ok((
                reading.ledger(&id)?.ok_or_else(absent)?,
                cutoff.closed_state(reading, &id)?.or(past),
            ))
        });
    let ((ledger, past), _) = present.await?;
    if let Some(past) = past {
        permit = permit.of(EarlierState::Report(past.index));
    }
    let read = permit.ledger(Cost::Long, move |reading, shown| {
        let mut balances = cutoff.select(reading.balances(shown.index())?);
        let (prefix, mut tree) = (tree.prefix(), Tree::new(tree.prefix(), tree.depth));
        let sums = balances.add_up(reading, &ledger.id, prefix, |id, limits| {
            tree.add(id, limits.normal_side())
        })?;
        Ok(Summed {
            sums: PrefixSums {
                ledger: ledger.id.clone(),
                asset: ledger.asset.clone(),
                scale: ledger.scale,
                is_final: past.map(|past| past.is_final),
                total: tree.root.into_group(&sums, ledger.scale),
            },
            ledger: ledger.clone(),
            codes: balances.into_codes(),
        })
    });
    read.await
}

/// Checks that the ledger `id` has an account with one of the client's `prefixes`. Even empty sums show that a ledger exists,
/// and its asset.
fn check_ledger_seen(reading: &Reading<'_>, prefixes: &[String], id: &str) -> Result<()> {
    for prefix in prefixes {
        let query = AccountQuery {
            ledger: Some(id.to_owned()),
            prefix: prefix.clone(),
            ..AccountQuery::default()
        };
        if !reading.accounts(&query, None, 1)?.rows.is_empty() {
            return Ok(());
        }
    }
    let detail = format!("the token permits no account of a ledger {id:?}");
    Err(ApiError::new(Code::Forbidden, detail))
}

/// The sums for a prefix and its groups, while accounts are being added.
pub struct Tree {
    root: Branch,
    depth: usize,
    groups: u32,
}

impl Tree {
    /// Reads the parameters `prefix` and `depth`.
    pub fn read(params: &mut Params<'_>) -> Tree {
        let prefix = params.get("prefix").unwrap_or_default();
        if !prefix.is_empty() && !id::is_valid(&prefix) {
            params.wrong("prefix", format!("no id can start with {prefix:?}"));
        }
        let depth = params.digits(
            "depth",
            0..=DEPTH_MAX,
            &format!("a number from 0 to {DEPTH_MAX}"),
        );
        Tree::new(&prefix, depth.unwrap_or(0))
    }

    pub fn prefix(&self) -> &str {
        &self.root.prefix
    }

    fn new(prefix: &str, depth: usize) -> Tree {
        Tree {
            root: Branch::new(prefix, 0),
            depth,
            groups: 0,
        }
    }

    /// Adds an account, and returns the number of its deepest group. The ids must come in order, so that only the last group can match.
    fn add(&mut self, id: &str, side: NormalSide) -> Result<u32> {
        let mut branch = &mut self.root;
        branch.add(side);
        let start = branch.prefix.len();
        for (colon, _) in id[start..].match_indices(':').take(self.depth) {
            let (prefix, groups) = (&id[..=start + colon], &mut branch.groups);
            if groups.last().is_none_or(|last| last.prefix != prefix) {
                self.groups += 1;
                groups.push(Branch::new(prefix, self.groups));
            }
            branch = groups.last_mut().expect("it was found or added");
            branch.add(side);
        }
        if self.groups > GROUPS_MAX {
            let detail = format!(
                "the accounts form more than {GROUPS_MAX} groups: use a smaller depth or a longer prefix"
            );
            return Err(ApiError::invalid(Place::parameter("depth"), detail));
        }
        Ok(branch.number)
    }
}

#[derive(Default)]
struct Branch {
    prefix: String,
    accounts: u64,
    /// Number of these accounts whose normal side is debit.
    with_debit_side: u64,
    /// Its place in the sums, which have only the accounts that are in none of its `groups`.
    number: u32,
    groups: Vec<Branch>,
}

impl Branch {
    fn new(prefix: &str, number: u32) -> Branch {
        Branch {
            prefix: prefix.to_owned(),
            number,
            ..Branch::default()
        }
    }

    fn add(&mut self, side: NormalSide) {
        self.accounts += 1;
        self.with_debit_side += u64::from(side == NormalSide::Debit);
    }

    fn into_group(self, sums: &[Balance], scale: u8) -> Group {
        let groups = Vec::from_iter(
            self.groups
                .into_iter()
                .map(|branch| branch.into_group(sums, scale)),
        );
        let mut balance = sums.get(self.number as usize).copied().unwrap_or_default();
        // The sums cannot overflow, because they are at most the totals of the ledger.
        for group in &groups {
            balance.debits += group.debits_posted;
            balance.credits += group.credits_posted;
        }
        let side = if self.accounts > 0 && self.with_debit_side == self.accounts {
            NormalSide::Debit
        } else {
            NormalSide::Credit
        };
        Group {
            prefix: self.prefix,
            accounts: self.accounts,
            debits_posted: balance.debits,
            credits_posted: balance.credits,
            normal_side: side,
            balance: net(side, balance, 0),
            display: net(side, balance, scale),
            groups,
        }
    }
}

/// The columns of the spreadsheet.
const COLUMNS: [&str; 9] = [
    "prefix",
    "depth",
    "accounts",
    "debits",
    "credits",
    "balance",
    "asset",
    "final",
    "normal_side",
];

/// Returns the response with `sums` in the layout for people.
pub fn as_spreadsheet(sums: &PrefixSums) -> Response {
    let mut text = record(COLUMNS);
    write_rows(sums, &sums.total, 0, &mut text);
    Response::bytes(CSV_WITH_HEADER, text.into())
}

/// Appends the row of `group` to `text`, and then those of its groups.
fn write_rows(sums: &PrefixSums, group: &Group, depth: usize, text: &mut String) {
    let cells: [&str; COLUMNS.len()] = [
        &group.prefix,
        &depth.to_string(),
        &group.accounts.to_string(),
        &decimal::format(group.debits_posted, sums.scale),
        &decimal::format(group.credits_posted, sums.scale),
        &group.display,
        &sums.asset,
        &sums
            .is_final
            .map_or_else(String::new, |is_final| is_final.to_string()),
        group.normal_side.name(),
    ];
    text.push_str(&record(cells));
    for inner in &group.groups {
        write_rows(sums, inner, depth + 1, text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_groups_of_all_depths_count_against_the_limit() {
        let mut tree = Tree::new("s:", 2);
        let mut add = |id: &str| tree.add(id, NormalSide::Credit);
        for number in 0..GROUPS_MAX / 2 {
            assert!(add(&format!("s:{number:05}:a:b:c")).is_ok());
        }
        assert!(add("s:x").is_ok());
        assert!(add("s:x:").is_err());
    }
}
