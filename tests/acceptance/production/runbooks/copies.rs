//! With only the output of `doctor`, the operator recovers the newest copy of the data.

use std::error::Error;

use tests::Outcome;

use crate::production::{
    HELPER,
    runbooks::operator::{CA, CLUSTER, Operator, RECOVERY, hint},
};

/// Removes the blocks of a recovery, after which the cluster has this value.
fn finish(operator: Operator, blocks: &[&str], color: &str) -> Outcome {
    blocks.iter().try_for_each(|block| operator.edit(block, ""))?;
    operator.apply()?;
    operator.expect_working(color)?;
    operator.finish()
}

/// The number of databases in `deleted` on a host that contain this text.
fn kept_copies(operator: &Operator, host: usize, text: &str) -> Result<usize, Box<dyn Error>> {
    let search = format!("grep -l {text} /srv/etcd/deleted/*/member/snap/db");
    Ok(operator.on(host, &search)?.lines().count())
}

#[test]
fn a_backup_that_is_newer_than_the_survivor_is_restored() -> Outcome {
    let operator = Operator::start("stale-survivor", 2)?;
    operator.edit("active_node = \"1\"", "active_node = \"2\"")?;
    operator.apply()?;
    operator.host(2).kill()?;
    operator.await_quorum(1)?;
    operator.etcdctl(1, &format!("put /app/color blue; {HELPER} backup k8s --now"))?;
    [1, 3].into_iter().try_for_each(|host| operator.host(host).kill())?;
    operator.host(2).boot()?;

    let (doctor, block) = operator.follow_doctor()?;
    doctor.expect_output("Recover from the latest backup");
    operator.add("etcd_client_certificate.app", "forget_unreachable = true")?;
    operator.place(&[4, 2, 5])?;
    operator.apply()?;
    assert_eq!(kept_copies(&operator, 2, "green")?, 1);
    let again = operator.follow(hint(&doctor, "etcd-node leave"))?;
    assert!(!again.is_ok(), "{again}");
    finish(operator, &[&block], "blue")
}

#[test]
fn the_disks_of_rebuilt_machines_are_restored() -> Outcome {
    let operator = Operator::start("disks", 0)?;
    operator.on(1, "systemctl stop etcd-k8s-1")?;
    operator.await_quorum(2)?;
    operator.etcdctl(2, "put /app/color blue")?;
    (1..=3).try_for_each(|host| operator.reinstall_with_disk(host))?;
    let of_ca = operator.blocks((RECOVERY, "## All hosts are lost"), "terraform")?.remove(1);
    let of_ca = of_ca.replace("4f1c…", &operator.attribute(CA, "root_fingerprint")?);
    operator.add(CA, &of_ca)?;

    let plan = operator.site().plan()?;
    plan.expect_output("Its data is still there");
    assert_eq!(plan.code, 1, "{plan}");
    let (_, block) = operator.follow_doctor()?;
    assert!(block.contains("\"disk:") && !block.contains("disk:1"), "{block}");
    plan.expect_output(block.lines().nth(1).ok_or("the source")?.trim());
    operator.apply()?;
    assert_eq!(operator.attribute(CLUSTER, "status")?, "ready");
    for host in 1..=3 {
        assert_eq!(kept_copies(&operator, host, "green")?, 1);
    }
    finish(operator, &[&block, &of_ca], "blue")
}

mod soak {
    use std::fs;

    use super::*;

    #[test]
    fn the_last_member_has_restarted_and_another_is_damaged() -> Outcome {
        let operator = Operator::start("quorum", 1)?;
        // Only the log has the last write before a crash, and it is not yet marked as committed.
        operator.etcdctl(1, "put /app/color blue")?;
        (1..=3).try_for_each(|host| operator.host(host).kill())?;
        let database = operator.host(2).root_directory().join("srv/etcd/etcd-k8s-2/member/snap/db");
        fs::write(database, "damaged")?;
        operator.host(1).boot()?;

        let status = operator.site().tool(&["status"])?;
        assert!(status.code == 2 && status.text.starts_with("k8s: quorum may be lost"), "{status}");
        operator.host(2).boot()?;
        let (doctor, block) = operator.follow_doctor()?;
        doctor.expect_output("Recover from the member of node 1");
        operator.place(&[1, 2, 4])?;
        let apply = operator.apply()?;
        apply.expect_output("The previous data was moved aside");
        assert!(!apply.text.contains("another copy of the data"), "{apply}");
        assert_eq!(kept_copies(&operator, 1, "green")?, 1);
        finish(operator, &[&block], "blue")
    }

    #[test]
    fn a_damaged_disk_moves_nothing_and_the_next_one_is_advised() -> Outcome {
        let operator = Operator::start("damaged-disk", 0)?;
        operator.etcdctl(1, "put /app/color blue")?;
        // Such a value has pages of its own, which only a full verification reads.
        operator.etcdctl(1, "put /app/large $(head -c 50000 /dev/zero | tr '\\0' x)")?;
        for number in 0..20 {
            operator.etcdctl(1, &format!("put /app/later {number}"))?;
        }
        operator.on(2, "systemctl stop etcd-k8s-2")?;
        operator.await_quorum(1)?;
        operator.etcdctl(1, "put /app/last write")?;
        (1..=3).try_for_each(|host| operator.reinstall_with_disk(host))?;
        let of_ca = operator.blocks((RECOVERY, "## All hosts are lost"), "terraform")?.remove(1);
        let of_ca = of_ca.replace("4f1c…", &operator.attribute(CA, "root_fingerprint")?);
        operator.add(CA, &of_ca)?;

        let (_, block) = operator.follow_doctor()?;
        let host = if block.contains("disk:1") { 1 } else { 3 };
        let path = format!("srv/etcd/etcd-k8s-{host}/member/snap/db");
        let path = operator.host(host).root_directory().join(path);
        let mut database = fs::read(&path)?;
        for page in database.chunks_mut(4096) {
            if page.windows(10).any(|bytes| bytes == b"/app/large") {
                page.fill(0);
            }
        }
        fs::write(path, database)?;
        let failed = operator.site().apply()?;
        failed.expect_output("the database is corrupt");
        failed.expect_output("terraform-provider-etcd doctor");
        for host in 1..=3 {
            operator.on(host, &format!("test -f /srv/etcd/etcd-k8s-{host}/member/snap/db"))?;
        }

        operator.edit(&block, "")?;
        let (_, block) = operator.follow_doctor()?;
        assert!(block.contains(&format!("disk:{}", 4 - host)), "{block}");
        operator.apply()?;
        finish(operator, &[&block, &of_ca], "blue")
    }
}
