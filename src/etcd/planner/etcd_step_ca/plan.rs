//! Orders the steps that the findings call for.

use model::Diagnostic;

use super::{
    desired::Desired, findings::findings, names, observed::Observed, root::other_root, step::Step,
};
use crate::{host::layout::Cause, name::NodeKey, observation::facts::Fact};

/// The ordered steps from `observed` to `desired`, and the blockers.
pub fn plan(desired: &Desired, observed: &Observed) -> (Vec<Step>, Vec<String>) {
    if let Some(Diagnostic { summary, .. }) = other_root(desired, observed) {
        return (Vec::new(), vec![summary]);
    }
    let mut steps = Vec::new();
    let mut blocked = Vec::new();
    for key in desired.nodes.keys() {
        let label = desired.label(key);
        match observed.hosts.get(key) {
            Some(Fact::Known(_)) => {
                for finding in findings(desired, observed, key) {
                    match (finding.step, finding.cause) {
                        (Some(step), _) if !steps.contains(&step) => steps.push(step),
                        (None, Cause::Drift(sentence)) => blocked.push(format!(
                            "{label}: {sentence}. Add a restore block, or restore {} and \
                             /etc/etcd-node from a backup, then apply. The provider does not \
                             recreate the CA, because no member would trust its new root. Without \
                             a backup, create a CA with a different name and set it as the issuer \
                             of the clusters, which switch to it without downtime. If their \
                             members are lost too, see \"All hosts are lost\" in the guide \
                             \"Disaster recovery\"",
                            names::directory(desired.instance.as_ref())
                        )),
                        _ => {}
                    }
                }
            }
            // The CA works without its standbys.
            _ if *key != desired.active => {}
            Some(Fact::Unknown(why)) => blocked.push(format!("{label} is unreachable: {why}")),
            None if observed.hosts.is_empty() => {
                blocked.push(format!("{label} was not observed"));
            }
            None => {}
        }
    }
    // The node that signs now is needed until the other nodes are ready.
    steps.sort_by_key(|step| matches!(step, Step::StandBy { .. }));
    (steps, blocked)
}

/// The steps that can run now. A node stops signing only after the active node has started to.
pub fn wave(desired: &Desired, steps: &[Step]) -> Vec<Step> {
    let is_pending =
        |step: &Step| *step.node() == desired.active && !matches!(step, Step::ClaimCreation { .. });
    let is_ready = !steps.iter().any(is_pending);
    let may_run = |step: &&Step| is_ready || !matches!(step, Step::StandBy { .. });
    steps.iter().filter(may_run).cloned().collect()
}

/// The announced step for a standby whose host has not been observed.
pub(super) fn announce_standby(desired: &Desired, key: &NodeKey) -> String {
    format!(
        "install step-ca on {} and copy the keys to it, encrypted end to end",
        desired.label(key)
    )
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
