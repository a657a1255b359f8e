//! Reads one page of a list of keys.

use quorate_machine::{Counter, Fault, KeyRange, KeyRow};
use quorate_storage::state::{At, View, When};

use crate::app::Shared;
use crate::core::budget::SMALL_BYTES_MAX;
use crate::core::error::no_revisions_yet;
use crate::core::{
    ApiError, ClientRequest, Code, Cost, EarlierState, Problem, ReadTerms, Result, Shown,
};
use crate::kv::form::KeyForm;

/// Maximum number of keys that one page leaves out.
const OMITTED_MAX: u64 = 10_000;

/// A request for a page.
#[derive(Clone, Debug)]
pub struct PageQuery {
    pub keys: KeyRange,
    pub form: KeyForm,
    /// The log entry after which the keys are read. The default is the last one.
    pub at_index: Option<u64>,
    /// Maximum number of rows.
    pub limit: usize,
}

/// The keys of a page, in byte order.
#[derive(Debug, Default)]
pub struct PageRows {
    pub rows: Vec<KeyRow>,
    /// Number of further keys, which the form cannot show.
    pub omitted: u64,
    /// The last key that the page covers, if more keys follow.
    pub continues_after: Option<Vec<u8>>,
}

impl PageQuery {
    /// Reads keys and values of at most `bytes_max` bytes. A larger key gets a page of its own.
    fn scan(&self, view: &View, bytes_max: usize) -> Result<At<Result<PageRows>>, Fault> {
        let when = self.at_index.map_or(When::Now, When::Index);
        let (mut page, mut bytes, mut last) = (PageRows::default(), 0, Vec::new());
        let scanned = view.scan_keys(&self.keys, when, &mut |row| {
            bytes += row.key.len() + row.value.len();
            let is_full = page.rows.len() >= self.limit || page.omitted >= OMITTED_MAX;
            if is_full || (bytes > bytes_max && !last.is_empty()) {
                page.continues_after = Some(std::mem::take(&mut last));
                return false;
            }
            last.clone_from(&row.key);
            if self.form.shows(&row.key) {
                page.rows.push(row);
            } else {
                page.omitted += 1;
            }
            true
        })?;
        Ok(match scanned {
            Ok(present) => At {
                index: self.at_index.unwrap_or(present.index),
                value: Ok(page),
            },
            Err(_) => view.counter()?.map(|counter| Err(self.missing(counter))),
        })
    }

    pub async fn read(
        self,
        app: &Shared,
        call: &ClientRequest,
        terms: ReadTerms,
    ) -> Result<(PageRows, Shown)> {
        let mut permit = app
            .permit(call, terms.after(self.at_index.unwrap_or(0)))
            .await?;
        if let Some(index) = self.at_index {
            permit = permit.of(EarlierState::Exact(index));
        } else {
            // A short list, such as the queue of a lock, must not wait behind long ones.
            let (query, bytes_max) = (self.clone(), SMALL_BYTES_MAX.min(app.limits.page_bytes_max));
            let attempt = permit
                .preliminary()
                .single(Cost::Short, move |view| query.scan(view, bytes_max));
            if let (Ok(page), shown) = attempt.await?
                && (page.continues_after.is_none() || page.rows.len() == self.limit)
            {
                return Ok((page, shown));
            }
        }
        let bytes_max = app.limits.page_bytes_max;
        let (page, shown) = permit
            .single(Cost::Long, move |view| self.scan(view, bytes_max))
            .await?;
        Ok((page?, shown))
    }

    /// Returns the error for a past state that this node does not have.
    fn missing(&self, counter: Option<Counter>) -> ApiError {
        let Some(Counter {
            oldest_index: oldest,
            ..
        }) = counter
        else {
            return no_revisions_yet();
        };
        let detail = if self.at_index < Some(oldest) {
            format!("the keys are known only from log index {oldest} on")
        } else {
            "a value that was replaced since then has left the journal".to_owned()
        };
        let problem = Problem::new(Code::HistoryCompacted, detail);
        problem.with("oldest_index", oldest.to_string()).into()
    }
}
