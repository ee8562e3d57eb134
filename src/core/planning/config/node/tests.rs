use super::*;

fn config(host: &str) -> NodeConfig {
    NodeConfig { host: host.to_owned(), ..NodeConfig::default() }
}

/// The attribute paths and summaries of the diagnostics of two nodes, after modifying the first.
fn check(change: impl Fn(&mut NodeConfig)) -> Vec<String> {
    let mut first = config("10.0.1.11");
    change(&mut first);
    let nodes = [("1", first), ("2", config("10.0.1.12"))];
    let mut diagnostics = Diagnostics::default();
    resolve(&nodes.map(|(key, node)| (key.to_owned(), node)).into(), &mut diagnostics);
    diagnostics
        .0
        .iter()
        .map(|diagnostic| format!("{}: {}", diagnostic.path.dotted(), diagnostic.summary))
        .collect()
}

#[test]
fn addresses_follow_from_the_host() {
    let mut diagnostics = Diagnostics::default();
    let mut named = config("db1.example");
    named.address = Some("10.0.1.11".to_owned());
    let mut advertised = config("FD00:0::2");
    advertised.advertise = Some("etcd2.example".to_owned());
    let nodes = [("1", named), ("2", advertised)];
    let nodes = resolve(&nodes.map(|(key, node)| (key.to_owned(), node)).into(), &mut diagnostics);
    assert_eq!(diagnostics.0, []);
    let reported: Vec<_> =
        nodes.values().map(|node| (node.address.to_string(), node.advertise.as_str())).collect();
    assert_eq!(
        reported,
        [("10.0.1.11".to_owned(), "10.0.1.11"), ("fd00::2".to_owned(), "etcd2.example")]
    );
}

#[test]
fn one_host_holds_one_node_whatever_its_address_is() {
    let same = |node: &mut NodeConfig| {
        node.host = "10.0.1.12".to_owned();
        node.address = Some("10.0.1.11".to_owned());
    };
    assert_eq!(check(same), ["nodes.2.host: Two nodes on one host"]);
    // Another SSH port or another bastion may lead to another machine.
    let port = |node: &mut NodeConfig| {
        same(node);
        node.port = Some(2222);
    };
    assert_eq!(check(port), [""; 0]);
    let profile = |node: &mut NodeConfig| {
        same(node);
        node.ssh_profile = Some("far".to_owned());
    };
    assert_eq!(check(profile), [""; 0]);
}

#[test]
fn a_host_name_requires_an_address() {
    let host = check(|node| node.host = "db1.example".to_owned());
    assert_eq!(host, ["nodes.1.host: An IP address is needed"]);
    let address = check(|node| node.address = Some("db1.example".to_owned()));
    assert_eq!(address, ["nodes.1.address: An IP address is needed"]);
}

#[test]
fn rejects_addresses_that_peers_cannot_reach() {
    for address in ["127.0.0.1", "0.0.0.0", "169.254.0.1", "224.0.0.1"] {
        let unreachable = check(|node| node.address = Some(address.to_owned()));
        assert_eq!(unreachable, ["nodes.1.address: Members cannot reach this address"]);
        let reported = check(|node| node.advertise = Some(address.to_owned()));
        assert_eq!(reported, ["nodes.1.advertise: Members cannot reach this address"]);
    }
}

#[test]
fn a_host_holds_one_node() {
    let same = check(|node| node.address = Some("10.0.1.12".to_owned()));
    assert_eq!(same, ["nodes.2.host: Two nodes on one host"]);
    let written_otherwise = check(|node| node.host = "10.0.1.12".to_owned());
    assert_eq!(written_otherwise, ["nodes.2.host: Two nodes on one host"]);
    let advertised = check(|node| node.advertise = Some("10.0.1.12".to_owned()));
    assert_eq!(advertised, ["nodes.2.advertise: Two nodes under one name"]);
}

#[test]
fn names_must_fit_urls_lists_and_certificates() {
    let address = |node: &mut NodeConfig| node.address = Some("10.0.1.11".to_owned());
    let host = check(|node| {
        address(node);
        node.host = "ops@10.0.1.11".to_owned();
    });
    assert_eq!(host, ["nodes.1.host: Invalid host"]);
    let advertise = check(|node| node.advertise = Some("a,b".to_owned()));
    assert_eq!(advertise, ["nodes.1.advertise: Invalid name"]);
    let sans = check(|node| {
        node.server_sans = vec!["*.etcd.example".to_owned(), "https://x".to_owned()];
    });
    assert_eq!(sans, ["nodes.1.server_sans: Invalid name for a certificate"]);
    for port in [0, 65_536] {
        let port = check(|node| node.port = Some(port));
        assert_eq!(port, ["nodes.1.port: Invalid port"]);
    }
}

#[test]
fn rejects_node_keys_with_hyphens() {
    let mut diagnostics = Diagnostics::default();
    let nodes = [("a-1".to_owned(), config("10.0.1.11"))].into();
    assert!(resolve(&nodes, &mut diagnostics).is_empty());
    assert_eq!(diagnostics.0[0].summary, "Invalid node key");
    assert!(diagnostics.0[0].detail().contains("1 to 16 lowercase letters"));
}

#[test]
fn rejects_unusable_or_shared_client_endpoints_and_ambiguous_zones() {
    let some = |text: &str| Some(text.to_owned());
    let blank = NodeConfig::default;
    for (second, summary) in [
        (NodeConfig { client_address: some("all"), ..blank() }, "Invalid client address"),
        (NodeConfig { client_address: some("0.0.0.0"), ..blank() }, "Invalid client address"),
        (NodeConfig { client_advertise: some("127.0.0.1"), ..blank() }, "Clients cannot reach"),
        (NodeConfig { client_address: some("10.0.1.1"), ..blank() }, "share a client endpoint"),
        (NodeConfig { zone: some("Rack-A"), ..blank() }, "Invalid zone"),
    ] {
        let first = NodeConfig { host: "10.0.1.1".to_owned(), zone: some("rack-a"), ..blank() };
        let second = NodeConfig { host: "10.0.1.2".to_owned(), ..second };
        let mut found = Diagnostics::new();
        resolve(&[("1".to_owned(), first), ("2".to_owned(), second)].into(), &mut found);
        assert!(found.iter().any(|one| one.summary.contains(summary)), "{summary}: {found:?}");
    }
}
