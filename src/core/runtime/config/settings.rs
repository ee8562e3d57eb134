//! Attributes that an update stores without touching a host.

use model::Value;

/// Attributes that affect only later runs, not the hosts. They are stored even if the update fails,
/// because they are needed to delete a resource whose hosts are permanently lost.
pub const SETTINGS: [&str; 5] = [
    "deletion_protection",
    "delete_data",
    "forget_unreachable",
    "final_snapshot",
    "timeouts",
];

/// The prior state with the planned settings.
pub fn with_settings(prior: &Value, planned: &Value) -> Value {
    let mut state = prior.clone();
    for name in SETTINGS {
        let attributes = prior.as_map();
        if attributes.is_some_and(|attributes| attributes.contains_key(name)) {
            state.set(name, planned.get(name).clone());
        }
    }
    state
}
