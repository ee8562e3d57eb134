//! Every example is accepted by the CLI with the built provider.

use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
};

use lab::{Access, Home, HostSpec, Release, peers::provider::Cli};
use tests::{Outcome, Site, Workdir, newcomer::Newcomer};

fn examples() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples")
}

/// The examples of a resource by file name, each with what its page shows before it.
fn of_resource(directory: &Path) -> Result<Vec<(String, String)>, Box<dyn Error>> {
    let provider = fs::read_to_string(examples().join("provider/provider.tf"))?;
    let (terraform, _) = provider.split_once("\nprovider ").ok_or("two blocks")?;
    let resource = fs::read_to_string(directory.join("resource.tf"))?;
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)?.flatten() {
        let path = entry.path();
        if path.extension().is_some_and(|extension| extension == "tf") {
            let text = fs::read_to_string(&path)?;
            let has = |block: &str| text.contains(&format!("\n{block} "));
            let before = if has("provider") { terraform } else { &provider };
            let after = if has("resource") { "" } else { &resource };
            let text = format!("{before}\n{text}\n{after}");
            found.push((path.display().to_string(), text));
        }
    }
    Ok(found)
}

/// The number of configuration files below a directory.
fn count(directory: &Path) -> Result<usize, Box<dyn Error>> {
    let mut files = 0;
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            files += count(&path)?;
        } else if path.extension().is_some_and(|extension| extension == "tf") {
            files += 1;
        }
    }
    Ok(files)
}

#[test]
fn every_example_is_valid() -> Outcome {
    let mut configurations = Vec::new();
    for name in ["quickstart", "three-clusters"] {
        let text = fs::read_to_string(examples().join(name).join("main.tf"))?;
        configurations.push((name.to_owned(), text));
    }
    let files = ["provider.tf", "variables.tf", "main.tf"].into_iter();
    let texts = files.map(|name| fs::read_to_string(examples().join("production").join(name)));
    configurations
        .push(("production".to_owned(), texts.collect::<Result<Vec<_>, _>>()?.join("\n")));
    for entry in fs::read_dir(examples().join("resources"))?.flatten() {
        configurations.extend(of_resource(&entry.path())?);
    }
    for entry in fs::read_dir(examples().join("functions"))?.flatten() {
        configurations.push((
            entry.file_name().to_string_lossy().into_owned(),
            fs::read_to_string(entry.path().join("function.tf"))?,
        ));
    }
    let provider = fs::read_to_string(examples().join("provider/provider.tf"))?;
    for kind in ["data-source", "ephemeral-resource"] {
        for entry in fs::read_dir(examples().join(format!("{kind}s")))?.flatten() {
            let text = fs::read_to_string(entry.path().join(format!("{kind}.tf")))?;
            let name = entry.file_name().to_string_lossy().into_owned();
            configurations.push((name, format!("{provider}\n{text}")));
        }
    }
    // `soak::new_vms` validates the two files of that example, which need the Proxmox provider.
    let elsewhere = count(&examples().join("new-vms"))? + count(&examples().join("actions"))?;
    let joined = 2;
    let configured = count(&examples())? - 1 - elsewhere - joined;
    assert_eq!(
        configurations.len(),
        configured,
        "every example except the provider block is tested"
    );
    validate(Cli::Tofu, configurations)
}

#[test]
fn every_action_example_is_valid_in_terraform() -> Outcome {
    if !lab::peers::cli::has_newest_terraform_or_skip() {
        return Ok(());
    }
    let mut text = fs::read_to_string(examples().join("provider/provider.tf"))?;
    let mut paths = vec![examples().join("resources/etcd_cluster/resource.tf")];
    for entry in fs::read_dir(examples().join("actions"))? {
        paths.push(entry?.path().join("action.tf"));
    }
    for path in paths {
        text.push('\n');
        text.push_str(&fs::read_to_string(path)?);
    }
    validate(Cli::NewestTerraform, vec![("actions".to_owned(), text)])
}

/// Checks that each named configuration is valid and formatted.
fn validate(cli: Cli, configurations: Vec<(String, String)>) -> Outcome {
    let mut workdir = Workdir::new(Home::open()?)?;
    workdir.cli = cli;
    for (name, text) in configurations {
        workdir.write("main.tf", &text)?;
        workdir.init()?;
        let run = workdir.run(&["validate", "-no-color"])?;
        assert!(run.is_ok(), "{name}: {run}");
        let run = workdir.run(&["fmt", "-check", "-diff", "-no-color"])?;
        assert!(run.is_ok(), "{name} is not formatted: {run}");
    }
    Ok(())
}

/// A CA, a cluster and its backups, tested without hosts.
const MOCKED: [(&str, &str); 2] = [
    (
        "main.tf",
        r#"
terraform {
  required_providers {
    etcd = { source = "etcd-fleet/etcd" }
  }
}
resource "etcd_step_ca" "main" {
  name        = "main"
  nodes       = { "1" = { host = "10.0.1.10" } }
  active_node = "1"
}
resource "etcd_cluster" "k8s" {
  name   = "k8s"
  issuer = etcd_step_ca.main.issuer
  nodes  = { "1" = { host = "10.0.1.10" } }
}
resource "etcd_backup_schedule" "k8s" {
  name       = "k8s"
  cluster    = etcd_cluster.k8s.cluster
  directory  = "/var/backups/etcd"
  recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
}
"#,
    ),
    (
        "mocked.tftest.hcl",
        r#"
mock_provider "etcd" {}
run "apply" {
  assert {
    condition     = etcd_cluster.k8s.name == "k8s"
    error_message = "no cluster"
  }
}
"#,
    ),
];

/// A cluster with a mocked issuer, as with Terragrunt's `mock_outputs`.
const STAND_IN: &str = r#"
resource "etcd_cluster" "k8s" {
  name  = "k8s"
  nodes = { "1" = { host = "HOST" } }
  issuer = {
    name             = "main"
    provisioner      = "etcd-provisioner"
    directory        = "/etc/step-ca"
    port             = 9000
    root_fingerprint = "00"
    urls             = ["https://ca.invalid:9000"]
    nodes = [{ key = "1", host = "ca.invalid", port = null, user = null, ssh_profile = null, host_key = null }]
  }
}
"#;

#[test]
fn a_mocked_issuer_is_valid_and_an_unreachable_one_is_reported_at_plan() -> Outcome {
    let site = Site::new("mocked", vec![HostSpec::new(Release::Bookworm)])?;
    for (name, text) in MOCKED {
        site.write(name, text)?;
    }
    site.init()?;
    site.run(&["test", "-no-color"])?.expect_ok();
    let guide = "terragrunt-examples/README.md";
    let mock = tests::page::code(guide, "### Test a module without hosts", "hcl")?.concat();
    let mocked = MOCKED[1].1.replace("mock_provider \"etcd\" {}", &mock);
    site.write(
        MOCKED[1].0,
        &mocked.replace("name == \"k8s\"", "members[\"1\"].name == \"k8s-1\""),
    )?;
    site.run(&["test", "-no-color"])?.expect_ok();
    let host = site.hosts()[0].address().to_string();
    let text = STAND_IN.replace("HOST", &host);
    site.write("main.tf", &format!("{}{text}", site.head()))?;
    site.init()?;
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_output("The CA main is unreachable");
    site.down()
}

mod soak {
    use super::*;

    #[test]
    fn examples_by_use_plan_on_real_hosts() -> Outcome {
        let host = HostSpec::new(Release::Bookworm).v6();
        let site = Site::new("uses", vec![host.access(Access::Sudo("ops".to_owned())); 3])?;
        let newcomer = Newcomer::new(&site)?;
        newcomer.install()?;
        newcomer
            .follow("ssh-keyscan 10.0.1.10 10.0.1.11 10.0.1.12 >> .ssh/known_hosts")?
            .expect_ok();
        for (name, text) in of_resource(&examples().join("resources/etcd_cluster"))? {
            fs::write(newcomer.home().join("main.tf"), newcomer.read(&text))?;
            newcomer.follow("tofu init")?.expect_ok();
            let plan = newcomer.follow("TF_VAR_sudo_password=unused tofu plan")?;
            assert!(plan.is_ok() && plan.text.contains("Plan: "), "{name}: {plan}");
            // An unreachable host would cause one.
            assert!(!plan.text.contains("Warning:"), "{name}: {plan}");
        }
        site.down()
    }
}
