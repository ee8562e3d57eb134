//! Reuses the parsed ledger while its files have the same content.
//!
//! The ledger grows with the number of resources on a host, and a refresh needs it once for each of
//! them. Both files are read on every call, so the result is never stale.

use std::sync::Arc;

use parking_lot::Mutex;

use super::{COPY, FILE, FORMAT, Ledger};
use crate::files::root::Root;

/// The text that was parsed last, and the result.
static LAST: Mutex<Option<(Vec<u8>, Arc<Ledger>)>> = Mutex::new(None);

/// The ledger, if it is valid and equal to its copy.
pub(super) fn intact(root: &Root) -> Option<Arc<Ledger>> {
    let read = |path| input::read(root.at(path), input::TEXT_FILE_BYTES).ok();
    let text = read(FILE)?;
    if text != read(COPY)? {
        return None;
    }
    // Held while parsing, so that concurrent callers parse only once.
    let mut last = LAST.lock();
    if let Some((known, ledger)) = last.as_ref()
        && *known == text
    {
        return Some(Arc::clone(ledger));
    }
    let ledger = serde_json::from_slice::<Ledger>(&text).ok();
    let ledger = Arc::new(ledger.filter(|ledger| ledger.format <= FORMAT)?);
    *last = Some((text, Arc::clone(&ledger)));
    Some(ledger)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{proto::failure::Kind, test_host::TestHost};

    #[test]
    fn every_edit_of_the_files_is_seen() {
        let host = TestHost::new();
        let mut ledger = Ledger::load(host.root()).expect("a new ledger");
        ledger.owner_mut("etcd_cluster/a", "1").expect("an owner");
        ledger.save(host.root()).expect("saved");
        let current = || Ledger::current(host.root());
        assert_eq!(*current().expect("a ledger"), ledger);
        let replace = |old: &str, new: &str| {
            for path in [FILE, COPY] {
                host.write(path, &host.read(path).replace(old, new));
            }
        };

        // The size and the serial number stay the same.
        replace("etcd_cluster/a", "etcd_cluster/b");
        let edited = current().expect("a ledger");
        assert_eq!(edited.owners.keys().collect::<Vec<_>>(), ["etcd_cluster/b"]);

        replace("\"format\": 1", "\"format\": 2");
        let failed = current().expect_err("a newer format");
        assert_eq!(failed.0.kind(), Kind::NewerFormat);
    }
}
