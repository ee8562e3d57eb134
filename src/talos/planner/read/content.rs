//! Validates the attributes that determine the content of an image.

use std::collections::BTreeMap;

use model::Diagnostics;
use planning::config::endpoint::check_base;

use super::one_of;
use crate::{
    config::{Config, OverlayConfig},
    desired::Source,
    extension,
    platform::{Architecture, PLATFORMS, Platform},
    reference::{FactoryUrl, PUBLIC_FACTORY, Variant},
    release::TalosVersion,
    schematic::{Bootloader, Meta, Overlay, Schematic, SchematicId, Value},
};

/// What an image depends on besides the resource's configuration.
#[derive(Clone, Debug, Default)]
pub struct FactoryInputs {
    /// The factory URL from the provider block.
    pub default_url: Option<String>,
    /// The schematic ID that the factory returned. A factory with accounts assigns a different ID
    /// than the one computed locally.
    pub server_id: Option<String>,
}

pub(super) fn variant(config: &Config, diagnostics: &mut Diagnostics) -> Option<Variant> {
    let version = TalosVersion::parse(&config.talos_version.or_default())
        .map_err(|error| {
            diagnostics.error(Config::TALOS_VERSION, "Invalid version", format!("{error}."));
        })
        .ok();
    let platforms = PLATFORMS.map(|known| known.name);
    let platform = config.platform.as_deref().unwrap_or("nocloud");
    let platform = one_of(Config::PLATFORM, platform, &platforms, diagnostics);
    let architectures = Architecture::ALL.map(Architecture::as_str);
    let architecture = config.architecture.as_deref().unwrap_or("amd64");
    let architecture = one_of(Config::ARCHITECTURE, architecture, &architectures, diagnostics);
    let variant = Variant {
        version: version?,
        platform: platform?.to_owned(),
        architecture: Architecture::parse(architecture?)?,
        secure_boot: config.secure_boot.is_true(),
    };
    if config.architecture.is_unknown() {
        return None;
    }
    let known = Platform::find(&variant.platform)?;
    if let Some(fault) =
        known.unsupported_reason(&variant.version, variant.architecture, variant.secure_boot)
    {
        diagnostics.error(Config::PLATFORM, "Unsupported platform", fault);
    }
    if variant.secure_boot && !variant.version.at_least(1, 5) {
        diagnostics.error(
            Config::SECURE_BOOT,
            "Secure Boot not supported",
            "Secure Boot requires Talos 1.5 or later.",
        );
    }
    Some(variant)
}

pub(super) fn factory(
    config: &Config,
    inputs: &FactoryInputs,
    diagnostics: &mut Diagnostics,
) -> Option<Source> {
    for (attribute, is_set) in [
        (Config::EXTENSION_IMAGES, !config.extension_images.to_vec().is_empty()),
        (Config::BUILDER, !config.builder.is_null()),
    ] {
        if is_set {
            diagnostics.error(
                attribute,
                format!("{attribute} requires mode \"imager\""),
                "An Image Factory runs the build itself and supports only official extensions. \
                 Set mode = \"imager\", or remove this setting.",
            );
        }
    }
    let text =
        config.factory_url.as_deref().or(inputs.default_url.as_deref()).unwrap_or(PUBLIC_FACTORY);
    let url = FactoryUrl::parse(text);
    if let Some(url) = &url {
        check_base(Config::FACTORY_URL, url.as_str(), diagnostics);
    } else {
        diagnostics.error(Config::FACTORY_URL, "Invalid URL", FactoryUrl::refusal(text));
    }
    let schematic = match config.schematic.known() {
        Some(yaml) => raw_schematic(config, yaml, diagnostics),
        None => schematic_from_attributes(config, diagnostics),
    }?;
    let id =
        inputs.server_id.as_deref().and_then(SchematicId::parse).unwrap_or_else(|| schematic.id());
    Some(Source::Factory { url: url?, schematic, id })
}

fn raw_schematic(config: &Config, yaml: &str, diagnostics: &mut Diagnostics) -> Option<Schematic> {
    for (attribute, is_set) in [
        (Config::EXTENSIONS, !config.extensions.to_vec().is_empty()),
        (Config::KERNEL_ARGS, !config.kernel_args.to_vec().is_empty()),
        (Config::META, !config.meta.to_map().is_empty()),
        (Config::BOOTLOADER, !config.bootloader.is_null()),
        (Config::OVERLAY, !config.overlay.is_null()),
    ] {
        if is_set {
            diagnostics.error(
                attribute,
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
                let end = if fault.message.ends_with('?') { "" } else { "." };
                let detail = format!("{fault}{end}");
                diagnostics.error(Config::SCHEMATIC, "Invalid schematic", detail);
            }
            None
        }
    }
}

fn schematic_from_attributes(config: &Config, diagnostics: &mut Diagnostics) -> Option<Schematic> {
    let extensions = config.extensions.to_vec();
    for (index, name) in config.extensions.indexed() {
        if !extension::is_name(name) {
            diagnostics.error(
                Config::EXTENSIONS.index(index),
                "Invalid extension name",
                format!(
                    "\"{name}\" is not an extension name such as siderolabs/qemu-guest-agent. To \
                     use a container image, set mode = \"imager\" and list it in extension_images."
                ),
            );
        }
        if config.extensions.indexed().any(|(earlier, other)| earlier < index && other == name) {
            diagnostics.error(
                Config::EXTENSIONS.index(index),
                "Duplicate extension",
                format!(
                    "\"{name}\" is listed more than once, which would give the same image a \
                     different schematic ID. Remove the duplicate."
                ),
            );
        }
    }
    kernel_args(config, diagnostics);
    let meta = meta(config, diagnostics);
    let overlay = config.overlay.known().map(|overlay| {
        for (member, text) in
            [(OverlayConfig::IMAGE, &overlay.image), (OverlayConfig::NAME, &overlay.name)]
        {
            if text.or_default().is_empty() {
                diagnostics.error(
                    Config::OVERLAY.member(member),
                    "Incomplete overlay",
                    "An overlay requires both image and name.",
                );
            }
        }
        Overlay {
            image: overlay.image.or_default(),
            name: overlay.name.or_default(),
            options: overlay
                .options
                .to_map()
                .into_iter()
                .map(|(name, text)| (name, Value::Text(text)))
                .collect(),
        }
    });
    Some(Schematic {
        overlay: overlay.unwrap_or_default(),
        kernel_args: config.kernel_args.to_vec(),
        meta: meta?.into_iter().map(|(key, value)| Meta { key, value }).collect(),
        extensions,
        bootloader: bootloader(config, diagnostics)?,
        ..Schematic::default()
    })
}

fn bootloader(config: &Config, diagnostics: &mut Diagnostics) -> Option<Bootloader> {
    let Some(text) = config.bootloader.as_deref() else {
        return Some(Bootloader::Automatic);
    };
    let known: Vec<&str> = Bootloader::ALL[1..].iter().map(|known| known.as_str()).collect();
    let found = one_of(Config::BOOTLOADER, text, &known, diagnostics)?;
    Bootloader::ALL.into_iter().find(|known| known.as_str() == found)
}

pub(super) fn kernel_args(config: &Config, diagnostics: &mut Diagnostics) {
    for (index, argument) in config.kernel_args.indexed() {
        if argument.is_empty() || argument.contains(char::is_whitespace) {
            diagnostics.error(
                Config::KERNEL_ARGS.index(index),
                "Invalid kernel argument",
                "A kernel argument must not be empty or contain whitespace. Use one list element \
                 for each argument.",
            );
        }
    }
}

/// Sorts META values by numeric key, so that 9 precedes 10 in the schematic.
pub(super) fn meta(config: &Config, diagnostics: &mut Diagnostics) -> Option<Vec<(u8, String)>> {
    let mut found = BTreeMap::new();
    for (key, value) in config.meta.entries() {
        match key.parse::<u8>() {
            Ok(number) if number.to_string() == *key => {
                found.insert(number, value.clone());
            }
            _ => {
                diagnostics.error(
                    Config::META.key(key),
                    "Invalid META key",
                    format!("\"{key}\" is not a number from 0 to 255, such as \"10\"."),
                );
            }
        }
    }
    (found.len() == config.meta.entries().count()).then(|| found.into_iter().collect())
}
