//! The states of a systemd unit, as `systemctl show` names them (see systemctl(1)).

use crate::keywords::keywords;

keywords! {
    /// Whether systemd has read the unit's file.
    #[derive(Default)]
    LoadState {
        Loaded = "loaded",
        #[default]
        NotFound = "not-found",
        Masked = "masked",
    }
}

keywords! {
    /// Whether the unit runs.
    #[derive(Default)]
    ActiveState {
        Active = "active",
        Reloading = "reloading",
        /// Starting, or waiting to be restarted after a crash.
        Activating = "activating",
        /// Stopping, or exiting by itself. In the second case, systemd may restart it.
        Deactivating = "deactivating",
        #[default]
        Inactive = "inactive",
        Failed = "failed",
    }
}

impl ActiveState {
    /// Whether it is running or starting.
    pub fn is_up(&self) -> bool {
        match self {
            Self::Active | Self::Reloading | Self::Activating => true,
            Self::Deactivating | Self::Inactive | Self::Failed | Self::Other(_) => false,
        }
    }

    /// Whether it has no process, and gets none until it is started. Only then may its data be
    /// replaced. A unit can be neither up nor stopped.
    pub fn is_stopped(&self) -> bool {
        match self {
            Self::Inactive | Self::Failed => true,
            Self::Active
            | Self::Reloading
            | Self::Activating
            | Self::Deactivating
            | Self::Other(_) => false,
        }
    }
}

keywords! {
    /// The detailed state of a service or a timer.
    SubState {
        StartPre = "start-pre",
        Start = "start",
        StartPost = "start-post",
        /// A timer that will never fire again. While its service runs, a timer has no next run
        /// either, but another state.
        Elapsed = "elapsed",
    }
}

impl SubState {
    /// Whether systemd waits for the service to become ready, as opposed to waiting to restart it.
    pub fn is_starting(&self) -> bool {
        match self {
            Self::StartPre | Self::Start | Self::StartPost => true,
            Self::Elapsed | Self::Other(_) => false,
        }
    }
}

keywords! {
    /// Whether the unit starts at boot. `Other` includes `masked` and `static`.
    #[derive(Default)]
    UnitFileState {
        Enabled = "enabled",
        /// Enabled until the next boot.
        EnabledRuntime = "enabled-runtime",
        Disabled = "disabled",
        #[default]
        NoFile = "",
    }
}

impl UnitFileState {
    /// Whether it is enabled for this boot or permanently.
    pub fn is_enabled_now(&self) -> bool {
        match self {
            Self::Enabled | Self::EnabledRuntime => true,
            Self::Disabled | Self::NoFile | Self::Other(_) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_state_is_neither_up_nor_stopped() {
        let state = ActiveState::parse("refreshing");
        assert!(!state.is_up() && !state.is_stopped());
    }

    #[test]
    fn every_state_is_stored_as_systemd_names_it() {
        let stored = r#"["deactivating","refreshing",""]"#;
        let states: Vec<ActiveState> = serde_json::from_str(stored).expect("states");
        assert_eq!(states[0], ActiveState::Deactivating);
        assert_eq!(serde_json::to_string(&states).expect("JSON"), stored);
    }
}
