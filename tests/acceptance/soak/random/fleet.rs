//! The two clusters that share hosts, and the rounds that change them.

use std::error::Error;

use lab::bucket::Bucket;
use tests::{Outcome, Site, cluster::until, random::Random};

use super::{
    apply::{Disturbance, Workspace},
    config::{Config, KEYS, VERSIONS},
    faults::{Fault, Targets},
    log::Log,
    restore::{self, Restored},
};
use crate::backups::TAKE;

/// Typical numbers of steps in an apply, among which the kill is placed.
const CHANGE_STEPS: usize = 8;
const RBAC_STEPS: usize = 3;
const RESTORE_STEPS: usize = 24;

pub(super) struct Fleet<'a> {
    pub(super) site: &'a Site,
    pub(super) bucket: Bucket,
    pub(super) recipient: String,
    pub(super) log: Log,
    /// The result of the last round.
    pub(super) config: Config,
    pub(super) operations: usize,
    pub(super) faults: usize,
    /// The result of every restore, for the comparison with the writer's history.
    pub(super) restored: Vec<Restored>,
}

impl Workspace for Fleet<'_> {
    type Config = Config;

    fn site(&self) -> &Site {
        self.site
    }

    fn log(&self) -> Log {
        self.log
    }

    fn write(&self, config: &Config) -> Outcome {
        let resources = config.render(self.site, &self.bucket, &self.recipient);
        self.site.write("resources.tf.json", &format!("{resources:#}"))
    }

    fn check(&self, config: &Config) -> Outcome {
        let scratch = config.restores.iter().map(|restore| &restore.cluster);
        for cluster in config.clusters.iter().chain(scratch) {
            let members = cluster.members(self.site);
            for member in &members {
                let unit = format!("etcd-{}-{}", cluster.name, member.key);
                let get = || member.etcdctl(&["get", "key"]);
                until(&format!("{unit} serves"), || get().is_ok())
                    .map_err(|error| format!("{error}: {:?}", get()))?;
                let status = member.etcdctl(&["endpoint", "status"])?;
                let data = format!(".{}/{unit}/member", cluster.data_dir);
                if !status.contains(VERSIONS[cluster.version])
                    || !member.host.root_directory().join(data).exists()
                {
                    return Err(format!("{unit} has another version or directory: {status}").into());
                }
            }
            let list = members[0].etcdctl(&["member", "list"])?;
            if list.lines().count() != members.len() || list.contains("true") {
                return Err(format!("{} has other members:\n{list}", cluster.name).into());
            }
        }
        Ok(())
    }

    /// A plan may refuse a change on top of an unfinished one, or beside a damaged member. The
    /// postcondition also fails a plan while a member is still starting, which is not a refusal.
    fn needs_detour(output: &str, is_last_try: bool) -> bool {
        let has_started = ["Creating...", "Modifying...", "Destroying..."]
            .iter()
            .any(|verb| output.contains(verb));
        !has_started && (is_last_try || !output.contains("Resource postcondition failed"))
    }
}

impl Fleet<'_> {
    /// Changes a cluster or the CA.
    pub(super) fn change(&mut self, random: &mut Random) -> Outcome {
        let (before, cluster) = (self.config.clone(), random.below(2));
        let (expected, edit) = before.edited(cluster, random);
        // Hosts are prepared for as long again before a member joins.
        let joins = matches!(edit, "grow" | "replace" | "other disks");
        let steps = CHANGE_STEPS * (1 + usize::from(joins));
        let disturbance = self.draw(random, &Fault::ALL, steps);
        let (last, then) = follow_up(&before, &expected, cluster, random);
        let name = before.clusters[cluster].name;
        let detour = if last == expected { before } else { expected.clone() };
        let what = format!("{name}: {edit}, then {then}");
        self.round(&what, disturbance, [expected, last, detour])
    }

    /// Changes users, roles and permissions. The first change keeps authentication enabled, and is
    /// not reverted.
    pub(super) fn change_rbac(&mut self, random: &mut Random, is_first: bool) -> Outcome {
        let (mut before, mut expected) = (self.config.clone(), self.config.clone());
        expected.rbac = before.rbac.edited(random, !is_first);
        // etcd does not reveal passwords, so no plan could notice that a killed apply has set one.
        // A revert keeps them.
        before.rbac.password_version = expected.rbac.password_version;
        let disturbance = self.draw(random, &Fault::ALL, RBAC_STEPS);
        let (last, then) = if is_first {
            (expected.clone(), "go on")
        } else {
            follow_up(&before, &expected, 0, random)
        };
        let detour = if last == expected { before } else { expected.clone() };
        let what = format!("demo: RBAC, then {then}");
        self.round(&what, disturbance, [expected, last, detour])
    }

    /// Restores `demo` into two scratch clusters, compares them with its history, and destroys
    /// them.
    pub(super) fn restore(&mut self, random: &mut Random) -> Outcome {
        let source = self.config.clusters[0].members(self.site);
        let chosen = restore::choose(&self.bucket, random)?;
        let mut expected = self.config.clone();
        expected.restores = chosen.iter().map(|point| point.restore.clone()).collect();
        let mut faults = Fault::ALL.to_vec();
        faults.retain(|fault| *fault != Fault::LostBucket);
        let disturbance = self.draw(random, &faults, RESTORE_STEPS);
        let what: Vec<String> = chosen.iter().map(ToString::to_string).collect();
        let configs = [expected.clone(), expected.clone(), expected];
        self.round(&what.join("; "), disturbance, configs)?;
        for point in &chosen {
            self.restored.push(point.compare(self.site, &source[0])?);
        }
        self.config.restores.clear();
        self.converge(&self.config, None).map(drop)
    }

    /// Checks that deltas and snapshots are still saved.
    pub(super) fn check_backups(&self) -> Outcome {
        restore::await_recovery_point(&self.bucket)?;
        let host = self.config.clusters[0].members(self.site)[0].host;
        until("a backup is taken", || host.root_text(&TAKE).is_ok())
            .map_err(|error| format!("{error}: {:?}", host.root_text(&TAKE)).into())
    }

    fn draw(&self, random: &mut Random, faults: &[Fault], steps: usize) -> Disturbance {
        // A host with a member of the larger cluster, so that each fault hits something.
        let hosts: Vec<usize> = self.config.clusters[0].nodes.values().copied().collect();
        Disturbance::draw(random, faults, &hosts, steps)
    }

    /// One disturbed apply of the first configuration, and applies of the second until convergence.
    /// If a plan refuses that one, the user applies the third before it.
    fn round(
        &mut self,
        what: &str,
        mut disturbance: Disturbance,
        mut configs: [Config; 3],
    ) -> Outcome {
        if disturbance.fault == Some(Fault::LostCa) {
            disturbance.victim = self.config.active_ca;
            for config in &mut configs {
                config.active_ca = 1 - disturbance.victim;
            }
        }
        let [expected, last, detour] = configs;
        self.log.report(&format!("{what}; {disturbance}"));
        self.operations += 1 + usize::from(last != expected);

        self.write(&expected)?;
        let clusters = self.config.clusters.iter();
        let targets = Targets {
            bucket: Some(&self.bucket),
            ca: &self.site.hosts()[self.config.active_ca],
            clusters: clusters
                .map(|cluster| (cluster.members(self.site), cluster.data_dir))
                .collect(),
            unmanaged_unit: None,
        };
        self.faults += disturbance.apply(self.site, &targets, self.log)?;

        let applies = self.converge(&last, Some(&detour))?;
        let requests = last.rbac.check(&last.clusters[0].members(self.site))?;
        self.log.report(&format!("  applies until the plan was empty: {applies}; {requests}"));
        self.config = last;
        (0..KEYS.len()).try_for_each(|host| self.clear(host))
    }

    /// Cleans a host as the guides describe, after it failed during the removal of its member or
    /// its addition was reverted.
    fn clear(&self, host: usize) -> Outcome {
        let [demo, events] = &self.config.clusters;
        for (kind, cluster) in
            [("etcd_backup_schedule", demo), ("etcd_cluster", demo), ("etcd_cluster", events)]
        {
            let owner = format!("{kind}/{}", cluster.name);
            let entry = format!("\"{owner}\":");
            let is_there = ["grep", &entry, "/var/lib/etcd-node/ledger.json"];
            let is_free = cluster.free_hosts().contains(&host);
            let host = &self.site.hosts()[host];
            if is_free && host.root_text(&is_there).is_ok() {
                let id = self.id(&format!("{kind}.{}", cluster.name))?;
                // A run of the schedule's timer may hold the lock.
                let leave =
                    || host.root_text(&["/opt/etcd-node/current/etcd-node", "leave", &owner, &id]);
                until(&format!("{owner} is removed"), || leave().is_ok())
                    .map_err(|error| format!("{error}: {:?}", leave()))?;
                self.log.report(&format!("  {owner} was left on host {}", host.name()));
            }
        }
        Ok(())
    }

    fn id(&self, address: &str) -> Result<String, Box<dyn Error>> {
        let state = self.site.state(address)?;
        let id = state["id"].as_str();
        Ok(id.ok_or_else(|| format!("{address} has no ID"))?.to_owned())
    }
}

/// The configuration that follows an interrupted apply of `expected`. In half of the rounds, the
/// user reverts the change or makes another one.
fn follow_up(
    before: &Config,
    expected: &Config,
    cluster: usize,
    random: &mut Random,
) -> (Config, &'static str) {
    match random.below(4) {
        0 => (before.clone(), "revert"),
        1 => expected.edited(cluster, random),
        _ => (expected.clone(), "go on"),
    }
}
