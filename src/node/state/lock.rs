//! Locks that are released when their holder exits: `flock` on a file that names the holder.

use std::{
    collections::HashMap,
    fs::{self, DirBuilder, File, OpenOptions, Permissions},
    io::{self, Seek, Write},
    os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt},
    path::Path,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::{failure::Failed, files::root::Root, proto::failure::Kind};

/// It is cleared on reboot. Only root can access it, because any user who can open a file can also
/// lock it.
pub(crate) const DIRECTORY: &str = "/run/etcd-node/locks";

/// The lock on state that the host's resources share.
const HOST: &str = "host";

/// The host lock is only ever held briefly.
const HOST_WAIT: Duration = Duration::from_mins(1);

/// Long enough for a renewal to try each URL of a CA once.
pub(crate) const CERTIFICATE_WAIT: Duration = Duration::from_mins(1);

/// Locks are polled, because `flock` has no timeout.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The minimum wait, because a process that lists the locks holds each one briefly.
const MIN_WAIT: Duration = Duration::from_millis(100);

/// A held lock, which is released on drop.
#[derive(Debug)]
pub(crate) struct Lock(File);

impl Drop for Lock {
    fn drop(&mut self) {
        // Closing is not enough: between fork and exec, a child process has a copy of the
        // descriptor and so keeps the lock.
        let _ = self.0.unlock();
    }
}

/// The locks that one connection holds, by name, each with the token that acquired it.
#[derive(Debug, Default)]
pub(crate) struct HeldLocks(Mutex<HashMap<String, (String, Lock)>>);

impl HeldLocks {
    /// Acquires a lock. Returns `true` immediately if the same token already holds it.
    pub(crate) fn take(
        &self,
        root: &Root,
        name: &str,
        holder: &str,
        token: &str,
        wait: Duration,
    ) -> Result<bool, Failed> {
        if !token.is_empty() && self.has(name, token) {
            return Ok(true);
        }
        // Two resources that share this helper still exclude each other, because `flock`
        // distinguishes open files rather than processes.
        let lock = take(root, name, holder, wait)?;
        let mut held = self.0.lock();
        held.insert(name.to_owned(), (token.to_owned(), lock));
        Ok(false)
    }

    fn has(&self, name: &str, token: &str) -> bool {
        let held = self.0.lock();
        held.get(name).is_some_and(|(by, _)| by == token)
    }

    /// Releases a lock if this token holds it.
    pub(crate) fn release(&self, name: &str, token: &str) {
        if self.has(name, token) {
            self.0.lock().remove(name);
        }
    }
}

/// Acquires the lock on state that the host's resources share.
pub(crate) fn host(root: &Root, operator: &str) -> Result<Lock, Failed> {
    take(root, HOST, operator, HOST_WAIT)
}

/// Acquires a lock, waiting at most `wait`. Must be called from a blocking thread.
pub(crate) fn take(root: &Root, name: &str, holder: &str, wait: Duration) -> Result<Lock, Failed> {
    let plain = |character: char| character.is_ascii_alphanumeric() || "-_./".contains(character);
    if name.is_empty() || name.len() > 200 || !name.chars().all(plain) {
        return Err(Failed::invalid(name, format!("{name:?} is not a valid lock name")));
    }
    let directory = root.at(DIRECTORY);
    // Replace the slash with a character that no lock name contains.
    let path = directory.join(format!("{}.lock", name.replace('/', "@")));
    let deadline = Instant::now() + wait.max(MIN_WAIT);
    loop {
        match attempt(&directory, &path, holder) {
            Ok(Some(lock)) => return Ok(lock),
            Ok(None) if Instant::now() < deadline => pause(),
            Ok(None) => {
                let by = fs::read_to_string(&path).unwrap_or_default();
                let shown = if by.is_empty() { "another operation" } else { &by };
                let mut failed =
                    Failed::new(Kind::Locked, name, format!("{name} is locked by {shown}"))
                        .hint("Try again when that has ended. There is no lock file to remove.");
                failed.0.holder.clone_from(&by);
                return Err(failed);
            }
            // The directory was removed together with the host's last owner.
            Err(error) if error.kind() == io::ErrorKind::NotFound && Instant::now() < deadline => {
                pause();
            }
            Err(error) => return Err(Failed::io("locking", &path, &error)),
        }
    }
}

/// Returns `None` if another run holds the lock.
fn attempt(directory: &Path, path: &Path, holder: &str) -> io::Result<Option<Lock>> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    // Older versions left it world-readable.
    if fs::metadata(directory)?.mode() & 0o077 != 0 {
        fs::set_permissions(directory, Permissions::from_mode(0o700))?;
    }
    let mut file =
        OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
    match file.try_lock() {
        Ok(()) => {}
        Err(fs::TryLockError::WouldBlock) => return Ok(None),
        Err(fs::TryLockError::Error(error)) => return Err(error),
    }
    // If the file was removed together with the last owner, this lock excludes no other run.
    let same = fs::metadata(path).is_ok_and(|now| {
        file.metadata().is_ok_and(|own| (own.dev(), own.ino()) == (now.dev(), now.ino()))
    });
    if !same {
        return Ok(None);
    }
    file.set_len(0)?;
    file.rewind()?;
    file.write_all(holder.as_bytes())?;
    Ok(Some(Lock(file)))
}

/// Derives a lock name from a path.
pub(crate) fn name_of(what: &str, path: &str) -> String {
    let plain = |character: char| {
        if character.is_ascii_alphanumeric() || "-_./".contains(character) {
            character
        } else {
            '_'
        }
    };
    let path: String = path.chars().map(plain).collect();
    // Truncate from the front, because the end of a path is what distinguishes it.
    format!("{what}{}", &path[path.len().saturating_sub(150)..])
}

#[expect(clippy::disallowed_methods, reason = "`flock` has no deadline, and this thread may block")]
pub(crate) fn pause() {
    std::thread::sleep(POLL_INTERVAL);
}

/// The locks that are currently held, with their holders.
pub(crate) fn all(root: &Root) -> Vec<(String, String)> {
    let Ok(entries) = fs::read_dir(root.at(DIRECTORY)) else {
        return Vec::new();
    };
    let mut held: Vec<_> = entries
        .flatten()
        .filter(|entry| {
            File::open(entry.path()).is_ok_and(|file| {
                matches!(file.try_lock_shared(), Err(fs::TryLockError::WouldBlock))
            })
        })
        .map(|entry| {
            let name = entry.file_name().to_string_lossy().replace('@', "/");
            let holder = fs::read_to_string(entry.path()).unwrap_or_default();
            (name.trim_suffix(".lock").to_owned(), holder)
        })
        .collect();
    held.sort();
    held
}

/// Removes the files of free locks, and the directories if they are then empty. The caller holds
/// the host lock, whose file is removed last.
pub(crate) fn remove_files(root: &Root) {
    let directory = root.at(DIRECTORY);
    let Ok(entries) = fs::read_dir(&directory) else {
        return;
    };
    let own = directory.join(format!("{HOST}.lock"));
    for entry in entries.flatten().filter(|entry| entry.path() != own) {
        // The lock is held during the removal, so that no other run acquires it first.
        if let Ok(file) = File::open(entry.path())
            && file.try_lock().is_ok()
        {
            let _ = fs::remove_file(entry.path());
        }
    }
    let others = fs::read_dir(&directory).is_ok_and(|entries| entries.count() > 1);
    if !others {
        let _ = fs::remove_file(&own);
        let _ = fs::remove_dir(&directory);
        let _ = directory.parent().map(fs::remove_dir);
    }
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    #[test]
    fn a_duplicated_descriptor_does_not_keep_a_released_lock() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let lock = take(&root, "etcd_cluster/k8s", "ops", Duration::ZERO).expect("free");
        // Like the copy that a child has between fork and exec.
        let copy = lock.0.try_clone().expect("a copy");
        assert_error(take(&root, "etcd_cluster/k8s", "others", Duration::ZERO), "locked by ops");
        drop(lock);
        take(&root, "etcd_cluster/k8s", "others", Duration::ZERO).expect("free again");
        drop(copy);
    }

    #[test]
    fn a_held_lock_names_its_holder_until_it_is_released() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let held = HeldLocks::default();
        let lock = |holder: &str, token: &str| {
            let wait = Duration::from_millis(30);
            held.take(&root, "etcd_cluster/k8s", holder, token, wait)
        };
        assert!(!lock("apply by ops", "1").expect("free"));
        assert!(lock("apply by ops", "1").expect("ours already"));
        assert_error(lock("another apply", "2"), "locked by apply by ops");
        assert_error(lock("apply by ops", ""), "locked by apply by ops");
        // Two resources in one process have the same holder name, but still exclude each other.
        let failed = lock("apply by ops", "2").expect_err("taken by another change");
        assert_eq!(failed.0.kind(), Kind::Locked);
        assert_eq!(failed.0.holder, "apply by ops");
        assert_eq!(all(&root), [("etcd_cluster/k8s".to_owned(), "apply by ops".to_owned())]);
        held.release("etcd_cluster/k8s", "2");
        assert!(!all(&root).is_empty(), "another token cannot release it");
        held.release("etcd_cluster/k8s", "1");
        take(&root, "etcd_cluster/k8s", "another apply", Duration::ZERO).expect("free again");
        assert_eq!(all(&root), []);
    }

    #[test]
    fn only_root_can_open_a_lock() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let mode = || fs::metadata(root.at(DIRECTORY)).expect("there").mode() & 0o777;
        drop(host(&root, "ops").expect("free"));
        assert_eq!(mode(), 0o700);
        let open = Permissions::from_mode(0o755);
        fs::set_permissions(root.at(DIRECTORY), open).expect("the mode that older versions set");
        drop(host(&root, "ops").expect("free"));
        assert_eq!(mode(), 0o700);
    }

    #[test]
    fn a_name_derived_from_a_path_is_valid() {
        let name = name_of("certificate", &format!("/etc/é {}/a.crt", "x".repeat(300)));
        assert!(name.len() <= 200 && name.ends_with("/a.crt"));
        assert_eq!(name_of("certificate", "/etc/a.crt"), "certificate/etc/a.crt");
    }

    #[test]
    fn different_names_are_different_locks() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let _first = take(&root, "a/b", "one", Duration::ZERO).expect("free");
        let _second = take(&root, "a--b", "two", Duration::ZERO).expect("another lock");
        assert!(take(&root, "../b", "three", Duration::ZERO).is_ok(), "dots stay inside a name");
        assert_error(take(&root, "a b", "four", Duration::ZERO), "not a valid lock name");
    }

    #[test]
    fn a_waiter_relocks_after_the_lock_file_is_removed() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let path = root.at(DIRECTORY).join("host.lock");
        let first = host(&root, "first").expect("free");
        let removed = File::open(&path).expect("the lock file");
        let waiting = {
            let root = root.clone();
            std::thread::spawn(move || host(&root, "second"))
        };
        remove_files(&root);
        // The waiter may already have created a new file at that path.
        assert_eq!(removed.metadata().expect("its metadata").nlink(), 0);
        drop(first);
        let second = waiting.join().expect("no panic").expect("the lock that others see");
        assert_error(take(&root, HOST, "third", Duration::ZERO), "locked by second");
        drop(second);
    }

    #[test]
    fn cleanup_keeps_locks_that_others_hold() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let _other = take(&root, "etcd_cluster/b", "other", Duration::ZERO).expect("free");
        drop(take(&root, "etcd_cluster/a", "gone", Duration::ZERO).expect("free"));
        let _host = host(&root, "leaver").expect("free");
        remove_files(&root);
        let names: Vec<_> = all(&root).into_iter().map(|(name, _)| name).collect();
        assert_eq!(names, ["etcd_cluster/b", "host"]);
        assert!(!root.at(DIRECTORY).join("etcd_cluster@a.lock").exists());
    }
}
