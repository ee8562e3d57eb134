//! The size of the database, and what it may have.

use crate::{etcd_cluster::change::Desired, observation::observed::Observed, problem::Problems};

/// From here on a person should know: writes stop at the quota, with an alarm that stays.
const FULL_PERCENT: u64 = 80;

/// Refuses a quota that a member's database is over already: it would start, and refuse every write.
pub(crate) fn check_quota(
    before: &Desired,
    wanted: &Desired,
    observed: &Observed,
    problems: &mut Problems,
) {
    let quota = wanted.quota_bytes();
    if quota >= before.quota_bytes() {
        return;
    }
    let sizes = wanted.nodes.keys().filter_map(|key| {
        let size = observed.member(key)?.database_size_bytes;
        (size >= quota).then_some((key, size))
    });
    if let Some((key, size)) = sizes.max_by_key(|(_, size)| *size) {
        problems.error(
            &["quota_backend_bytes"],
            "Database exceeds the new quota",
            format!(
                "The database of {} is {}, and the quota would be {}, so etcd would refuse all writes. Nothing was \
                 changed.\nHint: Compact and defragment the database first, or set a larger quota.",
                wanted.called(key),
                mebibytes(size),
                mebibytes(quota)
            ),
        );
    }
}

/// How full the database of a member is, if the user should know.
pub(crate) fn is_nearly_full(desired: &Desired, size_bytes: u64) -> bool {
    size_bytes.saturating_mul(100) >= desired.quota_bytes() * FULL_PERCENT
}

pub(crate) fn mebibytes(bytes: u64) -> String {
    format!("{} MiB", bytes >> 20)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, etcd_mut, observed};

    #[test]
    fn a_quota_below_the_database_is_refused() {
        let before = desired(3);
        let mut seen = observed(&before);
        etcd_mut(&mut seen, "2").database_size_bytes = 16 << 20;
        let said = |quota: u64| {
            let mut wanted = before.clone();
            wanted.options.set("quota-backend-bytes", quota.to_string());
            let mut problems = Problems::default();
            check_quota(&before, &wanted, &seen, &mut problems);
            problems.0.into_iter().map(|problem| problem.detail).next()
        };
        assert_eq!(said(64 << 20), None);
        let said = said(4 << 20).expect("refused");
        assert!(
            said.starts_with(
                "The database of 2 (10.0.1.12) is 16 MiB, and the quota would be 4 MiB"
            ),
            "{said}"
        );
    }
}
