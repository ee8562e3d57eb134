//! Trust on first use: the host key of a machine, once the first login has pinned it.

use std::{
    hash::{Hash, Hasher},
    sync::Arc,
};

use parking_lot::{Mutex, MutexGuard};

use crate::{HostKey, HostKeyError};

/// The pinned host key of one machine. Clones share it, and are equal only to each other.
#[derive(Clone, Debug, Default)]
pub struct FirstUse(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// More than one if resources disagree. No host matches them all, so none is trusted.
    keys: Vec<HostKey>,
    /// The host's name and key, if a login was trusted before any pin was known.
    learned: Option<(String, russh::keys::PublicKey)>,
    mismatch: Option<HostKeyError>,
}

impl FirstUse {
    /// Requires the host to present `key` from now on. It is a mismatch if an earlier login has
    /// learned another key.
    pub fn pin(&self, key: HostKey) {
        let learned = {
            let mut state = self.state();
            if state.keys.contains(&key) {
                return;
            }
            // Stored pins go before the learned key, which is always the last.
            let index = state.keys.len() - usize::from(state.learned.is_some());
            state.keys.insert(index, key);
            state.learned.clone()
        };
        if let Some((host, presented)) = learned
            && let Err(error) = self.verify(&host, &presented)
        {
            tracing::warn!(%error, "an earlier login trusted a key that is not the pinned one");
        }
    }

    /// The pinned key; `None` before the first login.
    pub fn key(&self) -> Option<HostKey> {
        self.state().keys.first().cloned()
    }

    /// The error of the last handshake, if the host presented another key in it.
    pub fn mismatch(&self) -> Option<HostKeyError> {
        self.state().mismatch.clone()
    }

    /// Compares `presented` with the pinned keys. Succeeds if there are none.
    pub(crate) fn verify(
        &self,
        host: &str,
        presented: &russh::keys::PublicKey,
    ) -> Result<(), Arc<HostKeyError>> {
        let mut state = self.state();
        let other = state.keys.iter().find(|key| !key.matches(presented));
        let mismatch = other.map(|pinned| HostKeyError::ChangedSinceFirstUse {
            host: host.to_owned(),
            kind: presented.algorithm().to_string(),
            fingerprint: crate::host_key::fingerprint(presented),
            pinned: pinned.fingerprint(),
        });
        state.mismatch.clone_from(&mismatch);
        mismatch.map_or(Ok(()), |error| Err(Arc::new(error)))
    }

    /// Pins the key of a host that accepted the login, unless a concurrent login has pinned another
    /// one.
    pub(crate) fn learn(
        &self,
        host: &str,
        presented: &russh::keys::PublicKey,
    ) -> Result<(), Arc<HostKeyError>> {
        {
            let mut state = self.state();
            if state.keys.is_empty() {
                let fingerprint = crate::host_key::fingerprint(presented);
                tracing::info!("pinned the host key of {host} on first use: {fingerprint}");
                state.keys.push(HostKey::Key(Box::new(presented.clone())));
                state.learned = Some((host.to_owned(), presented.clone()));
            }
        }
        self.verify(host, presented)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

impl PartialEq for FirstUse {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for FirstUse {}

impl Hash for FirstUse {
    fn hash<H: Hasher>(&self, state: &mut H) {
        Arc::as_ptr(&self.0).hash(state);
    }
}
