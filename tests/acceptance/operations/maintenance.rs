//! Hosts that are drained for maintenance, and hosts that break before they leave.

use lab::{Host, HostSpec, Release};
use property::assert_error;
use serde_json::Value as Json;
use tests::{Outcome, Site};

pub(crate) const HELPER: &str = "/opt/etcd-node/current/etcd-node";

const SINGLE: &str = r#"
resource "etcd_cluster" "single" {
  name        = "single"
  issuer      = etcd_step_ca.main.issuer
  nodes       = { "1" = local.nodes["1"] }
  client_port = 2479
  peer_port   = 2480
}
"#;

#[track_caller]
fn expect_refusal(host: &Host, reason: &str) {
    let output = host.root(&[HELPER, "drain"]).expect("the host runs");
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(1) && text.contains(reason), "{text}");
}

#[test]
fn a_drain_excludes_other_drains_and_applies_and_writes_no_key() -> Outcome {
    let site = Site::prepared("drain", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    site.write("single.tf", SINGLE)?;
    site.apply()?.expect_ok();
    let hosts = site.hosts();
    let revision = || -> Result<Json, Box<dyn std::error::Error>> {
        let response = site.member(2).etcdctl(&["get", "key", "-w", "json"])?;
        Ok(serde_json::from_str::<Json>(&response)?["header"]["revision"].clone())
    };
    let is_active = |unit| hosts[0].root_text(&["systemctl", "is-active", unit]).is_ok();
    let before = revision()?;

    // One cluster that cannot spare its member keeps all of them running.
    hosts[2].root_text(&["systemctl", "stop", "etcd-demo-3"])?;
    expect_refusal(&hosts[0], "etcd-demo-3 is not healthy");
    assert!(is_active("etcd-demo-1") && is_active("etcd-single-1"));
    assert!(hosts[2].root_text(&[HELPER, "drain"])?.contains("already stopped"));
    // A drained host does not leave either, even if the process of its drain has been killed.
    hosts[2].root_text(&[
        "sh",
        "-ec",
        "systemctl stop etcd-node-drain; systemctl start etcd-demo-3",
    ])?;
    super::nodes::on(&site, &[1, 2])?;
    site.apply()?.expect_output(&format!("Error: Cluster demo: {} is drained", hosts[2].address()));
    assert_eq!(site.member(1).etcdctl(&["member", "list"])?.lines().count(), 3);
    assert_error(hosts[2].root_text(&["systemctl", "is-active", "etcd-demo-3"]), "inactive|failed");
    super::nodes::on(&site, &[1, 2, 3])?;
    hosts[2].root_text(&[HELPER, "resume"])?;

    let report = hosts[0].root_text(&[HELPER, "drain", "--wait", "1m"])?;
    assert!(report.contains("warning: cluster single has no other member"), "{report}");
    hosts[0].root_text(&[
        "systemd-run",
        "--wait",
        "-pWants=etcd-demo-1.service",
        "-pAfter=etcd-demo-1.service",
        "true",
    ])?;
    assert!(!is_active("etcd-demo-1") && !is_active("etcd-single-1"));
    assert!(hosts[0].root_text(&[HELPER, "drain"])?.contains("already drained"));
    expect_refusal(&hosts[1], "etcd-demo-1 is not healthy");
    let refused = site.apply()?;
    assert!(!refused.is_ok() && !is_active("etcd-demo-1"));
    refused.expect_output("is drained");
    refused.expect_output("etcd-node resume` on that host ends it");

    hosts[0].root_text(&[HELPER, "resume"])?;
    assert!(is_active("etcd-demo-1") && is_active("etcd-single-1"));
    assert_eq!(revision()?, before);
    site.expect_no_change()?;
    site.down()
}

#[test]
fn a_failed_clean_up_does_not_keep_a_certificate_off_its_new_host() -> Outcome {
    let site =
        Site::prepared("leaves", vec![HostSpec::new(Release::Bookworm); 2])?.with_helper()?;
    super::nodes::on(&site, &[1])?;
    let (new, broken) = (&site.hosts()[0], &site.hosts()[1]);
    let apply_on = |host: &Host, lines: &str| {
        let certificate = format!(
            "resource \"etcd_client_certificate\" \"app\" {{\nname = \"app\"\ncluster = \
             etcd_cluster.demo.cluster\nnodes = {{ a = {{ host = \"{}\" }} }}\n{lines}\n}}",
            host.address()
        );
        site.write("app.tf", &certificate)?;
        site.apply()
    };
    apply_on(broken, "")?.expect_ok();
    let key = "/etc/etcd-client/ssl/etcd-demo-client.key";
    // A mount point cannot be deleted.
    broken.root_text(&["mount", "--bind", key, key])?;

    let failed = apply_on(new, "")?;
    assert!(!failed.is_ok());
    failed.expect_output("power it off, set forget_unreachable = true");
    new.root_text(&["test", "-s", key])?;
    let nodes = site.state("etcd_client_certificate.app")?["nodes"].to_string();
    assert!(nodes.contains(&broken.address().to_string()), "{nodes}");

    broken.kill()?;
    apply_on(new, "forget_unreachable = true")?.expect_ok();
    site.expect_no_change()?;
    site.down()
}
