//! Decrypts etcd-ansible's `.enc` backups, which `openssl enc -aes-256-cbc -salt -pbkdf2 -iter
//! 100000` writes. The cipher is not authenticated: the snapshot's own checksum detects corruption.

use std::{
    io::{self, Cursor, Read},
    num::NonZeroU32,
};

use aws_lc_rs::{
    cipher::{AES_256, DecryptionContext, StreamingDecryptingKey, UnboundCipherKey},
    iv::FixedLength,
    pbkdf2::{self, PBKDF2_HMAC_SHA256},
};

use crate::error::{Error, ErrorKind};

/// A file starts with this, followed by a salt of 8 bytes.
const PREFIX: &[u8] = b"Salted__";
const ITERATIONS: NonZeroU32 = NonZeroU32::new(100_000).expect("not zero");
const KEY_BYTES: usize = 32;
const BLOCK_BYTES: usize = 16;
const CHUNK_BYTES: u64 = 256 << 10;

/// The magic number of bbolt, which follows the header of the first page.
const DATABASE_MAGIC: [u8; 4] = 0xED0C_DAED_u32.to_le_bytes();
const PAGE_HEADER_BYTES: usize = 16;

/// A blocking reader that decrypts a file as it arrives.
pub struct Salted<R> {
    sealed: R,
    /// `None` after the last block.
    key: Option<StreamingDecryptingKey>,
    opened: Cursor<Vec<u8>>,
}

fn failed(kind: ErrorKind, why: impl Into<String>) -> Error {
    Error::new(kind, "decrypting the backup", why)
}

impl<R: Read> Salted<R> {
    /// Reads the salt and derives the key.
    pub fn new(mut sealed: R, passphrase: &str) -> Result<Self, Error> {
        let mut header = [0; PREFIX.len() + 8];
        let read = sealed.read_exact(&mut header);
        read.map_err(|error| failed(ErrorKind::Damaged, error.to_string()))?;
        let salt = header.strip_prefix(PREFIX);
        let salt =
            salt.ok_or_else(|| failed(ErrorKind::Damaged, "`openssl enc` did not write it"))?;
        let mut derived = [0; KEY_BYTES + BLOCK_BYTES];
        pbkdf2::derive(PBKDF2_HMAC_SHA256, ITERATIONS, salt, passphrase.as_bytes(), &mut derived);
        let (key, iv) = derived.split_at(KEY_BYTES);
        let key = UnboundCipherKey::new(&AES_256, key).and_then(|key| {
            let context = DecryptionContext::Iv128(FixedLength::try_from(iv)?);
            StreamingDecryptingKey::cbc_pkcs7(key, context)
        });
        Ok(Self {
            sealed,
            key: Some(key.map_err(|error| failed(ErrorKind::Other, error.to_string()))?),
            opened: Cursor::default(),
        })
    }

    /// Checks that the passphrase decrypts the start of the file to that of a database.
    pub fn check(mut self) -> Result<(), Error> {
        let mut start = [0; PAGE_HEADER_BYTES + DATABASE_MAGIC.len()];
        let read = self.read_exact(&mut start);
        read.map_err(|error| failed(ErrorKind::Damaged, error.to_string()))?;
        if start.ends_with(&DATABASE_MAGIC) {
            return Ok(());
        }
        Err(failed(
            ErrorKind::WrongKey,
            "the passphrase is incorrect, or it is not an etcd snapshot",
        ))
    }

    /// Decrypts the next chunk. Returns false after the last one.
    fn refill(&mut self) -> io::Result<bool> {
        let Some(mut key) = self.key.take() else {
            return Ok(false);
        };
        let mut chunk = Vec::new();
        (&mut self.sealed).take(CHUNK_BYTES).read_to_end(&mut chunk)?;
        let mut opened = vec![0; chunk.len() + BLOCK_BYTES];
        let update = if chunk.is_empty() {
            key.finish(&mut opened)
        } else {
            let update = key.update(&chunk, &mut opened);
            self.key = Some(key);
            update
        };
        let update = update.map_err(|_| io::Error::other("the backup is truncated or corrupt"))?;
        let size = update.written().len();
        opened.truncate(size);
        self.opened = Cursor::new(opened);
        Ok(true)
    }
}

impl<R: Read> Read for Salted<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.opened.read(bytes)?;
            if count > 0 || bytes.is_empty() || !self.refill()? {
                return Ok(count);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first 20 bytes of a database and 30 bytes of 7, encrypted by OpenSSL 3 with the
    /// passphrase `sésame`.
    const SEALED: &str = "53616c7465645f5f3c32a2c84a0a4b3036cef37fd6f3810e2139b5eaef1f10906ad50bf1f\
                          4573fbd5fdacd051d9dc6ec89b0496f679467f9529d9e4bf31e7a4c61419b5993bf8556a3\
                          079455646e4158";

    fn open(sealed: &[u8], passphrase: &str) -> Result<Vec<u8>, ErrorKind> {
        let reader = || Salted::new(sealed, passphrase).map_err(|error| error.kind);
        reader()?.check().map_err(|error| error.kind)?;
        let mut content = Vec::new();
        reader()?.read_to_end(&mut content).map_err(|_| ErrorKind::Damaged)?;
        Ok(content)
    }

    #[test]
    fn decrypts_what_openssl_wrote() {
        let sealed = hex::decode(SEALED).expect("hex");
        let content = open(&sealed, "sésame").expect("the content");
        assert_eq!(content[20..], [7; 30]);
        assert_eq!(open(&sealed, "sesame"), Err(ErrorKind::WrongKey));
        for size in [0, 15, 17, sealed.len() - 1] {
            assert_eq!(open(&sealed[..size], "sésame"), Err(ErrorKind::Damaged), "{size}");
        }
        assert_eq!(open(&sealed[1..], "sésame"), Err(ErrorKind::Damaged));
    }
}
