//! The `restore` block: selecting and opening the backup to restore.

mod access;
mod backup;
mod etcd_ansible;
pub(crate) mod point_in_time;

use std::path::PathBuf;

use model::{Attribute, Block, NestedBlock, Nesting, Path, Problem, Problems, Type, Value};
use planner::{
    backup::{
        BackupName, Catalogue, Choice, Kms, MANIFEST_FORMAT, Manifest, S3, Sealed, delta, folder,
    },
    etcd_cluster::{Desired, Role, admitted},
    name::Name,
};
use runtime::{config::attributes::AWS_CREDENTIALS, diagnostics::sentence, values::text};
use store::{Bucket, KmsCiphertext};
use tokio::sync::OnceCell;

pub(crate) use backup::Backup;
use backup::{Key, Place, Replay, read_beside};

use crate::backup::{bucket, kms, local_directory};

/// File extension of encrypted snapshots.
const SEALED: &str = ".age";

/// Largest manifest, in bytes.
const MAX_MANIFEST_BYTES: u64 = 1 << 20;

pub(crate) fn block() -> NestedBlock {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    let mut attributes = vec![
        Attribute::required(
            "from",
            Type::String,
            "The backup to restore. One of:\n- `latest`: the cluster's latest backup in the `s3` \
             bucket, with any deltas that follow it.\n- The path of a backup in the bucket, such as \
             `2026/12/20261221T093000Z-0123456789abcdef-hourly.db.age`. Append `@latest` or \
             `@<revision>` to replay its deltas. The `.kms`, `.enc` \
             and unencrypted backups of etcd-ansible are also supported.\n- The path of a snapshot on the machine that runs \
             OpenTofu or Terraform, such as `./snapshot.db`.\n- `member:<key>`, to recover from a \
             permanent loss of quorum: the member of that node forms a new cluster from its own \
             data (`force-new-cluster`), and the other members rejoin it.",
        ),
        text(
            "trigger",
            "Arbitrary string. Changing it triggers a restore, which stops all members and \
             replaces the cluster's data. All writes since the backup are lost. If it is unset, the backup is restored only when the cluster is created, or has lost all hosts.",
        ),
        Attribute::optional(
            "gone_nodes",
            Type::list(Type::String),
            "Keys of nodes whose hosts are permanently lost. The restore skips these nodes and \
             requires all others to be reachable, because a member that kept running could serve \
             the old data. A listed host that comes back rejoins the cluster. If all nodes are listed \
             and have new hosts, the cluster is [restored there](../guides/when-hosts-die.md#all-hosts-are-lost).",
        ),
        text(
            "cluster",
            "Name of the cluster that was backed up. Default: the `name` of this cluster.",
        ),
        text(
            "identity",
            "The age private key that decrypts the backup, as written by `age-keygen`. Not needed \
             for backups that were encrypted with a KMS key or a passphrase.",
        )
        .write_only(),
        text(
            "passphrase",
            "The passphrase of a backup that was encrypted with one. For a `.enc` backup of \
             etcd-ansible, this is its `step_ca_backup_password`.",
        )
        .write_only(),
        Attribute::optional(
            "stream_through_controller",
            Type::Bool,
            "Whether to always send the backup to the hosts over SSH. Otherwise each host first tries \
             to [download it](../guides/backup-storage.md#how-a-restore-reaches-the-hosts) from the \
             bucket. Default: `false`.",
        ),
        text(
            "kms_endpoint",
            "Custom endpoint URL for the KMS API. Default: the AWS endpoint of the key's region.",
        ),
        text(
            "kms_region",
            "AWS region of the KMS key of an etcd-ansible backup. Other backups record their key's \
             region. Default: the region of the bucket, or else that of the AWS profile.",
        ),
    ];
    attributes.extend(point_in_time::attributes());
    let access_key_description =
        &format!("ID of an access key that can read and list objects. Default: {AWS_CREDENTIALS}.");
    NestedBlock {
        name: "restore",
        nesting: Nesting::Single,
        block: Block {
            description:
                "Restores the cluster's data from a backup, when the cluster is created or when \
                 `trigger` changes. See [Backup and restore](../guides/backup-and-restore.md)."
                    .to_owned(),
            attributes,
            blocks: vec![
                bucket::block(access_key_description),
                kms::credentials_block("kms:Decrypt", AWS_CREDENTIALS),
            ],
        },
    }
}

/// Checks a new or changed block. Validation would also refuse an unused block that an earlier release accepted.
pub(crate) fn check_change(prior: &Value, planned: &Value) -> Problems {
    let (mut problems, block) = (Problems::default(), planned.get("restore"));
    if block != prior.get("restore") {
        problems.extend_in("restore", bucket::check_ca_certificate(block));
    }
    problems
}

/// Why a backup cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The store or KMS failed.
    #[error(transparent)]
    Store(#[from] store::Error),
    /// The configuration is invalid.
    #[error("{0}")]
    Config(String),
    /// No chain of deltas leads to the time or revision.
    #[error(transparent)]
    Target(#[from] delta::Unavailable),
    /// The `identity` attribute is invalid.
    #[error("restore.identity is invalid: {0}")]
    Identity(#[from] store::InvalidIdentity),
    /// The `identity` attribute is not set.
    #[error(
        "{0} is encrypted with age: set the private key of one of its recipients, such as \
         identity = file(\"identity.txt\"). A backup with a passphrase or a KMS key needs its .json \
         manifest beside it"
    )]
    NoIdentity(String),
    /// The `passphrase` attribute is not set.
    #[error("{0} is encrypted with a passphrase: set restore.passphrase")]
    NoPassphrase(String),
    /// The `passphrase` attribute does not decrypt the backup.
    #[error("restore.passphrase does not decrypt {0}")]
    WrongPassphrase(String),
}

impl Error {
    /// A warning if the backup `may_appear` before it is needed, and otherwise an error.
    pub(crate) fn problem(&self, may_appear: bool) -> Problem {
        let (cause, hint, (summary, attribute)) =
            (sentence(&self.to_string()), self.hint(), self.headline());
        let diagnostic = if may_appear && !self.is_permanent() {
            Problem::warning(summary, format!("{cause} {hint}").trim())
        } else {
            Problem::error(
                summary,
                format!("{cause} Nothing was changed. {hint}").trim(),
            )
        };
        diagnostic.at(Path::attribute("restore").member(attribute))
    }

    /// The summary of the diagnostic, and the attribute of the `restore` block to attach it to.
    pub(crate) fn headline(&self) -> (&'static str, &'static str) {
        const UNDECRYPTABLE: &str = "The backup cannot be decrypted";
        match self {
            Self::Identity(_) => ("Invalid age identity", "identity"),
            // Core cannot show the line of an attribute that is not set.
            Self::NoIdentity(_) | Self::NoPassphrase(_) => (UNDECRYPTABLE, "from"),
            Self::WrongPassphrase(_) => (UNDECRYPTABLE, "passphrase"),
            Self::Store(error) if error.kind == store::Kind::WrongKey => {
                (UNDECRYPTABLE, "identity")
            }
            Self::Store(error) if error.kind == store::Kind::Damaged => {
                ("The backup is corrupt", "from")
            }
            Self::Store(_) | Self::Config(_) | Self::Target(_) => {
                ("The backup is not available", "from")
            }
        }
    }

    /// Converts the error of decrypting the backup `name` with the passphrase.
    fn of_passphrase(error: store::Error, name: &str) -> Self {
        match error.kind {
            store::Kind::WrongKey => Self::WrongPassphrase(name.to_owned()),
            _ => Self::Store(error),
        }
    }

    pub(crate) fn hint(&self) -> String {
        match self {
            Self::Store(_) if self.is_permanent() => {
                "Choose another backup, or set restore.identity to the key of this one.".to_owned()
            }
            Self::Store(error) => error.hint().to_owned(),
            Self::WrongPassphrase(_) => {
                "A backup keeps the passphrase that was configured when it was taken.".to_owned()
            }
            Self::Config(_)
            | Self::Target(_)
            | Self::Identity(_)
            | Self::NoIdentity(_)
            | Self::NoPassphrase(_) => String::new(),
        }
    }

    /// Whether no other resource of the same apply can fix it, as one that creates a bucket or a file could.
    pub(crate) fn is_permanent(&self) -> bool {
        match self {
            Self::Store(error) => {
                matches!(error.kind, store::Kind::WrongKey | store::Kind::Damaged)
            }
            Self::Identity(_) | Self::WrongPassphrase(_) | Self::Target(_) => true,
            Self::Config(_) | Self::NoIdentity(_) | Self::NoPassphrase(_) => false,
        }
    }
}

/// The cluster or CA that is restored.
pub(crate) struct Subject<'a> {
    pub(crate) name: &'a Name,
    /// Empty unless it exists.
    pub(crate) id: &'a str,
    /// A restored cluster inherits the name in its client certificates, so this identifies its ancestors.
    pub(crate) client_name: String,
}

impl<'a> Subject<'a> {
    pub(crate) fn named(name: &'a Name, id: &'a str) -> Self {
        Self {
            name,
            id,
            client_name: String::new(),
        }
    }

    pub(crate) fn cluster(desired: &'a Desired) -> Self {
        Self {
            client_name: admitted(desired, Role::Client),
            ..Self::named(&desired.name, &desired.id)
        }
    }
}

/// Finds the backup `from` in the configured locations, and checks that it can be decrypted.
pub(crate) async fn find(
    config: &Value,
    subject: Subject<'_>,
    from: &str,
) -> Result<Backup, Error> {
    let backup = Box::pin(locate(config, &subject, from)).await?;
    let salted = matches!(backup.key, Key::Salted(_)).then(|| backup.name.clone());
    let verified = Box::pin(backup.verified()).await;
    verified.map_err(|error| match salted {
        Some(name) => Error::of_passphrase(error, &name),
        None => error.into(),
    })
}

async fn locate(config: &Value, subject: &Subject<'_>, from: &str) -> Result<Backup, Error> {
    let block = config.get("restore");
    let s3 = match block.get("s3") {
        Value::Null => return local(block, from).await,
        s3 => s3,
    };
    let settings = bucket::known(s3)
        .ok_or_else(|| Error::Config("the restore.s3 block is invalid".to_owned()))?;
    let credentials = bucket::credentials(s3);
    let bucket = Bucket::open(&settings, credentials.as_ref()).await?;
    let keys = Keys {
        block,
        s3: Some(&settings),
    };
    let cluster = match text(block, "cluster") {
        Some(name) => Name::parse(&name).map_err(|error| Error::Config(error.to_string()))?,
        None => subject.name.clone(),
    };
    let folder = folder(&settings.prefix, &cluster);
    let (from, target) = point_in_time::target(block, from);
    if etcd_ansible::is_named(from) {
        let place = Box::pin(etcd_ansible::in_bucket(bucket, &folder, from)).await;
        return Box::pin(etcd_ansible::open(&keys, place, from)).await;
    }
    let catalogue = match bucket.catalogue(&settings.prefix, &cluster).await {
        // Reading one snapshot needs no permission to list.
        Err(error) if error.kind == store::Kind::Denied && target.is_none() => {
            Catalogue::new(Vec::new(), None)
        }
        listed => listed?,
    };
    let is_latest = from == "latest" && target == Some(delta::Target::Latest);
    if catalogue.delta_files.is_none() && target.is_some() && !is_latest {
        let doing = format!("listing {}", delta::folder(&settings.prefix, &cluster));
        return Err(store::Error::new(store::Kind::Denied, doing, "access is denied").into());
    }
    let choice = match choose(&catalogue, subject.id, &folder, from, target) {
        Err(ambiguous) if !catalogue.snapshots().is_empty() => return Err(ambiguous),
        Err(_) if from == "latest" => Err(Error::Config(format!(
            "there is no backup in s3://{}/{folder}",
            settings.bucket
        ))),
        other => other,
    };
    let newest = |choice: &Choice| {
        catalogue
            .snapshots()
            .iter()
            .rfind(|name| name.cluster_id == choice.snapshot.cluster_id)
    };
    if is_latest
        && let Some(name) =
            etcd_ansible::latest(&catalogue.files, choice.as_ref().ok().and_then(newest))?
    {
        let place = Place::Bucket {
            bucket,
            path: format!("{folder}{name}"),
        };
        return Box::pin(etcd_ansible::open(&keys, place, &name)).await;
    }
    let choice = choice?;
    let (name, snapshot) = (choice.name(), choice.snapshot.snapshot());
    let manifest = bucket
        .read(
            &format!("{folder}{}", choice.snapshot.manifest()),
            MAX_MANIFEST_BYTES,
        )
        .await?;
    let manifest = read_manifest(&manifest, &snapshot)?;
    let has_backups = catalogue
        .snapshots()
        .iter()
        .any(|own| own.cluster_id == subject.id);
    if from == "latest"
        && has_backups
        && manifest.cluster_id != subject.id
        && manifest.client_name != subject.client_name
    {
        return Err(Error::Config(format!(
            "the target is only in the backups of an unrelated cluster with this name. To restore those, set from = \"{snapshot}\""
        )));
    }
    let deltas = point_in_time::Deltas {
        bucket: &bucket,
        keys: &keys,
        catalogue: &catalogue,
        folder: delta::folder(&settings.prefix, &cluster),
    };
    let replay = Box::pin(deltas.replay(&choice, target)).await?;
    let saved = Box::pin(access::find(
        &bucket,
        &keys,
        &folder,
        &catalogue.files,
        &manifest.client_name,
    ))
    .await?;
    let place = Place::Bucket {
        path: format!("{folder}{snapshot}"),
        bucket,
    };
    let backup = keys.backup(place, name, Some(manifest)).await?;
    Ok(Backup {
        replay,
        saved,
        ..backup
    })
}

fn choose(
    catalogue: &Catalogue,
    id: &str,
    folder: &str,
    from: &str,
    target: Option<delta::Target>,
) -> Result<Choice, Error> {
    if let ("latest", Some(target)) = (from, target) {
        return Ok(catalogue.choose(id, target)?);
    }
    // Accept the full path, as in the log and the `location` output, or a path relative to the folder.
    let path = from.rsplit_once(folder).map_or(from, |(_, path)| path);
    let (snapshot, _) = BackupName::parse(path).ok_or_else(|| {
        Error::Config(format!(
            "\"{from}\" is not the path of a backup under {folder}"
        ))
    })?;
    Ok(match target {
        Some(target) => catalogue.starting_at(&[snapshot].into(), target)?,
        None => Choice {
            snapshot,
            recovery: None,
        },
    })
}

/// A backup on the local machine, with its manifest if that is stored next to it.
async fn local(block: &Value, from: &str) -> Result<Backup, Error> {
    let path = PathBuf::from(from);
    if from == "latest" || !path.is_file() {
        let path = local_directory::resolve(from);
        let why = format!(
            "the file {} does not exist, and restore has no s3 block to search",
            path.display()
        );
        return Err(Error::Config(why));
    }
    let keys = Keys { block, s3: None };
    if etcd_ansible::is_named(from) {
        return Box::pin(etcd_ansible::open(&keys, Place::File(path), from)).await;
    }
    let manifest = from
        .strip_suffix(".db.age")
        .map(|stem| PathBuf::from(format!("{stem}.json")))
        .map(|path| read_beside(&path, MAX_MANIFEST_BYTES));
    let manifest = match manifest.transpose()?.flatten() {
        Some(text) => Some(read_manifest(&text, from)?),
        None => None,
    };
    keys.backup(Place::File(path), from.to_owned(), manifest)
        .await
}

fn read_manifest(text: &[u8], name: &str) -> Result<Manifest, Error> {
    let manifest: Manifest = serde_json::from_slice(text).map_err(|error| {
        Error::Config(format!("the manifest of {name} cannot be read: {error}"))
    })?;
    if manifest.format > MANIFEST_FORMAT {
        let version = &manifest.written_by;
        let why = format!(
            "{name} was written by provider version {version}: use that version to restore it"
        );
        return Err(Error::Config(why));
    }
    Ok(manifest)
}

/// The keys that decrypt backups.
struct Keys<'a> {
    block: &'a Value,
    s3: Option<&'a S3>,
}

impl Keys<'_> {
    async fn kms(&self, key_id: &str) -> Result<store::Kms, store::Error> {
        let endpoint = text(self.block, "kms_endpoint");
        let mut settings = Kms::of(key_id, endpoint, self.s3);
        if !key_id.starts_with("arn:") {
            let region = match text(self.block, "kms_region") {
                None if self.s3.is_none() => store::default_region().await,
                region => region,
            };
            settings.region = region.unwrap_or(settings.region);
        }
        store::Kms::open(&settings, kms::credentials(self.block).as_ref()).await
    }

    fn passphrase(&self, name: &str) -> Result<String, Error> {
        text(self.block, "passphrase").ok_or_else(|| Error::NoPassphrase(name.to_owned()))
    }

    async fn key(&self, name: &str, sealed: Option<&Sealed>) -> Result<Key, Error> {
        Ok(match (sealed, text(self.block, "identity")) {
            (
                Some(Sealed::Kms {
                    key_id,
                    identity,
                    context,
                }),
                _,
            ) => {
                let guarded = KmsCiphertext {
                    key_id: key_id.clone(),
                    secret: identity.clone(),
                };
                Key::Identity(self.kms(key_id).await?.reveal(&guarded, context).await?)
            }
            (Some(Sealed::Passphrase { identity }), _) => {
                let unlocked = store::unlock_key(identity.clone(), self.passphrase(name)?).await;
                Key::Identity(unlocked.map_err(|error| Error::of_passphrase(error, name))?)
            }
            (None, _) if !name.ends_with(SEALED) => Key::None,
            (_, Some(identity)) => {
                store::check_identity(&identity, &[])?;
                Key::Identity(identity)
            }
            (_, None) => return Err(Error::NoIdentity(name.to_owned())),
        })
    }

    /// Opens a backup of this provider, or a plain snapshot.
    async fn backup(
        &self,
        place: Place,
        name: String,
        manifest: Option<Manifest>,
    ) -> Result<Backup, Error> {
        let sealed = manifest.as_ref().map(|manifest| &manifest.sealed);
        let key = self.key(&name, sealed).await?;
        Ok(Backup {
            place,
            name,
            manifest,
            key,
            whole: OnceCell::new(),
            stored_size: 0,
            replay: Replay::default(),
            saved: backup::Saved::default(),
            offline_sha256: None,
        })
    }
}

#[cfg(test)]
mod tests;
