//! Only a current member acts for a cluster.

use std::collections::BTreeMap;

use super::{Check, Finding};
use crate::{
    model::{names, world::World},
    product::{
        blueprint::{CA_HOST, STANDBY_HOST, key},
        run::Run,
        script::Feature,
    },
};

fn objects_of(world: &World, history: &str) -> BTreeMap<String, Vec<u8>> {
    let own = world.bucket.whole.iter().filter(|(path, _)| path.contains(&format!("{history}-")));
    own.map(|(path, bytes)| (path.clone(), bytes.clone())).collect()
}

impl Run {
    pub(in crate::product) async fn return_ca_host(&mut self) -> Result<bool, Finding> {
        if !self.user.blueprint.has(Feature::Standby) {
            return Ok(false);
        }
        self.user.blueprint.backs_up_ca = true;
        self.converge().await?;
        let installed = |world: &World, host| {
            (world.hosts[&key(host)].clone(), world.job(&key(host), "ca").expect("a job"))
        };
        let replaced = installed(&self.world(), STANDBY_HOST);
        self.world().assign_new_host(&key(STANDBY_HOST));
        self.converge().await?;

        let (mut world, user) = self.parts();
        user.blueprint.backs_up_ca = false;
        let hosts = [replaced, installed(&world, STANDBY_HOST), installed(&world, CA_HOST)];
        match hosts.map(|(host, job)| world.back_up_ca(&host, &job).is_ok()) {
            [false, true, true] => Ok(true),
            [true, ..] => Err(Check::Fencing.finding("a replaced host has backed up the CA")),
            _ => Err(Check::Fencing.finding("a current host cannot back up the CA")),
        }
    }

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
            let is_fenced =
                reads_markers && host.job.cluster_identity().id == current.cluster_identity().id;
            if is_fenced && objects_of(&world, &host.job.cluster_id) != before[1] {
                findings.push("a superseded cluster has continued its backups");
            }
        }
        drop(world);
        self.findings.extend(findings.into_iter().map(|detail| Check::Fencing.finding(detail)));
        true
    }
}
