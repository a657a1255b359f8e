//! What a node tells its leader about its settings.

use quorate_raft::Profile;

use super::Config;
use super::settings::SETTINGS;

/// The settings that should be equal on all nodes, because otherwise a change of the leader changes the behavior of the cluster.
const SHARED: [&str; 10] = [
    "heartbeat",
    "election_min",
    "election_max",
    "clock_tolerance",
    "backup_target",
    "backup_log_every",
    "backup_full_every",
    "backup_keep",
    "batch_transfers_max",
    "value_bytes_max",
];

/// Only so many characters at the end of a value are compared, because a health report must stay small.
const VALUE_CHARS_MAX: usize = 120;

impl Config {
    pub(crate) fn profile(&self) -> Profile {
        let mut profile = Profile::default();
        profile.zone = (!self.zone.is_empty()).then(|| self.zone.clone());
        profile.priority = self.leader_priority;
        profile.memory = self.memory_limit();
        for setting in SETTINGS
            .iter()
            .filter(|setting| SHARED.contains(&setting.name))
        {
            let value = setting.value(self).unwrap_or_else(|| "not set".to_owned());
            let excess = value.chars().count().saturating_sub(VALUE_CHARS_MAX);
            let end = value.chars().skip(excess).collect();
            profile.settings.insert(setting.name.to_owned(), end);
        }
        // Several settings decide this together.
        let tokens = self.access_rules().requires_tokens().to_string();
        profile.settings.insert("require_tokens".to_owned(), tokens);
        // The path may differ.
        let key_file = if self.backup.key_file.is_some() {
            "set"
        } else {
            "not set"
        };
        profile
            .settings
            .insert("backup_key_file".to_owned(), key_file.to_owned());
        profile
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_has_every_shared_setting_and_is_far_smaller_than_a_packet() {
        let mut config = Config::unset();
        config.zone = "z".repeat(63);
        config.backup.target = Some(format!("/{}", "long/".repeat(100)).parse().unwrap());
        config.memory_max = Some(1 << 30);
        let profile = config.profile();
        assert!(
            SHARED
                .iter()
                .all(|name| profile.settings.contains_key(*name))
        );
        assert!(serde_json::to_vec(&profile).unwrap().len() < 700);
    }
}
