//! The `etcd_snapshot` resource: a single backup that is taken during an apply.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{Attr, Diagnostics, Map, Model, Schema};
use planner::{
    backup::{
        Compression, Destination, Encryption, LocalDirectory, SNAPSHOT_NAME, Storage, TalosConfig,
    },
    config::{
        cluster_handle::ClusterHandle,
        descriptions::{CLUSTER_REFERENCE, describe_nodes},
        nodes::Nodes,
    },
    name::NodeKey,
    timestamp::rfc3339,
};
use runtime::{
    diagnostics::{HostError, ToDiagnostic},
    setup::ready,
};
use tf_plugin::provider::{Change, Current, Outcome, Plan, Resource};

use crate::{
    backup::{
        kms, local_directory, passphrase,
        snapshot::{self, Taken},
        talos,
    },
    config::cluster_handle,
    context::Shared,
    remote::hosts::Hosts,
};

/// Takes a single encrypted snapshot of a cluster during the apply, for example before a risky
/// change. Unless `node` is set, the snapshot is streamed through the machine that runs the apply,
/// so the hosts need no access to the bucket. For regular backups, use
/// [`etcd_backup_schedule`](backup_schedule.md).
///
/// **Note:** The provider never deletes a snapshot, even when this resource is destroyed or
/// takes a new one.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub(crate) struct Config {
    #[tf(optional, description = format!(
        "The cluster to take a snapshot of. Exactly one of `cluster` and `talos` is required. \
         {CLUSTER_REFERENCE}"
    ))]
    pub(crate) cluster: Attr<ClusterHandle>,
    #[tf(block)]
    pub(crate) talos: Attr<TalosConfig>,
    #[tf(optional, description = describe_nodes(
        "The hosts through which to take the snapshot, under the cluster's node keys. \
         They are tried in order until one is reachable. Default: the hosts of all \
         members, with their SSH settings.",
        &[],
    ))]
    pub(crate) nodes: Nodes,
    /// Arbitrary map of strings. Changing it takes a new snapshot.
    #[tf(optional)]
    pub(crate) triggers: Map<String>,
    /// Key of the node on whose host to store the snapshot, under `/var/lib/etcd-members/backups`,
    /// or `/var/lib/etcd/backups` if the cluster's data is in that directory. The
    /// snapshot is lost with that host. Conflicts with `s3` and `directory`.
    #[tf(optional)]
    pub(crate) node: Attr<String>,
    #[tf(flatten)]
    pub(crate) local: LocalDirectory,
    #[tf(flatten)]
    pub(crate) storage: Storage,
    #[tf(flatten)]
    pub(crate) facts: Facts,
}

/// What is known about a snapshot once it has been taken.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub(crate) struct Facts {
    /// Path of the snapshot below the cluster's folder, for `restore.from` of `etcd_cluster` with
    /// the same bucket.
    #[tf(computed)]
    path: Attr<String>,
    /// Full location of the snapshot: an `s3://` URL, a local path, or a path and its host.
    #[tf(computed)]
    pub(crate) location: Attr<String>,
    /// When the snapshot was taken, in RFC 3339 format.
    #[tf(computed)]
    taken_at: Attr<String>,
    /// Size of the database in bytes.
    #[tf(computed)]
    database_size: Attr<i64>,
    /// An etcd revision that the snapshot is known to contain. It may also contain later ones.
    /// `0` for a Talos cluster, which reports none.
    #[tf(computed)]
    revision_at_least: Attr<i64>,
    /// The etcd version of the member that provided the snapshot.
    #[tf(computed)]
    etcd_version: Attr<String>,
    /// SHA-256 checksum of the database, excluding the snapshot's 32-byte trailer. The `.json`
    /// manifest beside the snapshot has the checksums of the files.
    #[tf(computed)]
    sha256: Attr<String>,
}

pub(crate) struct EtcdSnapshot(Arc<Shared>);

impl EtcdSnapshot {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    async fn take(&self, change: &Change<Config>) -> Result<Outcome<Config>, Diagnostics> {
        let context = ready(&self.0.get())?;
        let mut state = change.planned.clone();
        let storage = &change.config.storage;
        storage.missing_secrets().require().map_err(crate::secrets_hint::add)?;
        let mut to = Place::read(&change.config)?;
        let encryption = match &mut to {
            Place::Host(_, encryption, _) => encryption,
            Place::BucketOrDirectory(to) => &mut to.encryption,
        };
        let generated = passphrase::generate_key(encryption, storage).await;
        generated.map_err(|error| HostError::from(error).diagnostic("Cannot take the snapshot"))?;
        // A snapshot takes the first name that is not in the store, so two at once would take the
        // same.
        let id = state.cluster.or_default().id.cloned();
        let cluster = id.unwrap_or_else(|| state.talos.or_default().name.or_default());
        let turn = Arc::clone(context.snapshots.lock().entry(cluster).or_default());
        let _turn = turn.lock().await;
        if let Some(source) = change.config.talos.known()
            && let Place::BucketOrDirectory(to) = &to
        {
            let (taken, warnings) = talos::take(source, to, storage).await?;
            state.facts = facts(&taken);
            return Ok(Outcome::new(state, Vec::new(), warnings));
        }
        let handle = &state.cluster;
        let nodes =
            if state.nodes.is_null() { cluster_handle::nodes(handle) } else { state.nodes.clone() };
        let diagnostics = nodes.check();
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let hosts = Hosts::known(&context, &nodes.entries)?;
        let taken = match to {
            Place::Host(node, encryption, compression) => {
                snapshot::take_on_host(&hosts, handle, &node, encryption, compression).await
            }
            Place::BucketOrDirectory(to) => {
                let for_kms = kms::credentials(storage);
                let credentials = storage.bucket_key();
                let credentials = credentials.as_ref();
                let for_kms = for_kms.as_ref();
                snapshot::take(&hosts, handle, &to, credentials, for_kms, SNAPSHOT_NAME).await
            }
        };
        let taken = taken.map_err(|error| error.diagnostic("Cannot take the snapshot"))?;
        state.facts = facts(&taken);
        Ok(Outcome::new(state, Vec::new(), diagnostics))
    }
}

/// Where a snapshot is stored.
enum Place {
    /// On the host of this node.
    Host(NodeKey, Encryption, Compression),
    /// In a bucket, or in a directory on the controller.
    BucketOrDirectory(Box<Destination>),
}

impl Place {
    /// Parses the destination. All of its attributes must be known.
    fn read(config: &Config) -> Result<Self, Diagnostics> {
        let Some(node) = config.node.known() else {
            return snapshot::destination(&config.storage, &config.local)
                .map(|to| Self::BucketOrDirectory(Box::new(to)));
        };
        let mut diagnostics = Diagnostics::default();
        let is_elsewhere =
            config.storage.s3.known().is_some() || config.local.directory.known().is_some();
        if is_elsewhere {
            let detail = "node cannot be combined with s3 or directory. Remove node, or remove \
                          the other two.";
            diagnostics.error(Config::NODE, "Conflicting snapshot destinations", detail);
        }
        if config.storage.kms_credentials.known().is_some() {
            let detail = "With node, the host encrypts the snapshot with its own instance role. \
                          Remove kms_credentials, or use s3 or directory instead of node.";
            diagnostics.error(Config::NODE, "kms_credentials would have no effect", detail);
        }
        let key = NodeKey::parse(node).map_err(|error| {
            diagnostics.error(Config::NODE, "Invalid node key", error.to_string());
        });
        let encryption = config.storage.encryption(None, &mut diagnostics);
        let compression = config.storage.keys.compression(&mut diagnostics);
        match key.ok().zip(encryption) {
            Some((key, encryption)) if !diagnostics.has_errors() => {
                Ok(Self::Host(key, encryption, compression))
            }
            _ => Err(diagnostics),
        }
    }
}

fn facts(taken: &Taken) -> Facts {
    let name = &taken.written.name;
    let manifest = &taken.written.manifest;
    Facts {
        path: name.snapshot().into(),
        location: taken.location.clone().into(),
        taken_at: rfc3339(name.taken_s * 1000).into(),
        database_size: i64::try_from(manifest.size).unwrap_or(i64::MAX).into(),
        revision_at_least: manifest.revision_at_least.into(),
        etcd_version: manifest.etcd_version.clone().into(),
        sha256: manifest.sha256.clone().into(),
    }
}

/// Whether a change requires a new snapshot.
fn needs_new_snapshot(prior: &Config, planned: &Config) -> bool {
    let causes = |config: &Config| {
        let Config { cluster, talos, nodes: _, triggers, node, local, storage, facts: _ } =
            config.clone();
        let Storage { keys, mut s3, kms_credentials: _, passphrase } = storage;
        // The state never contains a secret.
        if let Some(s3) = s3.known_mut() {
            s3.key.secret_access_key = Attr::Null;
        }
        // Only a different cluster counts, not a change to the same one.
        let id = (cluster.or_default().id, talos.or_default().name);
        (id, triggers, node, local, keys, s3, passphrase.is_null())
    };
    *prior == Config::default() || causes(prior) != causes(planned)
}

fn check_source(config: &Config) -> Diagnostics {
    let Config { cluster, talos, nodes, node, .. } = config;
    let mut diagnostics = talos::check(talos);
    if !cluster.is_unknown() && !talos.is_unknown() && cluster.is_null() == talos.is_null() {
        let detail = "Set cluster, such as etcd_cluster.k8s.cluster, or add a talos block.";
        diagnostics.error(Config::CLUSTER, "Exactly one of cluster and talos is required", detail);
    }
    if talos.known().is_some() && (node.known().is_some() || !nodes.entries.is_empty()) {
        let detail = "The machine that runs the apply connects to the Talos API itself. Remove \
                      node and nodes, and set s3 or directory.";
        diagnostics.error(Config::TALOS, "A snapshot of Talos uses no SSH host", detail);
    }
    diagnostics
}

/// The errors in `nodes`, which only a new snapshot reads.
fn check_nodes(nodes: &Nodes) -> Diagnostics {
    if nodes.is_null() { Diagnostics::new() } else { nodes.check() }
}

impl Resource<Config> for EtcdSnapshot {
    fn type_name(&self) -> &'static str {
        "etcd_snapshot"
    }

    fn schema(&self) -> Schema {
        Config::schema()
    }

    fn validate<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let storage = &config.storage;
            let may_be_unknown =
                [Config::CLUSTER, Config::TALOS, Config::NODES, Storage::KMS_CREDENTIALS];
            let is_known = config.unknown_inputs().iter().all(|name| may_be_unknown.contains(name))
                && !storage.kms_credentials.is_unknown();
            let mut diagnostics = match Place::read(config) {
                Err(diagnostics) if is_known => diagnostics,
                read => {
                    let mut diagnostics = storage.check_access_keys();
                    diagnostics.extend_known(read.err().unwrap_or_default(), &config.to_value());
                    diagnostics
                }
            };
            diagnostics.extend(local_directory::check(&config.local));
            diagnostics.extend(kms::check(storage));
            diagnostics.extend(check_source(config));
            diagnostics.extend(storage.near_misses().of_configuration());
            diagnostics
        })
    }

    fn read(&self, current: Current<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            // There is nothing to refresh: the snapshot never changes, and it may be stored on
            // another machine.
            Outcome::unchanged(current, Diagnostics::new())
        })
    }

    fn plan(&self, change: Change<Config>) -> BoxFuture<'_, Plan<Config>> {
        Box::pin(async move {
            let mut planned = change.planned;
            let mut diagnostics = planned.storage.near_misses().of_configuration().errors();
            if needs_new_snapshot(&change.prior, &planned) {
                diagnostics.extend(passphrase::check(&change.config.storage));
                diagnostics.extend(change.config.storage.missing_secrets().warning());
                diagnostics.extend(talos::warn_without_key(&change.config.talos));
                diagnostics.extend(check_nodes(&change.config.nodes));
                planned.mark_computed_unknown();
            }
            Plan { planned, private: change.private, identity: change.identity, diagnostics }
        })
    }

    fn create(&self, change: Change<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move { self.take(&change).await.unwrap_or_else(Outcome::absent) })
    }

    fn update(&self, change: Change<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            if change.planned.to_value().is_wholly_known() {
                return Outcome::new(change.planned, Vec::new(), Diagnostics::new());
            }
            let result = self.take(&change).await;
            result.unwrap_or_else(|diagnostics| Outcome::new(change.prior, Vec::new(), diagnostics))
        })
    }

    fn delete(&self, _current: Current<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move { Outcome::absent(Diagnostics::new()) })
    }
}

#[cfg(test)]
mod tests {
    use model::{Value, field::Field as _};

    use planner::backup::S3Upload;

    use super::*;

    #[test]
    fn rejects_an_unknown_attribute_of_a_node() {
        let is_rejected = |nodes: Value| {
            check_nodes(&Nodes::decode(&nodes, &mut Diagnostics::new())).has_errors()
        };
        let with = |name: &str| {
            let node = [("host", Value::string("a")), (name, Value::string("b"))];
            Value::object([("1", Value::object(node))])
        };
        assert!(is_rejected(with("username")));
        assert!(!is_rejected(with("user")));
        assert!(!is_rejected(Value::Null) && !is_rejected(Value::unknown()));
    }

    #[test]
    fn takes_a_new_snapshot_only_when_a_trigger_changes() {
        let values = |trigger: &str, id: &str, port: i64| Config {
            triggers: [("day", trigger)].into_iter().collect(),
            cluster: ClusterHandle {
                id: id.into(),
                client_port: port.into(),
                ..ClusterHandle::default()
            }
            .into(),
            ..Config::default()
        };
        let prior = values("1", "a", 2379);
        assert!(needs_new_snapshot(&Config::default(), &prior));
        assert!(!needs_new_snapshot(&prior, &values("1", "a", 2381)));
        assert!(needs_new_snapshot(&prior, &values("2", "a", 2379)));
        assert!(needs_new_snapshot(&prior, &values("1", "b", 2379)));
        let to = |secret| {
            let (mut config, mut s3) = (Config::default(), S3Upload::default());
            s3.place.bucket = "acme".into();
            s3.key.secret_access_key = secret;
            config.storage.s3 = s3.into();
            config
        };
        assert!(!needs_new_snapshot(&to(Attr::Null), &to("secret".into())));
    }
}
