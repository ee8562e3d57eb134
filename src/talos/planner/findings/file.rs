//! Findings about image files on Proxmox storages.

use std::collections::BTreeMap;

use planning::fact::Fact;

use super::{Finding, describe_other_build, diagnostic};
use crate::{
    config::{Common, ProxmoxConfig},
    desired::{Desired, StorageTarget, Transfer},
    file::Bytes,
    observed::{Absent, Observed, ObservedStorage},
    recorded::RecordedFile,
    step::{FilePlace, Step, listed},
};

/// Compares the files on one storage with the desired image.
pub(super) fn files(
    desired: &Desired,
    observed: &Observed,
    index: usize,
    target: &StorageTarget,
    found: &mut Vec<Finding>,
) {
    let facts = |node: &String| observed.storage(&target.storage, node);
    let absent = |node: &String| facts(node).and_then(|fact| fact.known()?.absent);
    let missing: Vec<Finding> = target
        .nodes
        .iter()
        .filter_map(|node| Some(not_found(index, target, node, absent(node)?)))
        .collect();
    if !missing.is_empty() {
        found.extend(missing);
        return;
    }
    let shared = target.nodes.iter().find_map(|node| match facts(node) {
        Some(Fact::Known(actual)) if actual.is_shared => Some((node, actual)),
        _ => None,
    });
    let place = |nodes: Vec<String>, is_shared| FilePlace {
        storage: target.storage.clone(),
        nodes,
        is_shared,
        volume: desired.volume(),
        bytes: observed.bytes(desired),
    };
    if let Some((first, actual)) = shared {
        // A shared storage is written once, through a reachable node.
        let others = target.nodes.iter().filter(|node| *node != first);
        let nodes = std::iter::once(first).chain(others).cloned().collect();
        let at = place(nodes, true);
        found.extend(compare_file(desired, observed, index, target, &at, actual));
        let known = recorded_file(desired, observed, &target.storage, first);
        let known = known.filter(|file| is_current(desired, observed, file));
        let mut unreachable = Unreachable::default();
        for node in &target.nodes {
            // A node that has seen the file before is only temporarily unreachable.
            let was_served = known.is_some_and(|file| file.seen_from.contains(node));
            if !was_served && let Some(Fact::Unknown(reason)) = facts(node) {
                unreachable.add(true, reason, node);
            }
        }
        found.extend(unreachable.findings(index, target));
        return;
    }
    let mut unobserved = Vec::new();
    let mut unreachable = Unreachable::default();
    for node in &target.nodes {
        match facts(node) {
            Some(Fact::Known(actual)) => {
                let at = place(vec![node.clone()], false);
                found.extend(compare_file(desired, observed, index, target, &at, actual));
            }
            Some(Fact::Unknown(reason)) => {
                let has_image = recorded_file(desired, observed, &target.storage, node)
                    .is_some_and(|file| is_current(desired, observed, file));
                // A missing privilege is not an outage, so waiting would not help.
                match observed.missing_privileges(&target.storage, node) {
                    Some(missing_privileges) if !has_image => {
                        found.push(missing_privilege(index, target, missing_privileges));
                    }
                    _ => unreachable.add(has_image, reason, node),
                }
            }
            None => unobserved.push(node.clone()),
        }
    }
    found.extend(unreachable.findings(index, target));
    found.extend(plan_from_record(desired, observed, target, unobserved, |nodes| {
        place(nodes, false)
    }));
}

/// Plans for the nodes that were not observed, by trusting the record.
fn plan_from_record(
    desired: &Desired,
    observed: &Observed,
    target: &StorageTarget,
    mut unobserved: Vec<String>,
    place: impl Fn(Vec<String>) -> FilePlace,
) -> Option<Finding> {
    unobserved.retain(|node| {
        recorded_file(desired, observed, &target.storage, node)
            .is_none_or(|file| !is_current(desired, observed, file))
    });
    let first = unobserved.first()?;
    let other = recorded_file(desired, observed, &target.storage, first);
    if let Some(other) = other
        && !desired.overwrite
        && !(other.is_owned && other.content == desired.content())
    {
        return Some(name_conflict(desired, target, &other.node));
    }
    let replaces = other.is_some();
    Some(Finding::step(transfer_step(target, place(unobserved), replaces)))
}

/// Whether a recorded file has the desired content and the same checksum as the other destinations.
fn is_current(desired: &Desired, observed: &Observed, file: &RecordedFile) -> bool {
    let expected = observed.bytes(desired);
    let is_same = expected.is_none_or(|bytes| bytes.sha256 == file.bytes.sha256);
    file.content == desired.content() && is_same
}

/// Unreachable nodes of a storage, grouped by whether they are recorded as having the image and by
/// the reason, so that each reason is reported once.
#[derive(Default)]
struct Unreachable<'a>(BTreeMap<(bool, &'a str), Vec<String>>);

impl<'a> Unreachable<'a> {
    fn add(&mut self, has_image: bool, reason: &'a str, node: &str) {
        let nodes = self.0.entry((has_image, reason)).or_default();
        nodes.push(node.to_owned());
    }

    fn findings(self, index: usize, target: &StorageTarget) -> Vec<Finding> {
        let groups = self.0.into_iter().map(|((has_image, reason), nodes)| {
            let storage = &target.storage;
            let nodes = listed(&nodes);
            let sentence = format!("storage {storage} on {nodes} is unreachable: {reason}");
            if has_image {
                Finding::outage(sentence).affecting_status()
            } else {
                Finding::waits(ProxmoxConfig::path(index, ProxmoxConfig::STORAGE), sentence)
            }
        });
        groups.collect()
    }
}

fn missing_privilege(index: usize, target: &StorageTarget, missing_privileges: &str) -> Finding {
    let storage = &target.storage;
    Finding::error(
        ProxmoxConfig::path(index, ProxmoxConfig::STORAGE),
        "Missing Proxmox privilege",
        format!(
            "Cannot write the image to storage {storage}: the provider's Proxmox user lacks \
             {missing_privileges}. Grant it to the user, and also to the API token if the token \
             uses privilege separation. If the same apply grants it, reference the storage name \
             from that resource to defer this check until apply."
        ),
    )
}

fn not_found(index: usize, target: &StorageTarget, node: &str, absent: Absent) -> Finding {
    let storage = &target.storage;
    match absent {
        Absent::Storage => Finding::error(
            ProxmoxConfig::path(index, ProxmoxConfig::STORAGE),
            "Storage not found",
            format!(
                "The Proxmox cluster has no storage {storage}. Run pvesm status to list its \
                 storages. If the same apply creates the storage, reference its name from that \
                 resource to defer this check until apply."
            ),
        ),
        Absent::Node => Finding::error(
            ProxmoxConfig::path(index, ProxmoxConfig::NODES),
            "Node not found",
            format!("The Proxmox cluster has no node {node}. Run pvecm nodes to list its nodes."),
        ),
        Absent::StorageOnNode => Finding::error(
            ProxmoxConfig::path(index, ProxmoxConfig::NODES),
            "Storage not available on the node",
            format!(
                "Storage {storage} is disabled or restricted to nodes other than {node}, so \
                 guests on {node} could not boot from it. Check its nodes and disable options in \
                 /etc/pve/storage.cfg."
            ),
        ),
    }
}

fn recorded_file<'a>(
    desired: &Desired,
    observed: &'a Observed,
    storage: &str,
    node: &str,
) -> Option<&'a RecordedFile> {
    observed.recorded.file(storage, node, &desired.volume())
}

fn transfer_step(target: &StorageTarget, place: FilePlace, replaces: bool) -> Step {
    match target.transfer {
        Transfer::Upload => Step::Upload { place, replaces },
        Transfer::Download => Step::DownloadByNode { place, replaces },
    }
}

fn name_conflict(desired: &Desired, target: &StorageTarget, node: &str) -> Finding {
    Finding::error(
        Common::FILE_NAME,
        "File name already in use",
        format!(
            "{node} already has {}:{} with different content, and VMs may boot from it. Remove \
             file_name to get a default name that includes the image ID, choose another name, or \
             set overwrite = true.",
            target.storage,
            desired.volume()
        ),
    )
}

/// Compares one file, on a node-local or shared storage, with the desired image.
fn compare_file(
    desired: &Desired,
    observed: &Observed,
    index: usize,
    target: &StorageTarget,
    place: &FilePlace,
    actual: &ObservedStorage,
) -> Option<Finding> {
    let node = &place.nodes[0];
    let volid = place.volid();
    let label = if place.is_shared { format!("{} (shared)", place.storage) } else { node.clone() };
    let recorded = recorded_file(desired, observed, &place.storage, node);
    let same = recorded.filter(|file| file.content == desired.content());
    let size = actual.files.get(&place.volume).copied();
    let write = |replaces| {
        check_writable(desired, observed, index, target, place, actual)
            .unwrap_or_else(|| Finding::step(transfer_step(target, place.clone(), replaces)))
    };
    // An adopted file is replaced only with `overwrite`.
    let replace = |is_owned| {
        if is_owned || desired.overwrite {
            write(true)
        } else {
            name_conflict(desired, target, node)
        }
    };
    match (size, same, recorded) {
        (Some(size), Some(same), _) if size == same.bytes.size_bytes => {
            if is_current(desired, observed, same) {
                return None;
            }
            let sentence = describe_other_build(
                &format!("{label}: {volid}"),
                &same.bytes,
                place.bytes.as_ref(),
            );
            Some(replace(same.is_owned).with_drift(sentence))
        }
        (Some(size), Some(same), _) => {
            let sentence =
                format!("{label}: {volid} has {size} bytes instead of {}", same.bytes.size_bytes);
            Some(replace(same.is_owned).with_drift(sentence))
        }
        (None, Some(_), _) => Some(write(false).with_drift(format!("{label}: {volid} is missing"))),
        (Some(_), None, _) if desired.overwrite => Some(write(true)),
        // This resource recorded a file of this name with different content.
        (Some(_), None, Some(_)) => Some(name_conflict(desired, target, node)),
        (Some(size), None, None) if observed.unfinished_uploads.contains(&place.key()) => Some(
            adopt_interrupted(observed.bytes(desired).as_ref(), place, size)
                .unwrap_or_else(|| write(true)),
        ),
        (Some(size), None, None) => Some(unmanaged(desired, observed, target, place, size)),
        (None, None, _) => Some(write(false)),
    }
}

/// Adopts a file from an interrupted run if it is complete. Returns `None` if it is truncated.
fn adopt_interrupted(known: Option<&Bytes>, place: &FilePlace, size: u64) -> Option<Finding> {
    known
        .is_none_or(|bytes| bytes.size_bytes == size)
        .then(|| Finding::step(Step::AdoptFile(place.clone())))
}

/// Handles an unmanaged file that has the desired name.
fn unmanaged(
    desired: &Desired,
    observed: &Observed,
    target: &StorageTarget,
    place: &FilePlace,
    size: u64,
) -> Finding {
    if target.transfer == Transfer::Download {
        // Proxmox verifies the existing file against the checksum and fails on a mismatch.
        return Finding::step(transfer_step(target, place.clone(), false));
    }
    let known = observed.bytes(desired);
    if known.as_ref().is_some_and(|bytes| bytes.size_bytes != size) {
        return name_conflict(desired, target, &place.nodes[0]);
    }
    if observed.recorded.is_imported(place, &place.nodes[0]) {
        return Finding::step(Step::AdoptFile(place.clone()));
    }
    let detail = format!(
        "{} on {} was not written by this resource. Proxmox reports only the size of a file, so \
         if the size matches, the file is adopted as the image and is kept on destroy. To be \
         certain of its content, delete it, set overwrite = true, or set transfer = \"download\", \
         which compares checksums.",
        place.volid(),
        listed(&place.nodes)
    );
    Finding {
        steps: vec![Step::AdoptFile(place.clone())],
        warning: Some(diagnostic(false, Common::FILE_NAME, "File already exists", detail)),
        ..Finding::default()
    }
}

/// Storage types that cannot hold files (`content` in `plugindata` of pve-storage's plugins).
const DISK_ONLY_STORAGE_TYPES: [&str; 7] =
    ["iscsi", "iscsidirect", "lvm", "lvmthin", "rbd", "zfs", "zfspool"];

/// Checks the content types, privileges and free space that a write needs.
fn check_writable(
    desired: &Desired,
    observed: &Observed,
    index: usize,
    target: &StorageTarget,
    place: &FilePlace,
    actual: &ObservedStorage,
) -> Option<Finding> {
    let kind = desired.content_kind();
    let at = ProxmoxConfig::path(index, ProxmoxConfig::STORAGE);
    let on = if place.is_shared { String::new() } else { format!(" on {}", place.nodes[0]) };
    if !actual.content.is_empty() && !actual.content.iter().any(|known| known == kind.as_str()) {
        return Some(Finding::error(
            at,
            "Storage does not support this content type",
            format!(
                "Storage {}{on} allows content {}, but {} needs \"{kind}\". {}",
                place.storage,
                actual.content.join(","),
                desired.file_name,
                if DISK_ONLY_STORAGE_TYPES.contains(&actual.kind.as_str()) {
                    format!(
                        "A storage of type {} holds only VM disks. Use a file-based storage \
                         (directory, NFS, CIFS, CephFS or Btrfs).",
                        actual.kind
                    )
                } else {
                    format!(
                        "Enable it with: pvesm set {} --content {},{kind}",
                        place.storage,
                        actual.content.join(",")
                    )
                }
            ),
        ));
    }
    if let Some(missing_privileges) = observed.missing_privileges(&place.storage, &place.nodes[0]) {
        return Some(missing_privilege(index, target, missing_privileges));
    }
    let needed = observed.bytes(desired)?.size_bytes;
    let freed = actual.files.get(&place.volume).copied().unwrap_or_default();
    let available = actual.available_bytes?.saturating_add(freed);
    (available < needed).then(|| {
        Finding::error(
            at,
            "Not enough space on the storage",
            format!(
                "Storage {}{on} has {available} bytes free, but the image needs {needed}.",
                place.storage
            ),
        )
    })
}
