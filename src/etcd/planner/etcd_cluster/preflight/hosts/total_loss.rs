//! Recognizes a change that restores a cluster on new machines after the loss of all previous ones
//! (ADR 36).

use model::Problems;

use crate::{
    etcd_cluster::change::Desired,
    lifecycle::on_hosts::{OnHosts as _, refuse_survivors, survivors},
    observation::observed::Observed,
};

/// Whether the backup of `of` is to replace all nodes of `before`.
fn lists_all(of: &Desired, before: &Desired) -> bool {
    of.restore.as_ref().is_some_and(|restore| {
        restore.source_member().is_none() && before.nodes.keys().all(|key| restore.is_lost(key))
    })
}

fn is_declared(before: &Desired, desired: &Desired, known: &Observed) -> bool {
    let leaving = before.leaving(desired);
    let is_empty = |key| known.host(key).is_some_and(|host| host.owner.is_none());
    before.name == desired.name
        && lists_all(desired, before)
        && before.nodes.keys().all(|key| leaving.contains(key) || is_empty(key))
}

pub(crate) fn is_accepted(before: &Desired, desired: &Desired, known: &Observed) -> bool {
    is_declared(before, desired, known) && survivors(before, known).is_empty()
}

/// Refuses the declaration while a machine answers. A block that remains from an earlier recovery
/// does not prevent a move.
pub(crate) fn check(
    before: &Desired,
    desired: &Desired,
    known: &Observed,
    problems: &mut Problems,
) {
    if is_declared(before, desired, known) && !lists_all(before, before) {
        problems.extend(refuse_survivors(before, known));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::{
        fixture::{desired, key, lose, observed},
        spec::restore::Restore,
    };

    #[test]
    fn every_node_must_be_listed_replaced_and_unreachable() {
        let before = desired(3);
        let mut known = observed(&before);
        let mut after = before.clone();
        for (key, node) in &mut after.nodes {
            node.host = format!("10.0.2.{key}");
            node.address = node.host.parse().expect("an address");
        }
        let restore = |keys: &str| {
            Some(Restore {
                from: "latest".to_owned(),
                trigger: None,
                lost_nodes: keys.chars().map(String::from).collect(),
                scope: None,
            })
        };
        after.restore = restore("123");
        lose(&mut known, "1");
        lose(&mut known, "2");
        let mut problems = Problems::default();
        check(&before, &after, &known, &mut problems);
        assert!(problems.has_errors() && !is_accepted(&before, &after, &known));

        lose(&mut known, "3");
        assert!(is_accepted(&before, &after, &known));
        assert!(!is_accepted(&before, &after.with(|next| next.restore = restore("12")), &known));
        after.nodes.insert(key("3"), before.nodes[&key("3")].clone());
        assert!(!is_accepted(&before, &after, &known));
    }
}
