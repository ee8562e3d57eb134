//! Clusters: from a configuration and facts to the next steps.

mod apply;
mod blocker;
mod change;
pub mod copies;
mod diagnose;
mod expect;
mod findings;
#[cfg(test)]
pub(crate) mod fixture;
mod forecast;
mod lint;
pub mod names;
mod phases;
mod plan;
mod preflight;
mod questions;
mod refusal;
mod render;
mod resource;
mod spec;
mod state;
mod steady;
mod step;
mod takeover;

pub use apply::{
    creation::{is_abandoned, may_hold_data},
    failed_start::{discard_data, start_hints},
    final_snapshot::{earlier_final_snapshot, needs_new_final_snapshot},
    records::updated_records,
    restore::{
        NodeRestore, Previous, directories_with_rules, diverged_members, kept_rules_in_use,
        nodes_to_back_up, restored_rules,
    },
    rollout::Rollout,
    route::{Handover, Route},
    run::{Run, awaits_rejoin, transient_fault},
};
pub use blocker::{Blocker, Discard, Location, Misplaced, Obstacle, Split, Unsafe};
pub use change::{
    Change, Desired, Predecessor,
    ca_rotation::{Overlap, QuorumExceptions},
    former::{Former, FormerPlace},
    operation::Operation,
};
pub use forecast::audit::{Audit, Surprise};
pub(crate) use formats::pki::role::is_reserved;
pub use formats::pki::role::{Role, common_name, is_scope, may_have};
pub use phases::{
    members::{
        join_members::without_data,
        move_leader::{limits_shutdown, tolerates_short_shutdown},
    },
    plan::plan,
    recovery::restore::is_pending as is_restore_pending,
    restarts::prepare_upgrade::v2_checks,
    transitions::{
        change_version::{has_settled, version_path},
        renew_certificates::{stale_port, tls_ports},
        rotate_ca::has_left,
        stage::{Convergence, Failure, Halt, Task},
    },
};
pub use plan::Plan;
pub use planning::private_state::TooNew;
pub use preflight::{
    View,
    access::{password_only::check_snapshot, restored_access::RestoredAccess},
    backup::{check_backup, scope as scope_of, too_large, too_new},
    hosts::registration::{Registered, Registration},
    new_cluster::{
        disk_restore::plan_disk_restore,
        leftovers::{Leftover, Reach, leftovers},
    },
};
pub use questions::{Answers, Question, questions};
pub(crate) use render::certificate::split_sans;
pub use render::{
    certificate::{CERTIFICATE_MODE, KEY_MODE, Subject, admitted, subject},
    compaction::units as compaction_units,
    defragmentation::units as defragmentation_units,
    files::{InitialState, files, files_to_join, fingerprint},
    gateway::GatewayFiles,
    install::{
        before_promotion, before_takeover, data, kept_copies, next_disks, ownership_transfer,
        prepared, queries, remove_borrowed_client, skip_old_member_data_dir, tmpfiles_rule,
        to_start, written, written_without_restart,
    },
    layout::{idle_timers, units, user},
    notes::{Note, Notes},
    proxy::written_with_proxy,
    restoration::{
        Restoration, Shutdown, backup_in_progress, backup_to_restore, describe_effects,
        first_start_configuration, kept_rules, max_lease_ttl_s, revision_bump, shutdown,
        unstaged_snapshot,
    },
    revocation::{revocation_list, revocation_timer},
    running::running_config,
    token_key::{TokenKeyAction, token_key_action},
};
pub use spec::{
    ClientNames, Spec,
    adoption::Adoption,
    client_address::ClientAddress,
    config::{Config, CredentialFiles},
    directories::Directories,
    disks::{Disks, Paths},
    metrics::MetricsAddress,
    migration::Migration,
    request_limits::RequestLimits,
    restore::{DiskSource, Restore, Restored},
    trust::{Trust, roots as kept_roots, server_name, stem as kept_stem},
};
pub use state::{
    cluster::ClusterState,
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
    lineage::{incarnation, lineage, next_incarnation, unsaved_recovery},
    network::reachability::{
        client_ports, cut_off, firewall_hint as firewall_hint_for_peers, former_peer_ports,
        peer_ports,
    },
    old_cluster::{OldPeer, may_have_old_members, old_peer},
    quota::NEARLY_FULL_PERCENT,
    revocation::{delivery, required as required_revocations},
};
pub(crate) use state::{
    lineage::relation, network::reachability::blocked_ports, split_brain::split_brain,
    status::raised,
};
pub use step::{Removal, Step};
pub use takeover::{
    Credentials, needs_copies, options_of, original_certificates, server_certificates,
};
pub(crate) use takeover::{access_refusal, other_route, peer_url, read_options};

pub use crate::observation::observed::Observed;
