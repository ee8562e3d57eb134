//! The rule that an action performs nothing but its own operation.

use crate::etcd_cluster::{change::operation::Operation, step::Step};

pub(super) fn is_part_of(operation: Operation, step: &Step) -> bool {
    match step {
        Step::Compact { .. } => operation == Operation::Compact,
        Step::Defragment { .. } => operation == Operation::Defragment,
        Step::IssueCertificate { .. } => operation == Operation::ReissueCertificates,
        Step::RestartMember { user: None, version: None, .. } => operation == Operation::Restart,
        Step::MoveLeader { .. } | Step::AwaitHealthy { .. } => {
            matches!(operation, Operation::Defragment | Operation::Restart)
        }
        _ => false,
    }
}
