//! What is allowed and yet probably not what was meant, and combinations that cannot boot.

use super::{
    config::Config,
    desired::{Desired, Source},
    file::Format,
    release,
    schematic::Bootloader,
};
use crate::problem::Problems;

/// Collects warnings about a configuration that can be fulfilled, and errors about content that cannot boot.
pub(super) fn config(config: &Config, desired: &Desired, problems: &mut Problems) {
    if let Some(kubernetes) = &desired.kubernetes
        && let Some(mismatch) = release::mismatch(&desired.variant.version, kubernetes)
    {
        problems.warning(
            &["kubernetes_version"],
            "The versions do not fit each other",
            mismatch,
        );
    }
    kernel_args(config, desired, problems);
    bootloader(desired, problems);
    reach(config, desired, problems);
    installer(config, desired, problems);
    unpublished_build(desired, problems);
}

/// Warns if a build could be lost, because neither a registry nor a local file keeps it.
fn unpublished_build(desired: &Desired, problems: &mut Problems) {
    let is_kept = desired.artifact.is_some() || desired.local_file.is_some();
    if matches!(desired.source, Source::Imager(_)) && !desired.targets.is_empty() && !is_kept {
        problems.warning(
            &["artifact_repository"],
            "The image is kept on Proxmox storages only",
            "An image cannot be downloaded from a storage, and no two builds have the same bytes. If a file is \
             lost or a node is added, the image is rebuilt and replaced on every storage. Set artifact_repository \
             or local_file to keep it.",
        );
    }
}

/// Arguments with the place where the user wrote them.
fn arguments<'a>(config: &'a Config, desired: &'a Desired) -> Vec<([String; 2], &'a String)> {
    match &desired.source {
        Source::Factory { schematic, .. } if config.schematic.is_some() => schematic
            .kernel_args
            .iter()
            .map(|argument| (["schematic".to_owned(), String::new()], argument))
            .collect(),
        _ => config
            .kernel_args
            .iter()
            .enumerate()
            .map(|(index, argument)| (["kernel_args".to_owned(), index.to_string()], argument))
            .collect(),
    }
}

fn kernel_args(config: &Config, desired: &Desired, problems: &mut Problems) {
    let platform = &desired.variant.platform;
    for ([attribute, index], argument) in arguments(config, desired) {
        let whole = [attribute.as_str(), index.as_str()];
        let place = if index.is_empty() {
            &whole[..1]
        } else {
            &whole[..]
        };
        if let Some(other) = argument.strip_prefix("talos.platform=") {
            if other == platform {
                problems.warning(
                    place,
                    "talos.platform is set already",
                    format!("Images of platform {platform} say so themselves: remove {argument}."),
                );
            } else {
                problems.error(
                    place,
                    "talos.platform contradicts the platform",
                    format!(
                        "{argument} would overwrite the {platform} of the image: the node would not \
                         read what it is given there, such as its address. Remove it, or set platform."
                    ),
                );
            }
        }
        // What it is set to otherwise holds anyway: that is harmless.
        if argument == "talos.unified_cgroup_hierarchy=0" && desired.variant.version.at_least(1, 11)
        {
            problems.warning(
                place,
                "An argument without effect",
                "From Talos 1.11 on there is one hierarchy of control groups, and a node only logs that \
                 this asks for another. It is part of the id all the same: without it, the image has \
                 another one.",
            );
        }
    }
}

fn bootloader(desired: &Desired, problems: &mut Problems) {
    let Source::Factory { schematic, .. } = &desired.source else {
        return;
    };
    let chosen = schematic.bootloader;
    let is_grub = matches!(chosen, Bootloader::Grub | Bootloader::DualBoot);
    if desired.variant.secure_boot && is_grub {
        problems.error(
            &["bootloader"],
            "Secure boot needs sd-boot",
            format!(
                "Images with secure boot are started by sd-boot; {} cannot be verified.",
                chosen.as_str()
            ),
        );
    }
    let version = &desired.variant.version;
    let reaches = match desired.format {
        Format::Iso => version.at_least(1, 12),
        Format::Qcow2 | Format::Raw => true,
        Format::None => false,
    };
    if chosen != Bootloader::Automatic && !reaches {
        problems.warning(
            &["bootloader"],
            "The boot loader reaches nothing",
            "It is chosen for disk images, and for ISOs from Talos 1.12 on. It is part of the id all \
             the same.",
        );
    }
    if schematic.overlay.name.is_empty() || version.at_least(1, 7) {
        return;
    }
    problems.error(
        &["overlay"],
        "No overlays in this version",
        "Overlays came with Talos 1.7.",
    );
}

/// Whether arguments and META get into anything that is wanted.
fn reach(config: &Config, desired: &Desired, problems: &mut Problems) {
    let (has_arguments, has_meta) = match &desired.source {
        Source::Factory { schematic, .. } => (
            !schematic.kernel_args.is_empty(),
            !schematic.meta.is_empty(),
        ),
        Source::Imager(inputs) => (!inputs.kernel_args.is_empty(), !inputs.meta.is_empty()),
        Source::Copy(_) => return,
    };
    let at = |attribute| {
        if config.schematic.is_some() {
            ["schematic"]
        } else {
            [attribute]
        }
    };
    let in_installer = desired.variant.secure_boot || desired.variant.version.at_least(1, 10);
    if has_arguments && !in_installer {
        let where_to = if desired.has_image() {
            "They are in the image, and gone after the installation"
        } else {
            "They reach nothing"
        };
        problems.warning(
            &at("kernel_args"),
            "Arguments of the kernel are not in the installer",
            format!(
                "{where_to}: before Talos 1.10 an installer takes them from machine.install.\
                 extraKernelArgs of the machine configuration."
            ),
        );
    }
    if has_meta && !desired.has_image() {
        problems.warning(
            &at("meta"),
            "META reaches nothing",
            "Only images hold META, installers do not, and image_format is \"none\".",
        );
    }
}

fn installer(config: &Config, desired: &Desired, problems: &mut Problems) {
    let version = &desired.variant.version;
    let image = &desired.variant.platform;
    // With the imager, the named platform chooses what is built. From a factory comes an installer
    // not otherwise made for these machines.
    if let Some(installer) = &desired.installer
        && matches!(desired.source, Source::Factory { .. })
        && installer.platform != *image
        && desired.has_image()
        && version.at_least(1, 10)
    {
        problems.warning(
            &["installer", "platform"],
            "Image and installer are of different platforms",
            format!(
                "From Talos 1.10 on the installer fixes the platform: a node that boots the {image} \
                 image and is installed with the {} installer reads no {image} data (host name, \
                 addresses) after the installation. Put its network into the machine configuration, \
                 or leave installer.platform out.",
                installer.platform
            ),
        );
    }
    let Source::Imager(inputs) = &desired.source else {
        return;
    };
    let builder = config.builder.as_ref();
    let has_base = builder.is_some_and(|builder| builder.base_installer.is_some());
    if has_base && desired.installer.is_none() {
        problems.warning(
            &["builder", "base_installer"],
            "The base installer reaches nothing",
            "Only an installer is made from it, and there is no installer block.",
        );
    }
    let tag = inputs.imager.split('@').next().unwrap_or_default();
    let tag = tag.rsplit_once(':').map_or("", |(_, tag)| tag);
    let is_other = release::TalosVersion::parse(tag).is_ok_and(|tagged| tagged != *version);
    if is_other {
        problems.warning(
            &["builder", "imager"],
            "The imager is of another version",
            format!(
                "The imager decides which kernel is in the image: {} makes Talos {tag}, while \
                 talos_version is {version}.",
                inputs.imager
            ),
        );
    }
}
