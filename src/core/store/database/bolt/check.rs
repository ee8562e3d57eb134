//! Checks the structure of a whole database, as `Tx.Check` does in bbolt.
//!
//! A checksum also matches a database that was corrupt when it was saved, and a data directory has
//! none. etcd would panic on a zeroed page only after the working data has been replaced.

use std::io;

use super::{
    file::Pages,
    page::{NodeRef, corrupt, number},
    tree::{BUCKET_HEADER_BYTES, Database, MAX_DEPTH},
};

/// The flag of a leaf's element whose value is a bucket.
const BUCKET_FLAG: u64 = 0x01;

type Visit<'a> = dyn FnMut(&[u8], &[u8], u64) -> io::Result<()> + 'a;

impl Database {
    /// Visits the bucket, the key and the value of every entry, in ascending order. Fails unless
    /// each page is intact and used once, and all keys are in order.
    pub(crate) fn check(
        &self,
        mut visit: impl FnMut(&[u8], &[u8], &[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut walk = Walk::new(&self.pages)?;
        let mut buckets = Vec::new();
        walk.page(self.pages.root()?, 0, &mut |name, value, flags| {
            if flags != BUCKET_FLAG || value.len() < BUCKET_HEADER_BYTES {
                return Err(corrupt("the list of buckets has another entry"));
            }
            buckets.push((name.to_vec(), value.to_vec()));
            Ok(())
        })?;
        for (name, header) in buckets {
            walk.previous.clear();
            walk.floor.clear();
            let mut entry = |key: &[u8], value: &[u8], flags| match flags {
                0 => visit(&name, key, value),
                _ => Err(corrupt("it has a nested bucket, which etcd never writes")),
            };
            match number(&header, 0, 8)? {
                0 => walk.node(&header[BUCKET_HEADER_BYTES..], 0, &mut entry)?,
                id => walk.page(id, 0, &mut entry)?,
            }
        }
        Ok(())
    }
}

struct Walk<'a> {
    pages: &'a Pages,
    /// One bit for each page.
    used: Vec<u64>,
    /// Page buffers that no level is using.
    spare: Vec<Vec<u8>>,
    /// The last key in a leaf of this bucket. bbolt has no empty keys.
    previous: Vec<u8>,
    /// The last key in a branch of this bucket, which no later key may precede.
    floor: Vec<u8>,
}

impl<'a> Walk<'a> {
    fn new(pages: &'a Pages) -> io::Result<Self> {
        let words = usize::try_from(pages.count().div_ceil(64)).map_err(io::Error::other)?;
        let used = vec![0; words];
        Ok(Self { pages, used, spare: Vec::new(), previous: Vec::new(), floor: Vec::new() })
    }

    fn page(&mut self, id: u64, depth: usize, visit: &mut Visit<'_>) -> io::Result<()> {
        if depth == MAX_DEPTH {
            return Err(corrupt("a branch leads to no leaf"));
        }
        let mut buffer = self.spare.pop().unwrap_or_default();
        let bytes = self.pages.read_bytes(id, &mut buffer)?;
        for id in (id..).take(bytes.len() / self.pages.page_bytes) {
            let word = &mut self.used[usize::try_from(id / 64).map_err(io::Error::other)?];
            if *word & (1 << (id % 64)) != 0 {
                return Err(corrupt("several branches share a page"));
            }
            *word |= 1 << (id % 64);
        }
        self.node(bytes, depth, visit)?;
        self.spare.push(buffer);
        Ok(())
    }

    fn node(&mut self, bytes: &[u8], depth: usize, visit: &mut Visit<'_>) -> io::Result<()> {
        let node = NodeRef::decode(bytes)?;
        if !node.is_leaf && node.elements.is_empty() {
            return Err(corrupt("a branch leads to no leaf"));
        }
        for element in node.elements {
            if element.key <= self.previous.as_slice() || element.key < self.floor.as_slice() {
                return Err(corrupt("its keys are out of order"));
            }
            if node.is_leaf {
                element.key.clone_into(&mut self.previous);
                visit(element.key, element.value, element.tag)?;
            } else {
                element.key.clone_into(&mut self.floor);
                self.page(element.tag, depth + 1, visit)?;
            }
        }
        Ok(())
    }
}
