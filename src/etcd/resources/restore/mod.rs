//! The `restore` block: selecting and opening the backup to restore.

mod access;
mod backup;
mod etcd_ansible;
pub(crate) mod period;
pub(crate) mod point_in_time;

use std::path::PathBuf;

pub(crate) use backup::Backup;
use backup::{Key, Place, Replay, read_sidecar_file};
use model::{AttributeName, Diagnostic, Diagnostics};
use planner::{
    backup::{
        BackupName, Catalogue, Choice, Kms, Lineage, MANIFEST_FORMAT, Manifest, RestoreConfig,
        RestoreSource, S3, Sealed, Search, delta, folder,
    },
    name::Name,
    timestamp::rfc3339,
};
use runtime::diagnostics::sentence;
use store::{Bucket, KmsCiphertext, KmsClients, MAX_MANIFEST_BYTES};
use tokio::sync::OnceCell;

use crate::backup::{bucket, local_directory};

/// File extension of encrypted snapshots.
const AGE_EXTENSION: &str = ".age";

/// The name of the block, in a cluster and in a CA.
const BLOCK: AttributeName = planner::backup::RESTORE;

/// The validation that the planner does not perform.
pub(crate) fn check(config: &RestoreConfig) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    if let Some(s3) = config.source.s3.known() {
        diagnostics.extend_in(BLOCK, bucket::check_ca_certificate(&s3.place));
    }
    diagnostics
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
    /// The backup's name does not match its manifest.
    #[error("{0}")]
    Renamed(String),
    /// A CA's state, its `restore` block and its backup disagree about the root.
    #[error("{0}")]
    OtherRoot(String),
    /// No chain of deltas leads to the time or revision.
    #[error(transparent)]
    Target(#[from] delta::Unavailable),
    /// The `identity` attribute is invalid.
    #[error("restore.identity is invalid: {0}")]
    Identity(#[from] store::InvalidIdentity),
    /// The `identity` attribute is not set.
    #[error(
        "{0} is encrypted with age: set the private key of one of its recipients, such as \
         identity = file(\"identity.txt\"). A backup with a passphrase or a KMS key needs its \
         .json manifest beside it"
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
    pub(crate) fn diagnostic(&self, may_appear: bool) -> Diagnostic {
        let cause = sentence(&self.to_string());
        let hint = self.hint();
        let (summary, attribute) = self.headline();
        let diagnostic = if may_appear && !self.is_permanent() {
            Diagnostic::warning(summary, format!("{cause} {hint}").trim())
        } else {
            Diagnostic::error(summary, format!("{cause} Nothing was changed. {hint}").trim())
        };
        let diagnostic = diagnostic.at(BLOCK.member(attribute));
        match self {
            Self::NoIdentity(_) | Self::NoPassphrase(_) => crate::secrets_hint::add(diagnostic),
            _ => diagnostic,
        }
    }

    /// The summary of the diagnostic, and the attribute of the `restore` block to attach it to.
    pub(crate) fn headline(&self) -> (&'static str, AttributeName) {
        const UNDECRYPTABLE: &str = "The backup cannot be decrypted";
        match self {
            Self::Identity(_) => ("Invalid age identity", RestoreSource::IDENTITY),
            // Core cannot show the line of an attribute that is not set.
            Self::NoIdentity(_) | Self::NoPassphrase(_) => (UNDECRYPTABLE, RestoreConfig::FROM),
            Self::WrongPassphrase(_) => (UNDECRYPTABLE, RestoreSource::PASSPHRASE),
            Self::Store(error) if error.kind == store::ErrorKind::WrongKey => {
                (UNDECRYPTABLE, RestoreSource::IDENTITY)
            }
            Self::Store(error) if error.kind == store::ErrorKind::Damaged => {
                ("The backup is corrupt", RestoreConfig::FROM)
            }
            Self::OtherRoot(_) => ("The CA's root does not match", RestoreConfig::FROM),
            Self::Renamed(_) => ("The backup does not match its name", RestoreConfig::FROM),
            Self::Store(_) | Self::Config(_) | Self::Target(_) => {
                ("The backup is not available", RestoreConfig::FROM)
            }
        }
    }

    /// Converts the error of decrypting the backup `name` with the passphrase.
    fn of_passphrase(error: store::Error, name: &str) -> Self {
        match error.kind {
            store::ErrorKind::WrongKey => Self::WrongPassphrase(name.to_owned()),
            _ => Self::Store(error),
        }
    }

    pub(crate) fn hint(&self) -> String {
        match self {
            Self::Store(error) if error.kind == store::ErrorKind::WrongKey => {
                "Choose another backup, or set restore.identity to the key of this one.".to_owned()
            }
            Self::Store(error) if error.kind == store::ErrorKind::Damaged => {
                "Choose another backup.".to_owned()
            }
            Self::Store(error) => error.hint().to_owned(),
            Self::Renamed(_) => {
                "Check who can write to the bucket. Set from to another backup, or give this one \
                 its original name."
                    .to_owned()
            }
            Self::WrongPassphrase(_) => {
                "A backup keeps the passphrase that was configured when it was taken.".to_owned()
            }
            Self::Config(_)
            | Self::Target(_)
            | Self::OtherRoot(_)
            | Self::Identity(_)
            | Self::NoIdentity(_)
            | Self::NoPassphrase(_) => String::new(),
        }
    }

    /// Whether no other resource of the same apply can fix it, as one that creates a bucket or a
    /// file could.
    pub(crate) fn is_permanent(&self) -> bool {
        match self {
            Self::Store(error) => {
                matches!(error.kind, store::ErrorKind::WrongKey | store::ErrorKind::Damaged)
            }
            Self::Identity(_)
            | Self::WrongPassphrase(_)
            | Self::Target(_)
            | Self::Renamed(_)
            | Self::OtherRoot(_) => true,
            Self::Config(_) | Self::NoIdentity(_) | Self::NoPassphrase(_) => false,
        }
    }
}

/// The cluster or CA that is restored.
pub(crate) struct Subject<'a> {
    pub(crate) name: &'a Name,
    pub(crate) lineage: Lineage,
}

/// Finds the backup `from` in the configured locations, and checks that it can be decrypted.
pub(crate) async fn find(
    block: &RestoreConfig,
    subject: Subject<'_>,
    from: &str,
) -> Result<Backup, Error> {
    find_for(Purpose::Restore, block, subject, from).await
}

/// Like [`find`], for a command that only reads the backup.
pub(crate) async fn find_to_read(
    block: &RestoreConfig,
    subject: Subject<'_>,
    from: &str,
) -> Result<Backup, Error> {
    find_for(Purpose::Read, block, subject, from).await
}

#[derive(Clone, Copy)]
enum Purpose {
    /// A revision is searched in all deltas, so that a second history with it is refused.
    Restore,
    Read,
}

async fn find_for(
    purpose: Purpose,
    block: &RestoreConfig,
    subject: Subject<'_>,
    from: &str,
) -> Result<Backup, Error> {
    if let Some(cause) = block.source.missing_secrets().cause() {
        return Err(Error::Config(cause));
    }
    let backup = Box::pin(locate(purpose, block, &subject, from)).await?;
    let salted = matches!(backup.key, Key::Salted(_)).then(|| backup.name.clone());
    let verified = Box::pin(backup.verified()).await;
    verified.map_err(|error| match salted {
        Some(name) => Error::of_passphrase(error, &name),
        None => error.into(),
    })
}

async fn open_bucket(block: &RestoreConfig) -> Result<(S3, Bucket), Error> {
    let s3 = block.source.s3.or_default();
    let mut diagnostics = Diagnostics::new();
    let settings = s3.place.checked(&mut diagnostics);
    if let Some(diagnostic) = diagnostics.errors().iter().next() {
        return Err(Error::Config(format!(
            "the restore.s3 block is invalid: {}",
            diagnostic.detail()
        )));
    }
    let bucket = Bucket::open(&settings, s3.key.credentials().as_ref()).await?;
    Ok((settings, bucket))
}

async fn locate(
    purpose: Purpose,
    block: &RestoreConfig,
    subject: &Subject<'_>,
    from: &str,
) -> Result<Backup, Error> {
    if block.source.s3.is_null() {
        return local(block, from).await;
    }
    let (settings, bucket) = open_bucket(block).await?;
    let keys = Keys::new(block, Some(&settings));
    let cluster = match block.cluster.known() {
        Some(name) => Name::parse(name).map_err(|error| Error::Config(error.to_string()))?,
        None => subject.name.clone(),
    };
    let folder = folder(&settings.prefix, &cluster);
    let (from, target) = point_in_time::target(block, from);
    if etcd_ansible::is_backup_name(from) {
        let place = Box::pin(etcd_ansible::in_bucket(bucket, &folder, from)).await;
        return Box::pin(etcd_ansible::open(&keys, place, from)).await;
    }
    let search = Search {
        lineage: &subject.lineage,
        snapshot: named_snapshot(&folder, from)?,
        target,
        period: None,
    };
    let prefix = &settings.prefix;
    let listed = match purpose {
        Purpose::Restore => Box::pin(bucket.search(prefix, &cluster, &search)).await,
        Purpose::Read => Box::pin(bucket.search_by_manifests(prefix, &cluster, &search)).await,
    };
    let catalogue = match listed {
        // Reading one snapshot needs no permission to list.
        Err(error) if error.kind == store::ErrorKind::Denied && target.is_none() => {
            Catalogue::new(Vec::new(), None)
        }
        listed => listed?,
    };
    let is_latest = from == "latest" && target == Some(delta::RecoveryTarget::Latest);
    if catalogue.delta_files.is_none() && target.is_some() && !is_latest {
        let doing = format!("listing {}", delta::folder(&settings.prefix, &cluster));
        return Err(store::Error::new(store::ErrorKind::Denied, doing, "access is denied").into());
    }
    let choice = match catalogue.find(&search).map_err(Error::from) {
        Err(ambiguous) if !catalogue.snapshots().is_empty() => return Err(ambiguous),
        Err(_) if from == "latest" => {
            Err(Error::Config(format!("there is no backup in s3://{}/{folder}", settings.bucket)))
        }
        other => other,
    };
    let newest = |choice: &Choice| {
        catalogue.snapshots().iter().rfind(|name| name.cluster_id == choice.snapshot.cluster_id)
    };
    if is_latest
        && let Some(name) =
            etcd_ansible::latest(&catalogue.files, choice.as_ref().ok().and_then(newest))?
    {
        let place = Place::Bucket { bucket, path: format!("{folder}{name}") };
        return Box::pin(etcd_ansible::open(&keys, place, &name)).await;
    }
    let choice = choice?;
    let name = choice.name();
    let snapshot = choice.snapshot.snapshot();
    let manifest =
        bucket.read(&format!("{folder}{}", choice.snapshot.manifest()), MAX_MANIFEST_BYTES).await?;
    let manifest = read_manifest(&manifest, &snapshot)?;
    check_name(&manifest, &choice.snapshot)?;
    let deltas = point_in_time::Deltas {
        bucket: &bucket,
        keys: &keys,
        catalogue: &catalogue,
        folder: delta::folder(&settings.prefix, &cluster),
    };
    let mut replay = Box::pin(deltas.replay(&choice, target)).await?;
    replay.remarks.extend(catalogue.remarks(&subject.lineage, &choice));
    let records = access::Records { bucket: &bucket, keys: &keys, folder: &folder };
    let saved = Box::pin(records.find(&catalogue, &subject.lineage, &manifest)).await?;
    let newest_revision = match catalogue.snapshots().last() {
        Some(newest) if *newest != choice.snapshot => {
            bucket.revision_at_least(&folder, newest).await
        }
        _ => None,
    };
    let place = Place::Bucket { path: format!("{folder}{snapshot}"), bucket };
    Ok(Backup {
        newest_revision: newest_revision.unwrap_or_default(),
        replay,
        saved,
        written_s: catalogue.written_s(&choice.snapshot),
        listed_incarnation: catalogue.incarnation(&subject.lineage.id),
        is_of_lineage: catalogue.is_of(&subject.lineage, &choice),
        ..keys.backup(place, name, Some(manifest)).await?
    })
}

/// Refuses a backup that was renamed, since its name decides whose and how recent it is. The time
/// in a name is a few seconds later than that in its manifest if the earlier names were already in
/// use.
fn check_name(manifest: &Manifest, name: &BackupName) -> Result<(), Error> {
    if manifest.cluster_id == name.cluster_id
        && (0..=600).contains(&(name.taken_s - manifest.taken_ms / 1000))
    {
        return Ok(());
    }
    Err(Error::Renamed(format!(
        "{} was renamed: according to its manifest, cluster {} took it at {}",
        name.snapshot(),
        host::sanitize(&manifest.cluster_id),
        rfc3339(manifest.taken_ms)
    )))
}

/// The snapshot that `from` names, unless it is `latest`.
fn named_snapshot(folder: &str, from: &str) -> Result<Option<BackupName>, Error> {
    if from == "latest" {
        return Ok(None);
    }
    // Accept the full path, as in the log and the `location` output, or a path relative to the
    // folder.
    let path = from.rsplit_once(folder).map_or(from, |(_, path)| path);
    let (snapshot, _) = BackupName::parse(path).ok_or_else(|| {
        Error::Config(format!("\"{from}\" is not the path of a backup under {folder}"))
    })?;
    Ok(Some(snapshot))
}

/// A backup on the local machine, with its manifest if that is stored next to it.
async fn local(block: &RestoreConfig, from: &str) -> Result<Backup, Error> {
    let path = PathBuf::from(from);
    if from == "latest" || !path.is_file() {
        let path = local_directory::resolve(from);
        let why = format!(
            "the file {} does not exist, and restore has no s3 block to search",
            path.display()
        );
        return Err(Error::Config(why));
    }
    let keys = Keys::new(block, None);
    if etcd_ansible::is_backup_name(from) {
        return Box::pin(etcd_ansible::open(&keys, Place::File(path), from)).await;
    }
    let manifest = from
        .strip_suffix(".db.age")
        .map(|stem| PathBuf::from(format!("{stem}.json")))
        .map(|path| read_sidecar_file(&path, MAX_MANIFEST_BYTES));
    let manifest = match manifest.transpose()?.flatten() {
        Some(text) => Some(read_manifest(&text, from)?),
        None => None,
    };
    keys.backup(Place::File(path), from.to_owned(), manifest).await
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
    block: &'a RestoreConfig,
    s3: Option<&'a S3>,
    clients: KmsClients,
}

impl<'a> Keys<'a> {
    fn new(block: &'a RestoreConfig, s3: Option<&'a S3>) -> Self {
        Self { block, s3, clients: KmsClients::default() }
    }

    async fn kms(&self, key_id: &str) -> Result<store::Kms, store::Error> {
        let endpoint = self.block.kms_endpoint.cloned();
        let mut settings = Kms::of(key_id, endpoint, self.s3);
        if !key_id.starts_with("arn:") {
            let region = match self.block.kms_region.cloned() {
                None if self.s3.is_none() => store::default_region().await,
                region => region,
            };
            settings.region = region.unwrap_or(settings.region);
        }
        self.clients.get(&settings, self.block.source.kms_key().as_ref()).await
    }

    fn passphrase(&self, name: &str) -> Result<String, Error> {
        self.block.source.passphrase.cloned().ok_or_else(|| Error::NoPassphrase(name.to_owned()))
    }

    async fn key(&self, name: &str, sealed: Option<&Sealed>) -> Result<Key, Error> {
        Ok(match (sealed, self.block.source.identity.cloned()) {
            (Some(Sealed::Kms { key_id, identity, context }), _) => {
                let replica =
                    self.block.kms_region.known().and_then(|region| Kms::replica(key_id, region));
                let key_id = replica.unwrap_or_else(|| key_id.clone());
                let guarded = KmsCiphertext { key_id, secret: identity.clone() };
                Key::Identity(self.kms(&guarded.key_id).await?.reveal(&guarded, context).await?)
            }
            (Some(Sealed::Passphrase { identity }), _) => {
                let unlocked = store::unlock_key(identity.clone(), self.passphrase(name)?).await;
                Key::Identity(unlocked.map_err(|error| Error::of_passphrase(error, name))?)
            }
            (None, _) if !name.ends_with(AGE_EXTENSION) => Key::None,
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
            file_key: OnceCell::new(),
            newest_revision: 0,
            stored_size: 0,
            replay: Replay::default(),
            saved: backup::Saved::default(),
            offline_sha256: None,
            written_s: None,
            listed_incarnation: 1,
            is_of_lineage: false,
        })
    }
}

#[cfg(test)]
mod tests;
