//! The [`OnHosts`] implementation of a CA.

use std::collections::BTreeMap;

use model::{AttributeName, Problems};

use super::{
    checks::{View, check},
    config::Config,
    desired::Desired,
    drift::drift,
    machine,
    origin_checks::Answers,
    plan::{announce_creation, announce_standby, plan},
    status::status,
    steady::is_same,
};
use crate::{
    config::node::Node,
    lifecycle::{
        check::Stage,
        on_hosts::{OnHosts, Outlook},
    },
    name::{Name, NodeKey},
    observation::observed::Observed,
};

impl OnHosts for Desired {
    const KIND: &'static str = "etcd_step_ca";
    const WHAT: &'static str = "CA";
    const MAY_LEAVE: bool = true;
    const LEAVES_LAST: bool = true;
    type Answers = Answers;

    fn name(&self) -> &Name {
        &self.name
    }

    fn check_machine_loss(&self, nodes: &[String], known: &Observed) -> Problems {
        machine::check_loss(self, nodes, known)
    }

    fn nodes(&self) -> &BTreeMap<NodeKey, Node> {
        &self.nodes
    }

    fn id(&self) -> &str {
        &self.id
    }

    fn identified(&self, _observed: &Observed, id: String) -> Self {
        Self { id, ..self.clone() }
    }

    fn succeeding(self, before: &Self) -> Self {
        Self { former_active: Some(before.active.clone()), ..self }
    }

    /// A change needs only the active node, because it may be a failover from a lost node.
    fn lost(&self, _before: &Self, _observed: &Observed) -> Vec<NodeKey> {
        let others = self.nodes.keys().filter(|key| **key != self.active);
        others.cloned().collect()
    }

    /// Any single node can be skipped, because the change may be a failover from it.
    fn can_spare(&self, _key: &NodeKey) -> bool {
        self.nodes.len() > 1
    }

    fn creation_fingerprint(&self) -> String {
        self.fingerprint()
    }

    fn claimed_ports(&self) -> Vec<(AttributeName, u16)> {
        vec![(Config::PORT, self.port)]
    }

    fn settings(&self) -> Self {
        Self {
            id: String::new(),
            record: String::new(),
            root_fingerprint: None,
            root: None,
            former_active: None,
            restore: None,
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
        let (steps, blocked) = plan(&view.desired, &view.observed);
        let mut outlook = Outlook::of(&steps, blocked);
        // The hosts of new nodes have not been observed.
        let new = view.desired.nodes.keys();
        let new = new.filter(|key| !view.observed.hosts.contains_key(*key));
        let new = new.map(|key| announce_standby(&view.desired, key));
        outlook.steps.splice(0..0, new);
        outlook
    }

    fn not_applied(&self, desired: &Self, observed: &Observed) -> Vec<String> {
        let new = desired.joining(self).into_iter();
        let unobserved = new.filter(|key| observed.host(key).is_none());
        let reason = |key| {
            format!("{} has no keys yet because it could not be observed", desired.label(&key))
        };
        let keeps_rules =
            |key: &&_| self.may_issue != desired.may_issue && observed.host(key).is_none();
        let staying = desired.nodes.keys().filter(|key| self.nodes.contains_key(*key));
        let rules = staying.filter(keeps_rules).map(|key| {
            format!(
                "{} keeps the previous may_issue because it could not be observed",
                desired.label(key)
            )
        });
        unobserved.map(reason).chain(rules).collect()
    }

    fn drift(&self, observed: &Observed) -> Vec<String> {
        drift(self, observed)
    }

    fn status(&self, observed: &Observed) -> String {
        status(self, observed)
    }

    fn is_same(&self, now: &Observed, before: &Observed) -> bool {
        is_same(self, now, before)
    }
}
