//! Keeps old revisions from filling a cluster's quota. A timer runs this every minute on each host.
//!
//! etcd keeps history for a time, whatever its size. With the default of 8 hours, one key that is
//! overwritten at 70 kB/s fills the quota, and the NOSPACE alarm then stops all writes until an
//! operator has compacted, defragmented and disarmed.
//!
//! So the leader discards the oldest revisions when 70 % of the quota is in use, until 55 % is. It
//! goes by the bytes in use, because a compaction never shrinks the file: etcd reuses the space.
//! Until writes are at risk, it keeps half of the history, and every revision that no delta has
//! saved. After a compaction beyond that, the next delta run finds a gap, and takes a snapshot.
//!
//! If the writes are faster than the timer, the alarm is raised anyway. Each member then compacts,
//! and defragments its file. They take turns by ID, because etcd grants no lock during the alarm,
//! and the last one disarms it.

use std::time::Duration;

use etcd_client::{AlarmType, Client, CompactionOptions, GetOptions};
use formats::{
    etcd::{alarm::Alarm, configuration::Configuration, member},
    name::Name,
};
use futures::future::join_all;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

use super::{
    local,
    maintenance::{disarm, is_compacted},
    membership::connect,
};
use crate::{
    backup, disk_space,
    failure::Failed,
    files::{bounded, root::Root},
    observe,
    proto::{EtcdFact, EtcdQuery, failure::Kind},
    state::{audit_log, ledger::Ledger, lock},
};

/// Shares of the quota. A compaction starts at the first, and aims for the second.
const START_PERCENT: i64 = 70;
const GOAL_PERCENT: i64 = 55;
/// From here on, all history may be discarded.
const URGENT_PERCENT: i64 = 90;
/// Above this, etcd would raise the alarm again at once.
const FULL_PERCENT: i64 = 95;

/// What a defragmentation must reclaim of a file that is not full.
const MIN_GAIN_PERCENT: i64 = 5;
/// The growth since the last compaction that justifies another one. Otherwise, live keys above the
/// goal would cost half of the history every minute, although it fits.
const MIN_GROWTH_PERCENT: i64 = 2;

/// Each round discards at least this part of the history, since revisions differ in size.
const MIN_STEP_DIVISOR: i64 = 8;
const MAX_ROUNDS: u32 = 12;

/// A large database takes minutes to compact or defragment.
const TIMEOUT_MS: u32 = 10 * 60 * 1000;
/// How long a member waits for each one with a lower ID.
const TURN: Duration = Duration::from_mins(2);

/// The member on this host.
struct Member {
    cluster: Name,
    query: EtcdQuery,
    quota_bytes: i64,
    data_dir: String,
}

/// Does what the member of `cluster` needs, which usually is nothing.
pub(crate) async fn run(cluster: &str) -> Result<String, String> {
    let root = &Root::host();
    let cluster = Name::parse(cluster).map_err(|error| error.to_string())?;
    let member = Member::find(root, &cluster).map_err(|failed| failed.with_hint())?;
    let fact = member.observe(root, &member.query.endpoint).await;
    let has_alarm = observe::has_alarm(&fact, &Alarm::NoSpace);
    let used_percent = member.percent(fact.database_size_in_use_bytes);
    let is_due = fact.database_size_in_use_bytes > 0
        && is_due(used_percent, member.floor_percent(root, used_percent))
        && fact.leader_id == fact.member_id;
    let is_healthy =
        observe::health(&fact).is_healthy() && !observe::has_alarm(&fact, &Alarm::Corrupt);
    if !is_healthy || !(has_alarm || is_due) {
        return Ok(String::new());
    }
    let result = Box::pin(member.make_room(root, has_alarm)).await;
    let result = result.map_err(|failed| failed.with_hint());
    let (Ok(outcome) | Err(outcome)) = &result;
    let owner = &member::owner(&member.cluster);
    let subject = member.cluster.as_str();
    let line = audit_log::Line { operator: "timer", call: "compact", owner, subject, outcome };
    audit_log::add(root, &line);
    result.map(|outcome| outcome + "\n")
}

fn is_due(used_percent: i64, floor_percent: Option<i64>) -> bool {
    used_percent >= START_PERCENT.max(floor_percent.unwrap_or(0) + MIN_GROWTH_PERCENT)
}

impl Member {
    fn find(root: &Root, cluster: &Name) -> Result<Self, Failed> {
        let ledger = Ledger::current(root)?;
        let found = ledger.owners.get(&member::owner(cluster)).and_then(|owner| {
            let mut paths = owner.items.keys();
            let path = paths.find(|path| path.ends_with(member::CONFIGURATION_SUFFIX))?;
            let text = bounded::text(&root.at(path))?;
            let options = Configuration::parse(&text);
            Some(Self {
                cluster: cluster.clone(),
                query: local::reach(root, owner, path)?,
                quota_bytes: options.get("quota-backend-bytes")?.parse().ok()?,
                data_dir: options.get("data-dir")?.to_owned(),
            })
        });
        found.ok_or_else(|| {
            let why = format!("the files of the member of {cluster} are missing or incomplete");
            Failed::invalid(cluster.as_str(), why).hint("An apply repairs them.")
        })
    }

    fn percent(&self, bytes: i64) -> i64 {
        bytes.saturating_mul(100) / self.quota_bytes.max(1)
    }

    async fn observe(&self, root: &Root, endpoint: &str) -> EtcdFact {
        let endpoint = endpoint.to_owned();
        observe::member(root, &EtcdQuery { endpoint, lazy_alarms: true, ..self.query.clone() })
            .await
    }

    async fn make_room(&self, root: &Root, has_alarm: bool) -> Result<String, Failed> {
        // An apply holds this lock on all hosts of the cluster.
        let (at, name) = (root.clone(), member::owner(&self.cluster));
        let taken = spawn_blocking(move || lock::take(&at, &name, "compaction", Duration::ZERO));
        let _lock = match taken.await.map_err(|error| Failed::internal("compaction", error))? {
            Err(failed) if failed.0.kind() == Kind::Locked => {
                return Ok("postponed: the cluster is being changed".to_owned());
            }
            taken => taken?,
        };
        let query = EtcdQuery { timeout_ms: TIMEOUT_MS, ..self.query.clone() };
        let (mut client, failed) = connect(root, Some(&query)).await?;
        let saved = backup::saved_revision(root, &self.cluster);
        let compacted = Box::pin(self.compact(root, &mut client, saved)).await.map_err(&failed)?;
        if !has_alarm {
            return Ok(compacted);
        }
        let own = self.observe(root, &self.query.endpoint).await;
        let used = own.database_size_in_use_bytes;
        if self.percent(used) >= FULL_PERCENT {
            return Ok(format!("{compacted}; live keys fill the quota"));
        }
        if self.needs_defragmentation(&own) {
            self.check_disk(root, used)?;
            Box::pin(self.wait_for_turn(root, &own)).await;
            client.defragment().await.map_err(&failed)?;
        }
        let members = Box::pin(self.observe_members(root, &own, u64::MAX)).await;
        if members.iter().any(|fact| self.percent(fact.database_size_bytes) >= FULL_PERCENT) {
            return Ok(format!("{compacted}; another member is still full"));
        }
        disarm(&mut client, AlarmType::Nospace).await.map_err(&failed)?;
        Ok(format!("{compacted}; disarmed NOSPACE"))
    }

    /// `saved` is the last revision that every schedule with deltas has saved.
    async fn compact(
        &self,
        root: &Root,
        client: &mut Client,
        saved: Option<i64>,
    ) -> Result<String, etcd_client::Error> {
        let mut kept_from = None;
        let mut round = 0;
        loop {
            let status = client.status().await?;
            let current = status.header().map_or(0, etcd_client::ResponseHeader::revision);
            let oldest = oldest_revision(client, current).await?;
            let half = oldest + (current - oldest) / 2;
            let kept_from = *kept_from.get_or_insert_with(|| half.min(saved.unwrap_or(half)));
            let used_percent = self.percent(status.raft_used_db_size());
            round += 1;
            let history = History { oldest, current, kept_from };
            let Some(target) = history.next_target(used_percent, round) else {
                self.set_floor(root, used_percent);
                return Ok(format!(
                    "the history starts at revision {oldest}, and {used_percent} % of the quota is \
                     in use"
                ));
            };
            // etcd counts the freed pages only at its next commit, which the second one forces.
            for revision in [target - 1, target].into_iter().filter(|one| *one > oldest) {
                let options = CompactionOptions::new().with_physical();
                match client.compact(revision, Some(options)).await {
                    Err(error) if !is_compacted(&error) => return Err(error),
                    _ => {}
                }
            }
        }
    }

    fn needs_defragmentation(&self, fact: &EtcdFact) -> bool {
        let (size, used) = (fact.database_size_bytes, fact.database_size_in_use_bytes);
        self.percent(size) >= FULL_PERCENT || self.percent(size - used) >= MIN_GAIN_PERCENT
    }

    /// The share of the quota that was in use after the last compaction, or the lowest one since.
    fn floor_percent(&self, root: &Root, used_percent: i64) -> Option<i64> {
        let floor = bounded::text(&self.floor_file(root))?.parse::<i64>().ok()?;
        if used_percent < floor {
            self.set_floor(root, used_percent);
        }
        Some(floor.min(used_percent))
    }

    /// If this fails, the next run compacts again.
    fn set_floor(&self, root: &Root, used_percent: i64) {
        let _ = std::fs::write(self.floor_file(root), used_percent.to_string());
    }

    fn floor_file(&self, root: &Root) -> std::path::PathBuf {
        root.at(&format!("/run/etcd-node/compacted-{}", self.cluster))
    }

    /// A defragmentation writes a copy of what is in use, and etcd exits if that fails.
    fn check_disk(&self, root: &Root, used_bytes: i64) -> Result<(), Failed> {
        let needed = (used_bytes + used_bytes / 4).unsigned_abs();
        if disk_space::free_bytes(&root.at(&self.data_dir)) >= needed {
            return Ok(());
        }
        let why = format!("a defragmentation needs {} MiB in {}", needed >> 20, self.data_dir);
        Err(Failed::invalid(&self.data_dir, why).hint("Free space on that disk."))
    }

    /// A member that defragments does not respond, so one that is down also gets its turn.
    async fn wait_for_turn(&self, root: &Root, own: &EtcdFact) {
        let started = Instant::now();
        loop {
            let earlier = self.observe_members(root, own, own.member_id).await;
            let is_done =
                |fact: &EtcdFact| fact.database_size_bytes > 0 && !self.needs_defragmentation(fact);
            let limit = TURN * u32::try_from(earlier.len()).unwrap_or_default();
            if earlier.iter().all(is_done) || started.elapsed() >= limit {
                return;
            }
            sleep(Duration::from_secs(1)).await;
        }
    }

    /// Observes the other voters whose IDs are below `id`.
    async fn observe_members(&self, root: &Root, own: &EtcdFact, id: u64) -> Vec<EtcdFact> {
        let others = own.members.iter().filter(|one| one.id != own.member_id && !one.is_learner);
        let urls = others.filter(|one| one.id < id).filter_map(|one| one.client_urls.first());
        join_all(urls.map(|url| self.observe(root, url))).await
    }
}

/// The oldest revision that can be read. etcd does not report it.
async fn oldest_revision(client: &mut Client, current: i64) -> Result<i64, etcd_client::Error> {
    let (mut low, mut high) = (1, current);
    while low < high {
        let middle = low + (high - low) / 2;
        let options = GetOptions::new().with_revision(middle).with_serializable().with_count_only();
        match client.get("\0", Some(options)).await {
            Ok(_) => high = middle,
            Err(error) if is_compacted(&error) => low = middle + 1,
            Err(error) => return Err(error),
        }
    }
    Ok(low)
}

/// The revisions that a member has.
#[derive(Clone, Copy)]
struct History {
    oldest: i64,
    current: i64,
    /// The first one that stays unless writes are at risk.
    kept_from: i64,
}

impl History {
    /// The revision to compact to in this round, which counts from 1.
    fn next_target(self, used_percent: i64, round: u32) -> Option<i64> {
        let limit = if used_percent >= URGENT_PERCENT { self.current } else { self.kept_from };
        if used_percent <= GOAL_PERCENT || self.oldest >= limit || round > MAX_ROUNDS {
            return None;
        }
        // If the history were all that is in use, this many revisions would be enough.
        let count = self.current - self.oldest;
        let estimate = count.saturating_mul(used_percent - GOAL_PERCENT) / used_percent;
        let step = estimate.max(count / MIN_STEP_DIVISOR).max(2);
        Some(if round == MAX_ROUNDS { limit } else { limit.min(self.oldest + step) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each of the revisions 1 to 1,001 has the same size. Returns the oldest one that is left.
    fn compacted(live_percent: i64, history_percent: i64, kept_from: i64) -> i64 {
        let mut history = History { oldest: 1, current: 1001, kept_from };
        for round in 1.. {
            let used = live_percent + history_percent * (history.current - history.oldest) / 1000;
            let Some(target) = history.next_target(used, round) else { break };
            history.oldest = target;
        }
        history.oldest
    }

    #[test]
    fn keeps_as_much_history_as_fits() {
        assert_eq!(compacted(0, 50, 501), 1);
        assert!((200..300).contains(&compacted(0, 72, 501)));
        assert!((400..=501).contains(&compacted(36, 36, 501)));
    }

    #[test]
    fn live_keys_above_the_goal_cost_no_history_until_more_is_written() {
        assert!(is_due(72, None) && is_due(70, Some(55)) && is_due(74, Some(72)));
        assert!(!is_due(69, None) && !is_due(73, Some(72)) && !is_due(92, Some(92)));
    }

    #[test]
    fn discards_unsaved_revisions_only_while_writes_are_at_risk() {
        assert_eq!(compacted(0, 85, 40), 40);
        assert_eq!(compacted(80, 5, 501), 501);
        assert!((41..500).contains(&compacted(0, 99, 40)));
        assert_eq!(compacted(92, 8, 40), 1001);
    }
}
