//! A plan checks the hosts and archives that a change needs for the first time.

use std::{fs, os::unix::fs::symlink};

use lab::{HostSpec, Release};
use tests::{Outcome, Site};

/// A CA, a cluster on the first host and a client certificate, with the node keys of the CA and of
/// the certificate.
fn configuration(site: &Site, ca: &[usize], client: &[usize]) -> String {
    let nodes = |numbers: &[usize]| {
        let node = |number: &usize| {
            let host = site.hosts()[number - 1].address();
            format!("\"{number}\" = {{ host = \"{host}\" }}")
        };
        numbers.iter().map(node).collect::<Vec<_>>().join(", ")
    };
    format!(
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
}}
resource "etcd_client_certificate" "app" {{
  name    = "app"
  cluster = etcd_cluster.demo.cluster
  user    = "app"
  nodes   = {{ {} }}
}}
"#,
        site.head(),
        nodes(ca),
        nodes(&[1]),
        nodes(client)
    )
}

#[test]
fn a_missing_archive_or_an_unsuitable_new_host_fails_at_plan() -> Outcome {
    let site = Site::new("joining", vec![HostSpec::new(Release::Bookworm); 2])?;
    let [first, second] = site.hosts() else {
        return Err("two hosts".into());
    };
    first.root_text(&["useradd", "--system", "--user-group", "app"])?;
    second.root_text(&["mkdir", "-p", "/etc/step-ca/certs"])?;
    let initial = configuration(&site, &[1], &[1]);
    let plan = |configuration: &str| {
        site.write("main.tf", configuration)?;
        site.plan()
    };
    site.write("main.tf", &initial)?;
    site.init()?;

    let incomplete = site.directory().join("mirror");
    fs::create_dir(&incomplete)?;
    for program in ["etcd", "step"] {
        symlink(site.archives().join(program), incomplete.join(program))?;
    }
    let mirror = format!("\"{}\"", site.archives().display());
    let without_ca = plan(&initial.replace(&mirror, &format!("\"{}\"", incomplete.display())))?;

    site.write("main.tf", &initial)?;
    site.apply()?.expect_ok();
    let standby = plan(&configuration(&site, &[1, 2], &[1]))?;
    let client = plan(&configuration(&site, &[1], &[1, 2]))?;
    assert_eq!(
        [without_ca.code, standby.code, client.code],
        [1; 3],
        "{without_ca}\n{standby}\n{client}"
    );
    without_ca.expect_output("step-ca_linux_");
    standby.expect_output(&format!("/etc/step-ca on {} is not empty", second.address()));
    client.expect_output(&format!("User app does not exist on {}", second.address()));
    site.down()
}
