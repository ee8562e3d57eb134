//! Warns of a change after which backups are deleted that the schedule has kept so far.

use model::Diagnostics;

use super::{config::Config, desired::Desired};
use crate::{
    backup::{Retention, Tiers},
    lifecycle::on_hosts::View,
};

pub(super) fn warn(view: &View<Desired>, diagnostics: &mut Diagnostics) {
    let (Some(before), desired) = (&view.before, &view.desired) else { return };
    let prunes_bucket = |one: &Desired| one.retention_node.is_some() && one.s3.is_some();
    let starts_pruning = prunes_bucket(desired)
        && (!prunes_bucket(before)
            || before.prunes_only_since_s.is_some() && desired.prunes_only_since_s.is_none());
    let delta_days = |one: &Desired| one.deltas.filter(|_| prunes_bucket(desired)).map(|d| d.days);
    let keeps_less =
        counts(desired.retention).iter().zip(counts(before.retention)).any(|(new, old)| *new < old)
            || delta_days(before).zip(delta_days(desired)).is_some_and(|(old, new)| new < old);
    if !starts_pruning && !(keeps_less && (prunes_bucket(desired) || desired.directory.is_some())) {
        return;
    }
    let old = if starts_pruning && !prunes_bucket(before) {
        "everything in the bucket".to_owned()
    } else {
        describe(before)
    };
    diagnostics
        .warning(
            Config::RETENTION,
            format!(
                "Backup schedule {} will delete backups: it will keep {} instead of {old}",
                desired.name,
                describe(desired)
            ),
            "Its next run deletes every backup that the new rules do not keep.",
        )
        .hint("Copy the backups that you still need before you apply.");
}

fn counts(Retention { days, keep_last, tiers, .. }: Retention) -> [usize; 6] {
    let Tiers { hourly, daily, weekly, monthly } = tiers;
    [days as usize, hourly, daily, weekly, monthly, keep_last]
}

/// The rules, in parentheses.
pub(super) fn describe(desired: &Desired) -> String {
    let names = ["days", "hourly", "daily", "weekly", "monthly", "keep_last"];
    let rules = names.into_iter().zip(counts(desired.retention)).filter(|(_, count)| *count > 0);
    let rules = rules.map(|(name, count)| format!("{name} = {count}"));
    let deltas = desired.deltas.map(|deltas| format!("deltas of {} days", deltas.days));
    format!("({})", rules.chain(deltas).collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::{
        super::fixture::{config, read_valid, retention},
        *,
    };
    use crate::observation::observed::Observed;

    /// Each side has `monthly`, or prunes nothing.
    fn warnings(old: Option<i64>, new: Option<i64>) -> Vec<String> {
        let with = |monthly: Option<i64>| {
            let mut config = config();
            if let Some(monthly) = monthly {
                let rules = retention(&mut config);
                (rules.node, rules.days, rules.monthly) = ("1".into(), 2.into(), monthly.into());
            }
            read_valid(&config)
        };
        let view = View { before: Some(with(old)), ..View::of(with(new), Observed::default()) };
        let mut diagnostics = Diagnostics::new();
        warn(&view, &mut diagnostics);
        diagnostics.0.into_iter().map(|warning| warning.summary).collect()
    }

    #[test]
    fn names_the_old_and_the_new_rules_if_backups_will_be_deleted() {
        let start = "Backup schedule k8s will delete backups: it will keep (days = 2, monthly = 1, \
                     keep_last = 10) instead of";
        assert_eq!(
            warnings(Some(12), Some(1)),
            [format!("{start} (days = 2, monthly = 12, keep_last = 10)")]
        );
        assert_eq!(warnings(None, Some(1)), [format!("{start} everything in the bucket")]);
        assert_eq!(warnings(Some(1), Some(12)), [""; 0]);
        assert_eq!(warnings(Some(12), None), [""; 0]);
    }
}
