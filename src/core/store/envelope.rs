//! Decrypts etcd-ansible's `.kms` backups. The format is the length of the data key (4 bytes), the
//! data key encrypted by KMS, a nonce (12 bytes), and one AES-256-GCM message.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use crate::{
    error::{Error, ErrorKind},
    kms::Kms,
};

fn damaged(why: &str) -> Error {
    Error::new(ErrorKind::Damaged, "decrypting the backup", why)
}

/// Decrypts a whole file in memory, because its single message is authenticated only at the end.
pub async fn open_envelope(mut file: Vec<u8>, kms: &Kms) -> Result<Vec<u8>, Error> {
    let (key, start) = data_key(&file, kms).await?;
    open(&key, file.split_off(start))
}

/// Checks that KMS decrypts the data key in the first bytes of a file.
///
/// # Errors
/// The file does not start with a data key, or KMS does not decrypt it.
pub async fn check_envelope(head: &[u8], kms: &Kms) -> Result<(), Error> {
    data_key(head, kms).await.map(|_| ())
}

/// The decrypted data key, and the offset of the message.
async fn data_key(file: &[u8], kms: &Kms) -> Result<(Vec<u8>, usize), Error> {
    let length = file.first_chunk().map(|bytes| u32::from_be_bytes(*bytes) as usize);
    let key = length.and_then(|length| file.get(4..length.checked_add(4)?));
    let key = key.ok_or_else(|| damaged("it does not start with a data key"))?.to_vec();
    let start = 4 + key.len();
    Ok((kms.decrypt(None, key, None).await?, start))
}

/// `message` starts with its nonce.
fn open(key: &[u8], mut message: Vec<u8>) -> Result<Vec<u8>, Error> {
    let key = UnboundKey::new(&AES_256_GCM, key)
        .map_err(|_| damaged("its data key is not an AES-256 key"))?;
    let nonce = message.first_chunk::<NONCE_LEN>().copied();
    let nonce = nonce.ok_or_else(|| damaged("it is truncated"))?;
    message.drain(..NONCE_LEN);
    let opened = LessSafeKey::new(key).open_in_place(
        Nonce::assume_unique_for_key(nonce),
        Aad::empty(),
        &mut message,
    );
    let size =
        opened.map_err(|_| damaged("it is corrupt or was encrypted with a different key"))?.len();
    message.truncate(size);
    Ok(message)
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    #[tokio::test]
    async fn decrypts_only_an_intact_message() {
        let (key, nonce) = ([3; 32], [5; NONCE_LEN]);
        let sealing = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key).expect("a key"));
        let mut sealed = b"a snapshot".to_vec();
        sealing
            .seal_in_place_append_tag(
                Nonce::assume_unique_for_key(nonce),
                Aad::empty(),
                &mut sealed,
            )
            .expect("a short message");
        let file = [nonce.to_vec(), sealed].concat();
        assert_eq!(open(&key, file.clone()).as_deref(), Ok(&b"a snapshot"[..]));
        assert!(open(&[4; 32], file.clone()).is_err(), "another key");
        assert_error(open(&key, file[..file.len() - 1].to_vec()), "corrupt");
        assert_error(open(&key, vec![1, 2]), "truncated");

        // The whole file, with its data key as KMS encrypted it.
        let cloud = cloud::Cloud::start();
        let guarded = cloud.encrypt(&key);
        let length = u32::try_from(guarded.len()).expect("a short key").to_be_bytes();
        let credentials = crate::Credentials {
            access_key_id: "ops".to_owned(),
            secret_access_key: "secret".to_owned(),
        };
        let settings = formats::backup::Kms::of("", Some(cloud.endpoint()), None);
        let kms = Kms::open(&settings, Some(&credentials)).await.expect("a client");
        let head = [&length[..], &guarded].concat();
        assert_eq!(check_envelope(&head, &kms).await, Ok(()));
        let truncated = &head[..head.len() - 1];
        assert_error(check_envelope(truncated, &kms).await, "does not start with a data key");
        let opened = open_envelope([&length[..], &guarded, &file].concat(), &kms).await;
        assert_eq!(opened.as_deref(), Ok(&b"a snapshot"[..]));
    }
}
