//! Tests of valid, corrupt, conflicting and repeated uploads.

use std::{
    io::Write,
    os::unix::fs::{MetadataExt, PermissionsExt},
};

use flate2::{Compression, write::GzEncoder};
use prost::bytes::Bytes;

use super::*;
use crate::{
    proto::{InstallBinary, failure::Kind},
    test_host::TestHost,
};

fn archive(members: &[(&str, &str)]) -> Vec<u8> {
    let mut builder = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (path, content) in members {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        header.set_cksum();
        builder.append_data(&mut header, path, content.as_bytes()).expect("a member");
    }
    builder.into_inner().expect("tar").finish().expect("gzip")
}

pub(super) fn release() -> Vec<u8> {
    archive(&[
        ("etcd-v3.5.35-linux-amd64/README.md", "read me"),
        ("etcd-v3.5.35-linux-amd64/etcd", "the server"),
        ("etcd-v3.5.35-linux-amd64/etcdctl", "the client"),
    ])
}

pub(super) fn header(archive: &[u8], owner: &str) -> InstallHeader {
    let binary = |name: &str| InstallBinary {
        member: format!("etcd-v3.5.35-linux-amd64/{name}"),
        name: name.to_owned(),
        links: vec![Link {
            path: format!("/opt/bin/{name}-3.5.35"),
            target: format!("/opt/etcd/3.5.35/{name}"),
            ..Link::default()
        }],
    };
    InstallHeader {
        owner: owner.to_owned(),
        id: "1".to_owned(),
        directory: "/opt/etcd/3.5.35".to_owned(),
        archive_sha256: digest::bytes(archive),
        binaries: vec![binary("etcd"), binary("etcdctl")],
        ..InstallHeader::default()
    }
}

fn send(
    host: &TestHost,
    header: &InstallHeader,
    archive: &[u8],
) -> Result<InstallResponse, Failed> {
    let (sender, chunks) = channel();
    let sent = archive.to_vec();
    let pump = std::thread::spawn(move || {
        for chunk in sent.chunks(100) {
            if sender.blocking_send(Ok(Bytes::copy_from_slice(chunk))).is_err() {
                return;
            }
        }
    });
    let result = install(host.root(), header, chunks, "test");
    pump.join().expect("no panic");
    result
}

#[test]
fn installs_binaries_once_for_all_owners() {
    let host = TestHost::new();
    let archive = release();
    let first = send(&host, &header(&archive, "etcd_cluster/a"), &archive).expect("installed");
    assert_eq!(first.outcome(), Outcome::Added);
    assert_eq!(first.binaries[0].path, "/opt/etcd/3.5.35/etcd");
    assert_eq!(first.binaries[0].sha256, digest::bytes(b"the server"));
    assert_eq!(host.read("/opt/etcd/3.5.35/etcd"), "the server");
    assert!(!host.exists("/opt/etcd/3.5.35/README.md"));
    assert!(host.exists("/opt/bin/etcdctl-3.5.35"));
    let ledger = Ledger::load(host.root()).expect("a ledger");
    let etcd = &ledger.shared["/opt/etcd/3.5.35/etcd"];
    let identity = Identity::of(&host.root().at("/opt/etcd/3.5.35/etcd")).expect("a file");
    assert_eq!(etcd.identity.as_ref(), Some(&identity));
    let second = send(&host, &header(&archive, "etcd_cluster/b"), &archive).expect("there");
    assert_eq!(second.outcome(), Outcome::NotNeeded);
    assert_eq!(second.binaries, first.binaries);
    let ledger = Ledger::load(host.root()).expect("a ledger");
    assert_eq!(ledger.shared["/opt/etcd/3.5.35"].owners.len(), 2);
    assert_eq!(ledger.shared["/opt/bin"].owners.len(), 2);
    assert!(ledger.shared["/opt/etcd/3.5.35"].pending.is_none());
}

#[test]
fn repairs_a_modified_binary() {
    let host = TestHost::new();
    let archive = release();
    let header = header(&archive, "etcd_cluster/a");
    send(&host, &header, &archive).expect("installed");
    host.write("/opt/etcd/3.5.35/etcd", "something else");
    assert_eq!(send(&host, &header, &archive).expect("repaired").outcome(), Outcome::Updated);
    assert_eq!(host.read("/opt/etcd/3.5.35/etcd"), "the server");
}

#[test]
fn repairs_the_modes_of_binaries_and_their_directories() {
    let host = TestHost::new();
    fs::create_dir(host.root().at("/opt")).expect("a pre-existing directory");
    let archive = release();
    let header = header(&archive, "etcd_cluster/a");
    send(&host, &header, &archive).expect("installed");
    let set = |path, mode| {
        fs::set_permissions(host.root().at(path), fs::Permissions::from_mode(mode)).expect("set");
    };
    let restricted =
        [("/opt/etcd", 0o700), ("/opt/etcd/3.5.35", 0o750), ("/opt/etcd/3.5.35/etcd", 0o600)];
    for (path, mode) in restricted.into_iter().chain([("/opt", 0o711)]) {
        set(path, mode);
    }
    let repaired = send(&host, &header, &archive).expect("repaired");
    assert_eq!(repaired.outcome(), Outcome::Updated);
    let mode = |path| host.root().at(path).metadata().expect("there").mode() & 0o7777;
    for (path, _) in restricted {
        assert_eq!(mode(path), 0o755, "{path}");
    }
    assert_eq!(mode("/opt"), 0o711, "a pre-existing directory keeps its mode");
    let again = send(&host, &header, &archive).expect("there");
    assert_eq!(again.outcome(), Outcome::NotNeeded);
}

#[test]
fn secures_a_custom_directory_of_links_but_not_its_parent() {
    let (host, archive) = (TestHost::new(), release());
    let mut header = header(&archive, "etcd_cluster/a");
    header.binaries[0].links[0].path = "/srv/app/bin/etcd-3.5.35".to_owned();
    let paths = ["/srv/app", "/srv/app/bin"].map(|path| host.root().at(path));
    for path in &paths {
        fs::create_dir_all(path).expect("a directory");
        fs::set_permissions(path, fs::Permissions::from_mode(0o700)).expect("a mode");
    }
    send(&host, &header, &archive).expect("installed");
    assert_eq!(paths.map(|path| path.metadata().expect("there").mode() & 0o777), [0o700, 0o711]);
}

#[test]
fn a_checksum_mismatch_leaves_nothing_behind() {
    let host = TestHost::new();
    let archive = release();
    let header = header(&archive, "etcd_cluster/a");
    let mut flipped = archive.clone();
    let middle = flipped.len() / 2;
    flipped[middle] ^= 1;
    let mut longer = archive.clone();
    longer.write_all(b"more").expect("memory");
    for bad in [flipped, longer, archive[..archive.len() - 9].to_vec(), Vec::new()] {
        let failed = send(&host, &header, &bad).expect_err("another checksum");
        assert_eq!(failed.0.kind(), Kind::ChecksumMismatch, "{failed}");
        assert!(!host.exists("/opt"), "something was left");
    }
}

#[test]
fn a_dropped_connection_leaves_nothing_behind() {
    let host = TestHost::new();
    let archive = release();
    let (sender, chunks) = channel();
    sender.blocking_send(Ok(Bytes::copy_from_slice(&archive[..50]))).expect("room");
    sender.blocking_send(Err(std::io::ErrorKind::ConnectionAborted.into())).expect("room");
    drop(sender);
    let failed = install(host.root(), &header(&archive, "etcd_cluster/a"), chunks, "test");
    assert_eq!(failed.expect_err("cut").0.kind(), Kind::Internal);
    assert!(!host.exists("/opt"));
}

#[test]
fn never_overwrites_an_unmanaged_directory() {
    let host = TestHost::new();
    host.write("/opt/etcd/3.5.35/etcd", "theirs");
    let archive = release();
    let failed = send(&host, &header(&archive, "etcd_cluster/a"), &archive).expect_err("unmanaged");
    assert_eq!(failed.0.kind(), Kind::Unmanaged);
    assert_eq!(host.read("/opt/etcd/3.5.35/etcd"), "theirs");
}

#[test]
fn finds_archive_members_with_or_without_a_directory() {
    let host = TestHost::new();
    let flat = archive(&[("./etcd", "the server"), ("etcdctl", "the client")]);
    send(&host, &header(&flat, "etcd_cluster/a"), &flat).expect("flat");
    assert_eq!(host.read("/opt/etcd/3.5.35/etcd"), "the server");
    let host = TestHost::new();
    let both = archive(&[
        ("docs/etcd", "a picture"),
        ("etcd-v3.5.35-linux-amd64/etcd", "the server"),
        ("other/etcd", "another"),
        ("etcdctl", "the client"),
    ]);
    send(&host, &header(&both, "etcd_cluster/a"), &both).expect("the exact path wins");
    assert_eq!(host.read("/opt/etcd/3.5.35/etcd"), "the server");
    let lacking = archive(&[("etcd", "the server")]);
    let failed =
        send(&host, &header(&lacking, "etcd_cluster/a"), &lacking).expect_err("no etcdctl");
    assert_eq!(failed.0.kind(), Kind::NotFound);
}

#[test]
fn a_new_owner_cannot_replace_shared_binaries() {
    let host = TestHost::new();
    let archive = release();
    send(&host, &header(&archive, "etcd_cluster/a"), &archive).expect("installed");
    let other = self::archive(&[("etcd", "another server"), ("etcdctl", "the client")]);
    let failed = send(&host, &header(&other, "etcd_cluster/b"), &other).expect_err("a runs it");
    assert_eq!(failed.0.kind(), Kind::Conflict);
    assert_eq!(host.read("/opt/etcd/3.5.35/etcd"), "the server");
    // An existing owner may replace the binaries, to correct a wrong archive.
    send(&host, &header(&archive, "etcd_cluster/b"), &archive).expect("shared");
    let exchanged = send(&host, &header(&other, "etcd_cluster/b"), &other).expect("exchanged");
    assert_eq!(exchanged.outcome(), Outcome::Updated);
    assert_eq!(host.read("/opt/etcd/3.5.35/etcd"), "another server");
}

#[test]
fn rejects_a_decompression_bomb() {
    let gzip = |bytes: &[u8]| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(bytes).expect("memory");
        encoder.finish().expect("memory")
    };
    let mut member = tar::Header::new_gnu();
    member.set_path("etcd").expect("a path");
    member.set_size(1 << 40);
    member.set_cksum();
    let mebibyte = gzip(&vec![0; 1 << 20]);
    let bomb = [gzip(member.as_bytes()), mebibyte.repeat(600)].concat();
    assert!(bomb.len() < 8 << 20, "{}", bomb.len());
    let host = TestHost::new();
    let failed = send(&host, &header(&bomb, "etcd_cluster/a"), &bomb).expect_err("a bomb");
    assert!(failed.0.message.contains("more than 512 MiB"), "{failed}");
    assert!(!host.root().at("/opt/etcd").exists());
}

#[test]
fn the_etcdctl_link_points_to_the_newest_version() {
    let host = TestHost::new();
    let install = |version: &str| {
        let archive = archive(&[("etcdctl", version)]);
        let header = InstallHeader {
            directory: format!("/opt/etcd/{version}"),
            binaries: vec![InstallBinary {
                member: "etcdctl".to_owned(),
                name: "etcdctl".to_owned(),
                links: vec![Link {
                    path: "/opt/bin/etcdctl".to_owned(),
                    target: format!("/opt/etcd/{version}/etcdctl"),
                    skip_if_unmanaged: true,
                    shared: true,
                }],
            }],
            ..header(&archive, "etcd_cluster/a")
        };
        send(&host, &header, &archive).expect("installed");
        let target = fs::read_link(host.root().at("/opt/bin/etcdctl")).expect("a link");
        target.display().to_string()
    };
    assert_eq!(install("3.5.9"), "/opt/etcd/3.5.9/etcdctl");
    assert_eq!(install("3.5.35"), "/opt/etcd/3.5.35/etcdctl");
    assert_eq!(install("3.5.9"), "/opt/etcd/3.5.35/etcdctl");
    fs::remove_dir_all(host.root().at("/opt/etcd/3.5.35")).expect("removed by hand");
    assert_eq!(install("3.5.9"), "/opt/etcd/3.5.9/etcdctl");
}

#[test]
fn two_products_of_one_version_use_separate_temporary_directories() {
    let opt = tempfile::tempdir().expect("a directory");
    let [step, ca] = ["step", "step-ca"]
        .map(|name| Scratch::new(&opt.path().join(name).join("0.30.2")).expect("a place"));
    drop(step);
    assert!(ca.0.is_dir());
}

#[test]
fn installs_below_a_symlinked_opt_and_repairs_its_target() {
    let host = TestHost::new();
    let target = host.root().at("/var/opt");
    fs::create_dir_all(&target).expect("a directory");
    fs::set_permissions(&target, fs::Permissions::from_mode(0o700)).expect("set");
    std::os::unix::fs::symlink("var/opt", host.root().at("/opt")).expect("a link");
    let archive = release();
    let header = header(&archive, "etcd_cluster/a");
    send(&host, &header, &archive).expect("installed");
    assert_eq!(host.read("/var/opt/etcd/3.5.35/etcd"), "the server");
    assert_eq!(fs::metadata(&target).expect("there").mode() & 0o777, 0o711);
    let again = send(&host, &header, &archive).expect("present");
    assert_eq!(again.outcome(), Outcome::NotNeeded);
}

#[test]
fn keeps_a_binary_that_another_tool_installed_over_a_link() {
    const LINK: &str = "/opt/bin/etcdctl-3.5.35";
    let (host, archive) = (TestHost::new(), release());
    let mut header = header(&archive, "etcd_cluster/a");
    header.binaries[1].links[0].skip_if_unmanaged = true;
    send(&host, &header, &archive).expect("installed");
    fs::remove_file(host.root().at(LINK)).expect("a link");
    host.write(LINK, "theirs");
    send(&host, &header, &archive).expect("installed again");
    assert_eq!(host.read(LINK), "theirs");
    let request = crate::proto::RemoveRequest {
        owner: header.owner,
        ..crate::proto::RemoveRequest::default()
    };
    crate::remove::remove(host.root(), &request, "test").expect("removed");
    assert!(!host.exists("/opt/etcd/3.5.35"));
    assert_eq!(host.read(LINK), "theirs");
}
