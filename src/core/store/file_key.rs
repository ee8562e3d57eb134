//! The key of a single `age` file. Unlike an identity, it decrypts no other file.

use std::cell::Cell;

use age::{DecryptError, Decryptor, Identity, secrecy::ExposeSecret};
use age_core::format::{self, FILE_KEY_BYTES, Stanza};

use crate::{
    error::{Error, ErrorKind},
    identity::parse_identities,
};

/// The symmetric key that the header of one file wraps for its recipients. It must never be
/// printed.
#[derive(Clone)]
pub struct FileKey([u8; FILE_KEY_BYTES]);

impl FileKey {
    /// Unwraps the key from the first bytes of a file, with the content of an identity file.
    pub fn of(head: &[u8], identities: &str) -> Result<Self, Error> {
        let failed = |kind, why: String| Error::new(kind, "decrypting the backup", why);
        let identities = parse_identities(identities)
            .map_err(|error| failed(ErrorKind::WrongKey, error.to_string()))?;
        let recorder = Recorder { identities, key: Cell::new(None) };
        let file =
            Decryptor::new(head).map_err(|error| failed(ErrorKind::Damaged, error.to_string()))?;
        // This also verifies the header's MAC with the key.
        let opened = file.decrypt(std::iter::once(&recorder as &dyn Identity));
        opened.map_err(|error| failed(ErrorKind::WrongKey, error.to_string()))?;
        let key = recorder.key.get().map(Self);
        key.ok_or_else(|| failed(ErrorKind::WrongKey, "it has no file key".to_owned()))
    }

    /// Returns `None` for the wrong number of bytes.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    /// The secret bytes.
    pub fn expose(&self) -> &[u8] {
        &self.0
    }
}

/// A file key matches any stanza. The header's MAC then rejects every other file.
impl Identity for FileKey {
    fn unwrap_stanza(&self, _: &Stanza) -> Option<Result<format::FileKey, DecryptError>> {
        Some(Ok(format::FileKey::new(Box::new(self.0))))
    }
}

/// Keeps the key that one of the identities unwraps, which `age` does not expose otherwise.
struct Recorder {
    identities: Vec<Box<dyn Identity>>,
    key: Cell<Option<[u8; FILE_KEY_BYTES]>>,
}

impl Identity for Recorder {
    fn unwrap_stanza(&self, stanza: &Stanza) -> Option<Result<format::FileKey, DecryptError>> {
        let mut identities = self.identities.iter();
        let unwrapped = identities.find_map(|identity| identity.unwrap_stanza(stanza))?;
        Some(unwrapped.inspect(|key| self.key.set(Some(*key.expose_secret()))))
    }
}
