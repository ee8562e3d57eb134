//! Encrypts and decrypts the identities of backups with AWS KMS.

use std::collections::{BTreeMap, HashMap};

use aws_config::{
    environment::EnvironmentVariableRegionProvider, meta::region::RegionProviderChain,
    profile::ProfileFileRegionProvider,
};
use aws_sdk_kms::{Client, primitives::Blob};
use base64::{Engine, prelude::BASE64_STANDARD};
use formats::backup::{Credentials, Kms as Settings};
use tokio::sync::Mutex;

use crate::{
    bucket::settings,
    error::{Error, ErrorKind},
    http,
};

/// A KMS client.
#[derive(Clone, Debug)]
pub struct Kms(pub(crate) Client);

/// The clients of one restore, by region. Each client resolves its credentials once, and every
/// delta has a key of its own.
#[derive(Debug, Default)]
pub struct KmsClients(Mutex<BTreeMap<String, Kms>>);

impl KmsClients {
    /// Like [`Kms::open`]. The settings of successive calls may differ only in the key and region.
    pub async fn get(
        &self,
        kms: &Settings,
        credentials: Option<&Credentials>,
    ) -> Result<Kms, Error> {
        let mut clients = self.0.lock().await;
        if let Some(client) = clients.get(&kms.region) {
            return Ok(client.clone());
        }
        let client = Kms::open(kms, credentials).await?;
        clients.insert(kms.region.clone(), client.clone());
        Ok(client)
    }
}

/// A secret that is encrypted with a KMS key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KmsCiphertext {
    /// ARN of the key.
    pub key_id: String,
    /// The encrypted secret, in base64.
    pub secret: String,
}

impl Kms {
    /// Creates the client without sending any request. Fails if the CA certificates are invalid.
    pub async fn open(kms: &Settings, credentials: Option<&Credentials>) -> Result<Self, Error> {
        let settings = settings(
            http::client(kms.ca_pem.as_deref(), kms.proxy.as_ref())?,
            &kms.region,
            credentials,
        )
        .await;
        let mut config = aws_sdk_kms::config::Builder::from(&settings);
        if let Some(url) = &kms.endpoint {
            config = config.endpoint_url(url);
        }
        Ok(Self(Client::from_conf(config.build())))
    }

    /// Encrypts a secret of at most 4096 bytes. Decryption requires the same encryption context,
    /// which appears in the KMS audit log.
    pub async fn encrypt_secret(
        &self,
        key_id: &str,
        secret: &str,
        context: &BTreeMap<String, String>,
    ) -> Result<KmsCiphertext, Error> {
        let doing = || format!("encrypting with KMS key {key_id}");
        let call = self.0.encrypt().key_id(key_id).plaintext(Blob::new(secret));
        let call = call.set_encryption_context(Some(to_hash_map(context)));
        let answer = call.send().await.map_err(|error| Error::of(doing(), &error))?;
        let secret = answer.ciphertext_blob().map(|blob| BASE64_STANDARD.encode(blob));
        let secret =
            secret.ok_or_else(|| Error::new(ErrorKind::Other, doing(), "the response is empty"))?;
        Ok(KmsCiphertext { key_id: answer.key_id().unwrap_or(key_id).to_owned(), secret })
    }

    /// Decrypts a secret. Fails if access is denied or the context differs.
    pub async fn reveal(
        &self,
        guarded: &KmsCiphertext,
        context: &BTreeMap<String, String>,
    ) -> Result<String, Error> {
        let broken = |why: &str| {
            let doing = format!("decrypting with KMS key {}", guarded.key_id);
            Error::new(ErrorKind::Damaged, doing, why)
        };
        let secret = BASE64_STANDARD
            .decode(&guarded.secret)
            .map_err(|_| broken("the ciphertext is not valid base64"))?;
        let secret =
            self.decrypt(Some(&guarded.key_id), secret, Some(to_hash_map(context))).await?;
        String::from_utf8(secret).map_err(|_| broken("the plaintext is not valid UTF-8"))
    }

    /// Decrypts a ciphertext. Without `key_id`, KMS takes the key from the ciphertext.
    pub(crate) async fn decrypt(
        &self,
        key_id: Option<&str>,
        secret: Vec<u8>,
        context: Option<HashMap<String, String>>,
    ) -> Result<Vec<u8>, Error> {
        let call = self.0.decrypt().ciphertext_blob(Blob::new(secret));
        let call = call.set_key_id(key_id.map(str::to_owned));
        let answer = call.set_encryption_context(context).send().await;
        let answer = answer.map_err(|error| {
            let key = key_id.map_or_else(String::new, |key_id| format!(" key {key_id}"));
            Error::of(format!("decrypting with KMS{key}"), &error)
        })?;
        Ok(answer.plaintext.map_or_default(Blob::into_inner))
    }
}

/// The default AWS region, from the environment or the profile.
pub async fn default_region() -> Option<String> {
    let chain = RegionProviderChain::first_try(EnvironmentVariableRegionProvider::new())
        .or_else(ProfileFileRegionProvider::new());
    Some(chain.region().await?.to_string())
}

fn to_hash_map(context: &BTreeMap<String, String>) -> HashMap<String, String> {
    context.clone().into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_restore_opens_one_client_for_each_region() {
        let (clients, key) = (KmsClients::default(), |text: &str| text.to_owned());
        let credentials = Credentials { access_key_id: key("a"), secret_access_key: key("b") };
        for arn in ["eu-west-1:1:key/a", "eu-west-1:1:key/b", "eu-central-1:1:key/a"] {
            let settings = Settings::of(&format!("arn:aws:kms:{arn}"), None, None);
            clients.get(&settings, Some(&credentials)).await.expect("a client");
        }
        assert_eq!(clients.0.lock().await.len(), 2);
    }
}
