//! Who has access to a cluster. The TLS options, the plan's announcements and the table in
//! `docs/security.md` derive from it.

use model::Diagnostic;

use super::{ClientNames, Spec, config::Config, trust::Trust};

/// How the client port decides whether to accept a connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Admission {
    /// `allowed-hostname` requires the cluster's client name.
    #[default]
    ClientName,
    /// Name constraints permit no other name, because the HTTP gateway cannot pass
    /// `allowed-hostname` (ADR 21).
    Constrained,
    /// Every certificate of the CA.
    WholeCa,
    /// Every certificate of the CA, while the cluster joins members that lack its names (ADR 27).
    Joining,
    /// Every certificate of the CA and of the previous tool (ADR 17).
    Takeover,
    /// Everyone. Only a login identifies a client (ADR 25).
    Password,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Caller {
    OwnClient,
    ClientWithSans,
    HttpClient,
    RevokedClient,
    Member,
    FormerMember,
    NeighbourClient,
    NeighbourMember,
    Nameless,
    PreviousClient,
    OtherSigner,
    PasswordUser,
    Anonymous,
}

impl Caller {
    pub(crate) const ALL: [Self; 13] = [
        Self::OwnClient,
        Self::ClientWithSans,
        Self::HttpClient,
        Self::RevokedClient,
        Self::Member,
        Self::FormerMember,
        Self::NeighbourClient,
        Self::NeighbourMember,
        Self::Nameless,
        Self::PreviousClient,
        Self::OtherSigner,
        Self::PasswordUser,
        Self::Anonymous,
    ];

    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::OwnClient => "clients that a certificate identifies",
            Self::ClientWithSans => "client certificates with additional names",
            Self::HttpClient => "HTTP clients, such as Patroni",
            Self::RevokedClient => "withdrawn client certificates",
            Self::Member => "certificates of members",
            Self::FormerMember => "certificates of removed members",
            Self::NeighbourClient => "clients of the CA's other clusters",
            Self::NeighbourMember => "members of the CA's other clusters",
            Self::Nameless => "certificates without subject alternative names",
            Self::PreviousClient => "certificates that a previous tool requested",
            Self::OtherSigner => "the other CAs in trusted_roots",
            Self::PasswordUser => "users with a password but no certificate",
            Self::Anonymous => "anyone who can reach the port",
        }
    }
}

/// What a caller gets while authentication is enabled. Without it, all but `Rejected` have access
/// to every key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Access {
    Rejected,
    /// The caller can connect, but has no identity.
    MustLogIn,
    User,
    Root,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent additions to the admission")]
pub(crate) struct AccessPolicy {
    pub(crate) admission: Admission,
    /// The peer port does not require the cluster's peer name.
    pub(crate) admits_any_peer: bool,
    pub(crate) serves_http: bool,
    pub(crate) has_plaintext_port: bool,
    pub(crate) checks_revocation: bool,
    pub(crate) are_members_root: bool,
    pub(crate) has_other_signers: bool,
}

impl Spec {
    pub(crate) fn access(&self) -> AccessPolicy {
        let is_takeover = self.trust != Trust::Issuer;
        let is_joining = self.migration.accepts_whole_ca();
        let admission = match self.client_names {
            _ if self.is_password_only => Admission::Password,
            _ if is_takeover => Admission::Takeover,
            _ if is_joining => Admission::Joining,
            ClientNames::Any => Admission::WholeCa,
            ClientNames::Verified if self.has_gateway => Admission::Constrained,
            ClientNames::Verified => Admission::ClientName,
        };
        AccessPolicy {
            admission,
            admits_any_peer: is_takeover || is_joining,
            serves_http: self.has_gateway || self.adoption.keeps_gateway || is_joining,
            has_plaintext_port: self.migration.plaintext_client_port.is_some(),
            checks_revocation: self.checks_revocation,
            are_members_root: self.is_root(),
            has_other_signers: self.trusted_roots.is_set(),
        }
    }
}

impl AccessPolicy {
    pub(crate) fn of(self, caller: Caller) -> Access {
        let is_password = self.admission == Admission::Password;
        let is_open = is_password || self.has_plaintext_port;
        let is_whole_ca =
            matches!(self.admission, Admission::WholeCa | Admission::Joining | Admission::Takeover);
        let is_constrained = self.admission == Admission::Constrained;
        let (is_admitted, access) = match caller {
            Caller::PasswordUser => (is_open, Access::User),
            Caller::Anonymous => (is_open, Access::MustLogIn),
            // etcd's gateway ignores the common name.
            Caller::HttpClient => (self.serves_http, Access::MustLogIn),
            _ if is_password => (true, Access::MustLogIn),
            Caller::FormerMember => (!self.checks_revocation, self.of(Caller::Member)),
            Caller::Member if self.are_members_root => (true, Access::Root),
            Caller::OwnClient | Caller::Member => (true, Access::User),
            Caller::ClientWithSans => (!is_constrained, Access::User),
            Caller::RevokedClient => (!self.checks_revocation, Access::User),
            Caller::NeighbourClient | Caller::PreviousClient => (is_whole_ca, Access::User),
            // Such a member is root if its cluster sets `admin_user`, which this cluster cannot
            // see.
            Caller::NeighbourMember => (is_whole_ca, Access::Root),
            Caller::Nameless => (is_whole_ca || is_constrained, Access::User),
            // A CA chooses the names that it signs.
            Caller::OtherSigner => (self.has_other_signers, Access::Root),
        };
        if is_admitted { access } else { Access::Rejected }
    }

    /// Whether the HTTP gateway presents a certificate of its own instead of the member's server
    /// certificate.
    pub(crate) fn has_gateway_identity(self) -> bool {
        self.serves_http && matches!(self.admission, Admission::Constrained | Admission::WholeCa)
    }

    /// The warning about a combination of settings that is unsafe or has no effect.
    pub(crate) fn combination_warning(self) -> Option<Diagnostic> {
        match self.admission {
            Admission::WholeCa if self.are_members_root => Some(
                Diagnostic::warning(
                    "Other clusters of the CA can administer this cluster",
                    "Members accept every certificate of the CA. The members of any cluster with \
                     admin_user are root here too, and its clients get the roles of the user with \
                     their common name.",
                )
                .with_hint(
                    "Admit only this cluster's certificates once all clients have one. Until \
                     then, keep other clusters off this CA.",
                )
                .at(Config::ADMIN_USER),
            ),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use super::*;

    fn policy(admission: Admission, serves_http: bool) -> AccessPolicy {
        AccessPolicy {
            admission,
            serves_http,
            checks_revocation: true,
            are_members_root: true,
            has_other_signers: true,
            ..AccessPolicy::default()
        }
    }

    #[test]
    fn the_security_model_has_the_current_table() {
        let columns = [
            policy(Admission::ClientName, false),
            policy(Admission::Constrained, true),
            policy(Admission::WholeCa, false),
            policy(Admission::WholeCa, true),
            policy(Admission::Password, true),
        ];
        let mut table = "| Caller | `cluster` | `cluster`, gateway | `ca` | `ca`, gateway | \
                         `password`, gateway |\n|---|---|---|---|---|---|"
            .to_owned();
        for caller in Caller::ALL {
            let cells = columns.map(|policy| match policy.of(caller) {
                Access::Rejected => "rejected",
                Access::MustLogIn => "must log in",
                Access::User => "user",
                Access::Root => "**root**",
            });
            let _ = write!(table, "\n| {} | {} |", caller.label(), cells.join(" | "));
        }
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/security.md");
        let page = include_str!("../../../../../docs/security.md");
        let old =
            page.split("\n\n").find(|part| part.starts_with("| Caller |")).expect("the table");
        expect_test::expect_file![path].assert_eq(&page.replace(old, &table));
    }

    #[test]
    fn migrations_admit_the_same_callers_as_the_whole_ca() {
        let all = |admission| Caller::ALL.map(|caller| policy(admission, true).of(caller));
        for admission in [Admission::Joining, Admission::Takeover] {
            assert_eq!(all(admission), all(Admission::WholeCa));
        }
    }
}
