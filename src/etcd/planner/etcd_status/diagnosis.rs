//! The findings of `doctor`: the problems of one cluster, their likely causes, and what to do about
//! each.

use super::{
    cluster::Cluster,
    dependent::Dependent,
    health::{Cause, Health, Symptom},
    units::duration,
};
use crate::{
    backup::log_file,
    etcd_cluster::{ClusterState, Desired, cut_off, firewall_hint_for_peers, names},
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
    /// Allow connections to this port of the CA.
    OpenCaPort(u16),
}

/// Returns all findings, most severe first. `observed` has more facts than a plan collects: peer
/// connectivity, the logs of failed units, and disk latency.
pub fn diagnose(desired: &Desired, observed: &Observed, dependents: &[Dependent]) -> Vec<Finding> {
    let problems = Cluster::new(desired, observed, dependents).problems.into_iter();
    let mut findings: Vec<Finding> = problems
        .map(|problem| Finding { action: action(desired, observed, &problem.cause), problem })
        .collect();
    findings
        .extend(hosts(desired, observed).flat_map(|(key, host)| unit_failure(desired, key, host)));
    let keys: Vec<&NodeKey> = desired.nodes.keys().collect();
    let state = &ClusterState::new(desired, observed);
    let blocked = cut_off(state, &keys);
    if !blocked.is_empty() {
        let hint = firewall_hint_for_peers(state);
        findings.push(warning(format!("{}: {hint}", blocked.join("; ")), None));
    }
    for (key, host) in hosts(desired, observed) {
        findings.extend(slow_disk(desired, key, host));
        findings.extend(unreachable_ca(desired, key, host));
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

fn action(desired: &Desired, observed: &Observed, cause: &Cause) -> Option<Action> {
    match cause {
        Cause::QuorumLost => Some(Action::RecoverQuorum),
        // Each unreachable host has a finding of its own, and the diagnosis of a split brain
        // includes the commands.
        Cause::HostsUnreachable | Cause::SplitBrain => None,
        Cause::Node(key) if observed.host(key).is_none() => {
            Some(Action::CheckSsh(desired.nodes.get(key)?.host.clone()))
        }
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
    let fsync_ms = host.etcd.as_ref()?.disk_ms;
    (fsync_ms >= SLOW_FSYNC_MS).then(|| {
        let sentence = format!(
            "{}: WAL fsync takes up to {fsync_ms} ms; etcd recommends less than 10 ms",
            desired.label(key)
        );
        warning(sentence, Some(inspect(desired, key, "iostat -x 5 2")))
    })
}

fn unreachable_ca(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Option<Finding> {
    (!host.ca_error.is_empty()).then(|| {
        let sentence =
            format!("{} cannot renew its certificates: {}", desired.label(key), host.ca_error);
        warning(sentence, Some(Action::OpenCaPort(desired.issuer.port)))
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

    use super::*;
    use crate::{
        etcd_cluster::Trust,
        etcd_cluster::fixture::{desired, etcd_mut, host_mut, lose, observed, stop, unit_mut},
        etcd_status::fixture::schedule,
        name::Name,
    };

    fn diagnosed(change: impl Fn(&mut Observed)) -> String {
        let desired = desired(3);
        let mut observed = observed(&desired);
        change(&mut observed);
        let findings = diagnose(&desired, &observed, &[schedule()]);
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
            etcd_mut(observed, "1").disk_ms = 64;
            let first = host_mut(observed, "1");
            first.now_ms += 90_000;
            first.ca_error = "connection refused".to_owned();
            let port = "10.0.1.13:2380".to_owned();
            first.cut_off.insert(port, "timed out".to_owned());
        });
        expect![[r#"
            warning: node 2 (10.0.1.12): unit etcd-k8s-2.service is stopped
              Some(PlanAndApply)
            warning: node 2 (10.0.1.12): etcd-k8s-2.service logged: failed to read WAL
              None
            warning: node 2 (10.0.1.12): etcd-k8s-2.service logged: wal: max entry size limit exceeded
              Some(Inspect { host: "10.0.1.12", command: "journalctl -u etcd-k8s-2.service -n 50 --no-pager" })
            warning: 10.0.1.13:2380 cannot be reached from 10.0.1.11 (timed out): open TCP port 2380 between all hosts of the cluster. No host firewall was detected on 10.0.1.13, so check the security group or network firewall.
              None
            warning: node 1 (10.0.1.11): WAL fsync takes up to 64 ms; etcd recommends less than 10 ms
              Some(Inspect { host: "10.0.1.11", command: "iostat -x 5 2" })
            warning: node 1 (10.0.1.11) cannot renew its certificates: connection refused
              Some(OpenCaPort(9000))
            warning: the clock skew between the hosts is 1 min; node 1 (10.0.1.11) is ahead
              Some(Inspect { host: "10.0.1.11", command: "timedatectl timesync-status" })"#]].assert_eq(&findings);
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
        let findings = diagnose(&desired, &observed(&desired), &[failing]);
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
        let findings = format!("{:?}", diagnose(&desired, &observed, &[schedule()]));
        assert!(
            findings.contains("certificates of the previous tool expire in 2 days"),
            "{findings}"
        );
    }
}
