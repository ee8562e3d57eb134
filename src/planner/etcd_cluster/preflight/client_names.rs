//! What clients notice when `verify_client_name` changes.

use crate::{
    etcd_cluster::{change::Desired, spec::ClientNames},
    problem::Problems,
};

/// Warns once, in the plan that causes the effect.
pub(super) fn warn(before: Option<&Desired>, desired: &Desired, problems: &mut Problems) {
    let (name, issuer) = (&desired.name, &desired.issuer.name);
    let former = before.map_or(ClientNames::Verified, |before| before.client_names);
    let (summary, detail) = match (former, desired.client_names) {
        (ClientNames::Verified, ClientNames::Any) => (
            format!("Cluster {name} will accept every client certificate from CA {issuer}"),
            "This includes the members and clients of the CA's other clusters.\nHint: Remove verify_client_name when \
             every client has a certificate from this provider.",
        ),
        (ClientNames::Any, ClientNames::Verified) => (
            format!("Cluster {name} will reject client certificates without its client name"),
            "Certificates that the previous tool requested do not have that name.\nHint: First give every client an \
             etcd_client_certificate or an etcd_signed_certificate.",
        ),
        _ => return,
    };
    problems.warning(&["verify_client_name"], summary, detail);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::{
        fixture::{desired, key},
        render::files::effective,
    };

    #[test]
    fn only_the_client_port_stops_checking_names_and_the_plan_says_so() {
        let verified = desired(3);
        let any = verified.with(|next| next.client_names = ClientNames::Any);
        let options = |desired: &Desired| effective(desired, &key("1"), &desired.nodes[&key("1")]);
        let mut expected = options(&verified);
        assert!(
            expected
                .remove("client-transport-security.allowed-hostname")
                .is_some()
        );
        assert_eq!(options(&any), expected);
        let count = |before: Option<&Desired>, desired: &Desired| {
            let mut problems = Problems::default();
            warn(before, desired, &mut problems);
            problems.0.len()
        };
        assert_eq!([count(None, &any), count(Some(&any), &verified)], [1, 1]);
        assert_eq!([count(None, &verified), count(Some(&any), &any)], [0, 0]);
    }
}
