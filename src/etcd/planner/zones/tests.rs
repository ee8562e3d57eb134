use expect_test::expect;

use super::*;
use crate::config::node::NodeConfig;

/// One letter for the zone of each node; `-` for none.
fn placed(letters: &str) -> Zones {
    let node = |(index, letter): (usize, char)| {
        let zone = (letter != '-').then(|| letter.to_string());
        ((index + 1).to_string(), NodeConfig { zone, ..NodeConfig::default() })
    };
    Zones::of(&letters.chars().enumerate().map(node).collect())
}

fn warnings(placements: &[&str], warn: fn(&Zones, &Name) -> Option<Diagnostic>) -> String {
    let name = Name::parse("main").expect("a name");
    let line = |letters: &&str| match warn(&placed(letters), &name) {
        Some(found) => format!("{letters}: {}. {}\n", found.summary, found.detail()),
        None => format!("{letters}: -\n"),
    };
    placements.iter().map(line).collect()
}

#[test]
fn a_weak_cluster_is_told_what_would_help() {
    let placements = ["---", "abc", "aabbc", "a", "aaa", "aab", "aabb", "aabc", "aaabc", "ab-"];
    expect![[r"
        ---: -
        abc: -
        aabbc: -
        a: The loss of zone a would cost the quorum of cluster main. Zone a has node 1.
        Hint: Use at least three members, each in its own zone.
        aaa: The loss of zone a would cost the quorum of cluster main. Zone a has nodes 1, 2, 3.
        Hint: Spread the members over three zones.
        aab: The loss of zone a would cost the quorum of cluster main. Zone a has nodes 1, 2.
        Hint: One of two zones always has at least half of the members. Put a member at a third site, which can be a small host.
        aabb: The loss of zone a or b would cost the quorum of cluster main. Zone a has nodes 1, 2. Zone b has nodes 3, 4.
        Hint: One of two zones always has at least half of the members. Put a member at a third site, which can be a small host.
        aabc: The loss of zone a would cost the quorum of cluster main. Zone a has nodes 1, 2.
        Hint: Add a member, or use a further zone: a zone may have at most 1 of 4.
        aaabc: The loss of zone a would cost the quorum of cluster main. Zone a has nodes 1, 2, 3.
        Hint: Move members between the zones, so that none has more than 2.
        ab-: The loss of zone a or b would cost the quorum of cluster main. Zone a has node 1. Zone b has node 2. No zone is set for node 3, which may be in any.
        Hint: Set zone on every node.
    "]].assert_eq(&warnings(&placements, Zones::quorum_warning));
}

#[test]
fn a_ca_needs_a_copy_in_another_zone() {
    expect![[r"
        --: -
        ab: -
        aa: The loss of zone a would cost every copy of CA main. Zone a has nodes 1, 2.
        Hint: Add a standby in another zone. Without the CA, the members that are lost with that zone cannot be replaced until it is restored from a backup.
        a-: The loss of zone a would cost every copy of CA main. Zone a has node 1. No zone is set for node 2, which may be in any.
        Hint: Set zone on every node.
    "]].assert_eq(&warnings(&["--", "ab", "aa", "a-"], Zones::copies_warning));
}

#[test]
fn says_which_zones_may_fail() {
    let line = |letters| placed(letters).tolerance(|lost| lost.len() <= 1).to_string();
    assert_eq!(line("abc"), "zone a, b or c may fail");
    assert_eq!(line("aab"), "zone b may fail, but not a");
    assert_eq!(line("aaa"), "no zone may fail");
}
