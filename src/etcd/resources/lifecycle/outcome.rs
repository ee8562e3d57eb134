//! Builds the results of read, create, update and delete for Core.

use model::{Problems, Value};
use runtime::config::settings::with_settings;
use tf_plugin::provider::{Change, Current, Outcome};

use crate::lifecycle::identity;

/// An object with its identity.
pub(crate) fn present(state: Value, private: Vec<u8>, diagnostics: Problems) -> Outcome {
    let identity = identity::of(&state);
    Outcome {
        state,
        private,
        identity,
        diagnostics,
    }
}

/// Whether a plan changes the settings. If so and the resource is unhealthy, `status` becomes
/// unknown, which defers a postcondition on it until the settings have been stored.
pub(crate) fn stores_settings(prior: &Value, planned: &mut Value) -> bool {
    let is_stored = with_settings(prior, planned) != *prior;
    if is_stored && planned.get("status").as_str() != Some("ready") {
        planned.set("status", Value::unknown());
    }
    is_stored
}

/// The result of an update that needs no host: either the plan is wholly known, or only settings
/// change.
pub(crate) fn without_hosts(change: &Change) -> Option<Outcome> {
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
        .then(|| present(state, change.private.clone(), Problems::new()))
}

/// The result for an object that no longer exists.
pub(crate) fn removed(diagnostics: Problems) -> Outcome {
    Outcome {
        state: Value::Null,
        private: Vec::new(),
        identity: Value::Null,
        diagnostics,
    }
}

/// The result of a creation. A failed creation stores nothing, so nothing is tainted.
pub(crate) fn created(result: Result<Outcome, Problems>) -> Outcome {
    result.unwrap_or_else(Outcome::failed)
}

/// The result of an update. After an error, only the settings change.
pub(crate) fn updated(change: Change, result: Result<Outcome, Problems>) -> Outcome {
    result.unwrap_or_else(|diagnostics| {
        let state = with_settings(&change.prior, &change.planned);
        present(state, change.private, diagnostics)
    })
}

/// The result of a deletion. After an error the object stays in the state, and the next deletion
/// resumes.
pub(crate) fn deleted(current: Current, result: Result<Problems, Problems>) -> Outcome {
    match result {
        Ok(diagnostics) => removed(diagnostics),
        Err(diagnostics) => Outcome::unchanged(current, diagnostics),
    }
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
    fn settings_are_stored_without_hosts_and_despite_failures() {
        let sick = || Value::string("2 of 3 members healthy");
        let prior = object(sick(), Value::Null, 1);
        let mut planned = object(sick(), Value::Bool(true), 1);
        assert!(stores_settings(&prior, &mut planned));
        assert!(
            planned.get("status").is_unknown(),
            "a postcondition cannot stop the plan"
        );
        let stored = object(sick(), Value::Bool(true), 1);
        let outcome = without_hosts(&change(&prior, &planned)).expect("no host is needed");
        assert_eq!(outcome.state, stored);
        // The settings change together with something that needs the hosts.
        let more = object(Value::unknown(), Value::Bool(true), 2);
        assert!(without_hosts(&change(&prior, &more)).is_none());
        let failed = updated(change(&prior, &more), Err(Problems::new()));
        assert_eq!(failed.state, stored);
    }

    #[test]
    fn status_stays_known_if_healthy_or_settings_are_unchanged() {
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
