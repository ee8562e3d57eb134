//! A cluster's revoked certificates on a member's host: a list of serial numbers, and the CRL that
//! the helper derives from it.

use std::{collections::BTreeSet, fmt::Write as _};

use crate::{name::Name, pki::serial::Serial};

/// The options of etcd's configuration file that name the CRL of the client port and of the peer
/// port. The TLS blocks have no such key, but `embed.Config` decodes these untagged fields from
/// YAML as well.
pub const OPTIONS: [&str; 2] = ["ClientTLSInfo.CRLFile", "PeerTLSInfo.CRLFile"];

/// The end of the list's path.
pub const LIST_END: &str = "-revoked-serials";

/// The helper returns no more of a file.
const MAX_LIST_BYTES: usize = 64 * 1024;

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

/// The serial numbers in a list. Other lines are ignored.
pub fn parse(list: &str) -> BTreeSet<Serial> {
    list.lines().filter_map(Serial::parse).collect()
}

/// The text of a list.
pub fn render(serials: &BTreeSet<Serial>) -> String {
    let mut text = "# Written by terraform-provider-etcd.\n".to_owned();
    for serial in serials {
        let _ = writeln!(text, "{serial}");
    }
    text
}

/// Whether one list can hold these numbers: about 3,800 of the provider's.
pub fn fits(serials: &BTreeSet<Serial>) -> bool {
    render(serials).len() <= MAX_LIST_BYTES
}

/// The numbers as the helper's messages carry them.
pub fn to_wire(serials: &BTreeSet<Serial>) -> Vec<String> {
    serials.iter().map(Serial::to_string).collect()
}

/// The inverse of [`to_wire`].
pub fn from_wire(serials: &[String]) -> BTreeSet<Serial> {
    serials.iter().filter_map(|text| Serial::parse(text)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_round_trips_until_it_cannot_be_observed() {
        let mut serials: BTreeSet<Serial> = (1..3800).chain([u64::MAX]).map(Serial::from).collect();
        serials.extend(Serial::parse(&"f".repeat(32)));
        assert!(fits(&serials));
        assert_eq!(parse(&render(&serials)), serials);
        serials.extend((4000..4100).map(Serial::from));
        assert!(!fits(&serials));
    }
}
