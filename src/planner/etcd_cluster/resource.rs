//! A cluster as one of the resources on hosts.

use std::collections::BTreeMap;

use super::{
    admission::Registered,
    adoption::Adoption,
    begun::identified,
    checks::{Preview, View, check},
    desired::Desired,
    drift::drift,
    from_kept,
    kept::Trust,
    leave::{former, growth, is_saved, moves},
    membership::{Standing, standing},
    not_applied::not_applied,
    observed::Observed,
    other_ca::announce,
    plan::announce_creation,
    readdress::former_places,
    refusal::Refusal,
    renewing::PROOF,
    restored::Restore,
    safety::quorum,
    status::status,
    steady::is_same,
    takeover,
    trust::reissued,
    upgrade::{announced, at},
};
use crate::{
    backup,
    check::Stage,
    facts::{Fact, HostFacts},
    name::{Name, NodeKey},
    node::Node,
    on_hosts::{OnHosts, Outlook},
    problem::Problems,
};

/// Answers to questions that only clusters have.
#[derive(Clone, Debug, Default)]
pub struct Answers {
    /// About the user of the members and the files that `auth-token` names, where one of these changes.
    pub access: Observed,
    /// About the size of databases, where the quota gets smaller: no plan may depend on them.
    pub sizes: Observed,
    /// About ports and addresses that members are to get.
    pub places: Observed,
    /// About directories that members are to get.
    pub disks: Observed,
    /// The holder of a new cluster's name at its CA.
    pub registered: Option<Registered>,
    /// The backup that it gets its data from, and what is known of it.
    pub backup: Option<(String, Option<backup::Manifest>)>,
    /// Of members that an earlier creation left.
    pub left: BTreeMap<NodeKey, Fact<HostFacts>>,
}

impl OnHosts for Desired {
    const KIND: &'static str = "etcd_cluster";
    const WHAT: &'static str = "cluster";
    const MAY_LEAVE: bool = true;
    const LEAVES_LAST: bool = true;
    type Answers = Answers;

    fn name(&self) -> &Name {
        &self.name
    }

    fn nodes(&self) -> &BTreeMap<NodeKey, Node> {
        &self.nodes
    }

    fn id(&self) -> &str {
        &self.id
    }

    fn identified(&self, seen: &Observed, id: String) -> Self {
        identified(self, seen, id)
    }

    fn creation_fingerprint(&self) -> String {
        self.fingerprint()
    }

    fn wanted_ports(&self) -> Vec<(&'static str, u16)> {
        self.ports_by_attribute()
    }

    fn succeeding(mut self, before: &Self) -> Self {
        self.former = former(before, &self);
        let is_new = |key: &&NodeKey| !before.nodes.contains_key(*key);
        self.new_nodes = self.nodes.keys().filter(is_new).cloned().collect();
        self.former_places = former_places(before, &self);
        let is_over = before.restore_trigger() == self.restore_trigger();
        if let Some(restore) = &mut self.restore {
            restore.is_over = is_over;
        }
        self.is_renewed =
            self.renew_trigger.is_some() && self.renew_trigger != before.renew_trigger;
        let is_other = before.issuer.name != self.issuer.name;
        self.former_issuer = is_other.then(|| before.issuer.clone());
        self.has_new_roots = before.trusted_roots != self.trusted_roots;
        self.was_kept = before.trust == Trust::Kept && self.trust == Trust::Issuer;
        self.adoption.converges |= takeover::is_next_change(before, &self);
        self
    }

    fn dies_without(&self, gone: &[String], known: &Observed) -> Option<usize> {
        let (members, needed) = (self.nodes.len(), quorum(self.nodes.len()));
        let (lost, left): (Vec<&NodeKey>, Vec<&NodeKey>) = self
            .nodes
            .keys()
            .partition(|key| gone.iter().any(|gone| gone == key.as_str()));
        // Without a quorum no member is healthy, and each copy of the data may be the last one.
        let matters = |key: &&NodeKey| known.is_healthy(key) || known.has_data(self, key);
        let left = left.iter().filter(|key| known.is_healthy(key)).count();
        (lost.iter().any(matters) && left < needed).then_some(members - needed)
    }

    /// One that is reached as before is on its machine, whatever address it gets there.
    fn stays(was: &Node, now: &Node) -> bool {
        was.address == now.address || was.host == now.host
    }

    fn moves(&self, wanted: &Self) -> Vec<NodeKey> {
        // One that goes on alone takes others in, whatever machines they are on.
        if is_saved(self, wanted) {
            return Vec::new();
        }
        moves(self, wanted)
    }

    fn moved(&self, wanted: &Self, keys: &[NodeKey]) -> Self {
        let mut moved = self.clone();
        let nodes = keys
            .iter()
            .map(|key| (key.clone(), wanted.nodes[key].clone()));
        moved.nodes.extend(nodes);
        moved
    }

    fn lost(&self, before: &Self, seen: &Observed) -> Vec<NodeKey> {
        let gone = self.restore.iter().filter(|_| is_saved(before, self));
        let gone = gone.flat_map(|restore| &restore.gone);
        let gone = gone.filter_map(|key| NodeKey::parse(key).ok());
        let unlisted = self
            .nodes
            .keys()
            .filter(|key| standing(self, seen, key) == Standing::Absent);
        gone.chain(unlisted.cloned()).collect()
    }

    fn settings(&self) -> Self {
        let mut nodes = self.nodes.clone();
        // Nothing on a host knows it.
        for node in nodes.values_mut() {
            node.machine = None;
        }
        Self {
            nodes,
            former: Vec::new(),
            new_nodes: Vec::new(),
            former_places: BTreeMap::new(),
            restore: self.restore.clone().map(|restore| Restore {
                is_over: false,
                ..restore
            }),
            former_issuer: None,
            has_new_roots: false,
            is_renewed: false,
            adoption: Adoption::default(),
            was_kept: false,
            id: String::new(),
            record: String::new(),
            ..self.clone()
        }
    }

    fn announce_creation(&self) -> Vec<String> {
        if self.trust == Trust::Kept {
            return takeover::announce(self);
        }
        announce_creation(self)
    }

    fn check(stage: Stage, view: &View) -> Problems {
        check(stage, view)
    }

    fn outlook(view: &View) -> Outlook {
        let before = view.before.as_ref();
        if let Some((summary, detail)) = before.and_then(|before| reissued(before, &view.wanted)) {
            return Outlook {
                refusal: Some(("issuer", summary, detail)),
                ..Outlook::default()
            };
        }
        if view.wanted.former_issuer.is_some() {
            return announce(&view.wanted, &view.seen.without_leader());
        }
        if view.wanted.was_kept {
            let steps = from_kept::announce(&view.wanted, &view.seen.without_leader());
            return Outlook::of(&steps, Vec::new());
        }
        let preview = match Preview::of(view) {
            Ok(preview) => preview,
            Err(Refusal { why, hint }) => {
                let detail = format!("{why}. Nothing is changed before that.\nHint: {hint}");
                let summary = format!("etcd {} cannot be reached now", view.wanted.version);
                return Outlook {
                    refusal: Some(("version", summary, detail)),
                    ..Outlook::default()
                };
            }
        };
        let plan = preview.plan();
        let Preview { wanted, seen, path } = &preview;
        let later = path[1..].iter();
        let later = later.flat_map(|version| announced(&at(wanted, version), seen));
        let growth = before.and_then(|before| growth(before, wanted, seen));
        let proof = (!wanted.replaced.is_empty()).then(|| PROOF.to_owned());
        let not_applied = before.map(|before| before.not_applied(&view.wanted, &view.seen));
        Outlook {
            steps: growth
                .into_iter()
                .chain(plan.sentences())
                .chain(later)
                .chain(proof)
                .collect(),
            blocked: plan
                .blocked
                .into_iter()
                .chain(not_applied.into_iter().flatten())
                .collect(),
            refusal: None,
        }
    }

    fn not_applied(&self, wanted: &Self, seen: &Observed) -> Vec<String> {
        not_applied(self, wanted, seen)
    }

    fn is_gone(seen: &Observed) -> bool {
        seen.is_gone()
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
