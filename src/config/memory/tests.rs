use super::*;
use crate::config::Config;
use crate::config::cgroup::CgroupLimit;
use crate::config::settings::find;
use crate::config::sources::Given;

fn given(text: &str, cgroup_mib: Option<u64>) -> Given {
    let mut given = Given::default();
    given.text("q.toml", text);
    given.cgroup(cgroup_mib.map(|mib| CgroupLimit {
        bytes: mib * MIB,
        file: "memory.max".into(),
    }));
    given
}

fn fitted(text: &str, cgroup_mib: Option<u64>) -> Config {
    given(text, cgroup_mib).check().unwrap()
}

#[test]
fn the_budget_counts_every_part() {
    let mut config = Config::unset();
    let costs = Part::ALL.map(|part| part.cost(&config) / MIB);
    assert_eq!(costs, [512, 704, 1536, 64, 768, 512, 64]);
    assert_eq!(config.memory_budget_bytes(), 4544 * MIB);
    assert!(Part::ALL.iter().all(|part| find(part.setting()).is_some()));
    config.state.cache_bytes = u64::MAX;
    assert_eq!(config.memory_budget_bytes(), u64::MAX);
}

#[test]
fn a_large_limit_changes_no_default() {
    for limit in [5 << 10, 1 << 20] {
        let derivations = given("", Some(limit)).derivations();
        let places: Vec<_> = derivations.iter().map(|derived| derived.place).collect();
        assert_eq!(places, [find("memory_max").unwrap()]);
    }
    assert_eq!(given("", None).derivations(), []);
}

#[test]
fn the_budget_fits_each_limit_and_leaves_little_unused() {
    for limit in (640..5000).step_by(37) {
        let config = fitted("", Some(limit));
        let budget = config.memory_budget_bytes() / MIB;
        assert!(budget <= limit * 9 / 10, "{budget} of {limit}");
        assert!(budget >= limit * 8 / 10, "{budget} of {limit}");
        assert!(config.state.id_filter_bytes.is_power_of_two());
        assert!(!config.memory_limit().unwrap().is_too_small());
    }
}

#[test]
fn a_setting_of_the_user_stays_and_the_others_make_room() {
    let free = fitted("", Some(2048));
    // Also a value that equals the default is a choice.
    let bound = fitted("state_cache_bytes = \"512MiB\"", Some(2048));
    assert_eq!(bound.state.cache_bytes, 512 * MIB);
    assert!(bound.state.accounts_bytes < free.state.accounts_bytes);
    assert!(bound.memory_budget_bytes() <= usable(2048 * MIB));
}

#[test]
fn settings_that_cannot_fit_are_valid_and_cause_a_warning() {
    let cases = [
        ("", 1),
        ("", 512),
        ("state_cache_bytes = \"2GiB\"", 1024),
        ("batch_body_bytes_max = \"64MiB\"", 640),
    ];
    for (text, limit) in cases {
        let config = fitted(text, Some(limit));
        let reported = config.profile().memory.unwrap();
        assert!(reported.is_too_small(), "{text} in {limit}");
        assert_eq!(config.state.accounts_bytes, 4 * MIB);
    }
}

#[test]
fn the_smaller_of_the_setting_and_the_cgroup_is_the_limit() {
    let limit = |cgroup| fitted("memory_max = \"2GiB\"", cgroup).memory_max;
    assert_eq!(limit(None), Some(2048 * MIB));
    assert_eq!(limit(Some(4096)), Some(2048 * MIB));
    assert_eq!(limit(Some(1024)), Some(1024 * MIB));
    let lowered = given("memory_max = \"2GiB\"", Some(1024)).derivations();
    assert_eq!(
        lowered[0].to_string(),
        "memory_max is set, but is 1GiB because that is the limit in memory.max"
    );
}

#[test]
fn the_alert_fires_at_the_budget_and_before_the_limit() {
    let share = usable(1000);
    let rule = format!(
        "expr: process_resident_memory_bytes > quorate_memory_budget_bytes or \
         process_resident_memory_bytes > 0.{} * quorate_memory_limit_bytes\n",
        share / 100
    );
    assert!(include_str!("../../cli/alerts.yml").contains(&rule));
}

#[test]
fn the_manifest_has_the_smallest_limit_in_gib_that_keeps_the_defaults() {
    let budget = fitted("", None).memory_budget_bytes();
    let gib = (1..).find(|gib| usable(gib << 30) >= budget).unwrap();
    let manifest = include_str!("../../../scripts/package/kubernetes.yaml");
    assert!(manifest.contains(&format!("requests: {{cpu: \"1\", memory: {gib}Gi}}")));
    assert!(manifest.contains(&format!("limits: {{memory: {gib}Gi}}")));
}
