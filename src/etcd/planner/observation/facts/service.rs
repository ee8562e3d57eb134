//! Units, their processes and their users.

use std::collections::BTreeMap;

use formats::unit_state::{ActiveState, LoadState, UnitFileState};
use serde::{Deserialize, Serialize};

use super::transient::Transient;

/// A running etcd process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Process {
    /// Its unit; empty if it has none.
    pub unit: String,
    /// Path of the binary.
    pub executable: String,
    /// The command line, starting with the binary.
    pub arguments: Vec<String>,
    /// The environment variables that are etcd options.
    pub environment: BTreeMap<String, String>,
    /// Text of its configuration file; empty if it has none.
    pub configuration: String,
    /// Whether it runs in a container.
    pub is_contained: bool,
    /// The environment files of its service.
    pub environment_files: Vec<String>,
    /// Whether its service starts at boot.
    pub is_enabled: bool,
    /// Units that systemd stops together with its service, each with the directive that says so.
    pub dependents: BTreeMap<String, String>,
    /// Whether its data has keys of the v2 API.
    pub has_v2_keys: bool,
}

/// A user of the host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccountFact {
    /// The user ID.
    pub uid: u32,
    /// The ledger owners that use this account.
    pub owners: Vec<String>,
}

/// A unit's state, in systemd's terms.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct UnitFact {
    pub load_state: LoadState,
    pub active_state: ActiveState,
    pub unit_file_state: UnitFileState,
    /// When it became active; 0 if it is inactive.
    pub active_since_ms: i64,
    /// SHA-256 of the main process's executable; empty if it does not run.
    pub executable_sha256: String,
    /// Drop-ins that systemd applies.
    pub drop_ins: Vec<String>,
    /// The drop-ins that no longer exist, but stay in effect until systemd is reloaded.
    #[serde(skip)]
    pub deleted_drop_ins: Transient<Vec<String>>,
    /// The service's effective commands, including drop-ins. Empty if the stored facts lack it.
    #[serde(default)]
    pub exec_start: Vec<String>,
    /// The effective `User=`, including drop-ins; empty for root.
    #[serde(default)]
    pub user: String,
    /// The user of the main process. Empty if it is not running, or if the stored facts lack it.
    #[serde(default)]
    pub runs_as: String,
    /// The last journal message about why it is down. Not stored, because it changes constantly.
    #[serde(skip)]
    pub reason: Transient<String>,
    /// Why systemd could not set up its process. Only observed together with `reason`.
    #[serde(skip)]
    pub setup_error: Transient<String>,
    /// What a running member has recently logged about its peers. Only `doctor` asks for it.
    #[serde(skip)]
    pub peer_errors: Transient<Vec<String>>,
    /// Whether one of those errors is a timeout on an established connection.
    #[serde(skip)]
    pub has_stalled_peer: Transient<bool>,
    /// Whether it is an active timer that will never fire again. A timer whose service is running
    /// does not count, although systemd shows no next run for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_elapsed: bool,
    /// Whether it is a member that exits because its data is older than what its peers know of it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_stale_data: bool,
    /// The managed files that its process has loaded with other content than they should have, each
    /// with that content if it was requested.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub loaded_edits: BTreeMap<String, Option<String>>,
    /// Whether its process has other arguments than a start would give it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_other_arguments: bool,
}

/// A drop-in that changes settings of a managed unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Override {
    pub unit: String,
    pub path: String,
    /// The names of the settings that it changes.
    pub settings: Vec<String>,
}

impl UnitFact {
    /// Whether it has finished starting.
    pub fn is_active(&self) -> bool {
        self.active_state == ActiveState::Active
    }

    /// Whether it is running or starting.
    pub fn is_up(&self) -> bool {
        self.active_state.is_up()
    }

    /// Whether it must be stopped before its data is replaced.
    pub(crate) fn needs_stop(&self) -> bool {
        !self.active_state.is_stopped()
    }

    /// Why a timer will not fire even if it is started, as the predicate of a sentence.
    pub(crate) fn timer_fault(&self) -> Option<String> {
        if self.load_state != LoadState::Loaded {
            return Some(format!("is not loaded ({})", self.load_state));
        }
        self.is_elapsed.then(|| "has no next run".to_owned())
    }

    /// Whether it will be started at boot.
    pub fn is_enabled(&self) -> bool {
        self.unit_file_state == UnitFileState::Enabled
    }
}
