//! The root of the host's file system. All paths are resolved through it, so that tests can use a
//! temporary directory.

use std::path::{Component, Path, PathBuf};

use crate::{failure::Failed, proto::failure::Kind};

/// `/` on a host, a temporary directory in a test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Root(PathBuf);

impl Root {
    pub(crate) fn host() -> Self {
        Self(PathBuf::from("/"))
    }

    #[cfg(test)]
    pub(crate) fn below(directory: &Path) -> Self {
        Self(directory.to_owned())
    }

    /// Resolves a trusted path. Paths from requests must go through [`Root::checked_path`].
    pub(crate) fn at(&self, path: &str) -> PathBuf {
        self.0.join(path.trim_start_matches('/'))
    }

    /// The text of a system file such as `/etc/passwd`. The system reads these as bytes, so a name
    /// or a comment that is not UTF-8 must not hide the other lines.
    pub(crate) fn read_text(&self, path: &str) -> std::io::Result<String> {
        input::read(self.at(path), input::TEXT_FILE_BYTES)
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Validates and resolves a path from a request. It must be absolute, without `..` or repeated
    /// or trailing slashes, because the ledger identifies each file by a single path.
    pub(crate) fn checked_path(&self, path: &str) -> Result<PathBuf, Failed> {
        let is_normalized = path.len() > 1
            && path.starts_with('/')
            && !path.contains('\0')
            && Path::new(path)
                .components()
                .skip(1)
                .all(|part| matches!(part, Component::Normal(_)))
            && Path::new(path).components().collect::<PathBuf>().as_os_str().len() == path.len();
        if is_normalized {
            Ok(self.at(path))
        } else {
            Err(Failed::new(
                Kind::InvalidRequest,
                path,
                format!("{path} is not a normalized absolute path"),
            ))
        }
    }
}

/// The ancestors of a path, nearest first, excluding `/`.
pub(crate) fn parents(path: &str) -> impl Iterator<Item = &str> {
    let mut rest = path;
    std::iter::from_fn(move || {
        rest = rest.rsplit_once('/')?.0;
        (!rest.is_empty()).then_some(rest)
    })
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    #[test]
    fn accepts_only_normalized_absolute_paths() {
        let root = Root::below(Path::new("/tmp/x"));
        assert_eq!(
            root.checked_path("/etc/etcd/a").expect("a plain path"),
            Path::new("/tmp/x/etc/etcd/a")
        );
        for path in ["", "/", "etc", "/etc/../root", "/etc//a", "/etc/a/", "/etc/./a", "/a\0b"] {
            assert_error(root.checked_path(path), "not a normalized absolute path");
        }
    }

    #[test]
    fn lists_parents_nearest_first() {
        assert_eq!(parents("/a/b/c").collect::<Vec<_>>(), ["/a/b", "/a"]);
        assert_eq!(parents("/a").count(), 0);
    }
}
