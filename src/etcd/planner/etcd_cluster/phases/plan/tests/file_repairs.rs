//! Repairs of files, certificates and binaries.

use expect_test::expect;

use super::*;

#[test]
fn an_edited_file_is_overwritten_and_causes_a_restart_only_if_it_was_read() {
    let edited = |observed: &mut Observed| edit(observed, "2", CONFIGURATION, "10000", "10001");
    check(
        edited,
        &expect![[r#"
            write configuration and units on node 2
        "#]],
    );
    let restarted = expect![[r#"
        write configuration and units on node 2
        restart node 2; the cluster keeps serving, unless another member fails
        wait until node 2 is healthy
    "#]];
    let read = |observed: &mut Observed| {
        edited(observed);
        unit_mut(observed, "2").active_since_ms += 7_200_000;
    };
    check(read, &restarted);
    // The edit falls within the one-second resolution of systemd's start time.
    let at_once = |observed: &mut Observed| {
        edited(observed);
        let file = host_mut(observed, "2").files.get_mut(CONFIGURATION);
        file.expect("a file").modified_ms += 999;
        unit_mut(observed, "2").active_since_ms = crate::etcd_cluster::fixture::NOW_MS;
    };
    check(at_once, &restarted);
    // A deleted file may have had any content when the member read it.
    let deleted = |observed: &mut Observed| {
        host_mut(observed, "2").files.remove(CONFIGURATION);
    };
    check(deleted, &restarted);
    // A configuration change is announced from the start.
    check_of(
        3,
        tuned,
        edited,
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
            write configuration and units on node 3
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
            wait until node 1 is healthy
        "#]],
    );
}

#[test]
fn certificate_and_file_repairs_disrupt_no_member() {
    let quiet = |observed: &mut Observed| {
        let host = host_mut(observed, "2");
        host.certificates.clear();
        host.users.clear();
        host.files.remove("/opt/etcd/3.5.37/etcdutl");
        host.files.remove("/etc/systemd/system/step-renew-k8s-peer.timer");
    };
    check(
        quiet,
        &expect![[r#"
            prepare the host of node 2
            install etcd 3.5.37 on node 2
            issue the peer certificate of node 2
            issue the server certificate of node 2
            issue the client certificate of node 2
            write configuration and units on node 2
        "#]],
    );
    let sans = |desired: &mut Desired| desired.server_sans.push("etcd.example".to_owned());
    check_of(
        3,
        sans,
        |_| {},
        &expect![[r#"
            issue the server certificate of node 1
            issue the server certificate of node 2
            issue the server certificate of node 3
        "#]],
    );
    let shorter = |desired: &mut Desired| desired.certificate_lifetime_s = 3_600;
    check_of(
        1,
        shorter,
        |_| {},
        &expect![[r#"
            issue the peer certificate of node 1
            issue the server certificate of node 1
            issue the client certificate of node 1
            write configuration and units on node 1
        "#]],
    );
    // A CA backdates certificates.
    let dated_back = |observed: &mut Observed| {
        for certificate in host_mut(observed, "1").certificates.values_mut() {
            certificate.not_before_ms -= 60_000;
        }
    };
    check_of(1, |_| {}, dated_back, &expect![[""]]);
}

#[test]
fn only_the_member_that_got_a_bad_option_is_repaired() {
    // The first member of a rolling restart got an option that makes etcd exit. The option has
    // since been reverted.
    let bad = |observed: &mut Observed| {
        rewrite(observed, "2", CONFIGURATION, |text| {
            text.replace("snapshot-count: 10000", "snapshot-count: 1")
        });
        crash_loop(observed, "2");
    };
    check_of(
        3,
        |_| {},
        bad,
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
        "#]],
    );
}

#[test]
fn binaries_from_a_tampered_mirror_are_replaced_one_member_at_a_time() {
    let known = |desired: &mut Desired| {
        desired.archives = Archives::trusting("").expect("no checksums of one's own");
    };
    let poisoned = |observed: &mut Observed| {
        for node in ["1", "2", "3"] {
            let directory = file_mut(observed, node, "/opt/etcd/3.5.37");
            directory.recorded_sha256 = "0".repeat(64);
        }
    };
    check_of(3, |_| {}, poisoned, &expect![[""]]);
    check_of(3, known, |_| {}, &expect![[""]]);
    check_of(
        3,
        known,
        poisoned,
        &expect![[r#"
            install etcd 3.5.37 on node 1
            install etcd 3.5.37 on node 2
            install etcd 3.5.37 on node 3
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
            wait until node 1 is healthy
        "#]],
    );
}

#[test]
fn units_wait_with_the_files_of_a_restart() {
    let unwritten = |observed: &mut Observed| {
        let host = host_mut(observed, "2");
        host.files.remove("/etc/systemd/system/etcd-k8s-2.service");
        host.units.remove("step-renew-k8s-peer.timer");
    };
    check_of(
        3,
        tuned,
        unwritten,
        &expect![[r#"
            write configuration and units on node 2
            enable the unit and timers on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
            write configuration and units on node 3
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
            wait until node 1 is healthy
        "#]],
    );
}
