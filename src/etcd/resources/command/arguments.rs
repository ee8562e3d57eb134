//! The commands and flags of the CLI. Help texts, shell completions and `docs/guides/cli.md` are
//! generated from this file.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Parser, Subcommand, ValueEnum};
use planner::undo::Prefix;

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
    /// Diagnose a cluster and suggest a command for each problem
    Doctor(DoctorArguments),
    /// Take a backup of clusters now, with their backup schedules
    Backup(BackupArguments),
    /// List the backups of clusters, with the age and size of the latest
    Backups(BackupsArguments),
    /// List the recovery windows in a bucket, or write a plain snapshot of any point in them. Needs
    /// no hosts and no state
    Recover(Box<RecoverArguments>),
    /// List the changes of the keys below a prefix, from the deltas in the bucket
    History(Box<HistoryArguments>),
    /// Write deleted or overwritten keys back from a backup, while the cluster keeps serving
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
    /// Download the release archives that hosts need, for an air-gapped network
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
    /// The name of the cluster
    pub(super) cluster: String,
    #[command(flatten)]
    pub(super) sources: SourceArguments,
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
    /// The start of the period: a duration before now, or a time in RFC 3339 format
    #[arg(long, value_name = "TIME", default_value = "1h")]
    pub(super) since: String,
    /// The end of the period, in the same forms (default: now)
    #[arg(long, value_name = "TIME")]
    pub(super) until: Option<String>,
    /// Also print the values, which may be secrets
    #[arg(long)]
    pub(super) values: bool,
    /// Print each changed key as JSON
    #[arg(long)]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) source: ScheduleArguments,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("target").required(true).multiple(true)))]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(super) struct UndoArguments {
    #[command(flatten)]
    pub(super) subject: PrefixArguments,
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
    /// Allow keys of Kubernetes and Patroni
    #[arg(long)]
    pub(super) allow_managed_keys: bool,
    #[command(flatten)]
    pub(super) source: ScheduleArguments,
    #[command(flatten)]
    pub(super) login: LoginArguments,
}

/// Some keys of a cluster.
#[derive(Debug, Args)]
pub(super) struct PrefixArguments {
    /// The name of the cluster
    pub(super) cluster: String,
    #[arg(value_name = "KEY_PREFIX", help = "The start of the keys. Write a byte as `\\xNN`")]
    pub(super) key_prefix: Prefix,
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
    /// The etcd versions to download (default: the latest 3.5, which a cluster without a version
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
#[derive(Debug, Args)]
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
    /// The SSH user (default: the node's user in the state, or that of the SSH configuration,
    /// otherwise root)
    #[arg(long)]
    pub(super) user: Option<String>,
    /// The private key (default: from the SSH configuration, the SSH agent, or the standard key
    /// files)
    #[arg(long, value_name = "FILE")]
    pub(super) identity: Option<String>,
    #[arg(long, value_name = "FILE", help = "The known hosts file (default: ~/.ssh/known_hosts)")]
    pub(super) known_hosts: Option<String>,
    /// The OpenSSH client configuration, or none (default: ~/.ssh/config)
    #[arg(long, value_name = "FILE")]
    pub(super) ssh_config: Option<String>,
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
