//! The repair of the helper that timers run, which an upgrade of the provider leaves in place.

use semver::Version;

use crate::{
    lifecycle::on_hosts::{OnHosts, View},
    name::NodeKey,
    observation::{facts::Fact, observed::Observed},
};

/// Raise it only for a safety repair that the changelog names. Every resource then plans one step.
const OLDEST_SAFE_VERSION: Version = Version::new(0, 6, 0);

/// The nodes whose timers run a helper that lacks a safety repair, each with its version. An
/// unreachable host is repaired when it is back.
pub fn outdated(observed: &Observed) -> Vec<(&NodeKey, Version)> {
    let version = |key| {
        let host = observed.host(key).filter(|host| host.owner.is_some())?;
        Some((key, Version::parse(&host.other_timer_helper).ok()?))
    };
    let versions = observed.hosts.keys().filter_map(version);
    versions.filter(|(_, version)| *version < OLDEST_SAFE_VERSION).collect()
}

/// The resource's own drift, and that of its helpers.
pub fn all_drift<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<String> {
    let mut drift = desired.drift(observed);
    drift.extend(outdated(observed).into_iter().map(|(key, version)| {
        format!(
            "{}: timers run etcd-node {version}, which lacks safety repairs",
            desired.label(key)
        )
    }));
    drift
}

/// The announced step. It comes before all others.
pub(crate) fn step(observed: &Observed) -> Option<String> {
    let keys: Vec<&str> = outdated(observed).into_iter().map(|(key, _)| key.as_str()).collect();
    let noun = if keys.len() == 1 { "node" } else { "nodes" };
    (!keys.is_empty()).then(|| {
        format!("update etcd-node for the timers on {noun} {}; nothing restarts", keys.join(", "))
    })
}

/// Whether the plan of an unchanged configuration had no other step. The apply then does nothing
/// else, so it neither waits for an unreachable host nor needs a secret.
pub fn is_only_step<D: OnHosts>(view: &View<D>) -> bool {
    let planned = || View { observed: view.known.clone(), ..view.clone() };
    !outdated(&view.known).is_empty()
        && view.desired.drift(&view.known).is_empty()
        && D::forecast(&planned()).steps.is_empty()
}

/// Records that the timers of all observed hosts run this helper.
pub fn note_repair(observed: &mut Observed) {
    for fact in observed.hosts.values_mut() {
        if let Fact::Known(host) = fact {
            host.other_timer_helper.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            Desired,
            fixture::{desired, host_mut, lose, observed, stop},
        },
        lifecycle::assessment::Update,
    };

    fn upgraded(change: impl Fn(&mut Observed)) -> View<Desired> {
        let (before, mut facts) = (desired(3), observed(&desired(3)));
        for (node, version) in [("1", "0.5.0"), ("2", "0.6.0"), ("3", "0.2.1")] {
            version.clone_into(&mut host_mut(&mut facts, node).other_timer_helper);
        }
        change(&mut facts);
        let view = View::of(before.clone().succeeding(&before), facts.clone());
        View { before: Some(before), known: facts, ..view }
    }

    #[test]
    fn an_old_helper_is_drift_with_one_step_that_disrupts_nothing() {
        let view = upgraded(|_| {});
        assert_eq!(all_drift(&view.desired, &view.observed).len(), 2);
        assert!(is_only_step(&view));
        let plan = Update::assess_view(view);
        let step = "update etcd-node for the timers on nodes 1, 3; nothing restarts";
        assert_eq!(plan.steps, Some(vec![step.to_owned()]));
        assert!(plan.consent.is_empty());
    }

    #[test]
    fn an_unreachable_host_does_not_delay_the_repair_of_the_others() {
        let view = upgraded(|facts| lose(facts, "3"));
        assert!(is_only_step(&view));
        assert!(step(&view.observed).is_some_and(|step| step.contains("on node 1;")));
        assert!(!is_only_step(&upgraded(|facts| stop(facts, "3"))));
    }
}
