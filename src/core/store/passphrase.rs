//! Passphrase encryption. Backups are encrypted to a generated age identity, and only that identity
//! is encrypted with the passphrase. A host that takes backups therefore needs neither the
//! passphrase nor the memory that scrypt uses.

use std::collections::BTreeMap;

use age::{DecryptError, scrypt};
use aws_lc_rs::digest::{SHA256, digest};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use formats::backup::ProtectedKey;
use parking_lot::Mutex;
use tokio::task::spawn_blocking;

use crate::{
    error::{Error, ErrorKind},
    sealed::new_identity,
};

/// The scrypt work factor of the `age` CLI, which takes 256 MiB. It is also the largest that is
/// accepted, because any host can write a manifest.
const WORK_FACTOR: u8 = 18;

/// Anyone who can read a manifest can guess its passphrase offline.
const MIN_CHARACTERS: usize = 16;

/// Decrypted identities, by their encrypted form and the digest of the passphrase: many backups
/// share one. The lock is held during scrypt, so that parallel resources do not multiply its
/// memory.
static UNLOCKED: Mutex<BTreeMap<(String, String), String>> = Mutex::new(BTreeMap::new());

/// Why a passphrase is not accepted for new backups. It never quotes the passphrase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPassphrase {
    /// The passphrase is short enough to be guessed.
    #[error("the passphrase is shorter than {MIN_CHARACTERS} characters")]
    Short,
    /// The passphrase cannot be typed at the prompt of `age`.
    #[error(
        "the passphrase contains a line break or another control character. If it comes from a \
         file, wrap it in trimspace()"
    )]
    Control,
}

/// Checks a passphrase for new backups.
pub fn check_passphrase(passphrase: &str) -> Result<(), InvalidPassphrase> {
    if passphrase.contains(char::is_control) {
        Err(InvalidPassphrase::Control)
    } else if passphrase.chars().count() < MIN_CHARACTERS {
        Err(InvalidPassphrase::Short)
    } else {
        Ok(())
    }
}

/// Generates a key pair and encrypts its identity with the passphrase.
pub async fn protect_key(passphrase: String) -> Result<ProtectedKey, Error> {
    let failed = |why: String| Error::new(ErrorKind::Other, "encrypting the backup key", why);
    check_passphrase(&passphrase).map_err(|error| failed(error.to_string()))?;
    let protected = spawn_blocking(move || protect(passphrase, WORK_FACTOR)).await;
    let protected = protected.map_err(|error| failed(error.to_string()))?;
    protected.map_err(|error| failed(error.to_string()))
}

fn protect(passphrase: String, work_factor: u8) -> Result<ProtectedKey, age::EncryptError> {
    let _exclusive = UNLOCKED.lock();
    let (identity, recipient) = new_identity();
    let mut scrypt = scrypt::Recipient::new(passphrase.into());
    scrypt.set_work_factor(work_factor);
    let sealed = age::encrypt(&scrypt, format!("{identity}\n").as_bytes())?;
    Ok(ProtectedKey { recipient, identity: STANDARD.encode(sealed), passphrase_id: None })
}

/// Identifies a passphrase among those of the schedule `schedule_id`. Object names depend on the
/// result, so testing a guess against it costs as much as against a manifest.
pub async fn passphrase_id(passphrase: String, schedule_id: String) -> Result<String, Error> {
    let id = spawn_blocking(move || identify(&passphrase, &schedule_id, WORK_FACTOR)).await;
    id.map_err(|error| Error::new(ErrorKind::Other, "hashing the passphrase", error.to_string()))
}

fn identify(passphrase: &str, schedule_id: &str, work_factor: u8) -> String {
    let _exclusive = UNLOCKED.lock();
    let parameters = ::scrypt::Params::new(work_factor, 8, 1).expect("age uses these parameters");
    let salt = format!("passphrase ID of {schedule_id}");
    let mut id = [0; 16];
    ::scrypt::scrypt(passphrase.as_bytes(), salt.as_bytes(), &parameters, &mut id)
        .expect("the output is not empty");
    hex::encode(id)
}

/// Decrypts the `identity` of a [`ProtectedKey`]. Returns the content of an identity file.
pub async fn unlock_key(identity: String, passphrase: String) -> Result<String, Error> {
    let unlocked = spawn_blocking(move || unlock(identity, &passphrase)).await;
    unlocked.map_err(|error| failed(ErrorKind::Other, error.to_string()))?
}

fn unlock(identity: String, passphrase: &str) -> Result<String, Error> {
    let mut unlocked = UNLOCKED.lock();
    let sealed = STANDARD.decode(&identity);
    let sealed = sealed.map_err(|error| failed(ErrorKind::Damaged, error.to_string()))?;
    let key = (identity, hex::encode(digest(&SHA256, passphrase.as_bytes())));
    if let Some(known) = unlocked.get(&key) {
        return Ok(known.clone());
    }
    let open = |passphrase: &str| {
        let mut scrypt = scrypt::Identity::new(passphrase.to_owned().into());
        scrypt.set_max_work_factor(WORK_FACTOR);
        age::decrypt(&scrypt, &sealed)
    };
    // No backup has a passphrase with a line break, but one may start with a byte order mark.
    let given = passphrase.trim_end_matches(['\r', '\n']);
    let plain = Some(formats::text::line(given)).filter(|plain| *plain != given);
    let opened =
        open(given).or_else(|error| open(plain.ok_or(error)?)).map_err(|error| match error {
            DecryptError::DecryptionFailed => {
                failed(ErrorKind::WrongKey, "the passphrase is incorrect")
            }
            error => failed(ErrorKind::Damaged, error.to_string()),
        })?;
    let opened = String::from_utf8_lossy(&opened).into_owned();
    unlocked.insert(key, opened.clone());
    Ok(opened)
}

fn failed(kind: ErrorKind, why: impl Into<String>) -> Error {
    Error::new(kind, "decrypting the key in the backup's manifest", why)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sealed::check_identity;

    const PASSPHRASE: &str = "correct horse battery staple";

    #[test]
    fn only_the_passphrase_unlocks_the_key() {
        let key = protect(PASSPHRASE.to_owned(), 4).expect("a key");
        let unlock = |identity: &str, passphrase: &str| {
            unlock(identity.to_owned(), passphrase).map_err(|error| error.kind)
        };
        let identity = unlock(&key.identity, PASSPHRASE).expect("the identity");
        assert_eq!(check_identity(&identity, &[key.recipient]), Ok(()));
        assert_eq!(unlock(&key.identity, &format!("{PASSPHRASE}\r\n")).as_ref(), Ok(&identity));
        assert_eq!(unlock(&key.identity, "another"), Err(ErrorKind::WrongKey));
        assert_eq!(unlock(&key.identity[..40], PASSPHRASE), Err(ErrorKind::Damaged));
    }

    #[test]
    fn an_id_depends_only_on_the_passphrase_and_the_schedule() {
        let id = identify(PASSPHRASE, "a", 4);
        assert_eq!(id, "33a7c6480391f0752df572a1ac299e2f");
        assert_ne!(id, identify("another", "a", 4));
        assert_ne!(id, identify(PASSPHRASE, "b", 4));
    }

    #[test]
    fn refuses_a_work_factor_that_would_exhaust_the_memory() {
        let key = protect(PASSPHRASE.to_owned(), 4).expect("a key");
        let mut sealed = STANDARD.decode(key.identity).expect("base64");
        let factor = sealed.windows(3).position(|bytes| bytes == b" 4\n");
        sealed.insert(factor.expect("the stanza") + 1, b'2');
        let refused = unlock(STANDARD.encode(sealed), PASSPHRASE);
        assert_eq!(refused.map_err(|error| error.kind), Err(ErrorKind::Damaged));
    }

    #[test]
    fn rejects_passphrases_that_are_weak_or_cannot_be_typed() {
        assert_eq!(check_passphrase(PASSPHRASE), Ok(()));
        assert_eq!(check_passphrase("hunter2"), Err(InvalidPassphrase::Short));
        let from_file = format!("{PASSPHRASE}\n");
        assert_eq!(check_passphrase(&from_file), Err(InvalidPassphrase::Control));
    }
}
