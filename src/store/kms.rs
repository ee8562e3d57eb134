//! Identities that a KMS key guards.

use std::collections::{BTreeMap, HashMap};

use aws_config::{
    environment::EnvironmentVariableRegionProvider, meta::region::RegionProviderChain,
    profile::ProfileFileRegionProvider,
};
use aws_sdk_kms::{Client, primitives::Blob};
use base64::{Engine, prelude::BASE64_STANDARD};
use formats::backup::{Credentials, Kms as Settings};

use crate::{
    bucket::settings,
    error::{Error, Kind},
    http,
};

/// The key service.
#[derive(Debug)]
pub struct Kms(pub(crate) Client);

/// A secret that only a KMS key gives back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Guarded {
    /// ARN of the key.
    pub key_id: String,
    /// The encrypted secret, in base64.
    pub secret: String,
}

impl Kms {
    /// Prepares the use of the service; nothing is asked yet.
    ///
    /// # Errors
    /// Its certificates cannot be used.
    pub async fn open(kms: &Settings, credentials: Option<&Credentials>) -> Result<Self, Error> {
        let settings = settings(
            http::client(kms.ca_pem.as_deref())?,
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

    /// Encrypts a secret of at most 4096 bytes. The context must be said again to get it back, and stands in the log of
    /// KMS.
    ///
    /// # Errors
    /// The key cannot be used.
    pub async fn guard(
        &self,
        key_id: &str,
        secret: &str,
        context: &BTreeMap<String, String>,
    ) -> Result<Guarded, Error> {
        let doing = || format!("encrypting with KMS key {key_id}");
        let call = self.0.encrypt().key_id(key_id).plaintext(Blob::new(secret));
        let call = call.set_encryption_context(Some(words(context)));
        let answer = call
            .send()
            .await
            .map_err(|error| Error::of(doing(), &error))?;
        let secret = answer
            .ciphertext_blob()
            .map(|blob| BASE64_STANDARD.encode(blob));
        let secret =
            secret.ok_or_else(|| Error::new(Kind::Other, doing(), "the answer is empty"))?;
        Ok(Guarded {
            key_id: answer.key_id().unwrap_or(key_id).to_owned(),
            secret,
        })
    }

    /// The secret again.
    ///
    /// # Errors
    /// The key may not be used, or the context is another one.
    pub async fn reveal(
        &self,
        guarded: &Guarded,
        context: &BTreeMap<String, String>,
    ) -> Result<String, Error> {
        let broken = |why: &str| {
            let doing = format!("decrypting with KMS key {}", guarded.key_id);
            Error::new(Kind::Damaged, doing, why)
        };
        let secret = BASE64_STANDARD
            .decode(&guarded.secret)
            .map_err(|_| broken("it is not base64"))?;
        let secret = self
            .decrypt(Some(&guarded.key_id), secret, Some(words(context)))
            .await?;
        String::from_utf8(secret).map_err(|_| broken("it is no text"))
    }

    /// What the service makes of a secret. It knows the key itself if none is given.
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
        Ok(answer.plaintext.map(Blob::into_inner).unwrap_or_default())
    }
}

/// The region that AWS' own tools use on this machine, from the environment or the profile.
pub async fn default_region() -> Option<String> {
    let chain = RegionProviderChain::first_try(EnvironmentVariableRegionProvider::new())
        .or_else(ProfileFileRegionProvider::new());
    Some(chain.region().await?.to_string())
}

fn words(context: &BTreeMap<String, String>) -> HashMap<String, String> {
    context.clone().into_iter().collect()
}
