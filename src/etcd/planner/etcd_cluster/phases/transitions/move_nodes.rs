//! Moves several nodes to other machines, one at a time.
//!
//! Each move is a separate update, because it locks different hosts and its result is stored before
//! the next one begins.

use std::ops::RangeInclusive;

use formats::etcd::identity::Relation;

use crate::{
    etcd_cluster::{
        change::{
            Desired,
            nodes::{forces_new_cluster, moved, moves},
        },
        state::lineage::relation,
    },
    lifecycle::on_hosts::{OnHosts as _, OnHostsExt as _, PartialUpdate, View},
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

/// The updates of an apply, for its forecast.
pub(crate) struct Updates<'a> {
    view: &'a View<Desired>,
    /// The nodes that move, in order; empty if the change is one update.
    moves: Vec<NodeKey>,
    /// How many of them have moved after each remaining update.
    counts: RangeInclusive<usize>,
    /// The configuration that the previous update has reached.
    before: Option<Desired>,
}

impl<'a> Updates<'a> {
    pub(crate) fn of(view: &'a View<Desired>) -> Self {
        let before = view.before.as_ref().filter(|before| applies(before, &view.desired));
        let order = before.map(|before| order(before, &view.desired, &view.observed, &view.known));
        let (moves, arrived) = order.unwrap_or_default();
        let counts = arrived.max(1)..=moves.len().max(1);
        Self { view, moves, counts, before: view.before.clone() }
    }

    /// The next update. `reached` has the facts after the previous one.
    pub(crate) fn next(&mut self, reached: Option<Observed>) -> Option<View<Desired>> {
        let (view, count) = (self.view, self.counts.next()?);
        let Some(before) = self.before.take().filter(|_| !self.moves.is_empty()) else {
            return Some(view.clone());
        };
        let desired = moved(&before, &view.desired, &self.moves[..count]).with_previous(&before);
        let known = reached.unwrap_or_else(|| view.known.clone());
        let mut observed = known.clone();
        for key in desired.joining(&before) {
            observed.hosts.extend(view.observed.hosts.get(&key).map(|fact| (key, fact.clone())));
        }
        self.before = Some(desired.clone());
        Some(View { before: Some(before), desired, observed, known, ..view.clone() })
    }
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
