//! Decides whether the revocation of a client certificate has reached enough members.

use std::collections::{BTreeMap, BTreeSet};

use formats::{
    etcd::quorum::Quorum,
    pki::{
        revocation::{list_path, to_wire},
        serial::Serial,
    },
};
use model::{Attr, AttributeName, Diagnostics};

use crate::name::Name;

/// The attribute that controls revocation, in every resource that has it.
pub const ATTRIBUTE: AttributeName = AttributeName::new("revoke_on_destroy");

/// Whether a resource with this value of [`ATTRIBUTE`] revokes.
pub fn is_enabled(attribute: &Attr<bool>) -> bool {
    attribute.known() != Some(&false)
}

/// The description of [`ATTRIBUTE`]. `others` names the other changes that revoke.
pub(crate) fn describe(others: &str) -> String {
    format!(
        "Whether destroying or replacing this resource \
         [revokes](../guides/certificates.md#revoke-certificates) every certificate that it has \
         issued. It also applies to {others}. Default: `true`."
    )
}

/// What a revocation achieved on a member's host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// The member rejects the certificate.
    Enforced,
    /// The member may have been started before it was configured to check.
    AwaitsRestart,
    /// The host has the serial number, but its member is not configured to check.
    Ignored,
    /// The host does not have this cluster.
    NoMember,
    /// The host could not be updated, for this reason.
    Failed(String),
}

impl Delivery {
    /// Whether the host has the serial number.
    pub fn is_stored(&self) -> bool {
        matches!(self, Self::Enforced | Self::AwaitsRestart | Self::Ignored)
    }
}

/// The errors and warnings about the deliveries, by host. A majority must have the revocation, so
/// that it survives every loss that the cluster survives. That is not demanded of a cluster which
/// `is_disposable`, because the revocation would block its destroy.
pub fn check_deliveries(
    cluster: &Name,
    serials: &BTreeSet<Serial>,
    deliveries: &BTreeMap<String, Delivery>,
    is_disposable: bool,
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
    let ignored = [hosts(&Delivery::AwaitsRestart), hosts(&Delivery::Ignored)].concat();
    let absent = hosts(&Delivery::NoMember);
    let by_hand = format!(
        "Unless the cluster is destroyed, add these lines to {} on a current member's host, and \
         apply the cluster:\n  {}",
        list_path(cluster),
        to_wire(serials).join("\n  ")
    );
    let mut diagnostics = Diagnostics::default();
    if !ignored.is_empty() {
        diagnostics
            .warning(
                ATTRIBUTE,
                format!("Cluster {cluster} does not check for revoked certificates"),
                format!(
                    "The revocation is stored, but the members on {} may still accept the \
                     certificate.",
                    ignored.join(", ")
                ),
            )
            .hint(
                "Remove certificate_revocation = false from the cluster if it is set. Otherwise \
                 change its restart_trigger, and apply.",
            );
    }
    let no_member = absent.iter().map(|host| format!("{host}: no member"));
    let missed = failed.iter().cloned().chain(no_member).collect::<Vec<_>>().join("; ");
    let stored = deliveries.values().filter(|delivery| delivery.is_stored()).count();
    if Quorum::of(deliveries.len()).is_met_by(stored) {
        if !missed.is_empty() {
            diagnostics.warning(
                ATTRIBUTE,
                format!("The revocation did not reach every member of cluster {cluster}"),
                format!(
                    "The certificate is accepted until an apply of the cluster reaches {missed}."
                ),
            );
        }
        return diagnostics;
    }
    let summary = format!("The revocation did not reach a majority of cluster {cluster}");
    // A cluster that is on none of its hosts may have been destroyed.
    if is_disposable || absent.len() == deliveries.len() {
        let detail = format!("The members may still accept the certificate. It missed {missed}.");
        diagnostics.warning(ATTRIBUTE, summary, detail).hint(by_hand);
    } else {
        let detail = format!("The certificate stays in the state. The revocation missed {missed}.");
        diagnostics.error(ATTRIBUTE, summary, detail).hint(
            "Apply again when those hosts are reachable. If the members have changed or are lost, \
             keep the certificate until the cluster's apply is complete. To go on without \
             revoking it, apply revoke_on_destroy = false first.",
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
        let diagnostics = check_deliveries(
            &cluster,
            &[1.into()].into(),
            &hosts.into_iter().zip(deliveries).collect(),
            false,
        );
        diagnostics.0.iter().map(model::Diagnostic::is_error).collect()
    }

    #[test]
    fn a_destroy_needs_a_majority_that_stores_the_revocation() {
        let down = || Delivery::Failed("connection timed out".to_owned());
        assert_eq!(errors([Enforced, Enforced, Enforced]), [true; 0]);
        assert_eq!(errors([NoMember, NoMember, NoMember]), [false]);
        assert_eq!(errors([Enforced, Enforced, NoMember]), [false]);
        assert_eq!(errors([Enforced, NoMember, NoMember]), [true]);
        assert_eq!(errors([Enforced, NoMember, down()]), [true]);
        assert_eq!(errors([Enforced, Enforced, down()]), [false]);
        assert_eq!(errors([Enforced, down(), down()]), [true]);
        assert_eq!(errors([Enforced, Enforced, Ignored]), [false]);
    }

    #[test]
    fn a_cluster_that_may_be_destroyed_gets_a_warning_with_the_serial_number() {
        let cluster = Name::parse("k8s").expect("a name");
        let down = BTreeMap::from([("a".to_owned(), Delivery::Failed("timed out".to_owned()))]);
        let diagnostics = check_deliveries(&cluster, &[255.into()].into(), &down, true);
        assert!(!diagnostics.has_errors());
        assert!(diagnostics.0[0].detail().ends_with("\n  00000000000000ff"));
    }
}
