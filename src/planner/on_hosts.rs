//! What all resources on hosts have in common.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
};

use crate::{
    check::Stage,
    creation::{forgotten, goes_on, unfinished},
    facts::Fact,
    name::{Name, NodeKey},
    node::Node,
    observed::Observed,
    problem::Problems,
};

/// The configuration of a resource that lives on hosts, and all that is decided from it.
pub trait OnHosts: Clone + Debug + PartialEq + Send + Sync + 'static {
    /// Its type in configurations, and the kind of its owners in the ledgers of hosts.
    const KIND: &'static str;
    /// What it is called in sentences.
    const WHAT: &'static str;
    /// Whether a node can leave it, or move to another host, by being taken off the host that it was on.
    const MAY_LEAVE: bool = false;
    /// Whether it is taken off such a host after everything else: until then the others need what is there.
    const LEAVES_LAST: bool = false;
    /// Whether a node leaves although its host does not answer. Otherwise that takes `forget_unreachable`.
    const LEAVES_DEAD_HOSTS: bool = true;
    /// Answers to questions that only this resource has.
    type Answers: Clone + Debug + Default + Send + Sync + 'static;

    /// Its name, which is unique on its hosts.
    fn name(&self) -> &Name;

    /// Its nodes.
    fn nodes(&self) -> &BTreeMap<NodeKey, Node>;

    /// Its uid; empty while it is planned for the first time.
    fn id(&self) -> &str;

    /// The same under the uid of its creation.
    #[must_use]
    fn identified(&self, seen: &Observed, id: String) -> Self;

    /// The same with what it must know of the configuration that it follows.
    #[must_use]
    fn succeeding(self, _before: &Self) -> Self {
        self
    }

    /// Nodes that this change does without: if their hosts do not answer, their locks are not waited for.
    fn lost(&self, _before: &Self, _seen: &Observed) -> Vec<NodeKey> {
        Vec::new()
    }

    /// How many hosts it can lose, if it would not survive that these are gone too.
    fn dies_without(&self, _gone: &[String], _known: &Observed) -> Option<usize> {
        None
    }

    /// Nodes that go to other machines by a change. Several go one after the other.
    fn moves(&self, _wanted: &Self) -> Vec<NodeKey> {
        Vec::new()
    }

    /// The same with these nodes where another configuration has them.
    #[must_use]
    fn moved(&self, _wanted: &Self, _keys: &[NodeKey]) -> Self {
        self.clone()
    }

    /// Whether a node is on the machine that it was on.
    fn stays(was: &Node, now: &Node) -> bool {
        was.address == now.address
    }

    /// Whether it does its work without a node: a host that does not answer at once is left out then.
    fn can_spare(&self, _key: &NodeKey) -> bool {
        false
    }

    /// SHA-256 of what makes a creation the same one.
    fn creation_fingerprint(&self) -> String;

    /// Ports that it takes on each host, each with the attribute that gives it.
    fn wanted_ports(&self) -> Vec<(&'static str, u16)> {
        Vec::new()
    }

    /// The same without what a creation adds to it.
    #[must_use]
    fn settings(&self) -> Self;

    /// Whether anything on hosts would be otherwise than `self` has it.
    fn is_other(&self, wanted: &Self) -> bool {
        self.settings() != wanted.settings()
    }

    /// What a creation is announced as, before any fact is known.
    fn announce_creation(&self) -> Vec<String>;

    /// What stands against it at this moment, and what a person should know.
    fn check(stage: Stage, view: &View<Self>) -> Problems;

    /// What an apply would do.
    fn outlook(view: &View<Self>) -> Outlook;

    /// What a change would leave as it was because of hosts that were not seen.
    fn not_applied(&self, _wanted: &Self, _seen: &Observed) -> Vec<String> {
        Vec::new()
    }

    /// Whether it is on no host any more.
    fn is_gone(_seen: &Observed) -> bool {
        false
    }

    /// What differs on hosts that were seen, sorted, one fact each.
    fn drift(&self, seen: &Observed) -> Vec<String>;

    /// `ready`, or what is missing.
    fn status(&self, seen: &Observed) -> String;

    /// Whether nothing is different from before that a plan or a person would see.
    fn is_same(&self, now: &Observed, before: &Observed) -> bool;

    /// A node as sentences call it: `1 (10.0.1.10)`.
    fn called(&self, key: &NodeKey) -> String {
        let node = self.nodes().get(key);
        node.map_or_else(|| key.to_string(), |node| format!("{key} ({})", node.host))
    }

    /// Nodes that are not on the same host in another configuration, or not in it at all.
    fn leaving(&self, wanted: &Self) -> Vec<NodeKey> {
        let stays = |(key, node): &(&NodeKey, &Node)| {
            let now = wanted.nodes().get(*key);
            now.is_some_and(|now| Self::stays(node, now))
        };
        let leaving = self
            .nodes()
            .iter()
            .filter(|node| Self::MAY_LEAVE && !stays(node));
        leaving.map(|(key, _)| key.clone()).collect()
    }

    /// Nodes that another configuration does not have on the same host.
    fn joining(&self, before: &Self) -> BTreeSet<NodeKey> {
        let was_there = |(key, node): &(&NodeKey, &Node)| {
            let was = before.nodes().get(*key);
            was.is_some_and(|was| Self::stays(was, node))
        };
        let joining = self.nodes().iter().filter(|node| !was_there(node));
        joining.map(|(key, _)| key.clone()).collect()
    }

    /// Its name in the ledgers of hosts.
    fn owner(&self) -> String {
        owner::<Self>(self.name())
    }
}

/// The name of a resource in the ledgers of hosts.
pub fn owner<D: OnHosts>(name: &Name) -> String {
    format!("{}/{name}", D::KIND)
}

/// All that is known when something is decided about a resource.
#[derive(Clone, Debug)]
pub struct View<D: OnHosts> {
    /// The configuration of the last apply; none before the first.
    pub before: Option<D>,
    /// The current configuration.
    pub wanted: D,
    /// What was seen now, or at the last refresh.
    pub seen: Observed,
    /// What was known of the machines before.
    pub known: Observed,
    /// Nodes that were looked at on a host that they were not on before.
    pub joining: BTreeSet<NodeKey>,
    /// Some host is reached otherwise than before.
    pub is_rerouted: bool,
    /// Settings are stored that a deletion needs, whatever hosts answer.
    pub is_forgiving: bool,
    /// The uid of the object that a creation takes the place of.
    pub replaced: Option<String>,
    /// Answers to questions that only this resource has.
    pub answers: D::Answers,
}

impl<D: OnHosts> View<D> {
    /// A resource of which nothing was asked but what its hosts have.
    pub fn of(wanted: D, seen: Observed) -> Self {
        Self {
            before: None,
            wanted,
            seen,
            known: Observed::default(),
            joining: BTreeSet::new(),
            is_rerouted: false,
            is_forgiving: false,
            replaced: None,
            answers: D::Answers::default(),
        }
    }

    /// The uid of the object that a creation replaces or completes: what is its own does not stand in its way.
    pub(crate) fn own_id(&self) -> Option<&str> {
        let begun = || unfinished(&self.seen.hosts).map(|journal| journal.id.as_str());
        self.replaced.as_deref().or_else(begun)
    }
}

/// Warns that an unfinished creation of the same configuration is resumed.
pub(crate) fn warn_resumed<D: OnHosts>(view: &View<D>, problems: &mut Problems) {
    let (name, config) = (view.wanted.name(), view.wanted.creation_fingerprint());
    goes_on(D::WHAT, name, &view.seen.hosts, &config, problems);
}

/// Refuses hosts where another resource has the name.
pub(crate) fn refuse_another<D: OnHosts>(view: &View<D>, problems: &mut Problems) {
    let desired = &view.wanted;
    for (key, node) in desired.nodes() {
        let owner = view.seen.host(key).and_then(|host| host.owner.as_ref());
        let Some(other) = owner.filter(|owner| owner.id != desired.id()) else {
            continue;
        };
        problems.error(
            &[],
            format!("Another {} {} is on {}", D::WHAT, desired.name(), node.host),
            format!(
                "It was made under the id {}, the one in this state under {}. Nothing was changed.\nHint: Remove this \
                 resource from the state and import what is there.",
                other.id,
                desired.id()
            ),
        );
    }
}

/// Refuses to give up a host while a new one does not answer: a mistyped address must not cost a node that works.
pub(crate) fn refuse_unseen_successors<D: OnHosts>(view: &View<D>, problems: &mut Problems) {
    let Some(before) = &view.before else { return };
    let leaving = before.leaving(&view.wanted);
    let Some(leaving) = leaving.first() else {
        return;
    };
    for key in &view.joining {
        if let Some(Fact::Unknown(why)) = view.seen.hosts.get(key) {
            problems.error(
                &["nodes", key.as_str(), "host"],
                format!("The new host of node {} does not answer", view.wanted.called(key)),
                format!(
                    "Node {} stays until it does: {why}. Nothing was changed.\nHint: Check the address and the host key, \
                     or wait until the machine has booted. Then apply again.",
                    before.called(leaving)
                ),
            );
        }
    }
}

/// Refuses to work where a file of a resource lies and the ledger does not know it.
pub(crate) fn refuse_forgotten<D: OnHosts>(
    view: &View<D>,
    what: &str,
    path: &str,
    problems: &mut Problems,
) {
    for (key, node) in view.wanted.nodes() {
        let is_forgotten = view.seen.host(key).is_some_and(|host| {
            host.owner.is_none() && host.journal.is_none() && host.files.contains_key(path)
        });
        if is_forgotten {
            forgotten(what, &node.host, "", problems);
        }
    }
}

/// What a change takes off hosts, in sentences.
pub fn departures<D: OnHosts>(view: &View<D>) -> Vec<String> {
    let Some(before) = &view.before else {
        return Vec::new();
    };
    let leaving = before.leaving(&view.wanted).into_iter();
    leaving
        .map(|key| format!("take it off {}", before.called(&key)))
        .collect()
}

/// Puts nodes first that are on their new machines already: a change that was cut off has moved them. Gives how many.
pub fn begun<D: OnHosts>(
    before: &D,
    moves: &mut [NodeKey],
    seen: &Observed,
    known: &Observed,
) -> usize {
    let is_there = |key: &NodeKey| {
        let owner = seen.host(key).and_then(|host| host.owner.as_ref());
        owner.is_some_and(|owner| owner.id == before.id())
    };
    // Then dead ones: no member can be added beside them.
    moves.sort_by_key(|key| (!is_there(key), known.is_healthy(key)));
    moves.iter().filter(|key| is_there(key)).count()
}

/// What an apply would do that moves nodes one after the other: each as if it was the only one.
pub fn outlook_of_moves<D: OnHosts>(
    view: &View<D>,
    before: &D,
    mut moves: Vec<NodeKey>,
) -> Outlook {
    let begun = begun(before, &mut moves, &view.seen, &view.known);
    let (there, rest) = moves.split_at(begun);
    let mut known = view.known.clone();
    let fact = |key: &NodeKey| Some((key.clone(), view.seen.hosts.get(key)?.clone()));
    known.hosts.extend(there.iter().filter_map(fact));
    let mut all = Outlook::default();
    // What was begun is completed first.
    let first = (begun > 0).then_some(&[][..]);
    for keys in first.into_iter().chain(rest.chunks(1)) {
        let wanted = before.moved(&view.wanted, &[there, keys].concat());
        let mut seen = known.clone();
        seen.hosts.extend(keys.iter().filter_map(fact));
        let one = D::outlook(&View {
            wanted: wanted.succeeding(before),
            seen,
            ..view.clone()
        });
        all.steps.extend(one.steps);
        all.blocked.extend(one.blocked);
        all.refusal = all.refusal.or(one.refusal);
    }
    all
}

/// What an apply would do, as far as it is known.
#[derive(Clone, Debug, Default)]
pub struct Outlook {
    /// The steps, in sentences.
    pub steps: Vec<String>,
    /// What cannot be done now, and why.
    pub blocked: Vec<String>,
    /// Why the apply will be refused: attribute, summary and detail. A plan only warns of it, because a destroy
    /// plans first.
    pub refusal: Option<(&'static str, String, String)>,
}

impl Outlook {
    /// Steps that nothing refuses.
    pub(crate) fn of(steps: &[impl ToString], blocked: Vec<String>) -> Self {
        Self {
            steps: steps.iter().map(ToString::to_string).collect(),
            blocked,
            refusal: None,
        }
    }
}
