use super::*;
use crate::etcd_cluster::fixture::{config, key, read, validate};

/// The diagnostics (severity, attribute path, summary) for three nodes after a configuration
/// change.
fn check(change: impl Fn(&mut Config)) -> Vec<String> {
    let mut config = config(3);
    change(&mut config);
    reported(&config)
}

fn reported(config: &Config) -> Vec<String> {
    validate(config)
        .into_iter()
        .map(|diagnostic| {
            let kind = if diagnostic.is_error() { "error" } else { "warning" };
            format!("{kind} {}: {}", diagnostic.path.dotted(), diagnostic.summary)
        })
        .collect()
}

#[test]
fn applies_defaults() {
    assert_eq!(reported(&config(3)), Vec::<String>::new());
    let desired = read(&Config { version: model::Attr::Null, ..config(3) });
    assert_eq!(desired.version, version::latest_version());
    assert_eq!((desired.client_port, desired.peer_port), (2379, 2380));
    assert_eq!(desired.metrics_port, None);
    assert_eq!(desired.options, Options::default());
    assert_eq!(desired.quota_bytes(), 2 << 30);
    assert_eq!(desired.certificate_lifetime_s, 17_520 * 3600);
    assert_eq!(desired.token(), "k8s-0123456789abcdef-1");
}

#[test]
fn refuses_bad_names() {
    for name in ["", "K8s", "-k8s", "k8s-", "k_8"] {
        let bad = check(|config| config.common.name = name.into());
        assert_eq!(bad, ["error name: Invalid name"], "{name}");
    }
    let key = check(|config| {
        let node = config.common.nodes.remove("1").expect("a node");
        config.common.nodes.insert("A".to_owned(), node);
    });
    assert_eq!(key, ["error nodes.A: Invalid node key"]);
    let sans = check(|config| config.server_sans = ["a b"].into_iter().collect());
    assert_eq!(sans, ["error server_sans: Invalid name for a certificate"]);
}

#[test]
fn counts_members() {
    for (members, expected) in [
        (0, &["error nodes: No nodes"][..]),
        (1, &[]),
        (2, &["warning nodes: Even number of members"]),
        (3, &[]),
        (4, &["warning nodes: Even number of members"]),
        (7, &[]),
        (8, &["warning nodes: Even number of members", "warning nodes: More than seven members"]),
        (9, &["warning nodes: More than seven members"]),
        (11, &["error nodes: Too many members"]),
    ] {
        assert_eq!(reported(&config(members)), expected, "{members}");
    }
    let detail = &validate(&config(4))[0].detail();
    assert!(detail.contains("4 members has a fault tolerance of 1, the same as a cluster of 3"));
}

#[test]
fn two_nodes_need_two_addresses() {
    let same = check(|config| {
        config.common.nodes.get_mut("2").expect("a node").host = "10.0.1.11".to_owned();
    });
    assert_eq!(same, ["error nodes.2.host: Two nodes on one host"]);
}

#[test]
fn validates_the_version() {
    let version = |text: &str| check(|config| config.version = text.into());
    for good in ["3.5.37", "3.6.18", "3.7.5"] {
        assert_eq!(version(good), Vec::<String>::new(), "{good}");
    }
    for (bad, meant) in [
        ("", "3.7.5"),
        ("latest", "3.7.5"),
        ("3.6", "3.6.18"),
        ("3.5.37 ", "3.5.37"),
        ("v3.5.34", "3.5.34"),
        ("3.5.34-0", "3.5.34"),
        ("3.6.18-1+deb12", "3.6.18"),
    ] {
        assert_eq!(version(bad), ["error version: Invalid version"], "{bad}");
        let mut config = config(3);
        config.version = bad.into();
        let detail = &validate(&config)[0].detail();
        assert!(detail.ends_with(&format!("Use \"{meant}\".")), "{detail}");
    }
    for unknown in ["3.4.45", "3.8.0", "4.5.35", "2.3.8"] {
        assert_eq!(version(unknown), ["error version: Unsupported version"]);
    }
    for old in ["3.5.36", "3.6.17", "3.7.4"] {
        assert_eq!(version(old), ["warning version: Version has known vulnerabilities"]);
    }
    for new in ["3.5.38", "3.6.19", "3.7.6"] {
        assert_eq!(version(new), ["warning version: Version is newer than this provider"]);
    }
}

#[test]
fn ports_must_be_valid_and_distinct() {
    for port in [0, -1, 65_536] {
        let bad = check(|config| config.client_port = port.into());
        assert_eq!(bad, ["error client_port: Invalid port"]);
    }
    let same = check(|config| config.peer_port = 2379.into());
    assert_eq!(same, ["error peer_port: Ports must differ"]);
    // The conflicting port is a default.
    let other = check(|config| config.client_port = 2380.into());
    assert_eq!(other, ["error client_port: Ports must differ"]);
    let metrics = check(|config| config.metrics_port = 2380.into());
    assert_eq!(metrics, ["error metrics_port: Ports must differ"]);
    assert_eq!(check(|config| config.metrics_port = 2381.into()), [""; 0]);
}

#[test]
fn lifetime_must_be_within_the_limits_of_the_ca() {
    for (text, good) in
        [("1h", true), ("26280h", true), ("59m", false), ("26281h", false), ("two years", false)]
    {
        let reported = check(|config| config.certificate_lifetime = text.into());
        assert_eq!(reported.is_empty(), good, "{text}: {reported:?}");
    }
}

#[test]
fn reports_all_errors_at_once() {
    let all = check(|config| {
        config.common.name = "".into();
        config.version = "new".into();
        config.client_port = 0.into();
        config.common.nodes.get_mut("2").expect("a node").host = "db".to_owned();
        config.certificate_lifetime = String::new().into();
    });
    assert_eq!(all.len(), 5, "{all:?}");
}

#[test]
fn builds_urls_from_the_node() {
    let mut config = config(1);
    let node = config.common.nodes.get_mut("1").expect("a node");
    node.address = Some("fd00::1".to_owned());
    let desired = read(&config);
    let node = &desired.nodes[&key("1")];
    assert_eq!(desired.peer_url(node), "https://[fd00::1]:2380");
    assert_eq!(desired.client_url(node), "https://[fd00::1]:2379");
    assert_eq!(desired.local_endpoint(node), "https://[::1]:2379");
    assert_eq!(desired.label(&key("1")), "node 1 (10.0.1.11)");
    assert_eq!(desired.label(&key("9")), "node 9");
}

#[test]
fn same_configuration_has_the_same_fingerprint() {
    let of = |change: fn(&mut Config)| {
        let mut config = config(3);
        change(&mut config);
        read(&config).fingerprint()
    };
    let same = of(|_| {});
    assert_eq!(
        same,
        of(|config| config.options.attributes = [("snapshot_count", "1")].into_iter().collect())
    );
    assert_ne!(same, of(|config| config.common.name = "other".into()));
    assert_ne!(same, of(|config| config.peer_port = 1.into()));
    let moved = |config: &mut Config| {
        config.common.nodes.get_mut("2").expect("a node").host = "10.0.1.99".to_owned();
    };
    assert_ne!(same, of(moved));
}

#[test]
fn admission_is_one_of_three_words() {
    let refused_at = |named: &str| {
        let config =
            Config { client_admission: named.into(), admin_user: "root".into(), ..config(3) };
        validate(&config).into_iter().map(|diagnostic| diagnostic.path.dotted()).collect::<String>()
    };
    assert_eq!(
        ["cluster", "ca", "password", "all"].map(refused_at),
        ["", "", "", "client_admission"]
    );
}
