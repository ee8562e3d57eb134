use super::*;
use crate::etcd_step_ca::fixture::{config, read, validate};

/// The attribute path and summary of each problem after `change` has edited the configuration.
fn check(change: impl Fn(&mut Config)) -> Vec<String> {
    let mut config = config();
    change(&mut config);
    validate(&config)
        .into_iter()
        .map(|diagnostic| {
            assert!(diagnostic.is_error(), "{diagnostic:?}");
            format!("{}: {}", diagnostic.path.dotted(), diagnostic.summary)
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
    assert_eq!(check(|config| config.common.name = "A".into()), ["name: Invalid name"]);
    let instance = check(|config| config.instance = "-".into());
    assert_eq!(instance, ["instance: Invalid name"]);
    let provisioner = check(|config| config.provisioner_name = "".into());
    assert_eq!(provisioner, ["provisioner_name: Invalid name"]);
}

#[test]
fn refuses_nodes_without_an_active_one() {
    let empty = check(|config| config.common.nodes = std::iter::empty().collect());
    assert_eq!(empty, ["nodes: No nodes", "active_node: No such node"]);
    let active = check(|config| config.active_node = "2".into());
    assert_eq!(active, ["active_node: No such node"]);
    let key = check(|config| {
        let node = config.common.nodes.remove("1").expect("a node");
        config.common.nodes.insert("a-1".to_owned(), node);
        config.active_node = "a-1".into();
    });
    assert_eq!(key, ["nodes.a-1: Invalid node key"]);
}

#[test]
fn refuses_bad_ports_and_lifetimes() {
    for port in [0, -1, 65_536] {
        assert_eq!(check(|config| config.port = port.into()), ["port: Invalid port"]);
    }
    let bad = check(|config| config.default_lifetime = "24M".into());
    assert_eq!(bad, ["default_lifetime: Invalid lifetime"]);
    for zero in ["0", "0s"] {
        let refused = check(|config| config.min_lifetime = zero.into());
        assert_eq!(refused, ["min_lifetime: Invalid lifetime"]);
    }
    let config = Config { max_lifetime: "1000 days".into(), ..Config::default() };
    let lifetimes = read_lifetimes(&config, &mut Diagnostics::new());
    assert_eq!(lifetimes, ["1h", "17520h", "24000h"], "step-ca has no unit above hours");
    for (least, default, most) in [("2h", "1h", "3h"), ("1h", "3h", "2h"), ("1h", "2h", "87601h")] {
        let inconsistent = check(|config| {
            config.min_lifetime = least.into();
            config.default_lifetime = default.into();
            config.max_lifetime = most.into();
        });
        assert_eq!(inconsistent, ["default_lifetime: Inconsistent lifetimes"]);
    }
}

#[test]
fn reports_all_problems_at_once() {
    let all = check(|config| {
        config.common.name = "".into();
        config.port = 0.into();
        config.active_node = "".into();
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
    assert_eq!(same, of(|config| config.port = 9000.into()));
    assert_ne!(same, of(|config| config.port = 9001.into()));
    assert_ne!(same, of(|config| config.provisioner_name = "p".into()));
    assert_ne!(same, of(|config| config.min_lifetime = "2h".into()));
    let sans = |config: &mut Config| {
        let node = config.common.nodes.get_mut("1").expect("a node");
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
    assert!(with(&|config| config.default_lifetime = "24h".into()));
    for change in [
        (|config| config.common.name = "other".into()) as fn(&mut Config),
        |config| config.instance = "b".into(),
        |config| config.port = 9001.into(),
        |config| config.provisioner_name = "p".into(),
    ] {
        assert!(!with(&change));
    }
}
