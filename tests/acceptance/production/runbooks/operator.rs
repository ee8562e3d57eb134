//! An operator who has applied `examples/production`. Hosts are counted from 1.

use std::{cell::RefCell, error::Error, fs, process::Command};

use lab::{Home, Host, bucket, peers::program::Program};
use serde_json::{Value as Json, json};
use tests::{Outcome, Run, Site, cluster::until, page};

use crate::production::{HELPER, Production};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// A guide, and a heading in it.
pub(super) type Section = (&'static str, &'static str);

pub(super) const RECOVERY: &str = "docs/guides/when-hosts-die.md";
pub(super) const AFTER_RECOVERY: &str = "docs/guides/after-a-recovery.md";
pub(super) const BACKUPS: &str = crate::backups::GUIDE;
pub(super) const MEMBERS: &str = "docs/guides/change-members.md";
pub(super) const CERTIFICATES: &str = "docs/guides/certificates.md";

pub(super) const CA: &str = "etcd_step_ca.main";
pub(super) const CLUSTER: &str = "etcd_cluster.k8s";
pub(super) const CLIENT: &str = "etcd_client_certificate.app";
pub(super) const FORGET: &str = "forget_unreachable = true";

/// Gives the commands of the pages the lab's binaries and its login.
const PRELUDE: &str = r#"
export TF_CLI_ARGS_apply='-auto-approve -no-color' TF_CLI_ARGS_destroy='-auto-approve -no-color'
tofu() { "$TOFU" "$@"; }
ssh() { command ssh -F none -i "$KEY" -o "UserKnownHostsFile=$KNOWN_HOSTS" "$@"; }
terraform-provider-etcd() { "$PROVIDER" "$@" --identity "$KEY" --known-hosts "$KNOWN_HOSTS"; }
"#;

const REINSTALL: &str = "
systemctl stop 'etcd-*' 'step-*'
find /etc/systemd/system /etc/tmpfiles.d '(' -name '*etcd*' -o -name 'step*' ')' -delete
rm -rf /etc/etcd /etc/etcd-node /etc/etcd-client /etc/step-ca
rm -rf /opt/* /var/lib/etcd* /var/log/etcd* /srv/etcd/*
userdel etcd-k8s; systemctl daemon-reload";

pub(super) struct Operator {
    pub(super) production: Production,
    /// The host of each node.
    placement: RefCell<Vec<usize>>,
}

impl Operator {
    pub(super) fn start(name: &str, spare_hosts: usize) -> Result<Self> {
        let mut production = Production::with_spares(name, spare_hosts)?.applied()?;
        let home = Home::open()?;
        let [etcd, age] =
            [Program::newest("etcd")?.ensure(&home)?, Program::newest("age")?.ensure(&home)?];
        production.site.environment.extend([
            ("PATH", format!("{}:{}:/usr/bin:/bin", etcd.display(), age.display()).into()),
            ("AWS_ACCESS_KEY_ID", bucket::KEY.into()),
            ("AWS_SECRET_ACCESS_KEY", bucket::SECRET.into()),
        ]);
        let operator = Self { production, placement: RefCell::new(vec![1, 2, 3]) };
        operator.follow("cp data/identity.txt .; cp identity.txt ca-identity.txt")?.expect_ok();
        operator.etcdctl(1, "put /app/color green")?;
        operator.on(1, &format!("{HELPER} backup k8s --now; {HELPER} backup ca --now"))?;
        operator.production.test_renewals()?;
        Ok(operator)
    }

    pub(super) fn site(&self) -> &Site {
        &self.production.site
    }

    pub(super) fn host(&self, number: usize) -> &Host {
        &self.site().hosts()[number - 1]
    }

    pub(super) fn address(&self, number: usize) -> String {
        self.host(number).address().to_string()
    }

    /// A section, with the names, addresses and bucket of this installation.
    fn read(&self, (guide, heading): Section) -> Result<String> {
        let bucket = &self.production.bucket;
        let mut text = page::section(guide, heading)?
            .replace("10.0.1.21", "10.0.1.10")
            .replace("/var/lib/etcd-members/", "/srv/etcd/")
            .replace("acme-etcd", bucket.name())
            .replace("region = \"eu-central-1\"", &format!("endpoint = \"{}\"", bucket.endpoint()));
        let addresses = ["10.0.1.10", "10.0.1.11", "10.0.1.12", "10.0.9.10"];
        for (address, host) in addresses.iter().zip(self.site().hosts()) {
            text = text.replace(address, &host.address().to_string());
        }
        Ok(text)
    }

    pub(super) fn blocks(&self, section: Section, language: &str) -> Result<Vec<String>> {
        Ok(page::blocks(&self.read(section)?, language))
    }

    /// The code in a sentence of a section that starts with these words.
    pub(super) fn inline(&self, section: Section, start: &str) -> Result<String> {
        let text = self.read(section)?;
        let found = text.split('`').find(|code| code.starts_with(start));
        Ok(found.ok_or_else(|| format!("{section:?} lacks `{start}`"))?.to_owned())
    }

    /// Runs commands on the controller.
    pub(super) fn follow(&self, commands: &str) -> Result<Run> {
        let (tofu, mut shell) = (self.site().command(&[])?, Command::new("/bin/bash"));
        shell.args(["-eo", "pipefail", "-c", &format!("{PRELUDE}{commands}")]).env_clear();
        shell.envs(tofu.get_envs().filter_map(|(name, value)| Some((name, value?))));
        shell.env("AWS_EC2_METADATA_DISABLED", "true").env("HOME", self.site().directory());
        shell.env("TOFU", tofu.get_program()).env("PROVIDER", self.site().binary());
        shell
            .env("KEY", self.host(1).private_key_file())
            .env("KNOWN_HOSTS", self.host(1).known_hosts_file());
        Ok(shell.current_dir(self.site().directory()).output()?.into())
    }

    /// Runs `doctor`, runs the commands that it prints for hosts, and adds its `restore` block.
    /// Returns its output, and that block.
    pub(super) fn follow_doctor(&self) -> Result<(Run, String)> {
        let doctor = self.follow(&self.blocks((RECOVERY, "# Disaster recovery"), "shell")?[0])?;
        let pasted = doctor.text.lines().filter_map(|line| line.strip_prefix("     "));
        let mut lines = pasted.peekable();
        while let Some(command) = lines.next_if(|line| *line != "restore {") {
            if command.contains("etcd-node leave") {
                self.follow(command)?.expect_ok();
            }
        }
        let block: Vec<&str> = lines.take_while(|line| *line != "}").collect();
        assert!(!block.is_empty(), "{doctor}");
        let block = block.join("\n") + "\n}";
        self.add(CLUSTER, &block)?;
        Ok((doctor, block))
    }

    /// Runs commands as root on a host.
    pub(super) fn on(&self, host: usize, commands: &str) -> Result<String> {
        Ok(self.host(host).root_text(&["sh", "-ec", commands])?)
    }

    pub(super) fn etcdctl(&self, host: usize, arguments: &str) -> Result<String> {
        self.on(host, &format!("{HELPER} etcdctl k8s -- {arguments}"))
    }

    pub(super) fn await_quorum(&self, host: usize) -> Outcome {
        until("the member serves", || self.etcdctl(host, "get /app/color").is_ok())
    }

    /// Replaces the first occurrence in `main.tf`.
    pub(super) fn edit(&self, old: &str, new: &str) -> Outcome {
        let text = fs::read_to_string(self.site().directory().join("main.tf"))?;
        assert!(text.contains(old), "{old} is not in {text}");
        self.site().write("main.tf", &text.replacen(old, new, 1))
    }

    pub(super) fn add(&self, address: &str, lines: &str) -> Outcome {
        let head = format!("resource \"{}\" {{\n", address.replace('.', "\" \""));
        self.edit(&head, &format!("{head}{lines}\n"))
    }

    pub(super) fn delete(&self, address: &str) -> Outcome {
        let text = fs::read_to_string(self.site().directory().join("main.tf"))?;
        let head = format!("resource \"{}\"", address.replace('.', "\" \""));
        let block = text.split_once(&head).and_then(|(_, rest)| rest.split_once("\n}\n"));
        self.edit(&format!("{head}{}\n}}\n", block.ok_or("the resource")?.0), "")
    }

    /// Gives the nodes these hosts. The client follows the first node.
    pub(super) fn place(&self, hosts: &[usize]) -> Outcome {
        self.placement.replace(hosts.to_vec());
        let nodes: Json =
            (1..).zip(hosts).map(|(key, host)| (key.to_string(), self.address(*host))).collect();
        let variables = json!({ "client_hosts": { "1": nodes["1"] }, "hosts": nodes });
        self.site().write("z.auto.tfvars.json", &variables.to_string())
    }

    #[track_caller]
    pub(super) fn apply(&self) -> Result<Run> {
        let run = self.site().apply()?;
        run.expect_ok();
        Ok(run)
    }

    pub(super) fn attribute(&self, address: &str, name: &str) -> Result<String> {
        Ok(self.site().state(address)?[name].as_str().ok_or("a string")?.to_owned())
    }

    /// Every member has the data, the client writes, a backup works, and nothing is reported.
    #[track_caller]
    pub(super) fn expect_working(&self, color: &str) -> Outcome {
        let hosts = self.placement.borrow();
        for host in hosts.iter() {
            assert_eq!(self.etcdctl(*host, "get /app/color --print-value-only")?, color);
        }
        assert_eq!(self.etcdctl(hosts[0], "member list")?.lines().count(), hosts.len());
        let files = "/etc/etcd-client/ssl/etcd-k8s";
        let tls =
            format!("--cacert {files}-ca.crt --cert {files}-client.crt --key {files}-client.key");
        self.etcdctl(hosts[0], &format!("{tls} put /app/key value"))?;
        self.on(hosts[0], &format!("{HELPER} backup k8s --now"))?;
        let plan = self.site().plan()?;
        assert!(plan.is_ok() && !plan.text.contains("Warning"), "{plan}");
        Ok(())
    }

    /// Removes everything that an apply has installed.
    pub(super) fn reinstall(&self, host: usize) -> Outcome {
        self.on(host, REINSTALL).map(drop)
    }

    /// The same, but the disk at `/srv/etcd` is kept.
    pub(super) fn reinstall_with_disk(&self, host: usize) -> Outcome {
        self.on(host, &REINSTALL.replace(" /srv/etcd/*", "")).map(drop)
    }

    /// No managed unit is left on a host.
    pub(super) fn expect_clean(&self, host: usize) -> Outcome {
        assert_eq!(self.on(host, "find /etc/systemd/system -name 'etcd*' -o -name 'step*'")?, "");
        Ok(())
    }

    pub(super) fn finish(self) -> Outcome {
        self.production.site.down()
    }
}

/// The longest of the printed commands that contain these words.
#[track_caller]
pub(super) fn hint<'a>(run: &'a Run, words: &str) -> &'a str {
    let commands = run.text.lines().filter(|line| line.starts_with("  ") && line.contains(words));
    let commands = commands.filter(|line| !line.trim().starts_with(['-', '+', '~']));
    commands.max_by_key(|line| line.len()).unwrap_or_else(|| panic!("no {words:?} in {run}"))
}
