#![expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]

mod configuration;
mod joining;
mod removal;

use expect_test::expect;
use model::Diagnostics;

use crate::{
    etcd_cluster::{
        change::Desired,
        fixture::{
            self, bare, half_created, host_mut, id, key, lose, lose_data, planned, read, relist,
            run_check, silence, validate,
        },
        lint::lint,
        names,
        plan::Plan,
        preflight::changes::migration::{check_change, check_confirmation, check_creation, warn},
        render::{
            files::{InitialState, files, files_to_join},
            install,
        },
        spec::config::Config,
        state::cluster::ClusterState,
        step::{Removal, Step},
    },
    lifecycle::on_hosts::OnHosts as _,
    observation::{
        facts::{EtcdFact, Fact, FileFact, MemberFact, TlsFault},
        observed::Observed,
    },
};

const OLD: [u64; 3] = [0xa1, 0xa2, 0xa3];

fn url(scheme: &str, id: u64, port: u16) -> String {
    format!("{scheme}://10.0.2.{}:{port}", id - 0xa0)
}

fn config(scheme: &str) -> Config {
    Config {
        join_endpoints: OLD.map(|id| url(scheme, id, 2379)).into_iter().collect(),
        ..fixture::config(3)
    }
}

fn joining() -> Desired {
    read(&config("https"))
}

fn cutover() -> Desired {
    let confirmed = Config { clients_moved: true.into(), ..config("https") };
    read(&confirmed).with_previous(&joining())
}

fn withdrawal() -> Desired {
    joining().with(|next| next.change.is_withdrawal = true)
}

/// Three old and three new voters.
fn joined() -> Observed {
    let mut observed = fixture::observed(&joining());
    relist(&mut observed, |members| {
        members.extend(OLD.map(|id| MemberFact {
            client_host: None,
            id,
            name: format!("old-{id}"),
            peer_urls: vec![url("https", id, 2380)],
            is_learner: false,
            has_served: true,
        }));
    });
    for node in ["1", "2", "3"] {
        let host = host_mut(&mut observed, node);
        let own = host.etcd.clone().expect("a member");
        let response = |member_id| EtcdFact { member_id, ..own.clone() };
        host.old_members = OLD.map(|id| (url("https", id, 2379), response(id))).into();
    }
    observed
}

/// Prepared hosts whose members have not joined.
fn prepared(is_admitted: bool) -> Observed {
    let (desired, mut observed) = (joining(), joined());
    unlist(&mut observed, |id| !OLD.contains(&id));
    for node in ["1", "2", "3"] {
        lose_data(&desired, &mut observed, node);
        if !is_admitted {
            host_mut(&mut observed, node).owner = half_created(&desired, &key(node)).owner;
        }
    }
    observed
}

fn unlist(observed: &mut Observed, leaves: impl Fn(u64) -> bool) {
    for etcd in observed.responses_mut() {
        etcd.members.retain(|member| !leaves(member.id));
        etcd.reachable &= !leaves(etcd.member_id);
    }
}

fn edit_old(observed: &mut Observed, id: u64, edit: impl Fn(&mut EtcdFact)) {
    for fact in observed.hosts.values_mut() {
        if let Fact::Known(host) = fact {
            edit(host.old_members.get_mut(&url("https", id, 2379)).expect("a response"));
        }
    }
}

fn stop_old(observed: &mut Observed, id: u64) {
    edit_old(observed, id, |etcd| {
        *etcd = EtcdFact { error: "connection refused".to_owned(), ..EtcdFact::default() };
    });
}

fn errors(diagnostics: &Diagnostics) -> Vec<&str> {
    let errors = diagnostics.0.iter().filter(|diagnostic| diagnostic.is_error());
    errors.map(|diagnostic| diagnostic.summary.as_str()).collect()
}
