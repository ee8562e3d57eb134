//! What hosts have, made by any tool.

use std::collections::BTreeSet;

use futures::future::join_all;
use host::{
    Target,
    proto::{EtcdQuery, ObserveRequest, ObserveResponse},
};
use planner::{
    etcd_cluster::Manifest, etcd_discovery::Stranger, etcd_status::Problem, facts::EtcdFact,
    node::NodeConfig,
};

use crate::{etcd_status::Reach, facts, recorded::Recorded};

/// What runs on hosts.
#[derive(Default)]
pub(crate) struct Survey {
    pub(crate) recorded: Vec<Recorded>,
    /// Each foreign etcd, with its host.
    pub(crate) strangers: Vec<(String, Stranger)>,
    /// Each foreign CA, in a sentence.
    pub(crate) authorities: BTreeSet<String>,
    /// What other tools run for etcd, each with its host.
    pub(crate) jobs: BTreeSet<String>,
    /// Hosts that could not be asked.
    pub(crate) problems: Vec<Problem>,
}

impl Survey {
    /// Adds everything that these hosts have.
    pub(super) async fn add(&mut self, reach: &Reach, hosts: &[NodeConfig]) {
        let request = ObserveRequest {
            whole_ledger: true,
            strangers: true,
            ..ObserveRequest::default()
        };
        let ledgers = reach.ledgers(hosts.iter(), &request).await;
        let mut questions = Vec::new();
        for (target, answer) in &ledgers {
            let Ok(answer) = answer else { continue };
            let (host, own) = (&target.host, own_units(answer));
            self.recorded
                .extend(answer.owners.iter().filter_map(Recorded::read));
            self.jobs
                .extend(answer.jobs.iter().map(|job| format!("{host}: {job}")));
            let cas = answer.ca_units.iter().filter(|unit| !own.contains(*unit));
            self.authorities.extend(
                cas.map(|unit| format!("step-ca on {host} ({unit}) was not made by this provider")),
            );
            let members = answer.processes.iter().chain(&answer.stopped);
            for process in members.filter(|process| !own.contains(&process.unit)) {
                let mut stranger = Stranger::new(&facts::process(process.clone()));
                stranger.is_stopped = process.pid == 0;
                let roots = stranger.tls.iter();
                self.authorities.extend(roots.map(|[root, ..]| {
                    format!("etcd {} on {host} trusts the CA in {root}", stranger.member)
                }));
                questions.push(async move {
                    stranger.answer = ask(reach, target, &stranger).await;
                    (host.clone(), stranger)
                });
            }
        }
        self.strangers.extend(join_all(questions).await);
        self.strangers
            .sort_by(|one, other| (&one.0, &one.1.member).cmp(&(&other.0, &other.1.member)));
        self.problems.extend(reach.silent(hosts, &ledgers));
    }
}

/// Units that this provider made or has adopted.
fn own_units(host: &ObserveResponse) -> BTreeSet<String> {
    let made = host.owners.iter().flat_map(|owner| owner.units.clone());
    let adopted = host
        .owners
        .iter()
        .filter_map(|owner| Some(Manifest::parse(&owner.manifest)?.origin?.unit));
    made.chain(adopted).collect()
}

/// Asks a member with its own certificate, on its host.
async fn ask(reach: &Reach, target: &Target, stranger: &Stranger) -> Option<EtcdFact> {
    let endpoint = stranger.client_url()?.to_owned();
    let [ca_path, certificate_path, key_path] = stranger.tls.clone()?;
    let request = facts::file_request(&ca_path, false);
    let file = reach.ask(target, request).await.ok()?.files.pop()?;
    let ca_path = facts::link_destination(&ca_path, &file).unwrap_or(ca_path);
    let etcd = vec![EtcdQuery {
        endpoint,
        ca_path,
        certificate_path,
        key_path,
        ..EtcdQuery::default()
    }];
    let request = ObserveRequest {
        etcd,
        ..ObserveRequest::default()
    };
    facts::from_response(reach.ask(target, request).await.ok()?, "").etcd
}
