//! Which units need a Proxmox login.

use std::{error::Error, fs, path::Path};

use tests::Outcome;

use crate::tree::Tree;

#[test]
fn an_endpoint_without_a_login_stops_only_units_that_use_it() -> Outcome {
    let mut tree = Tree::new()?;
    tree.unset("PROXMOX_VE_API_TOKEN");
    tree.set_hosts("127.0.0.1")?;
    let plan = tree.terragrunt("etcd/ca", &["plan"])?;
    assert!(!plan.text.contains("api_token"), "{plan}");
    let plan = tree.terragrunt("artifacts/registry", &["plan"])?;
    assert_ne!(plan.code, 0, "{plan}");
    plan.expect_output("Set api_token");
    Ok(())
}

#[test]
fn only_a_unit_that_needs_the_token_decrypts_it() -> Outcome {
    let mut tree = Tree::new()?;
    tree.pretend_artifacts()?;
    let encrypted = Path::new(env!("CARGO_MANIFEST_DIR")).join("terragrunt/sops");
    fs::copy(encrypted.join("credentials.sops.yaml"), tree.live("common/credentials.sops.yaml"))?;
    tree.set_hosts("127.0.0.1")?;
    let decrypts = |tree: &Tree, unit: &str| -> Result<bool, Box<dyn Error>> {
        Ok(tree.terragrunt(unit, &["plan"])?.text.contains("sops_decrypt_file"))
    };
    let compute = "clusters/cluster-103/compute";
    assert!(!decrypts(&tree, compute)?, "the environment has a token");
    tree.unset("PROXMOX_VE_API_TOKEN");
    for unit in [compute, "artifacts/registry", "common/1-firewall"] {
        assert!(decrypts(&tree, unit)?, "{unit}");
    }
    for unit in ["etcd/ca", "clusters/cluster-103/config"] {
        assert!(!decrypts(&tree, unit)?, "{unit}");
    }
    Ok(())
}
