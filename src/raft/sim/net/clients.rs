//! The paths from a node to the client ports of the others. They carry no bytes, because the simulation has no HTTP API.

use std::time::Duration;

use futures_util::FutureExt as _;
use quorate_storage::now;
use tokio::time::sleep_until;

use crate::health::forwarding::{ClientProbe, ProbeError};
use crate::sim::net::{Door, Net, PACKET_BYTES};

/// The outcome of a large request on a new connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    AnsweredAfter(Duration),
    Refused,
    Lost,
}

impl Net {
    pub(crate) fn set_port_closed(&self, node: u64, is_closed: bool) {
        let closed = &mut self.lock().closed_ports;
        if is_closed {
            closed.insert(node);
        } else {
            closed.remove(&node);
        }
    }

    pub(crate) fn is_port_closed(&self, node: u64) -> bool {
        self.lock().closed_ports.contains(&node)
    }

    pub(crate) fn request(&self, from: u64, to: u64) -> Fate {
        let mut inner = self.lock();
        let door = inner.doors.get(&to).map_or(Door::Shut, |(door, ..)| *door);
        let (there, back) = (inner.way(from, to), inner.way(to, from));
        if there.holds(PACKET_BYTES + 1) || back.is_partitioned || door == Door::Dark {
            return Fate::Lost;
        }
        if door == Door::Shut || there.is_rejected || inner.closed_ports.contains(&to) {
            return Fate::Refused;
        }
        // Two round trips make the connection, and the third carries the request.
        let time_ns = (0..3).map(|_| inner.round_trip(from, to)).sum();
        Fate::AnsweredAfter(Duration::from_nanos(time_ns))
    }
}

/// Returns the probe with which node `from` tests these paths.
pub(crate) fn probe(net: Net, from: u64) -> ClientProbe {
    Box::new(move |to, _, deadline| {
        let failed = |why: &str| Err(ProbeError::NoMember(why.to_owned()));
        let (end, result) = match net.request(from, to) {
            Fate::AnsweredAfter(time) if now() + time <= deadline => (now() + time, Ok(())),
            Fate::AnsweredAfter(_) | Fate::Lost => (deadline, failed("no response")),
            Fate::Refused => (now(), failed("connection refused")),
        };
        sleep_until(end.into()).map(|()| result).boxed()
    })
}
