//! Names and paths of a cluster on a host, as today's users have them.

use crate::{
    host::permissions::PUBLIC,
    name::{Name, NodeKey},
    release::version,
    system_user,
};

pub use formats::member::{HOME, owner};

/// Certificates and keys of members.
pub const TLS: &str = "/etc/etcd/ssl";
/// Directories that members share, with their modes. Their service passes them and they are root's: no
/// member can put a link in the place of a data directory, its own or another's.
pub const DIRECTORIES: [(&str, u32); 4] = [
    (HOME, 0o711),
    ("/etc/etcd", PUBLIC),
    (TLS, PUBLIC),
    ("/etc/etcd/issuers", PUBLIC),
];
/// The group of all members, and the user of those of clusters that an older build made.
pub const GROUP: &str = "etcd";
pub use crate::pki::renewal::TIMER_HELPER;

/// The command that takes a resource off the host on which it runs, and keeps its data aside.
pub fn leave_command(owner: &str, id: &str) -> String {
    format!("sudo {TIMER_HELPER} leave {owner} {id}")
}

/// `etcd-<cluster>`, shortened if it is too long: the user of the members of a new cluster.
pub fn user(cluster: &Name) -> String {
    system_user::shortened(format!("etcd-{cluster}"))
}

/// `etcd-<cluster>-<key>`: name of the member, stem of everything else.
pub fn member(cluster: &Name, key: &NodeKey) -> String {
    format!("etcd-{cluster}-{key}")
}

/// Its unit.
pub fn unit(cluster: &Name, key: &NodeKey) -> String {
    format!("{}.service", member(cluster, key))
}

/// Where the snapshot lies that it is restored from.
pub(crate) fn restored(cluster: &Name, key: &NodeKey) -> String {
    format!("{HOME}/restore-{}.db", member(cluster, key))
}

/// Its configuration.
pub fn configuration(cluster: &Name, key: &NodeKey) -> String {
    format!("/etc/etcd/{}-conf.yaml", member(cluster, key))
}

/// A file that lets its unit start without data, while it joins a cluster that exists.
pub fn joining(cluster: &Name, key: &NodeKey) -> String {
    format!("/etc/etcd/{}-joins", member(cluster, key))
}

/// Its cluster's rule for systemd-tmpfiles. The name sorts before those of the operating system's rules.
pub fn tmpfiles_rule(cluster: &Name) -> String {
    format!("/etc/tmpfiles.d/00-etcd-{cluster}.conf")
}

/// Where the operating system keeps its rules for systemd-tmpfiles.
pub const VENDOR_TMPFILES: &str = "/usr/lib/tmpfiles.d";

/// Path of a certificate of it, without the ending.
pub fn certificate_stem(cluster: &Name, key: &NodeKey, role: &str) -> String {
    format!("{TLS}/{}-{role}", member(cluster, key))
}

/// Stem of the renewal timer and service of a role.
pub fn renewal(cluster: &Name, role: &str) -> String {
    format!("step-renew-{cluster}-{role}")
}

/// Directory of the programs of a version.
pub fn programs(version: &semver::Version) -> String {
    format!("/opt/etcd/{version}")
}

/// What the links begin with that units start their versions by.
pub(crate) const PROGRAM: &str = "/opt/bin/etcd-";

/// Where the snapshot lies that was taken before members ran a version.
pub fn kept(cluster: &Name, version: &semver::Version) -> String {
    format!("{}{}.db", kept_before(cluster, version), version.patch)
}

/// What the paths of those begin with that it replaces. One stays for each minor version: an upgrade over several keeps its first.
pub fn kept_before(cluster: &Name, version: &semver::Version) -> String {
    format!(
        "{HOME}/{cluster}-before-etcd-{}.{}.",
        version.major, version.minor
    )
}

/// The link that units start a version by, and where it leads.
pub fn link(version: &semver::Version) -> (String, String) {
    let program = format!("{}/etcd", programs(version));
    (format!("{PROGRAM}{version}"), program)
}

/// The directories of programs, with those above them that are made for them.
pub fn program_directories(version: &semver::Version) -> Vec<String> {
    let step = format!("/opt/step/{}", version::STEP);
    let own = ["/opt", "/opt/bin", "/opt/etcd", "/opt/step"].map(str::to_owned);
    own.into_iter().chain([programs(version), step]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cluster_has_a_user_that_can_be_made() {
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
