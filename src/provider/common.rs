//! Code that the resources share: helper requests, deletion, and access to attribute values.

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
use tf_plugin::{Attribute, Diagnostic, Diagnostics, Path, Value};

use crate::{
    lifecycle::{
        diagnostics::{HostError, ToDiagnostic},
        executor::Ensure,
    },
    remote::hosts::Hosts,
};

/// Sets `drift` and `status`, sanitized because they may quote files and output from the hosts.
pub(crate) fn set_sentences(state: &mut Value, drift: &[String], status: &str) {
    let drift = drift.iter().map(|sentence| host::shown(sentence));
    state.set("drift", Value::strings(drift));
    state.set("status", Value::string(host::shown(status)));
}

pub(crate) fn ensured(outcome: Outcome) -> Ensure {
    match outcome {
        Outcome::NotNeeded => Ensure::NotNeeded,
        Outcome::Added => Ensure::Added,
        Outcome::Updated => Ensure::Updated,
    }
}

/// The combined outcome of several items.
fn combine(outcomes: &[i32]) -> Ensure {
    let done = |outcome: Outcome| outcomes.contains(&i32::from(outcome));
    if done(Outcome::Updated) {
        Ensure::Updated
    } else if done(Outcome::Added) {
        Ensure::Added
    } else {
        Ensure::NotNeeded
    }
}

/// Converts the planner's items to the helper's messages.
pub(crate) fn items(items: Vec<planner::host::item::Item>) -> Vec<Item> {
    items.into_iter().map(item).collect()
}

fn item(item: planner::host::item::Item) -> Item {
    use planner::host::item::Item as Planned;
    let root = || "root".to_owned();
    let item = match item {
        Planned::User { name, home, group } => item::Item::User(User {
            name,
            home: home.to_owned(),
            group: group.to_owned(),
        }),
        Planned::SharedDirectory { path, mode } => item::Item::Directory(Directory {
            path,
            user: root(),
            group: root(),
            mode,
            shared: true,
            data: false,
        }),
        Planned::Data { path, user, group } => item::Item::Directory(Directory {
            path,
            user,
            group: group.to_owned(),
            mode: 0o700,
            shared: false,
            data: true,
        }),
        Planned::File(file) => item::Item::File(File {
            path: file.path,
            user: file.user.to_owned(),
            group: file.group.to_owned(),
            mode: file.mode,
            content: file.content.into_bytes(),
            shared: file.shared,
            follows: file.follows,
            unit: file.unit,
        }),
        Planned::Link {
            path,
            target,
            is_courtesy,
        } => item::Item::Link(Link {
            path,
            target,
            unless_foreign: is_courtesy,
            shared: is_courtesy,
        }),
        Planned::Owned {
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
        Planned::Absent(path) => item::Item::Absent(Absent { path }),
        Planned::TimerHelper => item::Item::TimerHelper(TimerHelper {}),
        Planned::Reload => item::Item::Reload(Reload {}),
    };
    Item { item: Some(item) }
}

/// A hint that points to a unit's journal.
pub(crate) fn journal(unit: &str, host: &str) -> String {
    format!("run `journalctl -u {unit}` on {host} to see why.")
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
    Ok(combine(&response.outcomes))
}

/// Default timeout of a systemd job. A member has 90 s to stop.
const JOB_TIMEOUT: Duration = Duration::from_mins(2);

/// Runs a systemd job for a unit. With `wait`, it returns when the job has finished rather than
/// when it is queued.
pub(crate) async fn control(
    hosts: &Hosts,
    key: &NodeKey,
    owner: &str,
    unit: &str,
    verb: Verb,
    wait: bool,
) -> Result<Ensure, HostError> {
    control_within(hosts, key, owner, unit, verb, wait.then_some(JOB_TIMEOUT)).await
}

/// Like [`control`], with an explicit timeout. Without a timeout, the job is only queued.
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

/// Returns an error if `deletion_protection` is enabled.
pub(crate) fn protected(state: &Value, what: &str) -> Diagnostics {
    if state.get("deletion_protection").as_bool() == Some(false) {
        return Diagnostics::new();
    }
    let name = state.get("name").as_str().unwrap_or_default();
    Diagnostic::error(
        format!("The {what} {name} is protected from deletion"),
        "Nothing was changed.\nHint: To destroy it, set deletion_protection = false, apply, and \
         then destroy. If the plan replaces it unexpectedly, remove the -replace option, or run \
         the `untaint` command on the resource."
            .to_string(),
    )
    .at(Path::attribute("deletion_protection"))
    .into()
}

/// Removes a resource from all of its hosts. After an error, calling it again resumes the removal.
/// `holds` is added to the warning about retained data.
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
    // Core shows only the first of several warnings with the same summary, so these name the owner.
    for (key, removal) in join_all(removals).await {
        let host = &hosts.target(key).host;
        match removal {
            Ok(Ok(response)) => {
                for kept in response.kept {
                    tracing::info!(host, path = kept, "data was moved aside");
                    diagnostics.warning(
                        format!("Data of {owner} is kept on {host}"),
                        format!(
                            "It was moved to {kept}.{holds} Delete it when you no longer need it."
                        ),
                    );
                }
            }
            Ok(Err(error)) if forget && error.is_unreachable() => diagnostics.warning(
                format!("Host {host} of {owner} was forgotten"),
                format!(
                    "The host is unreachable ({}). Its files and units were not removed, and the \
                     units will start if it comes back.\nHint: If the host comes back, run this \
                     command on it:\n  {}",
                    error.line(),
                    names::leave_command(owner, id)
                ),
            ),
            Ok(Err(error)) => {
                let mut diagnostic = error.diagnostic(format!("Deleting from {host} failed"));
                if error.is_unreachable() {
                    diagnostic.detail.push_str(
                        "\nIf the host is permanently lost, set forget_unreachable = true and \
                         apply. If you were destroying the resource, then run the destroy again.",
                    );
                }
                diagnostics.push(diagnostic);
            }
            Err(_) => diagnostics.error(
                format!("Deleting from {host} timed out"),
                format!(
                    "The deletion did not finish within {} s. Run the destroy again to resume it.",
                    limit.as_secs()
                ),
            ),
        }
    }
    diagnostics
}

/// The current Unix time in milliseconds.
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

/// Warns that unknown values keep the plan from listing its steps, so disruptive steps may run
/// unannounced.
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
        format!("{what}: the steps of this change are not known yet"),
        format!(
            "{} {verb} known only after apply. The provider will plan the steps during the apply \
             and run them immediately. They may {may}.\nHint: To review the steps first, apply \
             the dependencies with -target, and then plan again.",
            unknown.join(", ")
        ),
    );
}

pub(crate) fn text(values: &Value, name: &str) -> Option<String> {
    values.get(name).as_str().map(str::to_owned)
}

/// Reads an integer, or `None` if the value is unset or unknown. A fractional or out-of-range
/// number is an error, because treating it as unset would silently select the default.
pub(crate) fn integer(value: &Value, place: Path, diagnostics: &mut Diagnostics) -> Option<i64> {
    let Value::Number(number) = value.plain() else {
        return None;
    };
    let whole = number.as_i64();
    if whole.is_none() {
        let why = if number.as_str().contains('.') {
            "has a fractional part"
        } else {
            "is out of range"
        };
        let detail = format!("The value must be a whole number, but {number} {why}.");
        diagnostics.push(Diagnostic::error("Not a whole number", detail).at(place));
    }
    whole
}

/// Reads a list of strings.
pub(crate) fn texts(values: &Value, name: &str) -> Vec<String> {
    let elements = values.get(name).as_list().unwrap_or_default();
    elements
        .iter()
        .filter_map(|text| text.as_str().map(str::to_owned))
        .collect()
}

/// Reads a map of strings.
pub(crate) fn text_map(values: &Value, name: &str) -> BTreeMap<String, String> {
    let entries = values.get(name).as_map();
    entries
        .into_iter()
        .flatten()
        .filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())))
        .collect()
}

/// The non-secret arguments as JSON. They are stored on the hosts so that an import can recover
/// them.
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

/// Locks a mutex even if it is poisoned. The panic is reported to Core, and other calls continue.
pub(crate) fn held<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
