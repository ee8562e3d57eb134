//! Waiting for machines that the same apply has just created.

use std::{collections::BTreeMap, time::Duration};

use formats::unit_state::{ActiveState, UnitFileState};
use futures::future::join_all;
use host::{
    SshTarget,
    proto::{FileQuery, ObserveRequest, ObserveResponse, file_fact::Kind},
    rpc,
};
use model::{Diagnostic, Diagnostics};
use planner::config::{node::NodeConfig, nodes::NODES, timeouts::Operation};
use runtime::diagnostics::chain;
use tokio::time::{Instant, sleep, timeout};

use crate::context::Context;

/// cloud-init links the status file when it starts, and the result file when its last stage ends.
const CLOUD_INIT_STATUS: &str = "/run/cloud-init/status.json";
const CLOUD_INIT_RESULT: &str = "/run/cloud-init/result.json";
const CLOUD_INIT_FINAL_UNIT: &str = "cloud-final.service";

/// Exists while systemd-logind has a shutdown or reboot scheduled.
const SCHEDULED_SHUTDOWN: &str = "/run/systemd/shutdown/scheduled";

const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// cloud-init's `power_state` reboots only after cloud-init has exited.
const REBOOT_GRACE: Duration = Duration::from_secs(3);

/// How long cloud-init may take to set a password after sshd has started.
const PASSWORD_GRACE: Duration = Duration::from_mins(1);
const OBSERVE_TIMEOUT: Duration = Duration::from_secs(30);

/// Waits until each host accepts the login and has finished cloud-init. Returns a warning for each
/// host that did not within `limit`. Errors are left to the operation that follows, which meets
/// them again.
pub(super) async fn wait(
    context: &Context,
    nodes: &BTreeMap<String, NodeConfig>,
    limit: Duration,
    operation: Operation,
) -> Diagnostics {
    let waits = nodes.iter().map(|(key, node)| async move {
        let target = context.target(node).ok()?;
        let mut reason = "it did not answer".to_owned();
        let evidence = if node.machine.is_some() { Boot::Possible } else { Boot::Unlikely };
        let ready = until_ready(context, &target, evidence, &mut reason);
        let mut stop = context.stop.subscribe();
        tokio::select! {
            _ = stop.wait_for(|is_stopped| *is_stopped) => return None,
            ready = timeout(limit, ready) => ready.err()?,
        };
        let summary = format!("Host {} was not ready within {} s", node.host, limit.as_secs());
        let detail = format!("The last check found: {reason}.");
        let hint = format!("If it needs longer to boot, raise timeouts.{operation}.");
        Some(Diagnostic::warning(summary, detail).with_hint(hint).at(NODES.key(key)))
    });
    let mut diagnostics = Diagnostics::new();
    for warning in join_all(waits).await.into_iter().flatten() {
        diagnostics.push(warning);
    }
    diagnostics
}

/// Whether a host is booting, and may therefore accept a password that it has rejected. On any
/// other host, more attempts would lock the account.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Boot {
    Unlikely,
    /// Its node has `machine`, which is worth one more attempt.
    Possible,
    /// Its node has `machine`, and the host was unreachable during this wait.
    Observed,
}

async fn until_ready(
    context: &Context,
    target: &SshTarget,
    mut boot: Boot,
    last_reason: &mut String,
) {
    let started = Instant::now();
    let mut pause = FIRST_PAUSE;
    let mut has_waited = false;
    loop {
        let mut obstacle = check(context, target, &mut boot, has_waited).await;
        if obstacle.is_none() && has_waited {
            sleep(REBOOT_GRACE).await;
            obstacle = check(context, target, &mut boot, true).await;
        }
        let Some(reason) = obstacle else { return };
        let elapsed_s = started.elapsed().as_secs();
        tracing::info!("waiting for the host {} ({elapsed_s} s so far): {reason}", target.host);
        *last_reason = reason;
        has_waited = true;
        sleep(pause).await;
        pause = LONGEST_PAUSE.min(pause * 2);
    }
}

/// Why the host is not ready; `None` if it is, or if waiting cannot help.
async fn check(
    context: &Context,
    target: &SshTarget,
    boot: &mut Boot,
    is_booting: bool,
) -> Option<String> {
    let mut login = context.pool.retry(target, *boot == Boot::Observed).await;
    if *boot == Boot::Possible
        && login.as_ref().is_err_and(|error| error.is_wrong_password() && error.may_be_booting())
    {
        sleep(PASSWORD_GRACE).await;
        login = context.pool.retry(target, true).await;
    }
    let node = match login {
        Ok(node) => node,
        Err(error) if error.is_wrong_password() && *boot != Boot::Observed => return None,
        Err(error) => {
            if error.is_unreachable() && *boot == Boot::Possible {
                *boot = Boot::Observed;
            }
            return error.may_be_booting().then(|| chain(&error));
        }
    };
    let query = |path: &str| FileQuery { path: path.to_owned(), content: false };
    let request = ObserveRequest {
        files: [CLOUD_INIT_STATUS, CLOUD_INIT_RESULT, SCHEDULED_SHUTDOWN].map(query).to_vec(),
        units: vec![CLOUD_INIT_FINAL_UNIT.to_owned()],
        ..ObserveRequest::default()
    };
    let call = node.call_within(OBSERVE_TIMEOUT, "Observe", rpc!(observe, request));
    match call.await {
        Ok(facts) => obstacle(&facts, is_booting).map(str::to_owned),
        Err(error) => (is_booting || error.is_lost()).then(|| error.to_string()),
    }
}

fn obstacle(facts: &ObserveResponse, is_booting: bool) -> Option<&'static str> {
    let exists =
        |path| facts.files.iter().any(|file| file.path == path && file.kind() != Kind::Absent);
    let will_finish = facts.units.iter().any(|unit| match ActiveState::parse(&unit.active_state) {
        ActiveState::Inactive => UnitFileState::parse(&unit.unit_file_state).is_enabled_now(),
        state => state == ActiveState::Activating,
    });
    if exists(CLOUD_INIT_STATUS) && !exists(CLOUD_INIT_RESULT) && will_finish {
        return Some("cloud-init is still running");
    }
    // On a host that is not booting, a shutdown may be scheduled for tomorrow.
    (is_booting && exists(SCHEDULED_SHUTDOWN)).then_some("a reboot is scheduled")
}

#[cfg(test)]
mod tests {
    use host::proto::{FileFact, UnitFact};

    use super::*;

    #[test]
    fn waits_only_for_a_cloud_init_that_can_finish() {
        let waits = |paths: &[&str], state: &str, file_state: &str, is_booting| {
            let file = |path: &&str| FileFact {
                path: (*path).to_owned(),
                kind: Kind::Link.into(),
                ..FileFact::default()
            };
            let facts = ObserveResponse {
                files: paths.iter().map(file).collect(),
                units: vec![UnitFact {
                    active_state: state.to_owned(),
                    unit_file_state: file_state.to_owned(),
                    ..UnitFact::default()
                }],
                ..ObserveResponse::default()
            };
            obstacle(&facts, is_booting).is_some()
        };
        assert!(waits(&[CLOUD_INIT_STATUS], "inactive", "enabled", false));
        assert!(waits(&[CLOUD_INIT_STATUS], "activating", "enabled", false));
        assert!(!waits(&[CLOUD_INIT_STATUS], "inactive", "masked", false));
        assert!(!waits(&[CLOUD_INIT_STATUS], "failed", "enabled", false));
        assert!(!waits(&[CLOUD_INIT_STATUS, CLOUD_INIT_RESULT], "activating", "enabled", false));
        assert!(!waits(&[], "inactive", "enabled", true));
        assert!(waits(&[SCHEDULED_SHUTDOWN], "active", "enabled", true));
        assert!(!waits(&[SCHEDULED_SHUTDOWN], "active", "enabled", false));
    }
}
