//! Observing hosts, and what the user is told of those that do not answer.

use std::time::Duration;

use host::proto::ObserveRequest;
use planner::{name::NodeKey, observation::facts::Fact};
use tf_plugin::{Diagnostic, Diagnostics, Severity};

use crate::{
    lifecycle::diagnostics::{HostError, ToDiagnostic, sentence},
    remote::{facts::Facts, hosts::Hosts},
};

/// Limit for looking at hosts within a plan: warnings come from it, no facts.
const PROBE: Duration = Duration::from_secs(20);

/// Looks at hosts for a creation that is planned. Hosts that are away are left to the planner's
/// warning; whatever a person must mend is an error now.
pub(crate) async fn probe(
    hosts: &Hosts,
    owner: &str,
    request: impl Fn(&NodeKey) -> ObserveRequest,
    diagnostics: &mut Diagnostics,
) -> Facts {
    let (mut facts, failures) = hosts.observe_all(owner, PROBE, request).await;
    for error in failures.iter().filter(|error| !hosts.may_be_booting(error)) {
        let Some(key) = error.key() else { continue };
        let host = &hosts.target(key).host;
        diagnostics.push(error.diagnostic(format!("Cannot manage host {host}")));
        facts.remove(key);
    }
    facts
}

/// Looks at hosts before a creation: all must be there.
///
/// # Errors
/// One diagnostic for each host that is not.
pub(crate) async fn observe(
    hosts: &Hosts,
    owner: &str,
    limit: Duration,
    request: impl Fn(&NodeKey) -> ObserveRequest,
) -> Result<Facts, Diagnostics> {
    let (facts, failures) = hosts.observe_all(owner, limit, request).await;
    let diagnostics = unseen(hosts, &facts, &failures);
    if diagnostics.has_errors() {
        Err(diagnostics)
    } else {
        Ok(facts)
    }
}

/// One error for each host that was not seen.
pub(crate) fn unseen(hosts: &Hosts, facts: &Facts, failures: &[HostError]) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for error in failures {
        let host = error
            .key()
            .map_or("", |key| hosts.target(key).host.as_str());
        diagnostics.push(error.diagnostic(format!("Cannot manage host {host}")));
    }
    for (key, fact) in facts {
        let is_told = failures.iter().any(|error| error.key() == Some(key));
        if let (Fact::Unknown(why), false) = (fact, is_told) {
            let host = &hosts.target(key).host;
            diagnostics.error(format!("Cannot manage host {host}"), why.clone());
        }
    }
    diagnostics
}

/// Warnings about hosts that were not seen in a refresh, with what a person can do about each. A host
/// that answers and whose records cannot be read is an error: nothing there mends itself. So is one that
/// shows another key than the known one: an attacker answers, or the host was installed anew, and a plan on
/// what was last seen there would be wrong in both cases.
pub(crate) fn warn_unseen(
    hosts: &Hosts,
    facts: &Facts,
    failures: &[HostError],
    what: &str,
) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for (key, fact) in facts {
        let Fact::Unknown(why) = fact else { continue };
        let error = failures.iter().find(|error| error.key() == Some(key));
        let is_broken = error.is_some_and(HostError::is_broken);
        let is_wrong_key = error.is_some_and(HostError::is_wrong_key);
        let came_to = if is_wrong_key {
            "presented an unexpected host key"
        } else if is_broken {
            "cannot be managed"
        } else {
            "could not be observed"
        };
        let summary = format!(
            "{what}: host {} of node \"{key}\" {came_to}",
            hosts.target(key).host
        );
        let mut diagnostic = match error {
            Some(error) => error.diagnostic(summary),
            None => Diagnostic::error(summary, sentence(why)),
        };
        if is_broken || is_wrong_key {
            diagnostics.push(diagnostic);
            continue;
        }
        diagnostic.severity = Severity::Warning;
        diagnostic.detail = format!("Its last known state is used. {}", diagnostic.detail);
        diagnostics.push(diagnostic);
    }
    diagnostics
}
