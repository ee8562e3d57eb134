//! Clusters: from a configuration and facts to the next steps.

mod added;
mod admission;
mod adoption;
mod begun;
mod certificate;
mod change;
mod checks;
mod corruption;
mod defragmentation;
mod desired;
mod disks;
mod drift;
mod earlier;
mod findings;
#[cfg(test)]
pub(crate) mod fixture;
mod forgotten;
mod former;
mod from_kept;
mod impasse;
mod install;
mod kept;
mod leader;
mod leave;
mod lint;
mod loopback;
mod maintenance;
mod manifest;
mod membership;
mod metrics;
pub mod names;
mod not_applied;
mod observed;
mod origin;
mod other_ca;
mod overlap;
mod passage;
mod permission;
mod pins;
mod place;
mod plan;
mod quota;
mod reach;
mod readdress;
mod refusal;
mod rejoin;
mod relocate;
mod remains;
mod render;
mod renewing;
mod resource;
mod restore;
mod restored;
mod run;
mod safety;
mod status;
mod steady;
mod step;
mod survivor;
mod takeover;
mod trust;
mod unfit;
mod unseen;
mod upgrade;
mod user;
mod warnings;
mod written;

use formats::role;

pub use added::{added, notes_before};
pub use admission::Registered;
pub use adoption::Adoption;
pub(crate) use certificate::split_sans;
pub use certificate::{CERTIFICATE_MODE, KEY_MODE, Subject, admitted, subject};
pub use checks::View;
pub use defragmentation::units as defragmentation_units;
pub use desired::{Config, Desired};
pub use disks::{Disks, Paths};
pub(crate) use drift::{DriftKind, drift_entries};
pub use earlier::{Leftover, Reach, leftovers};
pub use former::{Former, FormerPlace};
pub use from_kept::{kept_before, stages_to_issuer};
pub use install::{
    before_takeover, borrowed_client, data, handed_over, idle_timers, kept_copies, next_disks,
    prepared, tmpfiles_rule, to_start, to_vote, units, user, written,
};
pub use kept::{Trust, roots as kept_roots, server_name, stem as kept_stem};
pub use leave::knowing;
pub use manifest::Manifest;
pub use membership::absent;
pub(crate) use membership::{called as called_member, unknown_members};
pub use metrics::MetricsAddress;
pub use observed::Observed;
pub use origin::{Origin, Pair};
pub use other_ca::{has_left, left_behind, serves_unseen, stages};
pub use overlap::Overlap;
pub use passage::Passage;
pub use pins::{check_pins, corrected};
pub use plan::{plan, plan_without_ca};
pub use reach::{cut_off, peer_ports, way as way_to_peers};
pub use refusal::Refusal;
pub use rejoin::without_data;
#[cfg(test)]
use render::effective;
pub use render::{Phase, files, files_to_join, fingerprint};
pub use renewing::{renewing, tls_ports};
pub use resource::Answers;
pub use restore::{
    Restoration, begun_with, revision_bump, scope as scope_of, too_large, too_new, unfit,
};
pub use restored::{Restore, Restored};
pub(crate) use role::is_reserved;
pub use role::{Role, common_name, may_have};
pub use run::{Note, Notes, Run, roll_back_join, speaker, spokesman};
pub(crate) use safety::quorum;
pub use safety::{Unsafe, may_disrupt};
pub(crate) use status::{raised, raiser, why_not_healthy};
pub use step::{Plan, Removal, Step};
pub use survivor::FORGETS_OTHERS;
pub use takeover::options_of;
pub(crate) use takeover::warn as warn_of_kept_certificates;
pub use upgrade::{at, changes_minor, former_version, path, v2_checks, ways_back};
pub use user::as_it_runs;

pub use crate::stored::TooNew;

#[cfg(test)]
use {drift::drift, plan::announce_creation, status::status, steady::is_same};
