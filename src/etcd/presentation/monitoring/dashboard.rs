//! A Grafana dashboard.

use serde_json::{Value, json};

use super::{FSYNC_P99, QUOTA_USAGE};

/// Title, Grafana unit, query and legend.
type Panel = (&'static str, &'static str, &'static str, &'static str);

const PANELS: [Panel; 14] = [
    ("Members up", "short", "sum by (cluster) (up{job=\"etcd\"})", "{{cluster}}"),
    (
        "Members with a leader",
        "short",
        "sum by (cluster) (etcd_server_has_leader{job=\"etcd\"})",
        "{{cluster}}",
    ),
    ("Quota usage", "percentunit", QUOTA_USAGE, "{{cluster}}"),
    (
        "Database size",
        "bytes",
        "etcd_mvcc_db_total_size_in_bytes{job=\"etcd\"}",
        "{{cluster}} {{instance}}",
    ),
    ("WAL fsync latency (p99)", "s", FSYNC_P99, "{{cluster}} {{instance}}"),
    (
        "Peer round-trip time (p99)",
        "s",
        "histogram_quantile(0.99, sum by (cluster, instance, le) \
         (rate(etcd_network_peer_round_trip_time_seconds_bucket{job=\"etcd\"}[5m])))",
        "{{cluster}} {{instance}}",
    ),
    (
        "Committed proposals",
        "ops",
        "max by (cluster) (rate(etcd_server_proposals_committed_total{job=\"etcd\"}[5m]))",
        "{{cluster}}",
    ),
    (
        "Failed proposals",
        "ops",
        "sum by (cluster) (rate(etcd_server_proposals_failed_total{job=\"etcd\"}[5m]))",
        "{{cluster}}",
    ),
    (
        "Leader changes per hour",
        "short",
        "max by (cluster) (increase(etcd_server_leader_changes_seen_total{job=\"etcd\"}[1h]))",
        "{{cluster}}",
    ),
    (
        "Resident memory",
        "bytes",
        "process_resident_memory_bytes{job=\"etcd\"}",
        "{{cluster}} {{instance}}",
    ),
    // The helper exports the rest. A time of 0 means that there has been none.
    (
        "Age of the latest backup",
        "s",
        "time() - max by (cluster, schedule) \
         (etcd_backup_timestamp_seconds{cluster=~\"$cluster\"} > 0)",
        "{{cluster}} {{schedule}}",
    ),
    (
        "Age of the newest recovery point",
        "s",
        "time() - max by (cluster, schedule) \
         (etcd_backup_recovery_point_timestamp_seconds{cluster=~\"$cluster\"} > 0)",
        "{{cluster}} {{schedule}}",
    ),
    (
        "Age of the last successful restore test",
        "s",
        "time() - max by (cluster, schedule) \
         (etcd_backup_rehearsal_timestamp_seconds{cluster=~\"$cluster\"} > 0)",
        "{{cluster}} {{schedule}}",
    ),
    (
        "Time until a certificate expires",
        "s",
        "clamp_min(min by (owner) (etcd_node_certificate_expiry_timestamp_seconds) - time(), 0)",
        "{{owner}}",
    ),
];

/// Renders the dashboard as JSON. Its variables select the Prometheus data source and the clusters.
pub fn dashboard() -> String {
    let source = json!({ "type": "prometheus", "uid": "${source}" });
    let panels = PANELS.iter().enumerate().map(|(index, panel)| {
        let (title, unit, query, legend) = panel;
        // The `cluster` variable filters etcd's own metrics too.
        let query = query.replace("{job=\"etcd\"}", "{job=\"etcd\", cluster=~\"$cluster\"}");
        json!({
            "id": index + 1,
            "type": "timeseries",
            "title": title,
            "datasource": source,
            "gridPos": { "x": index % 2 * 12, "y": index / 2 * 8, "w": 12, "h": 8 },
            "fieldConfig": { "defaults": { "unit": unit, "min": 0 }, "overrides": [] },
            "targets": [{
                "refId": "A", "datasource": source, "expr": query, "legendFormat": legend
            }],
        })
    });
    let clusters = "label_values(etcd_server_has_leader, cluster)";
    let dashboard = json!({
        "title": "etcd",
        "uid": "terraform-provider-etcd",
        "schemaVersion": 39,
        "time": { "from": "now-6h", "to": "now" },
        "refresh": "30s",
        "templating": { "list": [
            {
                "name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"
            },
            {
                "name": "cluster", "label": "Cluster", "type": "query", "datasource": source,
                "query": clusters, "definition": clusters, "refresh": 2,
                "multi": true, "includeAll": true, "current": { "text": "All", "value": "$__all" },
            },
        ]},
        "panels": panels.collect::<Vec<Value>>(),
    });
    let text = serde_json::to_string_pretty(&dashboard).expect("a JSON value always serializes");
    text + "\n"
}
