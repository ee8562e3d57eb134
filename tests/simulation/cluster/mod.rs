//! Lives of clusters: the real provider against helpers whose hosts are a model, on a clock that jumps to whatever comes next.

mod change;
mod core;
mod effects;
mod etcd;
mod fault;
mod helper;
mod life;
mod network;
mod observe;
mod restore;
mod world;

use std::sync::{Arc, Mutex};

use self::core::Core;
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

fn tell<T>(seed: u64, live: &impl AsyncFn(&mut Core) -> Result<T, String>) -> Result<T, String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()
        .expect("a runtime");
    runtime.block_on(async {
        let world = Arc::new(Mutex::new(World::new(seed)));
        let mut core = Core::new(&world);
        live(&mut core).await.map_err(|why| {
            let world = held(&world);
            let trail = format!("{}\n{}", world.trail.join("\n"), world.members());
            format!(
                "{} members, seed {seed}: {why}\n{trail}",
                world.desired.nodes.len()
            )
        })
    })
}
