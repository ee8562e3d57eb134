//! Mount points, and disks that are in /etc/fstab but not mounted.

use std::path::Path;

use crate::{failure::Failed, files::root::Root, proto::failure::Kind};

/// Fails if `path` is under an unmounted mount point. The next mount would hide the new directory
/// and expose older data.
pub(crate) fn check_mounted(root: &Root, path: &str) -> Result<(), Failed> {
    let read = |file| root.read_text(file).unwrap_or_default();
    // In a timer's sandbox, each writable directory is a mount point of its own.
    let of_host = Some(read("/proc/1/mounts")).filter(|table| !table.is_empty());
    let configured = read("/etc/fstab");
    let mounted = of_host.unwrap_or_else(|| read("/proc/self/mounts"));
    // The kernel lists a mount point with its symlinks resolved.
    let resolved = |path: &Path| {
        let path = root.at(&path.to_string_lossy());
        let existing = path.ancestors().find_map(|above| {
            Some(above.canonicalize().ok()?.join(path.strip_prefix(above).ok()?))
        });
        existing.unwrap_or(path)
    };
    let is_mounted = |point: &Path| {
        let point = resolved(point);
        mount_points(&mounted).any(|mounted| root.at(&mounted.to_string_lossy()) == point)
    };
    let directory = resolved(Path::new(path));
    let is_above = |point: &Path| {
        point.is_absolute() && point.parent().is_some() && directory.starts_with(resolved(point))
    };
    let Some(point) = mount_points(&configured).find(|point| is_above(point) && !is_mounted(point))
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

/// The mount point that `path` is under, or would be if it were created.
pub(crate) fn mount_point(root: &Root, path: &str) -> Option<String> {
    let table = root.read_text("/proc/self/mounts").ok()?;
    let existing = root.at(path).ancestors().find_map(|above| above.canonicalize().ok())?;
    let above = mount_points(&table)
        .filter_map(Path::to_str)
        .filter(|point| existing.starts_with(root.at(point)));
    above.max_by_key(|point| point.len()).map(str::to_owned)
}

/// The mount points of a table in fstab(5) format.
fn mount_points(table: &str) -> impl Iterator<Item = &Path> {
    let entries = table.lines().filter(|line| !line.trim_start().starts_with('#'));
    entries.filter_map(|line| line.split_whitespace().nth(1)).map(Path::new)
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;
    use crate::test_host::TestHost;

    #[test]
    fn rejects_a_directory_under_an_unmounted_disk() {
        let host = TestHost::new();
        host.write("/etc/fstab", "/dev/a / ext4\n#/dev/b /srv ext4\n/dev/c /srv/etcd/ xfs\n");
        assert_error(check_mounted(host.root(), "/srv/etcd/etcd-a-1"), "is not mounted");
        assert!(check_mounted(host.root(), "/srv/etcd-wal/etcd-a-1").is_ok());
        host.write("/proc/self/mounts", "/dev/c /srv/etcd xfs rw 0 0\n");
        assert!(check_mounted(host.root(), "/srv/etcd/etcd-a-1").is_ok());
    }

    #[test]
    fn follows_a_symlink_to_the_mount_point() {
        let host = TestHost::new();
        host.write("/etc/fstab", "nas:/a /mnt/backups nfs\n");
        host.write("/var/mnt/backups/file", "");
        std::os::unix::fs::symlink("var/mnt", host.root().at("/mnt")).expect("a symlink");
        let paths = ["/mnt/backups/etcd", "/var/mnt/backups/etcd"];
        for path in paths {
            assert_error(check_mounted(host.root(), path), "is not mounted");
        }
        host.write("/proc/self/mounts", "nas:/a /var/mnt/backups nfs rw 0 0\n");
        assert!(paths.iter().all(|path| check_mounted(host.root(), path).is_ok()));
    }

    #[test]
    fn a_latin1_comment_does_not_hide_fstab() {
        let host = TestHost::new();
        let table = b"# M\xfcller\n/dev/c /srv/etcd xfs\n";
        std::fs::write(host.root().at("/etc/fstab"), table).expect("a file");
        assert_error(check_mounted(host.root(), "/srv/etcd/etcd-a-1"), "is not mounted");
    }
}
