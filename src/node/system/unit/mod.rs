//! Controls systemd through systemctl, whose `show` output is machine-readable.
//!
//! D-Bus would give the same results, but needs a client larger than the helper's own code.

mod batch;
mod dependents;
mod facts;
mod log_excerpt;
mod overrides;
#[cfg(test)]
mod properties;
mod start_failure;
mod stop;
mod syntax;
pub(crate) mod unit_file;

use std::{fs, io, path::Path, time::Duration};

use batch::Batch;
pub(crate) use dependents::dependents;
pub(crate) use facts::{facts, properties};
use formats::unit_state::{ActiveState, LoadState, SubState, UnitFileState};
pub(crate) use overrides::overrides;
pub(crate) use stop::end_member;

use super::command;
use crate::{
    clock,
    failure::Failed,
    files::{atomic, root::Root},
    proto::{
        ControlUnitRequest, ControlUnitResponse, Outcome, UnitFact, control_unit_request::Verb,
        failure::Kind,
    },
    state::ledger::{ItemKind, Ledger, SharedKind, has_extension},
};

/// The default timeout of a job. Members have 90 s to stop.
pub(crate) const DEFAULT_TIMEOUT: Duration = Duration::from_mins(2);

/// Applies a verb to one of the owner's units.
pub(crate) fn control(
    root: &Root,
    request: &ControlUnitRequest,
) -> Result<ControlUnitResponse, Failed> {
    check_name(&request.unit)?;
    check_owner(&Ledger::load(root)?, &request.owner, &request.unit)?;
    let limit = match request.timeout_ms {
        0 => DEFAULT_TIMEOUT,
        milliseconds => Duration::from_millis(milliseconds.into()),
    };
    let outcome = match request.verb() {
        Verb::Restart | Verb::Stop if !request.no_block => {
            interrupt(&request.unit, request.verb(), request.limits_shutdown, limit)?
        }
        verb => apply_verb(&request.unit, verb, request.no_block, limit)?,
    };
    Ok(ControlUnitResponse { outcome: outcome.into() })
}

/// Stops or restarts a unit. The time that a service takes to stop does not count towards `limit`.
/// A restart stays one job of systemd, so that an interrupted apply leaves no service stopped.
pub(crate) fn interrupt(
    unit: &str,
    verb: Verb,
    limits_shutdown: bool,
    limit: Duration,
) -> Result<Outcome, Failed> {
    check_name(unit)?;
    let before = one(unit)?;
    let pid = before.main_pid;
    let since_ms = clock::now_ms();
    if pid == 0 {
        return apply_verb_since(unit, before, verb, false, limit, since_ms);
    }
    apply_verb_since(unit, before, verb, true, limit, since_ms)?;
    if limits_shutdown {
        end_member(pid);
    }
    stop::wait(unit, pid)?;
    let last = if verb == Verb::Restart { Verb::Start } else { verb };
    apply_verb_since(unit, one(unit)?, last, false, limit, since_ms).map(|_| Outcome::Updated)
}

/// Fails unless `owner` owns the unit.
pub(crate) fn check_owner(ledger: &Ledger, owner: &str, unit: &str) -> Result<(), Failed> {
    if ledger.units(owner).any(|own| own == unit) {
        return Ok(());
    }
    let names = |path: &str| path.rsplit('/').next() == Some(unit);
    let holds = |kind: ItemKind, path: &str| kind == ItemKind::Unit && names(path);
    let other = ledger
        .owners
        .iter()
        .find(|(_, entry)| entry.items.iter().any(|(path, item)| holds(item.kind, path)));
    match other {
        Some((other, _)) => Err(Failed::conflict(unit, other)),
        None if ledger
            .shared
            .iter()
            .any(|(path, shared)| shared.kind == SharedKind::Unit && names(path)) =>
        {
            Err(Failed::conflict(unit, "several other owners"))
        }
        None => Err(Failed::new(
            Kind::Unmanaged,
            unit,
            format!("{unit} is not a managed unit of {owner}"),
        )),
    }
}

/// Accepts only names that systemctl interprets as exactly one unit.
fn check_name(unit: &str) -> Result<(), Failed> {
    let plain =
        |character: char| character.is_ascii_alphanumeric() || ":-_.\\@".contains(character);
    let suffixes = [".service", ".timer", ".socket", ".path", ".target", ".mount", ".slice"];
    let has_suffix =
        suffixes.iter().any(|suffix| unit.len() > suffix.len() && unit.ends_with(suffix));
    if has_suffix && !unit.starts_with('-') && unit.len() < 256 && unit.chars().all(plain) {
        Ok(())
    } else {
        Err(Failed::invalid(unit, format!("{unit:?} is not a valid unit name")))
    }
}

pub(crate) fn one(unit: &str) -> Result<UnitFact, Failed> {
    facts(&[unit.to_owned()])?
        .pop()
        .ok_or_else(|| Failed::internal(unit, "systemctl show returned nothing"))
}

pub(crate) fn state(fact: &UnitFact) -> ActiveState {
    ActiveState::parse(&fact.active_state)
}

pub(crate) fn file_state(fact: &UnitFact) -> UnitFileState {
    UnitFileState::parse(&fact.unit_file_state)
}

pub(crate) fn is_loaded(fact: &UnitFact) -> bool {
    LoadState::parse(&fact.load_state) == LoadState::Loaded
}

/// Whether a unit may have a process, or get one without being started.
pub(crate) fn needs_stop(fact: &UnitFact) -> bool {
    !state(fact).is_stopped() || fact.main_pid != 0
}

/// Whether a unit is a timer that will not fire, even if it is active.
fn is_broken_timer(fact: &UnitFact) -> bool {
    has_extension(&fact.name, "timer")
        && (SubState::parse(&fact.sub_state) == SubState::Elapsed || !is_loaded(fact))
}

/// Whether a verb would change anything.
fn is_needed(verb: Verb, no_block: bool, before: &UnitFact) -> bool {
    match verb {
        Verb::Start if is_broken_timer(before) => true,
        Verb::Start if no_block => !state(before).is_up(),
        Verb::Start => state(before) != ActiveState::Active,
        Verb::Stop => needs_stop(before),
        Verb::Enable => file_state(before) != UnitFileState::Enabled,
        Verb::Disable => file_state(before).is_enabled_now(),
        Verb::Restart | Verb::Reload => true,
    }
}

/// Whether to reset the unit's start counter first. Only a unit that systemd has in memory has one.
fn needs_reset_failed(verb: Verb, before: &UnitFact) -> bool {
    let starts = matches!(verb, Verb::Start | Verb::Restart);
    starts && (state(before) != ActiveState::Inactive || before.restarts > 0)
}

/// Applies a verb, if it is needed. With `no_block`, returns as soon as the job is queued.
pub(crate) fn apply_verb(
    unit: &str,
    verb: Verb,
    no_block: bool,
    limit: Duration,
) -> Result<Outcome, Failed> {
    check_name(unit)?;
    let since_ms = clock::now_ms();
    apply_verb_since(unit, one(unit)?, verb, no_block, limit, since_ms)
}

/// `before` is the unit's current state. An error quotes the journal from `since_ms` on.
fn apply_verb_since(
    unit: &str,
    mut before: UnitFact,
    verb: Verb,
    no_block: bool,
    limit: Duration,
    since_ms: i64,
) -> Result<Outcome, Failed> {
    if verb == Verb::Start && state(&before) == ActiveState::Deactivating {
        stop::wait(unit, before.main_pid)?;
        before = one(unit)?;
    }
    if !is_needed(verb, no_block, &before) {
        return Ok(Outcome::NotNeeded);
    }
    let starts = matches!(verb, Verb::Start | Verb::Restart);
    // An operator may have fixed a drop-in. systemd tracks that only for units that it could load.
    if starts && (before.needs_reload || !is_loaded(&before)) {
        reload()?;
    }
    if needs_reset_failed(verb, &before) {
        // A unit that has hit its start limit does not start until it is reset. Between crashes it
        // is "activating", and systemd does not report how close it is to the limit.
        command::run("systemctl", &["reset-failed", "--", unit])?;
    }
    let words: &[&str] = match verb {
        Verb::Start if is_broken_timer(&before) => &["restart"],
        Verb::Start => &["start"],
        Verb::Stop => &["stop"],
        Verb::Restart => &["restart"],
        Verb::Enable => return enable(unit).map(|()| Outcome::Updated),
        Verb::Disable => &["disable", "--quiet"],
        Verb::Reload => &["reload"],
    };
    let mut arguments = vec!["--no-ask-password"];
    arguments.extend(words);
    if no_block && verb != Verb::Disable {
        arguments.push("--no-block");
    }
    arguments.extend(["--", unit]);
    command::run_with("systemctl", &arguments, &[], limit).map_err(|failed| {
        if let Some(message) = starts.then(|| start_failure::setup_error(unit)).flatten() {
            return Failed::new(Kind::UnitSetupFailed, unit, message)
                .output(&log_excerpt::setup_failure(&journal(unit, since_ms)))
                .hint(format!(
                    "Correct the setting that `systemctl cat {unit}` shows on the host, and apply \
                     again. The service's binary never ran, so its data is not the cause."
                ));
        }
        let kind = match failed.0.kind() {
            Kind::Deadline => Kind::Deadline,
            _ => Kind::UnitFailed,
        };
        let message = match kind {
            Kind::Deadline => format!("{unit} did not {} within {} s", words[0], limit.as_secs()),
            _ => format!("systemctl {} {unit} failed", words[0]),
        };
        // For a failed service, systemctl's own output only points to the journal.
        let is_reason = |line: &&String| !line.starts_with("Job for ") && !line.starts_with("See ");
        let mut output: Vec<String> = failed.0.output.iter().filter(is_reason).cloned().collect();
        let log = journal(unit, since_ms);
        output.push(log_excerpt::relevant_lines(&log));
        let hint = if log_excerpt::shows_stale_data(&log) {
            "The member's data is older than the cluster expects. Apply again to replace the \
             member."
                .to_owned()
        } else {
            format!("Check `journalctl -u {unit}` on the host.")
        };
        Failed::new(kind, unit, message).hint(hint).output(&output.join("\n"))
    })?;
    if verb == Verb::Disable {
        sync_links()?;
    }
    if starts && !no_block && has_extension(unit, "timer") {
        check_scheduled(&one(unit)?)?;
    }
    Ok(Outcome::Updated)
}

/// Makes the links durable with which systemctl enables, disables and masks units. It does not sync
/// them itself.
pub(crate) fn sync_links() -> Result<(), Failed> {
    let units = Path::new("/etc/systemd/system");
    let entries = fs::read_dir(units).into_iter().flatten().flatten();
    let directories = entries
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|end| end == "wants") && path.is_dir());
    for directory in directories.chain([units.to_owned()]) {
        match atomic::sync_directory(&directory) {
            // A concurrent call may have disabled the last unit in it.
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(Failed::io("writing", &directory, &error));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Starting a timer succeeds even if it has no date in the future.
fn check_scheduled(timer: &UnitFact) -> Result<(), Failed> {
    if !is_broken_timer(timer) {
        return Ok(());
    }
    let name = &timer.name;
    let message = format!("timer {name} has no next run{}", start_failure::drop_ins(timer));
    Err(Failed::new(Kind::UnitFailed, name, message).hint(format!(
        "Correct the schedule that `systemctl cat {name}` shows on the host, and apply again."
    )))
}

/// Fills in why the units in `names` are not running, from their journals.
pub(crate) fn explain(facts: &mut [UnitFact], names: &[String]) {
    for fact in facts {
        let is_down = matches!(state(fact), ActiveState::Activating | ActiveState::Failed);
        if is_down && names.contains(&fact.name) {
            let setup_error = start_failure::setup_error(&fact.name);
            let log = journal(&fact.name, 0);
            fact.has_stale_data = (fact.restarts > 0 || fact.result != "success")
                && log_excerpt::shows_stale_data(&log);
            fact.reason = setup_error.clone().unwrap_or_else(|| {
                log_excerpt::relevant_lines(log_excerpt::current_attempts(&log, fact.restarts))
            });
            fact.setup_error = setup_error.unwrap_or_default();
        }
    }
}

/// Fills in what the running members in `names` have just logged about their peers. etcd
/// repeats a lasting error every 5 seconds.
pub(crate) fn add_peer_errors(facts: &mut [UnitFact], names: &[String]) {
    for fact in facts.iter_mut().filter(|fact| fact.main_pid != 0 && names.contains(&fact.name)) {
        fact.peer_errors = log_excerpt::peer_errors(&journal(&fact.name, clock::now_ms() - 15_000));
        fact.has_stalled_peer = log_excerpt::shows_stall(&fact.peer_errors);
    }
}

/// The end of a unit's journal; empty if there is no journal.
fn journal(unit: &str, since_ms: i64) -> String {
    let arguments =
        ["--unit", unit, "--no-pager", "--lines=200", "--output=short-unix", "--no-hostname"];
    log_excerpt::messages_since(
        &command::run("journalctl", &arguments).unwrap_or_default(),
        since_ms,
    )
}

/// Runs `systemctl daemon-reload`.
pub(crate) fn reload() -> Result<(), Failed> {
    static RELOAD: Batch<String> = Batch::new();
    RELOAD.run(&[], |_| command::run("systemctl", &["daemon-reload"])).map(drop)
}

/// Concurrent callers share one command, and its reload of systemd.
fn enable(unit: &str) -> Result<(), Failed> {
    static ENABLE: Batch<()> = Batch::new();
    ENABLE.run(&[unit.to_owned()], |all| {
        for_all(&["--no-ask-password", "enable", "--quiet"], all, DEFAULT_TIMEOUT)?;
        sync_links()
    })
}

/// Disables units. A [`reload`] must follow.
pub(crate) fn disable(units: &[String]) -> Result<(), Failed> {
    static DISABLE: Batch<()> = Batch::new();
    DISABLE.run(units, |all| {
        for_all(&["disable", "--quiet", "--no-reload"], all, DEFAULT_TIMEOUT)?;
        sync_links()
    })
}

/// Runs one systemctl command for all `units`, unless there are none.
pub(crate) fn for_all(words: &[&str], units: &[String], limit: Duration) -> Result<(), Failed> {
    if units.is_empty() {
        return Ok(());
    }
    let units: Vec<&str> = units.iter().map(String::as_str).collect();
    command::run_with("systemctl", &[words, &["--"], &units].concat(), &[], limit).map(drop)
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    fn fact(active_state: &str, unit_file_state: &str) -> UnitFact {
        UnitFact {
            active_state: active_state.to_owned(),
            unit_file_state: unit_file_state.to_owned(),
            ..UnitFact::default()
        }
    }

    #[test]
    fn skips_verbs_that_would_change_nothing() {
        for (verb, no_block, active_state, unit_file_state, needed) in [
            (Verb::Start, false, "inactive", "enabled", true),
            (Verb::Start, false, "active", "enabled", false),
            (Verb::Start, false, "activating", "enabled", true),
            (Verb::Start, true, "activating", "enabled", false),
            (Verb::Stop, false, "failed", "enabled", false),
            (Verb::Stop, false, "activating", "enabled", true),
            (Verb::Stop, false, "deactivating", "enabled", true),
            (Verb::Enable, false, "active", "disabled", true),
            (Verb::Disable, false, "inactive", "", false),
            (Verb::Disable, false, "inactive", "enabled-runtime", true),
            (Verb::Restart, false, "active", "enabled", true),
        ] {
            let fact = fact(active_state, unit_file_state);
            assert_eq!(is_needed(verb, no_block, &fact), needed, "{verb:?} {fact:?}");
        }
    }

    #[test]
    fn a_crash_looping_unit_is_reset_before_it_is_started() {
        for (verb, active_state, needs_reset) in [
            (Verb::Start, "failed", true),
            (Verb::Start, "activating", true),
            (Verb::Restart, "activating", true),
            (Verb::Restart, "active", true),
            (Verb::Start, "inactive", false),
            (Verb::Stop, "activating", false),
            (Verb::Enable, "failed", false),
        ] {
            let fact = fact(active_state, "enabled");
            assert_eq!(needs_reset_failed(verb, &fact), needs_reset, "{verb:?} {active_state}");
        }
    }

    #[test]
    fn a_timer_is_restarted_only_if_it_cannot_fire() {
        for (load_state, sub_state, is_broken) in [
            ("loaded", "waiting", false),
            ("loaded", "running", false),
            ("loaded", "elapsed", true),
            ("bad-setting", "waiting", true),
        ] {
            let timer = UnitFact {
                name: "a.timer".to_owned(),
                load_state: load_state.to_owned(),
                sub_state: sub_state.to_owned(),
                ..fact("active", "enabled")
            };
            assert_eq!(is_needed(Verb::Start, false, &timer), is_broken);
            assert_eq!(check_scheduled(&timer).is_err(), is_broken);
        }
    }

    #[test]
    fn a_running_unit_without_a_file_is_up() {
        let fact =
            UnitFact { load_state: "not-found".to_owned(), main_pid: 7, ..fact("inactive", "") };
        assert!(is_needed(Verb::Stop, false, &fact));
    }

    #[test]
    fn accepts_only_valid_unit_names() {
        for unit in ["etcd-k8s-1.service", "step-renew-k8s-peer.timer", "a@b.service"] {
            check_name(unit).expect(unit);
        }
        for unit in [
            "",
            ".service",
            "-x.service",
            "a b.service",
            "a.service;id",
            "ssh",
            "a/b.service",
            "*.service",
        ] {
            assert_error(check_name(unit), "not a valid unit name");
        }
    }
}
