//! From findings to the next steps, in order.

use super::{
    desired::Desired, findings::findings, names, observed::Observed, root::other_root, step::Step,
};
use crate::{facts::Fact, name::NodeKey, version};

/// Steps from `observed` to `desired`, in order, and what is waited on.
pub fn plan(desired: &Desired, observed: &Observed) -> (Vec<Step>, Vec<String>) {
    if let Some((summary, _)) = other_root(desired, observed) {
        return (Vec::new(), vec![summary]);
    }
    let (mut steps, mut blocked) = (Vec::new(), Vec::new());
    for key in desired.nodes.keys() {
        let called = desired.called(key);
        match observed.hosts.get(key) {
            Some(Fact::Known(_)) => {
                for finding in findings(desired, observed, key) {
                    match finding.step {
                        Some(step) if !steps.contains(&step) => steps.push(step),
                        Some(_) => {}
                        None => blocked.push(format!(
                            "on {called} {}: put it back from a backup of {} and /etc/etcd-node, and \
                             apply. A new CA would have another root, and no member trusts that yet. If there is \
                             no backup, make a CA of another name and give it to the clusters as their issuer: they \
                             learn to trust it while they serve",
                            finding.sentence,
                            names::directory(desired.instance.as_ref())
                        )),
                    }
                }
            }
            // The CA does its work without the others.
            _ if *key != desired.active => {}
            Some(Fact::Unknown(why)) => blocked.push(format!("{called} is unreachable: {why}")),
            None if observed.hosts.is_empty() => {
                blocked.push(format!("{called} was not looked at"));
            }
            None => {}
        }
    }
    // What signs now is needed until the others are done.
    steps.sort_by_key(|step| matches!(step, Step::StandBy { .. }));
    (steps, blocked)
}

/// Those of the steps that may be taken now. A node stops signing only when the active one does it.
pub fn wave(desired: &Desired, steps: &[Step]) -> Vec<Step> {
    let is_left =
        |step: &Step| *step.node() == desired.active && !matches!(step, Step::ClaimCreation { .. });
    let is_ready = !steps.iter().any(is_left);
    let may = |step: &&Step| is_ready || !matches!(step, Step::StandBy { .. });
    steps.iter().filter(may).cloned().collect()
}

/// What a creation is announced as, before any fact is known.
pub(super) fn announce_creation(desired: &Desired) -> Vec<String> {
    let active = desired.called(&desired.active);
    let mut steps = vec![
        format!(
            "install step-ca {} and step {} on {active}",
            version::STEP_CA,
            version::STEP
        ),
        format!(
            "make root, intermediate and provisioner {} there",
            desired.provisioner
        ),
        format!("start it on port {}", desired.port),
    ];
    let standbys = desired.nodes.keys().filter(|key| **key != desired.active);
    steps.extend(standbys.map(|key| announce_standby(desired, key)));
    steps
}

/// What is done on a host that was not looked at.
pub(super) fn announce_standby(desired: &Desired, key: &NodeKey) -> String {
    format!(
        "install the same on {} and copy the keys there, encrypted end to end",
        desired.called(key)
    )
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
