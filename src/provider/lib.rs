//! The provider: registers both products, configures them, and embeds the helper.

mod helper;
mod provider;

use std::process::ExitCode;

pub use etcd_resources::{command, simulate_clock};
pub use provider::EtcdProvider;

/// Runs a command of the CLI. `arguments` exclude the name of the binary.
pub fn run_command(arguments: &[&str]) -> ExitCode {
    command::run(arguments, helper::source)
}
