//! Streaming encryption and decryption of `age` files, compatible with the `age` CLI.

use std::{
    io::{self, Read, Write},
    str::FromStr,
};

use age::{
    Decryptor, Encryptor, Recipient, pq,
    secrecy::ExposeSecret,
    stream::{StreamReader, StreamWriter},
    x25519,
};
use tokio::sync::mpsc;

use crate::{
    compression::decompressed,
    error::{Error, ErrorKind},
    file_key::FileKey,
    identity::{InvalidIdentity, parse_identities},
};

/// Why a string is not a valid recipient.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidRecipient(String);

fn recipients(texts: &[String]) -> Result<Vec<Box<dyn Recipient>>, InvalidRecipient> {
    let one = |text: &String| -> Result<Box<dyn Recipient>, InvalidRecipient> {
        if text.to_uppercase().contains("AGE-SECRET-KEY-") {
            // Never quote it, because it decrypts all backups.
            let why = "an entry is a secret key (AGE-SECRET-KEY-…), not a recipient. The key is \
                       now exposed in a configuration, so generate a new one and use its public \
                       key, which `age-keygen -y` prints";
            return Err(InvalidRecipient(why.to_owned()));
        }
        // The entry is not quoted, because it may be a line of another kind of private key.
        if !text.starts_with("age1") {
            let why = "an entry is not an age recipient. Use the public key (age1…) that \
                       `age-keygen` prints";
            return Err(InvalidRecipient(why.to_owned()));
        }
        #[expect(deprecated, reason = "Debian 12's age supports only X25519 recipients")]
        let classic = x25519::Recipient::from_str(text).map(|recipient| Box::new(recipient) as _);
        let modern = || pq::Recipient::from_str(text).map(|recipient| Box::new(recipient) as _);
        classic.or_else(|_| modern()).map_err(|_| {
            InvalidRecipient(format!(
                "\"{text}\" is not an age recipient. Use the public key (age1…) that `age-keygen` \
                 prints"
            ))
        })
    };
    texts.iter().map(one).collect()
}

/// Checks that each string is a recipient, and that they can be combined in one file.
pub fn check_recipients(texts: &[String]) -> Result<(), InvalidRecipient> {
    encryptor(texts).map(|_| ())
}

fn encryptor(texts: &[String]) -> Result<Encryptor, InvalidRecipient> {
    let recipients = recipients(texts)?;
    let all = recipients.iter().map(|recipient| &**recipient as &dyn Recipient);
    Encryptor::with_recipients(all).map_err(|error| InvalidRecipient(error.to_string()))
}

/// Generates an identity and its recipient, of a type that every version of `age` supports.
pub(crate) fn new_identity() -> (String, String) {
    #[expect(deprecated, reason = "Debian 12's age supports only X25519 identities")]
    let identity = x25519::Identity::generate();
    (identity.to_string().expose_secret().to_owned(), identity.to_public().to_string())
}

/// An identity that exists only in this process's memory.
pub struct Transient(pq::Identity);

impl Transient {
    /// Generates a new identity.
    pub fn generate() -> Self {
        Self(pq::Identity::generate())
    }

    /// The identity's public key.
    pub fn recipient(&self) -> String {
        self.0.to_public().to_string()
    }

    /// Decrypts a whole file. Fails if it was encrypted to another recipient or is corrupt.
    pub fn open(&self, sealed: &[u8]) -> Result<Vec<u8>, Error> {
        age::decrypt(&self.0, sealed).map_err(|error| {
            let kind = match error {
                age::DecryptError::NoMatchingKeys => ErrorKind::WrongKey,
                _ => ErrorKind::Damaged,
            };
            Error::new(kind, "decrypting", error.to_string())
        })
    }
}

/// Encrypts a small payload to all recipients.
pub fn seal(content: &[u8], recipients: &[String]) -> Result<Vec<u8>, Error> {
    let failed = |why: String| Error::new(ErrorKind::Other, "encrypting", why);
    let encryptor = encryptor(recipients).map_err(|error| failed(error.to_string()))?;
    let mut sealed = Vec::new();
    let written = encryptor.wrap_output(&mut sealed).and_then(|mut writer| {
        writer.write_all(content)?;
        writer.finish().map(|_| ())
    });
    written.map_err(|error| failed(error.to_string()))?;
    Ok(sealed)
}

/// Encrypts what is written to it and sends the result in parts. It blocks, so it needs its own
/// thread.
pub(crate) struct StreamEncryptor(StreamWriter<Parts>);

impl StreamEncryptor {
    /// Every part except the last has `part_size` bytes.
    pub(crate) fn new(
        recipients: &[String],
        part_size: usize,
        parts: mpsc::Sender<Vec<u8>>,
    ) -> Result<Self, Error> {
        let failed = |why: String| Error::new(ErrorKind::Other, "encrypting", why);
        let encryptor = encryptor(recipients).map_err(|error| failed(error.to_string()))?;
        let parts = Parts { part_size, part: Vec::new(), to: parts };
        let writer = encryptor.wrap_output(parts).map_err(|error| failed(error.to_string()))?;
        Ok(Self(writer))
    }

    /// Finalizes the file. Without this, readers reject it as truncated.
    pub(crate) fn finish(self) -> io::Result<()> {
        let mut parts = self.0.finish()?;
        parts.send_part()
    }
}

impl Write for StreamEncryptor {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

struct Parts {
    part_size: usize,
    part: Vec<u8>,
    to: mpsc::Sender<Vec<u8>>,
}

impl Parts {
    fn send_part(&mut self) -> io::Result<()> {
        let part = std::mem::take(&mut self.part);
        let sent = self.to.blocking_send(part);
        sent.map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe))
    }
}

impl Write for Parts {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.part.capacity() == 0 {
            self.part.reserve_exact(self.part_size);
        }
        let taken = bytes.len().min(self.part_size - self.part.len());
        self.part.extend_from_slice(&bytes[..taken]);
        if self.part.len() == self.part_size {
            self.send_part()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A blocking reader over a channel of chunks. An error ends the stream.
pub struct ChunkReader<P = Vec<u8>> {
    from: mpsc::Receiver<io::Result<P>>,
    piece: P,
    read: usize,
}

impl<P: Default> ChunkReader<P> {
    /// Wraps the receiving end of the channel.
    pub fn new(pieces: mpsc::Receiver<io::Result<P>>) -> Self {
        Self { from: pieces, piece: P::default(), read: 0 }
    }
}

impl<P: AsRef<[u8]>> Read for ChunkReader<P> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        while self.read == self.piece.as_ref().len() {
            match self.from.blocking_recv() {
                Some(piece) => {
                    self.piece = piece?;
                    self.read = 0;
                }
                None => return Ok(0),
            }
        }
        let rest = &self.piece.as_ref()[self.read..];
        let taken = rest.len().min(bytes.len());
        bytes[..taken].copy_from_slice(&rest[..taken]);
        self.read += taken;
        Ok(taken)
    }
}

/// Passes `content` to `sink` in pieces, until it ends or `sink` returns `false`. Blocks.
pub fn copy_in_chunks(
    mut content: impl Read,
    mut sink: impl FnMut(Vec<u8>) -> bool,
) -> io::Result<()> {
    const PIECE_BYTES: usize = 256 << 10;
    loop {
        let mut piece = Vec::with_capacity(PIECE_BYTES);
        let count = (&mut content).take(PIECE_BYTES as u64).read_to_end(&mut piece)?;
        if count == 0 || !sink(piece) {
            return Ok(());
        }
    }
}

/// A blocking reader that decrypts a file as it arrives, and decompresses it if it is compressed.
pub struct DecryptingReader(Box<dyn Read + Send>);

impl DecryptingReader {
    /// Starts decrypting with `identities`, the content of an identity file. Fails if none of them
    /// matches, or if it is not an `age` file.
    pub fn new(
        pieces: mpsc::Receiver<io::Result<Vec<u8>>>,
        identities: &str,
    ) -> Result<Self, Error> {
        let content = decompressed(Self::decrypt(ChunkReader::new(pieces), identities)?);
        content.map(Self).map_err(|error| {
            Error::new(ErrorKind::Damaged, "decrypting the backup", error.to_string())
        })
    }

    /// Starts decrypting the one file that has this key.
    pub(crate) fn with_file_key(
        pieces: mpsc::Receiver<io::Result<Vec<u8>>>,
        key: &FileKey,
    ) -> io::Result<Self> {
        let key = std::iter::once(key as &dyn age::Identity);
        let opened = Decryptor::new(ChunkReader::new(pieces)).and_then(|file| file.decrypt(key));
        let opened = opened.map_err(|error| io::Error::other(error.to_string()))?;
        decompressed(opened).map(Self)
    }

    /// Checks that one of these identities decrypts the header in the first bytes of a file.
    ///
    /// # Errors
    /// None of them does, or it is not an `age` file.
    pub fn check(head: Vec<u8>, identities: &str) -> Result<(), Error> {
        Self::decrypt(io::Cursor::new(head), identities).map(|_| ())
    }

    fn decrypt<R: Read>(reader: R, identities: &str) -> Result<StreamReader<R>, Error> {
        let failed = |kind, why: String| Error::new(kind, "decrypting the backup", why);
        let identities = parse_identities(identities)
            .map_err(|error| failed(ErrorKind::WrongKey, error.to_string()))?;
        let decryptor = Decryptor::new(reader)
            .map_err(|error| failed(ErrorKind::Damaged, error.to_string()))?;
        let opened = decryptor.decrypt(identities.iter().map(|identity| &**identity));
        opened.map_err(|error| match error {
            age::DecryptError::NoMatchingKeys => {
                failed(ErrorKind::WrongKey, "it was not encrypted to this identity".to_owned())
            }
            error => failed(ErrorKind::Damaged, error.to_string()),
        })
    }
}

impl Read for DecryptingReader {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.read(bytes)
    }
}

/// Checks that an identity file decrypts what is encrypted for `recipients`. If those are invalid
/// or there are none, it checks only the file.
///
/// # Errors
/// The text is not an identity file, or is that of other recipients.
pub fn check_identity(text: &str, recipients: &[String]) -> Result<(), InvalidIdentity> {
    let identities = parse_identities(text)?;
    let Ok(sample) = seal(&[], recipients) else {
        return Ok(());
    };
    let keys = identities.iter().map(|identity| &**identity);
    let opened = Decryptor::new(&sample[..]).and_then(|file| file.decrypt(keys));
    opened.map(|_| ()).map_err(|_| InvalidIdentity::Unrelated)
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    /// The parts of `content`, encrypted to `recipients`.
    fn parts(content: &[u8], recipients: &[String]) -> Vec<Vec<u8>> {
        let (sender, mut receiver) = mpsc::channel(1000);
        let mut sealer = StreamEncryptor::new(recipients, 1000, sender).expect("recipients");
        sealer.write_all(content).expect("an open channel");
        sealer.finish().expect("an open channel");
        std::iter::from_fn(|| receiver.blocking_recv()).collect()
    }

    fn open(parts: Vec<Vec<u8>>, identity: &str) -> Result<Vec<u8>, String> {
        let (sender, receiver) = mpsc::channel(1000);
        for part in parts {
            sender.blocking_send(Ok(part)).expect("room for all");
        }
        drop(sender);
        let mut opened =
            DecryptingReader::new(receiver, identity).map_err(|error| error.to_string())?;
        let mut content = Vec::new();
        opened.read_to_end(&mut content).map_err(|error| error.to_string())?;
        Ok(content)
    }

    #[test]
    fn decrypts_only_an_intact_file() {
        let (identity, recipient) = new_identity();
        let content: Vec<u8> = (0..=255).cycle().take(100_000).collect();
        let sealed = parts(&content, std::slice::from_ref(&recipient));
        assert!(sealed.iter().rev().skip(1).all(|part| part.len() == 1000));
        assert_eq!(open(sealed.clone(), &format!("# made today\n{identity}\n")), Ok(content));
        let (other, _) = new_identity();
        let wrong = open(sealed.clone(), &other).expect_err("another identity");
        assert!(wrong.contains("not encrypted to this identity"), "{wrong}");
        let mut flipped = sealed.clone();
        flipped[50][500] ^= 1;
        assert_error(open(flipped, &identity), "decryption error");
        let cut = sealed[..sealed.len() - 1].to_vec();
        assert_error(open(cut, &identity), "decryption error");
    }

    #[test]
    fn rejects_an_identity_as_a_recipient_without_quoting_it() {
        let (identity, recipient) = new_identity();
        assert_eq!(check_recipients(&[recipient]), Ok(()));
        let refused =
            check_recipients(std::slice::from_ref(&identity)).expect_err("a secret").to_string();
        assert!(refused.contains("secret") && !refused.contains(&identity), "{refused}");
        assert_error(check_recipients(&["ops@example.com".to_owned()]), "not an age recipient");
    }
}
