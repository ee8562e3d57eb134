//! A cluster's revoked certificates on a member's host: a list of serial numbers, and the CRL that
//! the helper derives from it.

use std::{collections::BTreeSet, fmt::Write as _};

use crate::name::Name;

/// The block and the key of etcd's configuration file that name the CRL.
/// `client-transport-security` has no such key, but `embed.Config` decodes this untagged field from
/// YAML as well.
pub const OPTION: (&str, &str) = ("ClientTLSInfo", "CRLFile");

/// The end of the list's path.
pub const LIST_END: &str = "-revoked-serials";

/// The most serial numbers that fit into the 64 KiB that the helper returns of a file.
pub const MAX_SERIALS: usize = 3800;

/// The list, which the planner compares between members.
pub fn list_path(cluster: &Name) -> String {
    format!("/etc/etcd/etcd-{cluster}{LIST_END}")
}

/// The CRL that etcd reads.
pub fn crl_path(cluster: &Name) -> String {
    format!("/etc/etcd/ssl/etcd-{cluster}.crl")
}

/// The copy from which a timer restores the CRL.
pub fn copy_path(cluster: &Name) -> String {
    format!("/etc/etcd/etcd-{cluster}.crl.copy")
}

/// The serial number of all revocable certificates of the resource with this ID.
pub fn serial(id: &str) -> Option<u64> {
    if id.len() != 16 {
        return None;
    }
    u64::from_str_radix(id, 16).ok()
}

/// The serial numbers in a list. Other lines are ignored.
pub fn parse(list: &str) -> BTreeSet<u64> {
    list.lines().filter_map(serial).collect()
}

/// The text of a list.
pub fn render(serials: &BTreeSet<u64>) -> String {
    let mut text = "# Written by terraform-provider-etcd.\n".to_owned();
    for serial in serials {
        let _ = writeln!(text, "{serial:016x}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_list_round_trips_and_can_be_observed() {
        let serials: BTreeSet<u64> = (1..).take(MAX_SERIALS - 1).chain([u64::MAX]).collect();
        let text = render(&serials);
        assert!(text.len() <= 64 * 1024);
        assert_eq!(parse(&text), serials);
    }
}
