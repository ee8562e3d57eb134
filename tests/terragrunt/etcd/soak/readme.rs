//! A tree of 0.5.0 gets literal settings, and follows the everyday procedures of the manual.

use std::fs;

use lab::{HostSpec, Release};
use tests::{Outcome, cluster::Member};

use crate::{
    etcd::{GUIDE, README, RECIPIENT, add_units, prepared},
    tree::Tree,
};

const SHARED: &str = "common/etcd.hcl";

#[track_caller]
fn expect_quiet_night(tree: &Tree) -> Outcome {
    tree.shell("etcd", "../nightly.sh 2>&1")?.expect_ok();
    Ok(())
}

#[test]
fn a_cluster_is_added_and_the_host_of_the_active_ca_replaced_in_one_run() -> Outcome {
    let (mut site, tree) = prepared("terragrunt-readme")?;
    site.lab.add(&[HostSpec::new(Release::Bookworm)])?;
    let addresses: Vec<_> = site.hosts().iter().map(|host| host.address().to_string()).collect();
    // The shipped files, which the reader edits.
    tree.switch_to(None)?;
    for (example, address) in ["10.0.1.10", "10.0.1.11", "10.0.1.12"].iter().zip(&addresses) {
        tree.edit(SHARED, example, address)?;
    }
    tree.edit(SHARED, "# backup = {", &format!("backup = {{ recipients = [\"{RECIPIENT}\"] }}"))?;
    tree.all("etcd", &["apply", "-no-color"])?.expect_ok();
    expect_quiet_night(&tree)?;

    add_units(&tree, GUIDE, "## 4. Add a cluster", str::to_owned)?;
    tree.all("etcd", &["apply", "-no-color"])?.expect_ok();
    let locks = |index: usize, key| Member {
        host: &site.hosts()[index],
        cluster: "locks",
        key,
        port: 2679,
        other_port: None,
    };
    locks(0, "1").etcdctl(&["put", "key", "kept"])?;

    site.hosts()[0].kill()?;
    locks(2, "3").await_leader()?;
    tree.edit(SHARED, &addresses[0], &addresses[3])?;
    tree.edit(SHARED, "# ca_active_node", "ca_active_node")?;
    tree.all("etcd", &["apply", "-no-color"])?.expect_ok();
    expect_quiet_night(&tree)?;
    assert_eq!(locks(3, "1").etcdctl(&["get", "key", "--print-value-only"])?, "kept");
    let issuer = site.hosts()[2].root_text(&["cat", "/etc/etcd/issuers/main.json"])?;
    assert!(issuer.contains(&addresses[3]) && !issuer.contains(&addresses[0]), "{issuer}");

    // The CA's unit cannot even be read.
    fs::write(tree.live("etcd/ca/ca.hcl"), "locals {")?;
    site.hosts()[2].root_text(&["systemctl", "stop", "etcd-locks-3"])?;
    tree.terragrunt("etcd/locks", &["apply", "-auto-approve", "-no-color"])?.expect_ok();
    locks(2, "3").etcdctl(&["endpoint", "health"])?;
    site.down()
}

#[test]
fn a_failure_of_staging_keeps_a_change_from_production() -> Outcome {
    let (site, tree) = prepared("terragrunt-staging")?;
    // The provider refuses these addresses without connecting.
    add_units(&tree, README, "## Staging beside production", |text| {
        text.replace("10.0.3.", "127.0.0.")
    })?;
    tree.edit(SHARED, "# first = \"events\"", "first = \"staging\"")?;
    let apply = tree.all("etcd", &["apply", "-no-color"])?;
    apply.expect_output("Early Exits 4");
    assert_eq!(site.hosts()[0].root_text(&["find", "/etc", "-name", "etcd-*-conf.yaml"])?, "");
    site.down()
}
