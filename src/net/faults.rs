//! Types that describe the faults in a cluster that `quorate dev` runs.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The connections and the processes of the local cluster, with the faults that are in force.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Faults {
    /// The connection between each pair of nodes.
    pub links: Vec<LinkState>,
    /// The process of each node.
    pub nodes: Vec<NodeProcess>,
    /// The preset that is in force; null if there is none, or faults were chosen one by one.
    pub preset: Option<Preset>,
    /// All presets.
    pub presets: Vec<PresetInfo>,
}

/// The connection between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LinkState {
    /// The ids of the two nodes.
    pub nodes: [u64; 2],
    /// The time that each byte needs from one node to the other, in milliseconds. It is the same in both directions.
    pub delay_ms: u32,
    /// Whether no byte arrives.
    pub cut: bool,
}

/// The process of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeProcess {
    /// The id of the node.
    pub id: u64,
    /// The state of the process.
    pub state: ProcessState,
    /// The process id; null if the node is stopped.
    pub process: Option<u32>,
}

/// The state of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ProcessState {
    /// The process runs.
    Running,
    /// The process exists, but does nothing.
    Paused,
    /// There is no process.
    Stopped,
}

/// The name of a set of faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Preset {
    /// The leader reaches no other node.
    IsolatedLeader,
    /// One follower is far away.
    SlowReplica,
    /// All nodes are far apart.
    ThreeRegions,
}

/// A preset with its description.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PresetInfo {
    /// The name of the preset.
    pub name: Preset,
    /// The faults of the preset, and their effect.
    pub description: String,
}

impl Preset {
    /// All presets, in the order of [`Preset::NAMES`].
    pub const ALL: [Preset; 3] = [
        Preset::IsolatedLeader,
        Preset::SlowReplica,
        Preset::ThreeRegions,
    ];
    /// Names of the presets in JSON.
    pub const NAMES: &'static [&'static str] =
        &["isolated-leader", "slow-replica", "three-regions"];

    /// Returns the preset with this name.
    pub fn parse(name: &str) -> Option<Preset> {
        let place = Preset::NAMES.iter().position(|known| *known == name)?;
        Some(Preset::ALL[place])
    }

    /// Returns the preset with its description.
    pub fn info(self) -> PresetInfo {
        let description = match self {
            Preset::IsolatedLeader => {
                "Cuts the leader off. The other nodes elect a new one, and the old leader refuses writes."
            }
            Preset::SlowReplica => {
                "Delays all messages of one follower. This follower gets every write later, but writes do not wait for it."
            }
            Preset::ThreeRegions => {
                "Delays messages as between three continents, but five times shorter. Every write waits for the nearer region."
            }
        };
        PresetInfo {
            name: self,
            description: description.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn presets_are_found_by_their_names_in_json() {
        for preset in Preset::ALL {
            let name = serde_json::to_value(preset).unwrap();
            assert_eq!(Preset::parse(name.as_str().unwrap()), Some(preset));
        }
        assert_eq!(Preset::parse("none"), None);
    }
}
