//! The user's configuration. The cluster's nodes, version and ports are in the model, which checks
//! the members against them.

use std::collections::BTreeSet;

use formats::name::NodeKey;
use serde_json::{Value as Json, json};

use super::script::Feature;
use crate::{
    cli::Configuration,
    model::{
        backup::{bucket, secrets::WITHDRAWN},
        names,
        world::World,
    },
};

pub(crate) const CA: &str = "etcd_step_ca.main";
pub(crate) const CLUSTER: &str = "etcd_cluster.k8s";
pub(crate) const RBAC: &str = "etcd_rbac.k8s";
pub(crate) const SCHEDULE: &str = "etcd_backup_schedule.k8s";
const SNAPSHOT: &str = "etcd_snapshot.k8s";
const HANDLE: &str = "${etcd_cluster.k8s.cluster}";

/// The hosts of the CA's first node, of its standby, and of the client.
pub(crate) const CA_HOST: &str = "ca";
pub(crate) const STANDBY_HOST: &str = "1";
pub(crate) const CLIENT_HOST: &str = "client";

/// One of them has a role at any time.
pub(crate) const USERS: [&str; 2] = ["app", "dashboard"];

pub(crate) fn key(text: &str) -> NodeKey {
    NodeKey::parse(text).expect("a node key")
}

/// What a run is given for the write-only attributes of the cluster's schedule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Secrets {
    #[default]
    Current,
    /// Only the bucket's secret is last week's.
    StaleKey,
    Stale,
    Missing,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent arguments")]
pub(crate) struct Blueprint {
    pub(crate) features: BTreeSet<Feature>,
    pub(crate) is_standby_active: bool,
    pub(crate) is_password_only: bool,
    pub(crate) forgets_unreachable: bool,
    /// Whether the schedule may be destroyed.
    pub(crate) is_unprotected: bool,
    /// Whether its nodes leave `machine` unset, as they must before all of them move.
    pub(crate) omits_machines: bool,
    /// Whether the CA has left the members' hosts, because a move of all members allows no other
    /// change of the cluster.
    pub(crate) omits_standby: bool,
    /// Whether the cluster leaves `deletion_protection` unset.
    pub(crate) has_default_protection: bool,
    pub(crate) backs_up_ca: bool,
    pub(crate) restores_ca: bool,
    pub(crate) has_ping: bool,
    pub(crate) secrets: Secrets,
    /// How often the user has changed each of these.
    pub(crate) rules: usize,
    pub(crate) certificate: usize,
    pub(crate) backups: usize,
    /// Unlike `backups`, it leaves `secrets_version` as it is.
    pub(crate) schedule: usize,
    /// Arguments of the `restore` block.
    pub(crate) confirm_recovery: Option<String>,
    pub(crate) to_revision: Option<i64>,
    pub(crate) gone_nodes: Option<Vec<NodeKey>>,
}

impl Blueprint {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// Whether the configuration gives this user access.
    pub(crate) fn admits(&self, user: &str) -> bool {
        !self.has(Feature::Rbac) || user == USERS[self.rules % USERS.len()]
    }

    pub(crate) fn client(&self) -> String {
        format!("etcd_client_certificate.app{}", self.certificate)
    }

    /// The hosts of a resource.
    pub(crate) fn hosts(&self, world: &World, address: &str) -> Vec<NodeKey> {
        match address {
            CA if self.has(Feature::Standby) && !self.omits_standby => {
                vec![key(CA_HOST), key(STANDBY_HOST)]
            }
            CA => vec![key(CA_HOST)],
            _ if address == self.client() => vec![key(CLIENT_HOST)],
            _ => world.desired.nodes.keys().cloned().collect(),
        }
    }

    fn nodes(&self, world: &World, address: &str) -> Json {
        let entry = |key: NodeKey| {
            let node = &world.nodes[&key];
            let machine = (!self.omits_machines || address != CLUSTER).then_some(&node.machine);
            let mut entry = json!({ "host": node.host, "machine": machine });
            if self.has(Feature::HostKeys) {
                entry["host_key"] = node.host_key().into();
            }
            if self.has(Feature::Names) && address == CLUSTER {
                entry["advertise"] = names::dns_name(&node.address).into();
            }
            if let Some(zone) = world.topology.zones.get(&key) {
                entry["zone"] = zone.as_str().into();
            }
            let name = format!("etcd-{key}.example");
            if address == CLUSTER && world.topology.records.contains_key(&name) {
                entry["advertise"] = name.into();
            }
            if let Some(own) = &node.client_address {
                entry["client_address"] = own.as_str().into();
            }
            (key.to_string(), entry)
        };
        self.hosts(world, address).into_iter().map(entry).collect()
    }

    pub(crate) fn render(&self, world: &World) -> Configuration {
        let mut resources = vec![
            (
                CA.to_owned(),
                json!({
                    "name": "main",
                    "nodes": self.nodes(world, CA),
                    "active_node": if self.is_standby_active { STANDBY_HOST } else { CA_HOST },
                    "deletion_protection": false,
                    "restore": self.restores_ca.then(|| {
                        json!({ "from": "latest", "s3": s3(), "identity": bucket::IDENTITY })
                    }),
                }),
            ),
            (CLUSTER.to_owned(), self.cluster(world)),
            (SCHEDULE.to_owned(), self.schedule()),
        ];
        resources.extend(self.has(Feature::Rbac).then(|| (RBAC.to_owned(), self.rbac())));
        if self.backs_up_ca {
            resources.push((
                "etcd_backup_schedule.ca".to_owned(),
                json!({
                    "name": "ca",
                    "issuer": "${etcd_step_ca.main.issuer}",
                    "schedule": "daily",
                    "recipients": [bucket::recipient()],
                    "s3": s3(),
                    "secrets_version": 1,
                    "deletion_protection": false,
                }),
            ));
        }
        if self.has(Feature::Client) {
            let directory = format!("/etc/app{}", self.certificate);
            resources.push((
                self.client(),
                json!({
                    "name": format!("app{}", self.certificate),
                    "common_name": USERS[0],
                    "cluster": HANDLE,
                    "nodes": self.nodes(world, &self.client()),
                    "ca_file": format!("{directory}/ca.crt"),
                    "certificate_file": format!("{directory}/client.crt"),
                    "key_file": format!("{directory}/client.key"),
                    "revoke_on_destroy": self.has(Feature::Revocation).then_some(true),
                    "forget_unreachable": self.forgets_unreachable,
                    "deletion_protection": false,
                }),
            ));
        }
        for (_, body) in &mut resources {
            // A stuck apply polls until it times out.
            body["timeouts"] = json!({ "create": "10m", "update": "10m" });
        }
        if self.has(Feature::Snapshot) {
            resources.push((
                SNAPSHOT.to_owned(),
                json!({
                    "cluster": HANDLE,
                    "triggers": { "change": self.backups.to_string() },
                    "recipients": [bucket::recipient()],
                    "s3": s3(),
                }),
            ));
        }
        resources.into_iter().collect()
    }

    fn schedule(&self) -> Json {
        let (key, url) = match self.secrets {
            Secrets::Current => (Some("simulation"), Some("current")),
            Secrets::StaleKey => (Some(WITHDRAWN), Some("current")),
            Secrets::Stale => (Some(WITHDRAWN), Some(WITHDRAWN)),
            Secrets::Missing => (None, None),
        };
        let mut s3 = s3();
        s3["secret_access_key"] = key.into();
        let url = url.map(|path| format!("http://ping.invalid/{path}"));
        json!({
            "name": "k8s",
            "cluster": HANDLE,
            "schedule": format!("*:{}", self.backups + self.schedule),
            "recipients": [bucket::recipient()],
            "s3": s3,
            "ping": self.has_ping.then(|| json!({ "success_url": url })),
            "retention": { "node": "1", "days": 1, "keep_last": 2 },
            "secrets_version": self.backups + 1,
            "deletion_protection": !self.is_unprotected,
            "point_in_time_recovery": self.has(Feature::Deltas).then(|| json!({})),
        })
    }

    fn cluster(&self, world: &World) -> Json {
        let desired = &world.desired;
        let restore = desired.restore.as_ref().map(|restore| {
            let mut block = json!({
                "from": restore.from,
                "trigger": restore.trigger,
                "to_revision": self.to_revision,
                "gone_nodes": self.gone_nodes,
                "confirm_recovery": self.confirm_recovery,
            });
            if !restore.is_from_member() {
                (block["s3"], block["identity"]) = (s3(), bucket::IDENTITY.into());
            }
            block
        });
        json!({
            "name": names::CLUSTER,
            "issuer": "${etcd_step_ca.main.issuer}",
            "nodes": self.nodes(world, CLUSTER),
            "version": desired.version.to_string(),
            "client_port": desired.client_port,
            "peer_port": desired.peer_port,
            "snapshot_count": desired.snapshot_count,
            "heartbeat_interval_ms": 250,
            "election_timeout_ms": 5000,
            "admin_user": self.has(Feature::Rbac).then_some("root"),
            "certificate_revocation": self.has(Feature::Revocation).then_some(true),
            "http_gateway": self.has(Feature::Gateway).then_some(true),
            "client_admission": self.is_password_only.then_some("password"),
            "deletion_protection": (!self.has_default_protection).then_some(false),
            "restore": restore,
        })
    }

    fn rbac(&self) -> Json {
        let user = |name: &str| {
            let roles = Vec::from_iter(self.admits(name).then_some("app"));
            let version = self.rules.to_string();
            (
                name.to_owned(),
                json!({
                    "roles": roles,
                    "password": format!("the password number {version}"),
                    "password_version": version
                }),
            )
        };
        json!({
            "cluster": HANDLE,
            "role": { "app": { "permission": [{ "prefix": "/app/", "access": "readwrite" }] } },
            "user": Json::from_iter(USERS.map(user)),
        })
    }
}

pub(crate) fn s3() -> Json {
    json!({
        "bucket": bucket::NAME,
        "region": "us-east-1",
        "endpoint": bucket::ENDPOINT,
        "path_style": true,
        "access_key_id": "simulation",
        "secret_access_key": "simulation",
    })
}
