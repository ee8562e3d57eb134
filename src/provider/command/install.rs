//! `terraform-provider-etcd install`: copies this binary to the user's local plugin directory.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
};

use super::{VERSION, place};

/// Part of the source address that configurations name.
const SOURCE: &str = "etcd-fleet/etcd";

/// The default registries of OpenTofu and Terraform. Each CLI searches the directory of its own registry.
const REGISTRIES: [&str; 2] = ["registry.opentofu.org", "registry.terraform.io"];

/// The plugin directory that both CLIs search by default, relative to the user's home.
const PLUGINS: &str = ".terraform.d/plugins";

/// Why it could not be installed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("cannot locate the plugin directory: HOME is not set")]
    NoHome,
    #[error("cannot write {}. Check the owner and permissions of the plugin directory", path.display())]
    File { path: PathBuf, source: io::Error },
}

/// Returns a summary and the next steps.
pub(super) fn run() -> Result<String, Error> {
    let home = env::var_os("HOME").filter(|home| !home.is_empty());
    let home = PathBuf::from(home.ok_or(Error::NoHome)?);
    let plugins = home.join(PLUGINS);
    for registry in REGISTRIES {
        let directory = plugins.join(registry).join(SOURCE).join(VERSION);
        copy(&directory.join(platform(env::consts::OS, env::consts::ARCH)))?;
    }
    let plugins = plugins.display();
    let override_hint = installation_override(&home).map_or_else(String::new, |file| {
        format!(
            "\n{} configures provider installation. Add this to its `provider_installation` block:\n\n  \
             filesystem_mirror {{\n    path = \"{plugins}\"\n  }}\n",
            file.display()
        )
    });
    Ok(format!(
        "terraform-provider-etcd {VERSION} is installed for OpenTofu and Terraform, in {plugins}.\n\n\
         Add it to your configuration, then run `tofu init` or `terraform init`:\n\n\
         terraform {{\n  required_providers {{\n    etcd = {{\n      source  = \"{SOURCE}\"\n      \
         version = \"{VERSION}\"\n    }}\n  }}\n}}\n{override_hint}"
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

/// Copies this binary into `directory`, without disturbing a provider that is running from there.
fn copy(directory: &Path) -> Result<(), Error> {
    let path = directory.join(format!("terraform-provider-etcd_v{VERSION}"));
    let own = env::current_exe();
    own.and_then(|own| place(&own, &path, 0o755))
        .map_err(|source| Error::File { path, source })
}

/// The CLI configuration file, if it configures provider installation. The CLI then ignores the default plugin
/// directory.
fn installation_override(home: &Path) -> Option<PathBuf> {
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
