use model::Diagnostic;

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{bare, desired, host_mut, key, lose, observed},
        spec::restore::Restore,
        state::cluster::ClusterState,
    },
    host::rendered_file::sha256,
    lifecycle::admission::OLDEST_SYSTEMD,
    observation::{
        facts::{CertificateFact, Fact, PortFact},
        observed::Observed,
    },
};

fn admitted(observed: &Observed, id: Option<&str>) -> Vec<String> {
    let mut diagnostics = Diagnostics::default();
    admit(&ClusterState::new(&desired(3), observed), id, &mut diagnostics);
    let line = |diagnostic: Diagnostic| {
        let kind = if diagnostic.is_error() { "error" } else { "warning" };
        format!("{kind} {}: {}", diagnostic.path.dotted(), diagnostic.summary)
    };
    diagnostics.0.into_iter().map(line).collect()
}

fn bare_hosts() -> Observed {
    let desired = desired(3);
    let host = |key: &NodeKey| (key.clone(), Fact::Known(bare(&desired, key)));
    Observed::of(desired.nodes.keys().map(host).collect())
}

/// The diagnostics for three empty hosts after `change` is applied to the second.
fn check(change: impl Fn(&mut HostFacts)) -> Vec<String> {
    let mut observed = bare_hosts();
    change(host_mut(&mut observed, "2"));
    admitted(&observed, None)
}

#[test]
fn admits_empty_hosts_and_warns_about_unobserved_ones() {
    let mut observed = bare_hosts();
    assert_eq!(admitted(&observed, None), Vec::<String>::new());
    lose(&mut observed, "2");
    observed.hosts.remove(&key("3"));
    assert_eq!(
        admitted(&observed, None),
        ["warning nodes.2.host: Host 10.0.1.12 cannot be checked now"]
    );
}

#[test]
fn refuses_hosts_that_cannot_run_a_member() {
    let init = check(|host| host.init = "openrc".to_owned());
    assert_eq!(init, ["error nodes.2.host: Host 10.0.1.12 does not run systemd"]);
    let old = check(|host| host.systemd_version = OLDEST_SYSTEMD - 1);
    assert_eq!(old, ["error nodes.2.host: systemd on 10.0.1.12 is too old"]);
    assert_eq!(check(|host| host.systemd_version = 0), [""; 0]);
    let machine = check(|host| host.architecture = "ppc64le".to_owned());
    assert_eq!(machine, ["error nodes.2.host: Host 10.0.1.12 has an unsupported architecture"]);
    assert_eq!(check(|host| host.architecture = "aarch64".to_owned()), [""; 0]);
}

#[test]
fn refuses_two_names_of_one_machine() {
    let mut observed = bare_hosts();
    let both = vec!["10.0.1.11".to_owned(), "10.0.1.12".to_owned()];
    for node in ["1", "2"] {
        host_mut(&mut observed, node).machine_id = "machine-1".to_owned();
        host_mut(&mut observed, node).addresses = both.clone();
    }
    assert_eq!(admitted(&observed, None), ["error nodes.2.host: Two nodes on one machine"]);
    // Hosts without a known identity may all be the same, or not.
    let mut observed = bare_hosts();
    for node in ["1", "2"] {
        host_mut(&mut observed, node).machine_id.clear();
    }
    assert_eq!(admitted(&observed, None), [""; 0]);
}

#[test]
fn reports_cloned_machines() {
    let clones = check(|host| host.machine_id = "machine-1".to_owned());
    assert_eq!(
        clones,
        ["error nodes.2.host: Hosts 10.0.1.11 and 10.0.1.12 have the same machine id"]
    );
}

#[test]
fn refuses_an_address_that_the_host_does_not_have() {
    let other = check(|host| host.addresses = vec!["192.168.0.1".to_owned()]);
    assert_eq!(other, ["error nodes.2.address: Host 10.0.1.12 has no address 10.0.1.12"]);
    assert_eq!(check(|host| host.addresses.clear()), [""; 0]);
}

#[test]
fn refuses_ports_in_use() {
    let port = |number: u16, fact: PortFact| {
        check(move |host| {
            host.ports.insert(number, fact.clone());
        })
    };
    let claimed = |by: &str| PortFact { claimed_by: by.to_owned(), ..PortFact::default() };
    assert_eq!(
        port(2379, claimed("etcd_cluster/events")),
        ["error client_port: Port 2379 on 10.0.1.12 belongs to etcd_cluster/events"]
    );
    assert_eq!(port(2379, claimed("etcd_cluster/k8s")), [""; 0]);
    let listening = PortFact { listening: true, process: "etcd".to_owned(), ..PortFact::default() };
    assert_eq!(
        port(2380, listening.clone()),
        ["error peer_port: Port 2380 on 10.0.1.12 is already in use"]
    );
    assert_eq!(port(2381, listening), [""; 0]);
}

#[test]
fn port_conflict_explains_how_to_remove_an_abandoned_creation() {
    let mut observed = bare_hosts();
    let claimed = PortFact { claimed_by: "etcd_cluster/one".to_owned(), ..PortFact::default() };
    host_mut(&mut observed, "2").ports.insert(2379, claimed);
    let mut diagnostics = Diagnostics::default();
    admit(&ClusterState::new(&desired(3), &observed), None, &mut diagnostics);
    let detail = &diagnostics.0.first().expect("an error").detail();
    let hint = "`tofu import etcd_cluster.old one@10.0.1.12`, and destroy it";
    assert!(detail.contains(hint), "{detail}");
}

#[test]
fn refuses_a_name_registered_to_another_cluster() {
    let (desired, observed) = (desired(3), observed(&desired(3)));
    let refused = |observed: &Observed, id: Option<&str>, registered: &str| {
        let registered = Registered {
            unreachable: Vec::new(),
            nodes: vec!["1".to_owned()],
            id: registered.to_owned(),
            host: "10.0.1.10".to_owned(),
            survivors: Vec::new(),
        };
        let mut diagnostics = Diagnostics::default();
        check_name(&ClusterState::new(&desired, observed), id, &registered, &mut diagnostics);
        diagnostics.has_errors()
    };
    assert!(refused(&bare_hosts(), None, "another"));
    assert!(refused(&bare_hosts(), Some("unfinished"), "another"));
    assert!(!refused(&bare_hosts(), Some("unfinished"), "unfinished"));
    // A cluster on the same hosts is reported by a different check.
    assert!(!refused(&observed, None, &desired.id));
}

#[test]
fn refuses_to_restore_a_cluster_that_is_declared_lost_but_may_still_run() {
    let restore = Restore { lost_nodes: vec!["1".to_owned()], ..Restore::default() };
    let desired = desired(3).with(|next| next.restore = Some(restore));
    let errors = |survivors: Vec<String>| -> Vec<String> {
        let registered = Registered {
            id: "another".to_owned(),
            nodes: vec!["1".to_owned()],
            survivors,
            ..Registered::default()
        };
        let mut diagnostics = Diagnostics::default();
        check_name(
            &ClusterState::new(&desired, &bare_hosts()),
            None,
            &registered,
            &mut diagnostics,
        );
        let errors = diagnostics.0.into_iter().filter(Diagnostic::is_error);
        errors.map(|diagnostic| diagnostic.summary).collect()
    };
    assert_eq!(errors(Vec::new()), [""; 0]);
    assert_eq!(errors(vec!["10.0.2.11".to_owned()]), ["Cluster k8s is not lost"]);
}

#[test]
fn member_without_a_ledger_is_not_reported_as_a_leftover() {
    let mut observed = bare_hosts();
    let host = host_mut(&mut observed, "2");
    let unit = "etcd-k8s-2.service";
    host.units.insert(unit.to_owned(), crate::observation::facts::UnitFact::default());
    let path = "/etc/etcd/etcd-k8s-2-conf.yaml".to_owned();
    host.files.insert(path, FileFact::default());
    let listening = PortFact {
        listening: true,
        process: "etcd".to_owned(),
        unit: unit.to_owned(),
        ..PortFact::default()
    };
    host.ports.insert(2379, listening);
    let mut diagnostics = Diagnostics::default();
    admit(&ClusterState::new(&desired(3), &observed), None, &mut diagnostics);
    let [diagnostic] = diagnostics.0.as_slice() else {
        panic!("{diagnostics:?}");
    };
    assert!(diagnostic.detail().contains("ledger.json"), "{diagnostic:?}");
    assert!(!diagnostic.detail().contains("move it aside"), "{diagnostic:?}");
}

#[test]
fn refuses_a_symbolic_link_in_place_of_a_shared_directory() {
    let with_kind = |kind| {
        let fact = FileFact { kind, ..FileFact::default() };
        check(|host| {
            host.files.insert("/var/lib/etcd".to_owned(), fact.clone());
        })
    };
    assert_eq!(with_kind(FileKind::Directory), [""; 0]);
    assert_eq!(
        with_kind(FileKind::Link),
        ["error nodes.2.host: /var/lib/etcd on 10.0.1.12 is not a directory"]
    );
}

#[test]
fn refuses_unmanaged_files() {
    let path = "/etc/etcd/etcd-k8s-2-conf.yaml";
    let data = "/var/lib/etcd/etcd-k8s-2";
    let put = |path: &'static str, fact: FileFact| {
        check(move |host| {
            host.files.insert(path.to_owned(), fact.clone());
        })
    };
    assert_eq!(
        put(path, FileFact::default()),
        ["error name: /etc/etcd/etcd-k8s-2-conf.yaml on 10.0.1.12 is not managed by this provider"]
    );
    let directory =
        |populated| FileFact { kind: FileKind::Directory, populated, ..FileFact::default() };
    assert_eq!(
        put(data, directory(true)),
        ["error name: /var/lib/etcd/etcd-k8s-2 on 10.0.1.12 is not managed by this provider"]
    );
    // An empty directory may be a mount point for the cluster.
    assert_eq!(put(data, directory(false)), [""; 0]);
}

/// The root of another CA with the same name, used by another cluster.
fn other_root(host: &mut HostFacts) {
    let path = "/etc/etcd/ssl/main-root_ca.crt".to_owned();
    let file = FileFact { owner: "etcd_cluster/events".to_owned(), ..FileFact::default() };
    let certificate = CertificateFact {
        present: true,
        fingerprint: "f".repeat(64),
        ..CertificateFact::default()
    };
    host.files.insert(path.clone(), file);
    host.certificates.insert(path, certificate);
}

#[test]
fn refuses_a_second_ca_of_a_name_that_others_trust() {
    let error = "error issuer: etcd_cluster/events on 10.0.1.12 trusts another CA named main";
    assert_eq!(check(other_root), [error]);
    let same = check(|host| {
        other_root(host);
        let path = "/etc/etcd/ssl/main-root_ca.crt";
        let certificate = host.certificates.get_mut(path).expect("a root");
        certificate.fingerprint = sha256(b"root");
    });
    assert_eq!(same, [""; 0]);
    // A CA that the same apply creates will have a different root.
    let mut later = desired(3);
    later.issuer.fingerprint = None;
    let mut observed = bare_hosts();
    other_root(host_mut(&mut observed, "2"));
    let mut diagnostics = Diagnostics::default();
    admit(&ClusterState::new(&later, &observed), None, &mut diagnostics);
    assert_eq!(diagnostics.0.len(), 1);
    assert!(diagnostics.0[0].detail().contains("has not been created yet"));
    // The helper decides about files from an earlier attempt at this creation.
    let owner = |host: &mut HostFacts| {
        other_root(host);
        let path = "/etc/etcd/ssl/main-root_ca.crt";
        let file = host.files.get_mut(path).expect("a root");
        "etcd_cluster/k8s".clone_into(&mut file.owner);
    };
    assert_eq!(check(owner), [""; 0]);
}

#[test]
fn finished_cluster_must_be_imported_and_unfinished_one_resumes() {
    let desired = desired(3);
    let mut observed = observed(&desired);
    for node in ["1", "2", "3"] {
        let listening = PortFact {
            claimed_by: "etcd_cluster/k8s".to_owned(),
            listening: true,
            ..PortFact::default()
        };
        host_mut(&mut observed, node).ports.insert(2379, listening);
    }
    assert_eq!(admitted(&observed, Some(&desired.id)), [""; 0]);
    let exists = admitted(&observed, Some("another"));
    // One error covers all hosts, and the cluster's own ports are not reported.
    let summary = "error name: Cluster k8s already exists on 10.0.1.11, 10.0.1.12, 10.0.1.13";
    assert_eq!(exists, [summary]);
    let mut diagnostics = Diagnostics::default();
    admit(&ClusterState::new(&desired, &observed), None, &mut diagnostics);
    let names_import = |diagnostic: &Diagnostic| {
        diagnostic.detail().contains("id = \"k8s@10.0.1.11,10.0.1.12,10.0.1.13\"")
    };
    assert!(diagnostics.0.iter().any(names_import));
}

#[test]
fn reports_leftovers_of_a_deleted_cluster_with_the_cleanup_command() {
    let desired = desired(3);
    let whole = observed(&desired);
    let left_on = |nodes: &[&str]| {
        let mut observed = bare_hosts();
        for node in nodes {
            *host_mut(&mut observed, node) = whole.host(&key(node)).expect("a host").clone();
        }
        observed
    };
    // Resuming an unfinished creation does not hide them either.
    for id in [None, Some(desired.id.as_str())] {
        let mut diagnostics = Diagnostics::default();
        admit(&ClusterState::new(&desired, &left_on(&["3"])), id, &mut diagnostics);
        let [diagnostic] = diagnostics.0.as_slice() else {
            panic!("{diagnostics:?}");
        };
        assert_eq!(diagnostic.summary, "Leftovers of a deleted cluster k8s are on 10.0.1.13");
        let command = format!("etcd-node leave etcd_cluster/k8s {} as-of 0", desired.id);
        assert!(diagnostic.detail().ends_with(&command), "{}", diagnostic.detail());
    }
    // Two of three members may be a live cluster.
    let exists = ["error name: Cluster k8s already exists on 10.0.1.12, 10.0.1.13"];
    assert_eq!(admitted(&left_on(&["2", "3"]), None), exists);
    // So may one member, if the other hosts could not be observed.
    let mut observed = left_on(&["3"]);
    lose(&mut observed, "1");
    let reported = admitted(&observed, None);
    assert_eq!(
        reported.last().map(String::as_str),
        Some("error name: Cluster k8s already exists on 10.0.1.13")
    );
}
