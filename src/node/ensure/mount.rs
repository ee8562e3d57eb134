//! Disks that should be mounted and are not.

use std::path::Path;

use crate::{failure::Failed, files::root::Root, proto::failure::Kind};

/// Refuses a directory below such a mount point: the next mount would hide it, and bring older data back.
pub(super) fn refuse_unmounted(root: &Root, path: &str) -> Result<(), Failed> {
    let read = |file| root.read_text(file).unwrap_or_default();
    let (wanted, mounted) = (read("/etc/fstab"), read("/proc/self/mounts"));
    let mut above = points(&wanted)
        .filter(|point| point.parent().is_some() && Path::new(path).starts_with(point));
    let Some(point) = above.find(|point| !points(&mounted).any(|mounted| mounted == *point)) else {
        return Ok(());
    };
    let point = point.display();
    let message =
        format!("{point} is in /etc/fstab and not mounted, and {path} belongs on that disk");
    Err(Failed::new(Kind::Conflict, path, message).hint(format!(
        "Run `mount {point}` on this host. If the disk is gone, take it out of /etc/fstab. Then apply again."
    )))
}

/// The second field of fstab(5).
fn points(table: &str) -> impl Iterator<Item = &Path> {
    let entries = table
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'));
    entries
        .filter_map(|line| line.split_whitespace().nth(1))
        .map(Path::new)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_host::TestHost;

    #[test]
    fn no_data_directory_is_made_below_a_disk_that_is_not_mounted() {
        let host = TestHost::new();
        host.write(
            "/etc/fstab",
            "/dev/a / ext4\n#/dev/b /srv ext4\n/dev/c /srv/etcd/ xfs\n",
        );
        assert!(refuse_unmounted(host.root(), "/srv/etcd/etcd-a-1").is_err());
        assert!(refuse_unmounted(host.root(), "/srv/etcd-wal/etcd-a-1").is_ok());
        host.write("/proc/self/mounts", "/dev/c /srv/etcd xfs rw 0 0\n");
        assert!(refuse_unmounted(host.root(), "/srv/etcd/etcd-a-1").is_ok());
    }

    #[test]
    fn a_latin1_comment_does_not_hide_fstab() {
        let host = TestHost::new();
        let table = b"# M\xfcller\n/dev/c /srv/etcd xfs\n";
        std::fs::write(host.root().at("/etc/fstab"), table).expect("a file");
        assert!(refuse_unmounted(host.root(), "/srv/etcd/etcd-a-1").is_err());
    }
}
