//! The commands and flags of the CLI. Help texts, shell completions and `docs/guides/cli.md` are
//! generated from this file.

use std::{path::PathBuf, time::Duration};

use clap::{ArgGroup, Args, Parser, Subcommand, ValueEnum};
use planner::{
    etcd_status::{WINDOWS_PERIOD, windows_period},
    name::Name,
    undo::{Prefix, Revisions},
};

/// Deploys and operates etcd clusters on your own hosts.
///
/// OpenTofu and Terraform start this binary for configurations that list it in
/// `required_providers`. The commands below are for running it directly.
#[derive(Debug, Parser)]
#[command(
    name = super::BINARY,
    bin_name = super::BINARY,
    version,
    args_override_self = true
)]
pub(super) struct Arguments {
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Show the health of clusters and CAs
    Status(StatusArguments),
    /// Diagnose a cluster and suggest a command for each problem, or write a support bundle
    Doctor(DoctorArguments),
    /// Show what fills a cluster's database: live data, history, and the largest and the most
    /// rewritten prefixes
    Usage(UsageArguments),
    /// Print the journals of a cluster's members, timers and CA, merged by time
    Logs(LogsArguments),
    /// Run etcdctl on the host of a healthy member, as in `etcdctl k8s -- get /routes/1`
    Etcdctl(EtcdctlArguments),
    /// Take a backup of clusters now, with their backup schedules
    Backup(BackupArguments),
    /// List the backups of clusters, with the age and size of the latest
    Backups(BackupsArguments),
    /// List the recovery windows in a bucket, or write a plain snapshot of any point in them. Needs
    /// no hosts and no state
    Recover(Box<RecoverArguments>),
    /// List the changes of the keys below a prefix, to find what `undo` should revert
    #[command(override_usage = "terraform-provider-etcd history [OPTIONS] [CLUSTER] <KEY_PREFIX>")]
    History(Box<HistoryArguments>),
    /// Write deleted or overwritten keys back, from etcd's own history or from a backup, while the
    /// cluster keeps serving
    #[command(override_usage = "terraform-provider-etcd undo [OPTIONS] [CLUSTER] <KEY_PREFIX> \
                                <--deleted|--to-revision|--to-time|--from>")]
    Undo(Box<UndoArguments>),
    /// Find clusters and CAs on hosts and print the configuration that imports them
    Discover(DiscoverArguments),
    /// Install this binary into a plugin directory of OpenTofu and Terraform
    Install {
        /// The plugin directory or filesystem mirror. It is created if necessary (default:
        /// ~/.terraform.d/plugins)
        #[arg(long, value_name = "DIRECTORY")]
        directory: Option<PathBuf>,
    },
    /// Download the release archives that hosts need, for an air-gapped network. They come from
    /// `ETCD_DOWNLOAD_MIRROR`, or else from GitHub
    Mirror(MirrorArguments),
    /// Print a shell completion script
    Completion {
        /// The shell to generate the script for
        shell: Shell,
    },
}

#[derive(Debug, Args)]
pub(super) struct StatusArguments {
    /// Show only these clusters. With exactly one, also list its members
    #[arg(value_name = "CLUSTER")]
    pub(super) clusters: Vec<String>,
    #[command(flatten)]
    pub(super) sources: SourceArguments,
    /// Print the report as JSON
    #[arg(long)]
    pub(super) json: bool,
    /// Print the report as a self-contained HTML page
    #[arg(long)]
    pub(super) html: bool,
    /// Refresh every two seconds and show recent operations, until interrupted
    #[arg(long)]
    pub(super) watch: bool,
    #[command(flatten)]
    pub(super) login: LoginArguments,
}

#[derive(Debug, Args)]
pub(super) struct DoctorArguments {
    #[command(flatten)]
    pub(super) cluster: ClusterArgument,
    #[command(flatten)]
    pub(super) sources: SourceArguments,
    /// Print the report as JSON
    #[arg(long)]
    pub(super) json: bool,
    /// Also write a support bundle to this new .tar.gz file: the report, versions, units,
    /// configuration files and recent logs, without keys, values or secrets
    #[arg(long, value_name = "FILE")]
    pub(super) bundle: Option<PathBuf>,
    #[command(flatten)]
    pub(super) login: LoginArguments,
}

#[derive(Debug, Args)]
pub(super) struct UsageArguments {
    #[command(flatten)]
    pub(super) subject: PrefixArguments,
    #[command(flatten)]
    pub(super) sources: SourceArguments,
    /// The node whose member's database is read (default: a healthy one)
    #[arg(long, value_name = "KEY")]
    pub(super) node: Option<String>,
    /// Print the report as JSON
    #[arg(long)]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) login: LoginArguments,
}

#[derive(Debug, Args)]
pub(super) struct LogsArguments {
    #[command(flatten)]
    pub(super) cluster: ClusterArgument,
    #[command(flatten)]
    pub(super) sources: SourceArguments,
    /// The start of the period: a duration before now, or a time in RFC 3339 format
    #[arg(long, value_name = "TIME", default_value = "1h")]
    pub(super) since: String,
    /// The end of the period, in the same forms (default: now)
    #[arg(long, value_name = "TIME")]
    pub(super) until: Option<String>,
    /// Read only the hosts of these nodes
    #[arg(long = "node", value_name = "KEY", value_delimiter = ',')]
    pub(super) nodes: Vec<String>,
    /// The number of lines, up to 10000. The newest are printed
    #[arg(
        long,
        value_name = "COUNT",
        default_value_t = 1000,
        value_parser = clap::value_parser!(u32).range(1..=10_000)
    )]
    pub(super) limit: u32,
    #[command(flatten)]
    pub(super) login: LoginArguments,
}

#[derive(Debug, Args)]
pub(super) struct EtcdctlArguments {
    #[command(flatten)]
    pub(super) cluster: ClusterArgument,
    /// The arguments of etcdctl. A password and `snapshot save` are refused
    #[arg(value_name = "ARGUMENTS", last = true, required = true)]
    pub(super) arguments: Vec<String>,
    #[command(flatten)]
    pub(super) sources: SourceArguments,
    /// Run it on the host of this node, even if its member is not healthy
    #[arg(long, value_name = "KEY")]
    pub(super) node: Option<String>,
    #[command(flatten)]
    pub(super) login: LoginArguments,
}

#[derive(Debug, Args)]
pub(super) struct BackupArguments {
    /// The clusters to back up. A CA is named ca-NAME (default: all)
    #[arg(value_name = "CLUSTER")]
    pub(super) clusters: Vec<String>,
    #[command(flatten)]
    pub(super) sources: SourceArguments,
    /// Print the results as JSON
    #[arg(long)]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) login: LoginArguments,
}

#[derive(Debug, Args)]
pub(super) struct BackupsArguments {
    /// Show only these clusters, and list their backups. A CA is named ca-NAME
    #[arg(value_name = "CLUSTER")]
    pub(super) clusters: Vec<String>,
    #[command(flatten)]
    pub(super) sources: SourceArguments,
    /// The number of backups to list for each location, up to 10000
    #[arg(
        long,
        value_name = "COUNT",
        default_value_t = 20,
        value_parser = clap::value_parser!(u32).range(1..=10_000)
    )]
    pub(super) limit: u32,
    #[command(flatten)]
    pub(super) windows: WindowsArgument,
    /// Print the list as JSON
    #[arg(long)]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) login: LoginArguments,
}

#[derive(Debug, Args)]
pub(super) struct RecoverArguments {
    /// The name of the cluster
    pub(super) cluster: String,
    /// The bucket of its backup schedule. Credentials come from the standard AWS credential chain
    #[arg(long)]
    pub(super) bucket: String,
    #[command(flatten)]
    pub(super) place: PlaceArguments,
    /// The number of backups to list
    #[arg(long, value_name = "COUNT", default_value_t = 20)]
    pub(super) limit: usize,
    #[command(flatten)]
    pub(super) windows: WindowsArgument,
    /// Print the list as JSON
    #[arg(long, conflicts_with = "output")]
    pub(super) json: bool,
    /// Write an unencrypted snapshot to this new file, instead of listing
    #[arg(long, value_name = "FILE")]
    pub(super) output: Option<String>,
    /// The backup to start from, as in restore.from
    #[arg(long, value_name = "BACKUP", default_value = "latest", requires = "output")]
    pub(super) from: String,
    /// Stop at the last recovery point at or before this time, in RFC 3339 format
    #[arg(long, value_name = "TIME", requires = "output", conflicts_with = "to_revision")]
    pub(super) to_time: Option<String>,
    /// Stop at this revision
    #[arg(long, value_name = "REVISION", requires = "output")]
    pub(super) to_revision: Option<i64>,
    #[command(flatten)]
    pub(super) keys: KeyArguments,
    /// Disable etcd's authentication in the snapshot, so that its keys can be read without a login
    #[arg(long, requires = "output")]
    pub(super) disable_auth: bool,
}

#[derive(Debug, Args)]
pub(super) struct HistoryArguments {
    #[command(flatten)]
    pub(super) subject: PrefixArguments,
    /// The start of the period in the deltas: a duration before now, or a time in RFC 3339 format.
    /// etcd's own history has no times
    #[arg(long, value_name = "TIME", default_value = "1h")]
    pub(super) since: String,
    /// The end of that period, in the same forms (default: now)
    #[arg(long, value_name = "TIME")]
    pub(super) until: Option<String>,
    /// List only deletions
    #[arg(long)]
    pub(super) deletions: bool,
    /// The number of revisions to list from etcd's own history. The newest are listed
    #[arg(
        long,
        value_name = "COUNT",
        default_value_t = 1000,
        value_parser = clap::value_parser!(u64).range(1..)
    )]
    pub(super) limit: u64,
    /// Also print the values, which may be secrets
    #[arg(long)]
    pub(super) values: bool,
    /// Print each changed key as JSON
    #[arg(long)]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) source: ScheduleArguments,
    #[command(flatten)]
    pub(super) login: LoginArguments,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("target").required(true).multiple(true)))]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(super) struct UndoArguments {
    #[command(flatten)]
    pub(super) subject: PrefixArguments,
    /// Revert the deletion at this revision, or those in a range such as 88412-88471. Each key gets
    /// its last value. `history` lists the revisions
    #[arg(
        long,
        value_name = "REVISIONS",
        group = "target",
        conflicts_with_all = ["to_revision", "to_time", "from"]
    )]
    pub(super) deleted: Option<Revisions>,
    /// Take the keys as of this revision
    #[arg(long, value_name = "REVISION", group = "target")]
    pub(super) to_revision: Option<i64>,
    /// Take the keys as of the last recovery point at or before this time, in RFC 3339 format
    #[arg(long, value_name = "TIME", group = "target", conflicts_with = "to_revision")]
    pub(super) to_time: Option<String>,
    /// Take the keys of the backup with this path, which needs no deltas, or of the newest
    /// recovery point with `latest`. With a revision or a time, start from that backup
    #[arg(long, value_name = "BACKUP", group = "target")]
    pub(super) from: Option<String>,
    /// Also replace keys that have another value now
    #[arg(long)]
    pub(super) overwrite: bool,
    /// List all keys that differ, and write none
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Write without asking
    #[arg(long)]
    pub(super) yes: bool,
    /// With --deleted, write the keys even if some later changes are unknown
    #[arg(long)]
    pub(super) allow_later_gaps: bool,
    /// Allow keys of Kubernetes and Patroni
    #[arg(long)]
    pub(super) allow_managed_keys: bool,
    #[command(flatten)]
    pub(super) source: ScheduleArguments,
    #[command(flatten)]
    pub(super) login: LoginArguments,
}

#[derive(Debug, Args)]
pub(super) struct ClusterArgument {
    /// The name of the cluster (default: the only one)
    #[arg(value_name = "CLUSTER")]
    pub(super) name: Option<String>,
}

/// Some keys of a cluster.
#[derive(Debug, Args)]
pub(super) struct PrefixArguments {
    #[command(flatten)]
    cluster: ClusterArgument,
    #[arg(
        value_name = "KEY_PREFIX",
        help = "The start of the keys, such as /routes/. Write a byte as `\\xNN`"
    )]
    key_prefix: Option<Prefix>,
}

impl PrefixArguments {
    /// The cluster and the prefix. A single operand is the prefix, unless it could be a name.
    pub(super) fn split(&self) -> Result<(Option<&str>, Option<Prefix>), &'static str> {
        Ok(match (self.cluster.name.as_deref(), &self.key_prefix) {
            (Some(only), None) if Name::parse(only).is_err() => (None, Some(only.parse()?)),
            (name, prefix) => (name, prefix.clone()),
        })
    }

    /// Like [`Self::split`], for a command that needs the prefix.
    pub(super) fn with_prefix(&self) -> Result<(Option<&str>, Prefix), &'static str> {
        let missing = "the operand KEY_PREFIX is missing, such as /routes/. A prefix that could \
                       be a name needs the cluster before it, as in `k8s routes`. --prefix is a \
                       setting of the bucket";
        let (name, prefix) = self.split()?;
        Ok((name, prefix.ok_or(missing)?))
    }
}

#[derive(Debug, Args)]
pub(super) struct WindowsArgument {
    /// How long before the latest backup the list of recovery windows starts
    #[arg(
        long = "windows",
        value_name = "DURATION",
        default_value = WINDOWS_PERIOD,
        value_parser = windows_period
    )]
    pub(super) period: Duration,
}

/// Where a command finds a cluster's backups, if the state has its schedule.
#[derive(Debug, Args)]
pub(super) struct ScheduleArguments {
    /// A state file, a directory to search for state files, or - for standard input (default:
    /// ./terraform.tfstate, or else .state of the enclosing Terragrunt tree)
    #[arg(long = "state", value_name = "PATH", value_delimiter = ',')]
    pub(super) states: Vec<String>,
    /// The name of the backup schedule (default: the first with deltas, or else with a bucket)
    #[arg(long, value_name = "NAME")]
    pub(super) schedule: Option<String>,
    #[command(flatten)]
    pub(super) keys: KeyArguments,
    /// The bucket. This and the following flags override the schedule's settings
    #[arg(long)]
    pub(super) bucket: Option<String>,
    #[command(flatten)]
    pub(super) place: PlaceArguments,
}

impl ScheduleArguments {
    pub(super) fn sources(&self) -> SourceArguments {
        SourceArguments { states: self.states.clone(), hosts: Vec::new() }
    }

    /// Whether a flag shows that the operator expects the bucket to be read.
    pub(super) fn names_bucket(&self) -> bool {
        let Self { schedule, keys, bucket, .. } = self;
        [schedule, bucket, &keys.key_file, &keys.passphrase_file].iter().any(|flag| flag.is_some())
    }
}

/// The settings of a bucket, apart from its name.
#[derive(Debug, Args)]
pub(super) struct PlaceArguments {
    /// The prefix in the bucket
    #[arg(long)]
    pub(super) prefix: Option<String>,
    /// The region of the bucket
    #[arg(long)]
    pub(super) region: Option<String>,
    /// The endpoint of S3-compatible storage
    #[arg(long, value_name = "URL")]
    pub(super) endpoint: Option<String>,
    /// Whether to use path-style requests (default: only with an endpoint)
    #[arg(long, value_name = "BOOL")]
    pub(super) path_style: Option<bool>,
    /// The CA certificate of the endpoint
    #[arg(long, value_name = "FILE")]
    pub(super) ca_file: Option<String>,
}

/// How a command decrypts backups.
#[derive(Debug, Args)]
pub(super) struct KeyArguments {
    /// The age private key that decrypts the backups
    #[arg(long, value_name = "FILE")]
    pub(super) key_file: Option<String>,
    /// A file with the passphrase that decrypts the backups
    #[arg(long, value_name = "FILE")]
    pub(super) passphrase_file: Option<String>,
    /// The region of the replica that decrypts, for a multi-Region KMS key
    #[arg(long, value_name = "REGION")]
    pub(super) kms_region: Option<String>,
    /// A custom endpoint of the KMS API
    #[arg(long, value_name = "URL")]
    pub(super) kms_endpoint: Option<String>,
}

#[derive(Debug, Args)]
pub(super) struct DiscoverArguments {
    /// Hostnames or IP addresses. The other hosts of each cluster are found automatically
    #[arg(value_name = "HOST", required = true, value_delimiter = ',')]
    pub(super) hosts: Vec<String>,
    #[command(flatten)]
    pub(super) login: LoginArguments,
}

#[derive(Debug, Args)]
pub(super) struct MirrorArguments {
    /// The mirror directory. It is created if necessary, and other files in it are kept
    pub(super) directory: String,
    /// The etcd versions to download (default: the latest, which a new cluster without a version
    /// gets)
    #[arg(value_name = "VERSION")]
    pub(super) versions: Vec<String>,
    /// The architectures of the hosts, separated by commas
    #[arg(
        long = "arch",
        value_name = "ARCH",
        value_enum,
        value_delimiter = ',',
        default_value = "amd64"
    )]
    pub(super) architectures: Vec<HostArchitecture>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum HostArchitecture {
    Amd64,
    Arm64,
}

/// Where a command finds the clusters.
#[derive(Debug, Default, Args)]
pub(super) struct SourceArguments {
    /// A state file, a directory to search for state files, or - for standard input (default:
    /// ./terraform.tfstate, or else .state of the enclosing Terragrunt tree)
    #[arg(long = "state", value_name = "PATH", value_delimiter = ',')]
    pub(super) states: Vec<String>,
    /// Inspect the resources that the provider manages on this host. No state is needed
    #[arg(long = "host", value_name = "HOST", value_delimiter = ',')]
    pub(super) hosts: Vec<String>,
}

/// How a command connects to hosts.
#[derive(Debug, Default, Args)]
#[command(next_help_heading = "SSH options")]
pub(super) struct LoginArguments {
    /// The SSH user (default: that of the last apply, or of the SSH configuration, or root)
    #[arg(long)]
    pub(super) user: Option<String>,
    /// The private SSH key (default: that of the last apply, and those of the SSH configuration and
    /// the SSH agent)
    #[arg(long, value_name = "FILE")]
    pub(super) identity: Option<String>,
    #[arg(
        long,
        value_name = "FILE",
        help = "The known hosts file (default: that of the last apply, or ~/.ssh/known_hosts)"
    )]
    pub(super) known_hosts: Option<String>,
    /// The OpenSSH client configuration, or none (default: that of the last apply, or
    /// ~/.ssh/config)
    #[arg(long, value_name = "FILE")]
    pub(super) ssh_config: Option<String>,
    /// Skip the jump hosts of the last apply
    #[arg(long)]
    pub(super) no_jump_hosts: bool,
    /// The connection timeout for each host (default: 5, of which 4 for the TCP connection)
    #[arg(
        long,
        value_name = "SECONDS",
        value_parser = clap::value_parser!(u32).range(1..)
    )]
    pub(super) timeout: Option<u32>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Shell {
    Bash,
    Zsh,
    Fish,
}
