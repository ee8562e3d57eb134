//! Tests of ownership, conflicts and recovery from interrupted runs.

use std::{
    fs,
    os::unix::fs::{MetadataExt, PermissionsExt, chown},
};

use super::*;
use crate::{
    files::digest,
    observe,
    proto::{Absent, Directory, File, Link, ObserveRequest, failure::Kind},
    test_host::TestHost,
};

const A: &str = "etcd_cluster/a";
const B: &str = "etcd_cluster/b";
const CONF: &str = "/etc/etcd/a.yaml";

pub(crate) fn file(path: &str, content: &str) -> Item {
    Item { item: Some(Desired::File(plain_file(path, content))) }
}

fn plain_file(path: &str, content: &str) -> File {
    File {
        path: path.to_owned(),
        user: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o640,
        content: content.as_bytes().to_vec(),
        ..File::default()
    }
}

fn shared_file(path: &str, content: &str) -> Item {
    Item { item: Some(Desired::File(File { shared: true, ..plain_file(path, content) })) }
}

pub(crate) fn directory(path: &str, shared: bool, data: bool) -> Item {
    Item {
        item: Some(Desired::Directory(Directory {
            path: path.to_owned(),
            user: "root".to_owned(),
            group: "root".to_owned(),
            mode: 0o700,
            shared,
            data,
        })),
    }
}

fn link(path: &str, target: &str, skip_if_unmanaged: bool) -> Item {
    Item {
        item: Some(Desired::Link(Link {
            path: path.to_owned(),
            target: target.to_owned(),
            skip_if_unmanaged,
            shared: false,
        })),
    }
}

fn absent(path: &str) -> Item {
    Item { item: Some(Desired::Absent(Absent { path: path.to_owned() })) }
}

pub(crate) fn request(owner: &str, items: Vec<Item>) -> EnsureRequest {
    EnsureRequest {
        owner: owner.to_owned(),
        id: format!("id of {owner}"),
        items,
        ..EnsureRequest::default()
    }
}

pub(crate) fn put(host: &TestHost, owner: &str, items: Vec<Item>) -> Result<Vec<Outcome>, Failed> {
    let response = ensure(host.root(), &request(owner, items), "test")?;
    Ok(response.outcomes().collect())
}

fn kind(result: Result<Vec<Outcome>, Failed>) -> Kind {
    result.expect_err("a failure").0.kind()
}

fn recorded(host: &TestHost, path: &str) -> (String, String) {
    let query = crate::proto::FileQuery { path: path.to_owned(), content: false };
    let request = ObserveRequest { files: vec![query], ..ObserveRequest::default() };
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let observed = runtime.block_on(observe::observe(host.root(), request)).expect("facts");
    (observed.files[0].sha256.clone(), observed.files[0].recorded_sha256.clone())
}

#[test]
fn reports_outcomes_and_is_idempotent() {
    let host = TestHost::new();
    let items = || {
        vec![
            directory("/var/lib/etcd/a", false, true),
            file(CONF, "one"),
            link("/opt/bin/x", "/opt/x/1/x", false),
        ]
    };
    assert_eq!(put(&host, A, items()).expect("created"), [Outcome::Added; 3]);
    let before = host.read("/var/lib/etcd-node/ledger.json");
    assert_eq!(put(&host, A, items()).expect("there"), [Outcome::NotNeeded; 3]);
    assert_eq!(host.read("/var/lib/etcd-node/ledger.json"), before);
    let changed = put(&host, A, vec![file(CONF, "two"), link("/opt/bin/x", "/opt/x/2/x", false)]);
    assert_eq!(changed.expect("changed"), [Outcome::Updated; 2]);
    assert_eq!(host.read(CONF), "two");
    let found = fs::metadata(host.root().at(CONF)).expect("a file");
    assert_eq!(found.mode() & 0o7777, 0o640);
    let data = fs::metadata(host.root().at("/var/lib/etcd/a")).expect("a directory");
    assert_eq!(data.mode() & 0o7777, 0o700);
}

#[test]
fn repairs_a_changed_mode() {
    let host = TestHost::new();
    put(&host, A, vec![file(CONF, "one"), directory("/srv/a", false, true)]).expect("created");
    for path in [CONF, "/srv/a"] {
        fs::set_permissions(host.root().at(path), fs::Permissions::from_mode(0o777))
            .expect("opened");
    }
    let outcomes = put(&host, A, vec![file(CONF, "one"), directory("/srv/a", false, true)]);
    assert_eq!(outcomes.expect("repaired"), [Outcome::Updated; 2]);
}

#[test]
#[ignore = "needs root; runs in `cargo lab test`"]
fn a_preexisting_shared_directory_becomes_root_owned_and_traversable() {
    let host = TestHost::new();
    let path = host.root().at("/etc/etcd");
    fs::create_dir(&path).expect("a directory of the host");
    let public = Item {
        item: Some(Desired::Directory(Directory {
            path: "/etc/etcd".to_owned(),
            user: "root".to_owned(),
            group: "root".to_owned(),
            mode: 0o755,
            shared: true,
            data: false,
        })),
    };
    for (before, outcome, after) in [
        (0o775, Outcome::NotNeeded, 0o775),
        (0o700, Outcome::Updated, 0o711),
        (0o777, Outcome::Updated, 0o775),
    ] {
        fs::set_permissions(&path, fs::Permissions::from_mode(before)).expect("set");
        let done = put(&host, A, vec![public.clone()]);
        assert_eq!(done.expect("entered"), [outcome]);
        assert_eq!(path.metadata().expect("there").mode() & 0o7777, after);
    }
    // Simulate a directory that another tool left. Only root can chown, and the lab runs this test
    // as root.
    chown(&path, Some(12345), Some(12345)).expect("given");
    let done = put(&host, A, vec![public.clone()]);
    assert_eq!(done.expect("entered"), [Outcome::Updated]);
    let found = path.metadata().expect("there");
    let root = crate::files::record::root_ids();
    let access = (found.uid(), found.gid(), found.mode() & 0o7777);
    assert_eq!(access, (root.uid, 12345, 0o755));

    // An etcd with its data in this directory could no longer start.
    chown(&path, Some(12345), None).expect("given");
    fs::create_dir(path.join("member")).expect("data");
    assert_eq!(kind(put(&host, A, vec![public])), Kind::Conflict);
    assert_eq!(path.metadata().expect("there").uid(), 12345);
}

#[test]
fn never_changes_unmanaged_paths() {
    let host = TestHost::new();
    host.write(CONF, "theirs");
    host.write("/srv/full/file", "theirs");
    host.write("/opt/bin/etcdctl", "theirs");
    assert_eq!(kind(put(&host, A, vec![file(CONF, "ours")])), Kind::Unmanaged);
    assert_eq!(
        kind(put(&host, A, vec![file(CONF, "theirs")])),
        Kind::Unmanaged,
        "even with identical content"
    );
    assert_eq!(kind(put(&host, A, vec![shared_file(CONF, "ours")])), Kind::Unmanaged);
    assert_eq!(kind(put(&host, A, vec![directory("/srv/full", false, false)])), Kind::Unmanaged);
    assert_eq!(kind(put(&host, A, vec![directory(CONF, false, false)])), Kind::Unmanaged);
    assert_eq!(kind(put(&host, A, vec![link("/opt/bin/etcdctl", "/x", false)])), Kind::Unmanaged);
    assert_eq!(kind(put(&host, A, vec![absent(CONF)])), Kind::Unmanaged);
    let skipped = put(&host, A, vec![link("/opt/bin/etcdctl", "/x", true)]).expect("left alone");
    assert_eq!(skipped, [Outcome::NotNeeded]);
    assert_eq!(host.read("/opt/bin/etcdctl"), "theirs");
    assert_eq!(host.read(CONF), "theirs");
}

#[test]
fn adopts_an_identical_shared_file_after_the_ledger_is_lost() {
    const ROOT: &str = "/etc/etcd/ssl/main-root_ca.crt";
    let host = TestHost::new();
    host.write(ROOT, "the root");
    let entered = put(&host, A, vec![shared_file(ROOT, "the root")]);
    assert_eq!(entered.expect("taken over"), [Outcome::Updated], "its mode");
    let ledger = Ledger::load(host.root()).expect("a ledger");
    assert_eq!(ledger.ownership(ROOT, A), Ownership::Shared);
    assert!(
        ledger.is_created(ROOT),
        "it must be removed with its last owner, or it would block the next CA with this name"
    );
}

#[test]
fn adopts_a_link_with_the_desired_target() {
    const WANTS: &str = "/etc/systemd/system/multi-user.target.wants/a.service";
    const UNIT: &str = "/etc/systemd/system/a.service";
    let host = TestHost::new();
    host.write(UNIT, "theirs");
    fs::remove_file(host.root().at(UNIT)).expect("removed");
    let wants = host.root().at(WANTS);
    fs::create_dir_all(wants.parent().expect("a directory")).expect("a directory");
    let point_to = |target: &str| {
        let _ = fs::remove_file(&wants);
        std::os::unix::fs::symlink(target, &wants).expect("a link");
    };
    point_to("/lib/systemd/system/a.service");
    let entered = || put(&host, A, vec![link(WANTS, UNIT, false)]);
    assert_eq!(kind(entered()), Kind::Unmanaged);
    // `systemctl enable` creates such a link, and it remains when an operator deletes the unit
    // file.
    point_to(UNIT);
    assert_eq!(entered().expect("ours"), [Outcome::NotNeeded]);
    let ledger = Ledger::load(host.root()).expect("a ledger");
    assert!(ledger.is_created(WANTS), "it is removed with its owner");
}

#[test]
fn one_invalid_item_prevents_all_changes() {
    let host = TestHost::new();
    host.write("/etc/etcd/b.yaml", "theirs");
    let items = vec![file(CONF, "ours"), file("/etc/etcd/b.yaml", "ours")];
    assert_eq!(kind(put(&host, A, items)), Kind::Unmanaged);
    assert!(!host.exists(CONF) && !host.exists("/var/lib/etcd-node/ledger.json"));
}

#[test]
fn adopts_an_empty_directory_or_mount_point() {
    let host = TestHost::new();
    fs::create_dir_all(host.root().at("/srv/data/lost+found")).expect("a new file system");
    let outcomes = put(&host, A, vec![directory("/srv/data", false, true)]).expect("used");
    assert_eq!(outcomes, [Outcome::Updated]);
}

#[test]
fn owners_exclude_each_other() {
    let host = TestHost::new();
    put(&host, A, vec![file(CONF, "a"), directory("/srv/a", false, true)]).expect("created");
    assert_eq!(kind(put(&host, B, vec![file(CONF, "a")])), Kind::Conflict);
    assert_eq!(kind(put(&host, B, vec![absent(CONF)])), Kind::Conflict);
    assert_eq!(kind(put(&host, B, vec![directory("/srv/a", false, false)])), Kind::Conflict);
    let twin = EnsureRequest { id: "another".to_owned(), ..request(A, Vec::new()) };
    let failed = ensure(host.root(), &twin, "test").expect_err("another of the same name");
    assert_eq!(failed.0.kind(), Kind::Conflict);
}

#[test]
fn a_shared_file_that_another_owner_relies_on_keeps_its_content() {
    let host = TestHost::new();
    let path = "/etc/etcd/ssl/main-root_ca.crt";
    let issuer = "/etc/etcd/issuers/main.json";
    let follows = |content: &str| Item {
        item: Some(Desired::File(File {
            shared: true,
            follows: true,
            ..plain_file(issuer, content)
        })),
    };
    put(&host, A, vec![shared_file(path, "one"), follows("1")]).expect("created");
    // A sole owner may change the content.
    put(&host, A, vec![shared_file(path, "first"), follows("1")]).expect("its own");
    let failed = put(&host, B, vec![follows("2"), shared_file(path, "second")]);
    let failed = failed.expect_err("A relies on it");
    assert_eq!(failed.0.kind(), Kind::Conflict);
    assert!(failed.0.message.contains(A), "{failed}");
    assert_eq!(host.read(path), "first");
    assert_eq!(host.read(issuer), "1", "no item was applied");
    put(&host, B, vec![shared_file(path, "first"), follows("2")]).expect("the same root");
    assert_eq!(host.read(issuer), "2");
    // A manual edit is reverted to the content that both owners expect.
    host.write(path, "mine");
    put(&host, A, vec![shared_file(path, "first")]).expect("repaired");
    assert_eq!(host.read(path), "first");
}

#[test]
fn removes_a_shared_file_with_its_last_owner() {
    let host = TestHost::new();
    let path = "/etc/etcd/issuers/main.json";
    put(&host, A, vec![shared_file(path, "{}")]).expect("created");
    assert_eq!(put(&host, B, vec![shared_file(path, "{}")]).expect("there"), [Outcome::NotNeeded]);
    assert_eq!(kind(put(&host, B, vec![file(path, "{}")])), Kind::Conflict, "the file is shared");
    assert_eq!(put(&host, A, vec![absent(path)]).expect("one less"), [Outcome::Updated]);
    assert!(host.exists(path));
    assert_eq!(put(&host, A, vec![absent(path)]).expect("again"), [Outcome::NotNeeded]);
    put(&host, B, vec![absent(path)]).expect("the last");
    assert!(!host.exists(path));
}

#[test]
fn removes_a_file_that_is_no_longer_desired() {
    let host = TestHost::new();
    put(&host, A, vec![file(CONF, "a")]).expect("created");
    assert_eq!(put(&host, A, vec![absent(CONF)]).expect("gone"), [Outcome::Updated]);
    assert!(!host.exists(CONF));
    assert_eq!(put(&host, A, vec![absent(CONF)]).expect("gone"), [Outcome::NotNeeded]);
    host.write(CONF, "theirs now");
    assert_eq!(kind(put(&host, A, vec![absent(CONF)])), Kind::Unmanaged);
}

#[test]
fn recognizes_files_of_an_interrupted_run() {
    let host = TestHost::new();
    put(&host, A, vec![file(CONF, "one")]).expect("created");
    // Simulate a kill before and after the file is written.
    for written in [false, true] {
        let mut ledger = Ledger::load(host.root()).expect("a ledger");
        file::track(host.root(), &mut ledger, A, &(&plain_file(CONF, "two")).into()).expect("ours");
        ledger.save(host.root()).expect("saved");
        if written {
            fs::write(host.root().at(CONF), "two").expect("written");
        }
        let (sha256, recorded) = recorded(&host, CONF);
        assert_eq!(sha256, recorded, "an interrupted write is not drift (written: {written})");
    }
    assert_eq!(
        put(&host, A, vec![file(CONF, "two")]).expect("ours"),
        [Outcome::NotNeeded],
        "the file is current; only the ledger needs an update"
    );
    let (sha256, recorded) = recorded(&host, CONF);
    assert_eq!(
        (sha256.as_str(), recorded),
        (digest::bytes(b"two").as_str(), digest::bytes(b"two"))
    );
    fs::write(host.root().at(CONF), "edited").expect("a manual edit");
    assert_ne!(self::recorded(&host, CONF).0, self::recorded(&host, CONF).1);
}

#[test]
fn the_recorded_hash_of_a_secret_is_not_its_plain_sha256() {
    let host = TestHost::new();
    let path = "/etc/etcd-node/secrets/a/token";
    put(&host, A, vec![file(path, "1234")]).expect("created");
    let (sha256, recorded) = recorded(&host, path);
    assert_eq!(sha256, recorded);
    assert_ne!(sha256, digest::bytes(b"1234"));
    assert!(!host.read("/var/lib/etcd-node/ledger.json").contains(&digest::bytes(b"1234")));
}

#[test]
fn rejects_ports_that_are_claimed_or_in_use() {
    let host = TestHost::new();
    let claim = |owner: &str, ports: Vec<u32>| {
        let request = EnsureRequest { claims_ports: true, ports, ..request(owner, Vec::new()) };
        ensure(host.root(), &request, "test").map(|_| Vec::new())
    };
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let taken = u32::from(listener.local_addr().expect("an address").port());
    let failed = claim(A, vec![taken]).expect_err("we listen there");
    assert_eq!(failed.0.kind(), Kind::PortTaken);
    assert!(!failed.0.message.starts_with("another process"), "{failed}");
    // Nothing listens on these privileged ports in the lab.
    claim(A, vec![1, 2]).expect("free");
    assert_eq!(kind(claim(B, vec![2, 3])), Kind::Conflict);
    claim(A, vec![1]).expect("port 2 is released");
    claim(B, vec![2, 3]).expect("free now");
    for bad in [0, 65_536] {
        assert_eq!(kind(claim(B, vec![bad])), Kind::InvalidRequest);
    }
}

#[test]
fn rejects_non_canonical_paths_and_malformed_requests() {
    let host = TestHost::new();
    for path in ["etc/a", "/etc/../root/a", "/etc//a", "/"] {
        for item in
            [file(path, "x"), directory(path, false, false), link(path, "/x", false), absent(path)]
        {
            assert_eq!(kind(put(&host, A, vec![item])), Kind::InvalidRequest, "{path}");
        }
    }
    assert_eq!(kind(put(&host, A, vec![Item { item: None }])), Kind::InvalidRequest);
    assert_eq!(kind(put(&host, "a", Vec::new())), Kind::InvalidRequest);
}
