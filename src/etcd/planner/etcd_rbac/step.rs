//! The steps that change users and roles.

use std::{fmt, mem};

use super::rules::{Keys, Permission};

/// One step. Each step can safely be repeated. The variants are declared in the order in which they
/// run, so that access is granted before any is removed, and authentication is enabled only when
/// all users exist.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    Disable,
    CreateRole {
        role: String,
    },
    Grant {
        role: String,
        permission: Permission,
    },
    CreateUser {
        user: String,
        has_password: bool,
    },
    SetPassword {
        user: String,
    },
    GrantRole {
        user: String,
        role: String,
    },
    /// Replaces the role's permission for the same keys, which allowed something that this one does
    /// not.
    Restrict {
        role: String,
        permission: Permission,
    },
    Revoke {
        role: String,
        keys: Keys,
    },
    RevokeRole {
        user: String,
        role: String,
    },
    RemovePassword {
        user: String,
    },
    DeleteUser {
        user: String,
    },
    DeleteRole {
        role: String,
    },
    Enable,
}

/// Keeps a request far below gRPC's limit of 4 MiB.
const MAX_BATCH: usize = 500;

/// Divides ordered steps into those that one call performs. A batch has one kind of step, so
/// enabling or disabling authentication never shares a connection with another step.
pub fn batches(steps: &[Step]) -> impl Iterator<Item = &[Step]> {
    let kinds = steps.chunk_by(|one, next| mem::discriminant(one) == mem::discriminant(next));
    kinds.flat_map(|kind| kind.chunks(MAX_BATCH))
}

impl Step {
    /// Whether the step may run only if the plan announced it.
    pub(super) fn needs_consent(&self) -> bool {
        match self {
            Self::CreateRole { .. }
            | Self::Grant { .. }
            | Self::CreateUser { .. }
            | Self::SetPassword { .. }
            | Self::GrantRole { .. } => false,
            Self::Disable
            | Self::Restrict { .. }
            | Self::Revoke { .. }
            | Self::RevokeRole { .. }
            | Self::RemovePassword { .. }
            | Self::DeleteUser { .. }
            | Self::DeleteRole { .. }
            | Self::Enable => true,
        }
    }

    /// The difference that the step repairs.
    pub(super) fn drift(&self) -> String {
        escape_controls(&self.difference())
    }

    fn difference(&self) -> String {
        match self {
            Self::Disable => "authentication is enabled".to_owned(),
            Self::CreateRole { role } => format!("role {role} is missing"),
            Self::Grant { role, permission } => format!("role {role} lacks {permission}"),
            Self::CreateUser { user, .. } => format!("user {user} is missing"),
            Self::SetPassword { user } | Self::RemovePassword { user } => {
                format!("user {user} has an outdated password")
            }
            Self::GrantRole { user, role } => format!("user {user} lacks role {role}"),
            Self::Restrict { role, permission } => {
                format!("role {role} is not limited to {permission}")
            }
            Self::Revoke { role, keys } => {
                format!("role {role} has access to {keys}, which is not configured")
            }
            Self::RevokeRole { user, role } => {
                format!("user {user} has role {role}, which is not configured")
            }
            Self::DeleteUser { user } => format!("user {user} exists, but is not configured"),
            Self::DeleteRole { role } => format!("role {role} exists, but is not configured"),
            Self::Enable => "authentication is disabled".to_owned(),
        }
    }
}

/// etcd accepts any name, such as `ci\r` from a file with CRLF line endings.
fn escape_controls(text: &str) -> String {
    let escape = |letter: char| {
        if letter.is_control() { letter.escape_default().collect() } else { letter.to_string() }
    };
    text.chars().map(escape).collect()
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        self.describe(&mut text)?;
        formatter.write_str(&escape_controls(&text))
    }
}

impl Step {
    fn describe(&self, formatter: &mut impl fmt::Write) -> fmt::Result {
        match self {
            Self::Disable => formatter.write_str("disable authentication"),
            Self::CreateRole { role } => write!(formatter, "create role {role}"),
            Self::Grant { role, permission } => {
                write!(formatter, "grant role {role} {permission}")
            }
            Self::CreateUser { user, has_password } => {
                let with = if *has_password { "with" } else { "without" };
                write!(formatter, "create user {user} {with} a password")
            }
            Self::SetPassword { user } => write!(formatter, "set the password of user {user}"),
            Self::GrantRole { user, role } => {
                write!(formatter, "grant role {role} to user {user}")
            }
            Self::Restrict { role, permission } => {
                write!(formatter, "limit role {role} to {permission}")
            }
            Self::Revoke { role, keys } => {
                write!(formatter, "revoke access to {keys} from role {role}")
            }
            Self::RevokeRole { user, role } => {
                write!(formatter, "revoke role {role} from user {user}")
            }
            Self::RemovePassword { user } => {
                write!(formatter, "remove the password of user {user}")
            }
            Self::DeleteUser { user } => write!(formatter, "delete user {user}"),
            Self::DeleteRole { role } => write!(formatter, "delete role {role}"),
            Self::Enable => formatter.write_str(
                "create or replace user root without a password, and enable authentication",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_has_one_kind_of_step_and_a_limited_size() {
        let roles = (0..=MAX_BATCH).map(|number| Step::CreateRole { role: number.to_string() });
        let steps: Vec<_> = roles.chain([Step::Enable]).collect();
        assert_eq!(batches(&steps).map(<[Step]>::len).collect::<Vec<_>>(), [MAX_BATCH, 1, 1]);
    }

    #[test]
    fn a_control_character_in_a_name_is_visible() {
        let step = Step::DeleteUser { user: "ci\r".to_owned() };
        assert_eq!(step.to_string(), r"delete user ci\r");
        assert_eq!(step.drift(), r"user ci\r exists, but is not configured");
    }
}
