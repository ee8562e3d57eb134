//! Members that get other ports, another address or another name on the machines that they are on.
//!
//! One at a time, in the order that etcd asks for: its certificates get the new names, the member list the new peer URL,
//! and the restart puts it there. Until then it serves where it was, and is asked there.

use crate::{
    etcd_cluster::{
        change::{
            Desired,
            nodes::{former_places, joining, staying},
        },
        state::{
            reachability::{cut_off, firewall_hint},
            resolution,
        },
    },
    lifecycle::on_hosts::OnHosts as _,
    name::NodeKey,
    observation::observed::Observed,
    problem::Problems,
};

/// Refuses what cannot be done together with other ports, addresses or names, and says what clients must know.
pub(crate) fn check(before: &Desired, wanted: &Desired, problems: &mut Problems) {
    if former_places(before, wanted).is_empty() {
        return;
    }
    let changes_members =
        !before.leaving(wanted).is_empty() || !joining(before, wanted).nodes.is_empty();
    let is_restored = before.restore_trigger() != wanted.restore_trigger();
    let others = [
        ("version", before.version != wanted.version),
        ("nodes", changes_members),
        ("restore", is_restored),
    ];
    let way = "Members are reached at their old addresses until each one has been updated. Apply the \
         new ports and addresses first, then this change. Nothing was changed.";
    problems.refuse_together("ports or addresses", way, others);
    for (key, _, now) in staying(before, wanted) {
        let url = wanted.peer_url(now);
        let mut others = before.nodes.iter().filter(|(other, _)| *other != key);
        if let Some((other, _)) = others.find(|(_, other)| before.peer_url(other) == url) {
            problems.error(
                &["nodes", key.as_str()],
                format!("{url} is the current peer URL of node \"{other}\""),
                "Members are updated one at a time, and two members cannot share a peer URL. \
                 Nothing was changed.\nHint: First give one of the two nodes a temporary name in \
                 advertise, and apply.",
            );
        }
    }
    let urls = staying(before, wanted)
        .map(|(_, was, now)| (before.client_url(was), wanted.client_url(now)));
    let (is, should): (Vec<String>, Vec<String>) = urls.unzip();
    if is != should {
        let (is, should) = (is.join(","), should.join(","));
        problems.warning(
            &["client_port"],
            format!(
                "The client endpoints of cluster {} will change",
                wanted.name
            ),
            format!(
                "Each member stops serving its old endpoint when it restarts.\nHint: Before you \
                 apply, give both the old and the new endpoints to all clients outside this \
                 configuration, such as Kubernetes API servers:\n  {is},{should}"
            ),
        );
    }
}

/// Whether the others would reach members where they go, in words.
fn unreached(desired: &Desired, observed: &Observed) -> Option<String> {
    if desired.change.former_places.is_empty() {
        return None;
    }
    if let Some(obstacle) = resolution::obstacle(desired, observed) {
        return Some(format!("{obstacle}."));
    }
    let all: Vec<&NodeKey> = desired.nodes.keys().collect();
    let sentences = cut_off(desired, observed, &all);
    (!sentences.is_empty()).then(|| {
        let way = firewall_hint(desired).replacen('o', "O", 1);
        format!("{}.\nHint: {way}", sentences.join("; "))
    })
}

/// Warns while the way may still be opened by the same apply.
pub(crate) fn warn(desired: &Desired, observed: &Observed, problems: &mut Problems) {
    if let Some(why) = unreached(desired, observed) {
        problems.warning(&["peer_port"], "Members will not reach each other", why);
    }
}

/// Refuses to restart the first member where the others do not reach it.
pub(crate) fn refuse(desired: &Desired, observed: &Observed, problems: &mut Problems) {
    if let Some(why) = unreached(desired, observed) {
        problems.error(
            &["peer_port"],
            "Members would not reach each other",
            format!("Nothing was changed: {why}"),
        );
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
