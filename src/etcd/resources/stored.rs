//! Reads the arguments that any release has stored: in a state, on a host, or in a CA's register.
//!
//! An attribute that the schema no longer has would be dropped silently. For example, a cluster
//! with `verify_client_name = false` would seem to admit only its own clients, and no plan would
//! say who loses access. So each such attribute is translated here, and nowhere else.

use model::{Type, Value, json};
use planner::etcd_cluster::Config;
use serde_json::Value as Json;

/// The deleted attributes of a cluster, each with the value that selected a `client_admission`.
/// The first match applies.
const ADMISSIONS: [(&str, bool, &str); 2] =
    [("password_only_clients", true, "password"), ("verify_client_name", false, "ca")];

/// Decodes the stored values of a resource of type `ty`.
///
/// # Errors
/// A message with the path of the value that has the wrong type.
pub(crate) fn arguments(stored: &Json, ty: &Type) -> Result<Value, String> {
    let mut stored = stored.clone();
    if let Some((.., admission)) = ADMISSIONS.iter().find(|(name, set, _)| stored[name] == *set) {
        stored[Config::CLIENT_ADMISSION.as_str()] = (*admission).into();
    }
    json::from_json(&stored, ty)
}

/// Whether the stored `cluster` output lacks the ID and the certificate names, as in the earliest
/// states. The next refresh adds them.
pub(crate) fn lacks_certificate_names(state: &Config) -> bool {
    state.cluster.known().is_some_and(|handle| handle.id.is_null())
}

#[cfg(test)]
mod tests {
    use model::Model as _;
    use serde_json::json;

    use super::*;

    #[test]
    fn deleted_attributes_keep_their_meaning() {
        for (stored, expected) in [
            (json!({"verify_client_name": false, "client_admission": null}), Some("ca")),
            (json!({"verify_client_name": false, "password_only_clients": true}), Some("password")),
            (json!({"verify_client_name": true, "password_only_clients": false}), None),
            (json!({"verify_client_name": null, "client_admission": "ca"}), Some("ca")),
        ] {
            let values = arguments(&stored, &Config::block().ty()).expect("valid arguments");
            assert_eq!(Config::of(&values).client_admission.as_deref(), expected, "{stored}");
        }
    }
}
