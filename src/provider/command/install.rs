//! `terraform-provider-etcd install`: copies this program to where the CLIs of its user look for providers.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
};

use super::{VERSION, place};

/// Part of the source address that configurations name.
const SOURCE: &str = "etcd-fleet/etcd";

/// Registries that OpenTofu and Terraform put before it: each looks in the directory of its own.
const REGISTRIES: [&str; 2] = ["registry.opentofu.org", "registry.terraform.io"];

/// Where both look without any configuration, below the user's home.
const PLUGINS: &str = ".terraform.d/plugins";

/// Why it could not be installed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("HOME is not set, so the directory of your plugins is not known")]
    NoHome,
    #[error("{} cannot be written. It is where your tofu and terraform look: make it yours", path.display())]
    File { path: PathBuf, source: io::Error },
}

/// Gives what was done and what comes next.
pub(super) fn run() -> Result<String, Error> {
    let home = env::var_os("HOME").filter(|home| !home.is_empty());
    let home = PathBuf::from(home.ok_or(Error::NoHome)?);
    let plugins = home.join(PLUGINS);
    for registry in REGISTRIES {
        let directory = plugins.join(registry).join(SOURCE).join(VERSION);
        copy(&directory.join(platform(env::consts::OS, env::consts::ARCH)))?;
    }
    let plugins = plugins.display();
    let hidden = restricting(&home).map_or_else(String::new, |file| {
        format!(
            "\n{} says where providers come from. Add to its block `provider_installation`:\n\n  \
             filesystem_mirror {{\n    path = \"{plugins}\"\n  }}\n",
            file.display()
        )
    });
    Ok(format!(
        "terraform-provider-etcd {VERSION} is installed for OpenTofu and Terraform, in {plugins}.\n\n\
         Name it in your configuration, then run `tofu init` or `terraform init`:\n\n\
         terraform {{\n  required_providers {{\n    etcd = {{\n      source  = \"{SOURCE}\"\n      \
         version = \"{VERSION}\"\n    }}\n  }}\n}}\n{hidden}"
    ))
}

/// Translates Rust's names to Go's, which the CLIs use for plugin directories.
fn platform(os: &str, architecture: &str) -> String {
    let os = if os == "macos" { "darwin" } else { os };
    let architecture = match architecture {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    format!("{os}_{architecture}")
}

/// Puts this program into `directory`; one that runs from there goes on.
fn copy(directory: &Path) -> Result<(), Error> {
    let path = directory.join(format!("terraform-provider-etcd_v{VERSION}"));
    let own = env::current_exe();
    own.and_then(|own| place(&own, &path, 0o755))
        .map_err(|source| Error::File { path, source })
}

/// The CLI configuration that names places of its own for providers: the user's plugins are none of them then.
fn restricting(home: &Path) -> Option<PathBuf> {
    let files = if let Some(file) = env::var_os("TF_CLI_CONFIG_FILE") {
        vec![file.into()]
    } else {
        let settings = env::var_os("XDG_CONFIG_HOME").filter(|path| !path.is_empty());
        let settings = settings.map_or_else(|| home.join(".config"), PathBuf::from);
        vec![
            home.join(".tofurc"),
            settings.join("opentofu/tofurc"),
            home.join(".terraformrc"),
        ]
    };
    files.into_iter().find(|file| {
        fs::read(file)
            .is_ok_and(|bytes| planner::text::decode(bytes).contains("provider_installation"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_platforms_as_the_clis_do() {
        assert_eq!(platform("linux", "x86_64"), "linux_amd64");
        assert_eq!(platform("macos", "aarch64"), "darwin_arm64");
    }
}
