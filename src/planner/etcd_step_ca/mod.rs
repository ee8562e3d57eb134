//! CAs: from a configuration and facts to the next steps. One node signs, the others stand by with the same keys.

mod admission;
mod change;
mod checks;
mod copies;
mod desired;
mod drift;
mod findings;
#[cfg(test)]
pub(crate) mod fixture;
mod machine;
mod names;
mod observed;
mod plan;
mod render;
mod resource;
mod root;
mod run;
mod status;
mod steady;
mod step;
pub mod sudo;
mod warnings;

pub use checks::View;
pub use desired::{Config, Desired};
pub use names::{LINK, directory, owner, program_directories, unit, user};
pub use observed::{Manifest, Observed};
pub use plan::{plan, wave};
pub use render::file as unit_file;
pub use run::{away, manifest, stops};
pub use step::Step;

#[cfg(test)]
use {drift::drift, plan::announce_creation};
