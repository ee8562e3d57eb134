//! Small pieces that resources share: items for hosts, outcomes, deletion.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use futures::future::join_all;
use host::proto::{
    Absent, ControlUnitRequest, Directory, EnsureRequest, File, Item, Link, Outcome, Owned, Reload,
    RemoveRequest, TimerHelper, User, control_unit_request::Verb, item,
};
use planner::{etcd_cluster::names, name::NodeKey};
use tf_plugin::{Attribute, Diagnostic, Diagnostics, Path, Type, Value};

use crate::{
    change_plan::CHANGE_PLAN,
    executor::Ensure,
    hosts::Hosts,
    report::{HostError, ToDiagnostic},
};

/// Sets what was seen, in words. They may quote files and answers of others.
pub(crate) fn set_sentences(state: &mut Value, drift: &[String], status: &str) {
    let drift = drift.iter().map(|sentence| host::shown(sentence));
    state.set("drift", Value::strings(drift));
    state.set("status", Value::string(host::shown(status)));
}

/// The helper's word for what was done.
pub(crate) fn ensured(outcome: Outcome) -> Ensure {
    match outcome {
        Outcome::NotNeeded => Ensure::NotNeeded,
        Outcome::Added => Ensure::Added,
        Outcome::Updated => Ensure::Updated,
    }
}

/// What several outcomes are together.
fn together(outcomes: &[i32]) -> Ensure {
    let done = |wanted: Outcome| outcomes.contains(&i32::from(wanted));
    if done(Outcome::Updated) {
        Ensure::Updated
    } else if done(Outcome::Added) {
        Ensure::Added
    } else {
        Ensure::NotNeeded
    }
}

/// Things that a host should have, as the helper takes them.
pub(crate) fn items(items: Vec<planner::item::Item>) -> Vec<Item> {
    items.into_iter().map(item).collect()
}

fn item(item: planner::item::Item) -> Item {
    use planner::item::Item as Wanted;
    let root = || "root".to_owned();
    let item = match item {
        Wanted::User { name, home, group } => item::Item::User(User {
            name,
            home: home.to_owned(),
            group: group.to_owned(),
        }),
        Wanted::SharedDirectory { path, mode } => item::Item::Directory(Directory {
            path,
            user: root(),
            group: root(),
            mode,
            shared: true,
            data: false,
        }),
        Wanted::Data { path, user, group } => item::Item::Directory(Directory {
            path,
            user,
            group: group.to_owned(),
            mode: 0o700,
            shared: false,
            data: true,
        }),
        Wanted::File(file) => item::Item::File(File {
            path: file.path,
            user: file.user.to_owned(),
            group: file.group.to_owned(),
            mode: file.mode,
            content: file.content.into_bytes(),
            shared: file.shared,
            follows: file.follows,
            unit: file.unit,
        }),
        Wanted::Link {
            path,
            target,
            is_courtesy,
        } => item::Item::Link(Link {
            path,
            target,
            unless_foreign: is_courtesy,
            shared: is_courtesy,
        }),
        Wanted::Owned {
            path,
            user,
            group,
            mode,
        } => item::Item::Owned(Owned {
            path,
            user,
            group: group.to_owned(),
            mode,
        }),
        Wanted::Absent(path) => item::Item::Absent(Absent { path }),
        Wanted::TimerHelper => item::Item::TimerHelper(TimerHelper {}),
        Wanted::Reload => item::Item::Reload(Reload {}),
    };
    Item { item: Some(item) }
}

/// Where a person sees why a unit does not come up.
pub(crate) fn journal(unit: &str, host: &str) -> String {
    format!("look with `journalctl -u {unit}` on {host}.")
}

/// Brings items on a host to the configured state.
pub(crate) async fn ensure(
    hosts: &Hosts,
    key: &NodeKey,
    request: EnsureRequest,
) -> Result<Ensure, HostError> {
    let response = hosts
        .call(key, "Ensure", |mut client| async move {
            client.ensure(request).await
        })
        .await?;
    Ok(together(&response.outcomes))
}

/// How long systemd may take for a unit. Members have 90 s to stop.
const USUAL: Duration = Duration::from_mins(2);

/// Has systemd do something with a unit. `wait` is for the job to be done, not just queued.
pub(crate) async fn control(
    hosts: &Hosts,
    key: &NodeKey,
    owner: &str,
    unit: &str,
    verb: Verb,
    wait: bool,
) -> Result<Ensure, HostError> {
    control_within(hosts, key, owner, unit, verb, wait.then_some(USUAL)).await
}

/// The same with a limit for the job; without one it is only queued.
pub(crate) async fn control_within(
    hosts: &Hosts,
    key: &NodeKey,
    owner: &str,
    unit: &str,
    verb: Verb,
    limit: Option<Duration>,
) -> Result<Ensure, HostError> {
    let request = ControlUnitRequest {
        owner: owner.to_owned(),
        unit: unit.to_owned(),
        verb: verb.into(),
        no_block: limit.is_none(),
        timeout_ms: limit.map_or(0, |limit| {
            u32::try_from(limit.as_millis()).unwrap_or(u32::MAX)
        }),
    };
    let response = hosts
        .call(key, "ControlUnit", |mut client| async move {
            client.control_unit(request).await
        })
        .await?;
    Ok(ensured(response.outcome()))
}

/// Attributes about deletion that several resources have.
pub(crate) fn deletion_attributes(what: &str) -> Vec<Attribute> {
    let flag = |name, description: String| Attribute::optional(name, Type::Bool, &description);
    vec![
        flag(
            "deletion_protection",
            format!(
                "Refuse to delete the {what}, also when it would be replaced. Set it to `false`, \
                 apply, and only then destroy. Default: `true`."
            ),
        ),
        flag(
            "delete_data",
            "Delete the data together with everything else, instead of moving it aside. Default: \
             `false`."
                .to_owned(),
        ),
        flag(
            "forget_unreachable",
            "Let a deletion succeed although hosts cannot be reached; what is on them stays. \
             Default: `false`."
                .to_owned(),
        ),
    ]
}

/// Computed attributes that several resources have.
pub(crate) fn account_attributes() -> Vec<Attribute> {
    let texts = || Type::list(Type::String);
    vec![
        Attribute::computed(
            "drift",
            texts(),
            "What differs on the hosts, in sentences; planned as empty, so a plan shows any drift and \
             an apply repairs it.",
        ),
        Attribute::computed(
            CHANGE_PLAN,
            texts(),
            "The steps that an apply will take, in order, each with the number of the change; afterwards the \
             record of the last change.",
        ),
        Attribute::computed(
            "status",
            Type::String,
            "`ready`, or what is missing. Use it in a postcondition.",
        ),
    ]
}

/// Why an object must not be deleted now.
pub(crate) fn protected(state: &Value, what: &str) -> Diagnostics {
    if state.get("deletion_protection").as_bool() == Some(false) {
        return Diagnostics::new();
    }
    let name = state.get("name").as_str().unwrap_or_default();
    Diagnostic::error(
        format!("The {what} {name} is protected from deletion"),
        "Nothing was changed.\nHint: To delete it for good, set deletion_protection = false, run \
             apply, and then destroy. If a replacement was planned, something asked for it (-replace, \
             or a tainted state): run `tofu untaint` on the resource.".to_string(),
    )
    .at(Path::attribute("deletion_protection"))
    .into()
}

/// Removes an owner from all its hosts. Answers with warnings and errors; with an error something
/// is left, and doing it again goes on from there. `holds` says what is special about data that is kept.
pub(crate) async fn remove(
    hosts: &Hosts,
    state: &Value,
    owner: &str,
    limit: Duration,
    holds: &str,
) -> Diagnostics {
    let id = state.get("id").as_str().unwrap_or_default();
    let delete_data = state.get("delete_data").as_bool() == Some(true);
    let forget = state.get("forget_unreachable").as_bool() == Some(true);
    let removals = hosts.keys().map(|key| {
        let request = RemoveRequest {
            owner: owner.to_owned(),
            id: id.to_owned(),
            delete_data,
            now_ms: now_ms(),
        };
        let removal = hosts.call(key, "Remove", |mut client| async move {
            client.remove(request).await
        });
        async move { (key, tokio::time::timeout(limit, removal).await) }
    });
    let mut diagnostics = Diagnostics::new();
    // Core shows only the first of all warnings with the same summary, so these name the owner.
    for (key, removal) in join_all(removals).await {
        let host = &hosts.target(key).host;
        match removal {
            Ok(Ok(response)) => {
                for kept in response.kept {
                    tracing::info!(host, path = kept, "data was moved aside");
                    diagnostics.warning(
                        format!("Data of {owner} is kept on {host}"),
                        format!("It was moved to {kept}.{holds} Delete it when you no longer need it."),
                    );
                }
            }
            Ok(Err(error)) if forget && error.is_unreachable() => diagnostics.warning(
                format!("Host {host} of {owner} was forgotten"),
                format!(
                    "It could not be reached ({}), so everything on it stays, and runs when it comes \
                     back.\nHint: If it comes back, take it off there:\n  {}",
                    error.line(),
                    names::leave_command(owner, id)
                ),
            ),
            Ok(Err(error)) => {
                let mut diagnostic = error.diagnostic(format!("Deleting from {host} failed"));
                if error.is_unreachable() {
                    diagnostic.detail.push_str(
                        "\nIf the host is gone for good, set forget_unreachable = true and apply. If this was a \
                         destroy, repeat it then.",
                    );
                }
                diagnostics.push(diagnostic);
            }
            Err(_) => diagnostics.error(
                format!("Deleting from {host} took too long"),
                format!("It was not done within {} s. Run destroy again: it goes on.", limit.as_secs()),
            ),
        }
    }
    diagnostics
}

/// Milliseconds since 1970, for names of what is moved aside.
pub(crate) fn now_ms() -> i64 {
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    i64::try_from(now.as_millis()).unwrap_or(i64::MAX)
}

/// Marks computed attributes as known only after apply.
pub(crate) fn unknown(planned: &mut Value, names: &[&str]) {
    for name in names {
        planned.set(name, Value::unknown());
    }
}

/// Says that nothing can be announced, because something is known only after apply. Steps that disrupt
/// would come without a word.
pub(crate) fn warn_unannounced(
    what: &str,
    may: &str,
    unknown: &[&str],
    diagnostics: &mut Diagnostics,
) {
    if diagnostics.has_errors() || unknown.is_empty() {
        return;
    }
    let verb = if unknown.len() == 1 { "is" } else { "are" };
    diagnostics.warning(
        format!("{what}: what the apply will do is not known yet"),
        format!(
            "{} {verb} known only after apply. The steps are worked out then and taken at once, and may \
             {may}.\nHint: To read them before, apply what this depends on first (-target), then plan \
             again.",
            unknown.join(", ")
        ),
    );
}

/// A text of a configuration.
pub(crate) fn text(values: &Value, name: &str) -> Option<String> {
    values.get(name).as_str().map(str::to_owned)
}

/// An integer; `None` if it is unset or unknown. One with a fraction, or too large for anything that is
/// counted here, is told at its place: taken for unset, it would silently become the default.
pub(crate) fn integer(value: &Value, place: Path, diagnostics: &mut Diagnostics) -> Option<i64> {
    let Value::Number(number) = value.plain() else {
        return None;
    };
    let whole = number.as_i64();
    if whole.is_none() {
        let why = if number.as_str().contains('.') {
            "has a fraction"
        } else {
            "is out of any range"
        };
        let detail = format!("A whole number is needed, and {number} {why}.");
        diagnostics.push(Diagnostic::error("Not a whole number", detail).at(place));
    }
    whole
}

/// A list of texts of a state.
pub(crate) fn texts(values: &Value, name: &str) -> Vec<String> {
    let elements = values.get(name).as_list().unwrap_or_default();
    elements
        .iter()
        .filter_map(|text| text.as_str().map(str::to_owned))
        .collect()
}

/// A map of texts.
pub(crate) fn text_map(values: &Value, name: &str) -> BTreeMap<String, String> {
    let entries = values.get(name).as_map();
    entries
        .into_iter()
        .flatten()
        .filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())))
        .collect()
}

/// The attributes that a user gave, as JSON: what an import finds again on a host.
pub(crate) fn record(values: &Value, attributes: &[Attribute]) -> String {
    let given = attributes
        .iter()
        .filter(|attribute| !matches!(attribute.mode, tf_plugin::Mode::Computed))
        .filter(|attribute| !attribute.sensitive && !attribute.write_only)
        .map(|attribute| {
            (
                attribute.name.to_owned(),
                tf_plugin::json::to_json(values.get(attribute.name)),
            )
        });
    serde_json::Value::Object(given.collect()).to_string()
}

/// Locks a mutex, also after a panic of its last holder: Core hears of that panic, and other calls continue.
pub(crate) fn held<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
