//! `etcd_snapshot`: one backup of a cluster, taken by the apply that makes it.

use std::sync::Arc;

use async_trait::async_trait;
use planner::{
    backup::{Destination, Encryption, SNAPSHOT_NAME},
    name::NodeKey,
    problem::Problems,
};
use tf_plugin::{
    Attribute, Block, Diagnostics, Schema, Type, Value,
    provider::{Change, Current, Outcome, Plan, Resource},
};

use crate::{
    bucket, cluster,
    common::{self, text},
    context::ready,
    etcd_backups::instant,
    etcd_cluster::handle_type,
    hosts::Hosts,
    local_directory, nodes,
    outcome::{created, gone},
    provider::Shared,
    report::{self, ToDiagnostic},
    snapshot::{self, Taken},
};

/// Another snapshot is taken when one of these changes.
const CAUSES: [&str; 8] = [
    "triggers",
    "node",
    "directory",
    "s3",
    "recipients",
    "kms_key_id",
    "kms_endpoint",
    "cluster",
];

/// The resource.
pub(crate) struct EtcdSnapshot(Arc<Shared>);

impl EtcdSnapshot {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    async fn take(&self, change: &Change) -> Result<Outcome, Diagnostics> {
        let context = ready(&self.0.get())?;
        let mut state = change.planned.clone();
        let to = Place::read(&change.config).map_err(report::problems)?;
        let handle = state.get("cluster");
        let nodes = match state.get("nodes") {
            Value::Null => cluster::nodes(handle),
            given => given.clone(),
        };
        let mut diagnostics = Diagnostics::new();
        let nodes = nodes::read(&nodes, &mut diagnostics);
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let hosts = Hosts::new(&context, &nodes.entries)?;
        let taken = match to {
            Place::Host(node, encryption) => {
                snapshot::take_on(&hosts, handle, &node, encryption).await
            }
            Place::Other(to) => {
                let credentials = bucket::credentials(change.config.get("s3"));
                snapshot::take(&hosts, handle, &to, credentials.as_ref(), SNAPSHOT_NAME).await
            }
        };
        let taken = taken.map_err(|error| error.diagnostic("No snapshot was taken"))?;
        for (name, value) in facts(&taken) {
            state.set(name, value);
        }
        Ok(kept(state, diagnostics))
    }
}

/// Where a snapshot goes.
enum Place {
    /// It stays on the host of this node.
    Host(NodeKey, Encryption),
    /// A bucket, or a directory here.
    Other(Destination),
}

impl Place {
    /// Reads it. Everything in it must be known.
    fn read(values: &Value) -> Result<Self, Problems> {
        let Some(node) = text(values, "node") else {
            return snapshot::destination(values).map(Self::Other);
        };
        let mut problems = Problems::default();
        let is_elsewhere = !values.get("s3").is_null() || !values.get("directory").is_null();
        if is_elsewhere {
            let detail = "Leave out node, or s3 and directory: one snapshot has one place.";
            problems.error(&["node"], "Two places", detail);
        }
        let key = NodeKey::parse(&node).map_err(|error| {
            problems.error(&["node"], "Invalid node key", error.to_string());
        });
        let encryption = bucket::keys(values).checked(None, &mut problems);
        match key.ok().zip(encryption) {
            Some((key, encryption)) if !problems.has_errors() => Ok(Self::Host(key, encryption)),
            _ => Err(problems),
        }
    }
}

fn kept(state: Value, diagnostics: Diagnostics) -> Outcome {
    Outcome {
        state,
        private: Vec::new(),
        identity: Value::Null,
        diagnostics,
    }
}

/// What is known of a snapshot.
fn facts(taken: &Taken) -> [(&'static str, Value); 7] {
    let (name, manifest) = (&taken.written.name, &taken.written.manifest);
    let size = i64::try_from(manifest.size).unwrap_or(i64::MAX);
    [
        ("path", Value::string(name.snapshot())),
        ("location", Value::string(&taken.location)),
        ("taken_at", Value::string(instant(name.taken_s))),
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
            "Its path below the folder of the cluster: what `restore.from` takes with the same bucket.",
        ),
        text("location", "Where it lies."),
        text("taken_at", "When it was taken, in RFC 3339."),
        number("database_size", "Size of the database in bytes."),
        number(
            "revision_at_least",
            "It holds this revision, and perhaps later ones.",
        ),
        text(
            "etcd_version",
            "Version of etcd on the member that gave it.",
        ),
        text(
            "sha256",
            "SHA-256 of the database, without the 32-byte checksum that ends the snapshot. The `.json` manifest beside the \
             snapshot has the checksums of the files.",
        ),
    ]
}

/// Whether a change asks for another snapshot.
fn is_due(prior: &Value, planned: &Value) -> bool {
    let cause = |values: &Value, name: &str| match name {
        // A cluster that was changed is still the same.
        "cluster" => values.get(name).get("id").clone(),
        // A secret stands in no state.
        "s3" => {
            let mut s3 = values.get(name).clone();
            s3.set("secret_access_key", Value::Null);
            s3
        }
        name => values.get(name).clone(),
    };
    prior.is_null()
        || CAUSES
            .iter()
            .any(|name| cause(prior, name) != cause(planned, name))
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
                "The cluster: `etcd_cluster.NAME.cluster`.",
            ),
            Attribute::optional(
                "nodes",
                Type::Dynamic,
                &format!(
                    "Hosts of members that are asked, one after the other until one answers. Default: all, by the SSH \
                     settings of the provider. {}",
                    nodes::DESCRIPTION
                ),
            ),
            Attribute::optional(
                "triggers",
                Type::map(Type::String),
                "Any texts. When one changes, another snapshot is taken.",
            ),
        ];
        attributes.push(Attribute::optional(
            "node",
            Type::String,
            "Node key of a member on whose host it stays, below `/var/lib/etcd/backups`, instead of a bucket or a \
             directory here. It is lost with that host.",
        ));
        attributes.extend(snapshot::attributes());
        attributes.extend(computed());
        let rights = "Access key that writes and lists. Default: what AWS' own tools use on the machine that runs this.";
        Schema {
            version: 0,
            block: Block {
                description:
                    "One encrypted snapshot of a cluster, taken by the apply that makes this. It comes through the machine \
                     that runs the apply. It stays where it is when this is destroyed or takes another one."
                        .to_owned(),
                attributes,
                blocks: vec![bucket::block(rights)],
            },
        }
    }

    async fn validate(&self, config: &Value) -> Diagnostics {
        let is_known = CAUSES
            .iter()
            .all(|name| *name == "cluster" || config.get(name).is_wholly_known());
        let mut problems = match Place::read(config) {
            Err(problems) if is_known => problems,
            _ => bucket::check_access_keys(config),
        };
        problems.0.extend(local_directory::check(config).0);
        report::problems(problems)
    }

    async fn read(&self, current: Current) -> Outcome {
        // It is a thing of its moment, and perhaps of another machine.
        Outcome::unchanged(current, Diagnostics::new())
    }

    async fn plan(&self, change: Change) -> Plan {
        let mut planned = change.planned;
        if is_due(&change.prior, &planned) {
            common::unknown(&mut planned, &computed().map(|attribute| attribute.name));
        }
        Plan {
            planned,
            private: change.private,
            identity: change.identity,
            diagnostics: Diagnostics::new(),
        }
    }

    async fn create(&self, change: Change) -> Outcome {
        created(self.take(&change).await)
    }

    async fn update(&self, change: Change) -> Outcome {
        if change.planned.is_wholly_known() {
            return kept(change.planned, Diagnostics::new());
        }
        let result = self.take(&change).await;
        result.unwrap_or_else(|diagnostics| kept(change.prior, diagnostics))
    }

    async fn delete(&self, _current: Current) -> Outcome {
        gone(Diagnostics::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_snapshot_is_taken_when_a_person_asks_for_one() {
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
