//! The secrets that a schedule needs to be installed. A host's secrets are written whole, so a
//! missing one would erase the stored one.

use formats::backup::{Secrets, secrets_file};
use model::Problem;

use super::{Config, Desired, Manifest, Step, View, plan};
use crate::{
    config::secrets::{Missing, is_unset},
    lifecycle::finding::with_new_hosts,
    observation::observed::Observed,
};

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

    /// Whether a `ping` block has no URL.
    pub fn lacks_pings(&self) -> bool {
        self.ping.known().is_some_and(|ping| {
            [&ping.success_url, &ping.failure_url, &ping.rehearsal_url].into_iter().all(is_unset)
        })
    }

    /// Refuses to drop an optional secret whose block has stayed. A new `secrets_version` may drop
    /// some, but never all URLs of `ping`.
    pub fn keeps_stored_secrets(
        &self,
        given: &Secrets,
        desired: &Desired,
        observed: &Observed,
    ) -> Result<(), Problem> {
        let Some(version) = desired.secrets_version else { return Ok(()) };
        let (given, path) = (given.optional_names(), secrets_file(&desired.name));
        for host in observed.hosts.values().filter_map(|host| host.known()) {
            let (Some(owner), Some(file)) = (&host.owner, host.files.get(&path)) else { continue };
            let is_same_version = serde_json::from_str::<Manifest>(&owner.manifest)
                .is_ok_and(|manifest| manifest.secrets_version == Some(version));
            let mut missing = Missing::default();
            for name in file.optional_secrets.iter().filter(|name| !given.contains(name)) {
                let is_kept = match name.split_once('.') {
                    Some(("ping", _)) => {
                        self.lacks_pings() || (is_same_version && !self.ping.is_null())
                    }
                    _ => is_same_version && !self.proxy.is_null(),
                };
                missing = missing.and(name, is_kept);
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

/// Whether the apply needs the key of a Talos cluster's CA.
pub fn signs_certificate(view: &View) -> bool {
    view.desired.cluster.talos.is_some() && {
        let (steps, _) = plan(&view.desired, &with_new_hosts(view));
        steps.iter().any(|step| matches!(step, Step::Certify { .. }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_backup_schedule::{
        config::PingConfig,
        fixture::{applied, config, desired, observe},
    };

    /// Whether a `ping` block with this URL may replace what version 1 stored.
    fn may_replace(stored: &[&str], success_url: Option<&str>, version: i64) -> bool {
        let mut hosts = applied(&desired());
        for host in hosts.values_mut() {
            let file = host.files.get_mut(&secrets_file(&desired().name)).expect("the secrets");
            file.optional_secrets = stored.iter().map(|&name| name.to_owned()).collect();
        }
        let ping = PingConfig {
            success_url: success_url.unwrap_or_default().into(),
            ..PingConfig::default()
        };
        let given = Secrets { success_url: success_url.map(str::to_owned), ..Secrets::default() };
        let desired = Desired { secrets_version: Some(version), ..desired() };
        let config = Config { ping: ping.into(), ..config() };
        config.keeps_stored_secrets(&given, &desired, &observe(hosts)).is_ok()
    }

    #[test]
    fn only_a_new_version_drops_a_stored_url_and_never_the_last() {
        let (both, url) = (["ping.success_url", "ping.failure_url"], Some("https://ping.test"));
        assert!(may_replace(&both[..1], url, 1));
        assert!(!may_replace(&both, url, 1));
        assert!(may_replace(&both, url, 2));
        assert!(!may_replace(&both, None, 2));
    }

    #[test]
    fn a_block_that_never_had_a_url_is_reinstalled() {
        assert!(may_replace(&[], None, 1));
    }
}
