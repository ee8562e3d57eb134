mod converging;
mod ending;
mod rollback;
mod unsupported_members;

use std::assert_matches;

use expect_test::{Expect, expect};
use model::Diagnostics;

use crate::{
    etcd_cluster::{
        blocker::Blocker,
        change::Desired,
        findings::drift::drift,
        fixture::{
            bare, config, desired, forecast, host, host_mut, key, observed, observed_as, planned,
            read, relist, run_check, silence, stop,
        },
        names,
        phases::transitions::migrate_certificates::stages_to_issuer,
        render::{
            install::kept_copies,
            notes::{Note, Notes},
        },
        spec::{adoption::Adoption, trust::Trust},
        state::{cluster::ClusterState, inputs::origin::Origin, status::status},
        takeover::{check::check, check_change, expiring_certificates, options_of, refuse},
    },
    lifecycle::on_hosts::OnHosts as _,
    name::{Name, NodeKey},
    observation::{
        facts::{CertificateFact, HostFacts, OwnerFact, Process, UnitFact},
        observed::Observed,
    },
};

/// The configuration that takes over `k8s`.
fn requested(members: usize) -> Desired {
    desired(members).with(|next| {
        next.trust = Trust::PreviousTool;
        next.adoption = Adoption { converges: true, keeps_gateway: true, ..Adoption::default() };
    })
}

/// The process of a member that etcd-ansible installed.
fn process(desired: &Desired, key: &NodeKey) -> Process {
    let (node, name) = (&desired.nodes[key], names::member(&desired.name, key));
    let (client, peer) = (desired.client_url(node), desired.peer_url(node));
    let tls = |side: &str, stem: &str| {
        format!(
            "{side}-transport-security:\n  cert-file: /etc/etcd/ssl/etcd-k8s-{stem}.crt\n  \
             key-file: /etc/etcd/ssl/etcd-k8s-{stem}.key\n  client-cert-auth: true\n  \
             trusted-ca-file: /etc/etcd/ssl/{side}-ca.crt\n"
        )
    };
    Process {
        unit: format!("{name}.service"),
        executable: "/opt/bin/etcd".to_owned(),
        is_enabled: true,
        arguments: ["/opt/bin/etcd", "--config-file", "/etc/etcd/x.yaml"]
            .map(str::to_owned)
            .to_vec(),
        configuration: format!(
            "name: '{name}'\ndata-dir: /var/lib/etcd/{name}/\nheartbeat-interval: \
             250\nquota-backend-bytes: 2147483648\nadvertise-client-urls: \
             {client}\ninitial-advertise-peer-urls: {peer}\n{}{}",
            tls("client", "server"),
            tls("peer", "peer")
        ),
        ..Process::default()
    }
}

/// Hosts on which etcd-ansible runs all members.
fn previous_tool(desired: &Desired) -> Observed {
    observed_as(desired, |desired, key| HostFacts {
        processes: vec![process(desired, key)].into(),
        etcd: host(desired, key).etcd,
        ..bare(desired, key)
    })
}

fn record_manifest(desired: &Desired, observed: &mut Observed, place: &str, note: Note) {
    let mut notes = Notes::default();
    notes.take(observed);
    let manifest = notes.manifest(desired, &key(place), note);
    host_mut(observed, place).owner =
        Some(OwnerFact { id: desired.id.clone(), manifest: manifest.to_json() });
}

/// Simulates a host with copied certificates and installed binaries.
fn prepare(desired: &Desired, observed: &mut Observed, node: &str) {
    let origin = Origin::find(desired, &key(node), host_mut(observed, node)).expect("a member");
    record_manifest(desired, observed, node, Note::Found(origin));
    let mut files = host(desired, &key(node)).files;
    files.retain(|path, _| path.starts_with("/opt"));
    host_mut(observed, node).files = files;
}

/// The member was taken over.
fn take(desired: &Desired, observed: &mut Observed, node: &str) {
    let owner = host_mut(observed, node).owner.clone();
    *host_mut(observed, node) = host(desired, &key(node));
    host_mut(observed, node).owner = owner;
    record_manifest(desired, observed, node, Note::TakenOver);
    record_manifest(desired, observed, node, Note::Started);
}

fn diagnostics(desired: &Desired, observed: &Observed) -> String {
    let mut found = Diagnostics::default();
    run_check(check, None, desired, observed, &mut found);
    let diagnostics = found.0.iter();
    let diagnostics =
        diagnostics.map(|diagnostic| format!("{}\n{}\n", diagnostic.summary, diagnostic.detail()));
    diagnostics.collect()
}

#[test]
fn members_are_prepared_and_then_taken_over_one_at_a_time() {
    let desired = requested(3);
    let mut observed = previous_tool(&desired);
    expect![[r#"
        copy the certificates of etcd-k8s-1.service on node 1
        install etcd 3.5.37 on node 1
        copy the certificates of etcd-k8s-2.service on node 2
        install etcd 3.5.37 on node 2
        copy the certificates of etcd-k8s-3.service on node 3
        install etcd 3.5.37 on node 3
        take over node 2 from etcd-k8s-2.service with one restart; the cluster keeps serving, unless another member fails
        wait until node 2 is healthy
        take over node 3 from etcd-k8s-3.service with one restart; the cluster keeps serving, unless another member fails
        wait until node 3 is healthy
        move leadership from node 1 to node 2
        take over node 1 from etcd-k8s-1.service with one restart; the cluster keeps serving, unless another member fails
        wait until node 1 is healthy
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        enable the unit and timers on node 1
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        enable the unit and timers on node 2
        issue the peer certificate of node 3
        issue the server certificate of node 3
        issue the client certificate of node 3
        enable the unit and timers on node 3
    "#]]
    .assert_eq(&planned(&desired, &observed));
    for node in ["1", "2", "3"] {
        prepare(&desired, &mut observed, node);
    }
    expect![[r#"
        take over node 2 from etcd-k8s-2.service with one restart; the cluster keeps serving, unless another member fails
        wait until node 2 is healthy
        take over node 3 from etcd-k8s-3.service with one restart; the cluster keeps serving, unless another member fails
        wait until node 3 is healthy
        move leadership from node 1 to node 2
        take over node 1 from etcd-k8s-1.service with one restart; the cluster keeps serving, unless another member fails
        wait until node 1 is healthy
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        enable the unit and timers on node 1
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        enable the unit and timers on node 2
        issue the peer certificate of node 3
        issue the server certificate of node 3
        issue the client certificate of node 3
        enable the unit and timers on node 3
    "#]]
    .assert_eq(&planned(&desired, &observed));
    take(&desired, &mut observed, "2");
    // The apply was interrupted after it stopped the member.
    host_mut(&mut observed, "3").processes.to_mut().clear();
    silence(&mut observed, "3");
    expect![[r#"
        take over node 3 from etcd-k8s-3.service with one restart; the cluster keeps serving, unless another member fails
        wait until node 3 is healthy
        move leadership from node 1 to node 2
        take over node 1 from etcd-k8s-1.service with one restart; the cluster keeps serving, unless another member fails
        wait until node 1 is healthy
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        enable the unit and timers on node 1
        issue the peer certificate of node 3
        issue the server certificate of node 3
        issue the client certificate of node 3
        enable the unit and timers on node 3
    "#]]
    .assert_eq(&planned(&desired, &observed));
    take(&desired, &mut observed, "3");
    stop(&mut observed, "3");
    expect![[r#"
        start node 3
        wait until node 3 is healthy
        move leadership from node 1 to node 2
        take over node 1 from etcd-k8s-1.service with one restart; the cluster keeps serving, unless another member fails
        wait until node 1 is healthy
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        enable the unit and timers on node 1
    "#]]
    .assert_eq(&planned(&desired, &observed));
    take(&desired, &mut observed, "3");
    take(&desired, &mut observed, "1");
    assert_eq!(planned(&desired, &observed), "");
    assert_eq!(drift(&ClusterState::new(&desired, &observed)), [""; 0]);
}

#[test]
fn unresponsive_member_is_repaired_before_the_takeover_continues() {
    let desired = requested(3);
    let mut observed = previous_tool(&desired);
    for node in ["1", "2", "3"] {
        prepare(&desired, &mut observed, node);
    }
    take(&desired, &mut observed, "2");
    silence(&mut observed, "2");
    let until_takeover = |observed: &Observed| {
        let steps = planned(&desired, observed);
        let (before, _) = steps.split_once("take over node 3").expect(&steps);
        before.to_owned()
    };
    let mut damaged = observed.clone();
    let path = desired.configuration_path(&key("2"));
    host_mut(&mut damaged, "2").files.remove(&path);
    expect![[r#"
        write configuration and units on node 2
        restart node 2; the cluster keeps serving, unless another member fails
        wait until node 2 is healthy
    "#]]
    .assert_eq(&until_takeover(&damaged));
    // The next wave finds an intact file, and the record of the pending restart.
    record_manifest(&desired, &mut observed, "2", Note::NeedsRestart);
    expect![[r#"
        restart node 2; the cluster keeps serving, unless another member fails
        wait until node 2 is healthy
    "#]]
    .assert_eq(&until_takeover(&observed));
}

#[test]
fn removed_member_rejoins_before_the_takeover_continues() {
    let desired = requested(5);
    let mut observed = previous_tool(&desired);
    for node in ["1", "2", "3", "4", "5"] {
        prepare(&desired, &mut observed, node);
    }
    take(&desired, &mut observed, "2");
    record_manifest(&desired, &mut observed, "2", Note::NeedsRestart);
    silence(&mut observed, "2");
    relist(&mut observed, |members| {
        members.retain(|member| member.name != "etcd-k8s-2");
    });
    let steps = planned(&desired, &observed);
    let (before, _) = steps.split_once("take over node 3").expect(&steps);
    expect![[r#"
        stop node 2, which is not in the member list
        move the data directory of node 2 aside
        add node 2 as a learner
        start node 2
        promote node 2 when it has caught up
    "#]]
    .assert_eq(before);
}

#[test]
fn taken_over_majority_does_not_rejoin_a_member_that_forced_a_new_cluster() {
    let desired = requested(3);
    let mut observed = previous_tool(&desired);
    for node in ["1", "2", "3"] {
        prepare(&desired, &mut observed, node);
    }
    for node in ["2", "3"] {
        take(&desired, &mut observed, node);
        stop(&mut observed, node);
    }
    relist(&mut observed, |members| members.truncate(1));
    let plan = crate::etcd_cluster::phases::plan(&desired, &observed);
    assert_eq!(plan.steps, []);
    assert_matches!(plan.blocked[..], [Blocker::SplitBrain(_)]);
}

#[test]
fn member_left_to_the_previous_tool_is_only_drift() {
    let desired = requested(3);
    let mut observed = previous_tool(&desired);
    for node in ["1", "2", "3"] {
        prepare(&desired, &mut observed, node);
    }
    take(&desired, &mut observed, "2");
    take(&desired, &mut observed, "3");
    assert_eq!(
        drift(&ClusterState::new(&desired, &observed)),
        ["node 1 (10.0.1.11): etcd-k8s-1.service still runs its member"]
    );
    assert_eq!(
        status(&ClusterState::new(&desired, &observed)),
        "3 of 3 members healthy; etcd-k8s-1.service still runs node 1 (10.0.1.11)"
    );
}

#[test]
fn plan_reports_what_a_takeover_changes() {
    let desired = requested(3);
    let mut observed = previous_tool(&desired);
    host_mut(&mut observed, "2").jobs = vec!["etcd-backup.timer".to_owned()];
    expect![[r#"
        Cluster k8s takes over members from another tool
        node 1 (10.0.1.11): etcd-k8s-1.service is kept, /var/lib/etcd/etcd-k8s-1 is kept, the member stops using /opt/bin/etcd.
        node 2 (10.0.1.12): etcd-k8s-2.service is kept, /var/lib/etcd/etcd-k8s-2 is kept, the member stops using /opt/bin/etcd.
        node 3 (10.0.1.13): etcd-k8s-3.service is kept, /var/lib/etcd/etcd-k8s-3 is kept, the member stops using /opt/bin/etcd.
        Options that change: auto-compaction-retention from 0 to 8; election-timeout from 1000 to 5000; snapshot-count from 100000 to 10000.
        Each member is restarted once, one at a time with the leader last, and then runs as the user etcd. Data, advertised URLs and certificates do not change. From then on, until take_over is removed, the members accept every certificate from main, including those of its other clusters and their clients.
        Both ports then trust /etc/etcd/ssl/peer-ca.crt and /etc/etcd/ssl/client-ca.crt. If those are different CAs, every client can then act as a peer, which bypasses RBAC: restrict port 2380 to the members until take_over is removed.
        Other tools run jobs on the hosts of k8s
        These jobs keep running, and may also serve other clusters:
          "2: etcd-backup.timer",
        Hint: To disable a job, copy its line into retire = [...]. Keep a backup job until an etcd_backup_schedule replaces it.
    "#]].assert_eq(&diagnostics(&desired, &observed));
}

#[test]
fn refuses_a_partial_takeover_and_lists_the_missing_members() {
    let whole = requested(3);
    let mut half = whole.clone();
    half.nodes.remove(&key("3"));
    let mut observed = previous_tool(&whole);
    observed.hosts.remove(&key("3"));
    expect![[r#"
        The cluster has members that are not in nodes
        A takeover must include every member, but there is no node for member 8e9e0033 (https://10.0.1.13:2380). Nothing was changed.
        Hint: Add a node for each member, or remove those that you do not need with `etcdctl member remove`.
    "#]].assert_eq(&diagnostics(&half, &observed));
    let mut observed = previous_tool(&whole);
    relist(&mut observed, |members| members[2].is_learner = true);
    let message = diagnostics(&whole, &observed);
    assert!(message.contains("It is a learner"), "{message}");
}

#[test]
fn comments_and_a_missing_client_cert_auth_change_nothing() {
    let desired = requested(1);
    let mut observed = previous_tool(&desired);
    let before = diagnostics(&desired, &observed);
    let text = &mut host_mut(&mut observed, "1").processes.to_mut()[0].configuration;
    *text = text.replace("  client-cert-auth: true\n", "").replace('\n', " # a comment\n");
    assert_eq!(diagnostics(&desired, &observed), before);
}

#[test]
fn reads_kubespray_environment_variables() {
    let desired = requested(1);
    let mut observed = previous_tool(&desired);
    let variables = [
        ("ETCD_DATA_DIR", "/var/lib/etcd"),
        ("ETCD_ADVERTISE_CLIENT_URLS", "https://10.0.1.11:2379"),
        ("ETCD_INITIAL_ADVERTISE_PEER_URLS", "https://10.0.1.11:2380"),
        ("ETCD_TRUSTED_CA_FILE", "/etc/ssl/etcd/ssl/ca.pem"),
        ("ETCD_CERT_FILE", "/etc/ssl/etcd/ssl/member-node1.pem"),
        ("ETCD_KEY_FILE", "/etc/ssl/etcd/ssl/member-node1-key.pem"),
        ("ETCD_CLIENT_CERT_AUTH", "true"),
        ("ETCD_PEER_TRUSTED_CA_FILE", "/etc/ssl/etcd/ssl/ca.pem"),
        ("ETCD_PEER_CERT_FILE", "/etc/ssl/etcd/ssl/member-node1.pem"),
        ("ETCD_PEER_KEY_FILE", "/etc/ssl/etcd/ssl/member-node1-key.pem"),
        ("ETCD_PEER_CLIENT_CERT_AUTH", "True"),
    ];
    let process = Process {
        unit: "etcd.service".to_owned(),
        arguments: vec!["/usr/local/bin/etcd".to_owned()],
        environment: variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        ..Process::default()
    };
    assert_eq!(options_of(&process).len(), variables.len());
    host_mut(&mut observed, "1").processes = vec![process].into();
    let origin = Origin::find(&desired, &key("1"), host_mut(&mut observed, "1")).expect("a member");
    assert_eq!((&*origin.unit, &*origin.data), ("etcd.service", "/var/lib/etcd"));
    assert_eq!(origin.roots, ["/etc/ssl/etcd/ssl/ca.pem"]);
    let copies = kept_copies(&desired, &key("1"), &origin);
    let copies: Vec<String> =
        copies.into_iter().map(|(from, to, mode)| format!("{from} {to} {mode:o}")).collect();
    expect![[r#"
        /etc/ssl/etcd/ssl/member-node1.pem /etc/etcd/ssl/etcd-k8s-1-kept-peer.crt 644
        /etc/ssl/etcd/ssl/member-node1-key.pem /etc/etcd/ssl/etcd-k8s-1-kept-peer.key 400
        /etc/ssl/etcd/ssl/member-node1.pem /etc/etcd/ssl/etcd-k8s-1-kept-server.crt 644
        /etc/ssl/etcd/ssl/member-node1-key.pem /etc/etcd/ssl/etcd-k8s-1-kept-server.key 400
        /etc/ssl/etcd/ssl/member-node1.pem /etc/etcd/ssl/etcd-k8s-1-client.crt 644
        /etc/ssl/etcd/ssl/member-node1-key.pem /etc/etcd/ssl/etcd-k8s-1-client.key 400"#]]
    .assert_eq(&copies.join("\n"));
}

#[test]
fn the_ca_cannot_change_while_take_over_is_set() {
    let prior = requested(3);
    let configured = prior.with(|next| next.issuer.name = Name::parse("next").expect("a name"));
    let mut diagnostics = Diagnostics::default();
    refuse(&prior, &configured, &mut diagnostics);
    let [diagnostic] = diagnostics.0.as_slice() else {
        panic!("{diagnostics:?}");
    };
    assert!(diagnostic.is_error());
    assert_eq!(diagnostic.summary, "The CA cannot change while take_over is set");
}

#[test]
fn nothing_else_changes_while_certificates_are_kept() {
    let message = |prior: &Desired, configured: &Desired| {
        let mut found = Diagnostics::default();
        refuse(prior, configured, &mut found);
        let diagnostics = found.0.into_iter().map(|diagnostic| diagnostic.summary);
        diagnostics.collect::<Vec<_>>().join("; ")
    };
    let kept = requested(3);
    assert_eq!(message(&kept, &kept), "");
    assert_eq!(message(&desired(3), &kept), "This provider already manages the cluster");
    assert_eq!(message(&kept, &requested(4)), "A member cannot be added while take_over is set");
    assert_eq!(message(&kept, &requested(2)), "");
    let mut own = desired(3);
    assert_eq!(message(&kept, &own), "Members of k8s will switch to certificates from main");
    own.version.patch -= 1;
    assert!(message(&kept, &own).starts_with("version cannot change together with take_over"));
}

#[test]
fn members_present_new_certificates_before_old_ones_are_rejected() {
    let kept = requested(3);
    let mut observed = observed(&kept);
    assert_eq!(planned(&kept, &observed), "");
    let own = desired(3).with(|next| next.change.ends_takeover = true);
    expect![[r#"
        configure all members to present certificates from main
        reconfigure and restart nodes 1, 2, 3 one at a time (the leader last); the cluster keeps serving, unless another member fails
        configure all members to accept only certificates from main
        reconfigure and restart nodes 1, 2, 3 one at a time (the leader last); the cluster keeps serving, unless another member fails"#]]
    .assert_eq(&forecast(&own, &observed).steps.join("\n"));
    let trusts = |observed: &Observed| {
        let stages = stages_to_issuer(&ClusterState::new(&own, observed));
        stages.iter().map(|stage| stage.trust).collect::<Vec<_>>()
    };
    assert_eq!(trusts(&observed), [Trust::Both, Trust::Issuer]);
    let both = desired(3).with(|next| next.trust = Trust::Both);
    for node in ["1", "2", "3"] {
        *host_mut(&mut observed, node) = host(&both, &key(node));
    }
    assert_eq!(trusts(&observed), [Trust::Issuer]);
    // Only certificates of the CA have the name.
    let file = &host_mut(&mut observed, "1").files["/etc/etcd/etcd-k8s-1-conf.yaml"];
    let text = file.content.as_deref().expect("a text");
    assert!(!text.contains("allowed-hostname"), "{text}");
}

#[test]
fn warns_about_a_kept_certificate_that_expires_soon() {
    let kept = requested(1);
    let mut observed = observed(&kept);
    let mut diagnostics = |days: i64| {
        let host = host_mut(&mut observed, "1");
        let fact = CertificateFact {
            present: true,
            not_after_ms: host.now_ms + days * 24 * 3_600_000,
            ..CertificateFact::default()
        };
        let path = "/etc/etcd/ssl/etcd-k8s-1-kept-server.crt".to_owned();
        host.certificates.insert(path, fact);
        let found = expiring_certificates(&ClusterState::new(&kept, &observed));
        found.map_or_default(|problem| problem.sentence)
    };
    assert_eq!(diagnostics(31), "");
    assert_eq!(diagnostics(12), "certificates of the previous tool expire in 12 days");
}

#[test]
fn reports_dropped_listeners_and_limits_and_refuses_a_port_in_use() {
    let mut desired = requested(1).with(|next| next.metrics_port = Some(9100));
    desired.adoption.accepted_losses = vec!["peer-cert-allowed-cn".to_owned()];
    let mut observed = previous_tool(&desired);
    host_mut(&mut observed, "1").processes.to_mut()[0].configuration +=
        "  allowed-cn: member\nlisten-client-urls: https://0.0.0.0:2379\n";
    let message = diagnostics(&desired, &observed);
    assert!(
        message.contains("listen-client-urls from https://0.0.0.0:2379 to https://10.0.1.11")
            && message.contains("allowed-cn from member"),
        "{message}"
    );
    host_mut(&mut observed, "1").ports.entry(9100).or_default().listening = true;
    assert!(diagnostics(&desired, &observed).contains("port 9100 is already in use"));
}

#[test]
fn kept_certificates_keep_their_user_and_names() {
    let (mut other, mut diagnostics) = (requested(3), Diagnostics::default());
    other.user = "other".to_owned();
    other.nodes.get_mut(&key("1")).expect("a node").advertise = "other.example".to_owned();
    refuse(&requested(3), &other, &mut diagnostics);
    assert_eq!(diagnostics.0.len(), 2, "{diagnostics:?}");
}

#[test]
fn two_members_and_files_under_our_names_are_refused_at_plan() {
    assert!(
        diagnostics(&requested(2), &previous_tool(&requested(2)))
            .starts_with("A cluster of two members")
    );
    let mut observed = previous_tool(&requested(3));
    let path = "/etc/etcd/ssl/etcd-k8s-1-peer.crt".to_owned();
    host_mut(&mut observed, "1").certificates.entry(path).or_default().present = true;
    assert!(
        diagnostics(&requested(3), &observed)
            .contains("etcd-k8s-1-peer.crt belongs to another tool")
    );
}

#[test]
fn a_version_that_no_new_cluster_gets_is_a_warning() {
    let mut old = requested(3);
    old.version.patch = 9;
    let view = crate::lifecycle::on_hosts::View::of(old, Observed::default());
    let diagnostics = Desired::check(crate::lifecycle::check::CheckStage::PlanCreation, &view);
    assert!(!diagnostics.has_errors() && !diagnostics.0.is_empty(), "{diagnostics:?}");
}
