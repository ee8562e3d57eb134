//! Decides whether a new observation of a CA differs meaningfully from the stored one.

use std::collections::BTreeMap;

use super::{desired::Desired, drift::drift, observed::Observed, plan::plan};
use crate::{
    lifecycle::volatile_facts,
    name::NodeKey,
    observation::facts::{Fact, HostFacts},
    pki::issuer::root_path,
};

/// Whether the observations differ in nothing that a plan or a user would notice.
pub(super) fn is_same(desired: &Desired, now: &Observed, before: &Observed) -> bool {
    volatile_facts::is_same(&without_consumers(desired, now), &without_consumers(desired, before))
        && plan(desired, now) == plan(desired, before)
        && drift(desired, now) == drift(desired, before)
}

/// The facts without the files and entries that the CA's clusters add to its host.
fn without_consumers(desired: &Desired, observed: &Observed) -> BTreeMap<NodeKey, Fact<HostFacts>> {
    let root = root_path(&desired.name);
    let mut hosts = observed.hosts.clone();
    for fact in hosts.values_mut() {
        if let Fact::Known(host) = fact {
            host.files.remove(&root);
            host.certificates.remove(&root);
            host.timer_helper = None;
            if let Some(ca) = &mut host.ca {
                ca.consumers.clear();
            }
        }
    }
    hosts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{config, host, lost, observation_of, read, stop};

    #[test]
    fn ignores_changes_by_clusters_but_not_faults() {
        let desired = read(&config());
        let before = observation_of(host(&desired));
        let with = |change: &dyn Fn(&mut HostFacts)| {
            let mut other = host(&desired);
            change(&mut other);
            is_same(&desired, &observation_of(other), &before)
        };
        assert!(with(&|host| {
            host.timer_helper = Some(true);
            let ca = host.ca.as_mut().expect("a CA");
            ca.consumers.push("k8s".to_owned());
            let root = host.files.values().next().expect("a file").clone();
            host.files.insert(root_path(&desired.name), root);
        }));
        assert!(!with(&stop));
        assert!(!is_same(&desired, &lost(), &before));
    }
}
