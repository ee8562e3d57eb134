//! A database that reached its quota takes writes again.

use lab::{HostSpec, Release};
use tests::{Outcome, Site};

#[test]
fn a_cluster_whose_database_was_full_takes_writes_again() -> Outcome {
    let site = Site::prepared("full", vec![HostSpec::new(Release::Bookworm)])?;
    let quota = "quota_backend_bytes = 16777216";
    site.write("main.tf", &site.with(quota)?)?;
    site.apply()?.expect_ok();
    let member = site.member(1);
    let value = "0".repeat(100_000);
    let is_full = (0..400).any(|_| member.etcdctl(&["put", "large", &value]).is_err());
    assert!(is_full, "it takes more than its quota");

    // Nobody but a person says which history may go.
    let status = member.etcdctl(&["endpoint", "status", "--write-out=json"])?;
    let status: serde_json::Value = serde_json::from_str(&status)?;
    let revision = status[0]["Status"]["header"]["revision"].to_string();
    member.etcdctl(&["compact", &revision, "--physical"])?;
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_says(
        "the database of etcd-demo-1 is near its quota, and a part of it is free space",
    );
    plan.expect_says("defragment the database of 1; the cluster stops meanwhile");
    site.apply()?.expect_ok();
    member.etcdctl(&["put", "color", "green"])?;
    site.expect_no_change()?;
    site.down()
}
