//! Updates the manifests after an update: stores its configuration for an import, and clears the
//! records of completed joins.

use crate::{
    etcd_cluster::{change::Desired, state::inputs::manifest::Manifest},
    name::NodeKey,
    observation::observed::Observed,
};

/// The manifests to write after a successful update, for the reachable hosts on which they differ.
///
/// Steps write manifests only on the hosts that they change. A member that has joined is no longer
/// the work of an unfinished apply, which a state without its node could roll back. Plans depend on
/// the other fields.
pub fn updated_records(
    before: &Desired,
    desired: &Desired,
    observed: &Observed,
) -> Vec<(NodeKey, Manifest)> {
    let has_joined =
        |url: &String| desired.nodes.values().any(|node| desired.peer_url(node) == *url);
    let updated = |key: &NodeKey| {
        let written = observed.manifest(key).filter(|manifest| manifest.id == desired.id)?;
        let mut manifest = written.clone();
        manifest.added.retain(|url, _| !has_joined(url));
        if before.record != desired.record {
            manifest.record.clone_from(&desired.record);
        }
        (manifest != written).then(|| (key.clone(), manifest))
    };
    desired.nodes.keys().filter_map(updated).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, key, lose, observed};

    fn recording(record: &str) -> Desired {
        desired(3).with(|next| next.record = record.to_owned())
    }

    #[test]
    fn only_reachable_hosts_with_another_record_get_the_new_one() {
        let (before, after) = (recording("old"), recording("new"));
        let mut facts = observed(&before);
        let written = observed(&after).hosts[&key("1")].clone();
        facts.hosts.insert(key("1"), written);
        lose(&mut facts, "3");
        let expected =
            Manifest { record: "new".to_owned(), ..facts.manifest(&key("2")).expect("a manifest") };
        assert_eq!(updated_records(&before, &after, &facts), [(key("2"), expected)]);
    }

    #[test]
    fn an_unchanged_configuration_writes_no_record() {
        let facts = observed(&recording("from an earlier release"));
        let same = recording("current");
        assert_eq!(updated_records(&same, &same, &facts), []);
    }
}
