//! Validates the configuration of `talos_artifact_copy`.

use model::Problems;

use super::{
    destinations::{check_destinations, file_name, targets},
    kubernetes,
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
    /// Validates the configuration of a copy. Returns `None` if `problems` has errors.
    pub fn read_copy(config: &CopyConfig, problems: &mut Problems) -> Option<Self> {
        let Handle {
            talos_version,
            platform,
            architecture,
            ..
        } = &config.source;
        let variant = Variant {
            version: TalosVersion::parse(talos_version)
                .map_err(|error| problems.error(&["source"], "Invalid source", format!("{error}.")))
                .ok()?,
            platform: platform.clone(),
            architecture: parse_enum("architecture", architecture, Architecture::parse, problems)
                .unwrap_or_default(),
            secure_boot: false,
        };
        let format = parse_enum("format", &config.source.format, Format::parse, problems);
        let is_none = format == Some(Format::None);
        let format = format.unwrap_or(Format::None);
        if is_none {
            problems.error(
                &["source"],
                "The source has no image",
                "The source has image_format = \"none\", so there is nothing to copy.",
            );
        }
        let name = file_name(config.file_name.as_deref(), format, problems)
            .or_else(|| source_name(&config.source, format, problems));
        let desired = Self {
            variant,
            kubernetes: kubernetes(config.source.kubernetes_version.as_deref(), problems),
            source: Source::Copy(config.source.clone()),
            format,
            file_name: name.unwrap_or_default(),
            local_file: config.local_file.clone(),
            artifact: None,
            installer: None,
            targets: targets(&config.proxmox, problems)?,
            overwrite: config.overwrite,
            keep_previous: config.keep_previous,
        };
        check_destinations(&desired, problems);
        members(&config.source, problems);
        let Handle { url, oci, path, .. } = &config.source;
        if url.is_none() && oci.is_none() && path.is_none() && format != Format::None {
            problems.error(
                &["source"],
                "The source has no location",
                "The source has no url, oci or path. Set artifact_repository or local_file on \
                 the talos_artifact that builds it.",
            );
        }
        (!problems.has_errors()).then_some(desired)
    }
}

/// Validates the remaining attributes of `source`, which the user may have written by hand.
fn members(source: &Handle, problems: &mut Problems) {
    let is_known = |place: &&String| *place != Handle::UNKNOWN;
    let mut wrong = |member: &str, given: &str, fault: &str| {
        problems.error(
            &["source"],
            "Invalid source",
            format!("source.{member} is \"{given}\". {fault}"),
        );
    };
    if let Some(url) = source.url.as_ref().filter(is_known)
        && !is_url(url)
    {
        wrong(
            "url",
            url,
            "It must start with https:// or http:// and a host, and must not contain whitespace.",
        );
    }
    if let Some(oci) = source.oci.as_ref().filter(is_known)
        && let Some(fault) = reference::image_error(oci)
    {
        wrong("oci", oci, &fault);
    }
    if let Some(path) = source.path.as_ref().filter(|path| path.trim().is_empty()) {
        wrong("path", path, "It must not be empty.");
    }
    if let Some(sha256) = &source.sha256
        && !reference::is_digest(&format!("sha256:{sha256}"))
    {
        wrong(
            "sha256",
            sha256,
            "It must be 64 lowercase hexadecimal digits.",
        );
    }
    if source.size_bytes == Some(0) {
        wrong("size_bytes", "0", "It must be greater than 0.");
    }
}

fn is_url(text: &str) -> bool {
    let rest = text
        .strip_prefix("https://")
        .or_else(|| text.strip_prefix("http://"));
    let host = rest.and_then(|rest| rest.split('/').next());
    let has_host = host.is_some_and(|host| {
        host.starts_with(|letter: char| letter.is_ascii_alphanumeric() || letter == '[')
    });
    has_host && !text.contains(|letter: char| letter.is_whitespace() || letter.is_control())
}

/// Parses an enumerated attribute of `source`. An unknown value was written by hand or by a newer
/// provider.
fn parse_enum<T>(
    member: &str,
    text: &str,
    parse: impl Fn(&str) -> Option<T>,
    problems: &mut Problems,
) -> Option<T> {
    let found = parse(text);
    if found.is_none() {
        problems.error(
            &["source"],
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
fn source_name(source: &Handle, format: Format, problems: &mut Problems) -> Option<String> {
    if format == Format::None {
        return None;
    }
    let name = source.file_name.clone().unwrap_or_default();
    if let Some(fault) = file::name_error(&name, format) {
        problems.error(
            &["source"],
            "Invalid source",
            format!("source.file_name is \"{name}\". {fault} Set file_name on the copy."),
        );
    }
    Some(name)
}
