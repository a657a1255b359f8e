#![expect(
    clippy::arithmetic_side_effects,
    clippy::wildcard_enum_match_arm,
    reason = "an overflow or another reply would end the test"
)]

use crate::{ACCESS_KEY, KeyRange, LARGE_VALUE_LEN_MAX, VALUE_LEN_MAX, next_due};
use bytes::Bytes;

use super::*;
use crate::commands::revisions::RECORDS_MAX;
use crate::testing::{delete, put};
use crate::{
    COPIED_LEN_MAX, Command, KeyedCommand, LEASES_MAX, Memory, OtherLeases, Owner, Record, entry,
};

const SECOND_NS: u64 = 1_000_000_000;

/// A state in which revisions have begun, with a clock.
struct Keys {
    memory: Memory,
    now_ns: u64,
    term: u64,
}

impl Keys {
    fn count(&mut self, prefix: &str) -> usize {
        let mut count = 0;
        let scanned = self
            .memory
            .scan_keys(&KeyRange::prefix(prefix), &mut |_, _, _| {
                count += 1;
                true
            });
        scanned.map(|()| count).unwrap()
    }

    fn new() -> Keys {
        Keys::at_version(entry::CLUSTER_VERSION)
    }

    fn at_version(version: u8) -> Keys {
        let mut memory = Memory::new();
        memory
            .apply(1, &entry::assemble(&[put("old", b"")], 0))
            .unwrap();
        memory.apply(2, &entry::switch(version)).unwrap();
        let now_ns = 100 * SECOND_NS;
        Keys {
            memory,
            now_ns,
            term: 1,
        }
    }

    fn entry(&mut self, commands: &[Command<'_>]) -> Vec<Reply> {
        let bytes = entry::assemble(commands, self.now_ns);
        self.memory
            .apply_in_term(self.term, self.memory.applied() + 1, &bytes)
            .unwrap()
            .replies
    }

    fn run(&mut self, command: KeyCommand) -> Result<(u64, Vec<Done>), Refusal> {
        match self.entry(&[Command::Keys(command)]).remove(0) {
            Reply::Keys { revision, results } => Ok((revision, results)),
            Reply::Refused(refusal) => Err(refusal),
            other => panic!("{other:?}"),
        }
    }

    /// Lets time pass as on an idle cluster: with each tick that the state asks for.
    fn idle(&mut self, millis: u64) {
        let end_ns = self.now_ns + millis * 1_000_000;
        let mut last_ns = self.memory.time_ns();
        while let Some(due_ns) = next_due(&mut self.memory, last_ns)
            .unwrap()
            .filter(|due| *due <= end_ns)
        {
            self.now_ns = due_ns;
            self.entry(&[]);
            last_ns = self.memory.time_ns();
        }
        self.now_ns = end_ns;
    }

    fn revisions(&self, key: &str) -> Option<[u64; 2]> {
        let revisions = self.memory.value(key)?.0.revisions;
        Some([revisions.created, revisions.modified])
    }

    /// Writes `count` keys below `prefix` with 1 MiB each, and lets them age. Returns the keys.
    fn fill(&mut self, prefix: &str, count: usize, lease: Attach) -> Vec<String> {
        let names = Vec::from_iter((0..count).map(|key| format!("{prefix}{key:02}")));
        let ops = names
            .iter()
            .map(|key| write_zeros(key, VALUE_LEN_MAX, lease));
        self.run(KeyCommand::Txn(ops.collect())).unwrap();
        self.now_ns += 60 * SECOND_NS;
        names
    }

    /// Returns the number of copies of old values in the journal.
    fn copies(&self) -> usize {
        let is_copy = |(_, bytes): &(_, &[u8])| {
            matches!(
                Record::decode(bytes),
                Ok(Record::Key(crate::KeyRecord::Was(_)))
            )
        };
        self.memory.journal().filter(is_copy).count()
    }

    /// Returns the number of auxiliary rows that belong to leases.
    fn lease_rows(&mut self) -> usize {
        self.memory.rows(b"a", b"b", 9).unwrap().len()
            + self.memory.rows(b"e", b"l", 9).unwrap().len()
    }
}

fn write(key: &str, lease: Attach) -> Op {
    Op::Put {
        key: key.to_owned(),
        value: Some(Bytes::from_static(b"v")),
        lease,
        previous: false,
    }
}

fn write_zeros(key: &str, len: usize, lease: Attach) -> Op {
    Op::Put {
        key: key.to_owned(),
        value: Some(vec![0; len].into()),
        lease,
        previous: false,
    }
}

fn remove(prefix: &str) -> Op {
    let (range, previous) = (KeyRange::prefix(prefix), false);
    Op::Delete { range, previous }
}

fn get(prefix: &str) -> Op {
    let (range, values) = (KeyRange::prefix(prefix), true);
    Op::Get { range, values }
}

const PLAIN: Attach = Attach::To(0);

#[test]
fn each_changing_command_takes_the_next_revision() {
    let mut keys = Keys::new();
    assert_eq!(keys.revisions("old"), Some([1, 1]));
    let txn = |ops| Command::Keys(KeyCommand::Txn(ops));
    keys.entry(&[
        put("a", b""),
        txn(vec![write("b", PLAIN), write("c", PLAIN)]),
        delete("none"),
        txn(vec![remove("none")]),
        put(ACCESS_KEY, b""),
        Command::Keys(KeyCommand::Grant { id: 0, ttl: 5 }),
        put("old", b""),
    ]);
    let found = ["a", "b", "c", "old"].map(|key| keys.revisions(key).unwrap());
    assert_eq!(found, [[2, 2], [3, 3], [3, 3], [1, 4]]);
    let all = keys.run(KeyCommand::Txn(vec![remove(""), get("")]));
    assert_eq!(
        all,
        Ok((5, vec![Done::Deleted(4, vec![]), Done::Got(vec![])]))
    );
    assert!(keys.memory.value(ACCESS_KEY).is_some());
}

#[test]
fn conditions_see_the_keys_before_the_transaction_and_reads_see_its_changes() {
    let mut keys = Keys::new();
    let absent = || {
        vec![Compare {
            range: KeyRange::key("a"),
            relation: Relation::Equal,
            target: Target::Created(0),
        }]
    };
    let inner = Op::branch(absent(), vec![get("a")], vec![write("inner", PLAIN)]);
    let ops = Op::branch(
        absent(),
        [vec![write("a", PLAIN)], inner].concat(),
        vec![remove("a")],
    );
    let (_, results) = keys.run(KeyCommand::Txn(ops.clone())).unwrap();
    let [
        Done::If(true),
        Done::Put(..),
        Done::If(true),
        Done::Got(rows),
    ] = &results[..]
    else {
        panic!("{results:?}");
    };
    assert_eq!((rows.len(), &rows[0].value[..]), (1, &b"v"[..]));
    let again = keys.run(KeyCommand::Txn(ops));
    assert_eq!(
        again,
        Ok((3, vec![Done::If(false), Done::Deleted(1, vec![])]))
    );
}

#[test]
fn a_refused_transaction_changes_nothing() {
    let mut keys = Keys::new();
    let large = vec![0; VALUE_LEN_MAX];
    keys.entry(&[put("large/1", &large), put("large/2", &large)]);
    let records = keys.memory.journal().count();
    for (last, refusal) in [
        (write("b", Attach::To(7)), Refusal::LeaseNotFound),
        (write("b", Attach::Keep), Refusal::KeyNotFound),
        (write("a", PLAIN), Refusal::DuplicateKey),
        (remove("a"), Refusal::DuplicateKey),
        (get("large/"), Refusal::TxnTooLarge),
    ] {
        let ops = vec![write("a", Attach::Own(5)), remove("old"), last];
        assert_eq!(keys.run(KeyCommand::Txn(ops)), Err(refusal));
    }
    assert_eq!(keys.memory.journal().count(), records);
    assert!(
        KeyCommand::Txn(vec![write(ACCESS_KEY, PLAIN)])
            .check()
            .is_err()
    );
}

#[test]
fn a_lease_outlives_its_ttl_and_every_outage() {
    let mut keys = Keys::new();
    keys.run(KeyCommand::Grant { id: 7, ttl: 5 }).unwrap();
    assert_eq!(
        keys.run(KeyCommand::Grant { id: 7, ttl: 9 }),
        Err(Refusal::LeaseExists)
    );
    let ops = ["a", "b", "freed"].map(|key| write(key, Attach::To(7)));
    keys.run(KeyCommand::Txn(ops.to_vec())).unwrap();
    keys.entry(&[put("freed", b"")]);
    for _ in 0..3 {
        keys.idle(5000);
        keys.now_ns += 3600 * SECOND_NS;
        keys.run(KeyCommand::Renew(7)).unwrap();
    }
    keys.idle(5000);
    assert!(keys.revisions("a").is_some());
    keys.idle(1500);
    let left = ["a", "b", "freed"].map(|key| keys.revisions(key).is_some());
    assert_eq!((left, keys.lease_rows()), ([false, false, true], 0));
    assert_eq!(keys.run(KeyCommand::Renew(7)), Err(Refusal::LeaseNotFound));
    assert_eq!(keys.run(KeyCommand::Txn(vec![])), Ok((4, vec![])));
    assert_eq!(next_due(&mut keys.memory, 0).unwrap(), None);
}

#[test]
fn the_lease_of_one_key_ends_with_its_value() {
    let mut keys = Keys::new();
    for _ in 0..2 {
        keys.run(KeyCommand::Txn(vec![write("a", Attach::Own(5))]))
            .unwrap();
        assert_eq!(keys.lease_rows(), 3);
    }
    let id = keys.memory.value("a").unwrap().0.revisions.lease;
    let other = KeyCommand::Txn(vec![write("b", Attach::To(id))]);
    assert_eq!(keys.run(other), Err(Refusal::LeaseNotFound));
    keys.entry(&[put("a", b"")]);
    assert_eq!(keys.lease_rows(), 0);
}

#[test]
fn a_lease_with_many_keys_ends_in_steps_without_a_pause() {
    let mut keys = Keys::new();
    keys.run(KeyCommand::Grant { id: 7, ttl: 500 }).unwrap();
    for part in 0..25 {
        let ops = (0..100).map(|key| write(&format!("k/{part}/{key}"), Attach::To(7)));
        keys.run(KeyCommand::Txn(ops.collect())).unwrap();
    }
    let count = |keys: &mut Keys| keys.count("k/");
    keys.run(KeyCommand::Revoke(7)).unwrap();
    assert_eq!(count(&mut keys), 1500);
    let late = KeyCommand::Txn(vec![write("late", Attach::To(7))]);
    assert_eq!(keys.run(late), Err(Refusal::LeaseNotFound));
    keys.idle(1);
    assert_eq!((count(&mut keys), keys.lease_rows()), (0, 0));
}

#[test]
fn many_leases_end_at_a_pace() {
    let mut keys = Keys::new();
    let ops = (0..100).map(|key| write(&format!("k/{key}"), Attach::Own(1)));
    keys.run(KeyCommand::Txn(ops.collect())).unwrap();
    keys.idle(2000);
    let mut left_after = |pause_ns: u64, commands: &[Command<'_>]| {
        keys.now_ns += pause_ns;
        keys.entry(commands);
        keys.count("k/")
    };
    assert_eq!(left_after(1, &[put("a", b""), put("b", b"")]), 98);
    assert_eq!(left_after(4_500_000, &[put("a", b"")]), 88);
    assert_eq!(left_after(SECOND_NS, &[]), 24);
    keys.idle(1);
    assert_eq!(keys.lease_rows(), 0, "ticks end the rest");
}

#[test]
fn a_command_has_only_one_encoding() {
    let decode = |bytes| KeyCommand::decode(&mut Reader::new(bytes));
    assert_eq!(decode(b"\x02\x07"), Ok(KeyCommand::Renew(7)));
    assert!(decode(b"\x02\x87\x00").is_err() && decode(b"\x02\x07\x00").is_err());
}

#[test]
fn a_full_disk_takes_renewals_and_removals_but_no_new_data() {
    let is_taken = |command| Command::Keys(command).only_deletes();
    assert!(is_taken(KeyCommand::Renew(7)) && is_taken(KeyCommand::Txn(vec![remove("a")])));
    assert!(!is_taken(KeyCommand::Grant { id: 7, ttl: 5 }));
    assert!(!is_taken(KeyCommand::Txn(vec![
        remove("a"),
        write("b", PLAIN)
    ])));
}

#[test]
fn a_transaction_removes_a_limited_number_of_keys() {
    let mut keys = Keys::new();
    let names: Vec<_> = (0..=TXN_KEYS_MAX).map(|key| format!("k/{key}")).collect();
    keys.entry(&Vec::from_iter(names.iter().map(|key| put(key, b""))));
    let all = || KeyCommand::Txn(vec![remove("k/")]);
    assert_eq!(keys.run(all()), Err(Refusal::TxnTooLarge));
    keys.entry(&[delete("k/0")]);
    assert_eq!(keys.run(all()).unwrap().1, [Done::Deleted(100_000, vec![])]);
}

#[test]
fn a_full_entry_refuses_transactions_and_leaves_the_keys_of_leases_to_the_next_one() {
    let mut keys = Keys::new();
    keys.run(KeyCommand::Grant { id: 7, ttl: 500 }).unwrap();
    let leased = KeyCommand::Txn(vec![write("leased", Attach::To(7))]);
    keys.run(leased).unwrap();
    let mut commands = vec![put("a", b""); RECORDS_MAX as usize];
    let last = [KeyCommand::Revoke(7), KeyCommand::Txn(vec![remove("old")])];
    commands.extend(last.map(Command::Keys));
    let refused = Reply::Refused(Refusal::TxnTooLarge);
    assert_eq!(keys.entry(&commands).pop(), Some(refused));
    assert!(
        keys.revisions("old")
            .and(keys.revisions("leased"))
            .is_some()
    );
    keys.idle(1);
    assert_eq!((keys.revisions("leased"), keys.lease_rows()), (None, 0));
}

#[test]
fn a_transaction_copies_at_most_16_mib_of_old_values() {
    let (mut keys, value) = (Keys::new(), vec![0; COPIED_LEN_MAX]);
    let names: Vec<_> = (0..1100).map(|key| format!("k/{key}")).collect();
    keys.entry(&Vec::from_iter(names.iter().map(|key| put(key, &value))));
    keys.now_ns += 60 * SECOND_NS;
    keys.run(KeyCommand::Txn(vec![remove("k/")])).unwrap();
    assert_eq!(keys.copies(), 1024);
}

#[test]
fn a_range_starts_with_what_all_its_keys_start_with() {
    for (from, to, start) in [
        (&b"app/"[..], &b"app0"[..], "app/"),
        (b"app/x", b"app0", "app/"),
        (b"app/", b"app/\xff", "app/"),
        (b"app/", b"app0\0", "app"),
        (b"app/", b"app1", "app"),
        (b"app/", b"\xff", ""),
        (b"a\xc3\xa9", b"a\xc3\xab", "a"),
    ] {
        let (from, to) = (from.to_vec(), to.to_vec());
        assert_eq!(KeyRange { from, to }.start(), start);
    }
}

/// Returns `command` from a client that may use only its own leases.
fn from(name: &str, effort: Effort, command: KeyCommand) -> Command<'static> {
    let sender = Sender {
        name: Owner::named(name),
        may_use: OtherLeases::Only(Vec::new()),
    };
    Command::KeysFrom(KeyRequest {
        sender,
        effort,
        command,
    })
}

fn refusals(replies: Vec<Reply>) -> Vec<Option<Refusal>> {
    let refusal = |reply| match reply {
        Reply::Refused(why) => Some(why),
        _ => None,
    };
    replies.into_iter().map(refusal).collect()
}

/// Returns a transaction that visits the key `large` so many times.
fn visits(count: usize) -> KeyCommand {
    let (range, values) = (KeyRange::key("large"), false);
    KeyCommand::Txn(vec![Op::Get { range, values }; count])
}

#[test]
fn the_work_of_a_transaction_is_limited_only_from_version_4_on() {
    for (version, refusal) in [(3, None), (4, Some(Refusal::TxnTooLarge))] {
        let mut keys = Keys::at_version(version);
        keys.entry(&[put("large", &vec![0; VALUE_LEN_MAX])]);
        assert_eq!(keys.run(visits(255)).err(), None);
        assert_eq!(keys.run(visits(256)).err(), refusal);
    }
}

#[test]
fn transactions_share_the_budget_of_their_entry_and_leave_room_for_ordinary_writes() {
    let mut keys = Keys::new();
    keys.entry(&[put("large", &vec![0; VALUE_LEN_MAX])]);
    let mut commands = vec![from("a", Effort::Full, visits(200)); 2];
    commands.extend(vec![from("a", Effort::Small, visits(3)); 12]);
    commands.push(from(
        "b",
        Effort::Small,
        KeyCommand::Txn(vec![write("old", PLAIN)]),
    ));
    let mut wanted = [None; 15];
    for deferred in [1, 12, 13] {
        wanted[deferred] = Some(Refusal::Deferred);
    }
    assert_eq!(refusals(keys.entry(&commands)), wanted);
}

#[test]
fn a_deferred_transaction_keeps_its_idempotency_key() {
    let mut keys = Keys::new();
    keys.entry(&[put("large", &vec![0; VALUE_LEN_MAX])]);
    let forms = [
        from("a", Effort::Small, visits(5)),
        from("a", Effort::Full, visits(5)),
        Command::Keys(visits(5)),
    ];
    let replies = keys.entry(&forms.map(|command| {
        Command::Keyed(KeyedCommand {
            key: "once",
            fingerprint: crate::idempotency::fingerprint("", &command),
            command: Box::new(command),
        })
    }));
    let [
        Reply::Refused(Refusal::Deferred),
        Reply::Keys { .. },
        Reply::Replayed(_),
    ] = replies[..]
    else {
        panic!("{replies:?}");
    };
}

#[test]
fn a_lease_with_large_values_ends_in_steps_only_from_version_4_on() {
    for (version, left) in [(3, 0), (4, 8)] {
        let (mut keys, value) = (
            Keys::at_version(version),
            Bytes::from(vec![0; VALUE_LEN_MAX]),
        );
        keys.run(KeyCommand::Grant { id: 7, ttl: 500 }).unwrap();
        let ops = (0..40).map(|key| Op::Put {
            key: format!("k/{key}"),
            value: Some(value.clone()),
            lease: Attach::To(7),
            previous: false,
        });
        keys.run(KeyCommand::Txn(ops.collect())).unwrap();
        keys.run(KeyCommand::Revoke(7)).unwrap();
        assert_eq!(keys.count("k/"), left);
        keys.idle(1);
        assert_eq!(keys.lease_rows(), 0);
    }
}

#[test]
fn an_owner_has_a_limited_number_of_leases_and_others_do_not_find_them() {
    let mut keys = Keys::new();
    let count = (LEASES_MAX - 1).to_le_bytes();
    let row = Record::Row(&Owner::named("a").count_key(), Some(&count));
    keys.memory.follow_records(3, SECOND_NS, &[row]).unwrap();
    let grant = |id| KeyCommand::Grant { id, ttl: 5 };
    let (full, absent) = (Some(Refusal::TooManyLeases), Some(Refusal::LeaseNotFound));
    for (name, command, refusal) in [
        ("a", grant(1), None),
        ("a", grant(2), full),
        ("b", grant(3), None),
        ("b", KeyCommand::Renew(1), absent),
        ("b", KeyCommand::Revoke(1), absent),
        (
            "b",
            KeyCommand::Txn(vec![write("b", Attach::To(1))]),
            absent,
        ),
        ("a", KeyCommand::Renew(1), None),
        ("a", KeyCommand::Revoke(1), None),
        ("a", grant(2), None),
    ] {
        let commands = [from(name, Effort::Small, command)];
        assert_eq!(refusals(keys.entry(&commands)), [refusal], "{commands:?}");
    }
    keys.idle(7000);
    assert_eq!(
        refusals(keys.entry(&[from("a", Effort::Small, grant(4))])),
        [None]
    );
    assert_eq!(
        keys.memory.row(&Owner::named("b").count_key()).unwrap(),
        None
    );
}

#[test]
fn the_lead_of_a_new_clock_is_no_lease_time_from_version_4_on() {
    for (version, survives) in [(3, false), (4, true)] {
        let mut keys = Keys::at_version(version);
        keys.run(KeyCommand::Txn(vec![write("a", Attach::Own(5))]))
            .unwrap();
        for term in 2..6 {
            keys.term = term;
            // A new leader may write before it knows the time.
            let ahead_ns = std::mem::take(&mut keys.now_ns) + SECOND_NS;
            keys.entry(&[]);
            keys.now_ns = ahead_ns;
            keys.entry(&[]);
        }
        keys.idle(5000);
        assert_eq!(keys.revisions("a").is_some(), survives);
        keys.idle(1500);
        assert_eq!(keys.revisions("a"), None);
    }
}

#[test]
fn a_raise_compacts_the_earlier_revisions_and_can_be_repeated() {
    let mut keys = Keys::new();
    let raise = KeyCommand::RaiseRevision;
    assert_eq!(keys.run(raise(500)), Ok((500, vec![])));
    keys.entry(&[put("old", b"")]);
    assert_eq!(keys.revisions("old"), Some([1, 501]));
    let records = keys.memory.journal().count();
    for to in [500, 7] {
        assert_eq!(keys.run(raise(to)), Ok((501, vec![])));
    }
    assert_eq!(keys.memory.journal().count(), records);
    let recalled = [499, 500].map(|at| keys.run(KeyCommand::Txn(vec![Op::Recall(at)])).err());
    assert_eq!(recalled, [Some(Refusal::Compacted), None]);
    assert_eq!(Command::Keys(raise(500)).cluster_version(), 4);
    assert!(raise(1 << 62).check().is_err());
}

#[test]
fn a_value_above_1_mib_needs_version_4() {
    let txn = |len| KeyCommand::Txn(vec![get("a"), write_zeros("a", len, PLAIN)]);
    let versions = |len| {
        [
            put("a", &vec![0; len]).cluster_version(),
            Command::Keys(txn(len)).cluster_version(),
        ]
    };
    assert_eq!(versions(VALUE_LEN_MAX), [2, 3]);
    assert_eq!(versions(VALUE_LEN_MAX + 1), [4, 4]);
    assert!(txn(LARGE_VALUE_LEN_MAX + 1).check().is_err());
}

#[test]
fn the_largest_value_is_compared_and_then_replaced_or_returned() {
    let mut keys = Keys::new();
    let mut update = |revision| {
        let condition = Compare {
            range: KeyRange::key("a"),
            relation: Relation::Equal,
            target: Target::Modified(revision),
        };
        let success = vec![write_zeros("a", LARGE_VALUE_LEN_MAX, PLAIN)];
        let ops = Op::branch(vec![condition], success, vec![get("a")]);
        keys.run(KeyCommand::Txn(ops)).unwrap()
    };
    assert_eq!([update(0).0, update(2).0], [2, 3]);
    let (_, results) = update(2);
    assert!(matches!(&results[1], Done::Got(rows) if rows[0].value.len() == LARGE_VALUE_LEN_MAX));
}

#[test]
fn every_kind_of_change_copies_a_large_value_from_version_4_on() {
    for (version, copies) in [(3, 0), (4, 6)] {
        let mut keys = Keys::at_version(version);
        keys.run(KeyCommand::Grant { id: 7, ttl: 500 }).unwrap();
        keys.fill("k/", 4, PLAIN);
        keys.fill("leased/", 1, Attach::To(7));
        keys.fill("expiring/", 1, Attach::Own(5));
        keys.entry(&[
            put("k/00", b""),
            delete("k/01"),
            Command::Keys(KeyCommand::Txn(vec![write("k/02", PLAIN), remove("k/03")])),
            Command::Keys(KeyCommand::Revoke(7)),
        ]);
        keys.idle(7000);
        assert_eq!((keys.copies(), keys.lease_rows()), (copies, 0));
    }
}

#[test]
fn the_copies_of_an_entry_are_limited_and_only_a_large_transaction_loses_some() {
    let mut keys = Keys::new();
    keys.fill("range/", 17, PLAIN);
    keys.fill("small/", 1, PLAIN);
    let names = keys.fill("plain/", 18, PLAIN);
    let removal = |effort, prefix| from("a", effort, KeyCommand::Txn(vec![remove(prefix)]));
    let mut commands = vec![put(ACCESS_KEY, b""), removal(Effort::Full, "range/")];
    commands.extend(names[1..].iter().map(|key| delete(key)));
    commands.extend([
        put(&names[0], b""),
        removal(Effort::Small, "small/"),
        put("new", b""),
        put(ACCESS_KEY, b""),
    ]);
    let mut wanted = [None; 23];
    wanted[18..20].fill(Some(Refusal::Deferred));
    assert_eq!(refusals(keys.entry(&commands)), wanted);
    assert_eq!(keys.copies(), 16 + 16 + 1);
    assert_eq!(refusals(keys.entry(&commands[18..20])), [None; 2]);
    assert_eq!(keys.copies(), 16 + 18 + 1);
}

#[test]
fn an_entry_that_saves_space_has_the_limits_of_version_3() {
    let value = vec![0; COPIED_LEN_MAX + 1];
    let names = Vec::from_iter((0..1030).map(|key| format!("k/{key}")));
    for version in [3, 4] {
        let mut keys = Keys::at_version(version);
        keys.entry(&[put("large", &value)]);
        keys.entry(&Vec::from_iter(
            names.iter().map(|key| put(key, &value[1..])),
        ));
        let all = Vec::from_iter(names.iter().map(|key| delete(key)));
        for (commands, copies) in [(vec![delete("large")], 0), (all, 1024)] {
            let unmarked = entry::assemble(&commands, keys.now_ns + 60 * SECOND_NS);
            let mut bytes = unmarked.clone();
            entry::save_space(&mut bytes, version);
            assert_eq!(
                bytes == unmarked,
                version == 3,
                "the flag needs cluster version 4"
            );
            keys.memory
                .apply(keys.memory.applied() + 1, &bytes)
                .unwrap();
            assert_eq!(keys.copies(), copies);
        }
        assert_eq!(keys.revisions("k/1029"), None);
    }
}

#[test]
fn small_transactions_are_deferred_after_16_mib_of_copies() {
    let (mut keys, value) = (Keys::new(), vec![0; 16 << 10]);
    let names = Vec::from_iter((0..1025).map(|key| format!("k/{key:04}")));
    keys.entry(&Vec::from_iter(names.iter().map(|key| put(key, &value))));
    keys.now_ns += 60 * SECOND_NS;
    let small = |op| from("a", Effort::Small, KeyCommand::Txn(vec![op]));
    let mut commands = Vec::from_iter(names.iter().map(|key| small(remove(key))));
    commands.extend([write("new", PLAIN), get("old")].map(small));
    let mut wanted = vec![None; 1027];
    wanted[1024] = Some(Refusal::Deferred);
    assert_eq!(refusals(keys.entry(&commands)), wanted);
    assert_eq!(keys.copies(), 1024);
    assert_eq!(refusals(keys.entry(&commands[1024..1025])), [None]);
    assert_eq!(keys.copies(), 1025);
}
