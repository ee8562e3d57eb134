//! Docker's `config.json` and Podman's `auth.json`.

use std::{collections::BTreeMap, io, path::PathBuf};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use formats::endpoint::Endpoint;
use serde::{Deserialize, Deserializer};
use zeroize::Zeroizing;

use super::Credentials;
use crate::{Secret, reference::Repository};

/// The key for Docker Hub, which dates from the v1 protocol.
const DOCKER_HUB: &str = "https://index.docker.io/v1/";

/// A credentials file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CredentialsFileError {
    #[error("failed to read {}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("{} is not a valid Docker configuration: {reason}", path.display())]
    Parse {
        path: PathBuf,
        /// Never includes the file's content.
        reason: String,
    },
    #[error(
        "the `auth` value of entry {entry:?} in {} is not user:password in base64", path.display()
    )]
    Auth {
        path: PathBuf,
        /// The key below `auths`.
        entry: String,
    },
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct File {
    #[serde(default, deserialize_with = "null_as_empty")]
    auths: BTreeMap<String, Entry>,
    #[serde(default, rename = "credHelpers", deserialize_with = "null_as_empty")]
    helpers: BTreeMap<String, String>,
    #[serde(default, rename = "credsStore")]
    store: Option<String>,
}

/// Go writes an empty map as `null`, and Docker accepts that.
fn null_as_empty<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

#[derive(Debug, Default, Deserialize)]
struct Entry {
    auth: Option<Secret>,
    username: Option<String>,
    password: Option<Secret>,
    #[serde(rename = "identitytoken")]
    identity_token: Option<Secret>,
    #[serde(rename = "registrytoken")]
    registry_token: Option<Secret>,
}

/// Where a file says to get the credentials for a repository.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// Ask the credential helper `docker-credential-<name>` for this key.
    Helper { name: String, key: String },
    /// The credentials are stored in the file.
    Stored(Credentials),
}

impl File {
    pub(super) fn parse(
        bytes: &[u8],
        path: &std::path::Path,
    ) -> Result<Self, CredentialsFileError> {
        // `touch` and some CI templates create an empty file.
        if bytes.iter().all(u8::is_ascii_whitespace) {
            return Ok(Self::default());
        }
        serde_json::from_slice(bytes).map_err(|error| CredentialsFileError::Parse {
            path: path.to_owned(),
            // serde's message may quote a value, which may be a password.
            reason: format!("error at line {}, column {}", error.line(), error.column()),
        })
    }

    /// The sources for a repository in order of precedence: the host's credential helper or else
    /// the default one, then an `auths` entry.
    pub(super) fn sources(
        &self,
        repository: &Repository,
        path: &std::path::Path,
    ) -> Result<Vec<Source>, CredentialsFileError> {
        let host = repository.host();
        let key = if is_docker_hub(host) { DOCKER_HUB } else { host };
        let mut sources = Vec::new();
        let own = self.helpers.iter().find(|(entry, _)| is_host(entry, host));
        if let Some(name) = own.map(|(_, name)| name).or(self.store.as_ref())
            && !name.is_empty()
        {
            sources.push(Source::Helper { name: name.clone(), key: key.to_owned() });
        }
        let entry = self
            .auths
            .iter()
            .filter(|(entry, _)| covers(entry, repository))
            .max_by_key(|(entry, _)| entry.len());
        if let Some((name, entry)) = entry
            && let Some(credentials) = entry.credentials(name, path)?
        {
            sources.push(Source::Stored(credentials));
        }
        Ok(sources)
    }
}

impl Entry {
    /// `None` for an empty entry, which Docker writes when a helper stores the secret.
    fn credentials(
        &self,
        name: &str,
        path: &std::path::Path,
    ) -> Result<Option<Credentials>, CredentialsFileError> {
        let filled = |secret: &&Secret| !secret.expose().is_empty();
        if let Some(token) = self.identity_token.as_ref().filter(filled) {
            return Ok(Some(Credentials::Identity(token.clone())));
        }
        if let Some(token) = self.registry_token.as_ref().filter(filled) {
            return Ok(Some(Credentials::Bearer(token.clone())));
        }
        if let Some(auth) = self.auth.as_ref().filter(filled) {
            let refused =
                || CredentialsFileError::Auth { path: path.to_owned(), entry: name.to_owned() };
            let decoded = STANDARD.decode(auth.expose().trim()).map_err(|_| refused())?;
            let decoded = Zeroizing::new(String::from_utf8(decoded).map_err(|_| refused())?);
            let (user, password) = decoded.split_once(':').ok_or_else(refused)?;
            return Ok(Some(Credentials::Basic {
                user: user.to_owned(),
                // Some tools append a NUL to the password.
                password: Secret::new(password.trim_end_matches('\0')),
            }));
        }
        if let (Some(user), Some(password)) = (&self.username, &self.password) {
            return Ok(Some(Credentials::Basic { user: user.clone(), password: password.clone() }));
        }
        Ok(None)
    }
}

fn is_docker_hub(host: &str) -> bool {
    ["docker.io", "index.docker.io", "registry-1.docker.io"].contains(&host)
}

/// Splits an entry's key into host and namespace. Docker writes hosts, or URLs with an API version
/// in old files. Podman also writes namespaces.
fn split_entry_key(entry: &str) -> (&str, &str) {
    if let Some(url) = Endpoint::split(entry) {
        return (url.authority, "");
    }
    let (host, namespace) = entry.split_once('/').unwrap_or((entry, ""));
    (host, namespace.trim_end_matches('/'))
}

fn is_host(entry: &str, host: &str) -> bool {
    let (entry, _) = split_entry_key(entry);
    entry == host || (is_docker_hub(entry) && is_docker_hub(host))
}

fn covers(entry: &str, repository: &Repository) -> bool {
    let (_, namespace) = split_entry_key(entry);
    is_host(entry, repository.host())
        && (namespace.is_empty()
            || repository.name() == namespace
            || repository.name().strip_prefix(namespace).is_some_and(|rest| rest.starts_with('/')))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn sources(json: &str, repository: &str) -> Vec<Source> {
        let file = File::parse(json.as_bytes(), Path::new("config.json")).expect("a file");
        let repository = repository.parse().expect("a repository");
        file.sources(&repository, Path::new("config.json")).expect("answers")
    }

    fn basic(user: &str, password: &str) -> Source {
        Source::Stored(Credentials::Basic { user: user.into(), password: Secret::new(password) })
    }

    #[test]
    fn reads_each_kind_of_entry() {
        let json = r#"{"auths": {
            "a.example": {"auth": "dTpwOnc="},
            "b.example": {"username": "u", "password": "p"},
            "c.example": {"auth": "dTpw", "identitytoken": "i"},
            "d.example": {"registrytoken": "r"},
            "e.example": {}
        }, "HttpHeaders": {"x": "y"}}"#;
        assert_eq!(sources(json, "a.example/x"), [basic("u", "p:w")]);
        assert_eq!(sources(json, "b.example/x"), [basic("u", "p")]);
        let identity = Credentials::Identity(Secret::new("i"));
        assert_eq!(sources(json, "c.example/x"), [Source::Stored(identity)]);
        let bearer = Credentials::Bearer(Secret::new("r"));
        assert_eq!(sources(json, "d.example/x"), [Source::Stored(bearer)]);
        assert_eq!(sources(json, "e.example/x"), []);
        assert_eq!(sources(json, "f.example/x"), []);
    }

    #[test]
    fn matches_legacy_url_keys() {
        let json = r#"{"auths": {"https://index.docker.io/v1/": {"auth": "dTpw"}, "https://a.example/v2/": {"auth": "dTpx"}}}"#;
        assert_eq!(sources(json, "docker.io/library/x"), [basic("u", "p")]);
        assert_eq!(sources(json, "a.example/x"), [basic("u", "q")]);
        assert_eq!(sources(json, "a.example:5000/x"), []);
    }

    #[test]
    fn prefers_the_longest_namespace() {
        let json =
            r#"{"auths": {"a.example": {"auth": "dTpw"}, "a.example/team": {"auth": "dTpx"}}}"#;
        assert_eq!(sources(json, "a.example/team/x"), [basic("u", "q")]);
        assert_eq!(sources(json, "a.example/teams/x"), [basic("u", "p")]);
    }

    #[test]
    fn prefers_the_hosts_helper_to_the_default_one() {
        let json = r#"{"credHelpers": {"a.example": "own"}, "credsStore": "common", "auths": {"a.example": {"auth": "dTpw"}}}"#;
        let helper = |name: &str, key: &str| Source::Helper { name: name.into(), key: key.into() };
        assert_eq!(sources(json, "a.example/x"), [helper("own", "a.example"), basic("u", "p")]);
        assert_eq!(sources(json, "docker.io/x"), [helper("common", DOCKER_HUB)]);
    }

    #[test]
    fn errors_do_not_quote_the_file() {
        let path = Path::new("config.json");
        let error = File::parse(br#"{"auths": {"a.example": "hunter2"}}"#, path);
        let text = format!("{:?}", error.expect_err("a text is no entry"));
        assert!(!text.contains("hunter2"), "{text}");
        let file = File::parse(br#"{"auths": {"a.example": {"auth": "hunter2"}}}"#, path);
        let repository = "a.example/x".parse().expect("a repository");
        let error = file.expect("JSON").sources(&repository, path);
        let text = format!("{:?}", error.expect_err("no base64"));
        assert!(!text.contains("hunter2"), "{text}");
        assert!(File::parse(b" \n", path).is_ok());
    }
}
