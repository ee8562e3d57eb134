//! The sources and destinations of Talos images, as the provider's blocks configure them.

use std::{
    env,
    sync::{Arc, OnceLock},
    time::Duration,
};

use formats::{
    endpoint::{Endpoint, has_scheme},
    text::{decode, trim_value},
};
use model::{Attr, AttributeName, Diagnostics};
use planning::config::{endpoint::check_base, secret::check_password};
use proxmox::{Fingerprint, Trust};
use runtime::{diagnostics::sentence, ssh};
use talos_planner::{FactoryUrl, PUBLIC_FACTORY};

use crate::{
    config::{FactoryBlock, ProxmoxBlock, RegistryBlock, TalosConfig},
    factory::{Credentials, Settings},
};

/// The configured services. Their clients are created on first use.
#[derive(Debug)]
pub(crate) struct Services {
    proxmox: Option<proxmox::Settings>,
    client: OnceLock<Result<proxmox::Client, proxmox::Error>>,
    registry: registry::Settings,
    registries: OnceLock<Result<registry::Registries, Arc<registry::Error>>>,
    /// The factory for resources that do not set one.
    pub(crate) factory: Settings,
}

/// Parses and validates the blocks.
pub(crate) fn read(config: &TalosConfig, diagnostics: &mut Diagnostics) -> Services {
    let factory = read_factory(&config.factory.or_default(), diagnostics);
    let registry = read_registry(&config.registry.or_default(), diagnostics);
    Services {
        proxmox: read_proxmox(&config.proxmox, diagnostics),
        client: OnceLock::new(),
        registry: with_factory(registry, &factory),
        registries: OnceLock::new(),
        factory,
    }
}

/// A factory is also the registry of its installer images, with the same credentials, certificate
/// and URL scheme.
fn with_factory(mut settings: registry::Settings, factory: &Settings) -> registry::Settings {
    let host = factory.url.host();
    if let Some(credentials) = &factory.credentials {
        let credentials = match credentials {
            Credentials::Basic { user, password } => {
                registry::Credentials::Basic { user: user.clone(), password: password.clone() }
            }
            Credentials::Token(token) => registry::Credentials::Bearer(token.clone()),
        };
        settings.keychain = settings.keychain.with(host, credentials);
    }
    if let Some(ca) = &factory.ca {
        let pem = settings.ca_pem.get_or_insert_default();
        pem.push(b'\n');
        pem.extend_from_slice(ca.as_bytes());
    }
    if has_scheme(factory.url.as_str(), "http") {
        settings.insecure.push(host.to_owned());
    }
    settings
}

/// A string attribute, or else an environment variable.
fn attribute_or_env(attribute: &Attr<String>, variable: &str) -> Option<String> {
    attribute.cloned().or_else(|| env::var(variable).ok()).filter(|text| !text.is_empty())
}

fn report_invalid(
    block: AttributeName,
    name: AttributeName,
    detail: String,
    diagnostics: &mut Diagnostics,
) {
    diagnostics.error(block.member(name), format!("Invalid {name}"), detail);
}

/// Reads the PEM file that an attribute names.
fn read_pem_file(
    path: &Attr<String>,
    place: AttributeName,
    name: AttributeName,
    diagnostics: &mut Diagnostics,
) -> Option<String> {
    let path = ssh::expand_home(path.as_deref()?);
    input::read(&path, input::TEXT_FILE_BYTES)
        .map(decode)
        .map_err(|error| {
            let detail = format!("Cannot read {}: {error}.", path.display());
            report_invalid(place, name, detail, diagnostics);
        })
        .ok()
}

fn read_proxmox(
    configured: &Attr<ProxmoxBlock>,
    diagnostics: &mut Diagnostics,
) -> Option<proxmox::Settings> {
    let place = TalosConfig::PROXMOX;
    let block = configured.or_default();
    let trimmed = |text: String| trim_value(&text).to_owned();
    let endpoint = attribute_or_env(&block.endpoint, "PROXMOX_VE_ENDPOINT").map(trimmed);
    if configured.is_null() && endpoint.is_none() {
        return None;
    }
    let Some(endpoint) = endpoint else {
        let detail = "Set endpoint to the URL of a node, such as \"https://pve01.example:8006\", \
                      or set PROXMOX_VE_ENDPOINT.";
        report_invalid(place, ProxmoxBlock::ENDPOINT, detail.to_owned(), diagnostics);
        return None;
    };
    let token = attribute_or_env(&block.api_token, "PROXMOX_VE_API_TOKEN").map(trimmed);
    let user = attribute_or_env(&block.username, "PROXMOX_VE_USERNAME").map(trimmed);
    let password = attribute_or_env(&block.password, "PROXMOX_VE_PASSWORD");
    let credentials = match (token, user, password) {
        (Some(token), _, _) => proxmox::Credentials::Token(host::Secret::new(token)),
        (None, Some(user), Some(password)) => {
            check_password(place.member(ProxmoxBlock::PASSWORD), &password, diagnostics);
            proxmox::Credentials::UserPassword { user, password: host::Secret::new(password) }
        }
        // An endpoint in the environment without credentials is not an error until a resource needs
        // Proxmox.
        _ if configured.is_null() => return None,
        _ => {
            let detail = "Set api_token, or username and password, or the PROXMOX_VE_API_TOKEN \
                          environment variable.";
            report_invalid(place, ProxmoxBlock::API_TOKEN, detail.to_owned(), diagnostics);
            return None;
        }
    };
    let trust = trust(&block, diagnostics);
    let mut settings = proxmox::Settings::new(endpoint, credentials, trust);
    concat!("terraform-provider-etcd/", env!("CARGO_PKG_VERSION"))
        .clone_into(&mut settings.user_agent);
    settings.node_endpoints = block.node_endpoints.to_map();
    // Report the errors that need no network access before anything is planned.
    if let Err(error) = proxmox::Client::new(settings.clone())
        && !configured.is_null()
        && let proxmox::ErrorKind::Settings { setting, message } = error.kind()
    {
        let name = match setting {
            proxmox::Setting::Endpoint => ProxmoxBlock::ENDPOINT,
            proxmox::Setting::Credentials => ProxmoxBlock::API_TOKEN,
            proxmox::Setting::Trust => ProxmoxBlock::CA_FILE,
        };
        report_invalid(place, name, sentence(message), diagnostics);
    }
    Some(settings)
}

fn trust(block: &ProxmoxBlock, diagnostics: &mut Diagnostics) -> Trust {
    let place = TalosConfig::PROXMOX;
    let mut fingerprints: Vec<Fingerprint> = Vec::new();
    let given = block.fingerprint.or_default();
    for text in given.split(',').map(str::trim).filter(|text| !text.is_empty()) {
        match text.parse() {
            Ok(fingerprint) => fingerprints.push(fingerprint),
            Err(_) => report_invalid(
                place,
                ProxmoxBlock::FINGERPRINT,
                format!(
                    "\"{text}\" is not a SHA-256 fingerprint. Expected 32 bytes in hexadecimal, \
                     with or without colons."
                ),
                diagnostics,
            ),
        }
    }
    let ca = read_pem_file(&block.ca_file, place, ProxmoxBlock::CA_FILE, diagnostics);
    match (block.insecure.is_true(), fingerprints, ca) {
        (true, _, _) => Trust::Insecure,
        (_, fingerprints, _) if !fingerprints.is_empty() => Trust::Fingerprints(fingerprints),
        (_, _, Some(pem)) => Trust::CaPem(pem),
        _ => Trust::SystemRoots,
    }
}

fn read_factory(block: &FactoryBlock, diagnostics: &mut Diagnostics) -> Settings {
    let place = TalosConfig::FACTORY;
    let url = block.url.as_deref().unwrap_or(PUBLIC_FACTORY);
    let url = FactoryUrl::parse(url).unwrap_or_else(|| {
        report_invalid(place, FactoryBlock::URL, FactoryUrl::refusal(url), diagnostics);
        FactoryUrl::parse(PUBLIC_FACTORY).expect("the public factory has a URL")
    });
    check_base(place.member(FactoryBlock::URL), url.as_str(), diagnostics);
    let secret = |text: &Attr<String>| text.cloned().map(host::Secret::new);
    let password = block.password.as_deref().unwrap_or_default();
    check_password(place.member(FactoryBlock::PASSWORD), password, diagnostics);
    let token = block.token.as_deref().map(|token| host::Secret::new(trim_value(token)));
    let credentials = match (token, block.username.cloned(), secret(&block.password)) {
        (Some(token), _, _) => Some(Credentials::Token(token)),
        (None, Some(user), Some(password)) => Some(Credentials::Basic { user, password }),
        (None, None, None) => None,
        _ => {
            let detail = "Set both username and password, or neither.";
            report_invalid(place, FactoryBlock::USERNAME, detail.to_owned(), diagnostics);
            None
        }
    };
    Settings {
        url,
        credentials,
        ca: read_pem_file(&block.ca_file, place, FactoryBlock::CA_FILE, diagnostics),
    }
}

fn read_registry(block: &RegistryBlock, diagnostics: &mut Diagnostics) -> registry::Settings {
    let place = TalosConfig::REGISTRY;
    let keychain = match block.config_file.as_deref() {
        Some(path) => registry::Keychain::file(ssh::expand_home(path)),
        None => registry::Keychain::from_default_files(),
    };
    registry::Settings {
        insecure: block.insecure.to_vec(),
        ca_pem: read_pem_file(&block.ca_file, place, RegistryBlock::CA_FILE, diagnostics)
            .map(String::into_bytes),
        keychain,
        // A factory builds an installer image on demand.
        timeout: BUILD_TIMEOUT,
        ..registry::Settings::default()
    }
}

/// The registry read timeout. It is long because the registry may be a factory that is building an
/// image.
const BUILD_TIMEOUT: Duration = Duration::from_mins(21);

impl Services {
    /// The registry client. Fails if its settings are invalid.
    pub(crate) fn registries(&self) -> Result<&registry::Registries, Arc<registry::Error>> {
        let created = self
            .registries
            .get_or_init(|| registry::Registries::new(self.registry.clone()).map_err(Arc::new));
        created.as_ref().map_err(Arc::clone)
    }

    /// The Proxmox client, if the provider block or the environment configures one.
    pub(crate) fn proxmox(&self) -> Option<Result<&proxmox::Client, &proxmox::Error>> {
        let settings = self.proxmox.as_ref()?;
        let client = self.client.get_or_init(|| proxmox::Client::new(settings.clone()));
        Some(client.as_ref())
    }

    /// The settings for the factory at `url`, or for the default one. Credentials are sent only to
    /// the default one.
    pub(crate) fn factory_at(&self, url: Option<&FactoryUrl>) -> Settings {
        match url {
            Some(url) if *url != self.factory.url => {
                Settings { url: url.clone(), credentials: None, ca: self.factory.ca.clone() }
            }
            _ => self.factory.clone(),
        }
    }

    /// The settings for the factory that serves a URL.
    pub(crate) fn factory_of(&self, url: &str) -> Settings {
        let origin = Endpoint::split(url).and_then(|parts| url.strip_suffix(parts.rest));
        self.factory_at(origin.and_then(FactoryUrl::parse).as_ref())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_factory_is_trusted_as_a_registry_too() {
        let factory = |ca: Option<&str>| Settings {
            url: FactoryUrl::parse("https://factory.example").expect("a URL"),
            credentials: None,
            ca: ca.map(str::to_owned),
        };
        let registry = |own: Option<&str>| registry::Settings {
            ca_pem: own.map(|pem| pem.as_bytes().to_vec()),
            ..registry::Settings::default()
        };
        let trusted = |own, ca| {
            let pem = with_factory(registry(own), &factory(ca)).ca_pem;
            pem.map(|pem| String::from_utf8(pem).expect("text"))
        };
        assert_eq!(trusted(None, None), None);
        assert_eq!(trusted(None, Some("F")).as_deref(), Some("\nF"));
        assert_eq!(trusted(Some("R"), Some("F")).as_deref(), Some("R\nF"));
    }
}
