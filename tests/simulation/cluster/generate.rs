//! Generates the events of a run, and checks the cluster at its end.

use std::{pin::pin, time::Duration};

use formats::name::NodeKey;
use tokio::time::sleep;

use super::terraform::{ApplyError, Terraform};
use crate::model::{
    config::Takeover,
    event::Action,
    fault::{CHANGES, Fault, MAJOR, MINOR, TAKEOVER},
    names,
    world::{World, locked},
};

/// The hint of an apply that has no quorum without a broken member whose node was removed.
const REVERT_NODES_HINT: &str = "revert nodes and apply first";

/// An error is a violated invariant.
pub(crate) async fn random_faults(terraform: &mut Terraform) -> Result<(), String> {
    create(terraform, MINOR).await?;
    let faults = [MINOR, MAJOR, CHANGES].concat();
    for _ in 0..=draw(terraform, 4) {
        round(terraform, &faults).await?;
    }
    record(terraform, Action::Verify);
    verify(terraform).await
}

/// A cluster moves to another CA while faults occur. The old CA is alive or lost.
pub(crate) async fn rotate_ca(terraform: &mut Terraform) -> Result<(), String> {
    create(terraform, &[Fault::ClientWrite]).await?;
    let faults = [MINOR, MAJOR, &[Fault::MoveCa]].concat();
    if draw(terraform, 4) == 0 {
        round(terraform, &[&faults[..], CHANGES].concat()).await?;
        record(terraform, Action::Repair);
        repair(terraform).await?;
    }
    change(terraform, Fault::RotateCa, &[]);
    for _ in 0..=draw(terraform, 2) {
        round(terraform, &faults).await?;
    }
    if draw(terraform, 6) == 0 {
        record(terraform, Action::Repair);
        repair(terraform).await?;
        let next = with(terraform, |world| world.random.pick(&[Fault::RotateCa, Fault::MoveCa]));
        change(terraform, next, &[]);
        round(terraform, &faults).await?;
    }
    record(terraform, Action::Verify);
    verify(terraform).await
}

/// An unmanaged cluster is adopted, converged and moved to the issuer's certificates, while faults
/// occur. Some runs converge at once, and some end at an earlier stage.
pub(crate) async fn take_over(terraform: &mut Terraform) -> Result<(), String> {
    let faults = [MINOR, TAKEOVER].concat();
    let converges_at_once = draw(terraform, 3) == 0;
    if converges_at_once {
        change(terraform, Fault::Converge, &[]);
    }
    create(terraform, &faults).await?;
    round(terraform, &faults).await?;
    if !converges_at_once && draw(terraform, 8) != 0 {
        change(terraform, Fault::Converge, &[]);
        for _ in 0..=draw(terraform, 2) {
            round(terraform, &faults).await?;
        }
    }
    let converges = with(terraform, |world| world.desired.takeover == Takeover::Converge);
    if converges && draw(terraform, 4) != 0 {
        record(terraform, Action::Repair);
        repair(terraform).await?;
        // A reinstalled host cannot get the previous tool's certificates back.
        let mut faults = [MINOR, MAJOR, TAKEOVER].concat();
        faults.retain(|fault| *fault != Fault::WipeHost);
        if draw(terraform, 3) == 0 {
            round(terraform, &faults).await?;
            record(terraform, Action::Repair);
            repair(terraform).await?;
        }
        change(terraform, Fault::EndTakeover, &[]);
        round(terraform, &faults).await?;
    }
    record(terraform, Action::Verify);
    verify(terraform).await
}

/// A CA rotation without faults, in which each apply is killed later than the one before.
pub(crate) async fn interrupt_rotation(terraform: &mut Terraform) -> Result<(), String> {
    record(terraform, Action::Create);
    ensure_created(terraform).await?;
    change(terraform, Fault::RotateCa, &[]);
    apply_until_complete(terraform).await?;
    record(terraform, Action::Verify);
    verify(terraform).await
}

/// The three stages of a takeover, in which each apply is killed later than the one before.
pub(crate) async fn interrupt_takeover(terraform: &mut Terraform) -> Result<(), String> {
    apply_until_complete(terraform).await?;
    for stage in [Fault::Converge, Fault::EndTakeover] {
        change(terraform, stage, &[]);
        apply_until_complete(terraform).await?;
    }
    record(terraform, Action::Verify);
    verify(terraform).await
}

/// Injects a change that concerns no particular host.
fn change(terraform: &Terraform, change: Fault, choices: &[String]) {
    with(terraform, |world| {
        let key = world.keys().remove(0);
        world.inject(change, &key, choices);
    });
}

/// Up to three faults, then an apply during which more occur.
async fn round(terraform: &mut Terraform, faults: &[Fault]) -> Result<(), String> {
    let is_healed = draw(terraform, 2) == 0;
    for _ in 0..=draw(terraform, 3) {
        if is_healed {
            record(terraform, Action::Heal);
            with(terraform, World::heal);
        }
        with(terraform, |world| world.inject_random(faults));
        let seconds = draw(terraform, 3) as u64;
        record(terraform, Action::Wait(seconds));
        sleep(Duration::from_secs(seconds)).await;
    }
    let kill_after = (draw(terraform, 3) == 0).then(|| draw(terraform, 90) as u64);
    apply_with_faults(terraform, faults, kill_after).await
}

/// Every kind of change in turn. Each apply is killed later than the one before.
pub(crate) async fn interrupt_changes(terraform: &mut Terraform) -> Result<(), String> {
    apply_until_complete(terraform).await?;
    let changes = [
        World::change_nodes,
        World::change_version,
        World::change_disks,
        World::change_addresses,
        World::restore_backup,
        World::change_nodes,
        World::change_addresses,
        World::lose_quorum,
        World::change_nodes,
    ];
    for change in changes {
        with(terraform, |world| {
            let what = change(world);
            world.log(what);
            for host in world.hosts.values_mut() {
                host.update_connections();
                host.has_unobserved_fault = true;
            }
        });
        apply_until_complete(terraform).await?;
    }
    verify(terraform).await
}

/// Adds two nodes, kills the apply once one or both are in the member list, and removes them again.
pub(crate) async fn revert_new_nodes(terraform: &mut Terraform) -> Result<(), String> {
    terraform.apply(None).await.map_err(|reason| format!("{reason:?}"))?;
    let before = with(terraform, |world| world.desired.nodes.clone());
    let (listed, world) = (before.len() + 1 + draw(terraform, 2), terraform.world.clone());
    with(terraform, World::add_node);
    with(terraform, World::add_node);
    let grown = async {
        while locked(&world).member_list.len() < listed {
            sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        biased;
        () = grown => {}
        result = terraform.apply(None) => return Err(
            format!("the apply ended before it was killed: {result:?}")
        ),
    }
    with(terraform, |world| world.desired.nodes = before);
    verify(terraform).await
}

/// Adds two nodes whose data transfer takes `minutes`. Returns how many have joined.
pub(crate) async fn grow_slowly(terraform: &mut Terraform, minutes: i64) -> Result<usize, String> {
    terraform.apply(None).await.map_err(|reason| format!("{reason:?}"))?;
    let before = with(terraform, |world| {
        world.add_node();
        world.add_node();
        world.transfer_ends_ms = world.now_ms + minutes * 60_000;
        world.member_list.len()
    });
    let result = terraform.apply(None).await;
    with(terraform, |world| {
        world.log(format!("apply ended: {result:?}"));
    });
    check_invariants(terraform)?;
    Ok(with(terraform, |world| world.member_list.len()) - before)
}

/// Returns the members that run after an apply that restarts all three at once, and loses the host
/// of the last one when the others have started.
pub(crate) async fn lose_host_in_full_restart(
    terraform: &mut Terraform,
) -> Result<Vec<NodeKey>, String> {
    let running_members = |world: &World| {
        let mut keys = world.keys();
        keys.retain(|key| world.process(key).is_some());
        keys
    };
    ensure_created(terraform).await?;
    change(terraform, Fault::RotateCa, &["old-ca-lost".to_owned()]);
    with(terraform, |world| {
        let choices = ["peer".to_owned(), "missing".to_owned()];
        for key in world.keys() {
            world.inject(Fault::DamageCertificate, &key, &choices);
        }
    });
    let world = terraform.world.clone();
    let lose_host = async {
        for count in [0, 2] {
            while running_members(&locked(&world)).len() != count {
                sleep(Duration::from_millis(1)).await;
            }
        }
        let last = locked(&world).keys().remove(2);
        locked(&world).inject(Fault::BlockSsh, &last, &[]);
        std::future::pending::<()>().await;
    };
    let result = tokio::select! {
        biased;
        result = terraform.apply(None) => result,
        () = lose_host => unreachable!("it never completes"),
    };
    if result.is_ok() {
        return Err("the apply succeeded without a host".to_owned());
    }
    Ok(running_members(&locked(&world)))
}

async fn apply_until_complete(terraform: &mut Terraform) -> Result<(), String> {
    let mut kill_after = 0;
    loop {
        kill_after += 1 + draw(terraform, 2 + kill_after / 2);
        record(terraform, Action::StartApply(Some(kill_after as u64)));
        let result =
            terraform.apply_undisturbed(Some(Duration::from_secs(kill_after as u64))).await;
        record(terraform, Action::AwaitApply);
        with(terraform, |world| {
            world.disrupted = None;
            world.log(format!("after {kill_after} s: {result:?}"));
        });
        check_invariants(terraform)?;
        match result {
            Ok(()) => return Ok(()),
            Err(ApplyError::Refused(reason))
                if !with(terraform, |world| world.excuses(&reason)) =>
            {
                return Err(reason);
            }
            Err(_) => {}
        }
        if kill_after > 10_000 {
            return Err("no apply completes".to_owned());
        }
    }
}

fn with<T>(terraform: &Terraform, work: impl FnOnce(&mut World) -> T) -> T {
    work(&mut locked(&terraform.world))
}

fn draw(terraform: &Terraform, below: usize) -> usize {
    with(terraform, |world| world.random.below(below))
}

/// Fails with the first violation.
fn check_invariants(terraform: &Terraform) -> Result<(), String> {
    with(terraform, |world| world.violation.clone()).map_or(Ok(()), Err)
}

fn record(terraform: &Terraform, action: Action) {
    with(terraform, |world| world.record(action));
}

/// An apply during which random faults occur. It may fail, but it must not violate an invariant.
async fn apply_with_faults(
    terraform: &mut Terraform,
    faults: &[Fault],
    kill_after: Option<u64>,
) -> Result<(), String> {
    record(terraform, Action::StartApply(kill_after));
    let world = terraform.world.clone();
    let result = {
        let mut apply = pin!(terraform.apply(kill_after.map(Duration::from_secs)));
        loop {
            let seconds = 10 + locked(&world).random.below(120) as u64;
            locked(&world).record(Action::Wait(seconds));
            tokio::select! {
                biased;
                result = &mut apply => break result,
                () = sleep(Duration::from_secs(seconds)) => locked(&world).inject_random(faults),
            }
        }
    };
    record(terraform, Action::AwaitApply);
    after_apply(terraform, &result)
}

/// Logs the result of an apply, and fails if the apply violated an invariant.
pub(super) fn after_apply(
    terraform: &Terraform,
    result: &Result<(), ApplyError>,
) -> Result<(), String> {
    with(terraform, |world| {
        world.disrupted = None;
        world.log(format!("apply ended: {result:?}"));
    });
    check_invariants(terraform)
}

/// Creates the cluster, after up to three attempts that are disturbed or killed.
async fn create(terraform: &mut Terraform, faults: &[Fault]) -> Result<(), String> {
    for attempt in 0..draw(terraform, 4) {
        for _ in 0..draw(terraform, 3) {
            with(terraform, |world| world.inject_random(faults));
        }
        let kill_after = draw(terraform, 120) as u64;
        apply_with_faults(terraform, faults, Some(kill_after)).await?;
        if !terraform.state.is_null() {
            break;
        }
        if draw(terraform, 3) == 0 {
            change(terraform, Fault::ChangeSnapshotCount, &[(20_000 + attempt).to_string()]);
        }
    }
    record(terraform, Action::Create);
    ensure_created(terraform).await
}

pub(super) async fn ensure_created(terraform: &mut Terraform) -> Result<(), String> {
    if !terraform.state.is_null() {
        return Ok(());
    }
    with(terraform, World::heal);
    let is_down = |world: &World, key: &NodeKey| world.is_unmanaged(key) && !world.serves(key);
    if with(terraform, |world| world.keys().iter().any(|key| is_down(world, key))) {
        // A takeover needs the members to be running again.
        sleep(Duration::from_secs(30)).await;
    }
    let result = terraform.apply_undisturbed(None).await;
    check_invariants(terraform)?;
    result.map_err(|reason| format!("the creation failed: {reason:?}"))
}

/// Once all hosts are reachable and no more faults occur, one apply must repair everything.
pub(super) async fn verify(terraform: &mut Terraform) -> Result<(), String> {
    if repair(terraform).await? {
        check_unreachable_host(terraform).await?;
    }
    check_invariants(terraform)
}

/// Heals all hosts, applies, and checks the result. Returns false if the provider rightly refuses,
/// such as to restart one of two members.
pub(super) async fn repair(terraform: &mut Terraform) -> Result<bool, String> {
    with(terraform, |world| {
        world.heal();
        world.log("repair");
    });
    sleep(Duration::from_secs(30)).await;
    // A cluster of two cannot restart a member without an outage. The provider refuses, and the
    // user has to decide.
    let members = with(terraform, |world| world.desired.nodes.len());
    let is_two_member_refusal = |reason: &ApplyError| {
        let is_reported = matches!(
            reason,
            ApplyError::Refused(reason) if reason.contains("a two-member cluster loses quorum")
        );
        is_reported && members == 2
    };
    let mut result = apply(terraform).await;
    if matches!(&result, Err(ApplyError::Refused(reason)) if reason.contains(REVERT_NODES_HINT)) {
        result = apply_via_previous_nodes(terraform).await;
    }
    if matches!(
        &result, Err(ApplyError::Refused(reason)) if stop_rejected_members(terraform, reason)
    ) {
        result = apply(terraform).await;
    }
    check_invariants(terraform)?;
    match result {
        Err(reason) if is_two_member_refusal(&reason) => return Ok(false),
        Err(ApplyError::Refused(reason)) if is_safe_refusal(terraform, &reason) => {
            return Ok(false);
        }
        Err(reason) => return Err(format!("the final apply failed: {reason:?}")),
        Ok(()) => {}
    }
    let failed = |reason: ApplyError| format!("at the end: {reason:?}");
    terraform.refresh().await.map_err(failed)?;
    let (status, drift) = (terraform.state.get("status"), terraform.state.get("drift"));
    let is_healthy = status.as_str() == Some("ready") && drift.as_list() == Some(&[]);
    let changes = terraform.changes().await.map_err(failed)?;
    if !is_healthy || !changes.is_empty() {
        let changes = changes.join("; ");
        return Err(format!("at the end: {status:?}, {drift:?}, and the plan changes: {changes}"));
    }
    with(terraform, |world| world.desired.nodes.keys().try_for_each(|key| world.check_member(key)))
        .map_err(|reason| format!("at the end: {reason}"))?;
    let listed = with(terraform, |world| world.member_list.len());
    if listed != members {
        return Err(format!("at the end: {listed} members are listed"));
    }
    Ok(true)
}

async fn apply(terraform: &mut Terraform) -> Result<(), ApplyError> {
    match terraform.apply_undisturbed(None).await {
        Err(ApplyError::Refused(reason)) if with(terraform, |world| world.excuses(&reason)) => {
            terraform.apply_undisturbed(None).await
        }
        result => result,
    }
}

/// Follows the hint [`REVERT_NODES_HINT`].
async fn apply_via_previous_nodes(terraform: &mut Terraform) -> Result<(), ApplyError> {
    let desired = with(terraform, |world| {
        let previous = world.applied.as_ref().expect("a successful apply").nodes.clone();
        std::mem::replace(&mut world.desired.nodes, previous)
    });
    apply(terraform).await?;
    with(terraform, |world| world.desired.nodes = desired);
    apply(terraform).await
}

/// Follows the hints to stop members that missed a CA rotation or a change of address. Returns
/// whether there were any. A hint counts only if the member indeed rejects the current CA and the
/// others have no quorum without it, or if it runs at another address than the listed one and the
/// cluster has no quorum.
fn stop_rejected_members(terraform: &Terraform, reason: &str) -> bool {
    with(terraform, |world| {
        let mut keys = world.keys();
        keys.retain(|key| {
            let process = world.process(key);
            reason.contains(&format!("`systemctl stop {}`", names::unit(key)))
                && process.is_some_and(|process| {
                    let rejects_ca = !process.peer_tls.roots.contains(&world.desired.ca);
                    let has_moved = process.peer_url() != world.peer_url(key);
                    (rejects_ca && !world.has_quorum_without(key))
                        || (has_moved && !world.has_quorum())
                })
        });
        for key in &keys {
            world.log(format!("{key} is stopped, as the hint says"));
            let unit = world.unit(key);
            (unit.is_up, unit.process) = (false, None);
        }
        !keys.is_empty()
    })
}

/// One unreachable host must cause neither drift nor a plan with changes.
async fn check_unreachable_host(terraform: &mut Terraform) -> Result<(), String> {
    let key = with(terraform, |world| {
        let keys: Vec<_> = world.desired.nodes.keys().cloned().collect();
        let key = world.random.pick(&keys);
        world.host(&key).is_reachable = false;
        world.host(&key).update_connections();
        key
    });
    terraform.refresh().await.map_err(|reason| format!("{key} is unreachable: {reason:?}"))?;
    let drift = terraform.state.get("drift").as_list().unwrap_or_default();
    if !drift.is_empty() || terraform.state.get("status").as_str() == Some("ready") {
        return Err(format!("{key} is unreachable: {:?}", terraform.state));
    }
    if terraform.state.get("nodes").as_map().map(std::collections::BTreeMap::len) > Some(1)
        && terraform.changes().await != Ok(Vec::new())
    {
        return Err(format!("{key} is unreachable, and the plan has changes"));
    }
    Ok(())
}

/// Whether the run has reached a state that needs a decision of the user, and the error says so.
fn is_safe_refusal(terraform: &Terraform, reason: &str) -> bool {
    with(terraform, |world| {
        let applied = world.applied.as_ref();
        let changes_both = applied.is_some_and(|applied| {
            applied.disks != world.desired.disks && applied.nodes != world.desired.nodes
        });
        (world.has_lost_half_of_pair && reason.contains("and quorum requires 2"))
            || (changes_both && reason.contains("nodes cannot change together with data_dir"))
    })
}
