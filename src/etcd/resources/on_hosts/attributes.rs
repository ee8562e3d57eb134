//! What the lifecycle needs to know about a resource's attributes, without any host.

use model::{Diagnostics, Model};
use planner::{config::common::Common, release::checksums::Archives};
use tf_plugin::provider::Change;

/// The model of a resource on hosts, which flattens [`Common`].
pub(crate) trait Hosted: Model + AsRef<Common> + AsMut<Common> {
    /// Raised when the states of earlier releases need a migration.
    const SCHEMA_VERSION: i64 = 0;

    fn common(&self) -> &Common {
        self.as_ref()
    }

    fn common_mut(&mut self) -> &mut Common {
        self.as_mut()
    }

    /// A copy without the arguments that a state that is behind may revert, if there are such.
    fn without_revertible(&self) -> Option<Self> {
        None
    }

    /// See [`Common::copy_settings`].
    fn copy_settings(&mut self, from: &Self) {
        self.common_mut().copy_settings(from.common());
    }

    /// Plans the defaults of omitted attributes.
    fn complete(_change: &Change<Self>, _planned: &mut Self, _archives: &Archives) {}

    /// Whether this configuration leaves the version to the provider.
    fn has_default_version(&self) -> bool {
        false
    }

    /// The planned values with placeholders for the defaults that [`super::ResourceType::choose`]
    /// takes from what exists already. `None` if the creation has no such default.
    fn with_open_defaults(_config: &Self, _planned: &Self) -> Option<Self> {
        None
    }

    /// Validation beyond what [`super::ResourceType::read`] checks.
    fn check(_values: &Self, _archives: &Archives) -> Diagnostics {
        Diagnostics::new()
    }

    /// Like [`Self::check`], for what involves write-only attributes. Plans and states do not have
    /// them.
    fn check_configuration(_config: &Self) -> Diagnostics {
        Diagnostics::new()
    }

    /// Checks a finished plan, of which some values may be unknown, against the prior state and the
    /// configuration.
    fn check_plan(_change: &Change<Self>, _planned: &Self) -> Diagnostics {
        Diagnostics::new()
    }

    /// Refusals and warnings about a removal that the state alone shows.
    fn check_removal(_state: &Self) -> Diagnostics {
        Diagnostics::new()
    }
}
