//! Validates the attributes of mode `imager`.

use model::Diagnostics;

use super::content::{kernel_args, meta};
use crate::{
    config::{BuilderConfig, Config, OverlayConfig},
    imager::{self, ImagerInputs, ImagerOverlay, default_base_installer, default_imager},
    reference::{self, Variant},
};

pub(super) fn imager(
    config: &Config,
    variant: &Variant,
    diagnostics: &mut Diagnostics,
) -> Option<ImagerInputs> {
    reject_factory_settings(config, diagnostics);
    let Some(builder) =
        config.builder.known().filter(|builder| !builder.host.or_default().is_empty())
    else {
        diagnostics.error(
            Config::BUILDER,
            "Missing builder block",
            "The imager runs in a container on a host that the provider reaches over SSH. Add \
             builder { host = \"…\" }.",
        );
        return None;
    };
    check_images(config, builder, diagnostics);
    kernel_args(config, diagnostics);
    let version = variant.version.clone();
    Some(ImagerInputs {
        platform: variant.platform.clone(),
        architecture: variant.architecture,
        secure_boot: variant.secure_boot,
        imager: builder.imager.cloned().unwrap_or_else(|| default_imager(&version)),
        base_installer: builder
            .base_installer
            .cloned()
            .unwrap_or_else(|| default_base_installer(&version)),
        extension_images: config.extension_images.to_vec(),
        kernel_args: config.kernel_args.to_vec(),
        meta: meta(config, diagnostics)?,
        overlay: config.overlay.known().map(|overlay| imager_overlay(overlay, diagnostics)),
        version,
    })
}

/// Rejects the attributes that only an Image Factory supports.
fn reject_factory_settings(config: &Config, diagnostics: &mut Diagnostics) {
    let content = "Use kernel_args, meta, overlay and extension_images instead.";
    for (attribute, is_set, instead) in [
        (Config::SCHEMATIC, !config.schematic.is_null(), content),
        (
            Config::EXTENSIONS,
            !config.extensions.to_vec().is_empty(),
            "Only an Image Factory can resolve extension names. List the container images in \
             extension_images instead.",
        ),
        (
            Config::FACTORY_URL,
            !config.factory_url.is_null(),
            "The imager runs on the build host and uses no factory. Remove factory_url.",
        ),
        (
            Config::BOOTLOADER,
            !config.bootloader.is_null(),
            "The imager has no flag that selects the bootloader. Remove bootloader.",
        ),
    ] {
        if is_set {
            let summary = format!("{attribute} requires mode \"factory\"");
            diagnostics.error(attribute, summary, instead);
        }
    }
    if config.secure_boot.is_true() {
        diagnostics.error(
            Config::SECURE_BOOT,
            "Secure Boot requires mode \"factory\"",
            "This resource cannot pass signing keys to the imager. Set mode = \"factory\" to have \
             the image signed with the factory's keys.",
        );
    }
}

/// Checks the syntax of every container image reference.
fn check_images(config: &Config, builder: &BuilderConfig, diagnostics: &mut Diagnostics) {
    let mut check = |path, image: &str, find_fault: fn(&str) -> Option<String>| {
        if let Some(fault) = find_fault(image) {
            diagnostics.error(path, "Invalid image", format!("\"{image}\": {fault}"));
        }
    };
    for (index, image) in config.extension_images.indexed() {
        check(Config::EXTENSION_IMAGES.index(index), image, input_error);
    }
    // The container engine runs the imager from its own image store, so the imager cannot be a
    // layout.
    if let Some(image) = builder.imager.known() {
        check(Config::BUILDER.member(BuilderConfig::IMAGER), image, reference::image_error);
    }
    if let Some(image) = builder.base_installer.known() {
        check(Config::BUILDER.member(BuilderConfig::BASE_INSTALLER), image, input_error);
    }
}

/// Why the imager cannot read `image`, which is a reference or an OCI layout.
fn input_error(image: &str) -> Option<String> {
    if image.starts_with(imager::LAYOUT_PREFIX) {
        imager::layout_error(image)
    } else {
        reference::image_error(image)
    }
}

/// Converts the overlay to imager flags. The imager reads a value that starts with `@` as a file
/// name.
fn imager_overlay(overlay: &OverlayConfig, diagnostics: &mut Diagnostics) -> ImagerOverlay {
    let image = overlay.image.or_default();
    if let Some(fault) = input_error(&image) {
        diagnostics.error(Config::OVERLAY.member(OverlayConfig::IMAGE), "Invalid image", fault);
    }
    let mut options = Vec::new();
    for (name, text) in overlay.options.to_map() {
        if text.starts_with('@') || name.starts_with('@') {
            diagnostics.error(
                Config::OVERLAY.member(OverlayConfig::OPTIONS),
                "Invalid overlay option",
                format!(
                    "Option {name} must be a single string, and neither its name nor its value \
                     may start with \"@\"."
                ),
            );
        } else {
            options.push((name, text));
        }
    }
    ImagerOverlay { image, name: overlay.name.or_default(), options }
}
