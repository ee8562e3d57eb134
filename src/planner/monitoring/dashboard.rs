//! A dashboard that Grafana imports.

use serde_json::{Value, json};

use super::{DISK, USED};

/// Title, unit of Grafana, query and legend.
type Panel = (&'static str, &'static str, &'static str, &'static str);

const PANELS: [Panel; 10] = [
    (
        "Members that answer",
        "short",
        "sum by (cluster) (up{job=\"etcd\"})",
        "{{cluster}}",
    ),
    (
        "Members with a leader",
        "short",
        "sum by (cluster) (etcd_server_has_leader{job=\"etcd\"})",
        "{{cluster}}",
    ),
    ("Part of the quota", "percentunit", USED, "{{cluster}}"),
    (
        "Size of the database",
        "bytes",
        "etcd_mvcc_db_total_size_in_bytes{job=\"etcd\"}",
        "{{cluster}} {{instance}}",
    ),
    (
        "Write to the log, 99 of 100",
        "s",
        DISK,
        "{{cluster}} {{instance}}",
    ),
    (
        "Way to other members, 99 of 100",
        "s",
        "histogram_quantile(0.99, sum by (cluster, instance, le) \
         (rate(etcd_network_peer_round_trip_time_seconds_bucket{job=\"etcd\"}[5m])))",
        "{{cluster}} {{instance}}",
    ),
    (
        "Writes",
        "ops",
        "max by (cluster) (rate(etcd_server_proposals_committed_total{job=\"etcd\"}[5m]))",
        "{{cluster}}",
    ),
    (
        "Failed writes",
        "ops",
        "sum by (cluster) (rate(etcd_server_proposals_failed_total{job=\"etcd\"}[5m]))",
        "{{cluster}}",
    ),
    (
        "Changes of the leader in an hour",
        "short",
        "max by (cluster) (increase(etcd_server_leader_changes_seen_total{job=\"etcd\"}[1h]))",
        "{{cluster}}",
    ),
    (
        "Memory",
        "bytes",
        "process_resident_memory_bytes{job=\"etcd\"}",
        "{{cluster}} {{instance}}",
    ),
];

/// The file that Grafana imports. It asks which Prometheus to use, and which clusters to show.
pub fn dashboard() -> String {
    let source = json!({ "type": "prometheus", "uid": "${source}" });
    let panels = PANELS.iter().enumerate().map(|(index, panel)| {
        let (title, unit, query, legend) = panel;
        // All metrics have the label that a person chooses by.
        let query = query.replace("{job=\"etcd\"}", "{job=\"etcd\", cluster=~\"$cluster\"}");
        json!({
            "id": index + 1,
            "type": "timeseries",
            "title": title,
            "datasource": source,
            "gridPos": { "x": index % 2 * 12, "y": index / 2 * 8, "w": 12, "h": 8 },
            "fieldConfig": { "defaults": { "unit": unit, "min": 0 }, "overrides": [] },
            "targets": [{ "refId": "A", "datasource": source, "expr": query, "legendFormat": legend }],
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
            { "name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus" },
            {
                "name": "cluster", "label": "Cluster", "type": "query", "datasource": source,
                "query": clusters, "definition": clusters, "refresh": 2,
                "multi": true, "includeAll": true, "current": { "text": "All", "value": "$__all" },
            },
        ]},
        "panels": panels.collect::<Vec<Value>>(),
    });
    let text = serde_json::to_string_pretty(&dashboard).expect("texts and numbers are JSON");
    text + "\n"
}
