//! Lives of clusters: the real provider against helpers whose hosts are a model, on a clock that jumps to whatever comes next.

mod change;
mod config;
mod core;
mod effects;
mod etcd;
mod event;
mod fault;
mod helper;
mod life;
mod names;
mod network;
mod observe;
mod pki;
mod replay;
mod restore;
mod takeover;
mod world;

use std::sync::{Arc, Mutex};

use self::core::Core;
use event::{Scenario, Setup};
use tests::random::Random;
use world::{World, held};

/// One life; what was broken in it, with what led to it.
pub(crate) fn live(seed: u64) -> Result<(), String> {
    tell(seed, &async |core| life::live(core).await)
}

/// A life in which nothing goes wrong but that each apply is killed, a little later each time.
pub(crate) fn live_cut_off(seed: u64) -> Result<(), String> {
    tell(seed, &async |core| life::live_cut_off(core).await)
}

/// A life in which nodes are added, the apply is killed, and the user goes back to the former ones.
pub(crate) fn live_taken_back(seed: u64) -> Result<(), String> {
    tell(seed, &async |core| life::live_taken_back(core).await)
}

pub(crate) fn rotate_ca(seed: u64) -> Result<(), String> {
    tell(seed, &async |core| life::rotate_ca(core).await)
}

pub(crate) fn interrupt_rotation(seed: u64) -> Result<(), String> {
    tell(seed, &async |core| life::interrupt_rotation(core).await)
}

pub(crate) fn take_over(seed: u64) -> Result<(), String> {
    simulate_unmanaged(seed, &async |core| life::take_over(core).await)
}

pub(crate) fn interrupt_takeover(seed: u64) -> Result<(), String> {
    simulate_unmanaged(seed, &async |core| life::interrupt_takeover(core).await)
}

/// How many of two new members are listed after an apply in which their data takes `minutes` to arrive.
pub(crate) fn grow_slowly(minutes: i64) -> Result<usize, String> {
    tell(0, &async |core| life::grow_slowly(core, minutes).await)
}

/// The log of a generated run, and the log of replaying the text of its events.
pub(crate) fn generate_and_replay(seed: u64) -> Result<[Vec<String>; 2], String> {
    let (text, generated) = tell(seed, &async |core| {
        life::live(core).await?;
        let world = held(&core.world);
        Ok((world.scenario.to_string(), world.trail.clone()))
    })?;
    let Scenario { setup, events } = text.parse()?;
    let replayed = simulate(setup, Random::new(0), &async |core| {
        replay::replay(core, &events).await?;
        Ok(held(&core.world).trail.clone())
    })?;
    Ok([generated, replayed])
}

/// Replays the text of a scenario file.
pub(crate) fn replay(text: &str) -> Result<(), String> {
    let Scenario { setup, events } = text.parse()?;
    let random = Random::new(setup.latency_seed);
    simulate(setup, random, &async |core| {
        replay::replay(core, &events).await
    })
}

fn tell<T>(seed: u64, live: &impl AsyncFn(&mut Core) -> Result<T, String>) -> Result<T, String> {
    let mut random = Random::new(seed);
    let setup = Setup::generate(seed, &mut random);
    simulate(setup, random, live).map_err(|report| format!("seed {seed}: {report}"))
}

fn simulate_unmanaged(
    seed: u64,
    run: &impl AsyncFn(&mut Core) -> Result<(), String>,
) -> Result<(), String> {
    let mut random = Random::new(seed);
    let setup = Setup::generate_unmanaged(seed, &mut random);
    simulate(setup, random, run).map_err(|report| format!("seed {seed}: {report}"))
}

/// An error is a report: the violation, the log, and the events in the format of a scenario file.
fn simulate<T>(
    setup: Setup,
    random: Random,
    run: &impl AsyncFn(&mut Core) -> Result<T, String>,
) -> Result<T, String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()
        .expect("a runtime");
    runtime.block_on(async {
        let world = Arc::new(Mutex::new(World::new(setup, random)));
        let mut core = Core::new(&world);
        let result = run(&mut core).await;
        let world = held(&world);
        result.map_err(|why| {
            let (log, members) = (world.trail.join("\n"), world.members());
            format!("{why}\n{log}\n{members}\n\nEvents:\n{}", world.scenario)
        })
    })
}
