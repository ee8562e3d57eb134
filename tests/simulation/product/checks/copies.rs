//! After a recovery that followed the provider's advice, the cluster has every write that a
//! reachable disk or the bucket had, unless a diagnostic said that this copy is newer, or could not
//! be compared.

use super::{Check, Finding};
use crate::{
    model::copies::Damage,
    product::{events::latest, run::Run},
};

/// The words with which a plan admits that it has not looked at the bucket.
const BUCKET_NOT_COMPARED: &str = "No backup was compared";

impl Run {
    /// `advice` is all that the user has read before choosing a copy. It names the newer copy
    /// wherever it can compare them, and the user then chooses that one.
    pub(in crate::product) fn note_newest_copy(&mut self, advice: &str) {
        let (world, user) = self.parts();
        let reachable = world.hosts.iter().filter(|(_, host)| host.answers());
        let on_disks = reachable.flat_map(|(key, host)| {
            let surviving = host.old_directories.iter().filter(|old| !old.is_set_aside());
            let readable = surviving.filter(|old| old.damage == Damage::None);
            let own = world.point_of(key).filter(|_| host.damage == Damage::None);
            readable.map(|old| old.content.point).chain(own)
        });
        let in_bucket = latest(&world).filter(|_| !advice.contains(BUCKET_NOT_COMPARED));
        user.newest_copy = on_disks.chain(in_bucket).max();
    }

    pub(in crate::product) fn check_newest_copy(&mut self) -> Result<(), Finding> {
        let recovered = self.world().recovered;
        match self.user.newest_copy.take() {
            Some(newest) if recovered < Some(newest) => Err(Check::NewestCopy.finding(format!(
                "the advice led to {recovered:?}, although a copy had {newest:?}"
            ))),
            _ => Ok(()),
        }
    }
}
