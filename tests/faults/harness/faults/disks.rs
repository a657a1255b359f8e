//! Faults of disks: their power, their errors and their content.

use quorate_test_support::random::Random;

use super::{Fault, Installed, Need, NotInstalled, minority, part, targets};
use crate::corruption;
use crate::errors::{self, Error};
use crate::nodes::Nodes;

/// The power of nodes is cut: their processes end and nothing that they did not sync is there when they start again.
pub(super) const POWER: Fault = Fault {
    name: "power",
    says: "one, a minority, a majority or all nodes lose their power, and what they did not sync (root)",
    install: power,
    needs: &[Need::Disks],
    ..Fault::PLAIN
};

fn power(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    if !nodes.has_disks() {
        let why = "there are no disks whose power can be cut: that takes root";
        return Err(NotInstalled::Skipped(why.to_owned()));
    }
    let chosen = targets(nodes, leader, random)?;
    nodes.cut_power(&chosen)?;
    let lasts = part(nodes.pace().election_max, *random.pick(&[0, 50, 130, 300]));
    let dark = chosen.clone();
    Ok(Installed::on(chosen, lasts, move |nodes| {
        for id in dark {
            nodes.restore_power(id)?;
            nodes.start(id)?;
        }
        Ok(())
    }))
}

/// The disks of a minority fail a read, a write or a sync, once or from then on, tear a write, or hang.
///
/// A node cannot know what is on its disk after that, so it must end within a second; it is started again when the disk works.
pub(super) const DISK: Fault = Fault {
    name: "disk",
    says: "disks of a minority fail reads, writes or syncs, tear a write or hang; who cannot go on must end within a second",
    install: disk,
    needs: &[Need::Errors],
    ..Fault::PLAIN
};

fn disk(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    if !nodes.has_errors() {
        let why = "there is nothing between the nodes and their disks: that takes a C compiler";
        return Err(NotInstalled::Skipped(why.to_owned()));
    }
    let chosen = minority(nodes, leader, random)?;
    let (error, place) = *random.pick(&errors::all());
    let after = errors::after(place, random);
    for id in &chosen {
        nodes.fail_disk(*id, error, place, after)?;
    }
    let lease = nodes.pace().election_max;
    let lasts = match error {
        Error::Held => part(lease, *random.pick(&[40, 90, 150, 400])),
        _ => part(lease, 500),
    };
    let (waited, failing) = (chosen.clone(), chosen.clone());
    let says = error.says();
    Ok(Installed {
        how: Some(format!("{says}, {place:?}, after {after} others")),
        // A disk hangs for the whole duration of the fault.
        until: (error != Error::Held).then(|| {
            Box::new(move |nodes: &Nodes| waited.iter().all(|id| nodes.is_done_with(*id))) as _
        }),
        ..Installed::on(chosen, lasts, move |nodes| {
            for id in failing {
                nodes.mend_disk(id)?;
            }
            Ok(())
        })
    })
}

/// A node is killed, one of its files is corrupted, and it restarts under load.
///
/// The node may be unaffected, repair its state, or refuse to start. A node that refuses stays down until its directory is restored
/// to the state at the kill. The checkers verify that no answer comes from damaged data.
pub(super) const ROT: Fault = Fault {
    name: "rot",
    says: "a node is killed and starts again with a file harmed: unaffected, repaired, or refused until it is put back",
    install: rot,
    ..Fault::PLAIN
};

fn rot(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let id = minority(nodes, leader, random)?[0];
    if !nodes.can_lose(id) {
        let why = "a voter was wiped, and without this one nothing would go on";
        return Err(NotInstalled::Skipped(why.to_owned()));
    }
    let harm = nodes.rot(id, |home| corruption::directory::draw(home, random))?;
    let lasts = part(nodes.pace().election_max, *random.pick(&[150, 300, 600]));
    Ok(Installed {
        how: Some(format!("n{id}: {harm}")),
        ..Installed::on(vec![id], lasts, move |nodes| {
            let outcome = nodes.cure(id)?;
            nodes.tell(outcome);
            Ok(())
        })
    })
}
