//! Copies a stopped member's data before a forced new cluster rewrites it.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use super::{DATABASE, list_set_aside};
use crate::{
    clock, disk_space,
    etcd::membership::check_stopped_data,
    failure::Failed,
    files::{
        atomic, bounded,
        root::Root,
        tree::{SET_ASIDE_DIRECTORY, Tree},
    },
    proto::{CopyDataRequest, CopyDataResponse, Outcome, failure::Kind},
};

/// The space that must stay free after the copy, in addition to the size of the database, which a
/// defragmentation needs.
const RESERVE_BYTES: u64 = 1 << 30;

pub(crate) fn create(root: &Root, request: &CopyDataRequest) -> Result<CopyDataResponse, Failed> {
    let is_created = check_stopped_data(root, &request.owner, &request.path, &request.unit)?;
    copy_once(root, request, is_created, disk_space::free_bytes)
}

/// Copies the data into `deleted`, where the directory would be moved aside to. The copy gets its
/// final name only when it is complete.
fn copy_once(
    root: &Root,
    request: &CopyDataRequest,
    is_created: bool,
    free_bytes: impl Fn(&Path) -> u64,
) -> Result<CopyDataResponse, Failed> {
    let CopyDataRequest { path, label, .. } = request;
    if !label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
        return Err(Failed::invalid(path, "the label of the copy is invalid"));
    }
    let suffix = format!("-{label}");
    if let Some(path) = list_set_aside(root, path).into_iter().find(|path| path.ends_with(&suffix))
    {
        return Ok(CopyDataResponse { outcome: Outcome::NotNeeded.into(), path });
    }
    let (parent, name) = path.rsplit_once('/').unwrap_or_default();
    let above = if is_created { parent } else { path };
    let kept = Tree::open(&root.at(above))?.private_subdirectory(SET_ASIDE_DIRECTORY)?;
    let part_name = format!("{name}.part");
    if kept.has(part_name.as_ref()) {
        kept.remove(part_name.as_ref())?;
    }

    let data = root.checked_path(path)?;
    let wal = match request.wal_path.as_str() {
        "" => data.join("member/wal"),
        separate => root.checked_path(separate)?,
    };
    let failed = |error: io::Error| Failed::io("copying", &data, &error);
    let directories = [("snap", files(&data.join("member/snap"))), ("wal", files(&wal))];
    let mut sources = Vec::new();
    for (directory, files) in directories {
        sources.push((directory, files.map_err(failed)?));
    }
    let size = |path: &Path| fs::symlink_metadata(path).map_or(0, |found| found.len());
    let copy_bytes: u64 = sources.iter().flat_map(|(_, files)| files).map(|file| size(file)).sum();
    let needed = copy_bytes + size(&data.join(DATABASE)) + RESERVE_BYTES;
    let free = free_bytes(&root.at(above));
    if free < needed {
        let message = format!(
            "a copy and a reserve for the member need {} MiB in {above}, but only {} MiB are free",
            needed >> 20,
            free >> 20
        );
        return Err(Failed::new(Kind::DiskFull, above, message));
    }

    let part = root.at(&format!("{above}/{SET_ASIDE_DIRECTORY}/{part_name}"));
    let whole =
        format!("{above}/{SET_ASIDE_DIRECTORY}/{name}-{}{suffix}", clock::stamp(request.now_ms));
    let written = write(&sources, &part).and_then(|()| atomic::rename(&part, &root.at(&whole)));
    if let Err(error) = written {
        kept.remove(part_name.as_ref())?;
        return Err(failed(error));
    }
    Ok(CopyDataResponse { outcome: Outcome::Added.into(), path: whole })
}

/// etcd keeps only regular files in these directories.
fn files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            found.push(entry.path());
        }
    }
    Ok(found)
}

fn write(sources: &[(&str, Vec<PathBuf>)], to: &Path) -> io::Result<()> {
    let member = to.join("member");
    for (name, files) in sources {
        let directory = member.join(name);
        fs::create_dir_all(&directory)?;
        for source in files {
            let mut copy =
                File::create_new(directory.join(source.file_name().unwrap_or_default()))?;
            io::copy(&mut bounded::open(source)?, &mut copy)?;
            copy.sync_all()?;
        }
        atomic::sync_directory(&directory)?;
    }
    atomic::sync_directory(&member)?;
    atomic::sync_directory(to)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_host::TestHost;

    const DATA: &str = "/srv/etcd-a-1";

    fn host() -> TestHost {
        let host = TestHost::new();
        host.write(&format!("{DATA}/member/snap/db"), "before");
        host.write("/wal/etcd-a-1.wal/wal/0.wal", "log");
        host
    }

    fn copy(host: &TestHost, now_ms: i64, free: u64) -> Result<CopyDataResponse, Failed> {
        let request = CopyDataRequest {
            path: DATA.to_owned(),
            wal_path: "/wal/etcd-a-1.wal/wal".to_owned(),
            label: "before-1".to_owned(),
            now_ms,
            ..CopyDataRequest::default()
        };
        copy_once(host.root(), &request, true, |_| free)
    }

    #[test]
    fn a_second_call_keeps_the_first_copy() {
        let host = host();
        host.write("/srv/deleted/etcd-a-1.part/member/snap/db", "interrupted");
        let first = copy(&host, 0, u64::MAX).expect("copied");
        host.write(&format!("{DATA}/member/snap/db"), "after");
        let second = copy(&host, 5000, u64::MAX).expect("found");
        assert_eq!((second.outcome(), &second.path), (Outcome::NotNeeded, &first.path));
        assert_eq!(host.read(&format!("{}/member/snap/db", first.path)), "before");
        assert_eq!(host.read(&format!("{}/member/wal/0.wal", first.path)), "log");
        assert!(!host.exists("/srv/deleted/etcd-a-1.part"));
    }

    #[test]
    fn the_size_of_the_database_and_a_reserve_must_stay_free() {
        let host = host();
        let needed = RESERVE_BYTES + "before".len() as u64 * 2 + "log".len() as u64;
        let refused = copy(&host, 0, needed - 1).expect_err("too little space");
        assert_eq!(refused.0.kind(), Kind::DiskFull);
        assert_eq!(list_set_aside(host.root(), DATA), [""; 0]);
        copy(&host, 0, needed).expect("copied");
    }

    #[test]
    fn a_failed_copy_is_removed() {
        let host = host();
        let blocked = |_: &Path| {
            fs::remove_file(host.root().at("/wal/etcd-a-1.wal/wal/0.wal")).expect("removed");
            u64::MAX
        };
        let request = CopyDataRequest {
            path: DATA.to_owned(),
            wal_path: "/wal/etcd-a-1.wal/wal".to_owned(),
            ..CopyDataRequest::default()
        };
        copy_once(host.root(), &request, true, blocked).expect_err("a file has disappeared");
        assert!(!Tree::open(&host.root().at("/srv/deleted")).expect("it").is_populated());
    }
}
