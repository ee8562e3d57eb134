//! Names and paths of a cluster on a host. Existing installations depend on them.

use crate::{
    host::permissions::PUBLIC,
    name::{Name, NodeKey},
    release::archive::Project,
    system_user,
};

pub use formats::etcd::member::{CONVENTIONAL_HOME, DRAIN_UNIT, HOME, owner};

/// Certificates and keys of members.
pub const TLS: &str = "/etc/etcd/ssl";
/// Directories that members share, with their modes.
pub const DIRECTORIES: [(&str, u32); 3] =
    [("/etc/etcd", PUBLIC), (TLS, PUBLIC), ("/etc/etcd/issuers", PUBLIC)];
/// The mode of [`HOME`]. Members can traverse it, but root owns it, so no member can replace a data
/// directory with a symlink.
pub const HOME_MODE: u32 = 0o711;
/// The group of all members, and the user of clusters that older releases created.
pub const GROUP: &str = "etcd";
pub use crate::pki::renewal::TIMER_HELPER;

/// The start of a command that runs etcdctl on a member's host.
pub(crate) fn etcdctl(cluster: &Name) -> String {
    format!("sudo {TIMER_HELPER} etcdctl {cluster} --")
}

/// `etcd-<cluster>`, shortened if it is too long: the user of the members of a new cluster.
pub fn user(cluster: &Name) -> String {
    system_user::shortened(format!("etcd-{cluster}"))
}

/// `etcd-<cluster>-<key>`: the member name, from which its other names derive.
pub fn member(cluster: &Name, key: &NodeKey) -> String {
    format!("etcd-{cluster}-{key}")
}

/// The member's systemd unit.
pub fn unit(cluster: &Name, key: &NodeKey) -> String {
    format!("{}.service", member(cluster, key))
}

/// The unit of the member's temporary peer proxy.
pub(crate) fn proxy_unit(cluster: &Name, key: &NodeKey) -> String {
    format!("peer-proxy-{}", unit(cluster, key))
}

/// The path of the users and roles that a restore keeps, and then the one that 0.8.0 used for every
/// `data_dir`, if it differs.
pub(crate) fn restored_rules(home: &str, cluster: &Name, key: &NodeKey) -> Vec<String> {
    let path = |home| format!("{home}/restore-{}.rules", member(cluster, key));
    let mut paths = vec![path(home), path(CONVENTIONAL_HOME)];
    paths.dedup();
    paths
}

/// The marker that lets the unit start without data while the member joins an existing cluster.
pub fn joining(cluster: &Name, key: &NodeKey) -> String {
    format!("/etc/etcd/{}-joins", member(cluster, key))
}

/// The cluster's systemd-tmpfiles rule. The name sorts before the operating system's rules.
pub fn tmpfiles_rule(cluster: &Name) -> String {
    format!("/etc/tmpfiles.d/00-etcd-{cluster}.conf")
}

/// Where the operating system keeps its rules for systemd-tmpfiles.
pub const VENDOR_TMPFILES: &str = "/usr/lib/tmpfiles.d";

/// Stem of the renewal timer and service of a role.
pub fn renewal(cluster: &Name, role: &str) -> String {
    format!("step-renew-{cluster}-{role}")
}

/// The directory for the binaries of a version.
pub fn binaries(version: &semver::Version) -> String {
    Project::Etcd.directory(version)
}

pub fn etcdutl(version: &semver::Version) -> String {
    format!("{}/etcdutl", binaries(version))
}

/// The path of the snapshot taken before a change to `version`.
pub fn kept(home: &str, cluster: &Name, version: &semver::Version) -> String {
    format!("{}{}.db", upgrade_snapshot_prefix(home, cluster, version), version.patch)
}

/// The prefix of the snapshots that a new one replaces. One is kept per minor version, so an
/// upgrade across several keeps its first snapshot.
pub fn upgrade_snapshot_prefix(home: &str, cluster: &Name, version: &semver::Version) -> String {
    format!("{home}/{cluster}-before-etcd-{}.{}.", version.major, version.minor)
}

/// Paths that show that an old member keeps its data in [`CONVENTIONAL_HOME`]: those of kubeadm
/// and of the packages.
pub fn old_data_paths() -> [String; 2] {
    ["member", "default/member"].map(|path| format!("{CONVENTIONAL_HOME}/{path}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cluster_name_gives_a_valid_user_name() {
        let of = |name: &str| user(&Name::parse(name).expect("a name"));
        assert_eq!(of("k8s"), "etcd-k8s");
        assert_eq!(of(&"a".repeat(27)), format!("etcd-{}", "a".repeat(27)));
        let long = "a".repeat(28);
        let one = of(&format!("{long}-1"));
        assert_eq!(one.len(), system_user::LONGEST);
        assert!(one.starts_with("etcd-aaaaaaaaaaaaaaaaaa-"), "{one}");
        assert_ne!(one, of(&format!("{long}-2")));
    }
}
