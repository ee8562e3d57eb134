//! The layout of branch and leaf pages (`internal/common/page.go` in bbolt), in little-endian
//! order.

use std::io;

/// ID (8 bytes), flags (2), number of elements (2) and number of overflow pages (4).
pub(super) const HEADER_BYTES: usize = 16;
const ELEMENT_BYTES: usize = 16;

const BRANCH: u64 = 0x01;
const LEAF: u64 = 0x02;

pub(in crate::database) fn corrupt(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the database is corrupt: {why}"))
}

fn slice(bytes: &[u8], at: usize, length: usize) -> io::Result<&[u8]> {
    let found = bytes.get(at..).and_then(|rest| rest.get(..length));
    found.ok_or_else(|| corrupt("a field is outside its page"))
}

/// Reads an integer of `width` bytes.
pub(super) fn number(bytes: &[u8], at: usize, width: usize) -> io::Result<u64> {
    let mut padded = [0; 8];
    padded[..width].copy_from_slice(slice(bytes, at, width)?);
    Ok(u64::from_le_bytes(padded))
}

pub(super) fn length(bytes: &[u8], at: usize, width: usize) -> io::Result<usize> {
    usize::try_from(number(bytes, at, width)?).map_err(io::Error::other)
}

fn put(bytes: &mut Vec<u8>, number: u64, width: usize) -> io::Result<()> {
    let all = number.to_le_bytes();
    if all[width..].iter().any(|byte| *byte != 0) {
        return Err(corrupt("an element is too large for a page"));
    }
    bytes.extend_from_slice(&all[..width]);
    Ok(())
}

/// Where the last element of a node ends. `None` if its `first_page` does not describe that one.
pub(super) fn used_bytes(first_page: &[u8]) -> io::Result<Option<usize>> {
    let Some(last) = length(first_page, 10, 2)?.checked_sub(1) else {
        return Ok(Some(HEADER_BYTES));
    };
    let at = HEADER_BYTES + last * ELEMENT_BYTES;
    if at + ELEMENT_BYTES > first_page.len() {
        return Ok(None);
    }
    // The offset of its key, and the sizes of its key and of its value.
    let fields: &[usize] = if number(first_page, 8, 2)? == LEAF { &[4, 8, 12] } else { &[0, 4] };
    let size: io::Result<usize> =
        fields.iter().map(|field| length(first_page, at + field, 4)).sum();
    Ok(Some(at + size?))
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Element {
    pub(super) key: Vec<u8>,
    /// Empty in a branch.
    pub(super) value: Vec<u8>,
    /// The flags in a leaf, and the child's page ID in a branch.
    pub(super) tag: u64,
}

/// The content of a page and of its overflow pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Node {
    pub(super) is_leaf: bool,
    pub(super) elements: Vec<Element>,
}

/// An [`Element`] that is still in its page.
#[derive(Clone, Copy)]
pub(super) struct ElementRef<'a> {
    pub(super) key: &'a [u8],
    pub(super) value: &'a [u8],
    pub(super) tag: u64,
}

/// A [`Node`] whose keys and values are not copied.
pub(super) struct NodeRef<'a> {
    pub(super) is_leaf: bool,
    pub(super) elements: Vec<ElementRef<'a>>,
}

impl<'a> NodeRef<'a> {
    pub(super) fn decode(page: &'a [u8]) -> io::Result<Self> {
        let is_leaf = match number(page, 8, 2)? {
            LEAF => true,
            BRANCH => false,
            _ => return Err(corrupt("a page is neither a branch nor a leaf")),
        };
        let mut unclaimed_bytes = page.len();
        let element = |index: usize| -> io::Result<ElementRef<'a>> {
            let at = HEADER_BYTES + index * ELEMENT_BYTES;
            let field = |offset: usize| length(page, at + offset, 4);
            let (tag, offset, key_bytes, value_bytes) = if is_leaf {
                (number(page, at, 4)?, field(4)?, field(8)?, field(12)?)
            } else {
                (number(page, at + 8, 8)?, field(0)?, field(4)?, 0)
            };
            let (key, value) =
                slice(page, at + offset, key_bytes + value_bytes)?.split_at(key_bytes);
            // Otherwise a forged page could take 65,535 times its size in memory.
            unclaimed_bytes = unclaimed_bytes
                .checked_sub(key_bytes + value_bytes)
                .ok_or_else(|| corrupt("the elements of a page overlap"))?;
            Ok(ElementRef { key, value, tag })
        };
        let elements = (0..length(page, 10, 2)?).map(element).collect::<io::Result<_>>()?;
        Ok(Self { is_leaf, elements })
    }
}

impl Node {
    pub(super) fn decode(page: &[u8]) -> io::Result<Self> {
        let NodeRef { is_leaf, elements } = NodeRef::decode(page)?;
        let elements = elements.into_iter().map(|ElementRef { key, value, tag }| Element {
            key: key.to_vec(),
            value: value.to_vec(),
            tag,
        });
        Ok(Self { is_leaf, elements: elements.collect() })
    }

    /// Its encoded size in bytes, without padding.
    pub(super) fn size(&self) -> usize {
        let sizes = self.elements.iter();
        let sizes = sizes.map(|element| ELEMENT_BYTES + element.key.len() + element.value.len());
        HEADER_BYTES + sizes.sum::<usize>()
    }

    /// Encodes it as whole pages that start at `id`.
    pub(super) fn encode(&self, id: u64, page_bytes: usize) -> io::Result<Vec<u8>> {
        let pages = self.size().div_ceil(page_bytes);
        let mut bytes = Vec::with_capacity(pages * page_bytes);
        put(&mut bytes, id, 8)?;
        put(&mut bytes, if self.is_leaf { LEAF } else { BRANCH }, 2)?;
        put(&mut bytes, self.elements.len() as u64, 2)?;
        put(&mut bytes, pages as u64 - 1, 4)?;
        let mut data_at = HEADER_BYTES + self.elements.len() * ELEMENT_BYTES;
        for Element { key, value, tag } in &self.elements {
            // Relative to the element.
            let offset = (data_at - bytes.len()) as u64;
            let key_bytes = key.len() as u64;
            let value_bytes = value.len() as u64;
            let fields: &[(u64, usize)] = if self.is_leaf {
                &[(*tag, 4), (offset, 4), (key_bytes, 4), (value_bytes, 4)]
            } else {
                &[(offset, 4), (key_bytes, 4), (*tag, 8)]
            };
            for (number, width) in fields {
                put(&mut bytes, *number, *width)?;
            }
            data_at += key.len() + value.len();
        }
        for element in &self.elements {
            bytes.extend_from_slice(&element.key);
            bytes.extend_from_slice(&element.value);
        }
        bytes.resize(pages * page_bytes, 0);
        Ok(bytes)
    }
}
