//! Table files of 0.1.5 can have a Bloom filter without partitions. `tests/formats/0.1.5` has table files of that release.

use rocksdb::{BlockBasedOptions, BlockBasedTablePinningTier};

/// Keeps such filters in memory. One can exceed a shard of the cache, and each look-up would then read it again.
pub fn pin_unpartitioned(blocks: &mut BlockBasedOptions) {
    blocks.set_unpartitioned_pinning_tier(BlockBasedTablePinningTier::All);
}
