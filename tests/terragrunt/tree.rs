//! A copy of the examples, in which commands run.

use std::{
    error::Error,
    ffi::OsStr,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use lab::{
    Home, Host,
    bucket::{self, Bucket},
    command::copy_environment,
    peers::provider::{Cli, Provider},
    release::Earlier,
    talos::Site,
};
use proxmox_server::{ROOT_TOKEN, Server, Spec};
use serde_json::{Value as Json, json};
use tests::{Run, workdir};

/// Inherited environment variables that would affect Terragrunt, OpenTofu or a provider.
const INHERITED: [&str; 6] = ["TG_", "TF_", "PROXMOX_", "TALOS_", "ETCD_", "SSH_"];

/// A private copy of the examples, with its own environment.
pub(crate) struct Tree {
    home: Home,
    provider: Provider,
    directory: tempfile::TempDir,
    environment: Vec<(String, String)>,
    /// Talos nodes, in whose network the commands run.
    pub(crate) site: Option<Site>,
    /// The version that [`Self::terragrunt`] runs.
    pub(crate) terragrunt: Cli,
}

impl Tree {
    /// A fresh copy, with credentials that a plan never uses.
    pub(crate) fn new() -> Result<Self, Box<dyn Error>> {
        let home = Home::open()?;
        let provider = workdir::provider(&home)?;
        lab::prerequisite::for_examples(&home)?;
        lab::peers::upstream::ensure(&home)?;
        let directory = tempfile::tempdir()?;
        let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../terragrunt-examples");
        for name in ["live", "modules"] {
            copy(&examples.join(name), &directory.path().join(name))?;
        }
        let mut tree = Self {
            home,
            provider,
            directory,
            environment: Vec::new(),
            site: None,
            terragrunt: Cli::Terragrunt,
        };
        // The lab's factory and registry have the images of these versions.
        for (current, tested) in
            [("v1.13.9", "v1.11.5"), ("1.35.4", "1.31.4"), ("1.19.3", "1.18.4")]
        {
            tree.edit("common/versions.hcl", current, tested)?;
        }
        let own = tree.directory.path().display().to_string();
        tree.set("HOME", &own);
        // The examples default to the public factory.
        tree.set_factory("https://factory.test")?;
        tree.set("PROXMOX_VE_ENDPOINT", "https://pve01.test:8006");
        tree.set("PROXMOX_VE_API_TOKEN", "terraform@pve!live=00000000-0000-0000-0000-000000000000");
        Ok(tree)
    }

    /// The units and modules of a release.
    pub(crate) fn of_release(release: &str) -> Result<Self, Box<dyn Error>> {
        let (tree, directory) = (Self::new()?, tempfile::tempdir()?);
        let sources = directory.path().join("sources");
        Earlier::check_out(release, &sources)?;
        let examples = sources.join("terragrunt-examples");
        replace(&tree.live(""), &examples.join("live"))?;
        replace(&tree.module(""), &examples.join("modules"))?;
        tree.set_factory("https://factory.test")?;
        Ok(tree)
    }

    /// Copies a release's units and modules over this tree, or the current ones. States and caches
    /// stay.
    pub(crate) fn switch_to(&self, release: Option<&str>) -> Result<(), Box<dyn Error>> {
        let other = release.map_or_else(Self::new, Self::of_release)?;
        fs::copy(self.live("common/versions.hcl"), other.live("common/versions.hcl"))?;
        copy(&other.live(""), &self.live(""))?;
        replace(&self.module(""), &other.module(""))
    }

    /// A fresh copy with the same variables and nothing else in common, as another machine has it.
    pub(crate) fn elsewhere(&self) -> Result<Self, Box<dyn Error>> {
        let mut other = Self::new()?;
        let same = self.environment.iter().filter(|(name, _)| name != "HOME");
        other.environment.retain(|(name, _)| name == "HOME");
        other.environment.extend(same.cloned());
        Ok(other)
    }

    /// Sets a variable for all later runs.
    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.environment.push((name.to_owned(), value.to_owned()));
    }

    /// Sets a value in `common/etcd.hcl`, such as `backup.s3.bucket`. Null removes it.
    pub(crate) fn share(&self, path: &str, value: impl Into<Json>) -> Result<(), Box<dyn Error>> {
        const MARK: &str = " # written by the test";
        let (file, value) = (self.live("common/etcd.hcl"), value.into());
        let mut names: Vec<&str> = path.split('.').collect();
        let start = format!("{} = ", names[0]);
        let mut settings = json!({});
        let mut rest = String::new();
        for line in fs::read_to_string(&file)?.lines() {
            match line.strip_prefix(&start).and_then(|line| line.strip_suffix(MARK)) {
                Some(text) => settings[names[0]] = serde_json::from_str(text)?,
                None => rest.extend([line, "\n"]),
            }
        }
        let (top, last) = (names[0], names.pop().ok_or("a name")?);
        let parent = names.iter().fold(&mut settings, |parent, name| &mut parent[name]);
        parent[last] = value;
        parent.as_object_mut().ok_or("an object")?.retain(|_, value| !value.is_null());
        let rest = rest.replacen(&format!("\n  {top} = "), &format!("\n  example_{top} = "), 1);
        let line = format!("locals {{\n{start}{}{MARK}\n", settings[top]);
        Ok(fs::write(file, rest.replacen("locals {\n", &line, 1))?)
    }

    /// Sets the shared `nodes` to these comma-separated hosts.
    pub(crate) fn set_hosts(&self, hosts: &str) -> Result<(), Box<dyn Error>> {
        self.share("nodes", nodes(hosts))
    }

    pub(crate) fn set_factory(&self, url: &str) -> Result<(), Box<dyn Error>> {
        self.set_schematic("factory_url", url)
    }

    /// Replaces a string in `common/install-schematic.hcl`.
    pub(crate) fn set_schematic(&self, name: &str, value: &str) -> Result<(), Box<dyn Error>> {
        const FILE: &str = "common/install-schematic.hcl";
        let text = fs::read_to_string(self.live(FILE))?;
        let line = text.lines().find(|line| line.starts_with(&format!("  {name} ")));
        self.edit(FILE, line.ok_or("the setting")?, &format!("  {name} = {value:?}"))
    }

    /// Lets units keep their state in a bucket.
    pub(crate) fn keep_state_in(&mut self, bucket: &Bucket) {
        self.set("TG_STATE_BUCKET", bucket.name());
        self.set("TG_STATE_ENDPOINT", &bucket.endpoint());
        self.set("AWS_ACCESS_KEY_ID", bucket::KEY);
        self.set("AWS_SECRET_ACCESS_KEY", bucket::SECRET);
    }

    /// Starts a Proxmox API server for the units that use bpg/proxmox.
    pub(crate) fn start_proxmox(&mut self) -> Result<Server, Box<dyn Error>> {
        let proxmox = Server::start(Spec::default()).map_err(|error| error.to_string())?;
        self.set("PROXMOX_VE_ENDPOINT", &proxmox.endpoint("pve01"));
        self.set("PROXMOX_VE_API_TOKEN", ROOT_TOKEN);
        // That provider trusts only the system's roots.
        self.set("PROXMOX_VE_INSECURE", "true");
        Ok(proxmox)
    }

    /// Lets units log in to the hosts of this host's lab.
    pub(crate) fn log_in(&mut self, host: &Host) {
        self.set("TG_SSH_USER", host.user());
        let key = host.private_key_file().display().to_string();
        self.set("TG_SSH_PRIVATE_KEY_FILE", &key);
        let known = host.known_hosts_file().display().to_string();
        self.set("TG_SSH_KNOWN_HOSTS_FILE", &known);
    }

    /// Unsets a variable.
    pub(crate) fn unset(&mut self, name: &str) {
        self.environment.retain(|(known, _)| known != name);
    }

    /// The provider, which is also the command-line tool.
    pub(crate) fn provider_binary(&self) -> &Path {
        &self.provider.binary
    }

    /// A path below `live`.
    pub(crate) fn live(&self, path: &str) -> PathBuf {
        self.directory.path().join("live").join(path)
    }

    /// A path below `modules`.
    pub(crate) fn module(&self, path: &str) -> PathBuf {
        self.directory.path().join("modules").join(path)
    }

    /// The path at which Terragrunt expects a unit's state.
    pub(crate) fn state(&self, unit: &str) -> PathBuf {
        self.live(".state").join(unit).join("terraform.tfstate")
    }

    /// Runs Terragrunt below `live`.
    pub(crate) fn terragrunt(
        &self,
        directory: &str,
        arguments: &[&str],
    ) -> Result<Run, Box<dyn Error>> {
        let mut command = self.command(self.terragrunt, &self.live(directory))?;
        command.args(["--non-interactive", "--no-color", "--log-format", "bare"]);
        self.run(command.args(arguments))
    }

    /// Runs shell commands below `live`, as a user would.
    pub(crate) fn shell(&self, directory: &str, commands: &str) -> Result<Run, Box<dyn Error>> {
        let terragrunt = self.command(Cli::Terragrunt, &self.live(directory))?;
        let mut shell = Command::new("sh");
        shell.args(["-c", commands]).current_dir(self.live(directory));
        copy_environment(&terragrunt, &mut shell);
        shell
            .env("TG_NO_COLOR", "true")
            .env("TG_LOG_FORMAT", "bare")
            .env("TF_CLI_ARGS", "-no-color")
            .env("TG_NON_INTERACTIVE", "true")
            .stdin(Stdio::null());
        self.run(&mut shell)
    }

    /// Runs `run --all`, with arguments for OpenTofu.
    pub(crate) fn all(&self, directory: &str, arguments: &[&str]) -> Result<Run, Box<dyn Error>> {
        self.terragrunt(directory, &[&["run", "--all", "--"], arguments].concat())
    }

    /// What a command prints as JSON on its standard output.
    pub(crate) fn json(&self, directory: &str, arguments: &[&str]) -> Result<Json, Box<dyn Error>> {
        let mut command = self.command(Cli::Terragrunt, &self.live(directory))?;
        let output = command.arg("--non-interactive").args(arguments).output()?;
        serde_json::from_slice(&output.stdout).map_err(|error| {
            let printed = String::from_utf8_lossy_owned(output.stderr);
            format!("{arguments:?}: {error}: {printed}").into()
        })
    }

    /// Runs OpenTofu itself.
    pub(crate) fn tofu(&self, directory: &Path, arguments: &[&str]) -> Result<Run, Box<dyn Error>> {
        self.run(self.command(Cli::Tofu, directory)?.args(arguments))
    }

    fn run(&self, command: &mut Command) -> Result<Run, Box<dyn Error>> {
        let output = match &self.site {
            Some(site) => site.enter(command).output(),
            None => command.output(),
        };
        Ok(output?.into())
    }

    fn command(&self, cli: Cli, directory: &Path) -> Result<Command, Box<dyn Error>> {
        let mut command = self.provider.command(&self.home, cli, directory)?;
        let ours: Vec<_> = command.get_envs().map(|(name, _)| name.to_owned()).collect();
        for (name, _) in std::env::vars_os() {
            let is_inherited =
                INHERITED.iter().any(|start| name.to_string_lossy().starts_with(start));
            if is_inherited && !ours.contains(&name) {
                command.env_remove(name);
            }
        }
        command
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null());
        // Hooks find the binaries on `PATH`.
        let program = PathBuf::from(command.get_program());
        let own = command.get_envs().find(|(name, _)| *name == "PATH");
        let path = own.and_then(|(_, path)| path.map(OsStr::to_owned));
        let path = path.or_else(|| std::env::var_os("PATH")).unwrap_or_default();
        let directories = program.parent().map(Path::to_owned).into_iter();
        command.env("PATH", std::env::join_paths(directories.chain(std::env::split_paths(&path)))?);
        Ok(command)
    }

    /// Replaces the only occurrence of `from` in a file below `live`.
    #[track_caller]
    pub(crate) fn edit(&self, file: &str, from: &str, to: &str) -> Result<(), Box<dyn Error>> {
        let path = self.live(file);
        let text = fs::read_to_string(&path)?;
        assert_eq!(text.matches(from).count(), 1, "{from} in {file}:\n{text}");
        fs::write(path, text.replace(from, to))?;
        Ok(())
    }

    /// Fakes an applied unit with these outputs.
    pub(crate) fn pretend(&self, unit: &str, outputs: &Json) -> Result<(), Box<dyn Error>> {
        let outputs: serde_json::Map<String, Json> = outputs
            .as_object()
            .into_iter()
            .flatten()
            .map(|(name, value)| {
                let kind = match value {
                    Json::Object(_) => json!(["map", "string"]),
                    _ => json!("string"),
                };
                (name.clone(), json!({"value": value, "type": kind}))
            })
            .collect();
        let path = self.state(unit);
        fs::create_dir_all(path.parent().ok_or("a state lies in a directory")?)?;
        let state = json!({
            "version": 4, "terraform_version": "1.12.6", "serial": 1, "lineage": unit,
            "outputs": outputs, "resources": [], "check_results": null,
        });
        fs::write(path, state.to_string())?;
        Ok(())
    }

    /// Fakes the state of the shared artifacts.
    pub(crate) fn pretend_artifacts(&self) -> Result<(), Box<dyn Error>> {
        self.pretend_artifacts_of("v1.11.5")
    }

    /// Fakes the state of the shared artifacts for a Talos version.
    pub(crate) fn pretend_artifacts_of(&self, version: &str) -> Result<(), Box<dyn Error>> {
        self.pretend_versions(version, "1.31.4")
    }

    /// Fakes the state of the shared artifacts for a Talos and a Kubernetes version.
    pub(crate) fn pretend_versions(
        &self,
        version: &str,
        kubernetes: &str,
    ) -> Result<(), Box<dyn Error>> {
        let installer = SHARED_INSTALLER.replace("v1.11.5", version);
        self.pretend(
            "artifacts/images",
            &json!({
                "installer_image": installer, "talos_image_id": "2c80398a",
                "talos_version": version, "kubernetes_version": kubernetes,
            }),
        )?;
        let iso = SHARED_ISO.replace("v1.11.5", version);
        self.pretend(
            "artifacts/registry",
            &json!({
                "talos_image_file_ids": {"pve01": iso, "pve02": iso, "pve03": iso},
                "talos_image_file_name": format!("talos-{version}.iso"), "talos_image_id": "2c80398\
                    a",
                "talos_version": version, "kubernetes_version": kubernetes,
            }),
        )
    }
}

/// The outputs of the faked shared artifacts.
pub(crate) const SHARED_ISO: &str = "resources:iso/talos-v1.11.5.iso";
/// The outputs of the faked installer.
pub(crate) const SHARED_INSTALLER: &str = "factory.test/nocloud-installer/2c80398a:v1.11.5";

/// Replaces a directory with a copy of another.
pub(crate) fn replace(directory: &Path, with: &Path) -> Result<(), Box<dyn Error>> {
    fs::remove_dir_all(directory)?;
    copy(with, directory)
}

/// Copies a directory recursively, without the files that runs leave in a checkout.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<(), Box<dyn Error>> {
    const LEFT: [&str; 4] = [".terragrunt-cache", ".terraform", ".terraform.lock.hcl", ".state"];
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let name = entry.file_name();
        if LEFT.iter().any(|left| OsStr::new(left) == name) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &to.join(name))?;
        } else {
            fs::copy(entry.path(), to.join(name))?;
        }
    }
    Ok(())
}

/// The sorted relative paths of all files below `directory`, without following symlinks.
pub(crate) fn files(directory: &Path) -> Result<Vec<String>, Box<dyn Error>> {
    fn walk(root: &Path, directory: &Path, found: &mut Vec<String>) -> Result<(), Box<dyn Error>> {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let kind = entry.file_type()?;
            if kind.is_dir() {
                walk(root, &entry.path(), found)?;
            } else if kind.is_file() {
                found.push(entry.path().strip_prefix(root)?.display().to_string());
            }
        }
        Ok(())
    }
    let mut found = Vec::new();
    walk(directory, directory, &mut found)?;
    found.sort();
    Ok(found)
}

/// The value of `nodes` for these comma-separated hosts.
pub(crate) fn nodes(hosts: &str) -> Json {
    (1..)
        .zip(hosts.split(','))
        .map(|(key, host)| (format!("{key}"), json!({"host": host})))
        .collect()
}
