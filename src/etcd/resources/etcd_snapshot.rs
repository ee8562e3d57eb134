//! The `etcd_snapshot` resource: a single backup that is taken during an apply.

use std::sync::Arc;

use async_trait::async_trait;
use model::{Attribute, Block, Model, Problems, Schema, Type, Value};
use planner::{
    backup::{Compression, Destination, Encryption, LocalDirectory, SNAPSHOT_NAME, Storage},
    name::NodeKey,
    timestamp::rfc3339,
};
use runtime::{
    computed,
    config::{
        attributes::{self, CLUSTER_REFERENCE},
        nodes,
    },
    diagnostics::{HostError, ToProblem},
    setup::ready,
    values::text,
};
use tf_plugin::provider::{Change, Current, Outcome, Plan, Resource};

use crate::{
    backup::{
        kms, local_directory, passphrase,
        snapshot::{self, Taken},
    },
    config::{cluster_handle, cluster_type::handle_type},
    context::Shared,
    lifecycle::outcome::{created, removed},
    remote::hosts::Hosts,
};

/// A change to any of these attributes takes a new snapshot.
const TRIGGERING: [&str; 11] = [
    "triggers",
    "node",
    "directory",
    "s3",
    "recipients",
    "kms_key_id",
    "kms_endpoint",
    "kms_region",
    "compression",
    "passphrase",
    "cluster",
];

pub(crate) struct EtcdSnapshot(Arc<Shared>);

impl EtcdSnapshot {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    async fn take(&self, change: &Change) -> Result<Outcome, Problems> {
        let context = ready(&self.0.get())?;
        let mut state = change.planned.clone();
        let mut to = Place::read(&change.config)?;
        let encryption = match &mut to {
            Place::Host(_, encryption, _) => encryption,
            Place::Other(to) => &mut to.encryption,
        };
        let generated = passphrase::generate_key(encryption, &Storage::of(&change.config)).await;
        generated.map_err(|error| HostError::from(error).problem("Cannot take the snapshot"))?;
        let handle = state.get("cluster");
        let nodes = match state.get("nodes") {
            Value::Null => cluster_handle::nodes(handle),
            given => given.clone(),
        };
        let mut diagnostics = Problems::new();
        let nodes = nodes::read(&nodes, &mut diagnostics);
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let hosts = Hosts::known(&context, &nodes.entries)?;
        let taken = match to {
            Place::Host(node, encryption, compression) => {
                snapshot::take_on_host(&hosts, handle, &node, encryption, compression).await
            }
            Place::Other(to) => {
                let credentials = Storage::of(&change.config).bucket_key();
                let for_kms = kms::credentials(&Storage::of(&change.config));
                let (credentials, for_kms) = (credentials.as_ref(), for_kms.as_ref());
                snapshot::take(&hosts, handle, &to, credentials, for_kms, SNAPSHOT_NAME).await
            }
        };
        let taken = taken.map_err(|error| error.problem("Cannot take the snapshot"))?;
        for (name, value) in facts(&taken) {
            state.set(name, value);
        }
        Ok(outcome(state, diagnostics))
    }
}

/// Where a snapshot is stored.
enum Place {
    /// On the host of this node.
    Host(NodeKey, Encryption, Compression),
    /// In a bucket, or in a directory on the controller.
    Other(Box<Destination>),
}

impl Place {
    /// Parses the destination. All of its attributes must be known.
    fn read(values: &Value) -> Result<Self, Problems> {
        let Some(node) = text(values, "node") else {
            return snapshot::destination(&Storage::of(values), &LocalDirectory::of(values))
                .map(|to| Self::Other(Box::new(to)));
        };
        let mut problems = Problems::default();
        let is_elsewhere = !values.get("s3").is_null() || !values.get("directory").is_null();
        if is_elsewhere {
            let detail = "node cannot be combined with s3 or directory. Remove node, or remove the other \
                 two.";
            problems.error(&["node"], "Conflicting snapshot destinations", detail);
        }
        if !values.get("kms_credentials").is_null() {
            let detail = "With node, the host encrypts the snapshot with its own instance role. Remove \
                 kms_credentials, or use s3 or directory instead of node.";
            problems.error(&["node"], "kms_credentials would have no effect", detail);
        }
        let key = NodeKey::parse(&node).map_err(|error| {
            problems.error(&["node"], "Invalid node key", error.to_string());
        });
        let encryption = Storage::of(values).encryption(None, &mut problems);
        let compression = Storage::of(values).keys.compression(&mut problems);
        match key.ok().zip(encryption) {
            Some((key, encryption)) if !problems.has_errors() => {
                Ok(Self::Host(key, encryption, compression))
            }
            _ => Err(problems),
        }
    }
}

fn outcome(state: Value, diagnostics: Problems) -> Outcome {
    Outcome {
        state,
        private: Vec::new(),
        identity: Value::Null,
        diagnostics,
    }
}

/// The values of the computed attributes.
fn facts(taken: &Taken) -> [(&'static str, Value); 7] {
    let (name, manifest) = (&taken.written.name, &taken.written.manifest);
    let size = i64::try_from(manifest.size).unwrap_or(i64::MAX);
    [
        ("path", Value::string(name.snapshot())),
        ("location", Value::string(&taken.location)),
        ("taken_at", Value::string(rfc3339(name.taken_s * 1000))),
        ("database_size", Value::integer(size)),
        (
            "revision_at_least",
            Value::integer(manifest.revision_at_least),
        ),
        ("etcd_version", Value::string(&manifest.etcd_version)),
        ("sha256", Value::string(&manifest.sha256)),
    ]
}

fn computed() -> [Attribute; 7] {
    let text = |name, description| Attribute::computed(name, Type::String, description);
    let number = |name, description| Attribute::computed(name, Type::Number, description);
    [
        text(
            "path",
            "Path of the snapshot below the cluster's folder, for `restore.from` of \
             `etcd_cluster` with the same bucket.",
        ),
        text(
            "location",
            "Full location of the snapshot: an `s3://` URL, a local path, or a path and its host.",
        ),
        text(
            "taken_at",
            "When the snapshot was taken, in RFC 3339 format.",
        ),
        number("database_size", "Size of the database in bytes."),
        number(
            "revision_at_least",
            "An etcd revision that the snapshot is known to contain. It may also contain later \
             ones.",
        ),
        text(
            "etcd_version",
            "The etcd version of the member that provided the snapshot.",
        ),
        text(
            "sha256",
            "SHA-256 checksum of the database, excluding the snapshot's 32-byte trailer. The \
             `.json` manifest beside the snapshot has the checksums of the files.",
        ),
    ]
}

/// Whether a change requires a new snapshot.
fn is_due(prior: &Value, planned: &Value) -> bool {
    let cause = |values: &Value, name: &str| match name {
        // Only a different cluster counts, not a change to the same one.
        "cluster" => values.get(name).get("id").clone(),
        // The state never contains the secret.
        "s3" => {
            let mut s3 = values.get(name).clone();
            s3.set("secret_access_key", Value::Null);
            s3
        }
        "passphrase" => Value::Bool(values.get(name).is_null()),
        name => values.get(name).clone(),
    };
    prior.is_null()
        || TRIGGERING
            .iter()
            .any(|name| cause(prior, name) != cause(planned, name))
}

/// The errors in `nodes`, which only a new snapshot reads.
fn check_nodes(config: &Value) -> Problems {
    let (configured, mut diagnostics) = (config.get("nodes"), Problems::new());
    if !configured.is_null() {
        nodes::read(configured, &mut diagnostics);
    }
    diagnostics
}

#[async_trait]
impl Resource for EtcdSnapshot {
    fn type_name(&self) -> &'static str {
        "etcd_snapshot"
    }

    fn schema(&self) -> Schema {
        let mut attributes = vec![
            Attribute::required(
                "cluster",
                handle_type(),
                &format!("The cluster to take a snapshot of. {CLUSTER_REFERENCE}"),
            ),
            Attribute::optional(
                "nodes",
                Type::Dynamic,
                &attributes::describe_nodes(
                    "The hosts through which to take the snapshot, under the cluster's node keys. \
                     They are tried in order until one is reachable. Default: the hosts of all \
                     members, with their SSH settings.",
                    &[],
                ),
            ),
            Attribute::optional(
                "triggers",
                Type::map(Type::String),
                "Arbitrary map of strings. Changing it takes a new snapshot.",
            ),
        ];
        attributes.push(Attribute::optional(
            "node",
            Type::String,
            "Key of the node on whose host to store the snapshot, under `/var/lib/etcd/backups`. \
             The snapshot is lost with that host. Conflicts with `s3` and `directory`.",
        ));
        attributes.extend(LocalDirectory::block().attributes);
        attributes.extend(Storage::block().attributes);
        attributes.extend(computed());
        Schema {
            version: 0,
            block: Block {
                description:
                    "Takes a single encrypted snapshot of a cluster during the apply, for example \
                     before a risky change. Unless `node` is set, the snapshot is streamed \
                     through the machine that runs the apply, so the hosts need no access to the \
                     bucket. For regular backups, use \
                     [`etcd_backup_schedule`](backup_schedule.md).\n\n~> **Note:** The provider \
                     never deletes a snapshot, even when this resource is destroyed or takes a \
                     new one."
                        .to_owned(),
                attributes,
                blocks: Storage::block().blocks,
            },
        }
    }

    async fn validate(&self, config: &Value) -> Problems {
        let is_known = TRIGGERING
            .iter()
            .all(|name| *name == "cluster" || config.get(name).is_wholly_known())
            && !config.get("kms_credentials").is_unknown();
        let mut problems = match Place::read(config) {
            Err(problems) if is_known => problems,
            _ => Storage::of(config).check_access_keys(),
        };
        problems.extend(local_directory::check(&LocalDirectory::of(config)));
        problems.extend(kms::check(&Storage::of(config)));
        problems
    }

    async fn read(&self, current: Current) -> Outcome {
        // There is nothing to refresh: the snapshot never changes, and it may be stored on another
        // machine.
        Outcome::unchanged(current, Problems::new())
    }

    async fn plan(&self, change: Change) -> Plan {
        let (mut planned, mut diagnostics) = (change.planned, Problems::new());
        if is_due(&change.prior, &planned) {
            diagnostics = passphrase::check(&Storage::of(&change.config));
            diagnostics.extend(check_nodes(&change.config));
            computed::unknown(&mut planned, &computed().map(|attribute| attribute.name));
        }
        Plan {
            planned,
            private: change.private,
            identity: change.identity,
            diagnostics,
        }
    }

    async fn create(&self, change: Change) -> Outcome {
        created(self.take(&change).await)
    }

    async fn update(&self, change: Change) -> Outcome {
        if change.planned.is_wholly_known() {
            return outcome(change.planned, Problems::new());
        }
        let result = self.take(&change).await;
        result.unwrap_or_else(|diagnostics| outcome(change.prior, diagnostics))
    }

    async fn delete(&self, _current: Current) -> Outcome {
        removed(Problems::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_an_unknown_attribute_of_a_node() {
        let is_rejected =
            |nodes: Value| check_nodes(&Value::object([("nodes", nodes)])).has_errors();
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
        let values = |trigger: &str, id: &str, port: i64| {
            let cluster = [
                ("id", Value::string(id)),
                ("client_port", Value::integer(port)),
            ];
            Value::object([
                ("triggers", Value::object([("day", Value::string(trigger))])),
                ("cluster", Value::object(cluster)),
            ])
        };
        let prior = values("1", "a", 2379);
        assert!(is_due(&Value::Null, &prior));
        assert!(!is_due(&prior, &values("1", "a", 2381)));
        assert!(is_due(&prior, &values("2", "a", 2379)));
        assert!(is_due(&prior, &values("1", "b", 2379)));
        let to = |secret| {
            let s3 = [
                ("bucket", Value::string("acme")),
                ("secret_access_key", secret),
            ];
            Value::object([("s3", Value::object(s3))])
        };
        assert!(!is_due(&to(Value::Null), &to(Value::string("secret"))));
    }
}
