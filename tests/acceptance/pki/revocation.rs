//! With default settings, what leaves the configuration loses its access on all members.

use std::{error::Error, fs};

use lab::{Host, HostSpec, Release};
use tests::{Outcome, Site, cluster::until, frozen, page::demo_code};

use crate::pki::signed_certificates::deliver;

const SIGNED: &str = "docs/guides/certificates.md";
const CRL: &str = "/etc/etcd/ssl/etcd-demo.crl";
const CLIENT: &str = "/etc/etcd-client/ssl/etcd-demo-client";
const MEMBER: &str = "/etc/etcd/ssl/etcd-demo-1-client";

fn shell(host: &Host, script: &str) -> Result<String, Box<dyn Error>> {
    Ok(host.root_text(&["sh", "-ec", &format!("cd /root\n{script}")])?)
}

/// The value of `nodes` for the hosts with these numbers.
fn nodes(site: &Site, numbers: &[usize]) -> String {
    let node = |number: &usize| {
        format!("\"{number}\" = {{ host = \"{}\" }}", site.hosts()[number - 1].address())
    };
    format!("{{ {} }}", numbers.iter().map(node).collect::<Vec<_>>().join(", "))
}

/// A CA on the first host, and members on the hosts with these numbers.
fn configure(site: &Site, members: &[usize], version: &str) -> Outcome {
    let text = format!(
        r#"{}
resource "etcd_step_ca" "main" {{
  name  = "main"
  nodes = {}
}}
resource "etcd_cluster" "demo" {{
  name    = "demo"
  version = "{version}"
  issuer  = etcd_step_ca.main.issuer
  nodes   = {}
}}
"#,
        site.head(),
        nodes(site, &[1]),
        nodes(site, members)
    );
    site.write("main.tf", &text)
}

fn client(site: &Site, hosts: &[usize], common_name: &str) -> Outcome {
    let text = format!(
        r#"
resource "etcd_client_certificate" "web" {{
  name                = "web"
  cluster             = etcd_cluster.demo.cluster
  nodes               = {}
  common_name         = "{common_name}"
  forget_unreachable  = true
  deletion_protection = false
}}
"#,
        nodes(site, hosts)
    );
    site.write("web.tf", &text)
}

/// Copies a certificate and its key from a host to `<name>.crt` and `<name>.key` on the first one.
fn steal(site: &Site, host: usize, stem: &str, name: &str) -> Outcome {
    for end in ["crt", "key"] {
        let text = shell(&site.hosts()[host - 1], &format!("cat {stem}.{end}"))?;
        fs::write(site.hosts()[0].root_directory().join(format!("root/{name}.{end}")), text)?;
    }
    Ok(())
}

fn renew(host: &Host, stem: &str) -> Result<String, Box<dyn Error>> {
    let files = format!("--certificate $(realpath {stem}.crt) --key $(realpath {stem}.key)");
    let issuer = "--issuer /etc/etcd/issuers/main.json";
    shell(host, &format!("/opt/etcd-node/current/etcd-node renew --force {issuer} {files}"))
}

fn credentials(stem: &str) -> String {
    format!("--cacert /root/root.crt --cert {stem}.crt --key {stem}.key")
}

/// Whether a member's port serves HTTP to the certificate `<stem>.crt` on the host `from`.
fn serves_http(site: &Site, from: &Host, member: usize, port: u16, stem: &str) -> bool {
    let url = format!("https://{}:{port}/version", site.hosts()[member - 1].address());
    shell(from, &format!("curl -fsS --http1.1 --max-time 10 {} {url}", credentials(stem))).is_ok()
}

/// Whether a member serves gRPC and HTTP to the certificate `<stem>.crt` on the first host.
fn accepts(site: &Site, member: usize, stem: &str) -> [bool; 2] {
    let first = &site.hosts()[0];
    let url = format!("https://{}:2379", site.hosts()[member - 1].address());
    let get = format!(
        "/opt/bin/etcdctl --endpoints {url} {} --command-timeout 2s get a",
        credentials(stem)
    );
    [shell(first, &get).is_ok(), serves_http(site, first, member, 2379, stem)]
}

/// Checks that a member rejects these certificates, and accepts another.
fn expect_revoked(site: &Site, member: usize, stems: &[&str]) -> Outcome {
    until("the member accepts a valid certificate", || accepts(site, member, MEMBER) == [true; 2])?;
    for stem in stems {
        assert_eq!(accepts(site, member, stem), [false; 2], "{member} {stem}");
    }
    Ok(())
}

/// Starts a watch through the second member, which writes to `<name>.log`.
fn watch(site: &Site, name: &str, stem: &str) -> Outcome {
    let script = format!(
        "systemd-run --same-dir -p StandardOutput=file:/root/{name}.log /opt/bin/etcdctl \
         --endpoints https://{}:2379 {} watch secret",
        site.hosts()[1].address(),
        credentials(stem)
    );
    shell(&site.hosts()[0], &script)?;
    until("the watch is open", || {
        site.member(1).etcdctl(&["put", "secret", "before"]).is_ok() && saw(site, name, "before")
    })
}

fn saw(site: &Site, watch: &str, value: &str) -> bool {
    shell(&site.hosts()[0], &format!("grep -qx {value} {watch}.log")).is_ok()
}

/// The host of a client renews while no plan observes it, and is off when its node is removed.
fn remove_a_client_that_is_off(site: &Site) -> Outcome {
    let [first, .., fourth] = site.hosts() else { return Err("four hosts".into()) };
    renew(fourth, CLIENT)?;
    steal(site, 4, CLIENT, "off")?;
    watch(site, "withdrawn", "off")?;
    watch(site, "current", CLIENT)?;
    fourth.kill()?;
    client(site, &[1], "web")?;
    site.apply()?.expect_ok();
    site.member(1).etcdctl(&["put", "secret", "after"])?;
    until("the current client has reconnected", || saw(site, "current", "after"))?;
    renew(first, "off")?;
    for member in [1, 2, 3] {
        expect_revoked(site, member, &["off"])?;
    }
    assert!(!saw(site, "withdrawn", "after"));
    renew(first, CLIENT)?;
    assert_eq!(accepts(site, 2, CLIENT), [true; 2]);
    Ok(fourth.boot()?)
}

fn rename_a_client(site: &Site) -> Outcome {
    steal(site, 1, CLIENT, "renamed")?;
    client(site, &[1], "other")?;
    site.apply()?.expect_ok();
    expect_revoked(site, 2, &["renamed"])?;
    assert_eq!(accepts(site, 2, CLIENT), [true; 2]);
    site.expect_no_change()
}

/// The resource disappears from its only host, as in a reinstallation.
fn rebuild_the_host_of_a_client(site: &Site) -> Outcome {
    steal(site, 1, CLIENT, "rebuilt")?;
    let id = site.state("etcd_client_certificate.web")?["id"].take();
    let leave = format!("/opt/etcd-node/current/etcd-node leave etcd_client_certificate/web {id}");
    shell(&site.hosts()[0], &leave)?;
    site.apply()?.expect_ok();
    expect_revoked(site, 2, &["rebuilt"])?;
    assert_eq!(accepts(site, 2, CLIENT), [true; 2]);
    site.expect_no_change()
}

/// The third member misses the revocation.
fn destroy_the_clients(site: &Site) -> Outcome {
    let third = &site.hosts()[2];
    steal(site, 1, CLIENT, "destroyed")?;
    assert_eq!(accepts(site, 2, "app"), [true; 2]);
    shell(third, "systemctl stop ssh")?;
    site.write("app.tf", "")?;
    site.write("web.tf", "")?;
    let destroyed = site.apply()?;
    destroyed.expect_ok();
    destroyed.expect_output("The revocation did not reach every member");
    shell(third, "systemctl start ssh")?;
    expect_revoked(site, 1, &["app", "destroyed"])?;
    assert_eq!(accepts(site, 3, "destroyed"), [true; 2]);
    site.plan()?.expect_output("lacks certificates that were withdrawn");
    Ok(())
}

/// The third member catches up, and the new one starts with the list.
fn replace_a_member(site: &Site, version: &str) -> Outcome {
    let [first, second, ..] = site.hosts() else { return Err("four hosts".into()) };
    steal(site, 2, "/etc/etcd/ssl/etcd-demo-2-client", "client")?;
    renew(first, "client")?;
    // The peer port also checks the caller's address.
    let keep = "cp /etc/etcd/ssl/etcd-demo-2-peer.* .; cp /etc/etcd/ssl/main-root_ca.crt root.crt";
    shell(second, keep)?;
    renew(second, "etcd-demo-2-peer")?;
    let serves_former_peer = |member| serves_http(site, second, member, 2380, "etcd-demo-2-peer");
    assert!(serves_former_peer(3));
    configure(site, &[1, 3, 4], version)?;
    site.apply()?.expect_ok();
    for member in [1, 3, 4] {
        expect_revoked(site, member, &["client", "destroyed", "off"])?;
        assert!(serves_http(site, first, member, 2380, "/etc/etcd/ssl/etcd-demo-1-peer"));
        assert!(!serves_former_peer(member), "{member}");
    }
    Ok(())
}

/// The timer's service rebuilds a CRL that is missing or damaged.
fn damage_the_crl(site: &Site) -> Outcome {
    let first = &site.hosts()[0];
    shell(first, "systemctl is-active restore-crl-etcd-demo.timer")?;
    for damage in [format!("rm {CRL}"), format!("echo damaged > {CRL}")] {
        shell(first, &format!("{damage}; systemctl start restore-crl-etcd-demo.service"))?;
        expect_revoked(site, 1, &["destroyed"])?;
    }
    // So does the start of a member.
    let restart = format!("rm {CRL}*; systemctl restart etcd-demo-3");
    shell(&site.hosts()[2], &restart)?;
    expect_revoked(site, 3, &["destroyed"])
}

fn check(version: &str) -> Outcome {
    let site = Site::new("revoke", vec![HostSpec::new(Release::Bookworm); 4])?.with_helper()?;
    let first = &site.hosts()[0];
    let request = demo_code(SIGNED, "### Sign a request", "shell")?.concat();
    site.write("app.csr", &shell(first, &format!("{request}cat app.csr"))?)?;
    site.write("app.tf", &demo_code(SIGNED, "### Sign a request", "terraform")?.concat())?;
    client(&site, &[1, 4], "web")?;
    configure(&site, &[1, 2, 3], version)?;
    site.init()?;
    site.apply()?.expect_ok();
    deliver(&site, first)?;
    let process = || shell(first, "systemctl show -P MainPID etcd-demo-1");
    let started = process()?;

    remove_a_client_that_is_off(&site)?;
    rename_a_client(&site)?;
    rebuild_the_host_of_a_client(&site)?;
    destroy_the_clients(&site)?;
    replace_a_member(&site, version)?;
    damage_the_crl(&site)?;
    assert_eq!(process()?, started);
    site.expect_no_change()?;
    if version == NEWEST {
        let files = ["etcd-demo-revoked-serials", "etcd-demo.crl.copy"].map(str::to_owned);
        frozen::keep_files("revocation", &first.root_directory().join("etc/etcd"), &files)?;
    }
    site.down()
}

const NEWEST: &str = "3.7.5";

#[test]
fn withdrawn_clients_and_members_are_rejected() -> Outcome {
    check(NEWEST)
}

mod soak {
    use super::*;

    #[test]
    fn the_new_hosts_of_a_killed_apply_are_revoked_when_it_is_reverted() -> Outcome {
        let site =
            Site::new("unsaved", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
        let configure_with = |members: &[usize], clients: &[usize]| {
            configure(&site, members, NEWEST).and_then(|()| client(&site, clients, "web"))
        };
        // The reload keeps the apply of the client from finishing.
        let reload =
            "resource \"etcd_client_certificate\" \"web\" { reload_unit = \"slow.service\" }";
        site.write("override.tf", reload)?;
        let slow = "systemd-run --unit slow --property 'ExecReload=/bin/sleep 60' sleep infinity";
        shell(&site.hosts()[1], slow)?;
        configure_with(&[1], &[1])?;
        site.init()?;
        site.apply()?.expect_ok();
        shell(&site.hosts()[0], "cp /etc/etcd/ssl/main-root_ca.crt root.crt")?;
        for (members, clients, stem) in [
            (&[1][..], &[1, 2][..], CLIENT),
            (&[1, 2, 3], &[1], "/etc/etcd/ssl/etcd-demo-2-client"),
        ] {
            configure_with(members, clients)?;
            let log = site.directory().join("killed.log");
            let mut apply = site.start(&["apply", "-auto-approve"], &log)?;
            let certificate = site.hosts()[1].root_directory().join(format!(".{stem}.crt"));
            until("the new host has its certificate", || certificate.exists())?;
            apply.kill()?;
            apply.wait()?;
            // The helper holds its locks until the reload has ended.
            shell(&site.hosts()[1], "systemctl stop slow || true")?;
            steal(&site, 2, stem, "unsaved")?;
            until("the new host has access", || accepts(&site, 1, "unsaved") == [true; 2])?;

            configure_with(&[1], &[1])?;
            let reverted = site.apply()?;
            reverted.expect_ok();
            reverted.expect_output("revoke the");
            expect_revoked(&site, 1, &["unsaved"])?;
            assert_eq!(accepts(&site, 1, CLIENT), [true; 2]);
            site.expect_no_change()?;
        }
        site.down()
    }

    #[test]
    fn etcd_3_5_rejects_withdrawn_clients_and_members() -> Outcome {
        check("3.5.37")
    }

    #[test]
    fn etcd_3_6_rejects_withdrawn_clients_and_members() -> Outcome {
        check("3.6.18")
    }
}
