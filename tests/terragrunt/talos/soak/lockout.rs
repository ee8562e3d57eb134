//! The guide's response to a compromised backup host, on real Talos with `MinIO`.

use lab::{
    Family, HostSpec, Release,
    bucket::{Bucket, Server},
};
use serde_json::json;
use tests::{Outcome, Site, page};

use super::backups::{BACKUP, BackedUp, GUIDE, KEY};
use crate::talos::{PLAN, expect_refusal};

#[test]
fn a_compromised_host_keeps_no_access_to_etcd_or_the_bucket() -> Outcome {
    if !Server::Minio.is_available_or_skip() {
        return Ok(());
    }
    let site = Site::new("talos-lockout", vec![HostSpec::new(Release::Bookworm); 2])?;
    let gateway = site.lab.network().ok_or("a network")?.gateway(Family::V4);
    let bucket = Bucket::start_on(Server::Minio, gateway)?;
    let statement = json!({"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::*"});
    let policy = json!({"Version": "2012-10-17", "Statement": [statement]}).to_string();
    let old_key = bucket.add_user("old-key", &policy)?;
    let scene = BackedUp::create_with(site, bucket, &old_key, 1)?;
    let cluster = &scene.cluster;
    let tree = &cluster.tree;
    let old_host = &scene.site.hosts()[0];
    let new_host = &scene.site.hosts()[1];

    // The intruder keeps a copy of the host's credentials.
    let root = old_host.root_directory().display().to_string();
    let files = format!("{root}/etc/etcd-node/backup-luna.talos");
    let as_intruder = |arguments: &str| {
        let node = "-e fd00:102::11 -n fd00:102::11";
        scene.run(&format!("talosctl --talosconfig ~/stolen --context host {node} {arguments}"))
    };
    let steal = format!("config add host --ca {files}-ca.crt --crt {files}.crt --key {root}{KEY}");
    as_intruder(&steal)?.expect_ok();
    as_intruder("etcd snapshot ~/before.db")?.expect_ok();
    assert_ne!(old_key.keys()?, [""; 0]);

    scene.bucket.remove_user(&old_key)?;
    // The lab gives all users the same secret, so the file of secrets stays.
    let new_key = scene.bucket.add_user("new-key", &policy)?;
    old_host.kill()?;
    let shared = "common/clusters.hcl";
    let [from, to] = [old_host, new_host].map(|host| format!("\"{}\"", host.address()));
    tree.edit(shared, &from, &to)?;
    tree.edit(shared, old_key.access_key.0, new_key.access_key.0)?;
    tree.edit(shared, "secrets_version = 1", "secrets_version = 2")?;
    let before = scene.backups();
    let steps = page::code(GUIDE, "## Lock out a compromised backup host", "shell")?;
    // The guide says that the import can be repeated.
    for step in [0, 1, 1, 2] {
        scene.run(&steps[step])?.expect_ok();
    }

    // The intruder can fetch the new CA's certificate from any node.
    let trust_new_ca = "sed -i \"s|^\\( *ca:\\).*|$(grep -m1 ' ca:' $TALOSCONFIG)|\" ~/stolen";
    scene.run(trust_new_ca)?.expect_ok();
    let refused = as_intruder("etcd snapshot ~/after.db")?;
    expect_refusal(&refused, "rpc error");
    assert!(!refused.text.contains("x509: certificate signed by unknown"), "{refused}");
    assert!(old_key.keys().is_err());
    assert!(scene.backups().len() > before.len());
    assert_eq!(scene.sets_of_secrets().len(), 2, "the new CA is stored beside the old one");
    scene.download("")?.expect_ok();
    scene.command("status")?.expect_ok();
    tree.terragrunt(BACKUP, PLAN)?.expect_ok();
    assert_eq!(cluster.reboots()?, [0_u8; 0]);
    cluster.expect_settled()?;
    scene.site.down()
}
