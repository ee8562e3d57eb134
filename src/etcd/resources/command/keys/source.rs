//! The cluster that a state names, and where its backups are.

use planner::{
    backup::{
        Encryption, RestoreConfig,
        delta::Unavailable::{
            Abandoned, Ambiguous, LaterIncarnation, NoWindow, Outside, {self},
        },
    },
    etcd_backup_schedule, etcd_cluster,
    name::Name,
    observation::observed::Observed,
};

use crate::{
    command::{
        arguments::{ScheduleArguments, SourceArguments},
        backups::read::{
            Failure, {self},
        },
        status::{
            scope, {self},
        },
    },
    etcd_status::{Desired, Resource},
    restore::{
        Subject, {self},
    },
};

pub(super) struct Source {
    pub(super) resource: Resource,
    pub(super) desired: etcd_cluster::Desired,
    schedule: Name,
    /// The bucket and the keys, without a target.
    pub(super) block: RestoreConfig,
}

impl Source {
    pub(super) fn read(name: &str, arguments: &ScheduleArguments) -> Result<Self, Failure> {
        let sources = SourceArguments { states: arguments.states.clone(), hosts: Vec::new() };
        let resources = match scope(&sources) {
            Err(status::Error::NoState) => {
                return Err("no state was found. Pass --state PATH. For a remote backend, pipe \
                            `tofu state pull` or `terragrunt state pull` into this command, and \
                            add `--state -`"
                    .into());
            }
            read => read?.resources,
        };
        let (resource, desired) = cluster(&resources, name)?;
        let schedule = schedule(&resources, desired, arguments.schedule.as_deref())?;
        let Some(s3) = &schedule.s3 else {
            return Err(format!(
                "the schedule {} has no bucket, so its backups are only on the hosts. Copy one \
                 from there, and see docs/guides/backup-and-restore.md#5-restore",
                schedule.name
            )
            .into());
        };
        let bucket = arguments.bucket.as_ref().unwrap_or(&s3.bucket);
        let mut block = read::block(bucket, &arguments.place, &arguments.keys, Some(s3))?;
        if let Encryption::Kms(kms) = &schedule.encryption
            && block.kms_endpoint.is_null()
        {
            block.kms_endpoint = kms.endpoint.clone().into();
        }
        Ok(Self {
            resource: resource.clone(),
            desired: desired.clone(),
            schedule: schedule.name.clone(),
            block,
        })
    }

    pub(super) fn subject(&self) -> Subject<'_> {
        let lineage = etcd_cluster::state::lineage(&self.desired, &Observed::default());
        Subject { name: &self.desired.name, lineage }
    }

    /// Formats an error so that its advice fits these commands.
    pub(super) fn explain(&self, error: &restore::Error) -> String {
        match error {
            restore::Error::Target(unavailable) => self.explain_target(unavailable),
            restore::Error::Store(error) if error.kind == store::ErrorKind::NoCredentials => {
                "no AWS credentials were found on this machine, and the schedule's access key is \
                 only on the hosts. Export AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or \
                 AWS_PROFILE"
                    .to_owned()
            }
            restore::Error::Store(error) if !error.hint().is_empty() => {
                format!("{error}. {}", error.hint().trim_end_matches('.'))
            }
            other => read::explain(other),
        }
    }

    fn explain_target(&self, unavailable: &Unavailable) -> String {
        let name = &self.desired.name;
        let snapshots = format!(
            "To take the keys of a snapshot, run undo with --from and a path that \
             `terraform-provider-etcd backups {name}` lists"
        );
        match unavailable {
            NoWindow => format!(
                "cluster {name} has no deltas, which only a schedule with point_in_time_recovery \
                 saves. {snapshots}"
            ),
            Outside(_) => format!(
                "{unavailable}. If the target is newer, wait for the next delta, or run `sudo \
                 /opt/etcd-node/current/etcd-node delta {} --now` on a host. Otherwise, choose a \
                 point in a window. {snapshots}",
                self.schedule
            ),
            Ambiguous(snapshots) => format!(
                "the revision exists in several histories of the cluster. Add --from with a \
                 snapshot of the one that you want, such as {snapshots}"
            ),
            LaterIncarnation { found, .. } | Abandoned { found, .. } => format!(
                "the state and the bucket disagree on whether incarnation {found} is the current \
                 one of cluster {name}. Use the state that was applied last"
            ),
            _ => format!(
                "the target is outside every recovery window of this cluster, although another \
                 cluster of its name has it. {snapshots}"
            ),
        }
    }
}

fn cluster<'a>(
    resources: &'a [Resource],
    name: &str,
) -> Result<(&'a Resource, &'a etcd_cluster::Desired), String> {
    let clusters = resources.iter().filter_map(|resource| match &resource.desired {
        Desired::Cluster(desired) => Some((resource, &**desired)),
        _ => None,
    });
    let named: Vec<_> = clusters.clone().filter(|(_, one)| one.name.as_str() == name).collect();
    let is_talos = |one: &etcd_backup_schedule::Desired| {
        one.cluster.talos.is_some() && one.cluster.name.as_str() == name
    };
    match named[..] {
        [only] => Ok(only),
        [] if schedules(resources).any(is_talos) => Err(format!(
            "{name} is a Talos cluster, whose keys belong to Kubernetes. To recover it, see \
             docs/guides/talos-backups.md#recover-the-cluster"
        )),
        [] => {
            let known: Vec<_> = clusters.map(|(_, one)| one.name.as_str()).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            Err(format!("cluster {name} was not found in the state (known clusters: {known})"))
        }
        _ => Err(format!("several states have a cluster {name}. Select one with --state")),
    }
}

fn schedules(resources: &[Resource]) -> impl Iterator<Item = &etcd_backup_schedule::Desired> {
    resources.iter().filter_map(|resource| match &resource.desired {
        Desired::Schedule(desired) => Some(&**desired),
        _ => None,
    })
}

fn schedule<'a>(
    resources: &'a [Resource],
    cluster: &etcd_cluster::Desired,
    name: Option<&str>,
) -> Result<&'a etcd_backup_schedule::Desired, String> {
    let own = schedules(resources).filter(|one| one.cluster.id == cluster.id);
    let named = own.filter(|one| name.is_none_or(|name| one.name.as_str() == name));
    let best = named.min_by_key(|one| (one.deltas.is_none(), one.s3.is_none(), &one.name));
    best.ok_or_else(|| {
        format!(
            "the state has no backup schedule{} of cluster {}. If another state has it, pass both \
             with --state",
            name.map_or_default(|name| format!(" {name}")),
            cluster.name
        )
    })
}
