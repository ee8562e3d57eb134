//! The steps of a change, as far as they are known at plan time.

use semver::Version;

use crate::etcd_cluster::{
    desired::Desired,
    leave::{joining, knowing},
    observed::Observed,
    plan::plan,
    refusal::Refusal,
    renewing::renewing,
    step::Plan,
    upgrade::{at, path},
};
use crate::{
    facts::{Fact, HostFacts},
    on_hosts::View,
};

/// The inputs from which a change is announced.
#[derive(Clone)]
pub(in crate::etcd_cluster) struct Preview {
    /// The desired cluster, with its former members and the certificates to replace.
    pub(in crate::etcd_cluster) wanted: Desired,
    /// The observation, without what changes by itself.
    pub(in crate::etcd_cluster) seen: Observed,
    /// The etcd versions that the change passes through; never empty.
    pub(in crate::etcd_cluster) path: Vec<Version>,
}

impl Preview {
    /// # Errors
    /// The desired version cannot be reached now.
    pub(in crate::etcd_cluster) fn of(view: &View<Desired>) -> Result<Self, Refusal> {
        let wanted = knowing(renewing(&view.wanted, &view.seen), &view.known);
        let path = path(&wanted, &view.seen)?;
        // The leader changes by itself: a plan must not.
        let mut seen = view.seen.without_leader();
        if let Some(before) = &view.before {
            // A host that is created in the same apply has nothing yet.
            for key in joining(before, &view.wanted).nodes.keys() {
                if !view.joining.contains(key) {
                    seen.hosts
                        .insert(key.clone(), Fact::Known(HostFacts::default()));
                }
            }
        }
        Ok(Self { wanted, seen, path })
    }

    /// The plan for the first version of the path.
    pub(in crate::etcd_cluster) fn plan(&self) -> Plan {
        plan(&at(&self.wanted, &self.path[0]), &self.seen)
    }
}
