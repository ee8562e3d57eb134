//! A running cluster that another tool manages, and the configuration that joins it.

use std::{error::Error, fs, ops::Deref, path::PathBuf, process::Command};

use lab::{Home, Host, HostSpec, peers::program::Program};
use serde_json::{Value as Json, json};
use tests::{
    Outcome, Run, Site,
    cluster::until,
    shell,
    writer::{Endpoint, while_writing_to},
};

use crate::lifecycle::killed::{Kill, apply_with_kills};

/// Where the old members have their certificates, with kubeadm's file names.
pub(super) const PKI: &str = "/etc/kubernetes/pki/etcd";

/// The old members have etcd's default ports on the same hosts.
pub(crate) const NEW_PORT: u16 = 2479;

pub(crate) const MOVED: &str = "clients_moved = true";

const CREATE_CA: &str = "openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.crt \
                         -subj /CN=old-ca -days 3650 -addext \
                         keyUsage=critical,keyCertSign,digitalSignature";

pub(super) fn path(host: &Host, path: &str) -> PathBuf {
    host.root_directory().join(path.trim_start_matches('/'))
}

pub(crate) struct Scene {
    pub(crate) site: Site,
    /// `http` or `https`.
    scheme: &'static str,
    /// The first hosts have an old member. All hosts get a new one.
    old: usize,
}

impl Deref for Scene {
    type Target = Site;

    fn deref(&self) -> &Site {
        &self.site
    }
}

impl Scene {
    pub(crate) fn new(
        name: &str,
        hosts: Vec<HostSpec>,
        scheme: &'static str,
        old: usize,
    ) -> Result<Self, Box<dyn Error>> {
        let site = Site::new(name, hosts)?.with_helper()?;
        let scene = Self { site, scheme, old };
        scene.configure(None)?;
        scene.init()?;
        Ok(scene)
    }

    pub(super) fn old_hosts(&self) -> &[Host] {
        &self.hosts()[..self.old]
    }

    pub(super) fn urls(&self, hosts: &[Host], port: u16) -> Vec<String> {
        let url = |host: &Host| format!("{}://{}:{port}", self.scheme, host.address());
        hosts.iter().map(url).collect()
    }

    /// Copies the CA of the first host to the other old hosts.
    pub(super) fn share_ca(&self) -> Outcome {
        for host in &self.old_hosts()[1..] {
            shell(host, &format!("mkdir -p {PKI}"))?;
            for name in ["ca.crt", "ca.key"] {
                let file = format!("{PKI}/{name}");
                fs::copy(path(&self.hosts()[0], &file), path(host, &file))?;
            }
        }
        Ok(())
    }

    /// Creates an RSA CA, and one certificate for each old member.
    pub(crate) fn certify(&self) -> Outcome {
        shell(&self.hosts()[0], &format!("mkdir -p {PKI}; cd {PKI}; {CREATE_CA}"))?;
        self.share_ca()?;
        for host in self.old_hosts() {
            let script = format!(
                "cd {PKI}
                 openssl req -x509 -CA ca.crt -CAkey ca.key -newkey rsa:2048 -nodes -keyout \
                 peer.key -out peer.crt -subj /CN=old -addext basicConstraints=CA:FALSE -addext \
                 subjectAltName=IP:{}
                 chmod a+r peer.key",
                host.address()
            );
            shell(host, &script)?;
        }
        Ok(())
    }

    /// The options of the old member on a host that do not depend on its layout.
    pub(super) fn options(&self, host: &Host) -> Vec<(String, String)> {
        let url = |host: &Host, port| format!("{}://{}:{port}", self.scheme, host.address());
        let member = |host: &Host| format!("{}={}", host.address(), url(host, 2380));
        let members: Vec<String> = self.old_hosts().iter().map(member).collect();
        let mut options = Vec::from(
            [
                ("name", host.address().to_string()),
                ("initial-cluster", members.join(",")),
                ("listen-client-urls", url(host, 2379)),
                ("advertise-client-urls", url(host, 2379)),
                ("listen-peer-urls", url(host, 2380)),
                ("initial-advertise-peer-urls", url(host, 2380)),
            ]
            .map(|(name, value)| (name.to_owned(), value)),
        );
        for side in ["", "peer-"].into_iter().filter(|_| self.scheme == "https") {
            options.extend([
                (format!("{side}cert-file"), format!("{PKI}/peer.crt")),
                (format!("{side}key-file"), format!("{PKI}/peer.key")),
                (format!("{side}trusted-ca-file"), format!("{PKI}/ca.crt")),
                (format!("{side}client-cert-auth"), "true".to_owned()),
            ]);
        }
        options
    }

    /// Runs an old member that is restarted whenever it exits, as a kubelet or a container engine
    /// does.
    pub(super) fn run_old(host: &Host, version: &str, flags: &[String]) -> Outcome {
        let mut programs = Program::named("etcd")?.into_iter();
        let program = programs.find(|program| program.version == version);
        let binaries = program.ok_or("that etcd")?.ensure(&Home::open()?)?;
        fs::copy(binaries.join("etcd"), path(host, "/usr/local/bin/old-server"))?;
        let start = "systemd-run --unit=old --property=Restart=always --property=RestartSec=10 \
                     /usr/local/bin/old-server";
        let argv: Vec<&str> = start.split(' ').chain(flags.iter().map(String::as_str)).collect();
        host.root_text(&argv)?;
        Ok(())
    }

    /// Runs all old members with [`Self::options`].
    pub(crate) fn run_all_old(&self, version: &str) -> Outcome {
        for host in self.old_hosts() {
            let options = self.options(host).into_iter();
            let mut flags: Vec<String> =
                options.map(|(name, value)| format!("--{name}={value}")).collect();
            flags.push("--data-dir=/var/lib/old".to_owned());
            Self::run_old(host, version, &flags)?;
        }
        self.await_old()
    }

    pub(crate) fn await_old(&self) -> Outcome {
        for url in self.urls(self.old_hosts(), 2379) {
            until("an old member is healthy", || {
                self.get(&format!("{url}/health"), "")
                    .is_ok_and(|health| health["health"] == "true")
            })?;
        }
        Ok(())
    }

    /// Sends a request with the certificate of an old client. A body makes it a POST to the
    /// gateway.
    pub(super) fn get(&self, url: &str, body: &str) -> Result<Json, Box<dyn Error>> {
        let post = if body.is_empty() { String::new() } else { format!("--data '{body}'") };
        let tls = format!("--cacert {PKI}/ca.crt --cert {PKI}/peer.crt --key {PKI}/peer.key");
        let tls = if self.scheme == "https" { tls.as_str() } else { "" };
        let curl = format!("curl --silent --show-error --fail --max-time 10 {tls} {post} {url}");
        Ok(serde_json::from_str(&shell(&self.hosts()[0], &curl)?)?)
    }

    /// Runs etcdctl against this port of the first host, with the certificate of an old client.
    pub(super) fn etcdctl(&self, port: u16, words: &str) -> Result<String, Box<dyn Error>> {
        let binaries = Program::newest("etcd")?.ensure(&Home::open()?)?;
        let mut command = Command::new(binaries.join("etcdctl"));
        command.current_dir(path(&self.hosts()[0], PKI));
        command.args([
            "--cacert=ca.crt",
            "--cert=peer.crt",
            "--key=peer.key",
            "--dial-timeout=20s",
            "--endpoints",
        ]);
        command.arg(&self.urls(self.hosts(), port)[0]).args(words.split(' '));
        let run = Run::from(command.output()?);
        if run.is_ok() { Ok(run.text) } else { Err(run.text.into()) }
    }

    pub(super) fn enable_authentication(&self) -> Outcome {
        for words in ["user add root:secret", "user grant-role root root", "auth enable"] {
            self.etcdctl(2379, words)?;
        }
        Ok(())
    }

    /// Asserts that an apply of these lines fails before the first join, for this reason.
    pub(super) fn expect_refusal(&self, lines: &str, reason: &str) -> Outcome {
        self.configure(Some(lines))?;
        let refused = self.apply()?;
        assert!(!refused.is_ok(), "{refused}");
        refused.expect_output("The old cluster cannot be joined");
        refused.expect_output(reason);
        Ok(())
    }

    /// Asserts how many old and new voters the member on this port of the first host lists.
    #[track_caller]
    pub(crate) fn expect_voters(&self, port: u16, old: usize, new: usize) -> Outcome {
        let url = &self.urls(self.hosts(), port)[0];
        let list = self.get(&format!("{url}/v3/cluster/member/list"), "{}")?;
        let members = list["members"].as_array().ok_or("a member list")?;
        let is_new = |member: &&Json| {
            member["name"].as_str().is_some_and(|name| name.starts_with("etcd-demo-"))
        };
        let found = members.iter().filter(is_new).count();
        assert_eq!((members.len() - found, found), (old, new), "{list}");
        assert!(members.iter().all(|member| member["isLearner"] != true), "{list}");
        Ok(())
    }

    /// The line that joins the old cluster.
    pub(crate) fn join(&self) -> String {
        format!("join_endpoints = {}", json!(self.urls(self.old_hosts(), 2379)))
    }

    /// Writes a configuration with the CA, and with a cluster that has these lines.
    pub(crate) fn configure(&self, lines: Option<&str>) -> Outcome {
        let import = format!(
            "import_certificate_file = \"{PKI}/ca.crt\"\nimport_key_file = \"{PKI}/ca.key\""
        );
        let ca = format!(
            r#"resource "etcd_step_ca" "main" {{
  name                = "main"
  nodes               = {{ "1" = {{ host = "{}" }} }}
  active_node         = "1"
  deletion_protection = false
  {}
}}
"#,
            self.hosts()[0].address(),
            if self.scheme == "https" { import.as_str() } else { "" }
        );
        let node =
            |(host, key): (&Host, u8)| format!("\"{key}\" = {{ host = \"{}\" }}", host.address());
        let nodes: Vec<String> = self.hosts().iter().zip(1..).map(node).collect();
        let cluster = lines.map(|lines| {
            // Only a join without TLS finds the version itself.
            let needs_version = self.scheme == "https" && !lines.contains("\nversion = ");
            let version = if needs_version { "version = \"3.5.37\"" } else { "" };
            format!(
                r#"resource "etcd_cluster" "demo" {{
  name                = "demo"
  issuer              = etcd_step_ca.main.issuer
  nodes               = {{ {} }}
  client_port         = {NEW_PORT}
  peer_port           = 2480
  data_dir            = "/var/lib/etcd-members"
  deletion_protection = false
  {version}
  {lines}
}}
"#,
                nodes.join(", ")
            )
        });
        self.write("main.tf", &(self.head() + &ca + &cluster.unwrap_or_default()))
    }

    /// Applies these lines, or destroys the cluster. With `kill`, the provider is killed after
    /// every step.
    pub(super) fn reach(&self, lines: Option<&str>, kill: Option<Kill>) -> Outcome {
        self.configure(lines)?;
        let text = if let Some(kill) = kill {
            let kills = apply_with_kills(self, kill)?;
            assert!(kills > 0, "no step was interrupted");
            format!("{kills} kills")
        } else {
            let apply = self.apply()?;
            apply.expect_ok();
            apply.text
        };
        if lines.is_some() {
            let status = &self.state("etcd_cluster.demo")?["status"];
            assert_eq!(status, "ready", "{text}\n{}", self.journal());
        }
        self.expect_no_change()
    }

    fn journal(&self) -> String {
        let log = |host| {
            shell(host, "journalctl -o cat -n 15 -u old -u etcd -u 'etcd-demo-*' | cut -c -400")
        };
        let logs: Vec<String> =
            self.hosts().iter().map(|host| log(host).unwrap_or_default()).collect();
        logs.join("\n\n")
    }

    /// Runs `work` while a client with the old credentials writes through the old members and this
    /// port of the new ones.
    pub(crate) fn while_writing(&self, port: u16, work: impl FnOnce() -> Outcome) -> Outcome {
        let file = |name: &str| path(&self.hosts()[0], &format!("{PKI}/{name}"));
        let tls = (self.scheme == "https").then(|| ["ca.crt", "peer.crt", "peer.key"].map(file));
        let urls = [self.urls(self.old_hosts(), 2379), self.urls(self.hosts(), port)];
        let endpoint = |url| Endpoint { url, tls: tls.clone() };
        let endpoints: Vec<Endpoint> = urls.concat().into_iter().map(endpoint).collect();
        while_writing_to(&endpoints, work)
    }
}
