//! Observes hosts, and reports those that do not respond.

use std::{collections::BTreeSet, time::Duration};

use host::proto::ObserveRequest;
use model::{Diagnostic, Diagnostics, Severity};
use planner::{
    config::{
        node::{NODES, NodeConfig},
        nodes::Nodes,
    },
    lifecycle::on_hosts::{OnHosts, View, titled},
    name::NodeKey,
    observation::facts::Fact,
};
use runtime::diagnostics::{HostError, ToDiagnostic, by_cause, sentence};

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
    diagnostics: &mut Diagnostics,
) -> Facts {
    let (mut facts, failures) = observe_hosts(hosts, owner, PROBE_TIMEOUT, request).await;
    let mut errors = Vec::new();
    for error in failures.iter().filter(|error| !hosts.may_be_booting(error)) {
        let Some(key) = error.key() else { continue };
        let target = hosts.target(key);
        let is_optional = target.profile.is_read_only || hosts.context().is_preview(target);
        if error.is_wrong_key() || !is_optional {
            errors.push((
                &*target.host,
                error.diagnostic(format!("Cannot manage host {}", target.host)),
            ));
            facts.remove(key);
        }
    }
    diagnostics.extend(once_per_cause(errors));
    facts
}

fn once_per_cause(diagnostics: Vec<(&str, Diagnostic)>) -> Diagnostics {
    let merged = |(hosts, mut first): (Vec<&str>, Diagnostic)| {
        if hosts.len() > 1 {
            first.cause = format!("{} The same applies to {}.", first.cause, hosts[1..].join(", "));
        }
        first
    };
    Diagnostics(
        by_cause(diagnostics, |diagnostic| &diagnostic.cause).into_iter().map(merged).collect(),
    )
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
) -> Result<Facts, Diagnostics> {
    let (facts, failures) = observe_hosts(hosts, owner, limit, request).await;
    let diagnostics = unobserved(hosts, &facts, &failures);
    if diagnostics.has_errors() { Err(diagnostics) } else { Ok(facts) }
}

/// The errors of the hosts that could not be observed.
pub(crate) fn unobserved(hosts: &Hosts, facts: &Facts, failures: &[HostError]) -> Diagnostics {
    let mut errors = Vec::new();
    for error in failures {
        let host = error.key().map_or("", |key| hosts.target(key).host.as_str());
        errors.push((host, error.diagnostic(format!("Cannot manage host {host}"))));
    }
    for (key, fact) in facts {
        let is_reported = failures.iter().any(|error| error.key() == Some(key));
        if !is_reported && let Fact::Unknown(why) = fact {
            let host = &hosts.target(key).host;
            errors.push((host, Diagnostic::error(format!("Cannot manage host {host}"), why)));
        }
    }
    once_per_cause(errors)
}

/// Warns about the hosts that a refresh could not observe. Two cases are errors. Unreadable records
/// do not repair themselves. A host key mismatch means an attacker or a reinstalled host, and a
/// plan based on the last known state would be wrong for both. A refresh cannot see whether
/// `host_key` changes, so it leaves that error to [`refuse_wrong_keys`].
pub(crate) fn warn_unobserved<D: OnHosts>(
    hosts: &Hosts,
    view: &View<D>,
    failures: &[HostError],
) -> Diagnostics {
    let what = titled::<D>(view.desired.name().as_str());
    let mut diagnostics = Diagnostics::new();
    let mut warnings = Vec::new();
    for (key, fact) in &view.observed.hosts {
        let Fact::Unknown(why) = fact else { continue };
        let target = hosts.target(key);
        let error = failures.iter().find(|error| error.key() == Some(key));
        let host = target.host.as_str();
        let Some(error) = error.filter(|error| !error.is_unreachable()) else {
            let impact = view.desired.diagnose(&view.observed).impacts.remove(key);
            let warning = hosts.context().dead_hosts.lock().warn(&what, host, why, impact);
            let hint = error.map_or_default(|error| sentence(&error.hint()));
            warnings
                .extend(warning.map(|one| (host, one.at(NODES.key(key.as_str())).with_hint(hint))));
            continue;
        };
        let is_broken = error.is_broken() || error.is_read_only_key();
        let is_wrong_key = error.is_wrong_key();
        let mut diagnostic = error.diagnostic(if is_wrong_key {
            format!("{what}: host {host} of node \"{key}\" presented an unexpected host key")
        } else if is_broken {
            format!("{what}: host {host} of node \"{key}\" cannot be managed")
        } else {
            format!("Host {host} could not be observed")
        });
        if is_wrong_key && let Some(expected) = target.host_key.clone() {
            hosts
                .context()
                .wrong_keys
                .lock()
                .insert((target.host.clone(), expected), diagnostic.clone());
        } else if is_broken || is_wrong_key {
            diagnostics.push(diagnostic);
            continue;
        }
        diagnostic.severity = Severity::Warning;
        diagnostic.cause.insert_str(0, "Its last known state is used. ");
        warnings.push((host, diagnostic));
    }
    diagnostics.extend(once_per_cause(warnings));
    diagnostics
}

/// The nodes whose hosts [`warn_unobserved`] has reported as unreachable in this run.
pub(super) fn reported_unreachable(hosts: &Hosts) -> BTreeSet<NodeKey> {
    let reported = hosts.context().dead_hosts.lock();
    hosts.keys().filter(|key| reported.has(&hosts.target(key).host)).cloned().collect()
}

/// An error for each node that still has a `host_key` that its host did not present during the
/// refresh.
pub(super) fn refuse_wrong_keys(context: &Context, nodes: &Nodes, diagnostics: &mut Diagnostics) {
    let wrong_keys = context.wrong_keys.lock();
    let error = |node: &NodeConfig| {
        wrong_keys.get(&(node.host.clone(), node.host_key.as_ref()?.parse().ok()?)).cloned()
    };
    for error in nodes.entries.values().filter_map(error) {
        diagnostics.push(error);
    }
}
