//! Reads one page of a list of keys.

use quorate_machine::{KeyRange, KeyRow};
use quorate_storage::state::{At, Recalled, View, When};

use crate::app::{Shared, blocking};
use crate::core::budget::SMALL_BYTES_MAX;
use crate::core::{ApiError, ClientRequest, Code, Permitted, Problem, ReadTerms, Result};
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
    fn scan(&self, view: &View, bytes_max: usize) -> Recalled<At<PageRows>> {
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
        Ok(scanned.map(|At { index, .. }| At { index, value: page }))
    }

    pub async fn read(
        self,
        app: &Shared,
        call: &ClientRequest,
        terms: ReadTerms,
    ) -> Result<(Permitted, At<PageRows>)> {
        let at_index = self.at_index;
        let permit = app.permit(terms.after(at_index.unwrap_or(0))).await?;
        if at_index.is_none() {
            // A short list, such as the queue of a lock, must not wait behind long ones.
            let (view, query) = (app.raft.view(), self.clone());
            let bytes_max = SMALL_BYTES_MAX.min(app.limits.page_bytes_max);
            if let Ok(page) = blocking(move || query.scan(&view, bytes_max)).await?
                && (page.value.continues_after.is_none() || page.value.rows.len() == self.limit)
            {
                return Ok((permit, page));
            }
        }
        app.take_turn(call).await?;
        let (view, bytes_max) = (app.raft.view(), app.limits.page_bytes_max);
        let found = blocking(move || match self.scan(&view, bytes_max)? {
            Ok(page) => Ok(Ok(page)),
            Err(_) => Ok(Err(view.counter()?.value)),
        });
        match (found.await?, at_index) {
            (Ok(page), None) => Ok((permit, page)),
            (Ok(page), Some(index)) => Ok((permit.of_earlier_state(), At { index, ..page })),
            (Err(None), _) => {
                let detail = "the past of keys is known only after the upgrade is finished: see `quorate status`";
                Err(ApiError::new(Code::UpgradePending, detail))
            }
            (Err(Some(counter)), _) => {
                let oldest = counter.oldest_index;
                let detail = if at_index < Some(oldest) {
                    format!("the keys are known only from log index {oldest} on")
                } else {
                    "a value that was replaced since then has left the journal".to_owned()
                };
                let problem = Problem::new(Code::HistoryCompacted, detail);
                Err(problem.with("oldest_index", oldest.to_string()).into())
            }
        }
    }
}
