//! The period of a statement, and the state and the balances that follow from it.

use quorate_machine::day::Day;
use quorate_machine::position::end_of;
use quorate_machine::zone::Zone;
use quorate_machine::{Balance, Position};
use quorate_storage::state::{
    AccountRow, DatePlace, Dates, Reading, Span, TransferQuery, TransferScan, Visibility,
};

use crate::app::Shared;
use crate::core::{
    ApiError, ClientRequest, Code, Cost, EarlierState, JSON, Params, Permitted, Place, Result,
};
use crate::ledger::dates::Bounds;
use crate::ledger::past::{self, Moment, PastState, closed_state};
use crate::ledger::transfer_list::{self, Asked};

/// Number of transfers that a download by date sorts at once. Each takes 24 bytes.
const SORTED_AT_ONCE: usize = 100_000;

#[derive(Clone, Copy, Debug)]
pub struct StatementPeriod {
    bounds: Bounds<2>,
    zone: Option<Zone>,
}

impl StatementPeriod {
    pub fn read(params: &mut Params<'_>) -> StatementPeriod {
        StatementPeriod {
            bounds: Bounds::of_period(params),
            zone: params.zone(),
        }
    }

    /// Returns the text whose hash a cursor has. Nodes continue each other's lists during an upgrade, so it must
    /// not change.
    pub fn fingerprint(self) -> String {
        match self.bounds {
            Bounds::Times([from, to]) => format!("Period {{ from: {from:?}, to: {to:?} }}"),
            Bounds::Days([from, to]) => format!(
                " {} {} {}",
                from.unwrap_or(Day::FIRST),
                to.unwrap_or(Day::LAST),
                self.zone.map_or("", Zone::name)
            ),
        }
    }

    /// Returns the time and the day for the opening line and for the closing line.
    pub fn limits(self) -> [(Option<u64>, Option<Day>); 2] {
        match self.bounds {
            Bounds::Times([from, to]) => [(from, None), (to, None)],
            Bounds::Days([from, to]) => [(None, from), (None, to)],
        }
    }
}

/// The place where a response begins.
#[derive(Clone, Copy)]
enum Start {
    After(Position),
    ByDate(Dates, DatePlace),
}

/// All that a statement needs besides its transfers.
pub struct Frame {
    pub account: AccountRow,
    /// The state that it shows.
    pub end: PastState,
    /// The opening balance and the closing one. By date, both are the balance before the first line of the response.
    pub balances: [Balance; 2],
    start: Start,
    request: Request,
}

#[derive(Clone, Copy)]
struct Request {
    period: StatementPeriod,
    /// The end of the previous page.
    after: Option<Position>,
    date_place: Option<DatePlace>,
    /// The size of a page. A download has none.
    limit: Option<usize>,
}

impl Frame {
    /// Waits until this node may read the statement of the account `id`.
    pub async fn find<'c>(
        app: &Shared,
        call: &'c ClientRequest,
        asked: &Asked<StatementPeriod>,
        id: String,
    ) -> Result<(Permitted<'c>, Frame)> {
        let (terms, (page, after)) = (asked.terms, asked.begin.unzip());
        let request = Request {
            period: asked.filter,
            after,
            date_place: asked
                .range
                .after
                .as_deref()
                .and_then(|text| parse_date_place(text, after)),
            limit: (asked.media == JSON).then_some(asked.range.limit),
        };
        let end_ns = match asked.filter.bounds {
            Bounds::Times([_, to]) => to.unwrap_or(u64::MAX),
            Bounds::Days(_) if after.is_some() && request.date_place.is_none() => {
                return Err(ApiError::invalid(
                    Place::parameter("cursor"),
                    "the cursor is not from a statement by date",
                ));
            }
            // A transfer of any log time can have a date in the period.
            Bounds::Days(_) => u64::MAX,
        };
        let permit = app.permit(call, terms.after(page.unwrap_or(0))).await?;
        let end = past::find(app, &permit, terms, Moment::Before(end_ns), page).await?;

        // An account that is newer than the period has an empty statement, so its fixed fields come from the present.
        let read = permit
            .preliminary()
            .ledger(Cost::Long, move |reading, present| {
                let absent = || ApiError::absent(Code::AccountNotFound, &id, present);
                Frame::read(
                    reading,
                    reading.account(&id)?.ok_or_else(absent)?.row,
                    end,
                    request,
                )
            });
        let (frame, _) = read.await?;
        Ok((permit.of(EarlierState::Report(frame.end.index)), frame))
    }

    fn read(
        reading: &Reading<'_>,
        account: AccountRow,
        mut end: PastState,
        request: Request,
    ) -> Result<Frame> {
        let Request {
            period: StatementPeriod { bounds, zone },
            after,
            ..
        } = request;
        let (start, balances) = match bounds {
            Bounds::Times([from, _]) => {
                let first = reading.entry_since(from.unwrap_or(0))?;
                let start = first.map_or(end.index, |first| end.index.min(first - 1));
                let balance = |index| {
                    reading
                        .balance_at(&account.id, index)
                        .map(Option::unwrap_or_default)
                };
                (
                    Start::After(after.unwrap_or(end_of(start))),
                    [balance(start)?, balance(end.index)?],
                )
            }
            Bounds::Days([from, to]) => {
                let dates = Dates { from, to };
                let (from, to) = (
                    dates.from.unwrap_or(Day::FIRST),
                    dates.to.unwrap_or(Day::LAST),
                );
                // A statement that began before the close stays at its log index.
                if let Some(closed) = closed_state(reading, &account.ledger, to, zone)?
                    && (after.is_none() || closed.index == end.index)
                {
                    end = closed;
                }
                let balance = |to| {
                    let mut balances = reading.balances(end.index)?;
                    balances.select(Span::Before { to, zone }, None);
                    balances.of_account(reading, &account.id)
                };
                let place = match request.date_place {
                    Some(place) => place,
                    None => DatePlace {
                        day: from,
                        after: None,
                        balance: balance(from)?,
                    },
                };
                (Start::ByDate(dates, place), [place.balance; 2])
            }
        };
        Ok(Frame {
            account,
            end,
            balances,
            start,
            request,
        })
    }

    /// Begins the list of the transfers.
    pub fn scan(&self, reading: &Reading<'_>, is_seen: Visibility) -> Result<TransferScan> {
        let Request { period, limit, .. } = self.request;
        let scan = |dates| {
            let query = TransferQuery {
                account: Some(self.account.id.clone()),
                zone: period.zone,
                dates,
                ..TransferQuery::default()
            };
            reading.scan(query, self.end.index, is_seen)
        };
        match self.start {
            Start::After(after) => {
                let mut scan = scan(None)?;
                scan.after = Some(after);
                Ok(scan)
            }
            Start::ByDate(dates, place) => {
                let mut scan = scan(Some(dates))?;
                scan.sort_by_date(reading, place, limit.unwrap_or(SORTED_AT_ONCE))?;
                Ok(scan)
            }
        }
    }
}

/// Returns the cursor of the next page. By date, it carries the balance, so that a page need not add up the earlier ones.
pub fn cursor(index: u64, after: Position, place: Option<DatePlace>) -> String {
    let common = transfer_list::cursor(index, after);
    match place {
        Some(DatePlace { day, balance, .. }) => {
            format!("{common} {day} {} {}", balance.debits, balance.credits)
        }
        None => common,
    }
}

fn parse_date_place(cursor: &str, after: Option<Position>) -> Option<DatePlace> {
    let [_, day, debits, credits] = Vec::from_iter(cursor.split(' ')).try_into().ok()?;
    let balance = Balance {
        debits: debits.parse().ok()?,
        credits: credits.parse().ok()?,
    };
    Some(DatePlace {
        day: Day::parse(day)?,
        after,
        balance,
    })
}
