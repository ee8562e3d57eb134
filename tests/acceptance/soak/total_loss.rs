//! Every host is lost under a writer, and one apply from the guide brings everything back.

use std::{error::Error, fs, process::Command, time::Duration};

use lab::{Home, Host, HostSpec, Release};
use serde_json::{Value as Json, json};
use tests::{
    Outcome, Run,
    cluster::{Member, until},
    page::code,
    shell,
    workdir::provider,
    writer::record,
};

use crate::backups::{TAKE, filled, point_in_time::Scene};

const RBAC: &str = r#"
resource "etcd_rbac" "demo" {
  cluster = etcd_cluster.demo.cluster
  role "app" {
    permission {
      prefix = "/before/"
      access = "readwrite"
    }
  }
  user "app" {
    roles = ["app"]
  }
}
"#;

const CLIENT: &str = r#"
resource "etcd_client_certificate" "NAME" {
  name                = "NAME"
  common_name         = "app"
  cluster             = etcd_cluster.demo.cluster
  nodes               = { "1" = local.nodes["1"] }
  ca_file             = "/etc/NAME/ca.crt"
  certificate_file    = "/etc/NAME/client.crt"
  key_file            = "/etc/NAME/client.key"
  forget_unreachable  = true
  deletion_protection = false
}
"#;

/// Whether the certificate in a directory may write a key.
fn can_put(host: &Host, directory: &str, key: &str) -> bool {
    let tls =
        "--endpoints https://127.0.0.1:2379 --cacert ca.crt --cert client.crt --key client.key";
    shell(host, &format!("cd {directory}; /opt/bin/etcdctl {tls} put {key} 1")).is_ok()
}

/// All keys with their values, versions and revisions. Revision 0 is the current one.
fn keys(member: &Member<'_>, revision: i64) -> Result<Json, Box<dyn Error>> {
    let text = member.etcdctl(&[
        "get",
        "",
        "--prefix",
        "--write-out=json",
        &format!("--rev={revision}"),
    ])?;
    Ok(serde_json::from_str::<Json>(&text)?["kvs"].take())
}

fn rules(member: &Member<'_>) -> Result<Vec<String>, Box<dyn Error>> {
    let queries = ["user list", "role list", "user get app", "role get app"];
    queries.iter().map(|words| member.etcdctl(&words.split(' ').collect::<Vec<_>>())).collect()
}

/// Creates everything, and changes the access after the snapshot. Returns an archive of the
/// clients' files.
fn set_up(scene: &Scene) -> Result<String, Box<dyn Error>> {
    let (site, first) = (&scene.site, &scene.site.hosts()[0]);
    let of_ca = code(crate::backups::GUIDE, "## Back up the CA", "terraform")?.concat();
    let of_ca = of_ca.replace("  s3 {", "  secrets_version = 1\n  s3 {");
    site.write(
        "schedules.tf",
        &(scene.schedule("15m", "")? + &filled(&of_ca, &scene.bucket, &scene.age)),
    )?;
    site.write("rbac.tf", RBAC)?;
    for name in ["kept", "revoked"] {
        site.write(&format!("{name}.tf"), &CLIENT.replace("NAME", name))?;
    }
    site.apply()?.expect_ok();
    first.root_text(&TAKE)?;
    shell(first, "/opt/etcd-node/current/etcd-node backup ca --now")?;
    assert!(can_put(first, "/etc/revoked", "/before/a"));
    let member = "mkdir /etc/member; cd /etc/member; cp ../kept/ca.crt .
        for end in crt key; do cp ../etcd/ssl/etcd-demo-1-client.$end client.$end; done";
    shell(first, member)?;
    let clients = shell(first, "tar -chzC /etc kept revoked member | base64 -w0")?;
    site.write("revoked.tf", "")?;
    site.write("rbac.tf", &RBAC.replace("/before/", "/after/"))?;
    site.apply()?.expect_ok();
    Ok(clients)
}

/// Writes the snapshot of a revision from the bucket alone, and has etcdutl restore it.
fn recovers_offline(scene: &Scene, host: &Host, revision: i64) -> Outcome {
    let snapshot = host.root_directory().join("root/offline.db");
    let mut command = Command::new(provider(&Home::open()?)?.binary);
    command.current_dir(scene.site.directory()).envs(scene.site.environment.clone());
    command.args([
        "recover",
        "demo",
        "--prefix=etcd",
        "--bucket",
        scene.bucket.name(),
        "--endpoint",
        &scene.bucket.endpoint(),
    ]);
    Run::from(command.output()?).expect_output(".db.age");
    command
        .args([
            "--key-file=identity.txt",
            "--disable-auth",
            &format!("--to-revision={revision}"),
            "--output",
        ])
        .arg(&snapshot);
    Run::from(command.output()?).expect_ok();
    let status = shell(
        host,
        "cd /root; PATH=/opt/bin; etcdutl snapshot restore offline.db --data-dir offline >&2; \
         etcdutl snapshot status offline.db -w json",
    )?;
    assert_eq!(serde_json::from_str::<Json>(&status)?["revision"], revision);
    let serve = "systemd-run /opt/bin/etcd-3.* --data-dir /root/offline --listen-peer-urls \
                 http://127.0.0.1:12380 --listen-client-urls http://127.0.0.1:12379 \
                 --advertise-client-urls http://127.0.0.1:12379";
    shell(host, serve)?;
    let read =
        "/opt/bin/etcdctl --endpoints http://127.0.0.1:12379 get /before/a --print-value-only";
    until("the keys can be read without a login", || {
        shell(host, read).is_ok_and(|value| value == "1")
    })?;
    assert!(fs::metadata(snapshot)?.len() < 1 << 20, "the history is compacted");
    Ok(())
}

fn recovers(name: &str, keeps_state: bool) -> Outcome {
    let mut scene = Scene::new(name, 3, "admin_user = \"root\"")?;
    let clients = set_up(&scene)?;
    let members = [1, 2, 3].map(|number| scene.site.member(number));
    for _ in 0..20 {
        members[0].etcdctl(&["put", "overwritten", &"x".repeat(100_000)])?;
    }
    let (saved, _) = record(&members, Duration::from_millis(20), || {
        until("the writer has started", || {
            keys(&members[0], 0).is_ok_and(|keys| keys[30].is_object())
        })?;
        let revision = scene.point(1)?.revision;
        let saved = (revision, keys(&members[0], revision)?, rules(&members[0])?);
        scene.site.hosts().iter().try_for_each(Host::kill)?;
        Ok::<_, Box<dyn Error>>(saved)
    })?;
    let (revision, old_keys, old_rules) = saved?;

    let state = scene.site.state("etcd_step_ca.main")?;
    let root_fingerprint = state["root_fingerprint"].as_str().ok_or("a fingerprint")?.to_owned();
    scene.site.lab.add(&vec![HostSpec::new(Release::Bookworm); 3])?;
    let (site, new) = (&scene.site, &scene.site.hosts()[3..]);
    if !keeps_state {
        fs::remove_file(site.directory().join("terraform.tfstate"))?;
    }
    let mut variables = site.quickstart();
    variables["hosts"] = json!(new.iter().map(Host::address).collect::<Vec<_>>());
    site.set(&variables)?;
    let blocks = code("docs/guides/when-hosts-die.md", "## All hosts are lost", "terraform")?;
    let [of_cluster, of_ca] = [0, 1].map(|index| {
        let block = blocks[index].replace("ca-identity", "identity");
        filled(&block, &scene.bucket, &scene.age)
    });
    let of_ca = of_ca.replace("4f1c…", &root_fingerprint);
    let of_cluster =
        of_cluster.replace("gone_nodes", &format!("to_revision = {revision}\ngone_nodes"));
    site.write(
        "main.tf",
        &site.with(&of_cluster)?.replace("active_node", &format!("{of_ca}\nactive_node")),
    )?;
    site.apply()?.expect_ok();

    let member = Member { host: &new[0], ..site.member(1) };
    assert!(keys(&member, 0)? == old_keys, "the keys differ");
    assert_eq!(rules(&member)?, old_rules);
    for host in new {
        shell(host, &format!("echo {clients} | base64 -d | tar -xzC /root"))?;
        assert!(!can_put(host, "/root/revoked", "/after/a"));
        // Only the state knows the certificates of the lost hosts.
        for lost in ["/root/kept", "/root/member"] {
            assert_eq!(can_put(host, lost, "/after/a"), !keeps_state, "{lost}");
        }
    }
    assert!(
        can_put(&new[0], "/etc/kept", "/after/b") && !can_put(&new[0], "/etc/kept", "/before/a")
    );
    assert!(scene.point(4)?.revision > revision);
    site.expect_no_change()?;
    site.write("main.tf", &scene.main)?;
    site.apply()?.expect_ok();
    recovers_offline(&scene, &new[0], revision)?;
    scene.site.down()
}

#[test]
fn one_apply_recovers_without_the_state() -> Outcome {
    recovers("loss", false)
}

#[test]
fn one_apply_recovers_with_the_state() -> Outcome {
    recovers("loss-state", true)
}
