//! Machines that are still booting, trust on first use, and OpenSSH configurations.

use std::{fs, path::Path, process::Command};

use lab::{Home, Host, HostSpec, Release};
use serde_json::json;
use tests::{Outcome, Run, Site, cluster::until};

pub(crate) const RECIPIENT: &str = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";

pub(crate) fn shell(host: &Host, script: &str) -> Outcome {
    host.root_text(&["sh", "-ec", script])?;
    Ok(())
}

/// Waits until the provider has logged that it waits for a host because of `reason`.
pub(crate) fn until_waiting(log: &Path, reason: &str) -> Outcome {
    until(reason, || {
        let text = fs::read_to_string(log).unwrap_or_default();
        text.lines().any(|line| line.contains("waiting for the host") && line.contains(reason))
    })
}

fn provider(site: &Site, ssh: &str) -> String {
    let head = site.head();
    let (before, rest) = head.split_once("  ssh {\n").expect("an ssh block");
    let (_, after) = rest.split_once("  }\n").expect("its end");
    format!("{before}  ssh {{\n{ssh}\n  }}\n{after}")
}

fn move_sshd(host: &Host) -> Outcome {
    shell(host, "echo 'Port 2202' > /etc/ssh/sshd_config.d/port.conf; systemctl restart ssh")
}

fn host_key(host: &Host) -> Result<String, Box<dyn std::error::Error>> {
    let line = host.root_text(&["cut", "-d", " ", "-f1,2", "/etc/ssh/ssh_host_ed25519_key.pub"])?;
    Ok(line.trim().to_owned())
}

#[test]
fn waits_for_a_new_machine_pins_its_key_and_passes_its_settings_on() -> Outcome {
    let site = Site::new("fresh", vec![HostSpec::new(Release::Bookworm)])?;
    let host = &site.hosts()[0];
    let ssh = format!(
        "private_key_file = \"{}\"\nknown_hosts_file = \"/dev/null\"\ntrust_on_first_use = true",
        host.private_key_file().display()
    );
    let resources = format!(
        r#"
variable "generation" {{ default = "first" }}
resource "terraform_data" "vm" {{ input = "{}" }}
locals {{
  nodes = {{ "1" = {{ host = terraform_data.vm.output, port = 2202, machine = var.generation }} }}
}}
resource "etcd_step_ca" "main" {{
  name        = "main"
  nodes       = local.nodes
  active_node = "1"
}}
resource "etcd_cluster" "shop" {{
  name   = "shop"
  issuer = etcd_step_ca.main.issuer
  nodes  = local.nodes
}}
resource "etcd_backup_schedule" "shop" {{
  name       = "shop"
  cluster    = etcd_cluster.shop.cluster
  directory  = "/var/backups/etcd"
  recipients = ["{RECIPIENT}"]
}}
resource "etcd_client_certificate" "app" {{
  name    = "app"
  cluster = etcd_cluster.shop.cluster
}}
resource "etcd_snapshot" "first" {{
  cluster    = etcd_cluster.shop.cluster
  node       = "1"
  recipients = ["{RECIPIENT}"]
}}
"#,
        host.address()
    );
    site.write("main.tf", &(provider(&site, &ssh) + &resources))?;
    site.init()?;
    move_sshd(host)?;
    shell(host, "mv /root/.ssh/authorized_keys /root/later")?;
    let log = site.directory().join("apply.log");
    let mut apply = site.start(&["apply", "-auto-approve", "-no-color"], &log)?;
    let booted = (|| -> Outcome {
        until_waiting(&log, "root")?;
        shell(host, "systemctl stop ssh")?;
        until_waiting(&log, "refused the connection")?;
        shell(host, "mv /root/later /root/.ssh/authorized_keys; systemctl start ssh")
    })();
    if booted.is_err() {
        apply.kill()?;
    }
    Run::from(apply.wait_with_output()?).expect_ok();
    booted?;
    let expect_pinned = || -> Outcome {
        for address in [
            "etcd_step_ca.main",
            "etcd_cluster.shop",
            "etcd_backup_schedule.shop",
            "etcd_client_certificate.app",
        ] {
            let state = site.state(address)?;
            assert_eq!(state["host_keys"], json!({"1": host_key(host)?}), "{address}");
            assert_eq!(state["status"], "ready", "{address}");
        }
        site.expect_no_change()
    };
    expect_pinned()?;
    command(&site, &["status", "--identity", &host.private_key_file().display().to_string()])?
        .expect_output("1 of 1");

    shell(host, "rm /etc/ssh/ssh_host_*; ssh-keygen -A; systemctl restart ssh")?;
    let plan = site.plan()?;
    assert_eq!(plan.code, 1, "{plan}");
    plan.expect_output("has changed since it was pinned");
    site.set(&json!({"generation": "second"}))?;
    site.apply()?.expect_ok();
    expect_pinned()?;
    site.down()
}

/// Runs a command of the provider binary in the working directory, which is also its home.
fn command(site: &Site, arguments: &[&str]) -> Result<Run, Box<dyn std::error::Error>> {
    let mut command = Command::new(tests::workdir::provider(&Home::open()?)?.binary);
    command.args(arguments).current_dir(site.directory());
    command.env("HOME", site.directory()).env_remove("SSH_AUTH_SOCK");
    Ok(command.output()?.into())
}

#[test]
fn provider_and_commands_share_one_openssh_configuration() -> Outcome {
    let mut site = Site::new("sshconfig", vec![HostSpec::new(Release::Bookworm); 2])?;
    let [host, gate] = site.hosts() else {
        return Err("two hosts".into());
    };
    move_sshd(host)?;
    // Like Tailscale SSH, this server accepts `tail` by the method `none`.
    shell(
        host,
        "useradd -m tail; passwd -d tail; echo 'tail ALL=(ALL) NOPASSWD: ALL' > \
         /etc/sudoers.d/tail
         printf 'PasswordAuthentication yes\\nPermitEmptyPasswords yes\\n' > \
         /etc/ssh/sshd_config.d/00-none.conf
         systemctl restart ssh",
    )?;
    // Only the gate reaches this address.
    let hidden = "10.77.0.2";
    for (host, address) in [(gate, "10.77.0.1/24"), (host, "10.77.0.2/24")] {
        host.root_text(&["ip", "address", "add", address, "dev", "host0"])?;
    }
    let path = site.directory().join("config");
    let (key, known) = (host.private_key_file(), host.known_hosts_file());
    let (address, gate) = (host.address(), gate.address());
    let write_config = |route: &str| {
        let text = format!(
            "Host {hidden}\n Port 2202\n HostKeyAlias {address}\n {route}\nHost outer inner\n \
             HostName {gate}\nHost *\n User root\n IdentityFile {}\n UserKnownHostsFile {}\n",
            key.display(),
            known.display()
        );
        fs::write(&path, text)
    };
    write_config("ProxyJump outer,inner")?;
    let ca = format!(
        "resource \"etcd_step_ca\" \"main\" {{\n name = \"main\"\n active_node = \"1\"\n nodes = \
         {{ \"1\" = {{ host = \"{hidden}\", address = \"{address}\" }} }}\n}}\n"
    );
    let config_file = format!("config_file = \"{}\"", path.display());
    site.write("main.tf", &(provider(&site, &config_file) + &ca))?;
    site.init()?;
    site.apply()?.expect_ok();
    let expect_refresh = |site: &Site, how: &str| -> Outcome {
        let plan = site.plan()?;
        assert!(plan.code == 0 && !plan.text.contains("Warning:"), "{how}: {plan}");
        Ok(())
    };

    let discovered = command(&site, &["discover", "--ssh-config", "config", hidden])?;
    discovered.expect_ok();
    site.write("main.tf", &discovered.text)?;
    expect_refresh(&site, "the configuration of discover")?;
    write_config(&format!("ProxyCommand ssh -F {} -W %h:%p outer", path.display()))?;
    expect_refresh(&site, "ProxyCommand")?;

    let node = format!("port = 2202\nknown_hosts = \"{hidden} {}\"", host_key(host)?);
    let tunnel = format!("{node}\nproxy_command = \"ssh -F {} -W %h:%p outer\"", path.display());
    site.write(
        "main.tf",
        &(provider(
            &site,
            &format!("{tunnel}\nagent = false\nuser = \"tail\"\nprivate_key = \"unused\""),
        ) + &ca),
    )?;
    expect_refresh(&site, "the method none")?;
    site.write("main.tf", &(provider(&site, &tunnel) + &ca))?;
    let escaped = fs::read_to_string(&key)?.replace('\n', "\\n");
    site.environment.push(("ETCD_SSH_PRIVATE_KEY", escaped.into()));
    expect_refresh(&site, "a key in the environment")?;
    site.down()
}

mod soak {
    use super::*;

    #[test]
    fn a_cluster_does_not_trust_the_hosts_of_its_ca_on_first_use() -> Outcome {
        let site = Site::new("ca-key", vec![HostSpec::new(Release::Bookworm); 2])?;
        let [authority, member] = site.hosts() else {
            return Err("two hosts".into());
        };
        let key = format!("private_key_file = \"{}\"", authority.private_key_file().display());
        let trusting =
            format!("{key}\nknown_hosts_file = \"/dev/null\"\ntrust_on_first_use = true");
        let resources = format!(
            r#"
variable "ca_pins" {{ default = false }}
provider "etcd" {{
  alias = "ca"
  ssh {{
    {key}
    user               = "root"
    known_hosts_file   = "{}"
    trust_on_first_use = var.ca_pins
  }}
  download {{ mirror = "{}" }}
}}
resource "etcd_step_ca" "main" {{
  provider    = etcd.ca
  name        = "main"
  nodes       = {{ "1" = {{ host = "{}" }} }}
  active_node = "1"
}}
resource "etcd_cluster" "shop" {{
  name   = "shop"
  issuer = etcd_step_ca.main.issuer
  nodes  = {{ "1" = {{ host = "{}" }} }}
}}
"#,
            authority.known_hosts_file().display(),
            site.archives().display(),
            authority.address(),
            member.address()
        );
        site.write("main.tf", &(provider(&site, &trusting) + &resources))?;
        site.init()?;
        let apply = site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output(&format!("the host key of {} is unknown", authority.address()));

        site.set(&json!({"ca_pins": true}))?;
        site.apply()?.expect_ok();
        let issuer = &site.state("etcd_cluster.shop")?["issuer"];
        assert_eq!(issuer["nodes"][0]["host_key"], host_key(authority)?);
        site.down()
    }
}
