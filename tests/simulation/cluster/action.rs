//! Actions that are killed, or that meet drift.

use std::time::Duration;

use formats::{name::NodeKey, pki::role::Role};
use tokio::time::sleep;

use super::{
    generate::{after_apply, ensure_created, verify},
    terraform::{ApplyError, Terraform},
};
use crate::model::{
    fault::{Fault, MINOR},
    names,
    world::{World, locked},
};

const RESTART: &str = "etcd_restart";
const REISSUE: &str = "etcd_reissue_certificates";

/// Long enough for members to start and to elect a leader.
const SETTLE: Duration = Duration::from_secs(30);

/// When each member became ready.
fn start_times(world: &World) -> Vec<Option<i64>> {
    let keys = world.desired.nodes.keys();
    keys.map(|key| world.process(key).map(|process| process.since_ms)).collect()
}

fn fingerprints(world: &World) -> Vec<String> {
    let of_node = |key: &NodeKey| {
        Role::ALL.map(|role| {
            let certificate = &world.hosts[key].certificates[&names::certificate(key, role)];
            certificate.fact.fingerprint.clone()
        })
    };
    world.desired.nodes.keys().flat_map(of_node).collect()
}

/// What no action may change: files other than certificates, and which units are enabled.
fn installation(world: &World) -> Vec<String> {
    let mut lines = Vec::new();
    for (key, host) in &world.hosts {
        let files = host.files.iter();
        let files = files.filter(|(path, _)| !path.starts_with("/etc/etcd/ssl/"));
        lines.extend(files.map(|(path, file)| format!("{key} {path} {file:?}")));
        let enabled = host.units.iter().filter(|(_, unit)| unit.is_enabled);
        lines.extend(enabled.map(|(name, _)| format!("{key} {name}")));
    }
    lines
}

fn changed<T: PartialEq>(before: &[T], after: &[T]) -> usize {
    let pairs = before.iter().zip(after);
    pairs.filter(|(before, after)| before != after).count()
}

/// Kills each action at several points, and invokes it again at once. An undisturbed run must then
/// have its whole effect.
pub(super) async fn interrupt(terraform: &mut Terraform) -> Result<(), String> {
    ensure_created(terraform).await?;
    let world = terraform.world.clone();
    let members = locked(&world).desired.nodes.len();
    for action in [RESTART, REISSUE] {
        for seconds in [1, 2, 3, 5, 8, 13, 21] {
            let result = terraform.invoke(action, Duration::from_secs(seconds)).await;
            after_apply(terraform, &result)?;
        }
        sleep(SETTLE).await;
        terraform.refresh().await.map_err(|why| format!("{why:?}"))?;
        let started = start_times(&locked(&world));
        let issued = fingerprints(&locked(&world));
        let result = terraform.invoke(action, Duration::from_hours(1)).await;
        after_apply(terraform, &result)?;
        let expected = match result {
            Ok(()) if action == RESTART => (members, 0),
            Ok(()) => (0, members * Role::ALL.len()),
            Err(ApplyError::Refused(why)) if why.contains("two-member cluster") => (0, 0),
            Err(why) => return Err(format!("{action} failed: {why:?}")),
        };
        let restarted = changed(&started, &start_times(&locked(&world)));
        let reissued = changed(&issued, &fingerprints(&locked(&world)));
        if (restarted, reissued) != expected {
            return Err(format!(
                "{action} restarted {restarted} members and reissued {reissued} certificates"
            ));
        }
    }
    sleep(SETTLE).await;
    terraform.refresh().await.map_err(|why| format!("{why:?}"))?;
    match terraform.changes().await {
        Ok(changes) if changes.is_empty() => Ok(()),
        other => Err(format!("the plan after the actions is not empty: {other:?}")),
    }
}

/// Invokes each action after faults. It may fail, but it repairs nothing, and an apply can still
/// repair everything.
pub(super) async fn meet_drift(terraform: &mut Terraform) -> Result<(), String> {
    ensure_created(terraform).await?;
    let world = terraform.world.clone();
    let faults = [MINOR, &[Fault::EditHeartbeat]].concat();
    for action in [RESTART, REISSUE] {
        locked(&world).inject_random(&faults);
        let before = installation(&locked(&world));
        let result = terraform.invoke(action, Duration::from_hours(1)).await;
        after_apply(terraform, &result)?;
        if installation(&locked(&world)) != before {
            return Err(format!("{action} changed files or units"));
        }
    }
    verify(terraform).await
}
