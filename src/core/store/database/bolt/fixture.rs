//! Databases for tests.

use std::fs;

use tempfile::NamedTempFile;

use super::page::{Element, Node};

/// The smallest page size, at which a few keys already need branches.
pub(crate) const PAGE_BYTES: usize = 512;

/// A database with etcd's buckets, all empty and inline.
pub(crate) fn empty_database() -> Vec<u8> {
    let leaf = |elements| Node { is_leaf: true, elements };
    let inline = leaf(Vec::new()).encode(0, 16).expect("a page");
    let names = "alarm auth authRoles authUsers key lease members members_removed meta";
    let buckets = names.split(' ').map(|name| Element {
        key: name.into(),
        value: [vec![0; 16], inline.clone()].concat(),
        tag: 1,
    });
    let mut meta = [0xED0C_DAED_u32, 2, 512, 0].map(u32::to_le_bytes).concat();
    // The root page, its sequence, the free list, the number of pages and the transaction.
    meta.extend([2, 0, u64::MAX, 3, 1].map(u64::to_le_bytes).concat());
    let fnv = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    let checksum = meta.iter().fold(0xcbf2_9ce4_8422_2325, fnv);
    let mut page = [vec![0; 16], meta, checksum.to_le_bytes().to_vec()].concat();
    page.resize(PAGE_BYTES, 0);
    let root = leaf(buckets.collect()).encode(2, PAGE_BYTES);
    [page.repeat(2), root.expect("a page")].concat()
}

pub(crate) fn file_with(bytes: &[u8]) -> NamedTempFile {
    let file = NamedTempFile::new().expect("a temporary file");
    fs::write(file.path(), bytes).expect("a writable file");
    file
}
