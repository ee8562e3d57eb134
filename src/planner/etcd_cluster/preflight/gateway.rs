//! What clients notice when the HTTP gateway is switched on or off.

use crate::{etcd_cluster::change::Desired, problem::Problems};

/// Warns once, in the plan that causes the effect.
pub(crate) fn warn(before: Option<&Desired>, desired: &Desired, problems: &mut Problems) {
    let name = &desired.name;
    let had_gateway = before.map(|before| before.has_gateway);
    let had_constraints = before.is_some_and(|before| before.constrains_names());
    let mut warn = |summary: String, detail: &str| {
        problems.warning(&["http_gateway"], summary, detail);
    };
    match (had_gateway, desired.has_gateway) {
        (Some(true), false) => warn(
            format!("Cluster {name} will stop serving the HTTP gateway"),
            "Clients that use JSON over HTTP, such as Patroni and APISIX, can no longer connect. gRPC clients are not \
             affected.",
        ),
        (Some(_), true) if desired.constrains_names() && !had_constraints => warn(
            format!("Cluster {name} will reject client certificates with additional names"),
            "With the HTTP gateway, members accept a certificate only if the cluster's client name is its only subject \
             alternative name. That holds for all certificates from this provider, unless `sans` is set.\nHint: Remove \
             `sans` from every etcd_client_certificate of this cluster, and apply that first.",
        ),
        _ => {}
    }
    // An imported CA has signed other certificates too, and its `issuer` looks like that of a generated CA.
    let trusts_the_same = |before: &Desired| {
        before.constrains_names()
            && before.issuer.fingerprint == desired.issuer.fingerprint
            && (before.trusted_roots.is_set() || !desired.trusted_roots.is_set())
    };
    if desired.constrains_names() && !before.is_some_and(trusts_the_same) {
        warn(
            format!("Cluster {name} will accept certificates without subject alternative names"),
            "The HTTP gateway isolates clusters with name constraints, which do not apply to a certificate without DNS \
             names, IP addresses, email addresses and URIs. This provider issues no such certificate, but an imported \
             CA, an external CA or a CA in trusted_roots may have; kubeadm's client certificates are an example.\nHint: \
             No action is needed if the cluster trusts only keys that an etcd_step_ca generated. Otherwise, check that \
             no such certificate exists, or first rotate to a new etcd_step_ca without an import.",
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::desired;

    #[test]
    fn warns_only_in_the_plan_that_causes_the_effect() {
        let summaries = |before: Option<&Desired>, desired: &Desired| {
            let mut problems = Problems::default();
            warn(before, desired, &mut problems);
            let summaries = problems.0.into_iter().map(|problem| problem.summary);
            summaries.collect::<Vec<_>>().join("; ")
        };
        let off = desired(3);
        let on = off.with(|next| next.has_gateway = true);
        let rotated = on.with(|next| next.issuer.fingerprint = Some("another root".to_owned()));
        assert_eq!(summaries(None, &off), "");
        for unchanged in [&off, &on, &rotated] {
            assert_eq!(summaries(Some(unchanged), unchanged), "");
        }
        assert_eq!(
            summaries(Some(&off), &on),
            "Cluster k8s will reject client certificates with additional names; \
             Cluster k8s will accept certificates without subject alternative names"
        );
        assert_eq!(
            summaries(Some(&on), &off),
            "Cluster k8s will stop serving the HTTP gateway"
        );
        for before in [None, Some(&on)] {
            assert_eq!(
                summaries(before, &rotated),
                "Cluster k8s will accept certificates without subject alternative names"
            );
        }
    }
}
