//! The paths in SSH settings.

use std::{
    env,
    path::{Path, PathBuf},
};

/// Expands a leading `~/` to the home directory.
pub fn expand_home(path: &str) -> PathBuf {
    let path = formats::text::line(path);
    let home = env::var_os("HOME").filter(|home| !home.is_empty());
    match (path.strip_prefix("~/"), home) {
        (Some(rest), Some(home)) => Path::new(&home).join(rest),
        _ => PathBuf::from(path),
    }
}

/// An absolute path, or one that starts with `~/.ssh`.
pub(super) fn portable(path: &Path) -> String {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    match absolute.strip_prefix(expand_home("~/.ssh")) {
        Ok(rest) => format!("~/.ssh/{}", rest.display()),
        Err(_) => absolute.display().to_string(),
    }
}
