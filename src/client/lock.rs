//! Locks and elections.
//!
//! Each candidate for the lock `NAME` writes the key `NAME/LEASE`, with the id of its lease in hexadecimal digits. The candidate whose key
//! has the lowest revision of creation holds the lock. Clients of etcd use the same keys, so both kinds exclude each other.

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::answer::{Error, Page, Read};
use super::events::EventKind;
use super::kv::{Condition, Put, Record, Tag, escape_key, path, unescape_key};
use super::pages::Range;
use super::request::Ask;
use super::{Client, Level};

/// Pause before a failed request is sent again.
const PAUSE: Duration = Duration::from_millis(100);

/// A candidate for a lock. A task renews its lease in the background. If the value is dropped, the lock is free after its time to live.
#[derive(Debug)]
pub struct Lock {
    client: Client,
    prefix: String,
    lease: u64,
    /// The tag of the write that created the key.
    created: Tag,
    revision: u64,
    ttl: Duration,
    /// The lease is certain to live until this time. The channel closes when the key is known to be gone.
    valid: watch::Receiver<Instant>,
    _renewing: AbortOnDropHandle<()>,
}

impl Client {
    /// Waits until this client holds the lock `name`. `ttl` is the time to live in whole seconds.
    ///
    /// # Errors
    /// See [`Client::campaign`] and [`Lock::acquire`].
    pub async fn lock(&self, name: &str, ttl: Duration) -> Result<Lock, Error> {
        let mut lock = self.campaign(name, Bytes::new(), ttl).await?;
        lock.acquire().await?;
        Ok(lock)
    }

    /// Joins the queue for the lock `name`. Others see `value` while this candidate holds the lock.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn campaign(&self, name: &str, value: Bytes, ttl: Duration) -> Result<Lock, Error> {
        // The candidate finds its key in the queue by the spelling of the node.
        let prefix = match unescape_key(name) {
            Some(name) if self.escapes_keys => format!("{}/", escape_key(&name)),
            _ => format!("{name}/"),
        };
        let sent = Instant::now();
        let lease = self.for_lease(ttl).create_lease(ttl).await?.value.id;
        let put = Put::new(format!("{prefix}{lease:x}"), value).only_if(Condition::Absent);
        let stored = self.for_lease(ttl).put_with_lease(&put, lease).await?;
        let created = stored.value.tag;
        let (confirmed, valid) = watch::channel(sent + ttl);
        let renewing = tokio::spawn(renew(
            self.for_lease(ttl),
            lease,
            put.key,
            created.clone(),
            ttl,
            confirmed,
        ));
        Ok(Lock {
            client: self.for_lease(ttl),
            prefix,
            lease,
            created,
            revision: 0,
            ttl,
            valid,
            _renewing: AbortOnDropHandle::new(renewing),
        })
    }

    /// Returns the key of the holder of the lock `name`, if there is one.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn holder(&self, name: &str) -> Result<Option<Record>, Error> {
        let (queue, _) = self.queue(&format!("{name}/")).await?;
        Ok(queue.into_iter().next())
    }

    /// Returns a client that leaves a silent node early enough to renew a lease with this `ttl` at another one.
    fn for_lease(&self, ttl: Duration) -> Client {
        let mut client = self.clone();
        if self.endpoints().len() > 1 {
            client.options.attempt = self.options.attempt.min(PAUSE.max(ttl / 6));
        }
        client
    }

    /// Returns true if the leader says within `time` that the key of a candidate was deleted. The next candidate then has the lock.
    async fn lacks(&self, key: &str, created: &Tag, time: Duration) -> bool {
        let read = async {
            let ask = Ask::read(path(key)?, Level::Leader).header("accept", "application/json");
            self.find::<Record>(&self.in_form(ask), "key_not_found")
                .await
        };
        match timeout(time, read).await {
            Ok(Ok(found)) => found.is_none_or(|record| record.value.create_index != *created),
            _ => false,
        }
    }

    /// Returns the candidates in their order, and a position after which a watch misses no change of them.
    async fn queue(&self, prefix: &str) -> Result<(Vec<Record>, String), Error> {
        let (mut queue, mut first, mut range) = (Vec::new(), None, Range::default());
        loop {
            let ask = Ask::read("/v1/kv", Level::Leader).param("prefix", Some(prefix));
            let page: Read<Page<Record>> = self.read(&range.of(self.in_form(ask))).await?;
            let since = first.get_or_insert_with(|| page.value.watch_since());
            queue.extend(page.value.data);
            range.cursor = page.value.next_cursor;
            if range.cursor.is_none() {
                queue.sort_by_key(Record::create_revision);
                return Ok((queue, since.clone()));
            }
        }
    }
}

/// Describes a key without a lease in the queue of a lock. Such a key is mostly data with an unlucky name.
#[doc(hidden)]
pub fn blocked_by(record: &Record) -> String {
    format!(
        "the key {:?} has no lease, and blocks the lock until it is deleted",
        record.key
    )
}

fn gone(key: &str) -> Error {
    Error::Invalid(format!("the key {key:?} has left the queue of the lock"))
}

/// Renews a lease three times within its time to live. Returns when the lease or its key is gone.
async fn renew(
    client: Client,
    lease: u64,
    key: String,
    created: Tag,
    ttl: Duration,
    confirmed: watch::Sender<Instant>,
) {
    loop {
        let due = *confirmed.borrow() - ttl * 2 / 3;
        sleep_until(due).await;
        // The lease counts from a moment between sending and the answer, so only the time of sending is safe.
        let sent = Instant::now();
        match timeout(ttl / 3, client.renew_lease(lease)).await {
            Ok(Ok(_)) => confirmed.send_modify(|until| *until = sent + ttl),
            Ok(Err(Error::Rejection(refused))) if refused.problem.code == "lease_not_found" => {
                return;
            }
            _ => {
                sleep(PAUSE).await;
                continue;
            }
        }
        // An operator can break a lock by deleting its key.
        if client.lacks(&key, &created, ttl / 6).await {
            return;
        }
    }
}

impl Lock {
    /// Returns the key of this candidate.
    pub fn key(&self) -> String {
        format!("{}{:x}", self.prefix, self.lease)
    }

    /// Returns the fencing token, which grows with each holder. A store that refuses lower tokens is
    /// safe from a holder that was frozen.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Waits until this candidate holds the lock, also through outages of the cluster.
    ///
    /// # Errors
    /// [`Error::Invalid`] if the candidate has lost its key meanwhile. For the others, see [`Error`].
    pub async fn acquire(&mut self) -> Result<(), Error> {
        loop {
            match self.advance().await {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(Error::Unavailable(_)) => sleep(PAUSE).await,
                Err(Error::Rejection(refused)) if refused.problem.code == "history_compacted" => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Returns true if this candidate holds the lock. Otherwise, waits until that may have changed.
    async fn advance(&mut self) -> Result<bool, Error> {
        let (key, (queue, since)) = (self.key(), self.client.queue(&self.prefix).await?);
        let place = queue
            .iter()
            .position(|record| record.key == key)
            .ok_or_else(|| gone(&key))?;
        self.revision = queue[place].create_revision();
        let Some(ahead) = place.checked_sub(1).map(|ahead| &queue[ahead].key) else {
            // After an outage, the holder waits for a renewal. Otherwise, it would have to stop its work at once.
            let margin = self.ttl / 2;
            let is_valid = self
                .valid
                .wait_for(|until| *until > Instant::now() + margin)
                .await;
            return is_valid.map(|_| true).map_err(|_| gone(&key));
        };
        if let Some(permanent) = queue[..place].iter().find(|record| !record.has_lease()) {
            tracing::warn!("{}", blocked_by(permanent));
        }
        // Each candidate waits only for the one before it. Only the next holder also watches its own key; for the others, the
        // renewal checks it. So a release reaches only one of them.
        let watched = if place == 1 { &self.prefix } else { ahead };
        let mut events = self.client.watch(watched, Some(&since));
        loop {
            let event = events.next().await?;
            if self.valid.has_changed().is_err() {
                return Err(gone(&key));
            }
            if let Ok(EventKind::Delete { key: deleted }) = event.kind()
                && (deleted == *ahead || deleted == key)
            {
                return Ok(false);
            }
        }
    }

    /// Returns when the lock is lost, or when no renewal has made it safe for longer than `margin`. The holder must then stop its work.
    pub async fn lost(&self, margin: Duration) {
        let mut valid = self.valid.clone();
        loop {
            let until = *valid.borrow_and_update() - margin;
            tokio::select! {
                biased;
                changed = valid.changed() => if changed.is_err() { return },
                () = sleep_until(until) => return,
            }
        }
    }

    /// Releases the lock, or leaves the queue.
    ///
    /// # Errors
    /// See [`Error`]. A rejection with the code `lease_not_found` means that the lock was lost before. So does
    /// [`Error::Invalid`], if only the key was deleted.
    pub async fn release(self) -> Result<(), Error> {
        let key = self.key();
        let time = self.client.options.attempt.min(self.ttl / 12);
        let was_deleted = self.client.lacks(&key, &self.created, time).await;
        self.client.revoke_lease(self.lease).await?;
        if was_deleted { Err(gone(&key)) } else { Ok(()) }
    }
}
