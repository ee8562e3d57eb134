//! Backups of etcd-ansible are listed and restored.

use std::fs;

use cloud::Cloud;
use lab::{HostSpec, Release, bucket::Bucket, repository};
use serde_json::{Value as Json, json};
use tests::{Outcome, Site};

use super::log_in;

/// The fixtures, in which `color` is green and blue.
const WITH_PASSPHRASE: &str = "2026/12/demo-2026-12-26_12-28-21-online-snapshot.db.enc";
const WITH_KMS: &str = "2026/12/demo-2026-12-26_12-28-23-online-snapshot.db.kms";

const OFFLINE: &str = "2026/12/demo-2026-12-26_12-30-00-offline-snapshot.db.enc";

/// What etcd-ansible does when the cluster is unhealthy.
const COPY: &str =
    "cd /root; cp /var/lib/etcd-members/etcd-demo-1/member/snap/db db; sha256sum db > \
                    db.sha256
openssl enc -aes-256-cbc -salt -pbkdf2 -iter 100000 -pass pass:sesame -in db -out db.enc";

#[test]
fn lists_and_restores_the_backups_of_etcd_ansible() -> Outcome {
    let mut site =
        Site::prepared("ansible-backups", vec![HostSpec::new(Release::Bookworm)])?.with_helper()?;
    log_in(&mut site);
    let (bucket, kms) = (Bucket::start()?, Cloud::start());
    assert_eq!(kms.encrypt(&[3; 32]), b"0");
    site.apply()?.expect_ok();
    let (host, member) = (&site.hosts()[0], site.member(1));

    let stored = |path: &str| bucket.path(&format!("etcd/demo/{path}"));
    let fixtures = repository::root().join("tests/fixtures/etcd-ansible");
    fs::create_dir_all(stored("2026/12"))?;
    for file in fs::read_dir(fixtures)? {
        let file = file?;
        fs::copy(file.path(), stored("2026/12").join(file.file_name()))?;
    }
    fs::copy(stored(WITH_KMS), stored("latest-snapshot.db.kms"))?;
    member.etcdctl(&["put", "color", "red"])?;
    // Defragmentation commits the write to the file.
    member.etcdctl(&["defrag"])?;
    host.root_text(&["sh", "-ec", COPY])?;
    let copied = |name: &str| host.root_directory().join("root").join(name);
    fs::copy(copied("db.enc"), stored(OFFLINE))?;
    let checksum = stored(&format!("{OFFLINE}.sha256"));

    let s3 = format!(
        "s3 {{\n bucket = \"{}\"\n endpoint = \"{}\"\n prefix = \"etcd\"\n }}",
        bucket.name(),
        bucket.endpoint()
    );
    let list = format!(
        "data \"etcd_backups\" \"demo\" {{\n cluster = \"demo\"\n {s3}\n}}\noutput \"listed\" {{ \
         value = [data.etcd_backups.demo.backups[*].path, data.etcd_backups.demo.newest.path] }}"
    );
    site.write("list.tf", &list)?;
    let cluster = fs::read_to_string(site.directory().join("main.tf"))?;
    let restore = |from: &str, passphrase: &str| -> Outcome {
        let block = format!(
            "restore {{\n from = \"{from}\"\n trigger = \"{from}\"\n passphrase = {passphrase}\n \
             kms_endpoint = \"{}\"\n {s3}\n }}",
            kms.endpoint()
        );
        site.write("main.tf", &cluster)?;
        site.write("main.tf", &site.with(&block)?)
    };
    let expect_color = |color: &str| -> Outcome {
        site.apply()?.expect_ok();
        assert_eq!(member.etcdctl(&["get", "color", "--print-value-only"])?, color);
        Ok(())
    };

    restore("latest", "null")?;
    expect_color("blue")?;
    let listed: Json = serde_json::from_str(&site.run(&["output", "-json", "listed"])?.text)?;
    assert_eq!(listed, json!([[OFFLINE, WITH_KMS, WITH_PASSPHRASE], WITH_KMS]));

    let url = format!("s3://{}/etcd/demo/{WITH_KMS}", bucket.name());
    for from in [WITH_KMS, &format!("etcd/demo/{WITH_KMS}"), &url, "latest-snapshot.db.kms"] {
        restore(from, "null")?;
        site.plan()?.expect_output(&format!("will be restored from {from}"));
    }
    for (passphrase, refusal) in
        [("null", "set restore.passphrase"), ("\"other\"", "does not decrypt")]
    {
        restore(WITH_PASSPHRASE, passphrase)?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output(refusal);
    }
    restore(WITH_PASSPHRASE, "\"sesame\"")?;
    expect_color("green")?;

    // An offline backup has only the checksum beside it.
    restore(OFFLINE, "\"sesame\"")?;
    fs::write(&checksum, "0".repeat(64))?;
    let refused = site.apply()?;
    refused.expect_output("It is an offline backup");
    refused.expect_output("checksum does not match");
    assert!(member.etcdctl(&["get", "color"])?.ends_with("green"));
    fs::copy(copied("db.sha256"), &checksum)?;
    expect_color("red")?;
    site.down()
}
