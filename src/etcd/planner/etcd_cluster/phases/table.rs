//! The order of all operations on a cluster. The forecast and the apply both walk these tables.

use crate::etcd_cluster::phases::{
    draft::{Phase, When},
    guards::{check_ports, detect_split_brain, verify_hosts},
    members::{
        bootstrap, join_members, move_data, reconnect, remove_members, restart_all, revoke,
        start_members, update_peer_urls,
    },
    migrate, operation, prepare_hosts,
    recovery::{compact, disarm_alarm, repair_corruption, restore},
    restarts::{prepare_upgrade, restart_on_request, rolling_restart},
    take_over,
    transitions::{
        migrate_certificates, reconfigure, roll_back, rotate_ca,
        stage::{Rollback, Transition},
    },
};

/// An update follows the first transition that applies. Each walks [`PHASES`] once for every
/// configuration on its way.
#[rustfmt::skip]
pub(crate) const TRANSITIONS: &[Transition] = &[
    operation::TRANSITION,            // an action: walks `OPERATION` instead
    rotate_ca::TRANSITION,            // trust both CAs, reissue certificates, trust only the new CA
    migrate_certificates::TRANSITION, // after a takeover: present, then require, our certificates
    reconfigure::TRANSITION,          // one version hop after the other
];

/// The phases that bring a cluster to one configuration.
///
/// A walk ends with the first phase that plans a step after which the cluster is observed again. An
/// apply and its forecast take the first wave and walk the table again, so a phase runs only when
/// the phases above it have nothing left to do. A gate can also keep the phases below it out of the
/// plan.
#[rustfmt::skip]
pub(crate) const PHASES: &[Phase] = &[
    // A destroy during a migration only takes the new members out of the member list.
    Phase::Gate(When::Always,    migrate::withdraw),

    // Until its members have converged, an adopted cluster gets nothing else.
    Phase::Steps(When::Always,   take_over::maintain_adopted),
    Phase::Gate(When::Always,    verify_hosts::check_machines),
    Phase::Gate(When::Always,    take_over::plan),
    Phase::Gate(When::Creation,  verify_hosts::require_all),
    Phase::Gate(When::Creation,  restore::replace_old_directories),
    Phase::Gate(When::Existing,  bootstrap::record_early),

    // Disaster recovery. A restore replaces the data of all sides, so a split brain does not block
    // it.
    Phase::Gate(When::Existing,  check_ports::plan),
    Phase::Gate(When::Existing,  restore::in_place),
    Phase::Gate(When::Existing,  detect_split_brain::plan),
    Phase::Steps(When::Existing, repair_corruption::plan),

    // Frees space in a full database, for the defragmentations below.
    Phase::Steps(When::Existing, compact::plan),

    // Marks members for the rolling restart below.
    Phase::Steps(When::Existing, restart_on_request::plan),

    // Completes a reconnection that `reconnect::plan` started.
    Phase::Gate(When::Existing, reconnect::update_peer_urls),

    // Users, binaries, certificates and files. No client notices these steps.
    Phase::Steps(When::Existing, prepare_hosts::skip_futile_repairs),
    Phase::Steps(When::Existing, prepare_hosts::defer_peer_certificates),
    Phase::Steps(When::Always,   prepare_hosts::plan),

    Phase::Gate(When::Creation,  bootstrap::require_ca),
    Phase::Gate(When::Creation,  migrate::admit),
    Phase::Steps(When::Creation, restore::at_creation),
    Phase::Steps(When::Creation, bootstrap::start),

    // Only in a CA rotation, when the old certificates allow no quorum.
    Phase::Gate(When::Existing, restart_all::plan),
    // Only when so many machines have lost their addresses that no quorum can change the member
    // list.
    Phase::Gate(When::Existing, reconnect::plan),

    // Dead members count against the quorum, so they leave first. If they cannot, only `REPAIRS`
    // follow.
    Phase::Gate(When::Existing,  remove_members::dead),

    // The snapshot for a rollback is taken before the first member runs another version.
    Phase::Steps(When::Existing, prepare_upgrade::snapshot),
    Phase::Steps(When::Existing, prepare_upgrade::storage_version),

    // Steps that add fault tolerance come before those that spend it.
    Phase::Steps(When::Always,   bootstrap::record),
    Phase::Steps(When::Existing, update_peer_urls::plan),
    Phase::Steps(When::Existing, start_members::plan),
    Phase::Steps(When::Existing, rolling_restart::learners),
    Phase::Steps(When::Existing, rolling_restart::before_joins),
    Phase::Steps(When::Existing, join_members::plan),
    Phase::Steps(When::Existing, remove_members::report_live),

    // One voter at a time, while the others are a quorum: unhealthy members first, the leader last.
    Phase::Steps(When::Existing, rolling_restart::voters),
    Phase::Steps(When::Existing, disarm_alarm::plan),
    Phase::Steps(When::Existing, move_data::plan),

    // After all changes of the member list, none of which waits for it.
    Phase::Steps(When::Existing, revoke::plan),
    // Last, because it ends the chance to roll a migration back.
    Phase::Steps(When::Existing, migrate::remove_old_members),

    Phase::Steps(When::Always,   bootstrap::close_journal),
];

/// The phases that may pass a blocked removal, because they can restore the quorum that it needs.
#[rustfmt::skip]
pub(crate) const REPAIRS: &[Phase] = &[
    Phase::Steps(When::Existing, start_members::plan),
    Phase::Steps(When::Existing, join_members::remove_lost),
    Phase::Steps(When::Existing, rolling_restart::unhealthy),
];

/// The phases of an action, in place of [`PHASES`].
#[rustfmt::skip]
pub(crate) const OPERATION: &[Phase] = &[
    Phase::Gate(When::Always,    verify_hosts::check_machines),
    Phase::Gate(When::Existing,  check_ports::plan),
    Phase::Gate(When::Existing,  detect_split_brain::plan),
    Phase::Gate(When::Always,    operation::admit),

    // Hides all drift from the phases below.
    Phase::Steps(When::Existing, operation::request),

    Phase::Steps(When::Existing, prepare_hosts::plan),
    Phase::Steps(When::Existing, start_members::plan),
    Phase::Steps(When::Existing, rolling_restart::voters),

    Phase::Steps(When::Existing, compact::plan),
];

/// What is undone when a walk of the phases fails, in order. Everything else stays for the next
/// apply to complete.
pub(crate) const ROLLBACKS: &[Rollback] = &[roll_back::join, roll_back::version];
