//! Which units need a Proxmox login.

use tests::Outcome;

use crate::tree::Tree;

#[test]
fn an_endpoint_without_a_login_stops_only_units_that_use_it() -> Outcome {
    let mut tree = Tree::new()?;
    tree.unset("PROXMOX_VE_API_TOKEN");
    tree.set("ETCD_HOSTS", "127.0.0.1");
    let plan = tree.terragrunt("etcd/ca", &["plan"])?;
    assert!(!plan.text.contains("api_token"), "{plan}");
    let plan = tree.terragrunt("artifacts/registry", &["plan"])?;
    assert_ne!(plan.code, 0, "{plan}");
    plan.expect_output("Set api_token");
    Ok(())
}
