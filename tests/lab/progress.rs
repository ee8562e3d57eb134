//! Progress messages on standard error, each with the seconds since the start.

use std::sync::LazyLock;
use std::time::Instant;

static START: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Starts the clock. Otherwise, the first message starts it.
pub fn start() {
    LazyLock::force(&START);
}

/// Shows one line.
#[expect(clippy::print_stderr, reason = "this module prints progress messages")]
pub fn log(text: &str) {
    eprintln!("[{:6.1} s] {text}", START.elapsed().as_secs_f64());
}

/// Prints a line of a child process unchanged.
#[expect(clippy::print_stderr, reason = "this module prints progress messages")]
pub fn pass_on(line: &str) {
    eprintln!("{line}");
}
