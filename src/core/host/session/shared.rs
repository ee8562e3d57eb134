//! What the sessions of a pool share: one connection to each jump host, the login banners, and the
//! known hosts.

use std::{collections::HashMap, sync::Arc};

use parking_lot::Mutex;
use tokio::{sync::Mutex as AsyncMutex, time::Instant};

use super::{Hop, Session, open};
use crate::{Bastion, Error, Timing, known_hosts::Sources};

/// The last attempt to connect to a jump host, or to verify that connection.
struct Attempt {
    ended: Instant,
    timing: Timing,
    result: Result<Arc<Session>, Error>,
}

type Slot = Arc<AsyncMutex<Option<Attempt>>>;
/// The banner that a server has sent during a login that has not succeeded.
pub(super) type Banner = Arc<Mutex<String>>;

#[derive(Default)]
pub(crate) struct Shared {
    /// By jump host and proxy command.
    bastions: Mutex<HashMap<(Bastion, Option<String>), Slot>>,
    banners: Mutex<HashMap<(String, u16), Banner>>,
    pub(super) known_hosts: Sources,
}

impl Shared {
    pub(crate) fn banner(&self, host: &str, port: u16) -> Banner {
        Arc::clone(self.banners.lock().entry((host.to_owned(), port)).or_default())
    }

    /// The session of the jump host before `next`. A login for each host behind it would exceed
    /// sshd's `MaxStartups`, and ask for as many confirmations of a hardware key.
    pub(super) async fn bastion(
        &self,
        bastion: &Bastion,
        next: &Hop<'_>,
    ) -> Result<Arc<Session>, Error> {
        let requested = Instant::now();
        let timing = next.timing;
        let key = (bastion.clone(), next.proxy_command.map(str::to_owned));
        let slot = Arc::clone(self.bastions.lock().entry(key).or_default());
        let mut last = slot.lock().await;
        if let Some(last) = &mut *last {
            let is_fresh = last.ended >= requested;
            match &last.result {
                Ok(session) if is_fresh || session.is_alive(timing.connect / 2).await => {
                    last.ended = Instant::now();
                    return Ok(Arc::clone(session));
                }
                Err(error) if error.is_wrong_password() || (is_fresh && last.timing == *timing) => {
                    return Err(error.clone());
                }
                _ => {}
            }
        }
        let hop = Hop {
            host: &bastion.host,
            port: bastion.port,
            user: &bastion.user,
            identities: &bastion.identities,
            known_hosts: &bastion.known_hosts,
            host_key: bastion.host_key.as_ref(),
            host_key_alias: bastion.host_key_alias.as_deref(),
            first_use: None,
            ..*next
        };
        let result = open(hop, bastion.bastion.as_deref()).await.map(Arc::new);
        *last =
            Some(Attempt { ended: Instant::now(), timing: timing.clone(), result: result.clone() });
        result
    }

    /// Closes each connection to a jump host with the last session that it carries.
    pub(crate) fn release(&self) {
        self.bastions.lock().clear();
    }
}
