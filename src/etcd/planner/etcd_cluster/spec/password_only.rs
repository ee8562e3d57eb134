//! What password-only clients require of the rest of the configuration (ADR 25).

use model::{AttributeName, Diagnostics};

use crate::etcd_cluster::spec::{Spec, config::Config};

pub(crate) const ATTRIBUTE: AttributeName = Config::CLIENT_ADMISSION;
pub(crate) const SETTING: &str = "client_admission = \"password\"";

/// Reports each unmet requirement as an error.
pub(super) fn is_valid(spec: &Spec, diagnostics: &mut Diagnostics) -> bool {
    if !spec.is_password_only {
        return true;
    }
    let mut refuse = |summary: &str, cause: &str, hint: &str| {
        diagnostics.error(ATTRIBUTE, format!("{SETTING} {summary}"), cause).hint(hint);
    };
    if !spec.is_root() {
        refuse(
            "requires authentication",
            "Without a certificate, only etcd's authentication protects the data.",
            &format!(
                "First apply admin_user = \"root\" and an etcd_rbac, without take_over. Then set \
                 {SETTING}."
            ),
        );
    }
    if spec.migration.joins() {
        refuse(
            "cannot be set together with join_endpoints",
            "The old members do not have the key that verifies the provider's tokens.",
            "Finish the migration, and remove join_endpoints first.",
        );
    }
    if spec.migration.plaintext_client_port.is_some() {
        refuse(
            "cannot be set together with plaintext_client_port",
            "Passwords and tokens would cross the network unencrypted.",
            "Move all clients to TLS, and remove plaintext_client_port first.",
        );
    }
    if !spec.options.get("auth-token").is_empty() {
        refuse(
            "cannot be set together with auth-token",
            "The provider configures the members' tokens, and authenticates with them.",
            "Remove auth-token from extra_options. auth-token-ttl sets the lifetime of tokens.",
        );
    }
    for (option, value) in [("enable-pprof", "true"), ("log-level", "debug")] {
        if spec.options.get(option).trim_matches('"') == value {
            refuse(
                &format!("cannot be set together with {option} = \"{value}\""),
                "With this option, etcd serves diagnostic data below /debug/ to clients that have \
                 not logged in.",
                &format!("Remove {option} from extra_options."),
            );
        }
    }
    !diagnostics.has_errors()
}
