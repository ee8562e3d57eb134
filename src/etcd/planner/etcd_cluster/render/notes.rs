//! What steps record in the manifests on hosts.

use std::collections::BTreeMap;

use formats::etcd::quorum::Quorum;

use crate::{
    etcd_cluster::{
        change::Desired,
        render::files::{InitialState, fingerprint},
        spec::restore::Restored,
        state::{
            cluster::ClusterState,
            inputs::{
                manifest::{Manifest, NotedFields},
                origin::Origin,
            },
        },
    },
    name::NodeKey,
    observation::observed::Observed,
};

/// What a step records on a host about its member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// No change.
    Nothing,
    /// The member needs a restart, regardless of its files.
    NeedsRestart,
    /// The member of a new cluster has its files. A boot can start it with them before a step does.
    Prepared,
    /// The member starts with its current files.
    Started,
    /// The cluster has reached quorum for the first time.
    Bootstrapped,
    /// The member is restored from a backup.
    Restored(Restored),
    /// The previous tool runs the member until it is taken over.
    Found(Origin),
    /// The data is now in the configured directories.
    Relocated,
    /// The previous tool's unit is stopped next. From then on, every apply continues the takeover.
    TakenOver,
}

impl Note {
    /// What a step records when it writes the files of a member that needs no restart for them.
    pub fn of_written_files(state: &ClusterState<'_>, key: &NodeKey) -> Self {
        let has_run = state.is_bootstrapped() || state.is_up(key) || state.has_data(key);
        if has_run { Self::Nothing } else { Self::Prepared }
    }
}

/// The latest record on each host, limited to the fields that steps change.
#[derive(Clone, Debug, Default)]
pub struct Notes {
    noted: BTreeMap<NodeKey, NotedFields>,
    /// No healthy member has returned the member list. No member can join then, so one that starts
    /// has its own data.
    lacks_member_list: bool,
}

impl Notes {
    /// Loads the records from an observation.
    pub fn take(&mut self, observed: &Observed) {
        let healthy = observed.hosts.keys().filter(|key| observed.is_healthy(key));
        self.lacks_member_list =
            healthy.filter_map(|key| observed.member(key)).all(|etcd| etcd.members.is_empty());
        for key in observed.hosts.keys() {
            if let Some(manifest) = observed.manifest(key) {
                self.noted.insert(key.clone(), manifest.noted());
            }
        }
    }

    /// The manifest to write next on the host of a node.
    pub fn manifest(&self, desired: &Desired, key: &NodeKey, note: Note) -> Manifest {
        let mut noted = self.noted.get(key).cloned().unwrap_or_default();
        let incarnations = self.noted.values().filter_map(|other| other.incarnation);
        let incarnation = incarnations.fold(desired.incarnation, u32::max);
        noted.incarnation = Some(incarnation);
        // A host that is restored or rejoins may become the only one left, so it must know that the
        // cluster exists.
        if matches!(note, Note::Started | Note::Restored(_)) {
            noted.bootstrapped |= self.is_bootstrapped();
        }
        let completed = noted.restored.clone().filter(|mark| mark.is_done);
        match note {
            Note::Nothing => {}
            Note::NeedsRestart => noted.started_with.clear(),
            Note::Prepared => {
                noted.awaits_first_start |= noted.started_with.is_empty();
                record_options(&mut noted, desired, key);
            }
            Note::Started => {
                noted.awaits_first_start = false;
                record_options(&mut noted, desired, key);
                noted.former_origin = noted.origin.take().or(noted.former_origin);
                noted.restored = self.restored_at_start(desired, noted.restored);
            }
            Note::Bootstrapped => {
                noted.bootstrapped = true;
                noted.awaits_first_start = false;
            }
            Note::Restored(restored) => {
                // The incarnation rises only once the recovery is done: if the member never forces
                // a new cluster, the others are not lost.
                if restored.is_forced_cluster()
                    && restored.is_done
                    && noted.restored.as_ref() != Some(&restored)
                {
                    noted.incarnation = Some(incarnation.saturating_add(1));
                }
                noted.restored = Some(restored);
            }
            Note::Found(origin) => noted.origin = Some(origin),
            Note::Relocated => noted.disks = None,
            Note::TakenOver => {
                noted.bootstrapped = true;
                if let Some(origin) = &mut noted.origin {
                    origin.is_untouched = false;
                }
            }
        }
        let current = noted.restored.as_ref().and_then(|mark| mark.trigger.as_ref());
        let replaced = completed.and_then(|mark| mark.trigger);
        let inherited = desired.change.predecessor.iter().flat_map(|lost| &lost.used_triggers);
        let earlier = replaced.into_iter().chain(inherited.cloned());
        noted.earlier_triggers.extend(earlier.filter(|trigger| Some(trigger) != current));
        // A new host may become the only one left, so it learns them from the others.
        let known = self.noted.values().flat_map(|other| &other.earlier_triggers);
        noted.earlier_triggers.extend(known.cloned());
        Manifest::new(desired, key, &noted)
    }

    /// The restore that a member's data comes from when it starts. `own` is the mark on its host.
    fn restored_at_start(&self, desired: &Desired, own: Option<Restored>) -> Option<Restored> {
        // No member starts during a restore from a backup, so an unfinished mark is from a
        // superseded restore.
        let own = own.filter(|mark| mark.is_done || mark.is_forced_cluster());
        // A joining member gets the restored data from the others. It needs their mark, or the
        // restore would be repeated once they have all been replaced.
        let marks = self.noted.values().filter_map(|other| other.restored.as_ref());
        // On older data, the mark would hide a missed restore, or look like a split brain.
        let mut done = marks.filter(|mark| mark.is_done && !self.lacks_member_list);
        let is_configured = |mark: &&Restored| {
            mark.trigger.is_some() && mark.trigger.as_deref() == desired.restore_trigger()
        };
        let configured = done.clone().find(is_configured).cloned();
        configured.or(own).or_else(|| done.next().cloned())
    }

    /// The member that another tool runs on the host of a node.
    pub fn origin(&self, key: &NodeKey) -> Option<&Origin> {
        self.noted.get(key)?.origin.as_ref()
    }

    /// Remembers a manifest that was written to a host.
    pub fn wrote(&mut self, key: &NodeKey, manifest: &Manifest) {
        self.noted.insert(key.clone(), manifest.noted());
    }

    /// Whether the cluster has ever had quorum.
    pub fn is_bootstrapped(&self) -> bool {
        self.noted.values().any(|noted| noted.bootstrapped)
    }

    /// Whether applies have started a quorum of the members, with or without success.
    pub fn has_started_quorum(&self, desired: &Desired) -> bool {
        let started = self.noted.values();
        let started =
            started.filter(|noted| !noted.started_with.is_empty() && !noted.awaits_first_start);
        Quorum::of(desired.nodes.len()).is_met_by(started.count())
    }

    /// The `initial-cluster-state` to render files with.
    pub fn phase(&self) -> InitialState {
        if self.is_bootstrapped() { InitialState::Existing } else { InitialState::New }
    }
}

/// Records the options with which the member runs after its next start.
fn record_options(noted: &mut NotedFields, desired: &Desired, key: &NodeKey) {
    noted.started_with = fingerprint(desired, key, &desired.nodes[key]);
    // An action restarts a member with the files that it has.
    if desired.change.operation.is_none() {
        noted.checks_revocation = desired.checks_revocation;
    }
    noted.restart_trigger.clone_from(&desired.restart_trigger);
}
