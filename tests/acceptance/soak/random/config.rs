//! The configuration of the random scenario, and the user's edits to it.

use std::collections::BTreeMap;

use lab::bucket::{self, Bucket};
use serde_json::{Value, json};
use tests::{Site, cluster::Member, random::Random};

/// Node keys; there are as many hosts.
pub(super) const KEYS: [&str; 4] = ["1", "2", "3", "4"];
pub(super) const VERSIONS: [&str; 3] = ["3.5.35", "3.6.16", "3.7.3"];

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

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Config {
    pub(super) clusters: [Cluster; 2],
    /// Index of the host that signs: 0 or 1.
    pub(super) active_ca: usize,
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
                cluster
                    .nodes
                    .insert(key, random.pick(&cluster.free_hosts()));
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
            cluster.data_dir = random.pick(&["/var/lib/etcd", "/var/disk-a", "/var/disk-b"]);
        }
    }),
    ("renew", |cluster, _, _| cluster.renewals += 1),
    ("snapshot", |cluster, _, _| cluster.snapshots += 1),
    ("CA failover", |_, active, _| *active = 1 - *active),
];

impl Cluster {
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
        nodes
            .map(|(key, host)| self.member(site, key, *host))
            .collect()
    }

    /// All members that it can ever have.
    pub(super) fn possible_members<'a>(&self, site: &'a Site) -> Vec<Member<'a>> {
        let on = |host| KEYS.map(|key| self.member(site, key, host));
        (0..KEYS.len()).flat_map(on).collect()
    }
}

impl Config {
    pub(super) fn new() -> Self {
        let cluster = |name, port, sizes, number: usize| Cluster {
            name,
            port,
            sizes,
            nodes: KEYS.into_iter().zip(number..number + 3).collect(),
            version: number,
            // Low, so that new members also receive raft snapshots.
            snapshot_count: 1000,
            data_dir: "/var/lib/etcd",
            renewals: 0,
            snapshots: 0,
        };
        Self {
            clusters: [
                cluster("demo", 2379, [3, 4], 0),
                cluster("events", 2479, [1, 3], 1),
            ],
            active_ca: 0,
        }
    }

    /// The configuration after a random edit for the cluster with this index, and the name of the edit.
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
        let node = |host: usize| json!({ "host": site.hosts()[host].address() });
        let s3 = json!({
            "bucket": bucket.name(),
            "endpoint": bucket.endpoint(),
            "access_key_id": bucket::KEY,
            "secret_access_key": bucket::SECRET,
        });
        let mut all = json!({});
        all["etcd_step_ca"]["main"] = json!({
            "name": "main",
            "nodes": { "1": node(0), "2": node(1) },
            "active_node": KEYS[self.active_ca],
        });
        all["etcd_backup_schedule"]["demo"] = json!({
            "name": "demo",
            "cluster": "${etcd_cluster.demo.cluster}",
            "schedule": "5m",
            "recipients": [recipient],
            "secrets_version": 1,
            "s3": s3,
        });
        for cluster in &self.clusters {
            let nodes = cluster.nodes.iter().map(|(key, host)| (*key, node(*host)));
            all["etcd_cluster"][cluster.name] = json!({
                "name": cluster.name,
                "issuer": "${etcd_step_ca.main.issuer}",
                "nodes": nodes.collect::<Value>(),
                "client_port": cluster.port,
                "peer_port": cluster.port + 1,
                "version": VERSIONS[cluster.version],
                "snapshot_count": cluster.snapshot_count,
                "data_dir": cluster.data_dir,
                "renew_trigger": cluster.renewals.to_string(),
                "timeouts": { "update": "5m" },
                "lifecycle": { "postcondition": {
                    "condition": "${self.status == \"ready\"}",
                    "error_message": "etcd cluster: ${self.status}",
                } },
            });
            all["etcd_snapshot"][cluster.name] = json!({
                "cluster": format!("${{etcd_cluster.{}.cluster}}", cluster.name),
                "triggers": { "number": cluster.snapshots.to_string() },
                "recipients": [recipient],
                "s3": s3,
            });
        }
        json!({ "resource": all })
    }
}
