//! What `password_only_clients` requires of the rest of the configuration (ADR 25).

use model::Problems;
use semver::Version;

use crate::{etcd_cluster::spec::Spec, release::version};

/// The attribute.
pub(crate) const ATTRIBUTE: &str = "password_only_clients";

/// Reports each unmet requirement as an error.
pub(super) fn is_valid(spec: &Spec, problems: &mut Problems) -> bool {
    if !spec.is_password_only {
        return true;
    }
    let mut refuse = |summary: &str, detail: String| {
        problems.error(&[ATTRIBUTE], format!("{ATTRIBUTE} {summary}"), detail);
    };
    if !spec.is_root() {
        refuse(
            "requires authentication",
            format!(
                "Without a certificate, only etcd's authentication protects the data.\nHint: First apply admin_user = \
                 \"root\" and an etcd_rbac, without take_over. Then set {ATTRIBUTE}."
            ),
        );
    }
    if spec.migration.joins() {
        refuse(
            "cannot be set together with join_endpoints",
            "The old members do not have the key that verifies the provider's tokens.\nHint: Finish the migration, and \
             remove join_endpoints first."
                .to_owned(),
        );
    }
    if spec.migration.plaintext_client_port.is_some() {
        refuse(
            "cannot be set together with plaintext_client_port",
            "Passwords and tokens would cross the network unencrypted.\nHint: Move all clients to TLS, and remove \
             plaintext_client_port first."
                .to_owned(),
        );
    }
    if let Some(line) = version::line(&spec.version).filter(|line| spec.version.patch < line.floor)
    {
        refuse(
            &format!(
                "requires etcd {} or later",
                Version::new(3, line.minor, line.floor)
            ),
            format!(
                "Anyone who can reach the client port could exploit the vulnerabilities of etcd {}: {}.\nHint: Upgrade to \
                 {} first.",
                spec.version,
                line.advisories,
                line.newest_version()
            ),
        );
    }
    if !spec.options.get("auth-token").is_empty() {
        refuse(
            "cannot be set together with auth-token",
            "The provider configures the members' tokens, and authenticates with them.\nHint: Remove auth-token from \
             extra_options. auth-token-ttl sets the lifetime of tokens."
                .to_owned(),
        );
    }
    for (option, value) in [("enable-pprof", "true"), ("log-level", "debug")] {
        if spec.options.get(option).trim_matches('"') == value {
            refuse(
                &format!("cannot be set together with {option} = \"{value}\""),
                format!(
                    "With this option, etcd serves diagnostic data below /debug/ to clients that have not logged \
                     in.\nHint: Remove {option} from extra_options."
                ),
            );
        }
    }
    !problems.has_errors()
}
