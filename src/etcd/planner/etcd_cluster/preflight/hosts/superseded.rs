//! Hosts that have another incarnation of the cluster than the state (ADR 42).
//!
//! A site loses power, the cluster is recovered elsewhere, and the site returns. If `nodes` is then
//! set back, its hosts have a healthy cluster with the right ID and the right node keys. That looks
//! like a finished move, whose last step would remove the recovered cluster with all its writes.

use formats::etcd::identity::{ClusterIdentity, Relation};
use model::Diagnostics;

use crate::{
    config::node::NODES,
    etcd_cluster::{
        change::nodes::forces_new_cluster,
        names,
        preflight::View,
        state::{
            cluster::ClusterState,
            lineage::{incarnation, relation},
        },
    },
    lifecycle::leave,
    name::NodeKey,
};

/// Refuses a change that would mistake another cluster for this one.
pub(crate) fn check_change(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let Some(before) = &view.before else { return };
    let own = ClusterIdentity { id: &before.id, incarnation: incarnation(before, &view.known) };
    let is_forced = forces_new_cluster(before, &view.desired);
    let found = |key: &NodeKey| match relation(state.host(key)?, own)? {
        Relation::Same if serves_other_data(view, state, key) => Some(Relation::Other),
        // A forced new cluster raises the incarnation while it sets up its new hosts.
        Relation::Earlier if is_forced && !state.has_data(key) => None,
        Relation::Later if is_forced => None,
        relation => Some(relation),
    };
    for relation in [Relation::Earlier, Relation::Later, Relation::Other] {
        let keys = view.joining.iter().filter(|key| found(key) == Some(relation));
        refuse(state, &keys.collect::<Vec<_>>(), relation, diagnostics);
    }
    // Members that missed a forced new cluster rejoin it, as long as one of its hosts answers.
    let staying = || state.nodes().filter(|key| !view.joining.contains(*key));
    let is_earlier = |key: &NodeKey| Some(relation(state.host(key)?, own)? == Relation::Earlier);
    if !view.stores_settings_only
        && !view.desired.restores_backup()
        && staying().filter_map(is_earlier).all(|is_earlier| is_earlier)
        && staying().any(|key| state.is_healthy(key) && is_earlier(key).is_some())
    {
        diagnostics
            .error(
                NODES,
                format!("The hosts of cluster {} serve data from before its recovery", before.name),
                format!(
                    "The state has incarnation {}, which is on none of the reachable hosts. \
                     Clients do not see the writes since that recovery. Nothing was changed.",
                    own.incarnation
                ),
            )
            .hint(
                "Stop these members and make the recovered ones reachable, or restore a backup \
                 with a new restore.trigger. To keep this data instead, see \"Abandon a \
                 recovery\" in the guide \"After a recovery\".",
            );
    }
}

/// Refuses a recovery on hosts that an earlier recovery has left behind, and returns whether it
/// did.
pub(crate) fn refuses_recovery(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) -> bool {
    let Some(lost) = &state.desired.change.predecessor else { return false };
    let found = |key| relation(state.host(key)?, lost.lineage.identity());
    let keys: Vec<_> = state.nodes().filter(|key| found(key) == Some(Relation::Earlier)).collect();
    refuse(state, &keys, Relation::Earlier, diagnostics);
    !keys.is_empty()
}

/// Refuses to resume a recovery whose backup is not the configured one. For example, the recovery
/// failed, the original hosts returned, and they were lost again weeks later.
pub(crate) fn check_unfinished_recovery(
    view: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    let answers = &view.answers;
    let (Some((used, _)), Some(configured)) = (&answers.backup, &answers.configured_backup) else {
        return;
    };
    if used == configured {
        return;
    }
    diagnostics
        .error(
            NODES,
            format!("An unfinished recovery of cluster {} has another backup", state.desired.name),
            format!(
                "These hosts have the data of {used}, but the restore block now selects \
                 {configured}. Nothing was changed."
            ),
        )
        .hint(format!(
            "To finish that recovery, set restore.from = {used:?}. To restore the selected backup, \
             remove the recovery from each host, which moves its data aside, and apply again:{}",
            leave_commands(state, &state.nodes().collect::<Vec<_>>())
        ));
}

/// One line for each of these hosts that has a cluster of this name.
fn leave_commands(state: &ClusterState<'_>, keys: &[&NodeKey]) -> String {
    let command = |key: &&NodeKey| {
        let id = &state.host(key)?.owner.as_ref()?.id;
        let leave = leave::command(&names::owner(&state.desired.name), id, state.as_observed(key));
        Some(format!("\n  ssh {} {leave}", state.desired.nodes[*key].host))
    };
    keys.iter().filter_map(command).collect()
}

/// A manifest may lack the incarnation, but every restore changes etcd's own cluster ID.
fn serves_other_data(view: &View, state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let serving = view.known.hosts.keys().find(|key| view.known.is_healthy(key));
    let members = serving.and_then(|serving| view.known.member(serving)).zip(state.member(key));
    state.is_healthy(key) && members.is_some_and(|(own, other)| own.cluster_id != other.cluster_id)
}

/// Refuses to put members on the hosts of `keys`, whose cluster has this `relation` to the state's.
fn refuse(
    state: &ClusterState<'_>,
    keys: &[&NodeKey],
    relation: Relation,
    diagnostics: &mut Diagnostics,
) {
    if keys.is_empty() {
        return;
    }
    let name = &state.desired.name;
    let host = |key: &&NodeKey| state.desired.nodes[*key].host.clone();
    let (what, cause, condition) = match relation {
        Relation::Earlier => (
            "A superseded cluster",
            "It lacks every write since the recovery that replaced it.",
            "See \"Move back after a recovery\" in the guide \"After a recovery\". Copy any data \
             that you need from that cluster. Then",
        ),
        Relation::Later => (
            "A later recovery of cluster",
            "This state does not have that recovery.",
            "If clients use it, use the state of that recovery, or remove this resource from the \
             state and import it from these hosts. Only if it was abandoned,",
        ),
        Relation::Same | Relation::Other => (
            "Another cluster",
            "Its data is not that of the cluster in this state. It may be the one that a recovery \
             has replaced.",
            "Choose other hosts. Or, if no client needs that cluster,",
        ),
    };
    diagnostics
        .error(
            NODES,
            format!("{what} {name} is on {}", keys.iter().map(host).collect::<Vec<_>>().join(", ")),
            format!("{cause} Nothing was changed."),
        )
        .hint(format!(
            "{condition} remove it from each host, which moves its data aside, and apply again:{}",
            leave_commands(state, keys)
        ));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            change::Desired,
            fixture::{desired, etcd_mut, host, host_mut, key, lose, observed},
            preflight::check,
            state::lineage::recovering,
        },
        lifecycle::{
            check::CheckStage,
            on_hosts::{OnHosts as _, OnHostsExt as _},
        },
        observation::observed::Observed,
    };

    /// The cluster after its recovery on the hosts 10.0.2.x.
    fn recovered(incarnation: u32) -> Desired {
        desired(3).with(|next| {
            next.incarnation = incarnation;
            for (key, node) in &mut next.nodes {
                node.host = format!("10.0.2.{key}");
                node.address = node.host.parse().expect("an address");
            }
        })
    }

    /// The errors of a change to the original hosts, which have `found`.
    fn errors(before: &Desired, found: Observed) -> String {
        let configured = desired(3).with_previous(before);
        let view = View {
            before: Some(before.clone()),
            known: observed(before),
            joining: configured.joining(before),
            ..View::of(configured, found)
        };
        let errors = check(CheckStage::Change, &view).errors();
        errors
            .iter()
            .map(|error| format!("{}: {}", error.summary, error.hint))
            .collect::<Vec<_>>()
            .join("\n")
    }

    #[test]
    fn nodes_move_only_to_hosts_with_the_same_incarnation() {
        let found = |incarnation| {
            let mut found = observed(&desired(3).with(|next| next.incarnation = incarnation));
            host_mut(&mut found, "3").changed_ms = 7;
            found
        };
        let earlier = errors(&recovered(2), found(1));
        assert!(earlier.starts_with("A superseded cluster k8s is on 10.0.1.11, 10."), "{earlier}");
        let command = "ssh 10.0.1.13 sudo /opt/etcd-node/current/etcd-node \
                       leave etcd_cluster/k8s";
        assert!(earlier.ends_with(&format!("{command} {} as-of 7", desired(3).id)), "{earlier}");
        assert!(errors(&recovered(2), found(3)).starts_with("A later recovery"));
        assert_eq!(errors(&recovered(2), found(2)), "");
    }

    #[test]
    fn a_recovery_without_an_incarnation_is_recognized_by_either_id() {
        let (mut found, without_state) =
            (observed(&desired(3)), recovered(1).with(|next| next.id = "b".into()));
        assert!(errors(&without_state, found.clone()).contains(&desired(3).id));
        etcd_mut(&mut found, "2").cluster_id += 1;
        assert!(errors(&recovered(1), found).starts_with("Another cluster k8s is on 10.0.1.12:"));
    }

    #[test]
    fn a_second_recovery_is_refused_on_the_hosts_from_before_the_first() {
        let view = View::of(
            recovering(&desired(3), &recovered(2), &Observed::default()),
            observed(&desired(3)),
        );
        let errors = check(CheckStage::PlanCreation, &view).errors().0;
        assert!(errors.len() == 1 && errors[0].summary.starts_with("A superseded"), "{errors:?}");
    }

    #[test]
    fn an_unfinished_recovery_continues_only_with_the_configured_backup() {
        let hint = |configured: &str| {
            let mut view = View::of(
                recovering(&recovered(1), &desired(3), &Observed::default()),
                observed(&recovered(2)),
            );
            view.answers.backup = Some(("monday".to_owned(), None));
            view.answers.configured_backup = Some(configured.to_owned());
            let mut errors = check(CheckStage::PlanCreation, &view).errors().0.into_iter();
            errors.find(|error| error.summary.ends_with("another backup")).map(|error| error.hint)
        };
        assert_eq!(hint("monday"), None);
        let hint = hint("friday").expect("a refusal");
        assert!(hint.contains("from = \"monday\"") && hint.contains("ssh 10.0.2.3 "), "{hint}");
    }

    #[test]
    fn members_that_missed_a_recovery_are_refused_only_without_a_recovered_one() {
        let (forced, mut found) =
            (desired(3).with(|next| next.incarnation = 2), observed(&desired(3)));
        *host_mut(&mut found, "1") = host(&forced, &key("1"));
        assert_eq!(errors(&forced, found.clone()), "");
        lose(&mut found, "1");
        assert!(errors(&forced, found).contains("serve data from before its recovery"));
    }
}
