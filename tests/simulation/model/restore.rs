//! Restores from a backup, and recovery from quorum loss.

use std::{fs, path::PathBuf};

use formats::name::NodeKey;
use node::proto::{InstallDataRequest, failure::Kind};
use planner::host::rendered_file::sha256;

use super::{
    backup::snapshot::Snapshot,
    config::Restore,
    etcd::database::{Database, Point},
    staging::Built,
    world::{
        CallResult, Data, Effect, Host, Member, Recovery, ReplacedCluster, World, failed, quorum,
        violation,
    },
};

/// Writes a backup with the entries up to `index`, and returns its path.
pub(crate) fn backup(index: u64) -> String {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("snapshots");
    let path = directory.join(format!("{index}.db"));
    let point = Point { revision: index.cast_signed(), ..Point::default() };
    let content = Snapshot { point, index, ..Snapshot::default() }.to_bytes();
    if !fs::read(&path).is_ok_and(|cached| cached == content) {
        fs::create_dir_all(&directory).expect("a directory");
        // A parallel run may be writing the same backup.
        let part = directory.join(format!(
            "{index}.{}.{:?}",
            std::process::id(),
            std::thread::current().id()
        ));
        fs::write(&part, content).expect("a backup");
        fs::rename(part, &path).expect("a backup");
    }
    path.display().to_string()
}

/// Derives an ID from a hash, as etcd does.
fn id(text: &str) -> u64 {
    u64::from_str_radix(&sha256(text.as_bytes())[..12], 16).expect("hex")
}

impl World {
    /// Configures a restore from a backup.
    pub(crate) fn restore_backup(&mut self) -> &'static str {
        // A member whose node is removed in the same apply would keep running with the old data.
        let removes =
            self.possible_states().any(|state| state.has_node_missing_from(&self.desired));
        let is_steady = self.has_applied_nodes && !removes && !self.has_pending_relocation();
        if self.is_recovering() || self.acknowledged == 0 || !is_steady {
            return "a restore is not possible now";
        }
        let index = self.choose(&(1..=self.acknowledged).collect::<Vec<_>>());
        self.request_restore(backup(index));
        "a restore is requested"
    }

    pub(crate) fn request_restore(&mut self, from: String) {
        self.desired.restore = Some(Restore { from, trigger: Some(self.now_ms.to_string()) });
        self.recovery = Recovery::Requested;
    }

    /// Has no effect if the user has requested another restore since the plan.
    fn mark_restored(&mut self) {
        let planned = self.planned.as_ref().or(self.applied.as_ref());
        if planned.is_none_or(|planned| planned.restore == self.desired.restore) {
            self.recovery = Recovery::Restored;
        }
    }

    pub(crate) fn is_recovering(&self) -> bool {
        self.recovery != Recovery::None
    }

    /// Wipes all hosts but one, and configures a recovery from the remaining member.
    pub(crate) fn lose_quorum(&mut self) -> &'static str {
        let is_voter = |host: &Host| host.data.is_some_and(|data| self.votes(data.member_id));
        let of_voters = self.hosts.iter().filter(|(_, host)| is_voter(host));
        let voters: Vec<NodeKey> = of_voters.map(|(key, _)| key.clone()).collect();
        // The nodes may have changed during the last apply.
        let is_steady = self.has_applied_nodes
            && voters.len() == self.member_list.len()
            && voters.iter().all(|key| self.desired.nodes.contains_key(key));
        if self.is_recovering() || voters.len() < 3 || !is_steady || self.has_pending_relocation() {
            return "the quorum is not lost";
        }
        let survivor = self.choose(&voters);
        for key in voters.iter().filter(|key| **key != survivor) {
            self.reinstall(key);
        }
        // The provider cannot tell removed members from ones that the survivor has not heard of. If
        // they would be a quorum with it, it refuses, and the operator discards their data.
        let is_removed = |key: &&NodeKey| self.hosts[*key].data.is_some() && !voters.contains(key);
        let removed: Vec<NodeKey> = self.desired.nodes.keys().filter(is_removed).cloned().collect();
        if removed.len() + 1 >= quorum(self.desired.nodes.len()) {
            for key in &removed {
                self.reinstall(key);
            }
        }
        self.request_restore(format!("member:{survivor}"));
        "all hosts but one are wiped, and a recovery is requested"
    }

    /// Moves the built data into place. Returns whether the member had none.
    pub(crate) fn install_data(
        &mut self,
        key: &NodeKey,
        request: &InstallDataRequest,
    ) -> CallResult<bool> {
        self.require_stopped(key)?;
        if self.hosts[key].data.is_some() {
            self.host(key).staged = None;
            return Ok(false);
        }
        let built = self.hosts[key].staged.clone().and_then(|staged| staged.built(&request.token));
        let Some(built) = built else {
            return failed(Kind::NotFound, "the restored data is no longer on this host");
        };
        let Built { request: parameters, content, .. } = &built;
        let cluster_id = id(&format!("{} {}", parameters.token, parameters.initial_cluster));
        if cluster_id != self.cluster_id || built.is_from_member {
            self.replace_cluster(key, cluster_id, &built)?;
        } else if self.database.start.revision != built.first_revision() {
            return violation(format!("{key} is restored at another revision than its peers"));
        }
        let path = request.staging.clone().unwrap_or_default().data_path;
        let wal = match request.wal_path.as_str() {
            "" => format!("{path}/member/wal"),
            apart => apart.to_owned(),
        };
        let host = self.host(key);
        host.staged = None;
        host.fragmented_bytes = 0;
        host.data_paths = [path, wal];
        host.data = Some(Data {
            cluster_id,
            member_id: id(&format!("{} {}", parameters.token, parameters.peer_url)),
            index: content.index,
            log_minor: u64::MAX,
        });
        Ok(true)
    }

    /// Replaces the cluster when the first member is restored.
    fn replace_cluster(&mut self, key: &NodeKey, cluster_id: u64, built: &Built) -> CallResult {
        let request = &built.request;
        let others = self.keys();
        let mut others = others.iter().filter(|other| {
            // A removed member on a host that is no longer configured serves no client.
            self.process(other).is_some_and(|process| {
                self.desired.nodes.contains_key(*other) || self.votes(process.member_id)
            })
        });
        // The other members of a recovered one have no quorum, and rejoin later.
        if let Some(other) = others.next().filter(|_| !built.is_from_member) {
            return violation(format!("{key} is restored while {other} runs with the old data"));
        }
        if !self.member_list.is_empty() && !self.is_recovering() && !self.repeats_recovery(key) {
            return violation(format!("{key} is restored without a request"));
        }
        let revision = built.content.point.revision + request.revision_bump;
        if revision <= self.served_revision {
            let seen = self.served_revision;
            return violation(format!("{key} is restored at revision {revision}, after {seen}"));
        }
        for key in self.keys() {
            self.host(&key).superseded = self.directory_of(&key);
        }
        let voters = self.member_list.iter().filter(|member| !member.is_learner);
        let voters = voters.map(|member| member.id).collect();
        if cluster_id != self.cluster_id {
            self.replaced_clusters.push(ReplacedCluster { cluster_id: self.cluster_id, voters });
        }
        let initial = request.initial_cluster.split(',');
        let members = initial.filter_map(|entry| entry.split_once('='));
        self.member_list = members
            .map(|(name, url)| Member {
                id: id(&format!("{} {url}", request.token)),
                name: name.to_owned(),
                peer_url: url.to_owned(),
                is_learner: false,
            })
            .collect();
        self.cluster_id = cluster_id;
        let Snapshot { point, index, rules, .. } = built.content.clone();
        self.recovered = Some(point);
        let start = Point {
            history: self.database.start.history + 1,
            revision: built.first_revision(),
            ..point
        };
        let mut database = Database { start, rules, ..Database::default() };
        if built.is_from_member {
            database.history_bytes = self.database.history_bytes;
            database.has_space_alarm = self.database.has_space_alarm;
        } else {
            self.last_restore = Some((self.snapshot(), built.content.clone()));
            self.effects.push(Effect::Restore(point));
        }
        self.database = database;
        self.acknowledged = index;
        self.leader = None;
        // The data has the version of the etcdutl that restored it, which may be older than the
        // configured one.
        let version = request.binary.split('/').find_map(|part| semver::Version::parse(part).ok());
        self.cluster_minor = version.expect("a version in the path").minor;
        self.downgrade_target = None;
        self.mark_restored();
        Ok(())
    }

    /// A replaced cluster must never regain quorum.
    pub(crate) fn check_single_cluster(&self) -> CallResult {
        for replaced in &self.replaced_clusters {
            let runs = |key: &&NodeKey| {
                let data = self.hosts[*key].data.filter(|_| self.process(key).is_some());
                data.is_some_and(|data| {
                    data.cluster_id == replaced.cluster_id
                        && replaced.voters.contains(&data.member_id)
                })
            };
            let running = self.hosts.keys().filter(runs).count();
            if running > 0 && running >= quorum(replaced.voters.len()) {
                return violation("split brain: the replaced cluster has quorum again");
            }
        }
        Ok(())
    }
}
