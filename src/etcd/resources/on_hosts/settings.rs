//! Attributes that an update stores without touching a host.

use model::Diagnostics;
use tf_plugin::provider::{Change, Outcome};

use super::{attributes::Hosted, identity::present};

/// The prior state with the planned settings.
pub(super) fn with_settings<M: Hosted>(prior: &M, planned: &M) -> M {
    let mut state = prior.clone();
    state.copy_settings(planned);
    state
}

/// Whether a plan changes nothing but the settings and the reports.
pub(super) fn is_unchanged<M: Hosted>(prior: &M, planned: &M) -> bool {
    let mut state = with_settings(prior, planned);
    let common = state.common_mut();
    let reported = planned.common();
    common.reports = reported.reports.clone();
    common.generation = reported.generation.clone();
    state == *planned
}

/// The state after an update that needs no host: either the plan is wholly known, or only settings
/// change.
pub(super) fn without_hosts<M: Hosted>(prior: &M, planned: &M) -> Option<M> {
    let mut state = planned.clone();
    let status = &mut state.common_mut().reports.status;
    if status.is_unknown() {
        status.clone_from(&prior.common().reports.status);
        if state != with_settings(prior, planned) {
            return None;
        }
    }
    state.to_value().is_wholly_known().then_some(state)
}

/// The result of an update. After an error, only the settings change.
pub(super) fn updated<M: Hosted>(
    change: Change<M>,
    result: Result<Outcome<M>, Diagnostics>,
) -> Outcome<M> {
    result.unwrap_or_else(|diagnostics| {
        let state = with_settings(&change.prior, &change.planned);
        present(state, change.private, diagnostics)
    })
}

#[cfg(test)]
mod tests {
    use model::{Attr, Model, Value};
    use planner::config::common::Common;

    use super::*;

    #[derive(Clone, Debug, Default, PartialEq, Model)]
    struct Sample {
        #[tf(flatten)]
        common: Common,
        port: Attr<i64>,
    }

    impl Hosted for Sample {}

    fn object(status: Attr<String>, forget: Option<bool>, port: i64) -> Sample {
        let mut common = Common { forget_unreachable: forget.into(), ..Common::default() };
        common.reports.status = status;
        Sample { common, port: port.into() }
    }

    #[test]
    fn settings_are_stored_without_hosts_and_despite_failures() {
        let sick = || "2 of 3 members healthy".into();
        let prior = object(sick(), None, 1);
        let planned = object(Attr::unknown(), Some(true), 1);
        let stored = Some(object(sick(), Some(true), 1));
        assert_eq!(without_hosts(&prior, &planned), stored);
        // The settings change together with something that needs the hosts.
        let more = object(Attr::unknown(), Some(true), 2);
        assert_eq!(without_hosts(&prior, &more), None);
        let change = Change {
            prior,
            planned: more.clone(),
            config: more,
            private: Vec::new(),
            identity: Value::Null,
        };
        assert_eq!(updated(change, Err(Diagnostics::new())).state, stored);
    }
}
