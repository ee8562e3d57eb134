//! Reads from a snapshot whether authentication is enabled, without starting etcd on it.
//!
//! A snapshot is a bbolt database, whose layout is defined in bbolt's `page.go`, `meta.go` and `bucket.go`. etcdutl has
//! no command that prints the flag.

use std::{fs::File, os::unix::fs::FileExt as _, path::Path};

const MAGIC: u32 = 0xED0C_DAED;
const BRANCH: u16 = 0x01;
const LEAF: u16 = 0x02;

/// The size of a page header, of a page element and of a bucket header.
const HEADER_BYTES: usize = 16;

/// Limits for a damaged file. The tree of buckets and the bucket `auth` each hold a few small entries.
const MAX_PAGE_BYTES: u64 = 1 << 20;
const MAX_DEPTH: usize = 8;

/// Whether the snapshot proves that authentication is enabled (`UnsafeReadAuthEnabled` in etcd).
pub(super) fn is_enabled(snapshot: &Path) -> bool {
    flag(snapshot).is_some_and(|flag| flag == [1])
}

fn flag(snapshot: &Path) -> Option<Vec<u8>> {
    let file = File::open(snapshot).ok()?;
    let first = Meta::read(&file, 0)?;
    let second = Meta::read(&file, first.page_bytes)?;
    let meta = [first, second]
        .into_iter()
        .max_by_key(|meta| meta.transaction)?;
    let database = Database {
        file,
        page_bytes: meta.page_bytes,
    };
    let bucket = database.find(database.page(meta.root)?, b"auth")?;
    let page = match u64::from_ne_bytes(bytes(&bucket, 0)?) {
        // A small bucket is stored inside its parent.
        0 => bucket.get(HEADER_BYTES..)?.to_vec(),
        root => database.page(root)?,
    };
    database.find(page, b"authEnabled")
}

fn bytes<const N: usize>(data: &[u8], at: usize) -> Option<[u8; N]> {
    data.get(at..)?.first_chunk().copied()
}

fn length(data: &[u8], at: usize) -> Option<usize> {
    usize::try_from(u32::from_ne_bytes(bytes(data, at)?)).ok()
}

/// One of the two pages at the start of the file. The one with the later transaction is current.
struct Meta {
    page_bytes: u64,
    root: u64,
    transaction: u64,
}

impl Meta {
    fn read(file: &File, offset: u64) -> Option<Self> {
        let mut page = [0; 80];
        file.read_exact_at(&mut page, offset).ok()?;
        let meta = &page[HEADER_BYTES..];
        (u32::from_ne_bytes(bytes(meta, 0)?) == MAGIC).then_some(Self {
            page_bytes: u32::from_ne_bytes(bytes(meta, 8)?).into(),
            root: u64::from_ne_bytes(bytes(meta, 16)?),
            transaction: u64::from_ne_bytes(bytes(meta, 48)?),
        })
    }
}

struct Database {
    file: File,
    page_bytes: u64,
}

impl Database {
    /// A page with its overflow pages.
    fn page(&self, id: u64) -> Option<Vec<u8>> {
        let offset = id.checked_mul(self.page_bytes)?;
        let mut header = [0; HEADER_BYTES];
        self.file.read_exact_at(&mut header, offset).ok()?;
        let pages = u64::from(u32::from_ne_bytes(bytes(&header, 12)?)) + 1;
        let size = pages.checked_mul(self.page_bytes)?;
        let size = Some(size).filter(|size| *size <= MAX_PAGE_BYTES)?;
        let mut page = vec![0; usize::try_from(size).ok()?];
        self.file.read_exact_at(&mut page, offset).ok()?;
        Some(page)
    }

    /// The value of `key` in the tree whose root is `page`.
    fn find(&self, mut page: Vec<u8>, key: &[u8]) -> Option<Vec<u8>> {
        for _ in 0..MAX_DEPTH {
            let count = usize::from(u16::from_ne_bytes(bytes(&page, 10)?));
            let mut elements = (1..=count).filter_map(|index| page.get(index * HEADER_BYTES..));
            let child = match u16::from_ne_bytes(bytes(&page, 8)?) {
                LEAF => return elements.find_map(|element| value(element, key)),
                BRANCH => elements.rev().find_map(|element| child(element, key))?,
                _ => return None,
            };
            page = self.page(child)?;
        }
        None
    }
}

/// The value of a leaf element, if it has this key. Positions are relative to the element.
fn value(element: &[u8], key: &[u8]) -> Option<Vec<u8>> {
    let entry = element.get(length(element, 4)?..)?;
    let (own, rest) = entry.split_at_checked(length(element, 8)?)?;
    let value = rest.get(..length(element, 12)?)?;
    (own == key).then(|| value.to_vec())
}

/// The page of a branch element, if its first key is not above this one.
fn child(element: &[u8], key: &[u8]) -> Option<u64> {
    let first = element.get(length(element, 0)?..)?;
    let first = first.get(..length(element, 4)?)?;
    (first <= key).then_some(u64::from_ne_bytes(bytes(element, 8)?))
}
