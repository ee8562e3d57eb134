//! Renewal of certificates by timers: units, rhythm, and when one is late.

use crate::{
    backup::instant, duration, facts::CertificateFact, problem::Problems, rendered::RenderedFile,
};

/// The helper as timers call it.
pub const TIMER_HELPER: &str = "/opt/etcd-node/current/etcd-node";

/// A certificate that a timer renews.
pub(crate) struct Renewal<'a> {
    /// In sentences: `peer certificate of etcd cluster k8s`.
    pub(crate) what: String,
    pub(crate) certificate: &'a str,
    pub(crate) key: &'a str,
    /// The file that says where its CA is.
    pub(crate) issuer: &'a str,
    pub(crate) lifetime_s: u32,
}

/// Settings of a service of root's that needs little of the host. A fault in what it reads must not reach the rest: it
/// writes to the `writable` paths, and speaks TCP alone, since over D-Bus or systemd's own socket it could start
/// anything.
pub(crate) fn sandbox(capabilities: &str, writable: &str) -> String {
    format!(
        "NoNewPrivileges=yes\n\
         CapabilityBoundingSet={capabilities}\n\
         ProtectSystem=strict\n\
         ReadWritePaths={writable}\n\
         RuntimeDirectory=etcd-node\n\
         RuntimeDirectoryMode=0700\n\
         RuntimeDirectoryPreserve=yes\n\
         ProtectHome=yes\n\
         PrivateTmp=yes\n\
         PrivateDevices=yes\n\
         ProtectKernelTunables=yes\n\
         ProtectKernelModules=yes\n\
         ProtectControlGroups=yes\n\
         RestrictAddressFamilies=AF_INET AF_INET6\n\
         RestrictNamespaces=yes\n\
         RestrictRealtime=yes\n\
         SystemCallArchitectures=native\n\
         LockPersonality=yes\n\
         MemoryDenyWriteExecute=yes\n"
    )
}

impl Renewal<'_> {
    /// Service and timer of this name.
    pub(crate) fn files(&self, stem: &str) -> [RenderedFile; 2] {
        [
            RenderedFile::unit(&format!("{stem}.service"), self.service()),
            RenderedFile::unit(&format!("{stem}.timer"), self.timer()),
        ]
    }

    /// Renewal needs root for files of the service's user: to read its key, and to give it the successor.
    fn service(&self) -> String {
        let Self {
            what,
            certificate,
            key,
            issuer,
            ..
        } = self;
        let directory = certificate
            .rsplit_once('/')
            .map_or("/", |(directory, _)| directory);
        format!(
            "# Written by terraform-provider-etcd.\n\
             [Unit]\n\
             Description=Renew the {what} when two thirds of its life are over\n\
             After=network-online.target\n\
             Wants=network-online.target\n\
             \n\
             [Service]\n\
             Type=oneshot\n\
             ExecStart={TIMER_HELPER} renew --certificate {certificate} --key {key} --issuer {issuer}\n\
             TimeoutStartSec=10min\n\
             {}",
            sandbox(
                "CAP_CHOWN CAP_DAC_READ_SEARCH CAP_FOWNER",
                &format!("{directory} -/var/lib/etcd-node")
            ),
        )
    }

    fn timer(&self) -> String {
        let minutes = minutes_between_looks(self.lifetime_s);
        let spread = if minutes < 15 {
            "RandomizedDelaySec=30s\nAccuracySec=10s\n"
        } else {
            "RandomizedDelaySec=5min\n"
        };
        format!(
            "# Written by terraform-provider-etcd.\n\
             [Unit]\n\
             Description=Check the {what}\n\
             \n\
             [Timer]\n\
             OnCalendar=*:0/{minutes}\n\
             {spread}\
             Persistent=true\n\
             \n\
             [Install]\n\
             WantedBy=timers.target\n",
            what = self.what,
        )
    }
}

/// Lifetime in seconds from which on a quarter of an hour between two runs is nothing.
const LONG_LIFE_S: u32 = 6 * 3600;

/// How often timers look at a certificate, in minutes. The last third of its life has to be enough for a CA
/// that is away for a while.
pub(crate) fn minutes_between_looks(lifetime_s: u32) -> u32 {
    if lifetime_s < LONG_LIFE_S { 2 } else { 15 }
}

/// By how much the life of a certificate may differ from the configuration: the CA dates it back for clocks that are
/// behind (step-ca's `authority.backdate`, a minute).
const LIFE_SLACK_MS: i64 = 5 * 60_000;

/// Whether another life was asked for when it was issued. Renewal keeps it, so only a new one has the other.
pub(crate) fn lives_otherwise(certificate: &CertificateFact, lifetime_s: u32) -> bool {
    let life = certificate.not_after_ms - certificate.not_before_ms;
    (life - i64::from(lifetime_s) * 1000).abs() > LIFE_SLACK_MS
}

/// Two thirds of a life; the timers run every quarter of an hour, so a day later the user must know.
pub(crate) fn is_late(certificate: &CertificateFact, now_ms: i64) -> bool {
    let life = certificate.ends_ms() - certificate.not_before_ms;
    let due = certificate.not_before_ms + life / 3 * 2;
    let grace = (life / 10).min(24 * 3_600_000);
    now_ms > due + grace
}

/// How long trials of a renewal may fail before it is drift: a CA or a host may be down for a moment.
const TRIALS_MS: i64 = 3_600_000;

/// That a certificate could not be renewed if it were due. No apply mends that, and each plan says it: on the day that
/// a person closes a port, and not when the certificate ends.
pub(crate) fn unrenewable(
    what: &str,
    certificate: &CertificateFact,
    now_ms: i64,
) -> Option<String> {
    let since_ms = certificate.renewal_fails_since_ms;
    let is_failing = !certificate.renewal_error.is_empty() && now_ms - since_ms > TRIALS_MS;
    is_failing.then(|| {
        format!(
            "{what} could not be renewed since {}: {}",
            instant(since_ms),
            certificate.renewal_error
        )
    })
}

/// Lifetime limits of the CA's claims (E23), in seconds.
const LIFETIMES: (u64, u64) = (3_600, 26_280 * 3_600);

/// The lifetime of certificates in seconds, from what a person gave as `certificate_lifetime`.
pub(crate) fn read_lifetime(text: Option<&str>, problems: &mut Problems) -> Option<u32> {
    let text = text.unwrap_or("17520h");
    let seconds = duration::milliseconds(text).map(|milliseconds| milliseconds / 1000);
    let allowed = seconds.filter(|seconds| (LIFETIMES.0..=LIFETIMES.1).contains(seconds));
    if allowed.is_none() {
        problems.error(
            &["certificate_lifetime"],
            "Invalid lifetime",
            format!("\"{text}\" is not a duration from \"1h\" to \"26280h\"."),
        );
    }
    u32::try_from(allowed?).ok()
}
