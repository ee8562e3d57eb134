//! What is wrong with one cluster, and the commands that help: for a person who was woken up.

use std::fmt::Write as _;

use super::{
    cluster::{Attached, Cluster},
    health::{Health, Problem},
    words::span,
};
use crate::{
    backup::log_file,
    etcd_cluster::{Desired, cut_off, names, way_to_peers},
    facts::HostFacts,
    monitoring::SLOW_DISK_MS,
    name::{Name, NodeKey},
    observed::Observed,
    version,
};

/// How far clocks may be apart, in milliseconds, before leases and certificates suffer. Hosts are not asked in the same
/// moment.
const CLOCKS_APART_MS: i64 = 2_000;

/// Where the pages for people on call are.
const GUIDES: &str = "https://github.com/etcd-fleet/terraform-provider-etcd/blob/main/docs/guides";

/// Something that is not well, and what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// What it is.
    pub problem: Problem,
    /// What to type, or to read, one after the other.
    pub commands: Vec<String>,
}

/// All findings, the worst first. `seen` was asked more than a plan asks: which members reach each other, why units are
/// down, how fast disks are.
pub fn diagnose(desired: &Desired, seen: &Observed, attached: &[Attached]) -> Vec<Finding> {
    let cluster = Cluster::new(desired, seen, attached);
    let of_status = cluster.problems.into_iter().map(|problem| Finding {
        commands: commands(desired, seen, &problem),
        problem,
    });
    let mut found: Vec<Finding> = of_status.collect();
    found.extend(reasons(desired, seen));
    let all: Vec<&NodeKey> = desired.nodes.keys().collect();
    found.extend(cut_off(desired, seen, &all).into_iter().map(|sentence| {
        let way = way_to_peers(desired);
        warning(format!("{sentence}: {way}"), Vec::new())
    }));
    found.extend(hosts(desired, seen).flat_map(|(key, host)| of_host(desired, key, host)));
    found.extend(clocks(desired, seen));
    found.extend(old_version(desired));
    if attached.iter().all(|one| one.backup.is_none()) {
        let sentence = "nothing backs it up: add an etcd_backup_schedule";
        found.push(warning(sentence, Vec::new()));
    }
    found.sort_by_key(|finding| std::cmp::Reverse(finding.problem.health));
    found
}

/// Findings below each other, each with its commands.
pub fn diagnosis(cluster: &str, findings: &[Finding]) -> String {
    if findings.is_empty() {
        return format!(
            "{cluster} is well: members, disks, clocks, certificates, ports and backups.\n"
        );
    }
    let mut text = String::new();
    for finding in findings {
        let Problem { health, sentence } = &finding.problem;
        let _ = writeln!(text, "{health:<8}  {sentence}");
        for command in &finding.commands {
            let _ = writeln!(text, "            {command}");
        }
    }
    text
}

fn warning(sentence: impl Into<String>, commands: Vec<String>) -> Finding {
    Finding {
        problem: Problem::new(Health::Warning, sentence),
        commands,
    }
}

fn hosts<'a>(
    desired: &'a Desired,
    seen: &'a Observed,
) -> impl Iterator<Item = (&'a NodeKey, &'a HostFacts)> {
    let keys = desired.nodes.keys();
    keys.filter_map(|key| Some((key, seen.host(key)?)))
}

fn on_host(desired: &Desired, key: &NodeKey, command: &str) -> String {
    format!("ssh {} sudo {command}", desired.nodes[key].host)
}

/// What helps against a problem of the status.
fn commands(desired: &Desired, seen: &Observed, problem: &Problem) -> Vec<String> {
    let sentence = &problem.sentence;
    if sentence.contains("takes no writes: of") {
        return vec![format!("{GUIDES}/when-hosts-die.md#a-majority-is-lost")];
    }
    let about = desired.nodes.keys().find(|key| {
        let called = desired.called(key);
        sentence.starts_with(&called)
    });
    let is_unseen = about.is_some_and(|key| seen.host(key).is_none());
    if is_unseen || sentence.contains("could not be asked") {
        let host = about.map(|key| &desired.nodes[key].host);
        return host
            .map(|host| format!("ssh {host} uptime"))
            .into_iter()
            .collect();
    }
    let schedule = sentence.strip_prefix("backup schedule ");
    let schedule = schedule.and_then(|rest| Name::parse(rest.split(':').next()?).ok());
    if let Some(schedule) = schedule {
        let host = desired.nodes.keys().next();
        let log = format!("tail {}", log_file(&schedule));
        return host
            .map(|key| on_host(desired, key, &log))
            .into_iter()
            .collect();
    }
    // Facts that a plan shows, and an apply mends.
    vec!["tofu plan".to_owned(), "tofu apply".to_owned()]
}

/// What the logs say of units that are down.
fn reasons(desired: &Desired, seen: &Observed) -> Vec<Finding> {
    let reason = |(key, host): (&NodeKey, &HostFacts)| {
        let name = names::unit(&desired.name, key);
        let reason = &host.units.get(&name)?.reason;
        let called = desired.called(key);
        let journal = format!("journalctl -u {name} -n 50 --no-pager");
        (!reason.is_empty()).then(|| {
            let sentence = format!("{called}: the log of {name} says: {reason}");
            warning(sentence, vec![on_host(desired, key, &journal)])
        })
    };
    hosts(desired, seen).filter_map(reason).collect()
}

fn of_host(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Vec<Finding> {
    let called = desired.called(key);
    let mut found = Vec::new();
    let disk_ms = host.etcd.as_ref().map_or(0, |etcd| etcd.disk_ms);
    if disk_ms >= SLOW_DISK_MS {
        let sentence = format!(
            "{called}: its disk takes up to {disk_ms} ms for a write to the log, and etcd wants 10"
        );
        found.push(warning(
            sentence,
            vec![on_host(desired, key, "iostat -x 5 2")],
        ));
    }
    if !host.ca_error.is_empty() {
        let sentence = format!("{called} cannot renew its certificates: {}", host.ca_error);
        let port = format!("open TCP port {} of the CA to it", desired.issuer.port);
        found.push(warning(sentence, vec![port]));
    }
    found
}

/// Whether the clocks of the hosts agree.
fn clocks(desired: &Desired, seen: &Observed) -> Option<Finding> {
    let by_clock = |(_, host): &(&NodeKey, &HostFacts)| host.now_ms;
    let (_, first) = hosts(desired, seen).min_by_key(by_clock)?;
    let (key, last) = hosts(desired, seen).max_by_key(by_clock)?;
    let apart_ms = last.now_ms - first.now_ms;
    (apart_ms > CLOCKS_APART_MS).then(|| {
        let sentence = format!(
            "the clocks of its hosts are {} apart; that of {} is ahead",
            span(apart_ms),
            desired.called(key)
        );
        warning(
            sentence,
            vec![on_host(desired, key, "timedatectl timesync-status")],
        )
    })
}

fn old_version(desired: &Desired) -> Option<Finding> {
    let line = version::line(&desired.version)?;
    (desired.version.patch < line.floor).then(|| {
        let sentence = format!(
            "etcd {} has known security faults: set version = \"{}\", and apply",
            desired.version,
            line.newest_version()
        );
        warning(sentence, Vec::new())
    })
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use expect_test::{Expect, expect};

    use super::*;
    use crate::{
        etcd_cluster::Trust,
        etcd_cluster::fixture::{desired, etcd_mut, host_mut, lose, observed, stop, unit_mut},
        etcd_status::fixture::schedule,
    };

    fn check(change: impl Fn(&mut Observed), expected: &Expect) {
        let desired = desired(3);
        let mut seen = observed(&desired);
        change(&mut seen);
        let found = diagnose(&desired, &seen, &[schedule()]);
        expected.assert_eq(&diagnosis("k8s", &found));
    }

    #[test]
    fn a_cluster_that_is_well_is_said_to_be() {
        check(
            |_| {},
            &expect![[r#"
            k8s is well: members, disks, clocks, certificates, ports and backups.
        "#]],
        );
    }

    #[test]
    fn each_finding_has_the_command_that_helps() {
        let wrong = |seen: &mut Observed| {
            stop(seen, "2");
            unit_mut(seen, "2").reason = "wal: max entry size limit exceeded".to_owned();
            etcd_mut(seen, "1").disk_ms = 64;
            let first = host_mut(seen, "1");
            first.now_ms += 90_000;
            first.ca_error = "connection refused".to_owned();
            let port = "10.0.1.13:2380".to_owned();
            first.cut_off.insert(port, "timed out".to_owned());
        };
        check(
            wrong,
            &expect![[r#"
            warning   2 (10.0.1.12): unit etcd-k8s-2.service is stopped
                        tofu plan
                        tofu apply
            warning   2 (10.0.1.12): the log of etcd-k8s-2.service says: wal: max entry size limit exceeded
                        ssh 10.0.1.12 sudo journalctl -u etcd-k8s-2.service -n 50 --no-pager
            warning   10.0.1.13:2380 cannot be reached from 10.0.1.11 (timed out): open TCP port 2380 between all hosts of the cluster, in their own firewalls and between them.
            warning   1 (10.0.1.11): its disk takes up to 64 ms for a write to the log, and etcd wants 10
                        ssh 10.0.1.11 sudo iostat -x 5 2
            warning   1 (10.0.1.11) cannot renew its certificates: connection refused
                        open TCP port 9000 of the CA to it
            warning   the clocks of its hosts are 1 min apart; that of 1 (10.0.1.11) is ahead
                        ssh 10.0.1.11 sudo timedatectl timesync-status
        "#]],
        );
    }

    #[test]
    fn without_a_quorum_the_page_for_it_comes_first() {
        let wrong = |seen: &mut Observed| {
            stop(seen, "1");
            stop(seen, "2");
            lose(seen, "3");
        };
        check(
            wrong,
            &expect![[r#"
            critical  it takes no writes: of 3 members none sees a quorum
                        https://github.com/etcd-fleet/terraform-provider-etcd/blob/main/docs/guides/when-hosts-die.md#a-majority-is-lost
            warning   1 (10.0.1.11): unit etcd-k8s-1.service is stopped
                        tofu plan
                        tofu apply
            warning   2 (10.0.1.12): unit etcd-k8s-2.service is stopped
                        tofu plan
                        tofu apply
            warning   3 (10.0.1.13) is unreachable: connection timed out
                        ssh 10.0.1.13 uptime
        "#]],
        );
    }

    #[test]
    fn certificates_that_members_kept_are_watched() {
        let desired = Desired {
            trust: Trust::Kept,
            ..desired(3)
        };
        let mut seen = observed(&desired);
        let host = host_mut(&mut seen, "1");
        let kept = host
            .certificates
            .entry("/etc/etcd/ssl/etcd-k8s-1-kept-peer.crt".to_owned())
            .or_default();
        (kept.present, kept.not_after_ms) = (true, host.now_ms + 2 * 86_400_000);
        let said = diagnosis("k8s", &diagnose(&desired, &seen, &[schedule()]));
        assert!(
            said.contains("certificates of the older tool end in 2 days"),
            "{said}"
        );
    }
}
