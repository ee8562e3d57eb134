//! Plans the attributes that the provider chooses if the user omits them.

use model::Attr;

use super::config::Config;
use crate::{
    etcd_cluster::names,
    name::Name,
    release::{checksums::Archives, version},
};

impl Config {
    /// Plans the version, the user, the checksums and the backup to restore. `prior` is the default if the cluster is new.
    pub fn complete(&mut self, prior: &Self, config: &Self, archives: &Archives) {
        let is_new = *prior == Self::default();
        if self.version.is_null() {
            self.version = version::default_version().to_string().into();
        }
        if is_new || self.may_restore_again(prior) {
            self.restored_from = Attr::unknown();
        }
        if is_new && self.user.is_null() {
            self.user = dedicated_user(&self.common.name);
        }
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

    /// Whether a new restore may be triggered, so that the plan must select a backup again.
    fn may_restore_again(&self, prior: &Self) -> bool {
        let trigger = |config: &Self| config.restore.member(|restore| &restore.trigger);
        let gone = self.restore.member(|restore| &restore.gone_nodes).to_vec();
        let may_be_recreated = prior.common.nodes.keys().all(|key| gone.contains(key))
            && self.common.nodes != prior.common.nodes;
        let desired = trigger(self);
        may_be_recreated || (!desired.is_null() && desired != trigger(prior))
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
