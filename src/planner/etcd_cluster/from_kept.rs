//! From the certificates of an older tool to those of the cluster's CA, while the members serve.

use super::{
    desired::Desired,
    kept::{self, Trust},
    names,
    observed::Observed,
    plan::plan,
    role::Role,
    safety::voters::later_restart,
};
use crate::{item::Item, name::NodeKey};

/// The cluster at each stage of that way: first all members show the certificates of their CA, and accept both. Then they
/// accept these alone.
pub fn stages_to_issuer(desired: &Desired, observed: &Observed) -> Vec<Desired> {
    let wanted = Desired {
        was_kept: false,
        ..desired.clone()
    };
    let both = Desired {
        trust: Trust::Both,
        ..wanted.clone()
    };
    let shows_own = |key: &NodeKey| {
        let stem = names::certificate_stem(&desired.name, key, Role::Peer.as_str());
        let text = observed.configuration(&desired.name, key);
        text.is_some_and(|text| text.contains(&stem))
    };
    if desired.nodes.keys().all(shows_own) {
        vec![wanted]
    } else {
        vec![both, wanted]
    }
}

/// What an apply does on the way, in sentences.
pub(super) fn announce(desired: &Desired, observed: &Observed) -> Vec<String> {
    let issuer = &desired.issuer.name;
    let mut steps = Vec::new();
    for stage in stages_to_issuer(desired, observed) {
        if stage.trust == Trust::Both {
            steps.push(format!("let all members show certificates of {issuer}"));
            steps.extend(plan(&stage, observed).sentences());
        } else {
            steps.push(format!(
                "let all members accept certificates of {issuer} alone"
            ));
            let restarts = desired
                .nodes
                .keys()
                .map(|key| later_restart(desired, observed, key, None));
            steps.extend(restarts.map(|step| step.to_string()));
        }
    }
    steps
}

/// What the host of a node does not need any more at the end.
pub fn kept_before(desired: &Desired, key: &NodeKey) -> Vec<Item> {
    let pairs = [Role::Peer, Role::Server].into_iter().flat_map(|role| {
        let stem = kept::stem(&desired.name, key, role);
        [format!("{stem}.crt"), format!("{stem}.key")]
    });
    let paths = pairs.chain([kept::roots_path(&desired.name)]);
    paths.map(Item::Absent).collect()
}
