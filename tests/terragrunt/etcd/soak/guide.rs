//! The six jobs of the guide "etcd with Terragrunt", from the page, against `MinIO`.

use std::{error::Error, fs, os::unix::fs::symlink, path::PathBuf};

use lab::{
    Family, Home, HostSpec, Release,
    bucket::{self, Bucket, Server},
    peers::program::Program,
};
use tests::{Outcome, Run, Site, cluster::Member, page::code};

use crate::{
    etcd::{GUIDE, prepared},
    tree::Tree,
};

/// Where the guide's commands run, relative to the tree's own `live`.
const UNITS: &str = "../infrastructure/live/etcd";

/// A user in the guide's copy of the examples, with no `AWS_*` or other override.
struct Reader {
    tree: Tree,
    /// The directories of `age-keygen` and of the provider's binary.
    path: String,
}

impl Reader {
    fn start(site: &Site, mut tree: Tree) -> Result<Self, Box<dyn Error>> {
        for name in ["USER", "PRIVATE_KEY_FILE", "KNOWN_HOSTS_FILE"] {
            tree.unset(&format!("TG_SSH_{name}"));
        }
        tree.set("AWS_EC2_METADATA_DISABLED", "true");
        let home = tree.live("..");
        let host = &site.hosts()[0];
        fs::create_dir(home.join(".ssh"))?;
        fs::copy(host.private_key_file(), home.join(".ssh/id_ed25519"))?;
        symlink(host.known_hosts_file(), home.join(".ssh/known_hosts"))?;
        fs::write(home.join(".ssh/config"), format!("User {}\n", host.user()))?;
        let examples = home.join("terraform-provider-etcd/terragrunt-examples");
        fs::create_dir_all(&examples)?;
        for name in ["live", "modules"] {
            crate::tree::copy(&home.join(name), &examples.join(name))?;
        }
        fs::create_dir(home.join("bin"))?;
        symlink(tree.provider_binary(), home.join("bin/terraform-provider-etcd"))?;
        let age = Program::newest("age")?.ensure(&Home::open()?)?;
        let path = format!("{}:{}", age.display(), home.join("bin").display());
        Ok(Self { tree, path })
    }

    /// Runs commands, and confirms each apply and destroy.
    fn run_in(&self, directory: &str, commands: &str) -> Result<Run, Box<dyn Error>> {
        let script = format!(
            "exec 2>&1\nunset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_PROFILE AWS_REGION\n\
             export PATH=\"{}:$PATH\" TF_CLI_ARGS_apply=-auto-approve \
             TF_CLI_ARGS_destroy=-auto-approve\nset -e\n{commands}",
            self.path
        );
        self.tree.shell(directory, &script)
    }

    fn follow(&self, commands: &str) -> Result<Run, Box<dyn Error>> {
        let run = self.run_in(UNITS, commands)?;
        run.expect_ok();
        Ok(run)
    }

    fn file(&self, name: &str) -> PathBuf {
        match name.strip_prefix("~/") {
            Some(in_home) => self.tree.live("..").join(in_home),
            None => self.tree.live(UNITS).join(name),
        }
    }

    /// Writes the file that a block's first line names, or sets the block's setting in it.
    fn write(&self, block: &str) -> Outcome {
        let (comment, setting) = block.split_once('\n').ok_or("a file name")?;
        let Some(name) = comment.strip_prefix("# In the locals of ") else {
            let name = comment.strip_prefix("# ").ok_or("a file name")?;
            return Ok(fs::write(self.file(name), block)?);
        };
        let key = setting.split(' ').next().unwrap_or_default();
        let text = fs::read_to_string(self.file(name))?;
        let others = text.lines().filter(|line| !line.starts_with(&format!("  {key} ")));
        let others = others.collect::<Vec<_>>().join("\n") + "\n";
        Ok(fs::write(
            self.file(name),
            others.replace("locals {", &format!("locals {{\n{setting}")),
        )?)
    }

    fn edit(&self, name: &str, from: &str, to: &str) -> Outcome {
        self.tree.edit(&format!("{UNITS}/{name}"), from, to)
    }

    /// Makes the edit of a section, and runs its commands.
    fn change(&self, heading: &str) -> Result<Run, Box<dyn Error>> {
        self.write(&code(GUIDE, heading, "hcl")?[0])?;
        self.follow(&code(GUIDE, heading, "shell")?.concat())
    }
}

fn member<'a>(site: &'a Site, index: usize, cluster: &'a str, port: u16) -> Member<'a> {
    let key = ["1", "2", "3"][index % 3];
    Member { host: &site.hosts()[index], cluster, key, port, other_port: None }
}

fn has_object(bucket: &Bucket, folder: &str, ending: &str) -> Result<bool, Box<dyn Error>> {
    let keys = bucket.client().keys()?;
    Ok(keys.iter().any(|key| key.starts_with(&format!("{folder}/")) && key.ends_with(ending)))
}

fn create(reader: &Reader, site: &Site, bucket: &Bucket) -> Outcome {
    let heading = "## 1. Create";
    let commands = code(GUIDE, heading, "shell")?;
    reader.run_in("..", &commands[0])?.expect_ok();
    reader.follow(&commands[1])?;
    let recipient = |file: &str| reader.follow(&format!("age-keygen -y ~/{file}"));
    let mut values = vec![
        ("age1-of-identity", recipient("identity.txt")?.text.trim().to_owned()),
        ("age1-of-ca-identity", recipient("ca-identity.txt")?.text.trim().to_owned()),
        ("acme-etcd", bucket.name().to_owned()),
        ("https://s3.example.org", bucket.endpoint()),
        ("secret-of-upload", bucket::SECRET.to_owned()),
        ("upload", bucket::KEY.to_owned()),
    ];
    let addresses = site.hosts().iter().map(|host| host.address().to_string());
    values.extend(["10.0.1.10", "10.0.1.11", "10.0.1.12"].into_iter().zip(addresses));
    for mut block in code(GUIDE, heading, "hcl")? {
        for (example, value) in &values {
            block = block.replace(&format!("\"{example}\""), &format!("\"{value}\""));
        }
        reader.write(&block)?;
    }
    let user = format!("= \"{}\"", site.hosts()[0].user());
    reader.edit("../common/ssh.hcl", "= \"root\"", &user)?;

    let created = reader.follow(&commands[2])?;
    created.expect_output("create etcd_cluster.this");
    for folder in ["k8s", "events", "ca-main"] {
        assert!(has_object(bucket, folder, ".age")?, "{folder} has no backup");
    }
    Ok(())
}

fn add_and_remove(reader: &Reader, site: &Site, bucket: &Bucket) -> Outcome {
    let heading = "## 4. Add";
    let commands = code(GUIDE, heading, "shell")?;
    reader.follow(&commands[0])?;
    reader.write(&code(GUIDE, heading, "hcl")?[0])?;

    let secrets = reader.file("~/.config/etcd-secrets/common.tfvars");
    fs::rename(&secrets, reader.file("~/aside"))?;
    let without_secret = reader.run_in(UNITS, "cd locks && terragrunt apply")?;
    assert!(!without_secret.is_ok(), "{without_secret}");
    without_secret.expect_output("common.tfvars, which does not exist");
    fs::rename(reader.file("~/aside"), &secrets)?;
    reader.follow(&commands[1])?.expect_output("locks");
    assert!(has_object(bucket, "locks", ".db.age")?);

    let removal = code(GUIDE, "## 5. Remove", "shell")?.concat();
    reader.run_in(UNITS, &removal)?.expect_output("Export AWS_ACCESS_KEY_ID");
    site.hosts()[0].root_text(&["systemctl", "is-active", "etcd-backup-locks.timer"])?;
    let credentials = format!(
        "export AWS_ACCESS_KEY_ID={} AWS_SECRET_ACCESS_KEY={}",
        bucket::KEY,
        bucket::SECRET
    );
    reader.follow(&format!("{credentials}\n{removal}"))?;
    assert!(has_object(bucket, "locks", "-final.db.age")?);
    assert!(!reader.file("locks").exists());
    assert_eq!(site.hosts()[0].root_text(&["find", "/etc/systemd", "-name", "*locks*"])?, "");
    Ok(())
}

#[test]
fn the_six_jobs_work_as_printed() -> Outcome {
    if !Server::Minio2024.is_available_or_skip() {
        return Ok(());
    }
    let (mut site, tree) = prepared("terragrunt-guide")?;
    site.lab.add(&[HostSpec::new(Release::Bookworm)])?;
    let network = site.lab.network().ok_or("a network")?;
    let bucket = Bucket::start_on(Server::Minio2024, network.gateway(Family::V4))?;
    let reader = Reader::start(&site, tree)?;
    create(&reader, &site, &bucket)?;
    member(&site, 0, "events", 2479).etcdctl(&["put", "key", "kept"])?;

    let overridden = reader.change("## 2. Override")?;
    for line in ["events: no changes", "update etcd_backup_schedule.this[0]"] {
        overridden.expect_output(line);
    }
    let job = site.hosts()[0].root_text(&["sh", "-c", "cat /etc/etcd-node/backup-k8s*"])?;
    assert!(job.contains("\"days\": 14"), "{job}");

    reader.change("## 3. Upgrade")?.expect_output("version: \"3.6.18\" -> \"3.7.5\"");
    let status = member(&site, 2, "events", 2479).etcdctl(&["endpoint", "status"])?;
    assert!(status.contains("3.7.5"), "{status}");

    add_and_remove(&reader, &site, &bucket)?;

    site.hosts()[0].kill()?;
    for (cluster, port) in [("k8s", 2379), ("events", 2479)] {
        member(&site, 2, cluster, port).await_leader()?;
    }
    let quoted = |index: usize| format!("\"{}\"", site.hosts()[index].address());
    reader.edit("../common/etcd.hcl", &quoted(0), &quoted(3))?;
    let replaced = reader.follow(&code(GUIDE, "## 6. Replace", "shell")?.concat())?;
    for advice in ["member can be replaced", "replace it in nodes", "To fail over"] {
        assert!(!replaced.text.contains(advice), "{advice}: {replaced}");
    }
    let new = member(&site, 3, "events", 2479);
    assert_eq!(new.etcdctl(&["get", "key", "--print-value-only"])?, "kept");
    reader.follow("../nightly.sh")?;
    site.down()
}
