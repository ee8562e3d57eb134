//! One SSH connection: over TCP, a proxy command or a jump host; key exchange, host key, login.
//!
//! The host key is always checked. The launcher decides what runs over the connection.

use std::{
    io,
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use futures::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use russh::{
    Channel, Preferred, cipher,
    client::{self, ChannelOpenHandle, Handle, Msg},
    kex,
    keys::{Algorithm, EcdsaCurve, HashAlg, PublicKey, PublicKeyOrCertificate},
};
use tokio::{net::TcpStream, time::timeout};
use tracing::debug;

use crate::{
    Error, FirstUse, HostKey, Identity, Target, Timing, auth,
    error::{HostKeyError, LOGGING_IN},
    host_key,
    known_hosts::{self, KnownKeys, Verdict},
    profile::{self, Bastion},
    proxy_command::ProxyProcess,
    resolve::Resolver,
    text,
};

/// GCM first: servers compute it in hardware, and archives and snapshots go through it.
const CIPHERS: [cipher::Name; 6] = [
    cipher::AES_256_GCM,
    cipher::AES_128_GCM,
    cipher::CHACHA20_POLY1305,
    cipher::AES_256_CTR,
    cipher::AES_192_CTR,
    cipher::AES_128_CTR,
];

/// Also secure, and the only ones that some hardened servers offer.
const NIST_CURVES: [kex::Name; 3] = [
    kex::ECDH_SHA2_NISTP256,
    kex::ECDH_SHA2_NISTP384,
    kex::ECDH_SHA2_NISTP521,
];

/// The delay before the next address of a name is tried in parallel (RFC 8305, section 5).
const NEXT_ADDRESS: Duration = Duration::from_millis(250);

/// The SSH channel window, large enough for high-latency links.
const WINDOW_BYTES: u32 = 16 << 20;

/// Host key algorithms without those that depend on SHA-1, best first.
const ALGORITHMS: [Algorithm; 6] = [
    Algorithm::Ed25519,
    Algorithm::Ecdsa {
        curve: EcdsaCurve::NistP256,
    },
    Algorithm::Ecdsa {
        curve: EcdsaCurve::NistP384,
    },
    Algorithm::Ecdsa {
        curve: EcdsaCurve::NistP521,
    },
    Algorithm::Rsa {
        hash: Some(HashAlg::Sha512),
    },
    Algorithm::Rsa {
        hash: Some(HashAlg::Sha256),
    },
];

/// A connection with a user logged in.
pub(crate) struct Session {
    pub(crate) handle: Handle<Peer>,
    /// The jump host's session, which must stay open because this one is tunneled through it.
    _through: Option<Box<Self>>,
    _proxy: Option<ProxyProcess>,
}

/// A jump host or the target.
struct Hop<'a> {
    host: &'a str,
    port: u16,
    user: &'a str,
    identities: &'a [Identity],
    known_hosts: &'a [profile::KnownHosts],
    host_key: Option<&'a HostKey>,
    host_key_alias: Option<&'a str>,
    first_use: Option<&'a FirstUse>,
    /// Used only by the first hop.
    proxy_command: Option<&'a str>,
    timing: &'a Timing,
}

/// The verdict on the host key of a handshake. An accepted key is returned unless a certificate vouched for it.
type KeyCheck = Result<Option<PublicKey>, HostKeyError>;

impl Session {
    /// Connects to the target, through its bastions.
    pub(crate) async fn open(target: &Target, resolver: &Resolver) -> Result<Self, Error> {
        let profile = &target.profile;
        let hop = Hop {
            host: &target.host,
            port: target.port,
            user: target.user(),
            identities: &profile.identities,
            known_hosts: &profile.known_hosts,
            host_key: target.host_key.as_ref(),
            host_key_alias: profile.host_key_alias.as_deref(),
            first_use: profile.first_use.as_ref(),
            proxy_command: profile.proxy_command.as_deref(),
            timing: &profile.timing,
        };
        open(hop, profile.bastion.as_ref(), resolver).await
    }

    /// Whether the peer responds within `limit`. Detects connections that died while this machine was suspended.
    pub(crate) async fn is_alive(&self, limit: Duration) -> bool {
        !self.handle.is_closed()
            && matches!(timeout(limit, self.handle.send_ping()).await, Ok(Ok(())))
    }
}

fn open<'a>(
    hop: Hop<'a>,
    bastion: Option<&'a Bastion>,
    resolver: &'a Resolver,
) -> BoxFuture<'a, Result<Session, Error>> {
    Box::pin(async move {
        let through = match bastion {
            None => None,
            Some(bastion) => {
                let outer = Hop {
                    host: &bastion.host,
                    port: bastion.port,
                    user: &bastion.user,
                    identities: &bastion.identities,
                    known_hosts: &bastion.known_hosts,
                    host_key: bastion.host_key.as_ref(),
                    host_key_alias: bastion.host_key_alias.as_deref(),
                    first_use: None,
                    proxy_command: hop.proxy_command,
                    timing: hop.timing,
                };
                let session = open(outer, bastion.bastion.as_deref(), resolver)
                    .await
                    .map_err(|source| {
                        match source {
                            // Errors of earlier hops already name their hop.
                            Error::Bastion { .. } => source,
                            source => Error::Bastion {
                                bastion: bastion.host.clone(),
                                host: hop.host.to_owned(),
                                source: Box::new(source),
                            },
                        }
                    })?;
                Some((Box::new(session), bastion.host.as_str()))
            }
        };
        hop.connect(through, resolver).await
    })
}

impl Hop<'_> {
    async fn connect(
        &self,
        through: Option<(Box<Session>, &str)>,
        resolver: &Resolver,
    ) -> Result<Session, Error> {
        let (name, port) = self.known_as();
        let known = KnownKeys::read(self.known_hosts, name, port)?;
        let mut algorithms = self.algorithms(&known);
        let mut first_mismatch = None;
        loop {
            let mut proxy = None;
            let attempt =
                self.exchange(through.as_ref(), &mut proxy, resolver, &known, &algorithms);
            let mut handshake = timeout(self.timing.connect, attempt)
                .await
                .unwrap_or_else(|_| Err(self.timeout(self.timing.connect, "connecting")));
            if let Err(error) = &mut handshake
                && let Some(proxy) = proxy.take()
            {
                *error = proxy.explain(error.clone()).await;
            }
            match handshake {
                Ok((mut handle, key)) => {
                    let login = auth::login(&mut handle, self.host, self.user, self.identities);
                    timeout(self.timing.login, login)
                        .await
                        .unwrap_or_else(|_| Err(self.timeout(self.timing.login, LOGGING_IN)))?;
                    // Not before the login: cloud-init replaces the image's host keys before it authorizes ours.
                    if let Some((first_use, key)) = self.first_use.zip(key) {
                        let name = known_hosts::name(name, port);
                        first_use.learn(&name, &key)?;
                    }
                    return Ok(Session {
                        handle,
                        _through: through.map(|(session, _)| session),
                        _proxy: proxy,
                    });
                }
                // A fingerprint does not reveal the key type, so try each type.
                Err(Error::HostKey(mismatch))
                    if matches!(self.host_key, Some(HostKey::Fingerprint(_))) =>
                {
                    let HostKeyError::NotPinned { kind, .. } = &*mismatch else {
                        return Err(mismatch.into());
                    };
                    let left = without(&algorithms, kind);
                    if left.is_empty() || left.len() == algorithms.len() {
                        return Err(first_mismatch.unwrap_or(mismatch).into());
                    }
                    first_mismatch.get_or_insert(mismatch);
                    algorithms = left;
                }
                Err(error) => return Err(first_mismatch.map_or(error, Into::into)),
            }
        }
    }

    /// Host and port under which `known_hosts` lists this hop. OpenSSH appends no port to an alias.
    fn known_as(&self) -> (&str, u16) {
        self.host_key_alias
            .map_or((self.host, self.port), |alias| (alias, 22))
    }

    /// Connects and exchanges keys. A proxy command is left in `proxy`, so that it outlives a timeout.
    async fn exchange(
        &self,
        through: Option<&(Box<Session>, &str)>,
        proxy: &mut Option<ProxyProcess>,
        resolver: &Resolver,
        known: &KnownKeys,
        algorithms: &[Algorithm],
    ) -> Result<(Handle<Peer>, Option<PublicKey>), Error> {
        let (name, port) = self.known_as();
        let verdict = Arc::new(Mutex::new(None));
        let peer = Peer {
            host: name.to_owned(),
            name: known_hosts::name(name, port),
            first_use: self.first_use.cloned(),
            pinned: self.host_key.cloned(),
            known: known.clone(),
            verdict: Arc::clone(&verdict),
        };
        let config = Arc::new(self.config(known, algorithms));
        let handshake = match (through, self.proxy_command) {
            (None, Some(command)) => {
                let (process, stream) =
                    ProxyProcess::spawn(command, self.host, self.port, self.user)?;
                *proxy = Some(process);
                client::connect_stream(config, stream, peer).await
            }
            (None, None) => {
                let addresses =
                    resolver
                        .addresses(self.host, self.port)
                        .await
                        .map_err(|source| Error::Resolve {
                            host: self.host.to_owned(),
                            source,
                        })?;
                let stream = self
                    .accepted(dial(&addresses))
                    .await?
                    .map_err(|error| self.connect_error(error))?;
                // The traffic is small requests and responses, which Nagle's algorithm would delay.
                stream
                    .set_nodelay(true)
                    .map_err(|error| self.connect_error(error))?;
                client::connect_stream(config, stream, peer).await
            }
            (Some((session, bastion)), _) => {
                let open = session.handle.channel_open_direct_tcpip(
                    self.host,
                    self.port.into(),
                    "127.0.0.1",
                    0,
                );
                let channel = self.accepted(open).await?.map_err(|error| Error::Forward {
                    bastion: (*bastion).to_owned(),
                    host: self.host.to_owned(),
                    port: self.port,
                    why: forward_text(&error),
                })?;
                client::connect_stream(config, channel.into_stream(), peer).await
            }
        };
        let verdict = verdict
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take();
        match (handshake, verdict) {
            (_, Some(Err(rejection))) => Err(Error::HostKey(Arc::new(rejection))),
            (Ok(handle), verdict) => Ok((handle, verdict.and_then(Result::ok).flatten())),
            (Err(error), _) => Err(Error::Handshake {
                host: self.host.to_owned(),
                port: self.port,
                source: Arc::new(error),
            }),
        }
    }

    /// Applies the deadline of the TCP connection, if there is one.
    async fn accepted<T>(&self, connection: impl Future<Output = T>) -> Result<T, Error> {
        match self.timing.accept {
            Some(limit) => timeout(limit, connection)
                .await
                .map_err(|_| self.timeout(limit, "connecting")),
            None => Ok(connection.await),
        }
    }

    fn config(&self, known: &KnownKeys, algorithms: &[Algorithm]) -> client::Config {
        // A certificate is requested only if a trusted authority can verify it.
        let certificates = if self.host_key.is_none() && known.trusts_authority() {
            algorithms.to_vec()
        } else {
            vec![]
        };
        let interval = self.timing.keepalive_interval;
        let silent = self.timing.keepalive_timeout.as_millis() / interval.as_millis().max(1);
        client::Config {
            preferred: Preferred {
                key: algorithms.to_vec().into(),
                host_key_certificates: certificates.into(),
                kex: key_exchanges().into(),
                cipher: CIPHERS.as_slice().into(),
                ..Preferred::DEFAULT
            },
            window_size: WINDOW_BYTES,
            keepalive_interval: Some(interval),
            keepalive_max: usize::try_from(silent).unwrap_or(1).max(1),
            nodelay: true,
            ..client::Config::default()
        }
    }

    /// The algorithms of known keys first, then the others.
    fn algorithms(&self, known: &KnownKeys) -> Vec<Algorithm> {
        let first_used = self.first_use.and_then(FirstUse::key);
        let preferred = match self.host_key.or(first_used.as_ref()) {
            Some(pinned) => pinned.algorithm().into_iter().collect(),
            None => known.algorithms(),
        };
        let is_preferred =
            |algorithm: &Algorithm| preferred.iter().any(|known| same_type(known, algorithm));
        let (mut first, rest): (Vec<_>, Vec<_>) = ALGORITHMS.into_iter().partition(is_preferred);
        first.extend(rest);
        first
    }

    fn timeout(&self, limit: Duration, doing: &'static str) -> Error {
        Error::Timeout {
            host: self.host.to_owned(),
            port: self.port,
            seconds: limit.as_secs(),
            doing,
        }
    }

    fn connect_error(&self, error: io::Error) -> Error {
        let (host, port) = (self.host.to_owned(), self.port);
        match error.kind() {
            io::ErrorKind::ConnectionRefused => Error::Refused { host, port },
            _ => Error::Connect {
                host,
                port,
                source: Arc::new(error),
            },
        }
    }
}

/// The defaults of russh, with the NIST curves before finite-field Diffie-Hellman. Servers in FIPS mode offer both and
/// no curve25519, and russh would compute in a group of 8192 bits on the async runtime.
fn key_exchanges() -> Vec<kex::Name> {
    let mut names = Preferred::DEFAULT.kex.to_vec();
    let first_slow = names
        .iter()
        .position(|name| name.as_ref().starts_with("diffie-hellman"));
    let slow = names.split_off(first_slow.unwrap_or(names.len()));
    [names.as_slice(), &NIST_CURVES[..], slow.as_slice()].concat()
}

/// One key type can have several signature algorithms.
fn same_type(one: &Algorithm, other: &Algorithm) -> bool {
    one == other || matches!((one, other), (Algorithm::Rsa { .. }, Algorithm::Rsa { .. }))
}

fn without(algorithms: &[Algorithm], kind: &str) -> Vec<Algorithm> {
    algorithms
        .iter()
        .filter(|algorithm| match algorithm {
            Algorithm::Rsa { .. } => kind != "ssh-rsa",
            other => other.as_str() != kind,
        })
        .cloned()
        .collect()
}

fn forward_text(error: &russh::Error) -> String {
    match error {
        russh::Error::ChannelOpenFailure(reason) => match reason {
            russh::ChannelOpenFailure::AdministrativelyProhibited => {
                "TCP forwarding is forbidden".to_owned()
            }
            russh::ChannelOpenFailure::ConnectFailed => "the connection failed".to_owned(),
            other => format!("{other:?}"),
        },
        other => other.to_string(),
    }
}

/// Connects to the first address that responds. The attempts overlap, each starting after a short delay.
async fn dial(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut dialled = FuturesUnordered::new();
    let mut next = addresses.iter();
    let mut last = io::Error::new(io::ErrorKind::AddrNotAvailable, "the name has no address");
    dialled.extend(next.next().map(TcpStream::connect));
    while !dialled.is_empty() {
        match timeout(NEXT_ADDRESS, dialled.next()).await {
            Ok(Some(Ok(stream))) => return Ok(stream),
            Ok(Some(Err(error))) => last = error,
            Ok(None) | Err(_) => {}
        }
        dialled.extend(next.next().map(TcpStream::connect));
    }
    Err(last)
}

/// The server, as the key exchange sees it.
pub(crate) struct Peer {
    host: String,
    /// As in known hosts.
    name: String,
    pinned: Option<HostKey>,
    known: KnownKeys,
    first_use: Option<FirstUse>,
    verdict: Arc<Mutex<Option<KeyCheck>>>,
}

impl Peer {
    /// Whether the host presents a certificate of an authority that `known_hosts` trusts.
    fn is_certified(&self, presented: &PublicKeyOrCertificate) -> bool {
        presented
            .certificate()
            .is_some_and(|certificate| self.known.trusts_signer(certificate))
    }

    /// Why the key cannot be trusted; none if it can.
    fn verify(&self, presented: &PublicKeyOrCertificate) -> Option<HostKeyError> {
        let key = presented.public_key();
        let (kind, fingerprint) = (key.algorithm().to_string(), host_key::fingerprint(&key));
        let host = self.name.clone();
        if let Some(pinned) = &self.pinned {
            return if pinned.matches(&key) {
                None
            } else {
                let (pinned, key) = (pinned.to_string(), host_key::line(&key));
                Some(HostKeyError::NotPinned {
                    host,
                    kind,
                    fingerprint,
                    pinned,
                    key,
                })
            };
        }
        let verdict = match presented.certificate() {
            None => self.known.check(&key),
            Some(certificate) => {
                let now = SystemTime::now()
                    .duration_since(UNIX_EPOCH)
                    .unwrap_or_default()
                    .as_secs();
                self.known.check_certificate(certificate, &self.host, now)
            }
        };
        if let Some(first_use) = &self.first_use {
            let is_pinned = first_use.key().is_some();
            match &verdict {
                // An authority may rotate the keys that it certifies.
                Verdict::Known if self.is_certified(presented) => {}
                Verdict::Revoked { .. } | Verdict::BadCertificate { .. } => {}
                _ if is_pinned => {
                    return first_use
                        .verify(&host, &key)
                        .err()
                        .map(Arc::unwrap_or_clone);
                }
                Verdict::Unknown { others } if others.is_empty() => return None,
                _ => {}
            }
        }
        let line = format!("{host} {}", host_key::line(&key));
        match verdict {
            Verdict::Known => None,
            Verdict::Unknown { others } => {
                let sources = self.known.sources().to_vec();
                Some(HostKeyError::Unknown {
                    host,
                    kind,
                    fingerprint,
                    line,
                    sources,
                    others,
                })
            }
            Verdict::Changed { place, known } => Some(HostKeyError::Changed {
                host,
                kind,
                fingerprint,
                known,
                place,
                line,
            }),
            Verdict::Revoked { place } => Some(HostKeyError::Revoked {
                host,
                kind,
                fingerprint,
                place,
            }),
            Verdict::BadCertificate { why } => Some(HostKeyError::Certificate { host, why }),
        }
    }
}

impl client::Handler for Peer {
    type Error = russh::Error;

    async fn check_server_key(
        &mut self,
        presented: &PublicKeyOrCertificate,
    ) -> Result<bool, russh::Error> {
        let rejection = self.verify(presented);
        let is_trusted = rejection.is_none();
        let key = (!self.is_certified(presented)).then(|| presented.public_key());
        *self.verdict.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(rejection.map_or(Ok(key), Err));
        Ok(is_trusted)
    }

    async fn auth_banner(
        &mut self,
        banner: &str,
        _: &mut client::Session,
    ) -> Result<(), russh::Error> {
        let banner = text::printable(banner, &[]);
        debug!(host = self.host, banner, "received the SSH banner");
        Ok(())
    }

    // The provider never requests channels that the server opens. Dropping the handle rejects one.

    async fn server_channel_open_session(
        &mut self,
        _: Channel<Msg>,
        _: ChannelOpenHandle,
        _: &mut client::Session,
    ) -> Result<(), russh::Error> {
        Ok(())
    }

    async fn server_channel_open_agent_forward(
        &mut self,
        _: Channel<Msg>,
        _: ChannelOpenHandle,
        _: &mut client::Session,
    ) -> Result<(), russh::Error> {
        Ok(())
    }

    async fn server_channel_open_forwarded_streamlocal(
        &mut self,
        _: Channel<Msg>,
        _: &str,
        _: ChannelOpenHandle,
        _: &mut client::Session,
    ) -> Result<(), russh::Error> {
        Ok(())
    }

    async fn server_channel_open_forwarded_tcpip(
        &mut self,
        _: Channel<Msg>,
        _: &str,
        _: u32,
        _: &str,
        _: u32,
        _: ChannelOpenHandle,
        _: &mut client::Session,
    ) -> Result<(), russh::Error> {
        Ok(())
    }

    async fn server_channel_open_direct_tcpip(
        &mut self,
        _: Channel<Msg>,
        _: &str,
        _: u32,
        _: &str,
        _: u32,
        _: ChannelOpenHandle,
        _: &mut client::Session,
    ) -> Result<(), russh::Error> {
        Ok(())
    }

    async fn server_channel_open_x11(
        &mut self,
        _: Channel<Msg>,
        _: &str,
        _: u32,
        _: ChannelOpenHandle,
        _: &mut client::Session,
    ) -> Result<(), russh::Error> {
        Ok(())
    }

    /// Like the default, but without logging every disconnect.
    async fn disconnected(
        &mut self,
        reason: client::DisconnectReason<russh::Error>,
    ) -> Result<(), russh::Error> {
        match reason {
            client::DisconnectReason::ReceivedDisconnect(_) => Ok(()),
            client::DisconnectReason::Error(error) => Err(error),
        }
    }
}
