use std::time::Duration;

use super::*;

const REQUIRED: &str =
    "node_id = 1\ndata_dir = \"d\"\nlisten = \"127.0.0.1:1\"\npeer_listen = \"127.0.0.1:2\"\n";

fn file(text: &str) -> Given {
    let mut given = Given::default();
    given.text("q.toml", text);
    given
}

fn env(given: &mut Given, vars: &[(&str, &str)]) {
    let vars = vars
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    given.env(vars, &["QUORATE_LOG".to_owned()]);
}

fn flag(given: &mut Given, name: &str, text: &str) {
    given.flag(find(name).unwrap(), text);
}

fn origin(given: &Given, name: &str) -> String {
    given.rows()[find(name).unwrap()].2.to_string()
}

#[test]
fn a_flag_wins_over_the_environment_and_that_over_the_file() {
    let mut given = file(&format!(
        "{REQUIRED}\n# a remark\nheartbeat = \"20ms\"\nelection_min = \"400ms\"\nelection_max = \"900ms\"\n"
    ));
    env(
        &mut given,
        &[
            ("QUORATE_HEARTBEAT", "30ms"),
            ("QUORATE_ELECTION_MIN", "500ms"),
            ("QUORATE_LOG", "debug"),
            ("HOME", "/"),
        ],
    );
    flag(&mut given, "heartbeat", "40ms");
    for (name, from) in [
        ("heartbeat", "--heartbeat"),
        ("election_min", "QUORATE_ELECTION_MIN"),
        ("election_max", "q.toml:9"),
        ("workers", "default"),
    ] {
        assert_eq!(origin(&given, name), from);
    }
    let config = given.finish().unwrap();
    assert_eq!(config.raft.heartbeat, Duration::from_millis(40));
    assert_eq!(config.raft.election_min, Duration::from_millis(500));
    assert_eq!(config.raft.election_max, Duration::from_millis(900));
    assert_eq!(config.raft.quorum_loss_probe, Duration::from_millis(1800));
    assert_eq!(config.node_id, 1);
}

#[test]
fn an_election_time_that_is_not_set_keeps_its_default_unless_that_does_not_fit() {
    let millis = |given: Given| {
        let raft = given.finish().unwrap().raft;
        [raft.heartbeat, raft.election_min, raft.election_max].map(|time| time.as_millis())
    };
    for (line, expected) in [
        ("", [100, 500, 700]),
        ("heartbeat = \"100ms\"", [100, 500, 700]),
        ("election_min = \"500ms\"", [100, 500, 700]),
        ("election_max = \"700ms\"", [100, 500, 700]),
        ("heartbeat = \"20ms\"", [20, 500, 700]),
        ("election_max = \"3s\"", [100, 500, 3000]),
        ("heartbeat = \"300ms\"", [300, 1500, 2100]),
        ("election_min = \"800ms\"", [100, 800, 1120]),
        ("election_min = \"200ms\"", [40, 200, 700]),
        ("election_max = \"350ms\"", [50, 250, 350]),
        (
            "heartbeat = \"450ms\"\nelection_max = \"1100ms\"",
            [450, 900, 1100],
        ),
        // The bounds of each setting.
        ("heartbeat = \"10s\"", [10_000, 50_000, 70_000]),
        ("election_min = \"50ms\"", [10, 50, 700]),
        ("election_min = \"1m\"", [100, 60_000, 84_000]),
        ("election_max = \"100ms\"", [14, 71, 100]),
    ] {
        assert_eq!(
            millis(file(&format!("{REQUIRED}\n{line}\n"))),
            expected,
            "{line}"
        );
    }
}

#[test]
fn every_problem_is_named_with_its_place() {
    let mut given = file(
        "elction_min = \"1s\"\nheartbeat = 5\nworkers = \"many\"\nlisten = \"nowhere\"\nlog_format = \"none\"\nqueue_bytes_max = \"1B\"\n[peers]\n",
    );
    env(
        &mut given,
        &[("QUORATE_CONECTIONS_MAX", "1"), ("QUORATE_BIN", "/q")],
    );
    flag(&mut given, "node_id", "0");
    let problems = given.finish().unwrap_err();
    let lines: Vec<&str> = problems.lines().collect();
    for (place, (begins, says)) in [
        ("q.toml:1: ", "did you mean \"election_min\"?"),
        ("q.toml:2: heartbeat: ", "unit"),
        ("q.toml:3: workers: ", "not a whole number"),
        ("q.toml:4: listen: ", "not an address"),
        ("q.toml:5: log_format: ", "text, json"),
        ("q.toml:6: queue_bytes_max: ", "from 1MiB to 16GiB"),
        ("q.toml:7: ", "no setting is called \"peers\""),
        ("no setting is called", "QUORATE_CONNECTIONS_MAX"),
        ("--node-id: ", "1 or more"),
        ("node_id is not set", "QUORATE_NODE_ID"),
        ("data_dir is not set", "--data-dir"),
        ("listen is not set", "--listen"),
        ("peer_listen is not set", "--peer-listen"),
    ]
    .into_iter()
    .enumerate()
    {
        assert!(lines[place].starts_with(begins), "{problems}");
        assert!(lines[place].contains(says), "{problems}");
    }
    assert_eq!(lines.len(), 13, "{problems}");
}

#[test]
fn a_space_that_looks_ordinary_is_named() {
    let refused = file("node_id = 1\nlisten\u{a0}= \"127.0.0.1:1\"\n").check();
    let refused = refused.expect_err("a no-break space");
    assert!(
        refused.contains(":2: a space is not an ordinary one"),
        "{refused}"
    );
}

#[test]
fn a_file_that_is_not_toml_is_refused_with_the_line() {
    for (text, line) in [
        ("a = \n", 1),
        ("\n\nheartbeat = \"1s\n", 3),
        ("x = 1\nx = 2\n", 2),
    ] {
        let problems = file(text).finish().unwrap_err();
        let begins = format!("q.toml:{line}: ");
        assert!(problems.starts_with(&begins), "{text:?}: {problems}");
    }
}

#[test]
fn settings_that_contradict_each_other_are_refused_wherever_they_come_from() {
    let mut given = file(REQUIRED);
    env(
        &mut given,
        &[
            ("QUORATE_HEARTBEAT", "900ms"),
            ("QUORATE_ELECTION_MIN", "1s"),
        ],
    );
    let refused = given.finish().unwrap_err();
    assert!(refused.contains("--heartbeat"), "{refused}");
}

#[test]
fn a_file_for_several_nodes_need_not_say_which_one() {
    assert!(file("heartbeat = \"100ms\"\n").check().is_ok());
    assert!(file("heartbeat = \"100ms\"\n").finish().is_err());
    assert_eq!(file("").missing().len(), 4);
}

#[test]
fn variables_of_scripts_and_of_kubernetes_are_no_mistakes() {
    let mut given = file(REQUIRED);
    env(
        &mut given,
        &[
            ("QUORATE_PORT", "tcp://10.0.0.1:7001"),
            ("QUORATE_SERVICE_HOST", "10.0.0.1"),
            ("QUORATE_PORT_7001_TCP_ADDR", "10.0.0.1"),
            ("QUORATE_DIR", "/tmp"),
            ("QUORATE_FLAGS", ""),
        ],
    );
    given.finish().unwrap();
}

#[test]
fn the_example_is_read_without_a_complaint_once_uncommented() {
    let example = super::super::settings::example();
    let uncommented: String = example
        .lines()
        .map(|line| match line.strip_prefix('#') {
            Some(rest) if !rest.starts_with(' ') => format!("{rest}\n"),
            _ => format!("{line}\n"),
        })
        .collect();
    let given = file(&uncommented);
    assert_eq!(given.problems, [""; 0]);
    let given_all = given.rows().iter().all(|row| *row.2 != Origin::Default);
    assert!(given_all);
    given.finish().unwrap();
}

#[test]
fn certificates_for_etcd_require_tokens_and_encrypted_nodes() {
    let listen = "etcd_listen = '127.0.0.1:3'\n";
    let node = "tls_cert = 'a'\ntls_key = 'b'\ntls_ca = 'c'\n";
    let etcd = "etcd_tls_cert = 'd'\netcd_tls_key = 'e'\netcd_tls_ca = 'f'\n";
    let all = [REQUIRED, listen, node, etcd].concat();
    let config = file(&all).finish().unwrap();
    assert!(config.access_rules().requires_tokens());
    for (text, says) in [
        (all.replace(etcd, "etcd_tls_ca = 'f'"), "together"),
        (all.replace(listen, ""), "need --etcd-listen"),
        (all.replace(node, ""), "needs --tls-cert"),
        (
            format!("{all}tls_accept_plain = true"),
            "--tls-accept-plain",
        ),
        (
            format!("{all}insecure_no_auth = true"),
            "--insecure-no-auth",
        ),
    ] {
        let refused = file(&text).finish().unwrap_err();
        assert!(refused.contains(says), "{refused}");
    }
}

#[test]
fn no_setting_changes_another_one_without_a_reason() {
    let values = |given: &Given| Vec::from_iter(given.rows().into_iter().map(|row| row.1));
    let usual = values(&Given::default());
    for setting in SETTINGS {
        let Some(default) = setting.default() else {
            continue;
        };
        let mut given = Given::default();
        flag(&mut given, setting.name, &default);
        let values = values(&given);
        let changed = (0..usual.len()).filter(|&place| values[place] != usual[place]);
        let mut derived = Vec::from_iter(given.derivations().iter().map(|one| one.place));
        derived.sort_unstable();
        assert_eq!(Vec::from_iter(changed), derived, "{}", setting.name);
    }
}

#[test]
fn a_derived_value_has_its_reason_also_in_a_refusal() {
    let derivations = file("heartbeat = \"200ms\"\nelection_min = \"1s\"").derivations();
    assert_eq!(
        Vec::from_iter(derivations.iter().map(Derivation::to_string)),
        [
            "election_max is not set, and is 1400ms because it must fit election_min",
            "quorum_loss_probe is not set, and is 2800ms because it is twice election_max"
        ]
    );
    let refused = file("heartbeat = \"500ms\"\nelection_max = \"900ms\"")
        .check()
        .unwrap_err();
    let note = "\nelection_min is not set, and is 1s because it must fit heartbeat";
    assert!(refused.contains(note), "{refused}");
}
