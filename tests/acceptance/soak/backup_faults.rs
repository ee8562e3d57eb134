//! Backup failures are reported and never count as a successful backup.

use std::{error::Error, fs, process::Output, thread};

use cloud::{Cloud, Fault};
use lab::{
    Family, Host, HostSpec, Release,
    bucket::{self, Bucket},
};
use planner::backup::BackupName;
use tests::{Outcome, Run, Site, cluster::until, page::code};

use crate::backups::{Age, TAKE, found};

/// Writes until the quota is reached, which exceeds all buffers between etcd and the store.
const FILL: &str = "head -c 1000000 /dev/urandom > /root/value; cd /etc/etcd/ssl
for key in $(seq 100); do
  /opt/bin/etcdctl --cacert root_ca.crt --cert etcd-demo-1-client.crt --key etcd-demo-1-client.key \
                    put $key < /root/value || exit 0
done";

fn schedule(age: &Age, lines: &str) -> String {
    format!(
        "resource \"etcd_backup_schedule\" \"demo\" {{\n name = \"demo\"\n cluster = \
         etcd_cluster.demo.cluster\n schedule = \"yearly\"\n recipients = [\"{}\"]\n {lines}\n}}\n",
        age.recipient
    )
}

fn requests(cloud: &Cloud, start: &str) -> usize {
    cloud.log().iter().filter(|line| line.starts_with(start)).count()
}

/// Takes a backup, and runs a command on the host while the upload is stalled.
fn disturbed(cloud: &Cloud, host: &Host, command: &[&str]) -> Result<Output, Box<dyn Error>> {
    let before = requests(cloud, "UploadPart");
    cloud.fail("UploadPart", Fault::Stall);
    let take = [&["sh", "-c", "echo $$ > /run/backup.pid; exec \"$@\"", "sh"], &TAKE[..]].concat();
    thread::scope(|scope| {
        let backup = scope.spawn(|| host.root(&take));
        let started = until("the upload has started", || requests(cloud, "UploadPart") > before);
        let done = host.root_text(command);
        cloud.heal();
        started?;
        done?;
        Ok(backup.join().expect("a command does not panic")?)
    })
}

#[test]
fn member_helper_and_disk_failures_fail_the_backup() -> Outcome {
    let site = Site::prepared("unlucky", vec![HostSpec::new(Release::Bookworm).disk(4 << 30)])?;
    let cloud = Cloud::start_at(site.lab.network().ok_or("a network")?.gateway(Family::V4));
    let (host, url) = (&site.hosts()[0], cloud.endpoint());
    for ping in ["success", "failure"] {
        cloud.put(ping, Vec::new());
    }
    let lines = format!(
        "secrets_version = 1\n directory = \"/var/lib/etcd-members/backups\"\n retention {{\n \
         node = \"1\"\n keep_last = 1\n }}\n s3 {{\n bucket = \"acme\"\n endpoint = \"{url}\"\n \
         access_key_id = \"a\"\n secret_access_key = \"b\"\n }}\n ping {{\n success_url = \
         \"{url}/ping/success\"\n failure_url = \"{url}/ping/failure\"\n }}"
    );
    let cluster = site.with("quota_backend_bytes = 67108864")?;
    site.write("main.tf", &(cluster + &schedule(&Age::new(site.directory())?, &lines)))?;
    site.apply()?.expect_ok();
    // The number of backups, and of calls to both ping URLs.
    let counts = || {
        let objects = cloud.objects();
        let manifests = objects.iter().filter(|path| path.contains(".json"));
        (
            manifests.count(),
            requests(&cloud, "GetObject ping/success"),
            requests(&cloud, "GetObject ping/failure"),
        )
    };
    assert_eq!(counts(), (1, 1, 0));

    // Expired backups are deleted, except those of another cluster. The plan reports failed
    // deletions.
    let id = site.state("etcd_cluster.demo")?["id"].clone();
    let [ours, theirs] = [id.as_str().ok_or("an id")?, "fedcba9876543210"].map(|id| {
        let name = BackupName {
            taken_s: 1_000_000_000,
            cluster_id: id.to_owned(),
            schedule: "demo".to_owned(),
        };
        for path in [name.snapshot(), name.manifest()] {
            cloud.put(&format!("demo/{path}"), vec![0]);
        }
        format!("demo/{}", name.snapshot())
    });
    cloud.fail("DeleteObjects", Fault::Error(403, "AccessDenied"));
    // A nearly full disk loses only its local copy.
    host.fill_disk(300 << 20)?;
    host.root_text(&TAKE)?;
    let plan = site.plan()?;
    plan.expect_output("Expired backups were not deleted: deleting s3://acme/demo/2001");
    plan.expect_output("the backup is only in the bucket: /var/lib/etcd-members/backups has");
    host.free_disk()?;
    cloud.heal();

    // A cluster that refuses writes is still backed up.
    host.root_text(&["sh", "-c", FILL])?;
    assert!(site.member(1).etcdctl(&["alarm", "list"])?.contains("NOSPACE"));
    host.root_text(&TAKE)?;
    assert!(!cloud.objects().contains(&ours) && cloud.objects().contains(&theirs));
    assert_eq!(counts(), (4, 3, 0));

    let crash = ["systemctl", "kill", "--signal=KILL", "etcd-demo-1.service"];
    Run::from(disturbed(&cloud, host, &crash)?)
        .expect_output("the snapshot stream from member 1 was interrupted");
    assert_eq!((counts(), cloud.unfinished_uploads()), ((4, 3, 1), 0));
    until("the member is back", || site.member(1).etcdctl(&["get", "none"]).is_ok())?;
    let killed = disturbed(&cloud, host, &["sh", "-c", "kill -KILL $(cat /run/backup.pid)"])?;
    assert!(!killed.status.success());
    assert_eq!(counts(), (4, 3, 1));
    host.root_text(&TAKE)?;
    assert_eq!(counts(), (5, 4, 1));
    site.down()
}

#[test]
fn a_store_with_its_own_ca_and_object_lock_takes_backups() -> Outcome {
    let site = Site::prepared("locked", vec![HostSpec::new(Release::Trixie)])?;
    let gateway = site.lab.network().ok_or("a network")?.gateway(Family::V4);
    let tls = rcgen::generate_simple_self_signed([gateway.to_string()])?;
    let [certificate, key] = ["s3-ca.pem", "minio.key"].map(|name| site.directory().join(name));
    fs::write(&certificate, tls.cert.pem())?;
    fs::write(&key, tls.signing_key.serialize_pem())?;
    let bucket = Bucket::absent_with_tls(gateway, [&certificate, &key])?;
    let lock = format!(
        "put() {{ curl --fail-with-body --silent --insecure -X PUT --user {}:{} --aws-sigv4 \
         aws:amz:us-east-1:s3 \"$@\"; }}
         rule='<ObjectLockConfiguration><ObjectLockEnabled>Enabled</\
         ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></\
         DefaultRetention></Rule></ObjectLockConfiguration>'
         put -H 'x-amz-bucket-object-lock-enabled: true' $0
         put -H \"Content-MD5: $(printf %s $rule | openssl md5 -binary | base64)\" --data $rule \
         $0?object-lock=",
        bucket::KEY,
        bucket::SECRET
    );
    site.hosts()[0].root_text(&[
        "sh",
        "-ec",
        &lock,
        &format!("{}/{}", bucket.endpoint(), bucket.name()),
    ])?;
    let schedules = code("docs/guides/getting-started.md", "## 6.", "terraform")?.concat();
    let of_cluster = schedules.find("  secrets_version").map(|start| &schedules[start..]);
    let (s3, _) = of_cluster.and_then(|rest| rest.split_once("\n}\n")).ok_or("a schedule")?;
    let s3 = s3
        .replace("s3 {", "s3 {\nca_certificate = file(\"s3-ca.pem\")")
        .replace("acme-etcd", bucket.name())
        .replace("https://s3.example.org", &bucket.endpoint())
        .replace("etcd-backup", bucket::KEY);
    let (cluster, age) = (site.with("")?, Age::new(site.directory())?);
    let apply = |s3: &str, secret: &str, version: u8| {
        let s3 = s3.replace("var.backup_secret", &format!("{secret:?}"));
        let lines = s3.replace("secrets_version = 1", &format!("secrets_version = {version}"));
        site.write("main.tf", &(cluster.clone() + &schedule(&age, &lines)))?;
        site.apply()
    };
    let untrusted = apply(&s3.replace("ca_certificate", "#"), bucket::SECRET, 1)?;
    assert!(!untrusted.is_ok());
    untrusted.expect_output("ca_certificate");
    apply(&s3, bucket::SECRET, 1)?.expect_ok();

    // The apply that rotates credentials also verifies them.
    let mistyped = apply(&s3, "mistyped", 2)?;
    assert!(!mistyped.is_ok());
    mistyped.expect_output("SignatureDoesNotMatch");
    apply(&s3, bucket::SECRET, 3)?.expect_ok();
    assert_eq!(found(&bucket.path("demo"), ".json").len(), 2);
    site.expect_no_change()?;
    site.down()
}

#[test]
fn a_failed_creation_leaves_nothing_and_unusable_settings_fail_at_plan() -> Outcome {
    let site = Site::prepared("unusable", vec![HostSpec::new(Release::Bookworm)])?;
    let cloud = Cloud::start_at(site.lab.network().ok_or("a network")?.gateway(Family::V4));
    let (host, age) = (&site.hosts()[0], Age::new(site.directory())?);
    let cluster = site.with("")?;
    let s3 = format!(
        "s3 {{\n bucket = \"acme\"\n endpoint = \"{}\"\n access_key_id = \"a\"\n \
         secret_access_key = \"b\"\n }}",
        cloud.endpoint()
    );
    let backups = schedule(&age, &format!("secrets_version = 1\n {s3}"));
    site.write("backups.tf", &backups)?;
    cloud.fail("PutObject", Fault::Error(403, "AccessDenied"));
    let failed = site.apply()?;
    failed.expect_output("AccessDenied");
    let left =
        "ls -d /etc/systemd/system/etcd-backup* /etc/etcd-node/secrets/* 2>/dev/null || true";
    assert_eq!(host.root_text(&["sh", "-c", left])?, "");
    failed.expect_output("removed from its hosts");
    cloud.heal();
    site.apply()?.expect_ok();

    let refused = |expected: &str| -> Outcome {
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output(expected);
        Ok(())
    };
    host.root_text(&["rm", "-f", "/usr/share/zoneinfo/Asia/Tokyo"])?;
    site.write("backups.tf", &backups.replace("yearly", "03:00 Asia/Tokyo"))?;
    refused("does not have the time zone Asia/Tokyo")?;
    site.write("backups.tf", &backups)?;

    let restore = |from: &str, identity: &str| -> Outcome {
        site.write("main.tf", &cluster)?;
        let block = format!(
            "restore {{\n from = \"{from}\"\n trigger = \"now\"\n identity = \
             file(\"{identity}\")\n {s3}\n }}"
        );
        site.write("main.tf", &site.with(&block)?)
    };
    restore("missing.db.kms", "identity.txt")?;
    refused("s3://acme/missing.db.kms")?;
    fs::create_dir(site.directory().join("other"))?;
    Age::new(&site.directory().join("other"))?;
    restore("latest", "other/identity.txt")?;
    refused("not encrypted to this identity")?;
    // As Notepad saves it.
    let identity = fs::read_to_string(site.directory().join("identity.txt"))?;
    let saved = format!("\u{feff}{}", identity.replace('\n', "\r\n"));
    site.write("identity.txt", &saved)?;
    restore("latest", "identity.txt")?;
    site.plan()?.expect_output("Cluster demo will be restored from 20");
    site.down()
}
