//! `terraform-provider-etcd install`: copies this binary to the user's local plugin directory.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
};

use serde_json::{Map, Value, json};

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
    let platform = platform(env::consts::OS, env::consts::ARCH);
    for registry in REGISTRIES {
        let directory = plugins.join(registry).join(SOURCE);
        copy(&directory.join(VERSION).join(&platform))?;
        write_index(&directory, &platform).map_err(|source| Error::File {
            path: directory,
            source,
        })?;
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

/// Lists the installed versions in the JSON files of a provider mirror.
///
/// The CLIs ignore these files, but Terragrunt's provider cache finds a mirror's versions only through them. It then
/// links to the unpacked directory, so `url` needs no archive behind it.
fn write_index(directory: &Path, platform: &str) -> io::Result<()> {
    let mut versions = Map::new();
    for entry in fs::read_dir(directory)? {
        let version = entry?.file_name().to_string_lossy().into_owned();
        let package = format!("{version}/{platform}");
        if directory.join(&package).is_dir() {
            let archives = json!({ "archives": { platform: { "url": package } } });
            write_json(&directory.join(format!("{version}.json")), &archives)?;
            versions.insert(version, json!({}));
        }
    }
    write_json(
        &directory.join("index.json"),
        &json!({ "versions": versions }),
    )
}

/// Leaves an unchanged file alone, because a concurrent `init` may be reading it.
fn write_json(path: &Path, value: &Value) -> io::Result<()> {
    let text = value.to_string();
    if fs::read_to_string(path).is_ok_and(|current| current == text) {
        return Ok(());
    }
    fs::write(path, text)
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
        input::read(file, input::TEXT_FILE_BYTES)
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

    #[test]
    fn the_index_lists_every_version_of_this_platform() -> io::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = |name: &str| directory.path().join(name);
        for package in [
            "0.1.0/linux_amd64",
            "0.2.0/linux_amd64",
            "0.3.0/darwin_arm64",
        ] {
            fs::create_dir_all(path(package))?;
        }
        // The second run also finds the files of the first.
        for _ in 0..2 {
            write_index(directory.path(), "linux_amd64")?;
        }
        let index: Value = serde_json::from_slice(&fs::read(path("index.json"))?)?;
        assert_eq!(index, json!({"versions": {"0.1.0": {}, "0.2.0": {}}}));
        assert_eq!(
            fs::read_to_string(path("0.1.0.json"))?,
            r#"{"archives":{"linux_amd64":{"url":"0.1.0/linux_amd64"}}}"#
        );
        Ok(())
    }
}
