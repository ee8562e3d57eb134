//! The lookup order of credentials.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use super::{
    Credentials, CredentialsError,
    file::{CredentialsFileError, File, Source},
    helper,
};
use crate::reference::Repository;

/// Looks up credentials: explicit ones first, then the first file that has the registry.
#[derive(Clone, Debug, Default)]
pub struct Keychain {
    explicit: BTreeMap<String, Credentials>,
    files: Vec<PathBuf>,
    /// Whether the user named the files, in which case they must exist.
    files_must_exist: bool,
}

impl Keychain {
    /// No credentials. All registries are accessed anonymously.
    pub fn anonymous() -> Self {
        Self::default()
    }

    /// Uses this Docker or Podman credentials file, which must exist.
    pub fn file(path: impl Into<PathBuf>) -> Self {
        Self { explicit: BTreeMap::new(), files: vec![path.into()], files_must_exist: true }
    }

    /// Uses the default files of Docker and Podman, located through the environment.
    pub fn from_default_files() -> Self {
        Self {
            explicit: BTreeMap::new(),
            files: default_paths(|name| {
                std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from)
            }),
            files_must_exist: false,
        }
    }

    /// Adds credentials for the registry `host`, which take precedence over files.
    #[must_use]
    pub fn with(mut self, host: &str, credentials: Credentials) -> Self {
        self.explicit.insert(host.to_owned(), credentials);
        self
    }

    /// The credentials for `repository`. Every call rereads the files and reruns the helpers.
    pub async fn credentials(
        &self,
        repository: &Repository,
    ) -> Result<Credentials, CredentialsError> {
        if let Some(explicit) = self.explicit.get(repository.host()) {
            return Ok(explicit.clone());
        }
        for path in &self.files {
            let Some(file) = self.read(path).await? else {
                continue;
            };
            for source in file.sources(repository, path)? {
                match source {
                    Source::Stored(credentials) => return Ok(credentials),
                    Source::Helper { name, key } => {
                        if let Some(credentials) = helper::query(&name, &key).await? {
                            return Ok(credentials);
                        }
                    }
                }
            }
        }
        Ok(Credentials::Anonymous)
    }

    async fn read(&self, path: &Path) -> Result<Option<File>, CredentialsFileError> {
        let file = path.to_owned();
        let read = tokio::task::spawn_blocking(move || input::read(file, input::TEXT_FILE_BYTES));
        match read.await.unwrap_or_else(|error| Err(error.into())) {
            Ok(bytes) => {
                let text = zeroize::Zeroizing::new(formats::text::decode(bytes));
                File::parse(text.as_bytes(), path).map(Some)
            }
            Err(error) if !self.files_must_exist && error.kind() == io::ErrorKind::NotFound => {
                Ok(None)
            }
            Err(source) => Err(CredentialsFileError::Read { path: path.to_owned(), source }),
        }
    }
}

/// Docker's file, then Podman's (containers-auth.json(5)). `DOCKER_CONFIG` replaces `~/.docker`, as
/// it does in Docker. The first file that has the registry wins, so a machine with both tools needs
/// no configuration.
fn default_paths(variable: impl Fn(&str) -> Option<PathBuf>) -> Vec<PathBuf> {
    let home = variable("HOME");
    let below_home = |rest: &str| home.as_ref().map(|home| home.join(rest));
    let docker = variable("DOCKER_CONFIG").or_else(|| below_home(".docker"));
    let config = variable("XDG_CONFIG_HOME").or_else(|| below_home(".config"));
    [
        docker.map(|directory| directory.join("config.json")),
        variable("REGISTRY_AUTH_FILE"),
        variable("XDG_RUNTIME_DIR").map(|directory| directory.join("containers/auth.json")),
        config.map(|directory| directory.join("containers/auth.json")),
    ]
    .into_iter()
    .flatten()
    .collect()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::Secret;

    fn found(variables: &[(&str, &str)]) -> Vec<String> {
        let default_paths = default_paths(|name| {
            let (_, value) = variables.iter().find(|(known, _)| *known == name)?;
            Some(PathBuf::from(value))
        });
        default_paths.into_iter().map(|path| path.display().to_string()).collect()
    }

    #[test]
    fn searches_the_default_paths_of_docker_and_podman() {
        assert_eq!(
            found(&[("HOME", "/h")]),
            ["/h/.docker/config.json", "/h/.config/containers/auth.json"]
        );
        let all = [
            ("HOME", "/h"),
            ("DOCKER_CONFIG", "/d"),
            ("REGISTRY_AUTH_FILE", "/a.json"),
            ("XDG_RUNTIME_DIR", "/r"),
            ("XDG_CONFIG_HOME", "/c"),
        ];
        assert_eq!(
            found(&all),
            ["/d/config.json", "/a.json", "/r/containers/auth.json", "/c/containers/auth.json"]
        );
        assert_eq!(found(&[]), [""; 0]);
    }

    #[tokio::test]
    async fn prefers_explicit_credentials_and_requires_a_named_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("config.json");
        let repository: Repository = "a.example/x".parse().expect("a repository");
        let error = Keychain::file(&path).credentials(&repository).await;
        assert_matches!(error, Err(CredentialsError::File(CredentialsFileError::Read { .. })));
        std::fs::write(&path, r#"{"auths": {"a.example": {"auth": "dTpw"}}}"#).expect("written");
        let keychain = Keychain::file(&path);
        let from_file = keychain.credentials(&repository).await.expect("read");
        assert_eq!(from_file.describe(), "user \"u\"");
        let explicit = Credentials::Bearer(Secret::new("t"));
        let keychain = keychain.with("a.example", explicit.clone());
        assert_eq!(keychain.credentials(&repository).await.expect("given"), explicit);
        let anonymous = Keychain::anonymous().credentials(&repository).await;
        assert_eq!(anonymous.expect("no credentials"), Credentials::Anonymous);
    }

    #[tokio::test]
    async fn accepts_null_maps_and_a_byte_order_mark() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let repository: Repository = "a.example/x".parse().expect("a repository");
        for text in [
            r#"{"auths": {"a.example": {"auth": "dTpw"}}, "credHelpers": null}"#,
            "\u{feff}{\"auths\": {\"a.example\": {\"auth\": \"dTpw\"}}}\r\n",
        ] {
            std::fs::write(file.path(), text).expect("written");
            let found = Keychain::file(file.path()).credentials(&repository).await;
            assert_eq!(found.expect(text).describe(), "user \"u\"");
        }
    }
}
