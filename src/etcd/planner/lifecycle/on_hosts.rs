//! The interface that every resource on hosts implements, and the planning that they share.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
};

use model::{AttributeName, Diagnostic, Diagnostics, Path};

use crate::{
    backup::{RESTORE, RestoreConfig},
    config::node::{NODES, Node, NodeConfig},
    consent::Consent,
    lifecycle::{
        check::CheckStage,
        creation::{forgotten, unfinished, warn_about_resumption},
        diagnosis::Diagnosis,
        machine_change::MachineChange,
    },
    name::{Name, NodeKey},
    observation::{
        facts::{Fact, HostFacts},
        observed::Observed,
    },
    problem::Problem,
};

/// The desired state of a resource on hosts, and the decisions that are derived from it.
pub trait OnHosts: Clone + Debug + PartialEq + Send + Sync + 'static {
    /// The resource type, which is also the kind of its owner in the hosts' ledgers.
    const KIND: &'static str;
    /// Its name in messages.
    const WHAT: &'static str;
    /// What an apply may do when the plan could not list its steps.
    const POSSIBLE_EFFECT: &'static str;
    /// Whether a change may be a failover from any node, so that it skips a slow host.
    const FAILS_OVER: bool = false;
    /// Whether removing or moving a node uninstalls the resource from the node's previous host.
    const MAY_LEAVE: bool = false;
    /// Whether that always happens last, because the other nodes need the previous host until then.
    const LEAVES_LAST: bool = false;
    /// What the step that cleans up a leaving host adds about its data.
    const DEPARTURE_NOTE: &'static str = "";
    /// Whether a node can be removed while its host is unreachable, without `forget_unreachable`.
    const LEAVES_DEAD_HOSTS: bool = true;
    /// Whether creating it again would replace its data with nothing. While it is protected, it
    /// then stays in the state.
    const HOLDS_DATA: bool = false;
    /// Additional observations that only this resource needs.
    type Answers: Clone + Debug + Default + Send + Sync + 'static;

    /// Whether a leaving host that cannot be cleaned up neither fails the apply nor keeps its
    /// access.
    fn is_clean_up_optional(&self, _forgets_unreachable: bool) -> bool {
        Self::LEAVES_DEAD_HOSTS
    }

    /// Its name, which is unique on its hosts.
    fn name(&self) -> &Name;

    /// Its nodes.
    fn nodes(&self) -> &BTreeMap<NodeKey, Node>;

    /// Its unique ID; empty while the creation is being planned.
    fn id(&self) -> &str;

    /// A copy with the ID that the creation generated.
    #[must_use]
    fn identified(&self, observed: &Observed, id: String) -> Self;

    /// Adds what a change needs to know about the previous configuration.
    #[must_use]
    fn with_previous(self, _before: &Self) -> Self {
        self
    }

    /// Whether clients may have written to an unfinished creation, which must then be resumed as an
    /// update.
    fn may_hold_data(&self, _observed: &Observed) -> bool {
        false
    }

    /// Marks an update as such a resumption, of the creation whose hosts have `record`.
    #[must_use]
    fn resuming(self, _record: String) -> Self {
        self
    }

    /// Whether the data on a `leaving` host is erased or moved aside, if that does not follow
    /// `delete_data`. `remaining` has just been observed.
    fn erases_on_leaving(_leaving: Option<&HostFacts>, _remaining: &Observed) -> Option<bool> {
        None
    }

    /// Nodes that this change can do without. If their hosts are unreachable, it does not wait for
    /// their locks. By default, a repair does without any host that is down.
    fn lost(&self, before: &Self, observed: &Observed) -> Vec<NodeKey> {
        if before.differs_from(self) {
            return Vec::new();
        }
        self.nodes().keys().filter(|key| observed.host(key).is_none()).cloned().collect()
    }

    /// The nodes that the configuration declares lost, and that [`Self::check_returned`] is about.
    fn declared_lost(&self, _before: &Self) -> Vec<NodeKey> {
        Vec::new()
    }

    /// Refuses this change because hosts that it has declared lost have returned. `known` has the
    /// facts of the hosts of `before`.
    fn check_returned(&self, _before: &Self, _known: &Observed) -> Diagnostics {
        Diagnostics::default()
    }

    /// Checks a planned destroy against the facts of the last refresh.
    fn check_destroy(&self, _known: &Observed) -> Diagnostics {
        Diagnostics::default()
    }

    /// Refuses a run that may destroy the machines of these nodes, if the resource would not
    /// survive that. Core replaces machines before it calls the resources on them, so the plan is
    /// the last chance.
    fn check_machine_loss(&self, _nodes: &[String], _known: &Observed) -> Diagnostics {
        Diagnostics::default()
    }

    /// What is created again under its ID, if the change to `desired` declares every machine lost
    /// and `known` does not contradict that.
    fn recreated(&self, _desired: &Self, _known: &Observed, _stage: CheckStage) -> Option<Self> {
        None
    }

    /// Whether a host has the resource. An unfinished attempt to create it again does not count.
    fn is_on(&self, host: &HostFacts) -> bool {
        host.owner.is_some()
    }

    /// The updates that come before the one to `desired`, in order. Facts can only reorder and
    /// shorten the list.
    fn partial_updates(
        &self,
        _desired: &Self,
        _observed: &Observed,
        _known: &Observed,
    ) -> Vec<PartialUpdate<Self>> {
        Vec::new()
    }

    /// SHA-256 of the settings that identify a creation.
    fn creation_fingerprint(&self) -> String;

    /// The ports that it uses on each host, with the attribute that sets each.
    fn claimed_ports(&self) -> Vec<(AttributeName, u16)> {
        Vec::new()
    }

    /// A copy without the values that a creation generates.
    #[must_use]
    fn settings(&self) -> Self;

    /// Whether a refresh removes it from the state once it has disappeared from all hosts.
    fn may_disappear(&self, _observed: &Observed) -> bool {
        true
    }

    /// The announced steps of a creation, which depend on no host.
    fn announce_creation(&self, answers: &Self::Answers) -> Vec<String>;

    /// The errors and warnings at this stage.
    fn check(stage: CheckStage, view: &View<Self>) -> Diagnostics;

    /// What an apply would do.
    fn forecast(view: &View<Self>) -> Forecast;

    /// The parts of a change that cannot be applied because hosts could not be observed.
    fn not_applied(&self, _desired: &Self, _observed: &Observed) -> Vec<String> {
        Vec::new()
    }

    /// What is wrong on the observed hosts. [`problems::diagnose`] adds what is not specific to the
    /// resource type.
    ///
    /// [`problems::diagnose`]: crate::lifecycle::problems::diagnose
    fn diagnose(&self, observed: &Observed) -> Diagnosis;

    /// Whether the observations differ in nothing that a plan or a user would notice.
    fn is_same(&self, now: &Observed, before: &Observed) -> bool;

    /// The owner whose `etcd-node leave --forgotten` also removes this resource.
    fn removed_with_owner(&self) -> Option<String> {
        None
    }
}

/// What follows from [`OnHosts`] in the same way for every resource.
pub trait OnHostsExt: OnHosts {
    /// Whether the other configuration changes anything on the hosts.
    fn differs_from(&self, desired: &Self) -> bool {
        self.settings() != desired.settings()
    }

    /// The differences on the observed hosts that are specific to the resource type.
    fn drift(&self, observed: &Observed) -> Vec<String> {
        self.diagnose(observed).drift()
    }

    /// `ready`, or what is wrong.
    fn status(&self, observed: &Observed) -> String {
        self.diagnose(observed).status
    }

    /// Converts problems to the plan's warnings. A problem without a detail is omitted.
    fn warnings(&self, problems: impl IntoIterator<Item = Problem>) -> Diagnostics {
        let subject = titled::<Self>(self.name().as_str());
        Diagnostics(problems.into_iter().filter_map(|problem| problem.warning(&subject)).collect())
    }

    /// A node's name in messages: `node 1 (10.0.1.10)`.
    fn label(&self, key: &NodeKey) -> String {
        let node = self.nodes().get(key);
        node.map_or_else(|| format!("node {key}"), |node| format!("node {key} ({})", node.host))
    }

    /// The nodes that the other configuration removes or moves to another host.
    fn leaving(&self, desired: &Self) -> Vec<NodeKey> {
        let stays = |(key, node): &(&NodeKey, &Node)| {
            let now = desired.nodes().get(*key);
            now.is_some_and(|now| MachineChange::between_nodes(node, now).keeps_host)
        };
        let leaving = self.nodes().iter().filter(|node| Self::MAY_LEAVE && !stays(node));
        leaving.map(|(key, _)| key.clone()).collect()
    }

    /// The nodes that are new, or on another host, compared with `before`.
    fn joining(&self, before: &Self) -> BTreeSet<NodeKey> {
        let was_there = |(key, node): &(&NodeKey, &Node)| {
            let was = before.nodes().get(*key);
            was.is_some_and(|was| MachineChange::between_nodes(was, node).keeps_host)
        };
        let joining = self.nodes().iter().filter(|node| !was_there(node));
        joining.map(|(key, _)| key.clone()).collect()
    }

    /// Its owner name in the hosts' ledgers.
    fn owner(&self) -> String {
        owner::<Self>(self.name())
    }
}

impl<D: OnHosts> OnHostsExt for D {}

/// The owner name of a resource in the hosts' ledgers.
pub fn owner<D: OnHosts>(name: &Name) -> String {
    format!("{}/{name}", D::KIND)
}

/// The name of a resource at the start of a message, such as `Cluster k8s`.
pub fn titled<D: OnHosts>(name: &str) -> String {
    let (first, rest) = D::WHAT.split_at(1);
    format!("{}{rest} {name}", first.to_uppercase())
}

/// A part of a change that is applied and stored by itself.
#[derive(Clone, Debug)]
pub struct PartialUpdate<D> {
    /// The configuration after it.
    pub desired: D,
    /// The nodes that keep their previous settings until a later update.
    pub deferred: Vec<NodeKey>,
}

/// The input of every decision about a resource.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct View<D: OnHosts> {
    /// The configuration of the last apply; `None` before the first.
    pub before: Option<D>,
    /// The current configuration.
    pub desired: D,
    /// The current facts, or those of the last refresh.
    pub observed: Observed,
    /// The previously stored facts.
    pub known: Observed,
    /// The nodes that were observed on a new host.
    pub joining: BTreeSet<NodeKey>,
    /// Whether the host of a joining node may be one that leaves under another key or name.
    pub rejoins: bool,
    /// Whether the connection settings of any host have changed.
    pub connection_changed: bool,
    /// Whether the change stores settings that a deletion needs, which must succeed even if hosts
    /// are unreachable.
    pub stores_settings_only: bool,
    /// The ID of the resource that this creation replaces or adopts.
    pub replaced: Option<String>,
    /// Whether this may be the plan that Core repeats during an apply, which hides the object that
    /// `create_before_destroy` has deposed.
    pub may_hide_deposed: bool,
    /// Whether its CA has reported in this run that it cannot sign.
    pub is_ca_reported: bool,
    /// The nodes whose hosts a refresh of this run has reported as unreachable. Without a refresh,
    /// `observed` may be from an earlier run.
    pub reported_unreachable: BTreeSet<NodeKey>,
    /// Additional observations that only this resource needs.
    pub answers: D::Answers,
}

impl<D: OnHosts> View<D> {
    /// Whether an existing node has a new `machine`. The refresh expected the previous machine's
    /// host key, so it may have failed to observe the new one.
    pub(crate) fn has_new_machine(&self) -> bool {
        let mut previous = self.before.iter().flat_map(OnHosts::nodes);
        previous.any(|(key, old)| {
            let node = self.desired.nodes().get(key);
            node.is_some_and(|new| MachineChange::between_nodes(old, new).is_announced)
        })
    }

    /// Whether the configuration is unchanged.
    pub fn is_repair(&self) -> bool {
        self.before.as_ref().is_some_and(|before| !before.differs_from(&self.desired))
    }

    /// The ports that the resource has not used before, each with its attribute.
    pub fn new_ports(&self) -> Vec<(AttributeName, u16)> {
        let former = self.before.as_ref().map_or_default(D::claimed_ports);
        let mut ports = self.desired.claimed_ports();
        ports.retain(|(_, port)| former.iter().all(|(_, former)| former != port));
        ports
    }

    /// The nodes that leave a host which the refresh could not observe, each with the reason.
    pub(crate) fn leaving_unobserved(&self) -> BTreeMap<NodeKey, &str> {
        let leaving = self.before.iter().flat_map(|before| before.leaving(&self.desired));
        let why = |key| match self.known.hosts.get(&key)? {
            Fact::Unknown(why) => Some((key, why.as_str())),
            Fact::Known(_) => None,
        };
        leaving.filter_map(why).collect()
    }

    /// Sets `rejoins` from the facts of the joining hosts.
    pub fn note_joining(&mut self, observed: &Observed) {
        let Some(before) = &self.before else { return };
        let leaving = before.leaving(&self.desired);
        self.rejoins = self.desired.joining(before).iter().any(|key| {
            let facts = observed.host(key);
            let is_same = |old: &NodeKey| {
                let machines = self.known.host(old).zip(facts);
                before.nodes()[old].host == self.desired.nodes()[key].host
                    || machines.is_some_and(|(old, new)| old.machine_id == new.machine_id)
            };
            facts.is_some_and(|host| host.owner.is_some()) || leaving.iter().any(is_same)
        });
    }

    /// Whether the hosts that leave are cleaned up before the other steps. New hosts are set up
    /// first, unless one of them may be a leaving host, whose clean-up would undo that.
    pub fn leaves_first(&self) -> bool {
        let is_kept = |before: &D| self.desired.joining(before).is_empty();
        !D::LEAVES_LAST && (self.rejoins || self.before.iter().all(is_kept))
    }

    /// A view with only a configuration and facts.
    pub fn of(desired: D, observed: Observed) -> Self {
        Self {
            before: None,
            desired,
            observed,
            known: Observed::default(),
            joining: BTreeSet::new(),
            rejoins: false,
            connection_changed: false,
            stores_settings_only: false,
            replaced: None,
            may_hide_deposed: false,
            is_ca_reported: false,
            reported_unreachable: BTreeSet::new(),
            answers: D::Answers::default(),
        }
    }

    /// The ID of the resource that a creation replaces or resumes. That resource's files and ports
    /// are not conflicts.
    pub(crate) fn own_id(&self) -> Option<&str> {
        let in_progress = || unfinished(&self.observed.hosts).map(|journal| journal.id.as_str());
        self.replaced.as_deref().or_else(in_progress)
    }
}

/// Warns that an unfinished creation with the same configuration will be resumed.
pub(crate) fn warn_resumed<D: OnHosts>(view: &View<D>, diagnostics: &mut Diagnostics) {
    let name = view.desired.name();
    let config = view.desired.creation_fingerprint();
    warn_about_resumption(D::WHAT, name, &view.observed.hosts, &config, diagnostics);
}

/// Rejects hosts on which a different resource has the same name.
pub(crate) fn refuse_different_id<D: OnHosts>(view: &View<D>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    for (key, node) in desired.nodes() {
        let owner = view.observed.host(key).and_then(|host| host.owner.as_ref());
        let Some(other) = owner.filter(|owner| owner.id != desired.id()) else {
            continue;
        };
        diagnostics
            .error(
                Path::NONE,
                format!("A different {} named {} is on {}", D::WHAT, desired.name(), node.host),
                format!(
                    "Its ID is {}, but the ID in this state is {}. Nothing was changed.",
                    other.id,
                    desired.id()
                ),
            )
            .hint("Remove this resource from the state, and import the one on the host.");
    }
}

/// Refuses to remove a host while a new one is unreachable, so that a mistyped address cannot cost
/// a working node.
pub(crate) fn refuse_unreachable_new_hosts<D: OnHosts>(
    view: &View<D>,
    diagnostics: &mut Diagnostics,
) {
    let Some(before) = &view.before else { return };
    let leaving = before.leaving(&view.desired);
    let Some(leaving) = leaving.first() else {
        return;
    };
    for key in &view.joining {
        if let Some(Fact::Unknown(why)) = view.observed.hosts.get(key) {
            diagnostics
                .error(
                    NodeConfig::path(key.as_str(), NodeConfig::HOST),
                    format!("The new host of {} is unreachable", view.desired.label(key)),
                    format!(
                        "The connection failed: {why}. Nothing was changed, and {} stays in place.",
                        before.label(leaving)
                    ),
                )
                .hint(
                    "Check the address and the host key, or wait until the machine has booted. \
                     Then apply again.",
                );
        }
    }
}

/// Refuses to leave a host that the refresh could not reach, if the resource would leave something
/// behind that must not stay.
pub(crate) fn check_departures<D: OnHosts>(view: &View<D>) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    let Some(before) = &view.before else { return diagnostics };
    if D::LEAVES_DEAD_HOSTS {
        return diagnostics;
    }
    for (key, why) in view.leaving_unobserved() {
        let summary = format!("Cannot remove the {} from {}", D::WHAT, before.label(&key));
        let detail = format!("The host could not be observed: {why}. Nothing was changed.");
        diagnostics.error(NODES, summary, detail).hint(
            "If the host is permanently lost, set forget_unreachable = true. Its files then stay \
             on its disk.",
        );
    }
    diagnostics
}

/// The labels of the nodes whose hosts still have the resource.
pub(crate) fn survivors<D: OnHosts>(before: &D, observed: &Observed) -> Vec<String> {
    let has_resource = |key: &&NodeKey| observed.host(key).is_some_and(|host| before.is_on(host));
    before.nodes().keys().filter(has_resource).map(|key| before.label(key)).collect()
}

/// Refuses to create a resource again while a host that was declared lost has it.
pub fn refuse_survivors<D: OnHosts>(before: &D, observed: &Observed) -> Diagnostics {
    let survivors = survivors(before, observed);
    let mut diagnostics = Diagnostics::default();
    if !survivors.is_empty() {
        diagnostics
            .error(
                RESTORE.member(RestoreConfig::GONE_NODES),
                format!("Not all hosts of {} {} are lost", D::WHAT, before.name()),
                format!(
                    "It is still on {}, which could serve clients beside the restored data. \
                     Nothing was changed.",
                    survivors.join(", ")
                ),
            )
            .hint(format!(
                "Run `terraform-provider-etcd doctor {}`, which compares that data with the \
                 backups and prints the steps. Or power those hosts off permanently.",
                before.name()
            ));
    }
    diagnostics
}

/// Refuses to work on a host that has the resource's file at `path` but no ledger entry for it.
pub(crate) fn refuse_missing_ledger_entry<D: OnHosts>(
    view: &View<D>,
    what: &str,
    path: &str,
    diagnostics: &mut Diagnostics,
) {
    for (key, node) in view.desired.nodes() {
        let is_forgotten = view.observed.host(key).is_some_and(|host| {
            host.owner.is_none() && host.journal.is_none() && host.files.contains_key(path)
        });
        if is_forgotten {
            forgotten(what, &node.host, "", diagnostics);
        }
    }
}

/// The announced steps that remove the resource from hosts.
pub(crate) fn departures<D: OnHosts>(view: &View<D>) -> Vec<String> {
    let Some(before) = &view.before else {
        return Vec::new();
    };
    let describe = |key: NodeKey| {
        let successor = view.desired.nodes().get(&key).map(|node| &node.host);
        let successor = successor.filter(|host| **host != before.nodes()[&key].host);
        let replaced = successor.map_or_default(|host| format!(", which {host} replaces"));
        let is_unobserved = view.leaving_unobserved().contains_key(&key);
        let fallback = if is_unobserved { "; if it is still unreachable, forget it" } else { "" };
        let (what, label, note) = (D::WHAT, before.label(&key), D::DEPARTURE_NOTE);
        format!("remove the {what} from {label}{replaced}{note}{fallback}")
    };
    before.leaving(&view.desired).into_iter().map(describe).collect()
}

/// The forecast of an apply.
#[derive(Clone, Debug, Default)]
pub struct Forecast {
    /// The steps, one sentence each.
    pub steps: Vec<String>,
    /// The disruptive ones among them, as the apply checks them.
    pub consent: Consent,
    /// What cannot be done now, and why.
    pub blocked: Vec<String>,
    /// The errors and warnings about these steps.
    pub diagnostics: Diagnostics,
    /// The error with which the apply will fail. The plan only warns, because a destroy also starts
    /// with a plan.
    pub refusal: Option<Diagnostic>,
}

impl Forecast {
    /// A forecast without a refusal.
    pub(crate) fn of(steps: &[impl ToString], blocked: Vec<String>) -> Self {
        Self { steps: steps.iter().map(ToString::to_string).collect(), blocked, ..Self::default() }
    }
}
