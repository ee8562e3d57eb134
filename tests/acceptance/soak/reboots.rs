//! What the operating system does to a member's files at boot.

use lab::{HostSpec, Release};
use tests::{
    Outcome, Site,
    cluster::until,
    footprint::{difference, footprint},
};

/// The user and the rule that every Flatcar image has (flatcar/scripts, `app-admin/etcd-wrapper`).
const FLATCAR: &str = "
useradd --system --user-group --no-create-home etcd
echo 'd /var/lib/etcd-members 0700 etcd etcd - -' > /usr/lib/tmpfiles.d/etcd-wrapper.conf
systemd-tmpfiles --create --prefix=/var/lib/etcd-members
";

const RULE: &str = "/etc/tmpfiles.d/00-etcd-demo.conf";

#[test]
fn a_member_survives_a_reboot_with_flatcars_tmpfiles_rule() -> Outcome {
    let site = Site::prepared("tmpfiles", vec![HostSpec::new(Release::Bookworm)])?;
    let host = &site.hosts()[0];
    host.root_text(&["sh", "-ec", FLATCAR])?;
    let as_at_boot =
        || host.root_text(&["systemd-tmpfiles", "--create", "--prefix=/var/lib/etcd-members"]);
    let access = || host.root_text(&["stat", "-c", "%U %a", "/var/lib/etcd-members"]);
    let process = || host.root_text(&["systemctl", "show", "-P", "MainPID", "etcd-demo-1"]);
    let before = footprint(host)?;
    site.apply()?.expect_ok();
    site.member(1).etcdctl(&["put", "color", "green"])?;
    as_at_boot()?;
    assert_eq!(access()?, "root 711");

    // A cluster of an earlier release has no rule, and is repaired without a restart.
    host.root_text(&["rm", RULE])?;
    as_at_boot()?;
    assert_eq!(access()?, "etcd 700");
    host.root_text(&[
        "sh",
        "-ec",
        "chown root /var/lib/etcd-members; chmod 711 /var/lib/etcd-members",
    ])?;
    let running = process()?;
    let repair = site.apply()?;
    repair.expect_ok();
    repair.expect_output(RULE);
    assert_eq!(process()?, running);

    host.reboot()?;
    until("the member serves its data after the reboot", || {
        let value = site.member(1).etcdctl(&["get", "color"]);
        value.is_ok_and(|value| value.ends_with("green"))
    })?;
    until("step-ca runs after the reboot", || {
        host.root_text(&["systemctl", "is-active", "step-ca"]).is_ok()
    })?;
    site.expect_no_change()?;

    site.destroy()?.expect_ok();
    as_at_boot()?;
    assert_eq!(access()?, "etcd 700");
    assert_eq!(difference(&before, &footprint(host)?), Vec::<String>::new());
    site.down()
}
