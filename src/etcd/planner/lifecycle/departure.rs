//! What to do about a host that an update could not clean up.

use model::{Diagnostic, Severity};

use crate::lifecycle::{
    leave::{AsOf, command, forgotten_command},
    on_hosts::{OnHosts, OnHostsExt as _},
};

/// Adds the next step to the error of a host that an update could not clean up. The error becomes a
/// warning for a cluster or a CA, which has already excluded that host.
pub fn explain_failure<D: OnHosts>(diagnostic: &mut Diagnostic, desired: &D, as_of: AsOf) {
    let owner = desired.owner();
    if D::LEAVES_LAST {
        diagnostic.severity = Severity::Warning;
        let command = forgotten_command([(&*owner, desired.id())], as_of);
        diagnostic.add_line(&format!(
            "That host is no longer needed. To remove what is left on it, run\n  sudo \
             {command}"
        ));
    } else {
        diagnostic.add_line(&format!(
            "The host stays in the state, because it still has the {}. Repair it and apply again. \
             If it is beyond repair, power it off, set forget_unreachable = true, and apply. New \
             hosts are set up, but not in the state until then. To revert instead, run this on \
             each of them:\n  {}",
            D::WHAT,
            command(&owner, desired.id(), as_of)
        ));
    }
}

#[cfg(test)]
mod tests {
    use formats::{etcd::member::TIMER_HELPER, leave::WORD};

    use super::*;
    use crate::{etcd_backup_schedule, etcd_cluster};

    const AS_OF: AsOf = AsOf(1_000);

    fn explained(desired: &impl OnHosts) -> Diagnostic {
        let mut diagnostic = Diagnostic::error("The removal failed", "The disk is read-only.");
        explain_failure(&mut diagnostic, desired, AS_OF);
        diagnostic
    }

    #[test]
    fn a_host_that_a_cluster_cannot_leave_is_a_warning_with_the_command_to_clean_it() {
        let cluster = etcd_cluster::fixture::desired(3);
        let warning = explained(&cluster);
        assert_eq!(warning.severity, Severity::Warning);
        let expected = format!(
            "The disk is read-only.\nThat host is no longer needed. To remove what is left on it, \
             run\n  sudo {TIMER_HELPER} leave etcd_cluster/k8s {} {WORD} {AS_OF} \
             --forgotten",
            cluster.id()
        );
        assert_eq!(warning.detail(), expected);
    }

    #[test]
    fn a_host_that_a_schedule_cannot_leave_is_an_error_with_the_command_to_revert() {
        let schedule = etcd_backup_schedule::fixture::desired();
        let error = explained(&schedule);
        assert_eq!(error.severity, Severity::Error);
        let detail = error.detail();
        assert!(detail.contains("because it still has the backup schedule."), "{detail}");
        assert!(detail.ends_with(&command(&schedule.owner(), schedule.id(), AS_OF)), "{detail}");
    }
}
