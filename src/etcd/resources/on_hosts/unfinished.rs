//! Resumes a creation that has failed after clients could write (ADR 5).
//!
//! Core taints a resource whose creation returns an error together with a state, so such a creation
//! returns no state. Its hosts have all that the state would have had: the journal has its ID, and
//! the manifests have its arguments. The next creation rebuilds the state from them, as an import
//! does, and runs as an update of it.
//!
//! For example, two of three members have started, and the user gives the third node another host.
//! The update replaces that member, and keeps the data. The journal stays open until the update has
//! succeeded, so it can fail or be killed any number of times.

use model::{Diagnostics, Mode, Model};
use planner::{
    config::nodes::Nodes,
    etcd_cluster::{Config, state::Manifest},
    lifecycle::{creation, on_hosts::OnHosts},
    observation::{
        facts::{Fact, JournalFact},
        observed::Observed,
    },
};
use tf_plugin::provider::{Change, Current};

use super::{
    ResourceType,
    attributes::Hosted,
    import,
    read::{
        Journal, {self},
    },
};
use crate::{
    context::{Setup, known_archives},
    remote::facts::Facts,
};

/// An unfinished creation that may hold data.
pub(super) struct Unfinished<K: ResourceType> {
    pub(super) journal: JournalFact,
    /// Its arguments, as its hosts record them.
    pub(super) record: String,
    /// The update from its recorded arguments to the configured ones.
    pub(super) change: Change<K::Config>,
    /// The diagnostics of its refresh.
    pub(super) diagnostics: Diagnostics,
}

impl<K: ResourceType> Unfinished<K> {
    /// `facts` are those of the hosts of `creation`.
    pub(super) async fn find(
        setup: &Setup,
        creation: &Change<K::Config>,
        facts: &Facts,
    ) -> Option<Self> {
        if !creation.is_creation() {
            return None;
        }
        let journal = creation::in_progress(facts)?;
        let (state, record) = recorded::<K>(facts, &journal.id, &creation.planned)?;
        let desired = K::read(&state, &known_archives(setup), &mut Diagnostics::new()).desired?;
        let current = Current { state, private: Vec::new(), identity: creation.identity.clone() };
        let refreshed = Box::pin(read::refresh::<K>(setup, current, Journal::Kept)).await;
        if !desired.may_hold_data(&Observed::stored(&refreshed.private)) {
            return None;
        }
        let prior = refreshed.state?;
        let change = Change {
            planned: proposed(&prior, &creation.config),
            prior,
            private: refreshed.private,
            ..creation.clone()
        };
        Some(Self { journal: journal.clone(), record, change, diagnostics: refreshed.diagnostics })
    }
}

/// The state of the creation `id` according to the first of its hosts that has a record, and that
/// record.
fn recorded<K: ResourceType>(
    facts: &Facts,
    id: &str,
    planned: &K::Config,
) -> Option<(K::Config, String)> {
    let owners = facts.values().filter_map(Fact::known).filter_map(|host| host.owner.as_ref());
    let (mut values, record) = owners.filter(|owner| owner.id == id).find_map(|owner| {
        let mut values = import::recorded(&K::Config::schema(), id, &owner.manifest)?;
        let Manifest { restored, record, .. } = Manifest::parse(&owner.manifest)?;
        Config::edit(&mut values, |state| {
            state.restored_from = restored.map(|mark| mark.backup).into();
        });
        Some((K::Config::of(&values), record))
    })?;
    values.copy_settings(planned);
    let common = values.common_mut();
    copy_logins(&mut common.nodes, &planned.common().nodes);
    // Its first update then records the first generation.
    common.generation = 0.into();
    Some((values, record))
}

/// A record cannot choose SSH settings, so each node takes those of its configured successor.
fn copy_logins(recorded: &mut Nodes, configured: &Nodes) {
    let mut entries = recorded.entries.clone();
    for (key, node) in &mut entries {
        let Some(successor) = configured.entries.get(key) else { continue };
        node.user.clone_from(&successor.user);
        node.ssh_profile.clone_from(&successor.ssh_profile);
        if node.host == successor.host && node.machine == successor.machine {
            node.host_key.clone_from(&successor.host_key);
        }
    }
    *recorded = entries.into();
}

/// What Core proposes for an update: the configuration, with the computed values that it omits.
#[allow(clippy::disallowed_methods, reason = "the names come from the schema")]
fn proposed<M: Model>(prior: &M, config: &M) -> M {
    let (prior, mut values, block) = (prior.to_value(), config.to_value(), M::block());
    for attribute in &block.attributes {
        let is_computed = matches!(attribute.mode, Mode::Computed | Mode::OptionalComputed);
        if is_computed && values.get(attribute.name).is_null() {
            values.set(attribute.name, prior.get(attribute.name).clone());
        }
    }
    block.nullify_write_only(&mut values);
    M::of(&values)
}
