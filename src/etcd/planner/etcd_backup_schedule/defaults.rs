//! The defaults that a schedule gets when it is created.
//!
//! A default that deletes backups, or changes their form, must not reach an existing schedule with
//! a provider upgrade. For example, 90 days of backups in a directory would be thinned to tiers at
//! the next run. So a creation chooses them from its configuration, and the state and the hosts'
//! records keep that choice. A schedule whose state has none compresses nothing, has no tiers, and
//! prunes no bucket, unless its configuration says so.

use model::Attr;

use super::config::{Config, DefaultsAttribute};
use crate::backup::Tiers;

/// Every backup of this many days stays in a directory, and then those of [`TIERS`].
pub(super) const TIER_DAYS: i64 = 7;
pub(super) const TIERS: Tiers = Tiers { hourly: 0, daily: 30, weekly: 8, monthly: 12 };

/// See [`DefaultsAttribute`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Defaults {
    pub compresses: bool,
    pub keeps_tiers: bool,
    pub prunes_bucket: bool,
    pub created_s: i64,
}

impl Config {
    /// Chooses the defaults of a schedule that does not exist yet.
    #[must_use]
    pub fn with_defaults(&self, now_s: i64) -> Self {
        if self.common.id.known().is_some() {
            return self.clone();
        }
        // A CA's keys are small, and saved only when they change.
        let is_database = self.issuer.is_null();
        let rules = self.retention.or_default();
        let prunes_bucket = !self.storage.s3.is_null() && !self.retention.is_null();
        let keeps_tiers =
            is_database && !self.directory.is_null() && rules.days.is_null() && !prunes_bucket;
        let defaults = DefaultsAttribute {
            compresses: is_database.into(),
            keeps_tiers: keeps_tiers.into(),
            prunes_bucket: (prunes_bucket && rules.node.is_null()).into(),
            created_at: now_s.into(),
        };
        Self { defaults: defaults.into(), ..self.clone() }
    }

    /// Stores the defaults of a new schedule. Its time of creation is known with its ID.
    pub fn set_defaults(&mut self, defaults: Defaults) {
        if self.defaults.is_null() && defaults == Defaults::default() {
            return;
        }
        let is_created = self.common.id.known().is_some();
        let attribute = DefaultsAttribute {
            compresses: defaults.compresses.into(),
            keeps_tiers: defaults.keeps_tiers.into(),
            prunes_bucket: defaults.prunes_bucket.into(),
            created_at: if is_created { defaults.created_s.into() } else { Attr::unknown() },
        };
        self.defaults = attribute.into();
    }

    pub(super) fn chosen_defaults(&self) -> Defaults {
        let chosen = self.defaults.or_default();
        Defaults {
            compresses: chosen.compresses.is_true(),
            keeps_tiers: chosen.keeps_tiers.is_true(),
            prunes_bucket: chosen.prunes_bucket.is_true(),
            created_s: chosen.created_at.or_default(),
        }
    }

    /// Whether the directory has the default tiers.
    pub(super) fn has_default_tiers(&self) -> bool {
        let has_days = !self.retention.or_default().days.is_null();
        self.chosen_defaults().keeps_tiers && !has_days && !self.prunes_bucket()
    }

    /// Whether any host deletes backups from the bucket.
    pub fn prunes_bucket(&self) -> bool {
        let is_chosen = self.chosen_defaults().prunes_bucket;
        !self.retention.or_default().node.is_null() || (is_chosen && !self.retention.is_null())
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{
            fixture::{config, read_valid, retention},
            install::job,
        },
        *,
    };
    use crate::{backup::Compression, name::NodeKey};

    fn existing(config: &Config) -> Config {
        let mut state = config.clone();
        state.common.id = "0123".into();
        state.with_defaults(5)
    }

    #[test]
    fn only_a_new_schedule_compresses_and_keeps_tiers_in_its_directory() {
        let config = Config { directory: "/var/backups/etcd".into(), ..config() };
        let new = read_valid(&config.with_defaults(5));
        assert_eq!(new.compression, Compression::Zstd);
        assert_eq!((new.retention.days, new.retention.tiers), (7, TIERS));
        assert_eq!((&new.retention_node, new.tiers_only_since_s), (&None, Some(5)));
        let old = read_valid(&existing(&config));
        assert_eq!((old.compression, old.retention.days), (Compression::None, 90));
        assert!(old.retention.tiers.is_empty());
    }

    #[test]
    fn only_a_new_retention_block_chooses_its_node() {
        let mut config = config();
        retention(&mut config).days = 3.into();
        let pruning = |config: &Config| {
            let jobs = ["1", "2"]
                .map(|key| job(&read_valid(config), &NodeKey::parse(key).expect("a key")));
            jobs.map(|job| job.map(|job| (job.cleans_bucket, job.cleans_new_bucket_since_s)))
        };
        let nothing = Some((false, None));
        let mut created = existing(&config.with_defaults(5));
        assert_eq!(pruning(&created), [Some((false, Some(5))), nothing]);
        assert_eq!(pruning(&existing(&config)), [nothing; 2]);
        retention(&mut created).node = "2".into();
        assert_eq!(pruning(&created), [nothing, Some((true, None))]);
        created.retention = Attr::Null;
        assert_eq!(pruning(&created), [nothing; 2]);
    }
}
