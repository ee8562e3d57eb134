//! The `etcd_secrets_backup` resource: the keys without which a snapshot restores nothing.
//!
//! Kubernetes encrypts its Secrets in etcd, and signs its tokens, with keys that no snapshot
//! contains. The provider stores them beside the backups, as in
//! `luna/secrets/20270108T093000Z-1a2b3c4d.age`. No host takes part.

use formats::backup::secrets_path;
use futures::future::BoxFuture;
use model::{Attr, Diagnostic, Diagnostics, List, Model, Schema};
use planner::{
    backup::{Keys, S3, S3Upload, Storage, folder},
    config::secrets::{Missing, is_unset},
    name::Name,
};
use runtime::diagnostics::{HostError, ToDiagnostic as _};
use store::Bucket;
use tf_plugin::provider::{Change, Current, Outcome, Plan, Resource};

use crate::{backup::bucket, clock::now_ms};

/// The secrets of a Talos cluster have 10 kB.
const MAX_CONTENT_BYTES: usize = 1 << 20;

/// Stores a cluster's secrets beside its backups, encrypted on the machine that runs the apply. A
/// snapshot of Kubernetes restores nothing without them. See [Back up a Talos
/// cluster](../guides/talos-backups.md#keep-the-clusters-secrets).
///
/// A change of `name`, `recipients`, `content_version` or the location stores a new object. The
/// provider never overwrites or deletes one, even when this resource is destroyed. A plan does not
/// read the bucket, so use `-replace` if the object is lost.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub(crate) struct Config {
    /// Name of the cluster, and so of its folder in the bucket.
    name: Attr<String>,
    /// The [age](https://age-encryption.org) public keys to encrypt the secrets to. Use other keys
    /// than for the backups, so that an identity that restores data cannot administer the cluster.
    recipients: List<String>,
    /// The secrets, such as the file of `talosctl gen secrets`. At most 1 MiB. It is needed only
    /// when an object is stored.
    #[tf(optional, write_only)]
    content: Attr<String>,
    /// Arbitrary string that is not a secret. Changing it stores `content` again.
    content_version: Attr<String>,
    #[tf(block)]
    s3: Attr<S3Upload>,
    /// The `s3://` URL of the latest object.
    #[tf(computed)]
    location: Attr<String>,
}

/// The validated arguments.
struct Destination {
    name: Name,
    s3: S3,
    recipients: Vec<String>,
}

impl Config {
    fn storage(&self) -> Storage {
        let keys = Keys { recipients: self.recipients.clone(), ..Keys::default() };
        Storage { keys, s3: self.s3.clone(), ..Storage::default() }
    }

    /// An unknown argument is an error here.
    fn destination(&self) -> Result<Destination, Diagnostics> {
        let storage = self.storage();
        let mut diagnostics = bucket::check(&storage);
        let name = Name::parse(&self.name.or_default()).map_err(|error| {
            diagnostics.error(Self::NAME, "Invalid name", error.to_string());
        });
        let s3 = storage.bucket(&mut diagnostics);
        if s3.is_none() {
            diagnostics.error(Self::S3, "Missing s3 block", "Add the bucket of the backups.");
        }
        let recipients = storage.keys.recipients();
        if recipients.is_empty() {
            let detail = "Generate a key pair with `age-keygen`, and add its public key.";
            diagnostics.error(Self::RECIPIENTS, "The secrets would not be encrypted", detail);
        }
        if self.content.known().is_some_and(|content| content.len() > MAX_CONTENT_BYTES) {
            let detail = "It has more than 1 MiB. Pass only the cluster's keys.";
            diagnostics.error(Self::CONTENT, "content is too large", detail);
        }
        match name.ok().zip(s3) {
            Some((name, s3)) if !diagnostics.has_errors() => {
                Ok(Destination { name, s3, recipients })
            }
            _ => Err(diagnostics),
        }
    }

    fn missing_secrets(&self) -> Missing {
        self.storage().missing_secrets().and("content", is_unset(&self.content))
    }

    /// Whether the object of `prior` is still the right one. Another access key changes nothing.
    fn is_stored_by(&self, prior: &Self) -> bool {
        let (new, old) = (self.s3.or_default().place, prior.s3.or_default().place);
        self.name == prior.name
            && self.recipients == prior.recipients
            && self.content_version == prior.content_version
            && (new.endpoint, new.bucket, new.prefix) == (old.endpoint, old.bucket, old.prefix)
    }
}

async fn store(change: &Change<Config>) -> Result<Outcome<Config>, Diagnostics> {
    let config = &change.config;
    config.missing_secrets().require().map_err(crate::secrets_hint::add)?;
    let Destination { name, s3, recipients } = config.destination()?;
    let upload = async {
        let sealed = store::seal(config.content.or_default().as_bytes(), &recipients)?;
        let path = folder(&s3.prefix, &name) + &secrets_path(now_ms() / 1000, &sealed);
        let bucket = Bucket::open(&s3, config.storage().bucket_key().as_ref()).await?;
        bucket.create(&path, sealed).await.map(|_| path)
    };
    let path = Box::pin(upload).await.map_err(|error| -> Diagnostic {
        HostError::from(error).diagnostic(format!("Cannot store the secrets of cluster {name}"))
    })?;
    let location = format!("s3://{}/{path}", s3.bucket).into();
    Ok(Outcome::new(Config { location, ..change.planned.clone() }, Vec::new(), Diagnostics::new()))
}

pub(crate) struct EtcdSecretsBackup;

impl Resource<Config> for EtcdSecretsBackup {
    fn type_name(&self) -> &'static str {
        "etcd_secrets_backup"
    }

    fn schema(&self) -> Schema {
        Config::schema()
    }

    fn validate<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let mut diagnostics = config.storage().check_access_keys();
            let errors = config.destination().err().unwrap_or_default();
            diagnostics.extend_known(errors, &config.to_value());
            diagnostics.extend(config.storage().near_misses().of_configuration());
            diagnostics
        })
    }

    fn read(&self, current: Current<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move { Outcome::unchanged(current, Diagnostics::new()) })
    }

    fn plan(&self, change: Change<Config>) -> BoxFuture<'_, Plan<Config>> {
        Box::pin(async move {
            let mut planned = change.planned;
            let mut diagnostics = Diagnostics::new();
            if !planned.is_stored_by(&change.prior) {
                diagnostics.extend(change.config.missing_secrets().warning());
                planned.mark_computed_unknown();
            }
            Plan { planned, private: change.private, identity: change.identity, diagnostics }
        })
    }

    fn create(&self, change: Change<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move { store(&change).await.unwrap_or_else(Outcome::absent) })
    }

    fn update(&self, change: Change<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            if !change.planned.location.is_unknown() {
                return Outcome::new(change.planned, Vec::new(), Diagnostics::new());
            }
            let result = store(&change).await;
            result.unwrap_or_else(|diagnostics| Outcome::new(change.prior, Vec::new(), diagnostics))
        })
    }

    fn delete(&self, _current: Current<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move { Outcome::absent(Diagnostics::new()) })
    }
}
