//! What the fuzz targets share: a small database, and every reader of one.

use std::{fs, sync::LazyLock};

use store::database::{self, Database, Selection};
use tempfile::NamedTempFile;

/// The smallest page size, at which a few keys already need branches.
const PAGE_BYTES: usize = 512;

/// A put with a lease, and a deletion, which follow [`SNAPSHOT`].
pub const DELTA: &str = r#"{"begin":{"format":1,"timeline":"a.0","from":30,"to":32}}
{"put":{"revision":30,"key":"k30","created":30,"version":1,"lease":0,"value":"YWJj"}}
{"lease":{"id":7,"ttl_s":60}}
{"put":{"revision":31,"key":"k","created":31,"version":1,"lease":7,"value":"YQ=="}}
{"delete":{"revision":32,"key":{"base64":"azI="}}}
"end"
"#;

/// A database at revision 30, whose keys need several pages.
pub static SNAPSHOT: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let file = file_with(&empty_database());
    let mut delta = String::from(r#"{"begin":{"format":1,"timeline":"a.0","from":1,"to":30}}"#);
    for revision in 2..=30 {
        let put = serde_json::json!({"put": {
            "revision": revision, "key": format!("k{revision}"), "created": revision,
            "version": 1, "lease": 0, "value": "YWJj",
        }});
        delta += &format!("\n{put}");
    }
    delta += "\n\"end\"\n";
    database::replay(file.path(), delta.as_bytes(), 30).expect("a valid delta");
    fs::read(file.path()).expect("a file")
});

fn empty_database() -> Vec<u8> {
    let names = "alarm auth authRoles authUsers key lease members members_removed meta";
    let names: Vec<&str> = names.split(' ').collect();
    let leaf = |id: u64, count: u8| [&id.to_le_bytes()[..], &[2, 0, count, 0, 0, 0, 0, 0]].concat();
    let inline = [vec![0; 16], leaf(0, 0)].concat();
    let mut root = leaf(2, 9);
    let mut data = Vec::new();
    for (index, name) in names.iter().enumerate() {
        let offset = 16 * (names.len() - index) + data.len();
        let fields = [1, offset, name.len(), inline.len()];
        root.extend(fields.iter().flat_map(|field| (*field as u32).to_le_bytes()));
        data.extend([name.as_bytes(), &inline].concat());
    }
    root.extend(data);
    root.resize(PAGE_BYTES, 0);
    let mut meta = vec![0; 16];
    meta.extend([0xED0C_DAED, 2, PAGE_BYTES as u32, 0].map(u32::to_le_bytes).concat());
    // The root page, its sequence, the free list, the number of pages and the transaction.
    meta.extend([2, 0, u64::MAX, 3, 1].map(u64::to_le_bytes).concat());
    meta.resize(PAGE_BYTES, 0);
    let mut bytes = [meta.repeat(2), root].concat();
    repair_checksums(&mut bytes);
    bytes
}

/// Whoever forges a backup can also compute the checksums of its meta pages.
pub fn repair_checksums(bytes: &mut [u8]) {
    for page in bytes.as_chunks_mut::<PAGE_BYTES>().0.iter_mut().take(2) {
        let fnv = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        let checksum = page[16..72].iter().fold(0xcbf2_9ce4_8422_2325, fnv);
        page[72..80].copy_from_slice(&checksum.to_le_bytes());
    }
}

fn file_with(bytes: &[u8]) -> NamedTempFile {
    let file = NamedTempFile::new().expect("a temporary file");
    fs::write(file.path(), bytes).expect("a writable file");
    file
}

/// Runs each reader. They may fail, but must neither panic nor hang.
pub fn read(snapshot: &[u8], deltas: &[u8], target: i64) {
    let file = file_with(snapshot);
    let Ok(database) = Database::open(file.path()) else { return };
    let _ = database.summary();
    let _ = database.rules();
    let copy = file_with(snapshot);
    let _ = Database::open(copy.path()).and_then(|copy| copy.prepare(None, Some(600)));
    if let Ok(mut selection) = Selection::of_snapshot(&database, |_| true, |_| {}) {
        let _ = selection.advance(&database, deltas, target, |_| true, |_| {});
    }
    if database::recover(file.path(), deltas, target, |_| {}).is_ok() {
        let recovered = Database::open(file.path()).expect("a recovery writes a database");
        let _ = recovered.prepare_for_manual_use(true);
    }
}
