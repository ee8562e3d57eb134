//! Clients log in without a certificate, and the port is never open without authentication.

use std::{error::Error, fs};

use lab::{HostSpec, Release};
use tests::{Outcome, Run, Site, page::demo_code, writer::while_writing_as};

use crate::backups::Age;

const GUIDE: &str = "docs/guides/authentication.md";
pub(crate) const ON: &str = "client_admission = \"password\"";
pub(crate) const TOKEN_KEYS: &str = "/etc/etcd/ssl/etcd-demo-*-token.pem";
const OPERATOR: (&str, &str) = ("ops", "ops-password");
const NO_USER: &str = "user name is empty";

const VARIABLES: &str = r#"
variable "app_password" {
  ephemeral = true
  default   = "app-password"
}
variable "ops_password" {
  ephemeral = true
  default   = "ops-password"
}
"#;

pub(crate) struct Scene {
    pub(crate) site: Site,
    pub(crate) age: Age,
    /// The quickstart's configuration.
    main: String,
}

impl Scene {
    pub(crate) fn new(site: Site) -> Result<Self, Box<dyn Error>> {
        site.write("variables.tf", VARIABLES)?;
        Ok(Self {
            main: fs::read_to_string(site.directory().join("main.tf"))?,
            age: Age::new(site.directory())?,
            site,
        })
    }

    pub(crate) fn configure(&self, lines: &str) -> Outcome {
        self.site.write("main.tf", &self.main)?;
        let always = "admin_user = \"root\"\nhttp_gateway = true\ndefragmentation_hour = 3";
        let main = self.site.with(&format!("{always}\n{lines}"))?;
        self.site.write("main.tf", &main)
    }

    /// Writes the guide's `etcd_rbac`, with more lines.
    pub(crate) fn configure_users(&self, lines: &str) -> Outcome {
        let rbac = demo_code(GUIDE, "### Switch to passwords", "terraform")?.concat();
        let rbac = rbac.replace("  cluster =", &format!("{lines}\n  cluster ="));
        self.site.write("rbac.tf", &rbac)
    }

    /// Applies the cluster with these lines, and checks that the next plan is empty.
    #[track_caller]
    pub(crate) fn converge(&self, lines: &str) -> Result<Run, Box<dyn Error>> {
        self.configure(lines)?;
        let apply = self.site.apply()?;
        apply.expect_ok();
        self.site.expect_no_change()?;
        Ok(apply)
    }

    /// Like [`Self::converge`], while a client that has a password and a certificate writes.
    pub(crate) fn converge_under_a_writer(&self, lines: &str, announced: &str) -> Outcome {
        let members = [1, 2, 3].map(|number| self.site.member(number));
        while_writing_as(OPERATOR, &members, || {
            self.converge(lines)?.expect_output(announced);
            Ok(())
        })
    }

    /// Takes a snapshot, and returns the block that restores it.
    pub(crate) fn snapshot(&self, name: &str) -> Result<String, Box<dyn Error>> {
        let recipient = &self.age.recipient;
        let snapshot = format!(
            "resource \"etcd_snapshot\" \"{name}\" {{\n cluster = etcd_cluster.demo.cluster\n \
             directory = \"{name}\"\n recipients = [\"{recipient}\"]\n}}\n"
        );
        self.site.write("snapshot.tf", &snapshot)?;
        self.site.apply()?.expect_ok();
        let address = format!("etcd_snapshot.{name}");
        let from = &self.site.state(&address)?["location"];
        self.site.run(&["state", "rm", &address])?.expect_ok();
        self.site.write("snapshot.tf", "")?;
        Ok(format!(
            "restore {{\n from = {from}\n trigger = \"{name}\"\n identity = \
             file(\"identity.txt\")\n}}"
        ))
    }

    /// Runs a script on a host, counted from 1, and returns both output streams.
    pub(crate) fn shell(&self, number: usize, script: &str) -> Result<String, Box<dyn Error>> {
        let script = format!(
            "export PATH=$PATH:/opt/bin; cd /root; cp /etc/etcd/ssl/root_ca.crt ca.crt; exec \
             2>&1\n{script}\ntrue"
        );
        Ok(self.site.hosts()[number - 1].root_text(&["sh", "-c", &script])?)
    }

    /// Runs etcdctl without a certificate against the member of a host.
    #[track_caller]
    pub(crate) fn expect(&self, number: usize, words: &str, expected: &str) -> Outcome {
        let script = format!("etcdctl --endpoints https://127.0.0.1:2379 --cacert ca.crt {words}");
        let output = self.shell(number, &script)?;
        assert!(output.contains(expected), "{words}: {output}");
        Ok(())
    }

    /// Checks on these hosts that a password is both sufficient and necessary, with the guide's
    /// commands.
    pub(crate) fn expect_protected(&self, numbers: &[usize]) -> Outcome {
        let commands = demo_code(GUIDE, "### Connect", "shell")?.concat();
        for &number in numbers {
            let output =
                self.shell(number, &format!("echo app-password > password.txt\n{commands}"))?;
            assert!(output.starts_with("OK") && output.contains(r#""value":"MQ==""#), "{output}");
            self.expect(number, "get /app/a", NO_USER)?;
        }
        Ok(())
    }

    /// Checks that these hosts have the same token key.
    pub(crate) fn expect_one_key(&self, numbers: &[usize]) -> Outcome {
        let script = format!("cat {TOKEN_KEYS}");
        let first = self.shell(numbers[0], &script)?;
        let secret = first.lines().nth(2).ok_or(first.as_str())?;
        for &number in numbers {
            assert!(self.shell(number, &script)? == first, "host {number} has another key");
        }
        let state = fs::read_to_string(self.site.directory().join("terraform.tfstate"))?;
        assert!(!state.contains(secret));
        Ok(())
    }

    /// Returns the blocks that restore a backup without authentication, and one with it.
    fn needs_authentication_first(&self) -> Result<[String; 2], Box<dyn Error>> {
        self.configure(ON)?;
        self.configure_users("")?;
        self.site.plan()?.expect_output("a new cluster has no users");
        self.configure("")?;
        let plan = self.site.plan()?;
        plan.expect_output("etcd_rbac.demo will be created");
        assert!(!plan.text.contains("lose access"), "{plan}");
        self.site.write("rbac.tf", "")?;
        let open = self.snapshot("open")?;
        self.configure(ON)?;
        self.site.plan()?.expect_output("authentication is disabled in cluster demo");
        self.configure("")?;
        self.configure_users("")?;
        let apply = self.site.apply()?;
        apply.expect_ok();
        apply.expect_output("clients will lose access");
        Ok([open, self.snapshot("protected")?])
    }

    fn enforces_permissions(&self) -> Outcome {
        self.expect_protected(&[1, 2, 3])?;
        self.expect_one_key(&[1, 2, 3])?;
        self.expect(1, "--user app:wrong get /app/a", "authentication failed")?;
        self.expect(1, "--user app:app-password get /other", "permission denied")?;
        let stem = "/etc/etcd/ssl/etcd-demo-1-client";
        self.expect(1, &format!("--cert {stem}.crt --key {stem}.key get /app/a"), NO_USER)?;
        self.configure_users("enabled = false")?;
        self.site.plan()?.expect_output("authentication cannot be disabled");
        self.configure_users("")
    }

    fn repairs_members_and_authentication(&self) -> Outcome {
        self.shell(
            3,
            &format!(
                "systemctl stop etcd-demo-3; \
                 rm -r /var/lib/etcd-members/etcd-demo-3/member {TOKEN_KEYS}"
            ),
        )?;
        self.converge(ON)?.expect_output("token.pem is missing");
        self.expect_one_key(&[1, 2, 3])?;
        self.expect(2, "--user ops:ops-password auth disable", "Authentication Disabled")?;
        self.converge(ON)?.expect_output("Cluster demo is unprotected");
        self.expect_protected(&[3])
    }

    fn restores_keep_authentication(&self, [open, protected]: &[String; 2]) -> Outcome {
        self.converge(&format!("{ON}\n{open}"))?;
        self.expect_protected(&[1])?;
        // This backup is older than the token key.
        self.converge(&format!("{ON}\n{protected}"))?;
        self.expect(
            1,
            "--user app:app-password get /app/a --count-only -w fields",
            "\"Count\" : 0",
        )?;
        self.expect_protected(&[1])
    }
}

mod soak {
    use super::*;

    #[test]
    fn clients_log_in_without_a_certificate_and_the_port_stays_protected() -> Outcome {
        let hosts = vec![HostSpec::new(Release::Bookworm); 3];
        let scene = Scene::new(Site::prepared("password-only", hosts)?.with_helper()?)?;
        let backups = scene.needs_authentication_first()?;
        scene.converge_under_a_writer(ON, "Lose access: clients that a certificate identifies")?;
        scene.enforces_permissions()?;
        scene.repairs_members_and_authentication()?;
        scene.restores_keep_authentication(&backups)?;
        scene
            .converge_under_a_writer("", "Lose access: users with a password but no certificate")?;
        for number in 1..=3 {
            let script = format!(
                "ls {TOKEN_KEYS}; curl -sS --tls-max 1.2 --cacert ca.crt \
                 https://127.0.0.1:2379/version"
            );
            let output = scene.shell(number, &script)?;
            assert!(output.contains("No such file") && output.contains("alert"), "{output}");
        }
        scene.site.member(1).etcdctl(&["user", "list"])?;
        scene.site.down()
    }
}
