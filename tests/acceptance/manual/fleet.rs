//! The guide "Many clusters": changes to one cluster do not affect the others on its hosts.

use std::{error::Error, fs, os::unix::fs::symlink, path::Path};

use lab::{HostSpec, Release};
use tests::{
    Outcome, Site,
    cluster::{Member, while_writing},
    page::code,
};

const GUIDE: &str = "docs/guides/many-clusters.md";

fn members<'a>(site: &'a Site, cluster: &'a str, port: u16) -> [Member<'a>; 3] {
    [1, 2, 3].map(|number| Member { cluster, port, ..site.member(number) })
}

fn processes(members: &[Member<'_>]) -> Result<Vec<String>, Box<dyn Error>> {
    let of = |member: &Member<'_>| {
        let unit = format!("etcd-{}-{}", member.cluster, member.key);
        Ok(member.host.root_text(&["systemctl", "show", "-P", "MainPID", &unit])?)
    };
    members.iter().map(of).collect()
}

/// Runs an action while writing to a cluster whose members must not restart.
fn unnoticed(by: &[Member<'_>], work: impl FnOnce() -> Outcome) -> Outcome {
    let before = processes(by)?;
    while_writing(by, work)?;
    assert_eq!(processes(by)?, before, "{}", by[0].cluster);
    Ok(())
}

mod soak {
    use super::*;

    #[test]
    fn a_cluster_that_fails_stops_later_waves_and_no_neighbour() -> Outcome {
        let site = Site::prepared("fleet", vec![HostSpec::new(Release::Bookworm); 3])?;
        let modules = Path::new(env!("CARGO_MANIFEST_DIR")).join("../terragrunt-examples/modules");
        symlink(modules, site.directory().join("modules"))?;
        let quickstart = fs::read_to_string(site.directory().join("main.tf"))?;
        let (with_ca, _) =
            quickstart.split_once("resource \"etcd_cluster\"").ok_or("no cluster")?;
        site.write("main.tf", with_ca)?;
        // The clusters start with an older default, which is then upgraded.
        let map = code(GUIDE, "## One map", "terraform")?.concat().replace("3.7.5", "3.5.37");
        site.write("map.tf", &map.replace("snapshot_count", "snapshots"))?;
        site.init()?;
        site.plan()?.expect_output("Unknown settings: snapshots");
        site.write("map.tf", &map)?;
        site.apply()?.expect_ok();
        let [k8s, events, config] = [("k8s", 2379), ("events", 2479), ("config", 2579)]
            .map(|(name, port)| members(&site, name, port));

        let broken = "cd /etc/systemd/system && systemctl stop etcd-events-1 && mkdir \
                      etcd-events-1.service.d && printf '[Service]\\nExecStartPre=false\\n' > \
                      etcd-events-1.service.d/no.conf && systemctl daemon-reload";
        let map = map.replace("3.5.37", "3.6.18").replace("20000", "30000");
        unnoticed(&k8s, || {
            site.hosts()[0].root_text(&["sh", "-c", broken])?;
            site.write("map.tf", &map)?;
            let failed = site.apply()?;
            assert_eq!(failed.code, 1, "{failed}");
            failed.expect_output("Change of cluster events");
            failed.expect_output("journalctl -u etcd-events-1");
            failed.expect_output("cluster[\"config\"].etcd_cluster.this: Modifications complete");
            Ok(())
        })?;

        let repaired =
            "rm -r /etc/systemd/system/etcd-events-1.service.d && systemctl daemon-reload";
        site.hosts()[0].root_text(&["sh", "-c", repaired])?;
        site.write("map.tf", &map.replace("wave = 2", "wave = 3"))?;
        site.write("moved.tf", &code(GUIDE, "## Waves", "hcl")?.concat())?;
        unnoticed(&config, || {
            site.apply()?.expect_ok();
            Ok(())
        })?;
        for member in [&k8s[0], &events[0]] {
            assert!(member.etcdctl(&["endpoint", "status"])?.contains("3.6.18"));
        }
        site.expect_no_change()?;

        events[0].etcdctl(&["snapshot", "save", "/root/events.db"])?;
        events[0].etcdctl(&["put", "later", "x"])?;
        fs::copy(
            events[0].host.root_directory().join("root/events.db"),
            site.directory().join("events.db"),
        )?;
        let restore = "2480, restore = { from = \"./events.db\", trigger = \"now\" }";
        site.write("map.tf", &map.replace("wave = 2", "wave = 3").replace("2480", restore))?;
        unnoticed(&k8s, || {
            site.apply()?.expect_ok();
            Ok(())
        })?;
        assert_eq!(events[0].etcdctl(&["get", "later"])?, "");
        site.down()
    }
}
