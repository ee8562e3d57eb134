//! Keys and backups against moto, an independent AWS emulator, and recovery with the AWS CLI.

use lab::{HostSpec, Release};
use tests::{Outcome, Site, cluster::until, page::code};

use crate::backups::{BY_HAND, log_in};

#[test]
fn stock_tools_decrypt_a_backup_protected_by_a_kms_key() -> Outcome {
    let packages = ["age", "awscli", "jq", "python3-flask-cors", "python3-moto", "zstd"];
    let mut site =
        Site::prepared("kms", vec![HostSpec::new(Release::Trixie).with_packages(&packages)])?;
    let host = site.hosts()[0].clone();
    let url = format!("http://{}:5000", host.address());
    log_in(&mut site);
    site.environment.extend([
        ("AWS_ENDPOINT_URL", (&url).into()),
        ("AWS_DEFAULT_REGION", "eu-central-1".into()),
    ]);
    let shell = |commands: &str| {
        let script = format!(
            "export AWS_ENDPOINT_URL={url} AWS_DEFAULT_REGION=eu-central-1 AWS_ACCESS_KEY_ID=a \
             AWS_SECRET_ACCESS_KEY=b
             PATH=$PATH:/opt/bin; cd /root\n{commands}"
        );
        host.root_text(&["sh", "-ec", &script])
    };
    // Where KMS returns an empty body, moto returns `null`, which the SDK rejects.
    shell(
        "sed -i 's/json.dumps(None)/str()/' /usr/lib/python3/dist-packages/moto/kms/responses.py",
    )?;
    shell("systemd-run python3 -m moto.server -H 0.0.0.0")?;
    until("moto listens", || shell("aws s3 mb s3://acme").is_ok())?;
    let backups = format!(
        r#"
resource "etcd_backup_key" "main" {{
  alias      = "etcd-backup"
  encrypters = ["arn:aws:iam::123456789012:role/hosts"]
  decrypters = ["arn:aws:iam::123456789012:role/ci"]
}}
resource "etcd_backup_schedule" "demo" {{
  name            = "demo"
  cluster         = etcd_cluster.demo.cluster
  schedule        = "yearly"
  kms_key_id      = etcd_backup_key.main.arn
  kms_endpoint    = "{url}"
  secrets_version = 1
  s3 {{
    bucket            = "acme"
    endpoint          = "{url}"
    access_key_id     = "a"
    secret_access_key = "b"
  }}
}}
"#
    );
    site.write("backups.tf", &backups)?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    let arn = site.state("etcd_backup_key.main")?["arn"].to_string();
    assert!(arn.contains(":eu-central-1:"), "{arn}");

    shell(&format!(
        "aws kms delete-alias --alias-name alias/etcd-backup; aws kms schedule-key-deletion \
         --key-id $(basename {arn}) --pending-window-in-days 7"
    ))?;
    let plan = site.plan()?;
    plan.expect_output("the key is pending deletion");
    plan.expect_output("alias/etcd-backup does not point to this key");
    site.apply()?.expect_ok();
    site.run(&["state", "rm", "etcd_backup_key.main"])?.expect_ok();
    site.run(&["import", "-no-color", "etcd_backup_key.main", "etcd-backup"])?.expect_ok();
    site.apply()?.expect_ok();
    site.expect_no_change()?;

    shell("aws s3 sync s3://acme/demo all; cp all/20*/*/* .")?;
    for heading in ["### Decrypt with a KMS key", "### Decrypt and restore"] {
        shell(&code(BY_HAND, heading, "shell")?.concat())?;
    }
    shell("test -s restored/member/snap/db")?;
    site.down()
}
