//! The guide "Add, remove or replace members".

mod soak {
    use tests::{Outcome, cluster::until};

    use crate::production::runbooks::operator::{CLUSTER, MEMBERS, Operator};

    #[test]
    fn a_vm_is_rebuilt_and_members_are_added_and_removed() -> Outcome {
        let (operator, section) =
            (Operator::start("rebuilt", 2)?, (MEMBERS, "## Replace a rebuilt VM"));
        operator.reinstall(3)?;
        operator.on(3, "rm /etc/ssh/ssh_host_*; ssh-keygen -A; systemctl restart ssh")?;
        let refused = operator.site().plan()?;
        let console = operator.on(3, &operator.inline(section, "ssh-keygen -lf")?)?;
        refused.expect_output(console.split(' ').nth(1).ok_or("a fingerprint")?);
        let key = refused.text.split_whitespace().find(|word| word.starts_with("AAAA"));
        let (key, host) = (key.ok_or("the new key")?.trim_end_matches('.'), operator.address(3));
        let forget = operator.inline(section, "ssh-keygen -R")?.replace("HOST", &host);
        operator
            .follow(&format!(
                "{forget} -f $KNOWN_HOSTS; echo {host} ssh-ed25519 {key} >> $KNOWN_HOSTS"
            ))?
            .expect_ok();
        for hosts in [&[1, 2, 3][..], &[1, 2, 3, 4, 5], &[1, 2, 3]] {
            operator.place(hosts)?;
            operator.apply()?;
            operator.expect_working("green")?;
        }
        operator.expect_clean(5)?;
        operator.finish()
    }

    #[test]
    fn ports_and_disks_change() -> Outcome {
        let operator = Operator::start("ports", 0)?;
        operator.add(CLUSTER, "client_port = 2479\npeer_port = 2480")?;
        operator.apply()?;
        assert_eq!(operator.etcdctl(1, "member list | grep -c ':2480, .*:2479'")?, "3");

        for host in 1..=3 {
            operator.on(host, "mkdir /srv/etcd-wal")?;
        }
        let disks = operator.blocks((MEMBERS, "## Move data to other disks"), "terraform")?;
        operator.edit("data_dir              = \"/srv/etcd\"", &disks[0])?;
        operator.apply()?;
        operator.on(3, "find /srv/etcd-wal -name '*.wal' | grep .")?;
        operator.expect_working("green")?;

        operator.add(CLUSTER, "restart_trigger = \"now\"")?;
        operator.apply()?;
        let watch = operator.follow("terraform-provider-etcd status --watch | head -n 20")?;
        let restarts = watch.text.lines().filter(|line| line.contains("k8s: restarted node "));
        let counts: Vec<_> = restarts.filter_map(|line| line.rsplit(", ").next()).collect();
        assert_eq!(counts, ["1 of 3", "2 of 3", "3 of 3"], "{watch}");
        operator.finish()
    }

    #[test]
    fn a_scale_up_is_killed_and_reverted() -> Outcome {
        let operator = Operator::start("killed-join", 2)?;
        operator.place(&[1, 2, 3, 4, 5])?;
        let log = operator.site().directory().join("apply.log");
        let mut apply = operator.site().start(&["apply", "-auto-approve"], &log)?;
        until("a member has joined", || operator.etcdctl(1, "member list | grep k8s-4").is_ok())?;
        apply.kill()?;
        apply.wait()?;

        operator.place(&[1, 2, 3])?;
        operator.apply()?;
        let leave = operator.inline((MEMBERS, "## Add or remove members"), "sudo ")?;
        for host in [4, 5] {
            operator.on(host, &leave.replace("<id>", &operator.attribute(CLUSTER, "id")?))?;
            operator.expect_clean(host)?;
        }
        operator.expect_working("green")?;
        operator.finish()
    }

    #[test]
    fn the_cluster_moves_to_other_machines() -> Outcome {
        let operator = Operator::start("machines", 3)?;
        let plain = "{ for key, host in var.hosts : key => { host = host } }";
        let with_machines = plain.replace("= host", "= host, machine = \"vm ${host}\"");
        operator.edit(
            "var.hosts[key]",
            &format!("{:?}[key - 1]", [1, 2].map(|host| operator.address(host))),
        )?;
        operator.edit(plain, &with_machines)?;
        operator.apply()?;
        operator.place(&[4, 5, 6])?;
        operator.site().plan()?.expect_output("could lose its data in this run");

        for (hosts, old, new) in
            [([1, 2, 3], &*with_machines, plain), ([4, 5, 6], plain, &with_machines)]
        {
            operator.place(&hosts)?;
            operator.edit(old, new)?;
            operator.apply()?;
        }
        operator.expect_working("green")?;
        operator.expect_clean(3)?;
        operator.finish()
    }
}
