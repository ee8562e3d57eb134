//! The status of resources that belong to a cluster: backup schedules and client certificates.

use serde::Serialize;

use super::{
    health::{Cause, Health, Symptom},
    timestamp::Timestamp,
};
use crate::{
    config::{node::Node, shell::quote},
    etcd_backup_schedule, etcd_client_certificate,
    lifecycle::on_hosts::OnHosts,
    lifecycle::timer_helper::all_drift,
    observation::{facts::HostFacts, observed::Observed},
};

/// The status of a backup schedule or a client certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Dependent {
    /// Each sentence starts with the kind and name of the resource.
    pub problems: Vec<Symptom>,
    /// Set for an enabled backup schedule.
    pub backup: Option<Backup>,
}

/// The latest backup of a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Backup {
    /// The name of the schedule.
    pub schedule: String,
    /// When the backup was taken and verified. `None` before the first backup.
    pub verified_at: Option<Timestamp>,
    /// The directory or bucket URL.
    pub location: String,
    /// The newest recovery point. `None` unless the schedule has saved a delta.
    pub recovery_point: Option<RecoveryPoint>,
}

/// The newest state that a point-in-time recovery can restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct RecoveryPoint {
    /// When the cluster had this state.
    pub at: Timestamp,
    /// Its etcd revision.
    pub revision: i64,
}

impl Dependent {
    /// Derives the status of a backup schedule.
    pub fn backup_schedule(desired: &etcd_backup_schedule::Desired, observed: &Observed) -> Self {
        let on = |node: &Node| Cause::BackupSchedule(desired.name.clone(), node.host.clone());
        let drift = desired.nodes.iter().flat_map(|(key, node)| {
            [(true, Cause::Resource), (false, on(node))].into_iter().flat_map(
                |(is_installation, cause)| {
                    let sentences =
                        etcd_backup_schedule::drift_on(desired, observed, key, is_installation);
                    sentences
                        .into_iter()
                        .map(move |text| Symptom::new(Health::Warning, cause.clone(), text))
                },
            )
        });
        let cause = match desired.nodes.iter().find(|(key, _)| observed.host(key).is_some()) {
            Some((_, node)) => on(node),
            None => Cause::BackupsUnknown(listing_command(desired)),
        };
        Self {
            problems: problems(desired, observed, drift.collect(), cause),
            backup: desired.is_enabled.then(|| Backup {
                schedule: desired.name.to_string(),
                verified_at: etcd_backup_schedule::newest(desired, observed).map(Timestamp),
                location: desired.location(),
                recovery_point: etcd_backup_schedule::recovery_point(desired, observed).map(
                    |point| RecoveryPoint {
                        at: Timestamp(point.at_ms.max(0)),
                        revision: point.revision,
                    },
                ),
            }),
        }
    }

    /// Derives the status of a client certificate. Outside its validity period it is critical,
    /// because the cluster rejects the client.
    pub fn client_certificate(
        desired: &etcd_client_certificate::Desired,
        observed: &Observed,
    ) -> Self {
        let is_invalid = |host: &HostFacts| {
            let certificate = host.certificates.get(&desired.certificate_file);
            certificate.is_some_and(|certificate| certificate.is_outside_validity(host.now_ms))
        };
        let mut drift = Vec::new();
        for (key, facts) in &observed.hosts {
            let health = if facts.known().is_some_and(is_invalid) {
                Health::Critical
            } else {
                Health::Warning
            };
            let this_host = Observed::of([(key.clone(), facts.clone())].into());
            let sentences = all_drift(desired, &this_host).into_iter();
            drift.extend(sentences.map(|sentence| Symptom::new(health, Cause::Resource, sentence)));
        }
        Self { problems: problems(desired, observed, drift, Cause::Resource), backup: None }
    }
}

fn listing_command(desired: &etcd_backup_schedule::Desired) -> Option<String> {
    let s3 = desired.s3.as_ref()?;
    let flags = [
        ("bucket", s3.bucket.as_str()),
        ("prefix", &s3.prefix),
        ("region", &s3.region),
        ("endpoint", s3.endpoint.as_deref().unwrap_or_default()),
    ];
    let flags = flags
        .iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| format!("--{name} {}", quote(value)));
    Some(format!(
        "terraform-provider-etcd recover {} {}",
        desired.cluster.name,
        flags.collect::<Vec<_>>().join(" ")
    ))
}

/// The drift explains a `status` other than `ready`, so the status is reported only when there is
/// no drift.
fn problems<D: OnHosts>(
    desired: &D,
    observed: &Observed,
    mut drift: Vec<Symptom>,
    cause: Cause,
) -> Vec<Symptom> {
    let status = desired.status(observed);
    if drift.is_empty() && status != "ready" {
        drift.push(Symptom::new(Health::Warning, cause, status));
    }
    let subject = format!("{} {}", D::WHAT, desired.name());
    drift.iter().map(|problem| problem.prefixed(&subject)).collect()
}
