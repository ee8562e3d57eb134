//! A virtual machine beside container hosts, and the configurations that the scenarios apply to
//! them.

use std::error::Error;

use lab::{
    Home, HostSpec, Release,
    home::Lock,
    vm::{Image, Vm},
};
use tests::{Outcome, Site};

/// The key pair of the frozen backup.
const IDENTITY: &str = include_str!("../../../fixtures/backup/0.2.2/identity.txt");
const RECIPIENT: &str = "age1scru3530lzzfq42vuqp5h7urrrnvu0pc6zd0yhxqcthp8k0sxcjsmwwqlv";

pub(super) const BACKUPS: &str = "/var/backups/etcd";

/// The defaults are too short for emulation on a busy machine.
pub(super) const TIMEOUTS: &str = r#"timeouts {
    create = "40m"
    update = "40m"
    read   = "10m"
  }"#;

pub(super) struct Scene {
    /// Node "1" of the cluster. It is dropped before the lab.
    pub(super) vm: Vm,
    pub(super) site: Site,
    /// The CA's node.
    ca: String,
    /// The cluster's nodes.
    members: Vec<String>,
    /// Emulation needs a whole core, so one scenario runs at a time.
    _turn: Lock,
}

impl Scene {
    /// A one-member cluster on the machine, with its CA on the first of the containers. Nothing is
    /// applied yet.
    pub(super) fn new(name: &str, image: Image, containers: usize) -> Result<Self, Box<dyn Error>> {
        let turn = Home::open()?.lock("vm-scenario")?;
        let site = Site::new(name, vec![HostSpec::new(Release::Bookworm); containers])?;
        let vm = Vm::up(&Home::open()?, &site.lab, image)?;
        let scene = Self {
            ca: format!(r#"{{ host = "{}" }}"#, site.hosts()[0].address()),
            members: vec![format!(r#"{{ host = "{}", user = "{}" }}"#, vm.address(), vm.user())],
            vm,
            site,
            _turn: turn,
        };
        scene.configure("", "")?;
        scene.site.init()?;
        Ok(scene)
    }

    /// The containers are members too, from node "2" on.
    pub(super) fn with_container_members(mut self) -> Result<Self, Box<dyn Error>> {
        let hosts = self.site.hosts().iter();
        let nodes = hosts.map(|host| format!(r#"{{ host = "{}" }}"#, host.address()));
        self.members.extend(nodes);
        self.configure("", "")?;
        Ok(self)
    }

    pub(super) fn with_ca_on_vm(mut self) -> Result<Self, Box<dyn Error>> {
        self.ca = self.members[0].clone();
        self.configure("", "")?;
        Ok(self)
    }

    /// Writes the configuration, with more `arguments` of the cluster and more `resources`.
    pub(super) fn configure(&self, arguments: &str, resources: &str) -> Outcome {
        let nodes = (1..).zip(&self.members);
        let nodes = nodes.map(|(key, node)| format!(r#""{key}" = {node}"#));
        let nodes = nodes.collect::<Vec<_>>().join(", ");
        let (head, ca) = (self.site.head(), &self.ca);
        let head = head.replace("ssh {\n", "ssh {\n    connect_timeout = \"2m\"\n");
        let text = format!(
            r#"{head}
resource "etcd_step_ca" "main" {{
  name        = "main"
  nodes       = {{ "1" = {ca} }}
  active_node = "1"
  {TIMEOUTS}
}}
resource "etcd_cluster" "demo" {{
  name   = "demo"
  issuer = etcd_step_ca.main.issuer
  nodes  = {{ {nodes} }}
  {arguments}
  {TIMEOUTS}
}}
{resources}
"#
        );
        self.site.write("main.tf", &text)
    }

    /// Applies, and expects a ready cluster and an empty plan.
    pub(super) fn converge(&self) -> Outcome {
        let apply = self.site.apply()?;
        assert!(apply.is_ok(), "{apply}\n{}", self.journal());
        let status = &self.site.state("etcd_cluster.demo")?["status"];
        assert_eq!(status, "ready", "{apply}\n{}", self.journal());
        self.site.expect_no_change()
    }

    /// The end of the machine's journal, to explain a failure.
    pub(super) fn journal(&self) -> String {
        let journal = self.vm.shell("journalctl --no-pager -n 40 | cut -c -300");
        journal.unwrap_or_else(|error| error.to_string())
    }

    pub(super) fn down(self) -> Outcome {
        drop(self.vm);
        self.site.down()
    }
}

/// Local backups, with a timer that a test does not wait for.
pub(super) fn schedule() -> String {
    format!(
        r#"resource "etcd_backup_schedule" "demo" {{
  name       = "demo"
  cluster    = etcd_cluster.demo.cluster
  schedule   = "24h"
  directory  = "{BACKUPS}"
  recipients = ["{RECIPIENT}"]
  {TIMEOUTS}
}}
"#
    )
}

/// A `restore` block for a backup in the working directory.
pub(super) fn restore(file: &str, trigger: &str) -> String {
    let identity = IDENTITY.lines().find(|line| !line.starts_with('#'));
    let identity = identity.expect("the file has a key");
    format!(
        "restore {{\n from = \"./{file}\"\n identity = \"{identity}\"\n trigger = \"{trigger}\"\n \
         }}"
    )
}
