//! Directories for snapshots on the machine that runs the provider.

use std::path::{Component, Path, PathBuf};

use model::Diagnostics;
use planner::backup::LocalDirectory;

/// The absolute path, with links and `..` resolved. The path need not exist.
pub(crate) fn resolve(path: &str) -> PathBuf {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.into());
    let mut resolved = PathBuf::new();
    for component in absolute.components() {
        if component == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(component);
            resolved = resolved.canonicalize().unwrap_or(resolved);
        }
    }
    resolved
}

/// Terragrunt runs the CLI in a copy of the module. With `--download-dir`, only its version file
/// identifies that copy.
fn is_in_cache(path: &Path) -> bool {
    path.ancestors().any(|directory| {
        directory.ends_with(".terragrunt-cache")
            || directory.join(".terragrunt-source-version").exists()
    })
}

/// Refuses a directory inside Terragrunt's cache.
pub(crate) fn check(local: &LocalDirectory) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    let directory = local.directory.as_deref().map(resolve);
    if let Some(directory) = directory.filter(|directory| is_in_cache(directory)) {
        diagnostics
            .error(
                LocalDirectory::DIRECTORY,
                "The snapshot directory is inside Terragrunt's cache",
                format!("It resolves to {}, which is deleted with the cache.", directory.display()),
            )
            .hint(
                "Set directory to an absolute path outside the cache, such as one built from \
                 get_terragrunt_dir(), or use an s3 block. Move existing snapshots out of the \
                 cache to keep them.",
            );
    }
    diagnostics
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_relative_path_starts_at_the_working_directory() {
        let current = std::env::current_dir().expect("a working directory");
        assert_eq!(resolve("./missing/../snapshots"), current.join("snapshots"));
    }

    #[test]
    fn finds_the_cache_under_any_name() {
        let root = tempfile::tempdir().expect("a directory");
        let download = root.path().join("download");
        fs::create_dir(&download).expect("a directory");
        fs::write(download.join(".terragrunt-source-version"), "").expect("a file");
        let is_cached = |path| is_in_cache(&resolve(&format!("{}/{path}", root.path().display())));
        assert!(is_cached(".terragrunt-cache/a/b/snapshots") && is_cached("download/snapshots"));
        assert!(!is_cached(".terragrunt-cache/a/b/../../../snapshots"));
    }
}
