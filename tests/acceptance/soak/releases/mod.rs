//! Both compatibility promises, against a real build of each earlier release: its configurations
//! work after the changelog's upgrade steps, and this build reads the states, hosts and backups
//! that it wrote.

mod admission;
mod defaults;
mod incidents;
mod options;
mod recoveries;
mod revocation;

use std::{collections::BTreeSet, error::Error, fs, path::Path, process::Command};

use lab::{
    Family, Home, HostSpec, Release, bucket::Bucket, platform::Architecture, release::Earlier,
    repository,
};
use serde_json::Value as Json;
use tests::{Outcome, Run, Site, cluster::while_writing, newcomer::Newcomer, page::code, shell};

use crate::backups::{Age, TAKE, filled, found, guide};

const GUIDE: &str = "docs/guides/upgrade-provider.md";

const ALL_HOSTS: [usize; 4] = [1, 2, 3, 4];

/// The data-safety repair of 0.2.2. The changelog lists every repair that a plan may show.
const TMPFILES: &str = "install the tmpfiles.d rule on ";

/// The repair that every earlier release needs.
const TIMER_HELPER: &str = "update etcd-node for the timers on ";

/// The steps that install the current binaries, jobs, the compaction timer and revocation.
const UPGRADE: [&str; 14] = [
    "install ",
    "write the ",
    "prepare the host of ",
    "write configuration and units on ",
    "enable the unit and timers on ",
    "create or update the CA's keys and configuration on ",
    "restart step-ca on ",
    "wait until step-ca on ",
    "write the root certificate and the renewal units on ",
    "write the CA's configuration on ",
    " a standby",
    "issue ",
    RESTART_MEMBERS,
    "reload ",
];
const RESTART_MEMBERS: &str = " one at a time (the leader last); the cluster keeps serving";

/// The changelog's "Upgrade from a build before 0.1.0".
const PRE_RELEASE: [&str; 2] = [TMPFILES, "write the systemd unit on "];

/// A second CA and cluster, on the fourth host. `HOSTS` and `MORE` stand for the variables of a
/// release.
const MODULE_CALLS: &str = r#"
module "ca" {
  source = "./modules/etcd-ca"
  name   = "second"
  HOSTS
}

module "events" {
  source = "./modules/etcd-cluster"
  name   = "events"
  issuer = module.ca.issuer
  HOSTS
  MORE
}
"#;
const HOSTS: &str = r#"hosts = { "1" = "10.0.1.21" }"#;
const NODES: &str = r#"nodes = { "1" = { host = "10.0.1.21" } }"#;
const BACKUP_AND_CLIENT: &str = r#"backup = { recipients = ["age1…"], directory = "/srv/events", schedule = "monthly" }
  api_servers = { "1" = { host = "10.0.1.21" } }"#;

/// Runs the service of every renewal timer, and then makes its command renew the certificate.
const RENEW: &str = r#"
timers=$(systemctl list-units --plain --no-legend --state=active '*renew*.timer' | cut -d' ' -f1)
test -n "$timers"
for timer in $timers; do
  service=${timer%.timer}.service
  systemctl start $service
  command=$(systemctl cat $service | sed -n 's/^ExecStart=//p')
  certificate=$(echo "$command" | sed 's/.*--certificate \([^ ]*\).*/\1/')
  before=$(cat $certificate)
  $command --force
  test "$before" != "$(cat $certificate)"
done
"#;

/// How a release differs from the others.
struct Case {
    name: &'static str,
    /// How its modules name hosts.
    hosts: &'static str,
    /// Whether it has backups and client certificates.
    has_backups: bool,
    /// The steps that this build may plan for its resources, besides those for the timers.
    repairs: &'static [&'static str],
}

#[test]
fn upgrades_from_v0() -> Outcome {
    check_upgrade(&Case { name: "v0", hosts: HOSTS, has_backups: false, repairs: &PRE_RELEASE })
}

#[test]
fn upgrades_from_0_1_0() -> Outcome {
    check_upgrade(&Case { name: "0.1.0", hosts: NODES, has_backups: false, repairs: &[TMPFILES] })
}

#[test]
fn upgrades_from_0_2_0() -> Outcome {
    check_upgrade(&with_backups("0.2.0", &[TMPFILES]))
}

#[test]
fn upgrades_from_0_2_1() -> Outcome {
    check_upgrade(&with_backups("0.2.1", &[TMPFILES]))
}

#[test]
fn upgrades_from_0_2_2() -> Outcome {
    check_upgrade(&with_backups("0.2.2", &[]))
}

#[test]
fn upgrades_from_0_3_0() -> Outcome {
    check_upgrade(&with_backups("0.3.0", &[]))
}

#[test]
fn upgrades_from_0_4_0() -> Outcome {
    check_upgrade(&with_backups("0.4.0", &[]))
}

#[test]
fn upgrades_from_0_5_0() -> Outcome {
    check_upgrade(&with_backups("0.5.0", &[]))
}

#[test]
fn upgrades_from_0_6_0() -> Outcome {
    check_upgrade(&with_backups("0.6.0", &[]))
}

#[test]
fn upgrades_from_0_7_0() -> Outcome {
    check_upgrade(&with_backups("0.7.0", &[]))
}

#[test]
fn upgrades_from_0_8_0() -> Outcome {
    check_upgrade(&with_backups("0.8.0", &[]))
}

fn with_backups(name: &'static str, repairs: &'static [&'static str]) -> Case {
    Case { name, hosts: NODES, has_backups: true, repairs }
}

fn check_upgrade(case: &Case) -> Outcome {
    let earlier = Earlier::ensure(&Home::open()?, case.name)?;
    let site = Site::new("releases", vec![HostSpec::new(Release::Bookworm); 4])?;
    let scene = Scene::new(&site)?;
    scene.create(case, &earlier)?;
    if case.has_backups {
        scene.add_backups_and_client(&earlier.sources)?;
    }
    scene.upgrade_provider(case)?;
    let upgraded = starts(&site, &ALL_HOSTS)?;
    scene.follow("tofu plan -detailed-exitcode && tofu apply")?;
    assert_eq!(starts(&site, &ALL_HOSTS)?, upgraded);

    if !case.has_backups {
        scene.add_backups_and_client(&repository::root())?;
    }
    for host in site.hosts() {
        host.root_text(&["sh", "-exc", RENEW])?;
    }
    scene.check_client()?;
    scene.upgrade_etcd_and_restore()?;
    drop(scene);
    site.down()
}

/// How often the members on these hosts have been started. Each of them must be running.
fn starts(site: &Site, hosts: &[usize]) -> Result<Vec<usize>, Box<dyn Error>> {
    const MEMBERS: [&str; 4] = ["demo-1", "demo-2", "demo-3", "events-1"];
    let count = |number: &usize| {
        let unit = format!("etcd-{}", MEMBERS[number - 1]);
        let script = format!("systemctl is-active {unit}; journalctl -o cat -u {unit}");
        Ok(shell(&site.hosts()[number - 1], &script)?.matches("\nStarting etcd-").count())
    };
    hosts.iter().map(count).collect()
}

/// The active timers, each with the number of its host.
fn timers(site: &Site) -> Result<BTreeSet<(usize, String)>, Box<dyn Error>> {
    let script = "systemctl list-units --plain --no-legend --state=active 'etcd-*.timer' \
                  'step-*.timer' | cut -d' ' -f1";
    let mut timers = BTreeSet::new();
    for (index, host) in site.hosts().iter().enumerate() {
        let names = host.root_text(&["sh", "-ec", script])?;
        timers.extend(names.lines().map(|name| (index + 1, name.to_owned())));
    }
    Ok(timers)
}

/// A user with a bucket and a backup key.
struct Scene<'a> {
    site: &'a Site,
    user: Newcomer<'a>,
    bucket: Bucket,
    age: Age,
}

impl<'a> Scene<'a> {
    fn new(site: &'a Site) -> Result<Self, Box<dyn Error>> {
        lab::peers::archive::ensure_all(&Home::open()?)?;
        let user = Newcomer::new(site)?;
        let network = site.lab.network().ok_or("a network")?;
        Ok(Self {
            site,
            bucket: Bucket::start_at(network.gateway(Family::V4))?,
            age: Age::new(user.home())?,
            user,
        })
    }

    #[track_caller]
    fn follow(&self, commands: &str) -> Result<Run, Box<dyn Error>> {
        let run = self.user.follow(commands)?;
        assert!(run.is_ok(), "{commands}: {run}");
        Ok(run)
    }

    /// Writes a file of the configuration, with this lab's addresses, bucket and recipient.
    fn write(&self, name: &str, text: &str) -> Outcome {
        let text = filled(&self.user.read(text), &self.bucket, &self.age);
        Ok(fs::write(self.user.home().join(name), text)?)
    }

    #[track_caller]
    fn apply(&self) -> Outcome {
        self.follow("tofu apply && tofu plan -detailed-exitcode").map(drop)
    }

    fn copy_modules(&self, sources: &Path) -> Outcome {
        self.follow("rm -rf modules && mkdir modules")?;
        let from = sources.join("terragrunt-examples/modules");
        let copied = Command::new("cp")
            .arg("-r")
            .arg(from.join("."))
            .arg(self.user.home().join("modules"))
            .output()?;
        Run::from(copied).expect_ok();
        Ok(())
    }

    /// Installs the release's provider, and copies its quickstart.
    fn install(&self, earlier: &Earlier) -> Outcome {
        // The CLI takes the version from this path. It must be lower than that of this build, even
        // while `Cargo.toml` still has the number of the last release: `init -upgrade` rejects
        // another binary under a locked version.
        let plugin = self.user.home().join(format!(
            ".terraform.d/plugins/registry.opentofu.org/etcd-fleet/etcd/0.0.1/linux_{}",
            Architecture::NATIVE
        ));
        fs::create_dir_all(&plugin)?;
        fs::copy(&earlier.provider, plugin.join("terraform-provider-etcd"))?;

        let quickstart = earlier.sources.join("examples/quickstart/main.tf");
        fs::copy(quickstart, self.user.home().join("main.tf"))?;
        let hosts = r#"hosts = ["10.0.1.10", "10.0.1.11", "10.0.1.12"]"#;
        self.write("terraform.tfvars", hosts)?;
        self.follow("ssh-keyscan 10.0.1.10 10.0.1.11 10.0.1.12 10.0.1.21 > .ssh/known_hosts")
            .map(drop)
    }

    /// Applies the release's quickstart, and calls of its modules, with its provider.
    fn create(&self, case: &Case, earlier: &Earlier) -> Outcome {
        self.install(earlier)?;
        self.copy_modules(&earlier.sources)?;
        let more = if case.has_backups { BACKUP_AND_CLIENT } else { "" };
        let calls = MODULE_CALLS.replace("HOSTS", case.hosts);
        self.write("modules.tf", &calls.replace("MORE", more))?;
        self.follow("tofu init")?;
        self.apply()
    }

    /// Applies the examples in `sources`. The schedule's first backup has the color green, and the
    /// snapshot has blue.
    fn add_backups_and_client(&self, sources: &Path) -> Outcome {
        let client = example(sources, "etcd_client_certificate")?
            .replace("10.0.1.21", "10.0.1.11")
            .replace("10.0.1.22", "10.0.1.12");
        // The timer does not fire during the test, and the bucket's secret needs a version.
        let lines = "\n  schedule = \"monthly\"\n  secrets_version = 1\n  s3 {";
        let schedule = example(sources, "etcd_backup_schedule")?.replace("\n  s3 {", lines);
        let snapshot = example(sources, "etcd_snapshot")?;
        for (color, text) in [("green", client + &schedule), ("blue", snapshot)] {
            self.site.member(1).etcdctl(&["put", "color", color])?;
            self.write(&format!("{color}.tf"), &text)?;
            self.apply()?;
        }
        Ok(())
    }

    /// Updates the modules, and their calls as the changelog says.
    fn upgrade_modules(&self) -> Outcome {
        self.copy_modules(&repository::root())?;
        let path = self.user.home().join("modules.tf");
        let calls = fs::read_to_string(&path)?
            .replace(&self.user.read(HOSTS), &self.user.read(NODES))
            .replace("backup = { ", "backup = { compression = \"none\", ");
        Ok(fs::write(path, calls)?)
    }

    /// Follows the guide, and applies the repairs. Members restart only as the plan announces.
    fn upgrade_provider(&self, case: &Case) -> Outcome {
        let (mut expected_starts, active) = (starts(self.site, &ALL_HOSTS)?, timers(self.site)?);
        assert!(!expected_starts.contains(&0));
        self.user.install()?;
        self.upgrade_modules()?;
        let upgraded = self.follow(&code(GUIDE, "## Install the release", "shell")?[0])?;
        upgraded.expect_output(concat!("etcd v", env!("CARGO_PKG_VERSION")));
        if case.name != env!("CARGO_PKG_VERSION") {
            upgraded.expect_output(TIMER_HELPER.trim_end());
        }
        // The upgrade may add lines and units, but rewrites none.
        let files = || -> Result<BTreeSet<String>, Box<dyn Error>> {
            let script = "grep -Hs . /etc/etcd-node/secrets/* /etc/systemd/system/etcd-*.*; true";
            let mut lines = BTreeSet::new();
            for host in self.site.hosts() {
                let text = host.root_text(&["sh", "-c", script])?;
                lines.extend(text.lines().map(|line| format!("{}: {line}", host.address())));
            }
            Ok(lines)
        };
        let before = files()?;
        let repairs = [case.repairs, &UPGRADE, &[TIMER_HELPER]].concat();
        // The modules of v0 passed other values for three settings. The changelog lists this.
        self.apply_only(|change| {
            let stores_compression = change["after"]["compression"] == "none";
            // The CA's handle says that renewals keep their serial numbers.
            let has_new_handle = change["after"]["cluster"] != change["before"]["cluster"];
            let may_store = case.name == "v0" || stores_compression || has_new_handle;
            is_repair(change, &repairs) || (may_store && stores_settings(change))
        })?;
        if upgraded.text.contains(RESTART_MEMBERS) {
            expected_starts[..3].iter_mut().for_each(|starts| *starts += 1);
        }
        assert_eq!(starts(self.site, &ALL_HOSTS)?, expected_starts);
        assert!(timers(self.site)?.is_superset(&active));
        for host in self.site.hosts() {
            let timers = ["systemctl", "list-units", "--state=active", "compact-etcd-*.timer"];
            assert!(host.root_text(&timers)?.contains("compact-etcd-"));
        }
        let rewritten = &before - &files()?;
        assert!(!case.repairs.is_empty() || rewritten.is_empty(), "{rewritten:#?}");
        Ok(())
    }

    /// Applies a plan in which every resource is unchanged or has an expected update.
    fn apply_only(&self, is_expected: impl Fn(&Json) -> bool) -> Outcome {
        let shown = self.follow("tofu plan -out=repairs && tofu show -json repairs > plan.json")?;
        let plan: Json = serde_json::from_slice(&fs::read(self.user.home().join("plan.json"))?)?;
        for resource in plan["resource_changes"].as_array().ok_or("resources")? {
            let change = &resource["change"];
            let action = &change["actions"][0];
            assert!(
                action == "no-op" || (action == "update" && is_expected(change)),
                "{} has a change that the changelog does not list: {shown}",
                resource["address"]
            );
        }
        self.follow("tofu apply repairs && tofu plan -detailed-exitcode").map(drop)
    }

    fn check_client(&self) -> Outcome {
        let read = "cd /etc/etcd-client/ssl; /opt/bin/etcdctl --endpoints https://10.0.1.10:2379 \
                    --cacert etcd-demo-ca.crt --cert etcd-demo-client.crt --key \
                    etcd-demo-client.key get color";
        let color = self.site.hosts()[1].root_text(&["sh", "-ec", &self.user.read(read)])?;
        assert_eq!(color, "color\nblue");
        Ok(())
    }

    /// Upgrades etcd, restores both backups, and takes another one with the schedule.
    fn upgrade_etcd_and_restore(&self) -> Outcome {
        // The quickstart may have the newest version already. A downgrade could not read its
        // backups.
        let quickstart = fs::read_to_string(self.user.home().join("main.tf"))?;
        let is_newest = quickstart.contains("\"3.7.3\"");
        let version = if is_newest { "3.7.3" } else { "3.6.16" };
        let apply_with = |lines: &str| {
            let cluster = "resource \"etcd_cluster\" \"demo\"";
            let text = format!("{cluster} {{\n  version = \"{version}\"\n{lines}}}\n");
            fs::write(self.user.home().join("override.tf"), text)?;
            self.apply()
        };
        let folder = self.bucket.path("etcd/demo");
        let backups = found(&folder, ".db.age");
        assert_eq!(backups.len(), 2, "{backups:?}");
        let members = [1, 2, 3].map(|number| self.site.member(number));
        while_writing(&members, || apply_with(""))?;

        let restore = guide("## 5. Restore", &self.bucket, &self.age)?;
        for (backup, color) in backups.iter().zip(["green", "blue"]) {
            let from = format!("\"{}\"", backup.strip_prefix(&folder)?.display());
            let restore = restore.replace("\"latest\"", &from);
            apply_with(&restore.replace("trigger  = \"", &format!("trigger = \"{color} ")))?;
            let restored = members[1].etcdctl(&["get", "color", "--print-value-only"])?;
            assert_eq!(restored, color, "{backups:?}");
        }
        let count = found(&folder, ".db.age").len();
        members[2].host.root_text(&TAKE)?;
        assert_eq!(found(&folder, ".db.age").len(), count + 1);
        Ok(())
    }
}

/// The first resource of the example for a resource type, with the recipient as the guides write
/// it.
fn example(sources: &Path, resource: &str) -> Result<String, Box<dyn Error>> {
    let path = sources.join(format!("examples/resources/{resource}/resource.tf"));
    let text = fs::read_to_string(path)?;
    let start = text.find(&format!("resource \"{resource}\""));
    let rest = &text[start.ok_or("the example has its resource")?..];
    let (block, _) = rest.split_once("\n}\n").ok_or("the resource ends")?;
    Ok(block.replace("var.recipient", "\"age1…\"") + "\n}\n")
}

/// Whether an update has steps, and all of them are among `repairs`.
fn is_repair(change: &Json, repairs: &[&str]) -> bool {
    let is_listed = |step: &Json| {
        let text = step.as_str().unwrap_or_default();
        repairs.iter().any(|repair| text.contains(repair))
    };
    let steps = change["after"]["change_plan"].as_array();
    steps.is_some_and(|steps| !steps.is_empty() && steps.iter().all(is_listed))
}

/// Whether an update announces no new step.
fn stores_settings(change: &Json) -> bool {
    change["after"]["change_plan"] == change["before"]["change_plan"]
}
