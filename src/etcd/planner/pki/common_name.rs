//! The common name of a client certificate, which etcd uses as the user name.

use formats::pki::role::{self, ROOT_USER, Role};
use model::{AttributeName, Diagnostics};

use crate::name::Name;

/// The attribute, in every resource that has it.
const ATTRIBUTE: AttributeName = AttributeName::new("common_name");

/// The description that the resource and the ephemeral resource `etcd_client_certificate` share.
pub const DESCRIPTION: &str = "Common name of the certificate. If \
                               [authentication](../guides/authentication.md) is enabled, it is the \
                               client's etcd user. Set it to `\"\"` for a certificate without a \
                               common name, for a client that logs in with a password. `root` and \
                               other names under `etcd.internal` are reserved. Default: \
                               `<cluster>.client.etcd.internal`.";

/// `ub-common-name` of RFC 5280.
const MAX_LENGTH: usize = 64;

/// The common name for a client of `cluster`, or an empty string for none. Reports an invalid or
/// reserved name at `common_name`.
pub fn read(given: Option<&str>, cluster: &Name, diagnostics: &mut Diagnostics) -> String {
    let default = role::common_name(cluster, Role::Client);
    match given {
        Some(given) if given != default => {
            check(Some(given), diagnostics);
            if role::is_reserved(given) {
                diagnostics.error(
                    ATTRIBUTE,
                    "Reserved common name",
                    format!(
                        "Names under etcd.internal identify members, CAs and the clients of other \
                         clusters, so a client cannot have \"{given}\". Choose another name."
                    ),
                );
            }
            given.to_owned()
        }
        _ => default,
    }
}

/// The checks that do not depend on the cluster, which may be unknown at plan time.
pub fn check(given: Option<&str>, diagnostics: &mut Diagnostics) {
    let Some(given) = given else { return };
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:@".contains(&byte);
    if given == ROOT_USER {
        diagnostics
            .error(
                ATTRIBUTE,
                "Reserved common name",
                "The etcd user root is the provider's own identity, so no client certificate can \
                 have this name.",
            )
            .hint(
                "For an administrative client, choose another name and give that user the role \
                 root in etcd_rbac.",
            );
    } else if (given.len() > MAX_LENGTH && !role::is_reserved(given))
        || !given.bytes().all(is_plain)
    {
        diagnostics.error(
            ATTRIBUTE,
            "Invalid common name",
            format!(
                "{given:?} is not a valid common name. Use at most {MAX_LENGTH} ASCII letters, \
                 digits and the characters - _ . : @, or an empty string for a certificate \
                 without a common name."
            ),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_for_k8s(given: Option<&str>) -> Result<String, String> {
        let mut diagnostics = Diagnostics::default();
        let name = read(given, &Name::parse("k8s").expect("a name"), &mut diagnostics);
        diagnostics.0.pop().map_or(Ok(name), |diagnostic| Err(diagnostic.summary))
    }

    #[test]
    fn defaults_to_the_shared_name_of_the_cluster() {
        assert_eq!(read_for_k8s(None).as_deref(), Ok("k8s.client.etcd.internal"));
        for name in ["", "patroni", "system:api@a.example", "k8s.client.etcd.internal"] {
            assert_eq!(read_for_k8s(Some(name)).as_deref(), Ok(name));
        }
    }

    #[test]
    fn rejects_the_administrator_and_the_names_of_others() {
        for name in ["root", "k8s.server.etcd.internal", "events.client.ETCD.internal."] {
            assert_eq!(read_for_k8s(Some(name)), Err("Reserved common name".to_owned()));
        }
        for name in ["root ", "root\0", "a,CN=root", "r\u{43e}ot", &"a".repeat(65)] {
            assert_eq!(read_for_k8s(Some(name)), Err("Invalid common name".to_owned()));
        }
    }
}
