//! The pages agree on how the provider is installed. The soak runs these commands, from a Git URL.

use std::fs;

use tests::{Outcome, page::code};

use crate::root;

#[test]
fn every_page_installs_the_package_of_the_provider() -> Outcome {
    let guide = code("docs/guides/install.md", "## Build from source", "shell")?;
    let from_git = guide[0].replace("--path src/provider", "--git URL terraform-provider-etcd");
    assert_eq!(from_git, guide[1]);
    let manifest = fs::read_to_string(root().join("src/provider/Cargo.toml"))?;
    assert!(manifest.starts_with("[package]\nname = \"terraform-provider-etcd\"\n"));
    for (page, heading) in
        [("README.md", "## Install"), ("docs/guides/getting-started.md", "## 2.")]
    {
        let block = &code(page, heading, "shell")?[0];
        let commands = block.lines().filter_map(|line| line.split('#').next());
        assert!(commands.map(str::trim).eq(guide[0].lines()), "{page}: {block}");
    }
    Ok(())
}
