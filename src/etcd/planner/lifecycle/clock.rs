//! Compares the hosts' clocks with the controller's. That also reveals skew between the hosts of
//! different resources, such as a member and its CA.

use std::ops::RangeInclusive;

use model::Diagnostics;

use crate::{
    config::node::NodeConfig,
    lifecycle::on_hosts::{OnHosts, OnHostsExt as _},
    observation::observed::Observed,
    problem::{Problem, ProblemKind},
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
) -> Diagnostics {
    desired.warnings(problems(desired, observed, period_ms))
}

pub(super) fn problems<D: OnHosts>(
    desired: &D,
    observed: &Observed,
    period_ms: &RangeInclusive<i64>,
) -> Vec<Problem> {
    let of_node = |key| {
        let host = observed.host(key).filter(|host| host.now_ms != 0)?;
        let node = desired.label(key);
        let skew = skew(host.now_ms, period_ms)?;
        let text = format!("clock of {node} is {skew} this machine's");
        // Without the resource's name, so that Core folds the warnings about one host.
        let problem = Problem::new(ProblemKind::ClockSkew, format!("the {text}"))
            .summary(format!("The {text}"));
        Some(problem.at(NodeConfig::path(key.as_str(), NodeConfig::HOST)).detail(
            "A host that is more than a minute behind its CA rejects new certificates as not \
             valid yet, so issuing and renewing them fails. Amazon S3 rejects requests from a \
             clock that is 15 minutes off.",
        ))
    };
    desired.nodes().keys().filter_map(of_node).collect()
}

fn skew(now_ms: i64, period_ms: &RangeInclusive<i64>) -> Option<String> {
    let ahead_ms = now_ms - period_ms.end();
    let behind_ms = period_ms.start() - now_ms;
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
