//! The status of a Talos cluster, of which only the backup schedules are observed.

use serde::Serialize;

use super::{
    dependent::{Backup, Check, Dependent},
    doctor::DoctorReport,
};
use crate::problem::{Health, Problem, worst};

/// The backups of a Talos cluster.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct TalosCluster {
    pub name: String,
    /// The health of its backup schedules, not of its members.
    pub health: Health,
    pub backups: Vec<Backup>,
    pub problems: Vec<Problem>,
    #[serde(skip)]
    checks: Vec<Check>,
}

impl TalosCluster {
    pub fn new(name: &str, schedules: &[Dependent]) -> Self {
        let problems: Vec<_> = schedules.iter().flat_map(|one| one.problems.clone()).collect();
        Self {
            name: name.to_owned(),
            health: worst(&problems),
            backups: schedules.iter().filter_map(|one| one.backup.clone()).collect(),
            problems,
            checks: schedules.iter().filter_map(|one| one.check.clone()).collect(),
        }
    }

    /// The report of `doctor`.
    pub fn diagnose(mut self) -> DoctorReport {
        let obstacle = Some("Talos manages them, so run `talosctl health`".to_owned());
        self.checks.push(Check { subject: "the members".to_owned(), obstacle });
        DoctorReport { problems: self.problems, checks: self.checks, recoveries: Vec::new() }
    }
}
