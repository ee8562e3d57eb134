//! Factory URLs and paths, and registry references.

use formats::endpoint::Endpoint;

use super::{file::Format, platform::Architecture, release::TalosVersion, schematic::SchematicId};

/// The public factory.
pub const PUBLIC_FACTORY: &str = "https://factory.talos.dev";

/// The longest tag that registries accept.
const MAX_TAG_BYTES: usize = 128;

/// The base URL of an Image Factory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FactoryUrl(String);

impl FactoryUrl {
    /// Parses `https://HOST[:PORT]`, ignoring a trailing slash.
    pub fn parse(text: &str) -> Option<Self> {
        let text = formats::text::trim_value(text).trim_end_matches('/');
        Endpoint::split(text)?.is_origin().then(|| Self(text.to_owned()))
    }

    /// Why [`Self::parse`] has refused a text, without the password or token that it may contain.
    pub fn refusal(text: &str) -> String {
        let shown = text.rsplit_once('@').map_or(text, |(_, host)| host);
        let shown = shown.split(['?', '#']).next().unwrap_or_default();
        format!(
            "\"{shown}\" must consist of only a scheme and a host, such as {PUBLIC_FACTORY}. Set \
             credentials in the provider's factory block."
        )
    }

    /// The URL without a trailing slash.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The host and port, which are also the registry part of the factory's image references.
    pub fn host(&self) -> &str {
        Endpoint::split(&self.0).map_or("", |url| url.authority)
    }
}

/// The properties that select one image of a schematic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variant {
    pub version: TalosVersion,
    pub platform: String,
    pub architecture: Architecture,
    pub secure_boot: bool,
}

impl Variant {
    /// `nocloud-amd64` or `nocloud-amd64-secureboot`.
    pub fn stem(&self) -> String {
        let secure = if self.secure_boot { "-secureboot" } else { "" };
        format!("{}-{}{secure}", self.platform, self.architecture)
    }

    /// The file name that the factory and the imager use, such as `nocloud-amd64.iso`.
    pub fn fetched_name(&self, format: Format) -> String {
        format!("{}.{}", self.stem(), format.fetched_suffix())
    }

    /// The default file name. It includes the ID prefix, so different content gets a different
    /// name.
    pub fn file_name(&self, short_id: &str, format: Format) -> String {
        format!("talos-{}-{}-{short_id}.{format}", self.version, self.stem())
    }

    /// The image's path relative to the factory URL.
    pub fn image_path(&self, id: &SchematicId, format: Format) -> String {
        format!("/image/{id}/{}/{}", self.version, self.fetched_name(format))
    }
}

/// The tag reference of the factory's installer. Since Talos 1.10, each platform has its own
/// installer. Earlier versions share one, which older factories serve only as `installer`.
pub fn factory_installer(
    factory: &FactoryUrl,
    id: &SchematicId,
    version: &TalosVersion,
    platform: &str,
    secure_boot: bool,
) -> String {
    let secure = if secure_boot { "-secureboot" } else { "" };
    let image = if version.at_least(1, 10) {
        format!("{platform}-installer{secure}")
    } else {
        format!("installer{secure}")
    };
    format!("{}/{image}/{id}:{version}", factory.host())
}

/// The default installer tag. It includes Secure Boot and a platform that differs from the image's,
/// because both change the installer without changing the ID.
pub fn default_tag(image: &Variant, installer_platform: &str, short_id: &str) -> String {
    let platform = if installer_platform == image.platform {
        String::new()
    } else {
        format!("-{installer_platform}")
    };
    let secure = if image.secure_boot { "-secureboot" } else { "" };
    format!("{}-{short_id}{platform}{secure}", image.version)
}

/// The tag of the OCI artifact. It depends only on the content, so that other runs can find the
/// image.
pub fn artifact_tag(image: &Variant, id: &str, format: Format) -> String {
    let id = &id[..id.len().min(32)];
    let tag = format!("{}-{}-{format}-{id}", image.version, image.stem());
    tag.chars().take(MAX_TAG_BYTES).collect()
}

/// Explains why a tag is invalid, if it is.
pub(super) fn tag_error(tag: &str) -> Option<String> {
    if tag.contains('+') {
        return Some("Registries do not allow a plus sign in a tag. Use \"-\" instead.".to_owned());
    }
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    let fits = tag.len() <= MAX_TAG_BYTES
        && tag.bytes().next().is_some_and(is_plain)
        && tag.bytes().all(|byte| is_plain(byte) || b".-".contains(&byte));
    (!fits).then(|| {
        format!(
            "A tag must consist of 1 to {MAX_TAG_BYTES} letters, digits, \"_\", \".\" and \"-\", \
             and must not start with \".\" or \"-\"."
        )
    })
}

/// Explains why a repository is invalid, if it is. The registry host is required.
pub(super) fn repository_error(repository: &str) -> Option<String> {
    let Some((host, path)) = repository.split_once('/') else {
        return Some(
            "A repository must include a registry and a path, such as ghcr.io/example/installer."
                .to_owned(),
        );
    };
    if repository.contains("://") {
        return Some(
            "A repository must not include a scheme. Use the form ghcr.io/example/installer."
                .to_owned(),
        );
    }
    if path.contains([':', '@']) {
        return Some(
            "A repository must not include a tag or digest. The tag is a separate attribute."
                .to_owned(),
        );
    }
    let is_host = host == "localhost" || host.contains(['.', ':']);
    let fits = !host.is_empty()
        && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.:[]".contains(&byte))
        && path.split('/').all(is_component);
    if fits && !is_host {
        return Some(format!(
            "\"{host}\" is not a registry. Include the registry host, such as \
             docker.io/{repository}."
        ));
    }
    (!fits).then(|| {
        "Each path component must consist of lower-case letters and digits, separated by \".\", \
         \"_\", \"__\" or \"-\"."
            .to_owned()
    })
}

/// Whether `text` is a path component as defined by the OCI distribution specification.
fn is_component(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let ends = |byte: Option<u8>| byte.is_some_and(is_plain);
    let is_separator = |run: &[u8]| {
        matches!(run, [b'.' | b'_'] | [b'_', b'_']) || run.iter().all(|byte| *byte == b'-')
    };
    ends(text.bytes().next())
        && ends(text.bytes().last())
        && text
            .as_bytes()
            .split(|byte| is_plain(*byte))
            .all(|run| run.is_empty() || is_separator(run))
}

/// Explains why an image reference is invalid, if it is. A tag or a digest is required.
pub(super) fn image_error(reference: &str) -> Option<String> {
    let (name, digest) = match reference.split_once('@') {
        Some((name, digest)) => (name, Some(digest)),
        None => (reference, None),
    };
    let (repository, tag) = match name.rsplit_once(':') {
        Some((repository, tag)) if !tag.contains('/') => (repository, Some(tag)),
        _ => (name, None),
    };
    if let Some(fault) = repository_error(repository) {
        return Some(fault);
    }
    if let Some(digest) = digest
        && !is_digest(digest)
    {
        return Some("A digest must be sha256: followed by 64 hexadecimal digits.".to_owned());
    }
    match tag {
        Some(tag) => tag_error(tag),
        None if digest.is_none() => {
            Some("The reference must include a tag or a digest.".to_owned())
        }
        None => None,
    }
}

/// Whether `text` is `sha256:` followed by 64 hexadecimal digits.
pub fn is_digest(text: &str) -> bool {
    text.strip_prefix("sha256:").is_some_and(|hex| SchematicId::parse(hex).is_some())
}

#[cfg(test)]
mod tests;
