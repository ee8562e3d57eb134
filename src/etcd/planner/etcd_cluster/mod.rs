//! Clusters: from a configuration and facts to the next steps.

mod apply;
mod blocker;
mod change;
pub mod copies;
mod diagnose;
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

pub use apply::creation::{is_abandoned, may_hold_data};
pub use apply::failed_start::{discard_data, start_hints};
pub use apply::final_snapshot::{earlier_final_snapshot, needs_new_final_snapshot};
pub use apply::notes::{Note, Notes};
pub use apply::records::updated_records;
pub use apply::restore::{
    NodeRestore, Previous, directories_with_rules, diverged_members, kept_rules_in_use,
    nodes_to_back_up, restored_rules,
};
pub use apply::rollout::Rollout;
pub use apply::route::{Handover, Route};
pub use apply::run::{Run, awaits_rejoin, transient_fault};
pub use blocker::{Blocker, Discard, Location, Misplaced, Obstacle, Split, Unsafe};
pub use change::ca_rotation::{Overlap, QuorumExceptions};
pub use change::former::{Former, FormerPlace};
pub use change::operation::Operation;
pub use change::{Change, Desired, Predecessor};
pub use formats::pki::role::{Role, common_name, is_scope, may_have};
pub use phases::members::join_members::without_data;
pub use phases::members::move_leader::{limits_shutdown, tolerates_short_shutdown};
pub use phases::plan::plan;
pub use phases::recovery::restore::is_pending as is_restore_pending;
pub use phases::restarts::prepare_upgrade::v2_checks;
pub use phases::transitions::change_version::{has_settled, version_path};
pub use phases::transitions::renew_certificates::{stale_port, tls_ports};
pub use phases::transitions::rotate_ca::has_left;
pub use phases::transitions::stage::{Convergence, Failure, Halt, Task};
pub use plan::Plan;
pub use preflight::View;
pub use preflight::access::password_only::check_snapshot;
pub use preflight::access::restored_access::RestoredAccess;
pub use preflight::backup::{check_backup, scope as scope_of, too_large, too_new};
pub use preflight::hosts::registration::{Registered, Registration};
pub use preflight::new_cluster::disk_restore::plan_disk_restore;
pub use preflight::new_cluster::leftovers::{Leftover, Reach, leftovers};
pub use questions::{Answers, Question, questions};
pub use render::certificate::{CERTIFICATE_MODE, KEY_MODE, Subject, admitted, subject};
pub use render::compaction::units as compaction_units;
pub use render::defragmentation::units as defragmentation_units;
pub use render::files::{InitialState, files, files_to_join, fingerprint};
pub use render::gateway::GatewayFiles;
pub use render::install::{
    before_promotion, before_takeover, data, idle_timers, kept_copies, next_disks,
    ownership_transfer, prepared, queries, remove_borrowed_client, skip_old_member_data_dir,
    tmpfiles_rule, to_start, units, written, written_without_restart,
};
pub use render::layout::user;
pub use render::proxy::written_with_proxy;
pub use render::restoration::{
    Restoration, Shutdown, backup_in_progress, backup_to_restore, describe_effects,
    first_start_configuration, kept_rules, max_lease_ttl_s, revision_bump, shutdown,
    unstaged_snapshot,
};
pub use render::revocation::{revocation_list, revocation_timer};
pub use render::running::running_config;
pub use render::token_key::{TokenKeyAction, token_key_action};
pub use spec::adoption::Adoption;
pub use spec::config::{Config, CredentialFiles};
pub use spec::directories::Directories;
pub use spec::disks::{Disks, Paths};
pub use spec::migration::Migration;
pub use spec::request_limits::RequestLimits;
pub use spec::restore::{DiskSource, Restore, Restored};
pub use spec::trust::{Trust, roots as kept_roots, server_name, stem as kept_stem};
pub use spec::{ClientNames, Spec};
pub use spec::{client_address::ClientAddress, metrics::MetricsAddress};
pub use state::cluster::ClusterState;
pub use state::departure::Departure;
pub use state::inputs::configuration_file::other_trusted_roots;
pub use state::inputs::election::election_wait;
pub use state::inputs::healthy_peer::{healthy_peer, healthy_peer_or_self};
pub use state::inputs::manifest::Manifest;
pub use state::inputs::origin::{Origin, Pair};
pub use state::inputs::versions::downgrade_blocks_start;
pub use state::interrupted_join::{added, manifests_before_step};
pub use state::lineage::{incarnation, lineage, next_incarnation, unsaved_recovery};
pub(crate) use state::network::reachability::blocked_ports;
pub use state::network::reachability::{
    client_ports, cut_off, firewall_hint as firewall_hint_for_peers, former_peer_ports, peer_ports,
};
pub use state::old_cluster::{OldPeer, may_have_old_members, old_peer};
pub(crate) use state::{lineage::relation, split_brain::split_brain};
pub use step::{Removal, Step};
pub use takeover::{
    Credentials, needs_copies, options_of, original_certificates, server_certificates,
};

pub use crate::observation::observed::Observed;
pub(crate) use formats::pki::role::is_reserved;
pub use planning::private_state::TooNew;
pub(crate) use render::certificate::split_sans;
pub use state::quota::NEARLY_FULL_PERCENT;
pub(crate) use state::status::raised;
pub(crate) use takeover::{access_refusal, other_route, peer_url, read_options};
