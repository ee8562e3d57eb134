//! The quorum, all hosts, the consistency or the state is lost.

mod soak {
    use std::{error::Error, fs, ops::Range};

    use tests::{Outcome, Run};

    use crate::{
        backups::found,
        production::{
            HELPER,
            runbooks::operator::{CA, CLIENT, CLUSTER, FORGET, Operator, RECOVERY, hint},
        },
    };

    #[test]
    fn the_quorum_is_lost_and_the_last_member_has_restarted() -> Outcome {
        let (operator, section) = (Operator::start("quorum", 1)?, (RECOVERY, "## Quorum is lost"));
        operator.etcdctl(1, "put /app/color blue")?;
        // etcd syncs the commit index only with the next entry, and `force-new-cluster` discards
        // what follows that index. So the very last write before a crash may be lost.
        operator.etcdctl(1, "put /app/last write")?;
        (1..=3).try_for_each(|host| operator.host(host).kill())?;
        fs::write(
            operator.host(2).root_directory().join("srv/etcd/etcd-k8s-2/member/snap/db"),
            "damaged",
        )?;
        operator.host(1).boot()?;

        let status = operator.site().tool(&["status"])?;
        assert!(status.code == 2 && status.text.starts_with("k8s: quorum may be lost"), "{status}");
        operator.host(2).boot()?;
        operator
            .on(2, &format!("systemctl stop etcd-k8s-2; {}", operator.inline(section, "mv ")?))?;
        let table = operator.on(1, &operator.blocks(section, "shell")?[0])?;
        assert!(table.contains("REVISION"), "{table}");
        operator.add(CLUSTER, &operator.blocks(section, "terraform")?[0].replace("\"2\", ", ""))?;
        operator.place(&[1, 2, 4])?;
        operator.apply()?;
        operator.follow(&operator.inline(section, "terraform-provider-etcd backup")?)?.expect_ok();
        operator.expect_working("blue")?;
        operator.finish()
    }

    /// Recovers on the hosts 4 to 6, after which the original ones return.
    fn recover(operator: &Operator) -> Result<Run, Box<dyn Error>> {
        (1..=3).try_for_each(|host| operator.host(host).kill())?;
        let blocks = operator.blocks((RECOVERY, "## All hosts are lost"), "terraform")?;
        let of_ca = blocks[1].replace("4f1c…", &operator.attribute(CA, "root_fingerprint")?);
        let edits = [(CLIENT, FORGET), (CLUSTER, &blocks[0]), (CA, &of_ca)];
        operator.place(&[4, 5, 6])?;
        edits.iter().try_for_each(|(address, lines)| operator.add(address, lines))?;
        let recovery = operator.apply()?;
        edits.iter().try_for_each(|(_, lines)| operator.edit(lines, ""))?;
        operator.apply()?;
        operator.expect_working("green")?;
        operator.etcdctl(4, "put /app/color blue")?;
        std::thread::scope(|scope| {
            for host in &operator.site().hosts()[..3] {
                scope.spawn(|| host.boot().expect("a boot"));
            }
        });
        operator.await_quorum(1)?;
        Ok(recovery)
    }

    /// The commands for a host that has returned, without the resources that stay on it.
    fn leave(operator: &Operator, staying: &[&str]) -> Result<String, Box<dyn Error>> {
        let mut commands = operator.blocks((RECOVERY, "## If old hosts return"), "shell")?.concat();
        for (address, name) in [(CLUSTER, "CLUSTER_ID"), (CA, "CA_ID"), (CLIENT, "CLIENT_ID")] {
            if staying.contains(&address) {
                commands = commands.replace(&format!("{} {name}", address.replace('.', "/")), "");
            }
            commands = commands.replace(name, &operator.attribute(address, "id")?);
        }
        Ok(commands)
    }

    #[test]
    fn all_hosts_are_lost_and_the_cluster_moves_back() -> Outcome {
        let operator = Operator::start("way-home", 3)?;
        let recovery = recover(&operator)?;
        operator.place(&[4, 5, 3])?;
        operator.site().plan()?.expect_output("A superseded cluster k8s is on");
        for host in 1..=3 {
            operator.follow(hint(&recovery, &format!("@{} ", operator.address(host))))?.expect_ok();
            operator.expect_clean(host)?;
        }
        for hosts in [[4, 5, 3], [4, 2, 3]] {
            operator.place(&hosts)?;
            operator.apply()?;
        }
        operator.edit("active_node = \"1\"", "active_node = \"2\"")?;
        operator.place(&[1, 2, 3])?;
        operator.apply()?;
        operator.expect_working("blue")?;
        (4..=6).try_for_each(|host| operator.expect_clean(host))?;
        operator.finish()
    }

    #[test]
    fn a_recovery_is_abandoned() -> Outcome {
        let operator = Operator::start("abandon", 3)?;
        recover(&operator)?;
        for host in 1..=3 {
            operator.on(host, &leave(&operator, &[CLUSTER])?)?;
            operator.on(host + 3, &leave(&operator, &[CA, CLIENT])?)?;
        }
        let history = operator.attribute(CLUSTER, "id")? + "r2";
        let mut objects = found(&operator.production.bucket.path("k8s"), "");
        objects.retain(|path| path.to_string_lossy().contains(&history));
        objects.iter().try_for_each(fs::remove_file)?;

        let of_ca = format!("{:?}[key - 1]", [4, 5].map(|host| operator.address(host)));
        operator.edit("var.hosts[key]", &of_ca)?;
        operator.place(&[1, 2, 3])?;
        operator
            .follow(&operator.blocks((RECOVERY, "## Abandon a recovery"), "shell")?[0])?
            .expect_ok();
        operator.add(CLUSTER, "renew_trigger = \"abandoned\"")?;
        operator.apply()?;
        operator.expect_working("green")?;
        operator.finish()
    }

    #[test]
    fn a_drill_runs_with_an_empty_state_and_the_lost_state_is_imported() -> Outcome {
        let (operator, section) =
            (Operator::start("drill", 1)?, (RECOVERY, "## Run a recovery drill"));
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
    fn a_diverged_member_is_rebuilt_with_the_printed_command() -> Outcome {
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

        operator.on(3, hint(&operator.site().plan()?, "systemctl stop"))?;
        operator.apply()?;
        operator.expect_working("blue")?;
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
        let command = refused.text.split('`').rfind(|code| code.contains("etcd-k8s-3/*"));
        operator.on(3, &command.ok_or_else(|| refused.to_string())?.replace('\n', " "))?;
        operator.apply()?;
        operator.expect_working("green")?;
        operator.finish()
    }
}
