//! A build host with the real podman, a stand-in for the imager's image, and the helper under test.

use lab::{Release, containers::build_host};

use crate::harness::Harness;

pub(crate) use lab::containers::build_host::{GATE, IMAGE};

/// The size in bytes of the stand-in's output.
pub(crate) const SIZE: u64 = (MIB as u64) << 20;

const MIB: u32 = 96;

/// Starts a build host with the stand-in loaded and the gate open.
pub(crate) async fn up(name: &str, release: Release) -> Harness {
    let harness = Harness::on(name, build_host::spec(release)).await;
    build_host::prepare(harness.host(), MIB).expect("the stand-in is loaded");
    harness
}

/// Closes or opens the gate at which builds wait.
pub(crate) fn hold(harness: &Harness, held: bool) {
    build_host::hold(harness.host(), held).expect("the gate moves");
}

/// The names of all containers, running or not.
pub(crate) fn containers(harness: &Harness) -> Vec<String> {
    build_host::containers(harness.host()).expect("podman lists the containers")
}
