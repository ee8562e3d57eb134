//! Other data for the cluster: that of a backup, or of the one member that is left.

use std::{fs, path::PathBuf};

use formats::name::NodeKey;
use node::proto::{RestoreDataRequest, failure::Kind};
use planner::rendered::sha256;

use super::{
    config::Restore,
    names,
    world::{Data, Done, File, Former, Host, Member, OtherData, World, broken, failed, quorum},
};

/// A line of a configuration that lets a member forget all others.
pub(super) const FORGETS_OTHERS: &str = "force-new-cluster";

/// A backup of entries up to `index`, as etcd ends one: with the checksum of all before.
pub(super) fn backup(index: u64) -> String {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("backups");
    let path = directory.join(format!("{index}.db"));
    if !path.exists() {
        let content = format!("{index:>32}").into_bytes();
        let sum = hex(&sha256(&content));
        fs::create_dir_all(&directory).expect("a directory");
        // Another run may want the same one at this moment.
        let part = directory.join(format!(
            "{index}.{}.{:?}",
            std::process::id(),
            std::thread::current().id()
        ));
        fs::write(&part, [content, sum].concat()).expect("a backup");
        fs::rename(part, &path).expect("a backup");
    }
    path.display().to_string()
}

fn hex(text: &str) -> Vec<u8> {
    let digits = text.as_bytes().chunks(2);
    let bytes = digits.map(|pair| u8::from_str_radix(std::str::from_utf8(pair).expect("hex"), 16));
    bytes.collect::<Result<_, _>>().expect("hex")
}

/// A number that follows from a text, as etcd makes ids.
fn id(text: &str) -> u64 {
    u64::from_str_radix(&sha256(text.as_bytes())[..12], 16).expect("hex")
}

impl World {
    /// A person wants the data of a backup.
    pub(super) fn ask_for_backup(&mut self) -> &'static str {
        // A member that leaves in the same apply would go on with the data of before, alone: nobody stops it.
        let is_steady = self.has_applied_nodes && !self.has_other_places();
        if self.gets_other_data() || self.acknowledged == 0 || !is_steady {
            return "no backup is wanted";
        }
        let index = self.choose(&(1..=self.acknowledged).collect::<Vec<_>>());
        self.want(backup(index));
        "a backup is wanted"
    }

    fn want(&mut self, from: String) {
        self.desired.restore = Some(Restore {
            from,
            trigger: Some(self.now_ms.to_string()),
        });
        self.other_data = OtherData::Wanted;
    }

    /// Unless the user has asked for yet another since the plan.
    fn give_other_data(&mut self) {
        let planned = self.planned.as_ref().or(self.applied.as_ref());
        if planned.is_none_or(|planned| planned.restore == self.desired.restore) {
            self.other_data = OtherData::Given;
        }
    }

    pub(super) fn gets_other_data(&self) -> bool {
        self.other_data != OtherData::Unwanted
    }

    /// All hosts but one lose their data for good, and a person lets that one go on alone.
    pub(super) fn lose_quorum(&mut self) -> &'static str {
        let is_voter = |host: &Host| host.data.is_some_and(|data| self.votes(data.member_id));
        let of_voters = self.hosts.iter().filter(|(_, host)| is_voter(host));
        let voters: Vec<NodeKey> = of_voters.map(|(key, _)| key.clone()).collect();
        // The nodes may have been changed while the last apply ran.
        let is_steady = self.has_applied_nodes
            && voters.len() == self.list.len()
            && voters
                .iter()
                .all(|key| self.desired.nodes.contains_key(key));
        if self.gets_other_data() || voters.len() < 3 || !is_steady || self.has_other_places() {
            return "the quorum is not lost";
        }
        let survivor = self.choose(&voters);
        for key in voters.iter().filter(|key| **key != survivor) {
            self.clear(key);
        }
        self.want(format!("member:{survivor}"));
        "all others are installed anew, and it goes on alone"
    }

    /// A member that has read that it shall forget the others.
    pub(super) fn go_on_alone(&mut self, key: &NodeKey, data: Data) -> Done {
        let keepers = self.keepers();
        if keepers > 1 && keepers >= quorum(self.voters()) {
            return broken(format!("{key} forgets members that have their data"));
        }
        let url = self.peer_url(key);
        self.list = vec![Member {
            id: data.member_id,
            name: names::member(key),
            peer_url: url,
            is_learner: false,
        }];
        self.acknowledged = data.index;
        self.leader = None;
        self.give_other_data();
        Ok(())
    }

    /// What `etcdutl snapshot restore` does on a host.
    pub(super) fn restore(&mut self, key: &NodeKey, request: &RestoreDataRequest) -> Done<bool> {
        let host = &self.hosts[key];
        if host.units.get(&request.unit).is_some_and(|unit| unit.is_up) {
            return failed(Kind::Conflict, "the unit is not stopped");
        }
        if host.data.is_some() {
            return Ok(false);
        }
        let Some(snapshot) = host.files.get(&request.snapshot) else {
            return failed(Kind::NotFound, "there is no snapshot");
        };
        let index = snapshot.content.trim().parse();
        let index = index.expect("a snapshot of this model");
        let cluster_id = id(&format!("{} {}", request.token, request.initial_cluster));
        if cluster_id != self.cluster_id {
            self.begin_again(key, cluster_id, index, request)?;
        }
        let wal = match request.wal_path.as_str() {
            "" => format!("{}/member/wal", request.path),
            apart => apart.to_owned(),
        };
        self.host(key).data_place = [request.path.clone(), wal];
        self.host(key).data = Some(Data {
            cluster_id,
            member_id: id(&format!("{} {}", request.token, request.peer_url)),
            index,
            log_minor: u64::MAX,
        });
        Ok(true)
    }

    /// The first member of a new cluster on the hosts of the former one.
    fn begin_again(
        &mut self,
        key: &NodeKey,
        cluster_id: u64,
        index: u64,
        request: &RestoreDataRequest,
    ) -> Done {
        let others = self.keys();
        let mut others = others.iter().filter(|other| {
            // One that was removed, on a host that was forgotten, serves nobody.
            self.process(other).is_some_and(|process| {
                self.desired.nodes.contains_key(*other) || self.votes(process.member_id)
            })
        });
        if let Some(other) = others.next() {
            return broken(format!(
                "{key} gets the data of a backup while {other} runs with that of before"
            ));
        }
        if !self.list.is_empty() && !self.gets_other_data() {
            return broken(format!("{key} gets data that nobody asked for"));
        }
        let voters = self.list.iter().filter(|member| !member.is_learner);
        let voters = voters.map(|member| member.id).collect();
        self.former.push(Former {
            cluster_id: self.cluster_id,
            voters,
        });
        let initial = request.initial_cluster.split(',');
        let members = initial.filter_map(|entry| entry.split_once('='));
        self.list = members
            .map(|(name, url)| Member {
                id: id(&format!("{} {url}", request.token)),
                name: name.to_owned(),
                peer_url: url.to_owned(),
                is_learner: false,
            })
            .collect();
        self.cluster_id = cluster_id;
        self.acknowledged = index;
        self.leader = None;
        // That of its etcdutl: the wanted version may be further on.
        let version = request
            .program
            .split('/')
            .find_map(|part| semver::Version::parse(part).ok());
        self.settled_minor = version.expect("a version in the path").minor;
        self.downgrades_to = None;
        self.give_other_data();
        Ok(())
    }

    /// Nothing of a cluster that was replaced may serve again.
    pub(super) fn must_be_one_cluster(&self) -> Done {
        for former in &self.former {
            let runs = |key: &&NodeKey| {
                let data = self.hosts[*key]
                    .data
                    .filter(|_| self.process(key).is_some());
                data.is_some_and(|data| {
                    data.cluster_id == former.cluster_id && former.voters.contains(&data.member_id)
                })
            };
            let running = self.hosts.keys().filter(runs).count();
            if running > 0 && running >= quorum(former.voters.len()) {
                return broken("two clusters serve: that of before, and that of the backup");
            }
        }
        Ok(())
    }

    /// Keeps a snapshot that the provider has sent.
    pub(super) fn stage(&mut self, key: &NodeKey, path: &str, snapshot: &[u8]) -> bool {
        let content = String::from_utf8_lossy(&snapshot[..32]).into_owned();
        let staged = File {
            content,
            mode: 0o400,
            ..File::default()
        };
        self.host(key).write(path, staged)
    }
}
