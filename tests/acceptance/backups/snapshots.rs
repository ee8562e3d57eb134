//! One-off and final snapshots.

use super::*;

#[test]
fn snapshots_are_taken_on_demand_and_before_destroy() -> Outcome {
    let mut site =
        Site::prepared("snapshot", vec![HostSpec::new(Release::Bookworm)])?.with_helper()?;
    log_in(&mut site);
    let (bucket, age, kms) = (Bucket::start()?, Age::new(site.directory())?, Cloud::start());
    let former = fs::read_to_string(site.directory().join("main.tf"))?;
    site.apply()?.expect_ok();
    let member = site.member(1);
    member.etcdctl(&["put", "color", "green"])?;

    // The machine that runs the CLI has the credentials, and the hosts need none.
    let s3 = format!(
        "s3 {{\n bucket = \"{}\"\n endpoint = \"{}\"\n access_key_id = \"{}\"\n secret_access_key \
         = \"{}\"\n }}",
        bucket.name(),
        bucket.endpoint(),
        bucket::KEY,
        bucket::SECRET,
    );
    let snapshot = |day: &str| {
        format!(
            "resource \"etcd_snapshot\" \"now\" {{\n cluster = etcd_cluster.demo.cluster\n \
             triggers = {{ day = \"{day}\" }}\n kms_key_id = \"alias/backups\"\n kms_endpoint = \
             \"{}\"\n {s3}\n}}\n",
            kms.endpoint()
        )
    };
    site.write("main.tf", &(former.clone() + &snapshot("monday")))?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    let first = site.state("etcd_snapshot.now")?["path"].clone();
    let first = first.as_str().ok_or("a path")?;
    member.etcdctl(&["put", "color", "red"])?;
    site.write("main.tf", &(former.clone() + &snapshot("tuesday")))?;
    site.apply()?.expect_ok();
    assert_ne!(site.state("etcd_snapshot.now")?["path"], first);

    // Snapshots that start in the same second get their own files.
    let several = format!(
        "resource \"etcd_snapshot\" \"several\" {{\n count = 4\n cluster = \
         etcd_cluster.demo.cluster\n directory = \"several\"\n recipients = [\"{}\"]\n}}\n",
        age.recipient
    );
    site.write("main.tf", &(former.clone() + &several))?;
    site.apply()?.expect_ok();
    let files = store::Directory::new(site.directory().join("several/demo")).list()?;
    assert_eq!(files.len(), 4 * 2, "a snapshot and a manifest for each: {files:?}");

    // A snapshot that stays on a host needs no credentials.
    let on_host = format!(
        "resource \"etcd_snapshot\" \"here\" {{\n cluster = etcd_cluster.demo.cluster\n node = \
         \"1\"\n recipients = [\"{}\"]\n}}\n",
        age.recipient
    );
    site.write("main.tf", &(former.clone() + &on_host))?;
    site.apply()?.expect_ok();
    let path = site.state("etcd_snapshot.here")?["path"].clone();
    let path = format!("/var/lib/etcd-members/backups/demo/{}", path.as_str().ok_or("a path")?);
    let facts = site.hosts()[0].root_text(&["stat", "-c", "%U %a", &path])?;
    assert_eq!(facts, "root 600");

    // A KMS key decrypts it without an identity.
    let restore = format!(
        "restore {{\n from = \"{first}\"\n trigger = \"monday\"\n kms_endpoint = \"{}\"\n {s3}\n \
         }}",
        kms.endpoint()
    );
    site.write("main.tf", &former)?;
    site.write("main.tf", &site.with(&restore)?)?;
    site.apply()?.expect_ok();
    assert!(member.etcdctl(&["get", "color"])?.ends_with("green"));
    member.etcdctl(&["put", "color", "blue"])?;

    // A cluster is not destroyed without its final snapshot, which is sufficient to restore it.
    let last = |directory: &str| {
        let recipient = &age.recipient;
        format!(
            "final_snapshot {{\n directory = \"{directory}\"\n recipients = [\"{recipient}\"]\n }}"
        )
    };
    site.write("main.tf", &former)?;
    site.write("main.tf", &site.with(&last("/dev/null/kept"))?)?;
    site.apply()?.expect_ok();
    let refused = site.destroy()?;
    assert!(!refused.is_ok());
    refused.expect_output("Cluster demo was not destroyed: the final snapshot failed");
    // Neither a local copy nor one from an earlier attempt substitutes for a failed upload.
    let id = site.state("etcd_cluster.demo")?["id"].clone();
    let earlier = BackupName {
        taken_s: UNIX_EPOCH.elapsed()?.as_secs().try_into()?,
        cluster_id: id.as_str().ok_or("an id")?.to_owned(),
        schedule: "final".to_owned(),
    };
    for path in [earlier.snapshot(), earlier.manifest()] {
        kms.put(&format!("demo/{path}"), vec![0]);
    }
    kms.fail("PutObject", Fault::Error(403, "AccessDenied"));
    let both = format!("{{\n s3 {{\n bucket = \"acme\"\n endpoint = \"{}\"\n }}", kms.endpoint());
    site.write("main.tf", &former)?;
    site.write("main.tf", &site.with(&last("beside").replace('{', &both))?)?;
    site.apply()?.expect_ok();
    let refused = site.destroy()?;
    refused.expect_output("Cluster demo was not destroyed: the final snapshot failed");
    refused.expect_output("AccessDenied");
    site.write("main.tf", &former)?;
    site.write("main.tf", &site.with(&last("kept"))?)?;
    site.apply()?.expect_ok();
    assert!(member.etcdctl(&["get", "color"])?.ends_with("blue"));
    let removed = site.destroy()?;
    removed.expect_ok();
    removed.expect_output("The final snapshot of cluster demo was saved");
    removed.expect_output("It is stored in /");
    let kept = found(&site.directory().join("kept"), ".db.age").pop().ok_or("a snapshot")?;
    let restore = format!(
        "restore {{\n from = \"{}\"\n identity = file(\"identity.txt\")\n }}",
        kept.display()
    );
    site.write("main.tf", &former)?;
    site.write("main.tf", &site.with(&restore)?)?;
    site.apply()?.expect_ok();
    assert!(member.etcdctl(&["get", "color"])?.ends_with("blue"));
    site.down()
}
