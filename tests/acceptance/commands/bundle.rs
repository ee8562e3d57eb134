//! `logs` and the support bundle have no key, value or secret.

use std::fs;

use lab::bucket;
use tests::{Outcome, cluster::until};

use super::{CLI, output};
use crate::backups::point_in_time::Scene;

/// Everything that must not leave the hosts starts with `planted`.
const RESOURCES: &str = r#"
resource "etcd_rbac" "demo" {
  cluster = etcd_cluster.demo.cluster
  role "app" {
    permission {
      prefix = "/planted-permission/"
      access = "readwrite"
    }
  }
  user "app" {
    roles            = ["app"]
    password         = "planted-password"
    password_version = "1"
  }
}

resource "etcd_client_certificate" "app" {
  name        = "app"
  cluster     = etcd_cluster.demo.cluster
  common_name = "app"
  nodes       = { "1" = local.nodes["1"] }
}
"#;

const PING: &str = r#"ping { failure_url = "http://127.0.0.1:9/planted-ping" }"#;

/// A rejected token, a denied write, a malformed request and a secret in an edited unit.
const PLANT: &str = r"cd /etc/etcd/ssl
request() {
  curl --silent --output /dev/null --cacert main-root_ca.crt --cert etcd-demo-1-client.crt \
    --key etcd-demo-1-client.key $@
}
printf '\0\0\0\0\3\12\1a' | request --http2 -H content-type:application/grpc -H token:planted-token \
  --data-binary @- https://127.0.0.1:2379/etcdserverpb.KV/Range
request https://127.0.0.1:2379/planted-path
sed -i 's/^\[Service\]/&\nEnvironment=PASSWORD=planted-edit/' /etc/systemd/system/compact-etcd-demo.service";

#[test]
fn no_planted_secret_or_key_name_is_in_the_logs_or_the_bundle() -> Outcome {
    let cluster = "admin_user = \"root\"\n extra_options = { log-level = \"debug\" }";
    let scene = Scene::new("bundle", 1, cluster)?;
    let site = &scene.site;
    let (host, member) = (&site.hosts()[0], site.member(1));
    site.write("schedule.tf", &(scene.schedule("15m", PING)? + RESOURCES))?;
    site.apply()?.expect_ok();
    let revision = |output: String| output.parse::<serde_json::Value>();
    member.etcdctl(&["put", "/planted-key", "planted-value"])?;
    let deleted = revision(member.etcdctl(&["del", "/planted-key", "-w", "json"])?)?;
    output(site, &format!("undo /planted-key --deleted {} --yes", deleted["header"]["revision"]))?;
    let denied = ["put", "/planted-denied", "planted-value", "--user", "app:planted-password"];
    assert!(member.etcdctl(&denied).is_err());
    member.etcdctl(&["role", "grant-permission", "app", "read", "/planted-drift"])?;
    host.root_text(&["sh", "-ec", PLANT])?;
    until("the journal has the key names, the rejection and the CA's tokens", || {
        let journal = host.root_text(&["journalctl", "--all", "-o", "cat"]).unwrap_or_default();
        ["/planted-denied", "invalid auth token", "ott="].iter().all(|one| journal.contains(one))
    })?;

    let doctor = site.shell(&format!("{CLI} doctor --json --bundle bundle.tar.gz"))?;
    assert_eq!(doctor.code, 1, "{doctor}");
    doctor.expect_output("/planted-drift");
    site.shell("tar -xzOf bundle.tar.gz > all.txt; tar -tzf bundle.tar.gz > names.txt")?
        .expect_ok();
    let read = |name| fs::read_to_string(site.directory().join(name));
    let (bundle, names) = (read("all.txt")?, read("names.txt")?);
    let logs = output(site, "logs --limit 10000")?;
    let ca_passwords = host.root_text(&["sh", "-c", "awk 1 /etc/step-ca/secrets/*password*"])?;
    let secrets = ["planted", bucket::SECRET, "PRIVATE KEY", "AGE-SECRET", "eyJ"];
    for text in [&bundle, &logs] {
        for secret in secrets.into_iter().chain(ca_passwords.lines()) {
            assert_eq!(text.lines().find(|line| line.contains(secret)), None, "{secret}");
        }
        assert!(text.contains("invalid auth token") && text.contains("method=POST"), "{text}");
    }
    for name in
        ["doctor.json", "versions.txt", "etcd-demo-1.service", "-conf.yaml", "backup-demo.json"]
    {
        assert!(names.contains(name), "{name} is not in {names}");
    }
    assert!(bundle.contains("compact-etcd-demo.service of"), "the edited unit is not named");
    let again = site.shell(&format!("{CLI} doctor --bundle bundle.tar.gz"))?;
    again.expect_output("exists already");
    site.shell(&format!("{CLI} status"))?.expect_output("CLIENT CERTIFICATE");
    scene.site.down()
}
