//! Clusters and a CA for tests, as they look an hour after an apply.

use super::{Attached, Authority, Backup, Cluster, Fleet, Instant};
use crate::{
    etcd_cluster::fixture::{NOW_MS, desired, etcd_mut, observed},
    etcd_step_ca::fixture as ca,
    observed::Observed,
};

/// The backups of a cluster, which go well.
pub(super) fn schedule() -> Attached {
    Attached {
        called: "backup schedule k8s".to_owned(),
        status: "ready".to_owned(),
        backup: Some(Backup {
            schedule: "k8s".to_owned(),
            verified_at: Some(Instant(NOW_MS - 25 * 60_000)),
            location: "s3://acme-backups/k8s/".to_owned(),
        }),
        ..Attached::default()
    }
}

/// A cluster of three members after something happened to it.
pub(super) fn cluster(change: impl Fn(&mut Observed)) -> Cluster {
    let desired = desired(3);
    let mut seen = observed(&desired);
    for node in ["1", "2", "3"] {
        etcd_mut(&mut seen, node).database_size_bytes = 21 << 20;
    }
    change(&mut seen);
    Cluster::new(&desired, &seen, &[schedule()])
}

/// The CA after something happened to it.
pub(super) fn authority(seen: impl Fn(crate::facts::HostFacts) -> Observed) -> Authority {
    let desired = ca::read(&ca::config());
    let mut host = ca::host(&desired);
    host.now_ms = NOW_MS;
    if let Some(ca) = &mut host.ca {
        ca.root_not_after_ms = NOW_MS + 3650 * 24 * 3_600_000;
        ca.intermediate_not_after_ms = ca.root_not_after_ms;
        ca.consumers = vec!["k8s".to_owned()];
    }
    Authority::new(&desired, &seen(host))
}

/// These clusters and a CA that is well.
pub(super) fn fleet(clusters: Vec<Cluster>) -> Fleet {
    let authorities = vec![authority(ca::seen)];
    Fleet::new(Instant(NOW_MS), clusters, authorities, Vec::new())
}
