//! The attribute `generation`, and its record on the hosts (ADR 33).

use futures::future::join_all;
use host::proto::{Absent, EnsureRequest, Item, TimerHelper, item};
use model::{Attr, Diagnostics, Model as _, field::Field as _, json::to_json};
use planner::{
    backup::{RESTORE, RestoreConfig},
    config::common::Common,
    host::rendered_file::sha256,
    lifecycle::{on_hosts::OnHostsExt as _, state_age::StateAge},
    observation::{
        generation::{Digests, Generation},
        holdings::unsaved_path,
        observed::{Observed, Planned},
    },
};
use serde_json::Value as Json;
use tf_plugin::provider::Change;

use super::{
    Event, OBSERVE_TIMEOUT, ResourceType, Target,
    attributes::Hosted,
    identity,
    settings::{with_settings, without_hosts},
    titled,
};
use crate::remote::{
    hosts::observe_records,
    requests::{ensure, public_record},
};

pub(crate) fn own(state: &Common) -> Option<u32> {
    state.generation.cloned()?.try_into().ok()
}

pub(crate) fn age(state: &Common, observed: &Observed) -> StateAge {
    StateAge::of(state.id.as_deref().unwrap_or_default(), own(state), observed)
}

/// Leaves out secrets, and the arguments that can change without an apply on the hosts.
#[allow(
    clippy::disallowed_methods,
    reason = "the digest is a stored format, in which the trigger stands for its block"
)]
fn digest<K: ResourceType>(config: &K::Config) -> String {
    let mut config = with_settings(config, &K::Config::default()).to_value();
    K::Config::block().nullify_write_only(&mut config);
    let restore = RestoreConfig::of(config.get(RESTORE.as_str()));
    config.set(RESTORE.as_str(), restore.trigger.encode());
    let mut arguments = to_json(&config);
    drop_unset(&mut arguments);
    sha256(arguments.to_string().as_bytes())
}

pub(super) fn digests<K: ResourceType>(config: &K::Config) -> Digests {
    let irreversible = config.without_revertible().map(|rest| digest::<K>(&rest));
    Digests { configuration: digest::<K>(config), irreversible }
}

/// The digests of an apply's configuration, as its plan has computed them.
pub(super) fn planned<K: ResourceType>(change: &Change<K::Config>) -> Digests {
    Planned::load(&change.private).digests.unwrap_or_else(|| digests::<K>(&change.config))
}

/// A later release has more arguments, and must compute the same digest.
fn drop_unset(value: &mut Json) {
    if let Json::Object(members) = value {
        members.retain(|_, member| !member.is_null());
        members.values_mut().for_each(drop_unset);
    }
}

/// Refuses a state that is behind, unless its configuration lets it catch up. A destroy has none.
pub(crate) fn check<K: ResourceType>(
    state: &K::Config,
    digests: Option<&Digests>,
    age: &StateAge,
) -> Diagnostics {
    if age.missed().is_none() {
        return Diagnostics::new();
    }
    let name = state.common().name.or_default();
    let hosts = identity::hosts(state.common());
    age.check(&titled::<K::Desired>(&name), &format!("{name}@{hosts}"), digests)
}

/// Like [`check`] for a destroy, with fresh facts.
pub(super) async fn check_removal<K: ResourceType>(
    target: &Target<K::Desired>,
    state: &K::Config,
) -> Diagnostics {
    let (facts, _) = observe_records(&target.hosts, &target.desired.owner(), OBSERVE_TIMEOUT).await;
    check::<K>(state, None, &age(state.common(), &Observed::of(facts)))
}

/// Plans a new generation if the state has to catch up, or if the update reaches the hosts anyway.
pub(super) fn plan<M: Hosted>(prior: &M, age: &StateAge, planned: &mut M) {
    if age.missed().is_some() {
        planned.common_mut().reports.status = Attr::unknown();
    } else if planned == prior || without_hosts(prior, planned).is_some() {
        return;
    }
    planned.common_mut().generation = Attr::unknown();
}

/// Records a completed update on the hosts that have the resource, and moves their timers to this
/// helper. One host with the record is enough, so a failure is only logged.
pub(super) async fn record<K: ResourceType>(
    target: &Target<K::Desired>,
    id: &str,
    change: &Change<K::Config>,
    observed: &Observed,
    number: u32,
) {
    let hosts = &target.hosts;
    let owner = target.desired.owner();
    let generation = Generation {
        id: id.to_owned(),
        number,
        digests: planned::<K>(change),
        by: hosts.context().origin.clone(),
        has_default_version: change.config.has_default_version(),
    };
    let file = public_record(Generation::path(&owner), &generation);
    let record = |key| {
        let host = observed.host(key).filter(|host| host.owner.is_some())?;
        let mut items = vec![file.clone()];
        if !host.other_timer_helper.is_empty() {
            items.push(Item { item: Some(item::Item::TimerHelper(TimerHelper {})) });
        }
        let path = unsaved_path(&owner);
        if host.files.contains_key(&path) {
            items.push(Item { item: Some(item::Item::Absent(Absent { path })) });
        }
        let owner = owner.clone();
        let id = id.to_owned();
        Some(ensure(hosts, key, EnsureRequest { owner, id, items, ..EnsureRequest::default() }))
    };
    for result in join_all(hosts.keys().filter_map(record)).await {
        if let Err(error) = result {
            tracing::warn!(error = error.line(), "a host has not recorded generation {number}");
        }
    }
    K::notify(target, Event::GenerationRecorded).await;
}
