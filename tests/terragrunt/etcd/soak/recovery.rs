//! The README restores the production example on new hosts: after the loss of all hosts, and as a
//! drill.

use std::{error::Error, fs, os::unix::fs::PermissionsExt, path::Path, process::Command};

use lab::{
    Family, Home, Host, HostSpec, Release,
    bucket::{self, Bucket, Server},
    peers::program::Program,
};
use serde_json::json;
use tests::{Outcome, cluster::Member, page::code};

use crate::{
    etcd::{GUIDE, README, drill, prepared},
    tree::Tree,
};

const PASSWORD: &str = "password-of-patroni";

/// The key that each cluster stores its own name in. Patroni may read it.
const KEY: &str = "/service/name";

/// Each cluster, its client port, and the helper's command that saves its latest writes.
const CLUSTERS: [(&str, u16, &str); 3] =
    [("k8s", 2379, "delta"), ("events", 2479, "backup"), ("config", 2579, "delta")];

#[test]
fn the_readme_recovers_the_ca_and_all_clusters_on_new_hosts() -> Outcome {
    if !Server::Minio2024.is_available_or_skip() {
        return Ok(());
    }
    let (mut site, mut tree) = prepared("terragrunt-lost")?;
    let network = site.lab.network().ok_or("a network")?;
    let bucket = Bucket::start_on(Server::Minio2024, network.gateway(Family::V4))?;
    let age = Program::newest("age")?.ensure(&Home::open()?)?;
    configure(&mut tree, &bucket, &age)?;
    add_patroni(&tree, &site.hosts()[2])?;
    tree.all("etcd", &["apply", "-no-color"])?.expect_ok();

    let root = ["output", "-json", "root_certificate"];
    let original = tree.json("etcd/ca", &root)?;
    let fingerprint = tree.json("etcd/ca", &["output", "-json", "root_fingerprint"])?;
    let first = &site.hosts()[0];
    for (cluster, port, save) in CLUSTERS {
        member(first, cluster, port).etcdctl(&["put", KEY, cluster])?;
        on_host(first, &[save, cluster, "--now"])?;
    }
    on_host(&site.hosts()[2], &["rehearse", "config"])?;
    // This backup lists the clusters, as the next scheduled one would.
    on_host(first, &["backup", "ca-main", "--now"])?;

    for host in site.hosts() {
        host.kill()?;
    }
    site.lab.add(&vec![HostSpec::new(Release::Bookworm); 3])?;
    let new = &site.hosts()[3..];
    new[2].root_text(&["useradd", "postgres"])?;
    let addresses: Vec<_> = new.iter().map(|host| host.address().to_string()).collect();
    tree.set_hosts(&addresses.join(","))?;
    set_patroni_host(&tree, &addresses[2])?;
    expect_only_the_pinned_root(&tree, &fingerprint.to_string())?;
    let script = code(README, "## Disaster recovery", "shell")?.concat() + "../nightly.sh\n";
    follow(&tree, &age, &script)?;

    assert_eq!(tree.json("etcd/ca", &root)?, original);
    for (cluster, port, _) in CLUSTERS {
        let member = member(&new[0], cluster, port);
        assert_eq!(member.etcdctl(&["get", KEY, "--print-value-only"])?, cluster);
        let health = member.etcdctl(&["endpoint", "health", "--cluster"])?;
        assert_eq!(health.matches("is healthy").count(), 3, "{health}");
    }
    assert_eq!(as_patroni(&new[2], KEY)?, "config");
    let denied = as_patroni(&new[2], "/config/key").expect_err("another role's key");
    assert!(denied.to_string().contains("permission denied"), "{denied}");

    let removal = code(GUIDE, "## 5. Remove a cluster", "shell")?.concat();
    follow(&tree, &age, &removal.lines().take(1).collect::<String>().replace("locks", "config"))?;
    assert_eq!(backups(&bucket, "config", "-final.db.age")?.len(), 1);
    site.down()
}

/// Plans the CA's recovery with an empty state, and leaves its root pinned.
fn expect_only_the_pinned_root(tree: &Tree, fingerprint: &str) -> Outcome {
    let plan = |pin: &str| {
        fs::write(tree.live("etcd/ca/ca.hcl"), format!("locals {{ root_fingerprint = {pin} }}\n"))?;
        let script = "export TF_VAR_restore_identity=\"$(cat ~/ca-identity.txt)\"
            ETCD_RESTORE_LOST=true terragrunt plan -no-color 2>&1";
        tree.shell("etcd/ca", script)
    };
    let forget = "terragrunt state pull >~/ca.tfstate && terragrunt state rm etcd_step_ca.this \
                  etcd_backup_schedule.this";
    tree.shell("etcd/ca", forget)?.expect_ok();
    let other = plan(&format!("\"{}\"", "0".repeat(64)))?;
    assert!(!other.is_ok(), "{other}");
    let own = plan(fingerprint)?;
    own.expect_output("CA main will be restored");
    assert!(own.is_ok() && !own.text.contains("Nothing verifies"), "{own}");
    tree.shell("etcd/ca", "terragrunt state push -force ~/ca.tfstate")?.expect_ok();
    Ok(())
}

#[test]
fn the_readme_restores_a_drill_beside_production() -> Outcome {
    if !Server::Minio2024.is_available_or_skip() {
        return Ok(());
    }
    let (mut site, mut tree) = prepared("terragrunt-copy")?;
    let network = site.lab.network().ok_or("a network")?;
    let bucket = Bucket::start_on(Server::Minio2024, network.gateway(Family::V4))?;
    let age = Program::newest("age")?.ensure(&Home::open()?)?;
    configure(&mut tree, &bucket, &age)?;
    for unit in ["etcd/events", "etcd/config"] {
        fs::remove_dir_all(tree.live(unit))?;
    }
    tree.all("etcd", &["apply", "-no-color"])?.expect_ok();
    site.lab.add(&vec![HostSpec::new(Release::Bookworm); 3])?;
    let (first, new) = (&site.hosts()[0], &site.hosts()[3..]);
    let original = member(first, "k8s", 2379);
    original.etcdctl(&["put", KEY, "k8s"])?;
    on_host(first, &["delta", "k8s", "--now"])?;

    drill::add_units(&tree, |content| with_hosts(content, new))?;
    let policy = code("docs/guides/backup-storage.md", "## One key for each cluster", "json")?;
    let policy = policy.concat().replace("acme-etcd", bucket.name());
    let user = bucket.add_user("k8s-drill-upload", &policy.replace("k8s", "backups/k8s-drill"))?;
    let secrets = format!(
        "backup_secrets = {{ \"s3.secret_access_key\" = \"{}\" }}\nrestore_identity = <<EOF\n\
         {}EOF\n",
        user.access_key.1,
        fs::read_to_string(tree.live("../identity.txt"))?,
    );
    let file = tree.live("../.config/etcd-secrets/k8s-drill.tfvars");
    fs::write(&file, secrets)?;
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
    let steps = code(README, drill::HEADING, "shell")?;
    follow(&tree, &age, &steps[1])?;

    // `Member` expects the root of the shared CA.
    let stem = "/etc/etcd/ssl/etcd-k8s-drill-1-client";
    let get = format!(
        "/opt/bin/etcdctl --endpoints https://127.0.0.1:2379 --cacert \
         /etc/etcd/ssl/drill-ca-root_ca.crt --cert {stem}.crt --key {stem}.key get {KEY} \
         --print-value-only"
    );
    assert_eq!(new[0].root_text(&get.split(' ').collect::<Vec<_>>())?, "k8s");
    assert_ne!(backups(&bucket, "k8s-drill", ".db.age")?, [""; 0]);

    follow(&tree, &age, &steps[2])?;
    assert!(!tree.live("etcd/k8s-drill").exists());
    on_host(first, &["backup", "k8s", "--now"])?;
    let plan = tree.all("etcd", &["plan", "-no-color", "-detailed-exitcode"])?;
    assert_eq!(plan.code, 0, "{plan}");
    site.down()
}

/// Keeps the state and the backups in the bucket, and the identities and secrets in the home
/// directory.
fn configure(tree: &mut Tree, bucket: &Bucket, age: &Path) -> Outcome {
    let generate = |name: &str| -> Result<(String, String), Box<dyn Error>> {
        let identity = String::from_utf8(Command::new(age.join("age-keygen")).output()?.stdout)?;
        fs::write(tree.live("..").join(name), &identity)?;
        let mut lines = identity.lines();
        let recipient = lines.find_map(|line| line.strip_prefix("# public key: "));
        Ok((recipient.ok_or("a recipient")?.to_owned(), identity.clone()))
    };
    let (of_restores, _) = generate("identity.txt")?;
    let (of_ca, _) = generate("ca-identity.txt")?;
    let (of_tests, test_identity) = generate("test-identity.txt")?;
    tree.keep_state_in(bucket);
    tree.share("backup.recipients", [of_restores, of_tests])?;
    tree.share("ca_backup.recipients", [of_ca])?;
    tree.share("backup.rehearsal", json!({}))?;
    tree.share("backup.s3.bucket", bucket.name())?;
    tree.share("backup.s3.endpoint", bucket.endpoint())?;
    tree.share("backup.s3.prefix", "backups")?;
    tree.share("backup.s3.access_key_id", bucket::KEY)?;

    let upload = format!("\"s3.secret_access_key\" = \"{}\"\n", bucket::SECRET);
    let with_test = format!("{upload}\"rehearsal.identity\" = <<EOF\n{test_identity}EOF\n");
    let passwords = format!("rbac_passwords = {{ patroni = \"{PASSWORD}\" }}\n");
    let directory = tree.live("../.config/etcd-secrets");
    fs::create_dir_all(&directory)?;
    for (unit, of_backups, others) in [
        ("ca", &upload, ""),
        ("events", &upload, ""),
        ("k8s", &with_test, ""),
        ("config", &with_test, passwords.as_str()),
    ] {
        let file = directory.join(format!("{unit}.tfvars"));
        let secrets = format!("backup_secrets = {{\n{of_backups}}}\n{others}");
        fs::write(&file, secrets)?;
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
    }
    Ok(())
}

fn add_patroni(tree: &Tree, host: &Host) -> Outcome {
    host.root_text(&["useradd", "postgres"])?;
    tree.edit(CONFIG_FILE, "# patroni = { roles", "patroni = { roles")?;
    tree.edit(CONFIG_FILE, "locals {\n", "locals {\nclient_certificates = {}\n")?;
    set_patroni_host(tree, &host.address().to_string())
}

const CONFIG_FILE: &str = "etcd/config/cluster.hcl";

fn set_patroni_host(tree: &Tree, host: &str) -> Outcome {
    let text = fs::read_to_string(tree.live(CONFIG_FILE))?;
    let line = text.lines().find(|line| line.starts_with("client_certificates = "));
    let patroni = json!({"nodes": crate::tree::nodes(host), "common_name": "", "user": "postgres"});
    let setting = format!("\nclient_certificates = {{ patroni = {patroni} }}");
    tree.edit(CONFIG_FILE, &format!("\n{}", line.ok_or("the setting")?), &setting)
}

/// Replaces the addresses of the README with those of the lab.
fn with_hosts(steps: &str, new: &[Host]) -> String {
    let hosts = [("10.0.2.10", &new[0]), ("10.0.2.11", &new[1]), ("10.0.2.12", &new[2])];
    let mut steps = steps.to_owned();
    for (documented, host) in hosts {
        steps = steps.replace(documented, &host.address().to_string());
    }
    steps
}

/// Runs commands of the README, and confirms each apply and destroy.
fn follow(tree: &Tree, age: &Path, commands: &str) -> Outcome {
    let script = format!(
        "exec 2>&1\nexport PATH=\"{}:$PATH\" TF_CLI_ARGS_apply=-auto-approve \
         TF_CLI_ARGS_destroy=-auto-approve\nset -ex\n{commands}",
        age.display()
    );
    tree.shell("etcd", &script)?.expect_ok();
    Ok(())
}

fn member<'a>(host: &'a Host, cluster: &'a str, port: u16) -> Member<'a> {
    Member { host, cluster, key: "1", port, other_port: None }
}

/// Runs the helper.
fn on_host(host: &Host, arguments: &[&str]) -> Outcome {
    host.root_text(&[&["/opt/etcd-node/current/etcd-node"], arguments].concat())?;
    Ok(())
}

/// Reads a key of `config` with Patroni's certificate and password.
fn as_patroni(host: &Host, key: &str) -> Result<String, Box<dyn Error>> {
    let stem = "/etc/etcd-client/ssl/etcd-config";
    let command = format!(
        "/opt/bin/etcdctl --endpoints https://{}:2579 --cacert {stem}-ca.crt --cert \
         {stem}-client.crt --key {stem}-client.key --user patroni:{PASSWORD} get {key} \
         --print-value-only",
        host.address()
    );
    Ok(host.root_text(&command.split(' ').collect::<Vec<_>>())?)
}

/// The keys of the objects in a folder of backups that have this ending, oldest first.
fn backups(bucket: &Bucket, folder: &str, ending: &str) -> Result<Vec<String>, Box<dyn Error>> {
    let mut keys = bucket.client().keys()?;
    keys.retain(|key| key.starts_with(&format!("backups/{folder}/")) && key.ends_with(ending));
    keys.sort();
    Ok(keys)
}
