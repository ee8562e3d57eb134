//! Validates the destinations and the file name of an image.

use std::collections::BTreeMap;

use model::{Diagnostics, List};
use planning::config::suggestion::nearest;

use crate::{
    config::{Common, Config, InstallerConfig, ProxmoxConfig},
    desired::{Desired, Installer, Source, StorageTarget, Tagged, Transfer},
    file::{self, Format},
    platform::{PLATFORMS, Platform},
    reference::{self, Variant},
};

pub(super) fn file_name(
    name: Option<&str>,
    format: Format,
    diagnostics: &mut Diagnostics,
) -> Option<String> {
    let name = name?;
    if format == Format::None {
        diagnostics.error(
            Common::FILE_NAME,
            "No image to name",
            "With image_format = \"none\" there is no image file. Remove file_name.",
        );
    } else if let Some(fault) = file::name_error(name, format) {
        diagnostics.error(Common::FILE_NAME, "Invalid file name", fault);
    }
    Some(name.to_owned())
}

pub(super) fn installer(
    config: &InstallerConfig,
    variant: &Variant,
    short_id: &str,
    diagnostics: &mut Diagnostics,
) -> Option<Installer> {
    let repository = config.repository.or_default();
    if let Some(fault) = reference::repository_error(&repository) {
        diagnostics.error(
            Config::INSTALLER.member(InstallerConfig::REPOSITORY),
            "Invalid repository",
            fault,
        );
    }
    let platform = config.platform.as_deref().unwrap_or(&variant.platform);
    if Platform::find(platform).is_none() {
        let near = nearest(platform, PLATFORMS.iter().map(|known| known.name))
            .map_or_default(|near| format!(" Did you mean \"{near}\"?"));
        diagnostics.error(
            Config::INSTALLER.member(InstallerConfig::PLATFORM),
            "Invalid platform",
            format!("\"{platform}\" is not a Talos platform.{near}"),
        );
        return None;
    }
    let tag =
        config.tag.cloned().unwrap_or_else(|| reference::default_tag(variant, platform, short_id));
    if let Some(fault) = reference::tag_error(&tag) {
        diagnostics.error(Config::INSTALLER.member(InstallerConfig::TAG), "Invalid tag", fault);
    }
    Some(Installer {
        place: Tagged { repository, tag },
        platform: platform.to_owned(),
        overwrite_tag: config.overwrite_tag.is_true(),
    })
}

pub(super) fn check_repository(repository: &str, diagnostics: &mut Diagnostics) {
    if let Some(fault) = reference::repository_error(repository) {
        diagnostics.error(Config::ARTIFACT_REPOSITORY, "Invalid repository", fault);
    }
}

pub(super) fn targets(
    blocks: &List<ProxmoxConfig>,
    diagnostics: &mut Diagnostics,
) -> Option<Vec<StorageTarget>> {
    let before = diagnostics.0.len();
    let mut nodes: BTreeMap<&str, String> = BTreeMap::new();
    let mut targets: Vec<StorageTarget> = Vec::new();
    for (index, config) in blocks.indexed() {
        let at = |name| ProxmoxConfig::path(index, name);
        let storage = config.storage.or_default();
        if !file::is_storage(&storage) {
            diagnostics.error(
                at(ProxmoxConfig::STORAGE),
                "Invalid storage",
                format!("\"{storage}\" is not a valid storage ID, such as local."),
            );
        }
        if config.nodes.to_vec().is_empty() {
            diagnostics.error(
                at(ProxmoxConfig::NODES),
                "No nodes listed",
                "List the nodes that use the image, even for a shared storage. Each node gets an \
                 entry in talos_image_file_ids.",
            );
        }
        for node in config.nodes.elements() {
            if !file::is_node(node) {
                diagnostics.error(
                    at(ProxmoxConfig::NODES),
                    "Invalid node",
                    format!(
                        "\"{node}\" is not a valid node name. Use the name without a domain, such \
                         as pve01."
                    ),
                );
            }
            if let Some(storage) = nodes.insert(node, storage.clone()) {
                let detail = if targets.iter().any(|other| other.nodes.contains(node)) {
                    format!(
                        "{node} already receives the image on storage {storage}. A node may \
                         appear in only one proxmox block, because talos_image_file_ids has one \
                         ID per node."
                    )
                } else {
                    format!("{node} is listed more than once.")
                };
                diagnostics.error(at(ProxmoxConfig::NODES), "Duplicate node", detail);
            }
        }
        let transfer = config.transfer.as_deref().unwrap_or("upload");
        let transfer = match transfer {
            "upload" => Transfer::Upload,
            "download" => Transfer::Download,
            other => {
                diagnostics.error(
                    at(ProxmoxConfig::TRANSFER),
                    "Invalid transfer",
                    format!("\"{other}\" is not one of upload, download."),
                );
                Transfer::Upload
            }
        };
        targets.push(StorageTarget { storage, nodes: config.nodes.to_vec(), transfer });
    }
    let has_new_errors = diagnostics.0[before..].iter().any(model::Diagnostic::is_error);
    (!has_new_errors).then_some(targets)
}

/// Checks that the image can be delivered to every destination.
pub(super) fn check_destinations(desired: &Desired, diagnostics: &mut Diagnostics) {
    let is_imager = matches!(desired.source, Source::Imager(_));
    for (attribute, is_set) in [
        (Common::PROXMOX, !desired.targets.is_empty()),
        (Common::LOCAL_FILE, desired.local_file.is_some()),
        (Config::ARTIFACT_REPOSITORY, desired.artifact.is_some()),
    ] {
        if is_set && !desired.has_image() {
            diagnostics.error(
                attribute,
                "No image to store",
                format!("With image_format = \"none\" there is no image file. Remove {attribute}."),
            );
        }
    }
    if let Some(path) = &desired.local_file {
        local_file(path, diagnostics);
    }
    if is_imager {
        imager_destinations(desired, diagnostics);
    }
    for (index, target) in desired.targets.iter().enumerate() {
        if target.transfer != Transfer::Download {
            continue;
        }
        if desired.image_url().is_none() {
            diagnostics.error(
                ProxmoxConfig::path(index, ProxmoxConfig::TRANSFER),
                "No URL to download from",
                "A node can download only images from an Image Factory. Remove transfer to upload \
                 the image instead.",
            );
        }
        if desired.format == Format::Raw {
            diagnostics.error(
                ProxmoxConfig::path(index, ProxmoxConfig::TRANSFER),
                "Nodes cannot download raw images",
                "The factory serves raw images compressed. Set transfer = \"upload\", which \
                 decompresses the image first, or use image_format = \"qcow2\".",
            );
        }
    }
}

pub(super) fn local_file(path: &str, diagnostics: &mut Diagnostics) {
    let name = path.rsplit('/').next().unwrap_or_default();
    if ["", ".", ".."].contains(&name.trim()) {
        diagnostics.error(
            Common::LOCAL_FILE,
            "Invalid path",
            format!("\"{path}\" does not end with a file name."),
        );
    } else if !path.starts_with('/') {
        diagnostics.warning(
            Common::LOCAL_FILE,
            "The path is relative",
            format!(
                "{path} is resolved in the working directory, which Terragrunt deletes with its \
                 cache, and ~ is not expanded. Use an absolute path: see abspath() and \
                 pathexpand()."
            ),
        );
    }
}

fn imager_destinations(desired: &Desired, diagnostics: &mut Diagnostics) {
    if desired.format == Format::Qcow2 {
        diagnostics.error(
            Config::IMAGE_FORMAT,
            "The imager cannot build qcow2 images",
            "Set image_format to \"iso\" or \"raw\", or set mode = \"factory\".",
        );
    }
    if desired.format == Format::Raw && !desired.variant.version.at_least(1, 8) {
        diagnostics.error(
            Config::IMAGE_FORMAT,
            "Raw images require Talos 1.8 or later in mode \"imager\"",
            "Older imagers compress raw images with xz, which Proxmox cannot use. Set \
             image_format = \"iso\", set mode = \"factory\", or upgrade Talos.",
        );
    }
    let has_destination =
        desired.artifact.is_some() || desired.local_file.is_some() || !desired.targets.is_empty();
    if desired.has_image() && !has_destination {
        diagnostics.error(
            Config::ARTIFACT_REPOSITORY,
            "The image has no destination",
            "The build host does not keep what it builds. Set artifact_repository, local_file or \
             a proxmox block, or set image_format = \"none\" to build only an installer.",
        );
    }
    if !desired.has_image() && desired.installer.is_none() {
        diagnostics.error(
            Config::INSTALLER,
            "Nothing to build",
            "Add an installer block, or set image_format to a value other than \"none\".",
        );
    }
}
