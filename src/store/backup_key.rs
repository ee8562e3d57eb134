//! Keys of KMS that guard backups: making them, looking after them, and taking them back.

use aws_sdk_kms::operation::describe_key::DescribeKeyError;
use formats::backup::{BackupKey, SeenKey};

use crate::{
    error::{Error, Kind},
    kms::Kms,
};

/// The one policy that a key has.
const POLICY: &str = "default";

fn alias(key: &BackupKey) -> String {
    format!("alias/{}", key.alias)
}

/// The id in the ARN of a key. AWS takes both; services that imitate it change a key by its id alone.
fn id(arn: &str) -> &str {
    arn.rsplit('/').next().unwrap_or(arn)
}

impl Kms {
    /// Makes a key under its alias.
    ///
    /// # Errors
    /// The alias is taken, or the service refuses. A key that was made before that is deleted again.
    pub async fn make_key(&self, key: &BackupKey) -> Result<String, Error> {
        let (alias, doing) = (alias(key), || format!("making the KMS key {}", key.alias));
        if self.see_key(&alias).await?.is_some() {
            return Err(Error::new(
                Kind::Exists,
                doing(),
                format!("there is a key {alias}"),
            ));
        }
        let description = "Guards backups of etcd. Made by terraform-provider-etcd.";
        let made = self.0.create_key().description(description).send().await;
        let made = made.map_err(|error| Error::of(doing(), &error))?;
        let made = made.key_metadata.and_then(|facts| facts.arn);
        let arn = made.ok_or_else(|| Error::new(Kind::Other, doing(), "the answer is empty"))?;
        // Of two runs that make the key at once, the second fails at the alias.
        let finished = match self.name_key(key, &arn).await {
            Ok(()) => self.configure_key(key, &arn).await,
            failed => failed,
        };
        if let Err(error) = finished {
            // Nothing was encrypted with it.
            let _ = self.drop_key(key, &arn).await;
            return Err(error);
        }
        Ok(arn)
    }

    /// ARN of the key that has the alias of `key` now, if one has.
    ///
    /// # Errors
    /// It may not be looked at.
    pub async fn aliased(&self, key: &BackupKey) -> Result<Option<String>, Error> {
        Ok(self.see_key(&alias(key)).await?.map(|seen| seen.arn))
    }

    /// A key by ARN, id or alias; `None` if there is none.
    ///
    /// # Errors
    /// It may not be looked at.
    pub async fn see_key(&self, id: &str) -> Result<Option<SeenKey>, Error> {
        let doing = || format!("looking at the KMS key {id}");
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
        let facts = facts.ok_or_else(|| Error::new(Kind::Other, doing(), "the answer is empty"))?;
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
        // A key that is going to be deleted tells nothing of it.
        let rotation = rotation.ok().filter(|status| status.key_rotation_enabled);
        Ok(Some(SeenKey {
            arn: facts.arn.unwrap_or_default(),
            state: facts
                .key_state
                .map_or_else(String::new, |state| state.as_str().to_owned()),
            policy: policy.policy.unwrap_or_default(),
            rotation_days: rotation
                .map(|status| status.rotation_period_in_days.unwrap_or(365).into()),
        }))
    }

    /// Makes a key what it should be. One that was to be deleted is kept.
    ///
    /// # Errors
    /// The service refuses.
    pub async fn mend_key(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let doing = || format!("changing the KMS key {}", key.alias);
        let seen = self.see_key(arn).await?;
        let state = seen.map_or_else(String::new, |seen| seen.state);
        if state == "PendingDeletion" {
            let kept = self.0.cancel_key_deletion().key_id(id(arn)).send().await;
            kept.map_err(|error| Error::of(doing(), &error))?;
        }
        if state != "Enabled" {
            let enabled = self.0.enable_key().key_id(id(arn)).send().await;
            enabled.map_err(|error| Error::of(doing(), &error))?;
        }
        match self.aliased(key).await? {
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
            None => self.name_key(key, arn).await?,
        }
        self.configure_key(key, arn).await
    }

    async fn name_key(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let named = self
            .0
            .create_alias()
            .alias_name(alias(key))
            .target_key_id(arn)
            .send()
            .await;
        named
            .map(drop)
            .map_err(|error| Error::of(format!("naming the KMS key {}", key.alias), &error))
    }

    /// Sets policy and rotation.
    async fn configure_key(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let doing = || format!("changing the KMS key {}", key.alias);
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

    /// Has a key deleted when its days are over, and takes its alias away.
    ///
    /// # Errors
    /// The service refuses.
    pub async fn drop_key(&self, key: &BackupKey, arn: &str) -> Result<(), Error> {
        let doing = || format!("deleting the KMS key {}", key.alias);
        let Some(seen) = self.see_key(arn).await? else {
            return Ok(());
        };
        if seen.state != "PendingDeletion" {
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
        if self.aliased(key).await?.as_deref() == Some(arn) {
            let unnamed = self.0.delete_alias().alias_name(alias(key)).send().await;
            unnamed.map_err(|error| Error::of(doing(), &error))?;
        }
        Ok(())
    }
}
