//! The table "When a machine changes".

mod soak {
    use std::error::Error;

    use serde_json::json;
    use tests::{Outcome, cluster::until};

    use crate::{
        operations::machines::spare_address,
        production::runbooks::operator::{MEMBERS, Operator},
    };

    /// Gives a host another address, records its key, and returns that address.
    fn readdress(operator: &Operator, host: usize) -> Result<String, Box<dyn Error>> {
        let new = spare_address(operator.host(host)).to_string();
        operator
            .on(host, &format!("ip address flush dev host0; ip address add {new}/24 dev host0"))?;
        let record = operator.inline((MEMBERS, "## When a machine changes"), "ssh-keygen -R")?;
        let record = record.replace("HOST", &new).replace(';', " -f $KNOWN_HOSTS;");
        operator.follow(&record.replace("~/.ssh/known_hosts", "$KNOWN_HOSTS"))?.expect_ok();
        Ok(new)
    }

    fn set_hosts(operator: &Operator, [first, second, third]: [&str; 3]) -> Outcome {
        let hosts = json!({ "1": first, "2": second, "3": third });
        let variables = json!({ "hosts": hosts, "client_hosts": { "1": first } });
        operator.site().write("z.auto.tfvars.json", &variables.to_string())
    }

    fn member_id(operator: &Operator, key: usize) -> Result<String, Box<dyn Error>> {
        operator.etcdctl(1, &format!("member list | grep k8s-{key} | cut -d, -f1 | grep ."))
    }

    #[test]
    fn a_machine_gets_a_new_address_and_keeps_its_member() -> Outcome {
        let operator = Operator::start("address", 0)?;
        let (before, new) = (member_id(&operator, 1)?, readdress(&operator, 1)?);
        operator.await_quorum(2)?;
        set_hosts(&operator, [&new, &operator.address(2), &operator.address(3)])?;
        operator.apply()?;
        assert_eq!(member_id(&operator, 1)?, before);
        operator.expect_working("green")?;
        operator.finish()
    }

    #[test]
    fn two_machines_get_new_addresses_and_the_third_is_lost() -> Outcome {
        let operator = Operator::start("addresses", 1)?;
        operator.etcdctl(1, "put /app/color blue")?;
        operator.host(3).kill()?;
        let (first, second) = (readdress(&operator, 1)?, readdress(&operator, 2)?);
        operator.place(&[1, 2, 4])?;
        set_hosts(&operator, [&first, &second, &operator.address(4)])?;
        let apply = operator.site().apply()?;
        if !apply.is_ok() {
            apply.expect_output("part of the change is blocked");
            operator.apply()?;
        }
        operator.expect_working("blue")?;
        operator.finish()
    }

    #[test]
    fn a_disk_is_reverted_and_then_copied_to_another_machine() -> Outcome {
        let operator = Operator::start("reverted", 1)?;
        let while_stopped = |commands: &str| {
            operator.on(3, &format!("systemctl stop etcd-k8s-3; cd /srv/etcd; {commands}"))?;
            operator.on(3, "systemctl start --no-block etcd-k8s-3")
        };
        while_stopped("cp -a etcd-k8s-3 /root/disk")?;
        operator.await_quorum(3)?;
        operator.etcdctl(3, "put /app/color blue")?;
        while_stopped("rm -r etcd-k8s-3; mv /root/disk etcd-k8s-3")?;
        until("the member panics", || {
            operator.on(3, "journalctl -u etcd-k8s-3 | grep -q tocommit").is_ok()
        })?;
        operator.apply()?.expect_output("its disk may have been reverted");
        operator.expect_working("blue")?;

        let before = member_id(&operator, 3)?;
        let disk =
            "etc/etcd etc/etcd-node etc/systemd/system etc/passwd etc/group opt srv var/lib/etcd*";
        while_stopped(&format!("cd /; tar -cSf /root/disk.tar {disk}"))?;
        let [from, to] =
            [3, 4].map(|host| operator.host(host).root_directory().join("root/disk.tar"));
        std::fs::copy(from, to)?;
        operator.on(4, "tar -xpf /root/disk.tar --numeric-owner -C /; systemctl daemon-reload")?;
        operator.await_quorum(3)?;
        operator.place(&[1, 2, 4])?;
        operator.apply()?;
        assert_ne!(member_id(&operator, 3)?, before);
        operator.expect_working("blue")?;
        operator.finish()
    }

    #[test]
    fn a_host_changes_after_the_plan_was_saved() -> Outcome {
        let operator = Operator::start("saved", 1)?;
        operator.place(&[1, 2, 4])?;
        operator.follow("tofu plan -out saved")?.expect_ok();
        let before = member_id(&operator, 3)?;
        operator.host(4).kill()?;
        operator.follow("tofu apply saved")?.expect_output("Nothing was changed");
        assert_eq!(member_id(&operator, 3)?, before);

        operator.host(4).boot()?;
        operator.apply()?;
        operator.expect_working("green")?;
        operator.finish()
    }
}
