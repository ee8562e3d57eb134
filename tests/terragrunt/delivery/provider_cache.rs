//! Terragrunt's provider cache, with a provider that `install` copied from a release zip.

use std::fs;

use lab::Home;
use tests::{Outcome, workdir};

use super::{example, read};
use crate::tree::Tree;

#[test]
fn init_finds_the_installed_provider() -> Outcome {
    let mut tree = Tree::new()?;
    let home = tree.live("..").canonicalize()?;
    let guide = read("terragrunt-examples/README.md")?;
    let (_, section) = guide.split_once("### Provider cache").ok_or("a section")?;
    let settings = example(section).ok_or("a CLI configuration")?;
    fs::write(home.join(".terraformrc"), settings.replace("/home/ops", &home.to_string_lossy()))?;
    let cache = home.join("cache");
    tree.set("TG_PROVIDER_CACHE", "true");
    tree.set("TG_PROVIDER_CACHE_DIR", &cache.to_string_lossy());

    // The cache server queries the public registry when it starts, so it gets a network with only
    // loopback.
    let script = format!(
        "unset TF_CLI_CONFIG_FILE && '{}' install &&
         unshare --net sh -c 'ip link set lo up && terragrunt init && terragrunt validate'",
        workdir::provider(&Home::open()?)?.binary.display()
    );
    let run = tree.shell("etcd/ca", &script)?;
    run.expect_ok();
    run.expect_output("The configuration is valid");
    let cached = cache.join("registry.opentofu.org/etcd-fleet/etcd");
    assert!(cached.is_dir(), "{run}");
    Ok(())
}
