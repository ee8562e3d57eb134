//! Decides whether a revocation has reached enough members for a destroy to proceed.

use std::collections::BTreeMap;

use formats::{
    etcd::{configuration::Configuration, quorum::Quorum},
    pki::revocation::{OPTION, list_path},
};
use model::{AttributeName, Diagnostics};

use crate::name::Name;

/// The attribute that asks for a revocation, in every resource that has it.
pub const ATTRIBUTE: AttributeName = AttributeName::new("revoke_on_destroy");

/// The description of [`ATTRIBUTE`], with a `note` before the default.
pub(crate) fn describe(note: &str) -> String {
    format!(
        "Whether destroying this resource \
         [revokes](../guides/certificates.md#revoke-client-certificates) every certificate that \
         it has issued. The cluster must set `certificate_revocation`. {note}Default: `false`."
    )
}

/// What a revocation achieved on a member's host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// The member rejects the certificate.
    Enforced,
    /// The host has the serial number, but its member is not configured to check.
    Ignored,
    /// The host does not have this cluster.
    NoMember,
    /// The host could not be updated, for this reason.
    Failed(String),
}

impl Delivery {
    /// The result on a host whose list was updated, and whose member has this configuration file.
    pub fn recorded(configuration: &str) -> Self {
        let option = format!("{}.{}", OPTION.0, OPTION.1);
        if Configuration::parse(configuration).get(&option).is_some() {
            Self::Enforced
        } else {
            Self::Ignored
        }
    }
}

/// The errors and warnings about the deliveries, by host. A majority must have the revocation, so
/// that it survives every loss that the cluster survives.
pub fn check_deliveries(
    cluster: &Name,
    serial: u64,
    deliveries: &BTreeMap<String, Delivery>,
) -> Diagnostics {
    let hosts = |expected: &Delivery| -> Vec<&str> {
        let found = deliveries.iter().filter(|(_, found)| *found == expected);
        found.map(|(host, _)| host.as_str()).collect()
    };
    let reason = |(host, delivery): (&String, &Delivery)| match delivery {
        Delivery::Failed(why) => Some(format!("{host}: {why}")),
        _ => None,
    };
    let failed: Vec<String> = deliveries.iter().filter_map(reason).collect();
    let enforced = hosts(&Delivery::Enforced);
    let ignored = hosts(&Delivery::Ignored);
    let absent = hosts(&Delivery::NoMember);
    let instead = "To destroy it without revoking it, apply revoke_on_destroy = false first.";
    let mut diagnostics = Diagnostics::default();
    if !absent.is_empty() {
        diagnostics
            .warning(
                ATTRIBUTE,
                format!("The revocation found no member of cluster {cluster} on some hosts"),
                format!(
                    "Serial number {serial:016x} was not revoked on {}. If the members have moved \
                     to other hosts, they may still accept the certificate.",
                    absent.join(", ")
                ),
            )
            .hint(format!(
                "Unless the cluster was destroyed, add the line {serial:016x} to {} on a current \
                 member's host, and apply the cluster.",
                list_path(cluster)
            ));
    }
    if !ignored.is_empty() {
        diagnostics
            .error(
                ATTRIBUTE,
                format!("Cluster {cluster} does not check for revoked certificates"),
                format!(
                    "The members on {} still accept the certificate, which stays in the state.",
                    ignored.join(", ")
                ),
            )
            .hint(format!(
                "Apply certificate_revocation = true to the cluster, and destroy the certificate \
                 again. {instead}"
            ));
    } else if absent.len() == deliveries.len() {
        // The cluster may have been destroyed, which must not block this destroy.
    } else if !Quorum::of(deliveries.len()).is_met_by(enforced.len()) {
        let no_member = absent.iter().map(|host| format!("{host}: no member"));
        let missed: Vec<String> = failed.iter().cloned().chain(no_member).collect();
        diagnostics
            .error(
                ATTRIBUTE,
                format!("The revocation did not reach a majority of cluster {cluster}"),
                format!("{}. The certificate stays in the state.", missed.join("; ")),
            )
            .hint(format!(
                "Destroy it again when those hosts are reachable. If the members have changed, \
                 first apply the certificate with the cluster's current `cluster` value. {instead}"
            ));
    } else if !failed.is_empty() {
        diagnostics.warning(
            ATTRIBUTE,
            format!("The revocation did not reach every member of cluster {cluster}"),
            format!(
                "{}. Those members accept the certificate until the next apply of the cluster \
                 that reaches them.",
                failed.join("; ")
            ),
        );
    }
    diagnostics
}

#[cfg(test)]
mod tests {
    use super::{
        Delivery::{Enforced, Ignored, NoMember},
        *,
    };

    /// Whether each problem is an error.
    fn errors(deliveries: [Delivery; 3]) -> Vec<bool> {
        let hosts = ["a", "b", "c"].map(str::to_owned);
        let cluster = Name::parse("k8s").expect("a name");
        let diagnostics =
            check_deliveries(&cluster, 1, &hosts.into_iter().zip(deliveries).collect());
        diagnostics.0.iter().map(model::Diagnostic::is_error).collect()
    }

    #[test]
    fn a_destroy_needs_a_majority_that_enforces_the_revocation() {
        let down = || Delivery::Failed("connection timed out".to_owned());
        assert_eq!(errors([Enforced, Enforced, Enforced]), [true; 0]);
        assert_eq!(errors([NoMember, NoMember, NoMember]), [false]);
        assert_eq!(errors([Enforced, Enforced, NoMember]), [false]);
        assert_eq!(errors([Enforced, NoMember, NoMember]), [false, true]);
        assert_eq!(errors([Enforced, NoMember, down()]), [false, true]);
        assert_eq!(errors([Enforced, Enforced, down()]), [false]);
        assert_eq!(errors([Enforced, down(), down()]), [true]);
        assert_eq!(errors([Enforced, Enforced, Ignored]), [true]);
    }

    #[test]
    fn a_host_without_a_member_is_reported_with_the_serial_number() {
        let cluster = Name::parse("k8s").expect("a name");
        let diagnostics =
            check_deliveries(&cluster, 255, &BTreeMap::from([("a".to_owned(), NoMember)]));
        let detail = &diagnostics.0[0].detail();
        assert!(detail.starts_with("Serial number 00000000000000ff was not revoked on a."));
    }
}
