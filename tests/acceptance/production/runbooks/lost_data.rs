//! The consistency or the state is lost.

mod soak {
    use std::{fs, ops::Range};

    use tests::{Outcome, cluster::until};

    use crate::{
        backups::found,
        operations::data::flip_byte,
        production::{
            HELPER,
            runbooks::operator::{BACKUPS, CLUSTER, Operator, RECOVERY, hint},
        },
    };

    #[test]
    fn a_drill_runs_with_an_empty_state_and_the_lost_state_is_imported() -> Outcome {
        let (operator, section) =
            (Operator::start("drill", 1)?, (BACKUPS, "## Run a recovery drill"));
        operator.follow("rm terraform.tfstate*; mv main.tf production")?.expect_ok();
        operator.site().write("main.tf", &operator.blocks(section, "terraform")?[0])?;
        operator.add("etcd_cluster.drill", "admin_user = \"root\"")?;
        operator.apply()?;
        assert!(
            operator
                .on(4, &format!("{HELPER} etcdctl k8s-drill -- get /app/color"))?
                .ends_with("green")
        );
        operator.follow(&operator.inline(section, "tofu destroy")?)?.expect_ok();
        let backup = found(&operator.production.bucket.path("ca-main"), ".db.age")
            .pop()
            .ok_or("a backup")?;
        operator
            .follow(&operator.inline(section, "age ")?.replace("FILE", &backup.to_string_lossy()))?
            .expect_ok();

        let imports = operator.blocks((RECOVERY, "## The state is lost"), "shell")?.concat();
        operator.follow(&format!("mv production main.tf\n{imports}"))?.expect_ok();
        let apply = operator.apply()?;
        assert!(!apply.text.contains("change_plan"), "{apply}");
        operator.expect_working("green")?;
        operator.finish()
    }

    /// Where a database file records the last applied raft index, in pages old and new.
    fn applied_indexes(database: &[u8]) -> Vec<Range<usize>> {
        const KEY: &[u8] = b"consistent_index";
        let ends = (0..database.len() - 8).filter(|at| database[..*at].ends_with(KEY));
        ends.filter(|at| database[*at] == 0).map(|at| at..at + 8).collect()
    }

    #[test]
    fn an_apply_rebuilds_a_diverged_member() -> Outcome {
        let operator = Operator::start("diverged", 0)?;
        let file = operator.host(3).root_directory().join("srv/etcd/etcd-k8s-3/member/snap/db");
        operator.on(3, "systemctl stop etcd-k8s-3")?;
        let mut stale = fs::read(&file)?;
        operator.on(3, "systemctl start etcd-k8s-3")?;
        for _ in 0..10 {
            operator.etcdctl(3, "put /app/color blue")?;
        }
        operator.on(3, "systemctl stop etcd-k8s-3")?;
        let current = fs::read(&file)?;
        let index = applied_indexes(&current).into_iter().map(|at| &current[at]).max();
        for at in applied_indexes(&stale) {
            stale[at].copy_from_slice(index.ok_or("an index")?);
        }
        fs::write(&file, stale)?;
        operator.on(3, "systemctl start etcd-k8s-3")?;
        assert!(operator.etcdctl(3, "get /app/color")?.ends_with("green"));

        let plan = operator.site().plan()?;
        assert!(plan.text.contains("of node 3, whose data is corrupt"), "{plan}");
        operator.apply()?;
        assert!(operator.etcdctl(3, "get /app/color")?.ends_with("blue"));
        operator.on(3, "ls /srv/etcd/deleted/*/member/snap/db")?;
        operator.expect_working("blue")?;
        operator.finish()
    }

    #[test]
    fn an_apply_rebuilds_a_member_after_the_corrupt_alarm() -> Outcome {
        let operator = Operator::start("alarm", 0)?;
        operator.add(CLUSTER, "extra_options = { corrupt-check-time = \"2s\" }")?;
        operator.apply()?;
        operator.etcdctl(1, "put /app/color evergreen")?;
        let flip = flip_byte("/srv/etcd/etcd-k8s-2");
        until("etcd finds the flipped byte", || {
            operator.on(2, &flip).is_ok()
                && operator.etcdctl(1, "alarm list | grep CORRUPT").is_ok()
        })?;

        operator
            .follow(&operator.inline((RECOVERY, "## A member has corrupt data"), "tofu apply")?)?
            .expect_ok();
        operator.on(2, "ls /srv/etcd/deleted/*/member/snap/db")?;
        operator.expect_working("evergreen")?;
        operator.finish()
    }

    #[test]
    fn a_split_brain_is_resolved_with_the_printed_command() -> Outcome {
        let operator = Operator::start("split", 0)?;
        let url = format!("https://{}:2380", operator.address(3));
        operator.on(
            3,
            &format!(
                "systemctl stop etcd-k8s-3; cd /srv/etcd/etcd-k8s-3; mv member /root
                 /opt/bin/etcdutl snapshot restore /root/member/snap/db --skip-hash-check \
                 --data-dir /root/new --name etcd-k8s-3 --initial-cluster etcd-k8s-3={url} \
                 --initial-advertise-peer-urls {url}
                 mv /root/new/member .; chown -R --reference . member; systemctl start etcd-k8s-3"
            ),
        )?;
        operator.await_quorum(1)?;
        operator.etcdctl(3, "put /app/color red")?;

        let refused = operator.site().apply()?;
        assert_eq!(refused.code, 1, "{refused}");
        operator.on(3, hint(&refused, "systemctl stop"))?;
        operator.apply()?;
        operator.expect_working("green")?;
        operator.finish()
    }
}
