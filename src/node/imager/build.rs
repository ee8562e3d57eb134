//! One build from the request to the last byte of the file. Nothing of it stays.

use tokio::time::Instant;

use super::{
    engine::{self, Engine},
    event::Events,
    request::Order,
    workspace::{self, Place},
};
use crate::{
    disk_space,
    failure::Failed,
    files::root::Root,
    proto::{BuildImageRequest, build_image_event::Phase, failure::Kind},
    state::{
        ledger::Ledger,
        lock,
        uninstall::{BUILDS, leave_if_last},
    },
};

/// An ISO and what xz and mkisofs need beside it.
const SPACE_BYTES: u64 = 2 << 30;

/// What was built and sent.
pub(crate) struct Built {
    pub(crate) output: String,
    pub(crate) size_bytes: u64,
}

/// Runs the builder and sends what it made. Must be called from a thread for blocking work.
pub(crate) fn build(
    root: &Root,
    request: BuildImageRequest,
    operator: &str,
    events: &Events,
) -> Result<Built, Failed> {
    let result = begin(root, request, operator, events);
    // What stays takes room, and is no fault of the build.
    let _ = leave(root, operator);
    result
}

fn begin(
    root: &Root,
    request: BuildImageRequest,
    operator: &str,
    events: &Events,
) -> Result<Built, Failed> {
    let order = Order::new(root, request)?;
    let engine = engine::find(root, &order.engine)?;
    let _ = workspace::sweep(root, operator, |name| engine.remove_container(name));
    check_space(root)?;
    let place = Place::new(root, operator)?;
    let result = attempt(&order, &place, &engine, events);
    if result.is_err() {
        // An engine that was cut off leaves its container running.
        let _ = engine.remove_container(&place.container);
    }
    let _ = place.remove();
    result
}

fn attempt(
    order: &Order,
    place: &Place,
    engine: &Engine,
    events: &Events,
) -> Result<Built, Failed> {
    let until = Instant::now() + order.limit;
    if !engine.has_image(&order.image)? {
        events.phase(Phase::Pulling);
        engine.pull(&order.image, until, events)?;
    }
    events.phase(Phase::Building);
    engine.build(order, place, until, events)?;
    let (file, size_bytes) = place.open(order)?;
    events
        .send(file, size_bytes)
        .map_err(|error| Failed::io("sending", &place.directory.join(&order.output), &error))?;
    Ok(Built {
        output: order.output.clone(),
        size_bytes,
    })
}

/// Leaves a host on which nothing else is ours as it was.
fn leave(root: &Root, operator: &str) -> Result<(), Failed> {
    let _lock = lock::host(root, operator)?;
    leave_if_last(root, &Ledger::load(root)?)?;
    Ok(())
}

fn check_space(root: &Root) -> Result<(), Failed> {
    let directory = root.at(BUILDS);
    let free = disk_space::free_bytes(&directory);
    if free >= SPACE_BYTES {
        return Ok(());
    }
    let (free, wanted) = (free >> 20, SPACE_BYTES >> 20);
    let shown = directory.display();
    Err(Failed::new(
        Kind::DiskFull,
        shown.to_string(),
        format!("{free} MiB are free for {shown}, and the build needs {wanted} MiB"),
    )
    .hint("Make room on the build host; the build did not start."))
}
