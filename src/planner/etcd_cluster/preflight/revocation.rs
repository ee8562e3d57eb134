//! The check of a change to `certificate_revocation`.

use crate::{etcd_cluster::change::Desired, problem::Problems};

/// Warns in the plan that stops the members from checking the revocation list.
pub(super) fn warn(before: &Desired, desired: &Desired, problems: &mut Problems) {
    if before.checks_revocation && !desired.checks_revocation {
        problems.warning(
            &["certificate_revocation"],
            format!("Cluster {} will accept revoked certificates again", desired.name),
            "Without certificate_revocation, the members accept every revoked certificate that has not expired.\nHint: \
             Keep certificate_revocation = true until those certificates have expired, or rotate the CA first.",
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::desired;

    #[test]
    fn warns_only_when_revocation_is_switched_off() {
        let count = |before: &Desired, after: &Desired| {
            let mut problems = Problems::default();
            warn(before, after, &mut problems);
            assert!(!problems.has_errors());
            problems.0.len()
        };
        let off = desired(3);
        let on = off.with(|next| next.checks_revocation = true);
        assert_eq!(count(&on, &off), 1);
        assert_eq!(count(&off, &on), 0);
        assert_eq!(count(&on, &on), 0);
        assert_eq!(count(&off, &off), 0);
    }
}
