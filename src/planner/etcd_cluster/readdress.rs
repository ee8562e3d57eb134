//! Members that get other ports, another address or another name on the machines that they are on.
//!
//! One at a time, in the order that etcd asks for: its certificates get the new names, the member list the new peer URL,
//! and the restart puts it there. Until then it serves where it was, and is asked there.

use std::collections::BTreeMap;

use super::{
    desired::Desired,
    former::FormerPlace,
    leave::joining,
    membership::{Standing, standing},
    names,
    observed::Observed,
    reach::resolution,
    reach::{cut_off, way},
    render::fingerprint,
    step::Step,
    written::written,
};
use crate::{facts::MemberFact, name::NodeKey, node::Node, on_hosts::OnHosts, problem::Problems};

fn place(desired: &Desired, node: &Node) -> FormerPlace {
    FormerPlace {
        endpoint: desired.local_endpoint(node),
        peer_url: desired.peer_url(node),
        names: [node.address.to_string(), node.advertise.clone()],
    }
}

/// Whether a member was restarted where it should be.
pub(super) fn has_arrived(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    let wanted = fingerprint(desired, key, &desired.nodes[key]);
    let manifest = observed.manifest(key);
    manifest.is_some_and(|manifest| manifest.started_with == wanted)
}

/// Members that are elsewhere on their machines from now on, each with where it was.
pub(super) fn former_places(before: &Desired, wanted: &Desired) -> BTreeMap<NodeKey, FormerPlace> {
    let places = staying(before, wanted).map(|(key, was, now)| {
        let places = [(before, was), (wanted, now)].map(|(of, node)| place(of, node));
        (key.clone(), places)
    });
    let changed = places.filter(|(_, [was, now])| was != now);
    changed.map(|(key, [was, _])| (key, was)).collect()
}

/// Nodes that are on their machines still, as they were and as they should be.
pub(super) fn staying<'a>(
    before: &'a Desired,
    wanted: &'a Desired,
) -> impl Iterator<Item = (&'a NodeKey, &'a Node, &'a Node)> {
    let nodes = before.nodes.iter().filter_map(|(key, was)| {
        let now = wanted.nodes.get(key)?;
        Some((key, was, now))
    });
    nodes.filter(|(_, was, now)| Desired::stays(was, now))
}

/// Whether a member that runs is called by other names or addresses than it should be. Its certificates change right
/// before its restart: with all at once, no member would let in another one that has to connect again.
pub(super) fn is_renamed(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    fn host(url: &str) -> Option<&str> {
        url.rsplit_once(':').map(|(host, _)| host)
    }
    let node = &desired.nodes[key];
    let is_other = |option, wanted: &str| {
        let is = written(desired, observed, key, option);
        is.is_some_and(|is| host(is) != host(wanted))
    };
    let own = crate::address::https(&node.address.to_string(), desired.peer_port);
    is_other("listen-peer-urls", &own)
        || is_other("initial-advertise-peer-urls", &desired.peer_url(node))
}

/// Whether a member must start where it was: the others look for it there, and without a quorum none can be told otherwise.
pub(super) fn is_expected_back(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    let url = desired.peer_url(&desired.nodes[key]);
    let was = written(desired, observed, key, "initial-advertise-peer-urls");
    let unit = format!("/etc/systemd/system/{}", names::unit(&desired.name, key));
    desired.nodes.len() > 1
        && observed.members().is_none()
        && desired.former_places.contains_key(key)
        && observed
            .host(key)
            .is_some_and(|host| host.files.contains_key(&unit))
        && was.is_some_and(|was| was != url)
        && !observed.is_entered(key, &url)
}

/// The entry of a voter that has another peer URL in the member list than it should. A learner joins anew instead: etcd
/// forgets what it is when its URL changes (before 3.5.31 and 3.6.12).
pub(super) fn outdated<'a>(
    desired: &Desired,
    observed: &'a Observed,
    key: &NodeKey,
) -> Option<&'a MemberFact> {
    let url = desired.peer_url(&desired.nodes[key]);
    match standing(desired, observed, key) {
        Standing::Voter(member) if member.peer_urls != [url] => Some(member),
        _ => None,
    }
}

/// What mends that.
pub(super) fn update(desired: &Desired, observed: &Observed, key: &NodeKey) -> Option<Step> {
    let member = outdated(desired, observed, key)?;
    Some(Step::UpdateMember {
        node: key.clone(),
        member_id: member.id,
        peer_url: desired.peer_url(&desired.nodes[key]),
    })
}

/// Refuses what cannot be done together with other ports, addresses or names, and says what clients must know.
pub(super) fn check(before: &Desired, wanted: &Desired, problems: &mut Problems) {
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
    let way = "Members are found where they were until each has changed. Apply the ports and addresses alone, and this after \
               them. Nothing was changed.";
    problems.refuse_together("ports or addresses", way, others);
    for (key, _, now) in staying(before, wanted) {
        let url = wanted.peer_url(now);
        let mut others = before.nodes.iter().filter(|(other, _)| *other != key);
        if let Some((other, _)) = others.find(|(_, other)| before.peer_url(other) == url) {
            problems.error(
                &["nodes", key.as_str()],
                format!("{url} is the member of node \"{other}\""),
                "No two members can be there, and they change one after the other. Give one of them another name first, and \
                 apply. Nothing was changed.",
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
            format!("Clients of cluster {} need other endpoints", wanted.name),
            format!(
                "Each member leaves its former endpoint when it is restarted. Before the apply, give both to all clients that \
                 are not in this configuration, such as API servers:\n  {is},{should}"
            ),
        );
    }
}

/// Whether the others would reach members where they go, in words.
fn unreached(desired: &Desired, observed: &Observed) -> Option<String> {
    if desired.former_places.is_empty() {
        return None;
    }
    if let Some(obstacle) = resolution::obstacle(desired, observed) {
        return Some(format!("{obstacle}."));
    }
    let all: Vec<&NodeKey> = desired.nodes.keys().collect();
    let sentences = cut_off(desired, observed, &all);
    (!sentences.is_empty()).then(|| {
        let way = way(desired).replacen('o', "O", 1);
        format!("{}.\nHint: {way}", sentences.join("; "))
    })
}

/// Warns while the way may still be opened by the same apply.
pub(super) fn warn(desired: &Desired, observed: &Observed, problems: &mut Problems) {
    if let Some(why) = unreached(desired, observed) {
        problems.warning(&["peer_port"], "Members will not reach each other", why);
    }
}

/// Refuses to restart the first member where the others do not reach it.
pub(super) fn refuse(desired: &Desired, observed: &Observed, problems: &mut Problems) {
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
