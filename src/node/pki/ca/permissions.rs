//! Owners and modes of the files of a CA.
//!
//! All are root's: step-ca can replace none. It runs as a user of its own, and what it signs with is open to the group
//! of that user. The keys of the root and of the provisioner are not.

use std::{
    fs::{self, Metadata},
    os::unix::fs::MetadataExt,
    path::Path,
};

use formats::ca::user;

use super::{CONFIGURATION, INTERMEDIATE, PROVISIONER_KEY, ROOT};
use crate::{
    failure::Failed,
    files::{atomic, ownership::Ids, record, root::Root},
    system::account,
};

/// Directories below that of the CA, itself included, with their modes.
const DIRECTORIES: [(&str, u32); 4] = [
    ("", 0o755),
    ("certs", 0o755),
    ("config", 0o755),
    ("secrets", 0o710),
];

/// Files that are written once, with their modes.
pub(super) const FILES: [(&str, u32); 8] = [
    (ROOT, 0o444),
    (INTERMEDIATE, 0o444),
    (CONFIGURATION, CONFIGURATION_MODE),
    (PROVISIONER_KEY, 0o400),
    ("secrets/root_ca_key", 0o400),
    ("secrets/root_password", 0o400),
    ("secrets/intermediate_ca_key", 0o440),
    ("secrets/intermediate_password", 0o440),
];

/// Mode of ca.json.
pub(super) const CONFIGURATION_MODE: u32 = 0o440;

/// Group of the user that runs step-ca; `None` where there is no such user yet.
pub(super) fn group(root: &Root, directory: &str) -> Option<u32> {
    account::user(root, &user(directory)).map(|user| user.gid)
}

/// Whether a mode opens a path to the service and to no other user.
fn is_for_service(mode: u32) -> bool {
    mode & 0o070 != 0 && mode.trailing_zeros() >= 3
}

/// Owner and group that a path with this mode should have.
pub(super) fn ids(mode: u32, service: Option<u32>) -> Ids {
    let own = record::root_ids();
    match service {
        Some(gid) if is_for_service(mode) => Ids { gid, ..own },
        _ => own,
    }
}

/// Makes the directories that are missing.
pub(super) fn make_directories(place: &Path, service: Option<u32>) -> Result<(), Failed> {
    for (sub, mode) in DIRECTORIES {
        let path = place.join(sub);
        fs::create_dir_all(&path).map_err(|error| Failed::io("making", &path, &error))?;
        atomic::protect_directory(&path, ids(mode, service), mode)?;
    }
    Ok(())
}

/// Gives the files that are there back to root, and opens to the service what it reads.
pub(super) fn protect(place: &Path, service: Option<u32>) -> Result<(), Failed> {
    for (name, mode) in FILES {
        let path = place.join(name);
        let is_wrong =
            |found: Metadata| is_exposed(&found, mode, service) || is_closed(&found, mode, service);
        if fs::symlink_metadata(&path).is_ok_and(is_wrong) {
            atomic::protect_file(&path, ids(mode, service), mode)?;
        }
    }
    Ok(())
}

/// What is there of the CA in `directory` and is not root's, is closed to root, or is more open to
/// others than it should be. Paths are those of the host.
pub(crate) fn exposed(root: &Root, directory: &str) -> Vec<String> {
    found(root, directory, is_exposed)
}

/// What is there and step-ca cannot read.
pub(crate) fn closed(root: &Root, directory: &str) -> Vec<String> {
    found(root, directory, is_closed)
}

fn found(
    root: &Root,
    directory: &str,
    is_wrong: fn(&Metadata, u32, Option<u32>) -> bool,
) -> Vec<String> {
    let service = group(root, directory);
    let all = DIRECTORIES.iter().chain(&FILES);
    all.filter(|(name, mode)| {
        let found = fs::symlink_metadata(root.at(directory).join(name));
        found.is_ok_and(|found| is_wrong(&found, *mode, service))
    })
    .map(|(name, _)| match *name {
        "" => directory.to_owned(),
        name => format!("{directory}/{name}"),
    })
    .collect()
}

fn is_exposed(found: &Metadata, mode: u32, service: Option<u32>) -> bool {
    let (is, own) = (found.mode(), record::root_ids());
    let is_open_to_group = is_for_service(mode) && is & 0o070 != 0;
    let is_known_group = found.gid() == own.gid || Some(found.gid()) == service;
    found.uid() != own.uid
        || is & 0o077 & !mode != 0
        || mode & 0o500 & !is != 0
        || (is_open_to_group && !is_known_group)
}

fn is_closed(found: &Metadata, mode: u32, service: Option<u32>) -> bool {
    let is_in_group = Some(found.gid()) == service;
    let granted = if is_in_group {
        found.mode() >> 3
    } else {
        found.mode()
    };
    (is_for_service(mode) && !is_in_group) || (mode >> 3) & 0o7 & !granted != 0
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::test_host::TestHost;

    const PLACE: &str = "/etc/step-ca";

    /// A host with a whole CA and the user of its service.
    fn host() -> TestHost {
        let host = TestHost::new();
        let own = record::root_ids();
        let table = host.read("/etc/passwd");
        let row = format!("step-ca:x:1:{}::/:/bin/false\n", own.gid);
        host.write("/etc/passwd", &format!("{table}{row}"));
        let place = host.root().at(PLACE);
        make_directories(&place, Some(own.gid)).expect("made");
        for (name, mode) in FILES {
            fs::write(place.join(name), "x").expect("written");
            set(&host, name, mode);
        }
        host
    }

    fn set(host: &TestHost, name: &str, mode: u32) {
        let path = host.root().at(PLACE).join(name);
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("set");
    }

    fn mend(host: &TestHost) {
        let (place, service) = (host.root().at(PLACE), group(host.root(), PLACE));
        make_directories(&place, service).expect("mended");
        protect(&place, service).expect("mended");
        assert_eq!(exposed(host.root(), PLACE), Vec::<String>::new());
        assert_eq!(closed(host.root(), PLACE), Vec::<String>::new());
    }

    fn below(names: &[&str]) -> Vec<String> {
        let path = |name: &&str| format!("{PLACE}/{name}");
        names.iter().map(path).collect()
    }

    #[test]
    fn what_others_may_read_is_found_and_closed() {
        let host = host();
        let found = || exposed(host.root(), PLACE);
        assert_eq!(found(), Vec::<String>::new());
        // What only root may do besides does no harm.
        set(&host, CONFIGURATION, 0o640);
        assert_eq!(found(), Vec::<String>::new());
        set(&host, "secrets/root_ca_key", 0o440);
        set(&host, "certs/root_ca.crt", 0o044);
        set(&host, "secrets", 0o711);
        let open = ["secrets", ROOT, "secrets/root_ca_key"];
        assert_eq!(found(), below(&open));
        mend(&host);
    }

    #[test]
    fn what_was_roots_alone_is_opened_to_the_service_where_it_reads() {
        let host = host();
        let found = || closed(host.root(), PLACE);
        assert_eq!(found(), Vec::<String>::new());
        // As older builds left it.
        set(&host, "secrets", 0o700);
        set(&host, CONFIGURATION, 0o400);
        set(&host, "secrets/intermediate_ca_key", 0o400);
        let names = ["secrets", CONFIGURATION, "secrets/intermediate_ca_key"];
        assert_eq!(found(), below(&names));
        assert_eq!(exposed(host.root(), PLACE), Vec::<String>::new());
        mend(&host);
        // A user that is gone reads nothing.
        host.write("/etc/passwd", "");
        assert_eq!(found().len(), 4);
    }

    #[test]
    fn public_files_that_were_closed_are_opened_again() {
        let host = host();
        set(&host, "certs", 0o700);
        set(&host, ROOT, 0o400);
        assert_eq!(closed(host.root(), PLACE), below(&["certs", ROOT]));
        mend(&host);
    }
}
