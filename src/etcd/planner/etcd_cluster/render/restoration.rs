//! The parameters with which each member is restored from a backup.

use crate::{
    backup::REVISION_BUMP as BUMP,
    etcd_cluster::{
        change::Desired,
        names,
        render::files::{InitialState, files},
        spec::restore::Restored,
    },
    host::{
        item::Item,
        rendered_file::{RenderedFile, sha256},
    },
    name::NodeKey,
    observation::observed::Observed,
};

/// More revisions than any cluster reaches. Prevents a host's false report from overflowing the
/// revision.
const MAX_REVISION_GAP: i64 = 1 << 48;

/// Covers the duration of a restore, and differences between clocks.
const LEASE_MARGIN_S: i64 = 600;

/// The restore parameters of one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restoration {
    /// The etcdutl that writes the new membership.
    pub binary: String,
    /// Name of the member.
    pub member: String,
    /// The value of `initial-cluster`.
    pub initial_cluster: String,
    /// A new cluster token, so that members with data from before the restore cannot join.
    pub token: String,
    /// Peer URL of the member.
    pub peer_url: String,
}

impl Restoration {
    /// The parameters of a node in the restore with this mark.
    pub fn new(desired: &Desired, key: &NodeKey, mark: &Restored) -> Self {
        let name = &desired.name;
        let backup = &mark.backup;
        // The other nodes may be lost, so they join later.
        let founders = desired
            .with(|next| next.nodes.retain(|own, _| own == key || !mark.is_forced_cluster()));
        let trigger = desired.restore.as_ref().and_then(|restore| restore.trigger.as_deref());
        let generation = sha256(format!("{} {backup}", trigger.unwrap_or_default()).as_bytes());
        Self {
            binary: names::etcdutl(&desired.version),
            member: names::member(name, key),
            initial_cluster: founders.initial_cluster(),
            token: format!("{}-{}", desired.token(), &generation[..8]),
            peer_url: desired.peer_url(&desired.nodes[key]),
        }
    }
}

/// The configuration with which restored members start together. Each would otherwise wait for the
/// hashes of the others, which the apply compares instead.
pub fn first_start_configuration(
    desired: &Desired,
    key: &NodeKey,
    phase: InitialState,
    skips_check: bool,
) -> Vec<Item> {
    let desired = &desired.with(|next| next.change.skips_initial_check = skips_check);
    let files = files(desired, key, &desired.nodes[key], phase).into_iter();
    files.filter(|file| file.path == desired.configuration_path(key)).map(Item::File).collect()
}

/// The file with the users and roles that a restore keeps, or its removal.
pub fn kept_rules(desired: &Desired, key: &NodeKey, mut rules: Option<String>) -> Vec<Item> {
    let item = |path| match rules.take() {
        Some(rules) => {
            Item::File(RenderedFile { mode: 0o600, ..RenderedFile::public(path, rules) })
        }
        None => Item::Absent(path),
    };
    names::restored_rules(desired.disks.home(), &desired.name, key).into_iter().map(item).collect()
}

/// The backup to restore. A resumed restore must use the one that it began with, so that all
/// members get the same data.
pub fn backup_to_restore(desired: &Desired, observed: &Observed) -> String {
    let configured = || Some(desired.restore.as_ref()?.from.clone());
    backup_in_progress(desired, observed).or_else(configured).unwrap_or_default()
}

/// The backup that an interrupted restore used.
pub fn backup_in_progress(desired: &Desired, observed: &Observed) -> Option<String> {
    restore_in_progress(desired, observed).map(|restored| restored.backup)
}

/// What is done to a member's unit before its data is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shutdown {
    /// A member that a reboot started would serve the old data.
    Disable,
    /// Stops the member, and waits until it has exited.
    Stop,
}

/// How a restore shuts the cluster down, in order. It has waited for all hosts except those that
/// are permanently lost.
pub fn shutdown<'a>(
    desired: &'a Desired,
    observed: &Observed,
) -> [(Shutdown, Vec<&'a NodeKey>); 3] {
    let all: Vec<&NodeKey> =
        desired.nodes.keys().filter(|key| observed.host(key).is_some()).collect();
    // A stopping leader tries to transfer leadership, and would wait for a successor that is
    // stopping too.
    let (leaders, followers) = all.iter().copied().partition(|key| observed.leads(key));
    [(Shutdown::Disable, all), (Shutdown::Stop, followers), (Shutdown::Stop, leaders)]
}

/// The amount that all members add to the revision of the `staged` data. Clients must get a higher
/// revision than any they have seen, also if an earlier restore has `reached` a higher one.
pub fn revision_bump(desired: &Desired, observed: &Observed, reached: i64, staged: i64) -> i64 {
    if let Some(unfinished) = restore_in_progress(desired, observed) {
        return unfinished.revision_bump.max(BUMP);
    }
    let behind = reached.max(observed.highest_revision()).saturating_sub(staged);
    BUMP + behind.clamp(0, MAX_REVISION_GAP)
}

/// The highest TTL of the leases that a restore drops: those that could have expired since the
/// recovery point, which is in Unix milliseconds. `None` if all leases stay.
pub fn max_lease_ttl_s(
    desired: &Desired,
    observed: &Observed,
    point_ms: Option<i64>,
) -> Option<i64> {
    if let Some(unfinished) = restore_in_progress(desired, observed) {
        let of_restored_data = |key: &NodeKey| {
            let mark = observed.manifest(key)?.restored?;
            let is_restored = mark.has_completed(unfinished.trigger.as_deref());
            (is_restored && observed.has_data(desired, key)).then_some(mark)
        };
        // The remaining members must get the same keys as those that are done, or may be.
        if let Some(mark) = desired.nodes.keys().find_map(of_restored_data) {
            return mark.max_lease_ttl_s;
        }
        let is_any_unobserved = desired.nodes.keys().any(|key| observed.host(key).is_none());
        if is_any_unobserved && unfinished.max_lease_ttl_s.is_some() {
            return unfinished.max_lease_ttl_s;
        }
    }
    let now_ms = desired.nodes.keys().filter_map(|key| Some(observed.host(key)?.now_ms)).max();
    let age_ms = now_ms.zip(point_ms).map_or(0, |(now, point)| now.saturating_sub(point).max(0));
    Some(age_ms / 1000 + LEASE_MARGIN_S)
}

/// What a restore does to clients, for the plan. `has_age` is whether the time of its data is
/// known.
pub fn describe_effects(desired: &Desired, observed: &Observed, has_age: bool) -> String {
    let minutes = LEASE_MARGIN_S / 60;
    let leases = if max_lease_ttl_s(desired, observed, None).is_none() {
        "An earlier provider version has restored some members with all leases, so locks and \
         leader keys return to their former holders. Before the apply, stop the clients that elect \
         a leader in etcd, such as Patroni, and delete those keys afterwards."
            .to_owned()
    } else {
        let limit = if has_age { "the age of this data plus " } else { "" };
        format!(
            "Leases with a TTL of at most {limit}{minutes} minutes could have expired, and are \
             dropped with their keys, such as locks and leader keys."
        )
    };
    format!(
        "{leases} The revision is raised, so open watches fail with a compaction error. Each \
         backup schedule then takes a backup."
    )
}

fn restore_in_progress(desired: &Desired, observed: &Observed) -> Option<Restored> {
    let trigger = desired.restore.as_ref()?.trigger.clone();
    let restored = observed.restore_marks(desired).into_iter();
    // A recovery from quorum loss has no backup to resume from.
    let mut of_trigger =
        restored.filter(|restored| restored.trigger == trigger && !restored.is_forced_cluster());
    of_trigger.next()
}
