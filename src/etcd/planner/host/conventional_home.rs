//! The programs that treat `/var/lib/etcd` as their own.
//!
//! For example, an operator has tried Debian's `etcd-server`, removed it, and created a cluster in
//! that directory. The routine clean-up `apt purge '~c'` then deletes the databases of all members.
//! `kubeadm reset` does the same.

use std::path::Path;

use formats::etcd::member::{CONVENTIONAL_HOME, HOME};

use crate::observation::facts::HostFacts;

/// Each path that shows such a program, with the command that deletes the directory. The package's
/// script exists until it is purged, also after `apt remove`.
const HAZARDS: [(&str, &str); 4] = [
    ("/var/lib/dpkg/info/etcd-server.postrm", "apt purge etcd-server"),
    ("/usr/bin/kubeadm", "kubeadm reset"),
    ("/usr/local/bin/kubeadm", "kubeadm reset"),
    ("/opt/bin/kubeadm", "kubeadm reset"),
];

/// The paths to observe.
pub(crate) fn evidence() -> [&'static str; 4] {
    HAZARDS.map(|(path, _)| path)
}

/// The command that would delete the directory on a host.
pub(crate) fn hazard(host: &HostFacts) -> Option<&'static str> {
    let found = HAZARDS.into_iter().find(|(path, _)| host.files.contains_key(*path));
    found.map(|(_, command)| command)
}

/// The `data_dir` into which a takeover can rename `data`, if that is not the default. It is the
/// conventional directory only if a disk is mounted there.
pub(crate) fn data_dir_beside(host: &HostFacts, data: &str) -> Option<String> {
    let disk = host.space(data)?;
    let mount = Path::new(&disk.mount_point);
    if disk.is_same_mount(host.space(HOME)?)? || !mount.is_absolute() {
        None
    } else if mount == CONVENTIONAL_HOME {
        Some(CONVENTIONAL_HOME.to_owned())
    } else {
        let is_usable =
            !mount.starts_with(CONVENTIONAL_HOME) && Path::new(data).parent()?.starts_with(mount);
        is_usable.then(|| mount.join("etcd-members").display().to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::facts::SpaceFact;

    #[test]
    fn the_data_of_a_takeover_stays_on_its_mount() {
        let chosen = |data: &str, mount_point: &str| {
            let space = [(data, mount_point), (HOME, "/")].map(|(path, mount_point)| {
                let mount_point = mount_point.to_owned();
                (path.to_owned(), SpaceFact { device: 1, mount_point, ..SpaceFact::default() })
            });
            data_dir_beside(
                &HostFacts {
                    space: std::collections::BTreeMap::from(space).into(),
                    ..HostFacts::default()
                },
                data,
            )
        };
        assert_eq!(chosen("/var/lib/etcd/default", "/"), None);
        assert_eq!(chosen("/srv/etcd", "/srv").as_deref(), Some("/srv/etcd-members"));
        assert_eq!(
            chosen("/var/lib/etcd/default", "/var/lib/etcd").as_deref(),
            Some(CONVENTIONAL_HOME)
        );
        assert_eq!(chosen("/srv/etcd", "/srv/etcd"), None);
    }
}
