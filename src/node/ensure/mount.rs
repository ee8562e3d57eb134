//! Detects disks that are in /etc/fstab but not mounted.

use std::path::Path;

use crate::{failure::Failed, files::root::Root, proto::failure::Kind};

/// Fails if `path` is under an unmounted mount point. The next mount would hide the new directory
/// and expose older data.
pub(super) fn check_mounted(root: &Root, path: &str) -> Result<(), Failed> {
    let read = |file| root.read_text(file).unwrap_or_default();
    let (configured, mounted) = (read("/etc/fstab"), read("/proc/self/mounts"));
    let mut ancestors = mount_points(&configured)
        .filter(|point| point.parent().is_some() && Path::new(path).starts_with(point));
    let Some(point) =
        ancestors.find(|point| !mount_points(&mounted).any(|mounted| mounted == *point))
    else {
        return Ok(());
    };
    let point = point.display();
    let message = format!(
        "{point} is listed in /etc/fstab but is not mounted, and {path} belongs on that disk"
    );
    Err(Failed::new(Kind::Conflict, path, message).hint(format!(
        "Run `mount {point}` on this host, or remove it from /etc/fstab if the disk is lost. Then \
         apply again."
    )))
}

/// The mount points of a table in fstab(5) format.
fn mount_points(table: &str) -> impl Iterator<Item = &Path> {
    let entries = table.lines().filter(|line| !line.trim_start().starts_with('#'));
    entries.filter_map(|line| line.split_whitespace().nth(1)).map(Path::new)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_host::TestHost;

    #[test]
    fn rejects_a_directory_under_an_unmounted_disk() {
        let host = TestHost::new();
        host.write("/etc/fstab", "/dev/a / ext4\n#/dev/b /srv ext4\n/dev/c /srv/etcd/ xfs\n");
        assert!(check_mounted(host.root(), "/srv/etcd/etcd-a-1").is_err());
        assert!(check_mounted(host.root(), "/srv/etcd-wal/etcd-a-1").is_ok());
        host.write("/proc/self/mounts", "/dev/c /srv/etcd xfs rw 0 0\n");
        assert!(check_mounted(host.root(), "/srv/etcd/etcd-a-1").is_ok());
    }

    #[test]
    fn a_latin1_comment_does_not_hide_fstab() {
        let host = TestHost::new();
        let table = b"# M\xfcller\n/dev/c /srv/etcd xfs\n";
        std::fs::write(host.root().at("/etc/fstab"), table).expect("a file");
        assert!(check_mounted(host.root(), "/srv/etcd/etcd-a-1").is_err());
    }
}
