//! What steps record in the manifests on hosts.

use std::collections::BTreeMap;

use crate::{
    etcd_cluster::{
        change::Desired,
        render::files::{InitialState, fingerprint},
        spec::restore::Restored,
        state::{
            manifest::{Manifest, Noted},
            origin::Origin,
        },
    },
    name::NodeKey,
    observation::observed::Observed,
};

/// What a step lets a host write down about its member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// What it knew before.
    Nothing,
    /// The member owes a restart, whatever its files say.
    OwesRestart,
    /// It starts with what its files say now.
    Started,
    /// The cluster had its first quorum.
    Bootstrapped,
    /// It gets the data of a backup.
    Restored(Restored),
    /// Another tool runs it until it is taken over.
    Found(Origin),
    /// Its data is where the configuration says from now on.
    Relocated,
    /// That tool's unit is stopped next. From then on every apply goes on with the takeover.
    TakenOver,
}

/// What hosts have written down last, as far as steps change it.
#[derive(Clone, Debug, Default)]
pub struct Notes(BTreeMap<NodeKey, Noted>);

impl Notes {
    /// Takes over what hosts were seen with.
    pub fn take(&mut self, observed: &Observed) {
        for key in observed.hosts.keys() {
            if let Some(manifest) = observed.manifest(key) {
                self.0.insert(key.clone(), manifest.noted());
            }
        }
    }

    /// What the host of a node writes down next.
    pub fn manifest(&self, desired: &Desired, key: &NodeKey, note: Note) -> Manifest {
        let mut noted = self.0.get(key).cloned().unwrap_or_default();
        match note {
            Note::Nothing => {}
            Note::OwesRestart => noted.started_with.clear(),
            Note::Started => {
                noted.started_with = fingerprint(desired, key, &desired.nodes[key]);
                noted.restart_trigger.clone_from(&desired.restart_trigger);
                noted.former_origin = noted.origin.take().or(noted.former_origin);
                noted.restored = self.restored_at_start(desired, noted.restored);
            }
            Note::Bootstrapped => noted.bootstrapped = true,
            Note::Restored(restored) => noted.restored = Some(restored),
            Note::Found(origin) => noted.origin = Some(origin),
            Note::Relocated => noted.disks = None,
            Note::TakenOver => {
                noted.bootstrapped = true;
                if let Some(origin) = &mut noted.origin {
                    origin.is_untouched = false;
                }
            }
        }
        Manifest::new(desired, key, &noted)
    }

    /// The restore that the data of a member is from when it is started; `own` is what its host had written down.
    fn restored_at_start(&self, desired: &Desired, own: Option<Restored>) -> Option<Restored> {
        // No member is started in the middle of a restore from a backup: such a mark is of one that was replaced.
        let own = own.filter(|mark| mark.is_done || mark.is_of_survivor());
        // A member that joins has the data of the others. If they all go one day, it must not be replaced again.
        let marks = self.0.values().filter_map(|other| other.restored.as_ref());
        let mut done = marks.filter(|mark| mark.is_done);
        let is_wanted = |mark: &&Restored| {
            mark.trigger.is_some() && mark.trigger.as_deref() == desired.restore_trigger()
        };
        let wanted = done.clone().find(is_wanted).cloned();
        wanted.or(own).or_else(|| done.next().cloned())
    }

    /// The member that another tool runs on the host of a node.
    pub fn origin(&self, key: &NodeKey) -> Option<&Origin> {
        self.0.get(key)?.origin.as_ref()
    }

    /// Remembers what a host has written down.
    pub fn wrote(&mut self, key: &NodeKey, manifest: &Manifest) {
        self.0.insert(key.clone(), manifest.noted());
    }

    /// Whether the cluster had its first quorum.
    pub fn is_bootstrapped(&self) -> bool {
        self.0.values().any(|noted| noted.bootstrapped)
    }

    /// What files are written for.
    pub fn phase(&self) -> InitialState {
        if self.is_bootstrapped() {
            InitialState::Existing
        } else {
            InitialState::New
        }
    }
}
