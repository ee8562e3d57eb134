//! The attribute `generation`, and its record on the hosts (ADR 33).

use futures::future::join_all;
use host::proto::{EnsureRequest, File, Item, ObserveRequest, item};
use model::{Attribute, Problems, Type, Value, json::to_json};
use planner::{
    host::rendered_file::sha256,
    lifecycle::{on_hosts::OnHosts as _, state_age::StateAge},
    observation::{generation::Generation, observed::Observed},
};
use runtime::{config::settings::SETTINGS, values::text};
use serde_json::Value as Json;
use tf_plugin::provider::Change;

use super::{Kind, OBSERVE_TIMEOUT, Target, titled};
use crate::{
    lifecycle::{identity, outcome::without_hosts},
    remote::{hosts::observe_hosts, requests::ensure},
};

pub(super) const NAME: &str = "generation";

pub(super) fn attribute() -> Attribute {
    let description = "Increases with each completed apply that reaches the hosts, which record it too. A \
        [state that is behind them](../guides/change-members.md#when-a-state-is-out-of-date) cannot change or destroy the \
        resource. After an import, it is null until the next such apply.";
    Attribute::computed(NAME, Type::Number, description)
}

pub(super) fn age(state: &Value, observed: &Observed) -> StateAge {
    let own = state
        .get(NAME)
        .as_i64()
        .and_then(|number| number.try_into().ok());
    StateAge::of(state.get("id").as_str().unwrap_or_default(), own, observed)
}

/// Leaves out secrets, and the arguments that can change without an apply on the hosts.
fn digest<K: Kind>(config: &Value) -> String {
    let mut config = config.clone();
    K::schema().block.nullify_write_only(&mut config);
    config.set("restore", config.get("restore").get("trigger").clone());
    for name in SETTINGS {
        config.set(name, Value::Null);
    }
    let mut arguments = to_json(&config);
    drop_unset(&mut arguments);
    sha256(arguments.to_string().as_bytes())
}

/// A later release has more arguments, and must compute the same digest.
fn drop_unset(value: &mut Json) {
    if let Json::Object(members) = value {
        members.retain(|_, member| !member.is_null());
        members.values_mut().for_each(drop_unset);
    }
}

/// Refuses a state that is behind, unless `config` lets it catch up. A destroy has none.
pub(super) fn check<K: Kind>(state: &Value, config: Option<&Value>, age: &StateAge) -> Problems {
    if age.missed().is_none() {
        return Problems::new();
    }
    let name = text(state, "name").unwrap_or_default();
    let hosts = text(&identity::of(state), "hosts").unwrap_or_default();
    let (what, digest) = (titled::<K::Desired>(&name), config.map(digest::<K>));
    age.check(&what, &format!("{name}@{hosts}"), digest.as_deref())
}

/// Like [`check`] for a destroy, with fresh facts.
pub(super) async fn check_removal<K: Kind>(target: &Target<K::Desired>, state: &Value) -> Problems {
    let owner = target.desired.owner();
    let request = |_: &_| ObserveRequest {
        owners: vec![owner.clone()],
        ..ObserveRequest::default()
    };
    let (facts, _) = observe_hosts(&target.hosts, &owner, OBSERVE_TIMEOUT, request).await;
    check::<K>(state, None, &age(state, &Observed::of(facts)))
}

/// Plans a new generation if the state has to catch up, or if the update reaches the hosts anyway.
pub(super) fn plan(change: &Change, age: &StateAge, planned: &mut Value) {
    if age.missed().is_some() {
        planned.set("status", Value::unknown());
    } else if *planned == change.prior
        || without_hosts(&Change {
            planned: planned.clone(),
            ..change.clone()
        })
        .is_some()
    {
        return;
    }
    planned.set(NAME, Value::unknown());
}

/// Records a completed update on the hosts that have the resource. One host with the record is enough, so a failure is only logged.
pub(super) async fn record<K: Kind>(
    target: &Target<K::Desired>,
    config: &Value,
    observed: &Observed,
    number: u32,
) {
    let Target { hosts, desired, .. } = target;
    let (owner, id) = (desired.owner(), desired.id());
    let generation = Generation {
        id: id.to_owned(),
        number,
        configuration: digest::<K>(config),
        by: hosts.context().origin.clone(),
    };
    let file = File {
        path: Generation::path(&owner),
        user: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o644,
        content: serde_json::to_vec(&generation).expect("plain data serializes to JSON"),
        ..File::default()
    };
    let items = vec![Item {
        item: Some(item::Item::File(file)),
    }];
    let request = EnsureRequest {
        owner,
        id: id.to_owned(),
        items,
        ..EnsureRequest::default()
    };
    let keys = hosts
        .keys()
        .filter(|key| observed.host(key).is_some_and(|host| host.owner.is_some()));
    for result in join_all(keys.map(|key| ensure(hosts, key, request.clone()))).await {
        if let Err(error) = result {
            tracing::warn!(
                error = error.line(),
                "a host has not recorded generation {number}"
            );
        }
    }
}
