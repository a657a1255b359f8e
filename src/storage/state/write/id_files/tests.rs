//! Unit tests.

use super::*;

/// Returns the first id of each file but the first. `ids` are in the order of their arrival.
fn firsts(ids: impl Iterator<Item = String>, lasts: &[&str]) -> Vec<String> {
    let ids = Vec::from_iter(ids);
    let id = |slot: &u32| &ids[*slot as usize];
    let mut items = Vec::from_iter((0..).take(ids.len()));
    items.sort_unstable_by_key(id);
    let ids = SortedIds {
        items: &items,
        slot: |slot: &u32| *slot,
        key: |slot: &u32| IdKey::Whole(id(slot).as_bytes()),
    };
    let lasts = Vec::from_iter(lasts.iter().map(|last| last.as_bytes().to_vec()));
    let cuts = ids.cuts(&lasts, FILES_MAX).into_iter();
    cuts.map(|place| id(&items[place]).clone()).collect()
}

/// Returns 1,000 ids for each of several clients, which take turns with batches of 10.
fn counted(run: &str, clients: u32) -> impl Iterator<Item = String> {
    (0..1000 * clients).map(move |number| {
        let (batch, place) = (number / 10, number % 10);
        let (client, count) = (batch % clients, batch / clients * 10 + place);
        format!("{run}-{client:02}-{count:06}")
    })
}

#[test]
fn each_client_that_counts_gets_a_file() {
    assert_eq!(firsts(counted("a", 1), &[]), [""; 0]);
    assert_eq!(firsts(counted("a", 3), &[]), ["a-01-000000", "a-02-000000"]);
}

#[test]
fn a_new_prefix_begins_a_file() {
    for (old, new) in [("a", "b"), ("b", "a")] {
        let ids = counted(old, 1).chain(counted(new, 1));
        assert_eq!(firsts(ids, &[]), ["b-00-000000"]);
    }
}

#[test]
fn late_ids_from_a_clock_get_a_file_of_their_own() {
    let ids = || (0..4096).map(|number| format!("{:06}", number ^ 0x15));
    assert_eq!(firsts(ids(), &["0", "9"]), [""; 0]);
    assert_eq!(firsts(ids(), &["000010"]), ["000011"]);
}

#[test]
fn ids_that_overlap_in_any_case_stay_in_one_file() {
    let random = (0..4096_u32).map(|number| format!("{:08x}", number.wrapping_mul(0x9e37_79b9)));
    assert_eq!(firsts(random, &["4", "8", "c"]), [""; 0]);
    assert_eq!(firsts(counted("a", 16), &[]).len(), 15);
    assert_eq!(firsts(counted("a", 17), &[]), [""; 0]);
}

#[test]
fn few_ids_get_few_files() {
    let counts = [0, 199, 400, 1_000_000];
    assert_eq!(counts.map(|count| files_max(count, 100)), [1, 1, 4, 16]);
}
