//! Runs one build, from the request to streaming the output, and cleans up afterwards.

use tokio::time::Instant;

use super::{
    engine::{self, Engine},
    event::Events,
    request::BuildSpec,
    staged::Staged,
    workspace::{self, Workspace},
};
use crate::{
    failure::Failed,
    files::root::Root,
    proto::{BuildImageRequest, build_image_event::Phase},
    state::{ledger::Ledger, lock, uninstall::remove_helper_if_unused},
};

pub(crate) struct Built {
    pub(crate) output: String,
    pub(crate) size_bytes: u64,
}

/// Runs the builder and streams its output file. Must be called from a blocking thread.
pub(crate) fn build(
    root: &Root,
    request: BuildImageRequest,
    staged: Vec<Staged>,
    operator: &str,
    events: &Events,
) -> Result<Built, Failed> {
    let result = prepare_and_run(root, request, operator, events);
    drop(staged);
    // A failed cleanup only wastes space, so it does not fail the build.
    let _ = uninstall_if_unused(root, operator);
    result
}

fn prepare_and_run(
    root: &Root,
    request: BuildImageRequest,
    operator: &str,
    events: &Events,
) -> Result<Built, Failed> {
    let spec = BuildSpec::new(root, request)?;
    let engine = engine::find(root, &spec.engine)?;
    let _ = workspace::sweep(root, operator, |name| engine.remove_container(name));
    workspace::check_space(root)?;
    let workspace = Workspace::new(root, operator)?;
    let result = attempt(&spec, &workspace, &engine, events);
    if result.is_err() {
        // An interrupted engine client leaves its container running.
        let _ = engine.remove_container(&workspace.container);
    }
    let _ = workspace.remove();
    result
}

fn attempt(
    spec: &BuildSpec,
    workspace: &Workspace,
    engine: &Engine,
    events: &Events,
) -> Result<Built, Failed> {
    let deadline = Instant::now() + spec.limit;
    if !engine.has_image(&spec.image)? {
        events.phase(Phase::Pulling);
        engine.pull(&spec.image, deadline, events)?;
    }
    events.phase(Phase::Building);
    engine.build(spec, workspace, deadline, events)?;
    let (file, size_bytes) = workspace.open(spec)?;
    events
        .send(file, size_bytes)
        .map_err(|error| Failed::io("sending", &workspace.directory.join(&spec.output), &error))?;
    Ok(Built { output: spec.output.clone(), size_bytes })
}

/// Uninstalls the helper if nothing else on the host needs it.
fn uninstall_if_unused(root: &Root, operator: &str) -> Result<(), Failed> {
    let _lock = lock::host(root, operator)?;
    remove_helper_if_unused(root, &Ledger::load(root)?)?;
    Ok(())
}
