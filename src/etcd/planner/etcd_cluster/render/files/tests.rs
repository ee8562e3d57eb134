use expect_test::{ExpectFile, expect_file};
use formats::etcd::configuration::Configuration;

use super::*;
use crate::{
    config::{common::Common, node::NodeConfig},
    etcd_cluster::{
        fixture::{config, desired, key, observed, read, unlist},
        spec::config::Config,
        state::cluster::ClusterState,
    },
    options::OptionsConfig,
};

/// All files of node 1, as one text.
fn check(config: &Config, phase: InitialState, golden: &ExpectFile) {
    let desired = read(config);
    let key = key("1");
    let mut text = String::new();
    for file in files(&desired, &key, &desired.nodes[&key], phase) {
        let _ = writeln!(
            text,
            "=== {} {:04o} {}:{}\n{}",
            file.path, file.mode, file.user, file.group, file.content
        );
    }
    golden.assert_eq(&text);
}

fn version(version: &str) -> Config {
    Config { version: version.into(), ..config(3) }
}

#[test]
fn renders_3_5() {
    let golden = expect_file!["../golden/3.5.txt"];
    check(&version("3.5.37"), InitialState::Existing, &golden);
}

#[test]
fn renders_3_6() {
    let golden = expect_file!["../golden/3.6.txt"];
    check(&version("3.6.18"), InitialState::Existing, &golden);
}

#[test]
fn renders_3_7() {
    let golden = expect_file!["../golden/3.7.txt"];
    check(&version("3.7.5"), InitialState::Existing, &golden);
}

#[test]
fn renders_a_new_cluster() {
    let golden = expect_file!["../golden/new.txt"];
    check(&config(1), InitialState::New, &golden);
}

#[test]
fn renders_ipv6_names_and_every_option() {
    let node = |index: u8| NodeConfig {
        host: format!("db{index}.example"),
        address: Some(format!("FD00::{index}")),
        advertise: (index == 1).then(|| "etcd1.example".to_owned()),
        ..NodeConfig::default()
    };
    let extra = [
        ("max-request-bytes", "3145728"),
        ("enable-grpc-gateway", "true"),
        ("corrupt-check-time", "4h"),
        ("cors", "https://a.example:443,https://b.example:443"),
    ];
    let config = Config {
        common: Common {
            name: "team-a".into(),
            nodes: [("1", node(1)), ("2", node(2))]
                .map(|(key, node)| (key.to_owned(), node))
                .into_iter()
                .collect(),
            ..Common::default()
        },
        version: "3.5.37".into(),

        client_port: 12379.into(),
        peer_port: 12380.into(),
        metrics_port: 12381.into(),
        options: OptionsConfig {
            attributes: [
                ("heartbeat_interval_ms", "100"),
                ("election_timeout_ms", "1000"),
                ("snapshot_count", "50000"),
                ("auto_compaction_mode", "revision"),
                ("auto_compaction_retention", "1000"),
                ("quota_backend_bytes", "4294967296"),
            ]
            .into_iter()
            .collect(),
            extra_options: extra.into_iter().collect(),
        },
        ..Config::default()
    };
    let golden = expect_file!["../golden/ipv6.txt"];
    check(&config, InitialState::Existing, &golden);
}

#[test]
fn reads_its_own_configuration_back() {
    let desired = desired(3);
    let key = key("2");
    let node = &desired.nodes[&key];
    let mut read =
        parse(&configuration(&desired, &desired.initial_cluster(), &key, node, InitialState::New));
    for name in ["initial-cluster", "initial-cluster-token", "initial-cluster-state"] {
        assert!(read.remove(name).is_some(), "{name}");
    }
    assert_eq!(read, effective(&desired, &key, node));
}

#[test]
fn the_fingerprint_excludes_bootstrap_options() {
    let three = desired(3);
    let key = key("1");
    let of = |desired: &Desired| fingerprint(desired, &key, &desired.nodes[&key]);
    let mut other = three.clone();
    other.id = "fedcba9876543210".to_owned();
    other.nodes.remove(&crate::etcd_cluster::fixture::key("3"));
    assert_eq!(of(&three), of(&other));
    other.options.set("snapshot-count", "10001");
    assert_ne!(of(&three), of(&other));
}

#[test]
fn initial_cluster_of_a_joining_member_matches_the_member_list() {
    let desired = desired(5);
    let mut facts = observed(&desired);
    unlist(&mut facts, "4");
    let key = key("2");
    let initial = |files: &[RenderedFile]| parse(&files[0].content)["initial-cluster"].clone();
    let joins = files_to_join(&ClusterState::new(&desired, &facts), &key, &desired.nodes[&key]);
    assert!(!initial(&joins).contains("etcd-k8s-4="), "{joins:?}");
    assert!(initial(&joins).contains("etcd-k8s-5="), "{joins:?}");
    let all = files(&desired, &key, &desired.nodes[&key], InitialState::Existing);
    assert_eq!(joins[1..], all[1..]);
}

#[test]
fn units_are_valid_for_systemd_239() {
    let desired = desired(3);
    let key = key("1");
    for phase in [InitialState::New, InitialState::Existing] {
        for file in files(&desired, &key, &desired.nodes[&key], phase) {
            for word in ["ExecCondition", "append:", "LoadCredential", "ProtectProc"] {
                assert!(!file.content.contains(word), "{word} in {}", file.path);
            }
        }
    }
}

/// A value of a timer, in seconds.
fn seconds(timer: &str, name: &str, default: i64) -> i64 {
    let line = timer.lines().find_map(|line| line.strip_prefix(name));
    let Some(text) = line else { return default };
    let number: String = text.chars().filter(char::is_ascii_digit).collect();
    let number: i64 = number.parse().expect("a number");
    if text.ends_with('s') { number } else { 60 * number }
}

#[test]
fn timers_renew_in_time_despite_a_15_minute_ca_outage() {
    let mut desired = desired(1);
    for hours in [1, 2, 5, 6, 24, 17_520] {
        desired.certificate_lifetime_s = hours * 3600;
        let [_, RenderedFile { content: timer, .. }] = renewal(&desired, &key("1"), Role::Peer);
        // `*:0/15` runs every 15 minutes.
        let every = seconds(&timer, "OnCalendar=*:0/", 0);
        let late =
            every + seconds(&timer, "RandomizedDelaySec=", 0) + seconds(&timer, "AccuracySec=", 60);
        let lifetime = i64::from(desired.certificate_lifetime_s);
        assert!(late + 15 * 60 < lifetime / 3, "{hours} h: {timer}");
        // Renewal is overdue only after the timer has had a chance to run
        // (`findings::certificates`).
        assert!(late < lifetime / 10, "{hours} h: {timer}");
    }
}

#[test]
fn a_new_member_that_waits_for_a_backup_cannot_start_empty() {
    let mut cluster = desired(3);
    assert!(!unit(&cluster, &key("1"), InitialState::New).contains("AssertPathExists"));
    cluster.restore = Some(crate::etcd_cluster::spec::Restore::default());
    assert!(unit(&cluster, &key("1"), InitialState::New).contains("AssertPathExists"));
}

#[test]
fn a_host_finds_its_member_by_the_configuration_file() {
    use formats::etcd::member::placed;

    use crate::etcd_cluster::{Role, render::admitted};

    let desired = desired(3);
    let (key, node) = desired.nodes.iter().next().expect("a node");
    let files = files(&desired, key, node, InitialState::Existing);
    let found = placed(&files[0].content).expect("a member");
    assert_eq!(found.endpoint, desired.local_endpoint(node));
    assert_eq!(found.cluster, desired.name);
    assert_eq!(found.ca_path, desired.trusted_path());
    assert_eq!(found.server_name, admitted(&desired, Role::Server));
    let stem = desired.certificate_stem(key, Role::Client.as_str());
    assert_eq!(found.client_stem, stem);
    assert_eq!(placed("name: default\n"), None);
}

#[test]
fn the_gateway_replaces_the_name_check_of_the_client_port_only() {
    use formats::etcd::member::placed;

    use crate::etcd_cluster::spec::trust::Trust;

    let off = desired(3);
    let on = off.with(|next| next.has_gateway = true);
    let text = |desired: &Desired| {
        let (key, node) = desired.nodes.iter().next().expect("a node");
        files(desired, key, node, InitialState::Existing).remove(0).content
    };
    let only_in = |one: &Desired, other: &Desired| {
        let (mut options, other) = (parse(&text(one)), parse(&text(other)));
        options.retain(|name, value| other.get(name) != Some(&*value));
        options.into_keys().collect::<Vec<_>>().join(" ").replace("-transport-security", "")
    };
    assert_eq!(
        only_in(&on, &off),
        "client.client-cert-file client.client-key-file client.trusted-ca-file enable-grpc-gateway"
    );
    assert_eq!(
        only_in(&off, &on),
        "client.allowed-hostname client.trusted-ca-file enable-grpc-gateway"
    );
    assert_eq!(placed(&text(&on)).expect("a member"), placed(&text(&off)).expect("a member"));
    // While members leave a takeover, they still accept certificates without the cluster's name.
    let leaving = |desired: &Desired| desired.with(|next| next.trust = Trust::Both);
    assert_eq!(only_in(&leaving(&on), &leaving(&off)), "enable-grpc-gateway");
}

#[test]
fn admitting_the_whole_ca_changes_only_the_check_of_client_names() {
    use crate::etcd_cluster::{
        fixture::{desired, key},
        spec::ClientNames,
    };

    let options = |desired: &Desired| effective(desired, &key("1"), &desired.nodes[&key("1")]);
    for (has_gateway, check) in [(false, "allowed-hostname"), (true, "trusted-ca-file")] {
        let verified = desired(3).with(|next| next.has_gateway = has_gateway);
        let (mut own, mut any) = (
            options(&verified),
            options(&verified.with(|next| next.client_names = ClientNames::Any)),
        );
        let check = format!("client-transport-security.{check}");
        assert_ne!(own.remove(&check), any.remove(&check));
        assert_eq!(own, any);
        assert_eq!(any.contains_key("client-transport-security.client-cert-file"), has_gateway);
    }
}

fn parse(text: &str) -> BTreeMap<String, String> {
    let literals = Configuration::parse(text).literals.into_iter();
    literals.map(|(name, value)| (name, value.to_owned())).collect()
}
