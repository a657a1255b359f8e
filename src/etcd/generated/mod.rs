//! The generated code, with one module for each package of the protocol.
#![allow(missing_docs, unused_qualifications, clippy::large_enum_variant)]

pub mod mvccpb {
    use crate::json;

    include!("mvcc.rs.in");
}

pub mod etcdserverpb {
    use crate::json;

    include!("kv.rs.in");
    include!("watch.rs.in");
    include!("lease.rs.in");
    include!("cluster.rs.in");
}

pub mod v3lockpb {
    include!("lock.rs.in");
}

pub mod v3electionpb {
    include!("election.rs.in");
}

pub mod health {
    include!("health.rs.in");
}
