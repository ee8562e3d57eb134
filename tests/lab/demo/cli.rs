//! OpenTofu or Terraform in the demo's directory.

use std::path::PathBuf;
use std::process::Command;

use serde_json::Value as Json;

use super::Error;
use crate::command;
use crate::home::Home;
use crate::peers::provider::{Cli, Provider};
use crate::progress;

pub(super) struct Runner<'a> {
    pub(super) home: &'a Home,
    pub(super) provider: Provider,
    pub(super) cli: Cli,
    pub(super) binary: PathBuf,
}

impl Runner<'_> {
    fn command(&self) -> Command {
        self.provider.command_of(self.home, &self.binary, &self.home.demo())
    }

    /// Runs a subcommand, whose output goes to the log.
    pub(super) fn run(&self, subcommand: &str, arguments: &[&str]) -> Result<(), Error> {
        let what = format!("{} {subcommand}", self.cli.name());
        progress::log(&what);
        let mut cli = self.command();
        cli.args([subcommand, "-input=false", "-no-color"]).args(arguments);
        command::long(&what, cli.stdout(progress::output()))?;
        Ok(())
    }

    pub(super) fn json(&self, arguments: &[&str]) -> Result<Json, Error> {
        Ok(serde_json::from_str(&command::output(self.command().args(arguments))?)?)
    }
}
