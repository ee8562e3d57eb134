//! One host is down.

use tests::Outcome;

use super::operator::{CA, CLIENT, CLUSTER, FORGET, Operator, hint};

fn expect_short_reports(operator: &Operator) -> Outcome {
    let (plan, dead) = (operator.site().plan()?, operator.address(1));
    plan.expect_ok();
    let mut warnings: Vec<&str> =
        plan.text.lines().filter_map(|line| line.strip_prefix("Warning: ")).collect();
    warnings.sort_unstable();
    assert_eq!(
        warnings,
        [
            format!("CA main could not sign: node 1 ({dead}) was unreachable"),
            "CA main keeps an unreachable host".to_owned(),
            "Cluster k8s keeps an unreachable host".to_owned(),
            format!("Host {dead} is unreachable")
        ],
        "{plan}"
    );
    plan.expect_output("served with 2 of 3 members, and tolerated no further failure");
    plan.expect_output("set active_node = \"2\"");
    let status = operator.site().tool(&["status"])?;
    assert!(status.text.starts_with("k8s tolerates no further failure"), "{status}");
    status.expect_output("Do the same in the nodes of CA main");
    operator.site().tool(&["doctor", "k8s"])?.expect_output("change the host of node \"1\"");
    status.expect_output(&format!("{} (ready)", operator.address(2)));
    Ok(())
}

#[test]
fn the_host_with_every_role_is_lost_replaced_and_cleaned() -> Outcome {
    let operator = Operator::start("dead-host", 1)?;
    let nightly = operator.blocks(("docs/guides/many-clusters.md", "### Detect drift"), "shell")?;
    operator.follow(&nightly[0])?.expect_ok();
    let guest = "user \"guest\" { roles = [\"app\"] }";
    operator.add("etcd_rbac.k8s", guest)?;
    operator.apply()?;
    assert_eq!(operator.etcdctl(2, "user list")?, "app\nguest\nroot");

    operator.host(1).kill()?;
    operator.await_quorum(2)?;
    expect_short_reports(&operator)?;

    operator.edit("active_node = \"1\"", "active_node = \"2\"")?;
    operator.edit(guest, "")?;
    operator.on(2, "systemctl stop etcd-backup-k8s.timer etcd-backup-ca.timer")?;
    operator.apply()?;
    let states =
        operator.on(2, "systemctl is-active step-ca etcd-backup-k8s.timer etcd-backup-ca.timer")?;
    assert_eq!(states, "active\nactive\nactive");
    assert_eq!(operator.etcdctl(2, "user list")?, "app\nroot");
    let check = operator.follow(&nightly[0])?;
    assert_eq!(check.code, 1, "{check}");
    check.expect_output("k8s tolerates no further failure");

    operator.place(&[4, 2, 3])?;
    operator.add(CLIENT, FORGET)?;
    let replacement = operator.apply()?;
    operator.host(1).boot()?;
    operator.follow(hint(&replacement, "etcd-node leave"))?.expect_ok();
    operator.expect_clean(1)?;
    operator.expect_working("green")?;
    operator.finish()
}

mod soak {
    use super::*;

    #[test]
    fn a_host_that_has_missed_a_restore_returns_and_rejoins() -> Outcome {
        let operator = Operator::start("missed-restore", 0)?;
        operator.etcdctl(3, "put /app/color red")?;
        operator.host(3).kill()?;
        operator.await_quorum(1)?;
        let block = operator.blocks((crate::backups::GUIDE, "## 5. Restore"), "terraform")?[0]
            .replace("restore {", "restore {\ngone_nodes = [\"3\"]");
        operator.add(CLUSTER, &block)?;
        operator.apply()?;
        operator.etcdctl(1, "put /app/color blue")?;

        operator.host(3).boot()?;
        operator.edit(&block, "")?;
        operator.site().plan()?.expect_output("has data from before a restore");
        operator.apply()?;
        operator.expect_working("blue")?;
        operator.finish()
    }

    #[test]
    fn everything_is_destroyed_while_a_host_is_lost() -> Outcome {
        let operator = Operator::start("destroy-lost", 0)?;
        operator.host(2).kill()?;
        operator.await_quorum(1)?;
        for address in [CA, CLUSTER, CLIENT, "etcd_backup_schedule.k8s", "etcd_backup_schedule.ca"]
        {
            operator.add(address, &format!("{FORGET}\ndeletion_protection = false"))?;
        }
        operator.apply()?;
        let destroy = operator.site().destroy()?;
        destroy.expect_ok();
        operator.host(2).boot()?;
        operator.follow(hint(&destroy, "etcd-node leave"))?.expect_ok();
        (1..=3).try_for_each(|host| operator.expect_clean(host))?;
        operator.finish()
    }
}
