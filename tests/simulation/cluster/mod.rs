//! Lives of clusters: the real provider against helpers whose hosts are a model, on a clock that jumps to whatever comes next.

mod change;
mod core;
mod effects;
mod etcd;
mod event;
mod fault;
mod helper;
mod life;
mod network;
mod observe;
mod replay;
mod restore;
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

/// How many of two new members are listed after an apply in which their data takes `minutes` to arrive.
pub(crate) fn grow_slowly(minutes: i64) -> Result<usize, String> {
    tell(0, &async |core| life::grow_slowly(core, minutes).await)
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
