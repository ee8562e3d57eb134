//! The real registry (`distribution`), with its own storage.

use std::{ffi::OsStr, fmt::Write as _, fs};

use tempfile::TempDir;

use crate::{
    process::Process,
    token::{ISSUER, SERVICE, TokenService},
};

/// The one user, where a login is required.
pub const USER: &str = "ops";
/// The user's password, with characters that need escaping.
pub const PASSWORD: &str = "correct horse: battery";
/// The bcrypt hash of the password. The registry supports no other kind.
const PASSWORD_HASH: &str = "$2y$04$abcdefghijklmnopqrstuuLWwnUiysqxaAvQXpJaPAchjKHrkmxwG";

/// The authentication that a registry requires.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Login {
    #[default]
    None,
    Basic,
    /// A token of a service that requires name and password, or the identity token.
    Bearer,
}

/// The options of a registry.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    pub login: Login,
    /// Whether it is read-only.
    pub is_read_only: bool,
    /// Where it listens, if not on loopback: hosts of a lab reach this machine by the address of
    /// their bridge.
    pub address: Option<std::net::IpAddr>,
    /// Whether it uses TLS. It then listens on 127.0.0.2, which clients do not assume to use plain
    /// HTTP.
    pub has_tls: bool,
}

/// A running registry that stops when dropped.
#[derive(Debug)]
pub struct RegistryServer {
    directory: TempDir,
    process: Process,
    host: String,
    ca_pem: Option<String>,
    token: Option<TokenService>,
}

impl RegistryServer {
    /// Starts an empty registry on a free port and waits until it listens.
    pub async fn start(options: Options) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let address = match options.address {
            Some(address) => address.to_string(),
            None if options.has_tls => "127.0.0.2".to_owned(),
            None => "127.0.0.1".to_owned(),
        };
        Self::run(directory, &format!("{address}:0"), options).await
    }

    /// Restarts it with other options, keeping its address and contents.
    pub async fn restart(self, options: Options) -> Self {
        let Self { directory, mut process, host, .. } = self;
        process.kill().await;
        Self::run(directory, &host, options).await
    }

    async fn run(directory: TempDir, address: &str, options: Options) -> Self {
        let token = match options.login {
            Login::Bearer => Some(TokenService::start().await),
            _ => None,
        };
        let ca_pem = options.has_tls.then(|| certificate(&directory));
        let configuration = configuration(&directory, address, options, token.as_ref());
        let path = directory.path().join("config.yml");
        fs::write(&path, configuration).expect("a file can be written");
        let arguments = [OsStr::new("serve"), path.as_os_str()];
        let environment = [("OTEL_TRACES_EXPORTER", OsStr::new("none"))];
        let mut process = Process::start("registry", &arguments, &environment);
        let host = process
            .until_line(|line| {
                let (_, rest) = line.split_once("listening on ")?;
                let end = rest.find([',', '"', ' ']).unwrap_or(rest.len());
                Some(rest[..end].to_owned())
            })
            .await;
        Self { directory, process, host, ca_pem, token }
    }

    /// Its host and port, as in references.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The CA certificate to trust, if it uses TLS.
    pub fn ca_pem(&self) -> Option<&str> {
        self.ca_pem.as_deref()
    }

    /// The number of tokens issued so far.
    pub fn tokens_given(&self) -> usize {
        self.token.as_ref().map_or(0, TokenService::given)
    }

    /// The size of its storage in bytes, including unfinished uploads.
    pub fn stored_bytes(&self) -> u64 {
        size(&self.directory.path().join("storage"))
    }

    /// The end of its output.
    pub fn last_output(&self) -> String {
        self.process.last_output()
    }

    /// The number of output lines that contain `text`. It logs the method and path of each request.
    pub fn count_lines(&self, text: &str) -> usize {
        self.process.lines_with(text)
    }

    /// Stops the registry.
    pub async fn stop(&mut self) {
        self.process.kill().await;
    }
}

fn configuration(
    directory: &TempDir,
    address: &str,
    options: Options,
    token: Option<&TokenService>,
) -> String {
    let below = |name: &str| directory.path().join(name).display().to_string();
    let mut text = format!(
        "version: 0.1\nlog:\n  level: info\nstorage:\n  filesystem:\n    rootdirectory: {}\n  \
         maintenance:\n    uploadpurging:\n      enabled: false\n    readonly:\n      enabled: \
         {}\nhttp:\n  addr: {address}\n  secret: the-same-after-a-restart\n",
        below("storage"),
        options.is_read_only,
    );
    let mut add = |more: &str| text.write_str(more).expect("a text takes text");
    if options.has_tls {
        let (certificate, key) = (below("certificate.pem"), below("key.pem"));
        add(&format!("  tls:\n    certificate: {certificate}\n    key: {key}\n"));
    }
    match (options.login, token) {
        (Login::Basic, _) => {
            let users = format!("{USER}:{PASSWORD_HASH}\n");
            fs::write(below("users"), users).expect("a file can be written");
            add(&format!("auth:\n  htpasswd:\n    realm: lab\n    path: {}\n", below("users")));
        }
        (Login::Bearer, Some(token)) => {
            fs::write(below("keys.json"), &token.keys).expect("a file can be written");
            let (realm, keys) = (token.realm(), below("keys.json"));
            add(&format!(
                "auth:\n  token:\n    realm: {realm}\n    service: {SERVICE}\n    issuer: \
                 {ISSUER}\n    jwks: {keys}\n    signingalgorithms: [ES256]\n"
            ));
        }
        _ => {}
    }
    text
}

/// Writes a certificate and key for 127.0.0.2; returns the CA's certificate.
fn certificate(directory: &TempDir) -> String {
    let mut ca = rcgen::CertificateParams::new(Vec::new()).expect("no names are fine");
    ca.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let ca_key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let ca_certificate = ca.self_signed(&ca_key).expect("a certificate");
    let issuer = rcgen::Issuer::new(ca, ca_key);
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let names = vec!["127.0.0.2".to_owned()];
    let leaf = rcgen::CertificateParams::new(names)
        .and_then(|leaf| leaf.signed_by(&key, &issuer))
        .expect("a certificate");
    let write = |name: &str, text: String| {
        fs::write(directory.path().join(name), text).expect("a file can be written");
    };
    write("certificate.pem", leaf.pem());
    write("key.pem", key.serialize_pem());
    ca_certificate.pem()
}

fn size(path: &std::path::Path) -> u64 {
    let Ok(entries) = fs::read_dir(path) else {
        return path.metadata().map_or(0, |metadata| metadata.len());
    };
    entries.filter_map(Result::ok).map(|entry| size(&entry.path())).sum()
}
