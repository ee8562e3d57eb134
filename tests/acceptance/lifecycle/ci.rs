//! Jobs in CI: a pull request's plan without credentials, and the example's policy.

use std::{error::Error, path::Path, process::Command};

use lab::{HostSpec, Release};
use serde_json::json;
use tests::{Outcome, Run, Site};

/// What the policy prints for a refreshed plan.
fn judge(site: &Site) -> Result<Run, Box<dyn Error>> {
    site.run(&["plan", "-no-color", "-out=etcd.plan"])?.expect_ok();
    let shown = site.command(&["show", "-json", "etcd.plan"])?.output()?;
    site.write("plan.json", &String::from_utf8(shown.stdout)?)?;
    let policy = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/ci/policy.jq");
    let mut jq = Command::new("jq");
    Ok(jq.args(["-r", "-f"]).arg(policy).arg(site.directory().join("plan.json")).output()?.into())
}

#[test]
fn a_preview_needs_no_credentials_and_a_policy_stops_what_is_not_harmless() -> Outcome {
    let site = Site::prepared("ci", vec![HostSpec::new(Release::Bookworm); 3])?;
    let variables = |hosts: usize, has_credentials: bool| {
        let mut variables = site.quickstart();
        variables["hosts"].as_array_mut().expect("hosts").truncate(hosts);
        if !has_credentials {
            variables["private_key_file"] = json!(site.directory().join("no-key"));
            variables["known_hosts_file"] = json!("/dev/null");
        }
        site.set(&variables)
    };
    variables(1, true)?;
    site.apply()?.expect_ok();

    variables(3, false)?;
    let preview = site.run(&["plan", "-no-color", "-refresh=false", "-out=preview.plan"])?;
    preview.expect_ok();
    let text = preview.to_string();
    assert!(text.contains("This plan is a preview") && text.contains("as a learner"), "{text}");
    // The plan has the path of the key, which the job that applies it provides.
    std::fs::copy(site.hosts()[0].private_key_file(), site.directory().join("no-key"))?;
    let refused = site.run(&["apply", "-no-color", "preview.plan"])?;
    assert!(!refused.is_ok(), "the apply has not verified the host keys: {refused}");
    variables(3, true)?;
    site.apply()?.expect_ok();

    let original = std::fs::read_to_string(site.directory().join("main.tf"))?;
    let harmless = site.with("snapshot_count = 20000")?;
    let restore = site.with("restore {\nfrom = \"member:1\"\n}")?;
    site.write("main.tf", &harmless)?;
    judge(&site)?.expect_ok();
    site.write("main.tf", &restore)?;
    judge(&site)?.expect_output("etcd_cluster.demo: restore changes");
    site.write("main.tf", &original)?;
    variables(2, true)?;
    judge(&site)?.expect_output("etcd_cluster.demo: nodes changes");
    variables(3, true)?;
    site.hosts()[2].root_text(&["systemctl", "stop", "etcd-demo-3.service"])?;
    site.write("main.tf", &harmless)?;
    judge(&site)?.expect_output("etcd_cluster.demo: drift");
    site.down()
}
