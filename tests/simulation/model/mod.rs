//! The model of hosts, etcd and the backup store, behind the helper's interface.

pub(crate) mod backup;
pub(crate) mod ca;
pub(crate) mod change;
pub(crate) mod config;
pub(crate) mod copies;
pub(crate) mod effects;
pub(crate) mod etcd;
pub(crate) mod event;
pub(crate) mod fault;
pub(crate) mod firewall;
pub(crate) mod forecast;
pub(crate) mod helper;
pub(crate) mod latency;
pub(crate) mod leave;
pub(crate) mod ledger;
pub(crate) mod machine;
pub(crate) mod names;
pub(crate) mod network;
pub(crate) mod observe;
pub(crate) mod pki;
pub(crate) mod restore;
pub(crate) mod site;
pub(crate) mod staging;
pub(crate) mod takeover;
pub(crate) mod topology;
pub(crate) mod world;

use std::sync::{Arc, Mutex};

use event::Setup;
use tests::random::Random;
use tokio::time::Instant;
use world::{Shared, World, locked};

/// Runs `work` in a new world, on a clock that jumps to the next timer.
pub(crate) fn run<T>(setup: Setup, random: Random, work: impl AsyncFnOnce(Shared) -> T) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()
        .expect("a runtime");
    runtime.block_on(async {
        let world = Arc::new(Mutex::new(World::new(setup, random)));
        backup::bucket::serve(&world);
        let _watch = forecast::watch(&world);
        let clock = world.clone();
        provider::simulate_clock(move || locked(&clock).time_at(Instant::now()));
        Box::pin(work(world)).await
    })
}
