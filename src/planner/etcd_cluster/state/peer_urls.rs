//! Members whose peer URL or names differ from the configured ones.

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        state::{
            configuration_file::written,
            membership::{Standing, standing},
        },
        step::Step,
    },
    name::NodeKey,
    observation::{facts::MemberFact, observed::Observed},
};

/// Whether a member that runs is called by other names or addresses than it should be. Its certificates change right
/// before its restart: with all at once, no member would let in another one that has to connect again.
pub(crate) fn is_renamed(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    fn host(url: &str) -> Option<&str> {
        url.rsplit_once(':').map(|(host, _)| host)
    }
    let node = &desired.nodes[key];
    let is_other = |option, wanted: &str| {
        let is = written(desired, observed, key, option);
        is.is_some_and(|is| host(is) != host(wanted))
    };
    let own = crate::config::address::https(&node.address.to_string(), desired.peer_port);
    is_other("listen-peer-urls", &own)
        || is_other("initial-advertise-peer-urls", &desired.peer_url(node))
}

/// Whether a member must start where it was: the others look for it there, and without a quorum none can be told otherwise.
pub(crate) fn is_expected_back(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    let url = desired.peer_url(&desired.nodes[key]);
    let was = written(desired, observed, key, "initial-advertise-peer-urls");
    let unit = format!("/etc/systemd/system/{}", names::unit(&desired.name, key));
    desired.nodes.len() > 1
        && observed.members().is_none()
        && desired.change.former_places.contains_key(key)
        && observed
            .host(key)
            .is_some_and(|host| host.files.contains_key(&unit))
        && was.is_some_and(|was| was != url)
        && !observed.is_entered(key, &url)
}

/// The entry of a voter that has another peer URL in the member list than it should. A learner joins anew instead: etcd
/// forgets what it is when its URL changes (before 3.5.31 and 3.6.12).
pub(crate) fn outdated<'a>(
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
pub(crate) fn update(desired: &Desired, observed: &Observed, key: &NodeKey) -> Option<Step> {
    let member = outdated(desired, observed, key)?;
    Some(Step::UpdateMember {
        node: key.clone(),
        member_id: member.id,
        peer_url: desired.peer_url(&desired.nodes[key]),
    })
}
