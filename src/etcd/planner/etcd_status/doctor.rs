//! The report of `doctor`: the problems of `status`, those that only a longer observation shows,
//! and what was checked.

use std::{collections::BTreeSet, mem};

use super::{
    authority::Authority,
    cluster::Cluster,
    dependent::{Backup, Check, Dependent},
};
use crate::{
    backup::BucketCopy,
    config::{address::host_port, shell::quote},
    etcd_cluster::{
        ClusterState, Desired,
        copies::{Advice, Instruction, are_needed, recover_command},
        names,
        state::blocked_ports,
    },
    name::NodeKey,
    observation::{facts::HostFacts, observed::Observed},
    problem::{Action, Health, Problem, ProblemKind},
    release::version,
    units::duration,
};

/// The WAL fsync latency at which a disk counts as slow. etcd recommends less than 10 ms
/// (`docs/op-guide/hardware.md`), and the nearest buckets of its histogram end at 8 and 16 ms.
pub const SLOW_FSYNC_MS: u32 = 16;

/// The clock skew that starts to affect leases and certificates. It allows for hosts not being
/// observed simultaneously.
const MAX_CLOCK_SKEW_MS: i64 = 2_000;

#[derive(Clone, Debug, Default)]
pub struct DoctorReport {
    /// Most severe first.
    pub problems: Vec<Problem>,
    pub checks: Vec<Check>,
    /// The recovery advice for each cluster that has no quorum.
    pub recoveries: Vec<Advice>,
}

impl DoctorReport {
    /// The report for a support bundle.
    #[must_use]
    pub fn without_key_names(&self) -> Self {
        let mut problems: Vec<_> =
            self.problems.iter().cloned().map(Problem::without_key_names).collect();
        problems.dedup();
        Self { problems, ..self.clone() }
    }
}

/// The copies of the data of a cluster that may need a recovery, and what to do. `buckets` adds to
/// what its hosts have reported. `rekeyed_hosts` present another host key than the state has.
pub fn advise(
    desired: &Desired,
    observed: &Observed,
    buckets: &[BucketCopy],
    ca: Option<&Authority>,
    rekeyed_hosts: &BTreeSet<String>,
) -> Advice {
    let mut advice = Advice::of(&ClusterState::new(desired, observed), buckets);
    if desired.nodes.values().any(|node| rekeyed_hosts.contains(&node.host)) {
        let note = "A host presents another key than the state has. If it was rebuilt, its data \
                    disk may have the newest data. Verify the new keys, save them in a file, and \
                    run:";
        let command = format!("terraform-provider-etcd doctor {} --known-hosts FILE", desired.name);
        advice.instructions = vec![Instruction::Note(note.to_owned()), Instruction::Run(command)];
    }
    if let Some(ca) = ca.filter(|ca| ca.health > Health::Warning) {
        let note = format!(
            "CA {} cannot sign, and new members need it. If it is lost too, first follow \"Recover \
             a lost CA\" in docs/guides/when-hosts-die.md.",
            ca.name
        );
        advice.instructions.insert(0, Instruction::Note(note));
    }
    advice
}

/// `observed` has more facts than a plan collects: peer connectivity, the logs of failed units, and
/// disk latency. `ca` is the cluster's CA, if it was observed.
pub fn diagnose(
    desired: &Desired,
    observed: &Observed,
    dependents: &[Dependent],
    ca: Option<&Authority>,
) -> DoctorReport {
    let state = &ClusterState::new(desired, observed);
    let mut problems: Vec<Problem> = ca.into_iter().flat_map(ca_problems).collect();
    let mut dependents = dependents.to_vec();
    if are_needed(state) {
        dependents.iter_mut().for_each(summarize_drift);
    }
    let is_ca_down = ca.is_some_and(|ca| ca.health > Health::Warning);
    problems.extend(Cluster::new(desired, observed, &dependents).problems.into_iter().map(|one| {
        if is_ca_down && one.kind == ProblemKind::CaUnreachable {
            one.without_remedy()
        } else {
            one
        }
    }));
    problems
        .extend(hosts(desired, observed).flat_map(|(key, host)| unit_failure(desired, key, host)));
    let blocked = blocked_ports(state);
    if blocked.is_empty() {
        problems.extend(state.nodes().flat_map(|key| stalled_member(state, key)));
    }
    problems.extend(
        blocked.iter().map(|text| Problem::new(ProblemKind::NetworkBlocked, text).without_remedy()),
    );
    problems
        .extend(hosts(desired, observed).filter_map(|(key, host)| slow_disk(desired, key, host)));
    problems.extend(clock_skew(desired, observed));
    if problems.iter().all(|problem| problem.kind != ProblemKind::UpgradeDeferred) {
        problems.extend(vulnerable_version(desired));
    }
    if dependents.iter().all(|dependent| dependent.backup.is_none()) {
        problems.push(no_schedule(desired, observed));
    }
    problems.sort_by_key(|problem| std::cmp::Reverse(problem.health));
    let mut checks = checks(state, ca);
    checks.extend(dependents.iter().filter_map(|dependent| dependent.check.clone()));
    DoctorReport { problems, checks, recoveries: Vec::new() }
}

/// Keeps one line of the drift that a recovery repairs anyway. After a reinstallation, a line for
/// each missing file would bury the steps of that recovery.
fn summarize_drift(dependent: &mut Dependent) {
    let (drift, others): (Vec<_>, Vec<_>) = mem::take(&mut dependent.problems)
        .into_iter()
        .partition(|problem| problem.action == Some(Action::PlanAndApply));
    dependent.problems = others;
    let further = drift.len().saturating_sub(1);
    if let Some(mut first) = drift.into_iter().next() {
        if further > 0 {
            first.sentence =
                format!("{} (and {further} more, which `status` lists)", first.sentence);
        }
        dependent.problems.push(first);
    }
}

/// A subject counts as checked only if it was observed on every node.
fn checks(state: &ClusterState<'_>, ca: Option<&Authority>) -> Vec<Check> {
    let check = |subject: &str, lack: &str, is_observed: &dyn Fn(&NodeKey) -> bool| {
        let nodes = state.nodes().filter(|key| !is_observed(key));
        let nodes: Vec<String> = nodes.map(|key| state.desired.label(key)).collect();
        let obstacle = (!nodes.is_empty()).then(|| format!("{lack} {}", nodes.join(", ")));
        Check { subject: subject.to_owned(), obstacle }
    };
    let ca_obstacle = match ca {
        None => Some("it is external, or not in the given states and hosts"),
        Some(ca) => (ca.health == Health::Unknown).then_some("its host is unreachable"),
    };
    vec![
        check("members", "no response from", &|key| state.member(key).is_some()),
        check("revisions", "no consistent read from", &|key| {
            state.member(key).is_some_and(|etcd| etcd.position.is_some())
        }),
        check(
            "files, units, certificates, disk space, clocks, ports",
            "no connection to",
            &|key| state.host(key).is_some(),
        ),
        Check {
            subject: format!("etcd's advisories up to {}", version::TABLE_DATE),
            obstacle: None,
        },
        check("disk latency", "no measurement on", &|key| {
            state.member(key).is_some_and(|etcd| etcd.disk_ms.observed().is_some())
        }),
        Check {
            subject: format!("CA {}", state.desired.issuer.name),
            obstacle: ca_obstacle.map(str::to_owned),
        },
    ]
}

fn no_schedule(desired: &Desired, observed: &Observed) -> Problem {
    if hosts(desired, observed).next().is_some() {
        return Problem::new(
            ProblemKind::NoBackupSchedule,
            "the cluster has no enabled backup schedule",
        );
    }
    let command = recover_command(&desired.name, None);
    Problem::new(
        ProblemKind::BackupsUnknown,
        "the backups are unknown, because the hosts are unreachable",
    )
    .action(Action::Run(command))
}

fn inspect(desired: &Desired, key: &NodeKey, command: impl Into<String>) -> Action {
    Action::OnHost { host: desired.nodes[key].host.clone(), command: command.into() }
}

fn hosts<'a>(
    desired: &'a Desired,
    observed: &'a Observed,
) -> impl Iterator<Item = (&'a NodeKey, &'a HostFacts)> {
    let keys = desired.nodes.keys();
    keys.filter_map(|key| Some((key, observed.host(key)?)))
}

/// One problem for each relevant journal line of a failed member. The last one has the action.
fn unit_failure(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Vec<Problem> {
    let unit = names::unit(&desired.name, key);
    let log =
        host.units.get(&unit).and_then(|unit| unit.reason.observed()).map_or("", String::as_str);
    let node = desired.label(key);
    let problem = |line| {
        Problem::new(ProblemKind::MemberUnhealthy, format!("{node}: {unit} logged: {line}"))
            .naming_keys()
            .without_remedy()
    };
    let mut problems: Vec<Problem> = log.lines().map(problem).collect();
    if let Some(last) = problems.last_mut() {
        let journal = format!("journalctl -u {unit} -n 50 --no-pager");
        last.action = Some(inspect(desired, key, journal));
    }
    problems
}

fn slow_disk(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Option<Problem> {
    let fsync_ms = *host.etcd.as_ref()?.disk_ms.observed()?;
    (fsync_ms >= SLOW_FSYNC_MS).then(|| {
        let sentence = format!(
            "{}: WAL fsync takes up to {fsync_ms} ms; etcd recommends less than 10 ms",
            desired.label(key)
        );
        Problem::new(ProblemKind::SlowDisk, sentence).action(inspect(
            desired,
            key,
            "cat /proc/pressure/io",
        ))
    })
}

/// What a voter that does not follow its healthy peers has logged about them.
fn stalled_member(state: &ClusterState<'_>, key: &NodeKey) -> Vec<Problem> {
    let desired = state.desired;
    let (Some(host), Some(unit)) = (state.host(key), state.unit(key)) else {
        return Vec::new();
    };
    let is_learner = state.member(key).is_some_and(|etcd| etcd.is_learner);
    if state.is_healthy(key) || is_learner || state.is_unavailable() {
        return Vec::new();
    }
    let node = desired.label(key);
    let problem = |sentence| Problem::new(ProblemKind::NetworkBlocked, sentence).without_remedy();
    let errors = unit.peer_errors.observed().into_iter().flatten();
    let mut problems: Vec<Problem> =
        errors.map(|error| problem(format!("{node} logged about a peer: {error}"))).collect();
    let mut peers = state.healthy_nodes().map(|peer| &desired.nodes[peer].advertise);
    let peer = peers.find(|peer| host.connects_to(&host_port(peer, desired.peer_port)));
    // Small packets pass, and larger ones such as a TLS handshake do not.
    if let Some(peer) = peer.filter(|_| unit.has_stalled_peer.is(&true)) {
        let sentence = format!(
            "{node} connects to its peers, and then times out. Such a link often has too large \
             an MTU"
        );
        problems.push(problem(sentence).action(inspect(
            desired,
            key,
            format!("tracepath -n {}", quote(peer)),
        )));
    } else if let Some(last) = problems.last_mut() {
        let journal = format!("journalctl -u {} -n 50 --no-pager", names::unit(&desired.name, key));
        last.action = Some(inspect(desired, key, journal));
    }
    problems
}

/// The CA's problems are only warnings here, because the cluster serves without its CA.
fn ca_problems(ca: &Authority) -> impl Iterator<Item = Problem> {
    // A backup in a directory is lost with the host.
    let has_copy = !ca.standbys.is_empty() || ca.backups.iter().any(Backup::is_in_bucket);
    let single_copy = (!has_copy).then(|| {
        let sentence = format!(
            "its private keys exist only on {}, without which no member can be replaced",
            ca.host
        );
        Problem::new(ProblemKind::SingleCaCopy, sentence)
    });
    ca.problems.iter().cloned().chain(single_copy).map(|problem| {
        let mut problem = problem.prefixed(&format!("CA {}", ca.name));
        problem.health = Health::Warning;
        problem
    })
}

fn clock_skew(desired: &Desired, observed: &Observed) -> Option<Problem> {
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
        Problem::new(ProblemKind::ClocksDiffer, sentence).action(inspect(
            desired,
            key,
            "timedatectl timesync-status",
        ))
    })
}

fn vulnerable_version(desired: &Desired) -> Option<Problem> {
    let update = version::security_update(&desired.version)?;
    let sentence = format!(
        "etcd {} has known vulnerabilities: set version = \"{update}\" and apply",
        desired.version
    );
    Some(Problem::new(ProblemKind::VulnerableVersion, sentence).without_remedy())
}

#[cfg(test)]
mod tests;
