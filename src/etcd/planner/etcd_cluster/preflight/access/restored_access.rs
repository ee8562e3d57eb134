//! Who has access after a restore (ADR 35).

use crate::{etcd_cluster::change::Desired, timestamp::rfc3339};

/// What a restore knows about access, besides the snapshot.
#[derive(Clone, Copy, Debug)]
pub struct RestoredAccess {
    /// A member reports that authentication is enabled.
    pub is_enabled_now: bool,
    /// The cluster keeps its hosts, which have its revocation list.
    pub is_in_place: bool,
    /// When the newest record with enabled authentication was saved, in Unix milliseconds.
    pub saved_ms: Option<i64>,
    /// Whether a record has the revocations.
    pub has_record: bool,
    /// The number of certificates that are known to be revoked.
    pub revoked: usize,
}

impl Desired {
    /// Whether a restore keeps the latest rules. If the provider does not manage them, it may be
    /// meant to undo a change of them.
    pub fn keeps_rules(&self) -> bool {
        self.admin_user.is_some()
    }
}

impl RestoredAccess {
    /// Sentences for the plan.
    pub fn describe(self, desired: &Desired) -> String {
        let rules = match self.saved_ms {
            _ if desired.keeps_rules() && self.is_enabled_now => {
                "The cluster keeps its current users, roles and passwords.".to_owned()
            }
            _ if desired.keeps_rules() && self.is_in_place => {
                "Unless the members' data has authentication enabled, the users and roles are \
                 those of the snapshot."
                    .to_owned()
            }
            Some(at_ms) if desired.keeps_rules() => {
                format!(
                    "Users, roles and passwords are those saved at {}, unless the snapshot has \
                     later ones.",
                    rfc3339(at_ms)
                )
            }
            _ => "The users and roles, and whether authentication is enabled, are those of the \
                  snapshot."
                .to_owned(),
        };
        match (self.is_in_place, desired.checks_revocation, self.revoked) {
            (true, ..) | (_, false, 0) => rules,
            (_, false, count) => format!(
                "{rules} Without certificate_revocation, revoked certificates ({count}) are \
                 accepted again."
            ),
            (_, true, count) if self.has_record => {
                format!("{rules} Revocations that stay in effect: {count}.")
            }
            (_, true, count) => format!(
                "{rules} Known revocations: {count}. A certificate that was revoked later is \
                 accepted again."
            ),
        }
    }
}
