//! The guide's policy for one cluster's folders, on a real `MinIO`.

use std::{error::Error, fs, path::Path};

use lab::{
    Family, HostSpec, Release,
    bucket::{Bucket, Client, Server},
};
use planner::backup::BackupName;
use serde_json::Value as Json;
use tests::{
    Outcome, Site,
    page::{code, section},
};

use super::{Age, TAKE};

const GUIDE: &str = "docs/guides/backup-storage.md";
const HEADING: &str = "## One key for each cluster";
const HELPER: &str = TAKE[0];

/// The guide's policy, for this bucket and folder.
fn policy(bucket: &str, folder: &str) -> Result<String, Box<dyn Error>> {
    let text = code(GUIDE, HEADING, "json")?.concat();
    Ok(text.replace("acme-etcd", bucket).replace("k8s", folder))
}

/// The cluster's policy with the action that the guide adds for the host of this attribute.
pub(super) fn policy_for(bucket: &str, attribute: &str) -> Result<String, Box<dyn Error>> {
    let text = section(GUIDE, HEADING)?;
    let row = text.lines().find(|line| line.contains(attribute)).ok_or("a row")?;
    let action = row.split('`').find(|word| word.starts_with("s3:")).ok_or("an action")?;
    let mut policy: Json = serde_json::from_str(&policy(bucket, "demo")?)?;
    policy["Statement"][0]["Action"].as_array_mut().ok_or("a list")?.push(action.into());
    Ok(policy.to_string())
}

fn credentials(user: &Client) -> String {
    let (key, secret) = user.access_key;
    format!("access_key_id = \"{key}\"\n secret_access_key = \"{secret}\"")
}

/// A schedule that uploads as this user. No timer interferes with the test.
fn schedule(name: &str, user: &Client, age: &Age, lines: &str) -> String {
    format!(
        "resource \"etcd_backup_schedule\" \"{name}\" {{\n name = \"{name}\"\n schedule = \
         \"yearly\"\n secrets_version = 1\n recipients = [\"{}\"]\n s3 {{\n bucket = \"{}\"\n \
         endpoint = \"{}\"\n {}\n }}\n {lines}\n}}\n",
        age.recipient,
        user.name(),
        user.endpoint,
        credentials(user),
    )
}

fn list(user: &Client, prefix: &str) -> Result<String, lab::bucket::Error> {
    user.request("GET", &format!("?list-type=2&prefix={}", prefix.replace('/', "%2F")), &[])
}

#[track_caller]
fn expect_denied<T>(result: Result<T, lab::bucket::Error>, what: &str) {
    let error = result.err().map(|error| error.to_string());
    assert!(error.as_ref().is_some_and(|text| text.contains("error: 403")), "{what}: {error:?}");
}

/// The user can write to and list its own folder, but none of the others.
fn expect_confined(user: &Client, own: &str, others: &[&str], file: &Path) -> Outcome {
    user.upload(&format!("{own}probe"), file)?;
    assert!(list(user, own)?.contains("probe</Key>"));
    for folder in others {
        let what = format!("{} in {folder:?}", user.access_key.0);
        expect_denied(user.upload(&format!("{folder}probe"), file), &what);
        expect_denied(list(user, folder), &what);
    }
    expect_denied(user.keys(), "a listing without a prefix");
    Ok(())
}

#[test]
fn the_policy_of_the_guide_confines_a_working_schedule_to_its_folders() -> Outcome {
    if !Server::Minio2024.is_available_or_skip() {
        return Ok(());
    }
    let site =
        Site::prepared("policy", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    let gateway = site.lab.network().ok_or("a network")?.gateway(Family::V4);
    let bucket = Bucket::start_on(Server::Minio2024, gateway)?;
    let (store, age) = (bucket.client(), Age::new(site.directory())?);
    let hosts = bucket.add_user("hosts", &policy(bucket.name(), "demo")?)?;
    let retention = bucket.add_user("retention", &policy_for(bucket.name(), "retention.node")?)?;
    let rehearsal = bucket.add_user("rehearsal", &policy_for(bucket.name(), "rehearsal.node")?)?;
    let ca = bucket.add_user("authority", &policy(bucket.name(), "ca-main")?)?;

    let blocks = format!(
        "cluster = etcd_cluster.demo.cluster\n point_in_time_recovery {{\n interval = \"15m\"\n \
         }}\n retention {{\n node = \"1\"\n keep_last = 1\n {}\n }}\n rehearsal {{\n node = \
         \"3\"\n schedule = \"yearly\"\n identity = file(\"identity.txt\")\n {}\n }}",
        credentials(&retention),
        credentials(&rehearsal),
    );
    let of_ca = schedule("ca-main", &ca, &age, "issuer = etcd_step_ca.main.issuer");
    site.write("backups.tf", &(schedule("demo", &hosts, &age, &blocks) + &of_ca))?;
    site.apply()?.expect_ok();

    // The second host has only the upload key.
    site.member(1).etcdctl(&["put", "color", "green"])?;
    site.hosts()[1].root_text(&[HELPER, "delta", "demo", "--now"])?;
    let tested = site.hosts()[2].root_text(&[HELPER, "rehearse", "demo"])?;
    assert!(tested.contains("the deltas were replayed to revision 2"), "{tested}");
    let keys = store.keys()?;
    for (folder, ending) in [
        ("demo/", ".db.age"),
        ("demo/", ".rehearsed"),
        ("demo.deltas/", ".delta.age"),
        ("ca-main/", ".json"),
    ] {
        let matches = |key: &String| key.starts_with(folder) && key.ends_with(ending);
        assert!(keys.iter().any(matches), "{folder}*{ending}: {keys:#?}");
    }

    let id = site.state("etcd_cluster.demo")?["id"].clone();
    let name = BackupName {
        taken_s: 1_000_000_000,
        cluster_id: id.as_str().ok_or("an ID")?.to_owned(),
        schedule: "demo".to_owned(),
    };
    let file = site.directory().join("object");
    fs::write(&file, "object")?;
    let expired = [name.snapshot(), name.manifest()].map(|path| format!("demo/{path}"));
    for key in &expired {
        store.upload(key, &file)?;
    }
    for method in ["GET", "DELETE"] {
        expect_denied(hosts.request(method, &format!("/{}", expired[0]), &[]), method);
    }
    site.hosts()[0].root_text(&TAKE)?;
    let keys = store.keys()?;
    assert!(!expired.iter().any(|key| keys.contains(key)), "{keys:#?}");
    site.expect_no_change()?;

    let others = ["demo-drill/", "demo-drill.deltas/", "events/", "ca-main/", "demo", ""];
    for user in [&hosts, &retention, &rehearsal] {
        expect_confined(user, "demo/incarnations/", &others, &file)?;
    }
    expect_confined(&ca, "ca-main/", &["demo/", "demo.deltas/"], &file)?;
    site.down()
}
