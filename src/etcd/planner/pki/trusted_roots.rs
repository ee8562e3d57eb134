//! `trusted_roots`: the root certificates that members or clients are configured to trust.

use std::collections::BTreeMap;

use model::{AttributeName, Diagnostics};

use crate::{host::rendered_file::sha256, name::Name, pki::issuer::Issuer};

/// The attribute, in every resource that has it.
pub const ATTRIBUTE: AttributeName = AttributeName::new("trusted_roots");

/// The file name suffix of the bundle on a member's host.
pub const FILE_END: &str = "-trusted-roots.crt";

/// PEM-encoded root certificates by fingerprint. If empty, only the issuer's root is trusted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roots(pub BTreeMap<String, String>);

impl Roots {
    /// Whether any roots are configured.
    pub fn is_set(&self) -> bool {
        !self.0.is_empty()
    }

    /// All roots in one PEM file.
    pub(crate) fn bundle(&self) -> Option<String> {
        self.is_set().then(|| self.0.values().cloned().collect())
    }

    /// Path of the bundle on a cluster's hosts. etcd reads it only at startup, so the path includes
    /// a hash: new roots then change an option and cause an ordinary rolling restart.
    pub fn path(&self, cluster: &Name) -> Option<String> {
        let hash = sha256(self.bundle()?.as_bytes());
        Some(format!("/etc/etcd/ssl/etcd-{cluster}-{}{FILE_END}", &hash[..16]))
    }

    /// Rejects a list that lacks the issuer's root.
    pub(crate) fn check(&self, issuer: &Issuer, diagnostics: &mut Diagnostics) {
        let root = issuer.fingerprint.as_ref();
        if self.is_set() && root.is_some_and(|root| !self.0.contains_key(root)) {
            diagnostics.error(
                ATTRIBUTE,
                format!("trusted_roots does not include the root of CA {}", issuer.name),
                "That CA issues the members' certificates, so they would be rejected. Add its \
                 root_certificate to trusted_roots.",
            );
        }
    }
}
