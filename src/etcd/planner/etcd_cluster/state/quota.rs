//! The database size and its quota.

use model::Diagnostics;

use crate::{
    etcd_cluster::{change::Desired, state::cluster::ClusterState},
    options::attribute_of,
};

/// The warning threshold. At the quota, etcd raises a persistent alarm and refuses writes.
pub const NEARLY_FULL_PERCENT: u64 = 80;

/// Rejects a quota that a database already exceeds: the member would start, but refuse all writes.
pub(crate) fn check_quota(
    before: &Desired,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    let quota = state.desired.quota_bytes();
    if quota >= before.quota_bytes() {
        return;
    }
    let sizes = state.nodes().filter_map(|key| {
        let size = state.member(key)?.database_size_bytes;
        (size >= quota).then_some((key, size))
    });
    if let Some((key, size)) = sizes.max_by_key(|(_, size)| *size) {
        diagnostics
            .error(
                attribute_of("quota-backend-bytes"),
                "Database exceeds the new quota",
                format!(
                    "The database of {} is {}, and the quota would be {}, so etcd would refuse \
                     all writes. Nothing was changed.",
                    state.desired.label(key),
                    mebibytes(size),
                    mebibytes(quota)
                ),
            )
            .hint("Compact and defragment the database first, or set a larger quota.");
    }
}

/// Whether a database has reached the warning threshold.
pub(crate) fn is_nearly_full(desired: &Desired, size_bytes: u64) -> bool {
    size_bytes.saturating_mul(100) >= desired.quota_bytes() * NEARLY_FULL_PERCENT
}

pub(crate) fn mebibytes(bytes: u64) -> String {
    format!("{} MiB", bytes >> 20)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, etcd_mut, observed};

    #[test]
    fn rejects_a_quota_below_the_database_size() {
        let before = desired(3);
        let mut facts = observed(&before);
        etcd_mut(&mut facts, "2").database_size_bytes = 16 << 20;
        let error = |quota: u64| {
            let mut after = before.clone();
            after.options.set("quota-backend-bytes", quota.to_string());
            let mut diagnostics = Diagnostics::default();
            check_quota(&before, &ClusterState::new(&after, &facts), &mut diagnostics);
            diagnostics.0.into_iter().map(|diagnostic| diagnostic.detail()).next()
        };
        assert_eq!(error(64 << 20), None);
        let error = error(4 << 20).expect("refused");
        assert!(
            error.starts_with(
                "The database of node 2 (10.0.1.12) is 16 MiB, and the quota would be 4 MiB"
            ),
            "{error}"
        );
    }
}
