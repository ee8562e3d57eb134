//! Encryption and decryption of streams as `age` files, which the stock tool reads and writes too.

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
    error::{Error, Kind},
    identity::parse_identities,
};

/// Why a text cannot be a recipient.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidRecipient(String);

fn recipients(texts: &[String]) -> Result<Vec<Box<dyn Recipient>>, InvalidRecipient> {
    let one = |text: &String| -> Result<Box<dyn Recipient>, InvalidRecipient> {
        if text.to_uppercase().starts_with("AGE-SECRET-KEY-") {
            // Not shown: it opens all backups.
            let why = "an entry is an identity (AGE-SECRET-KEY-…), which is secret. Give its recipient, which \
                       `age-keygen -y` prints, and make a new identity: this one is exposed in a configuration";
            return Err(InvalidRecipient(why.to_owned()));
        }
        #[expect(deprecated, reason = "the age of Debian 12 has no other recipients")]
        let classic = x25519::Recipient::from_str(text).map(|recipient| Box::new(recipient) as _);
        let modern = || pq::Recipient::from_str(text).map(|recipient| Box::new(recipient) as _);
        classic.or_else(|_| modern()).map_err(|_| {
            InvalidRecipient(format!(
                "\"{text}\" is no recipient of age, such as age1… of `age-keygen`"
            ))
        })
    };
    texts.iter().map(one).collect()
}

/// Whether a file can be encrypted for all of them.
///
/// # Errors
/// The first that cannot be a recipient, or that they exclude each other.
pub fn check_recipients(texts: &[String]) -> Result<(), InvalidRecipient> {
    encryptor(texts).map(|_| ())
}

fn encryptor(texts: &[String]) -> Result<Encryptor, InvalidRecipient> {
    let recipients = recipients(texts)?;
    let all = recipients
        .iter()
        .map(|recipient| &**recipient as &dyn Recipient);
    Encryptor::with_recipients(all).map_err(|error| InvalidRecipient(error.to_string()))
}

/// A new identity and its recipient. Every version of `age` knows its kind.
pub(crate) fn new_identity() -> (String, String) {
    #[expect(deprecated, reason = "the age of Debian 12 has no other identities")]
    let identity = x25519::Identity::generate();
    (
        identity.to_string().expose_secret().to_owned(),
        identity.to_public().to_string(),
    )
}

/// An identity that exists in the memory of this process alone.
pub struct Transient(pq::Identity);

impl Transient {
    /// A new one.
    pub fn generate() -> Self {
        Self(pq::Identity::generate())
    }

    /// The recipient for what only this opens.
    pub fn recipient(&self) -> String {
        self.0.to_public().to_string()
    }

    /// Decrypts a whole file.
    ///
    /// # Errors
    /// It was made for another recipient, or was changed.
    pub fn open(&self, sealed: &[u8]) -> Result<Vec<u8>, Error> {
        age::decrypt(&self.0, sealed).map_err(|error| {
            let kind = match error {
                age::DecryptError::NoMatchingKeys => Kind::WrongKey,
                _ => Kind::Damaged,
            };
            Error::new(kind, "decrypting", error.to_string())
        })
    }
}

/// Encrypts something small for all recipients.
///
/// # Errors
/// One of them cannot be a recipient.
pub fn seal(content: &[u8], recipients: &[String]) -> Result<Vec<u8>, Error> {
    let failed = |why: String| Error::new(Kind::Other, "encrypting", why);
    let encryptor = encryptor(recipients).map_err(|error| failed(error.to_string()))?;
    let mut sealed = Vec::new();
    let written = encryptor.wrap_output(&mut sealed).and_then(|mut writer| {
        writer.write_all(content)?;
        writer.finish().map(|_| ())
    });
    written.map_err(|error| failed(error.to_string()))?;
    Ok(sealed)
}

/// Encrypts what is written to it, and hands the file on in parts. It blocks, so it has a thread of its own.
pub(crate) struct Sealer(StreamWriter<Parts>);

impl Sealer {
    /// Parts have `part_size` bytes, but for the last one.
    ///
    /// # Errors
    /// A recipient is invalid.
    pub(crate) fn new(
        recipients: &[String],
        part_size: usize,
        parts: mpsc::Sender<Vec<u8>>,
    ) -> Result<Self, Error> {
        let failed = |why: String| Error::new(Kind::Other, "encrypting", why);
        let encryptor = encryptor(recipients).map_err(|error| failed(error.to_string()))?;
        let parts = Parts {
            part_size,
            part: Vec::new(),
            to: parts,
        };
        let writer = encryptor
            .wrap_output(parts)
            .map_err(|error| failed(error.to_string()))?;
        Ok(Self(writer))
    }

    /// Writes the end of the file. Without it no reader takes what was written for the whole.
    ///
    /// # Errors
    /// The parts' receiver is gone.
    pub(crate) fn finish(self) -> io::Result<()> {
        let mut parts = self.0.finish()?;
        parts.hand_on()
    }
}

impl Write for Sealer {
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
    fn hand_on(&mut self) -> io::Result<()> {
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
            self.hand_on()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Pieces of a file as they arrive, for a reader that blocks. An error ends it.
pub struct Pieces {
    from: mpsc::Receiver<io::Result<Vec<u8>>>,
    piece: Vec<u8>,
    read: usize,
}

impl Pieces {
    /// Reads what is sent.
    pub fn new(pieces: mpsc::Receiver<io::Result<Vec<u8>>>) -> Self {
        Self {
            from: pieces,
            piece: Vec::new(),
            read: 0,
        }
    }
}

impl Read for Pieces {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        while self.read == self.piece.len() {
            match self.from.blocking_recv() {
                Some(piece) => (self.piece, self.read) = (piece?, 0),
                None => return Ok(0),
            }
        }
        let rest = &self.piece[self.read..];
        let taken = rest.len().min(bytes.len());
        bytes[..taken].copy_from_slice(&rest[..taken]);
        self.read += taken;
        Ok(taken)
    }
}

/// A file whose content is decrypted while it arrives. Reading it blocks.
pub struct Opened(StreamReader<Box<dyn Read + Send>>);

impl Opened {
    /// Opens a file with one of these identities: lines as `age-keygen` writes them, with their comments.
    ///
    /// # Errors
    /// None of them opens it, or it is no `age` file.
    pub fn new(
        pieces: mpsc::Receiver<io::Result<Vec<u8>>>,
        identities: &str,
    ) -> Result<Self, Error> {
        Self::of(Box::new(Pieces::new(pieces)), identities)
    }

    /// Checks that one of these identities decrypts the header in the first bytes of a file.
    ///
    /// # Errors
    /// None of them does, or it is not an `age` file.
    pub fn check(head: Vec<u8>, identities: &str) -> Result<(), Error> {
        Self::of(Box::new(io::Cursor::new(head)), identities).map(|_| ())
    }

    fn of(reader: Box<dyn Read + Send>, identities: &str) -> Result<Self, Error> {
        let failed = |kind, why: String| Error::new(kind, "decrypting the backup", why);
        let identities = parse_identities(identities)
            .map_err(|error| failed(Kind::WrongKey, error.to_string()))?;
        let decryptor =
            Decryptor::new(reader).map_err(|error| failed(Kind::Damaged, error.to_string()))?;
        let opened = decryptor.decrypt(identities.iter().map(|identity| &**identity));
        opened.map(Self).map_err(|error| match error {
            age::DecryptError::NoMatchingKeys => failed(
                Kind::WrongKey,
                "it was not made for this identity".to_owned(),
            ),
            error => failed(Kind::Damaged, error.to_string()),
        })
    }
}

impl Read for Opened {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.read(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What comes out of a file that holds `content` and was made for `recipients`.
    fn parts(content: &[u8], recipients: &[String]) -> Vec<Vec<u8>> {
        let (sender, mut receiver) = mpsc::channel(1000);
        let mut sealer = Sealer::new(recipients, 1000, sender).expect("recipients");
        sealer.write_all(content).expect("somebody takes it");
        sealer.finish().expect("somebody takes it");
        std::iter::from_fn(|| receiver.blocking_recv()).collect()
    }

    fn open(parts: Vec<Vec<u8>>, identity: &str) -> Result<Vec<u8>, String> {
        let (sender, receiver) = mpsc::channel(1000);
        for part in parts {
            sender.blocking_send(Ok(part)).expect("room for all");
        }
        drop(sender);
        let mut opened = Opened::new(receiver, identity).map_err(|error| error.to_string())?;
        let mut content = Vec::new();
        opened
            .read_to_end(&mut content)
            .map_err(|error| error.to_string())?;
        Ok(content)
    }

    #[test]
    fn what_was_sealed_comes_back_whole_or_not_at_all() {
        let (identity, recipient) = new_identity();
        let content: Vec<u8> = (0..=255).cycle().take(100_000).collect();
        let sealed = parts(&content, std::slice::from_ref(&recipient));
        assert!(sealed.iter().rev().skip(1).all(|part| part.len() == 1000));
        assert_eq!(
            open(sealed.clone(), &format!("# made today\n{identity}\n")),
            Ok(content)
        );
        let (other, _) = new_identity();
        let wrong = open(sealed.clone(), &other).expect_err("another identity");
        assert!(wrong.contains("not made for this identity"), "{wrong}");
        let mut flipped = sealed.clone();
        flipped[50][500] ^= 1;
        assert!(open(flipped, &identity).is_err());
        let cut = sealed[..sealed.len() - 1].to_vec();
        assert!(open(cut, &identity).is_err());
    }

    #[test]
    fn an_identity_is_no_recipient_and_is_not_shown() {
        let (identity, recipient) = new_identity();
        assert_eq!(check_recipients(&[recipient]), Ok(()));
        let refused = check_recipients(std::slice::from_ref(&identity))
            .expect_err("a secret")
            .to_string();
        assert!(
            refused.contains("secret") && !refused.contains(&identity),
            "{refused}"
        );
        assert!(check_recipients(&["ops@example.com".to_owned()]).is_err());
    }
}
