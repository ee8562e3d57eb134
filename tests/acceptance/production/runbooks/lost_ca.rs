//! No node has the CA's keys.

mod soak {
    use tests::Outcome;

    use crate::{
        backups::found,
        production::runbooks::operator::{BACKUPS, CA, CLUSTER, Operator, RECOVERY},
    };

    const NODES: &str = r#"{ for key in ["1", "2"] : key => { host = var.hosts[key] } }"#;

    fn lose_keys(operator: &Operator) -> Outcome {
        for host in [1, 2] {
            operator.on(host, "systemctl stop step-ca; rm -r /etc/step-ca")?;
        }
        Ok(())
    }

    fn expect_reissue(operator: &Operator, trigger: &str) -> Outcome {
        let certificate = || operator.on(3, "cat /etc/etcd/ssl/etcd-k8s-3-peer.crt");
        let (before, line) = (certificate()?, format!("renew_trigger = \"{trigger}\""));
        operator.add(CLUSTER, &line)?;
        operator.apply()?;
        assert_ne!(certificate()?, before);
        operator.expect_working("green")?;
        operator.edit(&line, "")
    }

    #[test]
    fn the_ca_is_restored_in_each_of_three_ways() -> Outcome {
        let operator = Operator::start("ca-restore", 0)?;
        let section = (RECOVERY, "### Restore the CA from a backup");
        let root = operator.attribute(CA, "root_fingerprint")?;

        operator.on(1, &operator.blocks((BACKUPS, "## Back up the CA"), "shell")?[0])?;
        lose_keys(&operator)?;
        operator.on(
            1,
            &operator.inline(section, "sudo mkdir /etc/step-ca && sudo tar -C /etc --no-")?,
        )?;
        expect_reissue(&operator, "archive")?;

        lose_keys(&operator)?;
        let block = operator.blocks((RECOVERY, "## All hosts are lost"), "terraform")?[1]
            .replace("4f1c…", &root);
        operator.add(CA, &block)?;
        operator.apply()?;
        operator.edit(&block, "")?;
        expect_reissue(&operator, "block")?;

        lose_keys(&operator)?;
        let backup = found(&operator.production.bucket.path("ca-main"), ".db.age")
            .pop()
            .ok_or("a backup")?;
        let unpack = operator.blocks(section, "shell")?.concat();
        operator.follow(&format!("cp {} .\n{unpack}", backup.display()))?.expect_ok();
        operator.edit(NODES, &NODES.replace("\"2\"", "\"2\", \"3\""))?;
        operator.edit("active_node = \"1\"", "active_node = \"3\"")?;
        operator
            .follow(&format!("tofu apply {}", operator.inline(section, "-target")?))?
            .expect_ok();
        expect_reissue(&operator, "manual")?;
        assert_eq!(operator.attribute(CA, "root_fingerprint")?, root);
        operator.finish()
    }

    #[test]
    fn the_ca_is_replaced() -> Outcome {
        let (operator, section) =
            (Operator::start("ca-replace", 0)?, (RECOVERY, "### Replace the CA"));
        lose_keys(&operator)?;
        let block = operator.blocks(section, "terraform")?.concat();
        let (next, _) = block.split_once("resource \"etcd_cluster\"").ok_or("a cluster")?;
        operator.site().write("next.tf", next)?;
        operator.edit("etcd_step_ca.main.issuer", "etcd_step_ca.next.issuer")?;
        let commands = operator.blocks(section, "shell")?;
        operator.follow(&commands[0])?.expect_ok();
        [CA, "etcd_backup_schedule.ca"].iter().try_for_each(|address| operator.delete(address))?;
        operator.follow(&commands[1])?.expect_ok();
        operator.apply()?;
        operator.expect_working("green")?;
        operator.finish()
    }
}
