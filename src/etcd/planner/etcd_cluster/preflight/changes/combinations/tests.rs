use model::Diagnostic;

use super::*;
use crate::{
    config::node::Node,
    etcd_cluster::{
        fixture::{desired, key, observed},
        state::cluster::ClusterState,
    },
};

/// The attribute paths and summaries of the diagnostics for a configuration change.
fn check(change: impl Fn(&mut Desired)) -> Vec<String> {
    let prior = desired(3);
    let mut configured = prior.clone();
    change(&mut configured);
    let mut diagnostics = Diagnostics::default();
    refuse(&prior, &configured, &mut diagnostics);
    readdress::refuse_other_members(
        &prior,
        &ClusterState::new(&configured, &observed(&prior)),
        &mut diagnostics,
    );
    let line = |diagnostic: Diagnostic| {
        let kind = if diagnostic.is_error() { "" } else { "warning " };
        format!("{kind}{}: {}", diagnostic.path.dotted(), diagnostic.summary)
    };
    diagnostics.0.into_iter().map(line).collect()
}

fn node(desired: &mut Desired) -> &mut Node {
    desired.nodes.get_mut(&key("2")).expect("a node")
}

#[test]
fn allows_changes_that_need_at_most_a_restart() {
    let harmless = check(|desired| {
        desired.options.set("snapshot-count", "1");
        desired.metrics_port = Some(2381);
        desired.server_sans.push("etcd.example".to_owned());
        desired.certificate_lifetime_s = 3600;
        node(desired).host = "db2.example".to_owned();
        desired.issuer.urls.clear();
        desired.issuer.fingerprint = None;
    });
    assert_eq!(harmless, Vec::<String>::new());
}

#[test]
fn refuses_another_name() {
    let name = crate::name::Name::parse("other").expect("a name");
    let renamed = check(|desired| desired.name = name.clone());
    assert_eq!(renamed, ["name: The name cannot change"]);
}

#[test]
fn refuses_another_certificate_domain() {
    let changed = check(|desired| desired.certificate_domain = Some("example.com".to_owned()));
    assert_eq!(changed, ["certificate_domain: certificate_domain cannot change"]);
}

#[test]
fn port_and_name_changes_require_a_separate_apply() {
    const CLIENTS: &str = "warning client_port: The client endpoints of cluster k8s will change";
    assert_eq!(check(|desired| desired.client_port = 1), [CLIENTS]);
    assert_eq!(check(|desired| desired.peer_port = 1), [""; 0]);
    let named = check(|desired| node(desired).advertise = "db2.example".to_owned());
    assert_eq!(named, [CLIENTS.replace("client_port", "nodes")]);
    let and_more = check(|desired| {
        desired.peer_port = 1;
        desired.version.patch += 1;
        desired.nodes.remove(&key("3"));
    });
    assert_eq!(
        and_more,
        [
            "version: version cannot change together with ports or addresses",
            "nodes: nodes cannot change together with ports or addresses",
        ]
    );
}

#[test]
fn refuses_swapping_advertised_names() {
    let exchanged = check(|desired| {
        node(desired).advertise = "10.0.1.13".to_owned();
        let third = desired.nodes.get_mut(&key("3")).expect("a node");
        third.advertise = "10.0.1.12".to_owned();
    });
    assert_eq!(
        exchanged[..2],
        [
            "nodes.2: https://10.0.1.13:2380 is the current peer URL of node \"3\"",
            "nodes.3: https://10.0.1.12:2380 is the current peer URL of node \"2\"",
        ]
    );
}

#[test]
fn refuses_another_ca() {
    let name = crate::name::Name::parse("other").expect("a name");
    let other = check(|desired| desired.issuer.name = name.clone());
    assert_eq!(other, ["warning issuer: Cluster k8s will rotate its CA from main to other"]);
}
