//! Whether observing a CA says something new.

use std::collections::BTreeMap;

use super::{desired::Desired, drift::drift, observed::Observed, plan::plan};
use crate::{
    facts::{Fact, HostFacts},
    issuer::root_path,
    name::NodeKey,
    steady,
};

/// Whether nothing is different from before that a plan or a person would see.
pub(super) fn is_same(desired: &Desired, now: &Observed, before: &Observed) -> bool {
    steady::is_same(&alone(desired, now), &alone(desired, before))
        && plan(desired, now) == plan(desired, before)
        && drift(desired, now) == drift(desired, before)
}

/// Facts without what the clusters of this CA bring to its host.
fn alone(desired: &Desired, observed: &Observed) -> BTreeMap<NodeKey, Fact<HostFacts>> {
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
    use crate::etcd_step_ca::fixture::{config, host, lost, read, seen, stop};

    #[test]
    fn what_clusters_bring_is_the_same_and_what_is_wrong_is_not() {
        let desired = read(&config());
        let before = seen(host(&desired));
        let with = |change: &dyn Fn(&mut HostFacts)| {
            let mut other = host(&desired);
            change(&mut other);
            is_same(&desired, &seen(other), &before)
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
