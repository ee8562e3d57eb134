//! Updates the helper that timers run, and nothing else.

use futures::future::try_join_all;
use planner::{
    host::item::Item,
    lifecycle::{
        on_hosts::OnHosts,
        timer_helper::{note_repair, outdated},
    },
    observation::observed::Observed,
};
use runtime::diagnostics::HostError;

use super::Target;
use crate::remote::requests::{ensure, writing};

/// It needs no lock of the resource, because it only moves a link, and never to an older version.
pub(super) async fn repair<D: OnHosts>(
    target: &Target<D>,
    observed: &mut Observed,
) -> Result<(), HostError> {
    let request = writing(&target.desired, vec![Item::TimerHelper], None);
    let keys = outdated(observed).into_iter().map(|(key, _)| key);
    try_join_all(keys.map(|key| ensure(&target.hosts, key, request.clone())).collect::<Vec<_>>())
        .await?;
    note_repair(observed);
    Ok(())
}
