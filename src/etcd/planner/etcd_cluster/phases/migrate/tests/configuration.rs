//! The attributes of a migration, and the files that they produce.

use super::*;

#[test]
fn files_name_the_old_members_and_never_allow_a_bootstrap() {
    let plaintext = read(&Config { plaintext_client_port: 2479.into(), ..config("http") });
    let (tls, node) = (joining(), key("1"));
    let rendered = [
        files_to_join(&ClusterState::new(&tls, &joined()), &node, &tls.nodes[&node]),
        files(&plaintext, &node, &plaintext.nodes[&node], InitialState::New),
    ];
    let words = ["initial-cluster:", "-state", "-urls", "allowed-hostname", "gateway", "Assert"];
    let lines =
        rendered.iter().flat_map(|files| files[..2].iter().flat_map(|file| file.content.lines()));
    let lines: Vec<&str> =
        lines.filter(|line| words.iter().any(|word| line.contains(word))).collect();
    expect![[r#"
        initial-cluster: "etcd-k8s-1=https://10.0.1.11:2380,etcd-k8s-2=https://10.0.1.12:2380,etcd-k8s-3=https://10.0.1.13:2380,old-a1=https://10.0.2.1:2380,old-a2=https://10.0.2.2:2380,old-a3=https://10.0.2.3:2380"
        initial-cluster-state: existing
        listen-client-urls: "https://10.0.1.11:2379,https://127.0.0.1:2379"
        advertise-client-urls: "https://10.0.1.11:2379"
        listen-peer-urls: "https://10.0.1.11:2380"
        initial-advertise-peer-urls: "https://10.0.1.11:2380"
        enable-grpc-gateway: true
        AssertPathExists=|/var/lib/etcd/etcd-k8s-1/member/wal
        AssertPathExists=|/etc/etcd/etcd-k8s-1-joins
        initial-cluster: "etcd-k8s-1=http://10.0.1.11:2380,etcd-k8s-2=http://10.0.1.12:2380,etcd-k8s-3=http://10.0.1.13:2380"
        initial-cluster-state: existing
        listen-client-urls: "http://10.0.1.11:2479,https://10.0.1.11:2379,https://127.0.0.1:2379"
        advertise-client-urls: "https://10.0.1.11:2379,http://10.0.1.11:2479"
        listen-peer-urls: "http://10.0.1.11:2380"
        initial-advertise-peer-urls: "http://10.0.1.11:2380"
        enable-grpc-gateway: false
          allowed-hostname: [k8s.client.etcd.internal]
          allowed-hostname: [k8s.peer.etcd.internal]
        AssertPathExists=|/var/lib/etcd/etcd-k8s-1/member/wal
        AssertPathExists=|/etc/etcd/etcd-k8s-1-joins"#]].assert_eq(&lines.join("\n"));
}

#[test]
fn the_stages_cannot_be_skipped_or_reversed() {
    let (plain, finished) = (fixture::desired(3), cutover());
    let other = |edit: fn(&mut Desired)| joining().with(edit);
    let changes = vec![
        (plain.clone(), joining()),
        (joining(), plain.clone()),
        (finished.clone(), joining()),
        (joining(), other(|next| next.peer_port = 1)),
        (joining(), other(|next| next.version.minor = 6)),
        (joining(), other(|next| drop(next.nodes.pop_last()))),
        (joining(), other(|next| next.migration.plaintext_client_port = Some(1))),
        (joining(), finished.clone()),
        (finished.clone(), plain),
    ];
    let mut found = Diagnostics::default();
    for (before, desired) in changes {
        check_change(&before, &desired.with_previous(&before), &mut found);
    }
    let mut observed = Observed::default();
    let mut host = bare(&finished, &key("1"));
    host.files.insert(format!("{}/member", names::CONVENTIONAL_HOME), FileFact::default());
    observed.hosts.insert(key("1"), Fact::Known(host));
    run_check(check_creation, None, &finished, &observed, &mut found);
    expect![[r#"
        An existing cluster cannot join another
        The migration is not finished
        The old members have been removed
        peer_port cannot change while the old members remain
        version cannot change while the old members remain
        nodes cannot change while the old members remain
        plaintext_client_port needs join_endpoints without TLS
        clients_moved cannot be set before the members have joined
        /var/lib/etcd on 10.0.1.11 holds another member's data"#]]
    .assert_eq(&errors(&found).join("\n"));
}

#[test]
fn endpoints_must_be_distinct_urls_with_one_scheme() {
    let is_valid = |urls: &[&str]| {
        let endpoints = urls.iter().map(|url| (*url).to_owned());
        validate(&Config { join_endpoints: endpoints.collect(), ..fixture::config(3) }).is_empty()
    };
    assert!(is_valid(&["https://a.example:2379", "https://[fd00::1]:2379"]));
    for urls in [
        &[][..],
        &["10.0.2.1:2379"],
        &["https://10.0.2.1"],
        &["https://10.0.2.1:2379/"],
        &["https://fd00::1:2379"],
        &["http://127.0.0.1:2379"],
        &["http://localhost:2379"],
        &["https://a:1,https://b:1"],
        &["https://a:1", "https://a:1"],
        &["https://a:1", "http://b:1"],
    ] {
        assert!(!is_valid(urls), "{urls:?}");
    }
}
