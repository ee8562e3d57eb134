//! Creations that have finished on the hosts, and whose results Core may have discarded (ADR 5).

use planner::lifecycle::{
    creation::finished,
    on_hosts::{OnHosts, View},
};

use super::{ResourceType, Target};
use crate::remote::{facts::Facts, session};

/// Keeps the journal entries of a finished creation only if this state may resume it.
pub(super) async fn check_state<K: ResourceType>(target: &Target<K::Desired>, facts: &mut Facts) {
    let name = &target.hosts.context().state_name;
    let may_resume = match finished(facts) {
        Some(journal) if journal.is_from_state(target.desired.id(), name) => true,
        Some(journal) if journal.state_name.is_empty() || name.is_empty() => {
            K::is_unused(target).await
        }
        _ => false,
    };
    if !may_resume {
        session::drop_finished(facts);
    }
}

/// Keeps the journal entries of a finished creation only if it has the same configuration, which
/// includes the backup that the queries have chosen. A creation removes an unfinished one with
/// another configuration.
pub(super) fn check_configuration<D: OnHosts>(view: &mut View<D>) {
    let fingerprint = view.desired.creation_fingerprint();
    if finished(&view.observed.hosts).is_some_and(|journal| journal.fingerprint != fingerprint) {
        session::drop_finished(&mut view.observed.hosts);
    }
}
