//! SSH authentication: the method `none`, and then certificates, keys, agents and passwords.
//!
//! Stops when the server disconnects, because sshd counts each rejected key (`MaxAuthTries`).

use std::{
    fmt::Display,
    path::{Path, PathBuf},
    sync::Arc,
};

use formats::text::decode;
use russh::{
    AgentAuthError, MethodKind, MethodSet,
    client::{AuthResult, Handle, KeyboardInteractiveAuthResponse},
    keys::{
        Algorithm, Certificate, HashAlg, PrivateKey, PrivateKeyWithHashAlg, PublicKey,
        agent::{AgentIdentity, client::AgentClient},
        signature::Signer as _,
        ssh_encoding::Encode as _,
        ssh_key::private::KeypairData,
    },
};

use super::{peer::Peer, shared::Banner};
use crate::{
    Error, Identity, Secret,
    host_key::type_and_key,
    private_key::{self, KeyError},
};

/// The most rounds of a keyboard-interactive login; each may have several prompts.
const MAX_ROUNDS: usize = 4;

/// Logs `user` in with the first identity that the server accepts.
pub(crate) async fn login(
    handle: &mut Handle<Peer>,
    host: &str,
    user: &str,
    identities: &[Identity],
    banner: &Banner,
) -> Result<(), Error> {
    // The method `none` comes first, as in OpenSSH. Tailscale SSH needs no credentials, and sshd
    // sends its banner only with its first response, which a key that awaits approval would hold
    // back.
    if matches!(handle.authenticate_none(user).await, Ok(AuthResult::Success)) {
        return Ok(());
    }
    let mut login = Login {
        handle,
        user,
        tried: Vec::new(),
        accepted: MethodSet::client_supported(),
        offered: Vec::new(),
        selected: Vec::new(),
        was_rejected: false,
        sent_password: false,
        rsa_hashes: None,
    };
    if login.try_identities(identities).await {
        return Ok(());
    }
    let was_disconnected = login.handle.is_closed();
    let accepted = login.accepted.iter().filter(|kind| **kind != MethodKind::None);
    Err(Error::Login {
        host: host.to_owned(),
        user: user.to_owned(),
        accepted: if login.tried.is_empty() { vec![] } else { accepted.map(Into::into).collect() },
        tried: login.tried,
        was_disconnected,
        was_rejected: login.was_rejected,
        sent_password: login.sent_password,
        banner: banner.lock().as_str().into(),
    })
}

struct Login<'a> {
    handle: &'a mut Handle<Peer>,
    user: &'a str,
    tried: Vec<String>,
    accepted: MethodSet,
    /// Keys that were already rejected. An agent often holds the keys of the files too.
    offered: Vec<PublicKey>,
    /// Public keys that key files select from the agent.
    selected: Vec<PublicKey>,
    was_rejected: bool,
    sent_password: bool,
    rsa_hashes: Option<Vec<HashAlg>>,
}

/// A configured key, decoded.
struct LoadedKey {
    name: String,
    key: Arc<PrivateKey>,
    certificates: Vec<Certificate>,
    /// Why certificate files were not used. The bare key may be enough.
    skipped: Vec<String>,
}

impl Login<'_> {
    async fn try_identities(&mut self, identities: &[Identity]) -> bool {
        let mut loaded = Vec::new();
        for identity in identities {
            match load(identity) {
                None => {}
                Some(Ok(mut key)) => {
                    self.tried.append(&mut key.skipped);
                    loaded.push(key);
                }
                Some(Err(unusable)) => {
                    self.tried.push(unusable.reason);
                    self.selected.extend(unusable.public_key.map(|key| *key));
                }
            }
        }
        for key in &loaded {
            for certificate in &key.certificates {
                if self.try_certificate(key, certificate).await {
                    return true;
                }
            }
        }
        for key in &loaded {
            if self.try_key(key).await {
                return true;
            }
        }
        for identity in identities {
            let is_accepted = match identity {
                Identity::Agent { socket } => self.try_agent(socket, false).await,
                Identity::AgentSelection { socket } if !self.selected.is_empty() => {
                    self.try_agent(socket, true).await
                }
                _ => false,
            };
            if is_accepted {
                return true;
            }
        }
        for identity in identities {
            if let Identity::Password(password) = identity
                && self.try_password(password).await
            {
                return true;
            }
        }
        false
    }

    fn can_try(&self, kind: MethodKind) -> bool {
        !self.handle.is_closed() && self.accepted.contains(&kind)
    }

    /// Records the server's answer, and returns whether the login succeeded.
    fn note_answer<E: Display>(&mut self, name: &str, result: Result<AuthResult, E>) -> bool {
        match result {
            Ok(AuthResult::Success) => true,
            Ok(AuthResult::Failure { remaining_methods, partial_success }) => {
                self.was_rejected = true;
                // An empty list is what a lost connection looks like.
                if !remaining_methods.is_empty() {
                    self.accepted = remaining_methods;
                }
                let outcome = if partial_success {
                    "accepted, but another method is required"
                } else {
                    "rejected"
                };
                self.tried.push(format!("{name}: {outcome}"));
                false
            }
            Err(error) => {
                self.tried.push(format!("{name}: {error}"));
                false
            }
        }
    }

    /// Hashes to sign with by an RSA key, best first; never SHA-1.
    async fn rsa_hashes(&mut self) -> Vec<HashAlg> {
        if let Some(hashes) = &self.rsa_hashes {
            return hashes.clone();
        }
        let hashes = match self.handle.best_supported_rsa_hash().await {
            Ok(Some(Some(hash))) => vec![hash],
            Ok(Some(None)) => vec![],
            // The server does not advertise its algorithms. Servers older than 2016 do not support
            // these either.
            Ok(None) | Err(_) => vec![HashAlg::Sha512, HashAlg::Sha256],
        };
        self.rsa_hashes = Some(hashes.clone());
        hashes
    }

    async fn hashes(&mut self, algorithm: &Algorithm) -> Vec<Option<HashAlg>> {
        match algorithm {
            Algorithm::Rsa { .. } => self.rsa_hashes().await.into_iter().map(Some).collect(),
            _ => vec![None],
        }
    }

    async fn try_certificate(&mut self, loaded: &LoadedKey, certificate: &Certificate) -> bool {
        for hash in self.hashes(&certificate.algorithm()).await {
            if !self.can_try(MethodKind::PublicKey) {
                return false;
            }
            let mut signer = LocalSigner(Arc::clone(&loaded.key));
            let answer = self
                .handle
                .authenticate_certificate_with(self.user, certificate.clone(), hash, &mut signer)
                .await;
            if self.note_answer(&format!("certificate of {}", loaded.name), answer) {
                return true;
            }
        }
        false
    }

    async fn try_key(&mut self, loaded: &LoadedKey) -> bool {
        let hashes = self.hashes(&loaded.key.algorithm()).await;
        if hashes.is_empty() {
            self.tried
                .push(format!("{}: the server accepts RSA keys only with SHA-1", loaded.name));
        }
        for hash in hashes {
            if !self.can_try(MethodKind::PublicKey) {
                return false;
            }
            let key = PrivateKeyWithHashAlg::new(Arc::clone(&loaded.key), hash);
            let answer = self.handle.authenticate_publickey(self.user, key).await;
            if self.note_answer(&loaded.name, answer) {
                return true;
            }
        }
        self.offered.push(loaded.key.public_key().clone());
        false
    }

    async fn try_agent(&mut self, socket: &Path, only_selected: bool) -> bool {
        let name = format!("agent {}", socket.display());
        let mut agent = match AgentClient::connect_uds(socket).await {
            Ok(agent) => agent,
            Err(error) => {
                self.tried.push(format!("{name}: {error}"));
                return false;
            }
        };
        let mut identities = match agent.request_identities().await {
            Ok(identities) => identities,
            Err(error) => {
                self.tried.push(format!("{name}: {error}"));
                return false;
            }
        };
        if identities.is_empty() {
            self.tried.push(format!("{name}: it holds no key"));
        }
        let is_selected = |identity: &AgentIdentity| {
            let key = match identity {
                AgentIdentity::PublicKey { key, .. } => key.key_data(),
                AgentIdentity::Certificate { certificate, .. } => certificate.public_key(),
            };
            self.selected.iter().any(|selected| selected.key_data() == key)
        };
        identities.sort_by_key(|identity| {
            let is_bare = matches!(identity, AgentIdentity::PublicKey { .. });
            (!is_selected(identity), is_bare)
        });
        if only_selected && !identities.is_empty() {
            identities.retain(is_selected);
            if identities.is_empty() {
                self.tried.push(format!("{name}: it does not hold this key; add it with ssh-add"));
            }
        }
        for identity in identities {
            let algorithm = match &identity {
                AgentIdentity::PublicKey { key, .. } => key.algorithm(),
                AgentIdentity::Certificate { certificate, .. } => certificate.algorithm(),
            };
            for hash in self.hashes(&algorithm).await {
                if !self.can_try(MethodKind::PublicKey) {
                    return false;
                }
                let (what, answer) = match &identity {
                    AgentIdentity::PublicKey { key, comment } => {
                        if self.offered.iter().any(|offered| offered.key_data() == key.key_data()) {
                            continue;
                        }
                        let answer = self
                            .handle
                            .authenticate_publickey_with(self.user, key.clone(), hash, &mut agent)
                            .await;
                        (format!("{name}, key {comment}"), answer)
                    }
                    AgentIdentity::Certificate { certificate, comment } => {
                        let answer = self
                            .handle
                            .authenticate_certificate_with(
                                self.user,
                                certificate.clone(),
                                hash,
                                &mut agent,
                            )
                            .await;
                        (format!("{name}, certificate {comment}"), answer)
                    }
                };
                if self.note_answer(&what, answer) {
                    return true;
                }
            }
        }
        false
    }

    async fn try_password(&mut self, password: &Secret) -> bool {
        if self.can_try(MethodKind::Password) {
            let answer = self.handle.authenticate_password(self.user, password.expose()).await;
            if self.note_answer("password", answer) {
                return true;
            }
            // A server that still offers the method has checked the password.
            if self.accepted.contains(&MethodKind::Password) {
                self.sent_password = true;
                return false;
            }
        }
        // With PAM, the password is the answer to a prompt.
        if !self.can_try(MethodKind::KeyboardInteractive) {
            return false;
        }
        let answer = self.try_interactive(password).await;
        self.note_answer("password (keyboard-interactive)", answer)
    }

    async fn try_interactive(&mut self, password: &Secret) -> Result<AuthResult, russh::Error> {
        let mut answer =
            self.handle.authenticate_keyboard_interactive_start(self.user, None::<String>).await?;
        for _ in 0..MAX_ROUNDS {
            let prompts = match answer {
                KeyboardInteractiveAuthResponse::Success => return Ok(AuthResult::Success),
                KeyboardInteractiveAuthResponse::Failure { remaining_methods, partial_success } => {
                    return Ok(AuthResult::Failure { remaining_methods, partial_success });
                }
                KeyboardInteractiveAuthResponse::InfoRequest { prompts, .. } => prompts,
            };
            self.sent_password |= prompts.iter().any(|prompt| !prompt.echo);
            // An echoed prompt asks for a name or a code, not for the password.
            let responses = prompts
                .iter()
                .map(
                    |prompt| {
                        if prompt.echo { String::new() } else { password.expose().to_owned() }
                    },
                )
                .collect();
            answer = self.handle.authenticate_keyboard_interactive_respond(responses).await?;
        }
        Err(russh::Error::NotAuthenticated)
    }
}

/// A configured key that cannot sign here.
struct UnusableKey {
    reason: String,
    /// Its public half, by which an agent's key is selected.
    public_key: Option<Box<PublicKey>>,
}

/// Loads the key of an identity; `None` for agents and passwords.
fn load(identity: &Identity) -> Option<Result<LoadedKey, UnusableKey>> {
    match identity {
        Identity::Agent { .. } | Identity::AgentSelection { .. } | Identity::Password(_) => None,
        Identity::Key { pem, passphrase, certificate } => {
            Some(parse("private_key", pem, passphrase.as_ref(), certificate.as_deref()))
        }
        Identity::KeyFile { path, passphrase, certificate_files } => {
            let loaded = load_file(path, passphrase.as_ref(), certificate_files);
            Some(loaded.map_err(|unusable| UnusableKey {
                public_key: unusable.public_key.or_else(|| {
                    let line = read_text(&with_suffix(path, ".pub")).ok()?;
                    PublicKey::from_openssh(&type_and_key(&line)).ok().map(Box::new)
                }),
                ..unusable
            }))
        }
    }
}

fn load_file(
    path: &Path,
    passphrase: Option<&Secret>,
    certificate_files: &[PathBuf],
) -> Result<LoadedKey, UnusableKey> {
    let name = format!("key file {}", path.display());
    let unreadable = |error| UnusableKey { reason: format!("{name}: {error}"), public_key: None };
    let pem = Secret::new(read_text(path).map_err(unreadable)?);
    let mut loaded = parse(&name, &pem, passphrase, None)?;
    // OpenSSH's convention; most keys have none.
    let beside = Some(with_suffix(path, "-cert.pub")).filter(|file| file.exists());
    for file in certificate_files.iter().chain(&beside) {
        match load_certificate(file, &loaded.key) {
            Ok(certificate) if loaded.certificates.contains(&certificate) => {}
            Ok(certificate) => loaded.certificates.push(certificate),
            Err(why) => loaded.skipped.push(format!("certificate {}: {why}", file.display())),
        }
    }
    Ok(loaded)
}

fn load_certificate(file: &Path, key: &PrivateKey) -> Result<Certificate, String> {
    let text = read_text(file).map_err(|error| error.to_string())?;
    let certificate =
        Certificate::from_openssh(&type_and_key(&text)).map_err(|_| "it cannot be read")?;
    if certificate.public_key() != key.public_key().key_data() {
        return Err("it is for another key".to_owned());
    }
    Ok(certificate)
}

fn parse(
    name: &str,
    pem: &Secret,
    passphrase: Option<&Secret>,
    certificate: Option<&str>,
) -> Result<LoadedKey, UnusableKey> {
    let unusable =
        |reason: &str, public_key| UnusableKey { reason: format!("{name}: {reason}"), public_key };
    let key = private_key::decode(pem.expose(), passphrase.map(Secret::expose));
    let key = key.map_err(|error| {
        let reason = error.to_string();
        match error {
            KeyError::Public(key) => unusable(&reason, Some(key)),
            KeyError::Encrypted(key) => unusable(&reason, key),
            _ => unusable(&reason, None),
        }
    })?;
    if matches!(key.algorithm(), Algorithm::SkEd25519 | Algorithm::SkEcdsaSha2NistP256) {
        let public_key = Some(Box::new(key.public_key().clone()));
        return Err(unusable("a hardware key works only through an agent", public_key));
    }
    let certificate = certificate.map(|text| Certificate::from_openssh(&type_and_key(text)));
    Ok(LoadedKey {
        name: name.to_owned(),
        key: Arc::new(key),
        skipped: Vec::new(),
        certificates: certificate
            .into_iter()
            .collect::<Result<_, _>>()
            .map_err(|_| unusable("its certificate cannot be read", None))?,
    })
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

fn read_text(path: &Path) -> std::io::Result<String> {
    input::read(path, input::SMALL_FILE_BYTES).map(decode)
}

/// Signs certificate logins with a local key.
struct LocalSigner(Arc<PrivateKey>);

#[expect(clippy::unused_async_trait_impl, reason = "russh declares the methods async")]
impl russh::Signer for LocalSigner {
    type Error = AgentAuthError;

    async fn auth_sign(
        &mut self,
        _: &AgentIdentity,
        hash: Option<HashAlg>,
        mut to_sign: Vec<u8>,
    ) -> Result<Vec<u8>, AgentAuthError> {
        let signature = match self.0.key_data() {
            KeypairData::Rsa(keypair) => (keypair, hash).try_sign(&to_sign),
            keypair => keypair.try_sign(&to_sign),
        }
        .map_err(|error| russh::keys::Error::from(russh::keys::ssh_key::Error::from(error)))?;
        let mut blob = Vec::new();
        signature.encode(&mut blob).map_err(russh::keys::Error::from)?;
        // The caller expects the request with the signature appended.
        blob.encode(&mut to_sign).map_err(russh::keys::Error::from)?;
        Ok(to_sign)
    }
}
