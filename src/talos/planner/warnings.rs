//! Checks for settings that have no effect or that produce an image that cannot boot.

use model::Diagnostics;

use super::{
    config::{BuilderConfig, Config, InstallerConfig},
    desired::{Desired, Source},
    file::Format,
    release,
    schematic::Bootloader,
};

/// Adds warnings for probable mistakes, and errors for content that cannot boot.
pub(super) fn config(config: &Config, desired: &Desired, diagnostics: &mut Diagnostics) {
    if let Some(kubernetes) = &desired.kubernetes
        && let Some(mismatch) = release::mismatch(&desired.variant.version, kubernetes)
    {
        diagnostics.warning(
            Config::KUBERNETES_VERSION,
            "Incompatible Talos and Kubernetes versions",
            mismatch,
        );
    }
    kernel_args(config, desired, diagnostics);
    bootloader(desired, diagnostics);
    ineffective_content(config, desired, diagnostics);
    installer(config, desired, diagnostics);
    unpublished_build(desired, diagnostics);
}

/// Warns if a build could be lost, because neither a registry nor a local file keeps it.
fn unpublished_build(desired: &Desired, diagnostics: &mut Diagnostics) {
    let is_kept = desired.artifact.is_some() || desired.local_file.is_some();
    if matches!(desired.source, Source::Imager(_)) && !desired.targets.is_empty() && !is_kept {
        diagnostics.warning(
            Config::ARTIFACT_REPOSITORY,
            "The image is kept on Proxmox storages only",
            "An image cannot be downloaded from a storage, and no two builds have the same bytes. \
             If a file is lost or a node is added, the image is rebuilt and replaced on every \
             storage. Set artifact_repository or local_file to keep it.",
        );
    }
}

fn kernel_args(config: &Config, desired: &Desired, diagnostics: &mut Diagnostics) {
    let platform = &desired.variant.platform;
    let (arguments, is_raw) = match &desired.source {
        Source::Factory { schematic, .. } if !config.schematic.is_null() => {
            (schematic.kernel_args.clone(), true)
        }
        _ => (config.kernel_args.to_vec(), false),
    };
    for (index, argument) in arguments.iter().enumerate() {
        let place = || {
            if is_raw { Config::SCHEMATIC.into() } else { Config::KERNEL_ARGS.index(index) }
        };
        if let Some(other) = argument.strip_prefix("talos.platform=") {
            if other == platform {
                diagnostics.warning(
                    place(),
                    "Redundant talos.platform argument",
                    format!(
                        "Images for platform {platform} already set this argument. Remove \
                         {argument}."
                    ),
                );
            } else {
                diagnostics.error(
                    place(),
                    "talos.platform conflicts with platform",
                    format!(
                        "{argument} would override the image's platform, {platform}, so the node \
                         would ignore that platform's metadata, such as its IP address. Remove \
                         the argument, or change platform."
                    ),
                );
            }
        }
        // Any other value matches the default and is harmless.
        if argument == "talos.unified_cgroup_hierarchy=0" && desired.variant.version.at_least(1, 11)
        {
            diagnostics.warning(
                place(),
                "Kernel argument has no effect",
                "Talos 1.11 and later always use the unified cgroup hierarchy, and only log this \
                 argument. Removing it still changes the image ID.",
            );
        }
    }
}

fn bootloader(desired: &Desired, diagnostics: &mut Diagnostics) {
    let Source::Factory { schematic, .. } = &desired.source else {
        return;
    };
    let chosen = schematic.bootloader;
    let is_grub = matches!(chosen, Bootloader::Grub | Bootloader::DualBoot);
    if desired.variant.secure_boot && is_grub {
        diagnostics.error(
            Config::BOOTLOADER,
            "Secure Boot requires sd-boot",
            format!(
                "Secure Boot images boot with sd-boot, because {} cannot be verified. Set \
                 bootloader to sd-boot, or remove it.",
                chosen.as_str()
            ),
        );
    }
    let version = &desired.variant.version;
    let has_effect = match desired.format {
        Format::Iso => version.at_least(1, 12),
        Format::Qcow2 | Format::Raw => true,
        Format::None => false,
    };
    if chosen != Bootloader::Automatic && !has_effect {
        diagnostics.warning(
            Config::BOOTLOADER,
            "bootloader has no effect",
            "It applies only to disk images, and to ISOs since Talos 1.12. It still changes the \
             schematic ID.",
        );
    }
    if schematic.overlay.name.is_empty() || version.at_least(1, 7) {
        return;
    }
    diagnostics.error(
        Config::OVERLAY,
        "Overlays not supported",
        "Overlays require Talos 1.7 or later.",
    );
}

/// Warns if kernel arguments or META values do not end up in the configured outputs.
fn ineffective_content(config: &Config, desired: &Desired, diagnostics: &mut Diagnostics) {
    let (has_arguments, has_meta) = match &desired.source {
        Source::Factory { schematic, .. } => {
            (!schematic.kernel_args.is_empty(), !schematic.meta.is_empty())
        }
        Source::Imager(inputs) => (!inputs.kernel_args.is_empty(), !inputs.meta.is_empty()),
        Source::Copy(_) => return,
    };
    let at = |attribute| {
        if config.schematic.is_null() { attribute } else { Config::SCHEMATIC }
    };
    let in_installer = desired.variant.secure_boot || desired.variant.version.at_least(1, 10);
    if has_arguments && !in_installer {
        let effect = if desired.has_image() {
            "The arguments apply to the boot image but are lost after installation"
        } else {
            "The arguments have no effect"
        };
        diagnostics.warning(
            at(Config::KERNEL_ARGS),
            "The installer ignores kernel arguments",
            format!(
                "{effect}. Before Talos 1.10, the installer reads them from \
                 machine.install.extraKernelArgs in the machine configuration."
            ),
        );
    }
    if has_meta && !desired.has_image() {
        diagnostics.warning(
            at(Config::META),
            "meta has no effect",
            "Only boot images contain META values, and image_format is \"none\".",
        );
    }
}

fn installer(config: &Config, desired: &Desired, diagnostics: &mut Diagnostics) {
    let version = &desired.variant.version;
    let image = &desired.variant.platform;
    // With the imager, the user deliberately builds an installer for that platform. A factory's
    // installer for another platform is more likely a mistake.
    if let Some(installer) = &desired.installer
        && matches!(desired.source, Source::Factory { .. })
        && installer.platform != *image
        && desired.has_image()
        && version.at_least(1, 10)
    {
        diagnostics.warning(
            Config::INSTALLER.member(InstallerConfig::PLATFORM),
            "Image and installer have different platforms",
            format!(
                "Since Talos 1.10, the installer sets the platform. A node that boots the {image} \
                 image and installs the {} installer no longer reads {image} metadata, such as \
                 its hostname and addresses. Configure its network in the machine configuration, \
                 or remove installer.platform.",
                installer.platform
            ),
        );
    }
    let Source::Imager(inputs) = &desired.source else {
        return;
    };
    let builder = config.builder.known();
    let has_base = builder.is_some_and(|builder| !builder.base_installer.is_null());
    if has_base && desired.installer.is_none() {
        diagnostics.warning(
            Config::BUILDER.member(BuilderConfig::BASE_INSTALLER),
            "base_installer has no effect",
            "It is used only to build an installer, and there is no installer block.",
        );
    }
    let tag = inputs.imager.split('@').next().unwrap_or_default();
    let tag = tag.rsplit_once(':').map_or("", |(_, tag)| tag);
    let has_other_version =
        release::TalosVersion::parse(tag).is_ok_and(|tagged| tagged != *version);
    if has_other_version {
        diagnostics.warning(
            Config::BUILDER.member(BuilderConfig::IMAGER),
            "Imager version differs from talos_version",
            format!(
                "The imager determines the kernel in the image. {} builds Talos {tag}, but \
                 talos_version is {version}.",
                inputs.imager
            ),
        );
    }
}
