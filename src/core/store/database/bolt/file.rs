//! The pages of a snapshot file, and its meta pages (`internal/common/meta.go` in bbolt).

use std::{
    fs::File,
    io::{self, Read},
    os::unix::fs::FileExt,
};

use aws_lc_rs::digest::{Context, SHA256};

use super::page::{HEADER_BYTES, Node, corrupt, length, number};

const MAGIC: u64 = 0xED0C_DAED;
const VERSION: u64 = 2;

/// Offsets in the meta record, which follows the page header.
const PAGE_SIZE_AT: usize = 8;
const ROOT_AT: usize = 16;
const FREE_LIST_AT: usize = 32;
const PAGE_COUNT_AT: usize = 40;
const TRANSACTION_AT: usize = 48;
const CHECKSUM_AT: usize = 56;

/// The page ID that tells bbolt to derive the free list.
const NO_FREE_LIST: u64 = u64::MAX;

type Meta = [u8; 64];

/// FNV-1a.
fn checksum(meta: &Meta) -> u64 {
    meta[..CHECKSUM_AT].iter().fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

fn read_meta(file: &File, page_at: usize) -> io::Result<Meta> {
    let mut meta = [0; 64];
    file.read_exact_at(&mut meta, (page_at + HEADER_BYTES) as u64)?;
    let found = [number(&meta, 0, 4)?, number(&meta, 4, 4)?, number(&meta, CHECKSUM_AT, 8)?];
    if found != [MAGIC, VERSION, checksum(&meta)] {
        return Err(corrupt("it is not in bbolt's format 2"));
    }
    Ok(meta)
}

pub(super) struct Pages {
    file: File,
    meta: Meta,
    pub(super) page_bytes: usize,
    /// The ID of the next new page.
    count: u64,
}

impl Pages {
    pub(super) fn new(file: File) -> io::Result<Self> {
        let first = read_meta(&file, 0)?;
        let page_bytes = length(&first, PAGE_SIZE_AT, 4)?;
        let second = read_meta(&file, page_bytes)?;
        let is_second = number(&second, TRANSACTION_AT, 8)? > number(&first, TRANSACTION_AT, 8)?;
        let meta = if is_second { second } else { first };
        let count = number(&meta, PAGE_COUNT_AT, 8)?;
        if page_bytes < 512 || count > file.metadata()?.len() / page_bytes as u64 {
            return Err(corrupt("it is shorter than its pages"));
        }
        Ok(Self { file, meta, page_bytes, count })
    }

    /// A file with only the meta pages of this one.
    pub(super) fn empty_copy(&self, file: File) -> io::Result<Self> {
        let mut metas = vec![0; 2 * self.page_bytes];
        self.file.read_exact_at(&mut metas, 0)?;
        file.write_all_at(&metas, 0)?;
        Ok(Self { file, count: 2, ..*self })
    }

    /// The page ID of the tree that lists the buckets.
    pub(super) fn root(&self) -> io::Result<u64> {
        number(&self.meta, ROOT_AT, 8)
    }

    pub(super) fn size_bytes(&self) -> u64 {
        self.offset(self.count)
    }

    fn offset(&self, id: u64) -> u64 {
        id * self.page_bytes as u64
    }

    pub(super) fn read(&self, id: u64) -> io::Result<Node> {
        let read = |pages: usize| {
            if id.saturating_add(pages as u64) > self.count {
                return Err(corrupt("a page is outside the file"));
            }
            let mut bytes = vec![0; pages * self.page_bytes];
            self.file.read_exact_at(&mut bytes, self.offset(id))?;
            Ok(bytes)
        };
        let first = read(1)?;
        // A running member may have reused the page for a part of a value, which has no header.
        if number(&first, 0, 8)? != id {
            return Err(corrupt("a page has another ID"));
        }
        match length(&first, 12, 4)? {
            0 => Node::decode(&first),
            overflow => Node::decode(&read(1 + overflow)?),
        }
    }

    /// Returns the ID of the new page.
    pub(super) fn append(&mut self, node: &Node) -> io::Result<u64> {
        let id = self.count;
        let bytes = node.encode(id, self.page_bytes)?;
        self.file.write_all_at(&bytes, self.offset(id))?;
        self.count += (bytes.len() / self.page_bytes) as u64;
        Ok(id)
    }

    /// Switches to a new root.
    pub(super) fn commit(mut self, root: u64) -> io::Result<WithoutChecksum> {
        for (at, value) in
            [(ROOT_AT, root), (FREE_LIST_AT, NO_FREE_LIST), (PAGE_COUNT_AT, self.count)]
        {
            self.meta[at..at + 8].copy_from_slice(&value.to_le_bytes());
        }
        let sum = checksum(&self.meta);
        self.meta[CHECKSUM_AT..].copy_from_slice(&sum.to_le_bytes());
        for id in [0, 1] {
            self.file.write_all_at(&self.meta, self.offset(id) + HEADER_BYTES as u64)?;
        }
        let size = self.offset(self.count);
        self.file.set_len(size)?;
        Ok(WithoutChecksum { file: self.file, size })
    }
}

/// A complete database, without the checksum that a snapshot ends in.
#[must_use = "etcdutl rejects a snapshot without its checksum"]
pub(crate) struct WithoutChecksum {
    file: File,
    size: u64,
}

impl WithoutChecksum {
    /// Appends the checksum. Returns the size without it, and the checksum in hex. The file is not
    /// synced, because an interrupted restore stages it again.
    pub(crate) fn append_checksum(self) -> io::Result<(u64, String)> {
        let Self { mut file, size } = self;
        let mut hash = Context::new(&SHA256);
        let mut chunk = vec![0; 256 << 10];
        // All other access is positional, so the file is read from its start.
        while let count @ 1.. = file.read(&mut chunk)? {
            hash.update(&chunk[..count]);
        }
        let sha256 = hash.finish();
        file.write_all_at(sha256.as_ref(), size)?;
        Ok((size, hex::encode(sha256)))
    }
}
