//! The provider's `proxmox`, `factory` and `registry` blocks: the sources and destinations of Talos
//! images.

use std::{
    env,
    sync::{Arc, OnceLock},
    time::Duration,
};

use formats::text::{decode, normalize_pem};
use model::{Attribute, NestedBlock, Path, Problem, Problems, Type, Value};
use proxmox::{Fingerprint, Trust};
use runtime::{diagnostics::sentence, ssh, values::text_map};
use talos_planner::{FactoryUrl, PUBLIC_FACTORY};

use crate::factory::{Credentials, Settings};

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

/// The blocks of the provider's configuration.
pub(crate) fn blocks() -> Vec<NestedBlock> {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    vec![
        NestedBlock::single(
            "proxmox",
            "The Proxmox VE cluster to upload Talos images to.",
            vec![
                text(
                    "endpoint",
                    "API URL of any node, such as `https://pve01.example:8006`. Default: the \
                     `PROXMOX_VE_ENDPOINT` environment variable.",
                ),
                text(
                    "api_token",
                    "API token, in the form `USER@REALM!TOKENID=UUID`. It needs \
                     `Datastore.AllocateTemplate` and `Datastore.Audit` on the storage to upload \
                     images, and `Datastore.Allocate` to delete them. Default: the \
                     `PROXMOX_VE_API_TOKEN` environment variable.",
                )
                .sensitive(),
                text(
                    "username",
                    "User name with its realm, such as `root@pam`. Used only if there is no API \
                     token. Default: the `PROXMOX_VE_USERNAME` environment variable.",
                ),
                text(
                    "password",
                    "Password for `username`. Default: the `PROXMOX_VE_PASSWORD` environment \
                     variable.",
                )
                .sensitive(),
                text(
                    "ca_file",
                    "Path of the PEM-encoded CA certificate that signed the nodes' certificates, \
                     such as a copy of a node's `/etc/pve/pve-root-ca.pem`.",
                ),
                text(
                    "fingerprint",
                    "SHA-256 fingerprint of the node's TLS certificate, as an alternative to \
                     `ca_file`. With `node_endpoints`, list the fingerprints of all nodes, \
                     separated by commas.",
                ),
                Attribute::optional(
                    "insecure",
                    Type::Bool,
                    "Whether to skip TLS certificate verification. An attacker on the network \
                     path can then read and change all traffic. Default: `false`.",
                ),
                Attribute::optional(
                    "node_endpoints",
                    Type::map(Type::String),
                    "API URLs by node name, for uploading directly to a node. Otherwise an upload \
                     goes to `endpoint` and is copied from there to the target node.",
                ),
            ],
        ),
        NestedBlock::single(
            "factory",
            "The Talos Image Factory that builds images.",
            vec![
                text(
                    "url",
                    &format!("URL of the Image Factory. Default: `{PUBLIC_FACTORY}`."),
                ),
                text(
                    "username",
                    "User name for HTTP basic authentication. It is also used to pull installer \
                     images from the factory.",
                ),
                text("password", "Password for `username`.").sensitive(),
                text(
                    "token",
                    "Bearer token, as an alternative to `username` and `password`.",
                )
                .sensitive(),
                text(
                    "ca_file",
                    "Path of PEM-encoded CA certificates to trust in addition to the system's. \
                     They are also used to pull installer images from the factory.",
                ),
            ],
        ),
        NestedBlock::single(
            "registry",
            "Settings for the OCI registries that hold installer images and artifacts.",
            vec![
                text(
                    "config_file",
                    "Path of a credentials file as written by `docker login` or `podman login`. \
                     Default: the standard locations of those tools.",
                ),
                Attribute::optional(
                    "insecure",
                    Type::list(Type::String),
                    "Registries, as `host:port`, to connect to over plain HTTP. Plain HTTP is \
                     always allowed for localhost.",
                ),
                text(
                    "ca_file",
                    "Path of PEM-encoded CA certificates to trust in addition to the system's.",
                ),
            ],
        ),
    ]
}

/// Parses and validates the blocks.
pub(crate) fn read(config: &Value, diagnostics: &mut Problems) -> Services {
    let factory = read_factory(config.get("factory"), diagnostics);
    let registry = read_registry(config.get("registry"), diagnostics);
    Services {
        proxmox: read_proxmox(config.get("proxmox"), diagnostics),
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
            Credentials::Basic { user, password } => registry::Credentials::Basic {
                user: user.clone(),
                password: password.clone(),
            },
            Credentials::Token(token) => registry::Credentials::Bearer(token.clone()),
        };
        settings.keychain = settings.keychain.with(host, credentials);
    }
    if let Some(ca) = &factory.ca {
        let pem = settings.ca_pem.get_or_insert_default();
        pem.push(b'\n');
        pem.extend_from_slice(ca.as_bytes());
    }
    if factory.url.as_str().starts_with("http://") {
        settings.insecure.push(host.to_owned());
    }
    settings
}

/// A string attribute, or else an environment variable.
fn given(block: &Value, name: &str, variable: &str) -> Option<String> {
    let text = block.get(name).as_str().map(str::to_owned);
    text.or_else(|| env::var(variable).ok())
        .filter(|text| !text.is_empty())
}

fn report_invalid(place: &Path, name: &'static str, detail: String, diagnostics: &mut Problems) {
    diagnostics
        .push(Problem::error(format!("Invalid {name}"), detail).at(place.clone().member(name)));
}

/// Reads the PEM file that an attribute names.
fn file(
    block: &Value,
    name: &'static str,
    place: &Path,
    diagnostics: &mut Problems,
) -> Option<String> {
    let path = ssh::at_home(block.get(name).as_str()?);
    input::read(&path, input::TEXT_FILE_BYTES)
        .map(|bytes| normalize_pem(&decode(bytes)))
        .map_err(|error| {
            let detail = format!("Cannot read {}: {error}.", path.display());
            report_invalid(place, name, detail, diagnostics);
        })
        .ok()
}

fn read_proxmox(block: &Value, diagnostics: &mut Problems) -> Option<proxmox::Settings> {
    let place = Path::attribute("proxmox");
    let endpoint = given(block, "endpoint", "PROXMOX_VE_ENDPOINT");
    if block.is_null() && endpoint.is_none() {
        return None;
    }
    let Some(endpoint) = endpoint else {
        let detail = "Set endpoint to the URL of a node, such as \"https://pve01.example:8006\", or set \
             PROXMOX_VE_ENDPOINT.";
        report_invalid(&place, "endpoint", detail.to_owned(), diagnostics);
        return None;
    };
    let token = given(block, "api_token", "PROXMOX_VE_API_TOKEN");
    let user = given(block, "username", "PROXMOX_VE_USERNAME");
    let password = given(block, "password", "PROXMOX_VE_PASSWORD");
    let credentials = match (token, user, password) {
        (Some(token), _, _) => proxmox::Credentials::Token(host::Secret::new(token)),
        (None, Some(user), Some(password)) => proxmox::Credentials::UserPassword {
            user,
            password: host::Secret::new(password),
        },
        // An endpoint in the environment without credentials is not an error until a resource needs
        // Proxmox.
        _ if block.is_null() => return None,
        _ => {
            let detail = "Set api_token, or username and password, or the PROXMOX_VE_API_TOKEN environment \
                 variable.";
            report_invalid(&place, "api_token", detail.to_owned(), diagnostics);
            return None;
        }
    };
    let trust = trust(block, &place, diagnostics);
    let mut settings = proxmox::Settings::new(endpoint, credentials, trust);
    concat!("terraform-provider-etcd/", env!("CARGO_PKG_VERSION"))
        .clone_into(&mut settings.user_agent);
    settings.node_endpoints = text_map(block, "node_endpoints");
    // Report the errors that need no network access before anything is planned.
    if let (false, Err(error)) = (block.is_null(), proxmox::Client::new(settings.clone()))
        && let proxmox::Kind::Settings { setting, message } = error.kind()
    {
        let name = match setting {
            proxmox::Setting::Endpoint => "endpoint",
            proxmox::Setting::Credentials => "api_token",
            proxmox::Setting::Trust => "ca_file",
        };
        report_invalid(&place, name, sentence(message), diagnostics);
    }
    Some(settings)
}

fn trust(block: &Value, place: &Path, diagnostics: &mut Problems) -> Trust {
    let mut fingerprints: Vec<Fingerprint> = Vec::new();
    let given = block.get("fingerprint").as_str().unwrap_or_default();
    for text in given
        .split(',')
        .map(str::trim)
        .filter(|text| !text.is_empty())
    {
        match text.parse() {
            Ok(fingerprint) => fingerprints.push(fingerprint),
            Err(_) => report_invalid(
                place,
                "fingerprint",
                format!(
                    "\"{text}\" is not a SHA-256 fingerprint. Expected 32 bytes in hexadecimal, \
                     with or without colons."
                ),
                diagnostics,
            ),
        }
    }
    let ca = file(block, "ca_file", place, diagnostics);
    match (block.get("insecure").as_bool(), fingerprints, ca) {
        (Some(true), _, _) => Trust::Insecure,
        (_, fingerprints, _) if !fingerprints.is_empty() => Trust::Fingerprints(fingerprints),
        (_, _, Some(pem)) => Trust::CaPem(pem),
        _ => Trust::SystemRoots,
    }
}

fn read_factory(block: &Value, diagnostics: &mut Problems) -> Settings {
    let place = Path::attribute("factory");
    let text = |name: &str| block.get(name).as_str().map(str::to_owned);
    let url = text("url").unwrap_or_else(|| PUBLIC_FACTORY.to_owned());
    let url = FactoryUrl::parse(&url).unwrap_or_else(|| {
        let detail = format!("\"{url}\" is not a URL such as {PUBLIC_FACTORY}.");
        report_invalid(&place, "url", detail, diagnostics);
        FactoryUrl::parse(PUBLIC_FACTORY).expect("the public factory has a URL")
    });
    let secret = |name: &str| text(name).map(host::Secret::new);
    let credentials = match (secret("token"), text("username"), secret("password")) {
        (Some(token), _, _) => Some(Credentials::Token(token)),
        (None, Some(user), Some(password)) => Some(Credentials::Basic { user, password }),
        (None, None, None) => None,
        _ => {
            let detail = "Set both username and password, or neither.";
            report_invalid(&place, "username", detail.to_owned(), diagnostics);
            None
        }
    };
    Settings {
        url,
        credentials,
        ca: file(block, "ca_file", &place, diagnostics),
    }
}

fn read_registry(block: &Value, diagnostics: &mut Problems) -> registry::Settings {
    let place = Path::attribute("registry");
    let hosts = block.get("insecure").as_list().unwrap_or_default();
    let keychain = match block.get("config_file").as_str() {
        Some(path) => registry::Keychain::file(ssh::at_home(path)),
        None => registry::Keychain::from_default_files(),
    };
    registry::Settings {
        insecure: hosts
            .iter()
            .filter_map(|host| host.as_str().map(str::to_owned))
            .collect(),
        ca_pem: file(block, "ca_file", &place, diagnostics).map(String::into_bytes),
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
        let client = self
            .client
            .get_or_init(|| proxmox::Client::new(settings.clone()));
        Some(client.as_ref())
    }

    /// The settings for the factory at `url`, or for the default one. Credentials are sent only to
    /// the default one.
    pub(crate) fn factory_at(&self, url: Option<&FactoryUrl>) -> Settings {
        match url {
            Some(url) if *url != self.factory.url => Settings {
                url: url.clone(),
                credentials: None,
                ca: self.factory.ca.clone(),
            },
            _ => self.factory.clone(),
        }
    }

    /// The settings for the factory that serves a URL.
    pub(crate) fn factory_of(&self, url: &str) -> Settings {
        let end = url
            .match_indices('/')
            .nth(2)
            .map_or(url.len(), |(index, _)| index);
        self.factory_at(FactoryUrl::parse(&url[..end]).as_ref())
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
