//! From findings to the next steps, in order.

use super::{
    checks::View,
    desired::Desired,
    findings::{findings, is_valid},
    step::Step,
};
use crate::{finding, observed::Observed, on_hosts::OnHosts as _, renewal::unrenewable};

/// Steps from `seen` to `desired`, in order, and what is waited on.
pub fn plan(desired: &Desired, seen: &Observed) -> (Vec<Step>, Vec<String>) {
    finding::plan(desired, seen, |key, host| findings(desired, key, host))
}

/// What is wanted, without the certificates that hosts have now if `renew_trigger` has changed.
pub fn renewing(view: &View) -> Desired {
    let mut wanted = view.wanted.clone();
    let before = view.before.as_ref().map(|before| &before.renew_trigger);
    if wanted.renew_trigger.is_some()
        && before.is_some_and(|before| *before != wanted.renew_trigger)
    {
        let present = wanted.nodes.keys().filter_map(|key| {
            view.seen
                .host(key)?
                .certificates
                .get(&wanted.certificate_file)
        });
        wanted.replaced = present.map(|fact| fact.fingerprint.clone()).collect();
    }
    wanted
}

/// The unit that this change reloads at its end: systemd watches the certificate, and not the roots.
pub fn reloaded(view: &View) -> Option<&str> {
    let has_other_roots = view.before.as_ref()?.trusted_roots != view.wanted.trusted_roots;
    view.wanted
        .reload_unit
        .as_deref()
        .filter(|_| has_other_roots)
}

/// What a creation is announced as, before any fact is known.
pub(super) fn announce_creation(desired: &Desired) -> Vec<String> {
    let nodes = desired.nodes.keys().map(|key| {
        let (called, cluster) = (desired.called(key), &desired.cluster.name);
        let with = if desired.has_timers {
            "with"
        } else {
            "without"
        };
        format!("issue a client certificate for cluster {cluster} on {called}, {with} a timer that renews it")
    });
    nodes.collect()
}

/// What differs on hosts that were seen, sorted, one fact each.
pub(super) fn drift(desired: &Desired, seen: &Observed) -> Vec<String> {
    let mut sentences = finding::drift(desired, seen, |key, host| findings(desired, key, host));
    let path = &desired.certificate_file;
    sentences.extend(desired.nodes.keys().filter_map(|key| {
        let host = seen.host(key)?;
        let why = unrenewable(path, host.certificates.get(path)?, host.now_ms)?;
        Some(format!("{}: {why}", desired.called(key)))
    }));
    sentences.sort();
    sentences
}

/// `ready`, or which hosts the cluster refuses.
pub(super) fn status(desired: &Desired, seen: &Observed) -> String {
    let keys = desired.nodes.keys();
    let refused = keys.filter(|key| !seen.host(key).is_some_and(|host| is_valid(desired, host)));
    let refused: Vec<String> = refused.map(|key| desired.called(key)).collect();
    if refused.is_empty() {
        "ready".to_owned()
    } else {
        format!("no valid certificate was seen on {}", refused.join(", "))
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::{
        etcd_client_certificate::fixture::{desired, host, seen},
        name::NodeKey,
        on_hosts::View,
    };

    fn steps(change: impl Fn(&mut crate::facts::HostFacts)) -> String {
        let desired = desired();
        let mut host = host(&desired);
        change(&mut host);
        let seen = seen(host);
        let (steps, blocked) = plan(&desired, &seen);
        assert_eq!(blocked, Vec::<String>::new());
        let mut lines = drift(&desired, &seen);
        lines.extend(steps.iter().map(ToString::to_string));
        lines.push(status(&desired, &seen));
        lines.join("\n")
    }

    #[test]
    fn nothing_is_left_to_do_after_an_apply() {
        assert_eq!(steps(|_| {}), "ready");
    }

    #[test]
    fn what_is_wrong_is_said_and_mended() {
        let path = desired().certificate_file;
        expect![[r#"
            1 (10.0.2.11): /etc/etcd-client/ssl/etcd-k8s-client.crt is no certificate
            issue the client certificate of 1
            no valid certificate was seen on 1 (10.0.2.11)"#]]
        .assert_eq(&steps(|host| {
            host.certificates.remove(&path);
        }));
        expect![[r#"
            1 (10.0.2.11): /etc/etcd-client/ssl/etcd-k8s-client.key has mode 0644 and owner root, wanted 0400 and root
            issue the client certificate of 1
            ready"#]]
        .assert_eq(&steps(|host| {
            host.certificates.get_mut(&path).expect("it").key_mode = 0o644;
        }));
        expect![[r#"
            1 (10.0.2.11): etcd-client-apiserver-renew.timer is inactive, or does not start at boot
            write root certificate and timer on 1
            ready"#]]
        .assert_eq(&steps(|host| {
            let timer = host
                .units
                .get_mut("etcd-client-apiserver-renew.timer")
                .expect("it");
            "inactive".clone_into(&mut timer.active_state);
        }));
    }

    #[test]
    fn a_cluster_that_was_made_anew_gets_other_names() {
        let mut desired = desired();
        let seen = seen(host(&desired));
        "fedcba9876543210.k8s.client.etcd.internal".clone_into(&mut desired.cluster.client_name);
        let (steps, _) = plan(&desired, &seen);
        assert_eq!(steps.len(), 1, "{steps:?}");
        assert!(matches!(steps[0], Step::Issue { .. }));
        assert_ne!(status(&desired, &seen), "ready");
    }

    #[test]
    fn another_group_and_edited_trust_are_drift() {
        let told = steps(|host| {
            host.files.get_mut(&desired().key_file).expect("it").group = "users".to_owned();
        });
        assert!(
            told.contains("has group users, wanted root\nissue"),
            "{told}"
        );
        for path in [desired().ca_file, desired().issuer.file_path()] {
            let told = steps(|host| host.files.get_mut(&path).expect("it").sha256.clear());
            assert!(
                told.contains(&format!("{path} was edited\nwrite")),
                "{told}"
            );
        }
    }

    #[test]
    fn a_reload_unit_that_is_unset_is_removed() {
        let before = Desired {
            reload_unit: Some("haproxy.service".to_owned()),
            ..desired()
        };
        let (steps, _) = plan(&desired(), &seen(host(&before)));
        assert!(matches!(steps[..], [Step::Install { .. }]), "{steps:?}");
    }

    #[test]
    fn an_added_node_is_announced_and_recorded_on_all_hosts() {
        let (before, mut wanted) = (desired(), desired());
        let node = before.nodes.values().next().expect("a node").clone();
        wanted
            .nodes
            .insert(NodeKey::parse("2").expect("a key"), node);
        wanted.record = "two nodes".to_owned();
        let mut view = View::of(wanted.succeeding(&before), seen(host(&before)));
        view.before = Some(before);
        assert_eq!(
            Desired::outlook(&view).steps,
            [
                "write root certificate and timer on 1",
                "write root certificate and timer on 2",
                "issue the client certificate of 2"
            ]
        );
    }

    #[test]
    fn an_expired_certificate_is_critical_in_the_status() {
        use crate::etcd_status::{Dependent, Health};

        let desired = desired();
        let mut host = host(&desired);
        let certificate = host.certificates.get_mut(&desired.certificate_file);
        certificate.expect("a certificate").not_after_ms = host.now_ms - 1;
        let problems = Dependent::client_certificate(&desired, &seen(host)).problems;
        assert_eq!(problems[0].health, Health::Critical, "{problems:?}");
    }
}
