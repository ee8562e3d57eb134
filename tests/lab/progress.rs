//! Progress on standard error, with the seconds since the start.
//!
//! A first run has several slow activities at once, such as the build of the provider and that of
//! etcd. They share one status line, which a terminal redraws in place, and a log gets every half
//! minute:
//!
//! ```text
//! [ 240.0 s] compiled 212 of about 490 crates; building etcd 3.7.5
//! ```

#![expect(clippy::print_stderr, reason = "this module prints progress messages")]

use std::fs::File;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;
use std::process::Stdio;
use std::sync::{Arc, LazyLock, Mutex, Once, OnceLock, Weak};
use std::thread;
use std::time::{Duration, Instant};

use crate::mutex::lock_ignoring_poison;

const TERMINAL_INTERVAL: Duration = Duration::from_secs(1);
const LOG_INTERVAL: Duration = Duration::from_secs(30);
/// The status line must not wrap on the narrowest usual terminal.
const WIDTH: usize = 79;

static START: LazyLock<Instant> = LazyLock::new(Instant::now);
static LOG_FILE: OnceLock<File> = OnceLock::new();
/// The texts of the activities, in the order of the status line.
static ACTIVITIES: Mutex<Vec<Weak<Mutex<String>>>> = Mutex::new(Vec::new());
/// Whether a terminal shows the status line. It is locked during every write to the screen.
static IS_DRAWN: Mutex<bool> = Mutex::new(false);

/// Something slow, which the status line shows until this is dropped.
#[derive(Debug)]
pub(crate) struct Activity(Arc<Mutex<String>>);

impl Activity {
    pub(crate) fn start(text: &str) -> Self {
        let activity = Self::unlisted(text);
        lock_ignoring_poison(&ACTIVITIES).push(Arc::downgrade(&activity.0));
        activity
    }

    /// One that says how much is left, and therefore comes first.
    pub(crate) fn start_first(text: &str) -> Self {
        let activity = Self::unlisted(text);
        lock_ignoring_poison(&ACTIVITIES).insert(0, Arc::downgrade(&activity.0));
        activity
    }

    pub(crate) fn set(&self, text: String) {
        *lock_ignoring_poison(&self.0) = text;
    }

    fn unlisted(text: &str) -> Self {
        static REPORTER: Once = Once::new();
        REPORTER.call_once(|| drop(thread::spawn(report)));
        Self(Arc::new(Mutex::new(text.to_owned())))
    }
}

impl Drop for Activity {
    fn drop(&mut self) {
        let mut is_drawn = lock_ignoring_poison(&IS_DRAWN);
        lock_ignoring_poison(&ACTIVITIES).retain(|other| other.as_ptr() != Arc::as_ptr(&self.0));
        erase(&mut is_drawn);
    }
}

/// Starts the clock. Otherwise, the first message starts it.
pub fn start() {
    LazyLock::force(&START);
}

/// From now on, all messages go to this file, and the screen gets only [`show`] and the status
/// line.
pub(crate) fn divert(path: &Path) -> io::Result<()> {
    let file = File::create(path)?;
    LOG_FILE.get_or_init(|| file);
    Ok(())
}

/// Where a child process writes its own progress.
pub(crate) fn output() -> Stdio {
    LOG_FILE.get().and_then(|file| file.try_clone().ok()).map_or_else(Stdio::inherit, Stdio::from)
}

/// Logs one line.
pub fn log(text: &str) {
    let line = timed(text);
    match LOG_FILE.get() {
        Some(mut file) => drop(writeln!(file, "{line}")),
        None => show(&line),
    }
}

/// Prints text unchanged, also if the log is diverted.
pub fn show(text: &str) {
    if let Some(mut file) = LOG_FILE.get() {
        let _ = writeln!(file, "{text}");
    }
    let mut is_drawn = lock_ignoring_poison(&IS_DRAWN);
    erase(&mut is_drawn);
    eprintln!("{text}");
}

fn report() {
    let is_terminal = io::stderr().is_terminal();
    loop {
        thread::sleep(if is_terminal { TERMINAL_INTERVAL } else { LOG_INTERVAL });
        let mut is_drawn = lock_ignoring_poison(&IS_DRAWN);
        let Some(line) = status() else { continue };
        if is_terminal {
            eprint!("\r{line:WIDTH$.WIDTH$}\r");
            *is_drawn = true;
        } else {
            eprintln!("{line}");
        }
    }
}

fn status() -> Option<String> {
    let activities = lock_ignoring_poison(&ACTIVITIES);
    let texts = activities.iter().filter_map(Weak::upgrade);
    let texts: Vec<String> = texts.map(|text| lock_ignoring_poison(&text).clone()).collect();
    (!texts.is_empty()).then(|| timed(&texts.join("; ")))
}

fn erase(is_drawn: &mut bool) {
    if std::mem::take(is_drawn) {
        eprint!("\r{:WIDTH$}\r", "");
    }
}

fn timed(text: &str) -> String {
    format!("[{:6.1} s] {text}", START.elapsed().as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_line_has_each_activity_while_it_lasts() {
        let building = Activity::start("building a peer");
        let counting = Activity::start_first("counted 1 of 3");
        counting.set("counted 2 of 3".to_owned());
        let line = status().expect("a line");
        let position = |text| line.find(text).expect("both activities");
        assert!(position("counted 2 of 3") < position("building a peer"), "{line}");
        drop((building, counting));
        assert!(status().is_none_or(|line| !line.contains("counted")));
    }
}
