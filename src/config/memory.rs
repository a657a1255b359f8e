//! The memory budget of a node: what each setting costs, and how the settings shrink to fit a limit.
//!
//! None of these settings changes the result of a command, so the nodes of a cluster can have different limits.

use quorate_raft::MemoryLimit;

use super::{BESIDE_BYTES, Config};

const MIB: u64 = 1 << 20;

/// A setting that needs memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    StateCache,
    Accounts,
    Recents,
    LogCache,
    IdFilter,
    Requests,
    Queue,
}

impl Part {
    pub(crate) const ALL: [Part; 7] = [
        Part::StateCache,
        Part::Accounts,
        Part::Recents,
        Part::LogCache,
        Part::IdFilter,
        Part::Requests,
        Part::Queue,
    ];

    /// Returns the name of the setting.
    pub(crate) fn setting(self) -> &'static str {
        match self {
            Part::StateCache => "state_cache_bytes",
            Part::Accounts => "accounts_cache_bytes",
            Part::Recents => "seal_journal_bytes",
            Part::LogCache => "log_cache_bytes",
            Part::IdFilter => "id_filter_bytes",
            Part::Requests => "bodies_bytes_max",
            Part::Queue => "queue_bytes_max",
        }
    }

    /// Returns the most memory that this part needs, in bytes.
    pub(crate) fn cost(self, config: &Config) -> u64 {
        let eighths = |bytes: u64, count: u64| (bytes / 8).saturating_mul(count);
        match self {
            // The state has already divided this among its caches, with room for the allocator.
            Part::StateCache => config.state.cache_bytes,
            // The pending sums take up to a quarter more, and the accounts that wait for a slot an eighth.
            Part::Accounts => eighths(config.state.accounts_bytes, 11),
            // An index flush writes one index of recent transfers and holds while the next one grows. Each can approach twice
            // the size that starts a flush.
            Part::Recents => 4 * config.state.recents_bytes(),
            Part::LogCache => config.log.cache_bytes,
            // While the node builds the largest filter, it also keeps the one of half that size.
            Part::IdFilter => eighths(config.state.id_filter_bytes, 12),
            // This setting also limits the watches, the calls of gRPC and their buffers, which take as much again.
            Part::Requests => (config.requests.bodies_bytes_max as u64).saturating_mul(2),
            Part::Queue => config.raft.queue_bytes_max as u64,
        }
    }

    /// Lowers the setting to `share` of its value, but not below what a node needs to work.
    fn shrink(self, config: &mut Config, share: Share) {
        match self {
            Part::StateCache => {
                config.state.cache_bytes = share.of(config.state.cache_bytes, 16 * MIB)
            }
            Part::Accounts => {
                config.state.accounts_bytes = share.of(config.state.accounts_bytes, 4 * MIB);
            }
            Part::Recents => {
                config.state.index_flush_journal_bytes =
                    share.of(config.state.index_flush_journal_bytes, 16 * MIB);
            }
            Part::LogCache => config.log.cache_bytes = share.of(config.log.cache_bytes, 4 * MIB),
            // A filter grows by halves of its limit. With a power of two, its stored copy still suits after a change of the limit.
            Part::IdFilter => {
                config.state.id_filter_bytes =
                    1 << share.of(config.state.id_filter_bytes, 8 * MIB).ilog2();
            }
            Part::Requests => {
                let limits = &mut config.requests;
                let body = limits.batch_body_bytes_max.max(limits.body_bytes_max);
                let least = 2 * body.max(limits.page_bytes_max) as u64;
                let bytes = share.of(limits.bodies_bytes_max as u64, least);
                limits.bodies_bytes_max = usize::try_from(bytes).expect("it has not grown");
            }
            // Large writes already wait at a sixteenth of the queue, so a shorter one would cost much throughput and save little.
            Part::Queue => {}
        }
    }
}

/// A fraction, in steps of 1/[`Share::WHOLE`].
#[derive(Clone, Copy)]
struct Share(u64);

impl Share {
    const WHOLE: u64 = 512;

    /// Returns this share of `bytes` in whole MiB, but at least `least`, and never more than `bytes`.
    fn of(self, bytes: u64, least: u64) -> u64 {
        let share = bytes / MIB * self.0 / Share::WHOLE * MIB;
        share.max(least).min(bytes)
    }
}

/// Returns the part of `limit` that a budget may take. The limit of a cgroup also covers the memory that the kernel uses for the
/// node, such as sockets and unwritten pages of files. The alert `QuorateMemoryHigh` has the same share.
fn usable(limit: u64) -> u64 {
    limit / 10 * 9
}

impl Config {
    /// Returns the most memory that a node with these settings needs, in bytes.
    pub(crate) fn memory_budget_bytes(&self) -> u64 {
        let costs = Part::ALL.iter().map(|part| part.cost(self));
        costs.fold(BESIDE_BYTES, u64::saturating_add)
    }

    /// Returns the limit of this node beside its budget, if it has a limit.
    pub(crate) fn memory_limit(&self) -> Option<MemoryLimit> {
        let limit = self.memory_max?;
        Some(MemoryLimit::new(limit, self.memory_budget_bytes()))
    }

    /// Shrinks all of `parts` by the same share, until the budget fits `memory_max` or they are as small as they can be.
    pub(super) fn fit_memory(&mut self, parts: &[Part]) {
        let Some(limit) = self.memory_max else {
            return;
        };
        let full = self.clone();
        for share in (0..=Share::WHOLE).rev().map(Share) {
            self.clone_from(&full);
            for part in parts {
                part.shrink(self, share);
            }
            if self.memory_budget_bytes() <= usable(limit) {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests;
