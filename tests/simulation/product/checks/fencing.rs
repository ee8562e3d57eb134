//! Only a current member acts for a cluster.

use std::collections::BTreeMap;

use super::Check;
use crate::{
    model::{names, world::World},
    product::{blueprint::key, run::Run},
};

fn objects_of(world: &World, history: &str) -> BTreeMap<String, Vec<u8>> {
    let own = world.bucket.whole.iter().filter(|(path, _)| path.contains(&format!("{history}-")));
    own.map(|(path, bytes)| (path.clone(), bytes.clone())).collect()
}

impl Run {
    /// Days later, every lost host boots and runs its timer. Returns false if there is none.
    pub(in crate::product) fn return_lost_hosts(&mut self) -> bool {
        let (mut world, mut findings) = (self.world(), Vec::new());
        let current = world.job(&key("1"), names::CLUSTER).ok();
        let Some(current) = current.filter(|_| !world.lost_hosts.is_empty()) else {
            return false;
        };
        let reads_markers = world.choose(&["current", "0.4.0"]) == "current";
        world.pass_days();
        for host in world.lost_hosts.clone() {
            let before = [&current, &host.job].map(|job| objects_of(&world, &job.cluster_id));
            world.run_lost_timer(&host, reads_markers);
            if objects_of(&world, &current.cluster_id) != before[0] {
                findings.push("a lost host has changed the backups of the current cluster");
            }
            // A recovery without the state has another ID, and fences nothing.
            let is_fenced = reads_markers && host.job.history().id == current.history().id;
            if is_fenced && objects_of(&world, &host.job.cluster_id) != before[1] {
                findings.push("a superseded cluster has continued its backups");
            }
        }
        drop(world);
        self.findings.extend(findings.into_iter().map(|detail| Check::Fencing.finding(detail)));
        true
    }
}
