//! The RBAC, gateway, revocations and deltas of 0.3.0, on one cluster.

use std::{error::Error, fs};

use lab::{Home, HostSpec, Release, release::Earlier};
use tests::{Outcome, Site};

use super::{Scene, with_backups};
use crate::backups::{TAKE, found, guide};

/// Overrides the quickstart. `MORE` stands for further lines of the cluster.
const OVERRIDE: &str = r#"
resource "etcd_step_ca" "main" {
  nodes = { "1" = local.nodes["1"], "2" = local.nodes["2"] }
}

resource "etcd_cluster" "demo" {
  admin_user             = "root"
  http_gateway           = true
  certificate_revocation = true
  MORE
}
"#;

const RESOURCES: &str = r#"
resource "etcd_rbac" "demo" {
  cluster = etcd_cluster.demo.cluster
  role "app" {
    permission {
      prefix = "/app/"
      access = "readwrite"
    }
  }
  user "app" { roles = ["app"] }
  user "dashboard" {
    roles            = ["app"]
    password         = "of-the-dashboard"
    password_version = "1"
  }
}

resource "etcd_backup_schedule" "demo" {
  name            = "demo"
  cluster         = etcd_cluster.demo.cluster
  recipients      = ["age1…"]
  compression     = "zstd"
  schedule        = "monthly"
  secrets_version = 1
  depends_on      = [etcd_rbac.demo]
  point_in_time_recovery {}
  s3 {
    bucket = "acme-etcd"
    region = "eu-central-1"
  }
}
"#;

/// Revocable certificates on the fourth host. `NAMES` maps the name of each to its common name.
const CLIENTS: &str = r#"
resource "etcd_client_certificate" "all" {
  for_each            = { NAMES }
  name                = each.key
  common_name         = each.value
  cluster             = etcd_cluster.demo.cluster
  nodes               = { "1" = { host = "10.0.1.21" } }
  ca_file             = "/etc/clients/${each.key}-ca.crt"
  certificate_file    = "/etc/clients/${each.key}.crt"
  key_file            = "/etc/clients/${each.key}.key"
  revoke_on_destroy   = true
  deletion_protection = false
}
"#;

/// Prints the status of a login through the gateway.
const LOGIN: &str = r#"cd /etc/clients; curl --silent --max-time 20 --output /dev/null --write-out '%{http_code}' \
  --cacert web-ca.crt --cert web.crt --key web.key https://10.0.1.10:2379/v3/auth/authenticate \
  --data '{"name": "dashboard", "password": "of-the-dashboard"}'"#;

#[test]
fn access_and_deltas_of_0_3_0_survive_the_upgrade_and_a_restore() -> Outcome {
    let case = with_backups("0.3.0", &[]);
    let earlier = Earlier::ensure(&Home::open()?, case.name)?;
    let site = Site::new("release-options", vec![HostSpec::new(Release::Bookworm); 4])?;
    let scene = Scene::new(&site)?;
    let clients = |more: &str| {
        let names = format!(r#"app = "app", web = ""{more}"#);
        scene.write("clients.tf", &CLIENTS.replace("NAMES", &names))
    };
    scene.write("override.tf", &OVERRIDE.replace("MORE", ""))?;
    scene.write("options.tf", RESOURCES)?;
    clients(r#", early = "app", late = "app""#)?;
    scene.create(&case, &earlier)?;
    site.hosts()[3].root_text(&["cp", "-a", "/etc/clients", "/root/copies"])?;
    clients(r#", late = "app""#)?;
    scene.apply()?;
    save_in_delta(&site, "green")?;
    assert_eq!(admitted(&scene)?, ["app", "late"]);
    let snapshots = || found(&scene.bucket.path("etcd/demo"), ".db.age");
    let taken = snapshots();
    assert!(!taken.is_empty(), "no backup was taken");

    scene.upgrade_provider(&case)?;
    // This build revokes what the release issued, and the release's helper continues the chain.
    clients("")?;
    scene.apply()?;
    assert_eq!(admitted(&scene)?, ["app"]);
    save_in_delta(&site, "blue")?;
    assert_eq!(snapshots(), taken);

    let restore = guide("## 5. Restore", &scene.bucket, &scene.age)?;
    let overrides = scene.user.home().join("override.tf");
    fs::write(overrides, OVERRIDE.replace("MORE", &restore))?;
    scene.apply()?;
    for color in ["green", "blue"] {
        let key = format!("/app/{color}");
        let restored = site.member(2).etcdctl(&["get", &key, "--keys-only"])?;
        assert_eq!(restored, key);
    }
    assert_eq!(admitted(&scene)?, ["app"]);
    let login = site.hosts()[3].root_text(&["sh", "-ec", &scene.user.read(LOGIN)])?;
    assert_eq!(login, "200");
    drop(scene);
    site.down()
}

/// Writes a key that no snapshot has.
fn save_in_delta(site: &Site, color: &str) -> Outcome {
    let member = site.member(1);
    member.etcdctl(&["put", &format!("/app/{color}"), "1"])?;
    member.host.root_text(&[TAKE[0], "delta", "demo", "--now"])?;
    Ok(())
}

/// The copied certificates that can read the keys of their role. Also checks that `app` cannot read
/// another key.
fn admitted(scene: &Scene<'_>) -> Result<Vec<&'static str>, Box<dyn Error>> {
    let reads = |name: &str, key: &str| {
        let script = format!(
            "cd /root/copies; /opt/bin/etcdctl --endpoints https://10.0.1.10:2379 --cacert \
             {name}-ca.crt --cert {name}.crt --key {name}.key get {key}"
        );
        scene.site.hosts()[3].root_text(&["sh", "-ec", &scene.user.read(&script)])
    };
    let denied = reads("app", "/other").err().ok_or("the read is denied")?;
    assert!(denied.to_string().contains("permission denied"), "{denied}");
    let names = ["app", "early", "late"].into_iter();
    Ok(names.filter(|name| reads(name, "/app/green").is_ok()).collect())
}
