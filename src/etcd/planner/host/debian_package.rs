//! Debian's package `etcd-server`, which treats `/var/lib/etcd` as its own.
//!
//! Its `postrm` deletes that directory on a purge, and its `postinst` sets the mode 0700 on every
//! upgrade. For example, a cluster of that package is taken over with the default `data_dir`, and
//! `apt purge etcd-server` then deletes the databases of all members.

use std::path::Path;

use formats::etcd::member::HOME;

use crate::observation::facts::HostFacts;

/// This script exists until the package is purged, also after `apt remove`.
pub const PURGE_SCRIPT: &str = "/var/lib/dpkg/info/etcd-server.postrm";

/// A `data_dir` that the package does not touch.
pub const SAFE_DATA_DIR: &str = "/var/lib/etcd-members";

pub(crate) fn is_on(host: &HostFacts) -> bool {
    host.files.contains_key(PURGE_SCRIPT)
}

/// A `data_dir` outside the package's directory, to which a takeover can rename `data`.
pub(crate) fn safe_data_dir(host: &HostFacts, data: &str) -> Option<String> {
    let disk = host.space(data)?;
    if disk.is_same_mount(host.space(SAFE_DATA_DIR)?)? {
        return Some(SAFE_DATA_DIR.to_owned());
    }
    let mount = Path::new(&disk.mount_point);
    let is_usable = mount.is_absolute()
        && !mount.starts_with(HOME)
        && Path::new(data).parent()?.starts_with(mount);
    is_usable.then(|| mount.join("etcd-members").display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::facts::SpaceFact;

    #[test]
    fn the_data_leaves_the_directory_of_the_package_but_not_its_mount() {
        let chosen = |data: &str, mount_point: &str| {
            let space = [(data, mount_point), (SAFE_DATA_DIR, "/")].map(|(path, mount_point)| {
                let mount_point = mount_point.to_owned();
                (path.to_owned(), SpaceFact { device: 1, mount_point, ..SpaceFact::default() })
            });
            safe_data_dir(
                &HostFacts {
                    space: std::collections::BTreeMap::from(space).into(),
                    ..HostFacts::default()
                },
                data,
            )
        };
        assert_eq!(chosen("/var/lib/etcd/default", "/").as_deref(), Some(SAFE_DATA_DIR));
        assert_eq!(chosen("/srv/etcd", "/srv").as_deref(), Some("/srv/etcd-members"));
        assert_eq!(chosen("/var/lib/etcd/default", "/var/lib/etcd"), None);
        assert_eq!(chosen("/srv/etcd", "/srv/etcd"), None);
    }
}
