//! Point-in-time recovery of `demo` into scratch clusters, and what they must contain.

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
    fmt, fs,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use lab::bucket::Bucket;
use planner::{
    backup::{
        BackupName, Listed, complete,
        delta::{Chains, Recovery, RecoveryTarget, Window, select},
    },
    timestamp::rfc3339,
};
use serde_json::{Value, json};
use tests::{
    Outcome, Site,
    cluster::{Member, until},
    random::Random,
    writer::History,
};

use super::config::{Cluster, KEYS, Restore, VERSIONS};
use crate::backups::found;

const SNAPSHOTS: &str = "demo";
const DELTAS: &str = "demo.deltas";
/// The number of targets that are drawn to find one that needs a delta.
const DRAWS: usize = 2000;

/// The keys of a cluster, each with its value, version and revisions as etcdctl prints them.
type Keys = BTreeMap<String, Value>;

/// A restore that a round performs.
pub(super) struct Chosen {
    pub(super) restore: Restore,
    recovery: Recovery,
    to_time: Option<SystemTime>,
}

/// The content of a scratch cluster.
pub(super) struct Restored {
    what: String,
    revision: i64,
    to_time: Option<SystemTime>,
    keys: Keys,
}

impl fmt::Display for Chosen {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (attribute, value) = &self.restore.target;
        write!(
            formatter,
            "restore with {attribute} = {value} ({}, deltas: {}, members: {})",
            self.recovery.name(),
            self.recovery.deltas.len(),
            self.restore.cluster.nodes.len()
        )
    }
}

fn list(bucket: &Bucket, folder: &str) -> Vec<Listed> {
    let folder = bucket.path(folder);
    let files = found(&folder, "").into_iter().filter_map(|path| {
        Some(Listed {
            path: path.strip_prefix(&folder).ok()?.to_str()?.to_owned(),
            size: path.metadata().ok()?.len(),
            written_s: 0,
        })
    });
    files.collect()
}

fn windows(bucket: &Bucket) -> Vec<Window> {
    let snapshots = complete(&list(bucket, SNAPSHOTS)).into_iter();
    let snapshots: BTreeSet<BackupName> = snapshots.map(|(name, _)| name).collect();
    Chains::read(&list(bucket, DELTAS)).windows(&snapshots)
}

/// Waits until the timers, without help, have saved a delta with changes that a snapshot leads to.
/// Returns all windows.
pub(super) fn await_recovery_point(bucket: &Bucket) -> Result<Vec<Window>, Box<dyn Error>> {
    let now_s = i64::try_from(UNIX_EPOCH.elapsed()?.as_secs())?;
    let is_current =
        |window: &Window| window.last.at_s >= now_s && window.last.to > window.first_revision;
    let wait =
        || until("the timers save a recovery point", || windows(bucket).iter().any(is_current));
    // After a gap, one interval starts a chain and the next adds changes to it. A failed start
    // postpones both.
    wait()
        .or_else(|_| wait())
        .map_err(|error| format!("{error}, twice: {:#?}", found(&bucket.path(""), "")))?;
    Ok(windows(bucket))
}

/// Chooses a time and a revision from all recovery windows, one for a single member and one for
/// three.
pub(super) fn choose(bucket: &Bucket, random: &mut Random) -> Result<[Chosen; 2], Box<dyn Error>> {
    let windows = await_recovery_point(bucket)?;
    let sizes = random.pick(&[[1, 3], [3, 1]]);
    let first_host = random.below(KEYS.len());
    let cluster = |name, port, size: usize, recovery: &Recovery| {
        let hosts = (0..size).map(|index| (first_host + size + index) % KEYS.len());
        version(bucket, &recovery.snapshot)
            .map(|version| Cluster::new(name, port, [size; 2], hosts, version))
    };

    let (at_s, recovery) = draw(&windows, random, |window, random| {
        let at_s = between(random, window.first.at_s, window.last.at_s)?;
        Some((at_s, select(&windows, RecoveryTarget::Time(at_s)).ok()?))
    })?;
    let by_time = Chosen {
        restore: Restore {
            cluster: cluster("by-time", 2579, sizes[0], &recovery)?,
            from: "latest".to_owned(),
            target: ("to_time", json!(rfc3339(at_s * 1000))),
        },
        recovery,
        to_time: Some(UNIX_EPOCH + Duration::from_secs(at_s.try_into()?)),
    };

    let (revision, recovery) = draw(&windows, random, |window, random| {
        let revision = between(random, window.first_revision, window.last.to)?;
        let recovery = select(std::slice::from_ref(window), RecoveryTarget::Revision(revision));
        Some((revision, recovery.ok()?))
    })?;
    let by_revision = Chosen {
        restore: Restore {
            cluster: cluster("by-revision", 2679, sizes[1], &recovery)?,
            // Windows overlap after a reverted change of members, and `latest` is then ambiguous.
            from: recovery.snapshot.snapshot(),
            target: ("to_revision", json!(revision)),
        },
        recovery,
        to_time: None,
    };
    Ok([by_time, by_revision])
}

/// The first random target that needs a delta. It advances `random` equally for any content of the
/// bucket, so that the seed still determines later rounds.
fn draw(
    windows: &[Window],
    random: &mut Random,
    target: impl Fn(&Window, &mut Random) -> Option<(i64, Recovery)>,
) -> Result<(i64, Recovery), String> {
    let mut own = Random::new(random.below(1 << 30) as u64);
    let mut drawn = (0..DRAWS).filter_map(|_| {
        let window = &windows[own.below(windows.len())];
        target(window, &mut own)
    });
    drawn
        .find(|(_, recovery)| !recovery.deltas.is_empty())
        .ok_or_else(|| format!("no target needs a delta: {windows:#?}"))
}

/// A number in `first..=last`.
fn between(random: &mut Random, first: i64, last: i64) -> Option<i64> {
    let offset = random.below(usize::try_from(last - first).ok()? + 1);
    Some(first + i64::try_from(offset).ok()?)
}

/// The index in [`VERSIONS`] of the etcd that wrote a snapshot.
fn version(bucket: &Bucket, snapshot: &BackupName) -> Result<usize, Box<dyn Error>> {
    let manifest = fs::read(bucket.path(SNAPSHOTS).join(snapshot.manifest()))?;
    let manifest: Value = serde_json::from_slice(&manifest)?;
    let mut versions = VERSIONS.into_iter();
    let index = versions.position(|version| manifest["etcd_version"] == version);
    Ok(index.ok_or_else(|| format!("a snapshot has an unexpected version: {manifest}"))?)
}

/// All keys at a revision, or the current ones for 0.
fn keys(member: &Member<'_>, revision: i64) -> Result<Keys, Box<dyn Error>> {
    let revision = format!("--rev={revision}");
    let response = member.etcdctl(&["get", "", "--prefix", &revision, "--write-out=json"])?;
    let response: Value = serde_json::from_str(&response)?;
    let mut keys = Keys::new();
    for pair in response["kvs"].as_array().into_iter().flatten() {
        let key = STANDARD.decode(pair["key"].as_str().ok_or("a key")?)?;
        keys.insert(String::from_utf8(key)?, pair.clone());
    }
    Ok(keys)
}

impl Chosen {
    /// Compares every member of the scratch cluster with what `source` had at the target revision.
    pub(super) fn compare(
        &self,
        site: &Site,
        source: &Member<'_>,
    ) -> Result<Restored, Box<dyn Error>> {
        let revision = self.recovery.revision;
        let original = keys(source, revision)?;
        if original.is_empty() {
            return Err(format!("{self}: the original has no keys at that revision").into());
        }
        for member in self.restore.cluster.members(site) {
            let copy = keys(&member, 0)?;
            let mut all = original.keys().chain(copy.keys());
            if let Some(key) = all.find(|key| original.get(*key) != copy.get(*key)) {
                return Err(format!(
                    "{self}: node {} has {} keys, and the original had {}. {key} is {:?}, and was \
                     {:?}",
                    member.key,
                    copy.len(),
                    original.len(),
                    copy.get(key),
                    original.get(key)
                )
                .into());
            }
        }
        Ok(Restored { what: self.to_string(), revision, to_time: self.to_time, keys: original })
    }
}

impl Restored {
    /// Checks that it has every write that was acknowledged up to its revision, and none that was
    /// made later.
    pub(super) fn check(&self, history: &History) -> Outcome {
        for write in &history.written {
            let pair = self.keys.get(&write.key);
            let restored = pair.and_then(|pair| pair["mod_revision"].as_i64());
            let is_due = write.revision <= self.revision;
            let is_late = self.to_time.is_some_and(|time| write.sent_at > time);
            if restored != is_due.then_some(write.revision) || (is_due && is_late) {
                return Err(format!("{}: {write:?} was restored as {pair:?}", self.what).into());
            }
        }
        Ok(())
    }
}
