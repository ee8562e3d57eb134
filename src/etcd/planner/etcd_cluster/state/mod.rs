//! What an observation means: membership, health, quorum and the conditions that forbid a change.

pub(crate) mod cluster;
pub(crate) mod corruption;
pub(crate) mod departure;
mod facts;
pub(crate) mod hosts;
pub(crate) mod inputs;
pub(crate) mod interrupted_join;
pub(crate) mod lineage;
pub(crate) mod network;
pub(crate) mod old_cluster;
pub(crate) mod permission;
pub(crate) mod quota;
pub(crate) mod revocation;
pub(crate) mod safety;
pub(crate) mod split_brain;
pub(crate) mod status;
mod unfinished_restore;
pub(crate) mod upgrade;

pub use self::{
    departure::Departure,
    inputs::{
        configuration_file::other_trusted_roots,
        election::election_wait,
        healthy_peer::{healthy_peer, healthy_peer_or_self},
        manifest::Manifest,
        origin::{Origin, Pair},
        versions::downgrade_blocks_start,
    },
    interrupted_join::{added, manifests_before_step},
    lineage::{incarnation, is_on_host, lineage, next_incarnation, unsaved_recovery},
    network::reachability::{
        client_ports, cut_off, firewall_hint as firewall_hint_for_peers, former_peer_ports,
        peer_ports,
    },
    old_cluster::{OldPeer, may_have_old_members, old_peer},
    quota::NEARLY_FULL_PERCENT,
    revocation::{delivery, required as required_revocations},
    upgrade::Upgrade,
};
pub(crate) use self::{
    lineage::relation, network::reachability::blocked_ports, split_brain::split_brain,
    status::raised,
};
