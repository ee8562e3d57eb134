//! A CA as one of the resources on hosts.

use std::collections::BTreeMap;

use super::{
    checks::{View, check},
    desired::Desired,
    drift::drift,
    plan::{announce_creation, announce_standby, plan},
    status::status,
    steady::is_same,
};
use crate::{
    check::Stage,
    name::{Name, NodeKey},
    node::Node,
    observed::Observed,
    on_hosts::{OnHosts, Outlook},
    problem::Problems,
};

impl OnHosts for Desired {
    const KIND: &'static str = "etcd_step_ca";
    const WHAT: &'static str = "CA";
    const MAY_LEAVE: bool = true;
    const LEAVES_LAST: bool = true;
    type Answers = ();

    fn name(&self) -> &Name {
        &self.name
    }

    fn nodes(&self) -> &BTreeMap<NodeKey, Node> {
        &self.nodes
    }

    fn id(&self) -> &str {
        &self.id
    }

    fn identified(&self, _seen: &Observed, id: String) -> Self {
        Self { id, ..self.clone() }
    }

    fn succeeding(self, before: &Self) -> Self {
        Self {
            former_active: Some(before.active.clone()),
            ..self
        }
    }

    /// The active node alone is needed for a change: it may be made because another one is lost.
    fn lost(&self, _before: &Self, _seen: &Observed) -> Vec<NodeKey> {
        let others = self.nodes.keys().filter(|key| **key != self.active);
        others.cloned().collect()
    }

    /// Any of them, one by one: the next may be made active because this one is lost.
    fn can_spare(&self, _key: &NodeKey) -> bool {
        self.nodes.len() > 1
    }

    fn creation_fingerprint(&self) -> String {
        self.fingerprint()
    }

    fn wanted_ports(&self) -> Vec<(&'static str, u16)> {
        vec![("port", self.port)]
    }

    fn settings(&self) -> Self {
        Self {
            id: String::new(),
            record: String::new(),
            root_fingerprint: None,
            former_active: None,
            ..self.clone()
        }
    }

    fn announce_creation(&self) -> Vec<String> {
        announce_creation(self)
    }

    fn check(stage: Stage, view: &View) -> Problems {
        check(stage, view)
    }

    fn outlook(view: &View) -> Outlook {
        let (steps, blocked) = plan(&view.wanted, &view.seen);
        let mut outlook = Outlook::of(&steps, blocked);
        // The hosts of new nodes were not looked at.
        let new = view.wanted.nodes.keys();
        let new = new.filter(|key| !view.seen.hosts.contains_key(*key));
        let new = new.map(|key| announce_standby(&view.wanted, key));
        outlook.steps.splice(0..0, new);
        outlook
    }

    fn not_applied(&self, wanted: &Self, seen: &Observed) -> Vec<String> {
        let new = wanted.joining(self).into_iter();
        let unseen = new.filter(|key| seen.host(key).is_none());
        let reason = |key| format!("{} has no keys yet: it was not seen", wanted.called(&key));
        let keeps_rules = |key: &&_| self.may_issue != wanted.may_issue && seen.host(key).is_none();
        let staying = wanted
            .nodes
            .keys()
            .filter(|key| self.nodes.contains_key(*key));
        let rules = staying.filter(keeps_rules).map(|key| {
            format!(
                "{} keeps the former may_issue: it was not seen",
                wanted.called(key)
            )
        });
        unseen.map(reason).chain(rules).collect()
    }

    fn drift(&self, seen: &Observed) -> Vec<String> {
        drift(self, seen)
    }

    fn status(&self, seen: &Observed) -> String {
        status(self, seen)
    }

    fn is_same(&self, now: &Observed, before: &Observed) -> bool {
        is_same(self, now, before)
    }
}
