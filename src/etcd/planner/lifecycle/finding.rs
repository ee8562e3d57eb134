//! Differences between hosts and the configuration, each with the step that repairs it. Both the
//! drift and the plan are derived from one list, so every drift sentence has a step.

use crate::{
    host::layout::Cause,
    lifecycle::on_hosts::{OnHosts, OnHostsExt as _, View},
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts, UnitFact},
        observed::Observed,
    },
};

/// One difference on a host.
pub(crate) struct Finding<S> {
    pub(crate) cause: Cause,
    pub(crate) step: S,
}

/// The ordered steps from the observed state to the configuration, and the blockers.
pub(crate) fn plan<D: OnHosts, S: PartialEq>(
    desired: &D,
    observed: &Observed,
    find: impl Fn(&NodeKey, &HostFacts) -> Vec<Finding<S>>,
) -> (Vec<S>, Vec<String>) {
    let mut steps = Vec::new();
    let mut blocked = Vec::new();
    for key in desired.nodes().keys() {
        match observed.hosts.get(key) {
            Some(Fact::Known(host)) => {
                for finding in find(key, host) {
                    if !steps.contains(&finding.step) {
                        steps.push(finding.step);
                    }
                }
            }
            Some(Fact::Unknown(why)) => {
                blocked.push(format!("{} is unreachable: {why}", desired.label(key)));
            }
            None => blocked.push(format!("{} was not observed", desired.label(key))),
        }
    }
    (steps, blocked)
}

/// The facts that a plan assumes: a new host counts as empty, unless it already has the resource.
///
/// Core repeats the plan during the apply, and rejects other steps. By then, the same apply may
/// have created that host, or installed another resource on it.
pub(crate) fn with_new_hosts<D: OnHosts>(view: &View<D>) -> Observed {
    let mut observed = view.observed.clone();
    for key in view.before.iter().flat_map(|before| view.desired.joining(before)) {
        if observed.host(&key).is_none_or(|host| host.owner.is_none()) {
            observed.hosts.insert(key, Fact::Known(HostFacts::default()));
        }
    }
    observed
}

/// The drift among the findings of a node, each with its step and a sentence that names the node.
pub(crate) fn drift<D: OnHosts, S>(
    desired: &D,
    key: &NodeKey,
    findings: Vec<Finding<S>>,
) -> impl Iterator<Item = (S, String)> {
    let label = desired.label(key);
    findings.into_iter().filter_map(move |Finding { cause, step }| {
        Some((step, format!("{label}: {}", cause.into_drift()?)))
    })
}

/// The drift of the helper that timers run, and of `units`, which must be enabled and active.
pub(crate) fn of_timers(host: &HostFacts, units: &[String]) -> Vec<Cause> {
    let mut found = Vec::new();
    if host.timer_helper == Some(false) {
        found.push(Cause::Drift(
            "the helper that the timers run is missing or does not start".to_owned(),
        ));
    }
    for unit in units {
        let fact = host.units.get(unit);
        if let Some(fault) = fact.and_then(UnitFact::timer_fault) {
            found.push(Cause::Drift(format!("{unit} {fault}")));
        } else if !fact.is_some_and(|fact| fact.is_enabled() && fact.is_up()) {
            let state = fact.map_or("missing", |fact| fact.active_state.as_str());
            found.push(Cause::Drift(format!("{unit} is {state}, or is not enabled")));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use formats::unit_state::LoadState;

    use super::*;
    use crate::fixture::{bare, running};

    #[test]
    fn an_active_timer_that_cannot_fire_is_drift() {
        let drift = |load_state: &str, is_elapsed| {
            let timer =
                UnitFact { load_state: LoadState::parse(load_state), is_elapsed, ..running() };
            let mut host = bare();
            host.units.insert("a.timer".to_owned(), timer);
            let found = of_timers(&host, &["a.timer".to_owned()]).into_iter();
            found.filter_map(Cause::into_drift).collect::<String>()
        };
        assert_eq!(drift("loaded", false), "");
        assert_eq!(drift("loaded", true), "a.timer has no next run");
        assert_eq!(drift("bad-setting", false), "a.timer is not loaded (bad-setting)");
    }
}
