//! Collects facts about the host, without changing anything.

mod alarms;
mod ca;
mod conflict;
mod dial;
mod disk;
mod etcd;
mod file;
mod firewall;
mod handshake;
mod host;
mod listener;
mod owner;
mod peer_port;
mod processes;
#[cfg(test)]
mod properties;
mod resolve;
mod served_certificate;
mod space;
mod unresponsive;
mod v2_keys;

use std::{sync::Arc, time::Duration};

pub(crate) use alarms::has_alarm;
pub(crate) use etcd::{fact as member, health, member as etcd_member};
use formats::unit_state::ActiveState;
use tokio::task::{self, JoinError};

use crate::{
    ensure,
    failure::Failed,
    files::root::Root,
    pki::{renew, x509},
    progress,
    proto::{IssuerFact, ObserveRequest, ObserveResponse, UserFact},
    state::{audit_log, journal, ledger::Ledger},
    system::{account, port, unit},
};

/// Collects all requested facts concurrently.
pub(crate) async fn observe(
    root: &Root,
    request: ObserveRequest,
) -> Result<ObserveResponse, Failed> {
    if !request.progress_of.is_empty() {
        return Ok(ObserveResponse {
            progress: progress::of(&request.progress_of),
            ..ObserveResponse::default()
        });
    }
    if let Ok(address) = request.listen_on.parse() {
        listener::hold(address, Duration::from_millis(request.listen_ms.into())).await;
    }
    let ledger = Ledger::current(root)?;
    ledger.seed_hash_cache();
    let members =
        futures::future::join_all(request.etcd.iter().map(|query| etcd::fact(root, query)));
    let cas = futures::future::join_all(request.cas.iter().map(|query| ca::fact(root, query)));
    let issuers = futures::future::join_all(request.issuers.iter().map(|path| issuer(root, path)));
    let host = task::spawn_blocking({
        let root = root.clone();
        move || (host::fact(&root), ensure::describe_timer_helper(&root).unwrap_or_default())
    });
    let units = task::spawn_blocking({
        let names = request.units.clone();
        let reasons = request.reasons.clone();
        let peer_errors = request.peer_errors.clone();
        let root = root.clone();
        let listeners = request.listeners.clone();
        let ledger = Arc::clone(&ledger);
        let files = request.files.clone();
        move || {
            let mut facts = unit::facts(&names)?;
            unit::explain(&mut facts, &reasons);
            unit::add_peer_errors(&mut facts, &peer_errors);
            for fact in &mut facts {
                owner::add_loaded_edits(&root, &ledger, fact, &files);
            }
            let active = facts.iter().filter(|fact| unit::state(fact) == ActiveState::Active);
            let active: Vec<String> = active.map(|fact| fact.name.clone()).collect();
            let conflicts = conflict::all(&root, &ledger, &listeners, &active)?;
            Ok::<_, Failed>((facts, conflicts))
        }
    });
    let local = task::spawn_blocking({
        let root = root.clone();
        let request = request.clone();
        move || local_facts(&root, &request, &ledger)
    });
    let firewall = task::spawn_blocking({
        let root = root.clone();
        let address = request.firewall_address.clone();
        move || firewall::fact(&root, &address)
    });
    let dials = dial::all(root, &request.dials);
    let names = resolve::all(root, &request.names);
    let handshakes = handshake::all(root, &request.handshakes);
    let (etcd, cas, issuers, host, units, local, dials, names, handshakes) =
        tokio::join!(members, cas, issuers, host, units, local, dials, names, handshakes);
    let mut response = local.map_err(|error| panicked(&error))??;
    // The error of the last renewal dry run may be fixed by now, so retry it. Only a refresh, which
    // asks for issuers, waits for this, and only if the CA is reachable.
    let reaches_ca = issuers.iter().any(|issuer| issuer.error.is_empty());
    if reaches_ca {
        let certificates = response.certificates.iter_mut();
        let failing = certificates.filter(|fact| !fact.renewal_error().is_empty());
        futures::future::join_all(failing.map(|fact| renew::confirm(root, fact))).await;
    }
    let (host, timer_helper) = host.map_err(|error| panicked(&error))?;
    response.host = Some(host);
    (response.timer_helper_version, response.is_timer_helper_other) = timer_helper;
    (response.units, response.port_conflicts) = units.map_err(|error| panicked(&error))??;
    response.firewall = firewall.await.map_err(|error| panicked(&error))?;
    response.etcd = etcd;
    response.cut_off = dials.cut_off;
    response.accepted = dials.accepted;
    response.refused = dials.refused;
    (response.resolved, response.unresolved) = names;
    response.handshakes = handshakes;
    response.cas = cas.into_iter().collect::<Result<_, _>>()?;
    response.issuers = issuers;
    for query in &request.peer_ports {
        let state = Box::pin(peer_port::state(root, query)).await;
        response.peer_ports.push(state.into());
    }
    Ok(response)
}

async fn issuer(root: &Root, path: &str) -> IssuerFact {
    IssuerFact {
        path: path.to_owned(),
        error: renew::reach(root, path).await.err().unwrap_or_default(),
    }
}

fn panicked(error: &JoinError) -> Failed {
    Failed::internal("Observe", format!("observing the host was aborted: {error}"))
}

/// The facts that need only local, blocking reads.
fn local_facts(
    root: &Root,
    request: &ObserveRequest,
    ledger: &Ledger,
) -> Result<ObserveResponse, Failed> {
    let is_requested = |name: &String| request.whole_ledger || request.owners.contains(name);
    let others = if request.all_processes {
        processes::all(root, ledger)?
    } else {
        ObserveResponse::default()
    };
    let mut names = account::Names::default();
    Ok(ObserveResponse {
        files: request
            .files
            .iter()
            .map(|query| file::fact(root, query, ledger, &request.owners, &mut names))
            .collect::<Result<_, _>>()?,
        certificates: request
            .certificates
            .iter()
            .map(|query| {
                let mut fact = x509::queried(root, query);
                renew::add_last_result(root, &mut fact);
                fact
            })
            .collect(),
        ports: port::facts(&request.ports, ledger, &request.owners),
        users: request.users.iter().map(|name| user(root, ledger, name)).collect(),
        owners: ledger
            .owners
            .keys()
            .filter(|name| is_requested(name))
            .map(|name| owner::fact(root, ledger, name, request.owners.contains(name)))
            .collect(),
        scheduled_owners: owner::scheduled(root, ledger),
        installation: (!request.owners.is_empty()).then(|| owner::installation(root)),
        journal: journal::all(root)?
            .into_iter()
            .filter(|entry| is_requested(&entry.owner))
            .collect(),
        sources: host::sources(&request.peers),
        log: audit_log::last(root, request.log_lines),
        shown: served_certificate::fingerprints(&request.shown),
        space: request.space.iter().map(|path| space::fact(root, path)).collect(),
        ..others
    })
}

fn user(root: &Root, ledger: &Ledger, name: &str) -> UserFact {
    let owners = ledger.shared.get(&format!("user:{name}"));
    let owners = owners.map(|shared| shared.owners.iter().cloned().collect());
    let absent = UserFact { name: name.to_owned(), ..UserFact::default() };
    match account::user(root, name) {
        Some(found) => UserFact {
            present: true,
            uid: found.uid,
            gid: found.gid,
            home: found.home,
            owners: owners.unwrap_or_default(),
            ..absent
        },
        None => absent,
    }
}

#[cfg(test)]
mod tests {
    use formats::{backup::job_file, name::Name};

    use super::*;
    use crate::{
        ensure::tests::{file, put},
        test_host::TestHost,
    };

    #[test]
    fn every_observation_reports_what_the_schedules_back_up() {
        let host = TestHost::new();
        let job = include_str!("../../../tests/fixtures/records/0.6.0/backup-ca.json");
        let path = job_file(&Name::parse("ca").expect("a name"));
        put(&host, "etcd_backup_schedule/ca", vec![file(&path, job)]).expect("created");
        let ledger = Ledger::load(host.root()).expect("a ledger");
        let facts = local_facts(host.root(), &ObserveRequest::default(), &ledger).expect("facts");
        assert_eq!(facts.scheduled_owners, ["etcd_step_ca/main"]);
    }
}
