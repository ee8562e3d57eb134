//! Member data that is on other disks, partly lost, or corrupt.

use std::fs;

use lab::{HostSpec, Release};
use tests::{
    Outcome, Site,
    cluster::{until, while_writing},
    page::code,
    shell,
};

/// A script that changes the value `evergreen` in the database of a running member.
pub(crate) fn flip_byte(data: &str) -> String {
    format!(
        "db={data}/member/snap/db; for at in $(grep -abo evergreen $db | cut -d: -f1); do printf o \
         | dd of=$db bs=1 seek=$at conv=notrunc; done"
    )
}

#[test]
fn one_restart_patches_a_default_version_and_leaves_the_directory_of_kubeadm() -> Outcome {
    let site =
        Site::prepared("leave-home", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    let everywhere =
        |script: &str| site.hosts().iter().try_for_each(|host| shell(host, script).map(drop));
    let members = [1, 2, 3].map(|number| site.member(number));
    let starts = || -> Result<Vec<usize>, Box<dyn std::error::Error>> {
        let journal = |host| shell(host, "journalctl -o cat -u 'etcd-demo-?.service'");
        site.hosts()
            .iter()
            .map(|host| Ok(journal(host)?.matches("Starting etcd-").count()))
            .collect()
    };
    // The default would ignore this disk.
    let defaults = site.with("")?;
    shell(members[1].host, "mkdir /var/lib/etcd; mount -t tmpfs data /var/lib/etcd")?;
    site.plan()?.expect_output("Cluster demo needs an explicit data_dir");
    shell(members[1].host, "umount /var/lib/etcd; rmdir /var/lib/etcd")?;

    site.write("main.tf", &site.with("version = \"3.5.35\"\ndata_dir = \"/var/lib/etcd\"")?)?;
    site.apply()?.expect_ok();
    members[0].etcdctl(&["put", "color", "green"])?;
    shell(members[0].host, "touch /usr/bin/kubeadm")?;
    site.expect_no_change()?;
    site.tool(&["status"])?.expect_output("`kubeadm reset` on");

    site.write("main.tf", &defaults)?;
    while_writing(&members, || {
        let applied = site.apply()?;
        applied.expect_ok();
        applied.expect_output("as etcd 3.5.37, with the data directory renamed into");
        Ok(())
    })?;
    assert_eq!(starts()?, [2; 3]);
    site.expect_no_change()?;

    everywhere("rm -r /var/lib/etcd; systemctl restart --no-block 'etcd-demo-?.service'")?;
    for member in &members {
        until("the member serves its data", || {
            member.etcdctl(&["get", "color"]).is_ok_and(|value| value.contains("green"))
        })?;
        assert!(member.etcdctl(&["endpoint", "status"])?.contains("3.5.37"));
    }
    site.expect_no_change()?;
    site.down()
}

#[test]
fn a_corrupt_member_is_rebuilt_from_the_others() -> Outcome {
    let site =
        Site::prepared("corrupt", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    site.write(
        "main.tf",
        &site.with("version = \"3.5.37\"\n extra_options = { corrupt-check-time = \"2s\" }")?,
    )?;
    site.apply()?.expect_ok();
    let (first, second) = (site.member(1), site.member(2));
    first.etcdctl(&["put", "color", "evergreen"])?;
    let flip = &flip_byte("/var/lib/etcd-members/etcd-demo-2");
    until("etcd finds the flipped byte", || {
        second.host.root_text(&["sh", "-c", flip]).is_ok()
            && first.etcdctl(&["alarm", "list"]).is_ok_and(|alarms| alarms.contains("CORRUPT"))
    })?;
    let rebuilt = site.apply()?;
    rebuilt.expect_ok();
    rebuilt.expect_output("of node 2, whose data is corrupt");
    assert!(second.etcdctl(&["get", "color"])?.ends_with("evergreen"));
    second.etcdctl(&["put", "color", "red"])?;
    site.expect_no_change()?;
    site.down()
}

mod soak {
    use super::*;

    #[test]
    fn data_moves_to_other_disks_and_is_restored_there() -> Outcome {
        let site = Site::running("disks")?;
        let members = [1, 2, 3].map(|number| site.member(number));
        let everywhere = |script: &str| -> Outcome {
            for member in &members {
                member.host.root_text(&["sh", "-ec", script, member.key])?;
            }
            Ok(())
        };
        members[0].etcdctl(&["put", "color", "green"])?;
        members[0].etcdctl(&["snapshot", "save", "/root/snapshot.db"])?;
        everywhere("mkdir /srv/etcd-wal; mount -t tmpfs wal /srv/etcd-wal")?;
        let disks =
            code("docs/guides/change-members.md", "## Move data to other disks", "terraform")?;
        site.write("main.tf", &site.with(&disks.concat())?)?;
        site.plan()?.expect_output_at("cannot hold the data of a member", "wal_dir");
        everywhere("chmod 755 /srv/etcd-wal")?;
        while_writing(&members, || {
            let moved = site.apply()?;
            moved.expect_ok();
            moved.expect_output(
                "remove node 2 from the cluster to move its data; the cluster \
             keeps serving, unless another member fails",
            );
            Ok(())
        })?;
        let is_there = "ls /srv/etcd/etcd-demo-$0/member/snap/db \
                        /srv/etcd-wal/etcd-demo-$0.wal/wal/*.wal; test ! -e \
                        /srv/etcd/etcd-demo-$0/member/wal; \
                        test ! -e /var/lib/etcd-members/etcd-demo-$0";
        everywhere(is_there)?;
        everywhere("ls /var/lib/etcd-members/deleted/etcd-demo-$0-*/member/snap/db")?;
        site.expect_no_change()?;

        // A member with a WAL but no database does not start. Its data directory is a separate file
        // system from here on.
        let lost = "systemctl stop etcd-demo-3; mount -t tmpfs data /srv/etcd/etcd-demo-3; touch \
                    /srv/etcd/etcd-demo-3/junk; ! systemctl start etcd-demo-3";
        members[2].host.root_text(&["sh", "-ec", lost])?;
        let repaired = site.apply()?;
        repaired.expect_ok();
        repaired.expect_output("of node 3, whose data is lost");

        members[0].etcdctl(&["put", "color", "red"])?;
        fs::copy(
            members[0].host.root_directory().join("root/snapshot.db"),
            site.directory().join("snapshot.db"),
        )?;
        site.write(
            "main.tf",
            &site.with("restore {\n from = \"./snapshot.db\"\n trigger = \"now\"\n }")?,
        )?;
        site.apply()?.expect_ok();
        assert!(members[2].etcdctl(&["get", "color"])?.ends_with("green"));
        everywhere(is_there)?;
        site.expect_no_change()?;
        site.destroy()?.expect_ok();
        everywhere("test ! -e /srv/etcd-wal/etcd-demo-$0.wal")?;
        site.down()
    }
}
