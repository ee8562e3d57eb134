//! Converts the helper's observations to the planner's facts.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    path::Path,
};

use formats::{
    backup::SecretName,
    endpoint::Endpoint,
    etcd::{alarm::Alarm, divergence::Position},
    pki::{pem, revocation, serial::Serial},
    unit_state::{ActiveState, LoadState, SubState, UnitFileState},
};
use host::proto::{self, ObserveResponse, file_fact::Kind, firewall_fact};
pub(crate) use planner::observation::observed::Facts;
use planner::{
    lifecycle::read_only,
    observation::{
        facts::{
            AccountFact, Authentication, CaFact, CertificateFact, CheckResult, Dial, EtcdFact,
            FileFact, FileKind, Firewall, HostFacts, Installation, JournalFact, LoginFiles,
            MemberFact, MemberHealth, Override, OwnerFact, PortConflict, PortFact, PreviousCa,
            Process, SpaceFact, TlsFault, Transient, UnitFact,
        },
        generation::Generation,
    },
};

use crate::{download::Architecture, x509::root_certificate};

/// The journal phase of a finished creation, until a refresh sees the resource in a state.
pub(super) const FINISHED: &str = "made";

/// The supported architectures among the observed hosts.
pub(crate) fn architectures(facts: &Facts) -> BTreeSet<Architecture> {
    facts
        .values()
        .filter_map(|fact| Architecture::from_machine(&fact.known()?.architecture))
        .collect()
}

/// The facts of one host that concern `owner`.
pub(crate) fn from_response(mut response: ObserveResponse, owner: &str) -> HostFacts {
    let generation =
        response.files.extract_if(.., |file| file.path == Generation::path(owner)).next();
    let dials = dials(&response);
    let host = response.host.unwrap_or_default();
    let absent = response.files.iter().filter(|file| file.kind() == Kind::Absent);
    let deleted = absent.filter(|file| !file.owner.is_empty()).map(|file| file.path.clone());
    let entry = response.owners.into_iter().find(|fact| fact.owner == owner);
    let users = || response.users.iter().filter(|user| user.present);
    let space: BTreeMap<_, _> = response.space.into_iter().map(space).collect();
    let mut facts = HostFacts {
        read_only_login: LoginFiles::default(),
        architecture: host.architecture,
        init: host.init,
        systemd_version: host.systemd_version,
        os: format!("{} {}", host.os_id, host.os_version).trim().to_owned(),
        machine_id: host.machine_id,
        now_ms: host.now_ms,
        addresses: host.addresses,
        sources: addresses(response.sources),
        dials: dials.into(),
        firewall: response.firewall.and_then(firewall).into(),
        ca_firewalls: Transient::Unknown,
        unresolved: response.unresolved,
        resolved: response.resolved.into_iter().map(resolved_name).collect(),
        handshakes: Transient::Observed(response.handshakes.into_iter().collect()),
        loopback_names: Transient::Observed(host.loopback_names.into_iter().collect()),
        deleted: deleted.collect(),
        files: response.files.into_iter().filter_map(file).collect(),
        units: response
            .units
            .into_iter()
            .map(unit)
            // A unit keeps running after its file was deleted.
            .filter(|(_, unit)| unit.load_state != LoadState::NotFound || unit.is_up())
            .collect(),
        certificates: response.certificates.into_iter().map(certificate).collect(),
        healthy_remote_voters: remote_readers(&response.etcd, MemberHealth::Healthy),
        leaderless_remote_voters: remote_readers(&response.etcd, MemberHealth::NoLeader).into(),
        etcd: response.etcd.into_iter().next().map(etcd),
        old_members: BTreeMap::new(),
        etcd_in_rotation: None,
        copies: None,
        ca: response.cas.into_iter().next().map(ca),
        ports: response.ports.into_iter().filter_map(port).collect(),
        overrides: Transient::Observed(
            entry.iter().flat_map(|fact| &fact.overrides).cloned().map(drop_in).collect(),
        ),
        lacks_latest_backup: entry.as_ref().is_some_and(|fact| fact.lacks_latest_backup).into(),
        changed_ms: entry.as_ref().map_or(0, |fact| fact.changed_ms),
        installation: response
            .installation
            .map(|fact| Installation { missing: fact.missing, exposed: fact.exposed }),
        owner: entry.map(|fact| OwnerFact { id: fact.id, manifest: fact.manifest }),
        journal: response.journal.into_iter().find(|entry| entry.owner == owner).map(|entry| {
            JournalFact {
                id: entry.id,
                fingerprint: entry.fingerprint,
                by: entry.by,
                is_finished: entry.phase == FINISHED,
                since_ms: entry.started_ms,
                state_name: entry.state_name,
            }
        }),
        generation: generation.and_then(|file| serde_json::from_str(&file.content?).ok()),
        timer_helper: Some(!response.timer_helper_version.is_empty()),
        other_timer_helper: if response.is_timer_helper_other {
            response.timer_helper_version
        } else {
            String::new()
        },
        mounts: space.iter().filter_map(|(path, one)| Some((path.clone(), one.mount()?))).collect(),
        space: Transient::Observed(space),
        archives: BTreeMap::new(),
        ca_connection: Transient::from_option(
            response
                .issuers
                .pop()
                .map(|issuer| if issuer.error.is_empty() { Ok(()) } else { Err(issuer.error) }),
        ),
        users: users().map(|user| user.name.clone()).collect(),
        accounts: Transient::Observed(users().map(account).collect()),
        processes: Transient::from_option(
            response
                .has_all_processes
                .then(|| response.processes.into_iter().map(process).collect()),
        ),
        jobs: response.jobs,
        backup_jobs: response.backup_jobs,
        ca_backup_jobs: response.ca_backup_jobs,
        has_ca_schedule: response.has_all_processes
            && response.scheduled_owners.iter().any(|other| other.starts_with("etcd_step_ca/")),
        has_backup_schedule: response.has_all_processes
            && response.scheduled_owners.iter().any(|other| other == owner),
        scheduled_owners: response.scheduled_owners.into(),
        port_conflicts: response
            .port_conflicts
            .into_iter()
            .filter(|conflict| conflict.owner == owner)
            .map(|conflict| PortConflict {
                service: conflict.service,
                held_address: Some(conflict.held_address).filter(|address| !address.is_empty()),
            })
            .collect(),
    };
    facts.read_only_login = LoginFiles::take(&mut facts, owner);
    facts
}

/// Adds the files that every resource has, to a request that names one.
pub(crate) fn with_records(mut request: proto::ObserveRequest) -> proto::ObserveRequest {
    if let [owner] = &request.owners[..] {
        request
            .files
            .extend(read_only::paths(owner).map(|path| proto::FileQuery { path, content: false }));
        request.files.push(proto::FileQuery { path: Generation::path(owner), content: true });
    }
    request
}

fn resolved_name(fact: proto::ResolvedName) -> (String, BTreeSet<IpAddr>) {
    (fact.name, fact.addresses.iter().filter_map(|address| address.parse().ok()).collect())
}

/// The host in a member's client URL, if it is in none of its peer URLs.
fn client_host(member: &proto::EtcdMember) -> Option<String> {
    let host = |url: &String| Endpoint::split(url).map(|url| url.host.to_owned());
    let own = host(member.client_urls.first()?)?;
    (!member.peer_urls.iter().filter_map(host).any(|peer| peer == own)).then_some(own)
}

pub(crate) fn dials(response: &ObserveResponse) -> BTreeMap<String, Dial> {
    let accepted = response.accepted.iter().map(|port| (port, Dial::Accepted));
    let refused = response.refused.iter().map(|port| (port, Dial::Refused));
    let failed = response.cut_off.iter().map(|(port, why)| (port, Dial::Unreachable(why.clone())));
    accepted.chain(refused).chain(failed).map(|(port, dial)| (port.clone(), dial)).collect()
}

pub(crate) fn process(process: proto::EtcdProcess) -> Process {
    Process {
        unit: process.unit,
        executable: process.executable,
        arguments: process.arguments,
        environment: process.environment.into_iter().collect(),
        configuration: process.configuration,
        is_contained: process.is_contained,
        environment_files: process.environment_files,
        is_enabled: process.is_enabled,
        has_v2_keys: process.has_v2_keys,
        dependents: process.dependents.into_iter().collect(),
    }
}

/// Keeps only IP addresses. The values go into the host's certificate, so a DNS name chosen by a
/// compromised host would let it impersonate another.
fn addresses(reported: Vec<String>) -> Vec<String> {
    let is_address = |text: &String| text.parse::<IpAddr>().is_ok();
    reported.into_iter().filter(is_address).collect()
}

fn firewall(fact: proto::FirewallFact) -> Option<Firewall> {
    match fact.kind() {
        firewall_fact::Kind::Unknown => None,
        firewall_fact::Kind::Firewalld => Some(Firewall::Firewalld { zone: fact.zone }),
        firewall_fact::Kind::Ufw => Some(Firewall::Ufw),
        firewall_fact::Kind::Nftables => Some(Firewall::Nftables { chains: fact.chains }),
        firewall_fact::Kind::Iptables => Some(Firewall::Iptables),
        firewall_fact::Kind::Ip6tables => Some(Firewall::Ip6tables),
    }
}

fn space(fact: proto::SpaceFact) -> (String, SpaceFact) {
    let proto::SpaceFact { path, free_bytes, total_bytes, noexec, read_only, device, mount_point } =
        fact;
    (path, SpaceFact { free_bytes, total_bytes, noexec, read_only, device, mount_point })
}

fn drop_in(proto::Override { unit, path, settings }: proto::Override) -> Override {
    Override { unit: host::sanitize(&unit), path: host::sanitize(&path), settings }
}

fn account(fact: &proto::UserFact) -> (String, AccountFact) {
    let account = AccountFact { uid: fact.uid, owners: fact.owners.clone() };
    (fact.name.clone(), account)
}

fn file(fact: proto::FileFact) -> Option<(String, FileFact)> {
    let kind = match fact.kind() {
        Kind::Absent => return None,
        Kind::File => FileKind::File,
        Kind::Directory => FileKind::Directory,
        Kind::Link => FileKind::Link,
        Kind::Other => FileKind::Other,
    };
    let file = FileFact {
        kind,
        sha256: fact.sha256,
        mode: fact.mode,
        user: fact.user,
        group: fact.group,
        modified_ms: fact.modified_ms,
        content: fact.content,
        recorded_sha256: fact.recorded_sha256,
        owner: fact.owner,
        populated: fact.populated,
        is_created: fact.is_created,
        misowned_path: fact.misowned_path,
        database_bytes: Some(fact.database_bytes).filter(|bytes| *bytes > 0),
        link_target: fact.link_target,
        secrets: fact
            .secrets
            .into_iter()
            .map(|(name, id)| (SecretName::parse(&name), id))
            .collect(),
    };
    Some((fact.path, file))
}

fn unit(fact: proto::UnitFact) -> (String, UnitFact) {
    let unit = UnitFact {
        load_state: LoadState::parse(&fact.load_state),
        active_state: ActiveState::parse(&fact.active_state),
        unit_file_state: UnitFileState::parse(&fact.unit_file_state),
        active_since_ms: fact.active_since_ms,
        executable_sha256: fact.executable_sha256,
        drop_ins: fact.drop_ins,
        deleted_drop_ins: fact.deleted_drop_ins.into(),
        exec_start: fact.exec_start,
        user: fact.user,
        runs_as: fact.runs_as,
        reason: host::lines(&fact.reason).join("\n").into(),
        peer_errors: Transient::Observed(
            host::lines(&fact.peer_errors).into_iter().map(str::to_owned).collect(),
        ),
        has_stalled_peer: fact.has_stalled_peer.into(),
        setup_error: host::lines(&fact.setup_error).join("; ").into(),
        has_stale_data: fact.has_stale_data,
        loaded_edits: fact.loaded_edits.into_iter().map(|edit| (edit.path, edit.content)).collect(),
        has_other_arguments: fact.has_other_arguments,
        is_elapsed: SubState::parse(&fact.sub_state) == SubState::Elapsed,
    };
    (fact.name, unit)
}

fn certificate(fact: proto::CertificateFact) -> (String, CertificateFact) {
    let certificate = CertificateFact {
        present: fact.present,
        error: fact.error,
        fingerprint: fact.fingerprint,
        common_name: fact.common_name,
        dns_names: fact.dns_names,
        ip_addresses: fact.ip_addresses,
        not_before_ms: fact.not_before_ms,
        not_after_ms: fact.not_after_ms,
        key_matches: fact.key_matches,
        key_mode: fact.key_mode,
        key_user: fact.key_user,
        chain: CheckResult::reported(fact.chain_error),
        mode: fact.mode,
        user: fact.user,
        renewal: CheckResult::reported(fact.renewal_error),
        renewal_fails_since_ms: fact.renewal_fails_since_ms,
        chain_not_after_ms: fact.chain_not_after_ms,
        serial: Serial::parse(&fact.serial),
        issuer_serials: revocation::from_wire(&fact.issuer_serials),
        key_fingerprint: fact.key_fingerprint,
        has_credential: fact.has_credential,
    };
    (fact.path, certificate)
}

pub(crate) fn etcd(fact: proto::EtcdFact) -> EtcdFact {
    EtcdFact {
        tls_fault: match fact.tls_fault() {
            proto::TlsFault::None => None,
            proto::TlsFault::ClientRejected => Some(TlsFault::ClientRejected),
            proto::TlsFault::UnknownIssuer => Some(TlsFault::UnknownIssuer),
            proto::TlsFault::InvalidServer => Some(TlsFault::InvalidServer),
            proto::TlsFault::UnusableFile => Some(TlsFault::UnusableFile),
        }
        .into(),
        peer: Transient::Unknown,
        reachable: fact.reachable,
        timed_out: fact.timed_out.into(),
        error: fact.error,
        cluster_id: fact.cluster_id,
        member_id: fact.member_id,
        leader_id: fact.leader_id,
        version: fact.version,
        is_learner: fact.is_learner,
        members: fact
            .members
            .into_iter()
            .map(|member| MemberFact {
                id: member.id,
                client_host: client_host(&member),
                name: member.name,
                peer_urls: member.peer_urls,
                is_learner: member.is_learner,
                has_served: !member.client_urls.is_empty(),
            })
            .collect(),
        database_size_bytes: u64::try_from(fact.database_size_bytes).unwrap_or_default(),
        database_used_bytes: u64::try_from(fact.database_size_in_use_bytes).unwrap_or_default(),
        disk_ms: Transient::from_option(fact.disk_ms),
        // etcd's first revision is 1.
        revision: Transient::from_option(Some(fact.revision).filter(|revision| *revision > 0)),
        position: fact.position.map(|proto::LogPosition { revision, first_index, last_index }| {
            Position { revision, first_index, last_index, leader_id: fact.leader_id }
        }),
        cluster_version: fact.cluster_version.into(),
        storage_version: fact.storage_version.into(),
        downgrade_target: fact.downgrade_target,
        data_hash: fact.data_hash,
        has_history: fact.has_history,
        alarms: fact
            .alarms
            .into_iter()
            .map(|alarm| (alarm.member_id, Alarm::parse(&alarm.kind)))
            .collect(),
        linearizable: fact.linearizable,
        permission: CheckResult::reported(
            Some(fact.denied).filter(|error| fact.linearizable || !error.is_empty()),
        ),
        presented_name: fact.presented_name,
        authentication: match fact.has_authentication {
            Some(true) => Authentication::Enabled,
            Some(false) => Authentication::Disabled,
            None => Authentication::Unknown,
        },
    }
}

/// The remote members with this health that completed a linearizable read. The local member is
/// queried first.
fn remote_readers(responses: &[proto::EtcdFact], health: MemberHealth) -> BTreeSet<u64> {
    let others = responses.iter().skip(1).cloned().map(etcd);
    let readers = others.filter(|other| other.linearizable && other.health() == health);
    readers.map(|other| other.member_id).collect()
}

fn ca(fact: proto::CaFact) -> CaFact {
    CaFact {
        present: fact.present,
        root_pem: root_certificate::find(&fact.root_pem, &fact.root_fingerprint)
            .unwrap_or_default(),
        root_fingerprint: fact.root_fingerprint,
        root_not_after_ms: fact.root_not_after_ms,
        intermediate_not_after_ms: fact.intermediate_not_after_ms,
        healthy: fact.healthy,
        error: fact.error,
        consumers: fact.consumers.into_iter().map(|consumer| consumer.name).collect(),
        exposed: fact.exposed,
        lost: fact.lost,
        lacks_provisioner_key: fact.lacks_provisioner_key,
        lacks_name: fact.lacks_name,
        has_outdated_provisioners: fact.has_outdated_provisioners,
        lacks_register: fact.lacks_register,
        has_extra_roots: fact.has_extra_roots,
        closed: fact.closed,
        parts: fact.parts.into_iter().collect(),
        signing: CheckResult::reported(fact.trial_error),
        root_key: CheckResult::reported(fact.root_trial_error),
        intermediate_fingerprint: fact.intermediate_fingerprint,
        previous: fact.previous.map(previous_ca),
        request_pem: if fact.request_der.is_empty() {
            String::new()
        } else {
            pem::encode(pem::REQUEST, &fact.request_der)
        },
    }
}

pub(crate) fn previous_ca(fact: proto::PreviousCa) -> PreviousCa {
    PreviousCa {
        root_fingerprint: fact.root_fingerprint,
        port: fact.port,
        dns_names: fact.dns_names,
        provisioners: fact.provisioners,
        has_database: fact.has_database,
        has_root_key: fact.has_root_key,
        obstacle: fact.obstacle,
    }
}

fn port(fact: proto::PortFact) -> Option<(u16, PortFact)> {
    let port = PortFact {
        claimed_by: fact.claimed_by,
        listening: fact.listening,
        process: fact.process,
        unit: fact.unit,
    };
    Some((u16::try_from(fact.port).ok()?, port))
}

/// A request to observe one file, optionally with its content.
pub(crate) fn file_request(path: &str, content: bool) -> proto::ObserveRequest {
    let path = path.to_owned();
    proto::ObserveRequest {
        files: vec![proto::FileQuery { path, content }],
        ..proto::ObserveRequest::default()
    }
}

/// The destination of `path` if `file` is a symbolic link. The helper does not follow links, and
/// etcd-ansible uses one for its CA file.
pub(crate) fn link_destination(path: &str, file: &proto::FileFact) -> Option<String> {
    let destination = Path::new(path).with_file_name(&file.link_target);
    (!file.link_target.is_empty()).then(|| destination.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_voter_that_reads_without_a_leader_is_not_healthy_but_is_recorded() {
        let member = |member_id, leader_id, linearizable| proto::EtcdFact {
            reachable: true,
            member_id,
            leader_id,
            linearizable,
            ..proto::EtcdFact::default()
        };
        let responses =
            [member(1, 0, true), member(2, 2, true), member(3, 0, true), member(4, 0, false)];
        assert_eq!(remote_readers(&responses, MemberHealth::Healthy), [2].into());
        assert_eq!(remote_readers(&responses, MemberHealth::NoLeader), [3].into());
    }

    #[test]
    fn a_new_schedule_changes_the_stored_facts_only_during_a_takeover() {
        let owner = "etcd_step_ca/main";
        for has_all_processes in [false, true] {
            let [before, after] = [vec![], vec![owner.to_owned()]].map(|scheduled_owners| {
                let response = ObserveResponse {
                    scheduled_owners,
                    has_all_processes,
                    ..ObserveResponse::default()
                };
                serde_json::to_value(from_response(response, owner)).expect("JSON")
            });
            assert_eq!(before != after, has_all_processes);
        }
    }

    #[test]
    fn a_host_cannot_add_dns_names_to_its_certificate() {
        let reported =
            ["10.0.1.11", "*.example", "etcd.kube-system.svc", "fd00::1"].map(str::to_owned);
        let response = ObserveResponse { sources: reported.to_vec(), ..ObserveResponse::default() };
        assert_eq!(from_response(response, "").sources, ["10.0.1.11", "fd00::1"]);
    }
}
