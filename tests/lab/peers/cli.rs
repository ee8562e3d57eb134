//! The CLIs that run the provider.

use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::command::{self, command};
use crate::home::Home;
use crate::peers::program::{self, Program};
use crate::prerequisite;
use crate::suite::note;

/// The oldest OpenTofu or Terraform that the provider supports: major and minor version.
const OLDEST: (u32, u32) = (1, 11);

/// The oldest OpenTofu that is tested, as a package of conda-forge.
const OLDEST_TOFU: &str = "opentofu=1.11.5";

/// The newest Terraform that is tested, as a package of conda-forge.
const NEWEST_TERRAFORM: &str = "terraform=1.15.5";

/// A CLI that runs the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cli {
    /// OpenTofu, installed by the lab.
    Tofu,
    /// The oldest supported OpenTofu. The lab needs micromamba to install it.
    OldestTofu,
    /// Terraform from the PATH, or else [`Self::NewestTerraform`].
    Terraform,
    /// Terraform, installed by the lab if the machine has micromamba, or else from the PATH.
    NewestTerraform,
    /// Terragrunt, installed by the lab. It runs the lab's OpenTofu.
    Terragrunt,
    /// The oldest Terragrunt that the examples accept.
    OldestTerragrunt,
}

impl Cli {
    /// The name of its binary.
    pub fn name(self) -> &'static str {
        match self {
            Self::Tofu | Self::OldestTofu => "tofu",
            Self::Terraform | Self::NewestTerraform => "terraform",
            Self::Terragrunt | Self::OldestTerragrunt => "terragrunt",
        }
    }

    /// Its binary, which is installed first if necessary.
    pub fn binary(self, home: &Home) -> Result<PathBuf, program::Error> {
        let name = self.name();
        let from_conda_forge = |package| {
            let installed = program::from_conda_forge(home, package, &[name])?;
            Ok(installed.map_or_else(|| on_path(name), |directory| directory.join(name)))
        };
        match self {
            Self::Terraform if self.is_on_path() => Ok(on_path(name)),
            Self::Terraform | Self::NewestTerraform => from_conda_forge(NEWEST_TERRAFORM),
            Self::OldestTofu => from_conda_forge(OLDEST_TOFU),
            Self::Tofu | Self::Terragrunt => Ok(Program::newest(name)?.ensure(home)?.join(name)),
            Self::OldestTerragrunt => Ok(Program::oldest(name)?.ensure(home)?.join(name)),
        }
    }

    /// The binary for interactive use: the CLI from the PATH if it is supported, otherwise
    /// [`Self::binary`]. Tests and benchmarks use the lab's own, so that their results do not
    /// depend on the machine.
    pub fn interactive_binary(self, home: &Home) -> Result<PathBuf, program::Error> {
        if matches!(self, Self::Tofu | Self::Terraform) && self.is_on_path() {
            return Ok(self.name().into());
        }
        self.binary(home)
    }

    /// Whether the PATH has this CLI in a version that the provider supports.
    pub fn is_on_path(self) -> bool {
        self.version_on_path().is_some()
    }

    /// Its version on the PATH, if the provider supports it.
    pub(crate) fn version_on_path(self) -> Option<String> {
        let mut version = command(&[Path::new(self.name())]);
        version.args(["version", "-json"]).env("CHECKPOINT_DISABLE", "1");
        supported_version(&command::output(&mut version).ok()?)
    }
}

/// The full path of a binary on the PATH, for commands that run without that variable.
fn on_path(name: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut candidates = std::env::split_paths(&path).map(|directory| directory.join(name));
    candidates.find(|path| path.is_file()).unwrap_or_else(|| name.into())
}

/// Whether a test can use Terraform. If not, the test is counted as skipped.
pub fn has_terraform_or_skip() -> bool {
    let is_available = prerequisite::is_there("micromamba") || Cli::Terraform.is_on_path();
    if !is_available {
        let (major, minor) = OLDEST;
        note::skip(&format!(
            "Terraform {major}.{minor} or newer is not on the PATH, nor is micromamba"
        ));
    }
    is_available
}

/// Whether [`Cli::NewestTerraform`] is the version that the lab installs. If not, the test is
/// counted as skipped.
pub fn has_newest_terraform_or_skip() -> bool {
    can_install_or_skip(NEWEST_TERRAFORM)
}

/// Whether the lab can install [`Cli::OldestTofu`]. If not, the test is counted as skipped.
pub fn has_oldest_tofu_or_skip() -> bool {
    can_install_or_skip(OLDEST_TOFU)
}

fn can_install_or_skip(package: &str) -> bool {
    let is_available = prerequisite::is_there("micromamba");
    if !is_available {
        note::skip(&format!("installing {package} needs micromamba"));
    }
    is_available
}

/// Both CLIs print this key for `version -json`.
#[derive(Deserialize)]
struct Version {
    terraform_version: String,
}

fn supported_version(version_json: &str) -> Option<String> {
    // Terraform prints warnings about its configuration file before the JSON.
    let json = &version_json[version_json.find('{').unwrap_or_default()..];
    let version = serde_json::from_str::<Version>(json).ok()?.terraform_version;
    let mut numbers = version.split('.').map(str::parse);
    let release = (numbers.next()?.ok()?, numbers.next()?.ok()?);
    (release >= OLDEST).then_some(version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compares_versions_as_numbers() {
        let is_supported = |text: &str| supported_version(text).is_some();
        let supports = |version| is_supported(&format!(r#"{{"terraform_version":"{version}"}}"#));
        assert!(supports("1.11.0") && supports("1.15.5-dev") && supports("2.0.0"));
        assert!(!supports("1.9.1") && !supports("") && !is_supported("Terraform v0.12.0"));
    }
}
