//! Progress messages on standard error, each with the seconds since the start.

#![expect(clippy::print_stderr, reason = "this module prints progress messages")]

use std::fs::File;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;
use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{LazyLock, OnceLock};
use std::time::Instant;

static START: LazyLock<Instant> = LazyLock::new(Instant::now);
static LOG_FILE: OnceLock<File> = OnceLock::new();

/// Starts the clock. Otherwise, the first message starts it.
pub fn start() {
    LazyLock::force(&START);
}

/// From now on, all messages go to this file, and the screen gets only [`show`] and a sign of
/// progress.
pub(crate) fn divert(path: &Path) -> io::Result<()> {
    let file = File::create(path)?;
    LOG_FILE.get_or_init(|| file);
    Ok(())
}

/// Where a child process writes its own progress.
pub(crate) fn output() -> Stdio {
    LOG_FILE.get().and_then(|file| file.try_clone().ok()).map_or_else(Stdio::inherit, Stdio::from)
}

/// Logs one line. If the log is diverted, a terminal shows the latest line, and any other output
/// gets one a minute.
pub fn log(text: &str) {
    static SHOWN_MINUTE: AtomicU64 = AtomicU64::new(0);
    let line = format!("[{:6.1} s] {text}", START.elapsed().as_secs_f64());
    let Some(mut file) = LOG_FILE.get() else {
        return eprintln!("{line}");
    };
    let _ = writeln!(file, "{line}");
    let minute = START.elapsed().as_secs() / 60;
    let first_line = line.lines().next().unwrap_or_default();
    if io::stderr().is_terminal() {
        eprint!("\r{first_line:79.79}\r");
    } else if SHOWN_MINUTE.fetch_max(minute, Ordering::Relaxed) < minute {
        eprintln!("{first_line:.79}");
    }
}

/// Prints text unchanged, also if the log is diverted.
pub fn show(text: &str) {
    if let Some(mut file) = LOG_FILE.get() {
        let _ = writeln!(file, "{text}");
        if io::stderr().is_terminal() {
            eprint!("\r{:79}\r", "");
        }
    }
    eprintln!("{text}");
}
