//! The imager's command line, and the ID of its output.

mod profile;

use formats::digest::sha256;
use serde::{Deserialize, Serialize};

use super::{platform::Architecture, reference::Variant, release::TalosVersion};

pub use profile::ImagerLayout;
pub(super) use profile::{LAYOUT_PREFIX, layout_error};

/// Version of the encoding that IDs are hashed from. Changing it changes the ID of every image.
const ID_ENCODING_VERSION: u32 = 1;

/// Platforms that have no built-in profile, or one whose output is not a raw image compressed with
/// zstd (Talos 1.8 to 1.13, `pkg/imager/profile/default.go`).
const WITHOUT_RAW_PROFILE: [&str; 8] =
    ["akamai", "azure", "digital-ocean", "equinixMetal", "exoscale", "gcp", "oracle", "vmware"];

/// All inputs that determine the imager's output. The ID hashes their serialized form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImagerInputs {
    pub version: TalosVersion,
    pub platform: String,
    pub architecture: Architecture,
    pub secure_boot: bool,
    /// The imager's container image. Its tag determines the kernel.
    pub imager: String,
    /// The image that the new installer is based on.
    pub base_installer: String,
    /// Images of system extensions, in order.
    pub extension_images: Vec<String>,
    pub kernel_args: Vec<String>,
    pub meta: Vec<(u8, String)>,
    pub overlay: Option<ImagerOverlay>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImagerOverlay {
    pub image: String,
    pub name: String,
    /// The imager accepts only strings as option values.
    pub options: Vec<(String, String)>,
}

/// The output of one imager run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImagerOutput {
    Iso,
    /// A raw disk image, compressed with zstd.
    Disk,
    /// An installer image as a Docker archive.
    Installer,
}

/// One invocation of the imager.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImagerRun {
    /// Without the command name.
    pub arguments: Vec<String>,
    /// Standard input. May be empty.
    pub input: String,
    /// Directories of the build host to mount into the container.
    pub layouts: Vec<ImagerLayout>,
}

impl ImagerInputs {
    /// Builds the invocation. It uses flags unless an image is in an OCI layout, which only a
    /// profile can refer to.
    pub fn run(&self, output: ImagerOutput, platform: &str) -> ImagerRun {
        let layouts = self.layouts(output);
        if layouts.is_empty() {
            return ImagerRun {
                arguments: self.arguments(output, platform, false),
                input: String::new(),
                layouts,
            };
        }
        ImagerRun {
            arguments: vec!["-".to_owned()],
            input: self.profile(output, platform),
            layouts,
        }
    }

    /// Whether the container must be privileged. Before Talos 1.13, the imager attaches a disk
    /// image to a loop device (`pkg/imager/out.go`).
    pub fn needs_privileges(&self, output: ImagerOutput) -> bool {
        output == ImagerOutput::Disk && !self.version.at_least(1, 13)
    }

    /// The SHA-256 of the inputs, in lowercase hexadecimal.
    pub fn id(&self) -> String {
        let text = serde_json::to_string(&(ID_ENCODING_VERSION, self))
            .expect("strings and numbers serialize to JSON");
        sha256(text.as_bytes())
    }

    /// The flags of one run. `platform` is that of the output, because an installer may target a
    /// different platform than the boot image. `insecure` allows pulls over plain HTTP.
    pub fn arguments(&self, output: ImagerOutput, platform: &str, insecure: bool) -> Vec<String> {
        let mut arguments = vec![self.base_profile(output, platform)];
        let mut flag = |name: &str, value: &str| {
            arguments.push(format!("--{name}"));
            arguments.push(value.to_owned());
        };
        flag("arch", self.architecture.as_str());
        flag("platform", platform);
        if output == ImagerOutput::Installer {
            flag("base-installer-image", &self.base_installer);
        }
        for image in &self.extension_images {
            flag("system-extension-image", image);
        }
        // No version of the imager accepts META values for an installer.
        let is_installer = output == ImagerOutput::Installer;
        if self.passes_kernel_args(output) {
            for argument in &self.kernel_args {
                flag("extra-kernel-arg", argument);
            }
        }
        if !is_installer {
            for (key, value) in &self.meta {
                flag("meta", &format!("{key}={value}"));
            }
        }
        if let Some(overlay) = &self.overlay {
            flag("overlay-name", &overlay.name);
            flag("overlay-image", &overlay.image);
            for (name, value) in &overlay.options {
                flag("overlay-option", &format!("{name}={value}"));
            }
        }
        if insecure {
            arguments.push("--insecure".to_owned());
        }
        arguments
    }

    /// The name of the built-in profile that the run extends.
    fn base_profile(&self, output: ImagerOutput, platform: &str) -> String {
        let profile = match output {
            ImagerOutput::Iso => "iso",
            ImagerOutput::Installer => "installer",
            // Only `metal` has a Secure Boot profile. The `--platform` flag overrides its platform.
            ImagerOutput::Disk if self.secure_boot => "metal",
            ImagerOutput::Disk if WITHOUT_RAW_PROFILE.contains(&platform) => "metal",
            ImagerOutput::Disk => platform,
        };
        let secure = if self.secure_boot { "secureboot-" } else { "" };
        format!("{secure}{profile}")
    }

    /// Before Talos 1.10, an installer took kernel arguments from the machine configuration.
    fn passes_kernel_args(&self, output: ImagerOutput) -> bool {
        output != ImagerOutput::Installer || self.secure_boot || self.version.at_least(1, 10)
    }

    /// The name of the file that a run writes to its output directory. Some versions compress disk
    /// images differently.
    pub fn output_name(&self, output: ImagerOutput, platform: &str) -> String {
        let variant = Variant {
            version: self.version.clone(),
            platform: platform.to_owned(),
            architecture: self.architecture,
            secure_boot: self.secure_boot,
        };
        let secure = if self.secure_boot { "-secureboot" } else { "" };
        match output {
            ImagerOutput::Iso => format!("{}.iso", variant.stem()),
            ImagerOutput::Disk => format!("{}.raw.zst", variant.stem()),
            ImagerOutput::Installer => format!("installer-{}{secure}.tar", self.architecture),
        }
    }
}

/// The official imager image for `version`.
pub fn default_imager(version: &TalosVersion) -> String {
    format!("ghcr.io/siderolabs/imager:{version}")
}

/// The official base installer for `version`.
pub fn default_base_installer(version: &TalosVersion) -> String {
    let name = if version.at_least(1, 10) { "installer-base" } else { "installer" };
    format!("ghcr.io/siderolabs/{name}:{version}")
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
