//! Where the controller keeps archives and images.

use std::{
    env, fs,
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _},
    path::{Path, PathBuf},
};

use rustix::{
    fs::{Access, access},
    process::geteuid,
};

const NAME: &str = "terraform-provider-etcd";

/// `$XDG_CACHE_HOME/terraform-provider-etcd`, or the same under `~/.cache`. CI jobs often have no
/// writable home, and then get a directory in `$TMPDIR`.
pub fn directory() -> Option<PathBuf> {
    let set = |name: &str| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let base = set("XDG_CACHE_HOME").or_else(|| Some(set("HOME")?.join(".cache")));
    choose(base, &env::temp_dir())
}

fn choose(base: Option<PathBuf>, temporary: &Path) -> Option<PathBuf> {
    base.map(|base| base.join(NAME))
        .filter(|path| is_writable(path))
        .or_else(|| private_directory(temporary))
}

/// Whether a directory is writable, or can be created.
fn is_writable(path: &Path) -> bool {
    let existing = path.ancestors().find(|path| path.exists()).unwrap_or_else(|| Path::new("."));
    existing.is_dir() && access(existing, Access::WRITE_OK | Access::EXEC_OK).is_ok()
}

/// This user's own cache directory below `temporary`. Its name is predictable, so that runs share
/// it. Another user may therefore have created it.
fn private_directory(temporary: &Path) -> Option<PathBuf> {
    let user = geteuid().as_raw();
    let path = temporary.join(format!("{NAME}-{user}"));
    let _ = fs::DirBuilder::new().mode(0o700).create(&path);
    let found = fs::symlink_metadata(&path).ok()?;
    (found.is_dir() && found.uid() == user && found.mode() & 0o777 == 0o700).then_some(path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn falls_back_to_a_temporary_directory_that_no_other_user_can_write() {
        let (home, temporary) = (tempfile::tempdir(), tempfile::tempdir());
        let (home, temporary) = (home.expect("a directory"), temporary.expect("a directory"));
        let (home, temporary) = (home.path(), temporary.path());
        assert_eq!(choose(Some(home.join("a")), temporary), Some(home.join("a").join(NAME)));
        // Permissions would not stop root.
        fs::write(home.join("file"), "").expect("a file");
        let fallback = choose(Some(home.join("file")), temporary).expect("a fallback");
        assert_eq!(fallback.parent(), Some(temporary));
        assert_eq!(choose(None, temporary).as_ref(), Some(&fallback));
        fs::set_permissions(fallback, fs::Permissions::from_mode(0o777)).expect("a mode");
        assert_eq!(choose(None, temporary), None);
    }
}
