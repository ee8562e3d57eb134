//! Waits for a service to stop, and limits the time in which a stopping member drains its
//! connections (ADR 38).

use std::{
    path::Path,
    time::{Duration, Instant},
};

use formats::unit_state::ActiveState;
use rustix::process::{Pid, Signal, kill_process};

use super::facts::facts;
use crate::{failure::Failed, proto::failure::Kind, state::lock::pause};

/// Enough for requests in flight, and for the backend to commit. A watch never ends by itself.
const DRAIN: Duration = Duration::from_secs(2);

/// systemd kills a member after 90 s, unless a drop-in allows more.
const TIMEOUT: Duration = Duration::from_mins(10);

fn exits_within(pid: u32, limit: Duration) -> bool {
    let deadline = Instant::now() + limit;
    let path = format!("/proc/{pid}");
    while Path::new(&path).exists() {
        if Instant::now() >= deadline {
            return false;
        }
        pause();
    }
    true
}

fn send(pid: u32, signal: Signal) {
    if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
        // It may have exited in the meantime.
        let _ = kill_process(pid, signal);
    }
}

/// Ends a member for which systemd has a stop job, which keeps it from being restarted.
pub(crate) fn end_member(pid: u32) {
    send(pid, Signal::TERM);
    if !exits_within(pid, DRAIN) {
        // etcd does not handle SIGHUP, so it exits at once. Unlike SIGKILL, systemd counts that as
        // a clean exit.
        send(pid, Signal::HUP);
    }
}

/// Waits until a unit's process `pid` has exited, and the unit is no longer stopping.
pub(super) fn wait(unit: &str, pid: u32) -> Result<(), Failed> {
    let deadline = Instant::now() + TIMEOUT;
    let has_exited = exits_within(pid, TIMEOUT);
    while !has_exited
        || facts(&[unit.to_owned()])?
            .iter()
            .any(|fact| super::state(fact) == ActiveState::Deactivating)
    {
        if Instant::now() >= deadline {
            let message = format!("{unit} has been stopping for {} s", TIMEOUT.as_secs());
            return Err(Failed::new(Kind::UnitFailed, unit, message)
                .hint(format!("Check `systemctl status {unit}` and the disk on the host.")));
        }
        pause();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::{
        io::Read as _,
        os::unix::process::ExitStatusExt as _,
        process::{Command, Stdio},
    };

    use super::*;

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
    #[expect(
        clippy::disallowed_methods,
        reason = "the test signals a process that is still running"
    )]
    fn a_process_that_keeps_draining_gets_sighup() {
        let mut command = Command::new("env");
        command.args(["--default-signal=HUP", "sh", "-c", "trap '' TERM; echo; exec sleep 60"]);
        let mut child = command.stdout(Stdio::piped()).spawn().expect("a shell");
        child.stdout.take().expect("a pipe").read_exact(&mut [0]).expect("the trap is set");
        end_member(child.id());
        assert_eq!(child.wait().expect("it exits").signal(), Some(Signal::HUP.as_raw()));
    }
}
