//! Clients have their own identities and permissions, and authentication never locks out the
//! provider.

use std::{error::Error, fs};

use lab::{HostSpec, Release};
use tests::{
    Outcome, Run, Site,
    cluster::{until, while_writing},
    frozen,
};

use crate::{backups::Age, operations::nodes::on};

const RESOURCE: &str = "etcd_rbac.demo";
const ADMINISTRATOR: &str = "admin_user = \"root\"\ndefragmentation_hour = 3";
const PASSWORDS: [&str; 2] = ["first-planted-password", "second-planted-password"];
const DENIED: &str = "permission denied";

const CLIENTS: &str = r#"
resource "etcd_client_certificate" "client" {
  for_each            = { app = "app", nameless = "", default = null }
  name                = each.key
  common_name         = each.value
  cluster             = etcd_cluster.demo.cluster
  nodes               = { "1" = local.nodes["1"] }
  ca_file             = "/etc/etcd-client/ssl/${each.key}-ca.crt"
  certificate_file    = "/etc/etcd-client/ssl/${each.key}.crt"
  key_file            = "/etc/etcd-client/ssl/${each.key}.key"
  deletion_protection = false
}
resource "etcd_backup_schedule" "demo" {
  name                = "demo"
  cluster             = etcd_cluster.demo.cluster
  schedule            = "monthly"
  directory           = "/srv/backups"
  recipients          = [local.recipient]
  deletion_protection = false
}
variable "password" {
  ephemeral = true
  default   = null
  type      = string
}
"#;

/// Writes ephemeral certificates to the working directory.
const EPHEMERAL: &str = r#"
ephemeral "etcd_client_certificate" "run" {
  for_each    = { app = "app", nameless = "" }
  cluster     = etcd_cluster.demo.cluster
  common_name = each.value
}
resource "terraform_data" "export" {
  for_each = toset(["app", "nameless"])
  provisioner "local-exec" {
    command = "echo \"$CRT\" > run-${each.key}.crt; echo \"$KEY\" > run-${each.key}.key"
    environment = {
      CRT = ephemeral.etcd_client_certificate.run[each.key].certificate
      KEY = ephemeral.etcd_client_certificate.run[each.key].private_key
    }
  }
}
"#;

const RBAC: &str = r#"
resource "etcd_rbac" "demo" {
  cluster = etcd_cluster.demo.cluster
  role "app" {
    permission {
      prefix = "/app/"
      access = "readwrite"
    }
    permission {
      key    = "/flag"
      access = "read"
    }
    permission {
      key       = "/flag"
      range_end = "/flah"
      access    = "read"
    }
  }
  role "writer" {
    permission {
      key       = "written/"
      range_end = "\u0000"
      access    = "readwrite"
    }
  }
  user "app" {
    roles = ["app"]
  }
  user "demo.client.etcd.internal" {
    roles = ["writer"]
  }
  user "login" {
    roles            = ["app"]
    password         = var.password
    password_version = "1"
  }
}
"#;

const SNAPSHOT: &str = r#"
resource "etcd_snapshot" "demo" {
  cluster    = etcd_cluster.demo.cluster
  directory  = "snapshots"
  recipients = [local.recipient]
}
"#;

struct Scene {
    site: Site,
    /// The quickstart's configuration.
    main: String,
}

impl Scene {
    fn configure_cluster(&self, lines: &str) -> Outcome {
        self.site.write("main.tf", &self.main)?;
        self.site.write("main.tf", &self.site.with(lines)?)
    }

    /// Runs etcdctl on the first host with a client's certificate, and returns both output streams.
    fn client(&self, name: &str, words: &str) -> Result<String, Box<dyn Error>> {
        let script = format!(
            "cd /etc/etcd-client/ssl; /opt/bin/etcdctl --endpoints https://127.0.0.1:2379 \
             --cacert app-ca.crt --cert {name}.crt --key {name}.key {words} 2>&1 || true"
        );
        Ok(self.site.hosts()[0].root_text(&["sh", "-c", &script])?)
    }

    #[track_caller]
    fn expect(&self, name: &str, words: &str, expected: &str) -> Outcome {
        let output = self.client(name, words)?;
        assert!(output.contains(expected), "{name}: {words}: {output}");
        Ok(())
    }

    fn as_root(&self, words: &str) -> Result<String, Box<dyn Error>> {
        self.site.member(1).etcdctl(&words.split(' ').collect::<Vec<_>>())
    }

    /// Runs the CLI with a password and a trace log, and checks that no password appears in what it
    /// wrote.
    fn run(&self, password: &str, words: &str) -> Result<Run, Box<dyn Error>> {
        let log = self.site.directory().join("trace.log");
        let mut command = self.site.command(&words.split(' ').collect::<Vec<_>>())?;
        command.env("TF_VAR_password", password).env("TF_CLI_ARGS", "-no-color");
        let run =
            Run::from(command.env("TF_LOG_PROVIDER", "trace").env("TF_LOG_PATH", &log).output()?);
        let state = fs::read_to_string(self.site.directory().join("terraform.tfstate"))?;
        let audit = self.site.hosts()[0].root_text(&["cat", "/var/lib/etcd-node/log.jsonl"])?;
        for text in [&run.text, &state, &audit, &fs::read_to_string(log)?] {
            assert!(!text.contains("planted-password"), "{words}");
        }
        Ok(run)
    }

    /// Applies the configuration, and checks that the next plan is empty.
    fn converge(&self, password: &str) -> Result<Run, Box<dyn Error>> {
        let apply = self.run(password, "apply -auto-approve")?;
        apply.expect_ok();
        self.run(password, "plan -detailed-exitcode")?.expect_ok();
        Ok(apply)
    }

    fn enables_under_a_writer(&self) -> Outcome {
        self.site.write("rbac.tf", RBAC)?;
        let plan = self.run(PASSWORDS[0], "plan")?;
        plan.expect_output("The cluster has no separate administrator");
        // Without authentication, any client can prepare a login as root.
        self.expect("default", "user add root:chosen", "created")?;
        self.configure_cluster(ADMINISTRATOR)?;
        while_writing(&[1, 2, 3].map(|number| self.site.member(number)), || {
            let apply = self.converge(PASSWORDS[0])?;
            apply.expect_output("clients will lose access");
            apply.expect_output("user \"login\" keeps only readwrite access to prefix \"/app/\"");
            Ok(())
        })
    }

    fn enforces_permissions(&self) -> Outcome {
        let host = &self.site.hosts()[0];
        for file in ["run-app.crt", "run-app.key", "run-nameless.crt", "run-nameless.key"] {
            let place = host.root_directory().join("etc/etcd-client/ssl").join(file);
            fs::copy(self.site.directory().join(file), place)?;
        }
        for stem in ["/etc/etcd-client/ssl/nameless", "/etc/etcd/ssl/etcd-demo-1-client"] {
            let renew = format!(
                "/opt/etcd-node/current/etcd-node renew --force --issuer \
                 /etc/etcd/issuers/main.json --certificate {stem}.crt --key {stem}.key"
            );
            host.root_text(&["sh", "-c", &renew])?;
        }
        for name in ["app", "run-app"] {
            self.expect(name, "put /app/a 1", "OK")?;
            self.expect(name, "get /flag0 --write-out json", "revision")?;
            self.expect(name, "put /flag 1", DENIED)?;
            self.expect(name, "get /flah", DENIED)?;
        }
        self.expect("default", "put zzz 1", "OK")?;
        self.expect("default", "get /app/a", DENIED)?;
        self.expect("default", "auth disable", DENIED)?;
        self.expect("default", "--user root:chosen get /app/a", "authentication failed")?;
        for name in ["nameless", "run-nameless"] {
            self.expect(name, "get /app/a", DENIED)?;
            self.expect(name, &format!("--user login:{} put /app/b 1", PASSWORDS[0]), "OK")?;
        }
        Ok(())
    }

    fn repairs_drift(&self) -> Outcome {
        for words in [
            "user add stray --no-password",
            "user delete login",
            "role grant-permission app readwrite /flag",
            "role grant-permission app readwrite /flag /flah",
            "role grant-permission app read /other/ --prefix",
            "auth disable",
        ] {
            self.as_root(words)?;
        }
        let apply = self.converge(PASSWORDS[0])?;
        apply.expect_output("authentication is disabled");
        apply.expect_output("user stray exists, but is not configured");
        self.expect("app", "put /flag 1", DENIED)?;
        self.expect("app", "get /other/a", DENIED)?;
        self.expect("nameless", &format!("--user login:{} put /app/b 1", PASSWORDS[0]), "OK")
    }

    fn changes_passwords(&self) -> Outcome {
        let both = RBAC.replace("_version = \"1\"", "_version = \"2\"").replace(
            "user \"app\" {",
            "user \"app\" {\npassword = var.password\npassword_version = \"1\"",
        );
        self.site.write("rbac.tf", &both)?;
        let apply = self.converge(PASSWORDS[1])?;
        apply.expect_output("user \"login\" can no longer log in with a previous password");
        let put = |user: &str, password: &str| format!("--user {user}:{password} put /app/b 1");
        self.expect("nameless", &put("login", PASSWORDS[0]), "authentication failed")?;
        self.expect("nameless", &put("login", PASSWORDS[1]), "OK")?;
        self.expect("nameless", &put("app", PASSWORDS[1]), "OK")?;
        self.site.write("rbac.tf", RBAC)?;
        self.converge(PASSWORDS[0])?;
        self.expect("nameless", &put("app", PASSWORDS[1]), "authentication failed")?;
        self.expect("app", "put /app/a 1", "OK")
    }

    /// Also takes a snapshot that has another user.
    fn imports(&self) -> Outcome {
        self.as_root("user add stray --no-password")?;
        self.site.write("snapshot.tf", SNAPSHOT)?;
        self.run(PASSWORDS[0], "apply -auto-approve -target=etcd_snapshot.demo")?.expect_ok();
        self.site.run(&["state", "rm", RESOURCE])?.expect_ok();
        self.run(PASSWORDS[0], "plan")?
            .expect_output("the cluster already has other users or roles");
        let import = format!("import {RESOURCE} demo@{}", self.site.hosts()[1].address());
        self.run(PASSWORDS[0], &import)?.expect_ok();
        let state = self.site.state(RESOURCE)?;
        assert_eq!(state["role"]["app"]["permission"][0]["prefix"], "/app/", "{state}");
        self.converge(PASSWORDS[0])?.expect_output("user \"stray\" loses all access");
        assert!(!self.as_root("user list")?.contains("stray"));
        Ok(())
    }

    fn operates_the_cluster(&self) -> Outcome {
        let hosts = self.site.hosts();
        let timers = "rm -rf /srv/backups/* /var/lib/etcd-node/backups/demo.json
            systemctl start etcd-backup-demo defragment-etcd-demo; find /srv/backups -name '*.age' \
                      | grep .";
        hosts[0].root_text(&["sh", "-ec", timers])?;
        let lose = "systemctl stop etcd-demo-3; rm -r /var/lib/etcd-members/etcd-demo-3/member";
        hosts[2].root_text(&["sh", "-ec", lose])?;
        self.configure_cluster(&format!("{ADMINISTRATOR}\nrestart_trigger = \"1\""))?;
        while_writing(&[1, 2, 3].map(|number| self.site.member(number)), || {
            self.converge(PASSWORDS[0]).map(drop)
        })?;

        let snapshot = self.site.state("etcd_snapshot.demo")?;
        let from = &snapshot["location"];
        self.configure_cluster(&format!(
            "{ADMINISTRATOR}\nrestore {{\n from = {from}\n trigger = \"1\"\n identity = \
             file(\"identity.txt\")\n }}"
        ))?;
        self.converge(PASSWORDS[0])?;
        assert!(!self.site.member(1).etcdctl(&["user", "list"])?.contains("stray"));
        self.expect("app", "put /flag 1", DENIED)
    }

    fn disables_only_on_request(&self) -> Outcome {
        self.configure_cluster("")?;
        self.site.write("rbac.tf", "")?;
        self.run(PASSWORDS[0], "plan")?.expect_output("admin_user cannot be removed");
        self.configure_cluster(ADMINISTRATOR)?;
        self.converge(PASSWORDS[0])?.expect_output("authentication stays enabled");
        self.expect("app", "put /flag 1", DENIED)?;
        self.site.write("rbac.tf", RBAC)?;
        self.run(PASSWORDS[0], "apply -auto-approve")?.expect_ok();
        self.site
            .write("rbac.tf", &RBAC.replace("  cluster =", "  enabled = false\n  cluster ="))?;
        self.run(PASSWORDS[0], "apply -auto-approve")?
            .expect_output("authentication will be disabled");
        self.expect("app", "put /flag 1", "OK")?;
        self.configure_cluster("")?;
        self.site.write("rbac.tf", "")?;
        self.converge(PASSWORDS[0]).map(drop)
    }
}

#[test]
fn authentication_separates_clients_and_never_locks_out_the_provider() -> Outcome {
    let site = Site::prepared("rbac", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    let recipient = Age::new(site.directory())?.recipient;
    let clients = format!("{CLIENTS}locals {{\n recipient = \"{recipient}\"\n}}\n");
    site.write("clients.tf", &clients.replace(" key_file", "# key_file"))?;
    site.plan()?.expect_output("Two certificates use /etc/etcd-client/ssl/etcd-demo-client.key on");
    site.write("clients.tf", &clients)?;
    site.write("ephemeral.tf", EPHEMERAL)?;
    site.apply()?.expect_ok();
    site.write("ephemeral.tf", "")?;
    let main = fs::read_to_string(site.directory().join("main.tf"))?;
    let scene = Scene { site, main };
    scene.enables_under_a_writer()?;
    frozen::keep_resource(scene.site.directory(), "etcd_rbac")?;
    scene.enforces_permissions()?;
    scene.repairs_drift()?;
    scene.changes_passwords()?;
    scene.imports()?;
    scene.operates_the_cluster()?;
    scene.disables_only_on_request()?;
    scene.site.down()
}

mod soak {
    use super::*;

    #[test]
    fn admin_user_regains_a_cluster_whose_authentication_was_enabled_by_hand() -> Outcome {
        let site = Site::running("rbac-by-hand")?;
        let member = site.member(1);
        for words in ["user add root:secret", "user grant-role root root", "auth enable"] {
            member.etcdctl(&words.split(' ').collect::<Vec<_>>())?;
        }
        let lose = "systemctl stop etcd-demo-3; rm -r /var/lib/etcd-members/etcd-demo-3/member";
        site.hosts()[2].root_text(&["sh", "-ec", lose])?;
        site.plan()?.expect_output("set admin_user = \"root\" instead");
        site.write("main.tf", &site.with("admin_user = \"root\"")?)?;
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        assert_eq!(
            site.member(3).etcdctl(&["--user", "root:secret", "user", "list"])?.trim(),
            "root"
        );
        site.down()
    }

    /// A follower cannot forward the identity of a certificate with a promotion.
    #[test]
    fn the_host_of_the_leader_is_replaced_while_authentication_is_enabled() -> Outcome {
        let site = Site::prepared("rbac-leader", vec![HostSpec::new(Release::Bookworm); 4])?;
        site.write("main.tf", &site.with("admin_user = \"root\"")?)?;
        let rbac = "resource \"etcd_rbac\" \"demo\" {\n  cluster = etcd_cluster.demo.cluster\n}\n";
        site.write("rbac.tf", rbac)?;
        on(&site, &[1, 2, 3])?;
        site.apply()?.expect_ok();
        let enabled = site.member(1).etcdctl(&["auth", "status"])?;
        assert!(enabled.contains("Status: true"), "{enabled}");
        let status = || site.member(2).etcdctl(&["endpoint", "status", "--write-out=json"]);
        let before: serde_json::Value = serde_json::from_str(&status()?)?;
        let id = before[0]["Status"]["header"]["member_id"].as_u64().ok_or("an ID")?;
        until("node 2 is the leader", || {
            // Only the leader accepts this.
            let transfer =
                |number| site.member(number).etcdctl(&["move-leader", &format!("{id:x}")]);
            (1..=3).any(|number| transfer(number).is_ok())
        })?;
        let after = status()?;
        assert!(after.contains(&format!("\"leader\":{id}")), "{after}");

        on(&site, &[1, 4, 3])?;
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        site.down()
    }
}
