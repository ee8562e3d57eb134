//! What differs for a schedule of a Talos cluster: its settings, and the certificate of its hosts.

use formats::backup::talos::{CERTIFICATE_DAYS, credentials};
use model::Diagnostics;

use super::{config::Config, desired::Desired};
use crate::{
    config::common::Common,
    host::{
        layout::{Cause, Entry},
        rendered_file::RenderedFile,
    },
    observation::facts::HostFacts,
    timestamp::rfc3339,
};

/// The mode of the key and of the certificate.
pub const CREDENTIALS_MODE: u32 = 0o400;

const RENEWAL_MS: i64 = CERTIFICATE_DAYS / 3 * 86_400_000;

impl Config {
    /// Refuses the settings that cannot work with `talos`.
    pub fn check_talos(&self) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        if self.talos.known().is_none() {
            return diagnostics;
        }
        if self.common.nodes.is_null() {
            let detail = "Talos nodes run no timers. Set nodes to one or more SSH hosts that reach \
                          the Talos API of the control planes.";
            diagnostics.error(Common::NODES, "Missing nodes", detail);
        }
        if self.point_in_time_recovery.known().is_some() {
            diagnostics.error(
                Self::POINT_IN_TIME_RECOVERY,
                "Talos does not support point-in-time recovery",
                "Its API provides only whole snapshots. Remove the block, and shorten schedule.",
            );
        }
        if self.rehearsal.known().is_some() {
            diagnostics.error(
                Self::REHEARSAL,
                "Talos does not support scheduled restore tests",
                "The backup host has no etcd to restore into. Remove the block, and verify backups \
                 with `terraform-provider-etcd recover --output`.",
            );
        }
        diagnostics
    }
}

/// The CA against which a refresh verifies the host's certificate.
pub(super) fn root_file(desired: &Desired) -> Option<RenderedFile> {
    let root = desired.cluster.talos.as_ref()?.root_pem.clone();
    Some(RenderedFile::public(credentials(&desired.name).ca_file, root))
}

/// Why the host needs a new certificate.
pub(super) fn certificate(desired: &Desired, host: &HostFacts) -> Option<Cause> {
    let root = Entry::file(root_file(desired)?).or_stricter(0);
    if host.timer_helper == Some(false) || root.difference(host, "").is_some() {
        return Some(Cause::Pending);
    }
    let path = credentials(&desired.name).certificate_file;
    let fault = match host.certificates.get(&path).filter(|fact| fact.present) {
        None => "is missing".to_owned(),
        Some(fact) if !fact.key_matches => "is invalid, or lacks its key".to_owned(),
        Some(fact) if fact.chain.has_failed() => "is from another CA".to_owned(),
        Some(fact) if fact.key_mode & 0o077 != 0 || fact.key_user != "root" => {
            "has a key that is not private to root".to_owned()
        }
        Some(fact) if fact.not_after_ms - host.now_ms < RENEWAL_MS => {
            format!("is valid only until {}", rfc3339(fact.not_after_ms))
        }
        Some(_) => return None,
    };
    Some(Cause::Drift(format!("{path} {fault}")))
}

#[cfg(test)]
mod tests {
    use formats::backup::talos::Talos;

    use super::*;
    use crate::{
        backup::TalosConfig,
        etcd_backup_schedule::{
            PointInTimeConfig, RehearsalConfig,
            fixture::{applied, desired, key},
        },
        observation::facts::CertificateFact,
    };

    #[test]
    fn a_certificate_is_renewed_in_its_last_third_and_for_another_ca() {
        let with_root = |root: &str| {
            let mut desired = desired();
            desired.cluster.talos =
                Some(Talos { endpoints: Vec::new(), root_pem: root.to_owned() });
            desired
        };
        let is_renewed = |days: i64, root| {
            let mut host = applied(&with_root("old")).remove(&key("1")).expect("a host");
            let fact = CertificateFact {
                present: true,
                key_matches: true,
                key_user: "root".to_owned(),
                not_after_ms: host.now_ms + days * 86_400_000,
                ..CertificateFact::default()
            };
            host.certificates.insert(credentials(&desired().name).certificate_file, fact);
            certificate(&with_root(root), &host).is_some()
        };
        assert!(!is_renewed(122, "old"));
        assert!(is_renewed(120, "old") && is_renewed(-1, "old") && is_renewed(300, "new"));
    }

    #[test]
    fn settings_that_need_a_member_are_refused() {
        let config = Config {
            talos: TalosConfig::default().into(),
            point_in_time_recovery: PointInTimeConfig::default().into(),
            rehearsal: RehearsalConfig::default().into(),
            ..Config::default()
        };
        let paths: Vec<_> = config.check_talos().iter().map(|found| found.path.dotted()).collect();
        assert_eq!(paths, ["nodes", "point_in_time_recovery", "rehearsal"]);
    }
}
