//! Upgrades and downgrades of etcd while clients write.

use std::fs;

use lab::{HostSpec, Release};
use tests::{Outcome, Site, cluster::while_writing, page::code};

/// The distinct versions that the quickstart's members run.
fn versions(site: &Site) -> Result<Vec<String>, Box<dyn std::error::Error>> {
    let status = ["endpoint", "status", "--cluster", "--write-out=json"];
    let status: serde_json::Value = serde_json::from_str(&site.member(1).etcdctl(&status)?)?;
    let members = status.as_array().into_iter().flatten();
    let mut versions: Vec<String> = members
        .filter_map(|member| Some(member["Status"]["version"].as_str()?.to_owned()))
        .collect();
    assert_eq!(versions.len(), 3);
    versions.dedup();
    Ok(versions)
}

#[test]
fn upgrades_across_two_minor_versions_in_one_apply() -> Outcome {
    let site =
        Site::prepared("upgrade", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    let newest = fs::read_to_string(site.directory().join("main.tf"))?;
    let at = |version: &str| {
        site.write("main.tf", &newest)?;
        let text = site.with(&format!("version = \"{version}\""))?;
        site.write("main.tf", &text)
    };
    at("3.5.21")?;
    site.apply()?.expect_ok();
    assert_eq!(versions(&site)?, ["3.5.21"]);

    // If the new version does not start, the first member is rolled back and the others are
    // unaffected.
    let stops = "cd /etc/systemd/system && mkdir etcd-demo-$0.service.d && printf \
                 '[Service]\\nExecStartPre=grep -q etcd-3.5.21 \
                 /etc/systemd/system/etcd-demo-%s.service\\n' $0 > \
                 etcd-demo-$0.service.d/old.conf && systemctl daemon-reload";
    for (host, number) in site.hosts().iter().zip(["1", "2", "3"]) {
        host.root_text(&["sh", "-c", stops, number])?;
    }
    at("3.7.5")?;
    let failed = site.apply()?;
    assert!(!failed.is_ok());
    failed.expect_output("all members were rolled back to etcd 3.5.21 and are healthy");
    assert_eq!(versions(&site)?, ["3.5.21"]);
    for host in site.hosts() {
        let clean = "rm -r /etc/systemd/system/etcd-demo-*.d && systemctl daemon-reload";
        host.root_text(&["sh", "-c", clean])?;
    }

    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_output("take a snapshot before changing to etcd 3.5.37, and store it on node 1");
    plan.expect_output(
        "restart nodes 1, 2, 3 one at a time (the leader last) as etcd 3.5.37; the cluster \
             keeps serving, unless another member fails",
    );
    plan.expect_output("continue to etcd 3.6.18 in the same way");
    plan.expect_output("restart nodes 1, 2, 3 one at a time (the leader last) as etcd 3.7.5");
    let members = [1, 2, 3].map(|number| site.member(number));
    while_writing(&members, || {
        site.apply()?.expect_ok();
        Ok(())
    })?;
    assert_eq!(versions(&site)?, ["3.7.5"]);
    site.expect_no_change()?;
    // The data from before each step is kept, especially from before the first.
    let kept = site.hosts()[0].root_text(&["sh", "-c", "ls /var/lib/etcd-members/*.db"])?;
    let expected = ["3.5.37", "3.6.18", "3.7.5"]
        .map(|version| format!("/var/lib/etcd-members/demo-before-etcd-{version}.db"));
    assert_eq!(kept, expected.join("\n"));

    // The downgrade works too.
    at("3.6.18")?;
    let plan = site.plan()?;
    plan.expect_output("take a snapshot before changing to etcd 3.6.18");
    plan.expect_output("enable the downgrade to etcd 3.6");
    while_writing(&members, || {
        site.apply()?.expect_ok();
        Ok(())
    })?;
    assert_eq!(versions(&site)?, ["3.6.18"]);
    site.expect_no_change()?;
    site.down()
}

mod soak {
    use super::*;

    #[test]
    fn v2_data_stops_an_upgrade_before_any_restart() -> Outcome {
        let site = Site::prepared("v2", vec![HostSpec::new(Release::Bookworm)])?;
        let old = site.with("version = \"3.5.21\"")?;
        site.write("main.tf", &old)?;
        site.apply()?.expect_ok();
        let (member, host) = (site.member(1), &site.hosts()[0]);
        let v2 = "cd /etc/etcd; echo 'enable-v2: true' >> etcd-demo-1-conf.yaml; systemctl restart \
                  etcd-demo-1; cd ssl; curl -fsS --cacert root_ca.crt --cert \
                  etcd-demo-1-client.crt --key etcd-demo-1-client.key -XPUT -d value=1 \
                  https://127.0.0.1:2379/v2/keys/old";
        host.root_text(&["sh", "-ec", v2])?;
        site.apply()?.expect_ok();
        let guide = code("docs/guides/upgrade.md", "# Upgrade etcd", "terraform")?.concat();
        let version = guide.lines().find(|line| line.contains("version")).ok_or("no version")?;
        let new = old.replace("version = \"3.5.21\"", version);
        site.write("main.tf", &new)?;
        let refused = site.apply()?;
        assert_eq!(refused.code, 1, "{refused}");
        refused.expect_output("etcd 3.6 would not start on node 1 (");
        assert!(member.etcdctl(&["endpoint", "status"])?.contains("3.5.21"));

        // The remedy from the guide.
        member.etcdctl(&["snapshot", "save", "/root/snapshot.db"])?;
        fs::copy(
            host.root_directory().join("root/snapshot.db"),
            site.directory().join("snapshot.db"),
        )?;
        site.write("main.tf", &old)?;
        site.write(
            "main.tf",
            &site.with("restore {\n from = \"./snapshot.db\"\n trigger = \"now\"\n }")?,
        )?;
        site.apply()?.expect_ok();
        site.write("main.tf", &new)?;
        site.apply()?.expect_ok();
        assert!(member.etcdctl(&["endpoint", "status"])?.contains("3.6.18"));
        site.down()
    }
}
