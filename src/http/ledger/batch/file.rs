//! A batch of transfers as a file: CSV or JSON Lines.

use std::time::Instant;

use crate::ledger::posting::Sent;
use crate::ledger::posting::origins::follow_origins;
use axum::http::{HeaderMap, header};
use quorate_interchange::{Amount, Format, Options, Transfer, Unreadable};

use crate::access::{Access, Scope};
use crate::app::Shared;
use crate::core::{
    ApiError, ClientRequest, Code, Place, Problem, Result, ValidationErrors, too_many,
};
use crate::ledger::scales;

/// Media types of the supported files, with their formats.
pub const MEDIA: [(&str, Format); 5] = [
    ("text/csv", Format::Csv),
    ("application/csv", Format::Csv),
    ("application/x-ndjson", Format::Jsonl),
    ("application/ndjson", Format::Jsonl),
    ("application/jsonl", Format::Jsonl),
];

/// Explains why a file in a single line cannot be read.
const ONE_LINE: &str =
    "The body has no line ends: curl keeps them only with --data-binary, not with --data";

/// Returns the options for reading the body, or `None` if its type is not one of [`MEDIA`].
pub fn file_options(headers: &HeaderMap) -> Option<Options<'_>> {
    let declared = headers.get(header::CONTENT_TYPE)?.to_str().ok()?;
    let mut parts = declared.split(';').map(str::trim);
    let essence = parts.next()?;
    let (_, format) = MEDIA.iter().find(|m| m.0.eq_ignore_ascii_case(essence))?;
    let encoding = parts.find_map(|part| {
        let (name, value) = part.split_once('=')?;
        let is_charset = name.trim().eq_ignore_ascii_case("charset");
        is_charset.then(|| value.trim().trim_matches('"'))
    });
    Some(Options {
        format: Some(*format),
        encoding,
        ..Options::default()
    })
}

/// Refuses a file that has far more rows or fields than a batch can have. Each would need much more memory than its bytes.
fn check_file_size(body: &[u8], options: &Options<'_>) -> Result<()> {
    const CSV_LINES_MAX: usize = 100_000;
    const SEPARATORS_MAX: usize = 1_000_000;
    let refuse = |what: &str, max: usize| {
        let detail = format!("the file has more than {max} {what}");
        Err(Problem::new(Code::TooManyItems, detail)
            .with("limit", max)
            .into())
    };
    let lines = body.split(|byte| matches!(byte, b'\r' | b'\n'));
    let mut lines = lines.filter(|line| !line.is_empty());
    if matches!(options.format, Some(Format::Csv)) && lines.nth(CSV_LINES_MAX).is_some() {
        return refuse("lines", CSV_LINES_MAX);
    }
    let is_separator = |byte: &&u8| matches!(byte, b',' | b';' | b'\t' | b'|' | b'{');
    if body.iter().filter(is_separator).count() > SEPARATORS_MAX {
        return refuse("separators of fields", SEPARATORS_MAX);
    }
    Ok(())
}

/// Reads the transfers of the body. If one row cannot be read, the whole body is refused.
pub async fn read_file(
    app: &Shared,
    call: &ClientRequest,
    options: &Options<'_>,
    deadline: Instant,
) -> Result<Vec<Sent<'static>>> {
    check_file_size(&call.body, options)?;
    let transfers = quorate_interchange::read_transfers(&call.body, options).map_err(|why| {
        let has_lines = call.body.iter().any(|byte| b"\r\n".contains(byte));
        match has_lines {
            true => refused_file(&why),
            false => refused_file(&why).hint(ONE_LINE),
        }
    })?;
    let (count, max) = (transfers.len(), app.limits.batch_transfers_max);
    if count == 0 {
        return Err(ApiError::new(
            Code::InvalidValue,
            "the body has no transfers",
        ));
    }
    if count > max {
        return Err(too_many("transfers", count, max, "batch_transfers_max"));
    }
    for transfer in &transfers {
        for account in [&transfer.debit_account, &transfer.credit_account] {
            call.check_access(Scope::Ledger, Access::Write, account)?;
        }
    }
    let amounts = minor_units(app, call, &transfers, deadline).await?;
    let lines = Vec::from_iter(transfers.iter().map(|row| row.line));
    let rows = transfers.into_iter().zip(amounts);
    let mut sent = Vec::from_iter(rows.map(|(row, amount)| Sent::of_row(row, amount)));
    let mut wrong = Unreadable::default();
    for (place, why) in follow_origins(app, call, &mut sent, deadline).await? {
        wrong.add(quorate_interchange::Problem::new(lines[place], why));
    }
    wrong.unless(sent).map_err(|why| refused_file(&why))
}

/// Returns the amount of each row in minor units.
async fn minor_units(
    app: &Shared,
    call: &ClientRequest,
    transfers: &[Transfer],
    deadline: Instant,
) -> Result<Vec<u128>> {
    let needs_scale = |row: &&Transfer| matches!(row.amount, Amount::Major(_));
    let decimal = transfers.iter().filter(needs_scale);
    let wanted = Vec::from_iter(decimal.map(|row| [&*row.debit_account, &*row.credit_account]));
    let mut scales = scales::of_transfers(app, call, wanted, deadline)
        .await?
        .into_iter();
    let (mut amounts, mut wrong) = (Vec::with_capacity(transfers.len()), Unreadable::default());
    for row in transfers {
        let scale = if needs_scale(&row) {
            scales.next()
        } else {
            None
        };
        match row.amount.minor(scale.unwrap_or(0)) {
            Ok(units) => amounts.push(units),
            Err(mut why) => {
                if row.amount.lacks_point() {
                    why += ". A column amount_minor takes minor units";
                }
                wrong.add(quorate_interchange::Problem::new(row.line, why));
            }
        }
    }
    wrong.unless(amounts).map_err(|why| refused_file(&why))
}

fn refused_file(why: &Unreadable) -> ApiError {
    let errors = why.problems.iter().map(|problem| ValidationErrors {
        place: Place::Line(problem.line),
        code: Code::InvalidValue,
        detail: problem.detail.clone(),
        allowed: &[],
    });
    let first = &why.problems[0];
    let detail = match why.count {
        1 => first.to_string(),
        count => format!("{first} (the first of {count} problems)"),
    };
    let mut problem = Problem::new(Code::InvalidValue, detail);
    problem.errors = errors.collect();
    problem.into()
}
