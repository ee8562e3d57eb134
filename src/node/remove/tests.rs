//! Tests that removal deletes all managed items and nothing else.

use std::fs;

use super::*;
use crate::{
    ensure::tests::{directory, file, put},
    proto::JournalEntry,
    test_host::{BASE_DIRECTORIES, TestHost},
};

const A: &str = "etcd_cluster/a";
const B: &str = "etcd_cluster/b";
const DATA: &str = "/var/lib/etcd/etcd-a-1";
const NOW_MS: i64 = 1_795_233_599_000;

fn create_owner(host: &TestHost, owner: &str) {
    let name = owner.rsplit('/').next().expect("a name");
    let items = vec![
        directory("/var/lib/etcd", true, false),
        directory(&format!("/var/lib/etcd/etcd-{name}-1"), false, true),
        file(&format!("/etc/etcd/{name}.yaml"), "text"),
        file("/etc/etcd-node/secrets/a/token", "secret"),
    ];
    let count = if owner == A { items.len() } else { 3 };
    put(host, owner, items.into_iter().take(count).collect()).expect("created");
}

fn remove_owner(host: &TestHost, owner: &str, delete_data: bool) -> RemoveResponse {
    let request =
        RemoveRequest { owner: owner.to_owned(), id: String::new(), delete_data, now_ms: NOW_MS };
    remove(host.root(), &request, "test").expect("removed")
}

/// All paths on the host, except those that the test host starts with.
fn all(host: &TestHost) -> Vec<String> {
    fn walk(path: &Path, base: &Path, found: &mut Vec<String>) {
        for entry in fs::read_dir(path).expect("a directory").flatten() {
            let name = entry.path().strip_prefix(base).expect("below").display().to_string();
            found.push(name);
            if entry.path().is_dir() {
                walk(&entry.path(), base, found);
            }
        }
    }
    let mut found = Vec::new();
    let base = host.root().at("/");
    walk(&base, &base, &mut found);
    found.retain(|name| {
        let path = format!("/{name}");
        !BASE_DIRECTORIES.contains(&path.as_str())
            && !["/etc/passwd", "/etc/group"].contains(&&*path)
    });
    found.sort();
    found
}

#[test]
fn deleting_data_deletes_the_recorded_copies_and_lists_the_others() {
    let host = TestHost::new();
    create_owner(&host, A);
    let (parent, name) = DATA.rsplit_once('/').expect("a directory");
    let beside = |day| format!("{parent}/deleted/{name}-2026120{day}T000000Z");
    let inside = |day| format!("{DATA}/deleted/{name}-2026120{day}T000000Z");
    for copy in [beside(1), beside(2), inside(3), inside(4), DATA.to_owned()] {
        host.write(&format!("{copy}/member/snap/db"), "data");
    }
    for copy in [beside(2), inside(4)] {
        crate::state::set_aside::record(host.root(), A, &copy, "test").expect("recorded");
    }
    assert_eq!(remove_owner(&host, A, true).kept, [beside(1), inside(3)]);
    let left = all(&host).into_iter().filter(|path| path.ends_with("/db"));
    let left: Vec<String> = left.map(|path| format!("/{path}")).collect();
    assert_eq!(left, [beside(1), inside(3)].map(|copy| copy + "/member/snap/db"));
}

#[test]
fn removing_the_last_owner_leaves_the_host_clean() {
    let host = TestHost::new();
    create_owner(&host, A);
    create_owner(&host, B);
    host.write(&format!("{DATA}/member/snap/db"), "data");
    let first = remove_owner(&host, A, true);
    assert_eq!(first.outcome(), Outcome::Updated);
    assert!(!first.host_clean && first.kept.is_empty());
    assert!(!host.exists(DATA) && host.exists("/etc/etcd/b.yaml"));
    let last = remove_owner(&host, B, true);
    assert!(last.host_clean);
    assert_eq!(all(&host), Vec::<String>::new(), "nothing is left");
    let again = remove_owner(&host, B, true);
    assert_eq!((again.outcome(), again.host_clean), (Outcome::NotNeeded, true));
}

#[test]
fn data_is_moved_aside_unless_deletion_is_requested() {
    let host = TestHost::new();
    create_owner(&host, A);
    host.write(&format!("{DATA}/member/snap/db"), "data");
    let response = remove_owner(&host, A, false);
    assert_eq!(response.kept, ["/var/lib/etcd/deleted/etcd-a-1-20261121T035959Z"]);
    assert!(response.host_clean);
    assert_eq!(host.read(&format!("{}/member/snap/db", response.kept[0])), "data");
    assert!(!host.exists("/etc/etcd") && !host.exists("/var/lib/etcd-node"));
    // Repeat within the same second.
    create_owner(&host, A);
    host.write(&format!("{DATA}/member/snap/db"), "newer");
    let response = remove_owner(&host, A, false);
    let first = "/var/lib/etcd/deleted/etcd-a-1-20261121T035959Z";
    assert_eq!(response.kept, [first, &format!("{first}-2")]);
}

#[test]
fn an_empty_data_directory_is_not_kept() {
    let host = TestHost::new();
    create_owner(&host, A);
    assert_eq!(remove_owner(&host, A, false).kept, Vec::<String>::new());
    assert_eq!(all(&host), Vec::<String>::new());
}

#[test]
fn a_preexisting_directory_is_kept() {
    let host = TestHost::new();
    fs::create_dir_all(host.root().at(&format!("{DATA}/lost+found"))).expect("a file system");
    create_owner(&host, A);
    host.write(&format!("{DATA}/member/wal/0.wal"), "data");
    let kept = remove_owner(&host, A, false).kept;
    assert_eq!(kept, [format!("{DATA}/deleted/etcd-a-1-20261121T035959Z")]);
    assert_eq!(host.read(&format!("{}/member/wal/0.wal", kept[0])), "data");
    assert!(host.exists(&format!("{DATA}/lost+found")));
    let host = TestHost::new();
    fs::create_dir_all(host.root().at(&format!("{DATA}/lost+found"))).expect("a file system");
    create_owner(&host, A);
    host.write(&format!("{DATA}/member/wal/0.wal"), "data");
    remove_owner(&host, A, true);
    assert!(host.exists(DATA) && !host.exists(&format!("{DATA}/member")));
}

#[test]
fn unmanaged_files_in_a_managed_directory_are_kept() {
    let host = TestHost::new();
    create_owner(&host, A);
    host.write("/etc/etcd/theirs.yaml", "theirs");
    assert!(remove_owner(&host, A, true).host_clean);
    assert_eq!(all(&host), ["etc/etcd", "etc/etcd/theirs.yaml"]);
}

#[test]
fn a_different_id_removes_nothing() {
    let host = TestHost::new();
    create_owner(&host, A);
    let request =
        RemoveRequest { owner: A.to_owned(), id: "another".to_owned(), ..RemoveRequest::default() };
    let failed = remove(host.root(), &request, "test").expect_err("a different ID");
    assert_eq!(failed.0.kind(), Kind::Conflict);
    assert!(host.exists("/etc/etcd/a.yaml"));
}

#[test]
fn another_owners_unfinished_creation_keeps_the_helper_installed() {
    let host = TestHost::new();
    create_owner(&host, A);
    let entry = JournalEntry { owner: B.to_owned(), id: "2".to_owned(), ..JournalEntry::default() };
    journal::write(host.root(), entry).expect("written");
    assert!(!remove_owner(&host, A, true).host_clean);
    assert_eq!(journal::all(host.root()).expect("one").len(), 1);
    assert!(remove_owner(&host, B, true).host_clean);
    assert_eq!(all(&host), Vec::<String>::new());
}

#[test]
fn a_shared_link_moves_to_the_newest_remaining_version() {
    let host = TestHost::new();
    create_owner(&host, A);
    create_owner(&host, B);
    let mut ledger = Ledger::load(host.root()).expect("a ledger");
    for (owner, version) in [(A, "3.5.9"), (A, "3.5.35"), (B, "3.6.16")] {
        let home = format!("/opt/etcd/{version}");
        host.write(&format!("{home}/etcdctl"), version);
        ledger.share(host.root(), owner, &home, SharedKind::Binaries, None);
        ledger.share(host.root(), owner, "/opt/bin/etcdctl", SharedKind::Link, None);
    }
    ledger.save(host.root()).expect("saved");
    fs::create_dir_all(host.root().at("/opt/bin")).expect("a directory");
    atomic::link(&host.root().at("/opt/bin/etcdctl"), "/opt/etcd/3.6.16/etcdctl").expect("a link");
    fs::remove_dir_all(host.root().at("/opt/etcd/3.6.16")).expect("gone");
    remove_owner(&host, B, true);
    let target = fs::read_link(host.root().at("/opt/bin/etcdctl")).expect("a link");
    assert_eq!(target, Path::new("/opt/etcd/3.5.35/etcdctl"));
}

/// Replaces `path` with a link to an unmanaged directory that contains a file.
fn replace_with_link(host: &TestHost, path: &str) {
    host.write("/srv/theirs/file", "theirs");
    let place = host.root().at(path);
    let _ = fs::remove_dir_all(&place);
    std::os::unix::fs::symlink(host.root().at("/srv/theirs"), place).expect("a link");
}

fn refused(host: &TestHost, delete_data: bool) -> Failed {
    let request = RemoveRequest {
        owner: A.to_owned(),
        delete_data,
        now_ms: NOW_MS,
        ..RemoveRequest::default()
    };
    remove(host.root(), &request, "test").expect_err("a link in the way")
}

#[test]
fn data_is_not_moved_through_a_planted_link() {
    let host = TestHost::new();
    create_owner(&host, A);
    host.write(&format!("{DATA}/member/snap/db"), "data");
    replace_with_link(&host, "/var/lib/etcd/deleted");
    let failed = refused(&host, false);
    assert!(failed.0.message.contains("/var/lib/etcd/deleted"), "{failed}");
    let theirs = fs::read_dir(host.root().at("/srv/theirs")).expect("theirs");
    assert_eq!(theirs.count(), 1, "nothing was moved there");
    assert!(host.exists(&format!("{DATA}/member/snap/db")));
}

#[test]
fn a_link_in_place_of_the_data_directory_is_not_followed() {
    for delete_data in [true, false] {
        let host = TestHost::new();
        // A pre-existing directory would be emptied rather than deleted.
        fs::create_dir_all(host.root().at(DATA)).expect("a directory");
        create_owner(&host, A);
        replace_with_link(&host, DATA);
        let failed = refused(&host, delete_data);
        assert!(failed.0.message.contains(DATA), "{failed}");
        assert_eq!(host.read("/srv/theirs/file"), "theirs");
    }
}
