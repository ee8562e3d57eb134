//! The ownership and modes of a CA's files.
//!
//! Root owns all of them, so step-ca cannot replace any. step-ca runs as a dedicated user, whose
//! group can read the intermediate key but not the root key or the provisioner key.

use std::{
    fs::{self, Metadata},
    os::unix::fs::MetadataExt,
    path::Path,
};

use formats::pki::ca::user;

use super::{CONFIGURATION, INTERMEDIATE, PREVIOUS, PROVISIONER_KEY, REGISTER, REQUEST, ROOT};
use crate::{
    failure::Failed,
    files::{atomic, ownership::Ids, record, root::Root},
    system::account,
};

/// The CA's directory and its subdirectories, with their modes.
const DIRECTORIES: [(&str, u32); 4] =
    [("", 0o755), ("certs", 0o755), ("config", 0o755), ("secrets", 0o710)];

/// Its files, with their modes.
pub(super) const FILES: [(&str, u32); 11] = [
    (ROOT, 0o444),
    (INTERMEDIATE, 0o444),
    (REQUEST, 0o444),
    (CONFIGURATION, CONFIGURATION_MODE),
    (PREVIOUS, 0o400),
    (PROVISIONER_KEY, 0o400),
    ("secrets/root_ca_key", 0o400),
    ("secrets/root_password", 0o400),
    ("secrets/intermediate_ca_key", 0o440),
    ("secrets/intermediate_password", 0o440),
    (REGISTER, 0o600),
];

pub(super) const CONFIGURATION_MODE: u32 = 0o440;

/// The group of step-ca's user; `None` if the user does not exist yet.
pub(super) fn group(root: &Root, directory: &str) -> Option<u32> {
    account::user(root, &user(directory)).map(|user| user.gid)
}

/// Whether a mode grants access to the service's group but not to others.
fn is_for_service(mode: u32) -> bool {
    mode & 0o070 != 0 && mode.trailing_zeros() >= 3
}

/// The desired user and group of a path with this mode.
pub(super) fn ids(mode: u32, service: Option<u32>) -> Ids {
    let own = record::root_ids();
    match service {
        Some(gid) if is_for_service(mode) => Ids { gid, ..own },
        _ => own,
    }
}

/// Creates missing directories, and sets their ownership and modes.
pub(super) fn create_directories(place: &Path, service: Option<u32>) -> Result<(), Failed> {
    for (sub, mode) in DIRECTORIES {
        let path = place.join(sub);
        fs::create_dir_all(&path).map_err(|error| Failed::io("creating", &path, &error))?;
        atomic::protect_directory(&path, ids(mode, service), mode)?;
    }
    Ok(())
}

/// Repairs the ownership and modes of the existing files.
pub(super) fn protect(place: &Path, service: Option<u32>) -> Result<(), Failed> {
    for (name, mode) in FILES {
        let path = place.join(name);
        let is_wrong = |found: Metadata| {
            is_exposed(&found, mode, service) || is_unreadable(&found, mode, service)
        };
        if fs::symlink_metadata(&path).is_ok_and(is_wrong) {
            atomic::protect_file(&path, ids(mode, service), mode)?;
        }
    }
    Ok(())
}

/// The host paths in the CA that root does not own or cannot read, or whose permissions are too
/// open.
pub(crate) fn exposed(root: &Root, directory: &str) -> Vec<String> {
    paths_where(root, directory, is_exposed)
}

/// The host paths in the CA that step-ca cannot read.
pub(crate) fn unreadable(root: &Root, directory: &str) -> Vec<String> {
    paths_where(root, directory, is_unreadable)
}

fn paths_where(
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
    let actual = found.mode();
    let own = record::root_ids();
    let is_open_to_group = is_for_service(mode) && actual & 0o070 != 0;
    let is_known_group = found.gid() == own.gid || Some(found.gid()) == service;
    found.uid() != own.uid
        || actual & 0o077 & !mode != 0
        || mode & 0o500 & !actual != 0
        || (is_open_to_group && !is_known_group)
}

fn is_unreadable(found: &Metadata, mode: u32, service: Option<u32>) -> bool {
    let is_in_group = Some(found.gid()) == service;
    let granted = if is_in_group { found.mode() >> 3 } else { found.mode() };
    (is_for_service(mode) && !is_in_group) || (mode >> 3) & 0o7 & !granted != 0
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::test_host::TestHost;

    const PLACE: &str = "/etc/step-ca";

    /// A host with a complete CA and its service user.
    fn host() -> TestHost {
        let host = TestHost::new();
        let own = record::root_ids();
        let table = host.read("/etc/passwd");
        let row = format!("step-ca:x:1:{}::/:/bin/false\n", own.gid);
        host.write("/etc/passwd", &format!("{table}{row}"));
        let place = host.root().at(PLACE);
        create_directories(&place, Some(own.gid)).expect("created");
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

    fn repair(host: &TestHost) {
        let (place, service) = (host.root().at(PLACE), group(host.root(), PLACE));
        create_directories(&place, service).expect("repaired");
        protect(&place, service).expect("repaired");
        assert_eq!(exposed(host.root(), PLACE), Vec::<String>::new());
        assert_eq!(unreadable(host.root(), PLACE), Vec::<String>::new());
    }

    fn below(names: &[&str]) -> Vec<String> {
        let path = |name: &&str| format!("{PLACE}/{name}");
        names.iter().map(path).collect()
    }

    #[test]
    #[ignore = "needs root; runs in `cargo lab test`"]
    fn detects_and_repairs_exposed_files() {
        let host = host();
        let found = || exposed(host.root(), PLACE);
        assert_eq!(found(), Vec::<String>::new());
        // Extra permissions for root are harmless.
        set(&host, CONFIGURATION, 0o640);
        assert_eq!(found(), Vec::<String>::new());
        set(&host, "secrets/root_ca_key", 0o440);
        set(&host, "certs/root_ca.crt", 0o044);
        set(&host, "secrets", 0o711);
        let open = ["secrets", ROOT, "secrets/root_ca_key"];
        assert_eq!(found(), below(&open));
        repair(&host);
    }

    #[test]
    fn grants_the_service_access_to_root_only_files() {
        let host = host();
        let found = || unreadable(host.root(), PLACE);
        assert_eq!(found(), Vec::<String>::new());
        // The modes that older versions set.
        set(&host, "secrets", 0o700);
        set(&host, CONFIGURATION, 0o400);
        set(&host, "secrets/intermediate_ca_key", 0o400);
        let names = ["secrets", CONFIGURATION, "secrets/intermediate_ca_key"];
        assert_eq!(found(), below(&names));
        assert_eq!(exposed(host.root(), PLACE), Vec::<String>::new());
        repair(&host);
        // Without the service user, nothing is readable for it.
        host.write("/etc/passwd", "");
        assert_eq!(found().len(), 4);
    }

    #[test]
    fn repairs_unreadable_public_files() {
        let host = host();
        set(&host, "certs", 0o700);
        set(&host, ROOT, 0o400);
        assert_eq!(unreadable(host.root(), PLACE), below(&["certs", ROOT]));
        repair(&host);
    }
}
