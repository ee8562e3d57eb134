//! Compacts the history of a database that has reached its quota.

use crate::etcd_cluster::{
    findings::{Remedy, space::SpaceRemedy},
    phases::draft::Draft,
    state::cluster::ClusterState,
    step::Step,
};

/// Clients notice a compaction, so it is planned only if neither a defragmentation nor the
/// configured quota makes room.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let findings = plan.findings();
    let mut full = findings.nodes_with(Remedy::FreeSpace(SpaceRemedy::Compact));
    if let Some(key) = full.find(|key| state.is_healthy(key)) {
        plan.push(Step::Compact { node: key.clone() });
    }
}

#[cfg(test)]
mod tests {
    use formats::etcd::alarm::Alarm;

    use crate::{
        etcd_cluster::{
            fixture::{desired, etcd_mut, id, key, observed, plan},
            step::Step,
        },
        observation::observed::Observed,
    };

    /// Three full database files, of which these MiB are in use.
    fn full(used: [u64; 3], has_history: bool) -> Observed {
        let mut observed = observed(&desired(3));
        for (node, used) in ["1", "2", "3"].into_iter().zip(used) {
            let etcd = etcd_mut(&mut observed, node);
            etcd.alarms = vec![(id(&key("2")), Alarm::NoSpace)];
            (etcd.database_size_bytes, etcd.database_used_bytes) = (2040 << 20, used << 20);
            etcd.has_history = has_history;
        }
        observed
    }

    fn maintenance(observed: &Observed) -> Vec<String> {
        let steps = plan(&desired(3), observed).steps.into_iter();
        let name = |step| match step {
            Step::Compact { .. } => Some("compact".to_owned()),
            Step::Defragment { node, .. } => Some(node.to_string()),
            _ => None,
        };
        steps.filter_map(name).collect()
    }

    #[test]
    fn compacts_before_it_defragments() {
        assert_eq!(maintenance(&full([2040; 3], true)), ["compact", "2", "3", "1"]);
    }

    #[test]
    fn keeps_the_history_if_a_defragmentation_is_enough() {
        assert_eq!(maintenance(&full([100; 3], true)), ["2", "3", "1"]);
    }

    #[test]
    fn defragments_members_whose_size_in_use_is_out_of_date() {
        assert_eq!(maintenance(&full([100, 2040, 2040], false)), ["2", "3", "1"]);
    }

    #[test]
    fn plans_nothing_if_live_keys_fill_the_database() {
        assert_eq!(maintenance(&full([2040; 3], false)), [""; 0]);
    }
}
