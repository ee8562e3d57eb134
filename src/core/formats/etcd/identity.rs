//! Cluster identity: which cluster a state, a host or a backup belongs to (ADR 42).
//!
//! A name does not identify a cluster, because a drill or a second state can use it too. So a
//! creation generates an ID. A recovery with the state keeps that ID, so that certificates and
//! dependent resources stay valid. But the lost hosts can return, with the same ID, their old data
//! and their timers, and with a quorum of their own. The identity is therefore the ID and an
//! *incarnation*. A recovery on new hosts and a forced new cluster raise the incarnation. A restore
//! in place does not. A recovery without the state creates a cluster with another ID, which fences
//! nothing.
//!
//! For example, `0af` on the hosts A is lost, and recovered on the hosts B as `0afr2`. Then A
//! returns. It is [`Relation::Earlier`], because it lacks every write since the recovery:
//!
//! - A plan that sets `nodes` back to A is refused, with the `etcd-node leave` command that empties
//!   each host. Once they are empty, the cluster can move there as to any new hosts.
//! - B writes its backups as `0afr2`, and puts a marker of that name into the bucket. The timers on
//!   A list the markers before each run, find a later one, and stop uploading and deleting. If they
//!   cannot list them, they upload, but delete nothing.
//! - Whatever A has uploaded since the start of `0afr2` is never `latest`.
//! - Nothing stops A from serving its old data to clients that still reach it.
//!
//! A single host that was replaced has the current identity. Its timers stop for another reason:
//! they act only while the member on their own host completes a linearizable read. Only an operator
//! can force a backup without one.

use std::{cmp::Ordering, fmt};

/// One incarnation of a cluster. Object names have it in place of the cluster's ID:
/// `0123456789abcdef` for the first incarnation, and `0123456789abcdefr2` for the second. Every
/// release compares that text exactly, so even an old helper cannot touch another one's backups.
///
/// Ledgers, certificate names, the attribute `id` and `etcd-node leave` use the bare ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterIdentity<'a> {
    /// The cluster's `id`.
    pub id: &'a str,
    /// It starts at 1, and rises with each recovery that leaves members behind which could return.
    pub incarnation: u32,
}

/// How one [`ClusterIdentity`] relates to a reference identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    Same,
    /// A recovery has superseded this incarnation.
    Earlier,
    /// This incarnation results from a later recovery.
    Later,
    /// The two identities have different IDs.
    Other,
}

impl<'a> ClusterIdentity<'a> {
    /// States and manifests omit the first incarnation.
    pub fn new(id: &'a str, incarnation: Option<u32>) -> Self {
        Self { id, incarnation: incarnation.unwrap_or(1).max(1) }
    }

    /// Parses the part of an object's name.
    pub fn parse(text: &'a str) -> Self {
        let later = text.rsplit_once('r').and_then(|(id, number)| {
            let identity = Self { id, incarnation: number.parse().ok()? };
            (identity.incarnation > 1 && identity.to_string() == text).then_some(identity)
        });
        later.unwrap_or_else(|| Self::new(text, None))
    }

    pub fn relative_to(self, reference: ClusterIdentity<'_>) -> Relation {
        match self.incarnation.cmp(&reference.incarnation) {
            _ if self.id != reference.id => Relation::Other,
            Ordering::Less => Relation::Earlier,
            Ordering::Equal => Relation::Same,
            Ordering::Greater => Relation::Later,
        }
    }
}

impl fmt::Display for ClusterIdentity<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.incarnation {
            0 | 1 => formatter.write_str(self.id),
            number => write!(formatter, "{}r{number}", self.id),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_canonical_number_is_an_incarnation() {
        assert_eq!(
            ClusterIdentity::parse("0afr12"),
            ClusterIdentity { id: "0af", incarnation: 12 }
        );
        for first in ["0af", "0afr", "0afr1", "0afr0", "0afr02", "0afr+2", "0afr99999999999"] {
            assert_eq!(
                ClusterIdentity::parse(first),
                ClusterIdentity { id: first, incarnation: 1 }
            );
        }
    }

    #[test]
    fn incarnations_are_compared_only_within_one_id() {
        let relation =
            |text| ClusterIdentity::parse(text).relative_to(ClusterIdentity::parse("ar2"));
        assert_eq!(
            ["a", "ar2", "ar10", "br2"].map(relation),
            [Relation::Earlier, Relation::Same, Relation::Later, Relation::Other]
        );
    }
}
