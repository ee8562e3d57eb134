//! Plans the steps for a CA from its configuration and the observed facts. The active node signs,
//! and the standbys hold copies of its keys.

mod active_node;
mod admission;
mod change;
mod checks;
mod config;
mod copies;
mod desired;
mod diagnose;
mod findings;
#[cfg(test)]
pub(crate) mod fixture;
mod former_host;
mod layout;
mod machine;
mod names;
mod observed;
mod origin;
mod origin_checks;
mod plan;
mod render;
mod resource;
mod root;
mod run;
mod step;
mod sudo;
mod takeover;
mod upgrade;

pub use config::Config;
pub use copies::backup_to_restore;
pub(crate) use copies::ca as usable_ca;
pub use desired::Desired;
pub use desired::View;
pub use former_host::refuse_former_host;
pub use layout::{Part, layout};
pub use names::{LINK, SPARE_LINK, directory, link, owner, unit, user};
pub use observed::{Manifest, Observed};
pub use origin::{Certificates, Import, Origin, check_period, check_usable};
pub use origin_checks::Answers;
pub use plan::{plan, wave};
pub use render::{file as unit_file, starting as unit_file_starting};
pub use run::{manifest, stops, unreachable_standbys};
pub use step::Step;
pub use takeover::is_port_held;
pub use upgrade::Versions;
