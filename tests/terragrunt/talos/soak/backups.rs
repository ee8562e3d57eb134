//! The guide to backups, on real Talos with a backup host and a bucket.

use std::{error::Error, fs};

use lab::{
    Family, Home, HostSpec, Release,
    bucket::{self, Bucket, Client},
    peers::program::Program,
};
use tests::{Outcome, Run, Site, cluster::until, frozen, page, read_only::create_user, workdir};

use crate::{
    talos::{
        APPLY, BOOTSTRAP, CLUSTER, CONFIG, FILE, PLAN, add,
        cluster::{Cluster, WORKER},
        expect_refusal,
    },
    tree::Tree,
};

pub(super) const GUIDE: &str = "docs/guides/talos-backups.md";
pub(super) const BACKUP: &str = "clusters/cluster-102/backup";
const BACK_UP: &str = "/opt/etcd-node/current/etcd-node backup luna --now";
pub(super) const KEY: &str = "/etc/etcd-node/secrets/backup-luna.talos.key";
const SECRETS: &str = "~/.config/etcd-secrets/cluster-102.tfvars";

pub(super) struct BackedUp {
    pub(super) cluster: Cluster,
    pub(super) bucket: Bucket,
    pub(super) site: Site,
}

fn age(binary: &str) -> Result<String, Box<dyn Error>> {
    Ok(Program::newest("age")?.ensure(&Home::open()?)?.join(binary).display().to_string())
}

/// Writes an identity to the home directory, and returns its recipient.
fn generate_identity(tree: &Tree, file: &str) -> Result<String, Box<dyn Error>> {
    let printed = tree.shell("", &format!("{} -o ~/{file}", age("age-keygen")?))?.text;
    let recipient = printed.split_whitespace().find(|word| word.starts_with("age1"));
    Ok(recipient.ok_or("a public key")?.to_owned())
}

impl BackedUp {
    fn create(name: &str, controlplanes: u8) -> Result<Self, Box<dyn Error>> {
        let site = Site::new(name, vec![HostSpec::new(Release::Bookworm)])?;
        let bucket = Bucket::start_at(site.lab.network().ok_or("a network")?.gateway(Family::V4))?;
        let client = bucket.client();
        Self::create_with(site, bucket, &client, controlplanes)
    }

    /// The site's first host uploads with the access key of `uploader`.
    pub(super) fn create_with(
        site: Site,
        bucket: Bucket,
        uploader: &Client,
        controlplanes: u8,
    ) -> Result<Self, Box<dyn Error>> {
        let (access_key_id, secret) = uploader.access_key;
        let mut cluster = Cluster::boot(Tree::new()?, controlplanes)?;
        cluster.site().connect(&site.lab)?;
        let (tree, host) = (&mut cluster.tree, &site.hosts()[0]);
        tree.log_in(host);
        tree.set("TALOSCONFIG", &tree.live("talosconfig").display().to_string());

        let recipient = generate_identity(tree, "identity.txt")?;
        let secrets_recipient = generate_identity(tree, "secrets-identity.txt")?;
        let blocks = page::code(GUIDE, "## Turn backups on", "hcl")?;
        let settings = blocks[0]
            .replace("10.0.1.20", &host.address().to_string())
            .replacen("age1...", &recipient, 1)
            .replace("age1...", &secrets_recipient)
            .replace("acme-etcd", bucket.name())
            .replace("eu-central-1", &format!("us-east-1\", endpoint = \"{}", bucket.endpoint()))
            .replace("upload", access_key_id);
        tree.edit("common/clusters.hcl", "locals {\n", &format!("locals {{\n{settings}\n"))?;
        let secrets = blocks[1].replace("...", secret);
        let write = format!("echo '{secrets}' | install -D -m 600 /dev/stdin {SECRETS}");
        tree.shell("", &write)?.expect_ok();

        cluster.apply()?.expect_ok();
        assert_eq!(cluster.voters()?, usize::from(controlplanes));
        cluster.tree.terragrunt(BACKUP, APPLY)?.expect_ok();
        Ok(Self { cluster, bucket, site })
    }

    fn on_host(&self, commands: &str) -> Result<String, Box<dyn Error>> {
        Ok(self.site.hosts()[0].root_text(&["sh", "-ec", commands])?)
    }

    pub(super) fn backups(&self) -> Vec<String> {
        let mut keys = self.bucket.client().keys().expect("a listing");
        keys.retain(|key| key.contains(".json"));
        keys.sort();
        keys
    }

    pub(super) fn sets_of_secrets(&self) -> Vec<String> {
        let mut keys = self.bucket.client().keys().expect("a listing");
        keys.retain(|key| key.starts_with("luna/secrets/"));
        keys.sort();
        keys
    }

    /// Imports the newest set of secrets, which the identity of the backups cannot decrypt.
    fn import_secrets(&self) -> Outcome {
        let file = self.cluster.tree.live("luna-secrets.age");
        self.bucket.client().download(self.sets_of_secrets().last().ok_or("a set")?, &file)?;
        let commands = page::code(GUIDE, "## Keep the cluster's secrets", "shell")?[1]
            .replace("age --decrypt", &format!("{} --decrypt", age("age")?))
            .replace("~/luna-secrets.age", &file.display().to_string());
        let as_backup = commands.replace("secrets-identity.txt", "identity.txt");
        expect_refusal(&self.run(&as_backup)?, "no identity matched");
        self.run(&commands)?.expect_ok();
        Ok(())
    }

    /// Writes a key, and waits for a backup that the timer has started afterwards.
    fn write(&self, node: u8, key: &str) -> Outcome {
        self.cluster.site().etcd_shell(node, &format!("etcdctl put /test/{key} 1"))?;
        self.on_host("systemctl stop etcd-backup-luna.service")?;
        let before = self.backups();
        // One wait is shorter than the timer's interval and a run.
        let wait = || until("the timer has taken a backup", || self.backups() != before);
        wait().or_else(|_| wait())?;
        let is_idle = "systemctl show -P ActiveState etcd-backup-luna.service | grep -x inactive";
        until("the run has ended", || self.on_host(is_idle).is_ok())
    }

    pub(super) fn run(&self, commands: &str) -> Result<Run, Box<dyn Error>> {
        let commands = commands.replace("terragrunt apply", "terragrunt apply -auto-approve");
        fs::write(self.cluster.tree.live("guide.sh"), commands)?;
        self.cluster.tree.shell(CLUSTER, "timeout 600 sh -e ../../guide.sh")
    }

    pub(super) fn download(&self, flags: &str) -> Result<Run, Box<dyn Error>> {
        let binary = workdir::provider(&Home::open()?)?.binary;
        let command = page::code(GUIDE, "## Recover the cluster", "shell")?[0]
            .replace("terraform-provider-etcd", &binary.display().to_string())
            .replace("acme-etcd", self.bucket.name())
            .replace(
                "eu-central-1",
                &format!("us-east-1 --endpoint {} {flags}", self.bucket.endpoint()),
            );
        let (key, secret) = (bucket::KEY, bucket::SECRET);
        self.run(&format!("AWS_ACCESS_KEY_ID={key} AWS_SECRET_ACCESS_KEY={secret} {command}"))
    }

    /// Runs a command of the provider's binary on the schedule's state.
    pub(super) fn command(&self, arguments: &str) -> Result<Run, Box<dyn Error>> {
        let binary = workdir::provider(&Home::open()?)?.binary;
        self.run(&format!(
            "{} {arguments} --state {} --user $TG_SSH_USER --identity $TG_SSH_PRIVATE_KEY_FILE \
             --known-hosts $TG_SSH_KNOWN_HOSTS_FILE",
            binary.display(),
            self.cluster.tree.state(BACKUP).display()
        ))
    }

    fn recreate_control_planes(&self, machine_id: &str) -> Outcome {
        for node in [11, 12, 13] {
            self.cluster.site().wipe(node)?;
            self.cluster.site().start(node)?;
        }
        self.cluster
            .pretend_machines(|node| if node == WORKER { "false" } else { machine_id }.to_owned())
    }

    /// Returns the keys of the recovered cluster.
    fn recover(&self) -> Result<Vec<String>, Box<dyn Error>> {
        let blocks = page::code(GUIDE, "## Recover the cluster", "shell")?;
        self.run(&format!("({}) &\n{}\nwait $!", blocks[1], blocks[2]))?.expect_ok();
        assert_eq!(self.cluster.voters()?, 3);
        let keys = self.cluster.site().etcd_shell(13, "etcdctl get --prefix --keys-only /test/")?;
        self.run(&blocks[3])?.expect_ok();
        Ok(keys.split_whitespace().map(str::to_owned).collect())
    }
}

#[test]
fn two_recoveries_with_an_empty_bootstrap_between_them_lose_no_write() -> Outcome {
    let scene = BackedUp::create("talos-recovery", 3)?;
    let tree = &scene.cluster.tree;
    add(tree, "backup = { schedule = \"1m\" }")?;
    tree.terragrunt(BACKUP, APPLY)?.expect_ok();
    scene.cluster.site().stop(12)?;
    until("the others have a leader", || {
        scene.cluster.site().etcd_shell(11, "etcdctl get a").is_ok()
    })?;
    scene.write(11, "first")?;

    scene.recreate_control_planes("second")?;
    scene.download("")?.expect_ok();
    assert_eq!(scene.recover()?, ["/test/first"]);
    scene.write(11, "second")?;
    scene.download("")?.expect_output("r2-luna.db.age");

    scene.recreate_control_planes("empty")?;
    let with_data = scene.backups();
    scene
        .run("rm ~/luna.db; cd bootstrap; terragrunt apply -replace=talos_machine_bootstrap.this")?
        .expect_ok();
    scene.write(11, "unwanted")?;
    assert!(scene.backups().starts_with(&with_data));
    tree.terragrunt(BACKUP, PLAN)?.expect_output("as after an empty bootstrap");
    let refused = scene.download("")?;
    let choice = refused.text.split([' ', ',', '\n']).find(|word| word.contains("r2-luna"));
    assert!(!refused.is_ok(), "{refused}");
    scene.download(&format!("--from {}", choice.ok_or("the backup with data")?))?.expect_ok();

    // This time, every state is lost too.
    let configurations = || tree.json(CONFIG, &["output", "-json", "machine_configurations"]);
    let (before, first_set) = (configurations()?, scene.sets_of_secrets());
    fs::remove_dir_all(tree.live(".state"))?;
    fs::remove_file(tree.live("talosconfig"))?;
    tree.pretend_artifacts()?;
    scene.import_secrets()?;
    assert!(configurations()? == before, "the set has every secret");
    scene.recreate_control_planes("third")?;
    let import = "cd bootstrap; terragrunt import talos_machine_bootstrap.this machine_bootstrap";
    scene.run(import)?.expect_ok();
    assert_eq!(scene.recover()?, ["/test/first", "/test/second"]);
    scene.write(11, "third")?;
    scene.download("")?.expect_output("r4-luna.db.age");
    let id = format!("luna@{}", scene.site.hosts()[0].address());
    tree.terragrunt(BACKUP, &["import", "etcd_backup_schedule.this[0]", &id])?.expect_ok();
    tree.terragrunt(BACKUP, APPLY)?.expect_ok();
    let sets = scene.sets_of_secrets();
    assert!(sets.len() == 2 && sets.starts_with(&first_set), "{sets:?}");
    let plan = tree.terragrunt(BACKUP, PLAN)?;
    assert!(plan.is_ok() && !plan.text.contains("Warning"), "{plan}");
    scene.site.down()
}

#[test]
fn the_hosts_certificate_can_only_take_backups_and_is_reissued() -> Outcome {
    let scene = BackedUp::create("talos-certificate", 1)?;
    let tree = &scene.cluster.tree;
    let root = scene.site.hosts()[0].root_directory().display().to_string();
    let files = format!("{root}/etc/etcd-node/backup-luna.talos");
    let as_host = |arguments: &str| {
        let node = "-e fd00:102::11 -n fd00:102::11";
        scene.run(&format!("talosctl --talosconfig ~/host --context host {node} {arguments}"))
    };
    as_host(&format!("config add host --ca {files}-ca.crt --crt {files}.crt --key {root}{KEY}"))?
        .expect_ok();
    as_host("etcd members")?.expect_ok();
    for call in [
        "get machineconfig",
        "read /system/state/config.yaml",
        "apply-config --file ../../guide.sh",
        "config new ~/admin",
        "etcd leave",
    ] {
        expect_refusal(&as_host(call)?, "not authorized");
    }
    let state: serde_json::Value = serde_json::from_slice(&fs::read(tree.state(CONFIG))?)?;
    let pointer = "/instances/0/attributes/machine_secrets/certs/os/key";
    let mut resources = state["resources"].as_array().into_iter().flatten();
    let key = resources.find_map(|found| found.pointer(pointer)?.as_str()).ok_or("the CA's key")?;
    assert!(!fs::read_to_string(tree.state(BACKUP))?.contains(key));
    let stored = scene.on_host("find /etc/etcd-node /var/lib/etcd-node -type f -exec cat {} +")?;
    assert!(!stored.contains(key) && stored.contains("etcd_node_certificate_expiry_timestamp"));

    scene.on_host(&format!("rm {KEY}"))?;
    tree.terragrunt(BACKUP, APPLY)?.expect_output("issue a certificate for the Talos API");
    scene.on_host(BACK_UP)?;
    tree.terragrunt(BACKUP, PLAN)?.expect_ok();
    frozen::keep_resource(tree.state(BACKUP).parent().ok_or("a folder")?, "etcd_secrets_backup")?;
    frozen::records::keep_and_check_all("talos-records", &scene.site.hosts()[0], &scene.bucket)?;

    add(tree, "backup = null")?;
    tree.terragrunt(BACKUP, APPLY)?.expect_ok();
    assert_eq!(scene.on_host("find /etc -name '*backup-luna*'")?, "");
    assert!(scene.backups().len() >= 2);
    assert_eq!(scene.sets_of_secrets().len(), 1);
    scene.site.down()
}

#[test]
fn a_stream_that_is_cut_stores_nothing_and_a_failing_bucket_leaves_a_local_copy() -> Outcome {
    let scene = BackedUp::create("talos-cut", 1)?;
    let (nodes, tree) = (scene.cluster.site(), &scene.cluster.tree);
    add(tree, "backup = { schedule = \"yearly\", directory = \"/srv/copies\" }")?;
    tree.terragrunt(BACKUP, APPLY)?.expect_ok();
    let put = "head -c 1000000 /dev/urandom | etcdctl --command-timeout=60s put /large/$key";
    nodes.etcd_shell(11, &format!("for key in $(seq 150); do {put}; done"))?;
    let copies = || scene.on_host("find /srv/copies -name '*-luna.*' | sort");
    let before = (scene.backups(), copies()?);

    // The helper is paused in the stream while the node loses power.
    scene.on_host(&format!(
        "systemd-run --unit cut {BACK_UP}
        timeout 120 sh -c 'until find /srv/copies -size +2M | grep .; do sleep 0.02; done'
        systemctl kill --signal STOP cut"
    ))?;
    nodes.stop(11)?;
    nodes.start(11)?;
    scene.on_host("systemctl kill --signal CONT cut")?;
    until("the backup has failed", || scene.on_host("systemctl is-failed cut").is_ok())?;
    assert_eq!((scene.backups(), copies()?), before);
    for command in ["status", "doctor luna"] {
        expect_refusal(&scene.command(command)?, "the last backup failed on every host");
    }
    until("etcd is back", || nodes.etcd_shell(11, "etcdctl get a").is_ok())?;
    scene.command("backup luna")?.expect_ok();
    expect_refusal(&scene.command("undo luna /a --from latest")?, "is a Talos cluster");
    let status = scene.command("status luna")?;
    assert!(status.is_ok() && status.text.contains("ready    luna"), "{status}");

    // This server cannot store an object below another one.
    let (before, records) = (copies()?, scene.bucket.path("luna/positions"));
    fs::remove_dir_all(&records)?;
    fs::write(records, "")?;
    expect_refusal(&scene.command("backup luna")?, "positions");
    assert_ne!(copies()?, before);
    scene.site.down()
}

#[test]
fn a_schedule_outlives_lost_states_and_is_planned_without_root() -> Outcome {
    let mut scene = BackedUp::create("talos-import", 1)?;
    let tree = &scene.cluster.tree;
    let (key, secrets) = (scene.on_host(&format!("sha256sum {KEY}"))?, tree.live("secrets"));
    fs::rename(tree.state(CONFIG), &secrets)?;
    scene.run("cd backup; terragrunt plan -out ~/plan")?.expect_output(" 0 to destroy");
    fs::rename(secrets, tree.state(CONFIG))?;
    expect_refusal(&scene.run("cd backup; terragrunt apply ~/plan")?, "Mismatch between input");

    let read_only_key = create_user(&scene.site)?;
    add(tree, "backup = { read_only_user = \"drift\" }")?;
    fs::remove_file(tree.state(BACKUP))?;
    let id = format!("luna@{}", scene.site.hosts()[0].address());
    tree.terragrunt(BACKUP, &["import", "etcd_backup_schedule.this[0]", &id])?.expect_ok();
    tree.terragrunt(BACKUP, APPLY)?.expect_ok();
    assert_eq!(scene.on_host(&format!("sha256sum {KEY}"))?, key);

    let tree = &mut scene.cluster.tree;
    tree.set("TG_BACKUP_SSH_KEY_FILE", &read_only_key.display().to_string());
    tree.unset("TG_SSH_PRIVATE_KEY_FILE");
    tree.shell("", &format!("rm {SECRETS}"))?.expect_ok();
    tree.terragrunt(BACKUP, PLAN)?.expect_ok();
    scene.on_host("systemctl stop etcd-backup-luna.timer")?;
    let plan = scene.cluster.tree.terragrunt(BACKUP, PLAN)?;
    assert_eq!(plan.code, 2, "{plan}");

    // Backups can be turned off after their only host is lost.
    let tree = &mut scene.cluster.tree;
    tree.unset("TG_BACKUP_SSH_KEY_FILE");
    tree.log_in(&scene.site.hosts()[0]);
    scene.site.hosts()[0].kill()?;
    let forgetting = "{ forget_unreachable = true, read_only_user = \"drift\" }";
    for (from, to) in [("{ read_only_user = \"drift\" }", forgetting), (forgetting, "null")] {
        tree.edit(FILE, from, to)?;
        tree.terragrunt(BACKUP, APPLY)?.expect_ok();
    }
    scene.site.down()
}

#[test]
fn a_failed_snapshot_stops_an_upgrade_but_no_revert_and_no_new_vm() -> Outcome {
    let scene = BackedUp::create("talos-upgrade", 1)?;
    let (cluster, tree) = (&scene.cluster, &scene.cluster.tree);
    let snapshots = || scene.backups().iter().filter(|key| key.contains("-snapshot")).count();
    add(tree, "rolling_upgrades = false")?;
    tree.pretend_versions("v1.11.5", "1.31.5")?;
    let misspelt = "backup = { s3 = { prefx = \"staging\" } }";
    add(tree, misspelt)?;
    expect_refusal(&cluster.apply()?, "backup.s3");
    tree.edit(FILE, misspelt, "")?;
    cluster.apply()?.expect_ok();
    assert_eq!(snapshots(), 1);

    let broken = "backup = { s3 = { access_key_id = \"revoked\" } }";
    tree.edit(FILE, "rolling_upgrades = false", broken)?;
    tree.pretend_versions("v1.11.5", "1.31.4")?;
    cluster.apply()?.expect_ok();
    cluster.talosctl(11, "get kubeletspec -o yaml")?.expect_output("kubelet:v1.31.4");

    cluster.site().wipe(WORKER)?;
    cluster.site().start(WORKER)?;
    cluster.pretend_vms(Some(WORKER))?;
    tree.pretend_versions("v1.11.6", "1.31.4")?;
    expect_refusal(&cluster.apply()?, "-var skip_snapshot=true");
    until("the new VM is configured", || {
        cluster.talosctl(WORKER, "get kubeletspec").is_ok_and(|run| run.is_ok())
    })?;
    assert_eq!(cluster.reboots()?, [0_u8; 0]);
    scene.run("cd bootstrap; terragrunt apply -var skip_snapshot=true")?.expect_ok();
    assert_eq!((cluster.reboots()?.len(), snapshots()), (2, 1));
    tree.edit(FILE, broken, "")?;
    cluster.expect_settled()?;
    scene.site.down()
}

#[test]
fn a_cluster_that_is_created_again_starts_its_backups_under_a_new_prefix() -> Outcome {
    let scene = BackedUp::create("talos-again", 1)?;
    let (cluster, tree) = (&scene.cluster, &scene.cluster.tree);
    cluster.site().etcd_shell(11, "for key in $(seq 200); do etcdctl put /test/$key 1; done")?;
    let commands = tree.json(CONFIG, &["output", "-json", "upgrade_commands"])?;
    let (first, before) = (commands[0].as_str().ok_or("a command")?, scene.backups());
    let binary = tree.provider_binary().display().to_string();
    let login = "--user $TG_SSH_USER --identity $TG_SSH_PRIVATE_KEY_FILE \
                 --known-hosts $TG_SSH_KNOWN_HOSTS_FILE --state";
    let first = first.replace("terraform-provider-etcd", &binary).replace("--state", login);
    tree.shell(CONFIG, &first)?.expect_ok();
    assert_ne!(scene.backups(), before);

    for unit in [BACKUP, BOOTSTRAP, CONFIG] {
        tree.shell(unit, "TALOS_PROTECTED=false terragrunt destroy -auto-approve")?.expect_ok();
    }
    for node in [11, WORKER] {
        cluster.site().wipe(node)?;
        cluster.site().start(node)?;
    }
    cluster.pretend_machines(|_| "again".to_owned())?;
    cluster.apply()?.expect_ok();
    tree.terragrunt(BACKUP, APPLY)?.expect_ok();
    expect_refusal(&scene.command("status")?, "s3.prefix");

    let earlier = scene.backups();
    add(tree, "backup = { s3 = { prefix = \"again\" } }")?;
    tree.terragrunt(BACKUP, APPLY)?.expect_ok();
    scene.command("status")?.expect_ok();
    scene.download("--prefix again")?.expect_ok();
    assert!(earlier.iter().all(|key| scene.backups().contains(key)));
    scene.site.down()
}
