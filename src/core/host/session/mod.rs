//! One SSH connection: over TCP, a proxy command or a jump host; key exchange, host key, login.
//!
//! The host key is always checked. The launcher decides what runs over the connection.

mod algorithms;
mod auth;
mod dial;
mod peer;
mod shared;

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use russh::{
    Preferred,
    client::{self, Handle},
    keys::{Algorithm, PublicKey},
};
use tokio::time::timeout;

use algorithms::{ALGORITHMS, CIPHERS, key_exchanges, same_type, without_key_type};
use dial::dial;
use peer::Peer;
pub(crate) use shared::Shared;

use crate::{
    Error, FirstUse, HostKey, Identity, SshTarget, Timing,
    error::{CONNECTING, EXCHANGING_KEYS, HostKeyError, LOGGING_IN},
    known_hosts::{self, KnownKeys},
    profile::{self, Bastion},
    proxy_command::ProxyProcess,
};

/// The SSH channel window, large enough for high-latency links.
const WINDOW_BYTES: u32 = 16 << 20;

/// A connection with a user logged in.
pub(crate) struct Session {
    pub(crate) handle: Handle<Peer>,
    /// The jump host's session, which must stay open because this one is tunneled through it.
    _through: Option<Arc<Self>>,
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
    shared: &'a Shared,
}

impl Session {
    /// Connects to the target, through its bastions.
    pub(crate) async fn open(target: &SshTarget, shared: &Shared) -> Result<Self, Error> {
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
            shared,
        };
        open(hop, profile.bastion.as_ref()).await
    }

    /// Notifies the peer, unless the connection is dead.
    pub(crate) async fn close(&self) {
        let _ = self.handle.disconnect(russh::Disconnect::ByApplication, "", "").await;
    }

    /// Whether the peer responds within `limit`. Detects connections that died while this machine
    /// was suspended.
    pub(crate) async fn is_alive(&self, limit: Duration) -> bool {
        // `send_ping` also succeeds if the connection closes while it waits.
        matches!(timeout(limit, self.handle.send_ping()).await, Ok(Ok(())))
            && !self.handle.is_closed()
    }
}

fn open<'a>(hop: Hop<'a>, bastion: Option<&'a Bastion>) -> BoxFuture<'a, Result<Session, Error>> {
    Box::pin(async move {
        let through = match bastion {
            None => None,
            Some(bastion) => {
                let session = hop.shared.bastion(bastion, &hop).await.map_err(|source| {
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
                Some((session, bastion.host.as_str()))
            }
        };
        hop.connect(through).await
    })
}

impl Hop<'_> {
    async fn connect(&self, through: Option<(Arc<Session>, &str)>) -> Result<Session, Error> {
        let is_direct = through.is_none() && self.proxy_command.is_none();
        let addresses = if is_direct { self.addresses().await? } else { Vec::new() };
        let banner = self.shared.banner(self.host, self.port);
        banner.lock().clear();
        let (name, port) = self.known_as();
        let known = KnownKeys::read(&self.shared.known_hosts, self.known_hosts, name, port)?;
        let mut algorithms = self.algorithms(&known);
        let mut first_mismatch = None;
        loop {
            let mut proxy = None;
            let mut doing = CONNECTING;
            let attempt = self.exchange(
                through.as_ref(),
                (&mut proxy, &mut doing),
                &addresses,
                &known,
                &algorithms,
            );
            let handshake = timeout(self.timing.connect, attempt).await;
            let mut handshake =
                handshake.unwrap_or_else(|_| Err(self.timeout(self.timing.connect, doing)));
            if let Err(error) = &mut handshake
                && let Some(proxy) = proxy.take()
            {
                *error = proxy.explain(error.clone()).await;
            }
            match handshake {
                Ok((mut handle, key)) => {
                    let login =
                        auth::login(&mut handle, self.host, self.user, self.identities, &banner);
                    timeout(self.timing.login, login)
                        .await
                        .unwrap_or_else(|_| Err(self.timeout(self.timing.login, LOGGING_IN)))?;
                    banner.lock().clear();
                    // The key is pinned only after the login, because cloud-init replaces the
                    // image's host keys before it authorizes ours.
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
                    let left = without_key_type(&algorithms, kind);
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

    async fn addresses(&self) -> Result<Vec<SocketAddr>, Error> {
        let failed =
            |source| Error::Resolve { host: self.host.to_owned(), source: Arc::new(source) };
        let found = dns::lookup(self.host).await.map_err(failed)?;
        Ok(found.into_iter().map(|address| SocketAddr::new(address, self.port)).collect())
    }

    /// Host and port under which `known_hosts` lists this hop. OpenSSH appends no port to an alias.
    fn known_as(&self) -> (&str, u16) {
        self.host_key_alias.map_or((self.host, self.port), |alias| (alias, 22))
    }

    /// Connects and exchanges keys. A proxy command is left in `proxy`, and the activity in
    /// `doing`, so that they outlive a timeout.
    async fn exchange(
        &self,
        through: Option<&(Arc<Session>, &str)>,
        (proxy, doing): (&mut Option<ProxyProcess>, &mut &'static str),
        addresses: &[SocketAddr],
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
            banner: self.shared.banner(self.host, self.port),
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
                let stream = self
                    .accepted(dial(addresses))
                    .await?
                    .map_err(|error| self.connect_error(error))?;
                // The traffic is small requests and responses, which Nagle's algorithm would delay.
                stream.set_nodelay(true).map_err(|error| self.connect_error(error))?;
                *doing = EXCHANGING_KEYS;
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
                *doing = EXCHANGING_KEYS;
                client::connect_stream(config, channel.into_stream(), peer).await
            }
        };
        let verdict = verdict.lock().take();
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
            Some(limit) => {
                timeout(limit, connection).await.map_err(|_| self.timeout(limit, CONNECTING))
            }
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
        let missed_keepalives =
            self.timing.keepalive_timeout.as_millis() / interval.as_millis().max(1);
        let mut config = client::Config::default();
        config.preferred = Preferred {
            key: algorithms.to_vec().into(),
            host_key_certificates: certificates.into(),
            kex: key_exchanges().into(),
            cipher: CIPHERS.as_slice().into(),
            ..Preferred::DEFAULT
        };
        config.window_size = WINDOW_BYTES;
        config.keepalive_interval = Some(interval);
        config.keepalive_max = usize::try_from(missed_keepalives).unwrap_or(1).max(1);
        config.nodelay = true;
        config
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
            banner: self.shared.banner(self.host, self.port).lock().clone(),
        }
    }

    fn connect_error(&self, error: io::Error) -> Error {
        let host = self.host.to_owned();
        let port = self.port;
        match error.kind() {
            io::ErrorKind::ConnectionRefused => Error::Refused { host, port },
            _ => Error::Connect { host, port, source: Arc::new(error) },
        }
    }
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
