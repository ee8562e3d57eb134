//! Users' keys and values. They are bytes, and may contain a terminal's control sequences.

use std::fmt::Write as _;

/// The size of a page of the database.
pub const PAGE_BYTES: u64 = 4096;

/// What etcd's own check of the quota adds for each key (`kvOverhead` in `quota.go`).
const KEY_OVERHEAD_BYTES: u64 = 256;

/// A key's content at some revision.
#[derive(Clone, PartialEq, Eq)]
pub struct Stored {
    pub value: Vec<u8>,
    pub has_lease: bool,
}

/// A put or a deletion.
#[derive(Clone, PartialEq, Eq)]
pub struct Change {
    pub revision: i64,
    pub key: Vec<u8>,
    /// `None` for a deletion.
    pub stored: Option<Stored>,
}

/// By how much a key and its value of this size can grow the database. A record can leave the rest
/// of its page unused.
pub fn growth_bytes(size_bytes: u64) -> u64 {
    size_bytes + size_bytes.min(PAGE_BYTES) + KEY_OVERHEAD_BYTES
}

/// Printable text, with `\xNN` for each other byte and `\\` for a backslash.
pub fn escape(bytes: &[u8]) -> String {
    let mut text = String::new();
    let push_bytes = |text: &mut String, bytes: &[u8]| {
        for byte in bytes {
            let _ = write!(text, "\\x{byte:02x}");
        }
    };
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '\\' => text.push_str("\\\\"),
                ' '..='~' => text.push(character),
                // Rust escapes control characters, and those that are invisible or reorder text.
                _ if character.escape_debug().len() == 1 => text.push(character),
                _ => push_bytes(&mut text, character.encode_utf8(&mut [0; 4]).as_bytes()),
            }
        }
        push_bytes(&mut text, chunk.invalid());
    }
    text
}

/// The inverse of [`escape`]. `None` if a backslash starts no escape sequence.
pub fn unescape(text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut rest = text;
    while let Some((plain, sequence)) = rest.split_once('\\') {
        bytes.extend(plain.bytes());
        if let Some(after) = sequence.strip_prefix('\\') {
            bytes.push(b'\\');
            rest = after;
        } else {
            let (digits, after) = sequence.strip_prefix('x')?.split_at_checked(2)?;
            bytes.extend(hex::decode(digits).ok()?);
            rest = after;
        }
    }
    bytes.extend(rest.bytes());
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_printable_text_is_kept_and_every_key_round_trips() {
        for (bytes, text) in [
            (&b"/a b/\"c\""[..], "/a b/\"c\""),
            ("/gr\u{fc}n".as_bytes(), "/gr\u{fc}n"),
            (b"\x1b[2J\n\x00\xff\\x", r"\x1b[2J\x0a\x00\xff\\x"),
            ("\u{9b}\u{202e}".as_bytes(), r"\xc2\x9b\xe2\x80\xae"),
        ] {
            assert_eq!(escape(bytes), text);
            assert_eq!(unescape(text).as_deref(), Some(bytes));
        }
        for invalid in [r"a\", r"\n", r"\x1", r"\xzz", "\\x\u{20ac}"] {
            assert_eq!(unescape(invalid), None, "{invalid}");
        }
    }
}
