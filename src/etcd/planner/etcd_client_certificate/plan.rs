//! The plan of a client certificate.

use super::{
    checks::View,
    desired::Desired,
    findings::{findings, has_reloaded},
    step::Step,
};
use crate::{
    lifecycle::{finding, on_hosts::OnHostsExt as _},
    observation::observed::Observed,
};

/// The ordered steps from `observed` to `desired`, and the blockers.
pub fn plan(desired: &Desired, observed: &Observed) -> (Vec<Step>, Vec<String>) {
    finding::plan(desired, observed, |key, host| findings(desired, key, host))
}

/// The desired state. If `renew_trigger` or the CA has changed, it marks the hosts' current
/// certificates for replacement.
pub fn renewing(view: &View) -> Desired {
    let mut desired = view.desired.clone();
    let Some(before) = &view.before else { return desired };
    let is_triggered =
        desired.renew_trigger.is_some() && before.renew_trigger != desired.renew_trigger;
    // The refresh has verified the certificates against the previous CA.
    let has_other_ca = before.issuer.fingerprint != desired.issuer.fingerprint;
    if is_triggered || has_other_ca {
        let present = desired
            .nodes
            .keys()
            .filter_map(|key| view.observed.host(key))
            .filter(|host| !has_reloaded(&desired, host))
            .filter_map(|host| host.certificates.get(&desired.certificate_file));
        desired.replaced = present.map(|fact| fact.fingerprint.clone()).collect();
    }
    // What a returning host still has may have been revoked when it left.
    for key in desired.joining(before) {
        let host = view.observed.host(&key);
        let present = host.and_then(|host| host.certificates.get(&desired.certificate_file));
        desired
            .replaced
            .extend(present.filter(|fact| fact.present).map(|fact| fact.fingerprint.clone()));
    }
    desired
}

/// Why a repair must not start: the hosts have changed since a plan that named no reload.
pub fn unannounced_reload(view: &View) -> Option<String> {
    let reloads = |view: &View| {
        let (steps, _) = plan(&renewing(view), &finding::with_new_hosts(view));
        steps.into_iter().filter(|step| matches!(step, Step::Reload { .. }))
    };
    let planned = View { observed: view.known.clone(), ..view.clone() };
    if !view.is_repair() || reloads(&planned).next().is_some() {
        return None;
    }
    // The plan cannot list the steps of a machine that the same apply replaces.
    let is_set_up =
        |step: &Step| view.observed.host(step.node()).is_some_and(|host| host.owner.is_some());
    let step = reloads(view).find(is_set_up)?;
    Some(format!("the apply would {step:#}, which the plan did not announce; plan again"))
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use std::assert_matches;

    use expect_test::expect;
    use formats::unit_state::ActiveState;

    use super::*;
    use crate::{
        etcd_client_certificate::fixture::{desired, host, observation_of},
        lifecycle::on_hosts::{OnHosts as _, View},
        name::NodeKey,
    };

    fn steps(change: impl Fn(&mut crate::observation::facts::HostFacts)) -> String {
        let desired = desired();
        let mut host = host(&desired);
        change(&mut host);
        let observed = observation_of(host);
        let (steps, blocked) = plan(&desired, &observed);
        assert_eq!(blocked, Vec::<String>::new());
        let mut lines = desired.drift(&observed);
        lines.extend(steps.iter().map(ToString::to_string));
        lines.push(desired.status(&observed));
        lines.join("\n")
    }

    #[test]
    fn nothing_is_left_to_do_after_an_apply() {
        assert_eq!(steps(|_| {}), "ready");
    }

    #[test]
    fn the_certificate_of_an_unobserved_host_is_not_reported_as_missing() {
        let observed = Observed::of(std::collections::BTreeMap::new());
        assert_eq!(
            desired().status(&observed),
            "the certificate could not be checked on node 1 (10.0.2.11)"
        );
    }

    #[test]
    fn reports_and_repairs_drift() {
        let path = desired().certificate_file;
        expect![[r#"
            node 1 (10.0.2.11): /etc/etcd-client/ssl/etcd-k8s-client.crt is missing or is not a valid certificate
            issue the client certificate on node 1
            no valid certificate was found on node 1 (10.0.2.11)"#]]
        .assert_eq(&steps(|host| {
            host.certificates.remove(&path);
        }));
        expect![[r#"
            node 1 (10.0.2.11): /etc/etcd-client/ssl/etcd-k8s-client.key has mode 0644 and owner root, expected 0400 and root
            issue the client certificate on node 1
            ready"#]]
        .assert_eq(&steps(|host| {
            host.certificates.get_mut(&path).expect("it").key_mode = 0o644;
        }));
        expect![[r#"
            node 1 (10.0.2.11): etcd-client-apiserver-renew.timer is inactive, or is not enabled
            write the root certificate and the renewal units on node 1
            ready"#]]
        .assert_eq(&steps(|host| {
            let timer = host.units.get_mut("etcd-client-apiserver-renew.timer").expect("it");
            timer.active_state = ActiveState::Inactive;
        }));
    }

    #[test]
    fn reissues_the_certificate_for_a_recreated_cluster() {
        let mut desired = desired();
        let observed = observation_of(host(&desired));
        "fedcba9876543210.k8s.client.etcd.internal".clone_into(&mut desired.cluster.client_name);
        let (steps, _) = plan(&desired, &observed);
        assert_eq!(steps.len(), 1, "{steps:?}");
        assert_matches!(steps[0], Step::Issue { .. });
        assert_ne!(desired.status(&observed), "ready");
    }

    #[test]
    fn reissues_the_certificate_for_another_common_name() {
        let observed = observation_of(host(&desired()));
        for name in ["patroni", ""] {
            let desired = Desired { common_name: name.to_owned(), ..desired() };
            let (steps, _) = plan(&desired, &observed);
            assert_matches!(steps[..], [Step::Issue { .. }]);
            assert_eq!(plan(&desired, &observation_of(host(&desired))).0, []);
        }
    }

    #[test]
    fn another_group_and_edited_trust_are_drift() {
        let report = steps(|host| {
            host.files.get_mut(&desired().key_file).expect("it").group = "users".to_owned();
        });
        assert!(report.contains("has group users, expected root\nissue"), "{report}");
        for path in [desired().ca_file, desired().issuer.file_path()] {
            let report = steps(|host| host.files.get_mut(&path).expect("it").sha256.clear());
            assert!(report.contains(&format!("{path} was edited\nwrite")), "{report}");
        }
    }

    #[test]
    fn a_reload_follows_whatever_the_application_reads() {
        let desired = Desired { reload_unit: Some("app.service".to_owned()), ..desired() };
        let reloads = |change: &dyn Fn(&mut crate::observation::facts::HostFacts)| {
            let mut host = host(&desired);
            change(&mut host);
            let last = plan(&desired, &observation_of(host)).0.pop().expect("a step");
            last.to_string() == "reload or restart app.service on node 1, one host at a time"
        };
        let stopped = |unit: &str| {
            reloads(&|host| {
                host.units.get_mut(unit).expect("it").active_state = ActiveState::Inactive;
            })
        };
        let edited =
            |path: &str| reloads(&|host| host.files.get_mut(path).expect("it").sha256.clear());
        assert!(reloads(&|host| drop(host.certificates.remove(&desired.certificate_file))));
        assert!(edited(&desired.ca_file) && !edited(&desired.issuer.root_path()));
        assert!(stopped("etcd-client-apiserver-reload.path"), "an apply was interrupted");
        assert!(!stopped("etcd-client-apiserver-renew.timer"));
    }

    #[test]
    fn an_interrupted_apply_leaves_only_the_reload() {
        let desired = Desired { reload_unit: Some("app.service".to_owned()), ..desired() };
        let mut host = host(&desired);
        let unit = host.units.get_mut("etcd-client-apiserver-reload.path").expect("it");
        unit.active_state = ActiveState::Inactive;
        let (steps, _) = plan(&desired, &observation_of(host));
        assert_matches!(steps[..], [Step::Reload { is_resumed: true, .. }]);
    }

    #[test]
    fn a_reload_that_became_necessary_after_the_plan_is_refused() {
        let desired = Desired { reload_unit: Some("app.service".to_owned()), ..desired() };
        let mut damaged = host(&desired);
        damaged.certificates.remove(&desired.certificate_file);
        let mut view = View::of(desired.clone(), observation_of(damaged));
        (view.known, view.before) = (observation_of(host(&desired)), Some(desired));
        assert!(unannounced_reload(&view).expect("a refusal").contains("app.service on node 1"));
        view.known = view.observed.clone();
        assert_eq!(unannounced_reload(&view), None);
    }

    #[test]
    fn a_reload_unit_that_is_unset_is_removed() {
        let before = Desired { reload_unit: Some("haproxy.service".to_owned()), ..desired() };
        let (steps, _) = plan(&desired(), &observation_of(host(&before)));
        assert_matches!(steps[..], [Step::Install { .. }]);
    }

    #[test]
    fn an_added_node_is_announced_and_recorded_on_all_hosts() {
        let (before, mut changed) = (desired(), desired());
        let node = before.nodes.values().next().expect("a node").clone();
        changed.nodes.insert(NodeKey::parse("2").expect("a key"), node);
        changed.record = "two nodes".to_owned();
        let mut view = View::of(changed.with_previous(&before), observation_of(host(&before)));
        view.before = Some(before);
        assert_eq!(
            Desired::forecast(&view).steps,
            [
                "write the root certificate and the renewal units on node 1",
                "write the root certificate and the renewal units on node 2",
                "issue the client certificate on node 2"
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
        let problems = Dependent::client_certificate(&desired, &observation_of(host)).problems;
        assert_eq!(problems[0].health, Health::Critical, "{problems:?}");
    }
}
