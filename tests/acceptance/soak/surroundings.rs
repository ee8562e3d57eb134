//! Realistic hosts: directory service users, a system-wide proxy, and dedicated disks.

use lab::{HostSpec, Release};
use tests::{
    Outcome, Site,
    cluster::until,
    footprint::{difference, footprint},
};

/// The user is not listed in /etc, and services are configured with an unreachable proxy.
const SITE: &str = "
sed -i -E 's/^(passwd|group):.*/\\1: files extrausers/' /etc/nsswitch.conf
mkdir -p /var/lib/extrausers
echo etcd-demo:x:7001:7002::/nonexistent:/usr/sbin/nologin > /var/lib/extrausers/passwd
echo etcd:x:7002: > /var/lib/extrausers/group
systemctl set-environment HTTPS_PROXY=http://127.0.0.1:9
";

/// Puts the write-ahead log on a file system of its own.
const DISK: &str = "
systemctl stop etcd-demo-1
cd /var/lib/etcd-members/etcd-demo-1/member
cp -a wal /var/tmp/
mount -t tmpfs -o mode=0700,uid=7001,gid=7002 none wal
mv /var/tmp/wal/* wal/
systemctl start etcd-demo-1
";

#[test]
fn a_cluster_works_with_existing_users_proxies_and_disks() -> Outcome {
    let spec = HostSpec::new(Release::Bookworm).with_packages(&["libnss-extrausers"]);
    let site = Site::prepared("surroundings", vec![spec; 3])?;
    for host in site.hosts() {
        host.root_text(&["sh", "-ec", SITE])?;
    }
    let host = &site.hosts()[0];
    let before = footprint(host)?;
    site.apply()?.expect_ok();
    assert_eq!(site.state("etcd_cluster.demo")?["status"], "ready");
    site.expect_no_change()?;
    let access = |path| host.root_text(&["stat", "-c", "%u:%g %a", path]);
    assert_eq!(access("/var/lib/etcd-members")?, "0:0 711");
    assert_eq!(access("/var/lib/etcd-members/etcd-demo-1")?, "7001:7002 700");
    let stem = "/etc/etcd/ssl/etcd-demo-1-peer";
    let (certificate, key) = (format!("{stem}.crt"), format!("{stem}.key"));
    // As the timer does, with the environment of all services.
    let mut renewal = vec!["systemd-run", "--quiet", "--wait"];
    renewal.extend(["/opt/etcd-node/current/etcd-node", "renew", "--force"]);
    renewal.extend(["--certificate", &certificate, "--key", &key]);
    renewal.extend(["--issuer", "/etc/etcd/issuers/main.json"]);
    host.root_text(&renewal)?;

    host.root_text(&["sh", "-ec", DISK])?;
    until("the member is back", || site.member(1).etcdctl(&["endpoint", "health"]).is_ok())?;
    site.expect_no_change()?;
    let destroy = site.destroy()?;
    assert_eq!(destroy.code, 1, "{destroy}");
    let wal = "/var/lib/etcd-members/etcd-demo-1/member/wal";
    destroy.expect_output(&format!("{wal} is a mount"));
    destroy.expect_output(&format!("umount {wal}"));
    host.root_text(&["umount", wal])?;
    site.destroy()?.expect_ok();
    assert_eq!(difference(&before, &footprint(host)?), Vec::<String>::new());
    site.down()
}

#[test]
fn opt_may_be_a_symlink() -> Outcome {
    let site = Site::prepared("opt-symlink", vec![HostSpec::new(Release::Bookworm); 3])?;
    let shell = |index: usize, script: &str| site.hosts()[index].root_text(&["sh", "-ec", script]);
    // The layout of Fedora CoreOS, a directory on another disk, and a target that the units cannot
    // see.
    shell(0, "rmdir /opt; mkdir -p /var/opt; ln -s var/opt /opt")?;
    shell(1, "mkdir /srv/bin; ln -s /srv/bin /opt/bin")?;
    shell(2, "rmdir /opt; mkdir /home/opt; ln -s home/opt /opt")?;
    let before = [footprint(&site.hosts()[0])?, footprint(&site.hosts()[1])?];
    let refused = site.apply()?;
    assert_eq!(refused.code, 1, "{refused}");
    refused.expect_output("/opt is a symlink to /home/opt");
    shell(0, "test ! -e /opt/step-ca")?;
    shell(2, "mv /home/opt /srv/opt; ln -sfn /srv/opt /opt")?;

    site.apply()?.expect_ok();
    assert_eq!(site.state("etcd_cluster.demo")?["status"], "ready");
    site.expect_no_change()?;

    shell(0, "chmod 0777 /var/opt")?;
    site.apply()?.expect_ok();
    assert_eq!(shell(0, "stat -c %a /var/opt")?.trim(), "775");
    shell(0, "chmod 0755 /var/opt")?;

    site.destroy()?.expect_ok();
    for (host, before) in site.hosts().iter().zip(&before) {
        assert_eq!(difference(before, &footprint(host)?), Vec::<String>::new());
    }
    site.down()
}
