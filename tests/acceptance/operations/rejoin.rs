//! Members that were removed or lost their data rejoin their cluster.

use std::fs;

use tests::{Outcome, Site, cluster::until, page::code};

const CLUSTER: &str = "etcd_cluster.demo";

/// What remains after a reinstallation that keeps the data disk: files with an unassigned UID.
const REINSTALL: &str = "
systemctl stop 'etcd-demo-3*' '*-etcd-demo.timer' 'step-renew-demo-*'
find /etc/systemd/system /etc/tmpfiles.d -name '*-demo*' -delete
rm -rf /etc/etcd /etc/etcd-node /opt/etcd /opt/step /opt/bin /opt/etcd-node /var/lib/etcd-node
systemctl daemon-reload
userdel etcd-demo
chown 4242:4242 /var/lib/etcd-members
";

/// Removes members from the member list, as an operator does to save a degraded cluster.
fn remove(site: &Site, keys: &[usize]) -> Outcome {
    let first = site.member(1);
    for key in keys {
        let list = first.etcdctl(&["member", "list"])?;
        let name = format!("etcd-demo-{key}");
        let line = list.lines().find(|line| line.contains(&name));
        let id = line.and_then(|line| line.split(',').next());
        let id = id.ok_or("the member is in the list")?.to_owned();
        // etcd refuses until the members have been connected for a few seconds.
        until("the member is removed", || first.etcdctl(&["member", "remove", &id]).is_ok())?;
        // It may have been the leader.
        first.await_leader()?;
    }
    Ok(())
}

/// The calls of an apply in order, as pairs of node and call.
fn calls(site: &Site) -> Result<Vec<(String, String)>, Box<dyn std::error::Error>> {
    let log = site.directory().join("calls.log");
    let output = site
        .command(&["apply", "-auto-approve", "-no-color"])?
        .env("TF_LOG_PROVIDER", "debug")
        .env("TF_LOG_PATH", &log)
        .output()?;
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
    let text = fs::read_to_string(&log)?;
    let calls = text.lines().filter_map(|line| {
        let value = |name: &str| {
            let rest = line.split_once(&format!(" {name}="))?.1;
            Some(rest.split(' ').next()?.trim_matches('"').to_owned())
        };
        let is_call = line.contains(": calling: ");
        is_call.then(|| Some((value("node")?, value("call")?)))?
    });
    Ok(calls.collect())
}

#[test]
fn recovers_from_quorum_loss_with_the_last_member() -> Outcome {
    let site = Site::running("saved")?;
    let first = site.member(1);
    for (key, ttl) in [("lock", "600"), ("session", "601")] {
        let granted = first.etcdctl(&["lease", "grant", ttl])?;
        first.etcdctl(&["put", key, "", "--lease", granted.split(' ').nth(1).ok_or("an ID")?])?;
    }
    // A watch waits for the next revision, which the lost members may have used already.
    let put = first.etcdctl(&["put", "key", "value", "--write-out=json"])?;
    let put: serde_json::Value = serde_json::from_str(&put)?;
    let next = format!("--rev={}", put["header"]["revision"].as_i64().ok_or("a revision")? + 1);
    for (host, key) in site.hosts()[1..].iter().zip(["2", "3"]) {
        let script = format!(
            "systemctl stop etcd-demo-{key}; rm -r /var/lib/etcd-members/etcd-demo-{key}/*"
        );
        host.root_text(&["sh", "-ec", &script])?;
    }
    let apply = site.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    apply.expect_output("see \"Quorum is lost\" in the guide \"Disaster recovery\"");
    let restore = code("docs/guides/when-hosts-die.md", "## Quorum is lost", "terraform")?.concat();
    site.write("main.tf", &site.with(&restore)?)?;
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_output("force a new cluster from the data of node 1");
    plan.expect_output("add node 3 as a learner");
    plan.expect_output("Leases with a TTL of at most 10 minutes could have expired");
    let apply = site.apply()?;
    apply.expect_ok();
    apply.expect_output("could have expired: 1. Keys that were attached to them: 1.");
    assert_eq!(site.state(CLUSTER)?["status"], "ready");
    for number in 1..=3 {
        let keys = site.member(number).etcdctl(&["get", "", "--prefix"])?;
        assert_eq!(keys.trim(), "key\nvalue\nsession");
    }
    let watched = first.etcdctl(&["watch", "key", &next]).expect_err("its revision is gone");
    assert!(watched.to_string().contains("compacted"), "{watched}");
    site.expect_no_change()?;
    site.down()
}

mod soak {
    use lab::{HostSpec, Release};

    use super::*;

    #[test]
    fn a_member_without_room_for_its_copy_is_recovered_through_another_file_system() -> Outcome {
        let site = Site::prepared("no-room", vec![HostSpec::new(Release::Bookworm); 3])?;
        let (first, host) = (site.member(1), &site.hosts()[0]);
        // etcd preallocates 128 MB for its log.
        host.root_text(&["sh", "-ec", "mkdir /data; mount -t tmpfs -o size=1g,mode=755 x /data"])?;
        site.write("main.tf", &site.with("data_dir = \"/data\"")?)?;
        site.apply()?.expect_ok();
        first.etcdctl(&["put", "key", "value"])?;
        host.root_text(&["mount", "-o", "remount,size=200m", "/data"])?;
        for (host, key) in site.hosts()[1..].iter().zip(["2", "3"]) {
            let script = format!("systemctl stop etcd-demo-{key}; rm -r /data/etcd-demo-{key}/*");
            host.root_text(&["sh", "-ec", &script])?;
        }
        let block = "restore {\n from = \"member:1\"\n trigger = \"full\"\n}";
        site.write("main.tf", &site.with(block)?)?;
        let apply = site.apply()?;
        apply.expect_ok();
        apply.expect_output("/var/lib/etcd-members/deleted/etcd-demo-1");
        host.root_text(&[
            "sh",
            "-ec",
            "grep -q value /var/lib/etcd-members/deleted/*/member/snap/db",
        ])?;
        assert_eq!(site.member(3).etcdctl(&["get", "key"])?, "key\nvalue");
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn removed_members_rejoin() -> Outcome {
        let site = Site::running("rejoin")?;
        site.member(1).etcdctl(&["put", "key", "value"])?;
        // The first of two joins while the other is not in the member list.
        let mut other_side = String::new();
        for removed in [&[3][..], &[2, 3]] {
            remove(&site, removed)?;
            if removed.len() > 1 {
                // A removed majority is indistinguishable from the other side of a
                // `force-new-cluster`.
                let split = site.plan()?;
                split.expect_output("Split brain");
                let command = |key: usize| {
                    let stop = format!("systemctl stop etcd-demo-{key}.service");
                    let line = split.text.lines().find(|line| line.contains(&stop));
                    line.map(|line| line.trim_start_matches('│')).ok_or_else(|| format!("{split}"))
                };
                other_side = command(1)?.to_owned();
                site.hosts()[1].root_text(&["sh", "-c", command(2)?])?;
                let script = "systemctl stop etcd-demo-3 && mv $0 $0.before";
                site.hosts()[2].root_text(&[
                    "sh",
                    "-ec",
                    script,
                    "/var/lib/etcd-members/etcd-demo-3",
                ])?;
            }
            let plan = site.plan()?;
            assert_eq!(plan.code, 2, "{plan}");
            for key in removed {
                plan.expect_output(&format!("etcd-demo-{key} is not in the member list"));
            }
            plan.expect_output(&format!("add node {} as a learner", removed[0]));
            let created = calls(&site)?;
            site.expect_no_change()?;
            // The setting that lets a member start without data is removed before it becomes a
            // voter.
            for key in removed {
                let is = |call: &'static str| {
                    move |(node, name): &(String, String)| *node == key.to_string() && name == call
                };
                let started = created.iter().rposition(is("ControlUnit"));
                let running = &created[started.ok_or("the member is started")?..];
                let written = running.iter().position(is("Ensure"));
                let promoted = running.iter().position(|(_, name)| name == "PromoteLearner");
                assert!(written.is_some() && written < promoted, "{key}: {created:?}");
            }
            for key in removed {
                let member = site.member(*key);
                until("the member has the data", || {
                    member.etcdctl(&["get", "key"]).is_ok_and(|text| text.contains("value"))
                })?;
            }
        }
        let late = site.hosts()[0].root(&["sh", "-c", &other_side])?;
        assert!(String::from_utf8_lossy(&late.stderr).contains("outdated"), "{late:?}");
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn a_majority_without_ledgers_is_restored_from_a_snapshot() -> Outcome {
        let site = Site::running("ledgers")?;
        let member = site.member(1);
        member.etcdctl(&["put", "key", "value"])?;
        for host in &site.hosts()[1..] {
            host.root_text(&[
                "rm",
                "/var/lib/etcd-node/ledger.json",
                "/etc/etcd-node/ledger.json",
            ])?;
        }
        let refusal = site.plan()?;
        refusal.expect_output("The last resort is an outage");
        member.etcdctl(&["snapshot", "save", "/root/snapshot.db"])?;
        let saved = member.host.root_directory().join("root/snapshot.db");
        fs::copy(saved, site.directory().join("snapshot.db"))?;
        for (host, key) in site.hosts()[1..].iter().zip([2, 3]) {
            let stop = format!("systemctl disable --now etcd-demo-{key}");
            let line = refusal.text.lines().find(|line| line.contains(&stop));
            let command = line.ok_or("a printed command")?.trim_start_matches('│');
            host.root_text(&["sh", "-c", command])?;
        }
        let block = "restore {\n from = \"./snapshot.db\"\n trigger = \"ledgers\"\n}";
        site.write("main.tf", &site.with(block)?)?;
        site.apply()?.expect_ok();
        assert!(site.member(3).etcdctl(&["get", "key"])?.ends_with("value"));
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn members_that_return_after_the_plan_stop_a_forced_cluster() -> Outcome {
        let site = Site::running("returned")?;
        let lost = [(&site.hosts()[1], "etcd-demo-2"), (&site.hosts()[2], "etcd-demo-3")];
        site.hosts()[0].root_text(&["systemctl", "stop", "etcd-demo-1"])?;
        for (host, unit) in lost {
            host.root_text(&["systemctl", "stop", "ssh", unit])?;
        }
        let block = "restore {\n from = \"member:1\"\n trigger = \"fire\"\n gone_nodes = [2, 3]\n}";
        let alone = "= { 1 = local.nodes[1] }\n";
        site.write("main.tf", &site.with(block)?.replace("= local.nodes\n", alone))?;
        let plan = site.run(&["plan", "-no-color", "-out=saved"])?;
        plan.expect_output("force a new cluster from the data of node 1");

        for (host, unit) in lost {
            host.root_text(&["systemctl", "start", "--no-block", "ssh", unit])?;
        }
        let member = site.member(2);
        until("the old members accept writes", || member.etcdctl(&["put", "key", "new"]).is_ok())?;
        let apply = site.run(&["apply", "-no-color", "saved"])?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output("has quorum again");
        assert!(member.etcdctl(&["get", "key"])?.ends_with("new"));
        site.down()
    }

    #[test]
    fn the_restore_block_of_an_old_checkout_is_refused() -> Outcome {
        let site = Site::running("checkout")?;
        let member = site.member(1);
        member.etcdctl(&["snapshot", "save", "/root/snapshot.db"])?;
        let saved = member.host.root_directory().join("root/snapshot.db");
        fs::copy(saved, site.directory().join("snapshot.db"))?;
        let plain = fs::read_to_string(site.directory().join("main.tf"))?;
        let [monday, tuesday] = ["monday", "tuesday"].map(|trigger| {
            let source = "from = \"./snapshot.db\"";
            site.with(&format!("restore {{\n {source}\n trigger = \"{trigger}\"\n }}"))
        });
        let monday = monday?;
        for configuration in [&monday, &tuesday?, &plain] {
            site.write("main.tf", configuration)?;
            site.apply()?.expect_ok();
        }
        member.etcdctl(&["put", "key", "later"])?;
        site.write("main.tf", &monday)?;
        let apply = site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output("has already been restored with this trigger");
        assert!(member.etcdctl(&["get", "key"])?.ends_with("later"));
        site.down()
    }

    #[test]
    fn a_reinstalled_host_rejoins_with_its_data_disk() -> Outcome {
        let site = Site::running("disk")?;
        let (first, third) = (site.member(1), &site.hosts()[2]);
        first.etcdctl(&["put", "key", "value"])?;
        third.root_text(&["sh", "-ec", REINSTALL])?;
        let data = "/var/lib/etcd-members/etcd-demo-3";
        third.root_text(&["mount", "--bind", data, data])?;
        let mut remedy = String::new();
        // Existing data is never adopted silently: the remedy is reported before any change.
        for run in [site.plan()?, site.apply()?] {
            assert_eq!(run.code, 1, "{run}");
            run.expect_output("/var/lib/etcd-members/etcd-demo-3 on");
            run.expect_output("unmanaged data in");
            let line =
                run.text.lines().find(|line| line.starts_with("  ") && line.contains(" mv "));
            line.ok_or("a command")?.clone_into(&mut remedy);
        }
        third.root_text(&[
            "sh",
            "-ec",
            &format!("{remedy}; test -f {data}.before*/member/snap/db"),
        ])?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        plan.expect_output("prepare the host of node 3");
        site.apply()?.expect_ok();
        assert_eq!(site.state(CLUSTER)?["status"], "ready");
        let again = third.root(&["sh", "-c", &remedy])?;
        assert!(!again.status.success(), "the command must refuse on a host that has rejoined");
        third.root_text(&["test", "-f", &format!("{data}/member/snap/db")])?;
        let value = site.member(3).etcdctl(&["get", "key", "--print-value-only"])?;
        assert_eq!(value.trim(), "value");
        site.expect_no_change()?;
        site.down()
    }
}
