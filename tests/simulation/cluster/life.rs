//! Create, faults, apply after apply: what people and misfortune do, and what must hold at the end.

use std::{pin::pin, time::Duration};

use formats::name::NodeKey;
use tokio::time::sleep;

use super::{
    config::Takeover,
    core::{Core, Ended},
    event::Action,
    fault::{CHANGES, Fault, MAJOR, MINOR, TAKEOVER},
    world::{World, held},
};

/// Why an apply stops before a disruptive step that its plan did not say.
const CHANGED: &str = "facts changed since the plan";

/// What an apply says when there is no quorum without a broken member that leaves.
const NEEDS_FORMER: &str = "give nodes as they were and apply first";

/// One life of a cluster; an error is a rule that was broken.
pub(crate) async fn live(core: &mut Core) -> Result<(), String> {
    create(core, MINOR).await?;
    let faults = [MINOR, MAJOR, CHANGES].concat();
    for _ in 0..=draw(core, 4) {
        round(core, &faults).await?;
    }
    record(core, Action::Verify);
    end(core).await
}

/// A cluster moves to another CA while faults occur. The old CA is alive or lost.
pub(crate) async fn rotate_ca(core: &mut Core) -> Result<(), String> {
    create(core, &[Fault::ClientWrite]).await?;
    let faults = [MINOR, MAJOR, &[Fault::MoveCa]].concat();
    if draw(core, 4) == 0 {
        round(core, &[&faults[..], CHANGES].concat()).await?;
        record(core, Action::Repair);
        repair(core).await?;
    }
    change(core, Fault::RotateCa, &[]);
    for _ in 0..=draw(core, 2) {
        round(core, &faults).await?;
    }
    if draw(core, 6) == 0 {
        record(core, Action::Repair);
        repair(core).await?;
        let next = with(core, |world| {
            world.random.pick(&[Fault::RotateCa, Fault::MoveCa])
        });
        change(core, next, &[]);
        round(core, &faults).await?;
    }
    record(core, Action::Verify);
    end(core).await
}

/// An unmanaged cluster is adopted, converged and moved to the issuer's certificates, while faults occur. Some runs converge at
/// once, and some end at an earlier stage.
pub(crate) async fn take_over(core: &mut Core) -> Result<(), String> {
    let faults = [MINOR, TAKEOVER].concat();
    let converges_at_once = draw(core, 3) == 0;
    if converges_at_once {
        change(core, Fault::Converge, &[]);
    }
    create(core, &faults).await?;
    round(core, &faults).await?;
    if !converges_at_once && draw(core, 8) != 0 {
        change(core, Fault::Converge, &[]);
        for _ in 0..=draw(core, 2) {
            round(core, &faults).await?;
        }
    }
    let converges = with(core, |world| world.desired.takeover == Takeover::Converge);
    if converges && draw(core, 4) != 0 {
        record(core, Action::Repair);
        repair(core).await?;
        // A reinstalled host cannot get the previous tool's certificates back.
        let mut faults = [MINOR, MAJOR, TAKEOVER].concat();
        faults.retain(|fault| *fault != Fault::WipeHost);
        if draw(core, 3) == 0 {
            round(core, &faults).await?;
            record(core, Action::Repair);
            repair(core).await?;
        }
        change(core, Fault::EndTakeover, &[]);
        round(core, &faults).await?;
    }
    record(core, Action::Verify);
    end(core).await
}

/// A CA rotation without faults, in which each apply is killed later than the one before.
pub(crate) async fn interrupt_rotation(core: &mut Core) -> Result<(), String> {
    record(core, Action::Create);
    ensure_created(core).await?;
    change(core, Fault::RotateCa, &[]);
    apply_cut_off(core).await?;
    record(core, Action::Verify);
    end(core).await
}

/// The same for the three stages of a takeover.
pub(crate) async fn interrupt_takeover(core: &mut Core) -> Result<(), String> {
    apply_cut_off(core).await?;
    for stage in [Fault::Converge, Fault::EndTakeover] {
        change(core, stage, &[]);
        apply_cut_off(core).await?;
    }
    record(core, Action::Verify);
    end(core).await
}

/// Injects a change that concerns no particular host.
fn change(core: &Core, change: Fault, choices: &[String]) {
    with(core, |world| {
        let key = world.keys().remove(0);
        world.inject(change, &key, choices);
    });
}

/// Up to three faults, then an apply during which more occur.
async fn round(core: &mut Core, faults: &[Fault]) -> Result<(), String> {
    let is_healed = draw(core, 2) == 0;
    for _ in 0..=draw(core, 3) {
        if is_healed {
            record(core, Action::Heal);
            with(core, World::heal);
            let is_down =
                |world: &World, key: &NodeKey| world.is_unmanaged(key) && !world.serves(key);
            if with(core, |world| {
                world.keys().iter().any(|key| is_down(world, key))
            }) {
                // A takeover needs the members to be running again.
                sleep(Duration::from_secs(30)).await;
            }
        }
        with(core, |world| world.inject_random(faults));
        let seconds = draw(core, 3) as u64;
        record(core, Action::Wait(seconds));
        sleep(Duration::from_secs(seconds)).await;
    }
    let kill_after = (draw(core, 3) == 0).then(|| draw(core, 90) as u64);
    troubled(core, faults, kill_after).await
}

/// All kinds of changes, one after the other. Each apply is killed some seconds later than the one before.
pub(crate) async fn live_cut_off(core: &mut Core) -> Result<(), String> {
    apply_cut_off(core).await?;
    let changes = [
        World::other_nodes,
        World::another_version,
        World::other_disks,
        World::other_places,
        World::ask_for_backup,
        World::other_nodes,
        World::other_places,
        World::lose_quorum,
        World::other_nodes,
    ];
    for change in changes {
        with(core, |world| {
            let what = change(world);
            world.note(what);
            for host in world.hosts.values_mut() {
                host.rewire();
                host.is_news = true;
            }
        });
        apply_cut_off(core).await?;
    }
    end(core).await
}

/// Two nodes more, until the member list has one or both; then the former nodes again.
pub(crate) async fn live_taken_back(core: &mut Core) -> Result<(), String> {
    core.apply(None).await.map_err(|why| format!("{why:?}"))?;
    let before = with(core, |world| world.desired.nodes.clone());
    let (listed, world) = (before.len() + 1 + draw(core, 2), core.world.clone());
    with(core, World::add_node);
    with(core, World::add_node);
    let grown = async {
        while held(&world).list.len() < listed {
            sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        biased;
        () = grown => {}
        ended = core.apply(None) => return Err(format!("it was not cut off: {ended:?}")),
    }
    with(core, |world| world.desired.nodes = before);
    end(core).await
}

/// Two nodes more, whose data takes `minutes` to arrive. Gives how many members have joined.
pub(crate) async fn grow_slowly(core: &mut Core, minutes: i64) -> Result<usize, String> {
    core.apply(None).await.map_err(|why| format!("{why:?}"))?;
    let before = with(core, |world| {
        world.add_node();
        world.add_node();
        world.transfer_ends_ms = world.now_ms + minutes * 60_000;
        world.list.len()
    });
    let ended = core.apply(None).await;
    with(core, |world| {
        world.note(format!("the apply ends: {ended:?}"));
    });
    is_whole(core)?;
    Ok(with(core, |world| world.list.len()) - before)
}

async fn apply_cut_off(core: &mut Core) -> Result<(), String> {
    let mut life = 0;
    loop {
        life += 1 + draw(core, 2 + life / 2);
        record(core, Action::StartApply(Some(life as u64)));
        let ended = core.apply(Some(Duration::from_secs(life as u64))).await;
        record(core, Action::AwaitApply);
        with(core, |world| {
            world.disrupted = None;
            world.note(format!("after {life} s: {ended:?}"));
        });
        is_whole(core)?;
        match ended {
            Ok(()) => return Ok(()),
            Err(Ended::Refused(why)) if !why.contains(CHANGED) => return Err(why),
            Err(_) => {}
        }
        if life > 10_000 {
            return Err("it does not come to an end".to_owned());
        }
    }
}

fn with<T>(core: &Core, work: impl FnOnce(&mut World) -> T) -> T {
    work(&mut held(&core.world))
}

fn draw(core: &Core, below: usize) -> usize {
    with(core, |world| world.random.below(below))
}

/// Fails with the first rule that was broken.
fn is_whole(core: &Core) -> Result<(), String> {
    with(core, |world| world.broken.clone()).map_or(Ok(()), Err)
}

fn record(core: &Core, action: Action) {
    with(core, |world| world.record(action));
}

/// An apply during which random faults occur. It may fail, but it must not violate an invariant.
async fn troubled(
    core: &mut Core,
    faults: &[Fault],
    kill_after: Option<u64>,
) -> Result<(), String> {
    record(core, Action::StartApply(kill_after));
    let world = core.world.clone();
    let result = {
        let mut apply = pin!(core.apply(kill_after.map(Duration::from_secs)));
        loop {
            let seconds = 10 + held(&world).random.below(120) as u64;
            held(&world).record(Action::Wait(seconds));
            tokio::select! {
                biased;
                result = &mut apply => break result,
                () = sleep(Duration::from_secs(seconds)) => held(&world).inject_random(faults),
            }
        }
    };
    record(core, Action::AwaitApply);
    after_apply(core, &result)
}

/// Logs the result of an apply, and fails if the apply violated an invariant.
pub(super) fn after_apply(core: &Core, result: &Result<(), Ended>) -> Result<(), String> {
    with(core, |world| {
        world.disrupted = None;
        world.note(format!("the apply ends: {result:?}"));
    });
    is_whole(core)
}

/// A creation, killed and repeated until it succeeds.
async fn create(core: &mut Core, faults: &[Fault]) -> Result<(), String> {
    for attempt in 0..draw(core, 4) {
        for _ in 0..draw(core, 3) {
            with(core, |world| world.inject_random(faults));
        }
        let kill_after = draw(core, 120) as u64;
        troubled(core, faults, Some(kill_after)).await?;
        if !core.state.is_null() {
            break;
        }
        if draw(core, 3) == 0 {
            change(
                core,
                Fault::ChangeSnapshotCount,
                &[(20_000 + attempt).to_string()],
            );
        }
    }
    record(core, Action::Create);
    ensure_created(core).await
}

pub(super) async fn ensure_created(core: &mut Core) -> Result<(), String> {
    if !core.state.is_null() {
        return Ok(());
    }
    with(core, World::heal);
    let ended = core.apply(None).await;
    is_whole(core)?;
    ended.map_err(|why| format!("the creation fails: {why:?}"))
}

/// When all hosts are there again and nothing more goes wrong, one apply mends everything.
pub(super) async fn end(core: &mut Core) -> Result<(), String> {
    if repair(core).await? {
        alone(core).await?;
    }
    is_whole(core)
}

/// Heals all hosts, applies, and checks the result. Returns false if the provider rightly refuses to restart one of two members.
pub(super) async fn repair(core: &mut Core) -> Result<bool, String> {
    with(core, |world| {
        world.heal();
        world.note("the end");
    });
    sleep(Duration::from_secs(30)).await;
    // Two members can never be restarted: that is said, and a person has to decide.
    let members = with(core, |world| world.desired.nodes.len());
    let is_pair = |why: &Ended| {
        let is_said = matches!(why, Ended::Refused(why) if why.contains("cannot spare one"));
        is_said && members == 2
    };
    let mut ended = apply(core).await;
    if matches!(&ended, Err(Ended::Refused(why)) if why.contains(NEEDS_FORMER)) {
        ended = apply_by_former_nodes(core).await;
    }
    is_whole(core)?;
    match ended {
        Err(why) if is_pair(&why) => return Ok(false),
        Err(why) => return Err(format!("the last apply fails: {why:?}")),
        Ok(()) => {}
    }
    let failed = |why: Ended| format!("at the end: {why:?}");
    core.refresh().await.map_err(failed)?;
    let (status, drift) = (core.state.get("status"), core.state.get("drift"));
    let is_well = status.as_str() == Some("ready") && drift.as_list() == Some(&[]);
    let changes = core.changes().await.map_err(failed)?;
    if !is_well || !changes.is_empty() {
        let changes = changes.join("; ");
        return Err(format!(
            "at the end: {status:?}, {drift:?}, and to be done: {changes}"
        ));
    }
    with(core, |world| {
        world
            .desired
            .nodes
            .keys()
            .try_for_each(|key| world.check_member(key))
    })
    .map_err(|why| format!("at the end: {why}"))?;
    let listed = with(core, |world| world.list.len());
    if listed != members {
        return Err(format!("at the end: {listed} members are listed"));
    }
    Ok(true)
}

async fn apply(core: &mut Core) -> Result<(), Ended> {
    match core.apply(None).await {
        // What nobody could see at the plan cannot have been announced.
        Err(Ended::Refused(why)) if why.contains(CHANGED) => core.apply(None).await,
        ended => ended,
    }
}

/// Follows the hint [`NEEDS_FORMER`].
async fn apply_by_former_nodes(core: &mut Core) -> Result<(), Ended> {
    let wanted = with(core, |world| {
        let former = world.applied.as_ref().expect("it was made").nodes.clone();
        std::mem::replace(&mut world.desired.nodes, former)
    });
    apply(core).await?;
    with(core, |world| world.desired.nodes = wanted);
    apply(core).await
}

/// One host that cannot be reached is no drift and makes nobody else's trouble.
async fn alone(core: &mut Core) -> Result<(), String> {
    let key = with(core, |world| {
        let keys: Vec<_> = world.desired.nodes.keys().cloned().collect();
        let key = world.random.pick(&keys);
        world.host(&key).is_reachable = false;
        world.host(&key).rewire();
        key
    });
    core.refresh()
        .await
        .map_err(|why| format!("{key} is away: {why:?}"))?;
    let drift = core.state.get("drift").as_list().unwrap_or_default();
    if !drift.is_empty() || core.state.get("status").as_str() == Some("ready") {
        return Err(format!("{key} is away: {:?}", core.state));
    }
    if core
        .state
        .get("nodes")
        .as_map()
        .map(std::collections::BTreeMap::len)
        > Some(1)
        && core.changes().await != Ok(Vec::new())
    {
        return Err(format!("{key} is away, and something would be done"));
    }
    Ok(())
}
