//! Updates the helper that timers run, and nothing else.

use futures::future::join_all;
use planner::{
    host::item::Item,
    lifecycle::{on_hosts::OnHosts, timer_helper::Repair},
    observation::observed::Observed,
};
use runtime::diagnostics::HostError;

use super::Target;
use crate::remote::requests::{ensure, ensure_request};

/// The repair needs no lock of the resource, because it changes no setting, and never installs an
/// older version.
pub(super) async fn repair<D: OnHosts>(
    target: &Target<D>,
    observed: &mut Observed,
) -> Result<(), HostError> {
    let repairs = Repair::all(observed);
    let calls = repairs.iter().map(|repair| {
        let request = ensure_request(&target.desired, vec![Item::TimerHelper], None);
        ensure(&target.hosts, &repair.node, request)
    });
    let results = join_all(calls.collect::<Vec<_>>()).await;
    let mut outcome = Ok(());
    for (repair, result) in repairs.into_iter().zip(results) {
        match result {
            Ok(_) => repair.note(observed),
            Err(error) => outcome = Err(error),
        }
    }
    outcome
}
