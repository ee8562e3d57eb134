//! Validates the attributes that determine the content of an image.

use std::collections::BTreeMap;

use model::Problems;

use super::one_of;
use crate::{
    config::Config,
    desired::Source,
    extension,
    platform::{Architecture, PLATFORMS, Platform},
    reference::{FactoryUrl, PUBLIC_FACTORY, Variant},
    release::TalosVersion,
    schematic::{Bootloader, Meta, Overlay, Schematic, SchematicId},
};

pub(super) fn variant(config: &Config, problems: &mut Problems) -> Option<Variant> {
    let version = TalosVersion::parse(&config.talos_version)
        .map_err(|error| {
            problems.error(&["talos_version"], "Invalid version", format!("{error}."));
        })
        .ok();
    let platforms = PLATFORMS.map(|known| known.name);
    let platform = config.platform.as_deref().unwrap_or("nocloud");
    let platform = one_of("platform", platform, &platforms, problems);
    let architectures = Architecture::ALL.map(Architecture::as_str);
    let architecture = config.architecture.as_deref().unwrap_or("amd64");
    let architecture = one_of("architecture", architecture, &architectures, problems);
    let variant = Variant {
        version: version?,
        platform: platform?.to_owned(),
        architecture: Architecture::parse(architecture?)?,
        secure_boot: config.secure_boot,
    };
    let known = Platform::find(&variant.platform)?;
    if let Some(fault) =
        known.unsupported_reason(&variant.version, variant.architecture, config.secure_boot)
    {
        problems.error(&["platform"], "Unsupported platform", fault);
    }
    if config.secure_boot && !variant.version.at_least(1, 5) {
        problems.error(
            &["secure_boot"],
            "Secure Boot not supported",
            "Secure Boot requires Talos 1.5 or later.",
        );
    }
    Some(variant)
}

pub(super) fn factory(config: &Config, problems: &mut Problems) -> Option<Source> {
    for (attribute, is_set) in [
        ("extension_images", !config.extension_images.is_empty()),
        ("builder", config.builder.is_some()),
    ] {
        if is_set {
            problems.error(
                &[attribute],
                format!("{attribute} requires mode \"imager\""),
                "An Image Factory runs the build itself and supports only official extensions. \
                 Set mode = \"imager\", or remove this setting.",
            );
        }
    }
    let text = config
        .factory_url
        .as_deref()
        .or(config.default_factory_url.as_deref())
        .unwrap_or(PUBLIC_FACTORY);
    let url = FactoryUrl::parse(text);
    if url.is_none() {
        // The URL may contain a password.
        let shown = text.rsplit_once('@').map_or(text, |(_, host)| host);
        problems.error(
            &["factory_url"],
            "Invalid URL",
            format!(
                "\"{shown}\" must consist of only a scheme and a host, such as \
                 {PUBLIC_FACTORY}. Set credentials in the provider's factory block."
            ),
        );
    }
    let schematic = match &config.schematic {
        Some(yaml) => raw_schematic(config, yaml, problems),
        None => written_schematic(config, problems),
    }?;
    let id = config
        .server_id
        .as_deref()
        .and_then(SchematicId::parse)
        .unwrap_or_else(|| schematic.id());
    Some(Source::Factory {
        url: url?,
        schematic,
        id,
    })
}

fn raw_schematic(config: &Config, yaml: &str, problems: &mut Problems) -> Option<Schematic> {
    for (attribute, is_set) in [
        ("extensions", !config.extensions.is_empty()),
        ("kernel_args", !config.kernel_args.is_empty()),
        ("meta", !config.meta.is_empty()),
        ("bootloader", config.bootloader.is_some()),
        ("overlay", config.overlay.is_some()),
    ] {
        if is_set {
            problems.error(
                &[attribute],
                format!("{attribute} conflicts with schematic"),
                format!(
                    "The schematic defines the entire image. Move {attribute} into the schematic, \
                 or remove one of the two."
                ),
            );
        }
    }
    match Schematic::parse(yaml) {
        Ok(schematic) => Some(schematic),
        Err(error) => {
            for fault in error.0 {
                let end = if fault.message.ends_with('?') {
                    ""
                } else {
                    "."
                };
                let detail = format!("{fault}{end}");
                problems.error(&["schematic"], "Invalid schematic", detail);
            }
            None
        }
    }
}

fn written_schematic(config: &Config, problems: &mut Problems) -> Option<Schematic> {
    for (index, name) in config.extensions.iter().enumerate() {
        let place = ["extensions", &index.to_string()];
        if !extension::is_name(name) {
            problems.error(
                &place,
                "Invalid extension name",
                format!(
                    "\"{name}\" is not an extension name such as siderolabs/qemu-guest-agent. \
                     To use a container image, set mode = \"imager\" and list it in \
                     extension_images."
                ),
            );
        }
        if config.extensions[..index].contains(name) {
            problems.error(
                &place,
                "Duplicate extension",
                format!(
                    "\"{name}\" is listed more than once, which would give the same image a \
                     different schematic ID. Remove the duplicate."
                ),
            );
        }
    }
    kernel_args(config, problems);
    let meta = meta(config, problems);
    let overlay = config.overlay.as_ref().map(|overlay| {
        for (member, text) in [("image", &overlay.image), ("name", &overlay.name)] {
            if text.is_empty() {
                problems.error(
                    &["overlay", member],
                    "Incomplete overlay",
                    "An overlay requires both image and name.",
                );
            }
        }
        Overlay {
            image: overlay.image.clone(),
            name: overlay.name.clone(),
            options: overlay.options.clone().into_iter().collect(),
        }
    });
    Some(Schematic {
        overlay: overlay.unwrap_or_default(),
        kernel_args: config.kernel_args.clone(),
        meta: meta?
            .into_iter()
            .map(|(key, value)| Meta { key, value })
            .collect(),
        extensions: config.extensions.clone(),
        bootloader: bootloader(config, problems)?,
        ..Schematic::default()
    })
}

fn bootloader(config: &Config, problems: &mut Problems) -> Option<Bootloader> {
    let Some(text) = config.bootloader.as_deref() else {
        return Some(Bootloader::Automatic);
    };
    let known: Vec<&str> = Bootloader::ALL[1..]
        .iter()
        .map(|known| known.as_str())
        .collect();
    let found = one_of("bootloader", text, &known, problems)?;
    Bootloader::ALL
        .into_iter()
        .find(|known| known.as_str() == found)
}

pub(super) fn kernel_args(config: &Config, problems: &mut Problems) {
    for (index, argument) in config.kernel_args.iter().enumerate() {
        if argument.is_empty() || argument.contains(char::is_whitespace) {
            problems.error(
                &["kernel_args", &index.to_string()],
                "Invalid kernel argument",
                "A kernel argument must not be empty or contain whitespace. Use one list \
                 element for each argument.",
            );
        }
    }
}

/// Sorts META values by numeric key, so that 9 precedes 10 in the schematic.
pub(super) fn meta(config: &Config, problems: &mut Problems) -> Option<Vec<(u8, String)>> {
    let mut found = BTreeMap::new();
    for (key, value) in &config.meta {
        match key.parse::<u8>() {
            Ok(number) if number.to_string() == *key => {
                found.insert(number, value.clone());
            }
            _ => {
                problems.error(
                    &["meta", key],
                    "Invalid META key",
                    format!("\"{key}\" is not a number from 0 to 255, such as \"10\"."),
                );
            }
        }
    }
    (found.len() == config.meta.len()).then(|| found.into_iter().collect())
}
