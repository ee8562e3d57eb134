//! A cluster goes to another version of etcd while clients write to it.

use std::fs;

use lab::{HostSpec, Release};
use tests::{Outcome, Site, cluster::while_writing};

/// Versions that the members of the quickstart run, each once.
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
fn a_cluster_goes_over_two_minor_versions_in_one_apply() -> Outcome {
    let site = Site::prepared("upgrade", vec![HostSpec::new(Release::Bookworm); 3])?;
    let newest = fs::read_to_string(site.directory().join("main.tf"))?;
    let at = |version: &str| {
        site.write("main.tf", &newest)?;
        let text = site.with(&format!("version = \"{version}\""))?;
        site.write("main.tf", &text)
    };
    at("3.5.21")?;
    site.apply()?.expect_ok();
    assert_eq!(versions(&site)?, ["3.5.21"]);

    // Where the new version does not start, the first member goes back and the others never notice.
    let stops = "cd /etc/systemd/system && mkdir etcd-demo-$0.service.d && printf '[Service]\\nExecStartPre=grep -q \
                 etcd-3.5.21 /etc/systemd/system/etcd-demo-%s.service\\n' $0 > etcd-demo-$0.service.d/old.conf && \
                 systemctl daemon-reload";
    for (host, number) in site.hosts().iter().zip(["1", "2", "3"]) {
        host.root_text(&["sh", "-c", stops, number])?;
    }
    at("3.7.3")?;
    let failed = site.apply()?;
    assert!(!failed.is_ok());
    failed.expect_says("all members run etcd 3.5.21 again and serve");
    assert_eq!(versions(&site)?, ["3.5.21"]);
    for host in site.hosts() {
        let clean = "rm -r /etc/systemd/system/etcd-demo-*.d && systemctl daemon-reload";
        host.root_text(&["sh", "-c", clean])?;
    }

    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_says("take a snapshot of the data before etcd 3.5.35, and keep it on 1");
    plan.expect_says("restart 2 as etcd 3.5.35; 0 further failures tolerated meanwhile");
    plan.expect_says("go on to etcd 3.6.16 in the same way");
    plan.expect_says("restart 2 as etcd 3.7.3");
    let members = [1, 2, 3].map(|number| site.member(number));
    while_writing(&members, || {
        site.apply()?.expect_ok();
        Ok(())
    })?;
    assert_eq!(versions(&site)?, ["3.7.3"]);
    site.expect_no_change()?;
    // The data of before each step is kept, above all that of before the first.
    let kept = site.hosts()[0].root_text(&["sh", "-c", "ls /var/lib/etcd/*.db"])?;
    let wanted = ["3.5.35", "3.6.16", "3.7.3"]
        .map(|version| format!("/var/lib/etcd/demo-before-etcd-{version}.db"));
    assert_eq!(kept, wanted.join("\n"));

    // And back, when somebody needs that.
    at("3.6.16")?;
    let plan = site.plan()?;
    plan.expect_says("take a snapshot of the data before etcd 3.6.16");
    plan.expect_says("let all members write data that etcd 3.6 reads");
    while_writing(&members, || {
        site.apply()?.expect_ok();
        Ok(())
    })?;
    assert_eq!(versions(&site)?, ["3.6.16"]);
    site.expect_no_change()?;
    site.down()
}
