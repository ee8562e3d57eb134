//! Validates the configuration of `talos_artifact_copy`.

use formats::endpoint::{Endpoint, InvalidUrl};
use model::{Attr, AttributeName, Diagnostics, Model};
use planning::config::endpoint::{check_base, without_secrets};

use super::{
    destinations::{check_destinations, file_name, targets},
    known, kubernetes, nulls,
};
use crate::{
    config::{CopyConfig, Handle},
    desired::{Desired, Source},
    file::{self, Format},
    platform::Architecture,
    reference::{self, Variant},
    release::TalosVersion,
};

impl Desired {
    /// Validates the configuration of a copy. Returns `None` if it is not known well enough, or if
    /// `diagnostics` has errors.
    pub fn read_copy(config: &CopyConfig, diagnostics: &mut Diagnostics) -> Option<Self> {
        // Attributes of the source that are unknown until its apply do not affect the desired
        // state.
        let source = config.source.or_default();
        let Handle { artifact_id, talos_version, architecture, format, url, oci, path, .. } =
            &source;
        let may_get_location = url.is_unknown() || path.is_unknown();
        // The plan knows that the image will be in a registry before it knows the digest.
        let has_location = url.known().is_some() || !oci.is_null() || path.known().is_some();
        if config.source.is_unknown()
            || [artifact_id, talos_version, architecture, format].into_iter().any(Attr::is_unknown)
            || (may_get_location && !has_location)
            || !config.unknown_inputs().is_empty()
        {
            known::check_copy(config, diagnostics);
            return None;
        }
        let common = &config.common;
        nulls::check_nodes(common, diagnostics);
        if diagnostics.has_errors() {
            return None;
        }
        let variant = Variant {
            version: TalosVersion::parse(&source.talos_version.or_default())
                .map_err(|error| {
                    diagnostics.error(CopyConfig::SOURCE, "Invalid source", format!("{error}."))
                })
                .ok()?,
            platform: source.platform.or_default(),
            architecture: parse_enum(
                Handle::ARCHITECTURE,
                &source.architecture.or_default(),
                Architecture::parse,
                diagnostics,
            )
            .unwrap_or_default(),
            secure_boot: false,
        };
        let format =
            parse_enum(Handle::FORMAT, &source.format.or_default(), Format::parse, diagnostics);
        let is_none = format == Some(Format::None);
        let format = format.unwrap_or(Format::None);
        if is_none {
            diagnostics.error(
                CopyConfig::SOURCE,
                "The source has no image",
                "The source has image_format = \"none\", so there is nothing to copy.",
            );
        }
        let name = file_name(common.file_name.as_deref(), format, diagnostics)
            .or_else(|| source_name(&source, format, diagnostics));
        let desired = Self {
            variant,
            kubernetes: kubernetes(source.kubernetes_version.as_deref(), diagnostics),
            source: Source::Copy(source.clone()),
            format,
            file_name: name.unwrap_or_default(),
            local_file: common.local_file.cloned(),
            artifact: None,
            installer: None,
            targets: targets(&common.proxmox, diagnostics)?,
            overwrite: common.overwrite.is_true(),
            keep_previous: common.keeps_previous(),
        };
        check_destinations(&desired, diagnostics);
        check_source_attributes(&source, diagnostics);
        if !has_location && format != Format::None {
            diagnostics.error(
                CopyConfig::SOURCE,
                "The source has no location",
                "The source has no url, oci or path. Set artifact_repository or local_file on the \
                 talos_artifact that builds it.",
            );
        }
        (!diagnostics.has_errors()).then_some(desired)
    }
}

/// Validates the remaining attributes of `source`, which the user may have written by hand.
fn check_source_attributes(source: &Handle, diagnostics: &mut Diagnostics) {
    let mut wrong = |member: AttributeName, given: &str, fault: &str| {
        diagnostics.error(
            CopyConfig::SOURCE,
            "Invalid source",
            format!("source.{member} is \"{given}\". {fault}"),
        );
    };
    if let Some(url) = source.url.known()
        && let Err(why @ (InvalidUrl::Start | InvalidUrl::Whitespace)) = Endpoint::parse(url)
    {
        wrong(Handle::URL, &without_secrets(url), &format!("It is not a valid URL: {why}."));
    }
    if let Some(oci) = source.oci.known()
        && let Some(fault) = reference::image_error(oci)
    {
        wrong(Handle::OCI, oci, &fault);
    }
    if let Some(path) = source.path.known().filter(|path| path.trim().is_empty()) {
        wrong(Handle::PATH, path, "It must not be empty.");
    }
    if let Some(sha256) = source.sha256.known()
        && !reference::is_digest(&format!("sha256:{sha256}"))
    {
        wrong(Handle::SHA256, sha256, "It must be 64 lowercase hexadecimal digits.");
    }
    if source.size_bytes.known() == Some(&0) {
        wrong(Handle::SIZE_BYTES, "0", "It must be greater than 0.");
    }
    if let Some(url) = source.url.known()
        && let Err(InvalidUrl::Syntax(_)) = Endpoint::parse(url)
    {
        check_base(CopyConfig::SOURCE, url, diagnostics);
    }
}

/// Parses an enumerated attribute of `source`. An unknown value was written by hand or by a newer
/// provider.
fn parse_enum<T>(
    member: AttributeName,
    text: &str,
    parse: impl Fn(&str) -> Option<T>,
    diagnostics: &mut Diagnostics,
) -> Option<T> {
    let found = parse(text);
    if found.is_none() {
        diagnostics.error(
            CopyConfig::SOURCE,
            "Invalid source",
            format!(
                "\"{text}\" is not a valid {member}. Set source to the image attribute of a \
                 talos_artifact."
            ),
        );
    }
    found
}

/// The file name that a copy inherits from its source.
fn source_name(source: &Handle, format: Format, diagnostics: &mut Diagnostics) -> Option<String> {
    if format == Format::None {
        return None;
    }
    let name = source.file_name.or_default();
    if let Some(fault) = file::name_error(&name, format) {
        diagnostics.error(
            CopyConfig::SOURCE,
            "Invalid source",
            format!("source.file_name is \"{name}\". {fault} Set file_name on the copy."),
        );
    }
    Some(name)
}
