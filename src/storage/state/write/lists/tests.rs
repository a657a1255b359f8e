//! Unit tests.

use std::collections::BTreeMap;

use super::*;

#[test]
fn rows_have_the_positions_of_each_list_in_order() {
    const ROW_MAX: usize = 50;
    let mut space = SortSpace::default();
    let mut random = 7_u64;
    let mut below = |end: u32| {
        random = random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        u32::try_from(random >> 33).unwrap() % end
    };
    // With many accounts, several of them share a bucket.
    for accounts in [3, 1 << BUCKET_BITS, u32::MAX] {
        let mut transfer_index = TransferIndex::new(1);
        let mut lists: BTreeMap<u64, Vec<Position>> = BTreeMap::new();
        let (mut index, mut record) = (1, 0);
        for slot in 0..5000_u64 {
            (index, record) = match below(400) {
                0 => (index + (1 << below(40)), below(1 << 20)),
                1 => (index, record + 1 + below(300)),
                _ => (index, record + 1),
            };
            let at = Position { index, record };
            let sides = [1 + below(2), accounts - below(accounts.min(42) - 2)];
            let sides = (below(10) > 0).then_some(sides);
            let linked = sides.map(|sides| sides.map(|account| (account, 0)));
            transfer_index.push(slot << 32, "", at, linked);
            // One list has all transfers, some share its bucket, and the others have one each.
            let unique = (slot + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            let pairs = [0, u64::from(1 + below(5)) << 40, unique].map(pair_list);
            for list in pairs {
                transfer_index.push_pair(list);
            }
            for list in sides.into_iter().flatten().map(u64::from).chain(pairs) {
                lists.entry(list).or_default().push(at);
            }
        }
        let mut wanted = Vec::new();
        for (list, positions) in lists {
            for part in positions.chunks(ROW_MAX) {
                wanted.push((list_key(list, part[0]).to_vec(), row_by_postcard(part)));
            }
        }
        let mut found = Vec::new();
        let put = |key: &[u8], value: &[u8]| {
            found.push((key.to_vec(), value.to_vec()));
            Ok(())
        };
        each_row(&transfer_index, accounts.into(), ROW_MAX, &mut space, put).unwrap();
        assert!(found == wanted, "with {accounts} accounts");
        let firsts = Positions::new(&transfer_index).firsts;
        assert!(firsts.contains(&None) && firsts.iter().any(Option::is_some));
    }
}

/// Encodes a row with `postcard`, which defines the format.
fn row_by_postcard(positions: &[Position]) -> Vec<u8> {
    let encoded = positions.windows(2).flat_map(|two| {
        let rise = two[1].index - two[0].index;
        let before = if rise == 0 { two[0].record } else { 0 };
        postcard::to_allocvec(&(rise, two[1].record - before)).unwrap()
    });
    encoded.collect()
}
