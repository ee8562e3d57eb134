//! Validates the attributes of mode `imager`.

use model::Problems;

use super::content::{kernel_args, meta};
use crate::{
    config::{BuilderConfig, Config, OverlayConfig},
    imager::{self, ImagerInputs, ImagerOverlay, default_base_installer, default_imager},
    reference::{self, Variant},
    schematic::Value,
};

pub(super) fn imager(
    config: &Config,
    variant: &Variant,
    problems: &mut Problems,
) -> Option<ImagerInputs> {
    reject_factory_settings(config, problems);
    let Some(builder) = config
        .builder
        .as_ref()
        .filter(|builder| !builder.host.is_empty())
    else {
        problems.error(
            &["builder"],
            "Missing builder block",
            "The imager runs in a container on a host that the provider reaches over SSH. Add \
             builder { host = \"…\" }.",
        );
        return None;
    };
    check_images(config, builder, problems);
    kernel_args(config, problems);
    let version = variant.version.clone();
    Some(ImagerInputs {
        platform: variant.platform.clone(),
        architecture: variant.architecture,
        secure_boot: variant.secure_boot,
        imager: builder
            .imager
            .clone()
            .unwrap_or_else(|| default_imager(&version)),
        base_installer: builder
            .base_installer
            .clone()
            .unwrap_or_else(|| default_base_installer(&version)),
        extension_images: config.extension_images.clone(),
        kernel_args: config.kernel_args.clone(),
        meta: meta(config, problems)?,
        overlay: config
            .overlay
            .as_ref()
            .map(|overlay| imager_overlay(overlay, problems)),
        version,
    })
}

/// Rejects the attributes that only an Image Factory supports.
fn reject_factory_settings(config: &Config, problems: &mut Problems) {
    let content = "Use kernel_args, meta, overlay and extension_images instead.";
    for (attribute, is_set, instead) in [
        ("schematic", config.schematic.is_some(), content),
        (
            "extensions",
            !config.extensions.is_empty(),
            "Only an Image Factory can resolve extension names. List the container images in \
             extension_images instead.",
        ),
        (
            "factory_url",
            config.factory_url.is_some(),
            "The imager runs on the build host and uses no factory. Remove factory_url.",
        ),
        (
            "bootloader",
            config.bootloader.is_some(),
            "The imager has no flag that selects the bootloader. Remove bootloader.",
        ),
    ] {
        if is_set {
            let summary = format!("{attribute} requires mode \"factory\"");
            problems.error(&[attribute], summary, instead);
        }
    }
    if config.secure_boot {
        problems.error(
            &["secure_boot"],
            "Secure Boot requires mode \"factory\"",
            "This resource cannot pass signing keys to the imager. Set mode = \"factory\" to \
             have the image signed with the factory's keys.",
        );
    }
}

/// Checks the syntax of every container image reference.
fn check_images(config: &Config, builder: &BuilderConfig, problems: &mut Problems) {
    let mut images = vec![];
    for (index, image) in config.extension_images.iter().enumerate() {
        images.push((["extension_images".to_owned(), index.to_string()], image));
    }
    for (member, image) in [
        ("imager", &builder.imager),
        ("base_installer", &builder.base_installer),
    ] {
        if let Some(image) = image {
            images.push((["builder".to_owned(), member.to_owned()], image));
        }
    }
    for ([attribute, member], image) in &images {
        // The container engine runs the imager from its own image store, so the imager cannot be a
        // layout.
        let is_imager = member == "imager";
        let fault = if !is_imager && image.starts_with(imager::LAYOUT) {
            imager::layout_error(image)
        } else {
            reference::image_error(image)
        };
        if let Some(fault) = fault {
            problems.error(
                &[attribute.as_str(), member.as_str()],
                "Invalid image",
                format!("\"{image}\": {fault}"),
            );
        }
    }
}

/// Converts the overlay to imager flags. Options must be strings, and the imager reads a value that
/// starts with `@` as a file name.
fn imager_overlay(overlay: &OverlayConfig, problems: &mut Problems) -> ImagerOverlay {
    let fault = if overlay.image.starts_with(imager::LAYOUT) {
        imager::layout_error(&overlay.image)
    } else {
        reference::image_error(&overlay.image)
    };
    if let Some(fault) = fault {
        problems.error(&["overlay", "image"], "Invalid image", fault);
    }
    let mut options = Vec::new();
    for (name, value) in &overlay.options {
        let text = match value {
            Value::Text(text) => Some(text.clone()),
            Value::Bool(value) => Some(value.to_string()),
            Value::Int(number) => Some(number.to_string()),
            Value::Uint(number) => Some(number.to_string()),
            _ => None,
        };
        let text = text.filter(|text| !text.starts_with('@') && !name.starts_with('@'));
        match text {
            Some(text) => options.push((name.clone(), text)),
            None => {
                problems.error(
                &["overlay", "options"],
                "Invalid overlay option",
                format!(
                    "Option {name} must be a single string, and neither its name nor its value may \
                 start with \"@\"."
                ),
            );
            }
        }
    }
    ImagerOverlay {
        image: overlay.image.clone(),
        name: overlay.name.clone(),
        options,
    }
}
