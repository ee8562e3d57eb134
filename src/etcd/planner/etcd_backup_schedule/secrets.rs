//! The secrets that a schedule needs to be installed. A host's secrets are written whole, so a
//! missing one would erase the stored one.

use model::Problem;

use super::{Config, Manifest, Step, View, plan};
use crate::config::secrets::{Missing, is_unset};

impl Config {
    /// The secrets that its other attributes call for.
    pub fn missing_secrets(&self) -> Missing {
        let rehearsal = self.rehearsal.or_default();
        let decrypts =
            self.rehearsal.known().is_some() && !self.storage.keys.recipients().is_empty();
        self.storage
            .missing_secrets()
            .and("retention.secret_access_key", self.retention.or_default().key.lacks_secret())
            .and("rehearsal.secret_access_key", rehearsal.key.lacks_secret())
            .and(
                "rehearsal.kms_credentials.secret_access_key",
                rehearsal.kms_credentials.or_default().key.lacks_secret(),
            )
            .and("rehearsal.identity", decrypts && is_unset(&rehearsal.identity))
            .and("proxy.url", self.proxy.known().is_some_and(|proxy| is_unset(&proxy.url)))
    }

    /// The names of the secrets that are set, although nothing calls for them.
    pub fn optional_secrets(&self) -> Vec<String> {
        let (ping, proxy) = (self.ping.or_default(), self.proxy.or_default());
        let all = [
            ("ping.success_url", ping.success_url),
            ("ping.failure_url", ping.failure_url),
            ("ping.rehearsal_url", ping.rehearsal_url),
            ("proxy.no_proxy", proxy.no_proxy),
        ];
        all.into_iter()
            .filter(|(_, value)| !is_unset(value))
            .map(|(name, _)| name.to_owned())
            .collect()
    }

    /// Whether a `ping` block has no URL.
    pub fn lacks_pings(&self) -> bool {
        self.ping.known().is_some_and(|ping| {
            [&ping.success_url, &ping.failure_url, &ping.rehearsal_url].into_iter().all(is_unset)
        })
    }

    /// Refuses to drop an optional secret whose block has stayed. A new `secrets_version` may drop
    /// some, but never all URLs of `ping`.
    pub fn keeps_stored_secrets(&self, view: &View) -> Result<(), Problem> {
        let given = self.optional_secrets();
        let has_block = |name: &str| {
            if name.starts_with("ping.") { !self.ping.is_null() } else { !self.proxy.is_null() }
        };
        let owners = view.observed.hosts.values().filter_map(|host| host.known()?.owner.as_ref());
        let version = view.desired.secrets_version;
        let manifests =
            owners.filter_map(|owner| serde_json::from_str::<Manifest>(&owner.manifest).ok());
        for manifest in manifests.filter(|one| version.and(one.secrets_version).is_some()) {
            let stored = manifest.optional_secrets.as_ref();
            let had_pings =
                stored.is_none_or(|names| names.iter().any(|name| name.starts_with("ping.")));
            let mut missing =
                Missing::default().and("a URL in ping", had_pings && self.lacks_pings());
            for name in stored.into_iter().flatten().filter(|_| manifest.secrets_version == version)
            {
                missing = missing.and(name, has_block(name) && !given.contains(name));
            }
            let hint = "Set it for the apply. To remove it from the hosts, increase \
                        secrets_version, and remove its block if that is empty.";
            missing.require().map_err(|error| error.with_hint(hint))?;
        }
        Ok(())
    }
}

/// Whether the apply writes the secrets to a host.
pub fn writes_secrets(view: &View) -> bool {
    let (steps, _) = plan(&view.desired, &view.observed);
    steps.iter().any(|step| matches!(step, Step::Install { .. }))
}
