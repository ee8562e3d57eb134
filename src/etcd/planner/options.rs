//! The table of etcd options. The schema, validation, configuration files and documentation are all
//! derived from it.
//!
//! The source is the JSON tags in `server/embed/config.go` of 3.5, 3.6 and 3.7. etcd silently
//! ignores names in its configuration file that its version does not know.

mod chosen;
mod config;
pub(crate) mod found;
mod page;
mod timing;
mod token;
mod unusable;
mod value;

pub(crate) use chosen::attribute_of;
use model::AttributeName;
use semver::Version;

use self::value::Value;
pub(crate) use self::value::quote;
pub use self::{
    chosen::Options,
    config::{OptionAttributes, OptionsConfig},
    page::page,
};

/// One option of etcd.
#[derive(Clone, Copy, Debug)]
pub struct EtcdOption {
    /// Its name in 3.7 and in `extra_options`. For a feature gate, the name of the gate.
    name: &'static str,
    /// Its name in the files of 3.5, 3.6 and 3.7; `None` where there is no such option.
    names: [Option<&'static str>; 3],
    /// The first patch release of 3.5 that reads it from the file.
    first_patch: u64,
    source: Source,
    value: Value,
    /// The literal that is written by default. If `None`, etcd's own default applies.
    default: Option<&'static str>,
    /// Whether a member reads it at every start, and not just at the first.
    needs_restart: bool,
    /// Its description, or the reason why users cannot set it.
    about: &'static str,
}

/// The source of an option's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Source {
    /// The user sets it with this attribute.
    Attribute(&'static str),
    /// The user sets it in `extra_options`.
    Extra,
    /// The provider sets it or deliberately omits it.
    Provider,
}

impl EtcdOption {
    /// The attribute that sets it.
    fn attribute(&self) -> Option<&'static str> {
        match self.source {
            Source::Attribute(attribute) => Some(attribute),
            Source::Extra | Source::Provider => None,
        }
    }

    /// Whether its attribute is a number rather than a string.
    fn is_number(&self) -> bool {
        matches!(self.value, Value::Number(..))
    }

    /// The description of its attribute.
    fn description(&self) -> String {
        if let Some(initial) = initial(self.name) {
            return format!(
                "{} Default: {initial} for a new cluster, which then keeps its value. One that \
                 adopts or joins members gets {}. If only one of the interval and the timeout is \
                 set, and etcd would reject the pair, the other one follows at a ratio of 1 to 10.",
                self.about,
                self.default.unwrap_or_default()
            );
        }
        let default = self.default.unwrap_or("none").trim_matches('"');
        format!("{} Default: `{default}`.", self.about)
    }

    /// Its name in the configuration file of a version.
    fn name_in(&self, version: &Version) -> Option<&'static str> {
        self.names[usize::try_from(version.minor.clamp(5, 7) - 5).unwrap_or(0)]
    }

    /// Whether it is one of the `feature-gates` that 3.6 introduced.
    fn is_gate(&self) -> bool {
        self.name.starts_with(|first: char| first.is_ascii_uppercase())
    }

    const fn new(name: &'static str, source: Source, value: Value, about: &'static str) -> Self {
        Self {
            name,
            names: [Some(name); 3],
            first_patch: 0,
            source,
            value,
            default: None,
            needs_restart: true,
            about,
        }
    }

    /// Sets the name that the option has in 3.5.
    const fn named_in_3_5(mut self, name: &'static str) -> Self {
        self.names[0] = Some(name);
        self
    }

    /// Marks the option as introduced in 3.`minor`.
    const fn since(mut self, minor: usize) -> Self {
        let mut line = 0;
        while line + 5 < minor {
            self.names[line] = None;
            line += 1;
        }
        self
    }

    /// Marks the option as introduced in 3.5.`patch`.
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
    EtcdOption::new(name, Source::Attribute(attribute), value, about).default(default)
}

const fn extra(name: &'static str, value: Value, about: &'static str) -> EtcdOption {
    EtcdOption::new(name, Source::Extra, value, about)
}

/// An option that the provider sets or deliberately omits.
const fn managed(name: &'static str, why: &'static str) -> EtcdOption {
    EtcdOption::new(name, Source::Provider, Value::Text, why)
}

/// The etcd options that have their own attribute.
fn attributes() -> impl Iterator<Item = (AttributeName, &'static EtcdOption)> {
    let attribute =
        |option: &'static EtcdOption| Some((AttributeName::new(option.attribute()?), option));
    OPTIONS.iter().filter_map(attribute)
}

/// The options of timing, logging and request limits. Reverting one loses no data and widens no
/// access, unlike the quota, the compaction, TLS or authentication.
const REVERTIBLE: [&str; 19] = [
    "heartbeat-interval",
    "election-timeout",
    "initial-election-tick-advance",
    "snapshot-count",
    "snapshot-catchup-entries",
    "log-outputs",
    "log-level",
    "log-format",
    "metrics",
    "warning-apply-duration",
    "warning-unary-request-duration",
    "max-request-bytes",
    "max-txn-ops",
    "max-concurrent-streams",
    "grpc-keepalive-min-time",
    "grpc-keepalive-interval",
    "grpc-keepalive-timeout",
    "watch-progress-notify-interval",
    "backend-batch-interval",
];

/// Whether only the first start of a member reads the option.
pub(crate) fn is_for_first_start(name: &str) -> bool {
    OPTIONS.iter().any(|option| option.name == name && !option.needs_restart)
}

/// Finds an option by any current or former name, as a flag or in the configuration file.
fn find(name: &str) -> Option<&'static EtcdOption> {
    let plain = name.trim_prefix("experimental-");
    let matches = |option: &&EtcdOption| match option.name.strip_suffix('*') {
        Some(start) => plain.starts_with(start),
        None => option.name == plain || option.names.contains(&Some(name)),
    };
    OPTIONS.iter().find(matches)
}

const HEARTBEAT: &str = "heartbeat-interval";
const ELECTION: &str = "election-timeout";

const INITIAL_HEARTBEAT_MS: u64 = 100;
const INITIAL_ELECTION_MS: u64 = 1_000;

/// The value of this option in a new cluster, if the state stores it.
fn initial(option: &str) -> Option<u64> {
    match option {
        HEARTBEAT => Some(INITIAL_HEARTBEAT_MS),
        ELECTION => Some(INITIAL_ELECTION_MS),
        _ => None,
    }
}

/// Any non-negative integer that etcd can represent.
const NUMBER: Value = at_least(0);

const fn at_least(min: u64) -> Value {
    Value::Number(min, value::LARGEST)
}

const V2: &str = "the v2 API is disabled, because snapshots omit its data and etcd 3.6 does not \
                  start with such data";
const JOURNAL: &str = "logs go to the systemd journal, which rotates them";
const TLS: &str = "TLS is always enabled, with certificates that the provider manages";
const COMMAND_LINE: &str = "etcd accepts it only on the command line";

/// In the order of the configuration file, where `extra_options` come last, sorted by name. A
/// trailing `*` matches any suffix.
const OPTIONS: &[EtcdOption] = &[
    managed("initial-cluster", "it is derived from nodes").at_first_start(),
    managed("initial-cluster-token", "it is generated for each cluster").at_first_start(),
    managed("initial-cluster-state", "it is derived from the live cluster").at_first_start(),
    managed("name", "it is derived from name and the node key"),
    managed("data-dir", "use data_dir"),
    managed("listen-client-urls", "use address, client_address and client_port"),
    managed("advertise-client-urls", "use advertise, client_advertise and client_port"),
    managed("listen-peer-urls", "use address and peer_port"),
    managed("initial-advertise-peer-urls", "use advertise and peer_port"),
    attribute(
        "heartbeat_interval_ms",
        "heartbeat-interval",
        Value::Number(1, 10_000),
        "250",
        "Interval between the leader's heartbeats, in milliseconds.",
    ),
    attribute(
        "election_timeout_ms",
        "election-timeout",
        Value::Number(1, 50_000),
        "5000",
        "Time in milliseconds after which a follower without heartbeats starts an election. Must \
         be at least five times the heartbeat interval.",
    ),
    attribute(
        "snapshot_count",
        "snapshot-count",
        at_least(1),
        "10000",
        "Number of applied entries between two Raft snapshots.",
    ),
    attribute(
        "auto_compaction_mode",
        "auto-compaction-mode",
        Value::Mode,
        "periodic",
        "How `auto_compaction_retention` is interpreted: `periodic` or `revision`.",
    ),
    attribute(
        "auto_compaction_retention",
        "auto-compaction-retention",
        Value::Retention,
        "\"8\"",
        "How much history compaction keeps: a number of hours or a duration in `periodic` mode, \
         or a number of revisions in `revision` mode. `0` disables automatic compaction.",
    ),
    attribute(
        "quota_backend_bytes",
        "quota-backend-bytes",
        at_least(1 << 20),
        "2147483648",
        "Maximum size of the database in bytes. etcd recommends at most 8 GiB (`8589934592`).",
    ),
    managed("strict-reconfig-check", "it is always enabled").default("true"),
    managed("pre-vote", "it is always enabled").default("true"),
    managed("logger", "it is always zap").default("zap"),
    extra(
        "log-outputs",
        Value::List(&["stderr", "stdout", "default"]),
        "Log destination. With every value, the logs end up in the systemd journal.",
    )
    .default("[stderr]"),
    extra(
        "tls-min-version",
        Value::Word(&["TLS1.2", "TLS1.3"]),
        "Minimum TLS version, for clients and peers. `TLS1.3` cannot be combined with \
         `cipher-suites`.",
    )
    .since_patch(8)
    .default("TLS1.2"),
    managed("listen-metrics-urls", "use metrics_port and metrics_address"),
    extra(
        "enable-grpc-gateway",
        Value::Bool,
        "The HTTP gateway of a cluster with `take_over`. For other clusters, use `http_gateway`.",
    )
    .default("false"),
    managed("InitialCorruptCheck", "it is always enabled")
        .named_in_3_5("experimental-initial-corrupt-check")
        .default("true"),
    managed("CompactHashCheck", "it is always enabled")
        .named_in_3_5("experimental-compact-hash-check-enabled")
        .default("true"),
    extra(
        "max-request-bytes",
        Value::Number(1024, 256 << 20),
        "Maximum request size in bytes. etcd's default is `1572864`.",
    ),
    extra(
        "max-txn-ops",
        at_least(1),
        "Maximum number of operations in a transaction. etcd's default is `128`.",
    ),
    extra(
        "max-concurrent-streams",
        Value::Number(100, u32::MAX as u64),
        "Maximum number of concurrent calls and watches per connection. Clients open up to 100 \
         before they learn the limit.",
    )
    .since_patch(5),
    extra("max-wals", NUMBER, "Maximum number of WAL files to keep; `0` keeps all."),
    extra("max-snapshots", NUMBER, "Maximum number of Raft snapshot files to keep; `0` keeps all."),
    extra(
        "max-learners",
        at_least(1),
        "Maximum number of learners. A rejoining member counts as one.",
    )
    .since(6),
    extra(
        "initial-election-tick-advance",
        Value::Bool,
        "Whether a starting member shortens the wait for its first election.",
    ),
    extra("log-level", Value::Word(&value::LOG_LEVELS), "Minimum level of log messages."),
    extra("log-format", Value::Word(&["json", "console"]), "Format of log messages.").since(6),
    extra(
        "metrics",
        Value::Word(&["basic", "extensive"]),
        "Level of detail of the metrics. `extensive` adds gRPC histograms.",
    ),
    extra(
        "grpc-keepalive-min-time",
        Value::Duration(0),
        "Minimum interval between a client's pings. A client that pings more often is \
         disconnected.",
    ),
    extra(
        "grpc-keepalive-interval",
        Value::Duration(0),
        "Interval between the server's pings to a client; `0s` disables them.",
    ),
    extra(
        "grpc-keepalive-timeout",
        Value::Duration(0),
        "How long the server waits for a client to answer a ping.",
    ),
    extra(
        "backend-batch-interval",
        Value::Duration(0),
        "Maximum time between two commits of the database.",
    ),
    extra(
        "backend-batch-limit",
        NUMBER,
        "Maximum number of operations between two commits of the database.",
    ),
    extra(
        "backend-bbolt-freelist-type",
        Value::Word(&["array", "map"]),
        "Data structure in which bbolt tracks free pages.",
    ),
    extra("enable-pprof", Value::Bool, "Serves Go profiling data at `/debug/pprof/`."),
    extra("host-whitelist", Value::Text, "Host names that are accepted in plain HTTP requests."),
    extra("cors", Value::Origins, "Origins that are allowed for cross-origin requests."),
    extra("auth-token", Value::Token, "Type and parameters of authentication tokens."),
    extra(
        "auth-token-ttl",
        at_least(1),
        "Lifetime in seconds of a simple token, or of a token in password-only mode.",
    ),
    extra(
        "bcrypt-cost",
        Value::Number(4, 16),
        "bcrypt cost of password hashes. Each increment doubles the time that a login takes.",
    ),
    extra(
        "cipher-suites",
        Value::List(&value::CIPHER_SUITES),
        "Cipher suites for TLS 1.2. The members have ECDSA keys.",
    ),
    extra("tls-max-version", Value::Word(&["TLS1.2", "TLS1.3"]), "Maximum TLS version.")
        .since_patch(8),
    extra(
        "compaction-batch-limit",
        NUMBER,
        "Maximum number of revisions that a compaction deletes in one batch.",
    )
    .named_in_3_5("experimental-compaction-batch-limit"),
    extra(
        "compaction-sleep-interval",
        Value::Duration(0),
        "Pause between the batches of a compaction.",
    )
    .named_in_3_5("experimental-compaction-sleep-interval")
    .since_patch(16),
    extra(
        "corrupt-check-time",
        Value::Duration(0),
        "Interval between corruption checks of the members' data; `0s` disables them.",
    )
    .named_in_3_5("experimental-corrupt-check-time"),
    extra(
        "compact-hash-check-time",
        Value::Duration(1),
        "Interval between comparisons of the members' compaction hashes.",
    )
    .named_in_3_5("experimental-compact-hash-check-time")
    .since_patch(5),
    extra(
        "warning-apply-duration",
        Value::Duration(0),
        "Logs a warning for requests that take longer to apply.",
    )
    .named_in_3_5("experimental-warning-apply-duration"),
    extra(
        "warning-unary-request-duration",
        Value::Duration(0),
        "Logs a warning for unary requests that take longer.",
    )
    .since(6),
    extra(
        "watch-progress-notify-interval",
        Value::Duration(0),
        "Interval between progress notifications to watchers.",
    )
    .named_in_3_5("experimental-watch-progress-notify-interval"),
    extra(
        "snapshot-catchup-entries",
        NUMBER,
        "Number of Raft entries kept after a snapshot so that slow followers can catch up.",
    )
    .named_in_3_5("experimental-snapshot-catch-up-entries")
    .since_patch(14),
    extra(
        "bootstrap-defrag-threshold-megabytes",
        NUMBER,
        "Defragments the database at startup if that would free at least this many megabytes.",
    )
    .named_in_3_5("experimental-bootstrap-defrag-threshold-megabytes"),
    extra(
        "downgrade-check-time",
        Value::Duration(0),
        "Interval between status checks during a downgrade.",
    )
    .named_in_3_5("experimental-downgrade-check-time"),
    extra("enable-distributed-tracing", Value::Bool, "Enables OpenTelemetry tracing.")
        .named_in_3_5("experimental-enable-distributed-tracing"),
    extra("distributed-tracing-address", Value::Text, "Host and port of the trace collector.")
        .named_in_3_5("experimental-distributed-tracing-address"),
    extra("distributed-tracing-service-name", Value::Text, "Service name in traces.")
        .named_in_3_5("experimental-distributed-tracing-service-name"),
    extra(
        "distributed-tracing-sampling-rate",
        Value::Number(0, 1_000_000),
        "Number of spans to sample per million.",
    )
    .named_in_3_5("experimental-distributed-tracing-sampling-rate")
    .since_patch(11),
    extra(
        "StopGRPCServiceOnDefrag",
        Value::Bool,
        "Reports a member as not serving while it is defragmented, so that clients use other \
         members.",
    )
    .named_in_3_5("experimental-stop-grpc-service-on-defrag")
    .since_patch(14),
    extra(
        "TxnModeWriteWithSharedBuffer",
        Value::Bool,
        "Lets write transactions use a shared buffer for their reads.",
    )
    .named_in_3_5("experimental-txn-mode-write-with-shared-buffer"),
    extra(
        "LeaseCheckpoint",
        Value::Bool,
        "Preserves the remaining TTL of leases across leader changes.",
    )
    .named_in_3_5("experimental-enable-lease-checkpoint"),
    extra(
        "LeaseCheckpointPersist",
        Value::Bool,
        "Also preserves the remaining TTL of leases across restarts. Requires `LeaseCheckpoint`.",
    )
    .named_in_3_5("experimental-enable-lease-checkpoint-persist")
    .since_patch(2),
    extra(
        "SetMemberLocalAddr",
        Value::Bool,
        "Connects to peers from the member's advertised address.",
    )
    .since(6),
    extra(
        "FastLeaseKeepAlive",
        Value::Bool,
        "Renews leases without waiting for pending entries to be applied.",
    )
    .since(7),
    extra("PriorityRequest", Value::Bool, "Gives priority to critical requests under overload.")
        .since(7),
    managed("wal-dir", "use wal_dir"),
    managed(
        "listen-client-http-urls",
        "/health and /metrics are served on metrics_port over HTTP, and on client_port over HTTPS",
    ),
    managed("enable-v2*", V2),
    managed("v2-deprecation", V2),
    managed("proxy*", V2),
    managed("discovery*", "nodes defines the members"),
    managed("enable-log-rotation", JOURNAL),
    managed("log-rotation-config-json", JOURNAL),
    managed("memory-mlock", "the unit does not permit locking memory"),
    managed("distributed-tracing-instance-id", "it would be the same for all members"),
    managed("socket-*", "members never share a port"),
    managed("unsafe-no-fsync", "a power loss would lose acknowledged writes"),
    managed("force-new-cluster", "it would destroy a cluster that has quorum"),
    managed("raft-*", COMMAND_LINE),
    managed("client-crl-file", COMMAND_LINE),
    managed("peer-crl-file", COMMAND_LINE),
    managed("client-*", TLS),
    managed("peer-*", TLS),
    managed("auto-tls", TLS),
    managed("cert-file", TLS),
    managed("key-file", TLS),
    managed("trusted-ca-file", TLS),
    managed("self-signed-cert-validity", TLS),
    managed("config-file", "the provider writes that file"),
    managed("version", "use the version attribute"),
];

#[cfg(test)]
mod tests;
