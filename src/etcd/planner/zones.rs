//! Which nodes fail together.
//!
//! Three members tolerate one failure, but not that of the rack that holds two of them. A zone is
//! only a label: no step depends on it. A node without one may be in any zone.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use formats::etcd::quorum::Quorum;
use model::Diagnostic;
use serde::Serialize;

use crate::{
    config::{node::NODES, nodes::Nodes},
    name::{Name, NodeKey},
};

/// The zone of each node. Empty if none has one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Zones(BTreeMap<NodeKey, Option<String>>);

/// What the loss of each zone would cost. Both lists are empty without zones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ZoneTolerance {
    /// The zones of which any one may fail.
    pub tolerated_zones: Vec<String>,
    /// The zones that must not fail.
    pub critical_zones: Vec<String>,
}

impl Zones {
    pub(crate) fn of(nodes: &Nodes) -> Self {
        if nodes.values().all(|node| node.zone.is_none()) {
            return Self::default();
        }
        let nodes = nodes.iter();
        Self(
            nodes
                .filter_map(|(key, node)| Some((NodeKey::parse(key).ok()?, node.zone.clone())))
                .collect(),
        )
    }

    pub(crate) fn of_node(&self, key: &NodeKey) -> Option<&String> {
        self.0.get(key)?.as_ref()
    }

    /// `survives` gets the nodes that would be lost with a zone.
    pub(crate) fn tolerance(&self, survives: impl Fn(&[&NodeKey]) -> bool) -> ZoneTolerance {
        let zones: BTreeSet<String> = self.0.values().flatten().cloned().collect();
        let (tolerated_zones, critical_zones) = zones.into_iter().partition(|zone| {
            let lost = self.0.iter().filter(|(_, own)| own.as_ref().is_none_or(|own| own == zone));
            survives(&lost.map(|(key, _)| key).collect::<Vec<_>>())
        });
        ZoneTolerance { tolerated_zones, critical_zones }
    }

    /// The warning about a cluster that loses its quorum with one zone.
    pub(crate) fn quorum_warning(&self, cluster: &Name) -> Option<Diagnostic> {
        let members = self.0.len();
        let spare = Quorum::of(members.max(1)).fault_tolerance();
        let tolerance = self.tolerance(|lost| lost.len() <= spare);
        let zones = tolerance.tolerated_zones.len() + tolerance.critical_zones.len();
        let hint = match zones {
            _ if spare == 0 => "Use at least three members, each in its own zone.".to_owned(),
            1 => "Spread the members over three zones.".to_owned(),
            2 => "One of two zones always has at least half of the members. Put a member at a \
                  third site, which can be a small host."
                .to_owned(),
            _ if zones * spare < members => {
                format!(
                    "Add a member, or use a further zone: a zone may have at most {spare} of \
                     {members}."
                )
            }
            _ => format!("Move members between the zones, so that none has more than {spare}."),
        };
        self.warning(&tolerance, &format!("the quorum of cluster {cluster}"), &hint)
    }

    /// The warning about a CA that loses all its nodes with one zone.
    pub(crate) fn copies_warning(&self, ca: &Name) -> Option<Diagnostic> {
        let tolerance = self.tolerance(|lost| lost.len() < self.0.len());
        let hint = "Add a standby in another zone. Without the CA, the members that are lost with \
                    that zone cannot be replaced until it is restored from a backup.";
        self.warning(&tolerance, &format!("every copy of CA {ca}"), hint)
    }

    fn warning(&self, tolerance: &ZoneTolerance, cost: &str, hint: &str) -> Option<Diagnostic> {
        let critical = &tolerance.critical_zones;
        if critical.is_empty() {
            return None;
        }
        let nodes_in = |zone: Option<&String>| {
            let keys: Vec<&str> = self
                .0
                .iter()
                .filter(|(_, own)| own.as_ref() == zone)
                .map(|(key, _)| key.as_str())
                .collect();
            (!keys.is_empty()).then(|| planning::text::node_list(keys))
        };
        let contents = critical
            .iter()
            .filter_map(|zone| Some(format!("Zone {zone} has {}.", nodes_in(Some(zone))?)));
        let unplaced =
            nodes_in(None).map(|nodes| format!("No zone is set for {nodes}, which may be in any."));
        let hint = if unplaced.is_some() { "Set zone on every node." } else { hint };
        let detail: Vec<String> = contents.chain(unplaced).collect();
        let summary = format!("The loss of zone {} would cost {cost}", alternatives(critical));
        Some(Diagnostic::warning(summary, detail.join(" ")).with_hint(hint).at(NODES))
    }
}

impl ZoneTolerance {
    pub fn has_zones(&self) -> bool {
        *self != Self::default()
    }
}

impl fmt::Display for ZoneTolerance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tolerated = alternatives(&self.tolerated_zones);
        match alternatives(&self.critical_zones) {
            _ if tolerated.is_empty() => f.write_str("no zone may fail"),
            critical if critical.is_empty() => write!(f, "zone {tolerated} may fail"),
            critical => write!(f, "zone {tolerated} may fail, but not {critical}"),
        }
    }
}

/// `a, b or c`.
fn alternatives(zones: &[String]) -> String {
    match zones {
        [others @ .., last] if !others.is_empty() => format!("{} or {last}", others.join(", ")),
        _ => zones.concat(),
    }
}

#[cfg(test)]
mod tests;
