//! A host with Debian's `SELinux` policy, enforcing from boot.

use std::net::IpAddr;

use lab::vm::Image;
use tests::Outcome;

use super::{
    client::Client,
    scene::{Scene, TIMEOUTS, restore, schedule},
};
use crate::backups::TAKE;

/// Lists the wrong labels among all files that were created or changed since the marker, wherever
/// they are.
const MISLABELLED: &str = "
find / -xdev -cnewer /root/marker >/root/changed
grep -qx /opt/bin /root/changed
restorecon -nvi -f /root/changed
restorecon -nvR /opt /etc/etcd /etc/etcd-node /etc/step-ca /var/lib/etcd-members /var/lib/etcd-node
";

/// Runs each renewal in its service's sandbox and domain, although it is not due.
const RENEW: &str = "
for role in peer server client; do
  unit=step-renew-demo-$role.service
  mkdir /run/systemd/system/$unit.d
  { printf '[Service]\\nExecStart=\\n'; sed -n 's/^ExecStart=.*/& --force/p' \
                     /etc/systemd/system/$unit; } >/run/systemd/system/$unit.d/force.conf
done
systemctl daemon-reload
for role in peer server client; do
  before=$(cat /etc/etcd/ssl/etcd-demo-1-$role.crt)
  systemctl start step-renew-demo-$role.service
  [ \"$before\" != \"$(cat /etc/etcd/ssl/etcd-demo-1-$role.crt)\" ]
done
";

fn client_certificate(host: IpAddr) -> String {
    format!(
        r#"resource "etcd_client_certificate" "app" {{
  name    = "app"
  cluster = etcd_cluster.demo.cluster
  nodes   = {{ "1" = {{ host = "{host}" }} }}
  {TIMEOUTS}
}}
"#
    )
}

#[test]
fn everything_is_labelled_and_runs_under_enforcing_selinux() -> Outcome {
    let mut scene = Scene::new("selinux", Image::Selinux, 1)?.with_ca_on_vm()?;
    let mode = scene.vm.shell("touch /root/marker; getenforce")?;
    assert_eq!(mode, "Enforcing");
    let resources = schedule() + &client_certificate(scene.vm.address());
    scene.configure("", &resources)?;
    scene.converge()?;
    let mut client = Client::new(&scene.vm)?;
    client.write()?;

    let taken = scene.vm.shell(&TAKE.join(" "))?;
    let path = taken.rsplit(' ').next().ok_or("no path")?;
    let backup = scene.vm.command(&format!("cat {path}")).output()?;
    std::fs::write(scene.site.directory().join("backup.db.age"), backup.stdout)?;
    scene.configure(&restore("backup.db.age", "now"), &resources)?;
    scene.converge()?;

    let services = format!("{RENEW}systemctl start etcd-backup-demo.service");
    let ran = scene.vm.shell(&services);
    assert!(ran.is_ok(), "{ran:?}\n{}", scene.journal());
    assert_eq!(scene.vm.shell(MISLABELLED)?, "");

    scene.vm.boot()?;
    client.expect_no_loss()?;
    assert_eq!(scene.vm.shell("getenforce")?, "Enforcing");
    scene.site.expect_no_change()?;
    scene.down()
}
