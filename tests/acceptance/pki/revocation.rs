//! Destroying a client certificate revokes it on all members, present and future.

use std::error::Error;

use lab::{Host, HostSpec, Release};
use tests::{Outcome, Site, cluster::until, frozen, page::demo_code};

use crate::pki::signed_certificates::deliver;

const SIGNED: &str = "docs/guides/certificates.md";
const CRL: &str = "/etc/etcd/ssl/etcd-demo.crl";

fn shell(host: &Host, script: &str) -> Result<String, Box<dyn Error>> {
    Ok(host.root_text(&["sh", "-ec", &format!("cd /root\n{script}")])?)
}

/// A CA on the first host, and members on the hosts with these numbers.
fn configure(site: &Site, members: &[usize], lines: &str) -> Outcome {
    let node = |number: &usize| {
        let host = site.hosts()[number - 1].address();
        format!("\"{number}\" = {{ host = \"{host}\" }}")
    };
    let nodes: Vec<String> = members.iter().map(node).collect();
    let text = format!(
        r#"{}
resource "etcd_step_ca" "main" {{
  name        = "main"
  nodes       = {{ {} }}
  active_node = "1"
}}
resource "etcd_cluster" "demo" {{
  name   = "demo"
  issuer = etcd_step_ca.main.issuer
  nodes  = {{ {} }}
  {lines}
}}
"#,
        site.head(),
        node(&1),
        nodes.join(", ")
    );
    site.write("main.tf", &text)
}

fn client(site: &Site, trigger: &str) -> Outcome {
    let text = format!(
        r#"
resource "etcd_client_certificate" "web" {{
  name                = "web"
  cluster             = etcd_cluster.demo.cluster
  nodes               = {{ "1" = {{ host = "{}" }} }}
  renew_trigger       = "{trigger}"
  revoke_on_destroy   = true
  deletion_protection = false
}}
"#,
        site.hosts()[0].address()
    );
    site.write("web.tf", &text)
}

/// Whether a member serves gRPC and HTTP to the certificate `<stem>.crt` on the first host.
fn accepts(site: &Site, member: usize, stem: &str) -> [bool; 2] {
    let url = format!("https://{}:2379", site.hosts()[member - 1].address());
    let files = format!("--cacert root.crt --cert {stem}.crt --key {stem}.key");
    [
        format!("/opt/bin/etcdctl --endpoints {url} {files} --command-timeout 2s get a"),
        format!("curl -fsS --max-time 10 {files} {url}/version"),
    ]
    .map(|command| shell(&site.hosts()[0], &command).is_ok())
}

/// Checks that a member rejects every copy of the destroyed certificates, and accepts another.
fn expect_revoked(site: &Site, member: usize) -> Outcome {
    until("the member accepts a valid certificate", || {
        accepts(site, member, "/etc/etcd/ssl/etcd-demo-1-client") == [true; 2]
    })?;
    for stem in ["app", "earlier", "latest"] {
        assert_eq!(accepts(site, member, stem), [false; 2], "{member} {stem}");
    }
    Ok(())
}

mod soak {
    use super::*;

    #[test]
    fn a_destroyed_certificate_is_refused_by_every_member() -> Outcome {
        let site = Site::new("revoke", vec![HostSpec::new(Release::Bookworm); 4])?.with_helper()?;
        let [first, _, third, _] = site.hosts() else {
            return Err("four hosts".into());
        };
        let request = demo_code(SIGNED, "### Sign a request", "shell")?.concat();
        site.write("app.csr", &shell(first, &format!("{request}cat app.csr"))?)?;
        let signed = demo_code(SIGNED, "### Sign a request", "terraform")?.concat();
        site.write("app.tf", &signed.replace('}', "revoke_on_destroy = true\n}"))?;
        client(&site, "1")?;
        configure(&site, &[1, 2, 3], "")?;
        site.init()?;
        site.apply()?.expect_ok();
        deliver(&site, first)?;
        let keep = |stem: &str| {
            let from = "/etc/etcd-client/ssl/etcd-demo-client";
            shell(first, &format!("cp {from}.crt {stem}.crt; cp {from}.key {stem}.key"))
        };
        keep("earlier")?;

        let enabled = "certificate_revocation = true";
        configure(&site, &[1, 2, 3], enabled)?;
        client(&site, "2")?;
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        keep("latest")?;
        shell(first, "if cmp -s earlier.crt latest.crt; then exit 1; fi")?;
        for stem in ["app", "earlier", "latest"] {
            assert_eq!(accepts(&site, 2, stem), [true; 2], "{stem}");
        }

        // One member misses the revocation.
        let process = || shell(first, "systemctl show -P MainPID etcd-demo-1");
        let started = process()?;
        shell(third, "systemctl stop ssh")?;
        site.write("app.tf", "")?;
        site.write("web.tf", "")?;
        let destroyed = site.apply()?;
        destroyed.expect_ok();
        destroyed.expect_output("The certificate will be revoked");
        destroyed.expect_output("is revoked on 2 of 3 members of cluster demo");
        destroyed.expect_output("The revocation did not reach every member");
        shell(third, "systemctl start ssh")?;
        expect_revoked(&site, 1)?;
        assert_eq!(accepts(&site, 3, "latest"), [true; 2]);
        let renew = "/opt/etcd-node/current/etcd-node renew --force --issuer \
                     /etc/etcd/issuers/main.json --certificate /root/latest.crt --key \
                     /root/latest.key";
        let refused = shell(first, renew).expect_err("not renewable").to_string();
        assert!(refused.contains("401 Unauthorized"), "{refused}");

        // It catches up, and a new member starts with the list.
        site.plan()?.expect_output("certificates that other members have revoked");
        configure(&site, &[1, 3, 4], enabled)?;
        site.apply()?.expect_ok();
        expect_revoked(&site, 3)?;
        expect_revoked(&site, 4)?;

        // The timer's service restores a deleted CRL, and an apply repairs a damaged one.
        shell(first, &format!("rm {CRL}; systemctl is-active restore-crl-etcd-demo.timer"))?;
        shell(first, "systemctl start restore-crl-etcd-demo.service")?;
        expect_revoked(&site, 1)?;
        for member in [0, 2, 3] {
            shell(&site.hosts()[member], &format!("echo damaged > {CRL}"))?;
        }
        site.apply()?.expect_ok();
        expect_revoked(&site, 1)?;
        assert_eq!(process()?, started);
        site.expect_no_change()?;
        let files = ["etcd-demo-revoked-serials", "etcd-demo.crl.copy"].map(str::to_owned);
        frozen::keep_files("revocation", &first.root_directory().join("etc/etcd"), &files)?;
        site.down()
    }
}
