//! The CLIs that run the provider.

use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::command::{self, command};
use crate::home::Home;
use crate::program::{self, Program};
use crate::suite::note;

/// The oldest OpenTofu or Terraform that the provider supports: major and minor version.
const OLDEST: (u32, u32) = (1, 11);

/// A CLI that runs the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cli {
    /// OpenTofu, installed by the lab.
    Tofu,
    /// Terraform, from the PATH.
    Terraform,
    /// Terragrunt, installed by the lab. It runs the lab's OpenTofu.
    Terragrunt,
}

impl Cli {
    /// The name of its binary.
    pub fn name(self) -> &'static str {
        match self {
            Self::Tofu => "tofu",
            Self::Terraform => "terraform",
            Self::Terragrunt => "terragrunt",
        }
    }

    /// Its binary, which is installed first if necessary.
    pub fn binary(self, home: &Home) -> Result<PathBuf, program::Error> {
        let name = self.name();
        match self {
            Self::Terraform => Ok(PathBuf::from(name)),
            Self::Tofu | Self::Terragrunt => {
                Ok(Program::newest(name)?.ensure_any(home)?.join(name))
            }
        }
    }

    /// The binary for interactive use: OpenTofu from the PATH if it is supported, otherwise [`Self::binary`]. Tests and
    /// benchmarks use the lab's own, so that their results do not depend on the machine.
    pub fn interactive_binary(self, home: &Home) -> Result<PathBuf, program::Error> {
        if self == Self::Tofu && self.is_on_path() {
            return Ok(self.name().into());
        }
        self.binary(home)
    }

    /// Whether the PATH has this CLI in a version that the provider supports.
    pub fn is_on_path(self) -> bool {
        let mut version = command(&[Path::new(self.name())]);
        version
            .args(["version", "-json"])
            .env("CHECKPOINT_DISABLE", "1");
        command::output(&mut version).is_ok_and(|text| is_supported(&text))
    }
}

/// Whether a test can use Terraform. If not, the test is counted as skipped: the lab does not install Terraform, whose
/// licence is not an open source one.
pub fn has_terraform_or_skip() -> bool {
    let is_available = Cli::Terraform.is_on_path();
    if !is_available {
        let (major, minor) = OLDEST;
        note::skip(&format!(
            "Terraform {major}.{minor} or newer is not on the PATH"
        ));
    }
    is_available
}

/// Both CLIs print this key for `version -json`.
#[derive(Deserialize)]
struct Version {
    terraform_version: String,
}

fn is_supported(version_json: &str) -> bool {
    // Terraform prints warnings about its configuration file before the JSON.
    let json = &version_json[version_json.find('{').unwrap_or_default()..];
    serde_json::from_str::<Version>(json).is_ok_and(|version| {
        let mut numbers = version.terraform_version.split('.').map(str::parse);
        matches!((numbers.next(), numbers.next()), (Some(Ok(major)), Some(Ok(minor))) if (major, minor) >= OLDEST)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compares_versions_as_numbers() {
        let supports = |version| is_supported(&format!(r#"{{"terraform_version":"{version}"}}"#));
        assert!(supports("1.11.0") && supports("1.15.5-dev") && supports("2.0.0"));
        assert!(!supports("1.9.1") && !supports("") && !is_supported("Terraform v0.12.0"));
    }
}
