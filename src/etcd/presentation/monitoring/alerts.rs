//! Prometheus alerting rules.

use std::fmt::Write as _;

use planner::{
    etcd_cluster::state::NEARLY_FULL_PERCENT,
    etcd_status::SLOW_FSYNC_MS,
    host::disk_space::{LOW_SPACE_BYTES, LOW_SPACE_PERCENT},
};

use super::{FSYNC_P99, QUOTA_USAGE};

struct Alert {
    name: &'static str,
    expression: String,
    /// The `for` clause: how long the expression must hold before the alert fires.
    pending_for: &'static str,
    severity: &'static str,
    /// A Prometheus template.
    summary: &'static str,
}

/// Excludes clusters in which a member has just started. A rolling restart changes the leader and
/// drops proposals, and each restarted member counts its first leader as a change.
const UNLESS_RESTARTED: &str = "unless on (cluster) (time() - max by (cluster) \
                                (process_start_time_seconds{job=\"etcd\"}) < 1200)";

const BACKUP_INTERVAL: &str = "max by (cluster, schedule) (etcd_backup_interval_seconds)";

const MEMBERS: &str = "count by (cluster) (up{job=\"etcd\"})";

fn rule(
    name: &'static str,
    expression: &str,
    pending_for: &'static str,
    severity: &'static str,
    summary: &'static str,
) -> Alert {
    Alert { name, expression: expression.to_owned(), pending_for, severity, summary }
}

fn member_rules() -> Vec<Alert> {
    vec![
        rule(
            "EtcdHasNoQuorum",
            "2 * sum by (cluster) (up{job=\"etcd\"}) <= count by (cluster) (up{job=\"etcd\"})",
            "1m",
            "critical",
            "etcd cluster {{ $labels.cluster }} has lost quorum: at least half of its members are \
             down",
        ),
        rule(
            "EtcdHasNoLeader",
            "etcd_server_has_leader{job=\"etcd\"} == 0",
            "1m",
            "critical",
            "etcd member {{ $labels.instance }} of {{ $labels.cluster }} has no leader",
        ),
        rule(
            "EtcdMemberIsDown",
            "up{job=\"etcd\"} == 0",
            "3m",
            "warning",
            "etcd member {{ $labels.instance }} of {{ $labels.cluster }} is down",
        ),
        rule(
            "EtcdDatabaseIsNearlyFull",
            &format!("{QUOTA_USAGE} > 0.{NEARLY_FULL_PERCENT}"),
            "10m",
            "warning",
            "The database of etcd cluster {{ $labels.cluster }} uses {{ $value | \
             humanizePercentage }} of its quota; etcd rejects writes when the quota is exceeded",
        ),
        rule(
            "EtcdDiskIsSlow",
            &format!("{FSYNC_P99} > 0.{SLOW_FSYNC_MS:03}"),
            "10m",
            "warning",
            "The p99 WAL fsync latency of etcd member {{ $labels.instance }} of {{ \
             $labels.cluster }} is {{ $value | humanizeDuration }}",
        ),
        // The limit is that of etcd's own rules (contrib/mixin).
        rule(
            "EtcdPeerConnectionIsSlow",
            "histogram_quantile(0.99, sum by (cluster, instance, To, le) \
             (rate(etcd_network_peer_round_trip_time_seconds_bucket{job=\"etcd\"}[5m]))) > 0.15",
            "10m",
            "warning",
            "The p99 round-trip time from etcd member {{ $labels.instance }} of {{ \
             $labels.cluster }} to member {{ $labels.To }} is {{ $value | humanizeDuration }}",
        ),
        rule(
            "EtcdChangesItsLeaderOften",
            &format!(
                "max by (cluster) \
                 (increase(etcd_server_leader_changes_seen_total{{job=\"etcd\"}}[15m])) >= 4 \
                 {UNLESS_RESTARTED}"
            ),
            "5m",
            "warning",
            "etcd cluster {{ $labels.cluster }} had {{ $value | humanize }} leader changes in 15 \
             minutes",
        ),
        rule(
            "EtcdProposalsFail",
            &format!(
                "sum by (cluster) \
                 (increase(etcd_server_proposals_failed_total{{job=\"etcd\"}}[15m])) > 5 \
                 {UNLESS_RESTARTED}"
            ),
            "5m",
            "warning",
            "Raft proposals in etcd cluster {{ $labels.cluster }} are failing",
        ),
        rule(
            "EtcdRestartsOften",
            "changes(process_start_time_seconds{job=\"etcd\"}[1h]) > 10 or \
             changes(process_start_time_seconds{job=\"etcd\"}[6h]) > 15",
            "5m",
            "warning",
            "etcd member {{ $labels.instance }} of {{ $labels.cluster }} keeps restarting",
        ),
    ]
}

fn storage_rules() -> Vec<Alert> {
    let rejected = "grpc_server_handled_total{job=\"etcd\",grpc_code=\"DataLoss\"}";
    vec![
        // etcd 3.5 has no metric for its alarms. The second term covers a counter that is new.
        rule(
            "EtcdDataIsCorrupt",
            &format!(
                "sum by (cluster) (increase({rejected}[10m]) > 0 or ({rejected} > 0 unless \
                 {rejected} offset 10m))"
            ),
            "1m",
            "critical",
            "etcd cluster {{ $labels.cluster }} rejects requests because of its CORRUPT alarm",
        ),
        rule(
            "EtcdDiskIsNearlyFull",
            &format!(
                "etcd_node_disk_free_bytes < clamp_max(etcd_node_disk_size_bytes * \
                 {LOW_SPACE_PERCENT} / 100, {LOW_SPACE_BYTES})"
            ),
            "5m",
            "warning",
            "{{ $labels.path }} on {{ $labels.instance }} has only {{ $value | humanize1024 }}B \
             free",
        ),
        rule(
            "EtcdBackupRetentionDoesNotFit",
            "etcd_backup_directory_capacity < etcd_backup_retention_seconds / \
             (etcd_backup_interval_seconds > 0)",
            "10m",
            "warning",
            "The backups of {{ $labels.cluster }} will fill their disk on {{ $labels.instance }}",
        ),
        rule(
            "EtcdBackupNeedsAttention",
            &format!(
                "etcd_backup_warning == 1 unless on (cluster, schedule) {BACKUP_INTERVAL} == 0"
            ),
            "10m",
            "warning",
            "The last backup run of {{ $labels.cluster }} on {{ $labels.instance }} has a problem: \
             {{ $labels.part }}",
        ),
    ]
}

/// A clause that excludes the schedules whose `timer` is disabled. The gauges of a timer remain
/// when an apply disables it.
fn unless_disabled(timer: &str) -> String {
    format!("unless on (cluster, schedule) etcd_backup_timer_enabled{{timer=\"{timer}\"}} == 0")
}

fn backup_rules() -> Vec<Alert> {
    vec![
        // An outdated helper reports no interval.
        rule(
            "EtcdBackupIsOld",
            &format!(
                "time() - max by (cluster, schedule) (etcd_backup_timestamp_seconds) > (2 * \
                 {BACKUP_INTERVAL} or 2 * 86400 * group by (cluster, schedule) \
                 (etcd_backup_timestamp_seconds)) unless {BACKUP_INTERVAL} == 0"
            ),
            "10m",
            "warning",
            "The latest backup of {{ $labels.cluster }} is {{ $value | humanizeDuration }} old",
        ),
        rule(
            "EtcdBackupFails",
            "max by (cluster, schedule) (etcd_backup_failures) >= 2",
            "10m",
            "warning",
            "Backups of {{ $labels.cluster }} are failing on at least one host",
        ),
        rule(
            "EtcdBackupIsSuperseded",
            "etcd_backup_superseded == 1",
            "1m",
            "warning",
            "{{ $labels.instance }} has stopped its backups of {{ $labels.cluster }}, because \
             other hosts have superseded it",
        ),
        rule(
            "EtcdBackupIsNotRehearsed",
            &format!(
                "time() - max by (cluster, schedule) (etcd_backup_rehearsal_timestamp_seconds) > 2 \
                 * max by (cluster, schedule) (etcd_backup_rehearsal_interval_seconds) {}",
                unless_disabled("rehearsal")
            ),
            "10m",
            "warning",
            "The last successful restore test of {{ $labels.cluster }} was {{ $value | \
             humanizeDuration }} ago",
        ),
        rule(
            "EtcdRecoveryPointIsOld",
            &format!(
                "time() - max by (cluster, schedule) \
                 (etcd_backup_recovery_point_timestamp_seconds) > 3 * max by (cluster, schedule) \
                 (etcd_backup_recovery_point_interval_seconds) {}",
                unless_disabled("deltas")
            ),
            "5m",
            "warning",
            "The newest recovery point of {{ $labels.cluster }} is {{ $value | humanizeDuration \
             }} old",
        ),
    ]
}

fn certificate_rules() -> Vec<Alert> {
    let [expiry, due] = ["expiry", "renewal_due"]
        .map(|event| format!("etcd_node_certificate_{event}_timestamp_seconds"));
    vec![
        // Renewal is due when a third of the lifetime is left.
        rule(
            "EtcdCertificateExpiresSoon",
            &format!(
                "{expiry} - time() < clamp_max(etcd_node_certificate_lifetime_seconds / 6, 30 * \
                 86400)"
            ),
            "1m",
            "critical",
            "{{ $labels.path }} on {{ $labels.instance }} is about to expire, has expired or is \
             missing",
        ),
        // A dry run is a trial renewal. The timer repeats a failed one on every run, so a failure
        // that has lasted an hour is not transient.
        rule(
            "EtcdCertificateRenewalFails",
            &format!(
                "time() - (etcd_node_certificate_dry_run_failure_timestamp_seconds > 0) > 3600 or \
                 time() - {due} > clamp_max(({expiry} - {due}) / 4, 7200)"
            ),
            "1m",
            "warning",
            "{{ $labels.path }} on {{ $labels.instance }} cannot be renewed, or its renewal is \
             overdue",
        ),
        // Each host probes every 15 to 20 minutes, so waiting 25m ignores one failed probe, such as
        // during a restart. The inner `max` lets a host pass if any CA node answers, because a
        // standby may be stopped.
        rule(
            "EtcdCaIsDown",
            "min by (ca) (max by (ca, instance) (etcd_node_ca_up)) == 0",
            "25m",
            "warning",
            "CA {{ $labels.ca }} is stopped, or a host cannot reach it",
        ),
        rule(
            "EtcdCaExpiresSoon",
            "min by (owner) (etcd_node_certificate_issuer_expiry_timestamp_seconds) - time() < 90 \
             * 86400",
            "10m",
            "warning",
            "The CA of {{ $labels.owner }} expires in {{ $value | humanizeDuration }}",
        ),
    ]
}

/// A report that is missing must not look like a healthy one. A new host first reports within 20
/// minutes.
fn report_rules() -> Vec<Alert> {
    vec![
        rule(
            "EtcdIsNotScraped",
            "absent(up{job=\"etcd\"})",
            "10m",
            "warning",
            "Prometheus has no targets in the job etcd",
        ),
        rule(
            "EtcdHostMetricsAreMissing",
            &format!(
                "{MEMBERS} > (count by (cluster) (time() - etcd_node_report_timestamp_seconds < \
                 3600) or 0 * {MEMBERS})"
            ),
            "30m",
            "warning",
            "A host of {{ $labels.cluster }} does not report its certificates: check its \
             node_exporter and its renewal timers",
        ),
        rule(
            "EtcdBackupMetricsAreMissing",
            &format!(
                "{BACKUP_INTERVAL} > 0 unless on (cluster, schedule) etcd_backup_timestamp_seconds"
            ),
            "30m",
            "warning",
            "No host reports the backups of {{ $labels.cluster }}",
        ),
        // An outdated helper writes only the first of these gauges.
        rule(
            "EtcdTimersAreOutdated",
            "etcd_backup_failures unless etcd_backup_superseded unless on (instance) \
             etcd_node_info",
            "30m",
            "warning",
            "The timers on {{ $labels.instance }} run an etcd-node with known faults: apply with \
             the current provider",
        ),
    ]
}

fn rules() -> impl Iterator<Item = Alert> {
    let all =
        [member_rules(), storage_rules(), backup_rules(), certificate_rules(), report_rules()];
    all.into_iter().flatten()
}

/// Renders the rule file.
pub fn alerts() -> String {
    let quoted = |text: &str| format!("'{}'", text.replace('\'', "''"));
    let mut text = String::from(
        "# Generated by terraform-provider-etcd. The targets of the `etcd` job need a `cluster` \
         label.\ngroups:\n  - name: etcd\n    rules:\n",
    );
    for alert in rules() {
        let _ = write!(
            text,
            "      - alert: {}\n        expr: {}\n        for: {}\n        labels:\n          \
             severity: {}\n        annotations:\n          summary: {}\n          description: \
             {}\n",
            alert.name,
            quoted(&alert.expression),
            alert.pending_for,
            alert.severity,
            quoted(alert.summary),
            quoted(
                "Run terraform-provider-etcd {{ with $labels.cluster }}doctor {{ . }}{{ else \
                 }}status{{ end }}"
            ),
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use planner::problem::{
        ProblemKind, {self},
    };

    #[test]
    fn the_rules_are_those_that_the_problems_name() {
        let named = ProblemKind::ALL.iter().flat_map(|kind| match kind.definition().alert {
            problem::Alert::Rules(names) => names,
            problem::Alert::NoRule(_) => &[],
        });
        let rules: BTreeSet<&str> = super::rules().map(|rule| rule.name).collect();
        assert_eq!(rules, named.copied().collect());
    }
}
