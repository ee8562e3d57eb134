//! The configuration of the random scenario, and the user's edits to it.

use std::collections::BTreeMap;

use lab::bucket::{self, Bucket};
use serde_json::{Value, json};
use tests::{Site, cluster::Member, random::Random};

use super::rbac::Rbac;

/// Node keys; there are as many hosts.
pub(super) const KEYS: [&str; 4] = ["1", "2", "3", "4"];
pub(super) const VERSIONS: [&str; 3] = ["3.5.37", "3.6.18", "3.7.5"];

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Cluster {
    pub(super) name: &'static str,
    port: u16,
    /// The minimum and maximum cluster size.
    sizes: [usize; 2],
    /// Index of the host by node key.
    pub(super) nodes: BTreeMap<&'static str, usize>,
    /// Index in [`VERSIONS`].
    pub(super) version: usize,
    pub(super) snapshot_count: usize,
    pub(super) data_dir: &'static str,
    renewals: usize,
    snapshots: usize,
}

/// A scratch cluster that is created from the backups of `demo`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Restore {
    pub(super) cluster: Cluster,
    pub(super) from: String,
    /// `to_time` or `to_revision`, and its value.
    pub(super) target: (&'static str, Value),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Config {
    /// The first one, `demo`, has RBAC and the backup schedule.
    pub(super) clusters: [Cluster; 2],
    /// Index of the host that signs: 0 or 1.
    pub(super) active_ca: usize,
    pub(super) rbac: Rbac,
    pub(super) restores: Vec<Restore>,
}

/// Changes a cluster or the active node of the CA, or nothing where it does not apply.
type Edit = fn(&mut Cluster, &mut usize, &mut Random);

const EDITS: [(&str, Edit); 10] = [
    ("options", |cluster, _, _| cluster.snapshot_count += 1),
    ("upgrade", |cluster, _, _| {
        cluster.version = (cluster.version + 1).min(VERSIONS.len() - 1);
    }),
    ("downgrade", |cluster, _, _| {
        cluster.version = cluster.version.saturating_sub(1);
    }),
    ("grow", |cluster, _, random| {
        for key in &KEYS[..cluster.sizes[1]] {
            if !cluster.nodes.contains_key(key) {
                cluster.nodes.insert(key, random.pick(&cluster.free_hosts()));
            }
        }
    }),
    ("shrink", |cluster, _, random| {
        while cluster.nodes.len() > cluster.sizes[0] {
            cluster.nodes.remove(random.pick(&KEYS));
        }
    }),
    ("replace", |cluster, _, random| {
        let key = random.pick(&KEYS);
        if cluster.nodes.len() == 3 && cluster.nodes.contains_key(key) {
            cluster.nodes.insert(key, cluster.free_hosts()[0]);
        }
    }),
    ("other disks", |cluster, _, random| {
        if cluster.nodes.len() >= 3 {
            cluster.data_dir =
                random.pick(&["/var/lib/etcd-members", "/var/disk-a", "/var/disk-b"]);
        }
    }),
    ("renew", |cluster, _, _| cluster.renewals += 1),
    ("snapshot", |cluster, _, _| cluster.snapshots += 1),
    ("CA failover", |_, active, _| *active = 1 - *active),
];

impl Cluster {
    pub(super) fn new(
        name: &'static str,
        port: u16,
        sizes: [usize; 2],
        hosts: impl Iterator<Item = usize>,
        version: usize,
    ) -> Self {
        Self {
            name,
            port,
            sizes,
            nodes: KEYS.into_iter().zip(hosts).collect(),
            version,
            // Low, so that new members also receive raft snapshots.
            snapshot_count: 1000,
            data_dir: "/var/lib/etcd-members",
            renewals: 0,
            snapshots: 0,
        }
    }

    fn render(&self, site: &Site) -> Value {
        let nodes = self.nodes.iter();
        let nodes = nodes.map(|(key, host)| (*key, node(site, *host)));
        json!({
            "name": self.name,
            "issuer": "${etcd_step_ca.main.issuer}",
            "nodes": nodes.collect::<Value>(),
            "client_port": self.port,
            "peer_port": self.port + 1,
            "version": VERSIONS[self.version],
            "snapshot_count": self.snapshot_count,
            "data_dir": self.data_dir,
            "renew_trigger": self.renewals.to_string(),
            "timeouts": { "create": "5m", "update": "5m" },
            "lifecycle": { "postcondition": {
                "condition": "${self.status == \"ready\"}",
                "error_message": "etcd cluster: ${self.status}",
            } },
        })
    }

    pub(super) fn free_hosts(&self) -> Vec<usize> {
        let is_free = |host: &usize| !self.nodes.values().any(|taken| taken == host);
        (0..KEYS.len()).filter(is_free).collect()
    }

    fn member<'a>(&self, site: &'a Site, key: &'static str, host: usize) -> Member<'a> {
        Member {
            host: &site.hosts()[host],
            cluster: self.name,
            key,
            port: self.port,
            other_port: None,
        }
    }

    pub(super) fn members<'a>(&self, site: &'a Site) -> Vec<Member<'a>> {
        let nodes = self.nodes.iter();
        nodes.map(|(key, host)| self.member(site, key, *host)).collect()
    }

    /// All members that it can ever have.
    pub(super) fn possible_members<'a>(&self, site: &'a Site) -> Vec<Member<'a>> {
        let on = |host| KEYS.map(|key| self.member(site, key, host));
        (0..KEYS.len()).flat_map(on).collect()
    }
}

impl Config {
    pub(super) fn new() -> Self {
        Self {
            clusters: [
                Cluster::new("demo", 2379, [3, 4], 0..3, 0),
                Cluster::new("events", 2479, [1, 3], 1..4, 1),
            ],
            active_ca: 0,
            rbac: Rbac::new(),
            restores: Vec::new(),
        }
    }

    /// The configuration after a random edit for the cluster with this index, and the name of the
    /// edit.
    pub(super) fn edited(&self, cluster: usize, random: &mut Random) -> (Self, &'static str) {
        loop {
            let (mut next, (name, edit)) = (self.clone(), random.pick(&EDITS));
            edit(&mut next.clusters[cluster], &mut next.active_ca, random);
            if next != *self {
                return (next, name);
            }
        }
    }

    /// The resources, in Terraform's JSON.
    pub(super) fn render(&self, site: &Site, bucket: &Bucket, recipient: &str) -> Value {
        let s3 = json!({
            "bucket": bucket.name(),
            "endpoint": bucket.endpoint(),
            "access_key_id": bucket::KEY,
            "secret_access_key": bucket::SECRET,
        });
        let mut all = json!({});
        all["etcd_step_ca"]["main"] = json!({
            "name": "main",
            "nodes": { "1": node(site, 0), "2": node(site, 1) },
            "active_node": KEYS[self.active_ca],
        });
        all["etcd_backup_schedule"]["demo"] = json!({
            "name": "demo",
            "cluster": "${etcd_cluster.demo.cluster}",
            "schedule": "5m",
            "recipients": [recipient],
            "secrets_version": 1,
            "s3": s3,
            "point_in_time_recovery": { "interval": "1m" },
        });
        all["etcd_rbac"]["demo"] = self.rbac.render();
        for cluster in &self.clusters {
            all["etcd_cluster"][cluster.name] = cluster.render(site);
            all["etcd_snapshot"][cluster.name] = json!({
                "cluster": format!("${{etcd_cluster.{}.cluster}}", cluster.name),
                "triggers": { "number": cluster.snapshots.to_string() },
                "recipients": [recipient],
                "s3": s3,
            });
        }
        all["etcd_cluster"]["demo"]["admin_user"] = json!("root");
        for Restore { cluster, from, target: (attribute, target) } in &self.restores {
            let mut resource = cluster.render(site);
            // The snapshot may have authentication enabled.
            resource["admin_user"] = json!("root");
            resource["deletion_protection"] = json!(false);
            resource["delete_data"] = json!(true);
            resource["restore"] = json!({
                "cluster": "demo",
                "from": from,
                "identity": "${file(\"identity.txt\")}",
                "s3": s3,
            });
            resource["restore"][*attribute] = target.clone();
            all["etcd_cluster"][cluster.name] = resource;
        }
        json!({ "resource": all })
    }
}

fn node(site: &Site, host: usize) -> Value {
    json!({ "host": site.hosts()[host].address() })
}
