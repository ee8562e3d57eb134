//! What sets Ubuntu, RHEL and Flatcar apart, reproduced on Debian hosts. The firewall rules stay in
//! each host's network namespace.

use std::{error::Error, fs, process::Command};

use lab::{Access, Host, HostSpec, Release};
use tests::{Outcome, Run, Site, cluster::until};

use crate::transport::ssh::{RECIPIENT, shell};

const CLUSTER: &str = "etcd_cluster.demo";

/// firewalld with the interface outside the default zone, and only the SSH algorithms that FIPS 140
/// approves.
const RHEL: &str = "
firewall-cmd --permanent --zone=internal --add-interface=host0
firewall-cmd --reload
ssh-keygen -q -t ecdsa -N '' -f /etc/ssh/ssh_host_ecdsa_key
cat > /etc/ssh/sshd_config.d/00-fips.conf <<END
HostKey /etc/ssh/ssh_host_ecdsa_key
Ciphers aes256-gcm@openssh.com,aes256-ctr,aes128-gcm@openssh.com,aes128-ctr
MACs hmac-sha2-256-etm@openssh.com,hmac-sha2-512-etm@openssh.com,hmac-sha2-256,hmac-sha2-512
KexAlgorithms \
                    ecdh-sha2-nistp256,ecdh-sha2-nistp384,diffie-hellman-group-exchange-sha256,\
                    diffie-hellman-group16-sha512
HostKeyAlgorithms ecdsa-sha2-nistp256,rsa-sha2-256,rsa-sha2-512
PubkeyAcceptedAlgorithms ecdsa-sha2-nistp256,rsa-sha2-256,rsa-sha2-512
END
systemctl restart ssh
";

/// sudo-rs and uutils replace sudo and GNU coreutils, as in Ubuntu 25.10.
const UBUNTU: &str = "
ln -sf sudo-rs /usr/bin/sudo
for path in /usr/lib/cargo/bin/coreutils/*; do
  name=${path##*/}
  [ ! -e /usr/bin/$name ] || coreutils ln -sf coreutils /usr/bin/$name
done
ufw allow 22/tcp
ufw --force enable
";

/// Plain iptables rules, and `/opt` as a symlink as on image-based distributions. `/usr` is
/// read-only.
const IMMUTABLE: &str = "
rmdir /opt; mkdir -p /var/opt; ln -s var/opt /opt
iptables -A INPUT -i lo -j ACCEPT
iptables -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
iptables -A INPUT -p tcp --dport 22 -j ACCEPT
iptables -P INPUT DROP
";

const RUN_RENEWALS: &str =
    "systemctl start step-renew-demo-peer step-renew-demo-server step-renew-demo-client";

fn with_sudo(release: Release, packages: &[&str]) -> HostSpec {
    let access = Access::SudoWithPassword("ops".to_owned());
    HostSpec::new(release).access(access).with_packages(packages)
}

/// Replaces the lab's Ed25519 keys with ECDSA keys, and sets the sudo password.
fn log_in_with_ecdsa(site: &Site, fips: &Host) -> Outcome {
    let key = site.directory().join("id_ecdsa");
    let mut generate = Command::new("ssh-keygen");
    generate.args(["-q", "-t", "ecdsa", "-N", "", "-f"]);
    assert!(generate.arg(&key).status()?.success());
    let public = fs::read_to_string(key.with_extension("pub"))?;
    for host in site.hosts() {
        let authorized = host.root_directory().join("home/ops/.ssh/authorized_keys");
        fs::write(authorized, &public)?;
    }
    let host_key = fips.root_text(&["cat", "/etc/ssh/ssh_host_ecdsa_key.pub"])?;
    let known = fs::read_to_string(fips.known_hosts_file())?;
    let known = format!("{known}\n{} {host_key}\n", fips.address());
    site.write("known_hosts", &known)?;
    let mut variables = site.quickstart();
    variables["private_key_file"] = key.display().to_string().into();
    variables["known_hosts_file"] =
        site.directory().join("known_hosts").display().to_string().into();
    site.set(&variables)?;
    let password = fs::read_to_string(fips.sudo_password_file().ok_or("no sudo password")?)?;
    let text = fs::read_to_string(site.directory().join("main.tf"))?;
    let ssh = format!("  ssh {{\n    sudo_password = \"{}\"\n", password.trim());
    site.write("main.tf", &text.replace("  ssh {\n", &ssh))
}

/// Runs the command that `run` printed for the firewall of `host`.
fn follow_hint(run: &Run, host: &Host, firewall: &str) -> Outcome {
    let text = run.text.split_whitespace().collect::<Vec<_>>().join(" ");
    let lead = format!("On {}, {firewall} is active: run `", host.address());
    let command = text.split_once(&lead).and_then(|(_, rest)| rest.split_once('`'));
    let (command, _) = command.ok_or_else(|| format!("it does not say {lead:?}: {run}"))?;
    shell(host, command)
}

fn expect_quiet_plan(site: &Site) -> Outcome {
    let plan = site.plan()?;
    assert!(plan.code == 0 && !plan.text.contains("Warning:"), "{plan}");
    Ok(())
}

fn three_distributions() -> Result<Site, Box<dyn Error>> {
    let specs = vec![
        with_sudo(Release::Bookworm, &["firewalld", "netbase", "nftables"]),
        with_sudo(Release::Trixie, &["rust-coreutils", "sudo-rs", "ufw"]),
        HostSpec { has_read_only_usr: true, ..with_sudo(Release::Bookworm, &["iptables"]) },
    ];
    let site = Site::prepared("distributions", specs)?;
    for (host, script) in site.hosts().iter().zip([RHEL, UBUNTU, IMMUTABLE]) {
        shell(host, script)?;
    }
    log_in_with_ecdsa(&site, &site.hosts()[0])?;
    Ok(site)
}

#[test]
fn a_cluster_spans_the_traits_of_rhel_ubuntu_and_flatcar() -> Outcome {
    let site = three_distributions()?;
    let [rhel, ubuntu, immutable] = site.hosts() else {
        return Err("three hosts".into());
    };
    let plan = site.plan()?;
    plan.expect_output("Members will not reach each other");
    follow_hint(&plan, rhel, "firewalld")?;
    follow_hint(&plan, ubuntu, "ufw")?;
    follow_hint(&plan, immutable, "iptables")?;
    site.write(
        "backups.tf",
        &format!(
            r#"
resource "etcd_backup_schedule" "demo" {{
  name       = "demo"
  cluster    = {CLUSTER}.cluster
  directory  = "/var/backups/etcd"
  recipients = ["{RECIPIENT}"]

  deletion_protection = false
}}
"#
        ),
    )?;
    let blocked = site.apply()?;
    blocked.expect_output("cannot reach the CA main");
    follow_hint(&blocked, rhel, "firewalld")?;
    site.apply()?.expect_ok();
    assert_eq!(site.state("etcd_backup_schedule.demo")?["status"], "ready");

    shell(rhel, "firewall-cmd --zone=internal --remove-port=9000/tcp")?;
    let plan = site.plan()?;
    plan.expect_output("cannot reach the CA main");
    follow_hint(&plan, rhel, "firewalld")?;
    // A timer may have fired while the port was closed. Its next run clears the warning.
    for host in site.hosts() {
        shell(host, RUN_RENEWALS)?;
    }
    expect_quiet_plan(&site)?;

    // The commands of firewalld and ufw are permanent.
    shell(rhel, "firewall-cmd --reload")?;
    ubuntu.reboot()?;
    until("the member is back", || site.member(2).etcdctl(&["endpoint", "health"]).is_ok())?;
    expect_quiet_plan(&site)?;
    assert_eq!(site.state(CLUSTER)?["status"], "ready");
    site.destroy()?.expect_ok();
    site.down()
}

#[test]
fn a_plan_names_nftables_or_else_the_network_firewall() -> Outcome {
    const DROP: &str = "add table inet site; add chain inet site incoming { type filter hook \
                        input priority 0; }; add rule inet site incoming iif != lo tcp dport 2380 \
                        drop";
    let spec = HostSpec::new(Release::Bookworm).with_packages(&["nftables"]);
    let site = Site::prepared("nftables", vec![spec; 3])?;
    let [filtered, caller, behind] = site.hosts() else {
        return Err("three hosts".into());
    };
    filtered.root_text(&["nft", DROP])?;
    let address = behind.address();
    let rule = format!("to {address} ipproto 6 dport 2380 unreachable");
    shell(caller, &format!("ip rule add {rule}"))?;
    let plan = site.plan()?;
    plan.expect_output(&format!(
        "No host firewall was detected on {address}, so check the security group"
    ));
    follow_hint(&plan, filtered, "nftables")?;
    shell(caller, &format!("ip rule del {rule}"))?;
    let plan = site.plan()?;
    assert!(plan.code == 2 && !plan.text.contains("will not reach each other"), "{plan}");
    site.down()
}
