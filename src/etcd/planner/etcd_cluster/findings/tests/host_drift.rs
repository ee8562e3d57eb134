//! Binaries, directories and other prerequisites on a host.

use expect_test::expect;

use super::*;
use crate::observation::observed::Observed;
use crate::release::{archive::Project, binaries::binary_directories};

#[test]
fn finds_inaccessible_binaries_and_directories() {
    let binary = format!("{}/etcd", names::binaries(&desired(3).spec.version));
    check(
        |observed| file_mut(observed, "2", &binary).mode = 0,
        &expect![
            "node 2 (10.0.1.12): /opt/etcd/3.5.37/etcd has mode 0000 and owner root, expected \
             0755 and root"
        ],
    );
    check(
        |observed| file_mut(observed, "2", "/opt/etcd").mode = 0o700,
        &expect![
            "node 2 (10.0.1.12): /opt/etcd has mode 0700 and owner root, expected 0755 and root"
        ],
    );
    let unlinked = |observed: &mut Observed| {
        let (link, _) = desired(3).binary_link();
        "/bin/true".clone_into(&mut file_mut(observed, "2", &link).link_target);
        assert!(host_mut(observed, "3").files.remove(&link).is_some());
    };
    check(
        unlinked,
        &expect![[r#"
            node 2 (10.0.1.12): /opt/bin/etcd-3.5.37 does not point to /opt/etcd/3.5.37/etcd
            node 3 (10.0.1.13): /opt/bin/etcd-3.5.37 is missing"#]],
    );
    let directory_drift = |observed: &mut Observed| {
        for path in ["/etc/etcd", "/etc/etcd/ssl", "/var/lib/etcd"] {
            file_mut(observed, "2", path).mode = 0o750;
        }
        // An administrator's directory that members can still traverse.
        let issuers = file_mut(observed, "2", "/etc/etcd/issuers");
        (issuers.is_created, issuers.mode) = (false, 0o775);
        let opt = file_mut(observed, "2", "/opt");
        (opt.is_created, opt.mode) = (false, 0o700);
    };
    check(
        directory_drift,
        &expect![[r#"
            node 2 (10.0.1.12): /etc/etcd has mode 0750 and owner root, expected 0755 and root
            node 2 (10.0.1.12): /etc/etcd/ssl has mode 0750 and owner root, expected 0755 and root
            node 2 (10.0.1.12): /opt has mode 0700: services cannot traverse it
            node 2 (10.0.1.12): /var/lib/etcd has mode 0750 and owner root, expected 0711 and root"#]],
    );
    // Stored facts may lack directories.
    let older = |observed: &mut Observed| {
        let directories = names::DIRECTORIES.map(|(path, _)| path.to_owned()).into_iter();
        let host = host_mut(observed, "2");
        for path in directories.chain(binary_directories(
            Project::Etcd,
            &desired(3).version,
            &desired(3).step_version,
        )) {
            assert!(host.files.remove(&path).is_some(), "{path}");
        }
    };
    check(older, &expect![[""]]);
}

#[test]
fn records_each_cluster_that_uses_a_binary() {
    // The binaries were installed for another cluster. Without a ledger entry, they would be
    // removed with it.
    let desired = desired(3);
    let mut facts = observed(&desired);
    for file in host_mut(&mut facts, "2").files.values_mut() {
        if file.sha256 == crate::host::rendered_file::sha256(b"etcd") {
            "etcd_cluster/other".clone_into(&mut file.owner);
        }
    }
    assert_eq!(sentences(&desired, &facts), [""; 0]);
    expect!["install etcd 3.5.37 on node 2\n"].assert_eq(&planned(&desired, &facts));
}

#[test]
fn finds_missing_host_prerequisites() {
    check(
        |observed| host_mut(observed, "2").users.clear(),
        &expect!["node 2 (10.0.1.12): user etcd is missing"],
    );
    check(
        remove("/etc/etcd/ssl/main-root_ca.crt"),
        &expect!["node 2 (10.0.1.12): /etc/etcd/ssl/main-root_ca.crt is missing"],
    );
    check(
        remove("/etc/etcd/issuers/main.json"),
        &expect!["node 2 (10.0.1.12): /etc/etcd/issuers/main.json is missing"],
    );
    let edited = |observed: &mut Observed| {
        "other".clone_into(&mut file_mut(observed, "2", "/etc/etcd/issuers/main.json").sha256);
    };
    check(edited, &expect!["node 2 (10.0.1.12): /etc/etcd/issuers/main.json was edited"]);
    let opened = |observed: &mut Observed| {
        file_mut(observed, "2", "/var/lib/etcd/etcd-k8s-2").mode = 0o755;
    };
    check(
        opened,
        &expect![
            "node 2 (10.0.1.12): /var/lib/etcd/etcd-k8s-2 has mode 0755 and owner etcd, expected \
             0700 and etcd"
        ],
    );
    let closed = |observed: &mut Observed| {
        let root = file_mut(observed, "2", "/etc/etcd/ssl/main-root_ca.crt");
        (root.mode, root.user) = (0o600, "nobody".to_owned());
        file_mut(observed, "2", "/etc/etcd/issuers/main.json").mode = 0;
    };
    check(
        closed,
        &expect![[r#"
            node 2 (10.0.1.12): /etc/etcd/issuers/main.json has mode 0000 and owner root, expected 0644 and root
            node 2 (10.0.1.12): /etc/etcd/ssl/main-root_ca.crt has mode 0600 and owner nobody, expected 0644 and root"#]],
    );
    check(
        |observed| host_mut(observed, "2").timer_helper = Some(false),
        &expect![
            "node 2 (10.0.1.12): /opt/etcd-node/current/etcd-node, which renews certificates, is \
             missing or does not start"
        ],
    );
    let directory = |observed: &mut Observed| {
        remove("/var/lib/etcd/etcd-k8s-2")(observed);
        remove("/var/lib/etcd/etcd-k8s-2/member/wal")(observed);
        stop(observed, "2");
    };
    check(
        directory,
        &expect![[r#"
            node 2 (10.0.1.12): /var/lib/etcd/etcd-k8s-2/member/wal is missing: its disk is not mounted, or the data is lost
            node 2 (10.0.1.12): data directory /var/lib/etcd/etcd-k8s-2 is missing"#]],
    );
}

#[test]
fn finds_missing_or_modified_binaries() {
    check(
        remove("/opt/etcd/3.5.37/etcdctl"),
        &expect!["node 2 (10.0.1.12): /opt/etcd/3.5.37/etcdctl is missing"],
    );
    check(
        remove("/opt/step/0.31.1/step"),
        &expect!["node 2 (10.0.1.12): /opt/step/0.31.1/step is missing"],
    );
    let changed = |observed: &mut Observed| {
        "other".clone_into(&mut file_mut(observed, "2", "/opt/etcd/3.5.37/etcd").sha256);
    };
    check(
        changed,
        &expect![
            "node 2 (10.0.1.12): /opt/etcd/3.5.37/etcd differs from the binary that was installed"
        ],
    );
    let other = |observed: &mut Observed| {
        "other".clone_into(&mut unit_mut(observed, "2").executable_sha256);
    };
    check(
        other,
        &expect!["node 2 (10.0.1.12): etcd-k8s-2.service is not running the installed binary"],
    );
}

#[test]
fn finds_binaries_from_a_different_archive() {
    let mut desired = desired(3);
    let step = format!("{}  step_linux_0.31.1_amd64.tar.gz", "1".repeat(64));
    desired.archives = Archives::trusting(&step).expect("a checksum");
    let mut facts = observed(&desired);
    for path in ["/opt/etcd/3.5.37", "/opt/step/0.31.1"] {
        file_mut(&mut facts, "2", path).recorded_sha256 = "0".repeat(64);
    }
    let text = sentences(&desired, &facts).join("\n");
    expect![[r#"
        node 2 (10.0.1.12): /opt/etcd/3.5.37 was extracted from an archive with SHA-256 0000000000000000000000000000000000000000000000000000000000000000, expected 0efac60d0d5546b1745a52856fd7d3317b1485a2b5f4abbed0f45a2d39cd8974
        node 2 (10.0.1.12): /opt/step/0.31.1 was extracted from an archive with SHA-256 0000000000000000000000000000000000000000000000000000000000000000, expected 1111111111111111111111111111111111111111111111111111111111111111"#]].assert_eq(&text);
}

#[test]
fn the_shared_data_directory_must_be_owned_by_root() {
    let older = |observed: &mut Observed| {
        let home = file_mut(observed, "2", names::CONVENTIONAL_HOME);
        (home.mode, home.user, home.group) = (0o700, "etcd".to_owned(), "etcd".to_owned());
    };
    check(
        older,
        &expect![
            "node 2 (10.0.1.12): /var/lib/etcd has mode 0700 and owner etcd, expected 0711 and \
             root"
        ],
    );
}

#[test]
fn a_unit_that_only_root_can_read_is_not_drift() {
    let hardened = |observed: &mut Observed| {
        let files = host_mut(observed, "2").files.iter_mut();
        for (_, unit) in files.filter(|(path, _)| path.starts_with("/etc/systemd/system/")) {
            unit.mode = 0o600;
        }
    };
    check(hardened, &expect![""]);
}
