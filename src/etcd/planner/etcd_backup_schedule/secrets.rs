//! The secrets that a schedule needs to be installed. A host's secrets are written whole, so a
//! missing one would erase the stored one.

use model::Problem;

use super::{Config, Manifest, Step, View, plan};
use crate::config::secrets::Missing;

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
            .and("rehearsal.identity", decrypts && rehearsal.identity.is_null())
            .and("proxy.url", self.proxy.known().is_some_and(|proxy| proxy.url.is_null()))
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
            .filter(|(_, value)| !value.is_null())
            .map(|(name, _)| name.to_owned())
            .collect()
    }

    /// Whether a `ping` block has no URL.
    pub fn lacks_pings(&self) -> bool {
        self.ping.known().is_some_and(|ping| *ping == super::PingConfig::default())
    }

    /// Refuses to drop an optional secret whose block and `secrets_version` have stayed.
    pub fn keeps_stored_secrets(&self, view: &View) -> Result<(), Problem> {
        let given = self.optional_secrets();
        let has_block = |name: &str| {
            if name.starts_with("ping.") { !self.ping.is_null() } else { !self.proxy.is_null() }
        };
        let owners = view.observed.hosts.values().filter_map(|host| host.known()?.owner.as_ref());
        let version = view.desired.secrets_version;
        let manifests =
            owners.filter_map(|owner| serde_json::from_str::<Manifest>(&owner.manifest).ok());
        for manifest in manifests.filter(|one| version.is_some() && one.secrets_version == version)
        {
            let is_unlisted = manifest.optional_secrets.is_none() && self.lacks_pings();
            let mut missing = Missing::default().and("a URL in ping", is_unlisted);
            for name in manifest.optional_secrets.iter().flatten() {
                missing = missing.and(name, has_block(name) && !given.contains(name));
            }
            missing.require().map_err(|error| {
                error.with_hint(
                    "Set it for the apply. To remove it from the hosts, increase secrets_version.",
                )
            })?;
        }
        Ok(())
    }
}

/// Whether the apply writes the secrets to a host.
pub fn writes_secrets(view: &View) -> bool {
    let (steps, _) = plan(&view.desired, &view.observed);
    steps.iter().any(|step| matches!(step, Step::Install { .. }))
}
