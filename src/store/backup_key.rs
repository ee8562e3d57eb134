//! Creates, observes, updates and deletes the KMS keys that encrypt backups.

use aws_sdk_kms::operation::describe_key::DescribeKeyError;
use formats::backup::{BackupKey, ObservedKey};

use crate::{
    error::{Error, Kind},
    kms::Kms,
};

/// The name of a key's only policy.
const POLICY: &str = "default";

fn alias(key: &BackupKey) -> String {
    format!("alias/{}", key.alias)
}

/// The key ID in an ARN. AWS accepts both, but some KMS-compatible services can modify a key only
/// by its ID.
fn id(arn: &str) -> &str {
    arn.rsplit('/').next().unwrap_or(arn)
}

impl Kms {
    /// Creates a key with its alias, and returns its ARN. If a later call fails, the new key is
    /// scheduled for deletion.
    pub async fn create_key(&self, key: &BackupKey) -> Result<String, Error> {
        let (alias, doing) = (alias(key), || format!("creating the KMS key {}", key.alias));
        if self.observe_key(&alias).await?.is_some() {
            return Err(Error::new(
                Kind::Exists,
                doing(),
                format!("the key {alias} already exists"),
            ));
        }
        let description = "Encrypts etcd backups. Managed by terraform-provider-etcd.";
        let created = self.0.create_key().description(description).send().await;
        let created = created.map_err(|error| Error::of(doing(), &error))?;
        let created = created.key_metadata.and_then(|facts| facts.arn);
        let arn =
            created.ok_or_else(|| Error::new(Kind::Other, doing(), "the response is empty"))?;
        // If two runs create the key concurrently, the second fails to create the alias.
        let finished = match self.create_alias(key, &arn).await {
            Ok(()) => self.configure_key(key, &arn).await,
            failed => failed,
        };
        if let Err(error) = finished {
            // Nothing has been encrypted with it.
            let _ = self.delete_key(key, &arn).await;
            return Err(error);
        }
        Ok(arn)
    }

    /// The ARN of the key that the alias of `key` points to, if any.
    pub async fn alias_target(&self, key: &BackupKey) -> Result<Option<String>, Error> {
        Ok(self
            .observe_key(&alias(key))
            .await?
            .map(|observed| observed.arn))
    }

    /// Observes a key by ARN, ID or alias. Returns `None` if it does not exist.
    pub async fn observe_key(&self, id: &str) -> Result<Option<ObservedKey>, Error> {
        let doing = || format!("reading the KMS key {id}");
        let facts = match self.0.describe_key().key_id(id).send().await {
            Ok(answer) => answer.key_metadata,
            Err(error)
                if matches!(
                    error.as_service_error(),
                    Some(DescribeKeyError::NotFoundException(_))
                ) =>
            {
                return Ok(None);
            }
            Err(error) => return Err(Error::of(doing(), &error)),
        };
        let facts =
            facts.ok_or_else(|| Error::new(Kind::Other, doing(), "the response is empty"))?;
        let policy = self
            .0
            .get_key_policy()
            .key_id(&facts.key_id)
            .policy_name(POLICY);
        let policy = policy
            .send()
            .await
            .map_err(|error| Error::of(doing(), &error))?;
        let rotation = self
            .0
            .get_key_rotation_status()
            .key_id(&facts.key_id)
            .send()
            .await;
        // A key that is pending deletion does not report its rotation status.
        let rotation = rotation.ok().filter(|status| status.key_rotation_enabled);
        Ok(Some(ObservedKey {
            arn: facts.arn.unwrap_or_default(),
            state: facts
                .key_state
                .map_or_else(String::new, |state| state.as_str().to_owned()),
            policy: policy.policy.unwrap_or_default(),
            rotation_days: rotation
                .map(|status| status.rotation_period_in_days.unwrap_or(365).into()),
        }))
    }

    /// Brings a key to the configured state, canceling a pending deletion.
    pub async fn update_key(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let doing = || format!("updating the KMS key {}", key.alias);
        let observed = self.observe_key(arn).await?;
        let state = observed.map_or_else(String::new, |observed| observed.state);
        if state == "PendingDeletion" {
            let kept = self.0.cancel_key_deletion().key_id(id(arn)).send().await;
            kept.map_err(|error| Error::of(doing(), &error))?;
        }
        if state != "Enabled" {
            let enabled = self.0.enable_key().key_id(id(arn)).send().await;
            enabled.map_err(|error| Error::of(doing(), &error))?;
        }
        match self.alias_target(key).await? {
            Some(target) if target == arn => {}
            Some(_) => {
                let moved = self
                    .0
                    .update_alias()
                    .alias_name(alias(key))
                    .target_key_id(arn);
                moved
                    .send()
                    .await
                    .map_err(|error| Error::of(doing(), &error))?;
            }
            None => self.create_alias(key, arn).await?,
        }
        self.configure_key(key, arn).await
    }

    async fn create_alias(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let named = self
            .0
            .create_alias()
            .alias_name(alias(key))
            .target_key_id(arn)
            .send()
            .await;
        named.map(drop).map_err(|error| {
            Error::of(
                format!("creating the alias of the KMS key {}", key.alias),
                &error,
            )
        })
    }

    /// Sets the key policy and the rotation period.
    async fn configure_key(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let doing = || format!("updating the KMS key {}", key.alias);
        let policy = key.policy(arn).to_string();
        let policy = self
            .0
            .put_key_policy()
            .key_id(id(arn))
            .policy_name(POLICY)
            .policy(policy);
        policy
            .send()
            .await
            .map_err(|error| Error::of(doing(), &error))?;
        let days = i32::try_from(key.rotation_days).unwrap_or(i32::MAX);
        let rotation = self
            .0
            .enable_key_rotation()
            .key_id(id(arn))
            .rotation_period_in_days(days);
        rotation
            .send()
            .await
            .map_err(|error| Error::of(doing(), &error))?;
        Ok(())
    }

    /// Schedules a key's deletion and deletes its alias.
    pub async fn delete_key(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let doing = || format!("deleting the KMS key {}", key.alias);
        let Some(observed) = self.observe_key(arn).await? else {
            return Ok(());
        };
        if observed.state != "PendingDeletion" {
            let days = i32::try_from(key.deletion_days).unwrap_or(30);
            let dropped = self
                .0
                .schedule_key_deletion()
                .key_id(id(arn))
                .pending_window_in_days(days);
            dropped
                .send()
                .await
                .map_err(|error| Error::of(doing(), &error))?;
        }
        if self.alias_target(key).await?.as_deref() == Some(arn) {
            let unnamed = self.0.delete_alias().alias_name(alias(key)).send().await;
            unnamed.map_err(|error| Error::of(doing(), &error))?;
        }
        Ok(())
    }
}
