//! Runs a test in a dedicated process, so that its memory measurements exclude other tests.

use std::env;
use std::fs;

use crate::command::command;

/// Signals to a test that it runs in its own process.
const VARIABLE: &str = "ETCD_TEST_RUNS_ALONE";

/// Whether this is the dedicated process. If not, runs `test` in one, and panics if it fails.
///
/// `test` is the test's name as its binary lists it, such as `memory::an_upload_stays_flat`.
pub fn is_alone(test: &str) -> bool {
    if env::var_os(VARIABLE).is_some() {
        return true;
    }
    let this = env::current_exe().expect("a test has a binary");
    let output = command(&[this.as_os_str()])
        .args([test, "--exact"])
        .env(VARIABLE, "1")
        .output()
        .expect("a test can be started again");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && printed.contains(" 1 passed"), "{test} alone: {printed}");
    false
}

/// The peak resident memory of this process, in bytes (`VmHWM`, proc(5)).
pub fn peak_memory() -> u64 {
    let status = fs::read_to_string("/proc/self/status").expect("Linux has it");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kilobytes = line.and_then(|line| line.split_whitespace().next());
    let kilobytes: u64 = kilobytes.and_then(|kilobytes| kilobytes.parse().ok()).expect("a number");
    kilobytes * 1024
}
