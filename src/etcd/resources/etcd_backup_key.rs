//! The `etcd_backup_key` resource: a KMS key that lets hosts write backups but not read them.

use async_trait::async_trait;
use model::{Attribute, Block, Path, Problem, Problems, Schema, Type, Value};
use planner::backup::{BackupKey, Kms as Settings};
use runtime::{
    computed::unknown,
    config::attributes::AWS_CREDENTIALS,
    diagnostics::sentence,
    values::{text, text_map, texts},
};
use store::Kms;
use tf_plugin::provider::{Change, Current, Import, Outcome, Plan, Resource};

use crate::lifecycle::{
    deletion::protected,
    outcome::{created, present, removed},
};

const DEFAULT_DELETION: i64 = 30;
const DEFAULT_ROTATION: i64 = 365;

pub(crate) struct EtcdBackupKey;

fn read(values: &Value) -> BackupKey {
    let days = |name, default| values.get(name).as_i64().unwrap_or(default);
    BackupKey {
        alias: text(values, "alias").unwrap_or_default(),
        encrypters: texts(values, "encrypters"),
        decrypters: texts(values, "decrypters"),
        rotation_days: days("rotation_days", DEFAULT_ROTATION),
        deletion_days: days("deletion_days", DEFAULT_DELETION),
        tags: text_map(values, "tags"),
    }
}

fn failed(summary: &str, error: &store::Error) -> Problems {
    let detail = format!("{} {}", sentence(&error.to_string()), error.hint());
    Problem::error(summary, detail.trim()).into()
}

/// A KMS client for the key's region.
async fn service(values: &Value, arn: &str) -> Result<Kms, Problems> {
    let mut settings = Settings::of(arn, text(values, "endpoint"), None);
    if arn.is_empty() {
        let region = match text(values, "region") {
            None => store::default_region().await,
            given => given,
        };
        settings.region = region.ok_or_else(|| {
            let detail = "Set region, or the AWS_REGION environment variable. The region of a key cannot \
                 be changed later.";
            Problem::error("Missing region for the backup key", detail)
                .at(Path::attribute("region"))
        })?;
    }
    let service = Kms::open(&settings, None).await;
    service.map_err(|error| failed("Cannot create the KMS client", &error))
}

async fn create(change: &Change) -> Result<Outcome, Problems> {
    let (key, service) = (read(&change.planned), service(&change.planned, "").await?);
    let arn = service.create_key(&key).await.map_err(|error| {
        let mut diagnostics = failed("Cannot create the backup key", &error);
        if error.kind == store::Kind::Exists {
            diagnostics = Problem::error(
                format!("KMS key alias/{} already exists", key.alias),
                "Nothing was changed.",
            )
            .with_hint(
                "Import the key by its alias, or choose a different \
                 alias.",
            )
            .at(Path::attribute("alias"))
            .into();
        }
        diagnostics
    })?;
    let mut state = change.planned.clone();
    state.set("arn", Value::string(arn));
    Ok(present(state, Vec::new(), Problems::new()))
}

async fn update(change: &Change) -> Result<Outcome, Problems> {
    let arn = text(&change.prior, "arn").unwrap_or_default();
    let service = service(&change.prior, &arn).await?;
    let (prior, key) = (read(&change.prior), read(&change.planned));
    let updated = service.update_key(&prior, &key, &arn).await;
    updated.map_err(|error| failed("Cannot update the backup key", &error))?;
    Ok(present(change.planned.clone(), Vec::new(), Problems::new()))
}

async fn delete(current: &Current) -> Result<Problems, Problems> {
    let state = &current.state;
    let refused = protected(state, "backup key");
    if refused.has_errors() {
        return Err(refused);
    }
    let (key, arn) = (read(state), text(state, "arn").unwrap_or_default());
    let dropped = service(state, &arn).await?.delete_key(&key, &arn).await;
    dropped.map_err(|error| failed("Cannot delete the backup key", &error))?;
    let mut diagnostics = Problems::new();
    diagnostics.warning(
        Path::NONE,
        format!(
            "Backup key {} will be deleted in {} days",
            key.alias, key.deletion_days
        ),
        format!(
            "After that, backups that were encrypted with it can never be decrypted. To cancel \
             the deletion before then, run `aws kms cancel-key-deletion --key-id {arn}`, and then \
             `aws kms enable-key --key-id {arn}`, because a key is disabled after the cancellation."
        ),
    );
    Ok(diagnostics)
}

#[async_trait]
impl Resource for EtcdBackupKey {
    fn type_name(&self) -> &'static str {
        "etcd_backup_key"
    }

    fn schema(&self) -> Schema {
        let text = |name, description: &str| Attribute::optional(name, Type::String, description);
        let arns = |name, description: &str| {
            Attribute::optional(name, Type::list(Type::String), description)
        };
        let days = |name, description: &str| Attribute::optional(name, Type::Number, description);
        Schema {
            version: 0,
            block: Block {
                description: format!(
                    "Manages an AWS KMS key for encrypting backups. Its key policy lets the hosts \
                     encrypt backups without being able to decrypt them.\n\nCredentials come from \
                     {AWS_CREDENTIALS}. KMS and IAM are eventually consistent, so the provider waits \
                     up to 2 minutes for a new key or principal to become visible. For an \
                     endpoint with a private CA, set `AWS_CA_BUNDLE`.\n\n!> **Warning:** Once the key is deleted, no backup \
                     that was encrypted with it can be restored."
                ),
                attributes: vec![
                    Attribute::required(
                        "alias",
                        Type::String,
                        "Alias of the key, without the `alias/` prefix. Cannot be changed.",
                    ),
                    arns(
                        "encrypters",
                        "ARNs of the IAM principals that may encrypt backups, such as the hosts' \
                         instance role.",
                    ),
                    Attribute::required(
                        "decrypters",
                        Type::list(Type::String),
                        "ARNs of the IAM principals that may decrypt backups to restore them. The \
                         key policy grants decryption to no other principal, including account \
                         administrators. An administrator can change the policy, which the next \
                         plan reports as drift if the change is still in place.",
                    ),
                    Attribute::optional(
                        "tags",
                        Type::map(Type::String),
                        "Tags of the key. Tags that were never set here are left alone.",
                    ),
                    days(
                        "rotation_days",
                        "Period of automatic key rotation in days, from 90 to 2560. Existing \
                         backups remain readable after a rotation. Default: `365`.",
                    ),
                    days(
                        "deletion_days",
                        "Waiting period in days, from 7 to 30, during which the deletion of a \
                         destroyed key can be canceled. Default: `30`.",
                    ),
                    Attribute::optional(
                        "deletion_protection",
                        Type::Bool,
                        "Whether to refuse to destroy the key. To destroy it, set this to `false` \
                         and apply first. Default: `true`.",
                    ),
                    text(
                        "region",
                        "AWS region of the key. Cannot be changed. Default: `AWS_REGION`, or the \
                         region of the AWS profile.",
                    ),
                    text(
                        "endpoint",
                        "Custom endpoint URL for the KMS API. Default: the AWS endpoint of the \
                         region.",
                    ),
                    Attribute::computed(
                        "arn",
                        Type::String,
                        "ARN of the key, for the `kms_key_id` argument of backups and snapshots.",
                    ),
                    Attribute::computed(
                        "drift",
                        Type::list(Type::String),
                        "Changes made to the key outside the provider, one sentence each. It is \
                         always planned as empty, so any drift appears in the plan and the apply \
                         repairs it.",
                    ),
                ],
                blocks: Vec::new(),
            },
        }
    }

    async fn validate(&self, config: &Value) -> Problems {
        let mut problems = Problems::default();
        read(config).check(&mut problems);
        let unknown: Vec<&str> = [
            "alias",
            "encrypters",
            "decrypters",
            "rotation_days",
            "deletion_days",
            "tags",
        ]
        .into_iter()
        .filter(|name| !config.get(name).is_wholly_known())
        .collect();
        problems.leave_out_named(&unknown);
        problems
    }

    async fn read(&self, current: Current) -> Outcome {
        let arn = text(&current.state, "arn").unwrap_or_default();
        let found = match service(&current.state, &arn).await {
            Ok(service) => service.key_drift(&read(&current.state), &arn).await,
            Err(diagnostics) => return Outcome::unchanged(current, diagnostics),
        };
        match found {
            Ok(Some(found)) => {
                let mut state = current.state;
                state.set("drift", Value::strings(found));
                present(state, Vec::new(), Problems::new())
            }
            Ok(None) => removed(Problems::new()),
            Err(error) => {
                let diagnostics = failed("Cannot read the backup key", &error);
                Outcome::unchanged(current, diagnostics)
            }
        }
    }

    async fn plan(&self, change: Change) -> Plan {
        let (mut planned, mut diagnostics) = (change.planned, Problems::new());
        planned.set("drift", Value::List(Vec::new()));
        if change.prior.is_null() {
            unknown(&mut planned, &["arn"]);
        }
        let arn = text(&change.prior, "arn").unwrap_or_default();
        let region = text(&planned, "region");
        let is_moved = region.is_some_and(|region| arn.split(':').nth(3) != Some(region.as_str()));
        let is_renamed = planned.get("alias") != change.prior.get("alias");
        for (name, is_changed) in [("alias", is_renamed), ("region", is_moved)] {
            if !change.prior.is_null() && is_changed {
                let detail = "Existing backups refer to this key. Nothing was changed.";
                let hint = "Create a \
                     second etcd_backup_key, and keep this one for as long as you keep its \
                     backups.";
                let error =
                    Problem::error(format!("{name} cannot be changed"), detail).with_hint(hint);
                diagnostics.push(error.at(Path::attribute(name)));
            }
        }
        Plan {
            planned,
            private: change.private,
            identity: change.identity,
            diagnostics,
        }
    }

    async fn create(&self, change: Change) -> Outcome {
        created(create(&change).await)
    }

    async fn update(&self, change: Change) -> Outcome {
        let result = update(&change).await;
        result.unwrap_or_else(|diagnostics| present(change.prior, Vec::new(), diagnostics))
    }

    async fn delete(&self, current: Current) -> Outcome {
        match delete(&current).await {
            Ok(diagnostics) => removed(diagnostics),
            Err(diagnostics) => Outcome::unchanged(current, diagnostics),
        }
    }

    async fn import(&self, import: Import) -> Outcome {
        let id = match &import {
            Import::Id(id) => id.clone(),
            Import::Identity(_) => String::new(),
        };
        let mut state = Value::object(
            self.schema()
                .block
                .attributes
                .iter()
                .map(|attribute| (attribute.name, Value::Null)),
        );
        let alias = id.trim_start_matches("alias/");
        let found = match service(&state, "").await {
            Ok(service) => service.observe_key(&format!("alias/{alias}")).await,
            Err(diagnostics) => return Outcome::failed(diagnostics),
        };
        match found {
            Ok(Some(found)) => {
                state.set("alias", Value::string(alias));
                state.set("arn", Value::string(found.arn));
                present(state, Vec::new(), Problems::new())
            }
            Ok(None) => Outcome::failed(Problem::error(
                format!("KMS key alias/{alias} not found"),
                "The import ID is the key's alias. Set AWS_REGION to the key's region.",
            )),
            Err(error) => Outcome::failed(failed("Cannot read the backup key", &error)),
        }
    }
}
