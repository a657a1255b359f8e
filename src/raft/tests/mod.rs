//! Three nodes in one process: what must hold when disks hang, wires break and nodes restart.

mod backup;
pub(crate) mod cluster;
mod consistency_check;
mod dialling;
mod disk_space;
mod forming;
pub(crate) mod install;
mod members;
mod net;
mod old_data;
mod promises;
mod reads;
mod recover;
mod repair;
mod replicas;
mod safety;
mod shifts;
mod snapshots;
mod staleness;
mod storage;
mod time;
mod transfer;
mod upgrades;
mod watching;
mod writes;
