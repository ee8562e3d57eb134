//! All hosts are lost, and may return.

mod soak {
    use std::{error::Error, fs};

    use tests::{Outcome, Run};

    use crate::{
        backups::found,
        production::{
            HELPER,
            runbooks::operator::{
                AFTER_RECOVERY, BACKUPS, CA, CLIENT, CLUSTER, FORGET, Operator, RECOVERY, Section,
                hint,
            },
        },
    };

    const ALL_LOST: Section = (RECOVERY, "## All hosts are lost");
    const ABANDON: Section = (AFTER_RECOVERY, "## Abandon a recovery");

    type Edit = (&'static str, String);

    /// Steps 3 to 5.
    fn edits(operator: &Operator) -> Result<[Edit; 3], Box<dyn Error>> {
        let blocks = operator.blocks(ALL_LOST, "terraform")?;
        let of_ca = blocks[1].replace("4f1c…", &operator.attribute(CA, "root_fingerprint")?);
        Ok([(CLIENT, FORGET.to_owned()), (CLUSTER, blocks[0].clone()), (CA, of_ca)])
    }

    /// Applies with these edits, and again without them.
    fn apply_once(operator: &Operator, edits: &[Edit]) -> Result<Run, Box<dyn Error>> {
        edits.iter().try_for_each(|(address, lines)| operator.add(address, lines))?;
        let run = operator.apply()?;
        edits.iter().try_for_each(|(_, lines)| operator.edit(lines, ""))?;
        operator.apply()?;
        Ok(run)
    }

    fn lose_hosts(operator: &Operator) -> Outcome {
        (1..=3).try_for_each(|host| operator.host(host).kill())?;
        operator.place(&[4, 5, 6])
    }

    /// Recovers on the hosts 4 to 6, after which the original ones return.
    fn recover(operator: &Operator, edits: &[Edit]) -> Result<Run, Box<dyn Error>> {
        lose_hosts(operator)?;
        let recovery = apply_once(operator, edits)?;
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
        let mut commands =
            operator.blocks((AFTER_RECOVERY, "## If old hosts return"), "shell")?.concat();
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
        let recovery = recover(&operator, &edits(&operator)?)?;
        operator.place(&[4, 5, 3])?;
        operator.site().plan()?.expect_output("A superseded cluster k8s is on");
        let id = operator.attribute(CLUSTER, "id")?;
        operator.on(3, &format!("{HELPER} leave etcd_cluster/k8s {id}"))?;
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
        for host in 1..=3 {
            let again =
                operator.follow(hint(&recovery, &format!("@{} ", operator.address(host))))?;
            assert!(!again.is_ok(), "{again}");
        }
        operator.expect_working("blue")?;
        (4..=6).try_for_each(|host| operator.expect_clean(host))?;
        operator.finish()
    }

    #[test]
    fn a_second_recovery_on_the_original_hosts_uses_none_of_their_copies() -> Outcome {
        recover_twice(Operator::start("former-hosts", 3)?, true)
    }

    #[test]
    fn a_second_recovery_without_the_state_uses_no_original_copy() -> Outcome {
        recover_twice(Operator::start("former-stateless", 3)?, false)
    }

    #[test]
    fn the_last_copy_of_a_ca_is_imported_from_a_former_host() -> Outcome {
        let operator = Operator::start("last-copy", 3)?;
        recover(&operator, &edits(&operator)?)?;
        let root = operator.attribute(CA, "root_fingerprint")?;
        (4..=6).try_for_each(|host| operator.host(host).kill())?;
        operator.place(&[1, 5, 6])?;
        let (apply, id) =
            (format!("tofu apply -target={CA}"), format!("main@{}", operator.address(1)));
        let refusal = operator.follow(&apply)?;
        refusal.expect_output(&id);
        assert!(!refusal.text.contains("Modifying..."), "{refusal}");
        operator.place(&[1, 2, 3])?;
        operator
            .follow(&format!("tofu state rm {CA}\ntofu import {CA} {id}\n{apply}"))?
            .expect_ok();
        assert_eq!(operator.attribute(CA, "root_fingerprint")?, root);
        operator.on(1, "systemctl is-active step-ca")?;
        operator.production.site.down()
    }

    fn recover_twice(operator: Operator, has_state: bool) -> Outcome {
        let edits = edits(&operator)?;
        recover(&operator, &edits)?;
        operator.on(4, &format!("{HELPER} backup ca --now"))?;
        (4..=6).try_for_each(|host| operator.host(host).kill())?;
        operator.place(&[1, 2, 3])?;
        operator.add(CA, &edits[2].1)?;
        let summary = if has_state {
            "An outdated copy of CA main is on"
        } else {
            operator.follow("rm terraform.tfstate")?.expect_ok();
            "CA main already exists on"
        };
        let apply = || operator.follow(&format!("tofu apply -target={CA}"));
        for host in [1, 2] {
            let (refusal, address) = (apply()?, operator.address(host));
            refusal.expect_output(&format!("{summary} {address}"));
            assert!(!refusal.text.contains("Modifying..."), "{refusal}");
            // A plan passes only while no reachable host has a copy, so this needs the last one.
            if has_state && host == 2 {
                expect_refusal_of_saved_plan(&operator, host)?;
            }
            operator.on(host, hint(&refusal, "leave etcd_step_ca"))?;
        }
        let restore = apply()?;
        restore.expect_output("CA main will be restored");
        restore.expect_ok();
        let register = operator.on(1, "cat $(find /etc/step-ca -name consumers.json)")?;
        assert!(register.contains(&operator.address(4)), "{register}");
        operator.production.site.down()
    }

    /// A former host of the CA is off during the plan, and returns before the apply.
    fn expect_refusal_of_saved_plan(operator: &Operator, host: usize) -> Outcome {
        let address = operator.address(host);
        operator.host(host).kill()?;
        let plan = operator.follow(&format!("tofu plan -no-color -target={CA} -out=saved.plan"))?;
        plan.expect_ok();
        plan.expect_output(&format!("Host {address} cannot be checked yet"));
        operator.host(host).boot()?;
        let refusal = operator.follow("tofu apply saved.plan")?;
        assert!(!refusal.is_ok(), "{refusal}");
        refusal.expect_output(&format!("An outdated copy of CA main is on {address}"));
        Ok(())
    }

    #[test]
    fn a_recovery_is_abandoned() -> Outcome {
        let operator = Operator::start("abandon", 3)?;
        recover(&operator, &edits(&operator)?)?;
        for host in 1..=3 {
            operator.on(host, &leave(&operator, &[CLUSTER])?)?;
            operator.on(host + 3, &leave(&operator, &[CA, CLIENT])?)?;
        }
        let history = operator.attribute(CLUSTER, "id")? + "r2";
        return_to_original(&operator, &history, &operator.blocks(ABANDON, "shell")?[0])?;
        operator.finish()
    }

    /// Deletes the abandoned `history` from the bucket, and follows steps 3 and 4.
    fn return_to_original(operator: &Operator, history: &str, imports: &str) -> Outcome {
        let mut objects = found(&operator.production.bucket.path("k8s"), "");
        objects.retain(|path| path.to_string_lossy().contains(history));
        objects.iter().try_for_each(fs::remove_file)?;

        let of_ca = format!("{:?}[key - 1]", [4, 5].map(|host| operator.address(host)));
        operator.edit("var.hosts[key]", &of_ca)?;
        operator.place(&[1, 2, 3])?;
        operator.follow(imports)?.expect_ok();
        operator.add(CLUSTER, "renew_trigger = \"abandoned\"")?;
        operator.apply()?;
        operator.expect_working("green")
    }

    #[test]
    fn a_recovery_without_the_state_is_abandoned() -> Outcome {
        let operator = Operator::start("abandon-new", 3)?;
        let (edits, of_moved) = (edits(&operator)?, leave(&operator, &[CLUSTER])?);
        operator.follow("rm terraform.tfstate*")?.expect_ok();
        recover(&operator, &edits)?;

        let id = operator.attribute(CLUSTER, "id")?;
        let unprotected = operator.inline(ABANDON, "deletion_protection")?;
        let destroyed = [CLUSTER, "etcd_backup_schedule.k8s", CLIENT];
        destroyed.iter().try_for_each(|address| operator.add(address, &unprotected))?;
        operator.apply()?;
        operator.follow(&operator.inline(ABANDON, "tofu destroy")?)?.expect_ok();
        destroyed.iter().try_for_each(|_| operator.edit(&unprotected, ""))?;
        (1..=3).try_for_each(|host| operator.on(host, &of_moved).map(drop))?;
        let imports = operator.blocks(ABANDON, "shell")?[0].replace("tofu state rm", ":");
        let of_users = operator.inline(ABANDON, "tofu import etcd_rbac")?;
        return_to_original(&operator, &id, &format!("{imports}\n{of_users}"))?;
        operator.finish()
    }

    #[test]
    fn reinstalled_hosts_are_recovered_and_then_lost_with_a_manual_ca_backup() -> Outcome {
        let operator = Operator::start("twice", 3)?;
        let edits = edits(&operator)?;
        (1..=3).try_for_each(|host| operator.reinstall(host))?;
        apply_once(&operator, &edits)?;
        operator.expect_working("green")?;
        operator.etcdctl(1, &format!("put /app/color blue; {HELPER} backup k8s --now"))?;

        let archive = &operator.blocks((BACKUPS, "## Back up the CA"), "shell")?[0];
        let archive = operator.on(1, &format!("{archive}\nbase64 -w0 ca.tar.gz"))?;
        lose_hosts(&operator)?;
        let manual = (RECOVERY, "### Restore the CA from a backup");
        let unpack =
            operator.inline(manual, "sudo mkdir /etc/step-ca && sudo tar -C /etc --no-")?;
        operator.on(4, &format!("echo {archive} | base64 -d > ca.tar.gz; {unpack}"))?;
        operator.edit(
            "var.hosts[key]",
            &format!("{:?}[key - 1]", [1, 2, 4].map(|host| operator.address(host))),
        )?;
        operator.edit(r#"["1", "2"]"#, r#"["1", "2", "3"]"#)?;
        operator.edit("active_node = \"1\"", "active_node = \"3\"")?;
        operator
            .follow(&format!("tofu apply {}", operator.inline(manual, "-target")?))?
            .expect_ok();
        operator.edit(r#"["1", "2", "3"]"#, r#"["3"]"#)?;
        apply_once(&operator, &edits[..2])?;
        operator.expect_working("blue")?;
        operator.finish()
    }

    #[test]
    fn the_data_is_recovered_under_a_new_ca() -> Outcome {
        let operator = Operator::start("new-ca", 3)?;
        let edits = edits(&operator)?;
        lose_hosts(&operator)?;
        let forget = operator.inline(ALL_LOST, "tofu state rm")?;
        operator.follow(&format!("{forget} $(tofu state list)"))?.expect_ok();
        apply_once(&operator, &edits[..2])?;
        operator.expect_working("green")?;
        operator.finish()
    }
}
