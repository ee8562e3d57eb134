//! A sample provider under the real CLIs: what they enforce, in the order in which they call.

use std::{fs, path::PathBuf};

use lab::{
    Home,
    peers::cli::{Cli, has_newest_terraform_or_skip, has_terraform_or_skip},
};
use tests::{Outcome, client::Failure};
use tokio::process::Command;

const CONFIGURATION: &str = r#"
terraform {
  required_providers { sample = { source = "registry.example/test/sample" } }
}
variable "nodes" { default = null }
variable "typed_null" {
  type    = string
  default = null
}
variable "flag" { default = false }
provider "sample" {
  directory = "${path.module}/things"
  token     = "planted-token"
}
resource "sample_thing" "all" {
  name     = "all"
  count_of = 0.5
  flag     = var.flag
  labels   = { a = "1", b = "2" }
  names    = ["b", "a"]
  ports    = [2380, 2379]
  point    = { x = 0.1 }
  pair     = ["a", true]
  nodes    = { "1" = { host = "h", port = 22 }, "2" = { host = "g" } }
  secret   = "planted-secret"
  ssh { user = "ops" }
  profile { user = "one" }
  profile { user = "two" }
  zone "north" { user = "three" }
}
resource "sample_thing" "named_later" {
  name   = "later-${sample_thing.all.size}"
  nodes  = var.nodes
  labels = { x = sample_thing.all.id }
}
resource "sample_thing" "null_text" {
  name     = "null"
  nodes    = var.typed_null
  count_of = log(2, 10)
}
data "sample_echo" "nodes" { given = sample_thing.all.nodes }
output "nodes" { value = data.sample_echo.nodes.echo }
output "twice" { value = provider::sample::twice(21) }
"#;

/// A working directory in which a CLI finds the sample provider.
struct Site {
    cli: PathBuf,
    directory: tempfile::TempDir,
}

impl Site {
    fn new(cli: PathBuf) -> Result<Self, Failure> {
        let directory = tempfile::tempdir()?;
        let programs = directory.path().join("programs");
        fs::create_dir(&programs)?;
        fs::create_dir(directory.path().join("things"))?;
        fs::create_dir(directory.path().join("tmp"))?;
        fs::copy(
            env!("CARGO_BIN_EXE_sample-provider"),
            programs.join("terraform-provider-sample"),
        )?;
        let overrides = format!(
            "provider_installation {{\n  dev_overrides {{\n    \"registry.example/test/sample\" = \
             \"{}\"\n  }}\n  direct {{}}\n}}\n",
            programs.display()
        );
        fs::write(directory.path().join("cli.tfrc"), overrides)?;
        fs::write(directory.path().join("main.tf"), CONFIGURATION)?;
        Ok(Self { cli, directory })
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// The exit code and the output.
    async fn run(&self, arguments: &[&str]) -> Result<(i32, String), Failure> {
        let output = Command::new(&self.cli)
            .args(arguments)
            .arg("-no-color")
            .current_dir(self.directory.path())
            .env("TF_CLI_CONFIG_FILE", self.path("cli.tfrc"))
            .env("CHECKPOINT_DISABLE", "1")
            .env("TMPDIR", self.path("tmp"))
            .env_remove("TF_LOG")
            .output()
            .await?;
        let printed = [output.stdout, output.stderr].concat();
        let printed = String::from_utf8_lossy(&printed).into_owned();
        Ok((output.status.code().unwrap_or(-1), printed))
    }

    #[track_caller]
    fn expect(&self, expected: i32, (code, printed): &(i32, String)) {
        assert_eq!(*code, expected, "{}: {printed}", self.cli.display());
    }

    fn names(&self, directory: &str) -> Result<Vec<String>, Failure> {
        let mut names = Vec::new();
        for entry in fs::read_dir(self.path(directory))? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        names.sort();
        Ok(names)
    }
}

/// The newest and the oldest OpenTofu, and each available Terraform. If one is missing, the test
/// counts as skipped.
pub(crate) fn clis() -> Result<Vec<PathBuf>, Failure> {
    let home = Home::open()?;
    let mut found = vec![Cli::Tofu.binary(&home)?];
    if lab::peers::cli::has_oldest_tofu_or_skip() {
        found.push(Cli::OldestTofu.binary(&home)?);
    }
    if has_terraform_or_skip() {
        found.push(Cli::Terraform.binary(&home)?);
        found.push(Cli::NewestTerraform.binary(&home)?);
        found.dedup();
    }
    Ok(found)
}

#[tokio::test]
async fn every_cli_accepts_the_plans_and_results() -> Outcome {
    let clis = clis()?;
    assert!(!clis.is_empty(), "there is a CLI");
    for cli in clis {
        let site = Site::new(cli)?;
        site.expect(0, &site.run(&["validate"]).await?);
        site.expect(2, &site.run(&["plan", "-detailed-exitcode"]).await?);
        let applied = site.run(&["apply", "-auto-approve"]).await?;
        site.expect(0, &applied);
        assert!(applied.1.contains("3 added"), "{}", applied.1);
        for _ in 0..3 {
            site.expect(0, &site.run(&["plan", "-detailed-exitcode"]).await?);
            let without = ["plan", "-detailed-exitcode", "-refresh=false"];
            site.expect(0, &site.run(&without).await?);
        }
        // With `-detailed-exitcode`, Terraform 1.15.5 exits with code 2 if there is any data
        // source, even a built-in one.
        let refresh = ["plan", "-refresh-only"];
        let refreshed = site.run(&refresh).await?;
        site.expect(0, &refreshed);
        assert!(refreshed.1.contains("No changes."), "{}", refreshed.1);
        for file in ["terraform.tfstate", "things/all"] {
            let text = fs::read_to_string(site.path(file))?;
            assert!(!text.contains("planted"), "{file}: {text}");
        }

        // Drift is detected, shown and repaired in place.
        let thing = fs::read_to_string(site.path("things/all"))?;
        fs::write(site.path("things/all"), thing.replace("\"ops\"", "\"root\""))?;
        let refreshed = site.run(&refresh).await?;
        site.expect(0, &refreshed);
        assert!(refreshed.1.contains("sample_thing.all has changed"), "{}", refreshed.1);
        site.expect(2, &site.run(&["plan", "-detailed-exitcode"]).await?);
        let repaired = site.run(&["apply", "-auto-approve"]).await?;
        assert!(repaired.1.contains("1 changed, 0 destroyed"), "{}", repaired.1);
        site.expect(0, &site.run(&["plan", "-detailed-exitcode"]).await?);

        let changed = ["apply", "-auto-approve", "-var", "flag=true"];
        let changed = site.run(&changed).await?;
        assert!(changed.1.contains("1 changed, 0 destroyed"), "{}", changed.1);
        let forgotten = ["state", "rm", "sample_thing.all"];
        let output = Command::new(&site.cli)
            .args(forgotten)
            .current_dir(site.directory.path())
            .env("TF_CLI_CONFIG_FILE", site.path("cli.tfrc"))
            .output()
            .await?;
        assert!(output.status.success(), "{output:?}");
        let import = ["import", "-var", "flag=true", "sample_thing.all", "all"];
        site.expect(0, &site.run(&import).await?);
        let unchanged = ["plan", "-detailed-exitcode", "-var", "flag=true"];
        site.expect(0, &site.run(&unchanged).await?);
        site.expect(0, &site.run(&["destroy", "-auto-approve"]).await?);
        assert_eq!(site.names("things")?, Vec::<String>::new());
        assert_eq!(site.names("tmp")?, Vec::<String>::new(), "no socket is left");
    }
    Ok(())
}

const ACTION: &str = r#"
variable "secret" { ephemeral = true }
action "sample_touch" "it" {
  config {
    name   = "touched-${sample_thing.all.size}"
    secret = var.secret
  }
}
resource "terraform_data" "trigger" {
  input = sample_thing.all.id
  lifecycle {
    action_trigger {
      events  = [after_create]
      actions = [action.sample_touch.it]
    }
  }
}
"#;

/// The test above shows that CLIs without actions accept a provider that has one.
#[tokio::test]
async fn terraform_triggers_and_invokes_an_action() -> Outcome {
    if !has_newest_terraform_or_skip() {
        return Ok(());
    }
    let site = Site::new(Cli::NewestTerraform.binary(&Home::open()?)?)?;
    fs::write(site.path("action.tf"), ACTION)?;
    let (file, secret) = (site.path("things/touched-2"), "-var=secret=ephemeral-word");
    let triggered = site.run(&["apply", "-auto-approve", secret]).await?;
    site.expect(0, &triggered);
    for words in ["It is an unknown file.", "writing touched-2"] {
        assert!(triggered.1.contains(words), "{}", triggered.1);
    }
    fs::remove_file(&file)?;

    let invoke = "-invoke=action.sample_touch.it";
    let planned = site.run(&["plan", invoke, secret, "-out=saved"]).await?;
    site.expect(0, &planned);
    assert!(planned.1.contains("It is touched-2."), "{}", planned.1);
    assert!(!file.exists(), "a plan performs nothing");
    let saved = site.run(&["show", "-json", "saved"]).await?;
    site.expect(0, &saved);
    assert!(saved.1.contains("action_invocations"), "{}", saved.1);
    assert!(!saved.1.contains("ephemeral-word"), "{}", saved.1);
    site.expect(0, &site.run(&["apply", secret, "saved"]).await?);
    assert_eq!(fs::read_to_string(file)?, "has a secret: true");
    Ok(())
}
