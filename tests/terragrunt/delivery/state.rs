//! State in S3-compatible storage.

use std::net::Ipv4Addr;

use lab::bucket::{Bucket, Server};
use tests::Outcome;

use super::{UNIT, add_unit};
use crate::tree::Tree;

#[test]
fn minio_without_a_kms_stores_state_unless_encryption_is_requested() -> Outcome {
    if !Server::Minio2024.is_available_or_skip() {
        return Ok(());
    }
    let bucket = Bucket::start_on(Server::Minio2024, Ipv4Addr::LOCALHOST.into())?;
    let mut tree = Tree::new()?;
    tree.keep_state_in(&bucket);
    add_unit(&tree, "text")?;
    let apply = ["apply", "-auto-approve", "-no-color"];
    tree.terragrunt(UNIT, &apply)?.expect_ok();
    assert_eq!(bucket.client().keys()?, [format!("{UNIT}/terraform.tfstate")]);

    tree.set("TG_STATE_ENCRYPT", "true");
    tree.terragrunt(UNIT, &["init", "-reconfigure"])?.expect_ok();
    // `root.hcl` would retry the lock for ten minutes.
    let refused = tree.terragrunt(UNIT, &[&apply[..], &["-lock-timeout=0s"]].concat())?;
    assert_ne!(refused.code, 0, "{refused}");
    refused.expect_output("KMS is not configured");
    Ok(())
}
