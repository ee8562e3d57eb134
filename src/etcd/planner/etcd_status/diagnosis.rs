//! The findings of `doctor`: the problems of one cluster, their likely causes, and what to do about
//! each.

use super::{
    authority::Authority,
    cluster::Cluster,
    dependent::Dependent,
    health::{Cause, Health, Symptom},
    units::duration,
};
use crate::{
    backup::log_file,
    config::{address::host_port, shell::quote},
    etcd_cluster::{ClusterState, Desired, blocked_ports, names},
    name::NodeKey,
    observation::{facts::HostFacts, observed::Observed},
    release::version,
};

/// The WAL fsync latency at which a disk counts as slow. etcd recommends less than 10 ms
/// (`docs/op-guide/hardware.md`), and the nearest buckets of its histogram end at 8 and 16 ms.
pub const SLOW_FSYNC_MS: u32 = 16;

/// The clock skew that starts to affect leases and certificates. It allows for hosts not being
/// observed simultaneously.
const MAX_CLOCK_SKEW_MS: i64 = 2_000;

/// A problem, and what to do about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// What is wrong.
    pub problem: Symptom,
    /// `None` if the sentence of the problem already says what to do.
    pub action: Option<Action>,
}

/// The next step for an operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Review a plan and apply it.
    PlanAndApply,
    /// Follow the guide for recovery from quorum loss.
    RecoverQuorum,
    /// Follow the guide for a restore in place.
    RestoreBackup,
    /// End the drain of this host.
    Resume(String),
    /// Check that this host accepts SSH connections.
    CheckSsh(String),
    /// Run a diagnostic command as root.
    Inspect {
        /// The configured `host` of a node.
        host: String,
        /// A shell command that changes nothing.
        command: String,
    },
    /// Run a command that changes nothing on the controller.
    Run(String),
    /// Check that the CA runs, and allow connections to this port of it.
    OpenCaPort(u16),
}

/// Returns all findings, most severe first. `observed` has more facts than a plan collects: peer
/// connectivity, the logs of failed units, and disk latency. `ca` is the cluster's CA, if it was
/// observed.
pub fn diagnose(
    desired: &Desired,
    observed: &Observed,
    dependents: &[Dependent],
    ca: Option<&Authority>,
) -> Vec<Finding> {
    let state = &ClusterState::new(desired, observed);
    let problems = Cluster::new(desired, observed, dependents).problems.into_iter();
    let mut findings: Vec<Finding> = problems
        .map(|problem| Finding { action: action(state, &problem.cause), problem })
        .collect();
    findings
        .extend(hosts(desired, observed).flat_map(|(key, host)| unit_failure(desired, key, host)));
    let blocked = blocked_ports(state);
    if blocked.is_empty() {
        findings.extend(state.nodes().filter_map(|key| stalled_member(state, key)));
    }
    findings.extend(blocked.into_iter().map(|sentence| warning(sentence, None)));
    let is_ca_needed = hosts(desired, observed).any(|(_, host)| host.ca_connection.has_failed());
    let failed_ca = ca.filter(|ca| is_ca_needed && ca.health > Health::Warning);
    findings.extend(failed_ca.into_iter().flat_map(ca_findings));
    for (key, host) in hosts(desired, observed) {
        findings.extend(slow_disk(desired, key, host));
        findings.extend(unreachable_ca(desired, key, host, failed_ca.is_some()));
    }
    findings.extend(clock_skew(desired, observed));
    findings.extend(vulnerable_version(desired));
    if dependents.iter().all(|dependent| dependent.backup.is_none()) {
        findings.push(if hosts(desired, observed).next().is_some() {
            warning("the cluster has no enabled backup schedule: add an etcd_backup_schedule", None)
        } else {
            let command =
                format!("terraform-provider-etcd recover {} --bucket BUCKET", desired.name);
            warning(
                "the backups are unknown, because the hosts are unreachable",
                Some(Action::Run(command)),
            )
        });
    }
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.problem.health));
    findings
}

fn action(state: &ClusterState<'_>, cause: &Cause) -> Option<Action> {
    let desired = state.desired;
    match cause {
        Cause::QuorumLost => Some(Action::RecoverQuorum),
        Cause::DataLost => Some(Action::RestoreBackup),
        // Each unreachable host has a finding of its own, and the diagnosis of a split brain
        // includes the commands.
        Cause::HostsUnreachable | Cause::SplitBrain => None,
        Cause::Node(key) if state.host(key).is_none() => {
            Some(Action::CheckSsh(desired.nodes.get(key)?.host.clone()))
        }
        Cause::Drained(key) => Some(Action::Resume(desired.nodes.get(key)?.host.clone())),
        // An apply would fail on the drain's lock.
        Cause::Node(key) if state.is_drained(key) => None,
        Cause::BackupSchedule(name, host) => Some(Action::Inspect {
            host: host.clone(),
            command: format!("tail {}", log_file(name)),
        }),
        Cause::BackupsUnknown(command) => command.clone().map(Action::Run),
        Cause::Node(_) | Cause::Resource => Some(Action::PlanAndApply),
    }
}

fn warning(sentence: impl Into<String>, action: Option<Action>) -> Finding {
    Finding { problem: Symptom::new(Health::Warning, Cause::Resource, sentence), action }
}

fn inspect(desired: &Desired, key: &NodeKey, command: impl Into<String>) -> Action {
    Action::Inspect { host: desired.nodes[key].host.clone(), command: command.into() }
}

fn hosts<'a>(
    desired: &'a Desired,
    observed: &'a Observed,
) -> impl Iterator<Item = (&'a NodeKey, &'a HostFacts)> {
    let keys = desired.nodes.keys();
    keys.filter_map(|key| Some((key, observed.host(key)?)))
}

/// One finding for each relevant journal line of a failed member. The last one has the action.
fn unit_failure(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Vec<Finding> {
    let unit = names::unit(&desired.name, key);
    let log = host.units.get(&unit).map_or("", |unit| &unit.reason);
    let node = desired.label(key);
    let finding = |line| warning(format!("{node}: {unit} logged: {line}"), None);
    let mut findings: Vec<Finding> = log.lines().map(finding).collect();
    if let Some(last) = findings.last_mut() {
        let journal = format!("journalctl -u {unit} -n 50 --no-pager");
        last.action = Some(inspect(desired, key, journal));
    }
    findings
}

fn slow_disk(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Option<Finding> {
    let fsync_ms = host.etcd.as_ref()?.disk_ms?;
    (fsync_ms >= SLOW_FSYNC_MS).then(|| {
        let sentence = format!(
            "{}: WAL fsync takes up to {fsync_ms} ms; etcd recommends less than 10 ms",
            desired.label(key)
        );
        warning(sentence, Some(inspect(desired, key, "iostat -x 5 2")))
    })
}

/// A member that answers and connects to a healthy peer, and still has no quorum. Small packets
/// pass, and larger ones such as a TLS handshake may not.
fn stalled_member(state: &ClusterState<'_>, key: &NodeKey) -> Option<Finding> {
    let desired = state.desired;
    let host = state.host(key)?;
    let mut peers = state.healthy_nodes().map(|peer| &desired.nodes[peer].advertise);
    let peer = peers.find(|peer| host.connects_to(&host_port(peer, desired.peer_port)))?;
    let member = state.response(key)?;
    let is_stalled = member.timed_out || state.member(key).is_some_and(|etcd| !etcd.is_learner);
    (is_stalled && !state.is_healthy(key)).then(|| {
        let sentence = format!(
            "{} connects to its peers, but does not follow them. A link that connects and then \
             stalls often has too large an MTU",
            desired.label(key)
        );
        warning(sentence, Some(inspect(desired, key, format!("tracepath -n {}", quote(peer)))))
    })
}

/// They are warnings here, because the cluster serves without its CA.
fn ca_findings(ca: &Authority) -> impl Iterator<Item = Finding> {
    let is_observed = ca.health != Health::Unknown;
    let action = if is_observed { Action::PlanAndApply } else { Action::CheckSsh(ca.host.clone()) };
    ca.problems.iter().map(move |problem| {
        warning(format!("CA {}: {}", ca.name, problem.sentence), Some(action.clone()))
    })
}

fn unreachable_ca(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    is_explained: bool,
) -> Option<Finding> {
    let is_open = desired.issuer.addresses().any(|address| host.connects_to(&address));
    host.ca_connection.error().map(|why| {
        let sentence = format!("{} cannot renew its certificates: {why}", desired.label(key));
        let may_be_blocked = !is_explained && !is_open;
        warning(sentence, may_be_blocked.then_some(Action::OpenCaPort(desired.issuer.port)))
    })
}

fn clock_skew(desired: &Desired, observed: &Observed) -> Option<Finding> {
    let by_clock = |(_, host): &(&NodeKey, &HostFacts)| host.now_ms;
    let (_, behind) = hosts(desired, observed).min_by_key(by_clock)?;
    let (key, ahead) = hosts(desired, observed).max_by_key(by_clock)?;
    let skew_ms = ahead.now_ms - behind.now_ms;
    (skew_ms > MAX_CLOCK_SKEW_MS).then(|| {
        let sentence = format!(
            "the clock skew between the hosts is {}; {} is ahead",
            duration(skew_ms),
            desired.label(key)
        );
        warning(sentence, Some(inspect(desired, key, "timedatectl timesync-status")))
    })
}

fn vulnerable_version(desired: &Desired) -> Option<Finding> {
    let line = version::line(&desired.version)?;
    (desired.version.patch < line.floor).then(|| {
        let sentence = format!(
            "etcd {} has known vulnerabilities: set version = \"{}\" and apply",
            desired.version,
            line.newest_version()
        );
        warning(sentence, None)
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use formats::unit_state::ActiveState;

    use super::*;
    use crate::{
        etcd_cluster::{
            Trust,
            fixture::{
                desired, etcd_mut, host_mut, lose, lose_data, observed, planned, stop, unit_mut,
            },
        },
        etcd_status::fixture::schedule,
        name::Name,
        observation::facts::{CheckResult, Dial, Firewall},
    };

    fn diagnosed(change: impl Fn(&mut Observed)) -> String {
        let desired = desired(3);
        let mut observed = observed(&desired);
        change(&mut observed);
        let findings = diagnose(&desired, &observed, &[schedule()], None);
        let lines = findings.iter().map(|Finding { problem, action }| {
            format!("{}: {}\n  {action:?}", problem.health, problem.sentence)
        });
        lines.collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn a_healthy_cluster_has_no_findings() {
        assert_eq!(diagnosed(|_| {}), "");
    }

    #[test]
    fn each_finding_has_its_action() {
        let findings = diagnosed(|observed| {
            stop(observed, "2");
            unit_mut(observed, "2").reason =
                "failed to read WAL\nwal: max entry size limit exceeded".to_owned();
            etcd_mut(observed, "1").disk_ms = Some(64);
            let first = host_mut(observed, "1");
            first.now_ms += 90_000;
            first.ca_connection = CheckResult::Failed("connection refused".to_owned());
            let port = "10.0.1.13:2380".to_owned();
            first.dials.insert(port, Dial::Unreachable("timed out".to_owned()));
        });
        expect![[r#"
            warning: node 2 (10.0.1.12): unit etcd-k8s-2.service is stopped
              Some(PlanAndApply)
            warning: node 2 (10.0.1.12): etcd-k8s-2.service logged: failed to read WAL
              None
            warning: node 2 (10.0.1.12): etcd-k8s-2.service logged: wal: max entry size limit exceeded
              Some(Inspect { host: "10.0.1.12", command: "journalctl -u etcd-k8s-2.service -n 50 --no-pager" })
            warning: 10.0.1.13:2380 cannot be reached from 10.0.1.11 (timed out): open TCP ports 2380 and 2379 between all hosts of the cluster, and 2379 to its clients. No host firewall was detected on 10.0.1.13, so check the security group or network firewall.
              None
            warning: node 1 (10.0.1.11): WAL fsync takes up to 64 ms; etcd recommends less than 10 ms
              Some(Inspect { host: "10.0.1.11", command: "iostat -x 5 2" })
            warning: node 1 (10.0.1.11) cannot renew its certificates: connection refused
              Some(OpenCaPort(9000))
            warning: the clock skew between the hosts is 1 min; node 1 (10.0.1.11) is ahead
              Some(Inspect { host: "10.0.1.11", command: "timedatectl timesync-status" })"#]].assert_eq(&findings);
    }

    #[test]
    fn a_blocked_client_port_is_a_finding_of_its_own() {
        let findings = diagnosed(|observed| {
            host_mut(observed, "3").firewall = Some(Firewall::Ufw);
            let port = "10.0.1.13:2379".to_owned();
            host_mut(observed, "1").dials.insert(port, Dial::Unreachable("no answer".to_owned()));
        });
        assert!(findings.starts_with("warning: 10.0.1.13:2379 cannot be reached"), "{findings}");
        assert!(findings.contains("run `ufw allow 2379/tcp` as root"), "{findings}");
    }

    #[test]
    fn a_drained_host_is_resumed_and_not_applied() {
        let findings = diagnosed(|observed| {
            let running = unit_mut(observed, "2").clone();
            stop(observed, "2");
            host_mut(observed, "2").units.insert(names::DRAIN_UNIT.to_owned(), running);
        });
        assert!(findings.contains("is drained") && findings.contains("Resume("), "{findings}");
        assert!(!findings.contains("PlanAndApply"), "{findings}");
    }

    #[test]
    fn a_host_that_waits_for_its_turn_is_not_drained() {
        let findings = diagnosed(|observed| {
            let mut attempt = unit_mut(observed, "2").clone();
            attempt.active_state = ActiveState::Activating;
            host_mut(observed, "2").units.insert(names::DRAIN_UNIT.to_owned(), attempt);
        });
        assert_eq!(findings, diagnosed(|_| {}));
    }

    #[test]
    fn a_link_that_connects_and_stalls_points_to_the_mtu() {
        let findings = diagnosed(|observed| {
            etcd_mut(observed, "3").linearizable = false;
            host_mut(observed, "3").dials.insert("10.0.1.11:2380".to_owned(), Dial::Accepted);
        });
        assert!(findings.contains("MTU") && findings.contains("tracepath -n 10.0.1.11"));
    }

    #[test]
    fn a_stopped_ca_comes_before_its_symptom_and_is_no_firewall() {
        let desired = desired(3);
        let mut observed = observed(&desired);
        host_mut(&mut observed, "1").ca_connection =
            CheckResult::Failed("connection refused".to_owned());
        let ca = Authority {
            name: "main".to_owned(),
            id: String::new(),
            health: Health::Critical,
            host: "10.0.1.10".to_owned(),
            consumers: None,
            expires_at: None,
            problems: vec![Symptom::new(Health::Critical, Cause::Resource, "step-ca is stopped")],
        };
        let findings = diagnose(&desired, &observed, &[schedule()], Some(&ca));
        assert_eq!(findings[0].problem.sentence, "CA main: step-ca is stopped");
        let actions: Vec<_> = findings.into_iter().map(|finding| finding.action).collect();
        assert_eq!(actions, [Some(Action::PlanAndApply), None]);
    }

    #[test]
    fn the_loss_of_all_data_leads_to_a_restore() {
        let desired = desired(3);
        let mut observed = observed(&desired);
        for node in ["1", "2", "3"] {
            lose_data(&desired, &mut observed, node);
        }
        let findings = diagnose(&desired, &observed, &[schedule()], None);
        assert_eq!(findings[0].action, Some(Action::RestoreBackup));
        let plan = planned(&desired, &observed);
        assert_eq!(plan.matches("restore the latest backup in place").count(), 1, "{plan}");
        assert!(!plan.contains("Quorum is lost"), "{plan}");
        lose(&mut observed, "3");
        assert!(!planned(&desired, &observed).contains("restore the latest"), "it may have data");
    }

    #[test]
    fn quorum_loss_comes_first() {
        let findings = diagnosed(|observed| {
            stop(observed, "1");
            stop(observed, "2");
            lose(observed, "3");
        });
        expect![[r#"
            critical: quorum is lost and the cluster rejects writes: 0 of 3 members healthy
              Some(RecoverQuorum)
            warning: node 1 (10.0.1.11): unit etcd-k8s-1.service is stopped
              Some(PlanAndApply)
            warning: node 2 (10.0.1.12): unit etcd-k8s-2.service is stopped
              Some(PlanAndApply)
            warning: node 3 (10.0.1.13) is unreachable: connection timed out
              Some(CheckSsh("10.0.1.13"))"#]]
        .assert_eq(&findings);
    }

    #[test]
    fn the_action_depends_on_the_cause_and_not_on_the_sentence() {
        let desired = desired(3);
        let name = Name::parse("nightly").expect("a valid name");
        let cause = Cause::BackupSchedule(name.clone(), "10.0.1.11".to_owned());
        let failing = Dependent {
            problems: vec![Symptom::new(Health::Warning, cause, "any text")],
            ..schedule()
        };
        let findings = diagnose(&desired, &observed(&desired), &[failing], None);
        let expected = Action::Inspect {
            host: "10.0.1.11".to_owned(),
            command: format!("tail {}", log_file(&name)),
        };
        assert_eq!(findings[0].action, Some(expected));
    }

    #[test]
    fn reports_expiring_certificates_of_the_previous_tool() {
        let desired = desired(3).with(|next| next.trust = Trust::Kept);
        let mut observed = observed(&desired);
        let host = host_mut(&mut observed, "1");
        let kept = host
            .certificates
            .entry("/etc/etcd/ssl/etcd-k8s-1-kept-peer.crt".to_owned())
            .or_default();
        (kept.present, kept.not_after_ms) = (true, host.now_ms + 2 * 86_400_000);
        let findings = format!("{:?}", diagnose(&desired, &observed, &[schedule()], None));
        assert!(
            findings.contains("certificates of the previous tool expire in 2 days"),
            "{findings}"
        );
    }
}
