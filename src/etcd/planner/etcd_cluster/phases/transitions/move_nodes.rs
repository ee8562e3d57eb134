//! Moves several nodes to other machines, one at a time.
//!
//! Each move is a separate update, because it locks different hosts and its result is stored before
//! the next one begins.

use formats::etcd::identity::Relation;

use crate::{
    etcd_cluster::{
        change::{
            Desired,
            nodes::{forces_new_cluster, moved, moves},
        },
        state::lineage::relation,
    },
    lifecycle::on_hosts::{OnHosts as _, PartialUpdate, View},
    name::NodeKey,
    observation::observed::Observed,
};

/// Whether the change takes several updates. After a forced new cluster the other nodes rejoin,
/// whichever machines they are on.
fn applies(before: &Desired, desired: &Desired) -> bool {
    moves(before, desired).len() > 1 && !forces_new_cluster(before, desired)
}

/// The nodes that move, in order, and how many of them an interrupted apply has moved already.
fn order(
    before: &Desired,
    desired: &Desired,
    observed: &Observed,
    known: &Observed,
) -> (Vec<NodeKey>, usize) {
    let has_arrived = |key: &NodeKey| {
        observed.host(key).and_then(|host| relation(host, before.identity()))
            == Some(Relation::Same)
    };
    let mut keys = moves(before, desired);
    // Dead members come next, because no member can be added while they are listed.
    keys.sort_by_key(|key| (!has_arrived(key), known.is_healthy(key)));
    let arrived = keys.iter().filter(|key| has_arrived(key)).count();
    (keys, arrived)
}

/// The updates before the last one. `known` is the observation of the refresh.
pub(crate) fn updates(
    before: &Desired,
    desired: &Desired,
    observed: &Observed,
    known: &Observed,
) -> Vec<PartialUpdate<Desired>> {
    if !applies(before, desired) {
        return Vec::new();
    }
    let (keys, arrived) = order(before, desired, observed, known);
    (arrived.max(1)..keys.len())
        .map(|count| PartialUpdate {
            desired: moved(before, desired, &keys[..count]),
            deferred: keys[count..].to_vec(),
        })
        .collect()
}

/// One view per move, as if it were the only one.
pub(crate) fn views(view: &View<Desired>) -> Vec<View<Desired>> {
    let Some(before) = view.before.as_ref().filter(|before| applies(before, &view.desired)) else {
        return vec![view.clone()];
    };
    let (keys, arrived) = order(before, &view.desired, &view.observed, &view.known);
    let (arrived, rest) = keys.split_at(arrived);
    let fact = |key: &NodeKey| Some((key.clone(), view.observed.hosts.get(key)?.clone()));
    let of_move = |next: &[NodeKey]| {
        let keys = [arrived, next].concat();
        let mut observed = view.known.clone();
        observed.hosts.extend(keys.iter().filter_map(fact));
        View {
            desired: moved(before, &view.desired, &keys).with_previous(before),
            observed,
            ..view.clone()
        }
    };
    // Unfinished moves are completed first.
    let first = (!arrived.is_empty()).then_some(&[][..]);
    first.into_iter().chain(rest.chunks(1)).map(of_move).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, key, observed, silence};

    #[test]
    fn a_dead_member_is_moved_first() {
        let before = desired(3);
        let configured = before.with(|next| {
            for (node, other) in
                next.nodes.values_mut().zip(desired(9).spec.nodes.into_values().skip(6))
            {
                *node = other;
            }
        });
        let (mut known, facts) = (observed(&before), Observed::default());
        silence(&mut known, "3");
        let updates = updates(&before, &configured, &facts, &known);
        let moved: Vec<Vec<NodeKey>> =
            updates.iter().map(|update| moves(&before, &update.desired)).collect();
        assert_eq!(moved, [vec![key("3")], vec![key("1"), key("3")]]);
        assert_eq!(updates[0].deferred, [key("1"), key("2")]);
    }
}
