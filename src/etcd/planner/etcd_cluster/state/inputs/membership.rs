//! Maps nodes to entries of the member list, by ID or exact peer URL and never by name.

use crate::{
    etcd_cluster::{
        change::{Desired, former::Former},
        state::inputs::configuration_file::is_written,
    },
    name::NodeKey,
    observation::{facts::MemberFact, observed::Observed},
};

/// The role of a node in the member list.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Standing<'a> {
    /// No member with quorum returned the list.
    Unknown,
    /// Not in the list.
    Absent,
    Learner(&'a MemberFact),
    Voter(&'a MemberFact),
}

pub(crate) fn standing<'a>(
    desired: &Desired,
    observed: &'a Observed,
    key: &NodeKey,
) -> Standing<'a> {
    let Some(members) = observed.members() else {
        return Standing::Unknown;
    };
    match members.iter().find(|member| belongs_to_node(desired, observed, key, member)) {
        None => Standing::Absent,
        Some(member) if member.is_learner => Standing::Learner(member),
        Some(member) => Standing::Voter(member),
    }
}

/// Whether an entry has the peer URL of any node.
pub(crate) fn is_of_node(desired: &Desired, member: &MemberFact) -> bool {
    let mut keys = desired.nodes.keys();
    keys.any(|key| has_peer_url_of(desired, key, member))
}

/// Whether an entry has the peer URL that a node has, or had before this change.
fn has_peer_url_of(desired: &Desired, key: &NodeKey, member: &MemberFact) -> bool {
    let Some(node) = desired.nodes.get(key) else {
        return false;
    };
    let former = desired.change.former_places.get(key);
    member.peer_urls.contains(&desired.peer_url(node))
        || former.is_some_and(|former| member.peer_urls.contains(&former.peer_url))
}

fn is_former(desired: &Desired, member: &MemberFact) -> bool {
    let mut former = desired.change.former.iter();
    former.any(|former| member.peer_urls.contains(&former.peer_url))
}

/// Former members that are still in the member list, each with its entry.
pub(crate) fn listed_former<'a>(
    desired: &'a Desired,
    observed: &'a Observed,
) -> Vec<(&'a Former, &'a MemberFact)> {
    let members = observed.members().unwrap_or_default();
    let entry = |former: &'a Former| {
        let is_entry_of_former = |member: &&MemberFact| {
            member.peer_urls.contains(&former.peer_url) && !is_of_node(desired, member)
        };
        Some((former, members.iter().find(is_entry_of_former)?))
    };
    desired.change.former.iter().filter_map(entry).collect()
}

/// Members that belong to no current or former node: an operator added them, or changed a member's
/// peer URL.
pub(crate) fn unknown_members<'a>(
    desired: &Desired,
    observed: &'a Observed,
) -> Vec<&'a MemberFact> {
    if desired.is_migrating() {
        return Vec::new();
    }
    members_without_node(desired, observed)
}

/// The members of the cluster that a migration has joined: while it lasts, all that belong to no
/// node.
pub(crate) fn old_members<'a>(desired: &Desired, observed: &'a Observed) -> Vec<&'a MemberFact> {
    if !desired.is_migrating() {
        return Vec::new();
    }
    members_without_node(desired, observed)
}

fn members_without_node<'a>(desired: &Desired, observed: &'a Observed) -> Vec<&'a MemberFact> {
    observed
        .members()
        .into_iter()
        .flatten()
        .filter(|member| {
            let mut nodes = desired.nodes.keys();
            !is_of_node(desired, member)
                && !is_former(desired, member)
                && !nodes.any(|key| belongs_to_node(desired, observed, key, member))
        })
        .collect()
}

/// Names an entry in messages: `member 8e9e05c52164694d (https://10.0.1.10:2380)`.
pub(crate) fn label(member: &MemberFact) -> String {
    format!("member {:x} ({})", member.id, member.peer_urls.join(", "))
}

fn belongs_to_node(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    member: &MemberFact,
) -> bool {
    if has_peer_url_of(desired, key, member) {
        return true;
    }
    // The new machine of a node may have a copy of its former member's disk.
    if is_of_node(desired, member) || is_former(desired, member) {
        return false;
    }
    // An entry with another node's peer URL was ruled out above, even if that member answers on
    // this host.
    let answers = observed.member(key).is_some_and(|etcd| etcd.member_id == member.id);
    // A recorded URL is stale if the node has another member by now.
    let mut listed = observed.members().into_iter().flatten();
    let is_noted = !listed.any(|other| has_peer_url_of(desired, key, other))
        && member.peer_urls.iter().any(|url| observed.is_recorded_peer_url(key, url));
    answers || is_noted || is_written(desired, observed, key, member)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{
        desired, etcd_mut, id, key, observed, relist, role_of, stop, unlist, without_quorum,
    };

    #[test]
    fn distinguishes_voters_learners_and_absent_nodes() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        assert_eq!(role_of(&desired, &facts, "2"), "voter");
        relist(&mut facts, |members| members[1].is_learner = true);
        assert_eq!(role_of(&desired, &facts, "2"), "learner");
        stop(&mut facts, "2");
        unlist(&mut facts, "2");
        assert_eq!(role_of(&desired, &facts, "2"), "absent");
        without_quorum(&mut facts);
        assert_eq!(role_of(&desired, &facts, "2"), "unknown");
    }

    #[test]
    fn matches_a_member_with_a_changed_url_by_id() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        relist(&mut facts, |members| {
            members[0].peer_urls = vec!["https://10.9.9.9:2380".to_owned()];
        });
        assert_eq!(role_of(&desired, &facts, "1"), "voter");
        stop(&mut facts, "1");
        assert_eq!(role_of(&desired, &facts, "1"), "absent");
        let unknown_members = unknown_members(&desired, &facts);
        assert_eq!(unknown_members.len(), 1);
        assert_eq!(unknown_members[0].id, id(&key("1")));
    }

    #[test]
    fn the_peer_url_takes_precedence_over_the_responding_member_id() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        etcd_mut(&mut facts, "2").member_id = id(&key("3"));
        let of = |node: &str| match standing(&desired, &facts, &key(node)) {
            Standing::Voter(member) => member.id,
            other => panic!("{node} is {other:?}"),
        };
        assert_eq!((of("2"), of("3")), (id(&key("2")), id(&key("3"))));
    }

    #[test]
    fn matches_by_exact_url_and_never_by_name() {
        let desired = desired(1);
        let mut facts = observed(&desired);
        relist(&mut facts, |members| {
            members[0].peer_urls = vec!["https://10.0.1.11:23800".to_owned()];
        });
        etcd_mut(&mut facts, "1").member_id = 1;
        assert_eq!(role_of(&desired, &facts, "1"), "absent");
    }

    #[test]
    fn ignores_an_empty_member_list() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        relist(&mut facts, Vec::clear);
        assert_eq!(role_of(&desired, &facts, "1"), "unknown");
        etcd_mut(&mut facts, "3").members = observed(&desired).members().expect("a list").to_vec();
        assert_eq!(role_of(&desired, &facts, "1"), "voter");
    }
}
