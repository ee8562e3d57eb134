//! The status of resources that belong to a cluster: backup schedules, client certificates, and
//! users and roles.

use serde::Serialize;

use super::timestamp::Timestamp;
use crate::{
    backup::BackupName,
    etcd_backup_schedule::{self, missing_backup, newest_record},
    etcd_client_certificate,
    etcd_rbac::{self, Rules},
    lifecycle::{
        on_hosts::{OnHosts, OnHostsExt as _},
        problems,
    },
    observation::observed::Observed,
    problem::{Health, Problem, ProblemKind, worst},
};

/// A subject that `doctor` has checked in this run, or was unable to check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Check {
    pub subject: String,
    /// Why it was not checked.
    pub obstacle: Option<String>,
}

/// The status of one such resource.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Dependent {
    /// Each sentence starts with the kind and name of the resource.
    pub problems: Vec<Problem>,
    /// Set for an enabled backup schedule.
    pub backup: Option<Backup>,
    /// Set for a client certificate.
    pub certificate: Option<ClientCertificate>,
    pub check: Option<Check>,
}

/// The status of an `etcd_client_certificate`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClientCertificate {
    pub name: String,
    /// The worst health among its problems, which its cluster lists.
    pub health: Health,
    /// The etcd user. Empty for none.
    pub common_name: String,
    pub hosts: Vec<String>,
    /// The earliest expiry on these hosts. `None` if none was observed.
    pub expires_at: Option<Timestamp>,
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

impl Backup {
    pub(super) fn is_in_bucket(&self) -> bool {
        !std::path::Path::new(&self.location).is_absolute()
    }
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
    /// Derives the status of a backup schedule. `listing` has the paths of the latest backups in
    /// its bucket, if that was requested after the observation.
    pub fn backup_schedule(
        desired: &etcd_backup_schedule::Desired,
        observed: &Observed,
        listing: Option<&Result<Vec<String>, String>>,
    ) -> Self {
        let mut problems = problems::all(desired, observed);
        let mut newest_ms = etcd_backup_schedule::newest(desired, observed);
        let obstacle = match listing {
            Some(Ok(paths)) => {
                // Only the host that took a backup has a record of it.
                let names = paths.iter().filter_map(|path| Some(BackupName::parse(path)?.0));
                let own = names.filter(|name| name.schedule == desired.name.as_str());
                if let Some(taken_s) = own.map(|name| name.taken_s).max() {
                    newest_ms = newest_ms.max(Some(taken_s * 1000));
                    problems.retain(|problem| problem.kind != ProblemKind::BackupsUnknown);
                }
                problems.extend(missing_from_bucket(desired, observed, paths));
                None
            }
            Some(Err(why)) => {
                let sentence = format!("the bucket could not be listed: {why}");
                problems.push(Problem::new(ProblemKind::BackupsUnknown, sentence));
                Some("the listing failed".to_owned())
            }
            None if desired.s3.is_some() => Some("no host could list them".to_owned()),
            None => unobserved(desired, observed),
        };
        let subject = format!("backups in {}", desired.location());
        Self {
            problems: prefixed(desired, problems),
            certificate: None,
            check: desired.is_enabled.then_some(Check { subject, obstacle }),
            backup: desired.is_enabled.then(|| Backup {
                schedule: desired.name.to_string(),
                verified_at: newest_ms.map(Timestamp),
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

    pub fn client_certificate(
        desired: &etcd_client_certificate::Desired,
        observed: &Observed,
    ) -> Self {
        let subject = format!("client certificate {}", desired.name);
        let problems = problems::all(desired, observed);
        let hosts = desired.nodes.keys().filter_map(|key| observed.host(key));
        let facts = hosts.filter_map(|host| host.certificates.get(&desired.certificate_file));
        let valid = facts.filter(|fact| fact.present && fact.error.is_empty());
        Self {
            certificate: Some(ClientCertificate {
                name: desired.name.to_string(),
                health: worst(&problems),
                common_name: desired.common_name.clone(),
                hosts: desired.nodes.values().map(|node| node.host.clone()).collect(),
                expires_at: valid.map(|fact| Timestamp(fact.ends_ms())).min(),
            }),
            problems: prefixed(desired, problems),
            backup: None,
            check: Some(Check { subject, obstacle: unobserved(desired, observed) }),
        }
    }

    /// `desired` is the cluster's `etcd_rbac`, which only a state has. `rules` is `None` if they
    /// were not requested.
    pub fn users(
        desired: Option<&etcd_rbac::Desired>,
        rules: Option<Result<Rules, String>>,
    ) -> Self {
        let obstacle = match (desired, &rules) {
            (Some(_), Some(Ok(_))) => None,
            (Some(_), _) => Some("no member reported them".to_owned()),
            (None, _) => Some("no state with the cluster's etcd_rbac was given".to_owned()),
        };
        let problems = match (desired, rules) {
            (Some(desired), Some(Ok(rules))) => etcd_rbac::drift(desired, &rules)
                .into_iter()
                .map(|sentence| {
                    Problem::repairable(ProblemKind::Drift, sentence)
                        .naming_keys()
                        .prefixed("etcd_rbac")
                })
                .collect(),
            (Some(_), Some(Err(why))) => {
                let sentence = format!("users and roles could not be read: {why}");
                vec![Problem::new(ProblemKind::AccessDenied, sentence).without_remedy()]
            }
            (None, Some(Ok(rules))) if !rules.is_enabled && !rules.users.is_empty() => {
                let sentence = "authentication is disabled, so the users' roles have no effect";
                vec![Problem::new(ProblemKind::UnusedUsers, sentence)]
            }
            _ => Vec::new(),
        };
        let check = Some(Check { subject: "users and roles".to_owned(), obstacle });
        Self { problems, check, ..Self::default() }
    }
}

/// A newer backup of the schedule is as good as the recorded one.
fn missing_from_bucket(
    desired: &etcd_backup_schedule::Desired,
    observed: &Observed,
    paths: &[String],
) -> Option<Problem> {
    let record = newest_record(desired, observed)?;
    let is_as_recent = |path: &String| {
        record.object.ends_with(path)
            || BackupName::parse(path).is_some_and(|(name, _)| {
                name.schedule == desired.name.as_str() && name.taken_s > record.verified_ms / 1000
            })
    };
    (!paths.iter().any(is_as_recent)).then(|| missing_backup("the bucket", &record.object))
}

fn unobserved(desired: &impl OnHosts, observed: &Observed) -> Option<String> {
    let key = desired.nodes().keys().find(|key| observed.host(key).is_none())?;
    Some(format!("{} is unreachable", desired.label(key)))
}

fn prefixed<D: OnHosts>(desired: &D, problems: Vec<Problem>) -> Vec<Problem> {
    let subject = format!("{} {}", D::WHAT, desired.name());
    problems.into_iter().map(|problem| problem.prefixed(&subject)).collect()
}
