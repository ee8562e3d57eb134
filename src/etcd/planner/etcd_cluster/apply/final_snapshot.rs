//! When a destroy may proceed with the final snapshot of an earlier, interrupted destroy.

use crate::{
    backup::{BackupName, Catalogue, ClusterIdentity, FINAL_NAME, Listed},
    observation::observed::Observed,
};

/// An interrupted destroy cannot take another snapshot, so it accepts one from the last day.
const MAX_AGE_S: i64 = 24 * 3600;

/// Whether the cluster may have accepted writes since any earlier snapshot.
pub fn needs_new_final_snapshot(observed: &Observed) -> bool {
    observed.hosts.keys().any(|key| observed.is_healthy(key))
}

/// The newest acceptable final snapshot of a cluster.
pub fn earlier_final_snapshot(
    files: &[Listed],
    cluster: ClusterIdentity<'_>,
    now_s: i64,
) -> Option<BackupName> {
    let catalogue = Catalogue::new(files.to_vec(), None);
    let newest = catalogue.newest(&cluster.to_string(), FINAL_NAME).cloned();
    newest.filter(|name| name.taken_s >= now_s - MAX_AGE_S)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_a_recent_final_snapshot_of_the_same_cluster() {
        let file = |taken_s, cluster_id: &str, schedule: &str| {
            let name = BackupName {
                taken_s,
                cluster_id: cluster_id.to_owned(),
                schedule: schedule.to_owned(),
            };
            [name.snapshot(), name.manifest()].map(|path| Listed {
                path,
                size: 1,
                written_s: taken_s,
            })
        };
        let found = |files: [Listed; 2]| {
            earlier_final_snapshot(&files, ClusterIdentity::parse("a"), 1000 + MAX_AGE_S).is_some()
        };
        assert!(found(file(1000, "a", FINAL_NAME)));
        assert!(!found(file(999, "a", FINAL_NAME)));
        assert!(!found(file(1000, "b", FINAL_NAME)));
        assert!(!found(file(1000, "a", "hourly")));
    }
}
