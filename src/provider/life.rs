//! What the lives of all resources have in common: refusing to work unconfigured, looking before a
//! creation, results in the form that Core wants.

use std::{sync::Arc, time::Duration};

use host::proto::ObserveRequest;
use planner::{facts::Fact, name::NodeKey};
use tf_plugin::{
    Diagnostic, Diagnostics, Severity, Value,
    provider::{Change, Current, Outcome},
};

use crate::{
    context::{Context, Setup},
    executor::Limits,
    facts::Facts,
    hosts::Hosts,
    import,
    report::{HostError, ToDiagnostic, sentence},
    timeouts,
};

/// Limit for looking at hosts within a plan: warnings come from it, no facts.
const PROBE: Duration = Duration::from_secs(20);

/// The configured provider, or why there is none.
pub(crate) fn ready(setup: &Setup) -> Result<Arc<Context>, Diagnostics> {
    match setup {
        Setup::Ready(context) => Ok(Arc::clone(context)),
        Setup::Unknown => Err(Diagnostic::error(
            "The provider's configuration is not known yet",
            "Something in the provider block is made by this same apply. Apply that first (with \
             -target), or use values that are known.",
        )
        .into()),
        Setup::Missing => Err(Diagnostic::error(
            "The provider is not configured",
            "Core asked for work before it configured the provider. Please report this.",
        )
        .into()),
    }
}

/// The object as it was, with a warning that it was not read.
pub(crate) fn not_read(setup: &Setup, current: Current) -> Outcome {
    let mut diagnostics = Diagnostics::new();
    if matches!(setup, Setup::Unknown) {
        diagnostics.warning(
            "Hosts were not looked at",
            "The provider's configuration is not wholly known during this plan, so the last known state \
             is used.",
        );
    }
    Outcome::unchanged(current, diagnostics)
}

/// Only what stops: warnings about a configuration are validation's to tell, once.
pub(crate) fn errors(diagnostics: &Diagnostics) -> Diagnostics {
    let mut errors = Diagnostics::new();
    for diagnostic in diagnostics
        .iter()
        .filter(|found| found.severity == Severity::Error)
    {
        errors.push(diagnostic.clone());
    }
    errors
}

/// An object with its identity.
pub(crate) fn made(state: Value, private: Vec<u8>, diagnostics: Diagnostics) -> Outcome {
    let identity = import::identity_of(&state);
    Outcome {
        state,
        private,
        identity,
        diagnostics,
    }
}

/// Attributes about later runs, and not about hosts. They are stored whatever else fails: a resource whose
/// hosts are gone for good can be deleted only with them.
const SETTINGS: [&str; 5] = [
    "deletion_protection",
    "delete_data",
    "forget_unreachable",
    "final_snapshot",
    "timeouts",
];

/// An object with the settings that are planned for it.
pub(crate) fn with_settings(prior: &Value, planned: &Value) -> Value {
    let mut state = prior.clone();
    for name in SETTINGS {
        let attributes = prior.as_map();
        if attributes.is_some_and(|attributes| attributes.contains_key(name)) {
            state.set(name, planned.get(name).clone());
        }
    }
    state
}

/// Whether a plan stores settings. If something is wrong, it leaves the status open then: a postcondition on
/// it would stop the plan, and comes after the settings are stored.
pub(crate) fn stores_settings(prior: &Value, planned: &mut Value) -> bool {
    let is_stored = with_settings(prior, planned) != *prior;
    if is_stored && planned.get("status").as_str() != Some("ready") {
        planned.set("status", Value::unknown());
    }
    is_stored
}

/// The answer to a change that leaves nothing to look at on hosts: what was planned is wholly known, or
/// settings are all of it.
pub(crate) fn settled(change: &Change) -> Option<Outcome> {
    let mut state = change.planned.clone();
    let stored = with_settings(&change.prior, &state);
    if state.get("status").is_unknown() {
        state.set("status", stored.get("status").clone());
        if state != stored {
            return None;
        }
    }
    state
        .is_wholly_known()
        .then(|| made(state, change.private.clone(), Diagnostics::new()))
}

/// An object that is not there any more.
pub(crate) fn gone(diagnostics: Diagnostics) -> Outcome {
    Outcome {
        state: Value::Null,
        private: Vec::new(),
        identity: Value::Null,
        diagnostics,
    }
}

/// The answer to a creation; one that failed leaves nothing in the state, so nothing is tainted.
pub(crate) fn created(result: Result<Outcome, Diagnostics>) -> Outcome {
    result.unwrap_or_else(Outcome::failed)
}

/// The answer to a change; with an error, the object stays as it was, but for its settings.
pub(crate) fn updated(change: Change, result: Result<Outcome, Diagnostics>) -> Outcome {
    result.unwrap_or_else(|diagnostics| {
        let state = with_settings(&change.prior, &change.planned);
        made(state, change.private, diagnostics)
    })
}

/// The answer to a removal; with an error, the object stays, and the next removal goes on.
pub(crate) fn deleted(current: Current, result: Result<Diagnostics, Diagnostics>) -> Outcome {
    match result {
        Ok(diagnostics) => gone(diagnostics),
        Err(diagnostics) => Outcome::unchanged(current, diagnostics),
    }
}

/// Limits of a run of an operation.
pub(crate) fn limits(context: &Context, values: &Value, operation: &str) -> Limits {
    Limits {
        timeout: timeouts::limit(values, operation),
        stop: context.stop.subscribe(),
    }
}

/// Looks at hosts for a creation that is planned. Hosts that are away are left to the planner's
/// warning; whatever a person must mend is an error now.
pub(crate) async fn probe(
    hosts: &Hosts,
    owner: &str,
    request: impl Fn(&NodeKey) -> ObserveRequest,
    diagnostics: &mut Diagnostics,
) -> Facts {
    let (mut facts, troubles) = hosts.observe_all(owner, PROBE, request).await;
    for error in troubles.iter().filter(|error| !error.is_unreachable()) {
        let Some(key) = error.key() else { continue };
        let host = &hosts.target(key).host;
        diagnostics.push(error.diagnostic(format!("Host {host} cannot be worked on")));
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
    let (facts, troubles) = hosts.observe_all(owner, limit, request).await;
    let diagnostics = unseen(hosts, &facts, &troubles);
    if diagnostics.has_errors() {
        Err(diagnostics)
    } else {
        Ok(facts)
    }
}

/// One error for each host that was not seen.
pub(crate) fn unseen(hosts: &Hosts, facts: &Facts, troubles: &[HostError]) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for error in troubles {
        let host = error
            .key()
            .map_or("", |key| hosts.target(key).host.as_str());
        diagnostics.push(error.diagnostic(format!("Host {host} cannot be worked on")));
    }
    for (key, fact) in facts {
        let is_told = troubles.iter().any(|error| error.key() == Some(key));
        if let (Fact::Unknown(why), false) = (fact, is_told) {
            let host = &hosts.target(key).host;
            diagnostics.error(format!("Host {host} cannot be worked on"), why.clone());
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
    troubles: &[HostError],
    what: &str,
) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for (key, fact) in facts {
        let Fact::Unknown(why) = fact else { continue };
        let error = troubles.iter().find(|error| error.key() == Some(key));
        let is_broken = error.is_some_and(HostError::is_broken);
        let is_wrong_key = error.is_some_and(HostError::is_wrong_key);
        let came_to = if is_wrong_key {
            "shows another host key than the known one"
        } else if is_broken {
            "cannot be worked on"
        } else {
            "was not seen"
        };
        let summary = format!(
            "{what}: host {} of node {key} {came_to}",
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
        diagnostic.detail = format!(
            "What it has is taken to be as it was last seen. {}",
            diagnostic.detail
        );
        diagnostics.push(diagnostic);
    }
    diagnostics
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(status: Value, forget: Value, port: i64) -> Value {
        Value::object([
            ("status", status),
            ("forget_unreachable", forget),
            ("port", Value::integer(port)),
        ])
    }

    fn change(prior: &Value, planned: &Value) -> Change {
        Change {
            prior: prior.clone(),
            planned: planned.clone(),
            config: planned.clone(),
            private: Vec::new(),
            identity: Value::Null,
        }
    }

    #[test]
    fn settings_are_stored_without_hosts_and_whatever_fails() {
        let sick = || Value::string("2 of 3 members healthy");
        let prior = object(sick(), Value::Null, 1);
        let mut planned = object(sick(), Value::Bool(true), 1);
        assert!(stores_settings(&prior, &mut planned));
        assert!(planned.get("status").is_unknown(), "no condition stops it");
        let stored = object(sick(), Value::Bool(true), 1);
        let outcome = settled(&change(&prior, &planned)).expect("no host is needed");
        assert_eq!(outcome.state, stored);
        // With something else beside them that needs hosts.
        let more = object(Value::unknown(), Value::Bool(true), 2);
        assert!(settled(&change(&prior, &more)).is_none());
        let failed = updated(change(&prior, &more), Err(Diagnostics::new()));
        assert_eq!(failed.state, stored);
    }

    #[test]
    fn the_status_stays_known_where_nothing_is_wrong_or_no_setting_changes() {
        let ready = object(Value::string("ready"), Value::Null, 1);
        let mut planned = object(Value::string("ready"), Value::Bool(true), 1);
        assert!(stores_settings(&ready, &mut planned));
        assert!(planned.is_wholly_known());
        let prior = object(Value::string("sick"), Value::Null, 1);
        let mut planned = object(Value::string("sick"), Value::Null, 2);
        assert!(!stores_settings(&prior, &mut planned));
        assert!(planned.is_wholly_known());
    }
}
