//! Announces who gains or loses access, by comparing the policies before and after a change.

use model::{Diagnostics, Path};

use crate::etcd_cluster::{
    preflight::View,
    spec::access::{Access, AccessPolicy, Admission, Caller},
    state::cluster::ClusterState,
};

pub(crate) fn announce(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let before = view.before.as_ref();
    let desired = &view.desired;
    let new = desired.access();
    if let Some(flaw) = new.combination_warning() {
        diagnostics.push(flaw);
    }
    // A new cluster is compared with one that admits only its own clients.
    let closed = AccessPolicy {
        admission: Admission::ClientName,
        has_plaintext_port: false,
        has_other_signers: false,
        ..new
    };
    let old = before.map_or(closed, |before| before.access());
    let has_other_ca =
        before.is_some_and(|before| before.issuer.fingerprint != desired.issuer.fingerprint);
    let has_other_roots =
        before.is_some_and(|before| before.trusted_roots != desired.trusted_roots);
    let mut gains = Vec::new();
    let mut losses = Vec::new();
    for caller in Caller::ALL {
        if caller == Caller::RevokedClient && !old.checks_revocation && !new.checks_revocation {
            continue;
        }
        let was = match caller {
            // With another CA or other roots, these callers hold other certificates than before.
            Caller::Nameless | Caller::NeighbourClient | Caller::NeighbourMember
                if has_other_ca || has_other_roots =>
            {
                if own_access(new, caller) == Access::Rejected {
                    own_access(old, caller)
                } else {
                    Access::Rejected
                }
            }
            Caller::OtherSigner if has_other_roots && own_access(new, caller) == Access::Root => {
                Access::Rejected
            }
            _ => own_access(old, caller),
        };
        let is = own_access(new, caller);
        if is > was {
            gains.push(caller);
        } else if is < was && before.is_some() {
            losses.push(caller);
        }
    }
    if before.is_none() && view.answers.is_root_new && !new.has_other_signers {
        // The provider issues no certificate without names.
        gains.retain(|caller| {
            *caller != Caller::Nameless || new.admission != Admission::Constrained
        });
    }
    if gains.is_empty() && losses.is_empty() {
        return;
    }
    let mut roots = Caller::ALL.to_vec();
    roots.retain(|caller| new.of(*caller) == Access::Root);
    let mut lines = Vec::new();
    for (title, callers) in
        [("Gain access", &gains), ("Lose access", &losses), ("Can act as root", &roots)]
    {
        let labels: Vec<_> = callers.iter().map(|caller| caller.label()).collect();
        lines.extend((!labels.is_empty()).then(|| format!("{title}: {}.", labels.join("; "))));
    }
    // The previous tool's certificates lose access only if they have names.
    if new.admission == Admission::Constrained
        && old.admission != new.admission
        && !gains.contains(&Caller::Nameless)
    {
        lines.push(format!("Keep access: {}.", Caller::Nameless.label()));
        gains.push(Caller::Nameless);
    }
    let hints = gains.iter().filter_map(|caller| gain_hint(*caller, new));
    let hints: Vec<_> =
        hints.chain(losses.iter().filter_map(|caller| loss_hint(*caller, new))).collect();
    let what = if before.is_some() {
        "changes who has access"
    } else {
        "admits more than its own clients"
    };
    diagnostics
        .warning(Path::NONE, format!("Cluster {} {what}", desired.name), lines.join("\n"))
        .hint(hints.join(" "));
}

/// A caller's access, except what it shares with [`Caller::Anonymous`].
fn own_access(policy: AccessPolicy, caller: Caller) -> Access {
    match policy.of(caller) {
        Access::MustLogIn if !matches!(caller, Caller::Anonymous | Caller::HttpClient) => {
            Access::Rejected
        }
        access => access,
    }
}

fn gain_hint(caller: Caller, policy: AccessPolicy) -> Option<&'static str> {
    Some(match (caller, policy.admission) {
        (Caller::Member, _) if policy.are_members_root => {
            "Give each service that uses a member's certificate an etcd_client_certificate. \
             Members keep their keys, so if one was ever copied off its host, replace that member \
             first."
        }
        (Caller::RevokedClient, _) => {
            "Only a rotation of the CA keeps withdrawn certificates out without revocation."
        }
        (Caller::Nameless, Admission::Constrained) => {
            "This provider issues no certificate without names. If the cluster trusts an imported \
             or external CA, check that it has issued none; kubeadm does."
        }
        (Caller::Anonymous, Admission::Password) => {
            "Keys need a login, but anyone can try passwords and read /metrics, so restrict the \
             port with a firewall."
        }
        _ => return None,
    })
}

fn loss_hint(caller: Caller, policy: AccessPolicy) -> Option<&'static str> {
    Some(match (caller, policy.admission) {
        (Caller::OwnClient, _) => {
            "First give every client a password in etcd_rbac, and add a user with the role root \
             for operators. kube-apiserver cannot log in with a password."
        }
        (Caller::PasswordUser, _) => {
            "First give each password user an etcd_client_certificate with an empty common_name."
        }
        (Caller::HttpClient, _) => "To keep HTTP clients, set http_gateway = true.",
        (Caller::ClientWithSans, Admission::Constrained) => {
            "First remove sans from every etcd_client_certificate of this cluster."
        }
        (Caller::PreviousClient, Admission::ClientName | Admission::Constrained) => {
            "First give each of these clients an etcd_client_certificate."
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::{
        etcd_cluster::{
            Desired,
            fixture::{desired, run_check},
            spec::ClientNames,
        },
        observation::observed::Observed,
    };

    fn announced(before: Option<&Desired>, after: &Desired) -> String {
        let mut diagnostics = Diagnostics::default();
        run_check(announce, before, after, &Observed::default(), &mut diagnostics);
        assert!(!diagnostics.has_errors());
        let texts: Vec<_> = diagnostics
            .0
            .iter()
            .map(|diagnostic| format!("{}\n{}\n", diagnostic.summary, diagnostic.detail()))
            .collect();
        texts.concat()
    }

    fn combination(bits: u8) -> Desired {
        desired(3).with(|next| {
            next.has_gateway = bits & 1 != 0;
            next.checks_revocation = bits & 2 != 0;
            next.admin_user = (bits & 4 != 0).then(|| "root".to_owned());
            next.client_names =
                if bits & 8 == 0 { ClientNames::Verified } else { ClientNames::Any };
            next.is_password_only = bits & 16 != 0;
        })
    }

    #[test]
    fn no_change_between_two_combinations_identifies_a_new_caller_unannounced() {
        let all: Vec<_> = (0..32).map(combination).collect();
        for (before, after) in
            all.iter().flat_map(|before| all.iter().map(move |after| (before, after)))
        {
            let text = announced(Some(before), after);
            let gains = text.lines().find(|line| line.starts_with("Gain")).unwrap_or_default();
            for caller in Caller::ALL {
                let (was, is) = (before.access().of(caller), after.access().of(caller));
                let exists = caller != Caller::RevokedClient
                    || before.checks_revocation
                    || after.checks_revocation;
                if exists && is >= Access::User {
                    assert_eq!(gains.contains(caller.label()), is > was, "{caller:?}: {text}");
                }
            }
        }
    }

    #[test]
    fn names_who_gains_who_loses_and_who_is_root() {
        let changes = [(0, 1), (2, 0), (0, 4), (4, 12), (6, 22), (21, 4)];
        let texts = changes
            .map(|(before, after)| announced(Some(&combination(before)), &combination(after)));
        expect![[r"
            Cluster k8s changes who has access
            Gain access: HTTP clients, such as Patroni; certificates without subject alternative names.
            Lose access: client certificates with additional names.
            Hint: This provider issues no certificate without names. If the cluster trusts an imported or external CA, check that it has issued none; kubeadm does. First remove sans from every etcd_client_certificate of this cluster.

            Cluster k8s changes who has access
            Gain access: withdrawn client certificates; certificates of removed members.
            Hint: Only a rotation of the CA keeps withdrawn certificates out without revocation.

            Cluster k8s changes who has access
            Gain access: certificates of members; certificates of removed members.
            Can act as root: certificates of members; certificates of removed members.
            Hint: Give each service that uses a member's certificate an etcd_client_certificate. Members keep their keys, so if one was ever copied off its host, replace that member first.

            Other clusters of the CA can administer this cluster
            Members accept every certificate of the CA. The members of any cluster with admin_user are root here too, and its clients get the roles of the user with their common name.
            Hint: Admit only this cluster's certificates once all clients have one. Until then, keep other clusters off this CA.
            Cluster k8s changes who has access
            Gain access: clients of the CA's other clusters; members of the CA's other clusters; certificates without subject alternative names; certificates that a previous tool requested.
            Can act as root: certificates of members; certificates of removed members; members of the CA's other clusters.

            Cluster k8s changes who has access
            Gain access: users with a password but no certificate; anyone who can reach the port.
            Lose access: clients that a certificate identifies; client certificates with additional names; certificates of members.
            Hint: Keys need a login, but anyone can try passwords and read /metrics, so restrict the port with a firewall. First give every client a password in etcd_rbac, and add a user with the role root for operators. kube-apiserver cannot log in with a password.

            Cluster k8s changes who has access
            Gain access: clients that a certificate identifies; client certificates with additional names; certificates of members; certificates of removed members.
            Lose access: HTTP clients, such as Patroni; users with a password but no certificate; anyone who can reach the port.
            Can act as root: certificates of members; certificates of removed members.
            Hint: Give each service that uses a member's certificate an etcd_client_certificate. Members keep their keys, so if one was ever copied off its host, replace that member first. To keep HTTP clients, set http_gateway = true. First give each password user an etcd_client_certificate with an empty common_name.
        "]].assert_eq(&texts.join("\n"));
    }

    #[test]
    fn a_first_apply_with_the_gateway_has_no_warning() {
        let gateway = combination(1);
        let mut view = View::of(gateway.clone(), Observed::default());
        view.answers.is_root_new = true;
        let mut diagnostics = Diagnostics::new();
        announce(&view, &ClusterState::new(&gateway, &view.observed), &mut diagnostics);
        assert_eq!(diagnostics, Diagnostics::new());
    }

    #[test]
    fn a_new_cluster_or_ca_announces_only_foreign_callers() {
        assert_eq!(announced(None, &combination(6)), "");
        let gateway = combination(1);
        assert_eq!(announced(Some(&gateway), &gateway), "");
        let rotated =
            gateway.with(|next| next.issuer.fingerprint = Some("another root".to_owned()));
        for before in [None, Some(&gateway)] {
            assert!(
                announced(before, &rotated)
                    .contains("Gain access: certificates without subject alternative names.")
            );
        }
    }

    #[test]
    fn checking_names_with_the_gateway_says_that_nameless_certificates_still_pass() {
        assert!(
            announced(Some(&combination(9)), &combination(1))
                .contains("Keep access: certificates without")
        );
    }
}
