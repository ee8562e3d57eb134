//! The [`OnHosts`] implementation of a client certificate.

use std::collections::BTreeMap;

use model::Diagnostics;

use super::{
    checks::{CHECKS, View},
    desired::Desired,
    diagnose::diagnose,
    plan::{plan, renewing},
    withdrawal,
};
use crate::{
    config::node::Node,
    host::rendered_file::sha256,
    lifecycle::{
        check::{self, CheckStage},
        diagnosis::Diagnosis,
        finding::with_new_hosts,
        on_hosts::{Forecast, OnHosts, OnHostsExt as _},
        volatile_facts,
    },
    name::{Name, NodeKey},
    observation::observed::Observed,
    pki::issuer::Issuer,
};

impl OnHosts for Desired {
    const KIND: &'static str = "etcd_client_certificate";
    const WHAT: &'static str = "client certificate";
    const POSSIBLE_EFFECT: &'static str = "reissue certificates";
    const MAY_LEAVE: bool = true;
    // A host that is only rebooting would keep its access to the cluster.
    const LEAVES_DEAD_HOSTS: bool = false;
    type Answers = ();

    fn is_clean_up_optional(&self, forgets_unreachable: bool) -> bool {
        // Otherwise a host that returns could renew to a number that is not revoked.
        forgets_unreachable && self.revokes() && self.has_stable_serials()
    }

    fn name(&self) -> &Name {
        &self.name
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

    fn with_previous(self, before: &Self) -> Self {
        Self { is_changed: before.differs_from(&self), ..self }
    }

    fn creation_fingerprint(&self) -> String {
        let nodes = self.nodes.iter().map(|(key, node)| format!("{key}={}", node.host));
        let nodes: Vec<String> = nodes.collect();
        let paths = self.paths().map(|(_, path)| path);
        let paths = paths.join(" ");
        let nodes = nodes.join(" ");
        sha256(format!("{} {paths} {nodes}", self.name).as_bytes())
    }

    fn settings(&self) -> Self {
        // An upgrade of the CA only asks for a repair, and revocation affects no host.
        Self {
            id: String::new(),
            record: String::new(),
            is_changed: false,
            issuer: Issuer { keeps_serials: false, ..self.issuer.clone() },
            revoke_on_destroy: false.into(),
            is_replaceable: false,
            ..self.clone()
        }
    }

    /// Only the state knows the certificates that rebuilt hosts have had.
    fn may_disappear(&self, observed: &Observed) -> bool {
        !self.revokes() || observed.holdings.is_empty()
    }

    fn announce_creation(&self, (): &()) -> Vec<String> {
        let nodes = self.nodes.keys().map(|key| {
            let label = self.label(key);
            let cluster = &self.cluster.name;
            let with = if self.has_timers { "with" } else { "without" };
            format!(
                "issue a client certificate for cluster {cluster} on {label}, {with} a renewal \
                 timer"
            )
        });
        let reload = |unit| format!("reload or restart {unit} where it runs, one host at a time");
        // Core drops the warnings of a replacement's creation, and repeats its plan after the
        // destroy, so the line cannot depend on the previous object.
        let replacement = (self.is_replaceable && self.revokes()).then(|| {
            "if this is a replacement, revoke the previous certificates; their clients must reload"
                .to_owned()
        });
        replacement.into_iter().chain(nodes).chain(self.reload_unit.as_ref().map(reload)).collect()
    }

    fn check(stage: CheckStage, view: &View) -> Diagnostics {
        check::run(&CHECKS, stage, view)
    }

    fn forecast(view: &View) -> Forecast {
        let (steps, blocked) = plan(&renewing(view), &with_new_hosts(view));
        let mut forecast =
            Forecast::of(&steps, if view.is_repair() { Vec::new() } else { blocked });
        withdrawal::announce(view, &mut forecast);
        forecast
    }

    fn check_destroy(&self, known: &Observed) -> Diagnostics {
        withdrawal::check_destroy(self, known)
    }

    fn diagnose(&self, observed: &Observed) -> Diagnosis {
        diagnose(self, observed)
    }

    fn is_same(&self, now: &Observed, before: &Observed) -> bool {
        volatile_facts::is_same(&now.hosts, &before.hosts)
            && plan(self, now) == plan(self, before)
            && self.drift(now) == self.drift(before)
    }
}
