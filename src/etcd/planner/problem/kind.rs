//! Every kind of problem, with its severity, its remedy and its alert.

use self::Alert::{NoRule, Rules};
use super::health::Health;

/// What holds for all problems of one kind.
#[derive(Clone, Copy, Debug)]
pub struct Definition {
    pub title: &'static str,
    pub health: Health,
    pub place: Place,
    pub remedy: &'static str,
    pub alert: Alert,
}

/// Where a script finds a problem. The first three are attributes of the resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// The `drift` attribute. It lists only what an apply can repair, or refuses with a remedy.
    Drift,
    /// The `status` attribute. Users check it in postconditions, so a new kind here could block a
    /// repair.
    Status,
    Problems,
    /// The `status` and `doctor` commands. A plan fails instead, or has more information.
    StatusAndDoctor,
    /// Only `doctor`. The problem is advice, or takes too long to observe in a plan.
    Doctor,
}

/// How Prometheus reports a problem between applies.
#[derive(Clone, Copy, Debug)]
pub enum Alert {
    /// The names of the alerting rules.
    Rules(&'static [&'static str]),
    /// The reason why no rule exists.
    NoRule(&'static str),
}

const NEEDS_CONFIGURATION: Alert = NoRule("Only a plan or `status` knows the configuration.");

macro_rules! kinds {
    ($($name:ident($health:ident, $place:ident): $title:expr, $remedy:expr, $alert:expr;)*) => {
        /// Code decides by this, never by a problem's sentence. Scripts do too, so a variant
        /// keeps its name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
        #[serde(rename_all = "snake_case")]
        pub enum ProblemKind {
            $($name,)*
        }

        impl ProblemKind {
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            pub fn definition(self) -> Definition {
                match self {
                    $(Self::$name => Definition {
                        title: $title,
                        health: Health::$health,
                        place: Place::$place,
                        remedy: $remedy,
                        alert: $alert,
                    },)*
                }
            }
        }
    };
}

kinds! {
    QuorumLost(Critical, Status):
        "Quorum is lost",
        "An apply starts stopped members on the hosts that it can reach. If most members are \
         permanently lost, see \"Quorum is lost\" in the guide \"Disaster recovery\".",
        Rules(&["EtcdHasNoQuorum", "EtcdHasNoLeader"]);
    DataLost(Critical, Status):
        "No member has data",
        "Restore a backup in place.",
        Rules(&["EtcdHasNoQuorum"]);
    SplitBrain(Critical, Drift):
        "The members' data belongs to different clusters",
        "Choose the side to keep, as the message describes.",
        NoRule("etcd's metrics have no cluster ID.");
    NoSpaceAlarm(Critical, Status):
        "etcd has raised NOSPACE",
        "A timer clears the alarm within minutes if old revisions fill the database, and so does \
         an apply. If the alarm remains, raise quota_backend_bytes or delete keys, and apply.",
        Rules(&["EtcdDatabaseIsNearlyFull"]);
    CorruptAlarm(Critical, Status):
        "etcd has raised CORRUPT",
        "If all members respond and a quorum of them has the same data, an apply rebuilds the \
         others. Otherwise, see \"A member has corrupt data\" in the guide \"Disaster \
         recovery\".",
        Rules(&["EtcdDataIsCorrupt"]);
    OtherAlarm(Critical, Status):
        "etcd has raised another alarm",
        "Run `terraform-provider-etcd etcdctl CLUSTER -- alarm list`.",
        NoRule("No supported version has one.");
    Outvoted(Critical, Drift):
        "A member's data differs from that of a quorum",
        "Apply, which rebuilds that member from the others.",
        Rules(&["EtcdBackupNeedsAttention"]);
    Divergence(Critical, Problems):
        "The members' data has diverged, and no apply can repair it",
        "Delete no data, and bring all members back, so that a quorum can agree.",
        Rules(&["EtcdBackupNeedsAttention"]);
    PortTaken(Critical, Drift):
        "Another service listens on a member's port",
        "Stop and disable that service, then apply.",
        Rules(&["EtcdMemberIsDown"]);
    InvalidCertificate(Critical, Drift):
        "A certificate has expired or is not valid yet",
        "Check the host's clock, then apply.",
        Rules(&["EtcdCertificateExpiresSoon"]);
    Unprotected(Critical, Problems):
        "Clients need neither a certificate nor a password",
        "Apply the cluster's etcd_rbac.",
        NoRule("etcd has no metric for its authentication.");
    CaDown(Critical, Status):
        "The CA cannot sign",
        "Apply.",
        Rules(&["EtcdCaIsDown"]);
    CaHostDown(Critical, StatusAndDoctor):
        "Neither SSH nor the members reach the CA's host",
        "Check the host. If it is lost, give its node another host, and apply. Without a standby, \
         follow \"Recover a lost CA\" in the guide \"Disaster recovery\".",
        Rules(&["EtcdCaIsDown"]);
    HostsUnreachable(Unknown, Status):
        "The hosts that determine the health are unreachable",
        "Check the hosts and the SSH settings.",
        Rules(&["EtcdHostMetricsAreMissing"]);
    HealthHidden(Unknown, Status):
        "The members run, but cannot be queried",
        "Correct the other problems of the cluster first.",
        NoRule("It concerns the provider's access, which Prometheus does not use.");
    NotReported(Unknown, Status):
        "The read-only login cannot observe a resource",
        "Create the user on a host that rejects it. Otherwise apply read_only_user with the full \
         login.",
        NoRule("It concerns the provider's access, which Prometheus does not use.");
    NothingFound(Unknown, StatusAndDoctor):
        "No cluster or CA was found",
        "Check --state and --host.",
        Rules(&["EtcdIsNotScraped"]);
    Drift(Warning, Drift):
        "A host, user or role differs from the configuration",
        "Review a plan, and apply it.",
        NEEDS_CONFIGURATION;
    Unmanageable(Warning, StatusAndDoctor):
        "A host has lost its records, or has those of another resource",
        "Follow the error of a plan.",
        NEEDS_CONFIGURATION;
    MemberUnhealthy(Warning, Status):
        "A member is unhealthy or unreachable",
        "An apply starts a stopped member. If its host is lost, give its node another host.",
        Rules(&["EtcdMemberIsDown", "EtcdRestartsOften"]);
    Drained(Warning, Problems):
        "A host is drained",
        "Reboot the drained host, or run `etcd-node resume` there.",
        Rules(&["EtcdMemberIsDown"]);
    UnmanagedMember(Warning, Status):
        "A member is not in `nodes`",
        "Remove it from the member list.",
        NEEDS_CONFIGURATION;
    AccessDenied(Warning, Problems):
        "etcd denies the provider access",
        "Give the provider's user the root role.",
        Rules(&["EtcdBackupFails"]);
    UnusedUsers(Warning, StatusAndDoctor):
        "A cluster without a known `etcd_rbac` has users, but no authentication",
        "Apply the cluster's etcd_rbac. If authentication is disabled deliberately, delete the \
         users.",
        NoRule("etcd has no metric for its authentication.");
    DatabaseNearlyFull(Warning, Problems):
        "The database is close to its quota",
        "Compact and defragment the database, or increase quota_backend_bytes.",
        Rules(&["EtcdDatabaseIsNearlyFull"]);
    DiskFull(Warning, Problems):
        "A disk is nearly full or read-only",
        "Delete other files or enlarge the disk, then apply.",
        Rules(&["EtcdDiskIsNearlyFull"]);
    NameResolution(Warning, Problems):
        "An advertised name does not resolve to its member",
        "Add or correct the record in DNS, or in /etc/hosts on those hosts.",
        NoRule("Established connections keep working, so no metric changes.");
    ClockSkew(Warning, Problems):
        "A clock differs from the controller's by 30 seconds or more",
        "Run `timedatectl` on that host and check the time on this machine. Synchronize the \
         clock that is wrong, for example with chrony.",
        NoRule("Use `node_timex_sync_status` of `node_exporter`.");
    DropIn(Warning, Problems):
        "A drop-in overrides what the provider depends on, or weakens a sandbox",
        "Remove the setting, reload systemd and restart the unit.",
        NEEDS_CONFIGURATION;
    CaUnreachable(Warning, Problems):
        "A host cannot reach the CA",
        "Check that step-ca is running and that its port is open to these hosts.",
        Rules(&["EtcdCaIsDown"]);
    RenewalFailed(Warning, Problems):
        "A renewal has failed",
        "Read the journal of the renewal's unit.",
        Rules(&["EtcdCertificateRenewalFails"]);
    RenewalOutdated(Warning, Problems):
        "A timer renews in a way that the CA does not support",
        "Apply the state of the CA, and then that of this resource.",
        Rules(&["EtcdCertificateRenewalFails"]);
    RevocationDeferred(Warning, Problems):
        "Members accept revoked certificates until they are restarted",
        "When a restart is acceptable, change restart_trigger and apply.",
        NEEDS_CONFIGURATION;
    UpgradeDeferred(Warning, Problems):
        "The default etcd version has known vulnerabilities, and its upgrade waits",
        "See \"Restarts\" in the guide \"Upgrade the provider\".",
        NEEDS_CONFIGURATION;
    DataAtRisk(Warning, Problems):
        "Debian's package or kubeadm can delete the members' data",
        "See \"Leave /var/lib/etcd\" in the guide \"Upgrade the provider\".",
        NEEDS_CONFIGURATION;
    RevocationListFull(Warning, Problems):
        "The revocation list has no room for the certificates of a former member",
        "Rotate the CA to end that access. The list stays full, so destroy client certificates \
         with revoke_on_destroy = false.",
        NEEDS_CONFIGURATION;
    KeptCertificateExpires(Warning, Problems):
        "A certificate of the previous tool expires soon",
        "Complete the takeover.",
        Rules(&["EtcdCertificateExpiresSoon"]);
    KeptRootsEdited(Warning, Problems):
        "The roots that a takeover has copied were edited",
        "Undo the edit. If the previous tool's roots still exist, you can instead delete the file \
         and apply.",
        NEEDS_CONFIGURATION;
    CaExpires(Warning, Problems):
        "The CA's root or intermediate expires within 90 days",
        "Before then, follow \"Rotate the CA\" in the guide \"Certificates\". It distributes the \
         new root through trusted_roots first, so that no client is rejected.",
        Rules(&["EtcdCaExpiresSoon"]);
    RootKeyDamaged(Warning, Problems):
        "The only copy of the CA's root key is damaged",
        "Copy secrets/root_ca_key and secrets/root_password from an earlier backup of the CA.",
        NoRule("No timer uses that key.");
    StandbyUnreachable(Warning, Problems):
        "A standby of the CA is unreachable",
        "Check the host. If it is lost, replace it in nodes.",
        NoRule("A standby may be stopped. Use `up` of its `node_exporter`.");
    OutdatedHelper(Warning, Drift):
        "etcd-node is outdated, or its files were changed",
        "Apply. Nothing restarts.",
        Rules(&["EtcdTimersAreOutdated"]);
    ClientUnchecked(Warning, Status):
        "A client certificate could not be confirmed",
        "Check its host.",
        Rules(&["EtcdCertificateExpiresSoon"]);
    BackupsFail(Warning, Drift):
        "Backups, deltas or restore tests fail or are overdue",
        "Read the schedule's log, correct the cause, and apply.",
        Rules(&[
            "EtcdBackupFails",
            "EtcdBackupIsOld",
            "EtcdBackupIsSuperseded",
            "EtcdBackupIsNotRehearsed",
            "EtcdRecoveryPointIsOld",
        ]);
    BackupHostUnreachable(Warning, Problems):
        "A backup host of a Talos cluster is unreachable",
        "Check the host. If it is lost, replace it in nodes.",
        NoRule("The other hosts still report the backups. Use `up` of its `node_exporter`.");
    BackupsUnknown(Warning, Status):
        "No host can report the backups",
        "Backups may have stopped. Check the schedule's hosts, and list the backups with \
         `terraform-provider-etcd recover`.",
        Rules(&["EtcdBackupMetricsAreMissing"]);
    BackupWarning(Warning, Problems):
        "A part of a backup run has failed, such as the pruning",
        "Correct the cause. The next run clears the warning.",
        Rules(&["EtcdBackupNeedsAttention"]);
    BackupMissing(Warning, Problems):
        "The latest backup no longer exists",
        "Run `terraform-provider-etcd backup`, and find out what deleted the last backup.",
        Rules(&["EtcdBackupNeedsAttention"]);
    BackupHostWithoutMember(Warning, Problems):
        "A schedule's host has no member",
        "Remove nodes from the schedule, so that it follows the members.",
        NEEDS_CONFIGURATION;
    RetentionTooLarge(Warning, Problems):
        "The retention does not fit in the directory",
        "Lower retention.days, and keep older backups with daily or weekly. Alternatively, \
         enlarge the disk or use a bucket.",
        Rules(&["EtcdBackupRetentionDoesNotFit"]);
    RetentionIneffective(Warning, Problems):
        "The retention has no effect",
        "Set retention.node to the node whose host deletes expired backups. If a lifecycle rule of \
         the bucket does that, remove the attribute that has no effect.",
        NEEDS_CONFIGURATION;
    NetworkBlocked(Warning, Problems):
        "A port is blocked, or a link stalls",
        "Run `doctor`, which tests each direction and quotes the members' errors.",
        Rules(&["EtcdPeerConnectionIsSlow", "EtcdChangesItsLeaderOften", "EtcdProposalsFail"]);
    SlowDisk(Warning, Doctor):
        "A disk is slow",
        "Move other workloads off the disk, or move the data.",
        Rules(&["EtcdDiskIsSlow"]);
    ClocksDiffer(Warning, Doctor):
        "The members' clocks differ by more than 2 seconds",
        "Synchronize the clocks, for example with chrony.",
        NoRule("Use `node_timex_offset_seconds` of `node_exporter`.");
    VulnerableVersion(Warning, Doctor):
        "The etcd version has known vulnerabilities",
        "Upgrade.",
        NoRule("It does not change between applies.");
    NoBackupSchedule(Warning, Doctor):
        "The cluster has no backup schedule",
        "Add an etcd_backup_schedule.",
        NoRule("It does not change between applies.");
    SingleCaCopy(Warning, Doctor):
        "The CA's keys exist on only one host",
        "Add a standby to the nodes of the etcd_step_ca, or back up the CA to a bucket.",
        NoRule("It does not change between applies.");
}
