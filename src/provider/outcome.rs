//! The results of reading, creating, updating and deleting a resource, in the form that Core wants.

use tf_plugin::{
    Diagnostics, Value,
    provider::{Change, Current, Outcome},
};

use crate::{context::Setup, import};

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
        let outcome = without_hosts(&change(&prior, &planned)).expect("no host is needed");
        assert_eq!(outcome.state, stored);
        // With something else beside them that needs hosts.
        let more = object(Value::unknown(), Value::Bool(true), 2);
        assert!(without_hosts(&change(&prior, &more)).is_none());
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
