//! Validates the `retention` block.

use model::{Attr, AttributeName, Diagnostics};

use super::config::{Config, RetentionConfig};
use crate::backup::{Retention, Tiers};

/// `days` is the default. `is_enforced` is whether any host deletes backups.
pub(super) fn read(
    config: &RetentionConfig,
    days: i64,
    is_enforced: bool,
    diagnostics: &mut Diagnostics,
) -> Option<Retention> {
    let days = u32::try_from(config.days.cloned().unwrap_or(days))
        .ok()
        .filter(|days| (1..=36_500).contains(days));
    if days.is_none() {
        diagnostics.error(
            Config::RETENTION.member(RetentionConfig::DAYS),
            "Invalid number of days",
            "retention.days must be between 1 and 36500.",
        );
    }
    let keep_last = usize::try_from(config.keep_last.cloned().unwrap_or(10))
        .ok()
        .filter(|count| (1..=100_000).contains(count));
    if keep_last.is_none() {
        diagnostics.error(
            Config::RETENTION.member(RetentionConfig::KEEP_LAST),
            "Invalid number of backups",
            "retention.keep_last must be between 1 and 100000. The latest backup is never deleted.",
        );
    }
    let tiers = read_tiers(config, is_enforced, diagnostics);
    Some(Retention {
        days: days?,
        keep_last: keep_last?,
        tiers,
        deletes_versions: config.delete_versions.is_true(),
    })
}

/// The first attribute that asks for deletions which no host performs. A lifecycle rule may do so,
/// so these are not errors.
pub(super) fn ineffective(config: &Config) -> Option<String> {
    let rules = config.retention.or_default();
    // Each host prunes its own directory, which holds neither versions nor deltas.
    let has_no_effect = |value: &Attr<i64>| !value.is_null() && config.directory.is_null();
    let keeps_deltas = !config.point_in_time_recovery.or_default().days.is_null();
    let settings = [
        (Config::RETENTION, RetentionConfig::DAYS, has_no_effect(&rules.days)),
        (Config::RETENTION, RetentionConfig::KEEP_LAST, has_no_effect(&rules.keep_last)),
        (Config::RETENTION, RetentionConfig::DELETE_VERSIONS, rules.delete_versions.is_true()),
        (Config::POINT_IN_TIME_RECOVERY, RetentionConfig::DAYS, keeps_deltas),
    ];
    let (block, name, _) = settings.into_iter().find(|(_, _, is_set)| *is_set)?;
    (!config.prunes_bucket() && !config.storage.s3.is_null()).then(|| format!("{block}.{name}"))
}

fn read_tiers(config: &RetentionConfig, is_enforced: bool, diagnostics: &mut Diagnostics) -> Tiers {
    let mut count = |name: AttributeName, count: &Attr<i64>| {
        let count = usize::try_from(count.or_default()).ok();
        count.filter(|count| *count <= 100_000).unwrap_or_else(|| {
            let detail = format!("retention.{name} must be between 0 and 100000.");
            diagnostics.error(Config::RETENTION.member(name), "Invalid number of backups", detail);
            0
        })
    };
    let tiers = Tiers {
        hourly: count(RetentionConfig::HOURLY, &config.hourly),
        daily: count(RetentionConfig::DAILY, &config.daily),
        weekly: count(RetentionConfig::WEEKLY, &config.weekly),
        monthly: count(RetentionConfig::MONTHLY, &config.monthly),
    };
    // The default would hide the tiers, and a shorter one would delete backups when a tier is
    // added.
    if !tiers.is_empty() && config.days.is_null() {
        diagnostics.error(
            Config::RETENTION,
            "Missing retention.days",
            "hourly, daily, weekly and monthly select among the backups that are older than days. \
             Set days to the number of days for which to keep every backup, such as days = 2.",
        );
    }
    if !tiers.is_empty() && !is_enforced {
        diagnostics.error(
            Config::RETENTION,
            "Missing retention.node",
            "No host would delete backups from the bucket, so hourly, daily, weekly and monthly \
             would have no effect. Set node to the key of the node whose host deletes them.",
        );
    }
    tiers
}

#[cfg(test)]
mod tests {
    use crate::etcd_backup_schedule::{
        Config,
        fixture::{config, retention, validate},
    };

    #[test]
    fn tiers_need_days_and_a_host_that_deletes() {
        let summaries = |config: &Config| -> Vec<String> {
            let diagnostics = validate(config).into_iter();
            diagnostics.map(|diagnostic| diagnostic.summary).collect()
        };
        let mut config = config();
        retention(&mut config).weekly = 4.into();
        assert_eq!(summaries(&config), ["Missing retention.days", "Missing retention.node"]);
        retention(&mut config).days = 2.into();
        retention(&mut config).node = "1".into();
        assert_eq!(summaries(&config), [""; 0]);
        retention(&mut config).hourly = (-1).into();
        assert_eq!(summaries(&config), ["Invalid number of backups"]);
    }
}
