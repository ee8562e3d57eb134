//! Replays a stored list of events.

use std::{pin::pin, slice::Iter, time::Duration};

use tests::random::Random;
use tokio::time::sleep;

use super::{
    generate::{after_apply, ensure_created, repair, verify},
    terraform::{ApplyError, Terraform},
};
use crate::model::{
    event::{Action, Event},
    world::{Shared, locked},
};

pub(super) async fn replay(terraform: &mut Terraform, events: &[Event]) -> Result<(), String> {
    let world = terraform.world.clone();
    let mut events = events.iter();
    while let Some(event) = events.next() {
        match prepare(&world, event) {
            Action::Inject(fault, key, choices) => locked(&world).inject(*fault, key, choices),
            Action::Heal => locked(&world).heal(),
            Action::Wait(seconds) => sleep(Duration::from_secs(*seconds)).await,
            Action::StartApply(kill_after) => {
                let result = apply(terraform, *kill_after, &mut events).await?;
                after_apply(terraform, &result)?;
            }
            Action::AwaitApply => return Err("await-apply without start-apply".to_owned()),
            Action::Create => ensure_created(terraform).await?,
            Action::Repair => {
                repair(terraform).await?;
            }
            Action::Verify => return verify(terraform).await,
        }
    }
    Err("the scenario does not end with verify".to_owned())
}

/// Restores the random source to its recorded state.
fn prepare<'a>(world: &Shared, event: &'a Event) -> &'a Action {
    let mut world = locked(world);
    if let Some(state) = event.random_state {
        world.random = Random::new(state);
    }
    // A fault records itself, together with its choices.
    if !matches!(event.action, Action::Inject(..)) {
        world.record(event.action.clone());
    }
    &event.action
}

/// Runs an apply and the events up to `await-apply`. If apply ended earlier than it did when the
/// events were recorded, the remaining faults are still injected.
async fn apply(
    terraform: &mut Terraform,
    kill_after: Option<u64>,
    events: &mut Iter<'_, Event>,
) -> Result<Result<(), ApplyError>, String> {
    let world = terraform.world.clone();
    let mut apply = pin!(terraform.apply(kill_after.map(Duration::from_secs)));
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
            Action::Inject(fault, key, choices) => locked(&world).inject(*fault, key, choices),
            Action::Heal => locked(&world).heal(),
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
