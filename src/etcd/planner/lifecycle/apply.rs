//! The decisions of an update's apply, between the calls that the provider makes to the hosts.

use std::collections::BTreeMap;

use model::Diagnostics;

use crate::{
    lifecycle::{
        check::CheckStage,
        identity::refuse_unidentified,
        on_hosts::{OnHosts, OnHostsExt as _, View},
        state_age::StateAge,
        timer_helper::is_only_step,
    },
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts},
        observed::Observed,
    },
};

/// What an apply does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// It updates the helper that timers run. That needs no lock and no secret, and does not wait
    /// for an unreachable host.
    HelperOnly,
    AllSteps,
}

/// How the planned attributes differ from the state.
#[derive(Clone, Copy, Debug, Default)]
pub struct AttributeChanges {
    /// Any argument that affects the hosts, or that they record.
    pub arguments: bool,
    /// Any setting that affects no host, such as `deletion_protection`.
    pub settings: bool,
}

/// An update whose hosts have just been observed.
#[derive(Clone, Debug)]
pub struct Apply<D: OnHosts> {
    pub view: View<D>,
    pub age: StateAge,
    changes: AttributeChanges,
}

impl<D: OnHosts> Apply<D> {
    /// `view` has the two configurations, and the stored and the current facts.
    pub fn new(mut view: View<D>, age: StateAge, changes: AttributeChanges) -> Self {
        if let Some(before) = &view.before {
            view.joining = view.desired.joining(before);
        }
        view.note_joining(&view.observed.clone());
        Self { view, age, changes }
    }

    /// The refusals before the first change. `unidentified` are the nodes with new connection
    /// settings whose machines could not be observed.
    pub fn check(&self, unidentified: &[NodeKey]) -> Result<(), Diagnostics> {
        let mut diagnostics = D::check(CheckStage::Change, &self.view);
        refuse_unidentified(&self.view, unidentified, &mut diagnostics);
        if diagnostics.has_errors() { Err(diagnostics) } else { Ok(()) }
    }

    pub fn scope(&self) -> Scope {
        let is_current = self.age.missed().is_none();
        if is_current && !self.changes.arguments && is_only_step(&self.view) {
            Scope::HelperOnly
        } else {
            Scope::AllSteps
        }
    }

    /// All hosts, except for the unreachable ones that the change can do without.
    pub fn hosts_to_lock(&self) -> BTreeMap<NodeKey, Fact<HostFacts>> {
        let View { before, desired, observed, .. } = &self.view;
        let lost = before.as_ref().map_or_default(|before| desired.lost(before, observed));
        let mut hosts = observed.hosts.clone();
        hosts.retain(|key, fact| fact.known().is_some() || !lost.contains(key));
        hosts
    }

    /// Whether blocked steps are only a warning. A permanently lost host must not keep a run from
    /// storing the settings that allow a destroy, here and in dependent resources.
    pub fn succeeds_if_blocked(&self) -> bool {
        self.view.is_repair() && self.changes.settings
    }

    /// The parts of the change that the steps have left out, given the facts after them.
    pub fn not_applied(&self, observed: &Observed) -> Vec<String> {
        let before = self.view.before.as_ref();
        before.map_or_default(|before| before.not_applied(&self.view.desired, observed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::{
        Desired,
        fixture::{desired, host_mut, observed},
    };

    fn apply(configured: Desired, observed: Observed, changes: AttributeChanges) -> Apply<Desired> {
        let age = StateAge::of(&configured.id, None, &observed);
        let view = View::of(configured, observed.clone());
        Apply::new(View { before: Some(desired(3)), known: observed, ..view }, age, changes)
    }

    #[test]
    fn an_old_helper_alone_is_updated_without_the_other_steps() {
        let mut outdated = observed(&desired(3));
        host_mut(&mut outdated, "1").other_timer_helper = "0.5.0".to_owned();
        let scope = |observed: &Observed, arguments| {
            let changes = AttributeChanges { arguments, settings: false };
            apply(desired(3), observed.clone(), changes).scope()
        };
        assert_eq!(scope(&outdated, false), Scope::HelperOnly);
        assert_eq!(scope(&outdated, true), Scope::AllSteps);
        assert_eq!(scope(&observed(&desired(3)), false), Scope::AllSteps);
    }

    #[test]
    fn blocked_steps_fail_an_apply_unless_it_only_stores_settings() {
        let succeeds = |configured, settings| {
            let changes = AttributeChanges { arguments: false, settings };
            apply(configured, observed(&desired(3)), changes).succeeds_if_blocked()
        };
        assert!(succeeds(desired(3), true));
        assert!(!succeeds(desired(3), false));
        assert!(!succeeds(desired(5), true));
    }
}
