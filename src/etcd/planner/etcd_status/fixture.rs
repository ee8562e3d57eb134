//! Test clusters and a test CA, one hour after an apply.

use super::{Authority, Backup, Cluster, Dependent, Fleet, Timestamp};
use crate::{
    etcd_cluster::fixture::{NOW_MS, desired, etcd_mut, observed},
    etcd_step_ca::fixture as ca,
    observation::observed::Observed,
};

/// A healthy backup schedule.
pub(super) fn schedule() -> Dependent {
    Dependent {
        problems: Vec::new(),
        certificate: None,
        check: None,
        backup: Some(Backup {
            schedule: "k8s".to_owned(),
            verified_at: Some(Timestamp(NOW_MS - 25 * 60_000)),
            location: "s3://acme-backups/k8s/".to_owned(),
            recovery_point: Some(super::RecoveryPoint { at: Timestamp(0), revision: 1 }),
        }),
    }
}

/// A three-member cluster, with `change` applied to its facts.
pub(super) fn cluster(change: impl Fn(&mut Observed)) -> Cluster {
    let desired = desired(3);
    let mut facts = observed(&desired);
    for node in ["1", "2", "3"] {
        etcd_mut(&mut facts, node).database_size_bytes = 21 << 20;
    }
    change(&mut facts);
    Cluster::new(&desired, &facts, &[schedule()])
}

/// The CA, observed by `observe` from the facts of its healthy host.
pub(super) fn authority(
    observe: impl Fn(crate::observation::facts::HostFacts) -> Observed,
) -> Authority {
    let desired = ca::read(&ca::config());
    let mut host = ca::host(&desired);
    host.now_ms = NOW_MS;
    if let Some(ca) = &mut host.ca {
        ca.root_not_after_ms = NOW_MS + 3650 * 24 * 3_600_000;
        ca.intermediate_not_after_ms = ca.root_not_after_ms;
        ca.consumers = vec!["k8s".to_owned()];
    }
    Authority::new(&desired, &observe(host))
}

/// A report of these clusters and a healthy CA.
pub(super) fn fleet(clusters: Vec<Cluster>) -> Fleet {
    let authorities = vec![authority(ca::observation_of)];
    Fleet::new(Timestamp(NOW_MS), clusters, authorities, Vec::new())
}
