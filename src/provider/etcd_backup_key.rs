//! `etcd_backup_key`: a KMS key with which hosts write backups that they cannot read.

use async_trait::async_trait;
use planner::{
    backup::{BackupKey, Kms as Settings},
    problem::Problems,
};
use store::Kms;
use tf_plugin::{
    Attribute, Block, Diagnostic, Diagnostics, Path, Schema, Type, Value,
    provider::{Change, Current, Import, Outcome, Plan, Resource},
};

use crate::{
    common::{protected, text, texts, unknown},
    outcome::{created, gone, made},
    report::{self, sentence},
};

/// What an import cannot find out.
const DEFAULT_DELETION: i64 = 30;
const DEFAULT_ROTATION: i64 = 365;

/// The resource.
pub(crate) struct EtcdBackupKey;

fn read(values: &Value) -> BackupKey {
    let days = |name, default| values.get(name).as_i64().unwrap_or(default);
    BackupKey {
        alias: text(values, "alias").unwrap_or_default(),
        encrypters: texts(values, "encrypters"),
        decrypters: texts(values, "decrypters"),
        rotation_days: days("rotation_days", DEFAULT_ROTATION),
        deletion_days: days("deletion_days", DEFAULT_DELETION),
    }
}

fn failed(summary: &str, error: &store::Error) -> Diagnostics {
    let detail = format!("{} {}", sentence(&error.to_string()), error.hint());
    Diagnostic::error(summary, detail.trim()).into()
}

/// The service in the region of a key.
async fn service(values: &Value, arn: &str) -> Result<Kms, Diagnostics> {
    let mut settings = Settings::of(arn, text(values, "endpoint"), None);
    if arn.is_empty() {
        let region = match text(values, "region") {
            None => store::default_region().await,
            given => given,
        };
        settings.region = region.ok_or_else(|| {
            let detail = "A key stays in its region for life. Set region, or AWS_REGION.";
            Diagnostic::error("The backup key has no region", detail).at(Path::attribute("region"))
        })?;
    }
    let service = Kms::open(&settings, None).await;
    service.map_err(|error| failed("KMS cannot be used", &error))
}

/// What differs of the key with this ARN, in sentences; `None` if there is no such key.
async fn drift(
    service: &Kms,
    key: &BackupKey,
    arn: &str,
) -> Result<Option<Vec<String>>, store::Error> {
    let Some(seen) = service.see_key(arn).await? else {
        return Ok(None);
    };
    let mut drift = key.drift(&seen);
    if service.aliased(key).await? != Some(seen.arn) {
        drift.push(format!("alias/{} does not name this key", key.alias));
    }
    Ok(Some(drift))
}

async fn create(change: &Change) -> Result<Outcome, Diagnostics> {
    let (key, service) = (read(&change.planned), service(&change.planned, "").await?);
    let arn = service.make_key(&key).await.map_err(|error| {
        let mut told = failed("No key was made", &error);
        if error.kind == store::Kind::Exists {
            told = Diagnostic::error(
                format!("There is a key alias/{} already", key.alias),
                "Nothing was changed.\nHint: Import it by its alias, or choose another one.",
            )
            .at(Path::attribute("alias"))
            .into();
        }
        told
    })?;
    let mut state = change.planned.clone();
    state.set("arn", Value::string(arn));
    Ok(made(state, Vec::new(), Diagnostics::new()))
}

async fn update(change: &Change) -> Result<Outcome, Diagnostics> {
    let arn = text(&change.prior, "arn").unwrap_or_default();
    let service = service(&change.prior, &arn).await?;
    let mended = service.mend_key(&read(&change.planned), &arn).await;
    mended.map_err(|error| failed("The key was not changed", &error))?;
    Ok(made(change.planned.clone(), Vec::new(), Diagnostics::new()))
}

async fn delete(current: &Current) -> Result<Diagnostics, Diagnostics> {
    let state = &current.state;
    let refused = protected(state, "backup key");
    if refused.has_errors() {
        return Err(refused);
    }
    let (key, arn) = (read(state), text(state, "arn").unwrap_or_default());
    let dropped = service(state, &arn).await?.drop_key(&key, &arn).await;
    dropped.map_err(|error| failed("The key was not deleted", &error))?;
    let mut told = Diagnostics::new();
    told.warning(
        format!("The key {} ends in {} days", key.alias, key.deletion_days),
        format!(
            "From then on no backup that it guards can be read. Until then `aws kms cancel-key-deletion --key-id {arn}` brings \
             it back."
        ),
    );
    Ok(told)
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
                description: "A key of AWS KMS for backups: hosts can write with it and not read. Credentials come from where \
                              AWS' own tools look."
                    .to_owned(),
                attributes: vec![
                    Attribute::required(
                        "alias",
                        Type::String,
                        "Its name in KMS, without `alias/`. Cannot change.",
                    ),
                    arns("encrypters", "ARNs of the principals that take backups, such as the role of the hosts."),
                    Attribute::required(
                        "decrypters",
                        Type::list(Type::String),
                        "ARNs of the principals that restore. No other principal can read a backup, not even an administrator of the account.",
                    ),
                    days("rotation_days", "Days between two rotations, 90 to 2560. Earlier backups stay readable. Default: `365`."),
                    days("deletion_days", "Days within which a deletion can be taken back, 7 to 30. Default: `30`."),
                    Attribute::optional(
                        "deletion_protection",
                        Type::Bool,
                        "Refuse to delete the key: with it go all backups that it guards. Set it to `false`, apply, and only then \
                         destroy. Default: `true`.",
                    ),
                    text("region", "Region of the key. Default: that of AWS' own tools. Cannot change."),
                    text("endpoint", "URL of a KMS that is not AWS' own."),
                    Attribute::computed("arn", Type::String, "Its ARN: what `kms_key_id` of backups takes."),
                    Attribute::computed(
                        "drift",
                        Type::list(Type::String),
                        "Changes made outside the provider, in sentences; planned as empty, so a plan shows any drift and an apply repairs it.",
                    ),
                ],
                blocks: Vec::new(),
            },
        }
    }

    async fn validate(&self, config: &Value) -> Diagnostics {
        let mut problems = Problems::default();
        read(config).check(&mut problems);
        let unknown: Vec<&str> = [
            "alias",
            "encrypters",
            "decrypters",
            "rotation_days",
            "deletion_days",
        ]
        .into_iter()
        .filter(|name| !config.get(name).is_wholly_known())
        .collect();
        problems.leave_out(&unknown);
        report::problems(problems)
    }

    async fn read(&self, current: Current) -> Outcome {
        let arn = text(&current.state, "arn").unwrap_or_default();
        let found = match service(&current.state, &arn).await {
            Ok(service) => drift(&service, &read(&current.state), &arn).await,
            Err(diagnostics) => return Outcome::unchanged(current, diagnostics),
        };
        match found {
            Ok(Some(found)) => {
                let mut state = current.state;
                state.set("drift", Value::strings(found));
                made(state, Vec::new(), Diagnostics::new())
            }
            Ok(None) => gone(Diagnostics::new()),
            Err(error) => {
                let diagnostics = failed("The backup key cannot be read", &error);
                Outcome::unchanged(current, diagnostics)
            }
        }
    }

    async fn plan(&self, change: Change) -> Plan {
        let (mut planned, mut diagnostics) = (change.planned, Diagnostics::new());
        planned.set("drift", Value::List(Vec::new()));
        if change.prior.is_null() {
            unknown(&mut planned, &["arn"]);
        }
        let arn = text(&change.prior, "arn").unwrap_or_default();
        let region = text(&planned, "region");
        let is_moved = region.is_some_and(|region| arn.split(':').nth(3) != Some(region.as_str()));
        let is_renamed = planned.get("alias") != change.prior.get("alias");
        for (name, is_other) in [("alias", is_renamed), ("region", is_moved)] {
            if !change.prior.is_null() && is_other {
                let detail = "Backups name the key that guards them. Make another key beside it, and keep this one as long as \
                              its backups. Nothing was changed.";
                let error = Diagnostic::error(format!("{name} cannot change"), detail);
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
        result.unwrap_or_else(|diagnostics| made(change.prior, Vec::new(), diagnostics))
    }

    async fn delete(&self, current: Current) -> Outcome {
        match delete(&current).await {
            Ok(told) => gone(told),
            Err(diagnostics) => Outcome::unchanged(current, diagnostics),
        }
    }

    async fn import(&self, wanted: Import) -> Outcome {
        let id = match &wanted {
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
            Ok(service) => service.see_key(&format!("alias/{alias}")).await,
            Err(diagnostics) => return Outcome::failed(diagnostics),
        };
        match found {
            Ok(Some(found)) => {
                state.set("alias", Value::string(alias));
                state.set("arn", Value::string(found.arn));
                made(state, Vec::new(), Diagnostics::new())
            }
            Ok(None) => Outcome::failed(Diagnostic::error(
                format!("There is no key alias/{alias}"),
                "Say its alias, in the region of AWS_REGION.",
            )),
            Err(error) => Outcome::failed(failed("The backup key cannot be read", &error)),
        }
    }
}
