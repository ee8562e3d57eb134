//! The hosts of a cluster that was lost as a whole, and that may return with their data.

use std::{
    collections::BTreeMap,
    mem,
    sync::{Arc, Mutex},
};

use formats::name::NodeKey;

use super::{
    config::Node,
    names,
    world::{Host, World},
};

/// The start of the key under which a machine keeps running after its node has left it.
const VACATED: &str = "was";

impl World {
    /// Remembers the members' hosts as they are now.
    pub(crate) fn note_lost_site(&mut self) {
        self.lost_site = None;
        self.lost_site = Some(Arc::new(self.clone()));
    }

    /// The lost hosts answer at their addresses again, and serve their old data. Returns their
    /// nodes.
    pub(crate) fn boot_lost_site(&mut self) -> Option<BTreeMap<NodeKey, Node>> {
        let lost = Self { now_ms: self.now_ms, ..Arc::unwrap_or_clone(self.lost_site.take()?) };
        let (nodes, mut site) = (lost.desired.nodes.clone(), self.clone());
        site.rewind(lost);
        self.returned_site = Some(Arc::new(Mutex::new(site)));
        Some(nodes)
    }

    /// Gives nodes empty machines. Their previous machines keep running.
    pub(crate) fn move_nodes(&mut self, nodes: &BTreeMap<NodeKey, Node>) {
        for (key, node) in nodes {
            let vacated = NodeKey::parse(&format!("{VACATED}{key}")).expect("a node key");
            let host = mem::replace(self.host(key), Host::empty(key));
            self.hosts.insert(vacated.clone(), host);
            let previous = self.nodes.insert(key.clone(), node.clone()).expect("a known node");
            self.nodes.insert(vacated, previous);
        }
        self.desired.nodes.clone_from(nodes);
    }

    /// Destroys those previous machines. Returns whether all of them had been cleaned up.
    pub(crate) fn destroy_vacated_machines(&mut self) -> bool {
        let is_vacated = |key: &NodeKey| key.as_str().starts_with(VACATED);
        self.nodes.retain(|key, _| !is_vacated(key));
        let vacated = self.hosts.extract_if(.., |key, _| is_vacated(key));
        vacated.filter(|(_, host)| !host.ledger.is_empty()).count() == 0
    }

    /// Powers the recovered cluster off, and continues with the one from `before` the loss. The
    /// bucket keeps all that the recovered cluster has written, except for its marker.
    pub(crate) fn abandon_recovery(&mut self, mut before: Self) {
        let written = self.bucket.whole.keys();
        let written: Vec<String> =
            written.filter(|path| !before.bucket.whole.contains_key(*path)).cloned().collect();
        let markers = format!("{}/incarnations/", names::CLUSTER);
        self.bucket.whole.retain(|path, _| !(path.starts_with(&markers) && written.contains(path)));
        before.foreign_objects.extend(written);
        let continued = Self {
            now_ms: self.now_ms,
            added_hosts: self.added_hosts,
            bucket: mem::take(&mut self.bucket),
            log: mem::take(&mut self.log),
            ..before
        };
        self.rewind(continued);
    }
}
