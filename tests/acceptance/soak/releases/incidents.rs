//! The first apply after the upgrade from 0.7.0 meets an incident: hosts are down or lost, a CA
//! rotation is in progress, or the provider is killed.

use std::{error::Error, fs};

use lab::{Home, Host, HostSpec, Release, release::Earlier};
use tests::{
    Outcome, Site,
    cluster::{Member, while_writing},
    page::{code, demo_code},
    shell,
};

use super::{RENEW, Scene, starts};
use crate::{
    backups::{self, TAKE, schedule},
    lifecycle::killed::{Kill, apply_with_kills},
    pki::certificates,
};

const RECOVERY_GUIDE: &str = "docs/guides/when-hosts-die.md";

/// `KEYS` stands for the keys of the members whose hosts get the certificate.
const CLIENT: &str = r#"
resource "etcd_client_certificate" "app" {
  name               = "app"
  cluster            = etcd_cluster.demo.cluster
  nodes              = { for key in KEYS : key => local.nodes[key] }
  forget_unreachable = true
}
"#;

const FILES: &str = "/etc/etcd-client/ssl/etcd-demo";
const COPY: &str = "/root/etcd-demo";

fn site(name: &str, hosts: usize) -> Result<Site, Box<dyn Error>> {
    Site::new(name, vec![HostSpec::new(Release::Bookworm); hosts])
}

/// Reads the color from the member on `host`, with the client's files that start with `stem`.
fn color(host: &Host, stem: &str) -> Result<String, Box<dyn Error>> {
    let tls = format!("--cacert {FILES}-ca.crt --cert {stem}-client.crt --key {stem}-client.key");
    let endpoint = format!("--endpoints https://{}:2379", host.address());
    shell(host, &format!("/opt/bin/etcdctl {endpoint} {tls} get color --print-value-only"))
}

/// Renews every certificate on the hosts, and then reads as the client on the last one.
fn expect_renewals(hosts: &[&Host]) -> Outcome {
    for host in hosts {
        shell(host, RENEW)?;
    }
    assert_eq!(color(hosts.last().ok_or("a host")?, FILES)?, "green");
    Ok(())
}

impl Scene<'_> {
    /// Applies the files of the scene with 0.7.0. The third host gets a copy of the client's files.
    fn create_with_client(&self, keys: &str) -> Outcome {
        self.install(&Earlier::ensure(&Home::open()?, "0.7.0")?)?;
        self.write("app.tf", &CLIENT.replace("KEYS", keys))?;
        self.follow("tofu init")?;
        self.apply()?;
        self.site.member(3).etcdctl(&["put", "color", "green"])?;
        shell(&self.site.hosts()[2], &format!("cp -L {FILES}-client.* /root")).map(drop)
    }

    fn install_this_release(&self) -> Outcome {
        self.user.install()?;
        self.follow("tofu init -upgrade").map(drop)
    }

    fn override_with(&self, of_ca: &str, of_cluster: &str) -> Outcome {
        let ca = format!("resource \"etcd_step_ca\" \"main\" {{\n{of_ca}\n}}");
        let cluster = format!("resource \"etcd_cluster\" \"demo\" {{\n{of_cluster}\n}}");
        self.write("override.tf", &format!("{ca}\n{cluster}\n"))
    }

    fn move_to(&self, hosts: &[&Host]) -> Outcome {
        let addresses: Vec<String> = hosts.iter().map(|host| host.address().to_string()).collect();
        self.follow(&format!("ssh-keyscan {} >> .ssh/known_hosts", addresses.join(" ")))?;
        self.write("terraform.tfvars", &format!("hosts = {addresses:?}"))
    }
}

#[test]
fn quorum_is_repaired_while_the_active_ca_node_is_down() -> Outcome {
    const STANDBY: &str = r#"nodes = { "1" = local.nodes["1"], "2" = local.nodes["2"] }"#;
    let site = site("ca-down", 4)?;
    let [first, second, third, fourth] = site.hosts() else { return Err("four hosts".into()) };
    let scene = Scene::new(&site)?;
    scene.override_with(STANDBY, "")?;
    scene.create_with_client(r#"["1", "2", "3"]"#)?;
    first.kill()?;
    shell(second, "systemctl stop etcd-demo-2")?;

    scene.install_this_release()?;
    scene.follow("tofu apply")?;
    assert_eq!(color(third, FILES)?, "green");

    // The failover lets the upgrade proceed, except for the client on the dead host. That host is
    // then replaced.
    let failover = "nodes = { \"2\" = local.nodes[\"2\"] }\nactive_node = \"2\"";
    while_writing(&[site.member(2), site.member(3)], || {
        scene.override_with(failover, "")?;
        let partial = scene.user.follow("tofu apply")?;
        partial.expect_output("etcd_cluster.demo: Modifications complete");
        partial.expect_output("Error: Change of client certificate app");
        expect_renewals(&[second, third])?;
        assert_eq!(starts(&site, &[2, 3])?, [2, 1], "a restart would have cost the quorum");
        scene.move_to(&[fourth, second, third])?;
        scene.write("app.tf", &CLIENT.replace("KEYS", r#"["2", "3"]"#))?;
        scene.follow("tofu apply")?;
        // The cluster is healthy again, so the next plan has the restart.
        scene.apply()
    })?;
    assert_eq!(starts(&site, &[2, 3])?, [2, 2]);
    expect_renewals(&[fourth, second, third])?;

    // The last timer that needed step-ca's own renewal has left with its host.
    let renew = format!(
        "/opt/etcd-node/current/etcd-node renew --force --issuer /etc/etcd/issuers/main.json \
         --certificate {COPY}-client.crt --key {COPY}-client.key"
    );
    property::assert_error(shell(third, &renew), "401 Unauthorized");
    drop(scene);
    site.down()
}

#[test]
fn a_member_recovers_quorum_while_the_only_ca_host_is_down() -> Outcome {
    let site = site("ca-lost", 3)?;
    let scene = Scene::new(&site)?;
    scene.create_with_client(r#"["3"]"#)?;
    site.hosts()[..2].iter().try_for_each(Host::kill)?;

    scene.install_this_release()?;
    let restore = code(RECOVERY_GUIDE, "## Quorum is lost", "terraform")?.concat();
    let restore = restore.replace("member:1", "member:3").replace(r#""2", "3""#, r#""1", "2""#);
    scene.override_with("", &restore)?;
    scene.follow("tofu apply")?;
    assert_eq!(color(&site.hosts()[2], FILES)?, "green");
    site.member(3).etcdctl(&["put", "color", "blue"])?;
    drop(scene);
    site.down()
}

#[test]
fn one_apply_recovers_from_the_loss_of_all_hosts() -> Outcome {
    let site = site("all-lost", 6)?;
    let (scene, (old, new)) = (Scene::new(&site)?, site.hosts().split_at(3));
    let of_ca = code(backups::GUIDE, "## Back up the CA", "terraform")?.concat();
    scene.write("ca.tf", &of_ca.replace("  s3 {", "  secrets_version = 1\n  s3 {"))?;
    fs::write(scene.user.home().join("schedule.tf"), schedule(&scene.bucket, &scene.age)?)?;
    scene.create_with_client(r#"["3"]"#)?;
    old[0].root_text(&TAKE)?;
    shell(&old[0], "/opt/etcd-node/current/etcd-node backup ca --now")?;
    old.iter().try_for_each(Host::kill)?;

    scene.install_this_release()?;
    let new: Vec<&Host> = new.iter().collect();
    scene.move_to(&new)?;
    let blocks = code(RECOVERY_GUIDE, "## All hosts are lost", "terraform")?;
    let of_ca = blocks[1].replace("ca-identity", "identity").replace("\"4f1c…\"", "null");
    scene.override_with(&of_ca, &blocks[0])?;
    let recovered = scene.follow("tofu apply && tofu plan -detailed-exitcode")?;
    // The state of 0.7.0 has no serial numbers.
    recovered.expect_output("A copy of client certificate app may keep its access");
    expect_renewals(&new)?;
    scene.override_with("", "")?;
    scene.apply()?;
    Member { host: new[0], ..site.member(1) }.etcdctl(&["put", "color", "blue"])?;
    drop(scene);
    site.down()
}

#[test]
fn a_ca_rotation_that_0_7_0_has_started_is_completed() -> Outcome {
    let site = site("mid-rotation", 3)?;
    let (scene, hosts) = (Scene::new(&site)?, site.hosts().iter().collect::<Vec<_>>());
    let steps = demo_code(certificates::GUIDE, "## Rotate the CA", "terraform")?;
    scene.write("next.tf", &steps[0].replace("\n}", "\nactive_node = \"1\"\n}"))?;
    scene.override_with("", &steps[1])?;
    scene.create_with_client(r#"["3"]"#)?;

    scene.install_this_release()?;
    for (step, is_old_root_trusted) in [(&steps[2], true), (&steps[3], false)] {
        scene.override_with("", step)?;
        scene.apply()?;
        expect_renewals(&hosts)?;
        assert_eq!(color(hosts[2], COPY).is_ok(), is_old_root_trusted, "{step}");
    }
    drop(scene);
    site.down()
}

#[test]
fn an_upgrade_that_is_killed_after_each_step_restarts_each_member_once() -> Outcome {
    let site = site("killed-upgrade", 3)?;
    let (scene, hosts) = (Scene::new(&site)?, site.hosts().iter().collect::<Vec<_>>());
    scene.create_with_client(r#"["2", "3"]"#)?;
    for name in ["main.tf", "app.tf", "terraform.tfstate"] {
        fs::copy(scene.user.home().join(name), site.directory().join(name))?;
    }
    site.set(&site.quickstart())?;
    site.init()?;
    while_writing(&[1, 2, 3].map(|number| site.member(number)), || {
        let kills = apply_with_kills(&site, Kill::Steps)?;
        assert!(kills > 10, "{kills}");
        Ok(())
    })?;
    site.expect_no_change()?;
    assert_eq!(starts(&site, &[1, 2, 3])?, [2; 3]);
    expect_renewals(&hosts)?;
    assert_eq!(color(hosts[2], COPY)?, "green");

    // The kills have lost no number from before the upgrade.
    site.write("app.tf", &CLIENT.replace("KEYS", r#"["2"]"#))?;
    shell(hosts[2], &format!("cp {FILES}-ca.crt /root/ca.crt"))?;
    site.apply()?.expect_ok();
    shell(hosts[2], &format!("install -D /root/ca.crt {FILES}-ca.crt"))?;
    property::assert_error(color(hosts[2], COPY), "deadline exceeded");
    assert_eq!(color(hosts[1], FILES)?, "green");
    drop(scene);
    site.down()
}
