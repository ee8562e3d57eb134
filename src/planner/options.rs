//! The options of etcd, each one row: what the schema, the reading of a configuration, the files of
//! members and the documentation say of an option comes from here.
//!
//! Source: the JSON tags of `server/embed/config.go` of 3.5, 3.6 and 3.7. etcd decodes its file without
//! strictness: a name that the version does not know would vanish without a word.

mod chosen;
pub(crate) mod found;
mod page;
mod token;
mod unusable;
mod value;

use semver::Version;

use self::value::Value;
pub(crate) use self::value::quote;
pub use self::{chosen::Options, page::page};

/// One option of etcd.
#[derive(Clone, Copy, Debug)]
pub struct EtcdOption {
    /// Its name in 3.7, and in `extra_options`. That of a feature gate is the gate.
    name: &'static str,
    /// Its name in the files of 3.5, 3.6 and 3.7; `None` where there is no such option.
    names: [Option<&'static str>; 3],
    /// The first patch release of 3.5 that reads it from the file.
    first_patch: u64,
    given: Given,
    value: Value,
    /// What is written by default, as it stands in the file; without one, etcd's own default holds.
    default: Option<&'static str>,
    /// Whether a member reads it at every start, and not just at the first.
    needs_restart: bool,
    /// What it is, for the documentation; why no user can choose it, if so.
    about: &'static str,
}

/// The source of an option's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Given {
    /// The user, by this attribute.
    Attribute(&'static str),
    /// The user, in `extra_options`.
    Extra,
    /// This provider.
    Provider,
}

impl EtcdOption {
    /// The attribute that gives it.
    pub fn attribute(&self) -> Option<&'static str> {
        match self.given {
            Given::Attribute(attribute) => Some(attribute),
            Given::Extra | Given::Provider => None,
        }
    }

    /// Whether its attribute is a number; else it is a text.
    pub fn is_number(&self) -> bool {
        matches!(self.value, Value::Number(..))
    }

    /// What the documentation says of its attribute.
    pub fn description(&self) -> String {
        let default = self.default.unwrap_or("none").trim_matches('"');
        format!("{} Default: `{default}`.", self.about)
    }

    /// How the file of a version calls it.
    fn name_in(&self, version: &Version) -> Option<&'static str> {
        self.names[usize::try_from(version.minor.clamp(5, 7) - 5).unwrap_or(0)]
    }

    /// Whether it is one of the `feature-gates` that came with 3.6.
    fn is_gate(&self) -> bool {
        self.name
            .starts_with(|first: char| first.is_ascii_uppercase())
    }

    const fn new(name: &'static str, given: Given, value: Value, about: &'static str) -> Self {
        Self {
            name,
            names: [Some(name); 3],
            first_patch: 0,
            given,
            value,
            default: None,
            needs_restart: true,
            about,
        }
    }

    /// Its name in 3.5.
    const fn formerly(mut self, name: &'static str) -> Self {
        self.names[0] = Some(name);
        self
    }

    /// The version 3.`minor` brought it.
    const fn since(mut self, minor: usize) -> Self {
        let mut line = 0;
        while line + 5 < minor {
            self.names[line] = None;
            line += 1;
        }
        self
    }

    /// 3.5.`patch` introduced it.
    const fn since_patch(mut self, patch: u64) -> Self {
        self.first_patch = patch;
        self
    }

    const fn default(mut self, value: &'static str) -> Self {
        self.default = Some(value);
        self
    }

    const fn at_first_start(mut self) -> Self {
        self.needs_restart = false;
        self
    }
}

const fn attribute(
    attribute: &'static str,
    name: &'static str,
    value: Value,
    default: &'static str,
    about: &'static str,
) -> EtcdOption {
    EtcdOption::new(name, Given::Attribute(attribute), value, about).default(default)
}

const fn extra(name: &'static str, value: Value, about: &'static str) -> EtcdOption {
    EtcdOption::new(name, Given::Extra, value, about)
}

/// One that is the provider's to set, or to leave out.
const fn own(name: &'static str, why: &'static str) -> EtcdOption {
    EtcdOption::new(name, Given::Provider, Value::Text, why)
}

/// Attributes that are options of etcd.
pub fn attributes() -> impl Iterator<Item = (&'static str, &'static EtcdOption)> {
    let attribute = |option: &'static EtcdOption| Some((option.attribute()?, option));
    OPTIONS.iter().filter_map(attribute)
}

/// Whether only the first start of a member reads the option.
pub(crate) fn is_for_first_start(name: &str) -> bool {
    OPTIONS
        .iter()
        .any(|option| option.name == name && !option.needs_restart)
}

/// The row of an option by any name that it has or had, as a flag or in a file.
fn find(name: &str) -> Option<&'static EtcdOption> {
    let plain = name.strip_prefix("experimental-").unwrap_or(name);
    let is_it = |option: &&EtcdOption| match option.name.strip_suffix('*') {
        Some(start) => plain.starts_with(start),
        None => option.name == plain || option.names.contains(&Some(name)),
    };
    OPTIONS.iter().find(is_it)
}

/// A whole number that etcd can hold.
const NUMBER: Value = at_least(0);

const fn at_least(least: u64) -> Value {
    Value::Number(least, value::LARGEST)
}

const V2: &str =
    "the v2 API is off: no snapshot has its data, and with such data etcd 3.6 does not start";
const JOURNAL: &str = "systemd's journal has the logs, and rotates them";
const TLS: &str = "TLS is always on, with certificates that the provider renews";
const COMMAND_LINE: &str = "etcd takes it from its command line alone";

/// In the order of the file; what users chose in `extra_options` comes last, by name. A name with `*` at
/// its end stands for all that begin so.
const OPTIONS: &[EtcdOption] = &[
    own("initial-cluster", "it follows from nodes").at_first_start(),
    own("initial-cluster-token", "it is unique for each cluster").at_first_start(),
    own("initial-cluster-state", "it follows from the live cluster").at_first_start(),
    own("name", "it follows from name and node key"),
    own("data-dir", "use data_dir"),
    own("listen-client-urls", "use address and client_port"),
    own("advertise-client-urls", "use advertise and client_port"),
    own("listen-peer-urls", "use address and peer_port"),
    own("initial-advertise-peer-urls", "use advertise and peer_port"),
    attribute(
        "heartbeat_interval_ms",
        "heartbeat-interval",
        Value::Number(1, 10_000),
        "250",
        "Heartbeat interval in milliseconds.",
    ),
    attribute(
        "election_timeout_ms",
        "election-timeout",
        Value::Number(1, 50_000),
        "5000",
        "Election timeout in milliseconds, at least five heartbeats.",
    ),
    attribute(
        "snapshot_count",
        "snapshot-count",
        at_least(1),
        "10000",
        "Applied entries between two snapshots of raft.",
    ),
    attribute(
        "auto_compaction_mode",
        "auto-compaction-mode",
        Value::Mode,
        "periodic",
        "`periodic` or `revision`.",
    ),
    attribute(
        "auto_compaction_retention",
        "auto-compaction-retention",
        Value::Retention,
        "\"8\"",
        "Hours or a duration, or a number of revisions.",
    ),
    attribute(
        "quota_backend_bytes",
        "quota-backend-bytes",
        at_least(1 << 20),
        "2147483648",
        "Largest database in bytes; etcd advises at most 8 GiB (`8589934592`).",
    ),
    own("strict-reconfig-check", "it is always on").default("true"),
    own("pre-vote", "it is always on").default("true"),
    own("logger", "it is always zap").default("zap"),
    extra(
        "log-outputs",
        Value::List(&["stderr", "stdout", "default"]),
        "Where logs go; systemd's journal has them in each case.",
    )
    .default("[stderr]"),
    own("tls-min-version", "it is TLS 1.2").default("TLS1.2"),
    own("listen-metrics-urls", "use metrics_port and metrics_address"),
    extra(
        "enable-grpc-gateway",
        Value::Bool,
        "JSON over HTTP, which cannot work with certificates that are checked for the cluster's name.",
    )
    .default("false"),
    own("InitialCorruptCheck", "it is always on")
        .formerly("experimental-initial-corrupt-check")
        .default("true"),
    own("CompactHashCheck", "it is always on")
        .formerly("experimental-compact-hash-check-enabled")
        .default("true"),
    extra(
        "max-request-bytes",
        Value::Number(1024, 256 << 20),
        "Largest request in bytes; etcd's own limit is `1572864`.",
    ),
    extra(
        "max-txn-ops",
        at_least(1),
        "Most operations in a transaction; etcd's own limit is `128`.",
    ),
    extra(
        "max-concurrent-streams",
        Value::Number(100, u32::MAX as u64),
        "Most calls and watches of one connection; clients begin with up to 100 before they know it.",
    )
    .since_patch(5),
    extra("max-wals", NUMBER, "Files of the write-ahead log to keep; `0` keeps all."),
    extra("max-snapshots", NUMBER, "Snapshots of raft to keep; `0` keeps all."),
    extra(
        "max-learners",
        at_least(1),
        "Most learners at once; a member that joins again is one.",
    )
    .since(6),
    extra(
        "initial-election-tick-advance",
        Value::Bool,
        "Whether the first election comes early.",
    ),
    extra("log-level", Value::Word(&value::LOG_LEVELS), "What is logged."),
    extra("log-format", Value::Word(&["json", "console"]), "How logs are written.").since(6),
    extra(
        "metrics",
        Value::Word(&["basic", "extensive"]),
        "`extensive` adds histograms of calls.",
    ),
    extra(
        "grpc-keepalive-min-time",
        Value::Duration(0),
        "Shortest time between two pings of a client; it is cut off if it pings more often.",
    ),
    extra(
        "grpc-keepalive-interval",
        Value::Duration(0),
        "Time between two pings to a client; `0s` sends none.",
    ),
    extra(
        "grpc-keepalive-timeout",
        Value::Duration(0),
        "Time that a client has to answer a ping.",
    ),
    extra(
        "backend-batch-interval",
        Value::Duration(0),
        "Longest time between two commits of the database.",
    ),
    extra(
        "backend-batch-limit",
        NUMBER,
        "Most operations between two commits of the database.",
    ),
    extra(
        "backend-bbolt-freelist-type",
        Value::Word(&["array", "map"]),
        "How free pages of the database are kept.",
    ),
    extra("enable-pprof", Value::Bool, "Profiles at `/debug/pprof/`."),
    extra("host-whitelist", Value::Text, "Names that plain HTTP requests may be for."),
    extra("cors", Value::Origins, "Origins that browsers may come from."),
    extra("auth-token", Value::Token, "How users stay logged in."),
    extra("auth-token-ttl", at_least(1), "Lifetime of a simple token in seconds."),
    extra(
        "bcrypt-cost",
        Value::Number(4, 16),
        "Cost of a password's hash: each step doubles the time of a login.",
    ),
    extra(
        "cipher-suites",
        Value::List(&value::CIPHER_SUITES),
        "Suites of TLS 1.2. The members' keys are ECDSA.",
    ),
    extra(
        "tls-max-version",
        Value::Word(&["TLS1.2", "TLS1.3"]),
        "Newest TLS that is spoken.",
    )
    .since_patch(8),
    extra(
        "compaction-batch-limit",
        NUMBER,
        "Most revisions that a compaction deletes at once.",
    )
    .formerly("experimental-compaction-batch-limit"),
    extra(
        "compaction-sleep-interval",
        Value::Duration(0),
        "Pause of a compaction after each batch.",
    )
    .formerly("experimental-compaction-sleep-interval")
    .since_patch(16),
    extra(
        "corrupt-check-time",
        Value::Duration(0),
        "Time between two comparisons of the members' data; `0s` makes none.",
    )
    .formerly("experimental-corrupt-check-time"),
    extra(
        "compact-hash-check-time",
        Value::Duration(1),
        "Time between two comparisons of the members' hashes of compactions.",
    )
    .formerly("experimental-compact-hash-check-time")
    .since_patch(5),
    extra(
        "warning-apply-duration",
        Value::Duration(0),
        "A request that takes longer to apply is logged.",
    )
    .formerly("experimental-warning-apply-duration"),
    extra(
        "warning-unary-request-duration",
        Value::Duration(0),
        "A call that takes longer is logged.",
    )
    .since(6),
    extra(
        "watch-progress-notify-interval",
        Value::Duration(0),
        "Time between two notes of progress to a watcher.",
    )
    .formerly("experimental-watch-progress-notify-interval"),
    extra(
        "snapshot-catchup-entries",
        NUMBER,
        "Entries that are kept for a slow follower after a snapshot.",
    )
    .formerly("experimental-snapshot-catch-up-entries")
    .since_patch(14),
    extra(
        "bootstrap-defrag-threshold-megabytes",
        NUMBER,
        "A start that would free so many megabytes defragments the database.",
    )
    .formerly("experimental-bootstrap-defrag-threshold-megabytes"),
    extra(
        "downgrade-check-time",
        Value::Duration(0),
        "Time between two looks at a downgrade that is under way.",
    )
    .formerly("experimental-downgrade-check-time"),
    extra("enable-distributed-tracing", Value::Bool, "Traces for OpenTelemetry.")
        .formerly("experimental-enable-distributed-tracing"),
    extra(
        "distributed-tracing-address",
        Value::Text,
        "Host and port of the collector.",
    )
    .formerly("experimental-distributed-tracing-address"),
    extra(
        "distributed-tracing-service-name",
        Value::Text,
        "Name of the service in traces.",
    )
    .formerly("experimental-distributed-tracing-service-name"),
    extra(
        "distributed-tracing-sampling-rate",
        Value::Number(0, 1_000_000),
        "Traces to keep of a million.",
    )
    .formerly("experimental-distributed-tracing-sampling-rate")
    .since_patch(11),
    extra(
        "StopGRPCServiceOnDefrag",
        Value::Bool,
        "Sends clients to other members while this one is defragmented.",
    )
    .formerly("experimental-stop-grpc-service-on-defrag")
    .since_patch(14),
    extra(
        "TxnModeWriteWithSharedBuffer",
        Value::Bool,
        "Lets transactions that write read from a shared buffer.",
    )
    .formerly("experimental-txn-mode-write-with-shared-buffer"),
    extra(
        "LeaseCheckpoint",
        Value::Bool,
        "Keeps the remaining time of leases when the leader changes.",
    )
    .formerly("experimental-enable-lease-checkpoint"),
    extra(
        "LeaseCheckpointPersist",
        Value::Bool,
        "Keeps it over restarts too; needs `LeaseCheckpoint`.",
    )
    .formerly("experimental-enable-lease-checkpoint-persist")
    .since_patch(2),
    extra(
        "SetMemberLocalAddr",
        Value::Bool,
        "Calls other members from the advertised address.",
    )
    .since(6),
    extra(
        "FastLeaseKeepAlive",
        Value::Bool,
        "Renews leases without waiting for what is being applied.",
    )
    .since(7),
    extra(
        "PriorityRequest",
        Value::Bool,
        "Applies urgent requests first when there are too many.",
    )
    .since(7),
    own("wal-dir", "use wal_dir"),
    own(
        "listen-client-http-urls",
        "/health and /metrics are at metrics_port over HTTP, and at client_port over HTTPS",
    ),
    own("enable-v2*", V2),
    own("v2-deprecation", V2),
    own("proxy*", V2),
    own("discovery*", "members are those in nodes"),
    own("enable-log-rotation", JOURNAL),
    own("log-rotation-config-json", JOURNAL),
    own("memory-mlock", "the unit may not lock memory"),
    own("distributed-tracing-instance-id", "it would be the same for all members"),
    own("socket-*", "a port has one member"),
    own("unsafe-no-fsync", "a host without power would lose acknowledged writes"),
    own("force-new-cluster", "it destroys a cluster that has a quorum"),
    own("raft-*", COMMAND_LINE),
    own("client-crl-file", COMMAND_LINE),
    own("peer-crl-file", COMMAND_LINE),
    own("client-*", TLS),
    own("peer-*", TLS),
    own("auto-tls", TLS),
    own("cert-file", TLS),
    own("key-file", TLS),
    own("trusted-ca-file", TLS),
    own("self-signed-cert-validity", TLS),
    own("config-file", "the provider writes it"),
    own("version", "it is an attribute of the cluster"),
];

#[cfg(test)]
mod tests;
