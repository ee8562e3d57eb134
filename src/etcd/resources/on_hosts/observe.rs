//! Observes hosts, and reports those that do not respond.

use std::time::Duration;

use formats::mutex::held;
use host::proto::ObserveRequest;
use model::{Path, Problem, Problems, Severity};
use planner::{
    config::{node::NodeConfig, nodes::Nodes},
    name::NodeKey,
    observation::facts::Fact,
};
use runtime::diagnostics::{HostError, ToProblem, sentence};

use crate::{
    context::Context,
    remote::{
        facts::Facts,
        hosts::{Hosts, observe_hosts},
    },
};

/// Timeout for observing hosts during a plan. The result yields diagnostics and is not stored.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

/// Observes the hosts of a planned creation. The planner warns about unreachable hosts, and
/// anything that the user must fix is an error.
pub(crate) async fn probe(
    hosts: &Hosts,
    owner: &str,
    request: impl Fn(&NodeKey) -> ObserveRequest,
    diagnostics: &mut Problems,
) -> Facts {
    let (mut facts, failures) = observe_hosts(hosts, owner, PROBE_TIMEOUT, request).await;
    for error in failures.iter().filter(|error| !hosts.may_be_booting(error)) {
        let Some(key) = error.key() else { continue };
        let target = hosts.target(key);
        if error.is_wrong_key() || !hosts.context().is_preview(target) {
            diagnostics.push(error.problem(format!("Cannot manage host {}", target.host)));
            facts.remove(key);
        }
    }
    facts
}

/// Observes the hosts before a creation, which requires all of them.
///
/// # Errors
/// One diagnostic for each host that could not be observed.
pub(crate) async fn observe(
    hosts: &Hosts,
    owner: &str,
    limit: Duration,
    request: impl Fn(&NodeKey) -> ObserveRequest,
) -> Result<Facts, Problems> {
    let (facts, failures) = observe_hosts(hosts, owner, limit, request).await;
    let diagnostics = unobserved(hosts, &facts, &failures);
    if diagnostics.has_errors() { Err(diagnostics) } else { Ok(facts) }
}

/// One error for each host that could not be observed.
pub(crate) fn unobserved(hosts: &Hosts, facts: &Facts, failures: &[HostError]) -> Problems {
    let mut diagnostics = Problems::new();
    for error in failures {
        let host = error.key().map_or("", |key| hosts.target(key).host.as_str());
        diagnostics.push(error.problem(format!("Cannot manage host {host}")));
    }
    for (key, fact) in facts {
        let is_reported = failures.iter().any(|error| error.key() == Some(key));
        if let (Fact::Unknown(why), false) = (fact, is_reported) {
            let host = &hosts.target(key).host;
            diagnostics.error(Path::NONE, format!("Cannot manage host {host}"), why.clone());
        }
    }
    diagnostics
}

/// Warns about the hosts that a refresh could not observe. Two cases are errors. Unreadable records
/// do not repair themselves. A host key mismatch means an attacker or a reinstalled host, and a
/// plan based on the last known state would be wrong for both. A refresh cannot see whether
/// `host_key` changes, so it leaves that error to [`refuse_wrong_keys`].
pub(crate) fn warn_unobserved(
    hosts: &Hosts,
    facts: &Facts,
    failures: &[HostError],
    what: &str,
) -> Problems {
    let mut diagnostics = Problems::new();
    for (key, fact) in facts {
        let Fact::Unknown(why) = fact else { continue };
        let error = failures.iter().find(|error| error.key() == Some(key));
        let is_broken = error.is_some_and(HostError::is_broken);
        let is_wrong_key = error.is_some_and(HostError::is_wrong_key);
        let outcome = if is_wrong_key {
            "presented an unexpected host key"
        } else if is_broken {
            "cannot be managed"
        } else {
            "could not be observed"
        };
        let summary =
            format!("{what}: host {} of node \"{key}\" {outcome}", hosts.target(key).host);
        let mut diagnostic = match error {
            Some(error) => error.problem(summary),
            None => Problem::error(summary, sentence(why)),
        };
        let target = hosts.target(key);
        if let Some(expected) = target.host_key.clone().filter(|_| is_wrong_key) {
            held(&hosts.context().wrong_keys)
                .insert((target.host.clone(), expected), diagnostic.clone());
        } else if is_broken || is_wrong_key {
            diagnostics.push(diagnostic);
            continue;
        }
        diagnostic.severity = Severity::Warning;
        diagnostic.cause.insert_str(0, "Its last known state is used. ");
        diagnostics.push(diagnostic);
    }
    diagnostics
}

/// An error for each node that still has a `host_key` that its host did not present during the
/// refresh.
pub(super) fn refuse_wrong_keys(context: &Context, nodes: &Nodes, diagnostics: &mut Problems) {
    let wrong_keys = held(&context.wrong_keys);
    let error = |node: &NodeConfig| {
        wrong_keys.get(&(node.host.clone(), node.host_key.as_ref()?.parse().ok()?)).cloned()
    };
    for error in nodes.entries.values().filter_map(error) {
        diagnostics.push(error);
    }
}
