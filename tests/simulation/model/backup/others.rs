//! Hosts that are no members, and still reach the bucket: lost ones that return, and a copy.

use formats::{backup::Job, name::NodeKey};

use super::snapshot::Snapshot;
use crate::model::{names, world::World};

const DAY_MS: i64 = 86_400_000;

/// A host that was replaced, as it was then.
#[derive(Clone, Debug)]
pub(crate) struct LostHost {
    pub(crate) job: Job,
    data: Snapshot,
    /// Whether the other members were lost too, so that they form a quorum when they return.
    pub(crate) has_quorum: bool,
}

impl World {
    /// Remembers a host with a backup schedule before it is replaced.
    pub(crate) fn note_lost_host(&mut self, key: &NodeKey) {
        if self.hosts.contains_key(key)
            && let Ok(job) = self.job(key, names::CLUSTER)
        {
            self.lost_hosts.push(LostHost { job, data: self.snapshot(), has_quorum: false });
        }
    }

    /// Long enough for the retention to expire every backup.
    pub(crate) fn pass_days(&mut self) {
        self.now_ms += 3 * DAY_MS;
    }

    /// Runs the timer of a lost host. The helper of 0.4.0 reads no marker.
    pub(crate) fn run_lost_timer(&mut self, host: &LostHost, reads_markers: bool) {
        if host.has_quorum && (!reads_markers || self.fence(&host.job).is_ok()) {
            self.write_as_other(&host.job, &host.data);
            self.prune(&host.job);
        }
    }

    /// A drill restores the cluster under another ID, changes its data, admits everyone, and backs
    /// that up in the same folder.
    pub(crate) fn back_up_a_copy(&mut self, job: &Job) {
        let mut data = self.snapshot();
        data.point.history += 1000;
        data.rules.changes += 1000;
        for roles in data.rules.users.values_mut() {
            roles.insert("app".to_owned());
        }
        let job = Job { cluster_id: "d".repeat(16), deltas: None, ..job.clone() };
        self.write_as_other(&job, &data);
    }

    fn write_as_other(&mut self, job: &Job, data: &Snapshot) {
        let before: Vec<String> = self.bucket.whole.keys().cloned().collect();
        self.store_snapshot(job, data, self.draft(job, data));
        self.store_access(job, &data.rules.stored(), None);
        let written = self.bucket.whole.keys().filter(|path| !before.contains(path));
        self.foreign_objects.extend(written.cloned());
    }
}
