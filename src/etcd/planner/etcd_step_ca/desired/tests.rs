use super::*;
use crate::etcd_step_ca::fixture::{config, problems, read};

/// The attribute path and summary of each problem after `change` has edited the configuration.
fn check(change: impl Fn(&mut Config)) -> Vec<String> {
    let mut config = config();
    change(&mut config);
    problems(&config)
        .into_iter()
        .map(|problem| {
            assert!(problem.is_error(), "{problem:?}");
            format!("{}: {}", problem.path.dotted(), problem.summary)
        })
        .collect()
}

#[test]
fn takes_the_defaults() {
    let desired = read(&config());
    assert_eq!(desired.port, 9000);
    assert_eq!(desired.provisioner, "etcd-provisioner");
    assert_eq!(desired.lifetimes, ["1h", "17520h", "26280h"]);
    let issuer = desired.issuer();
    assert_eq!(issuer.urls, ["https://10.0.1.10:9000"]);
    assert_eq!(issuer.directory, "/etc/step-ca");
}

#[test]
fn refuses_bad_names() {
    assert_eq!(
        check(|config| config.name = "A".to_owned()),
        ["name: Invalid name"]
    );
    let instance = check(|config| config.instance = Some("-".to_owned()));
    assert_eq!(instance, ["instance: Invalid name"]);
    let provisioner = check(|config| config.provisioner = Some(String::new()));
    assert_eq!(provisioner, ["provisioner_name: Invalid name"]);
}

#[test]
fn refuses_nodes_without_an_active_one() {
    let empty = check(|config| config.nodes.clear());
    assert_eq!(empty, ["nodes: No nodes", "active_node: No such node"]);
    let active = check(|config| config.active_node = "2".to_owned());
    assert_eq!(active, ["active_node: No such node"]);
    let key = check(|config| {
        let node = config.nodes.remove("1").expect("a node");
        config.nodes.insert("a-1".to_owned(), node);
        config.active_node = "a-1".to_owned();
    });
    assert_eq!(key, ["nodes.a-1: Invalid node key"]);
}

#[test]
fn refuses_bad_ports_and_lifetimes() {
    for port in [0, -1, 65_536] {
        assert_eq!(
            check(|config| config.port = Some(port)),
            ["port: Invalid port"]
        );
    }
    let bad = check(|config| config.default_lifetime = Some("2 years".to_owned()));
    assert_eq!(bad, ["default_lifetime: Invalid lifetime"]);
    for (least, default, most) in [
        ("2h", "1h", "3h"),
        ("1h", "3h", "2h"),
        ("1h", "2h", "87601h"),
    ] {
        let inconsistent = check(|config| {
            config.min_lifetime = Some(least.to_owned());
            config.default_lifetime = Some(default.to_owned());
            config.max_lifetime = Some(most.to_owned());
        });
        assert_eq!(inconsistent, ["default_lifetime: Inconsistent lifetimes"]);
    }
}

#[test]
fn reports_all_problems_at_once() {
    let all = check(|config| {
        config.name.clear();
        config.port = Some(0);
        config.active_node.clear();
    });
    assert_eq!(all.len(), 3, "{all:?}");
}

#[test]
fn a_configuration_that_differs_has_another_hash() {
    let of = |change: fn(&mut Config)| {
        let mut config = config();
        change(&mut config);
        read(&config).configuration_hash()
    };
    let same = of(|_| {});
    assert_eq!(same, of(|config| config.port = Some(9000)));
    assert_ne!(same, of(|config| config.port = Some(9001)));
    assert_ne!(same, of(|config| config.provisioner = Some("p".to_owned())));
    assert_ne!(
        same,
        of(|config| config.min_lifetime = Some("2h".to_owned()))
    );
    let sans = |config: &mut Config| {
        let node = config.nodes.get_mut("1").expect("a node");
        node.server_sans = vec!["ca.example".to_owned()];
    };
    assert_ne!(same, of(sans));
}

#[test]
fn a_creation_resumes_only_if_immutable_settings_match() {
    let before = read(&config()).fingerprint();
    let with = |change: &dyn Fn(&mut Config)| {
        let mut config = config();
        change(&mut config);
        read(&config).fingerprint() == before
    };
    assert!(with(
        &|config| config.default_lifetime = Some("24h".to_owned())
    ));
    for change in [
        (|config| config.name = "other".to_owned()) as fn(&mut Config),
        |config| config.instance = Some("b".to_owned()),
        |config| config.port = Some(9001),
        |config| config.provisioner = Some("p".to_owned()),
    ] {
        assert!(!with(&change));
    }
}
