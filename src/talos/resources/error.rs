//! Errors of steps and observations, and their diagnostics.

use std::sync::Arc;

use host::proto::{Failure, failure::Kind};
use model::{AttributeName, Diagnostic, Path};
use runtime::{
    diagnostics::{self, HostError, ToDiagnostic, sentence},
    executor::Retry,
};
use talos_planner::{
    BuilderConfig, Common, Config, CopyConfig, Desired, InstallerConfig, ProxmoxConfig, Refused,
    Source, Step, attribute as attribute_of_step,
};

use super::{cache, factory};

/// A failed operation on an artifact.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ArtifactError {
    #[error("the Image Factory request failed")]
    Factory(#[from] factory::Error),
    #[error("the Proxmox request failed")]
    Proxmox(#[from] proxmox::Error),
    #[error("the registry request failed")]
    Registry(#[from] Arc<registry::Error>),
    #[error("the image cannot be stored on this machine")]
    Image(#[from] cache::Error),
    #[error("the operation on the build host failed")]
    Builder(#[from] HostError),
    /// A failed build, with a sentence for each image that the controller could not deliver.
    #[error("the build failed")]
    Build { error: Box<Self>, undelivered: Vec<String> },
    #[error(
        "the provider has no proxmox block, and the environment does not set PROXMOX_VE_ENDPOINT \
         and credentials"
    )]
    NoProxmox,
    /// A precondition does not hold.
    #[error("{reason}")]
    Refused {
        /// A lowercase sentence fragment.
        reason: String,
        /// What the user should do next.
        hint: String,
        /// The attribute to change.
        place: Option<AttributeName>,
    },
    /// A temporary condition. The step is retried.
    #[error("{0}")]
    Wait(String),
}

impl From<registry::Error> for ArtifactError {
    fn from(error: registry::Error) -> Self {
        Self::Registry(Arc::new(error))
    }
}

impl ArtifactError {
    /// Whether the transfer failed because a file with this name and size already exists.
    pub(super) fn exists_with_size(&self, size_bytes: u64) -> bool {
        let Self::Proxmox(error) = self else {
            return false;
        };
        matches!(
            error.kind(),
            proxmox::ErrorKind::Exists { size_bytes: Some(found), .. } if *found == size_bytes
        )
    }

    /// The SHA-256 of the file that a node received, if the error is a checksum mismatch.
    pub(super) fn received_sha256(&self) -> Option<&str> {
        match self {
            Self::Proxmox(error) => match error.kind() {
                proxmox::ErrorKind::Checksum { got, .. } => Some(got),
                _ => None,
            },
            _ => None,
        }
    }

    pub(super) fn retry(&self) -> Retry {
        match self {
            Self::Wait(_) | Self::Image(cache::Error::Busy { .. }) => Retry::NotYet,
            // The clients have already retried transient errors.
            _ => Retry::Permanent,
        }
    }

    /// The error chain on one line, without the hint.
    pub(super) fn line(&self) -> String {
        match self {
            Self::Factory(error) => diagnostics::chain(error),
            Self::Proxmox(error) => diagnostics::chain(error),
            Self::Registry(error) => diagnostics::chain(&**error),
            Self::Image(error) => diagnostics::chain(error),
            Self::Builder(error) => error.line(),
            Self::Build { error, .. } => error.line(),
            other => other.to_string(),
        }
    }

    /// Classifies a rejected Proxmox login or an untrusted certificate.
    pub(super) fn refused(&self) -> Option<Refused> {
        let Self::Proxmox(error) = self else {
            return None;
        };
        match error.kind() {
            proxmox::ErrorKind::Unauthorized { .. }
            | proxmox::ErrorKind::Expired { .. }
            | proxmox::ErrorKind::SecondFactor => Some(Refused::Login(self.observation_error())),
            proxmox::ErrorKind::Fingerprint { .. } | proxmox::ErrorKind::Certificate { .. } => {
                Some(Refused::Certificate(self.observation_error()))
            }
            _ => None,
        }
    }

    /// The missing Proxmox privilege, if that is the error.
    pub(super) fn missing_privileges(&self) -> Option<String> {
        let Self::Proxmox(error) = self else {
            return None;
        };
        match error.kind() {
            proxmox::ErrorKind::Forbidden(missing) => Some(missing.to_string()),
            _ => None,
        }
    }

    /// Why an observation failed, with the hint, on one line. It omits the observed object, so that
    /// callers can group objects by reason.
    pub(super) fn observation_error(&self) -> String {
        let line = match self {
            Self::Proxmox(error) => {
                format!("{}: {}", error.endpoint(), diagnostics::chain(error.kind()))
            }
            other => other.line(),
        };
        let hint = self.hint();
        let hint = hint.trim_end_matches('.');
        if hint.is_empty() { line } else { format!("{} ({hint})", line.trim_end_matches('.')) }
    }

    fn hint(&self) -> String {
        match self {
            Self::Factory(error) => error.hint(),
            Self::Proxmox(error) => match error.kind() {
                proxmox::ErrorKind::Fingerprint { presented: observed } => format!(
                    "compare it with the fingerprint in the node's web interface. If they match, \
                     set fingerprint = \"{observed}\" in the provider's proxmox block."
                ),
                _ => error.hint(),
            },
            Self::Registry(error) => error.hint().unwrap_or_default(),
            Self::Image(error) => error.hint(),
            Self::NoProxmox => {
                "add a proxmox block with endpoint and api_token to the provider.".to_owned()
            }
            Self::Refused { hint, .. } => hint.clone(),
            Self::Build { error, .. } => error.hint(),
            Self::Builder(_) | Self::Wait(_) => String::new(),
        }
    }

    /// The attribute to blame, if the error alone determines it. Credentials and trust settings are
    /// in the provider block, to which a resource's diagnostic cannot point, so the block that
    /// needs them is used.
    fn attribute(&self) -> Option<Path> {
        match self {
            Self::Factory(_) => Some(Config::FACTORY_URL.into()),
            Self::Proxmox(_) | Self::NoProxmox => Some(proxmox_attribute()),
            Self::Builder(error) => Some(builder_attribute(error)),
            Self::Build { error, .. } => error.attribute(),
            Self::Refused { place, .. } => place.map(Path::from),
            Self::Registry(_) | Self::Image(_) | Self::Wait(_) => None,
        }
    }

    /// The attribute to blame when `step` fails with this error.
    pub(super) fn attribute_for_step(&self, desired: &Desired, step: &Step) -> Option<Path> {
        let step_attribute = || Some(attribute_of_step(desired, step));
        match self {
            Self::Factory(error) if error.is_configuration_error() => {
                Some(Path::from(match step {
                    Step::EnsureSchematic { .. } => Config::SCHEMATIC,
                    Step::FetchImage { .. } if matches!(desired.source, Source::Copy(_)) => {
                        CopyConfig::SOURCE
                    }
                    // The usual cause is that the factory has no Secure Boot signing keys.
                    _ if desired.variant.secure_boot => Config::SECURE_BOOT,
                    _ => Config::TALOS_VERSION,
                }))
            }
            Self::Factory(factory::Error::Write { .. }) => None,
            Self::Factory(_)
            | Self::Refused { place: None, .. }
            | Self::Image(cache::Error::Local { .. }) => step_attribute(),
            Self::Proxmox(error) => match error.kind() {
                proxmox::ErrorKind::Name { .. } | proxmox::ErrorKind::Exists { .. } => {
                    Some(Common::FILE_NAME.into())
                }
                proxmox::ErrorKind::Source { .. } => None,
                _ => step_attribute(),
            },
            Self::Registry(error) => Some(registry_attribute(error, desired, step)),
            Self::Image(cache::Error::Checksum { .. }) => match desired.source {
                Source::Copy(_) => Some(CopyConfig::SOURCE.into()),
                _ => Some(Config::TALOS_VERSION.into()),
            },
            _ => self.attribute(),
        }
    }
}

/// The attribute for errors that concern the whole Proxmox cluster. Core cannot resolve the source
/// line of a block, so this is the first block's `storage`.
pub(super) fn proxmox_attribute() -> Path {
    ProxmoxConfig::path(0, ProxmoxConfig::STORAGE)
}

/// The attribute that names the failing registry or tag. When an installer is copied, that registry
/// may be the factory's.
fn registry_attribute(error: &registry::Error, desired: &Desired, step: &Step) -> Path {
    use registry::Error;
    if let (Source::Factory { url, .. }, Some(host)) = (&desired.source, error.host())
        && url.host() == host
    {
        return Config::FACTORY_URL.into();
    }
    let place = attribute_of_step(desired, step);
    if !place.is_in(Config::INSTALLER) {
        return place;
    }
    let is_tag = matches!(error, Error::OtherContent { .. } | Error::Immutable { .. });
    let member = if is_tag { InstallerConfig::TAG } else { InstallerConfig::REPOSITORY };
    Config::INSTALLER.member(member)
}

/// Returns `builder.host` if the host itself failed, and `builder.imager` if the build failed.
fn builder_attribute(error: &HostError) -> Path {
    let is_host = match error {
        HostError::Connect { .. } => true,
        HostError::Call { source, .. } => {
            let kind = source.failure().map(Failure::kind);
            source.is_lost() || matches!(kind, Some(Kind::EngineUnavailable | Kind::DiskFull))
        }
        _ => false,
    };
    Config::BUILDER.member(if is_host { BuilderConfig::HOST } else { BuilderConfig::IMAGER })
}

impl ToDiagnostic for ArtifactError {
    fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused { .. })
    }

    fn diagnostic(&self, summary: impl Into<String>) -> Diagnostic {
        if let Self::Builder(error) = self {
            return error.diagnostic(summary).at(builder_attribute(error));
        }
        if let Self::Build { error, undelivered } = self {
            let mut diagnostic = error.diagnostic(summary.into());
            diagnostic.cause = format!("{}\n\n{}", diagnostic.cause, undelivered.join(" "));
            return diagnostic;
        }
        Diagnostic::error(summary, sentence(&self.line()))
            .at(self.attribute().unwrap_or_default())
            .with_hint(sentence(&self.hint()))
    }
}

#[cfg(test)]
mod tests {
    use model::{Attr, Diagnostics};
    use reqwest::StatusCode;
    use talos_planner::{FactoryInputs, Origin, Tagged};

    use super::*;

    /// An image and an installer in registries.
    fn desired() -> Desired {
        let config = Config {
            talos_version: "v1.11.5".into(),
            artifact_repository: "ghcr.io/x/images".into(),
            installer: Attr::Known(InstallerConfig {
                repository: "ghcr.io/x/installer".into(),
                ..InstallerConfig::default()
            }),
            ..Config::default()
        };
        let inputs = FactoryInputs {
            default_url: Some("https://factory.example".to_owned()),
            server_id: None,
        };
        Desired::read(&config, &inputs, &mut Diagnostics::default()).expect("a valid configuration")
    }

    fn denied(host: &str) -> ArtifactError {
        let context = registry::RequestContext { host: host.to_owned(), what: "push".to_owned() };
        registry::Error::Denied { context, who: "ops".to_owned(), message: String::new() }.into()
    }

    fn status(status: StatusCode) -> ArtifactError {
        let url = "https://factory.example/x".to_owned();
        let message = String::new();
        factory::Error::Status { url, status, message }.into()
    }

    #[test]
    fn errors_point_to_the_responsible_attribute() {
        let desired = desired();
        let installer = desired.installer.as_ref().map(|expected| expected.place.clone());
        let installer: Tagged = installer.expect("there is one");
        let image = desired.artifact.clone().expect("there is one");
        let copy = Step::CopyInstaller {
            from: "factory.example/metal-installer/x:v1.11.5".to_owned(),
            place: installer,
            replaces: false,
        };
        let publish = Step::PublishArtifact { place: image, replaces: false };
        let ensure = Step::EnsureSchematic {
            factory: "https://factory.example".to_owned(),
            id: "x".to_owned(),
        };
        let fetch = Step::FetchImage {
            origin: Origin::Factory("https://factory.example/x".to_owned()),
            keeps_bytes: true,
        };
        let immutable = || -> ArtifactError {
            let reference = "ghcr.io/x/installer:v1".parse().expect("a reference");
            registry::Error::Immutable { reference: Box::new(reference), message: String::new() }
                .into()
        };
        let checksum = || -> ArtifactError {
            cache::Error::Checksum {
                place: "x".to_owned(),
                found: "a".to_owned(),
                expected: "b".to_owned(),
            }
            .into()
        };
        for (fault, step, expected) in [
            (denied("ghcr.io"), &copy, "installer.repository"),
            (immutable(), &copy, "installer.tag"),
            // The copy reads from the factory first.
            (denied("factory.example"), &copy, "factory_url"),
            (denied("ghcr.io"), &publish, "artifact_repository"),
            (status(StatusCode::BAD_REQUEST), &ensure, "schematic"),
            (status(StatusCode::BAD_GATEWAY), &ensure, "factory_url"),
            (status(StatusCode::UNAUTHORIZED), &fetch, "factory_url"),
            (status(StatusCode::NOT_FOUND), &fetch, "talos_version"),
            (checksum(), &fetch, "talos_version"),
        ] {
            let place = fault.attribute_for_step(&desired, step);
            let place = place.map(|place| place.to_string());
            assert_eq!(place.as_deref(), Some(expected), "{fault} in {step}");
        }
    }
}
