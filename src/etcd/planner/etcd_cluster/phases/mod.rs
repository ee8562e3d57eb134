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

pub use self::{
    members::{
        join_members::without_data,
        move_leader::{limits_shutdown, tolerates_short_shutdown},
    },
    plan::plan,
    recovery::restore::is_pending as is_restore_pending,
    restarts::prepare_upgrade::v2_checks,
    transitions::{
        change_version::{has_settled, version_path},
        renew_certificates::{stale_port, tls_ports},
        rotate_ca::has_left,
        stage::{Convergence, Failure, Halt, Task},
    },
};
