//! The checkout that the lab belongs to.

use std::path::{Path, PathBuf};

use crate::command::{self, command};

/// The directories of the Cargo workspaces. Each has a lock file that records the version.
pub(crate) const WORKSPACES: [&str; 3] = [".", "src/core/plugin/fuzz", "src/core/store/fuzz"];

/// Root of the workspace: two directories above this crate.
pub fn root() -> PathBuf {
    // Cargo passes the crate's current directory at run time. The checkout may have moved since the
    // build.
    let package = std::env::var("CARGO_MANIFEST_DIR")
        .ok()
        .filter(|path| path.ends_with("tests/lab"))
        .unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").to_owned());
    Path::new(&package)
        .ancestors()
        .nth(2)
        .expect("the crate lies in tests/lab of the workspace")
        .to_owned()
}

/// The output of a Git command in the checkout. `None` if it fails.
pub(crate) fn git(arguments: &[&str]) -> Option<String> {
    git_in(&root(), arguments)
}

/// The same in another checkout.
pub(crate) fn git_in(checkout: &Path, arguments: &[&str]) -> Option<String> {
    // The lab may run as root, and must leave the index to the checkout's owner.
    let mut git = command(&["git", "--no-optional-locks"]);
    command::output(git.args(arguments).current_dir(checkout)).ok()
}

/// The checked-out commit. `None` if there are uncommitted changes, or outside a Git repository.
pub fn commit() -> Option<String> {
    git(&["status", "--porcelain"]).filter(|changes| changes.trim().is_empty())?;
    Some(git(&["rev-parse", "HEAD"])?.trim().to_owned())
}
