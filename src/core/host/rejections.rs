//! Credentials that a host has rejected.
//!
//! Each resource connects on its own, so one plan would send a mistyped password five times.
//! `pam_faillock` locks the account after three, and OpenSSH 10 penalises a source for rejected
//! keys too. So later attempts return the stored rejection: for a minute, or indefinitely if a
//! password was rejected.

use std::{collections::HashMap, sync::Arc};

use parking_lot::Mutex;
use tokio::{sync::Mutex as AsyncMutex, time::Instant};

use crate::{
    Error, Identity, Refusal, Secret, SshTarget,
    reachability::{FAILURE_LIFETIME, Route},
};

/// The key under which a rejection is stored. Targets that differ only in their pins or timeouts
/// have the same key.
type Credentials = (Route, String, Vec<Identity>, Option<Secret>);
type Rejection = Arc<AsyncMutex<Option<(Instant, Error)>>>;

#[derive(Default)]
pub(crate) struct Rejections(Mutex<HashMap<Credentials, Rejection>>);

impl Rejections {
    fn of(&self, target: &SshTarget) -> Rejection {
        let user = target.user().to_owned();
        let profile = &target.profile;
        let key =
            (Route::of(target), user, profile.identities.clone(), profile.sudo_password.clone());
        Arc::clone(self.0.lock().entry(key).or_default())
    }

    /// Makes an attempt unless it is known to be rejected. Attempts with a password run one at a
    /// time.
    pub(crate) async fn guard<T>(
        &self,
        target: &SshTarget,
        attempt: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let rejection = self.of(target);
        let turn = rejection.lock().await;
        if let Some((at, error)) = &*turn
            && (error.is_wrong_password() || at.elapsed() < FAILURE_LIFETIME)
        {
            return Err(error.clone());
        }
        let has_password = target.profile.sudo_password.is_some()
            || target.profile.identities.iter().any(|one| matches!(one, Identity::Password(_)));
        let turn = has_password.then_some(turn);
        let result = attempt.await;
        if let Err(
            error @ (Error::Login { was_rejected: true, was_disconnected: false, .. }
            | Error::Login { sent_password: true, .. }
            | Error::Start { refusal: Refusal::SudoPasswordWrong, .. }),
        ) = &result
        {
            let mut turn = match turn {
                Some(turn) => turn,
                None => rejection.lock().await,
            };
            *turn = Some((Instant::now(), error.clone()));
        }
        result
    }

    /// Allows another attempt. Only a new machine may get a rejected password again.
    pub(crate) async fn forget(&self, target: &SshTarget, is_new_machine: bool) {
        let may_pass = |error: &Error| {
            !error.is_wrong_password() || (is_new_machine && error.may_be_booting())
        };
        self.of(target).lock().await.take_if(|(_, error)| may_pass(error));
    }
}
