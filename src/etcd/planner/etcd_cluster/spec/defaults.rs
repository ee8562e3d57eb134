//! Plans the attributes that the provider chooses if the user omits them.

use model::Attr;

use super::config::Config;
use crate::{
    etcd_cluster::names,
    name::Name,
    release::{checksums::Archives, version},
};

impl Config {
    /// Marks what a restore sets as known only after apply.
    pub fn expect_restore(&mut self) {
        self.restored_from = Attr::unknown();
        self.incarnation = Attr::unknown();
    }

    /// Plans the version, the directory, the user, the timing, the checksums and the backup to
    /// restore. `prior` is the default if the cluster is new.
    pub fn complete(&mut self, prior: &Self, config: &Self, archives: &Archives) {
        let is_new = *prior == Self::default();
        if self.version.is_null() {
            self.version.clone_from(&prior.version);
        }
        if self.version.is_null() && !(is_new && config.takes_version_from_data()) {
            self.version = version::latest_version().to_string().into();
        }
        if self.data_dir.is_null() {
            self.data_dir = if is_new { names::HOME.into() } else { prior.data_dir.clone() };
        }
        if is_new || self.may_restore_again(prior) {
            self.expect_restore();
        }
        if is_new && self.user.is_null() {
            self.user = dedicated_user(&self.common.name);
        }
        let forms_cluster = if self.take_over.is_unknown() || self.join_endpoints.is_unknown() {
            if is_new { Attr::unknown() } else { false.into() }
        } else {
            (is_new && !self.take_over.is_true() && self.join_endpoints.is_null()).into()
        };
        self.options.attributes.complete_timing(&config.options.attributes, &forms_cluster);
        if config.release_sha256.is_null() {
            if is_new || prior.version == self.version {
                self.correct_pins(archives);
            } else {
                self.release_sha256 = Attr::unknown();
            }
        }
        if is_new && self.release_sha256.is_null() {
            self.release_sha256 = Attr::unknown();
        }
    }

    /// Whether a creation from this configuration gets the version of the data that it starts with.
    pub fn takes_version_from_data(&self) -> bool {
        let takes_over = self.take_over.is_true() || self.take_over.is_unknown();
        self.version.is_null()
            && (takes_over || !self.restore.is_null() || !self.join_endpoints.is_null())
    }

    /// Whether a new restore may be triggered, so that the plan must select a backup again.
    fn may_restore_again(&self, prior: &Self) -> bool {
        let trigger = |config: &Self| config.restore.member(|restore| &restore.trigger);
        let gone = self.restore.member(|restore| &restore.gone_nodes).to_vec();
        let may_be_recreated = prior.common.nodes.keys().all(|key| gone.contains(key))
            && !self.common.nodes.differs_only_in_zones(&prior.common.nodes);
        // The machines may turn out to be empty, and a new block then restores them.
        let may_be_wiped = self.common.nodes.is_unknown
            && !self.restore.is_null()
            && self.restore != prior.restore;
        let desired = trigger(self);
        may_be_recreated || may_be_wiped || (!desired.is_null() && desired != trigger(prior))
    }
}

/// The default user of a new cluster's members; null if the cluster's name is invalid.
fn dedicated_user(name: &Attr<String>) -> Attr<String> {
    if name.is_unknown() {
        return Attr::unknown();
    }
    let name = name.known().and_then(|name| Name::parse(name).ok());
    name.map(|name| names::user(&name)).into()
}
