//! The advice of a plan that keeps an unreachable host.
//!
//! Core prints a refresh's warnings at the end of an apply too, even of the one that has replaced
//! the host. A refresh therefore only states what it observed, and "replace it in nodes" comes
//! from a plan that does not.

use model::Diagnostic;

use super::{
    machines::Machines,
    on_hosts::{OnHosts, View, titled},
};
use crate::{name::NodeKey, observation::facts::Fact};

/// The warning of a plan that keeps hosts which the refresh did not reach.
pub(super) fn advice<D: OnHosts>(view: &View<D>, machines: &Machines) -> Option<Diagnostic> {
    let is_kept = |key: &NodeKey| {
        view.reported_unreachable.contains(key)
            && view.desired.nodes().contains_key(key)
            && !view.joining.contains(key)
            && !machines.probed.hosts.contains_key(key)
            && !machines.pending.contains(key)
    };
    let hosts = view.observed.hosts.iter();
    let unreachable = hosts.filter(|(_, fact)| matches!(fact, Fact::Unknown(_)));
    let kept: Vec<_> = unreachable.map(|(key, _)| key).filter(|key| is_kept(key)).collect();
    if kept.is_empty() {
        return None;
    }
    let mut impacts = view.desired.diagnose(&view.observed).impacts;
    let mut lines: Vec<_> =
        kept.into_iter().filter_map(|key| impacts.remove(key)?.advice).collect();
    lines.dedup();
    if lines.is_empty() {
        return None;
    }
    let what = titled::<D>(view.desired.name().as_str());
    Some(Diagnostic::warning(format!("{what} keeps an unreachable host"), lines.join("\n")))
}
