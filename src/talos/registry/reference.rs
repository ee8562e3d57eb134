//! Repository names and image references.
//!
//! Unlike Docker, this parser requires the host, because tools disagree about the default registry.

use std::{fmt, str::FromStr};

use crate::digest::{Digest, DigestError};

/// The longest repository name, including the host, that all registries accept
/// (`distribution/reference`).
const MAX_NAME_BYTES: usize = 255;
/// Longest tag (distribution-spec, "Pulling manifests").
const MAX_TAG_BYTES: usize = 128;

/// A registry host and a name, such as `ghcr.io/siderolabs/installer`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Repository {
    host: String,
    name: String,
}

/// A repository with a tag, a digest, or both. With both, reads use the digest and writes use the
/// tag.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reference {
    repository: Repository,
    tag: Option<String>,
    digest: Option<Digest>,
}

/// The input is not a valid reference.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReferenceError {
    #[error("{text:?} must not start with a scheme; use the form host/name:tag")]
    Scheme { text: String },
    #[error(
        "{text:?} has no registry host; use a reference such as ghcr.io/{text} or \
         docker.io/library/{text}"
    )]
    NoHost { text: String },
    #[error(
        "{character:?}, character {position} of the {part} {text:?}, is invalid; expected {rule}"
    )]
    Character {
        /// "host", "name" or "tag".
        part: &'static str,
        text: String,
        character: char,
        /// The 1-based position in the part.
        position: usize,
        rule: &'static str,
    },
    #[error("the {part} of {text:?} is empty")]
    Empty {
        /// "name", "path component" or "tag".
        part: &'static str,
        text: String,
    },
    #[error("the {part} {text:?} has {length} characters; at most {limit} are allowed")]
    TooLong {
        /// "name" or "tag".
        part: &'static str,
        text: String,
        length: usize,
        limit: usize,
    },
    #[error(transparent)]
    Digest(#[from] DigestError),
    /// A repository was expected, but the input has a tag or digest.
    #[error("{text:?} must be only host/name, without a tag or digest")]
    NotBare { text: String },
}

impl Repository {
    /// The registry with its port, if any, such as `127.0.0.1:5000`.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The path after the host, such as `siderolabs/installer`.
    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn tagged(&self, tag: &str) -> Result<Reference, ReferenceError> {
        check_tag(tag)?;
        Ok(Reference { repository: self.clone(), tag: Some(tag.to_owned()), digest: None })
    }

    pub fn at(&self, digest: Digest) -> Reference {
        Reference { repository: self.clone(), tag: None, digest: Some(digest) }
    }
}

impl Reference {
    pub fn repository(&self) -> &Repository {
        &self.repository
    }

    pub fn tag(&self) -> Option<&str> {
        self.tag.as_deref()
    }

    pub fn digest(&self) -> Option<Digest> {
        self.digest
    }

    /// The name by which the manifest is read: the digest, else the tag, else `latest`.
    pub(crate) fn manifest_name(&self) -> String {
        match (&self.digest, &self.tag) {
            (Some(digest), _) => digest.to_string(),
            (None, Some(tag)) => tag.clone(),
            (None, None) => "latest".to_owned(),
        }
    }
}

impl FromStr for Repository {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        let reference: Reference = text.parse()?;
        if reference.tag.is_some() || reference.digest.is_some() {
            return Err(ReferenceError::NotBare { text: text.to_owned() });
        }
        Ok(reference.repository)
    }
}

impl FromStr for Reference {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        if text.contains("://") {
            return Err(ReferenceError::Scheme { text: text.to_owned() });
        }
        let (rest, digest) = match text.split_once('@') {
            Some((rest, digest)) => (rest, Some(digest.parse()?)),
            None => (text, None),
        };
        let (host, rest) = rest
            .split_once('/')
            .filter(|(host, _)| is_host(host))
            .ok_or_else(|| ReferenceError::NoHost { text: text.to_owned() })?;
        check_host(host)?;
        let (name, tag) = match rest.split_once(':') {
            Some((name, tag)) => (name, Some(tag)),
            None => (rest, None),
        };
        check_name(name, text, host.len() + 1)?;
        if let Some(tag) = tag {
            if tag.is_empty() {
                return Err(ReferenceError::Empty { part: "tag", text: text.to_owned() });
            }
            check_tag(tag)?;
        }
        Ok(Self {
            repository: Repository { host: host.to_owned(), name: name.to_owned() },
            tag: tag.map(str::to_owned),
            digest,
        })
    }
}

impl fmt::Display for Repository {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.host, self.name)
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.repository)?;
        if let Some(tag) = &self.tag {
            write!(formatter, ":{tag}")?;
        }
        if let Some(digest) = &self.digest {
            write!(formatter, "@{digest}")?;
        }
        Ok(())
    }
}

/// Docker's rule for distinguishing a host from the first path component.
fn is_host(text: &str) -> bool {
    text == "localhost" || text.contains(['.', ':'])
}

fn check_host(host: &str) -> Result<(), ReferenceError> {
    let allowed =
        |character: char| character.is_ascii_alphanumeric() || ".-:[]".contains(character);
    check_characters("host", host, allowed, "letters, digits, \".\", \"-\", and a port after \":\"")
}

/// Segments of `[a-z0-9]+` joined by one `.`, one or two `_`, or any number of `-`
/// (distribution-spec, "Pulling manifests").
fn check_name(name: &str, whole: &str, host_length: usize) -> Result<(), ReferenceError> {
    const RULE: &str =
        "lowercase letters and digits, separated by \".\", \"_\", \"__\", \"-\" or \"/\"";
    if name.is_empty() {
        return Err(ReferenceError::Empty { part: "name", text: whole.to_owned() });
    }
    if name.split('/').any(str::is_empty) {
        return Err(ReferenceError::Empty { part: "path component", text: whole.to_owned() });
    }
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    check_characters(
        "name",
        name,
        |character| {
            character.is_ascii_lowercase()
                || character.is_ascii_digit()
                || "._-/".contains(character)
        },
        RULE,
    )?;
    let bytes = name.as_bytes();
    for (index, &byte) in bytes.iter().enumerate() {
        if is_plain(byte) || byte == b'/' {
            continue;
        }
        let before = index.checked_sub(1).map(|index| bytes[index]);
        let after = bytes.get(index + 1).copied();
        let follows = match (before, byte) {
            (Some(before), _) if is_plain(before) => true,
            (Some(b'-'), b'-') => true,
            (Some(b'_'), b'_') => index >= 2 && is_plain(bytes[index - 2]),
            _ => false,
        };
        let is_followed = after.is_some_and(|after| {
            is_plain(after) || (after == byte && (byte == b'-' || byte == b'_'))
        });
        if !(follows && is_followed) {
            return Err(ReferenceError::Character {
                part: "name",
                text: name.to_owned(),
                character: char::from(byte),
                position: index + 1,
                rule: RULE,
            });
        }
    }
    let length = host_length + name.len();
    if length > MAX_NAME_BYTES {
        return Err(ReferenceError::TooLong {
            part: "name",
            text: name.to_owned(),
            length,
            limit: MAX_NAME_BYTES,
        });
    }
    Ok(())
}

fn check_tag(tag: &str) -> Result<(), ReferenceError> {
    const RULE: &str =
        "letters, digits and \"_\", and after the first character also \".\" and \"-\"";
    if tag.is_empty() {
        return Err(ReferenceError::Empty { part: "tag", text: tag.to_owned() });
    }
    check_characters(
        "tag",
        tag,
        |character| character.is_ascii_alphanumeric() || "_.-".contains(character),
        RULE,
    )?;
    if tag.starts_with(['.', '-']) {
        return Err(ReferenceError::Character {
            part: "tag",
            text: tag.to_owned(),
            character: char::from(tag.as_bytes()[0]),
            position: 1,
            rule: RULE,
        });
    }
    if tag.len() > MAX_TAG_BYTES {
        return Err(ReferenceError::TooLong {
            part: "tag",
            text: tag.to_owned(),
            length: tag.len(),
            limit: MAX_TAG_BYTES,
        });
    }
    Ok(())
}

fn check_characters(
    part: &'static str,
    text: &str,
    is_allowed: impl Fn(char) -> bool,
    rule: &'static str,
) -> Result<(), ReferenceError> {
    match text.chars().enumerate().find(|(_, character)| !is_allowed(*character)) {
        None => Ok(()),
        Some((index, character)) => Err(ReferenceError::Character {
            part,
            text: text.to_owned(),
            character,
            position: index + 1,
            rule,
        }),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn parsed(text: &str) -> (String, String, Option<String>, Option<Digest>) {
        let reference: Reference = text.parse().expect(text);
        assert_eq!(reference.to_string(), text);
        let Reference { repository, tag, digest } = reference;
        (repository.host, repository.name, tag, digest)
    }

    fn refusal(text: &str) -> String {
        text.parse::<Reference>().expect_err(text).to_string()
    }

    #[test]
    fn parses_references() {
        let (host, name, tag, digest) = parsed("ghcr.io/x/talos-frr-installer:v1.11.5");
        assert_eq!(host, "ghcr.io");
        assert_eq!(name, "x/talos-frr-installer");
        assert_eq!(tag.as_deref(), Some("v1.11.5"));
        assert_eq!(digest, None);
        let (host, name, tag, _) = parsed("127.0.0.1:5000/a__b/c--d:_.-");
        assert_eq!(host, "127.0.0.1:5000");
        assert_eq!(name, "a__b/c--d");
        assert_eq!(tag.as_deref(), Some("_.-"));
        let digest = Digest::of(b"");
        assert_eq!(parsed(&format!("[::1]:5000/a@{digest}")).3, Some(digest));
        assert_eq!(parsed(&format!("localhost/a:t@{digest}")).3, Some(digest));
    }

    #[test]
    fn names_the_invalid_character() {
        let text = refusal("ghcr.io/x/y:v1.12.0+frr");
        assert!(text.starts_with("'+', character 8 of the tag \"v1.12.0+frr\""), "{text}");
        let text = refusal("ghcr.io/x/Talos:v1");
        assert!(text.starts_with("'T', character 3 of the name \"x/Talos\""), "{text}");
        let text = refusal("ghcr.io/x/a..b:v1");
        assert!(text.starts_with("'.', character 4 of the name"), "{text}");
        let text = refusal("ghcr.io/x/a___b:v1");
        assert!(text.starts_with("'_', character 6 of the name"), "{text}");
        assert!(refusal("ghcr.io/-x").starts_with("'-', character 1 of the name"));
        assert!(refusal("ghcr.io/x-").starts_with("'-', character 2 of the name"));
        assert!(refusal("ghcr.io/x:-v").starts_with("'-', character 1 of the tag"));
        assert!(refusal("gh cr.io/x").starts_with("' ', character 3 of the host"));
    }

    #[test]
    fn names_the_missing_part() {
        assert!(refusal("siderolabs/installer:v1").contains("has no registry host"));
        assert!(refusal("https://ghcr.io/x").contains("scheme"));
        assert!(refusal("ghcr.io/x//y").contains("is empty"));
        assert!(refusal("ghcr.io/").contains("is empty"));
        assert!(refusal("ghcr.io/x:").contains("the tag of"));
        assert!(refusal("ghcr.io/x@sha256:1").contains("not a digest"));
        let long = "a".repeat(129);
        assert!(refusal(&format!("ghcr.io/x:{long}")).contains("129"));
    }

    #[test]
    fn a_repository_has_no_tag() {
        assert!("ghcr.io/x".parse::<Repository>().is_ok());
        assert_matches!("ghcr.io/x:v1".parse::<Repository>(), Err(ReferenceError::NotBare { .. }));
    }
}
