//! Reads the local member's size limits, which a restored cluster must match.

use std::{collections::BTreeMap, path::Path};

use crate::files::bounded;

/// Keys of etcd's configuration file.
const KEYS: [&str; 2] = ["max-request-bytes", "quota-backend-bytes"];

/// The limits in bytes that the configuration file sets. Unset limits have etcd's defaults and are
/// omitted.
pub(super) fn read(configuration: &Path) -> BTreeMap<String, u64> {
    let text = bounded::read(configuration).map_or_default(|file| file.bytes);
    let text = String::from_utf8_lossy(&text);
    let of = |key: &str| {
        let mut lines = text.lines();
        let value = lines.find_map(|line| line.strip_prefix(key)?.strip_prefix(':'))?;
        Some((key.to_owned(), value.trim().parse().ok()?))
    };
    KEYS.iter().filter_map(|key| of(key)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_only_the_limits_that_are_set() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("etcd.yaml");
        std::fs::write(&path, "name: a\nquota-backend-bytes: 4294967296\nmax-request-bytes-x: 1\n")
            .expect("a file");
        assert_eq!(read(&path), [("quota-backend-bytes".to_owned(), 4_294_967_296)].into());
        assert_eq!(read(&directory.path().join("none")), BTreeMap::new());
    }
}
