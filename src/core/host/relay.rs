//! Lets hosts fetch the helper from the first host that received it, so that it crosses the
//! controller's link once.
//!
//! That host is not trusted: the launch script verifies what it fetches, and requests an upload if
//! anything fails.

use std::{
    collections::HashMap,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    sync::{Mutex as AsyncMutex, OwnedMutexGuard},
    time::timeout,
};
use tracing::warn;

use crate::{
    Architecture, Node, SshTarget,
    proto::{ShareHelperRequest, SharedArchive},
};

/// How long a host waits for the upload to another host, which may have stalled.
const UPLOAD_WAIT: Duration = Duration::from_secs(15);
/// How long the first host may take to start listening.
const OFFER_LIMIT: Duration = Duration::from_secs(5);

/// The offer for one architecture. It is locked during the first upload.
type Slot = Arc<AsyncMutex<Option<Offer>>>;

/// The hosts that take part, and their offers.
#[derive(Default)]
pub(crate) struct Relay {
    /// The address at which other hosts reach a host, by its SSH host and port.
    addresses: Mutex<HashMap<(String, u16), IpAddr>>,
    slots: Mutex<HashMap<Architecture, Slot>>,
    /// Set once a fetch has failed. The cause, such as a firewall, would delay every further host
    /// too.
    has_failed: AtomicBool,
}

impl Relay {
    pub(crate) fn add(&self, target: &SshTarget, address: IpAddr) {
        let mut addresses = self.addresses.lock();
        addresses.insert((target.host.clone(), target.port), address);
    }

    /// The state of one connection attempt.
    pub(crate) fn participant(&self, target: &SshTarget) -> Participant<'_> {
        let addresses = self.addresses.lock();
        Participant {
            relay: self,
            address: addresses.get(&(target.host.clone(), target.port)).copied(),
            first_upload: None,
        }
    }

    fn slot(&self, architecture: Architecture) -> Slot {
        let mut slots = self.slots.lock();
        Arc::clone(slots.entry(architecture).or_default())
    }
}

/// A host that may need the helper.
pub(crate) struct Participant<'a> {
    relay: &'a Relay,
    /// `None` if the host does not take part.
    address: Option<IpAddr>,
    /// Held by the host that receives the first upload. The others wait for it.
    first_upload: Option<OwnedMutexGuard<Option<Offer>>>,
}

impl Participant<'_> {
    /// Another host's offer, or `None` if the helper must be uploaded.
    pub(crate) async fn find_offer(&mut self, architecture: Architecture) -> Option<Offer> {
        let has_failed = self.relay.has_failed.load(Ordering::Relaxed);
        if has_failed || self.address.is_none() || self.first_upload.is_some() {
            return None;
        }
        let slot = self.relay.slot(architecture).lock_owned();
        let slot = timeout(UPLOAD_WAIT, slot).await.ok()?;
        if slot.is_some() {
            return (*slot).clone();
        }
        self.first_upload = Some(slot);
        None
    }

    /// Makes later connections upload the helper at once.
    pub(crate) fn report_failed_fetch(&self) {
        self.relay.has_failed.store(true, Ordering::Relaxed);
    }

    /// Offers the helper to the waiting hosts, if this host received the first upload.
    pub(crate) async fn share(self, host: &str, node: &Node) {
        let (Some(address), Some(mut slot)) = (self.address, self.first_upload) else {
            return;
        };
        let request = ShareHelperRequest { address: address.to_string() };
        let call = node.call_within(OFFER_LIMIT, "ShareHelper", |mut client| async move {
            client.share_helper(request).await
        });
        match call.await {
            Ok(response) => {
                *slot = response.shared.and_then(|shared| Offer::parse(shared, address));
            }
            Err(error) => warn!(host, %error, "the host cannot offer the helper to other hosts"),
        }
    }
}

/// Where a host serves its helper.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Offer {
    address: SocketAddr,
    token: String,
}

impl Offer {
    /// The values reach a root shell on other hosts, so only the port and a hexadecimal token are
    /// taken from the response.
    fn parse(shared: SharedArchive, address: IpAddr) -> Option<Self> {
        let port = shared.address.parse::<SocketAddr>().ok()?.port();
        let token = shared.token;
        let is_token = token.len() == 32 && token.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_token.then_some(Self { address: SocketAddr::new(address, port), token })
    }

    /// The line that makes the launch script fetch a helper of this size.
    pub(crate) fn line(&self, size_bytes: u32) -> String {
        let ip = self.address.ip();
        let port = self.address.port();
        format!("{size_bytes} {ip} {port} {}\n", self.token)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Profile;

    const TOKEN: &str = "0123456789abcdef0123456789abcdef";
    const ADDRESS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));

    fn offer(address: &str, token: &str) -> Option<Offer> {
        let shared = SharedArchive { address: address.to_owned(), token: token.to_owned() };
        Offer::parse(shared, ADDRESS)
    }

    #[test]
    fn an_offer_has_the_configured_address_and_a_well_formed_token() {
        let line = offer("192.0.2.9:4000", TOKEN).map(|offer| offer.line(7));
        assert_eq!(line, Some(format!("7 192.0.2.1 4000 {TOKEN}\n")));
        assert_eq!(offer("db:4000", TOKEN), None);
        assert_eq!(offer("192.0.2.1:4000", &TOKEN.replace('0', " ")), None);
        assert_eq!(offer("192.0.2.1:4000", ""), None);
    }

    #[tokio::test(start_paused = true)]
    async fn waits_for_the_first_upload_of_its_architecture_for_a_limited_time() {
        let relay = Relay::default();
        let target = SshTarget {
            host: "a".to_owned(),
            port: 22,
            user: None,
            host_key: None,
            profile: Arc::new(Profile::new("root")),
        };
        let mut outsider = relay.participant(&target);
        relay.add(&target, ADDRESS);
        let [mut first, mut second, mut other] = [(); 3].map(|()| relay.participant(&target));
        let started = tokio::time::Instant::now();
        assert_eq!(outsider.find_offer(Architecture::Amd64).await, None);
        assert_eq!(first.find_offer(Architecture::Amd64).await, None);
        assert_eq!(other.find_offer(Architecture::Arm64).await, None);
        assert_eq!(started.elapsed(), Duration::ZERO);

        assert_eq!(second.find_offer(Architecture::Amd64).await, None);
        assert!(started.elapsed() >= UPLOAD_WAIT && second.first_upload.is_none());

        // The first host's connection failed.
        drop(first);
        assert_eq!(second.find_offer(Architecture::Amd64).await, None);
        assert!(second.first_upload.is_some());

        // After a failed fetch, no host waits for an offer.
        other.report_failed_fetch();
        let (mut late, started) = (relay.participant(&target), tokio::time::Instant::now());
        assert_eq!(late.find_offer(Architecture::Amd64).await, None);
        assert_eq!(started.elapsed(), Duration::ZERO);
    }
}
