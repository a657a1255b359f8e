//! The requests of a measurement, which are the same for all its sides.

use clap::builder::RangedU64ValueParser;
use clap::{Args, ValueEnum};

use crate::link::Credentials;

/// One request's work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Workload {
    /// Make key number N; the setup of the others.
    Fill,
    /// Write a random key.
    Put,
    /// Write a random key in a transaction of etcd, with a condition on its revision.
    Update,
    /// Read a random key, seeing every write acknowledged before.
    GetLeader,
    /// The same under the lease of the leader. Only Quorate has it.
    GetLease,
    /// Read a random key as the asked node has it.
    GetFollower,
    /// One transfer between random accounts.
    Transfer,
    /// Many transfers at once.
    TransferBatch,
    /// A hold, and in a second request its capture with a fee.
    Payment,
    /// Many holds at once, and then their captures.
    PaymentBatch,
}

/// The order of the ids of transfers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum IdOrder {
    /// The ids of each client ascend.
    Ascending,
    /// The ids have no order, like UUIDs.
    Random,
}

/// See the module.
#[derive(Args, Clone, Debug)]
pub(crate) struct Options {
    pub(crate) workload: Workload,
    /// Requests under way at once.
    #[arg(long, default_value_t = 64, value_parser = at_least::<usize>(1))]
    pub(crate) clients: usize,
    /// Clients that share a connection over gRPC.
    #[arg(long, default_value_t = 1, value_parser = at_least::<usize>(1))]
    pub(crate) sharing: usize,
    /// Number of keys.
    #[arg(long, default_value_t = 10_000, value_parser = at_least::<u64>(1))]
    pub(crate) keys: u64,
    /// Number of accounts.
    #[arg(long, default_value_t = 10_000, value_parser = at_least::<u64>(2))]
    pub(crate) accounts: u64,
    /// Size of a value.
    #[arg(long, default_value_t = 256, value_parser = at_least::<usize>(1))]
    pub(crate) value_bytes: usize,
    /// Transfers or payments in a batch.
    #[arg(long, default_value_t = 8190, value_parser = at_least::<usize>(1))]
    pub(crate) batch: usize,
    /// Order of the ids of transfers.
    #[arg(long, default_value = "ascending")]
    pub(crate) ids: IdOrder,
    #[command(flatten)]
    pub(crate) credentials: Credentials,
    /// Keeps the ids apart from those of earlier measurements.
    #[arg(skip = fastrand::u32(..))]
    pub(crate) run: u32,
}

/// Returns a parser for whole numbers from `least` up.
pub(crate) fn at_least<T>(least: u64) -> RangedU64ValueParser<T>
where
    T: TryFrom<u64> + Clone + Send + Sync,
{
    RangedU64ValueParser::new().range(least..=u32::MAX.into())
}

impl Options {
    /// Returns the same requests from another group of clients, whose ids are new.
    pub(crate) fn for_clients(&self, clients: usize) -> Options {
        Options {
            clients,
            run: fastrand::u32(..),
            ..self.clone()
        }
    }

    /// Returns the number of transfers or payments in a batch, or 1 for all other requests.
    pub(crate) fn items(&self) -> usize {
        match self.workload {
            Workload::TransferBatch | Workload::PaymentBatch => self.batch,
            _ => 1,
        }
    }
}

/// Xorshift, as in `quorate bench`: enough to spread keys.
#[derive(Clone, Debug)]
pub(crate) struct Random(u64);

impl Random {
    /// The generator of connection number `seed`.
    pub(crate) fn new(seed: usize) -> Random {
        Random((seed as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    /// The two accounts of a transfer, which differ.
    pub(crate) fn accounts(&mut self, count: u64) -> (u64, u64) {
        let debit = self.below(count);
        (debit, (debit + 1 + self.below(count - 1)) % count)
    }

    /// A number below `bound`.
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % bound
    }
}
