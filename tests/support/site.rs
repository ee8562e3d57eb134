//! A lab with a working directory in which `tofu` or `terraform` runs.

use std::{
    error::Error,
    fs,
    ops::{Deref, DerefMut},
    path::{Path, PathBuf},
    process::Command,
};

use lab::{Home, Host, HostSpec, Lab, Release, Spec, peers::archive};
use serde_json::{Value as Json, json};

use crate::{Run, Workdir, cluster::Member};

/// Tests share two cores, on which etcd's own timing causes elections.
const TIMING_UNDER_LOAD: &str = "  heartbeat_interval_ms = 250\n  election_timeout_ms = 5000\n";

const STANDBY: &str = r#", "2" = local.nodes["2"] }"#;

const MUST_BE_READY: &str = r#"  lifecycle {
    postcondition {
      condition     = self.status == "ready"
      error_message = "The cluster is not ready."
    }
  }
"#;

/// Hosts, and a working directory for the CLI.
pub struct Site {
    pub lab: Lab,
    archives: PathBuf,
    workdir: Workdir,
}

impl Deref for Site {
    type Target = Workdir;

    fn deref(&self) -> &Workdir {
        &self.workdir
    }
}

impl DerefMut for Site {
    fn deref_mut(&mut self) -> &mut Workdir {
        &mut self.workdir
    }
}

impl Site {
    /// Boots hosts and creates an empty working directory.
    pub fn new(name: &str, hosts: Vec<HostSpec>) -> Result<Self, Box<dyn Error>> {
        Self::from_mirror(name, hosts, archive::ensure(&Home::open()?)?)
    }

    fn from_mirror(
        name: &str,
        hosts: Vec<HostSpec>,
        archives: PathBuf,
    ) -> Result<Self, Box<dyn Error>> {
        let workdir = Workdir::new(Home::open()?)?;
        let name = format!("{name}-{}", std::process::id());
        let lab = Lab::up(&workdir.home, &Spec::ephemeral(&name, hosts))?;
        Ok(Self { lab, archives, workdir })
    }

    /// Puts the helper into the cache of each host, as a first plan would. Uploading and verifying
    /// the unoptimised helper takes seconds per host, which only the scenarios about its delivery
    /// or about a host's footprint need to spend.
    pub fn with_helper(self) -> Result<Self, Box<dyn Error>> {
        for host in self.hosts() {
            self.workdir.provider.preload_helper(host)?;
        }
        Ok(self)
    }

    /// The hosts.
    pub fn hosts(&self) -> &[Host] {
        self.lab.hosts()
    }

    /// Runs a command of the provider's binary, such as `status`, in the working directory.
    pub fn tool(&self, arguments: &[&str]) -> Result<Run, Box<dyn Error>> {
        let (mut command, first) = (Command::new(&self.provider.binary), &self.hosts()[0]);
        command.current_dir(self.directory()).args(arguments).args(["--user", first.user()]);
        command.arg("--identity").arg(first.private_key_file());
        Ok(command.arg("--known-hosts").arg(first.known_hosts_file()).output()?.into())
    }

    /// Runs shell commands in the working directory, as an operator who has installed the
    /// provider's binary, and has neither an SSH agent nor an SSH configuration.
    pub fn shell(&self, commands: &str) -> Result<Run, Box<dyn Error>> {
        let home = tempfile::tempdir()?;
        let link = home.path().join("terraform-provider-etcd");
        std::os::unix::fs::symlink(&self.provider.binary, link)?;
        let mut shell = Command::new("bash");
        shell.args(["-ec", &format!("PATH=$HOME:$PATH\n{commands}")]).current_dir(self.directory());
        shell.envs(self.environment.iter().cloned()).env("HOME", home.path());
        Ok(shell.env_remove("SSH_AUTH_SOCK").output()?.into())
    }

    /// Directory of release archives.
    pub fn archives(&self) -> &Path {
        &self.archives
    }

    /// Boots all hosts in parallel, because their services may wait for each other.
    pub fn boot_all(&self) -> Result<(), Box<dyn Error>> {
        std::thread::scope(|scope| {
            let boots: Vec<_> =
                self.hosts().iter().map(|host| scope.spawn(move || host.boot())).collect();
            for boot in boots {
                boot.join().expect("a boot does not panic")?;
            }
            Ok(())
        })
    }

    /// Stops and removes the hosts.
    pub fn down(self) -> Result<(), Box<dyn Error>> {
        Ok(self.lab.down()?)
    }

    /// Puts an example of the repository into the working directory. The quickstart's cluster loses
    /// its `version`, so that tests cover the default and can set their own. Its CA loses the
    /// standby, so that tests can use any number of hosts. Each cluster gets a postcondition, so
    /// that every apply of a test must leave a healthy cluster.
    pub fn example(&self, name: &str) -> Result<(), Box<dyn Error>> {
        let from =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples").join(name).join("main.tf");
        let version = format!(
            "  version             = \"{}\"\n",
            lab::peers::program::Program::newest("etcd")?.version
        );
        let mut example = fs::read_to_string(from)?;
        if name == "quickstart" {
            assert!(example.contains(STANDBY), "the quickstart's CA has a standby");
            example = example.replace(STANDBY, " }\n  active_node         = \"1\"");
        }
        let mut text = String::new();
        for line in example.split_inclusive('\n') {
            text += line;
            if line.starts_with("resource \"etcd_cluster\"") {
                text += MUST_BE_READY;
                text += if name == "quickstart" { TIMING_UNDER_LOAD } else { "" };
            }
        }
        assert!(
            name != "quickstart" || text.contains(&version),
            "the quickstart sets the lab's newest etcd"
        );
        fs::write(self.directory().join("main.tf"), text.replace(&version, ""))?;
        Ok(())
    }

    /// Hosts with the quickstart's configuration, which was not applied yet.
    pub fn prepared(name: &str, hosts: Vec<HostSpec>) -> Result<Self, Box<dyn Error>> {
        Self::new(name, hosts)?.with_quickstart()
    }

    /// Like [`Self::prepared`], but the mirror may have only the default versions. The first tier
    /// installs no others.
    pub fn prepared_with_default_versions(
        name: &str,
        hosts: Vec<HostSpec>,
    ) -> Result<Self, Box<dyn Error>> {
        let archives = archive::ensure_defaults(&Home::open()?)?;
        Self::from_mirror(name, hosts, archives)?.with_quickstart()
    }

    fn with_quickstart(self) -> Result<Self, Box<dyn Error>> {
        self.example("quickstart")?;
        self.set(&self.quickstart())?;
        self.init()?;
        Ok(self)
    }

    /// Three hosts on which the quickstart runs.
    pub fn running(name: &str) -> Result<Self, Box<dyn Error>> {
        let site =
            Self::prepared(name, vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
        site.apply()?.expect_ok();
        Ok(site)
    }

    /// The member of the quickstart on a host, counted from 1.
    pub fn member(&self, number: usize) -> Member<'_> {
        const KEYS: [&str; 3] = ["1", "2", "3"];
        Member {
            host: &self.hosts()[number - 1],
            cluster: "demo",
            key: KEYS[number - 1],
            port: 2379,
            other_port: None,
        }
    }

    /// The configuration with more lines in the quickstart's cluster.
    pub fn with(&self, lines: &str) -> Result<String, Box<dyn Error>> {
        let text = fs::read_to_string(self.directory().join("main.tf"))?;
        let issuer = "  issuer              = etcd_step_ca.main.issuer\n";
        let changed = text.replace(issuer, &format!("{issuer}  {lines}\n"));
        assert_ne!(changed, text, "the quickstart's cluster has an issuer");
        Ok(changed)
    }

    /// Variables of the quickstart for these hosts.
    pub fn quickstart(&self) -> Json {
        let first = &self.hosts()[0];
        json!({
            "hosts": self.hosts().iter().map(|host| host.address().to_string()).collect::<Vec<_>>(),
            "ssh_user": first.user(),
            "private_key_file": first.private_key_file(),
            "known_hosts_file": first.known_hosts_file(),
            "download_mirror": self.archives,
            "protected": false,
            "delete_data": true,
        })
    }

    /// The provider and SSH settings for these hosts, to start a configuration with.
    pub fn head(&self) -> String {
        let first = &self.hosts()[0];
        format!(
            r#"
terraform {{
  required_providers {{
    etcd = {{ source = "etcd-fleet/etcd" }}
  }}
}}
provider "etcd" {{
  ssh {{
    user             = "{}"
    private_key_file = "{}"
    known_hosts_file = "{}"
  }}
  download {{
    mirror = "{}"
  }}
}}
"#,
            first.user(),
            first.private_key_file().display(),
            first.known_hosts_file().display(),
            self.archives.display(),
        )
    }
}
