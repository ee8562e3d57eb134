//! A cluster with its own CA, on the same hosts as the shared CA.

use std::fs;

use tests::Outcome;

use crate::etcd::{own_settings::add_own_ca, prepared};

const SHARED_ROOT: &str = "/etc/step-ca/certs/root_ca.crt";
const OWN_ROOT: &str = "/etc/step-ca-config-ca/certs/root_ca.crt";

#[test]
fn certificates_chain_only_to_the_ca_of_their_cluster() -> Outcome {
    let (site, mut tree) = prepared("terragrunt-ca")?;
    fs::remove_dir_all(tree.live("etcd/k8s"))?;
    add_own_ca(&tree)?;
    tree.set("ETCD_PROTECTED", "false");
    let apply = tree.all("etcd", &["apply", "-no-color"])?;
    apply.expect_ok();
    apply.expect_output("Succeeded 4");

    let first = &site.hosts()[0];
    for (cluster, root, other_root) in
        [("config", OWN_ROOT, SHARED_ROOT), ("events", SHARED_ROOT, OWN_ROOT)]
    {
        for role in ["peer", "server", "client"] {
            let file = format!("/etc/etcd/ssl/etcd-{cluster}-1-{role}.crt");
            let verify = |roots: &str| {
                let step = "/opt/bin/step";
                first.root_text(&[step, "certificate", "verify", &file, "--roots", roots])
            };
            verify(root)?;
            let error = verify(other_root).expect_err("the root of another CA");
            assert!(error.to_string().contains("unknown authority"), "{error}");
        }
    }
    let plan = tree.all("etcd", &["plan", "-no-color", "-detailed-exitcode"])?;
    assert_eq!(plan.code, 0, "{plan}");

    // A CA refuses to be destroyed before its clusters.
    tree.all("etcd", &["destroy", "-no-color"])?.expect_ok();
    site.down()
}
