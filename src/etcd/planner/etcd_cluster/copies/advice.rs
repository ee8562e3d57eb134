//! Chooses the copy to recover from, and reports how certain that choice is.

use std::cmp::{Ordering, Reverse};

use formats::terminal::printable;
use formats::{backup::BucketCopy, etcd::quorum::Quorum};

use super::{
    Copies, DataCopy, Place, Revision, history,
    route::{
        self, Instruction,
        Instruction::{Note, Step},
        recover_command,
    },
    unfinished,
};
use crate::{
    etcd_cluster::{
        spec::restore::DiskSource,
        state::{cluster::ClusterState, hosts::unmanaged::nodes_with_orphaned_data},
    },
    name::NodeKey,
};

const RESTORE_GUIDE: &str =
    "To restore one, see \"All hosts are lost\" in the guide \"Disaster recovery\".";

/// The copies of a cluster that has no quorum, and what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice {
    pub copies: Copies,
    pub instructions: Vec<Instruction>,
}

impl Advice {
    /// `buckets` lists backups in addition to those that the hosts have reported.
    pub(crate) fn of(state: &ClusterState<'_>, buckets: &[BucketCopy]) -> Self {
        let copies = Copies::of(state, buckets);
        let instructions = unfinished::instructions(state, &copies)
            .unwrap_or_else(|| instructions(state, &copies));
        Self { copies, instructions }
    }

    /// Renders the advice as the cause and the hint of a diagnostic.
    pub(crate) fn texts(&self) -> (String, String) {
        let list = format!("These copies of the data are known:\n{}", self.copies.lines());
        let ssh = |host: &str| format!("ssh {}", crate::config::shell::quote(host));
        (list, route::render(&self.instructions, "tofu", &ssh))
    }

    /// Renders the advice for a terminal. `cli` is `tofu` or `terraform`, and `ssh` returns the
    /// login for a host.
    pub fn render(&self, cli: &str, ssh: &dyn Fn(&str) -> String) -> String {
        let copies = match self.copies.lines() {
            none if none.is_empty() => "  none".to_owned(),
            lines => lines,
        };
        format!("Copies of the data:\n{copies}\n\n{}", route::render(&self.instructions, cli, ssh))
    }
}

fn instructions(state: &ClusterState<'_>, copies: &Copies) -> Vec<Instruction> {
    let quorum = Quorum::of(state.desired.nodes.len());
    let is_usable = |copy: &&DataCopy| {
        matches!(copy.place, Place::Member(_))
            && copy.incarnation >= Some(copies.current)
            && copy.is_readable()
    };
    let members: Vec<&NodeKey> =
        copies.all.iter().filter(is_usable).filter_map(DataCopy::node).collect();
    if quorum.is_met_by(members.len()) {
        return route::restart(state, &members);
    }
    let mut all = Vec::new();
    let unreachable = route::unreachable(state).into_iter();
    let unreachable: Vec<String> = unreachable.map(|key| state.desired.label(key)).collect();
    if !unreachable.is_empty() {
        let serving = if quorum.is_met_by(unreachable.len()) {
            " Those members may still be serving, behind a network partition."
        } else {
            ""
        };
        all.push(Note(format!(
            "First try to bring back {}, which may have newer data than any other copy.{serving} \
             If a host was rebuilt, its data disk may have survived: verify and record its new \
             host key, and run `doctor` again. Continue only if they are permanently lost, and \
             keep them powered off.",
            unreachable.join(", ")
        )));
    }
    if !nodes_with_orphaned_data(state).is_empty() {
        all.push(Note(
            "An unverified directory has survived a reinstallation of its host. Only its member \
             list shows which cluster it belongs to."
                .to_owned(),
        ));
    }
    all.extend(recovery(state, copies));
    all
}

/// The candidate with the highest rank. Among equals, it is the first.
fn best_copy(copies: &Copies, is_candidate: impl Fn(&DataCopy) -> bool) -> Option<&DataCopy> {
    let candidates = copies.all.iter().rev().filter(|copy| is_candidate(copy));
    candidates.max_by_key(|copy| copies.rank(copy))
}

fn is_candidate_on_host(copy: &DataCopy) -> bool {
    matches!(copy.place, Place::Member(_) | Place::Directory { is_own: true, .. })
        && copy.revision.known().is_some()
        && copy.is_readable()
}

/// The instructions if the `best` copy on a host is unverified, and another one has a different
/// history. Their revisions cannot be compared, so none is chosen.
fn disagreement(
    state: &ClusterState<'_>,
    copies: &Copies,
    best: &DataCopy,
) -> Option<Vec<Instruction>> {
    let is_rival = |copy: &&DataCopy| {
        is_candidate_on_host(copy) && copies.position(copy).0 == copies.position(best).0
    };
    let mut rivals: Vec<&DataCopy> = copies.all.iter().filter(is_rival).collect();
    rivals.sort_by_key(|copy| Reverse(copies.rank(copy)));
    let groups = history::group(&rivals);
    if groups.len() < 2 || best.incarnation.is_some() {
        return None;
    }
    let mut all = vec![Note(
        "The disks disagree: they belong to different histories of the cluster, such as those \
         before and after a recovery. A higher revision does not make one of them newer, so none \
         is chosen."
            .to_owned(),
    )];
    all.push(Step("Find out which history the clients have used last:".to_owned()));
    all.extend(history::describe(&groups).into_iter().map(Instruction::Run));
    all.push(Step(format!(
        "Unmount or rename the directories of the other histories, and run \
         `terraform-provider-etcd doctor {}` again.",
        state.desired.name
    )));
    Some(all)
}

fn recovery(state: &ClusterState<'_>, copies: &Copies) -> Vec<Instruction> {
    let on_host = best_copy(copies, is_candidate_on_host);
    let backup = best_copy(copies, |copy| matches!(copy.place, Place::Bucket(_)));
    if let Some(instructions) = on_host.and_then(|best| disagreement(state, copies, best)) {
        return instructions;
    }
    let is_unread = |copy: &DataCopy| {
        copy.database.is_none() && matches!(copy.place, Place::Member(_) | Place::Directory { .. })
    };
    let name = &state.desired.name;
    if on_host.is_none() && copies.all.iter().any(is_unread) {
        return vec![Note(format!(
            "Run `terraform-provider-etcd doctor {name}` with the full login. It reads and \
             compares these copies, and prints the steps."
        ))];
    }
    let from = |copy: &DataCopy| route::from(state, copies, copy);
    match (on_host, backup) {
        (Some(host), Some(backup)) if needs_backup_revision(copies, host, backup) => {
            let Place::Bucket(bucket) = &backup.place else { return from(host) };
            let revision = host.revision.known().unwrap_or_default();
            let mut all = vec![
                Note(format!(
                    "The latest backup could not be compared with {}, and may be newer. With \
                     credentials that can read the bucket, this command shows its revision:",
                    host.label
                )),
                Instruction::Run(recover_command(name, Some(&bucket.s3))),
                Note(format!(
                    "If that revision is higher than {revision}, in incarnation {}, or a later \
                     incarnation has backups, restore the backup:",
                    copies.position(host).0
                )),
            ];
            all.extend(from(backup));
            all.push(Note(format!("Otherwise, recover from {}", with_caveat(copies, host))));
            all.extend(from(host));
            all
        }
        (None, None) => {
            let deleted = best_copy(copies, |copy| {
                matches!(copy.place, Place::SetAside { is_own: true, .. })
                    && copy.revision.known().is_some()
            });
            let mut all = vec![
                Note("No current copy is known. To list the backups in a bucket, run:".to_owned()),
                Instruction::Run(recover_command(name, None)),
                Note(RESTORE_GUIDE.to_owned()),
            ];
            if let Some(copy) = deleted {
                all.push(Note(format!(
                    "Only if there is no newer backup, recover from {}",
                    with_caveat(copies, copy)
                )));
                all.extend(from(copy));
            }
            all
        }
        _ => {
            let candidates = backup.into_iter().chain(on_host);
            let chosen =
                candidates.max_by_key(|copy| copies.rank(copy)).expect("one of them exists");
            let mut all = vec![Note(verdict(state, copies, chosen))];
            if let Place::Bucket(bucket) = &chosen.place
                && chosen.revision.known().is_none()
            {
                all.push(Instruction::Run(recover_command(name, Some(&bucket.s3))));
            }
            all.extend(from(chosen));
            all
        }
    }
}

/// Whether only the backup's revision could tell which is newer.
fn needs_backup_revision(copies: &Copies, host: &DataCopy, backup: &DataCopy) -> bool {
    backup.revision.known().is_none() && copies.position(host).0 == copies.position(backup).0
}

fn verdict(state: &ClusterState<'_>, copies: &Copies, chosen: &DataCopy) -> String {
    let Comparison { newer, higher, unordered, equal, older } = Comparison::of(copies, chosen);
    let (moved, ahead): (Vec<&DataCopy>, Vec<&DataCopy>) = newer
        .into_iter()
        .chain(higher)
        .partition(|other| matches!(other.place, Place::SetAside { .. }));
    let ahead: Vec<&str> = ahead.iter().map(|other| other.label.as_str()).collect();
    let reason = if !ahead.is_empty() {
        &format!(
            "It is the best copy that is known to be this cluster's and to be readable. Check \
             these first, which have a higher known revision: {}.",
            ahead.join("; ")
        )
    } else if chosen.revision.known().is_none() {
        "No host has readable data of the current incarnation. The backup's revision could not be \
         read, so check it with the command below before you start."
    } else if !unordered.is_empty() {
        "No current copy has a higher known revision. That proves no order, because \"or later\" \
         is only a lower bound."
    } else if !equal.is_empty() {
        "No other current copy that can be read is newer."
    } else if !older.is_empty() {
        "It is newer than every other current copy that can be read."
    } else {
        "It is the only current copy that can be read."
    };
    let mut sentences = vec![format!("Recover from {}. {reason}", chosen.label)];
    sentences.extend(uncompared_backups(state, copies));
    sentences.extend(caveat(copies, chosen));
    let moved = best_copy(copies, |copy| moved.contains(&copy));
    if let Some(moved) = moved
        && let Some(key) = moved.node()
    {
        let source = DiskSource { key: key.clone(), revision: moved.revision.known() };
        sentences.push(format!(
            "A directory that was moved aside on node {key} may be newer, unless it predates an \
             earlier restore. To recover from it, once no host has the cluster, use from = \
             \"{source}\" instead."
        ));
    }
    sentences.join(" ")
}

/// A sentence that reports that no backup was compared, if the list has none. Either no backup
/// exists, or no bucket could be queried.
pub(crate) fn uncompared_backups(state: &ClusterState<'_>, copies: &Copies) -> Option<String> {
    let has_backup = copies.all.iter().any(|copy| matches!(copy.place, Place::Bucket(_)));
    let command = recover_command(&state.desired.name, None);
    (!has_backup)
        .then(|| format!("No backup was compared with it: `{command}` lists their revisions."))
}

fn with_caveat(copies: &Copies, copy: &DataCopy) -> String {
    match caveat(copies, copy) {
        Some(caveat) => format!("{}. {caveat}", copy.label),
        None => format!("{}:", copy.label),
    }
}

/// The other copies that could have writes of this cluster, relative to a chosen one. Every
/// sentence about their order comes from here. An unreachable host is reported anyway.
#[derive(Default)]
struct Comparison<'a> {
    /// Proven to have writes that the chosen copy lacks.
    newer: Vec<&'a DataCopy>,
    /// Not proven to, but with a higher known revision.
    higher: Vec<&'a DataCopy>,
    unordered: Vec<&'a DataCopy>,
    equal: Vec<&'a DataCopy>,
    older: Vec<&'a DataCopy>,
}

impl<'a> Comparison<'a> {
    fn of(copies: &'a Copies, chosen: &DataCopy) -> Self {
        let mut comparison = Self::default();
        for other in copies.all.iter().filter(|other| *other != chosen) {
            let is_higher = other.revision.known().is_some()
                && copies.position(other) > copies.position(chosen);
            let group = match (&other.place, chosen.proven_order(other)) {
                (Place::Unreachable(_) | Place::SetAside { is_own: false, .. }, _) => continue,
                (_, Some(Ordering::Greater)) => &mut comparison.older,
                (_, Some(_)) => &mut comparison.equal,
                _ if other.proven_order(chosen) == Some(Ordering::Greater) => &mut comparison.newer,
                _ if is_higher => &mut comparison.higher,
                (Place::SetAside { .. }, _) => continue,
                _ => &mut comparison.unordered,
            };
            group.push(other);
        }
        comparison
    }
}

/// The risk of recovering from a copy, regardless of the other copies.
fn caveat(copies: &Copies, chosen: &DataCopy) -> Option<String> {
    match (&chosen.place, chosen.incarnation) {
        (Place::Directory { is_own: false, .. } | Place::SetAside { is_own: false, .. }, _) => {
            Some(
                "Its members are not this cluster's nodes, so it may be another cluster's data."
                    .to_owned(),
            )
        }
        (Place::Selected | Place::Bucket(_), _) => None,
        (_, None) if copies.current > 1 => Some(
            "This cluster has been recovered before, and that directory may predate the recovery, \
             whatever its revision."
                .to_owned(),
        ),
        (_, Some(number)) if number < copies.current => {
            Some("It lacks every write since the cluster's last recovery.".to_owned())
        }
        _ => None,
    }
}

/// The summary and the detail of a warning about a recovery from `chosen`, unless that copy is
/// proven to have all writes.
pub(crate) fn recovery_warning(
    copies: &Copies,
    chosen: &DataCopy,
) -> Option<(&'static str, String)> {
    let Comparison { newer, higher, unordered, .. } = Comparison::of(copies, chosen);
    let caveat = caveat(copies, chosen);
    let summary = match (&newer[..], &higher[..]) {
        ([_, ..], _) => "another copy of the data is newer",
        (_, [_, ..]) => "another copy of the data may be newer",
        _ if unordered.iter().any(|other| matches!(other.revision, Revision::Unknown(_))) => {
            "a copy of the data could not be compared"
        }
        _ if unordered.is_empty() && caveat.is_none() => return None,
        _ => "the order of the copies is not proven",
    };
    let line = |copy: &DataCopy| format!("\n  {}", printable(&copy.to_string()));
    let mut paragraphs = vec![format!("The recovery uses{}", line(chosen))];
    paragraphs.extend(caveat);
    for (group, heading) in [
        (newer, "These are newer, and their later writes will be missing"),
        (higher, "These have a higher known revision, and may be newer"),
        (unordered, "These could not be compared, because only an exact revision proves an order"),
    ] {
        if !group.is_empty() {
            let lines: String = group.into_iter().map(line).collect();
            paragraphs.push(format!("{heading}:{lines}"));
        }
    }
    Some((summary, paragraphs.join("\n")))
}
