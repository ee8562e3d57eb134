//! Whether a new observation differs meaningfully from the stored one.

use crate::{
    etcd_cluster::{
        change::Desired,
        findings::drift::drift,
        forecast::stages::UpdateForecast,
        state::{cluster::ClusterState, safety::check_single_leader},
    },
    lifecycle::volatile_facts,
    observation::observed::Observed,
};

/// Whether two observations are equivalent for both the plan and the user.
pub(crate) fn is_same(desired: &Desired, now: &Observed, before: &Observed) -> bool {
    let state = |observed: &Observed| ClusterState::new(desired, observed);
    let repairs =
        |observed: &Observed| UpdateForecast::single_stage(desired, &observed.without_leader());
    let has_one_leader = |observed: &Observed| check_single_leader(&state(observed)).is_ok();
    let members_agree_on_leader = |observed: &Observed| {
        has_one_leader(observed) && has_one_leader(&observed.with_members_in_rotation())
    };
    now.remembers_same_machines(before)
        && volatile_facts::is_same(&now.hosts, &before.hosts)
        && repairs(now) == repairs(before)
        && drift(&state(now)) == drift(&state(before))
        // An observation taken during an election has two leaders, and must not be kept for later
        // plans.
        && (members_agree_on_leader(before) || !members_agree_on_leader(now))
}

#[cfg(test)]
mod tests {
    use formats::unit_state::{ActiveState, LoadState};

    use super::*;
    use crate::{
        etcd_cluster::fixture::{desired, etcd_mut, host_mut, lose, observed, stop},
        observation::facts::{CheckResult, HostFacts, UnitFact},
    };

    #[test]
    fn a_running_renewal_check_or_an_os_upgrade_leaves_private_state_unchanged() {
        let desired = desired(3);
        let service = "step-renew-k8s-peer.service";
        let mut before = observed(&desired);
        let idle = UnitFact {
            load_state: LoadState::Loaded,
            active_state: ActiveState::Inactive,
            ..UnitFact::default()
        };
        host_mut(&mut before, "2").units.insert(service.to_owned(), idle.clone());
        let is_same_after = |change: &dyn Fn(&mut HostFacts)| {
            let mut now = before.clone();
            change(host_mut(&mut now, "2"));
            is_same(&desired, &now, &before)
        };
        let is_same_while = |state: &str| {
            let running = UnitFact {
                active_state: ActiveState::parse(state),
                active_since_ms: 1,
                executable_sha256: "f00d".to_owned(),
                runs_as: "root".to_owned(),
                ..idle.clone()
            };
            is_same_after(&|host| drop(host.units.insert(service.to_owned(), running.clone())))
        };
        assert!(is_same_while("activating") && is_same_while("deactivating"));
        assert!(is_same_while("failed"));
        let is_same_after_failing_for = |minutes: i64| {
            is_same_after(&|host| {
                let certificate = host.certificates.values_mut().next().expect("a certificate");
                certificate.renewal = CheckResult::Failed("connection refused".to_owned());
                certificate.renewal_fails_since_ms = host.now_ms - minutes * 60_000;
            })
        };
        assert!(is_same_after_failing_for(5) && !is_same_after_failing_for(90));
        assert!(is_same_after(&|host| host.os = "debian 14".to_owned()));
        assert!(is_same_after(&|host| host.systemd_version += 5));
        assert!(!is_same_after(&|host| host.systemd_version = 219));
    }

    #[test]
    fn sizes_are_stored_again_if_they_change_a_later_wave() {
        let desired = desired(3);
        let mut before = observed(&desired);
        stop(&mut before, "3");
        let mut now = before.clone();
        let etcd = etcd_mut(&mut now, "1");
        (etcd.database_size_bytes, etcd.database_used_bytes) = (2040 << 20, 100 << 20);
        assert!(!is_same(&desired, &now, &before));
    }

    #[test]
    fn an_election_during_a_ca_rotation_is_not_kept() {
        let desired = desired(3);
        let mut settled = observed(&desired);
        let host = host_mut(&mut settled, "2");
        host.etcd_in_rotation = host.etcd.take();
        let mut torn = settled.clone();
        let response = host_mut(&mut torn, "2").etcd_in_rotation.as_mut();
        response.expect("a member").leader_id += 1;
        assert!(!is_same(&desired, &settled, &torn));
        assert!(is_same(&desired, &torn, &settled));
    }

    #[test]
    fn ignores_volatile_facts() {
        let desired = desired(3);
        let before = observed(&desired);
        let later = |change: &dyn Fn(&mut HostFacts)| {
            let mut later = before.clone();
            change(host_mut(&mut later, "2"));
            is_same(&desired, &later, &before)
        };
        assert!(later(&|host| {
            host.now_ms += 3_600_000;
            for file in host.files.values_mut() {
                file.modified_ms += 1;
            }
            for certificate in host.certificates.values_mut() {
                certificate.not_before_ms += 3_600_000;
                certificate.not_after_ms += 3_600_000;
            }
            host.etcd.as_mut().expect("a member").leader_id += 1;
        }));
        // Overdue certificates are drift, so the observations differ.
        let years = i64::from(desired.certificate_lifetime_s) * 1000;
        assert!(!later(&|host| host.now_ms += years));
        assert!(!later(&|host| host.users.clear()));
        assert!(!later(&|host| host.etcd = None));
        assert!(!later(&|host| host.etcd.as_mut().expect("a member").leader_id = 0));
        let mut torn = before.clone();
        host_mut(&mut torn, "2").etcd.as_mut().expect("a member").leader_id += 1;
        assert!(is_same(&desired, &torn, &before) && !is_same(&desired, &before, &torn));
        let mut unreachable = before.clone();
        lose(&mut unreachable, "2");
        assert!(!is_same(&desired, &unreachable, &before));
        assert!(is_same(&desired, &unreachable, &unreachable));
    }
}
