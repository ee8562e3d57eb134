//! The helper calls that all resources use: ensuring files and users, and controlling units.

use std::time::Duration;

use host::{
    proto::{
        Absent, ControlUnitRequest, Directory, EnsureRequest, File, FileQuery, Item, Link, Outcome,
        Owned, Reload, Revocations, TimerHelper, User, control_unit_request::Verb, item,
    },
    rpc,
};
use planner::{
    host::layout::Query,
    lifecycle::on_hosts::{OnHosts, OnHostsExt as _},
    name::NodeKey,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use crate::{clock::now_ms, remote::hosts::Hosts};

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

pub(crate) fn file_queries(queries: Vec<Query>) -> Vec<FileQuery> {
    let convert = |query: Query| FileQuery { path: query.path, content: query.with_content };
    queries.into_iter().map(convert).collect()
}

/// Converts the planner's items to the helper's messages.
/// A JSON file of root that every user can read.
pub(crate) fn public_record(path: String, record: &impl serde::Serialize) -> Item {
    let file = File {
        path,
        user: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o644,
        content: serde_json::to_vec(record).expect("plain data serializes to JSON"),
        ..File::default()
    };
    Item { item: Some(item::Item::File(file)) }
}

pub(crate) fn items(items: Vec<planner::host::item::Item>) -> Vec<Item> {
    items.into_iter().map(item).collect()
}

fn item(item: planner::host::item::Item) -> Item {
    use planner::host::item::Item as Planned;
    let root = || "root".to_owned();
    let item = match item {
        Planned::User { name, home, group } => {
            item::Item::User(User { name, home: home.to_owned(), group: group.to_owned() })
        }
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
        Planned::Link { path, target, is_convenience } => item::Item::Link(Link {
            path,
            target,
            skip_if_unmanaged: is_convenience,
            shared: is_convenience,
        }),
        Planned::Owned { path, user, group, mode } => {
            item::Item::Owned(Owned { path, user, group: group.to_owned(), mode })
        }
        Planned::GatewayTrust {
            roots_path,
            client_name,
            anchors_path,
            identity_path,
            user,
            group,
        } => item::Item::GatewayTrust(host::proto::GatewayTrust {
            roots_path,
            client_name,
            anchors_path,
            identity_path,
            user,
            group: group.to_owned(),
        }),
        Planned::Revocations { cluster, serials, is_provisional } => {
            item::Item::Revocations(Revocations {
                cluster: cluster.to_string(),
                serials: formats::pki::revocation::to_wire(&serials),
                is_provisional,
            })
        }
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

/// The request that writes a resource's items, and with them any new manifest.
pub(crate) fn ensure_request(
    desired: &impl OnHosts,
    planned: Vec<planner::host::item::Item>,
    manifest: Option<String>,
) -> EnsureRequest {
    let owner = desired.owner();
    let id = desired.id().to_owned();
    EnsureRequest { owner, id, items: items(planned), manifest, ..EnsureRequest::default() }
}

/// Brings items on a host to the configured state.
pub(crate) async fn ensure(
    hosts: &Hosts,
    key: &NodeKey,
    request: EnsureRequest,
) -> Result<Ensure, HostError> {
    let request = EnsureRequest { now_ms: now_ms(), ..request };
    let response = hosts.call(key, "Ensure", rpc!(ensure, request)).await?;
    Ok(combine(&response.outcomes))
}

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
    control_within(hosts, key, owner, unit, verb, wait.then_some(Duration::ZERO)).await
}

/// Like [`control`], with a timeout. Zero is the helper's default. Without a timeout,
/// the job is only queued.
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
        timeout_ms: limit.map_or(0, |limit| u32::try_from(limit.as_millis()).unwrap_or(u32::MAX)),
        limits_shutdown: false,
    };
    control_unit(hosts, key, request).await
}

pub(crate) async fn control_unit(
    hosts: &Hosts,
    key: &NodeKey,
    request: ControlUnitRequest,
) -> Result<Ensure, HostError> {
    let response = hosts.call(key, "ControlUnit", rpc!(control_unit, request)).await?;
    Ok(ensured(response.outcome()))
}
