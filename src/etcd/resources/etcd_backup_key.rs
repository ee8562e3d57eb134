//! The `etcd_backup_key` resource: a KMS key that lets hosts write backups but not read them.

use futures::future::BoxFuture;
use model::{Attr, Diagnostic, Diagnostics, Model, Path, Schema};
use planner::backup::{BackupKeyConfig as Config, Kms as Settings};
use runtime::diagnostics::sentence;
use store::Kms;
use tf_plugin::provider::{Change, Current, Import, Outcome, Plan, Resource};

use crate::on_hosts::deletion::protected;

pub(crate) struct EtcdBackupKey;

fn failed(summary: &str, error: &store::Error) -> Diagnostics {
    let detail = format!("{} {}", sentence(&error.to_string()), error.hint());
    Diagnostic::error(summary, detail.trim()).into()
}

/// A KMS client for the key's region.
async fn service(config: &Config, arn: &str) -> Result<Kms, Diagnostics> {
    let mut settings = Settings::of(arn, config.endpoint.cloned(), None);
    if arn.is_empty() {
        let region = match config.region.cloned() {
            None => store::default_region().await,
            given => given,
        };
        settings.region = region.ok_or_else(|| {
            let detail = "Set region, or the AWS_REGION environment variable. The region of a key \
                          cannot be changed later.";
            Diagnostic::error("Missing region for the backup key", detail).at(Config::REGION)
        })?;
    }
    let service = Kms::open(&settings, None).await;
    service.map_err(|error| failed("Cannot create the KMS client", &error))
}

async fn create(change: &Change<Config>) -> Result<Outcome<Config>, Diagnostics> {
    let key = change.planned.key();
    let service = service(&change.planned, "").await?;
    let arn = service.create_key(&key).await.map_err(|error| {
        let mut diagnostics = failed("Cannot create the backup key", &error);
        if error.kind == store::ErrorKind::Exists {
            diagnostics = Diagnostic::error(
                format!("KMS key alias/{} already exists", key.alias),
                "Nothing was changed.",
            )
            .with_hint("Import the key by its alias, or choose a different alias.")
            .at(Config::ALIAS)
            .into();
        }
        diagnostics
    })?;
    let mut state = change.planned.clone();
    state.arn = arn.into();
    Ok(Outcome::new(state, Vec::new(), Diagnostics::new()))
}

async fn update(change: &Change<Config>) -> Result<Outcome<Config>, Diagnostics> {
    let arn = change.prior.arn.or_default();
    let service = service(&change.prior, &arn).await?;
    let prior = change.prior.key();
    let key = change.planned.key();
    let updated = service.update_key(&prior, &key, &arn).await;
    updated.map_err(|error| failed("Cannot update the backup key", &error))?;
    Ok(Outcome::new(change.planned.clone(), Vec::new(), Diagnostics::new()))
}

async fn delete(current: &Current<Config>) -> Result<Diagnostics, Diagnostics> {
    let state = &current.state;
    let refused = protected(&state.deletion_protection, &state.arn, "backup key");
    if refused.has_errors() {
        return Err(refused);
    }
    let key = state.key();
    let arn = state.arn.or_default();
    let dropped = service(state, &arn).await?.delete_key(&key, &arn).await;
    dropped.map_err(|error| failed("Cannot delete the backup key", &error))?;
    let mut diagnostics = Diagnostics::new();
    diagnostics.warning(
        Path::NONE,
        format!("Backup key {} will be deleted in {} days", key.alias, key.deletion_days),
        format!(
            "After that, backups that were encrypted with it can never be decrypted. To cancel \
             the deletion before then, run `aws kms cancel-key-deletion --key-id {arn}`, and then \
             `aws kms enable-key --key-id {arn}`, because a key is disabled after the \
             cancellation."
        ),
    );
    Ok(diagnostics)
}

impl Resource<Config> for EtcdBackupKey {
    fn type_name(&self) -> &'static str {
        "etcd_backup_key"
    }

    fn schema(&self) -> Schema {
        Config::schema()
    }

    fn validate<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move { config.check() })
    }

    fn read(&self, current: Current<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            let arn = current.state.arn.or_default();
            let found = match service(&current.state, &arn).await {
                Ok(service) => service.key_drift(&current.state.key(), &arn).await,
                Err(diagnostics) => return Outcome::unchanged(current, diagnostics),
            };
            match found {
                Ok(Some(found)) => {
                    let mut state = current.state;
                    state.drift = found.into_iter().collect();
                    Outcome::new(state, Vec::new(), Diagnostics::new())
                }
                Ok(None) => Outcome::absent(Diagnostics::new()),
                Err(error) => {
                    let diagnostics = failed("Cannot read the backup key", &error);
                    Outcome::unchanged(current, diagnostics)
                }
            }
        })
    }

    fn plan(&self, change: Change<Config>) -> BoxFuture<'_, Plan<Config>> {
        Box::pin(async move {
            let is_creation = change.is_creation();
            let mut planned = change.planned;
            let mut diagnostics = planned.check().of_configuration().errors();
            planned.drift = Vec::new().into();
            if is_creation {
                planned.arn = Attr::unknown();
            }
            let arn = change.prior.arn.or_default();
            let region = planned.region.cloned();
            let is_moved =
                region.is_some_and(|region| arn.split(':').nth(3) != Some(region.as_str()));
            let is_renamed = planned.alias != change.prior.alias;
            for (name, is_changed) in [(Config::ALIAS, is_renamed), (Config::REGION, is_moved)] {
                if !is_creation && is_changed {
                    let detail = "Existing backups refer to this key. Nothing was changed.";
                    let hint = "Create a second etcd_backup_key, and keep this one for as long as \
                                you keep its backups.";
                    let error = Diagnostic::error(format!("{name} cannot be changed"), detail)
                        .with_hint(hint);
                    diagnostics.push(error.at(name));
                }
            }
            Plan { planned, private: change.private, identity: change.identity, diagnostics }
        })
    }

    fn create(&self, change: Change<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move { create(&change).await.unwrap_or_else(Outcome::absent) })
    }

    fn update(&self, change: Change<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            let result = update(&change).await;
            result.unwrap_or_else(|diagnostics| Outcome::new(change.prior, Vec::new(), diagnostics))
        })
    }

    fn delete(&self, current: Current<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            match delete(&current).await {
                Ok(diagnostics) => Outcome::absent(diagnostics),
                Err(diagnostics) => Outcome::unchanged(current, diagnostics),
            }
        })
    }

    fn import(&self, import: Import) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            let id = match &import {
                Import::Id(id) => id.clone(),
                Import::Identity(_) => String::new(),
            };
            let mut state = Config::default();
            let alias = id.trim_prefix("alias/");
            let found = match service(&state, "").await {
                Ok(service) => service.observe_key(&format!("alias/{alias}")).await,
                Err(diagnostics) => return Outcome::absent(diagnostics),
            };
            match found {
                Ok(Some(found)) => {
                    state.alias = alias.into();
                    state.arn = found.arn.into();
                    Outcome::new(state, Vec::new(), Diagnostics::new())
                }
                Ok(None) => Outcome::absent(Diagnostic::error(
                    format!("KMS key alias/{alias} not found"),
                    "The import ID is the key's alias. Set AWS_REGION to the key's region.",
                )),
                Err(error) => Outcome::absent(failed("Cannot read the backup key", &error)),
            }
        })
    }
}
