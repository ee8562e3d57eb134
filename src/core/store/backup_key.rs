//! Creates, observes, updates and deletes the KMS keys that encrypt backups.

use std::time::Duration;

use aws_sdk_kms::{
    error::{ProvideErrorMetadata, SdkError},
    types::{KeyMetadata, KeyState, Tag},
};
use aws_smithy_runtime_api::http::Response;
use formats::backup::{BackupKey, ObservedKey};
use tokio::time::{Instant, sleep};

use crate::{
    error::{Error, ErrorKind},
    kms::Kms,
};

/// The name of a key's only policy.
const POLICY: &str = "default";

/// How long a change may take to become visible. KMS and IAM are eventually consistent.
const PROPAGATION_TIMEOUT: Duration = Duration::from_mins(2);
const FIRST_DELAY: Duration = Duration::from_millis(100);
const MAX_DELAY: Duration = Duration::from_secs(5);

/// The errors for a key, a key state or a principal that is not visible yet.
const NOT_VISIBLE_CODES: [&str; 4] = [
    "NotFoundException",
    "MalformedPolicyDocumentException",
    "DisabledException",
    "KMSInvalidStateException",
];

/// How many consecutive reads must show a change, and the time between them.
const CONFIRMATIONS: usize = 3;
const CONFIRMATION_INTERVAL: Duration = Duration::from_millis(500);

fn alias(key: &BackupKey) -> String {
    format!("alias/{}", key.alias)
}

/// The key ID in an ARN. AWS accepts both, but some KMS-compatible services can modify a key only
/// by its ID.
fn id(arn: &str) -> &str {
    arn.rsplit('/').next().unwrap_or(arn)
}

fn tags(key: &BackupKey) -> Vec<Tag> {
    let tags = key.tags.iter();
    let tags = tags.map(|(name, value)| Tag::builder().tag_key(name).tag_value(value).build());
    // Building fails only if one of the two is not set.
    tags.flatten().collect()
}

/// Repeats a call that depends on a recent change until that change is visible.
async fn retry_until_visible<T, E, F>(doing: &str, call: impl Fn() -> F) -> Result<(), Error>
where
    F: Future<Output = Result<T, SdkError<E, Response>>>,
    E: std::error::Error + ProvideErrorMetadata + 'static,
{
    let deadline = Instant::now() + PROPAGATION_TIMEOUT;
    let mut delay = FIRST_DELAY;
    loop {
        let error = match Box::pin(call()).await {
            Ok(_) => return Ok(()),
            Err(error) => Error::of(doing, &error),
        };
        if !error.has_code(&NOT_VISIBLE_CODES) || Instant::now() > deadline {
            return Err(error);
        }
        sleep(delay).await;
        delay = MAX_DELAY.min(delay * 2);
    }
}

impl Kms {
    /// Creates a key with its alias, and returns its ARN. If a later call fails, the new key is
    /// scheduled for deletion.
    pub async fn create_key(&self, key: &BackupKey) -> Result<String, Error> {
        let doing = format!("creating the KMS key {}", key.alias);
        if self.alias_target(key).await?.is_some() {
            let why = format!("the key {} already exists", alias(key));
            return Err(Error::new(ErrorKind::Exists, doing, why));
        }
        let description = "Encrypts etcd backups. Managed by terraform-provider-etcd.";
        let call = self.0.create_key().description(description);
        let call = call.set_tags((!key.tags.is_empty()).then(|| tags(key)));
        let created = Box::pin(call.send()).await;
        let created = created.map_err(|error| Error::of(&doing, &error))?;
        let created = created.key_metadata.and_then(|facts| facts.arn);
        let arn =
            created.ok_or_else(|| Error::new(ErrorKind::Other, &doing, "the response is empty"))?;
        // If two runs create the key concurrently, the second fails to create the alias.
        let finished = match self.create_alias(key, &arn).await {
            Ok(()) => self.configure_key(key, &arn).await,
            failed => failed,
        };
        let Err(error) = finished else {
            return Ok(arn);
        };
        // Nothing has been encrypted with it.
        let deleted = match self.schedule_deletion(key, &arn).await {
            Ok(()) => self.delete_alias(key, &arn).await,
            failed => failed,
        };
        Err(match deleted {
            Ok(()) => error,
            Err(why) => error.with_note(&format!("The unused key {arn} remains, because {why}")),
        })
    }

    /// The ARN of the key that the alias of `key` points to, if any.
    pub async fn alias_target(&self, key: &BackupKey) -> Result<Option<String>, Error> {
        let facts = self.describe(&alias(key)).await?;
        Ok(facts.and_then(|facts| facts.arn))
    }

    async fn describe(&self, id: &str) -> Result<Option<KeyMetadata>, Error> {
        let doing = format!("reading the KMS key {id}");
        let answer = Box::pin(self.0.describe_key().key_id(id).send()).await;
        match answer.map_err(|error| Error::of(&doing, &error)) {
            Ok(answer) if answer.key_metadata.is_some() => Ok(answer.key_metadata),
            Ok(_) => Err(Error::new(ErrorKind::Other, doing, "the response is empty")),
            Err(error) if error.has_code(&["NotFoundException"]) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Observes a key by ARN, ID or alias. Returns `None` if it does not exist.
    pub async fn observe_key(&self, id: &str) -> Result<Option<ObservedKey>, Error> {
        let doing = format!("reading the KMS key {id}");
        let Some(facts) = self.describe(id).await? else {
            return Ok(None);
        };
        let policy = self.0.get_key_policy().key_id(&facts.key_id);
        let policy = Box::pin(policy.policy_name(POLICY).send()).await;
        let policy = policy.map_err(|error| Error::of(&doing, &error))?;
        let state = facts.key_state().map_or("", KeyState::as_str).to_owned();
        let rotation = self.0.get_key_rotation_status().key_id(&facts.key_id);
        let rotation = match Box::pin(rotation.send()).await {
            Ok(status) => status.key_rotation_enabled.then_some(status),
            // A key that is pending deletion need not report its rotation status.
            Err(_) if state == "PendingDeletion" => None,
            Err(error) => return Err(Error::of(doing, &error)),
        };
        Ok(Some(ObservedKey {
            arn: facts.arn.unwrap_or_default(),
            state,
            policy: policy.policy.unwrap_or_default(),
            rotation_days: rotation
                .map(|status| status.rotation_period_in_days.unwrap_or(365).into()),
        }))
    }

    /// How the key with this ARN differs from `key`, or `None` if it does not exist.
    pub async fn key_drift(
        &self,
        key: &BackupKey,
        arn: &str,
    ) -> Result<Option<Vec<String>>, Error> {
        let Some(observed) = self.observe_key(arn).await? else {
            return Ok(None);
        };
        let mut drift = key.drift(&observed);
        if self.alias_target(key).await? != Some(observed.arn) {
            drift.push(format!("{} does not point to this key", alias(key)));
        }
        // Without tags, the permission to list them is not needed. A key has at most 50: one page.
        if !key.tags.is_empty() {
            let listed = Box::pin(self.0.list_resource_tags().key_id(id(arn)).send()).await;
            let doing = format!("reading the tags of the KMS key {}", key.alias);
            let listed = listed.map_err(|error| Error::of(doing, &error))?;
            let mut missing = tags(key);
            missing.retain(|tag| !listed.tags().contains(tag));
            let sentence = |tag: &Tag| format!("the tag {} is missing or changed", tag.tag_key);
            drift.extend(missing.iter().map(sentence));
        }
        Ok(Some(drift))
    }

    /// Brings a key from the configuration `prior` to `key`, canceling a pending deletion. Tags
    /// that neither has are left alone.
    pub async fn update_key(
        &self,
        prior: &BackupKey,
        key: &BackupKey,
        arn: &str,
    ) -> Result<(), Error> {
        let doing = format!("updating the KMS key {}", key.alias);
        let Some(facts) = self.describe(arn).await? else {
            return Err(Error::new(ErrorKind::Missing, doing, "it does not exist"));
        };
        if facts.key_state == Some(KeyState::PendingDeletion) {
            let call = self.0.cancel_key_deletion().key_id(id(arn));
            let kept = Box::pin(call.send()).await;
            kept.map_err(|error| Error::of(&doing, &error))?;
        }
        if facts.key_state != Some(KeyState::Enabled) {
            retry_until_visible(&doing, || self.0.enable_key().key_id(id(arn)).send()).await?;
        }
        match self.alias_target(key).await? {
            Some(target) if target == arn => {}
            Some(_) => {
                let call = self.0.update_alias().alias_name(alias(key));
                retry_until_visible(&doing, || call.clone().target_key_id(arn).send()).await?;
            }
            None => self.create_alias(key, arn).await?,
        }
        let mut removed: Vec<String> = prior.tags.keys().cloned().collect();
        removed.retain(|name| !key.tags.contains_key(name));
        if !removed.is_empty() {
            let call = self.0.untag_resource().set_tag_keys(Some(removed));
            retry_until_visible(&doing, || call.clone().key_id(id(arn)).send()).await?;
        }
        if !key.tags.is_empty() {
            let call = self.0.tag_resource().set_tags(Some(tags(key)));
            retry_until_visible(&doing, || call.clone().key_id(id(arn)).send()).await?;
        }
        self.configure_key(key, arn).await
    }

    async fn create_alias(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let doing = format!("creating the alias of the KMS key {}", key.alias);
        let call = self.0.create_alias().alias_name(alias(key));
        retry_until_visible(&doing, || call.clone().target_key_id(arn).send()).await
    }

    /// Sets the key policy and the rotation period, and waits until reads show them, because a
    /// backup in the same apply needs the policy.
    async fn configure_key(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let doing = format!("updating the KMS key {}", key.alias);
        let call = self.0.put_key_policy().key_id(id(arn)).policy_name(POLICY);
        let call = call.policy(key.policy(arn).to_string());
        retry_until_visible(&doing, || call.clone().send()).await?;
        let days = i32::try_from(key.rotation_days).unwrap_or(i32::MAX);
        let call = self.0.enable_key_rotation().rotation_period_in_days(days);
        retry_until_visible(&doing, || call.clone().key_id(id(arn)).send()).await?;
        // The writes have succeeded, so the next refresh reports whatever reads still do not show.
        let deadline = Instant::now() + PROPAGATION_TIMEOUT;
        let mut confirmations = 0;
        while Instant::now() < deadline {
            confirmations = match Box::pin(self.key_drift(key, arn)).await {
                Ok(Some(drift)) if drift.is_empty() => confirmations + 1,
                Err(error) if !error.has_code(&NOT_VISIBLE_CODES) => break,
                _ => 0,
            };
            if confirmations == CONFIRMATIONS {
                break;
            }
            sleep(CONFIRMATION_INTERVAL).await;
        }
        Ok(())
    }

    /// Schedules a key's deletion and deletes its alias.
    pub async fn delete_key(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let Some(facts) = self.describe(arn).await? else {
            return Ok(());
        };
        if facts.key_state != Some(KeyState::PendingDeletion) {
            self.schedule_deletion(key, arn).await?;
        }
        self.delete_alias(key, arn).await
    }

    async fn schedule_deletion(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let doing = format!("deleting the KMS key {}", key.alias);
        let days = i32::try_from(key.deletion_days).unwrap_or(30);
        let call = self.0.schedule_key_deletion().pending_window_in_days(days);
        retry_until_visible(&doing, || call.clone().key_id(id(arn)).send()).await
    }

    /// Deletes the alias if it points to this key.
    async fn delete_alias(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        if self.alias_target(key).await?.as_deref() == Some(arn) {
            let doing = format!("deleting the alias of the KMS key {}", key.alias);
            let deleted = Box::pin(self.0.delete_alias().alias_name(alias(key)).send()).await;
            deleted.map_err(|error| Error::of(doing, &error))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
