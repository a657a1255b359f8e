//! Keeps a client from continuing at a position or a cursor of another lineage.
//!
//! A restored or recovered cluster uses the log indexes of the lost writes again. Its positions therefore begin with their [`Epoch`].

use quorate_machine::position::Epoch;
use quorate_machine::since;
use quorate_raft::Lineage;

use crate::core::error::{ApiError, Code, Problem};
use crate::core::response::Result;

/// Says how this node writes positions, and which ones it accepts. The default is that of a node without a cluster.
#[derive(Clone, Copy, Debug, Default)]
pub struct Positions {
    lineage: Option<Lineage>,
    /// The beginning of each position that this node gives out.
    pub epoch: Epoch,
}

impl Positions {
    /// Returns the rules for a node of this `lineage`.
    pub fn new(lineage: Option<Lineage>, cluster_version: u8) -> Positions {
        // During an upgrade, the next request can reach a node that neither reads nor writes an epoch.
        let epoch = match lineage {
            Some(Lineage { cluster, epoch })
                if epoch > 1 && cluster_version >= since::NAMED_EPOCHS =>
            {
                Epoch::Named {
                    number: epoch,
                    cluster,
                }
            }
            _ => Epoch::Unnamed,
        };
        Positions { lineage, epoch }
    }

    /// Checks that a position of the epoch `sent` belongs to the history of this node. `what` names it, and `remedy` tells the client
    /// how to go on otherwise.
    ///
    /// # Errors
    /// If the position is of another lineage, or this node cannot know yet.
    pub fn check(self, sent: Epoch, what: &str, remedy: &str) -> Result<()> {
        let is_own = match sent {
            Epoch::Unnamed => self.epoch == Epoch::Unnamed,
            Epoch::Named { number, cluster } => {
                let epoch = number;
                is_present(Lineage { cluster, epoch }, self.lineage, what)?
            }
        };
        if is_own {
            return Ok(());
        }
        let detail = format!(
            "{what} is from before a restore or a recovery, or of another cluster. {remedy}"
        );
        Err(Problem::new(Code::HistoryChanged, detail).into())
    }
}

/// Returns whether the lineage that a client has `seen` is the `own` one of this node. `what` names the thing that states it.
///
/// # Errors
/// If this node does not belong to a cluster yet, or has not reached that epoch.
pub fn is_present(seen: Lineage, own: Option<Lineage>, what: &str) -> Result<bool> {
    let Some(own) = own else {
        let detail = "this node does not belong to a cluster yet";
        return Err(ApiError::new(Code::NotReady, detail));
    };
    // A new node applies the log from its beginning, so its state may still belong to an earlier epoch.
    if seen.cluster == own.cluster && seen.epoch > own.epoch {
        let detail = format!("this node has not reached the history that {what} has seen");
        return Err(ApiError::new(Code::NotReady, detail));
    }
    Ok(seen == own)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(epoch: u64, cluster_version: u8) -> Positions {
        Positions::new(Some(Lineage { cluster: 7, epoch }), cluster_version)
    }

    fn refusal(node: Positions, position: &str) -> Option<Code> {
        match node.check(Epoch::split(position).0, "it", "") {
            Ok(()) => None,
            Err(ApiError::Problem(problem)) => Some(problem.code),
            Err(other) => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_node_accepts_only_the_positions_of_its_lineage() {
        let (changed, early) = (Some(Code::HistoryChanged), Some(Code::NotReady));
        let positions = ["4.2", "e2-00000007-4.2", "e2-00000008-4.2"];
        for (node, wanted) in [
            (node(1, 8), [None, early, changed]),
            (node(2, 8), [changed, None, changed]),
            (node(3, 8), [changed, changed, changed]),
            // Another node can have applied the end of the upgrade already.
            (node(2, 7), [None, None, changed]),
            (Positions::default(), [None, early, early]),
        ] {
            assert_eq!(positions.map(|at| refusal(node, at)), wanted, "{node:?}");
        }
    }

    #[test]
    fn only_a_restored_cluster_names_its_epoch_and_not_during_an_upgrade() {
        let written = [node(1, 8), node(2, 7), node(2, 8)].map(|node| node.epoch.to_string());
        assert_eq!(written, ["", "", "e2-00000007-"]);
    }
}
