//! Actions: one-off operations on a cluster, for Terraform 1.14 and later.

mod argument;
mod operation;
mod snapshot;

use std::sync::Arc;

use planner::etcd_cluster::change::Operation;
use tf_plugin::provider::Action;

use crate::context::Shared;

pub(crate) fn all(shared: &Arc<Shared>) -> Vec<Arc<dyn Action>> {
    let performing = |operation| -> Arc<dyn Action> {
        Arc::new(operation::OperationAction::new(operation, shared))
    };
    vec![
        performing(Operation::Compact),
        performing(Operation::Defragment),
        performing(Operation::ReissueCertificates),
        performing(Operation::Restart),
        Arc::new(snapshot::SnapshotAction::new(shared)),
    ]
}
