//! Shared test support: a site of real hosts, a working directory in which a CLI runs with the
//! built provider, and a test implementation of Core that calls a provider without a CLI.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

pub mod client;
pub mod cluster;
pub mod defaults;
pub mod footprint;
pub mod frozen;
pub mod layouts;
pub mod newcomer;
pub mod page;
pub mod plugin;
pub mod random;
pub mod read_only;
pub mod site;
pub mod workdir;
pub mod writer;

pub use site::Site;
pub use workdir::{Run, Workdir};

/// The result type of a test.
pub type Outcome = Result<(), Box<dyn std::error::Error>>;

/// Runs a script as root on a host until its first error, and returns its output.
pub fn shell(host: &lab::Host, script: &str) -> Result<String, Box<dyn std::error::Error>> {
    Ok(host.root_text(&["sh", "-ec", script])?)
}
