//! The lines of a source of known hosts, which a pool parses once.
//!
//! A company's file can list 100,000 hosts, and an apply opens many connections. A file is read
//! again only when it has changed, as it does when another resource adds the key of a new machine.

use std::{collections::HashMap, fs, io, os::unix::fs::MetadataExt as _, path::Path, sync::Arc};

use aws_lc_rs::hmac;
use base64::{Engine, engine::general_purpose::STANDARD};
use formats::text::{decode, normalize};
use parking_lot::Mutex;

use super::{Marker, ReadError, glob};

pub(super) struct Line {
    /// Starts at 1.
    pub(super) number: usize,
    /// Whether it follows a literal `\n`, as in a CI variable that was pasted from JSON. It then
    /// only explains why a host is unknown.
    pub(super) is_escaped: bool,
    pub(super) marker: Marker,
    patterns: Vec<Pattern>,
    pub(super) key: String,
}

enum Pattern {
    Glob(String),
    Negated(String),
    /// HMAC-SHA1 of the name (`hostfile.c`, `host_hash`).
    Hashed {
        salt: Vec<u8>,
        hash: Vec<u8>,
    },
}

#[derive(PartialEq, Eq, Hash)]
enum Origin {
    File(Box<Path>),
    Text(String),
}

/// The inode, the size and the time of the last change of a file, if it exists.
type Version = Option<(u64, u64, i64, i64)>;

type Lines = Arc<[Line]>;

#[derive(Default)]
pub(crate) struct Sources(Mutex<HashMap<Origin, (Version, Lines)>>);

impl Sources {
    /// A missing file counts as empty.
    pub(super) fn file(&self, path: &Path) -> Result<Lines, ReadError> {
        let metadata = fs::metadata(path).ok();
        let version =
            metadata.map(|file| (file.ino(), file.len(), file.ctime(), file.ctime_nsec()));
        let origin = Origin::File(path.into());
        let mut sources = self.0.lock();
        if let Some((_, lines)) = sources.get(&origin).filter(|(known, _)| *known == version) {
            return Ok(Arc::clone(lines));
        }
        let lines = match input::read(path, input::TEXT_FILE_BYTES) {
            Ok(bytes) => parse(&decode(bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Lines::default(),
            Err(error) => return Err(ReadError { path: path.to_owned(), source: Arc::new(error) }),
        };
        sources.insert(origin, (version, Arc::clone(&lines)));
        Ok(lines)
    }

    pub(super) fn text(&self, text: &str) -> Lines {
        let mut sources = self.0.lock();
        let entry = sources.entry(Origin::Text(text.to_owned()));
        Arc::clone(&entry.or_insert_with(|| (None, parse(&normalize(text)))).1)
    }
}

/// As in OpenSSH, a line that cannot be read matches no host.
fn parse(text: &str) -> Lines {
    let mut lines = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        lines.extend(Line::parse(number, line, false));
        if line.contains("\\n") {
            let parts = line.split("\\n").map(|part| part.trim_start_matches('"'));
            lines.extend(parts.filter_map(|part| Line::parse(number, part, true)));
        }
    }
    lines.into()
}

impl Line {
    fn parse(number: usize, line: &str, is_escaped: bool) -> Option<Self> {
        let (first, rest) = line.trim().split_once([' ', '\t'])?;
        let (marker, (patterns, key)) = match first {
            "@cert-authority" => {
                (Marker::CertAuthority, rest.trim_start().split_once([' ', '\t'])?)
            }
            "@revoked" => (Marker::Revoked, rest.trim_start().split_once([' ', '\t'])?),
            _ if first.starts_with(['@', '#']) => return None,
            _ => (Marker::None, (first, rest)),
        };
        let patterns = patterns.split(',').filter_map(Pattern::parse).collect();
        Some(Self { number, is_escaped, marker, patterns, key: key.trim().to_owned() })
    }

    /// A matching negated pattern takes precedence.
    pub(super) fn matches(&self, name: &str) -> bool {
        let mut found = false;
        for pattern in &self.patterns {
            match pattern {
                Pattern::Negated(pattern) if glob(pattern, name) => return false,
                Pattern::Negated(_) => {}
                Pattern::Glob(pattern) => found |= glob(pattern, name),
                Pattern::Hashed { salt, hash } => {
                    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, salt);
                    found |= hmac::verify(&key, name.as_bytes(), hash).is_ok();
                }
            }
        }
        found
    }
}

impl Pattern {
    fn parse(text: &str) -> Option<Self> {
        if let Some(hashed) = text.strip_prefix("|1|") {
            let (salt, hash) = hashed.split_once('|')?;
            let (salt, hash) = (STANDARD.decode(salt).ok()?, STANDARD.decode(hash).ok()?);
            return Some(Self::Hashed { salt, hash });
        }
        Some(match text.strip_prefix('!') {
            Some(negated) => Self::Negated(negated.to_ascii_lowercase()),
            None => Self::Glob(text.to_ascii_lowercase()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_parsed_again_only_when_it_has_changed() {
        let directory = tempfile::tempdir().expect("a directory");
        let (path, sources) = (directory.path().join("known_hosts"), Sources::default());
        let read = || sources.file(&path).expect("a readable file");
        assert!(read().is_empty());
        fs::write(&path, "a ssh-ed25519 AAAA\n").expect("a writable directory");
        assert!(Arc::ptr_eq(&read(), &read()) && read()[0].matches("a"));
        fs::write(&path, "@revoked a ssh-ed25519 AAAA\n").expect("a writable directory");
        assert_eq!(read()[0].marker, Marker::Revoked);
    }
}
