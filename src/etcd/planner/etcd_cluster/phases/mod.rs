//! The operations on a cluster.

pub(crate) mod draft;
pub(crate) mod guards;
pub(crate) mod members;
pub(crate) mod migrate;
pub(crate) mod operation;
pub(crate) mod plan;
pub(crate) mod prepare_hosts;
pub(crate) mod recovery;
pub(crate) mod restarts;
pub(crate) mod table;
pub(crate) mod take_over;
pub(crate) mod transitions;
