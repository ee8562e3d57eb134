//! The two attributes of 0.7.0 that `client_admission` replaces.

use std::error::Error;

use lab::{Home, HostSpec, Release, release::Earlier};
use tests::{Outcome, Site};

use super::{Scene, with_backups};

const OVERRIDE: &str = r#"
resource "etcd_cluster" "demo" {
  admin_user = "root"
  ADMISSION
}
"#;

/// Enables authentication, which passwords require.
const RBAC: &str = r#"
resource "etcd_rbac" "demo" {
  cluster = etcd_cluster.demo.cluster
}
"#;

#[test]
fn a_cluster_without_verify_client_name_admits_the_same_clients() -> Outcome {
    check("verify_client_name = false", r#"client_admission = "ca""#)
}

#[test]
fn a_cluster_with_password_only_clients_admits_the_same_clients() -> Outcome {
    check("password_only_clients = true", r#"client_admission = "password""#)
}

fn check(old: &str, new: &str) -> Outcome {
    let case = with_backups("0.7.0", &[]);
    let earlier = Earlier::ensure(&Home::open()?, case.name)?;
    let site = Site::new("release-admission", vec![HostSpec::new(Release::Bookworm); 4])?;
    let scene = Scene::new(&site)?;
    let set = |line: &str| scene.write("override.tf", &OVERRIDE.replace("ADMISSION", line));
    set("")?;
    scene.write("rbac.tf", RBAC)?;
    scene.create(&case, &earlier)?;
    set(old)?;
    scene.apply()?;
    let before = configurations(&site)?;

    set(new)?;
    scene.upgrade_provider(&case)?;
    assert_eq!(configurations(&site)?, before);
    drop(scene);
    site.down()
}

/// The configuration file of each member, which decides whom it admits, without the CRL.
fn configurations(site: &Site) -> Result<Vec<String>, Box<dyn Error>> {
    let script = "grep -v -e TLSInfo -e CRLFile /etc/etcd/etcd-demo-?-conf.yaml";
    site.hosts()[..3].iter().map(|host| Ok(host.root_text(&["sh", "-ec", script])?)).collect()
}
