//! A client certificate for a key that the provider never sees. Only an apply can reissue it.

use model::Problems;

use crate::{
    name::Name,
    pki::{common_name, issuer::Issuer, renewal::read_lifetime},
    timestamp::rfc3339,
};

/// The `status` of a certificate that needs no apply.
pub const READY: &str = "ready";

/// The configuration, not yet validated.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "the fields have the names of the attributes")]
pub struct Config {
    pub common_name: Option<String>,
    pub certificate_lifetime: Option<String>,
}

/// What the CA is to sign, apart from the key and the cluster's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Desired {
    /// Empty for none.
    pub common_name: String,
    /// Lifetime in seconds.
    pub lifetime_s: u32,
}

impl Config {
    /// The checks that need no cluster, which may be unknown at plan time.
    pub fn check(&self, problems: &mut Problems) {
        if let Some(name) = &self.common_name {
            common_name::check(name, problems);
        }
        read_lifetime(self.certificate_lifetime.as_deref(), problems);
    }

    /// Validates the configuration for a cluster and its CA.
    pub fn read(
        &self,
        cluster: &Name,
        issuer: &Issuer,
        problems: &mut Problems,
    ) -> Option<Desired> {
        if issuer.is_external() {
            problems.error(
                &["cluster"],
                "The cluster's CA is not managed by this provider",
                "An external step-ca takes the names from the request and lets its holder renew. \
                 Have that CA sign the request directly.",
            );
        }
        let common_name = common_name::read(self.common_name.as_deref(), cluster, problems);
        let lifetime_s = read_lifetime(self.certificate_lifetime.as_deref(), problems)?;
        (!problems.has_errors()).then_some(Desired {
            common_name,
            lifetime_s,
        })
    }
}

/// When a certificate is due for renewal and when it expires, in RFC 3339.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields have the names of the attributes")]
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
        let config = Config {
            common_name: Some(common_name.to_owned()),
            ..Config::default()
        };
        let mut problems = Problems::default();
        let desired = config.read(&Name::parse("k8s").expect("a name"), issuer, &mut problems);
        assert_eq!(desired.is_none(), problems.has_errors());
        let found = problems.0.into_iter();
        found.map(|problem| problem.summary).collect()
    }

    #[test]
    fn refuses_reserved_names_and_external_cas() {
        let mut issuer = read(&config()).issuer();
        assert_eq!(refusals("app", &issuer), [""; 0]);
        for name in ["root", "k8s.peer.etcd.internal"] {
            assert_eq!(refusals(name, &issuer), ["Reserved common name"]);
        }
        issuer.directory.clear();
        assert_eq!(
            refusals("app", &issuer),
            ["The cluster's CA is not managed by this provider"]
        );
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
