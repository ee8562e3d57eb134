//! How a configuration differs from the previous one.

pub(crate) mod ca_rotation;
pub(crate) mod diff;
pub(crate) mod former;
pub(crate) mod nodes;
pub(crate) mod operation;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{Deref, DerefMut},
};

use model::Diagnostics;
use semver::Version;

pub use self::{
    ca_rotation::{Overlap, QuorumExceptions},
    former::{Former, FormerPlace},
    operation::Operation,
};
use crate::{
    backup::Lineage,
    etcd_cluster::spec::{
        Spec,
        config::Config,
        trust::{Trust, roots_path},
    },
    name::NodeKey,
    pki::{issuer::Issuer, trusted_roots::Roots},
    release::checksums::Archives,
};

/// The target of the next plan: a [`Spec`], and the [`Change`] that leads to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Desired {
    /// What is configured. Its fields are also reachable through `Deref`.
    pub spec: Spec,
    /// In a creation, only `predecessor` is set. The change is empty for a cluster that is only
    /// inspected.
    pub change: Change,
}

/// How a [`Spec`] differs from the one that was applied last, and how far the apply has come.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is independent of the others")]
pub struct Change {
    /// Members that the configuration no longer has, or has on another machine.
    pub former: Vec<Former>,
    /// Nodes that the previous configuration did not have.
    pub new_nodes: Vec<NodeKey>,
    /// Previous addresses of members that get other ports, addresses or names on their machines.
    pub former_places: BTreeMap<NodeKey, FormerPlace>,
    /// The previous CA, if the change rotates it.
    pub former_issuer: Option<Issuer>,
    /// `version` has a lower minor version than before.
    pub is_downgrade: bool,
    /// The previous `version`, if the minor version changes.
    pub former_version: Option<Version>,
    /// `trusted_roots` has changed.
    pub has_new_roots: bool,
    /// `renew_trigger` has changed.
    pub is_renewed: bool,
    /// `restart_trigger` has changed.
    pub is_restart_requested: bool,
    /// Whether members are restarted to make them check for revoked certificates. `None` leaves it
    /// to the state of the cluster.
    pub restarts_for_revocation: Option<bool>,
    /// The nodes of each revocation that this apply has performed.
    pub attempted_revocations: Vec<Vec<NodeKey>>,
    /// `take_over` was removed, so members give up the certificates of the previous tool.
    pub ends_takeover: bool,
    /// A changed setting only takes effect under this provider's units, so adopted members
    /// converge.
    pub forces_convergence: bool,
    /// `clients_moved` is set for the first time, so the old members are removed.
    pub is_cutover: bool,
    /// The cluster is destroyed while the old members remain, so its members leave their member
    /// list.
    pub is_withdrawal: bool,
    /// The state has the restore trigger already, whatever hosts that joined since have recorded.
    pub is_restore_applied: bool,
    /// Restored members start without comparing their hashes, because the apply does that.
    pub(crate) skips_initial_check: bool,
    /// Fingerprints of the certificates that the change replaces.
    pub replaced: BTreeSet<String>,
    /// The configured version, while the spec has an intermediate one.
    pub final_version: Option<Version>,
    /// Both CAs, during the stages of a rotation in which members trust both.
    pub overlap: Option<Overlap>,
    /// Quorum exceptions allowed during a CA rotation.
    pub exceptions: Option<QuorumExceptions>,
    /// The operation of an action, which is then the only work.
    pub operation: Option<Operation>,
    /// The nodes on which this run has completed that operation.
    pub completed_nodes: BTreeSet<NodeKey>,
    /// The lost cluster that a creation recovers.
    pub predecessor: Option<Predecessor>,
    /// Whether the members, or anything that they run with, differ from the previous ones.
    pub alters_members: bool,
    /// The record of the unfinished creation that this update resumes. It stands in for the state,
    /// so the hosts keep it, and their journals, until the update has succeeded.
    pub unsaved_record: Option<String>,
}

/// What the state knows about a lost cluster. It is empty without a state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Predecessor {
    /// The lineage selects the data and the users to restore, in the plan and in every step.
    pub lineage: Lineage,
    /// The hosts of the lost cluster.
    pub hosts: Vec<String>,
    /// The peer URLs of its members.
    pub peer_urls: Vec<String>,
    /// The triggers of its completed restores.
    pub used_triggers: BTreeSet<String>,
}

impl Deref for Desired {
    type Target = Spec;

    fn deref(&self) -> &Spec {
        &self.spec
    }
}

impl DerefMut for Desired {
    fn deref_mut(&mut self) -> &mut Spec {
        &mut self.spec
    }
}

impl Desired {
    /// Validates a configuration. Returns `None` if `diagnostics` has an error afterwards.
    pub fn read(
        config: &Config,
        issuer: Issuer,
        trusted_roots: Roots,
        archives: &Archives,
        diagnostics: &mut Diagnostics,
    ) -> Option<Self> {
        let spec = Spec::read(config, issuer, trusted_roots, archives, diagnostics)?;
        Some(Self { spec, change: Change::default() })
    }

    /// Returns an edited copy.
    #[must_use]
    pub fn with(&self, edit: impl FnOnce(&mut Self)) -> Self {
        let mut copy = self.clone();
        edit(&mut copy);
        copy
    }

    /// Copies the incarnation and `restored_from` from `before`. The plan of a restore leaves them
    /// unknown, or has pinned them to the next backup.
    pub(crate) fn with_lineage_of(mut self, before: &Self) -> Self {
        self.incarnation = before.incarnation;
        self.restored_from.clone_from(&before.restored_from);
        self
    }

    /// A node's name in messages: `node 1 (10.0.1.10)`.
    pub fn label(&self, key: &NodeKey) -> String {
        self.nodes
            .get(key)
            .map_or_else(|| format!("node {key}"), |node| format!("node {key} ({})", node.host))
    }

    /// Whether the member list may contain the members of a cluster that this one has joined. The
    /// state has `clients_moved` only after the last of them was removed.
    pub fn is_migrating(&self) -> bool {
        self.migration.joins() && (!self.migration.are_clients_moved || self.change.is_cutover)
    }

    /// Whether adopted members move to this provider's units now.
    pub fn converges(&self) -> bool {
        self.adoption.converges || self.change.forces_convergence
    }

    /// Whether the configuration has a `restore` block whose trigger the state does not have yet.
    pub(crate) fn has_new_restore(&self) -> bool {
        self.restore.is_some() && !self.change.is_restore_applied
    }

    /// Path of the root certificates that the members trust.
    pub fn trusted_path(&self) -> String {
        match (&self.change.overlap, self.trust) {
            (Some(overlap), _) => overlap.path(),
            (None, Trust::Issuer) => {
                self.trusted_roots.path(&self.name).unwrap_or_else(|| self.issuer.root_path())
            }
            (None, Trust::PreviousTool | Trust::Both) => roots_path(&self.name),
        }
    }

    /// Path of the roots that the helper verifies its member with. New `trusted_roots` are not yet
    /// on the host when their change starts.
    pub fn verification_path(&self) -> String {
        if self.change.has_new_roots && self.change.overlap.is_none() {
            self.issuer.root_path()
        } else {
            self.trusted_path()
        }
    }

    /// Whether this change replaces the cluster's data with a backup.
    pub(crate) fn restores_backup(&self) -> bool {
        let restore = self.restore.as_ref();
        restore.is_some_and(|restore| {
            restore.trigger.is_some()
                && !self.change.is_restore_applied
                && restore.source_member().is_none()
        })
    }

    /// Whether a CA rotation cannot restart the members one at a time.
    pub(crate) fn restarts_together(&self) -> bool {
        let exceptions = self.change.exceptions.as_ref();
        exceptions.is_some_and(|exceptions| exceptions.is_full_restart)
    }

    /// Whether the issuer is being rotated out, and must no longer be contacted.
    pub(crate) fn has_outgoing_issuer(&self) -> bool {
        let overlap = self.change.overlap.as_ref();
        overlap.is_some_and(|overlap| overlap.former == self.issuer)
    }

    /// Whether certificates are being reissued from the next CA, while members are configured to
    /// trust both.
    pub(crate) fn is_reissuing(&self) -> bool {
        self.change.overlap.is_some() && !self.has_outgoing_issuer()
    }
}
