//! A KMS key with which hosts write backups that they cannot read.

use cloud::Cloud;
use lab::Home;
use tests::{Outcome, Workdir, defaults, frozen};

#[test]
fn a_backup_key_is_generated_protected_and_imported() -> Outcome {
    let mut site = Workdir::new(Home::open()?)?;
    for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] {
        site.environment.push((name, "test".into()));
    }
    let kms = Cloud::start();
    let key = |more: &str| {
        format!(
            "terraform {{\n required_providers {{\n etcd = {{ source = \"etcd-fleet/etcd\" }}\n \
             }}\n}}\nresource \"etcd_backup_key\" \"main\" {{\n alias = \"etcd-backup\"\n \
             endpoint = \"{}\"\n region = \"eu-central-1\"\n encrypters = \
             [\"arn:aws:iam::111122223333:role/hosts\"]\n decrypters = \
             [\"arn:aws:iam::111122223333:role/ci\"]\n {more}\n}}\n",
            kms.endpoint()
        )
    };
    site.write("main.tf", &key(""))?;
    site.init()?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    assert_eq!(site.state("etcd_backup_key.main")?["arn"], cloud::KEY);
    frozen::keep_resource(site.directory(), "etcd_backup_key")?;
    defaults::expect_same_when_written(&site, &provider::EtcdProvider::new(), "etcd_backup_key")?;

    for tags in ["{ team = \"a\", cost = \"1\" }", "{ team = \"b\" }"] {
        site.write("main.tf", &key(&format!("tags = {tags}")))?;
        site.apply()?.expect_ok();
        site.expect_no_change()?;
    }
    let log = kms.kms_log();
    let untagged = log.iter().filter(|line| line.starts_with("UntagResource"));
    assert_eq!(untagged.count(), 1);

    let refused = site.destroy()?;
    assert!(!refused.is_ok());
    refused.expect_output("protected from deletion");
    site.write("main.tf", &key("deletion_protection = false\n deletion_days = 7"))?;
    site.apply()?.expect_ok();
    let removed = site.destroy()?;
    removed.expect_ok();
    removed.expect_output("Backup key etcd-backup will be deleted in 7 days");
    removed.expect_output("enable-key");
    Ok(())
}
