//! A database that reached its quota accepts writes again.

use lab::{HostSpec, Release};
use tests::{Outcome, Site, cluster::until};

#[test]
fn a_cluster_accepts_writes_again_after_its_database_was_full() -> Outcome {
    let site = Site::prepared("full", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    let quota = "quota_backend_bytes = 16777216";
    site.write("main.tf", &site.with(quota)?)?;
    site.apply()?.expect_ok();
    let member = site.member(1);
    let on_all = |command: &str| {
        site.hosts().iter().try_for_each(|host| host.root_text(&["sh", "-ec", command]).map(drop))
    };
    // The test decides when the timers run.
    on_all("systemctl stop compact-etcd-demo.timer")?;
    let value = "0".repeat(100_000);
    let fills = |writes| (0..writes).any(|_| member.etcdctl(&["put", "large", &value]).is_err());

    // Twice the quota, in parts that fit between two runs.
    for _ in 0..16 {
        assert!(!fills(20), "the timer has not made room");
        on_all("systemctl reset-failed; systemctl start compact-etcd-demo")?;
    }
    member.etcdctl(&["get", "large", "--keys-only", "--rev", "290"])?;

    assert!(fills(400), "it accepts more than its quota");
    on_all("systemctl reset-failed; systemctl start --no-block compact-etcd-demo")?;
    until("the timers clear the alarm", || member.etcdctl(&["put", "color", "red"]).is_ok())?;
    until("their runs end", || {
        on_all("! systemctl is-active compact-etcd-demo | grep activating").is_ok()
    })?;

    assert!(fills(400), "it accepts more than its quota");
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_output("compact the history to the current revision");
    plan.expect_output("defragment the database of node");
    site.apply()?.expect_ok();
    member.etcdctl(&["put", "color", "green"])?;
    site.expect_no_change()?;
    site.down()
}

mod soak {
    use tests::cluster::while_writing;

    use super::*;

    /// Leaves 90 MB of free space in each database.
    const FRAGMENT: &str = "head -c 1000000 /dev/urandom > /root/value; cd /etc/etcd/ssl
        export ETCDCTL_CACERT=root_ca.crt ETCDCTL_CERT=etcd-demo-1-client.crt \
                            ETCDCTL_KEY=etcd-demo-1-client.key
        for write in $(seq 91); do /opt/bin/etcdctl put large < /root/value; done
        /opt/bin/etcdctl compact 92 --physical";

    #[test]
    fn timers_defragment_only_while_all_members_are_healthy() -> Outcome {
        let site = Site::prepared("defragment", vec![HostSpec::new(Release::Bookworm); 3])?;
        let (hosts, without) = (site.hosts(), site.with("")?);
        // Half a day away, whenever the test runs.
        let hour = (std::time::UNIX_EPOCH.elapsed()?.as_secs() / 3600 + 12) % 24;
        site.write("main.tf", &site.with(&format!("defragmentation_hour = {hour}"))?)?;
        site.apply()?.expect_ok();
        hosts[0].root_text(&["sh", "-ec", FRAGMENT])?;
        let messages = |host: &lab::Host, words: &str| {
            let run = "systemctl reset-failed; systemctl start defragment-etcd-demo; tail -n 1 \
                       /var/lib/etcd-node/log.jsonl";
            until(words, || {
                host.root_text(&["sh", "-ec", run]).is_ok_and(|printed| printed.contains(words))
            })
        };
        while_writing(&[site.member(1), site.member(2)], || {
            hosts[2].root_text(&["systemctl", "stop", "etcd-demo-3"])?;
            messages(&hosts[0], "postponed: etcd-demo-3 is not healthy")?;
            hosts[2].root_text(&["systemctl", "start", "etcd-demo-3"])?;
            hosts.iter().try_for_each(|host| messages(host, "defragmented from "))
        })?;
        let forced = "/opt/etcd-node/current/etcd-node defragment --force \
                      /etc/etcd/etcd-demo-1-conf.yaml";
        let printed = hosts[0].root_text(&["sh", "-ec", forced])?;
        assert!(printed.contains("defragmented from "), "{printed}");
        site.write("main.tf", &without)?;
        site.apply()?.expect_ok();
        assert_eq!(hosts[0].root_text(&["find", "/etc/systemd", "-name", "defragment-*"])?, "");
        site.expect_no_change()?;
        site.down()
    }
}
