//! Closes the client connections of members, which ends the access that an apply has withdrawn.

use std::time::Duration;

use futures::future::join_all;
use host::{
    proto::{MaintainRequest, Outcome, maintain_request::Work},
    rpc,
};
use model::{Diagnostic, Diagnostics};
use planner::name::NodeKey;

use super::hosts::Hosts;

/// Lets the clients of one member reconnect before those of the next have to.
const PAUSE: Duration = Duration::from_millis(250);

/// `members` has the path of each one's configuration file. A failure is a warning.
pub(crate) async fn close(hosts: &Hosts, members: Vec<(&NodeKey, String)>) -> Diagnostics {
    // The timeouts of unreachable hosts pass at the same time.
    let connected = join_all(members.iter().map(|(key, _)| hosts.node(key))).await;
    let mut failures = Vec::new();
    let mut has_closed_any = false;
    for ((key, configuration_path), connected) in members.into_iter().zip(connected) {
        if has_closed_any {
            tokio::time::sleep(PAUSE).await;
        }
        let work = Work::CloseConnections.into();
        let request = MaintainRequest { work, configuration_path, ..MaintainRequest::default() };
        let closed = match connected {
            Ok(_) => hosts.call(key, "Maintain", rpc!(maintain, request)).await,
            Err(error) => Err(error),
        };
        has_closed_any = closed.as_ref().is_ok_and(|reply| reply.outcome() == Outcome::Updated);
        if let Err(error) = closed {
            failures.push(format!("node {key} ({}): {}", hosts.target(key).host, error.line()));
        }
    }
    if failures.is_empty() {
        return Diagnostics::new();
    }
    let detail = format!(
        "{}. If such a member is running, its open connections and watches keep the access that \
         was withdrawn.",
        failures.join("; ")
    );
    Diagnostic::warning("Client connections could not be closed", detail)
        .with_hint("A restart closes them: change the cluster's restart_trigger, and apply.")
        .into()
}
