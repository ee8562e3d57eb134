//! Who has access after a restore (ADR 35).

use model::Diagnostic;

use crate::{etcd_cluster::change::Desired, timestamp::rfc3339};

/// What a restore knows about access, besides the snapshot.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct RestoredAccess {
    /// A member reports that authentication is enabled.
    pub is_enabled_now: bool,
    /// The cluster keeps its hosts, which have its revocation list.
    pub is_in_place: bool,
    /// When the newest record with enabled authentication was saved, in Unix milliseconds.
    pub saved_ms: Option<i64>,
    /// Whether a record in the bucket, or a list on a data disk, has the revocations.
    pub has_record: bool,
    /// Whether the source is a member or its disk, whose users and roles are as recent as its keys.
    pub is_from_host: bool,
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
    /// Warns that tokens do not survive the restore. A token contains a raft index, which a restore
    /// resets, and a member does not answer before it has reached that index. `users` are those
    /// with a password, if they are known.
    pub fn warn_of_logins(self, desired: &Desired, users: Option<&[String]>) -> Option<Diagnostic> {
        let who = match users {
            Some([]) => return None,
            Some(users) => format!("Clients with the password of {}", users.join(", ")),
            None if self.is_enabled_now || desired.keeps_rules() => {
                "Any clients that use a password".to_owned()
            }
            None => return None,
        };
        let detail = format!(
            "{who} must log in again, because their tokens stop working. Some do not until they \
             are restarted: Patroni leaves PostgreSQL without a primary meanwhile."
        );
        let hint = "Restart these clients after the apply. For Patroni, see \"Restore the \
                    cluster\" in the guide \"Patroni\".";
        let summary =
            format!("Cluster {}: clients with a password must log in again", desired.name);
        Some(Diagnostic::warning(summary, detail).with_hint(hint))
    }

    /// Describes, for the plan, which users, roles and revocations apply after the restore.
    pub fn describe(self, desired: &Desired) -> String {
        let rules = match self.saved_ms {
            _ if self.is_from_host && desired.keeps_rules() => {
                "The users and roles are those of this data, unless another member's disk has \
                 later ones."
                    .to_owned()
            }
            _ if self.is_from_host => "The users and roles are those of this data.".to_owned(),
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
                "{rules} With certificate_revocation = false, revoked certificates ({count}) are \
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
