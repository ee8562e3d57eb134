//! What hosts get: the configuration file, units, certificate requests and other items.

pub(crate) mod certificate;
pub(crate) mod compaction;
pub(crate) mod defragmentation;
pub(crate) mod files;
pub(crate) mod gateway;
pub(crate) mod install;
pub(crate) mod layout;
pub(crate) mod notes;
pub(crate) mod proxy;
pub(crate) mod restoration;
pub(crate) mod revocation;
pub(crate) mod running;
pub(crate) mod token_key;

pub(crate) use self::certificate::split_sans;
pub use self::{
    certificate::{CERTIFICATE_MODE, KEY_MODE, Subject, admitted, subject},
    compaction::units as compaction_units,
    defragmentation::units as defragmentation_units,
    files::{InitialState, files, files_to_join, fingerprint},
    gateway::GatewayFiles,
    install::{
        before_promotion, before_takeover, data, home, kept_copies, ownership_transfer, queries,
        tmpfiles_rule, to_prepare, to_start, to_take_over, written, written_without_restart,
    },
    layout::{idle_timers, units, user},
    notes::{Note, Notes},
    proxy::written_with_proxy,
    restoration::{
        Restoration, Shutdown, backup_in_progress, backup_to_restore, describe_effects,
        first_start_configuration, kept_rules, max_lease_ttl_s, revision_bump, shutdown,
    },
    revocation::revocation_timer,
    running::running_config,
    token_key::{TokenKeyAction, token_key_action},
};
