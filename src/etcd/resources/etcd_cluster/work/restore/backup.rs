//! Backs up a restored cluster, so that `latest` is not the data that the restore has discarded.

use host::{proto::BackUpClusterRequest, rpc};
use model::Diagnostic;
use planner::etcd_cluster::{ClusterState, Observed, apply::nodes_to_back_up};
use runtime::diagnostics::sentence;

use crate::{etcd_cluster::EtcdCluster, on_hosts::Job};

/// Runs each schedule that is installed on the members' hosts once. On new hosts there is none, and
/// the schedule's own apply takes the backup. A failure never fails the restore.
pub(in super::super) async fn back_up(job: &Job<'_, EtcdCluster>, observed: &Observed) {
    let desired = job.desired;
    let mut attempted = Vec::new();
    let mut failures = Vec::new();
    let mut unanswered = None;
    for key in nodes_to_back_up(&ClusterState::new(desired, observed), job.announced.is_none()) {
        let request =
            BackUpClusterRequest { cluster_id: desired.id.clone(), skipped: attempted.clone() };
        match job.target.hosts.call(key, "BackUpCluster", rpc!(back_up_cluster, request)).await {
            Ok(response) => {
                for result in response.results {
                    if result.error.is_empty() {
                        tracing::info!("backed up the restored cluster to {}", result.location);
                    } else {
                        failures.push(format!("Schedule {}: {}", result.schedule, result.error));
                    }
                    attempted.push(result.schedule);
                }
            }
            Err(error) => unanswered = Some(sentence(&error.line())),
        }
    }
    failures.extend(unanswered.filter(|_| attempted.is_empty()));
    if failures.is_empty() {
        return;
    }
    let name = &desired.name;
    let detail = format!(
        "{}\n\nThe restore is complete. Until a backup succeeds, \"latest\" selects the data from \
         before it.",
        failures.join("\n")
    );
    let warning = Diagnostic::warning(format!("The restored cluster {name} has no backup"), detail)
        .with_hint(format!("Correct the cause, and run `terraform-provider-etcd backup {name}`."));
    job.warnings.lock().push(warning);
}
