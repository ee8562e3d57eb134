//! `terraform-provider-etcd install`: copies this binary to a plugin directory.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
};

use host::{Architecture, HelperSource};
use serde_json::{Map, Value, json};

use super::{VERSION, copy_atomically};

/// Part of the source address that configurations name.
const SOURCE: &str = "etcd-fleet/etcd";

/// The default registries of OpenTofu and Terraform. Each CLI searches the directory of its own
/// registry.
const REGISTRIES: [&str; 2] = ["registry.opentofu.org", "registry.terraform.io"];

/// The plugin directory that both CLIs search by default, relative to the user's home.
const PLUGINS: &str = ".terraform.d/plugins";

/// Why the provider could not be installed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(
        "this build has no helper for hosts, so it could not manage any. Nothing was installed. \
         Build it with `cargo lab install` in a clone, or set ETCD_NODE_PATH to a static \
         etcd-node binary, now and for every plan and apply"
    )]
    NoHelper,
    #[error("cannot locate the plugin directory: HOME is not set. Set it, or pass --directory")]
    NoHome,
    #[error(
        "cannot write {}. Check the owner and permissions of the plugin directory", path.display()
    )]
    File { path: PathBuf, source: io::Error },
}

/// Returns a summary and the next steps.
pub(super) fn run(directory: Option<&Path>, helpers: &HelperSource) -> Result<String, Error> {
    let architectures =
        Architecture::ALL.into_iter().filter(|architecture| helpers.get(*architecture).is_some());
    let architectures: Vec<&str> = architectures.map(Architecture::machine).collect();
    if architectures.is_empty() {
        return Err(Error::NoHelper);
    }
    let home = env::var_os("HOME").filter(|home| !home.is_empty()).map(PathBuf::from);
    let default = home.as_ref().map(|home| home.join(PLUGINS));
    let plugins = directory.or(default.as_deref()).ok_or(Error::NoHome)?;
    let plugins = std::path::absolute(plugins)
        .map_err(|source| Error::File { path: plugins.to_owned(), source })?;
    let platform = platform(env::consts::OS, env::consts::ARCH);
    for registry in REGISTRIES {
        let directory = plugins.join(registry).join(SOURCE);
        copy(&directory.join(VERSION).join(&platform))?;
        write_index(&directory, &platform)
            .map_err(|source| Error::File { path: directory, source })?;
    }
    let override_hint = if default.as_ref() == Some(&plugins) {
        home.and_then(|home| installation_override(&home)).map_or_else(String::new, |file| {
            format!(
                "\n{} configures provider installation. Add this to its `provider_installation` \
                 block:\n\n{}",
                file.display(),
                mirror_blocks(&plugins)
            )
        })
    } else {
        format!(
            "\nThe CLIs must be configured to search this directory. Add this to the file that \
             TF_CLI_CONFIG_FILE names, or else to ~/.terraformrc. OpenTofu reads ~/.tofurc \
             instead if that exists:\n\nprovider_installation {{\n{}}}\n",
            mirror_blocks(&plugins)
        )
    };
    Ok(format!(
        "terraform-provider-etcd {VERSION} is installed for OpenTofu and Terraform, in {}.\nIt \
         can manage {} hosts.\n\nAdd it to your configuration, then run `tofu init` or `terraform \
         init`:\n\nterraform {{\n  required_providers {{\n    etcd = {{\n      source  = \
         \"{SOURCE}\"\n      version = \"{VERSION}\"\n    }}\n  }}\n}}\n{override_hint}",
        plugins.display(),
        architectures.join(" and ")
    ))
}

/// The installation methods that take this provider from `plugins`, and never from a registry.
fn mirror_blocks(plugins: &Path) -> String {
    let sources = json!(REGISTRIES.map(|registry| format!("{registry}/{SOURCE}")));
    // The CLI configuration is HCL 1, whose strings have the escapes of JSON.
    let path = json!(plugins.to_string_lossy());
    format!(
        "  filesystem_mirror {{\n    path    = {path}\n    include = {sources}\n  }}\n  direct \
         {{\n    exclude = {sources}\n  }}\n"
    )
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
    own.and_then(|own| copy_atomically(&own, &path, 0o755))
        .map_err(|source| Error::File { path, source })
}

/// Lists the installed versions in the JSON files of a provider mirror.
///
/// The CLIs ignore these files, but Terragrunt's provider cache finds a mirror's versions only
/// through them. It then links to the unpacked directory, so `url` needs no archive behind it.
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
    write_json(&directory.join("index.json"), &json!({ "versions": versions }))
}

/// Leaves an unchanged file alone, because a concurrent `init` may be reading it.
fn write_json(path: &Path, value: &Value) -> io::Result<()> {
    let text = value.to_string();
    if fs::read_to_string(path).is_ok_and(|current| current == text) {
        return Ok(());
    }
    fs::write(path, text)
}

/// The CLI configuration file, if it configures provider installation. The CLI then ignores the
/// default plugin directory.
fn installation_override(home: &Path) -> Option<PathBuf> {
    let files = if let Some(file) = env::var_os("TF_CLI_CONFIG_FILE") {
        vec![file.into()]
    } else {
        let settings = env::var_os("XDG_CONFIG_HOME").filter(|path| !path.is_empty());
        let settings = settings.map_or_else(|| home.join(".config"), PathBuf::from);
        vec![home.join(".tofurc"), settings.join("opentofu/tofurc"), home.join(".terraformrc")]
    };
    files.into_iter().find(|file| {
        input::read(file, input::TEXT_FILE_BYTES)
            .is_ok_and(|bytes| planner::text::decode(bytes).contains("provider_installation"))
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn refuses_a_build_without_a_helper() -> io::Result<()> {
        let directory = tempfile::tempdir()?;
        let result = run(Some(directory.path()), &HelperSource::default());
        assert_matches!(result, Err(Error::NoHelper));
        assert_eq!(fs::read_dir(directory.path())?.count(), 0);
        Ok(())
    }

    #[test]
    fn names_platforms_as_the_clis_do() {
        assert_eq!(platform("linux", "x86_64"), "linux_amd64");
        assert_eq!(platform("macos", "aarch64"), "darwin_arm64");
    }

    #[test]
    fn the_index_lists_every_version_of_this_platform() -> io::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = |name: &str| directory.path().join(name);
        for package in ["0.1.0/linux_amd64", "0.2.0/linux_amd64", "0.3.0/darwin_arm64"] {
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
