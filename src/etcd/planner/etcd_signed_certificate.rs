//! A client certificate for a key that the provider never sees. Only an apply can reissue it.

use model::{Attr, Diagnostics, Model};

use crate::{
    config::{
        cluster_handle::ClusterHandle,
        descriptions::{CLUSTER_REFERENCE, ID},
    },
    name::Name,
    pki::{common_name, issuer::Issuer, renewal::read_lifetime, revocation},
    timestamp::rfc3339,
};

/// The `status` of a certificate that needs no apply.
pub const READY: &str = "ready";
/// The `status` after an interrupted destroy or replacement. A reissue needs a new serial number.
pub const REVOKED: &str = "revoked";

/// Signs a certificate signing request for a client that is not an SSH host, such as a
/// [pod](../guides/certificates.md#certificates-for-pods). The private key stays with the client,
/// and the provider sets all names.
///
/// **Note:** No timer renews this certificate. Run an apply between `renew_at` and `expires_at`.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Config {
    #[tf(computed, description = ID)]
    pub id: Attr<String>,
    #[tf(
        description = format!(
            "The cluster that the certificate grants access to. {CLUSTER_REFERENCE}"
        )
    )]
    pub cluster: Attr<ClusterHandle>,
    /// PEM-encoded certificate signing request. Only its public key is used, which must be RSA with
    /// at least 2048 bits, ECDSA on P-256 or P-384, or Ed25519.
    pub csr: Attr<String>,
    /// Common name of the certificate, which is the client's etcd user if authentication is
    /// enabled. Set it to `""` for none. `root` and other names under `etcd.internal` are reserved.
    /// Default: `<cluster>.client.etcd.internal`.
    #[tf(optional)]
    pub common_name: Attr<String>,
    /// Lifetime of the certificate, from `1h` to `26280h`. Default: `17520h` (two years).
    #[tf(optional)]
    pub certificate_lifetime: Attr<String>,
    /// Arbitrary string, such as a date. Changing it reissues the certificate.
    #[tf(optional)]
    pub renew_trigger: Attr<String>,
    #[tf(optional, description = revocation::describe(
        "the previous certificate after a change of `common_name` or `cluster`"
    ))]
    pub revoke_on_destroy: Attr<bool>,
    #[tf(flatten)]
    pub issued: Issued,
}

/// The attributes that change when the certificate is reissued.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Issued {
    /// The PEM-encoded certificate, followed by the intermediate certificate that signed it.
    #[tf(computed)]
    pub certificate: Attr<String>,
    /// The PEM-encoded root certificate of the cluster's CA. During a CA rotation, it has all the
    /// `trusted_roots` of the cluster.
    #[tf(computed)]
    pub root_certificate: Attr<String>,
    /// When the certificate or its intermediate expires, in RFC 3339 format.
    #[tf(computed)]
    pub expires_at: Attr<String>,
    /// When two thirds of that time have passed, in RFC 3339 format. From then on, an apply
    /// reissues the certificate.
    #[tf(computed)]
    pub renew_at: Attr<String>,
    /// `ready`, `renewal is due` or `expired`, as of the last refresh. It is `revoked` after an
    /// interrupted destroy, if the cluster is in the same state.
    #[tf(computed)]
    pub status: Attr<String>,
}

/// What the CA is to sign, apart from the key and the cluster's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Desired {
    /// Empty if the certificate has no common name.
    pub common_name: String,
    /// Lifetime in seconds.
    pub lifetime_s: u32,
}

impl Config {
    /// The checks that need no cluster, which may be unknown at plan time.
    pub fn check(&self, diagnostics: &mut Diagnostics) {
        common_name::check(self.common_name.as_deref(), diagnostics);
        read_lifetime(self.certificate_lifetime.as_deref(), diagnostics);
    }

    /// Whether the certificate in `prior` can stay.
    pub fn keeps_certificate(&self, prior: &Self) -> bool {
        let roots = |config: &Self| config.cluster.member(|cluster| &cluster.trusted_roots);
        prior.issued.status.as_deref() == Some(READY)
            && prior.inputs() == self.inputs()
            && roots(prior) == roots(self)
    }

    /// The values that determine the certificate. Other changes of the cluster do not affect it.
    fn inputs(&self) -> [Attr<String>; 6] {
        let issuer = self.cluster.member(|cluster| &cluster.issuer);
        [
            self.csr.clone(),
            self.common_name.clone(),
            self.certificate_lifetime.clone(),
            self.renew_trigger.clone(),
            self.cluster.member(|cluster| &cluster.client_name),
            issuer.member(|issuer| &issuer.root_fingerprint),
        ]
    }

    /// Whether the certificate in `prior` has names that this configuration withdraws.
    pub fn is_renamed(&self, prior: &Self) -> bool {
        let names = |config: &Self| {
            let cluster = Name::parse(config.cluster.known()?.name.as_deref()?).ok()?;
            let name = config.common_name.decided()?;
            let name = common_name::read(name.as_deref(), &cluster, &mut Diagnostics::new());
            Some((name, config.cluster.known()?.client_name.cloned()?))
        };
        names(self).zip(names(prior)).is_some_and(|(now, before)| now != before)
    }

    /// Validates the configuration for a cluster and its CA.
    pub fn read(
        &self,
        cluster: &Name,
        issuer: &Issuer,
        diagnostics: &mut Diagnostics,
    ) -> Option<Desired> {
        if issuer.is_external() {
            diagnostics.error(
                Self::CLUSTER,
                "The cluster's CA is not managed by this provider",
                "An external step-ca takes the names from the request and lets its holder renew. \
                 Have that CA sign the request directly.",
            );
        }
        let common_name = common_name::read(self.common_name.as_deref(), cluster, diagnostics);
        let lifetime_s = read_lifetime(self.certificate_lifetime.as_deref(), diagnostics)?;
        (!diagnostics.has_errors()).then_some(Desired { common_name, lifetime_s })
    }
}

/// When a certificate is due for renewal and when it expires, in RFC 3339.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    pub renew_at: String,
    pub expires_at: String,
}

impl Schedule {
    /// Renewal is due after two thirds of the lifetime, as with the timers.
    pub fn of(begins_ms: i64, ends_ms: i64) -> Self {
        Self {
            renew_at: rfc3339(begins_ms + (ends_ms - begins_ms) / 3 * 2),
            expires_at: rfc3339(ends_ms),
        }
    }

    /// [`READY`], or why the next apply reissues the certificate.
    pub fn status(&self, now_ms: i64) -> &'static str {
        // Timestamps of one format and time zone sort chronologically.
        let now = rfc3339(now_ms);
        if now >= self.expires_at {
            "expired"
        } else if now >= self.renew_at {
            "renewal is due"
        } else {
            READY
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{config, read};

    fn refusals(common_name: &str, issuer: &Issuer) -> Vec<String> {
        let config = Config { common_name: common_name.into(), ..Config::default() };
        let mut diagnostics = Diagnostics::default();
        let desired = config.read(&Name::parse("k8s").expect("a name"), issuer, &mut diagnostics);
        assert_eq!(desired.is_none(), diagnostics.has_errors());
        let found = diagnostics.0.into_iter();
        found.map(|diagnostic| diagnostic.summary).collect()
    }

    #[test]
    fn refuses_reserved_names_and_external_cas() {
        let mut issuer = read(&config()).issuer();
        assert_eq!(refusals("app", &issuer), [""; 0]);
        for name in ["root", "k8s.peer.etcd.internal"] {
            assert_eq!(refusals(name, &issuer), ["Reserved common name"]);
        }
        issuer.directory.clear();
        assert_eq!(refusals("app", &issuer), ["The cluster's CA is not managed by this provider"]);
    }

    #[test]
    fn is_due_after_two_thirds_of_its_lifetime() {
        let schedule = Schedule::of(0, 90_000);
        assert_eq!(
            [59_999, 60_000, 89_999, 90_000].map(|now_ms| schedule.status(now_ms)),
            [READY, "renewal is due", "renewal is due", "expired"]
        );
    }
}
