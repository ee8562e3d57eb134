//! Verifies the server's host key, and rejects the channels that it opens.

use std::{
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use parking_lot::Mutex;
use russh::{
    Channel,
    client::{self, ChannelOpenHandle, Msg},
    keys::{PublicKey, PublicKeyOrCertificate},
};
use tracing::info;

use super::shared::Banner;
use crate::{
    FirstUse, HostKey,
    error::HostKeyError,
    host_key,
    known_hosts::{KnownKeys, Verdict},
    revoked_keys, text,
};

/// The verdict on the host key of a handshake. An accepted key is returned unless a certificate
/// vouched for it.
pub(super) type KeyCheck = Result<Option<PublicKey>, HostKeyError>;

/// The handler of the server's messages.
pub(crate) struct Peer {
    pub(super) host: String,
    /// The name under which `known_hosts` lists the host.
    pub(super) name: String,
    pub(super) pinned: Option<HostKey>,
    pub(super) known: KnownKeys,
    pub(super) first_use: Option<FirstUse>,
    pub(super) verdict: Arc<Mutex<Option<KeyCheck>>>,
    pub(super) banner: Banner,
}

impl Peer {
    /// Whether the host presents a certificate of an authority that `known_hosts` trusts.
    fn is_certified(&self, presented: &PublicKeyOrCertificate) -> bool {
        presented.certificate().is_some_and(|certificate| self.known.trusts_signer(certificate))
    }

    /// A revocation also applies to a pinned key.
    async fn revocation(&self, presented: &PublicKeyOrCertificate) -> Option<HostKeyError> {
        let (host, key) = (self.name.clone(), presented.public_key());
        let mut place = self.known.revoked(&key);
        for path in &self.known.revocation_lists {
            match revoked_keys::find(path, &key, presented.certificate()).await {
                Ok(found) => place = place.or(found),
                Err(error) => {
                    let (path, why) = (path.display().to_string(), error.to_string());
                    return Some(HostKeyError::RevocationsUnreadable { host, path, why });
                }
            }
        }
        let (kind, fingerprint) = (key.algorithm().to_string(), host_key::fingerprint(&key));
        Some(HostKeyError::Revoked { host, kind, fingerprint, place: place? })
    }

    /// Why the key cannot be trusted; none if it can.
    fn verify(&self, presented: &PublicKeyOrCertificate) -> Option<HostKeyError> {
        let key = presented.public_key();
        let kind = key.algorithm().to_string();
        let fingerprint = host_key::fingerprint(&key);
        let host = self.name.clone();
        if let Some(pinned) = &self.pinned {
            return if pinned.matches(&key) {
                None
            } else {
                let pinned = pinned.to_string();
                let key = host_key::line(&key);
                Some(HostKeyError::NotPinned { host, kind, fingerprint, pinned, key })
            };
        }
        let verdict = match presented.certificate() {
            None => self.known.check(&key),
            Some(certificate) => {
                let now =
                    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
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
                    return first_use.verify(&host, &key).err().map(Arc::unwrap_or_clone);
                }
                Verdict::Unknown { others } if others.is_empty() => return None,
                _ => {}
            }
        }
        let line = format!("{host} {}", host_key::line(&key));
        match verdict {
            Verdict::Known => None,
            Verdict::Unknown { .. } if let Some(place) = self.known.escaped() => {
                Some(HostKeyError::EscapedLineBreaks { host, place: place.clone() })
            }
            Verdict::Unknown { others } => {
                let sources = self.known.sources().to_vec();
                Some(HostKeyError::Unknown { host, kind, fingerprint, line, sources, others })
            }
            Verdict::Changed { place, known } => {
                Some(HostKeyError::Changed { host, kind, fingerprint, known, place, line })
            }
            Verdict::Revoked { place } => {
                Some(HostKeyError::Revoked { host, kind, fingerprint, place })
            }
            Verdict::BadCertificate { why } => Some(HostKeyError::Certificate { host, why }),
        }
    }
}

#[expect(clippy::unused_async_trait_impl, reason = "russh declares the methods async")]
impl client::Handler for Peer {
    type Error = russh::Error;

    async fn check_server_key(
        &mut self,
        presented: &PublicKeyOrCertificate,
    ) -> Result<bool, russh::Error> {
        let rejection = self.revocation(presented).await.or_else(|| self.verify(presented));
        let is_trusted = rejection.is_none();
        let key = (!self.is_certified(presented)).then(|| presented.public_key());
        *self.verdict.lock() = Some(rejection.map_or(Ok(key), Err));
        Ok(is_trusted)
    }

    async fn auth_banner(
        &mut self,
        banner: &str,
        _: &mut client::Session,
    ) -> Result<(), russh::Error> {
        let mut received = self.banner.lock();
        *received = text::excerpt(&format!("{received}\n{banner}"));
        info!(host = self.host, banner = *received, "received the SSH banner");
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
