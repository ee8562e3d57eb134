//! `trusted_roots`: the CAs that members or clients trust for as long as the user says so.

use std::collections::BTreeMap;

use crate::{issuer::Issuer, name::Name, problem::Problems, rendered::sha256};

/// What the name of such a file on the host of a member ends with.
pub const FILE_END: &str = "-trusted-roots.crt";

/// Root certificates in PEM by fingerprint. Without any, the root of the issuer is trusted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roots(pub BTreeMap<String, String>);

impl Roots {
    /// Whether the user has named any.
    pub fn is_set(&self) -> bool {
        !self.0.is_empty()
    }

    /// All of them as one file.
    pub(crate) fn bundle(&self) -> Option<String> {
        self.is_set().then(|| self.0.values().cloned().collect())
    }

    /// Where the members of a cluster have them. etcd reads the file only when it starts: under another path, other roots are
    /// another option, and roll through the members like any other.
    pub fn path(&self, cluster: &Name) -> Option<String> {
        let hash = sha256(self.bundle()?.as_bytes());
        Some(format!(
            "/etc/etcd/ssl/etcd-{cluster}-{}{FILE_END}",
            &hash[..16]
        ))
    }

    /// Refuses roots with which the certificates of the issuer would be refused.
    pub(crate) fn check(&self, issuer: &Issuer, problems: &mut Problems) {
        let root = issuer.fingerprint.as_ref();
        if self.is_set() && root.is_some_and(|root| !self.0.contains_key(root)) {
            problems.error(
                &["trusted_roots"],
                format!("trusted_roots lacks the root of the CA {}", issuer.name),
                "The certificates of the members come from that CA, and would be refused. Add its root_certificate.",
            );
        }
    }
}
