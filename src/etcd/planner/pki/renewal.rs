//! Certificate renewal by systemd timers: their units, their interval, and when a renewal is
//! overdue.

use model::{AttributeName, Diagnostics};

use crate::{
    config::duration,
    host::rendered_file::RenderedFile,
    observation::facts::CertificateFact,
    pki::issuer::Issuer,
    problem::{Problem, ProblemKind},
    timestamp::rfc3339,
};

pub use formats::etcd::member::TIMER_HELPER;

/// A certificate that a timer renews.
pub(crate) struct Renewal<'a> {
    /// Its name in the units' descriptions: `peer certificate of etcd cluster k8s`.
    pub(crate) what: String,
    pub(crate) certificate: &'a str,
    pub(crate) key: &'a str,
    /// Path of the issuer file, which has the CA's URLs.
    pub(crate) issuer: &'a str,
    pub(crate) lifetime_s: u32,
}

/// Sandbox settings for a service that runs as root, to contain a vulnerability in its parsers. The
/// service can write only to the `writable` paths. It may open only IP sockets, because over D-Bus
/// or systemd's own socket it could start anything.
pub(crate) fn sandbox(capabilities: &str, writable: &str) -> String {
    format!(
        "NoNewPrivileges=yes\nCapabilityBoundingSet={capabilities}\nProtectSystem=strict\n\
         ReadWritePaths={writable}\nRuntimeDirectory=etcd-node\nRuntimeDirectoryMode=0700\n\
         RuntimeDirectoryPreserve=yes\nProtectHome=yes\nPrivateTmp=yes\nPrivateDevices=yes\n\
         ProtectKernelTunables=yes\nProtectKernelModules=yes\nProtectControlGroups=yes\n\
         RestrictAddressFamilies=AF_INET \
         AF_INET6\nRestrictNamespaces=yes\nRestrictRealtime=yes\nSystemCallArchitectures=native\n\
         LockPersonality=yes\nMemoryDenyWriteExecute=yes\n"
    )
}

impl Renewal<'_> {
    /// The service and the timer with this name.
    pub(crate) fn files(&self, stem: &str) -> [RenderedFile; 2] {
        [
            RenderedFile::unit(&format!("{stem}.service"), self.service()),
            RenderedFile::unit(&format!("{stem}.timer"), self.timer()),
        ]
    }

    /// Renewal runs as root in order to read the key of the service's user and to give that user
    /// the new certificate.
    fn service(&self) -> String {
        let Self { what, certificate, key, issuer, .. } = self;
        let directory = certificate.rsplit_once('/').map_or("/", |(directory, _)| directory);
        format!(
            "# Written by terraform-provider-etcd.\n[Unit]\nDescription=Renew the {what} when two \
             thirds of its life are \
             over\nAfter=network-online.target\nWants=network-online.target\n\n[Service]\n\
             Type=oneshot\nExecStart={TIMER_HELPER} renew --certificate {certificate} --key {key} \
             --issuer {issuer}\nTimeoutStartSec=10min\n{}",
            sandbox(
                "CAP_CHOWN CAP_DAC_READ_SEARCH CAP_FOWNER",
                &format!("{directory} -/var/lib/etcd-node")
            ),
        )
    }

    fn timer(&self) -> String {
        let minutes = check_interval_minutes(self.lifetime_s);
        let spread = if minutes < 15 {
            "RandomizedDelaySec=30s\nAccuracySec=10s\n"
        } else {
            "RandomizedDelaySec=5min\n"
        };
        format!(
            "# Written by terraform-provider-etcd.\n[Unit]\nDescription=Check the \
             {what}\n\n[Timer]\nOnCalendar=*:0/{minutes}\n{spread}Persistent=true\n\n[Install]\n\
             WantedBy=timers.target\n",
            what = self.what,
        )
    }
}

/// The lifetime from which a 15-minute check interval is negligible.
const LONG_LIFETIME_S: u32 = 6 * 3600;

/// How often timers check a certificate. The last third of its lifetime must leave room for retries
/// during a CA outage.
pub(crate) fn check_interval_minutes(lifetime_s: u32) -> u32 {
    if lifetime_s < LONG_LIFETIME_S { 2 } else { 15 }
}

/// How far a certificate's lifetime may differ from the configuration. step-ca backdates
/// certificates by a minute (`authority.backdate`) to allow for clock skew.
const LIFETIME_SLACK_MS: i64 = 5 * 60_000;

/// Whether the certificate was issued with a different lifetime. Renewal preserves the lifetime, so
/// the certificate must be reissued.
pub(crate) fn has_other_lifetime(certificate: &CertificateFact, lifetime_s: u32) -> bool {
    let lifetime = certificate.not_after_ms - certificate.not_before_ms;
    (lifetime - i64::from(lifetime_s) * 1000).abs() > LIFETIME_SLACK_MS
}

/// Whether a renewal is overdue. It is due after two thirds of the lifetime, and overdue at most a
/// day later.
pub(crate) fn is_late(certificate: &CertificateFact, now_ms: i64) -> bool {
    let lifetime = certificate.ends_ms() - certificate.not_before_ms;
    let due = certificate.not_before_ms + lifetime / 3 * 2;
    let grace = (lifetime / 10).min(24 * 3_600_000);
    now_ms > due + grace
}

/// How long renewal tests may fail before that is drift. A CA or a host may be down briefly.
const FAILURE_GRACE_MS: i64 = 3_600_000;

/// The drift sentence for a certificate that fails its renewal test. No apply repairs this, but
/// every plan reports it, so an operator learns of a closed port long before the certificate
/// expires.
pub(crate) fn renewal_failure_drift(
    what: &str,
    certificate: &CertificateFact,
    now_ms: i64,
) -> Option<String> {
    let since_ms = certificate.renewal_fails_since_ms;
    let why = certificate.renewal.error()?;
    if now_ms - since_ms <= FAILURE_GRACE_MS {
        return None;
    }
    Some(format!("{what} could not be renewed since {}: {why}", rfc3339(since_ms)))
}

/// The attribute, in every resource that has it.
const LIFETIME: AttributeName = AttributeName::new("certificate_lifetime");

/// The default lifetime limits in the CA's claims, in seconds.
const LIFETIMES: (u64, u64) = (3_600, 26_280 * 3_600);

/// Parses `certificate_lifetime` into seconds.
pub fn read_lifetime(text: Option<&str>, diagnostics: &mut Diagnostics) -> Option<u32> {
    let text = text.unwrap_or("17520h");
    let seconds = duration::milliseconds(text).map(|milliseconds| milliseconds / 1000);
    let allowed = seconds.filter(|seconds| (LIFETIMES.0..=LIFETIMES.1).contains(seconds));
    if allowed.is_none() {
        let mut detail = format!("\"{text}\" is not a duration between \"1h\" and \"26280h\".");
        let converted = duration::go_syntax(text).filter(|converted| converted != text);
        detail.extend(converted.map(|converted| format!(" It is \"{converted}\".")));
        diagnostics.error(LIFETIME, "Invalid lifetime", detail);
    }
    u32::try_from(allowed?).ok()
}

/// Reports a timer that renews at step-ca's `/renew`, which a CA of this provider refuses once its
/// state has been applied with 0.8.0 or later. The reissue is drift only after that apply.
pub(crate) fn outdated_timer(issuer: &Issuer, has_timers: bool) -> Option<Problem> {
    (has_timers && !issuer.is_external() && !issuer.keeps_serials).then(|| {
        let sentence = format!(
            "the certificates are from 0.7.0 or earlier, and the timers cannot renew them once \
             the CA {} is upgraded",
            issuer.name
        );
        Problem::new(ProblemKind::RenewalOutdated, sentence)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_lifetime_is_shown_in_the_unit_of_the_limits() {
        let mut diagnostics = Diagnostics::new();
        assert_eq!(read_lifetime(Some("3y"), &mut diagnostics), None);
        let detail = diagnostics.0[0].detail();
        assert!(detail.ends_with("It is \"26298h\"."), "{detail}");
    }
}
