//! The objects in this run's state.
//!
//! Core plans a replacement as a creation and does not say what it replaces. This record
//! distinguishes a replacement, where the name is expected to exist on the hosts, from a lost
//! state.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use parking_lot::Mutex;
use planner::{
    config::common::Common,
    observation::{facts::Fact, observed::Facts},
};
use tokio::{sync::watch, time::timeout};

/// How long a planned removal waits for other removals that Core may be planning concurrently.
const CONCURRENT_PLANS: Duration = Duration::from_secs(10);

/// The objects in the state.
#[derive(Debug, Default)]
pub(crate) struct StateIndex {
    /// The owner name and the state, by ID. Objects on different hosts can have the same name.
    objects: Mutex<BTreeMap<String, (String, Common)>>,
    /// The IDs of the objects whose removal is planned.
    leaving: watch::Sender<BTreeSet<String>>,
    /// The IDs of the clusters that may run on other hosts than the state lists.
    moved: Mutex<BTreeSet<String>>,
}

impl StateIndex {
    /// Records an object that Core has in its state.
    pub(crate) fn note(&self, owner: String, state: &Common) {
        if let Some(id) = state.id.cloned() {
            self.objects.lock().insert(id, (owner, state.clone()));
        }
    }

    /// Records that a refresh has removed an object from the state, so no creation replaces it.
    pub(crate) fn release_name(&self, id: &str) {
        self.objects.lock().entry(id.to_owned()).and_modify(|(owner, _)| owner.clear());
    }

    pub(crate) fn note_move(&self, cluster_id: &str) {
        self.moved.lock().insert(cluster_id.to_owned());
    }

    /// Whether a cluster may run on other hosts than these. Core refreshes it before the resources
    /// that refer to it, and may have saved its move without theirs.
    pub(crate) fn has_moved(&self, cluster_id: &str, hosts: &BTreeSet<&String>) -> bool {
        let nodes = self.get(cluster_id).unwrap_or_default().nodes.entries;
        self.moved.lock().contains(cluster_id)
            || nodes.values().any(|node| !hosts.contains(&node.host))
    }

    /// Whether Core has not passed any object to the provider yet.
    pub(crate) fn is_empty(&self) -> bool {
        self.objects.lock().is_empty()
    }

    /// Whether an object in the state has this ID.
    pub(crate) fn has(&self, id: &str) -> bool {
        self.get(id).is_some()
    }

    /// The object with this ID.
    pub(crate) fn get(&self, id: &str) -> Option<Common> {
        Some(self.objects.lock().get(id)?.1.clone())
    }

    /// Records that an object's removal is planned.
    pub(crate) fn note_removal(&self, id: &str) {
        self.leaving.send_modify(|leaving| {
            leaving.insert(id.to_owned());
        });
    }

    /// Which of `others` remain after the run that removes the object `id`. A destroy reads nothing
    /// and plans dependents first (`DestroyEdgeTransformer` in OpenTofu and Terraform). Objects
    /// that were removed from the configuration are read and then planned in any order.
    pub(crate) async fn remaining(
        &self,
        id: &str,
        mut others: BTreeSet<String>,
    ) -> BTreeSet<String> {
        let mut leaving = self.leaving.subscribe();
        if self.has(id) {
            let all = leaving.wait_for(|leaving| others.is_subset(leaving));
            // Any object whose removal is not planned by then remains.
            let _ = timeout(CONCURRENT_PLANS, all).await;
        }
        others.retain(|other| !self.leaving.borrow().contains(other));
        others
    }

    /// The ID and state of the object with this owner name, if that same object is on these hosts.
    pub(crate) fn find_on_hosts(&self, owner: &str, facts: &Facts) -> Option<(String, Common)> {
        let objects = self.objects.lock();
        facts.values().filter_map(Fact::known).find_map(|host| {
            let (id, (name, state)) = objects.get_key_value(&host.owner.as_ref()?.id)?;
            (name == owner).then(|| (id.clone(), state.clone()))
        })
    }
}

#[cfg(test)]
mod tests {
    use planner::{
        name::NodeKey,
        observation::facts::{HostFacts, OwnerFact},
    };

    use super::*;

    #[test]
    fn only_the_object_with_the_same_id_is_replaced() {
        let objects = StateIndex::default();
        let with = |id: &str| -> Facts {
            let host = HostFacts {
                owner: Some(OwnerFact { id: id.to_owned(), ..OwnerFact::default() }),
                ..HostFacts::default()
            };
            let key = NodeKey::parse("1").expect("a key");
            [(key, Fact::Known(host))].into()
        };
        let owner = "etcd_cluster/k8s";
        assert_eq!(objects.find_on_hosts(owner, &with("1")), None);
        let state =
            Common { id: "1".into(), deletion_protection: false.into(), ..Common::default() };
        objects.note(owner.to_owned(), &state);
        let (id, kept) = objects.find_on_hosts(owner, &with("1")).expect("it is there");
        assert_eq!(id, "1");
        assert_eq!(kept, state);
        assert_eq!(objects.find_on_hosts(owner, &with("2")), None);
        assert_eq!(objects.find_on_hosts("etcd_cluster/events", &with("1")), None);
        assert_eq!(objects.find_on_hosts(owner, &Facts::new()), None);
    }

    #[tokio::test(start_paused = true)]
    async fn objects_removed_by_the_same_run_do_not_remain() {
        let ids =
            |ids: &[&str]| -> BTreeSet<String> { ids.iter().map(ToString::to_string).collect() };
        let objects = StateIndex::default();
        objects.note_removal("cluster");
        let remaining = objects.remaining("ca", ids(&["cluster", "other"])).await;
        assert_eq!(remaining, ids(&["other"]));
        // The objects were removed from the configuration, and the other one is planned a moment
        // later.
        let ca = Common { id: "ca".into(), ..Common::default() };
        objects.note("etcd_step_ca/main".to_owned(), &ca);
        let later = async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            objects.note_removal("other");
        };
        let (remaining, ()) =
            tokio::join!(objects.remaining("ca", ids(&["cluster", "other"])), later);
        assert_eq!(remaining, ids(&[]));
        assert_eq!(objects.remaining("ca", ids(&["third"])).await, ids(&["third"]));
    }
}
