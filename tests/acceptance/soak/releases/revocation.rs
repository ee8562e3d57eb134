//! An installation of 0.7.0 gets revocation under a writer and a Patroni, while the host of a
//! client is off, and while a second state of the same CA stays on that release.

use lab::{Home, HostSpec, Release, release::Earlier};
use tests::{Outcome, Site, cluster::while_writing, page::demo_code, shell};

use super::{RENEW, RESTART_MEMBERS, Scene, starts};
use crate::soak::patroni::{self, PACKAGES, expect_progress, leadership, localize};

const OVERRIDE: &str = r#"
resource "etcd_cluster" "demo" {
  http_gateway = true
}
"#;

const CLIENT: &str = r#"
resource "etcd_client_certificate" "app" {
  name                 = "app"
  cluster              = etcd_cluster.demo.cluster
  nodes                = { "1" = { host = "10.0.1.21" } }
  certificate_lifetime = "1h"
  deletion_protection  = false
}
"#;

/// The second state. Its lock file keeps it on the earlier release.
const SECOND: &str = r#"
terraform {
  required_providers {
    etcd = { source = "etcd-fleet/etcd" }
  }
}

data "terraform_remote_state" "first" {
  backend = "local"
  config  = { path = "../terraform.tfstate" }
}

resource "etcd_cluster" "events" {
  name        = "events"
  version     = "3.7.3"
  issuer      = data.terraform_remote_state.first.outputs.issuer
  nodes       = { "1" = { host = "10.0.1.12" } }
  client_port = 2479
  peer_port   = 2480
}
"#;
const ISSUER: &str = "output \"issuer\" { value = etcd_step_ca.main.issuer }\n";

const FILES: &str = "/etc/etcd-client/ssl/etcd-demo";

/// Whether the first member accepts the certificate `<stem>-client.crt` on the client's host.
fn accepts(site: &Site, stem: &str) -> bool {
    let script = format!(
        "curl -fsS --max-time 10 --cacert {stem}-ca.crt --cert {stem}-client.crt --key \
         {stem}-client.key https://{}:2379/version",
        site.hosts()[0].address()
    );
    shell(&site.hosts()[3], &script).is_ok()
}

fn renew_all(site: &Site) -> Outcome {
    site.hosts().iter().try_for_each(|host| shell(host, RENEW).map(drop))
}

fn create(scene: &Scene<'_>, earlier: &Earlier) -> Outcome {
    scene.install(earlier)?;
    let certificate = demo_code("docs/guides/patroni.md", "## Issue certificates", "terraform")?;
    let certificate = localize(&certificate.concat(), scene.site, &scene.site.hosts()[..2]);
    for (name, text) in
        [("override", OVERRIDE), ("patroni", &certificate), ("app", CLIENT), ("issuer", ISSUER)]
    {
        scene.write(&format!("{name}.tf"), text)?;
    }
    scene.follow("mkdir second")?;
    scene.write("second/main.tf", SECOND)?;
    scene.follow("tofu init && tofu apply && cd second && tofu init && tofu apply")?;
    patroni::start(scene.site)
}

#[test]
fn an_installation_of_0_7_0_gets_revocation_without_rejecting_a_client() -> Outcome {
    let earlier = Earlier::ensure(&Home::open()?, "0.7.0")?;
    let plain = HostSpec::new(Release::Bookworm);
    let database = plain.clone().with_packages(&PACKAGES);
    let site = Site::new("release-revoke", vec![database.clone(), database, plain.clone(), plain])?;
    let [primary, replica, _, client] = site.hosts() else { return Err("four hosts".into()) };
    let scene = Scene::new(&site)?;
    create(&scene, &earlier)?;
    let elected = leadership(&site, primary)?;
    assert_eq!(starts(&site, &[1, 2, 3])?, [1; 3]);

    client.kill()?;
    scene.user.install()?;
    let members = [1, 2, 3].map(|number| site.member(number));
    while_writing(&members, || {
        scene.follow("tofu init -upgrade && tofu apply")?.expect_output(RESTART_MEMBERS);
        Ok(())
    })?;
    assert_eq!(starts(&site, &[1, 2, 3])?, [2; 3]);
    expect_progress(&site, primary, replica, "upgraded")?;
    assert_eq!(leadership(&site, primary)?, elected);

    // The timers of the second state cannot renew until it is applied too.
    let status = scene.user.follow("cd second && terraform-provider-etcd status")?;
    status.expect_output("the timers cannot renew them");
    scene.follow("cd second && tofu init -upgrade && tofu apply")?;

    // The returning host keeps its access until the next apply reissues its certificate.
    client.boot()?;
    assert!(accepts(&site, FILES));
    shell(client, &format!("mkdir /root/copy; cp {FILES}-* /root/copy"))?;
    scene.follow("tofu apply && tofu plan -detailed-exitcode")?;
    renew_all(&site)?;
    assert!(accepts(&site, FILES) && accepts(&site, "/root/copy/etcd-demo"));

    // A copy from before the upgrade can no longer be renewed, and ends with its resource.
    let renew = "/opt/etcd-node/current/etcd-node renew --force --issuer \
                 /etc/etcd/issuers/main.json --certificate /root/copy/etcd-demo-client.crt --key \
                 /root/copy/etcd-demo-client.key";
    property::assert_error(shell(client, renew), "401 Unauthorized");
    scene.follow("rm app.tf && tofu apply")?;
    assert!(!accepts(&site, "/root/copy/etcd-demo"));
    expect_progress(&site, primary, replica, "revoked")?;
    assert_eq!((leadership(&site, primary)?, starts(&site, &[1, 2, 3])?), (elected, vec![2; 3]));
    drop(scene);
    site.down()
}
