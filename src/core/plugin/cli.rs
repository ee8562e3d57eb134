//! Detects whether the user runs OpenTofu or Terraform, so that hints name the right command.
//!
//! A diagnostic writes a command in backticks, starting with `tofu`. [`Cli::adapt`] is applied to
//! every diagnostic that is sent to Core, so the planner and the helper need not know which CLI is
//! in use.

use std::{env, fs, os::unix::process::parent_id, sync::LazyLock};

/// OpenTofu or Terraform.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cli {
    /// `tofu`. Assumed when nothing indicates Terraform.
    OpenTofu,
    /// `terraform`.
    Terraform,
}

impl Cli {
    /// The CLI that started this process or, for a command run from a shell, the one that the user
    /// works with.
    ///
    /// The plugin protocol does not identify the CLI: both send only a version number.
    pub fn current() -> Self {
        static CURRENT: LazyLock<Cli> = LazyLock::new(|| {
            let parent = fs::read_to_string(format!("/proc/{}/comm", parent_id())).ok();
            let lock_file = || fs::read_to_string(".terraform.lock.hcl").ok();
            parent
                .and_then(|name| Cli::from_process_name(&name))
                .or_else(|| Cli::from_lock_file(&lock_file()?))
                .or_else(Cli::from_path_variable)
                .unwrap_or(Cli::OpenTofu)
        });
        *CURRENT
    }

    /// The name of the binary.
    pub fn command(self) -> &'static str {
        match self {
            Self::OpenTofu => "tofu",
            Self::Terraform => "terraform",
        }
    }

    /// Rewrites each command in backticks that starts with `tofu` for this CLI.
    pub fn adapt(self, text: &str) -> String {
        text.replace("`tofu ", &format!("`{} ", self.command()))
    }

    /// Version managers add a suffix to the name, as in `terraform_1.11.0`.
    fn from_process_name(name: &str) -> Option<Self> {
        Self::find(|command| name.starts_with(command))
    }

    /// The first line of a dependency lock file names the `init` command that wrote it.
    fn from_lock_file(text: &str) -> Option<Self> {
        let header = text.lines().next()?;
        Self::find(|command| header.contains(&format!("\"{command} init\"")))
    }

    fn from_path_variable() -> Option<Self> {
        let path = env::var_os("PATH")?;
        Self::find(|command| {
            env::split_paths(&path).any(|directory| directory.join(command).is_file())
        })
    }

    fn find(matches: impl Fn(&str) -> bool) -> Option<Self> {
        [Self::OpenTofu, Self::Terraform].into_iter().find(|cli| matches(cli.command()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rewrites_only_commands_in_backticks() {
        let hint = "Host tofu is managed elsewhere. Run `tofu import A B`, then `tofu plan`.";
        assert_eq!(Cli::OpenTofu.adapt(hint), hint);
        assert_eq!(
            Cli::Terraform.adapt(hint),
            "Host tofu is managed elsewhere. Run `terraform import A B`, then `terraform plan`."
        );
    }

    #[test]
    fn recognizes_process_names_and_lock_files() {
        assert_eq!(Cli::from_process_name("tofu\n"), Some(Cli::OpenTofu));
        assert_eq!(Cli::from_process_name("terraform_1.11.\n"), Some(Cli::Terraform));
        assert_eq!(Cli::from_process_name("terragrunt\n"), None);
        for cli in [Cli::OpenTofu, Cli::Terraform] {
            let header =
                format!("# This file is maintained automatically by \"{} init\".\n", cli.command());
            assert_eq!(Cli::from_lock_file(&header), Some(cli));
        }
    }
}
