//! A cluster that holds one key, and what cases do with it.

use std::{error::Error, fs};

use lab::{HostSpec, Release};
use tests::{Outcome, Run, Site, cluster::until};

/// The prelude of a case's scripts. `$0` is the node key, `$1` the address.
const PRELUDE: &str = r#"
unit=etcd-demo-$0 address=$1
data=/var/lib/etcd-members/$unit conf=/etc/etcd/$unit-conf.yaml tls=/etc/etcd/ssl/$unit
export PATH=$PATH:/opt/bin ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 ETCDCTL_COMMAND_TIMEOUT=20s ETCDCTL_DIAL_TIMEOUT=20s
export ETCDCTL_CACERT=/etc/etcd/ssl/main-root_ca.crt ETCDCTL_CERT=$tls-client.crt ETCDCTL_KEY=$tls-client.key
member() { etcdctl member list | grep "$1" | cut -d, -f1; }
megabyte() { head -c 1000000 /dev/urandom | etcdctl put large; }
compact() { etcdctl compact --physical $(etcdctl endpoint status -w json | grep -o '"revision":[0-9]*' | cut -d: -f2); }
own_disk() {
  systemctl stop $unit; mv $data /root/moved; mount -t tmpfs -o size=200M,mode=711 disk /var/lib/etcd-members
  mv /root/moved $data; systemctl start $unit
}
fill_disk() { cat /dev/zero > /var/lib/etcd-members/filler || true; }
"#;

/// Enables etcd's authentication, with no user for the provider.
pub(super) const AUTHENTICATION: &str =
    "etcdctl user add root:secret; etcdctl user grant-role root root; etcdctl auth enable";

pub(super) struct Scene {
    pub(super) site: Site,
    members: usize,
}

impl Scene {
    pub(super) fn new(name: &str, hosts: usize, members: usize) -> Result<Self, Box<dyn Error>> {
        let site = Site::new(name, vec![HostSpec::new(Release::Bookworm); hosts])?;
        let scene = Self { site, members };
        scene.site.write("main.tf", &scene.configuration(""))?;
        scene.site.init()?;
        scene.create("")?;
        Ok(scene)
    }

    pub(super) fn create(&self, lines: &str) -> Outcome {
        self.apply(lines)?.expect_ok();
        self.on(1, "etcdctl put color green")
    }

    /// The nodes on the first hosts.
    pub(super) fn nodes(&self, count: usize) -> String {
        let hosts = self.site.hosts()[..count].iter().zip(1..);
        let nodes =
            hosts.map(|(host, key)| format!("\"{key}\" = {{ host = \"{}\" }}", host.address()));
        format!("{{ {} }}", nodes.collect::<Vec<_>>().join(", "))
    }

    /// The configuration with more lines in the cluster, which may override its nodes.
    fn configuration(&self, lines: &str) -> String {
        let (head, first) = (self.site.head(), self.nodes(1));
        let nodes = if lines.starts_with("nodes") {
            String::new()
        } else {
            format!("nodes = {}", self.nodes(self.members))
        };
        format!(
            r#"{head}
resource "etcd_step_ca" "main" {{
  name                = "main"
  nodes               = {first}
  active_node         = "1"
  deletion_protection = false
}}
resource "etcd_cluster" "demo" {{
  name                = "demo"
  issuer              = etcd_step_ca.main.issuer
  deletion_protection = false
  {nodes}
  {lines}
  timeouts {{
    update = "4m"
  }}
  lifecycle {{
    postcondition {{
      condition     = self.status == "ready"
      error_message = "etcd cluster: ${{self.status}}"
    }}
  }}
}}
"#
        )
    }

    /// Runs a script as root on a host, counted from 1.
    pub(super) fn on(&self, number: usize, script: &str) -> Outcome {
        let host = &self.site.hosts()[number - 1];
        let (key, address) = (number.to_string(), host.address().to_string());
        let run =
            Run::from(host.root(&["sh", "-ec", &[PRELUDE, script].concat(), &key, &address])?);
        if run.is_ok() { Ok(()) } else { Err(format!("`{script}` on {number}: {run}").into()) }
    }

    /// Retries a script until it succeeds.
    pub(super) fn until(&self, number: usize, script: &str) -> Outcome {
        until(script, || self.on(number, script).is_ok())
    }

    pub(super) fn apply(&self, lines: &str) -> Result<Run, Box<dyn Error>> {
        self.site.write("main.tf", &self.configuration(lines))?;
        self.site.apply()
    }

    /// One apply leaves an empty plan, and members that have the key and take writes.
    pub(super) fn converges(&self, lines: &str) -> Outcome {
        self.apply(lines)?.expect_ok();
        self.site.expect_no_change()?;
        (1..=self.members).try_for_each(|number| self.serves(number))
    }

    pub(super) fn serves(&self, number: usize) -> Outcome {
        self.on(number, "etcdctl get color | grep green; etcdctl put other x")
    }

    /// The apply fails with all of these messages.
    #[expect(clippy::print_stdout, reason = "only a reader can tell whether an error is clear")]
    pub(super) fn refuses(&self, lines: &str, messages: &[&str]) -> Outcome {
        let run = self.apply(lines)?;
        assert_eq!(run.code, 1, "{run}");
        for words in messages {
            run.expect_output(words);
        }
        println!("{}", &run.text[run.text.find("Error: ").unwrap_or(0)..]);
        Ok(())
    }

    /// Fetches a file from `/root` of the first host, and returns the block that restores it.
    pub(super) fn restore(&self, file: &str) -> Result<String, Box<dyn Error>> {
        let home = self.site.hosts()[0].root_directory().join("root");
        fs::copy(home.join(file), self.site.directory().join(file))?;
        Ok(format!("restore {{\n from = \"./{file}\"\n trigger = \"{file}\"\n }}\n"))
    }
}
