//! The requests and responses of the [marketplace](quorate_checkers::market).

use quorate_checkers::history::Level;
use quorate_checkers::history::reports::{Figures, Report};
use quorate_checkers::market::model::Sums;
use quorate_checkers::market::{
    ACCOUNTS, Adjustment, Deal, Intent, Kind, LEDGER, Order, Posting, Receipt, Role, Source,
    Subject, Sweep,
};
use quorate_test_support::http::{Request, Response};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::TIMEOUT;

/// Returns the request for the deal with this `name`.
pub(super) fn write(deal: &Deal, name: &str) -> Request {
    let key = vec![("idempotency-key", name.to_owned())];
    let (method, path, headers, body) = match deal {
        Deal::Post(new) => {
            let postings = Vec::from_iter(new.orders.iter().map(order));
            let body = json!({"id": new.id, "metadata": {"date": new.date}, "postings": postings});
            ("POST", "transactions".to_owned(), Vec::new(), body)
        }
        Deal::Freeze(account, sides) => {
            let frozen = match sides.as_slice() {
                [] => json!("none"),
                [side] => json!(side),
                _ => json!("both"),
            };
            (
                "PUT",
                format!("accounts/{account}/freeze"),
                key,
                json!({"frozen": frozen}),
            )
        }
        Deal::SetClosed(account, closed) => (
            "PATCH",
            format!("accounts/{account}"),
            key,
            json!({"closed": closed}),
        ),
        Deal::Close(date) => (
            "PUT",
            format!("ledgers/{LEDGER}/close"),
            Vec::new(),
            json!({"before": date}),
        ),
        Deal::Lose(id) => (
            "PUT",
            format!("transfers/{id}/dispute"),
            key,
            json!({"dispute": "lost"}),
        ),
        Deal::Redate { id, date } => (
            "PATCH",
            format!("transactions/{id}"),
            key,
            json!({"metadata": {"date": date}}),
        ),
    };
    Request {
        method,
        path: format!("/v1/{path}?{TIMEOUT}"),
        headers,
        body: body.to_string(),
    }
}

fn order(order: &Order) -> Value {
    let mut body = match &order.subject {
        Subject::New(name, [debit, credit]) => {
            json!({"name": name, "debit_account": debit, "credit_account": credit})
        }
        Subject::Earlier(id, Some(name)) => json!({"of": format!("{id}/{name}")}),
        Subject::Earlier(id, None) => json!({"of": id}),
    };
    if order.kind != Kind::Transfer {
        body["kind"] = json!(order.kind);
    }
    let number = order.amount.map(|amount| amount.to_string());
    match order.sweep.as_ref().map(|_| order.source) {
        None if number.is_none() => {}
        None if order.kind == Kind::Adjust && order.adjustment != Adjustment::To => {
            let sign = if order.adjustment == Adjustment::Lower {
                "-"
            } else {
                ""
            };
            body["change_minor"] = json!(number.map(|size| format!("{sign}{size}")));
        }
        None => body["amount_minor"] = json!(number),
        Some(Source::Available) => {
            (body["amount"], body["max_amount_minor"]) = (json!("available"), json!(number))
        }
        Some(Source::Owed) => {
            (body["amount"], body["max_amount_minor"]) = (json!("owed"), json!(number))
        }
        Some(Source::Both) => {
            (body["amount"], body["max_amount"]) = (json!("available"), json!("owed"))
        }
        Some(Source::Spendable) => {
            (body["amount"], body["max_amount_minor"]) = (json!("spendable"), json!(number))
        }
        Some(Source::SpendableAndOwed) => {
            (body["amount"], body["max_amount"]) = (json!("spendable"), json!("owed"))
        }
    }
    match order.statement {
        None => {}
        Some(Intent::Chargeback) => body["chargeback"] = json!(true),
        Some(Intent::NoChargeback) => body["chargeback"] = json!(false),
        Some(Intent::Win) => body["dispute"] = json!("won"),
    }
    if let Some(code) = order.code {
        body["code"] = json!(code);
    }
    if order.kind == Kind::Refund {
        body["reversal"] = json!(order.reversal);
    }
    let keep = order.kind == Kind::Capture && order.amount.is_some();
    for (flag, is_set) in [
        ("keep", keep),
        ("excess", order.excess),
        ("force", order.force),
        ("keep_fee", order.keep_fee),
        ("optional", order.sweep == Some(Sweep::Optional)),
    ] {
        if is_set {
            body[flag] = json!(true);
        }
    }
    let mut splits = Vec::new();
    for part in &order.parts {
        let mut fields = json!({"account": part.account, "amount_minor": part.fixed.to_string(), "share": format!("{}%", part.percent)});
        if part.code != 0 {
            fields["code"] = json!(part.code);
        }
        if part.rounds_up {
            fields["remainder"] = json!("fee");
        }
        match part.role {
            Role::Fee => body["fee"] = fields,
            Role::Split => splits.push(fields),
        }
    }
    if !splits.is_empty() {
        body["splits"] = json!(splits);
    }
    body
}

/// Reads the response to a deal. `None` if no correct node answers so.
pub(super) fn receipt(deal: &Deal, response: &Response) -> Option<Receipt> {
    Some(match deal {
        _ if response.status >= 400 => Err(response.field("code")),
        Deal::Post(_) => Ok(response.json()["postings"]
            .as_array()?
            .iter()
            .map(posting)
            .collect::<Option<_>>()?),
        _ => Ok(Vec::new()),
    })
}

fn posting(row: &Value) -> Option<Posting> {
    let text = |name: &str| row[name].as_str().map(str::to_owned);
    Some(Posting {
        id: text("id")?,
        kind: Option::deserialize(&row["kind"]).ok()?.unwrap_or_default(),
        accounts: [text("debit_account")?, text("credit_account")?],
        amount: text("amount")?.parse().ok()?,
        name: text("name"),
        role: Option::deserialize(&row["role"]).ok()?,
        forced: row["forced"] == true,
        reversal: row["reversal"] == true,
        code: u32::deserialize(&row["code"]).ok()?,
    })
}

/// Returns the request for a report. Each account is alone in its group.
pub(super) fn read(report: &Report, level: Level) -> Request {
    let what = match report {
        Report::Present => "sums?".to_owned(),
        Report::Before(end) => format!("sums?by=date&at={end}&"),
        Report::Between(start, end) => format!("turnover?by=date&from={start}&to={end}&"),
    };
    let path = format!("/v1/ledgers/{LEDGER}/{what}depth=1&consistency={level}&{TIMEOUT}");
    Request {
        method: "GET",
        path,
        ..Request::default()
    }
}

/// Reads the response to a report. `None` if no correct node answers so.
pub(super) fn figures(response: &Response) -> Option<Figures> {
    let (body, mut sums) = (response.json(), Sums::new());
    for group in body["groups"].as_array()? {
        let prefix = group["prefix"].as_str()?;
        let (account, _) = ACCOUNTS.iter().find(|(id, _)| id.starts_with(prefix))?;
        let sum = |name: &str| group[name].as_str()?.parse::<i64>().ok();
        sums.insert(
            (*account).to_owned(),
            [sum("debits_posted")?, sum("credits_posted")?],
        );
    }
    sums.retain(|_, sums| *sums != [0, 0]);
    let index = response.number("quorate-index")?;
    Some(Figures {
        sums,
        final_at: (body["final"] == true).then_some(index),
    })
}
