//! Members that cannot be taken over.

use expect_test::expect;

use super::*;

/// The diagnostics for a single member after a change of its facts.
fn refusal(change: impl Fn(&mut Process, &mut HostFacts)) -> String {
    let desired = requested(1);
    let mut observed = previous_tool(&desired);
    let host = host_mut(&mut observed, "1");
    let mut process = host.processes.to_mut().remove(0);
    change(&mut process, host);
    host.processes.to_mut().push(process);
    diagnostics(&desired, &observed)
}

fn replacing(from: &'static str, to: &'static str) -> impl Fn(&mut Process, &mut HostFacts) {
    move |process, _| process.configuration = process.configuration.replace(from, to)
}

fn refused(change: impl Fn(&mut Process, &mut HostFacts), expected: &Expect) {
    expected.assert_eq(&refusal(change));
}

fn replaced(from: &'static str, to: &'static str, expected: &Expect) {
    refused(replacing(from, to), expected);
}

/// Asserts a refusal that recommends a migration by joining.
fn needs_joining(change: impl Fn(&mut Process, &mut HostFacts), why: &str) {
    let expected = format!(
        "The etcd member on 10.0.1.11 cannot be taken over\nFor node \"1\", {why}. Nothing was \
         changed.\nHint: Replace its members without downtime instead: declare an etcd_cluster \
         with join_endpoints and without take_over. See the guide \"Migrate a cluster by joining \
         it\".\n"
    );
    assert_eq!(refusal(change), expected);
}

#[test]
fn refuses_unsupported_members_with_a_hint() {
    needs_joining(
        |process, _| process.is_contained = true,
        "the member runs in a container, which its runtime would restart",
    );
    refused(
        |process, _| process.unit = "session-3.scope".to_owned(),
        &expect![[r#"
            The etcd member on 10.0.1.11 cannot be taken over
            For node "1", the member is not run by a systemd service, so the provider cannot stop it permanently. Nothing was changed.
            Hint: Run it as a systemd service, and plan again.
        "#]],
    );
    needs_joining(
        replacing("https:", "http:"),
        "the member uses peer connections without TLS, which this provider does not support",
    );
    replaced(
        "10.0.1.11:",
        "10.0.9.11:",
        &expect![[r#"
            The etcd member on 10.0.1.11 cannot be taken over
            For node "1", no etcd process on the host has the peer URL https://10.0.1.11:2380 (found https://10.0.9.11:2380). Nothing was changed.
            Hint: A takeover keeps the member's URLs. Set peer_port and the node's address or advertise to match its peer URL. Another address for clients belongs in the node's client_address. If the member is down, start it.
        "#]],
    );
    replaced(
        ":2379",
        ":12379",
        &expect![[r#"
            The etcd member on 10.0.1.11 cannot be taken over
            For node "1", the member advertises the client URLs https://10.0.1.11:12379, but the configuration would change them to https://10.0.1.11:2379. Nothing was changed.
            Hint: Set client_port to match the current URL. If its host differs from that of the peer URL, set the node's client_address, or client_advertise for a name.
        "#]],
    );
    replaced(
        "name: ",
        "name: [",
        &expect![[r#"
            The etcd member on 10.0.1.11 cannot be taken over
            For node "1", an etcd runs on the host, but its configuration /etc/etcd/x.yaml cannot be parsed: line 2: invalid indentation. Nothing was changed.
            Hint: Make it a regular file with the options that the member runs with, and plan again.
        "#]],
    );
    refused(
        replacing("advertise-client-urls: https", "advertise-client-urls: http"),
        &expect![[r#"
            The etcd member on 10.0.1.11 cannot be taken over
            For node "1", the member serves its clients without TLS. Nothing was changed.
            Hint: It cannot be joined either, which needs one CA for peers and clients, or no TLS at all. Instead, restore a snapshot into a new cluster (see "Migrate with a snapshot" in the guide "Take over an existing cluster").
        "#]],
    );
    needs_joining(
        replacing(
            "peer-transport-security:",
            "peer-transport-security:\n  client-cert-file: /etc/other.crt",
        ),
        "the member connects to its peers with a separate certificate (peer-client-cert-file), \
         but a converged member has one peer certificate",
    );
    // A package as it is installed.
    needs_joining(
        |process, _| *process = Process::default(),
        "the member uses peer connections without TLS, which this provider does not support",
    );
    needs_joining(
        replacing("name: ", "wal-dir: /wal\nname: "),
        "the member keeps its write-ahead log outside its data directory (wal-dir)",
    );
    let runs = |version: &'static str| {
        move |_: &mut Process, host: &mut HostFacts| {
            host.etcd.as_mut().expect("a member").version = version.to_owned();
        }
    };
    refused(
        runs("3.4.30"),
        &expect![[r#"
            The etcd member on 10.0.1.11 cannot be taken over
            For node "1", the member runs etcd 3.4.30, but this provider supports only 3.5, 3.6 and 3.7. Nothing was changed.
            Hint: Replace its members without downtime instead: declare an etcd_cluster with join_endpoints and without take_over. See the guide "Migrate a cluster by joining it". That works from 3.4. Otherwise upgrade all members to 3.5 with the previous tool.
        "#]],
    );
    refused(
        runs("3.6.9"),
        &expect![[r#"
            The etcd member on 10.0.1.11 cannot be taken over
            For node "1", the member runs etcd 3.6.9, but version is 3.5.37. Nothing was changed.
            Hint: Set version = "3.6.18". You can change the minor version after the takeover.
        "#]],
    );
    refused(
        |_, host| host.etcd.as_mut().expect("a member").database_size_bytes = 1 << 40,
        &expect![[r#"
            The etcd member on 10.0.1.11 cannot be taken over
            For node "1", the database is 1048576 MiB, but the quota would be 2048 MiB. Nothing was changed.
            Hint: Set quota_backend_bytes to the cluster's current quota.
        "#]],
    );
    refused(
        |_, host| {
            let unit = UnitFact {
                drop_ins: vec!["/etc/systemd/system/etcd-k8s-1.service.d/a.conf".to_owned()],
                ..UnitFact::default()
            };
            host.units.insert("etcd-k8s-1.service".to_owned(), unit);
        },
        &expect![[r#"
            The etcd member on 10.0.1.11 cannot be taken over
            For node "1", the drop-in /etc/systemd/system/etcd-k8s-1.service.d/a.conf would also apply to the new unit, which has the same name as the current one. Nothing was changed.
            Hint: Remove /etc/systemd/system/etcd-k8s-1.service.d/a.conf, and plan again.
        "#]],
    );
}

#[test]
fn refuses_data_on_another_file_system() {
    let desired = requested(1);
    let mut observed = previous_tool(&desired);
    let text = &mut host_mut(&mut observed, "1").processes.to_mut()[0].configuration;
    *text = text.replace("/var/lib/etcd/etcd-k8s-1/", "/data/etcd");
    for (device, is_refused) in [(1, false), (2, true), (0, false)] {
        let space = &mut host_mut(&mut observed, "1").space;
        space.to_mut().entry("/data/etcd".to_owned()).or_default().device = device;
        space.to_mut().entry("/var/lib/etcd/etcd-k8s-1".to_owned()).or_default().device = 1;
        let text = diagnostics(&desired, &observed);
        assert_eq!(text.contains("different file systems"), is_refused, "{text}");
    }
}

#[test]
fn a_drop_in_of_the_distribution_does_not_block_a_takeover() {
    let with_drop_in = refusal(|_, host| {
        let drop_ins = vec!["/usr/lib/systemd/system/service.d/10-timeout-abort.conf".to_owned()];
        let unit = UnitFact { drop_ins, ..UnitFact::default() };
        host.units.insert("etcd-k8s-1.service".to_owned(), unit);
    });
    assert_eq!(with_drop_in, refusal(|_, _| {}));
}

/// Replaces the member's entry in the member list, and its options for peers.
fn listed_as(url: &'static str, options: &'static str) -> impl Fn(&mut Process, &mut HostFacts) {
    move |process, host| {
        let bootstrap = "initial-advertise-peer-urls: https://10.0.1.11:2380";
        process.configuration = process.configuration.replace(bootstrap, options);
        host.etcd.as_mut().expect("a member").members[0].peer_urls = vec![url.to_owned()];
    }
}

#[test]
fn the_member_list_overrules_absent_and_stale_bootstrap_options() {
    for options in [
        "listen-peer-urls: https://10.0.1.11:2380",
        "listen-peer-urls: https://0.0.0.0:2380\ninitial-advertise-peer-urls: http://10.9.9.9:2380",
    ] {
        let found = refusal(listed_as("https://10.0.1.11:2380", options));
        assert!(found.starts_with("Cluster k8s takes over members from another tool"), "{found}");
    }
}

#[test]
fn a_listed_url_that_cannot_work_is_named_with_its_correction() {
    let listener = "listen-peer-urls: https://10.0.1.11:2380";
    for url in [
        "http://localhost:2380",
        "http://10.0.1.11:2380",
        "https://10.0.1.11:2480",
        "https://10.9.9.9:2380",
    ] {
        let found = refusal(listed_as(url, listener));
        assert!(found.contains(&format!("the member list has the peer URL {url}")), "{found}");
        assert!(found.contains(" --peer-urls=https://10.0.1.11:2380`"), "{found}");
    }
    let by_name = refusal(listed_as("https://e1.example:2380", listener));
    assert!(by_name.contains("Set peer_port and the node's address or advertise"), "{by_name}");
}

#[test]
fn a_listed_url_that_works_is_never_replaced_by_one_that_does_not() {
    for (url, options) in [
        ("https://10.0.1.11:2480", "listen-peer-urls: https://10.0.1.11:2480"),
        (
            "https://10.0.1.11:12380",
            "listen-peer-urls: https://0.0.0.0:2480\n\
             initial-advertise-peer-urls: https://10.0.1.11:12380",
        ),
    ] {
        let found = refusal(listed_as(url, options));
        assert!(found.contains("Set peer_port") && !found.contains("member update"), "{found}");
    }
    let separate_network = "listen-peer-urls: https://127.0.0.1:2480,https://10.1.0.11:2480";
    let found = refusal(listed_as("http://localhost:2380", separate_network));
    assert!(found.contains("--peer-urls=https://10.1.0.11:2480`"), "{found}");
}
