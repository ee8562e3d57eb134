//! `etcd-node drain` and `etcd-node resume`: stop this host's members for maintenance, and start
//! them again (ADR 43).
//!
//! Each attempt runs in a transient unit, so a lost SSH session cannot interrupt it. After a
//! successful one, the unit stays to hold the clusters' locks until `resume` or a boot.

mod attempt;
mod members;
mod start_guard;

use std::{
    env, fs,
    io::{self, Write as _},
    os::unix::net::UnixDatagram,
    time::{Duration, Instant},
};

use formats::terminal::printable;
use formats::{
    etcd::member::{DRAIN_UNIT as UNIT, TIMER_HELPER},
    unit_state::ActiveState,
};
use tokio::time::sleep;

use self::{
    attempt::{LEASE_TTL, Outcome},
    members::Member,
};
use super::spare::check_local;
use crate::{
    failure::{Failed, blocking},
    files::{record, root::Root},
    observe,
    proto::{control_unit_request::Verb, failure::Kind},
    secret::Secret,
    state::{audit_log, lock},
    system::{command, unit},
};

/// Where the unit leaves its [`Outcome`] for the command that started it.
const OUTCOME: &str = "/run/etcd-node/drain.json";

const NO_MEMBER: &str = "this host has no etcd member\n";

/// Covers the checks, a member's 90 s to stop, and starting it again.
const ATTEMPT_TIMEOUT: Duration = Duration::from_mins(10);

/// How long `resume` waits without `--wait`. A member may first need a snapshot from its leader.
const HEALTH_TIMEOUT: Duration = Duration::from_mins(5);

/// Stops all members on this host, if their clusters can spare them. Retries for `wait`.
pub(crate) async fn drain(wait: Option<Duration>) -> Result<String, String> {
    let root = Root::host();
    let started = Instant::now();
    let mut reported = String::new();
    loop {
        let at = root.clone();
        let outcome = blocking("drain", move || start_attempt(&at))
            .await
            .map_err(|failed| failed.with_hint())?;
        let is_transient = !matches!(outcome, Outcome::Impossible(_));
        let (reason, limit) = match outcome {
            Outcome::Drained(report) => return Ok(log(&root, "drain", report)),
            Outcome::Impossible(reason) => (reason, Duration::ZERO),
            Outcome::NotNow(reason) => (reason, wait.unwrap_or_default()),
            // Each drain takes an etcd lease that excludes other drains, and lets it expire (see
            // `attempt.rs`). The lease may thus belong to a drain that has ended, so this one waits
            // even without `--wait`. It waits for several TTLs, because each leader election
            // restarts the TTL.
            Outcome::Leased(reason) => (reason, wait.unwrap_or(3 * LEASE_TTL)),
        };
        if started.elapsed() >= limit {
            log(&root, "drain", format!("refused: {reason}"));
            let hint = if wait.is_none() && is_transient {
                ". To keep trying, add --wait 30m"
            } else {
                ""
            };
            return Err(format!("this host was not drained, so do not reboot it: {reason}{hint}"));
        }
        if reason != reported {
            let _ = writeln!(io::stderr(), "waiting: {}", printable(&reason));
            reported = reason;
        }
        // Hosts that started together must not retry together.
        let jitter: u64 = Secret::random(8).expose().iter().map(|byte| u64::from(*byte)).sum();
        sleep(Duration::from_millis(2000 + jitter * 37 % 3000)).await;
    }
}

fn start_attempt(root: &Root) -> Result<Outcome, Failed> {
    let members = members::all(root)?;
    if members.is_empty() {
        return Ok(Outcome::Drained(NO_MEMBER.to_owned()));
    }
    let _only_command = exclude_other_commands(root)?;
    let mut is_drained = unit::state(&unit::one(UNIT)?) == ActiveState::Active;
    for member in &members {
        is_drained &= !member.is_up()?;
    }
    if is_drained {
        return Ok(Outcome::Drained("this host is already drained\n".to_owned()));
    }
    end_unit()?;
    let _ = fs::remove_file(root.at(OUTCOME));
    let binary = env::current_exe().map_err(|error| Failed::internal("drain", error))?;
    let name = format!("--unit={UNIT}");
    let timeout = format!("--property=TimeoutStartSec={}", ATTEMPT_TIMEOUT.as_secs());
    let arguments = [
        &name,
        "--description=Keep the etcd members on this host drained",
        "--service-type=notify",
        &timeout,
        "--collect",
        "--quiet",
        &binary.to_string_lossy(),
        "hold-drain",
    ];
    let ran = command::run_with("systemd-run", &arguments, &[], 2 * ATTEMPT_TIMEOUT);
    let outcome = fs::read(root.at(OUTCOME)).ok();
    let _ = fs::remove_file(root.at(OUTCOME));
    let failure = match (outcome.and_then(|text| serde_json::from_slice(&text).ok()), ran) {
        (Some(Outcome::Drained(_)) | None, Err(failed)) => {
            format!("{failed}: {}", failed.0.output.join(" "))
        }
        (None, Ok(_)) => "it has left no result".to_owned(),
        (Some(outcome), _) => return Ok(outcome),
    };
    let hint = format!(
        "Members may be stopped. Read `journalctl -u {UNIT}`, and run `{TIMER_HELPER} resume`."
    );
    Err(Failed::new(Kind::UnitFailed, UNIT, format!("the drain failed: {failure}")).hint(hint))
}

/// The command of the transient unit. After a successful attempt, it never returns.
pub(crate) async fn hold() -> Result<String, String> {
    let socket = env::var("NOTIFY_SOCKET").map_err(|_| "only `drain` may run this command")?;
    let root = Root::host();
    let attempted = attempt::run(&root).await;
    let outcome = attempted.as_ref().map_or_else(|refusal| refusal, |(outcome, _locks)| outcome);
    record::write(&root.at(OUTCOME), outcome).map_err(|failed| failed.with_hint())?;
    // A refusal is a result too, and must not leave a failed unit in the journal.
    UnixDatagram::unbound()
        .and_then(|notifier| notifier.send_to(b"READY=1", socket))
        .map_err(|error| format!("notifying systemd failed: {error}"))?;
    if attempted.is_ok() {
        std::future::pending::<()>().await;
    }
    Ok(String::new())
}

/// Ends a drain, and waits until all members on this host are healthy.
pub(crate) async fn resume(wait: Option<Duration>) -> Result<String, String> {
    let root = Root::host();
    let at = root.clone();
    let members =
        blocking("resume", move || end_drain(&at)).await.map_err(|failed| failed.with_hint())?;
    if members.is_empty() {
        return Ok(NO_MEMBER.to_owned());
    }
    let started = Instant::now();
    let mut pending: Vec<_> = members.iter().map(|member| (member, false)).collect();
    loop {
        let mut unhealthy = Vec::new();
        let mut reasons = Vec::new();
        for (member, mut is_started) in pending {
            let Some(query) = &member.query else { continue };
            let mut reason = format!("Read `journalctl -u {}`.", member.name);
            if !is_started {
                let at = root.clone();
                let member = member.clone();
                match blocking("resume", move || member.resume(&at)).await {
                    Ok(()) => is_started = true,
                    Err(failed) => reason = format!("It was not started: {}", failed.with_hint()),
                }
            }
            if check_local(&observe::member(&root, query).await).is_err() {
                reasons.push(format!("member {} is not healthy. {reason}", member.name));
                unhealthy.push((member, is_started));
            }
        }
        if unhealthy.is_empty() {
            let checked = members.iter().filter(|member| member.query.is_some());
            let lines = checked.map(|member| format!("member {} is healthy\n", member.name));
            return Ok(log(&root, "resume", lines.collect::<Vec<_>>().concat()));
        }
        if started.elapsed() >= wait.unwrap_or(HEALTH_TIMEOUT) {
            let reasons = reasons.join(" Also, ");
            return Err(format!(
                "the drain has ended, but {reasons} Do not reboot another host yet."
            ));
        }
        pending = unhealthy;
        sleep(Duration::from_millis(500)).await;
    }
}

fn end_drain(root: &Root) -> Result<Vec<Member>, Failed> {
    let members = members::all(root)?;
    if !members.is_empty() {
        let _only_command = exclude_other_commands(root)?;
        end_unit()?;
    }
    start_guard::remove(root)?;
    Ok(members)
}

/// Also waits for the attempt of a command that was interrupted.
fn exclude_other_commands(root: &Root) -> Result<lock::Lock, Failed> {
    let lock = lock::take(root, "drain", "another etcd-node drain or resume", ATTEMPT_TIMEOUT)?;
    // The unit's start timeout limits this wait.
    while unit::state(&unit::one(UNIT)?) == ActiveState::Activating {
        lock::pause();
    }
    Ok(lock)
}

fn end_unit() -> Result<(), Failed> {
    // This fails if the unit ends by itself meanwhile.
    let stopped = unit::apply_verb(UNIT, Verb::Stop, false, ATTEMPT_TIMEOUT);
    if unit::needs_stop(&unit::one(UNIT)?) { stopped.map(drop) } else { Ok(()) }
}

fn log(root: &Root, call: &str, report: String) -> String {
    let outcome = &report.trim().replace('\n', "; ");
    let line = audit_log::Line { operator: "local", call, owner: "", subject: "host", outcome };
    audit_log::add(root, &line);
    report
}
