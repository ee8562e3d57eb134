//! Replays a stored list of events.

use std::{pin::pin, slice::Iter, time::Duration};

use tests::random::Random;
use tokio::time::sleep;

use super::{
    core::{Core, Ended},
    event::{Action, Event},
    life::{after_apply, end, ensure_created, repair},
    world::{Shared, held},
};

pub(super) async fn replay(core: &mut Core, events: &[Event]) -> Result<(), String> {
    let world = core.world.clone();
    let mut events = events.iter();
    while let Some(event) = events.next() {
        match prepare(&world, event) {
            Action::Inject(fault, key, choices) => held(&world).inject(*fault, key, choices),
            Action::Heal => held(&world).heal(),
            Action::Wait(seconds) => sleep(Duration::from_secs(*seconds)).await,
            Action::StartApply(kill_after) => {
                let result = apply(core, *kill_after, &mut events).await?;
                after_apply(core, &result)?;
            }
            Action::AwaitApply => return Err("await-apply without start-apply".to_owned()),
            Action::Create => ensure_created(core).await?,
            Action::Repair => {
                repair(core).await?;
            }
            Action::Verify => return end(core).await,
        }
    }
    Err("the scenario does not end with verify".to_owned())
}

/// Restores the random source to its recorded state.
fn prepare<'a>(world: &Shared, event: &'a Event) -> &'a Action {
    let mut world = held(world);
    if let Some(state) = event.random_state {
        world.random = Random::new(state);
    }
    // A fault records itself, together with its choices.
    if !matches!(event.action, Action::Inject(..)) {
        world.record(event.action.clone());
    }
    &event.action
}

/// Runs an apply and the events up to `await-apply`. If the apply ends earlier than it did when the events were recorded, the
/// remaining faults are still injected.
async fn apply(
    core: &mut Core,
    kill_after: Option<u64>,
    events: &mut Iter<'_, Event>,
) -> Result<Result<(), Ended>, String> {
    let world = core.world.clone();
    let mut apply = pin!(core.apply(kill_after.map(Duration::from_secs)));
    let mut result = None;
    for event in events {
        if event.action == Action::AwaitApply {
            let result = match result {
                Some(result) => result,
                None => apply.await,
            };
            prepare(&world, event);
            return Ok(result);
        }
        match prepare(&world, event) {
            Action::Inject(fault, key, choices) => held(&world).inject(*fault, key, choices),
            Action::Heal => held(&world).heal(),
            Action::Wait(_) if result.is_some() => {}
            Action::Wait(seconds) => tokio::select! {
                biased;
                ended = &mut apply => result = Some(ended),
                () = sleep(Duration::from_secs(*seconds)) => {}
            },
            other => return Err(format!("{other:?} is not possible during an apply")),
        }
    }
    Err("start-apply without await-apply".to_owned())
}
