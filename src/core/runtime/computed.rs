//! What a plan or a refresh reports about a resource: its drift and status.

use planning::config::reports::Reports;

/// Sets `drift` and `status`, sanitized because they may quote files and output from the hosts.
pub fn report(reports: &mut Reports, drift: &[String], status: &str) {
    reports.drift = drift.iter().map(|sentence| host::sanitize(sentence)).collect();
    reports.status = host::sanitize(status).into();
}
