//! A scriptable container engine for tests.

use std::{fs, os::unix::fs::symlink, path::PathBuf};

use crate::test_host::TestHost;

/// The script is linked rather than copied: tests spawn processes concurrently, and a file that is
/// open for writing cannot be executed.
const PROGRAM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/imager/fake_engine.sh");

/// A builder script that succeeds.
pub(super) const GOOD: &str =
    "echo \"profile ready: $*\" >&2\nprintf hello >\"$OUT/nocloud-amd64.iso\"\n";

/// Installs the fake engine as `podman`.
pub(super) fn install(host: &TestHost) {
    install_as(host, "podman");
}

/// Installs the fake engine as `name`.
pub(super) fn install_as(host: &TestHost, name: &str) {
    let directory = host.root().at("/usr/local/bin");
    fs::create_dir_all(&directory).expect("a directory");
    symlink(PROGRAM, directory.join(name)).expect("a link");
    host.write("/engine/calls", "");
    builder(host, GOOD);
}

/// Sets the script that containers run.
pub(super) fn builder(host: &TestHost, text: &str) {
    host.write("/engine/builder", text);
}

/// The subcommands of all mutating calls so far.
pub(super) fn calls(host: &TestHost) -> Vec<String> {
    let first = |line: &str| line.split(' ').next().unwrap_or_default().to_owned();
    host.read("/engine/calls").lines().map(first).collect()
}

/// Sets a builder that prints `ready`, waits for [`open`], and then runs `then`.
pub(super) fn gated(host: &TestHost, then: &str) -> PathBuf {
    let gate = host.root().at("/engine/gate");
    if !gate.exists() {
        rustix::fs::mknodat(
            rustix::fs::CWD,
            &gate,
            rustix::fs::FileType::Fifo,
            rustix::fs::Mode::from_raw_mode(0o600),
            0,
        )
        .expect("a pipe");
    }
    let shown = gate.display();
    builder(host, &format!("echo ready >&2\nread -r go <'{shown}'\n{then}"));
    gate
}

/// Releases a waiting builder. Blocks until the builder has opened the gate.
pub(super) fn open(gate: PathBuf) {
    fs::write(gate, "go\n").expect("a builder waits");
}
