//! Warnings about conditions that need an operator's attention.

use formats::{alarm::Alarm, quorum::Quorum, role::Role, unit_state::ActiveState};
use model::{Path, Problems};
use planning::text::sentence;

use crate::{
    etcd_cluster::{
        blocker::Blocker,
        names,
        preflight::{
            access::password_only,
            hosts::{drained, loopback},
        },
        spec::config::Config,
        state::{
            cluster::ClusterState,
            hosts::root_certificate::{ca_firewall_advice, without_ca},
            inputs::membership::label,
            interrupted_join::as_added,
            network::resolution,
            old_cluster, permission,
            quota::{is_nearly_full, mebibytes},
            status::{Unavailable, alarm_source, raised, unavailable, why_not_healthy},
        },
    },
    host::{disk_space, drop_in},
    name::NodeKey,
    observation::facts::UnitFact,
    options::attribute_of,
    pki::renewal::check_interval_minutes,
};

/// Collects all of these warnings.
pub(crate) fn warnings(state: &ClusterState<'_>, problems: &mut Problems) {
    let desired = state.desired;
    let what = format!("Cluster {}", desired.name);
    password_only::warn(state, problems);
    lost_quorum(state, &what, problems);
    alarms(state, &what, problems);
    permission::warn(state, problems);
    loopback::warn(state, problems);
    resolution::warn(state, problems);
    unrenewable(state, &what, problems);
    hung(state, &what, problems);
    unmanaged_members(state, &what, problems);
    let mut drains = drained::errors(state);
    drains.set_severity(model::Severity::Warning);
    problems.extend(drains);
    for (key, node) in &desired.nodes {
        let Some(host) = state.host(key) else {
            continue;
        };
        disk_space::warn_if_full(&what, &node.host, host, problems);
        if let Some(etcd) = &host.etcd
            && is_nearly_full(desired, etcd.database_size_bytes)
        {
            problems
                .warning(
                    attribute_of("quota-backend-bytes"),
                    format!(
                        "{what}: the database on {} uses {} of its {} quota",
                        node.host,
                        mebibytes(etcd.database_size_bytes),
                        mebibytes(desired.quota_bytes())
                    ),
                    "When the database reaches the quota, etcd rejects writes and raises a \
                     NOSPACE alarm.",
                )
                .hint("Compact and defragment the database, or increase quota_backend_bytes.");
        }
        let renewals = Role::ALL.map(|role| names::renewal(&desired.name, role.as_str()));
        let services = renewals.iter().map(|stem| format!("{stem}.service"));
        for name in std::iter::once(names::unit(&desired.name, key)).chain(services) {
            let file = host.files.get(&format!("/etc/systemd/system/{name}"));
            if let Some(unit) = host.units.get(&name)
                && let Some(drop_ins) = drop_in::overriding(unit, file)
            {
                problems.push(drop_in::warning(&what, &name, &node.host, unit, &drop_ins));
            }
        }
        for (role, stem) in Role::ALL.iter().zip(&renewals) {
            let unit = host.units.get(&format!("{stem}.service"));
            if unit.is_some_and(|unit| unit.active_state == ActiveState::Failed) {
                problems
                    .warning(
                        Path::NONE,
                        format!(
                            "{what}: the last renewal of the {role} certificate on {} failed",
                            node.host
                        ),
                        format!(
                            "The timer also tests renewals that are not due yet. It retries every \
                             {} minutes.",
                            check_interval_minutes(desired.certificate_lifetime_s)
                        ),
                    )
                    .hint(format!(
                        "To retry now, run `systemctl start {stem}` on {}. `journalctl -u {stem}` \
                         shows the cause.",
                        node.host
                    ));
            }
        }
    }
}

/// Warns about entries of the member list that belong to no node.
fn unmanaged_members(state: &ClusterState<'_>, what: &str, problems: &mut Problems) {
    for member in state.unknown_members() {
        if let Some(added) = as_added(state, member) {
            let summary = format!("{what}: an unfinished apply added {}", label(member));
            let detail = "The next apply keeps the member if it is in nodes, and otherwise \
                          removes it from the member list.";
            let hint = format!(
                "If it is removed, clean up {} by running this there:\n  {}",
                added.host,
                names::leave_command(&names::owner(&state.desired.name), &state.desired.id)
            );
            problems.warning(Path::NONE, summary, detail).hint(hint);
            continue;
        }
        problems
            .warning(
                Path::NONE,
                format!("{what}: {} is in the member list but not in nodes", label(member)),
                format!(
                    "{}. The provider does not remove members that it did not add.",
                    if member.is_learner {
                        "It is a learner, and etcd allows only one learner at a time"
                    } else {
                        "It counts toward quorum"
                    }
                ),
            )
            .hint(format!("If you do not need it, run `etcdctl member remove {:x}`.", member.id));
    }
}

/// Warns about members that run but do not respond. An apply only waits for them, because a restart
/// could hurt one that is merely overloaded. Without a quorum, a starting member does not respond
/// either.
fn hung(state: &ClusterState<'_>, what: &str, problems: &mut Problems) {
    if state.members().is_none() {
        return;
    }
    for (key, node) in &state.desired.nodes {
        let etcd = state.response(key);
        if !etcd.is_some_and(|etcd| etcd.timed_out) || state.origin(key).is_some() {
            continue;
        }
        let unit = names::unit(&state.desired.name, key);
        problems
            .warning(
                Path::NONE,
                format!("{what}: requests to the member on {} time out", node.host),
                "The member is still starting, is hung, or its host is overloaded. It does not \
                 count as healthy, and an apply waits for it.",
            )
            .hint(format!(
                "Check the load and `journalctl -u {unit}` on {}. If the member is hung, run \
                 `systemctl restart {unit}` there.",
                node.host
            ));
    }
}

/// Warns that the cluster is down. A cluster whose creation is unfinished has had no quorum to
/// lose.
fn lost_quorum(state: &ClusterState<'_>, what: &str, problems: &mut Problems) {
    if !state.is_bootstrapped() || unavailable(state) != Some(Unavailable::QuorumLost) {
        return;
    }
    if state.has_lost_all_data() {
        let detail = sentence(&Blocker::AllDataLost.to_string());
        problems.warning(Path::NONE, format!("{what} has lost quorum and its data"), detail);
        return;
    }
    // Members that run but cannot be queried, for example for lack of a client certificate, prove
    // nothing.
    let keys = || state.nodes();
    let may_run = |key: &&NodeKey| {
        let unit = state.unit(key);
        state.origin(key).is_some() || unit.is_none_or(UnitFact::is_up)
    };
    if keys().all(|key| state.member(key).is_none())
        && Quorum::of(state.desired.nodes.len()).is_met_by(keys().filter(may_run).count())
    {
        return;
    }
    let reasons: Vec<String> = keys()
        .map(|key| why_not_healthy(state, key))
        .chain(old_cluster::unhealthy(state))
        .collect();
    let reasons = reasons.join("; ");
    let unreachable = keys().filter(|key| state.host(key).is_none()).count();
    if Quorum::of(state.desired.nodes.len()).is_met_by(unreachable) {
        problems
            .warning(
                Path::NONE,
                format!("{what} may have lost quorum"),
                format!("No reachable member is healthy: {reasons}."),
            )
            .hint(
                "The unreachable members may still be serving behind a network partition. Confirm \
                 that they are down before you follow \"Quorum is lost\" in the guide \"Disaster \
                 recovery\".",
            );
        return;
    }
    problems
        .warning(
            Path::NONE,
            format!("{what} has lost quorum"),
            format!("At the time of the refresh, it rejected writes: {reasons}."),
        )
        .hint(
            "An apply starts stopped members on the hosts that it can reach. If most members are \
             permanently lost, see \"Quorum is lost\" in the guide \"Disaster recovery\".",
        );
}

/// Warns about hosts that cannot reach the CA. This is not drift: an apply cannot open a port, and
/// it can still issue certificates for these hosts through the provider.
fn unrenewable(state: &ClusterState<'_>, what: &str, problems: &mut Problems) {
    let without_ca = without_ca(state);
    let Some((first, why)) = without_ca.first() else {
        return;
    };
    let nodes: Vec<String> = without_ca.iter().map(|(key, _)| state.desired.label(key)).collect();
    let advice = ca_firewall_advice(state, first);
    let advice = advice.map_or_else(String::new, |advice| format!(" {advice}"));
    problems
        .warning(
            Config::ISSUER,
            format!(
                "{what}: {} cannot reach the CA {}",
                nodes.join(", "),
                state.desired.issuer.name
            ),
            format!("Certificates on these hosts cannot be renewed automatically: {why}."),
        )
        .hint(format!(
            "Check that step-ca is running and that its port is open to these hosts.{advice}"
        ));
}

/// Warns about active alarms. etcd keeps an alarm until it is disarmed, even after its cause is
/// fixed.
fn alarms(state: &ClusterState<'_>, what: &str, problems: &mut Problems) {
    for (id, kind) in raised(state) {
        let who = alarm_source(state, id);
        let (cause, hint) = match kind {
            Alarm::NoSpace => (
                "The database has reached its quota, and the cluster rejects all writes except \
                 deletions.",
                "Apply. The apply compacts the history if necessary, defragments the members and \
                 disarms the alarm. If the alarm remains, raise quota_backend_bytes or delete \
                 keys, and apply again.",
            ),
            Alarm::Corrupt => (
                "The members' data is inconsistent, and the cluster rejects writes.",
                "If all members respond and a quorum of them has the same data, an apply rebuilds \
                 the others. Otherwise, see \"A member has corrupt data\" in the guide \"Disaster \
                 recovery\".",
            ),
            Alarm::Other(_) => {
                ("This provider does not know that alarm.", "Run `etcdctl alarm list` for details.")
            }
        };
        problems
            .warning(Path::NONE, format!("{what}: {who} raised the alarm {kind}"), cause)
            .hint(hint);
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use expect_test::{Expect, expect};

    use super::*;
    use crate::{
        etcd_cluster::fixture::{
            desired, etcd_mut, host_mut, lose, observed, silence, stop, unit_mut, warned,
            without_quorum,
        },
        observation::{
            facts::{CheckResult, MemberFact},
            observed::Observed,
        },
    };

    fn check(change: impl Fn(&mut Observed), expected: &Expect) {
        let desired = desired(3);
        let mut facts = observed(&desired);
        change(&mut facts);
        expected.assert_eq(&warned(&desired, &facts));
    }

    #[test]
    fn no_warnings_for_a_converged_cluster_or_an_unobserved_host() {
        check(|_| {}, &expect![""]);
        check(|observed| lose(observed, "2"), &expect![""]);
    }

    #[test]
    fn warns_about_a_member_that_times_out_but_not_one_that_refuses() {
        check(|observed| silence(observed, "2"), &expect![""]);
        let hang = |observed: &mut Observed| {
            silence(observed, "2");
            etcd_mut(observed, "2").timed_out = true;
        };
        check(
            hang,
            &expect![[r#"
                Cluster k8s: requests to the member on 10.0.1.12 time out
                The member is still starting, is hung, or its host is overloaded. It does not count as healthy, and an apply waits for it.
                Hint: Check the load and `journalctl -u etcd-k8s-2.service` on 10.0.1.12. If the member is hung, run `systemctl restart etcd-k8s-2.service` there."#]],
        );
    }

    #[test]
    fn warns_about_a_drop_in_that_overrides_the_command() {
        let limit = |observed: &mut Observed| {
            let unit = unit_mut(observed, "2");
            unit.drop_ins = vec!["/etc/systemd/system/etcd-k8s-2.service.d/limit.conf".to_owned()];
        };
        check(limit, &expect![""]);
        let sleeps = |observed: &mut Observed| {
            limit(observed);
            unit_mut(observed, "2").exec_start = vec!["/bin/sleep 1000".to_owned()];
        };
        check(
            sleeps,
            &expect![[r#"
                Cluster k8s: a drop-in overrides etcd-k8s-2.service on 10.0.1.12
                Because of /etc/systemd/system/etcd-k8s-2.service.d/limit.conf, the unit starts `/bin/sleep 1000` as etcd. The provider does not manage drop-ins, so no apply will remove it.
                Hint: Remove it on 10.0.1.12, then run `systemctl daemon-reload` and `systemctl restart etcd-k8s-2.service`."#]],
        );
    }

    #[test]
    fn warns_about_a_full_database_an_alarm_and_an_unmanaged_member() {
        let full = |observed: &mut Observed| {
            etcd_mut(observed, "2").database_size_bytes = 1700 << 20;
        };
        check(
            full,
            &expect![[r#"
                Cluster k8s: the database on 10.0.1.12 uses 1700 MiB of its 2048 MiB quota
                When the database reaches the quota, etcd rejects writes and raises a NOSPACE alarm.
                Hint: Compact and defragment the database, or increase quota_backend_bytes."#]],
        );
        let alarm = |observed: &mut Observed| {
            let id = etcd_mut(observed, "2").member_id;
            for key in ["1", "2", "3"] {
                etcd_mut(observed, key).alarms = vec![(id, Alarm::NoSpace)];
            }
        };
        check(
            alarm,
            &expect![[r#"
                Cluster k8s: node 2 (10.0.1.12) raised the alarm NOSPACE
                The database has reached its quota, and the cluster rejects all writes except deletions.
                Hint: Apply. The apply compacts the history if necessary, defragments the members and disarms the alarm. If the alarm remains, raise quota_backend_bytes or delete keys, and apply again."#]],
        );
        let unmanaged = |observed: &mut Observed| {
            let other = MemberFact { id: 0xabc, name: "other".to_owned(), ..MemberFact::default() };
            for key in ["1", "2", "3"] {
                etcd_mut(observed, key).members.push(other.clone());
            }
        };
        check(
            unmanaged,
            &expect![[r#"
                Cluster k8s: member abc () is in the member list but not in nodes
                It counts toward quorum. The provider does not remove members that it did not add.
                Hint: If you do not need it, run `etcdctl member remove abc`."#]],
        );
    }

    #[test]
    fn warns_about_a_lost_quorum_but_not_about_an_unknown_one() {
        let lost = |observed: &mut Observed| {
            stop(observed, "2");
            without_quorum(observed);
            lose(observed, "3");
        };
        check(
            lost,
            &expect![[r#"
                Cluster k8s has lost quorum
                At the time of the refresh, it rejected writes: node 1 (10.0.1.11) has no leader; node 2 (10.0.1.12) is not responding; node 3 (10.0.1.13) is unreachable: connection timed out.
                Hint: An apply starts stopped members on the hosts that it can reach. If most members are permanently lost, see "Quorum is lost" in the guide "Disaster recovery"."#]],
        );
        let partitioned = |observed: &mut Observed| {
            without_quorum(observed);
            lose(observed, "2");
            lose(observed, "3");
        };
        check(
            partitioned,
            &expect![[r#"
                Cluster k8s may have lost quorum
                No reachable member is healthy: node 1 (10.0.1.11) has no leader; node 2 (10.0.1.12) is unreachable: connection timed out; node 3 (10.0.1.13) is unreachable: connection timed out.
                Hint: The unreachable members may still be serving behind a network partition. Confirm that they are down before you follow "Quorum is lost" in the guide "Disaster recovery"."#]],
        );
        let unknown = |observed: &mut Observed| {
            stop(observed, "1");
            lose(observed, "2");
            lose(observed, "3");
        };
        check(unknown, &expect![""]);
        let cannot_be_queried = |observed: &mut Observed| {
            for node in ["1", "2", "3"] {
                silence(observed, node);
            }
        };
        check(cannot_be_queried, &expect![""]);
    }

    #[test]
    fn warns_about_a_failed_renewal() {
        let failed = |observed: &mut Observed| {
            let unit = UnitFact { active_state: ActiveState::Failed, ..UnitFact::default() };
            let name = "step-renew-k8s-peer.service".to_owned();
            host_mut(observed, "2").units.insert(name, unit);
        };
        check(
            failed,
            &expect![[r#"
                Cluster k8s: the last renewal of the peer certificate on 10.0.1.12 failed
                The timer also tests renewals that are not due yet. It retries every 15 minutes.
                Hint: To retry now, run `systemctl start step-renew-k8s-peer` on 10.0.1.12. `journalctl -u step-renew-k8s-peer` shows the cause."#]],
        );
    }

    #[test]
    fn warns_once_about_hosts_that_cannot_reach_the_ca() {
        let closed = |observed: &mut Observed| {
            for node in ["2", "3"] {
                host_mut(observed, node).ca_connection =
                    CheckResult::Failed("https://10.0.1.10:9000: connection refused".to_owned());
            }
        };
        check(
            closed,
            &expect![[r#"
                Cluster k8s: node 2 (10.0.1.12), node 3 (10.0.1.13) cannot reach the CA main
                Certificates on these hosts cannot be renewed automatically: https://10.0.1.10:9000: connection refused.
                Hint: Check that step-ca is running and that its port is open to these hosts."#]],
        );
    }
}
