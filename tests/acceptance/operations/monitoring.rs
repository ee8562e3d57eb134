//! The guide for Prometheus, from a host's timers to an alert.

use std::fs;

use lab::{HostSpec, Release, repository};
use tests::{Outcome, Site, cluster::until, page::code};

const GUIDE: &str = "docs/guides/monitoring.md";

#[test]
fn prometheus_notices_a_stopped_ca_and_missing_metrics() -> Outcome {
    let packages = ["prometheus", "prometheus-node-exporter"];
    let host = HostSpec::new(Release::Bookworm).with_packages(&packages);
    let site = Site::prepared("alerts", vec![host])?.with_helper()?;
    site.write("main.tf", &site.with("metrics_port = 2381\nmetrics_address = \"node\"")?)?;
    site.apply()?.expect_ok();
    let host = &site.hosts()[0];
    let directory = host.root_directory().join("etc/prometheus");
    fs::copy(
        repository::root().join("docs/monitoring/alerts.yaml"),
        directory.join("alerts.yaml"),
    )?;
    fs::write(directory.join("cases.yaml"), include_str!("alerts.yaml"))?;
    host.root_text(&["promtool", "test", "rules", "/etc/prometheus/cases.yaml"])?;

    let mut jobs = code(GUIDE, "## Prometheus and Grafana", "yaml")?.concat();
    for port in [2381, 9100] {
        jobs = jobs.replace(&format!(", 10.0.1.11:{port}, 10.0.1.12:{port}"), "");
    }
    let jobs = jobs.replace("10.0.1.10", &host.address().to_string()).replace("k8s", "demo");
    let fast = "global: {scrape_interval: 1s, evaluation_interval: 1s}\n";
    fs::write(directory.join("prometheus.yml"), format!("{fast}{jobs}"))?;
    let exporter = code(GUIDE, "## Prometheus and Grafana", "shell")?.concat();
    host.root_text(&["sh", "-ec", &format!("{exporter}\nsystemctl restart prometheus")])?;

    // An alert counts from when it is pending; `promtool` has tested the delays.
    let expect = |query: &str, expected: &[&str]| {
        until(&format!("{query} returns {expected:?}"), || {
            let argv = ["promtool", "query", "instant", "http://127.0.0.1:9090", query];
            host.root_text(&argv).is_ok_and(|text| {
                let found = text.lines().filter(|line| !line.is_empty()).count();
                found == expected.len() && expected.iter().all(|word| text.contains(word))
            })
        })
    };
    let alerts = "ALERTS{alertname!=\"EtcdDiskIsSlow\"}";
    let run_timer = || host.root_text(&["systemctl", "start", "step-renew-demo-peer.service"]);
    let certificates = ["peer", "server", "client", "root_ca", "intermediate_ca"];
    expect("etcd_node_certificate_expiry_timestamp_seconds", &certificates)?;
    run_timer()?;
    expect("etcd_node_disk_free_bytes < etcd_node_disk_size_bytes", &["etcd-demo-1"])?;
    expect(alerts, &[])?;

    host.root_text(&["systemctl", "stop", "step-ca"])?;
    run_timer()?;
    expect(alerts, &["EtcdCaIsDown"])?;
    host.root_text(&["systemctl", "stop", "prometheus-node-exporter"])?;
    expect(alerts, &["EtcdHostMetricsAreMissing"])?;
    site.down()
}
