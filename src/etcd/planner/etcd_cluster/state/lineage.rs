//! The cluster's incarnation and ancestors, which decide whose backups are its own (ADR 42).

use formats::etcd::identity::{ClusterIdentity, Relation};

use crate::{
    backup::{BackupName, Lineage, delta::RecoveryTarget},
    etcd_cluster::{
        change::{Desired, Predecessor},
        state::{cluster::ClusterState, inputs::manifest::Manifest},
    },
    name::Name,
    observation::{facts::HostFacts, observed::Observed},
};

/// How the cluster with this name on a host relates to `cluster`. A host that has no manifest yet
/// counts by its ID.
pub(crate) fn relation(host: &HostFacts, cluster: ClusterIdentity<'_>) -> Option<Relation> {
    let id = &host.owner.as_ref()?.id;
    let manifest = Manifest::on(host);
    let incarnation = manifest.as_ref().map_or(cluster, Manifest::identity).incarnation;
    Some(ClusterIdentity { id, incarnation }.relative_to(cluster))
}

/// Whether a host has this cluster, and not another incarnation or another one of its name.
pub fn is_on_host(desired: &Desired, host: &HostFacts) -> bool {
    relation(host, desired.identity()) == Some(Relation::Same)
}

/// Whether a host only has what a recovery of `lost` has installed before its first quorum.
pub(crate) fn has_unfinished_recovery(host: &HostFacts, lost: ClusterIdentity<'_>) -> bool {
    host.journal.as_ref().is_some_and(|journal| journal.id == lost.id)
        && Manifest::on(host).is_none_or(|manifest| {
            !manifest.bootstrapped && manifest.identity().relative_to(lost) == Relation::Later
        })
}

/// The manifests of the incarnations after that of the state, latest last.
fn later_manifests(desired: &Desired, observed: &Observed) -> Vec<Manifest> {
    let mut found: Vec<_> =
        observed.hosts.keys().filter_map(|key| observed.manifest(key)).collect();
    found.retain(|manifest| manifest.identity().relative_to(desired.identity()) == Relation::Later);
    found.sort_by_key(|manifest| manifest.incarnation);
    found
}

/// The manifest of the latest recovery that has reached quorum, if the state lacks it.
pub fn unsaved_recovery(desired: &Desired, observed: &Observed) -> Option<Manifest> {
    later_manifests(desired, observed).into_iter().rfind(|manifest| manifest.bootstrapped)
}

/// The manifest of a restore that has reused a host of the state, together with hosts that the
/// state lacks. The state then shows only a part of the cluster.
pub(crate) fn recovery_on_other_hosts(state: &ClusterState<'_>) -> Option<Manifest> {
    let is_in_state = |host: &&str| state.desired.nodes.values().any(|node| node.host == *host);
    later_manifests(state.desired, &state.observed).pop().filter(|manifest| {
        manifest.restored.as_ref().is_some_and(|mark| !mark.is_forced_cluster())
            && !manifest.hosts().iter().all(is_in_state)
    })
}

/// How a state gets a recovery on `hosts` that has reached quorum.
pub(crate) fn import_hint(name: &Name, hosts: &[&str]) -> String {
    let hosts = hosts.join(",");
    format!("Remove this resource from the state, and import it with the ID {name}@{hosts}.")
}

/// The current incarnation, according to the state and its hosts.
pub fn incarnation(desired: &Desired, observed: &Observed) -> u32 {
    let unsaved = unsaved_recovery(desired, observed);
    unsaved.and_then(|manifest| manifest.incarnation).unwrap_or(desired.incarnation)
}

impl ClusterState<'_> {
    /// The current incarnation, as [`incarnation`] determines it.
    pub(crate) fn incarnation(&self) -> u32 {
        incarnation(self.desired, &self.observed)
    }
}

/// `desired` as the recovery of `lost`, whose hosts were last observed as `known`.
pub(crate) fn recovering(desired: &Desired, lost: &Desired, known: &Observed) -> Desired {
    let predecessor = Predecessor {
        lineage: lineage(lost, &Observed::default()),
        hosts: lost.nodes.values().map(|node| node.host.clone()).collect(),
        peer_urls: lost.nodes.values().map(|node| lost.peer_url(node)).collect(),
        used_triggers: known.used_triggers(),
    };
    desired.with(|next| next.change.predecessor = Some(predecessor)).with_lineage_of(lost)
}

/// The incarnation of a recovery on new hosts. `listed` is the highest one in the bucket. A resumed
/// recovery keeps the one that its hosts have.
pub fn next_incarnation(desired: &Desired, observed: &Observed, listed: u32) -> u32 {
    let resumed =
        later_manifests(desired, observed).pop().and_then(|manifest| manifest.incarnation);
    resumed.unwrap_or_else(|| desired.incarnation.max(listed).saturating_add(1))
}

/// The cluster's lineage. The known ancestors are the cluster that it was last restored from, and
/// the first one of the line, whose ID every descendant inherits as its certificate scope. A
/// recovery uses the lineage of the lost cluster, whatever it has recorded on its own hosts.
pub fn lineage(desired: &Desired, observed: &Observed) -> Lineage {
    if let Some(predecessor) = &desired.change.predecessor {
        return predecessor.lineage.clone();
    }
    let source = desired.restored_from.as_deref();
    let source = source.and_then(|from| BackupName::parse(RecoveryTarget::split(from).0));
    let parent = source.as_ref().map(|(name, _)| name.cluster_identity().id.to_owned());
    let ancestors = parent.into_iter().chain(desired.certificate_scope.clone());
    Lineage {
        id: desired.id.clone(),
        incarnation: incarnation(desired, observed),
        // The plan of a creation may have pinned a backup that it does not descend from yet.
        ancestors: ancestors.filter(|id| !desired.id.is_empty() && *id != desired.id).collect(),
        source: if desired.id.is_empty() { None } else { source.map(|(name, _)| name.cluster_id) },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::{
        fixture::{desired, key, observed},
        render::{Note, Notes},
        spec::Restored,
    };

    #[test]
    fn a_recovery_exceeds_the_state_and_the_bucket_but_is_not_raised_twice() {
        let (state, empty) = (desired(3).with(|next| next.incarnation = 2), Observed::default());
        assert_eq!([1, 4].map(|listed| next_incarnation(&state, &empty, listed)), [3, 5]);
        let resumed = observed(&state.with(|next| next.incarnation = 3));
        assert_eq!(next_incarnation(&state, &resumed, 3), 3);
    }

    #[test]
    fn a_repeated_second_recovery_selects_with_the_lineage_of_the_lost_cluster() {
        let lost = desired(3).with(|next| {
            next.restored_from = Some(format!("2026/12/20261221T093000Z-{}-k8s.db.age", next.id));
            next.incarnation = 2;
        });
        let attempt =
            recovering(&desired(3), &lost, &observed(&lost)).with(|next| next.incarnation = 3);
        assert_eq!(lineage(&attempt, &observed(&attempt)), lineage(&lost, &observed(&lost)));
    }

    #[test]
    fn a_forced_new_cluster_is_a_new_incarnation_once_it_has_started() {
        let (cluster, mut notes) = (desired(3), Notes::default());
        notes.take(&observed(&cluster));
        let mut write = |node, note| {
            let manifest = notes.manifest(&cluster, &key(node), note);
            notes.wrote(&key(node), &manifest);
            manifest.incarnation
        };
        let started = Restored::begin(None, "member:1".to_owned(), 0);
        let done = Note::Restored(Restored { is_done: true, ..started.clone() });
        assert_eq!(write("1", Note::Restored(started)), None);
        assert_eq!([write("1", done.clone()), write("1", done)], [Some(2); 2]);
        assert_eq!(write("2", Note::Started), Some(2));
    }

    #[test]
    fn the_ancestors_are_the_source_of_the_last_restore_and_the_scope() {
        let restored = desired(1).with(|next| {
            next.restored_from = Some("2026/12/20261221T093000Z-0br2-k8s.db.age@7".to_owned());
            next.certificate_scope = Some("0a".to_owned());
        });
        assert_eq!(lineage(&restored, &Observed::default()).ancestors, ["0b", "0a"]);
    }
}
