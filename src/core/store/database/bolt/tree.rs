//! Reads buckets, and extends their B+ trees at the right edge.

use std::{collections::BTreeMap, fs::File, io, ops::ControlFlow, path::Path};

use super::{
    file::Pages,
    page::{Element, Node, corrupt, number},
};

/// A bucket's value starts with its root page ID and its sequence. If the ID is 0, its only page
/// follows.
pub(super) const BUCKET_HEADER_BYTES: usize = 16;

/// The depth limit, which stops the traversal of a cycle. No real tree is nearly as deep.
pub(super) const MAX_DEPTH: usize = 32;

/// A snapshot, or the database of a member.
pub struct Database {
    pub(super) pages: Pages,
    buckets: Vec<Element>,
}

impl Database {
    /// Opens a snapshot for appending.
    pub fn open(path: &Path) -> io::Result<Self> {
        Self::new(File::options().read(true).write(true).open(path)?)
    }

    /// Reads the list of buckets.
    pub fn new(file: File) -> io::Result<Self> {
        let pages = Pages::new(file)?;
        let mut buckets = Vec::new();
        Traversal::new(&pages).walk(pages.read(pages.root()?)?, 0, &mut |bucket| {
            buckets.push(bucket);
            Ok(())
        })?;
        Ok(Self { pages, buckets })
    }

    /// A database in `file` with the same buckets. [`Self::commit`] must replace all of them.
    pub(crate) fn empty_copy(&self, file: File) -> Self {
        Self { pages: self.pages.empty_copy(file), buckets: self.buckets.clone() }
    }

    /// Takes over the list of buckets from `other`. [`Self::commit`] must replace all of them,
    /// except those in `kept`, which keep their own content.
    pub(crate) fn take_buckets(&mut self, other: &Self, kept: &[&[u8]]) -> io::Result<()> {
        let mut buckets = other.buckets.clone();
        for name in kept {
            buckets[other.position(name)?] = self.buckets[self.position(name)?].clone();
        }
        self.buckets = buckets;
        Ok(())
    }

    /// The size of its pages. The file of a member is longer.
    pub fn size_bytes(&self) -> u64 {
        self.pages.size_bytes()
    }

    pub(crate) fn names(&self) -> Vec<Vec<u8>> {
        self.buckets.iter().map(|bucket| bucket.key.clone()).collect()
    }

    /// Visits the keys and values of a bucket in ascending order. Holds one page per level.
    pub(crate) fn visit(
        &self,
        bucket: &[u8],
        visit: &mut dyn FnMut(Vec<u8>, Vec<u8>) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut traversal = Traversal::new(&self.pages);
        traversal.walk(self.root(bucket)?, 0, &mut |element| visit(element.key, element.value))
    }

    fn position(&self, bucket: &[u8]) -> io::Result<usize> {
        let mut all = self.buckets.iter();
        let found = all.position(|element| {
            element.key == bucket && element.value.len() >= BUCKET_HEADER_BYTES
        });
        found.ok_or_else(|| corrupt("one of etcd's buckets is missing"))
    }

    fn root(&self, bucket: &[u8]) -> io::Result<Node> {
        let value = &self.buckets[self.position(bucket)?].value;
        match number(value, 0, 8)? {
            0 => Node::decode(&value[BUCKET_HEADER_BYTES..]),
            id => self.pages.read(id),
        }
    }

    /// Reads a whole bucket into memory.
    pub fn read(&self, bucket: &[u8]) -> io::Result<BTreeMap<Vec<u8>, Vec<u8>>> {
        let mut all = BTreeMap::new();
        self.visit(bucket, &mut |key, value| {
            all.insert(key, value);
            Ok(())
        })?;
        Ok(all)
    }

    /// Visits the keys and values of a bucket in descending order. Holds one page per level.
    pub fn visit_backwards(
        &self,
        bucket: &[u8],
        mut visit: impl FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> io::Result<()> {
        let mut traversal = Traversal::new(&self.pages);
        let mut levels = vec![self.root(bucket)?];
        while let Some(node) = levels.last_mut() {
            match (node.elements.pop(), node.is_leaf) {
                (None, _) => drop(levels.pop()),
                (Some(element), true) => {
                    if visit(&element.key, &element.value).is_break() {
                        break;
                    }
                }
                (Some(_), false) if levels.len() == MAX_DEPTH => {
                    return Err(corrupt("a branch leads to no leaf"));
                }
                (Some(child), false) => levels.push(traversal.read(child.tag)?),
            }
        }
        Ok(())
    }

    /// Continues a bucket after its last key.
    pub(crate) fn appender(&self, bucket: &[u8]) -> io::Result<Appender> {
        let mut levels = Vec::new();
        let mut node = self.root(bucket)?;
        while !node.is_leaf {
            // The last child is rewritten, and then added again.
            let child = if levels.len() < MAX_DEPTH { node.elements.pop() } else { None };
            let child = child.ok_or_else(|| corrupt("a branch leads to no leaf"))?;
            levels.push(node);
            node = self.pages.read(child.tag)?;
        }
        levels.push(node);
        levels.reverse();
        Ok(Appender { levels })
    }

    /// Replaces the content of buckets.
    pub(crate) fn commit<'a>(
        mut self,
        changed: impl IntoIterator<Item = (&'a [u8], Appender)>,
    ) -> io::Result<super::WithoutChecksum> {
        for (bucket, appender) in changed {
            let position = self.position(bucket)?;
            let root = appender.finish(&mut self.pages)?;
            let value = &mut self.buckets[position].value;
            value.truncate(BUCKET_HEADER_BYTES);
            value[..8].copy_from_slice(&root.to_le_bytes());
        }
        let mut buckets = Appender::empty();
        for bucket in self.buckets {
            buckets.add(&mut self.pages, 0, bucket)?;
        }
        let root = buckets.finish(&mut self.pages)?;
        self.pages.commit(root)
    }
}

/// One pass over a tree. It reads no more than the file has, because forged branches that share
/// their children would take exponential time.
struct Traversal<'a> {
    pages: &'a Pages,
    unread_bytes: u64,
}

impl<'a> Traversal<'a> {
    fn new(pages: &'a Pages) -> Self {
        Self { pages, unread_bytes: pages.size_bytes() }
    }

    fn read(&mut self, id: u64) -> io::Result<Node> {
        let node = self.pages.read(id)?;
        let size = node.size().max(self.pages.page_bytes) as u64;
        let rest = self.unread_bytes.checked_sub(size);
        self.unread_bytes = rest.ok_or_else(|| corrupt("several branches share a page"))?;
        Ok(node)
    }

    fn walk(
        &mut self,
        node: Node,
        depth: usize,
        visit: &mut dyn FnMut(Element) -> io::Result<()>,
    ) -> io::Result<()> {
        if node.is_leaf {
            return node.elements.into_iter().try_for_each(visit);
        }
        if depth == MAX_DEPTH {
            return Err(corrupt("a branch leads to no leaf"));
        }
        for child in &node.elements {
            let child = self.read(child.tag)?;
            self.walk(child, depth + 1, visit)?;
        }
        Ok(())
    }
}

/// The right edge of a tree that is being written. It holds about one page per level.
pub(crate) struct Appender {
    /// The leaf, and then its ancestors.
    levels: Vec<Node>,
}

impl Appender {
    pub(crate) fn empty() -> Self {
        Self { levels: vec![Node { is_leaf: true, elements: Vec::new() }] }
    }

    /// An appender that holds the whole content of a bucket.
    pub(crate) fn of(
        database: &mut Database,
        content: BTreeMap<Vec<u8>, Vec<u8>>,
    ) -> io::Result<Self> {
        let mut bucket = Self::empty();
        for (key, value) in content {
            bucket.push(database, key, value)?;
        }
        Ok(bucket)
    }

    /// An appender that holds a bucket of another database.
    pub(crate) fn copy(
        database: &mut Database,
        source: &Database,
        name: &[u8],
    ) -> io::Result<Self> {
        let mut bucket = Self::empty();
        source.visit(name, &mut |key, value| bucket.push(database, key, value))?;
        Ok(bucket)
    }

    /// The greatest key, and its value.
    pub(crate) fn last(&self) -> Option<(&[u8], &[u8])> {
        let last = self.levels.first()?.elements.last()?;
        Some((last.key.as_slice(), last.value.as_slice()))
    }

    /// Adds a key that is greater than all others.
    pub(crate) fn push(
        &mut self,
        database: &mut Database,
        key: Vec<u8>,
        value: Vec<u8>,
    ) -> io::Result<()> {
        if self.last().is_some_and(|(last, _)| last >= key.as_slice()) {
            return Err(corrupt("its keys are out of order"));
        }
        self.add(&mut database.pages, 0, Element { key, value, tag: 0 })
    }

    fn add(&mut self, pages: &mut Pages, level: usize, element: Element) -> io::Result<()> {
        if level == self.levels.len() {
            self.levels.push(Node { is_leaf: false, elements: Vec::new() });
        }
        let node = &mut self.levels[level];
        node.elements.push(element);
        // bbolt panics when it rebalances below a branch with a single child.
        let least = if node.is_leaf { 1 } else { 2 };
        if node.size() <= pages.page_bytes || node.elements.len() < 2 * least {
            return Ok(());
        }
        let full = Node {
            is_leaf: node.is_leaf,
            elements: node.elements.drain(..node.elements.len() - least).collect(),
        };
        self.write(pages, level, &full)
    }

    /// Writes a node of `level`, and adds it to its parent.
    fn write(&mut self, pages: &mut Pages, level: usize, node: &Node) -> io::Result<()> {
        let first = node.elements.first().ok_or_else(|| corrupt("a page is empty"))?;
        let child = Element { key: first.key.clone(), value: Vec::new(), tag: pages.append(node)? };
        self.add(pages, level + 1, child)
    }

    /// Writes the rest, and returns the page ID of the root.
    fn finish(mut self, pages: &mut Pages) -> io::Result<u64> {
        let mut level = 0;
        while level + 1 < self.levels.len() {
            let node = self.levels[level].clone();
            self.write(pages, level, &node)?;
            level += 1;
        }
        pages.append(&self.levels[level])
    }
}
