//! The pages agree on how the provider is installed. The soak runs these commands, from a Git URL.

use std::fs;

use tests::{Outcome, page::code};

use crate::root;

#[test]
fn every_page_installs_the_package_of_the_provider() -> Outcome {
    let guide = code("docs/guides/install.md", "## Build from source", "shell")?;
    assert!(guide[1].contains("--locked --git URL terraform-provider-etcd\n"), "{}", guide[1]);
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

/// With `--git`, cargo does not read the `.cargo/config.toml` that sets this variable.
#[test]
fn no_install_command_builds_the_jitter_source() -> Outcome {
    const VARIABLE: &str = "AWS_LC_SYS_NO_JITTER_ENTROPY";
    let configuration = fs::read_to_string(root().join(".cargo/config.toml"))?;
    assert!(configuration.contains(&format!("{VARIABLE} = \"1\"")));
    let guide = fs::read_to_string(root().join("docs/guides/install.md"))?;
    let is_from_git = |line: &&str| line.contains("cargo install") && line.contains("--git");
    let commands: Vec<&str> = guide.lines().filter(is_from_git).collect();
    assert_ne!(commands, [""; 0]);
    for command in commands {
        assert!(command.starts_with(&format!("{VARIABLE}=1 ")), "{command}");
    }
    Ok(())
}
