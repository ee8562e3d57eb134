//! One-off operations, which leave the configuration as it is.

use crate::etcd_cluster::change::{Change, Desired};

/// What an action does to a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Compacts the history to the current revision.
    Compact,
    /// Defragments every member.
    Defragment,
    /// Reissues the certificates of every member.
    ReissueCertificates,
    /// Restarts every member.
    Restart,
}

impl Desired {
    /// The change that performs `operation` on a cluster with this configuration, and nothing else.
    #[must_use]
    pub fn performing(&self, operation: Operation) -> Self {
        self.with(|next| {
            next.change = Change {
                operation: Some(operation),
                is_renewed: operation == Operation::ReissueCertificates,
                ..Change::between(self, self)
            };
        })
    }
}
