use expect_test::expect;
use model::Diagnostics;

use super::*;
use crate::{
    etcd_cluster::{
        findings::drift::drift,
        fixture::{
            config, data_mut, desired, file_mut, host, host_mut, key, observed, plan, planned,
            stop, unit_mut,
        },
        preflight::hosts::user::check_user,
        state::cluster::ClusterState,
    },
    observation::{facts::AccountFact, observed::Observed},
};

/// Three members that run as `etcd`, and a configuration with a dedicated user.
fn moved() -> (Desired, Observed) {
    let former = desired(3);
    let configured = former.with(|next| next.user = "etcd-k8s".to_owned());
    (configured, observed(&former))
}

#[test]
fn members_move_to_another_user_one_at_a_time() {
    let (configuration, mut observed) = moved();
    expect![[r#"
        restart node 2 as user etcd-k8s, which takes ownership of its data and keys; the cluster keeps serving, unless another member fails
        wait until node 2 is healthy
        restart node 3 as user etcd-k8s, which takes ownership of its data and keys; the cluster keeps serving, unless another member fails
        wait until node 3 is healthy
        move leadership from node 1 to node 2
        restart node 1 as user etcd-k8s, which takes ownership of its data and keys; the cluster keeps serving, unless another member fails
        wait until node 1 is healthy
    "#]]
    .assert_eq(&planned(&configuration, &observed));
    // The next member changes user only while all are healthy.
    stop(&mut observed, "2");
    expect![[r#"
        prepare the host of node 2
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        write configuration and units on node 2
        start node 2
        wait until node 2 is healthy
        restart node 3 as user etcd-k8s, which takes ownership of its data and keys; the cluster keeps serving, unless another member fails
        wait until node 3 is healthy
        move leadership from node 1 to node 2
        restart node 1 as user etcd-k8s, which takes ownership of its data and keys; the cluster keeps serving, unless another member fails
        wait until node 1 is healthy
    "#]]
    .assert_eq(&planned(&configuration, &observed));
}

#[test]
fn repairs_before_the_restart_keep_the_previous_user() {
    let (configuration, mut observed) = moved();
    data_mut(&mut observed, "2").mode = 0o755;
    expect![[r#"
        prepare the host of node 2
        restart node 2 as user etcd-k8s, which takes ownership of its data and keys; the cluster keeps serving, unless another member fails
        wait until node 2 is healthy
        restart node 3 as user etcd-k8s, which takes ownership of its data and keys; the cluster keeps serving, unless another member fails
        wait until node 3 is healthy
        move leadership from node 1 to node 2
        restart node 1 as user etcd-k8s, which takes ownership of its data and keys; the cluster keeps serving, unless another member fails
        wait until node 1 is healthy
    "#]]
    .assert_eq(&planned(&configuration, &observed));
    let user = |node: &str| {
        running_config(&ClusterState::new(&configuration, &observed), &key(node)).user.clone()
    };
    assert_eq!((user("1"), user("2")), ("etcd".to_owned(), "etcd".to_owned()));
    // A member whose data has already changed owner does not keep its previous user.
    data_mut(&mut observed, "1").user = "etcd-k8s".to_owned();
    assert_eq!(
        running_config(&ClusterState::new(&configuration, &observed), &key("1")).user,
        "etcd-k8s"
    );
}

#[test]
fn reports_and_completes_an_interrupted_user_change() {
    let (configuration, mut observed) = moved();
    *host_mut(&mut observed, "1") = host(&configuration, &key("1"));
    // Stopped, with only some of its files transferred.
    stop(&mut observed, "2");
    data_mut(&mut observed, "2").user = "etcd-k8s".to_owned();
    expect![[r#"
        prepare the host of node 2
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        write configuration and units on node 2
        start node 2
        wait until node 2 is healthy
        restart node 3 as user etcd-k8s, which takes ownership of its data and keys; the cluster keeps serving, unless another member fails
        wait until node 3 is healthy
    "#]]
    .assert_eq(&planned(&configuration, &observed));
    // The state has the former user until an apply succeeds.
    let state = desired(3);
    let messages = drift(&ClusterState::new(&state, &observed));
    assert!(
        messages
            .contains(&"node 1 (10.0.1.11): etcd-k8s-1 runs as etcd-k8s, expected etcd".to_owned()),
        "{messages:?}"
    );
}

#[test]
fn an_edited_unit_does_not_change_the_user() {
    let state = desired(3);
    let mut facts = observed(&state);
    let path = "/etc/systemd/system/etcd-k8s-2.service";
    let file = file_mut(&mut facts, "2", path);
    file.content = file.content.take().map(|text| text.replace("User=etcd", "User=eve"));
    file.sha256 = "other".to_owned();
    let unit = unit_mut(&mut facts, "2");
    "eve".clone_into(&mut unit.user);
    "eve".clone_into(&mut unit.runs_as);
    let steps = plan(&state, &facts).steps;
    assert!(!steps.iter().any(crate::etcd_cluster::Step::disrupts), "{steps:?}");
}

#[test]
fn rejects_a_user_that_belongs_to_another_owner() {
    let errors = |user: &str| {
        let mut diagnostics = Diagnostics::default();
        crate::etcd_cluster::spec::validation::check_user(user, &mut diagnostics);
        let mut configured = desired(3);
        user.clone_into(&mut configured.user);
        let mut facts = observed(&configured);
        let account = |uid, owners: &[&str]| AccountFact {
            uid,
            owners: owners.iter().map(|owner| (*owner).to_owned()).collect(),
        };
        *host_mut(&mut facts, "3").accounts.to_mut() = [
            ("toor", account(0, &[])),
            ("etcd", account(998, &["etcd_cluster/events", "etcd_cluster/k8s"])),
            ("etcd-events", account(997, &["etcd_cluster/events"])),
            ("etcd-k8s", account(996, &["etcd_cluster/k8s"])),
            ("ldap-user", account(5000, &[])),
        ]
        .map(|(name, account)| (name.to_owned(), account))
        .into();
        check_user(&ClusterState::new(&configured, &facts), &mut diagnostics);
        let messages = diagnostics.0.into_iter().map(|diagnostic| diagnostic.summary);
        messages.collect::<Vec<_>>().join("; ")
    };
    for good in ["etcd", "etcd-k8s", "ldap-user", "new", "_etcd"] {
        assert_eq!(errors(good), "", "{good}");
    }
    assert_eq!(errors("root"), "Members do not run as root");
    assert_eq!(errors("toor"), "toor is root on 10.0.1.13");
    assert_eq!(errors("etcd-events"), "etcd_cluster/events on 10.0.1.13 runs as etcd-events");
    for bad in ["", "a b", "-o", "Etcd", "a\nUser=root", &"a".repeat(33)] {
        assert_eq!(errors(bad), "Invalid user", "{bad}");
    }
}

#[test]
fn a_cluster_from_an_older_release_runs_as_etcd() {
    assert!(config(3).user.is_null());
    assert_eq!(desired(3).spec.user, "etcd");
}
