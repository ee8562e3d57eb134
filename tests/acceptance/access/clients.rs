//! The certificate of a client host is renewed, repaired, taken over, and removed with its
//! resource.

mod callers;
pub(crate) mod gateway;
pub(crate) mod password_only;

use lab::{Host, HostSpec, Release};
use property::assert_error;
use tests::{Outcome, Site, cluster::until, frozen};

use crate::backups::Age;

const CERTIFICATE: &str = "etcd_client_certificate.metrics";

/// A service with its own user that counts its reloads.
const SERVICE: &str = "
useradd --system metrics
cat > /etc/systemd/system/metrics.service <<END
[Service]
User=metrics
ExecStart=/bin/sleep infinity
ExecReload=+/bin/sh -c 'echo reloaded >> /run/reloads'
END
systemctl daemon-reload
systemctl start metrics
";

/// Renews as the timer does when renewal is due.
const RENEW: &str = "/opt/etcd-node/current/etcd-node renew --force --issuer \
                     /etc/etcd/issuers/main.json --certificate /etc/metrics/client.crt --key \
                     /etc/metrics/client.key";

fn configuration(site: &Site) -> String {
    let (member, client) = (site.hosts()[0].address(), site.hosts()[1].address());
    format!(
        r#"{}
resource "etcd_step_ca" "main" {{
  name                = "main"
  nodes               = {{ "1" = {{ host = "{member}" }} }}
  active_node         = "1"
  deletion_protection = false
  delete_data         = true
}}
resource "etcd_cluster" "demo" {{
  name                = "demo"
  issuer              = etcd_step_ca.main.issuer
  nodes               = {{ "1" = {{ host = "{member}" }} }}
  deletion_protection = false
  delete_data         = true
}}
resource "etcd_client_certificate" "metrics" {{
  name                = "metrics"
  cluster             = etcd_cluster.demo.cluster
  nodes               = {{ "1" = {{ host = "{client}" }} }}
  user                = "metrics"
  ca_file             = "/etc/metrics/ca.crt"
  certificate_file    = "/etc/metrics/client.crt"
  key_file            = "/etc/metrics/client.key"
  reload_unit         = "metrics.service"
  deletion_protection = false
}}
"#,
        site.head()
    )
}

/// Adds a schedule and a snapshot, and freezes both and the backup. They go to directories: a
/// bucket needs write-only credentials, which a fixture cannot supply, and has an address that
/// later runs must not contact.
fn freeze_backups(site: &Site) -> Outcome {
    site.member(1).etcdctl(&["put", "marker", frozen::backup::MARKER])?;
    let recipient = Age::new(site.directory())?.recipient;
    let snapshots = site.directory().join("snapshots");
    let resources = format!(
        r#"
resource "etcd_backup_schedule" "demo" {{
  name                = "demo"
  cluster             = etcd_cluster.demo.cluster
  schedule            = "monthly"
  directory           = "/srv/backups"
  recipients          = ["{recipient}"]
  deletion_protection = false
}}
resource "etcd_snapshot" "demo" {{
  cluster    = etcd_cluster.demo.cluster
  directory  = "{}"
  recipients = ["{recipient}"]
}}
"#,
        snapshots.display()
    );
    site.write("backups.tf", &resources)?;
    site.apply()?.expect_ok();
    frozen::keep_resource(site.directory(), "etcd_backup_schedule")?;
    frozen::keep_resource(site.directory(), "etcd_snapshot")?;
    frozen::backup::keep_and_check_all(
        &snapshots.join("demo"),
        &site.directory().join("identity.txt"),
    )
}

fn reloads(host: &Host) -> usize {
    let text = host.root_text(&["cat", "/run/reloads"]).unwrap_or_default();
    text.lines().count()
}

#[test]
fn a_client_host_keeps_a_renewed_certificate() -> Outcome {
    let site = Site::new("client", vec![HostSpec::new(Release::Bookworm); 2])?.with_helper()?;
    let client = &site.hosts()[1];
    client.root_text(&["sh", "-ec", SERVICE])?;
    site.write("main.tf", &configuration(&site))?;
    site.init()?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    let state = site.state(CERTIFICATE)?;
    assert_eq!(state["status"], "ready");
    frozen::keep_resource(site.directory(), "etcd_client_certificate")?;

    // Only its service can read the key, and the cluster accepts the certificate.
    let key = ["stat", "-c", "%U %a", "/etc/metrics/client.key"];
    assert_eq!(client.root_text(&key)?.trim(), "metrics 400");
    let url = format!("https://{}:2379/version", site.hosts()[0].address());
    let curl = format!(
        "runuser -u metrics -- curl --silent --fail --cacert /etc/metrics/ca.crt --cert \
         /etc/metrics/client.crt --key /etc/metrics/client.key {url}"
    );
    let version = client.root_text(&["sh", "-c", &curl])?;
    assert!(version.contains("etcdserver"), "{version}");

    until("the service was notified of its first certificate", || reloads(client) > 0)?;
    let before = reloads(client);
    client.root_text(&["sh", "-c", RENEW])?;
    until("the service was notified of a renewal", || reloads(client) > before)?;
    site.expect_no_change()?;

    let spoil = "chmod 644 /etc/metrics/client.key; systemctl disable --now \
                 etcd-client-metrics-renew.timer";
    client.root_text(&["sh", "-c", spoil])?;
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_output("/etc/metrics/client.key has mode 0644");
    plan.expect_output("etcd-client-metrics-renew.timer is inactive");
    site.apply()?.expect_ok();
    site.expect_no_change()?;

    // Drift, an input that is known only after apply, another group, no timer and no more reloads:
    // all in one apply.
    client.root_text(&["sh", "-c", spoil])?;
    let changed = configuration(&site).replace(
        "reload_unit         = \"metrics.service\"",
        "group = terraform_data.group.output\nrenewal_timers = false\nrenew_trigger = \"once\"",
    );
    let group = "resource \"terraform_data\" \"group\" {\n input = \"users\"\n}\n";
    let changed = changed + group;
    site.write("main.tf", &changed)?;
    site.apply()?.expect_ok();
    assert_eq!(client.root_text(&["stat", "-c", "%G", "/etc/metrics/client.key"])?, "users");
    assert_eq!(client.root_text(&["find", "/etc/systemd", "-name", "*-metrics-reload.*"])?, "");

    let ticks = ["systemctl", "is-active", "etcd-client-metrics-renew.timer"];
    assert_error(client.root_text(&ticks), "inactive");
    let certificate = || client.root_text(&["cat", "/etc/metrics/client.crt"]);
    let before = certificate()?;
    site.write(
        "main.tf",
        &changed.replace("\"once\"", "\"again\"").replace("renewal_timers = false", ""),
    )?;
    site.apply()?.expect_ok();
    assert_ne!(certificate()?, before);
    client.root_text(&ticks)?;

    site.run(&["state", "rm", CERTIFICATE])?.expect_ok();
    let plan = site.plan()?;
    plan.expect_output("already exists on");
    let id = format!("metrics@{}", client.address());
    site.run(&["import", "-no-color", CERTIFICATE, &id])?.expect_ok();
    site.expect_no_change()?;

    freeze_backups(&site)?;
    site.destroy()?.expect_ok();
    let left = "ls -d /etc/metrics /etc/etcd-client /etc/etcd /opt/etcd-node \
                /etc/systemd/system/etcd-client-* || true";
    assert_eq!(client.root_text(&["sh", "-c", left])?, "");
    site.down()
}
