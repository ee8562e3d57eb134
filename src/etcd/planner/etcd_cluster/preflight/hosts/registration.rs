//! The hosts on which a CA has registered a cluster.

use crate::{etcd_cluster::change::Desired, pki::issuer::Issuer};

/// The update that a CA's registry needs after a completed change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Registration {
    Current,
    /// The cluster must be registered again. A recovery without the state probes the nodes that the
    /// CA has recorded, and a CA on new hosts may have been restored from a backup that lacks the
    /// cluster.
    Reregister,
    /// The new CA has registered the cluster by signing. The former one must release its name.
    LeaveFormerCa,
}

impl Registration {
    /// `former` and `before` are the CA and the configuration in the prior state.
    pub fn after_change(desired: &Desired, former: &Issuer, before: Option<&Desired>) -> Self {
        // A user registers the cluster again by changing `renew_trigger`.
        let has_same_nodes_and_trigger = before.is_some_and(|before| {
            before.nodes == desired.nodes && before.renew_trigger == desired.renew_trigger
        });
        // A state that has imported an interrupted recovery already has its new hosts.
        let may_end_recovery =
            desired.restore.is_some() || before.is_some_and(|before| before.restore.is_some());
        match *former == desired.issuer {
            true if has_same_nodes_and_trigger && !may_end_recovery => Self::Current,
            false if desired.change.former_issuer.is_some() => Self::LeaveFormerCa,
            _ => Self::Reregister,
        }
    }
}

/// A cluster's entry in the consumer registry of a CA.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Registered {
    /// ID of the cluster that owns the name.
    pub id: String,
    /// The CA host that the entry was read from.
    pub host: String,
    /// Node keys of that cluster.
    pub nodes: Vec<String>,
    /// The hosts that still have that cluster, or that answer and cannot be inspected. They are
    /// probed only if the cluster seems lost, and if the state does not list them.
    pub survivors: Vec<String>,
    /// The probed hosts that did not answer.
    pub unreachable: Vec<String>,
}

impl Registered {
    /// Whether it is the cluster of `desired`, and may run on hosts that its state does not list.
    pub(crate) fn has_other_hosts(&self, desired: &Desired) -> bool {
        self.id == desired.id && !(self.survivors.is_empty() && self.unreachable.is_empty())
    }

    /// Whether `restore.gone_nodes` lists all of its nodes.
    pub(crate) fn is_declared_lost(&self, desired: &Desired) -> bool {
        let lost_nodes = desired.restore.as_ref().map_or(&[][..], |restore| &restore.lost_nodes);
        !lost_nodes.is_empty() && self.nodes.iter().all(|node| lost_nodes.contains(node))
    }
}
