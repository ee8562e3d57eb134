//! The pages of a snapshot file, and its meta pages (`internal/common/meta.go` in bbolt).

use std::{
    fs::File,
    io::{self, Read},
    ops::RangeInclusive,
    os::unix::fs::FileExt,
};

use aws_lc_rs::digest::{Context, SHA256};

use super::page::{HEADER_BYTES, Node, corrupt, length, number, used_bytes};

const MAGIC: u64 = 0xED0C_DAED;
const VERSION: u64 = 2;

/// Offsets in the meta record, which follows the page header.
const PAGE_SIZE_AT: usize = 8;
const ROOT_AT: usize = 16;
const FREE_LIST_AT: usize = 32;
const PAGE_COUNT_AT: usize = 40;
const TRANSACTION_AT: usize = 48;
const CHECKSUM_AT: usize = 56;

/// The flags in the header of a meta page.
const META_FLAGS: u64 = 0x04;

/// The page sizes at which the second meta page is searched (`getPageSizeFromSecondMeta`).
const PAGE_SIZE_BITS: RangeInclusive<u32> = 9..=24;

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

/// The meta record of the last complete transaction. A power cut can tear the page that was being
/// written, so one valid page is enough, as it is for bbolt.
fn current_meta(file: &File) -> io::Result<Meta> {
    let first = match read_meta(file, 0) {
        Ok(first) => first,
        Err(error) => {
            let mut seconds = PAGE_SIZE_BITS.filter_map(|bits| {
                let meta = read_meta(file, 1 << bits).ok()?;
                (number(&meta, PAGE_SIZE_AT, 4).ok()? == 1 << bits).then_some(meta)
            });
            return seconds.next().ok_or(error);
        }
    };
    match read_meta(file, length(&first, PAGE_SIZE_AT, 4)?) {
        Ok(second) if number(&second, TRANSACTION_AT, 8)? > number(&first, TRANSACTION_AT, 8)? => {
            Ok(second)
        }
        _ => Ok(first),
    }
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
        let meta = current_meta(&file)?;
        let page_bytes = length(&meta, PAGE_SIZE_AT, 4)?;
        let count = number(&meta, PAGE_COUNT_AT, 8)?;
        if page_bytes < 512 || count > file.metadata()?.len() / page_bytes as u64 {
            return Err(corrupt("it is shorter than its pages"));
        }
        Ok(Self { file, meta, page_bytes, count })
    }

    /// An empty file with the settings of this one. [`Self::commit`] writes its meta pages.
    pub(super) fn empty_copy(&self, file: File) -> Self {
        Self { file, count: 2, ..*self }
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

    pub(super) fn count(&self) -> u64 {
        self.count
    }

    pub(super) fn read(&self, id: u64) -> io::Result<Node> {
        Node::decode(self.read_bytes(id, &mut Vec::new())?)
    }

    /// Reads a page and its overflow pages into `buffer`, which only ever grows.
    pub(super) fn read_bytes<'a>(&self, id: u64, buffer: &'a mut Vec<u8>) -> io::Result<&'a [u8]> {
        let read = |buffer: &mut Vec<u8>, skipped: usize, pages: usize| {
            if id.saturating_add(pages as u64) > self.count {
                return Err(corrupt("a page is outside the file"));
            }
            buffer.resize(buffer.len().max(pages * self.page_bytes), 0);
            let rest = &mut buffer[skipped * self.page_bytes..pages * self.page_bytes];
            self.file.read_exact_at(rest, self.offset(id + skipped as u64))
        };
        read(buffer, 0, 1)?;
        // A running member may have reused the page for a part of a value, which has no header.
        if number(buffer, 0, 8)? != id {
            return Err(corrupt("a page has another ID"));
        }
        let pages = 1 + length(buffer, 12, 4)?;
        // One flipped bit would otherwise allocate gigabytes. bbolt may add one spare page.
        let used_bytes = used_bytes(&buffer[..self.page_bytes])?;
        if used_bytes.is_some_and(|used| pages > used / self.page_bytes + 1) {
            return Err(corrupt("a page is larger than its elements"));
        }
        read(buffer, 1, pages)?;
        Ok(&buffer[..pages * self.page_bytes])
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
            let header = [id, META_FLAGS].map(u64::to_le_bytes);
            self.file
                .write_all_at(&[header.as_flattened(), &self.meta].concat(), self.offset(id))?;
        }
        let size = self.offset(self.count);
        self.file.set_len(size)?;
        Ok(WithoutChecksum { file: self.file, size })
    }
}

/// A complete database, without the checksum that a snapshot ends in.
pub(crate) struct WithoutChecksum {
    file: File,
    size: u64,
}

impl WithoutChecksum {
    pub(crate) fn size_bytes(&self) -> u64 {
        self.size
    }

    /// Appends the checksum. Returns the size without it, and the checksum in hex.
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
