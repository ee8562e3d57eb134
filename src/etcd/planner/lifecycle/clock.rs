//! Compares the hosts' clocks with the controller's. That also reveals skew between the hosts of
//! different resources, such as a member and its CA.

use std::ops::RangeInclusive;

use model::Problems;

use crate::{
    config::node::NodeConfig, lifecycle::on_hosts::OnHosts, observation::observed::Observed,
};

/// step-ca backdates certificates by a minute. Two hosts within this limit are less than a minute
/// apart.
const MAX_SKEW_S: i64 = 30;

/// Warns about each host whose time is outside `period_ms`, the controller's time from before to
/// after the observation.
pub fn warn<D: OnHosts>(
    desired: &D,
    observed: &Observed,
    period_ms: &RangeInclusive<i64>,
) -> Problems {
    let mut problems = Problems::default();
    for key in desired.nodes().keys() {
        let host = observed.host(key).filter(|host| host.now_ms != 0);
        let Some(skew) = host.and_then(|host| skew(host.now_ms, period_ms)) else {
            continue;
        };
        problems
            .warning(
                NodeConfig::path(key.as_str(), NodeConfig::HOST),
                format!("The clock of {} is {skew} this machine's", desired.label(key)),
                "A host that is more than a minute behind its CA rejects new certificates as not \
                 valid yet, so issuing and renewing them fails. Amazon S3 rejects requests from a \
                 clock that is 15 minutes off.",
            )
            .hint(
                "Run `timedatectl` on that host and check the time on this machine. Synchronize \
                 the clock that is wrong, for example with chrony.",
            );
    }
    problems
}

fn skew(now_ms: i64, period_ms: &RangeInclusive<i64>) -> Option<String> {
    let (ahead_ms, behind_ms) = (now_ms - period_ms.end(), period_ms.start() - now_ms);
    let direction = if ahead_ms > 0 { "ahead of" } else { "behind" };
    let (count, unit) = match ahead_ms.max(behind_ms) / 1000 {
        ..MAX_SKEW_S => return None,
        seconds @ MAX_SKEW_S..120 => (seconds, "s"),
        seconds @ 120..7200 => (seconds / 60, "min"),
        seconds => (seconds / 3600, "h"),
    };
    Some(format!("{count} {unit} {direction}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_observation_is_not_skew() {
        let period_ms = 100_000..=400_000;
        for now_ms in [70_001, 100_000, 250_000, 400_000, 429_999] {
            assert_eq!(skew(now_ms, &period_ms), None, "{now_ms}");
        }
    }

    #[test]
    fn reports_the_amount_and_direction() {
        let of = |seconds: i64| skew(seconds * 1000, &(0..=0)).expect("skew");
        assert_eq!(
            [of(-30), of(900), of(-12_600)],
            ["30 s behind", "15 min ahead of", "3 h behind"]
        );
    }
}
