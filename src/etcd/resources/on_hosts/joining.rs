//! Plan-time checks of the hosts that a change adds to a resource.

use futures::future::join_all;
use model::{Diagnostic, Diagnostics};
use planner::{
    config::nodes::NODES,
    lifecycle::{
        check::CheckStage,
        clock,
        identity::refuse_clones,
        on_hosts::{OnHosts as _, OnHostsExt as _, View},
    },
    observation::{facts::Fact, observed::Observed},
};
use runtime::diagnostics;

use super::{ResourceType, Target, observe::PROBE_TIMEOUT};
use crate::{
    clock::now_ms,
    remote::facts::{Facts, from_response, with_records},
};

/// Probes the new hosts, runs the checks of [`CheckStage::PlanJoin`] on them, and returns their
/// facts.
/// An unreachable host is only a warning, because the same apply may create it.
pub(crate) async fn check_joining<K: ResourceType>(
    target: &Target<K::Desired>,
    view: &mut View<K::Desired>,
    diagnostics: &mut Diagnostics,
) -> Facts {
    let Some(before) = &view.before else {
        return Facts::new();
    };
    let joining = target.desired.joining(before);
    let probes = joining.iter().map(|key| async move {
        let request = with_records(K::request(&target.desired, key, CheckStage::PlanJoin));
        let response = tokio::time::timeout(PROBE_TIMEOUT, target.hosts.observe(key, request));
        let result = match response.await {
            Ok(result) => result.map_err(|error| error.line()),
            Err(_) => Err(format!("it did not respond within {} s", PROBE_TIMEOUT.as_secs())),
        };
        (key, result)
    });
    let mut facts = Facts::new();
    let started_ms = now_ms();
    for (key, result) in join_all(probes).await {
        match result {
            Ok(response) => {
                let host = from_response(response, &target.desired.owner());
                facts.insert(key.clone(), Fact::Known(host));
            }
            Err(cause) => {
                let warning = Diagnostic::warning(
                    format!("Host {} cannot be checked yet", target.hosts.target(key).host),
                    format!(
                        "{} This is expected if the same apply creates the host.",
                        diagnostics::sentence(&cause)
                    ),
                );
                diagnostics.push(warning.at(NODES.key(key.as_str())));
            }
        }
    }
    let new_hosts = View { joining, ..View::of(view.desired.clone(), Observed::of(facts.clone())) };
    view.note_joining(&new_hosts.observed);
    diagnostics.extend(refuse_clones(view, &new_hosts.observed));
    let skew = clock::warn(&view.desired, &new_hosts.observed, &(started_ms..=now_ms()));
    diagnostics.extend(skew);
    let found = K::Desired::check(CheckStage::PlanJoin, &new_hosts);
    diagnostics.extend(found);
    facts
}
