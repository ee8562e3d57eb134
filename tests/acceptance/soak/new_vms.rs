//! `examples/new-vms` on hosts that Debian's cloud-init configures during the apply.

use std::{fs, io, path::Path};

use lab::{Home, HostSpec, Release};
use serde_json::json;
use tests::{Outcome, Run, Site, Workdir, cluster::until};

use crate::transport::ssh::{RECIPIENT, shell, until_waiting};

/// Replaces `vms.tf`: creating a VM writes its user data, and the test boots a host with that.
const VMS: &str = r#"
variable "addresses" { type = map(string) }
resource "terraform_data" "vm" {
  for_each = var.addresses
  provisioner "local-exec" {
    command     = "printenv DATA > new-${each.key} && mv new-${each.key} user-data-${each.key}"
    environment = { DATA = local.user_data }
  }
}
locals {
  vms = { for key, vm in terraform_data.vm : key => { id = vm.id, address = var.addresses[key] } }
}
"#;

/// The last stage takes a while, and records whether the provider has waited for it.
const IMAGE_CONFIG: &str = "
network: {config: disabled}
preserve_hostname: true
runcmd:
  - sleep 15
  - test -e /var/lib/etcd-node/ledger.json || touch /root/undisturbed
";

const PROXMOX: &str = "    proxmox = {\n      source = \"bpg/proxmox\"\n    }\n";

fn example(file: &str) -> io::Result<String> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/new-vms");
    fs::read_to_string(directory.join(file))
}

#[test]
fn the_example_is_valid_with_the_proxmox_provider() -> Outcome {
    let home = Home::open()?;
    lab::peers::upstream::ensure(&home)?;
    let workdir = Workdir::new(home)?;
    for file in ["main.tf", "vms.tf"] {
        workdir.write(file, &example(file)?)?;
    }
    workdir.init()?;
    workdir.run(&["validate", "-no-color"])?.expect_ok();
    workdir.run(&["fmt", "-check", "-diff", "-no-color"])?.expect_ok();
    Ok(())
}

#[test]
fn creates_vms_and_a_cluster_with_backups_in_one_apply() -> Outcome {
    let spec = HostSpec::new(Release::Bookworm).with_packages(&["cloud-init"]);
    let mut site = Site::new("new-vms", vec![spec; 3])?;
    let mirror = site.archives().to_owned();
    site.environment.push(("ETCD_DOWNLOAD_MIRROR", mirror));
    site.write("main.tf", &example("main.tf")?.replace(PROXMOX, ""))?;
    site.write("vms.tf", VMS)?;
    site.init()?;
    let hosts = site.hosts();
    let address = |index: usize| hosts[index].address().to_string();
    site.set(&json!({
        "addresses": {"1": address(0), "2": address(1), "3": address(2)},
        "private_key_file": hosts[0].private_key_file(),
        "recipient": RECIPIENT,
    }))?;
    for host in hosts {
        shell(host, "systemctl stop ssh; rm /etc/ssh/ssh_host_* /root/.ssh/authorized_keys")?;
    }
    let log = site.directory().join("apply.log");
    let mut apply = site.start(&["apply", "-auto-approve", "-no-color"], &log)?;
    let booted = (|| -> Outcome {
        until_waiting(&log, "refused the connection")?;
        for (key, host) in (1..).zip(hosts) {
            let user_data = site.directory().join(format!("user-data-{key}"));
            until("the VM is created", || user_data.exists())?;
            let root = host.root_directory();
            let seed = root.join("var/lib/cloud/seed/nocloud");
            fs::create_dir_all(&seed)?;
            fs::copy(user_data, seed.join("user-data"))?;
            fs::write(seed.join("meta-data"), format!("instance-id: vm-{key}\n"))?;
            fs::write(root.join("etc/cloud/cloud.cfg.d/98-image.cfg"), IMAGE_CONFIG)?;
            shell(host, "rm /etc/cloud/cloud-init.disabled; systemctl --no-block reboot")?;
        }
        until_waiting(&log, "cloud-init is still running")
    })();
    if booted.is_err() {
        apply.kill()?;
    }
    Run::from(apply.wait_with_output()?).expect_ok();
    booted?;
    for host in hosts {
        shell(host, "test -e /root/undisturbed")?;
    }
    assert_eq!(site.state("etcd_backup_schedule.main")?["status"], "ready");
    site.expect_no_change()?;
    site.down()
}
