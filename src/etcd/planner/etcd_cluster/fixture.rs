//! Test clusters: configurations, and the facts that an apply leaves.

use std::collections::BTreeMap;

use formats::{
    pki::{
        revocation::{copy_path, crl_path, list_path},
        role::Role,
        serial::Serial,
    },
    unit_state::{ActiveState, LoadState, UnitFileState},
};
use model::{Diagnostic, Diagnostics};

pub(crate) use crate::fixture::{issuer, key};
use crate::{
    config::common::Common,
    etcd_cluster::{
        change::Desired,
        forecast::stages::UpdateForecast,
        lint::lint,
        names,
        plan::Plan,
        render::{
            certificate::{CERTIFICATE_MODE, subject},
            files::{InitialState, fingerprint},
            layout::{Part, TIMERS, layout, units},
        },
        spec::config::Config,
        state::{
            cluster::ClusterState,
            inputs::{
                manifest::{Manifest, NotedFields},
                membership::{Standing, standing},
            },
        },
    },
    fixture::{nodes, written},
    host::rendered_file::sha256,
    lifecycle::{
        on_hosts::{Forecast, View},
        problems,
    },
    name::NodeKey,
    observation::{
        facts::{
            CertificateFact, EtcdFact, Fact, FileFact, FileKind, HostFacts, MemberFact, OwnerFact,
            UnitFact,
        },
        observed::Observed,
    },
    pki::trusted_roots::Roots,
    release::checksums::Archives,
};

/// The creation time of everything, in milliseconds.
pub(crate) const CREATED_MS: i64 = 1_790_000_000_000;
/// An hour later.
pub(crate) const NOW_MS: i64 = CREATED_MS + 3_600_000;

/// `k8s` on `members` hosts, 10.0.1.11 and so on.
pub(crate) fn config(members: usize) -> Config {
    Config {
        common: Common { name: "k8s".into(), nodes: nodes(members).into(), ..Common::default() },
        version: "3.5.37".into(),
        ..Config::default()
    }
}

/// The diagnostics for a configuration.
pub(crate) fn validate(config: &Config) -> Vec<Diagnostic> {
    let mut diagnostics = Diagnostics::default();
    let desired =
        Desired::read(config, issuer(), Roots::default(), &Archives::default(), &mut diagnostics);
    assert_eq!(desired.is_none(), diagnostics.has_errors());
    diagnostics.0
}

pub(crate) fn read(config: &Config) -> Desired {
    let mut diagnostics = Diagnostics::default();
    let desired =
        Desired::read(config, issuer(), Roots::default(), &Archives::default(), &mut diagnostics);
    let mut desired = desired.unwrap_or_else(|| panic!("{diagnostics:?}"));
    desired.id = "0123456789abcdef".to_owned();
    desired
}

pub(crate) fn desired(members: usize) -> Desired {
    read(&config(members))
}

fn file(content: &str, mode: u32, user: &str, group: &str) -> FileFact {
    FileFact {
        mode,
        user: user.to_owned(),
        group: group.to_owned(),
        modified_ms: CREATED_MS,
        content: Some(content.to_owned()),
        owner: "etcd_cluster/k8s".to_owned(),
        ..written(content)
    }
}

fn directory(mode: u32, user: &str) -> FileFact {
    FileFact {
        kind: FileKind::Directory,
        mode,
        user: user.to_owned(),
        group: user.to_owned(),
        owner: "etcd_cluster/k8s".to_owned(),
        populated: true,
        is_created: true,
        ..FileFact::default()
    }
}

/// A directory of a member.
fn service(user: &str) -> FileFact {
    FileFact { group: names::GROUP.to_owned(), ..directory(0o700, user) }
}

fn unit(enabled: bool, executable: &str) -> UnitFact {
    UnitFact {
        load_state: LoadState::Loaded,
        active_state: ActiveState::Active,
        unit_file_state: if enabled { UnitFileState::Enabled } else { UnitFileState::Disabled },
        active_since_ms: CREATED_MS + 1000,
        executable_sha256: executable.to_owned(),
        ..UnitFact::default()
    }
}

/// Id of the member of a node.
pub(crate) fn id(key: &NodeKey) -> u64 {
    0x8e9e_0000 + u64::from(key.as_str().as_bytes()[0])
}

fn members(desired: &Desired) -> Vec<MemberFact> {
    let member = |(key, node)| MemberFact {
        client_host: None,
        id: id(key),
        name: names::member(&desired.name, key),
        peer_urls: vec![desired.peer_url(node)],
        is_learner: false,
        has_served: true,
    };
    desired.nodes.iter().map(member).collect()
}

/// The host of a node after an apply.
pub(crate) fn host(desired: &Desired, key: &NodeKey) -> HostFacts {
    host_in(desired, key, InitialState::Existing)
}

/// The host of a voter after an interrupted creation, before the bootstrap was recorded.
pub(crate) fn half_created(desired: &Desired, key: &NodeKey) -> HostFacts {
    host_in(desired, key, InitialState::New)
}

/// The observed paths of the layout, once all its parts are installed.
fn installed_files(
    desired: &Desired,
    key: &NodeKey,
    phase: InitialState,
) -> BTreeMap<String, FileFact> {
    let layout = layout(desired, key, phase, "root");
    let mut host = HostFacts { now_ms: CREATED_MS, ..HostFacts::default() };
    let items = layout.items(&[Part::Prerequisites, Part::MemberFiles]);
    host.expect_items(&names::owner(&desired.name), items);
    layout.expect(Part::Binaries, &mut host);
    for name in ["etcd", "etcdctl", "etcdutl"] {
        let path = format!("{}/{name}", names::binaries(&desired.version));
        host.files.insert(path, file(name, 0o755, "root", "root"));
    }
    let queries = layout.queries();
    host.files.retain(|path, _| queries.iter().any(|query| query.path == *path));
    host.files
}

fn host_in(desired: &Desired, key: &NodeKey, phase: InitialState) -> HostFacts {
    let node = &desired.nodes[key];
    let mut files = installed_files(desired, key, phase);
    let paths = desired.paths(key);
    for path in paths.directories().into_iter().chain(paths.contents()) {
        files.insert(path, service(&desired.user));
    }
    let mut member = unit(true, &sha256(b"etcd"));
    let binaries = format!("/opt/bin/etcd-{}", desired.version);
    let configuration = desired.configuration_path(key);
    member.exec_start = vec![format!("{binaries} --config-file={configuration}")];
    member.user.clone_from(&desired.user);
    member.runs_as.clone_from(&desired.user);
    let timers = units(desired, key).into_iter().filter(|(_, target)| *target == TIMERS);
    let mut units: BTreeMap<_, _> = timers.map(|(timer, _)| (timer, unit(true, ""))).collect();
    units.insert(names::unit(&desired.name, key), member);
    let mut certificates = BTreeMap::new();
    for role in Role::ALL {
        let stem = desired.certificate_stem(key, role.as_str());
        let subject = subject(desired, key, role, &[]);
        let fact = CertificateFact {
            present: true,
            common_name: subject.common_name,
            dns_names: subject.dns_names,
            ip_addresses: subject.ip_addresses,
            not_before_ms: CREATED_MS,
            not_after_ms: CREATED_MS + i64::from(desired.certificate_lifetime_s) * 1000,
            key_matches: true,
            key_mode: 0o400,
            key_user: desired.user.clone(),
            mode: CERTIFICATE_MODE,
            user: desired.user.clone(),
            serial: Some(Serial::for_node(&desired.id, key, role as u32)),
            key_fingerprint: format!("{role} key of {key}"),
            has_credential: true,
            ..CertificateFact::default()
        };
        certificates.insert(format!("{stem}.crt"), fact);
    }
    for path in [list_path, crl_path, copy_path].iter().filter(|_| desired.checks_revocation) {
        files.insert(path(&desired.name), file("", 0o644, "root", "root"));
    }
    let root = CertificateFact {
        present: true,
        fingerprint: desired.issuer.fingerprint.clone().unwrap_or_default(),
        ..CertificateFact::default()
    };
    certificates.insert(desired.issuer.root_path(), root);
    let existing = phase == InitialState::Existing;
    let manifest = {
        let noted = NotedFields {
            started_with: fingerprint(desired, key, node),
            checks_revocation: desired.checks_revocation,
            awaits_first_start: false,
            bootstrapped: existing,
            ..NotedFields::default()
        };
        Manifest::new(desired, key, &noted)
    };
    HostFacts {
        architecture: "x86_64".to_owned(),
        init: "systemd".to_owned(),
        systemd_version: 252,
        os: "debian 12".to_owned(),
        machine_id: format!("machine-{key}"),
        now_ms: NOW_MS,
        addresses: vec![node.address.to_string()],
        files,
        units,
        certificates,
        etcd: Some(EtcdFact {
            reachable: true,
            cluster_id: 7,
            member_id: id(key),
            leader_id: id(desired.nodes.keys().next().expect("a node")),
            version: desired.version.to_string(),
            members: members(desired),
            linearizable: true,
            ..EtcdFact::default()
        }),
        owner: Some(OwnerFact { id: desired.id.clone(), manifest: manifest.to_json() }),
        users: vec![desired.user.clone()],
        timer_helper: Some(true),
        ..HostFacts::default()
    }
}

/// A host with nothing installed.
pub(crate) fn bare(desired: &Desired, key: &NodeKey) -> HostFacts {
    let host = host(desired, key);
    HostFacts {
        files: BTreeMap::new(),
        units: BTreeMap::new(),
        certificates: BTreeMap::new(),
        etcd: None,
        owner: None,
        users: Vec::new(),
        ..host
    }
}

/// All hosts after an apply; the first member leads.
pub(crate) fn observed(desired: &Desired) -> Observed {
    observed_as(desired, host)
}

/// All hosts, each as `host` describes it.
pub(crate) fn observed_as(
    desired: &Desired,
    host: impl Fn(&Desired, &NodeKey) -> HostFacts,
) -> Observed {
    let host = |key: &NodeKey| (key.clone(), Fact::Known(host(desired, key)));
    Observed::of(desired.nodes.keys().map(host).collect())
}

pub(crate) fn host_mut<'a>(observed: &'a mut Observed, node: &str) -> &'a mut HostFacts {
    match observed.hosts.get_mut(&key(node)) {
        Some(Fact::Known(host)) => host,
        other => panic!("{node} is {other:?}"),
    }
}

pub(crate) fn file_mut<'a>(observed: &'a mut Observed, node: &str, path: &str) -> &'a mut FileFact {
    let host = host_mut(observed, node);
    host.files.get_mut(path).expect("a file")
}

/// The data directory.
pub(crate) fn data_mut<'a>(observed: &'a mut Observed, node: &str) -> &'a mut FileFact {
    file_mut(observed, node, &format!("/var/lib/etcd/etcd-k8s-{node}"))
}

pub(crate) fn etcd_mut<'a>(observed: &'a mut Observed, node: &str) -> &'a mut EtcdFact {
    host_mut(observed, node).etcd.as_mut().expect("a member")
}

pub(crate) fn unit_mut<'a>(observed: &'a mut Observed, node: &str) -> &'a mut UnitFact {
    let name = format!("etcd-k8s-{node}.service");
    let host = host_mut(observed, node);
    host.units.get_mut(&name).expect("a unit")
}

/// The host cannot be reached.
pub(crate) fn lose(observed: &mut Observed, node: &str) {
    let fact = Fact::Unknown("connection timed out".to_owned());
    observed.hosts.insert(key(node), fact);
}

/// The member is stopped.
pub(crate) fn stop(observed: &mut Observed, node: &str) {
    let unit = unit_mut(observed, node);
    unit.active_state = ActiveState::Inactive;
    unit.active_since_ms = 0;
    unit.executable_sha256.clear();
    unit.runs_as.clear();
    silence(observed, node);
}

/// The member exits at every start, and systemd keeps restarting it.
pub(crate) fn crash_loop(observed: &mut Observed, node: &str) {
    stop(observed, node);
    unit_mut(observed, node).active_state = ActiveState::Activating;
}

/// The member is running but unresponsive.
pub(crate) fn silence(observed: &mut Observed, node: &str) {
    host_mut(observed, node).etcd =
        Some(EtcdFact { error: "connection refused".to_owned(), ..EtcdFact::default() });
}

/// No member sees a quorum.
pub(crate) fn without_quorum(observed: &mut Observed) {
    for fact in observed.hosts.values_mut() {
        if let Fact::Known(HostFacts { etcd: Some(etcd), .. }) = fact {
            etcd.linearizable = false;
            etcd.leader_id = 0;
        }
    }
}

/// The member is down and its data is lost.
pub(crate) fn lose_data(desired: &Desired, observed: &mut Observed, node: &str) {
    stop(observed, node);
    let host = host_mut(observed, node);
    host.files.remove(&desired.paths(&key(node)).wal());
    let data = desired.paths(&key(node)).data;
    let directory = host.files.get_mut(&data).expect("data");
    (directory.populated, directory.database_bytes) = (false, None);
}

/// Changes the member list that every member returns.
pub(crate) fn relist(observed: &mut Observed, change: impl Fn(&mut Vec<MemberFact>)) {
    for fact in observed.hosts.values_mut() {
        if let Fact::Known(HostFacts { etcd: Some(etcd), .. }) = fact
            && etcd.reachable
        {
            change(&mut etcd.members);
        }
    }
}

/// Removes a node from the member list.
pub(crate) fn unlist(observed: &mut Observed, node: &str) {
    let removed = id(&key(node));
    relist(observed, |members| {
        members.retain(|member| member.id != removed);
    });
}

/// Simulates a manual edit of a file.
pub(crate) fn edit(observed: &mut Observed, node: &str, path: &str, from: &str, to: &str) {
    let file = file_mut(observed, node, path);
    let text = file.content.as_deref().expect("a text").replace(from, to);
    assert_ne!(Some(&text), file.content.as_ref(), "{from} is not in it");
    file.sha256 = sha256(text.as_bytes());
    file.content = Some(text);
    file.modified_ms = NOW_MS;
}

/// An earlier apply has written other content to a file.
pub(crate) fn rewrite(
    observed: &mut Observed,
    node: &str,
    path: &str,
    change: impl Fn(&str) -> String,
) {
    let file = file_mut(observed, node, path);
    let text = change(file.content.as_deref().expect("a text"));
    assert_ne!(Some(&text), file.content.as_ref(), "{path} is unchanged");
    file.sha256 = sha256(text.as_bytes());
    file.recorded_sha256.clone_from(&file.sha256);
    file.content = Some(text);
}

/// The role of a node in the member list, as one word.
pub(crate) fn role_of(desired: &Desired, observed: &Observed, node: &str) -> &'static str {
    match standing(desired, observed, &key(node)) {
        Standing::Unknown => "unknown",
        Standing::Absent => "absent",
        Standing::Learner(_) => "learner",
        Standing::Voter(_) => "voter",
    }
}

/// The warnings of a refresh, with one line each for summary and detail. Asserts that there are no
/// errors.
pub(crate) fn warned(desired: &Desired, observed: &Observed) -> String {
    let mut diagnostics = Diagnostics::default();
    problems::warn(&View::of(desired.clone(), observed.clone()), &mut diagnostics);
    assert!(!diagnostics.has_errors(), "{diagnostics:?}");
    let reported = diagnostics.0.iter();
    let reported =
        reported.map(|diagnostic| format!("{}\n{}", diagnostic.summary, diagnostic.detail()));
    reported.collect::<Vec<_>>().join("\n")
}

/// All steps that bring the cluster to `desired`, and what is blocked afterwards.
pub(crate) fn plan(desired: &Desired, observed: &Observed) -> Plan {
    UpdateForecast::single_stage(desired, observed)
}

/// The planned steps and blockers, one per line.
pub(crate) fn planned(desired: &Desired, observed: &Observed) -> String {
    lines(desired, observed, &plan(desired, observed))
}

/// Formats any plan like [`planned`], and asserts that it passes the linter.
pub(crate) fn lines(desired: &Desired, observed: &Observed, plan: &Plan) -> String {
    assert_eq!(lint(desired, observed, plan), [], "{plan:?}");
    let mut text = String::new();
    for step in &plan.steps {
        text.push_str(&step.to_string());
        text.push('\n');
    }
    for reason in &plan.blocked {
        text.push_str("blocked: ");
        text.push_str(&reason.to_string());
        text.push('\n');
    }
    text
}

/// What a plan announces.
pub(crate) fn forecast(desired: &Desired, observed: &Observed) -> Forecast {
    super::forecast::forecast(&View::of(desired.clone(), observed.clone()))
}

/// Runs one row of the table of preflight checks.
pub(crate) fn run_check(
    check: fn(&View<Desired>, &ClusterState<'_>, &mut Diagnostics),
    before: Option<&Desired>,
    desired: &Desired,
    observed: &Observed,
    diagnostics: &mut Diagnostics,
) {
    let view = View { before: before.cloned(), ..View::of(desired.clone(), observed.clone()) };
    check(&view, &ClusterState::new(desired, observed), diagnostics);
}
