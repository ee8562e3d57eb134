#![expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]

use expect_test::expect;
use formats::generation::{Digests, Generation};

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{config, forecast, host_mut, key, lose, observed, planned, read, stop},
        state::inputs::manifest::disks_on,
    },
    lifecycle::on_hosts::OnHosts as _,
    observation::{
        facts::{FileFact, Mount},
        observed::Observed,
    },
};

const KUBEADM: &str = "/usr/bin/kubeadm";

/// A cluster that an earlier release has created without `version` and `data_dir`.
struct Installation {
    prior: Config,
    facts: Observed,
}

impl Installation {
    fn new(members: usize) -> Self {
        let prior = Config { version: "3.5.35".into(), ..config(members) };
        let desired = read(&prior);
        let mut facts = observed(&desired);
        for key in desired.nodes.keys() {
            let host = host_mut(&mut facts, key.as_str());
            host.archives.insert("/opt/etcd/3.5.37".to_owned(), true);
            for path in desired.disks.paths_of_rename(&desired.name, key) {
                host.mounts.insert(path, Mount { device: 1, point: "/".to_owned() });
            }
            host.generation = Some(Generation {
                id: desired.id.clone(),
                number: 2,
                digests: Digests::default(),
                by: String::new(),
                has_default_version: true,
            });
        }
        Self { prior, facts }
    }

    fn with_kubeadm(mut self) -> Self {
        host_mut(&mut self.facts, "1").files.insert(KUBEADM.to_owned(), FileFact::default());
        self
    }

    fn with(mut self, change: impl FnOnce(&mut Observed)) -> Self {
        change(&mut self.facts);
        self
    }

    /// The planned values after an edit of the configuration.
    fn plan(&self, edit: impl Fn(&mut Config)) -> Config {
        let mut configured = Config { version: Attr::Null, ..self.prior.clone() };
        let mut planned = self.prior.clone();
        edit(&mut configured);
        edit(&mut planned);
        let before = read(&self.prior);
        let desired = planned.unknown().is_empty().then(|| read(&planned));
        let upgrade = Upgrade::due(&ClusterState::new(&before, &self.facts), &configured);
        upgrade.plan((&self.prior, &before), desired.as_ref(), &mut planned);
        planned
    }

    fn is_unchanged(&self) -> bool {
        self.plan(|_| {}) == self.prior
    }

    fn problems(&self) -> String {
        let found = problems(&ClusterState::new(&read(&self.prior), &self.facts));
        let lines = found.into_iter().map(|one| one.sentence);
        lines.collect::<Vec<_>>().join("\n")
    }
}

fn mount_disk(facts: &mut Observed) {
    for (path, mount) in &mut host_mut(facts, "2").mounts {
        if !path.starts_with(HOME) {
            *mount = Mount { device: 2, point: CONVENTIONAL_HOME.to_owned() };
        }
    }
}

#[test]
fn one_rolling_restart_patches_etcd_and_renames_the_directories() {
    let old = Installation::new(3).with_kubeadm();
    let desired = read(&old.plan(|_| {})).with_previous(&read(&old.prior));
    let found = forecast(&desired, &old.facts.without_leader());
    assert_eq!(found.blocked, [""; 0]);
    expect![[r#"
        install etcd 3.5.37 on node 1
        install etcd 3.5.37 on node 2
        install etcd 3.5.37 on node 3
        take a snapshot before changing to etcd 3.5.37, and store it on node 1
        reconfigure and restart nodes 1, 2, 3 one at a time (the leader last) as etcd 3.5.37, with the data directory renamed into /var/lib/etcd-members; the cluster keeps serving, unless another member fails"#]].assert_eq(&found.steps.join("\n"));
}

#[test]
fn written_values_stay() {
    let old = Installation::new(3).with_kubeadm();
    assert_eq!(old.plan(|config| config.version = "3.5.35".into()).version, old.prior.version);
    let pins = || [("amd64", "0".repeat(64))].into_iter().collect();
    assert_eq!(old.plan(|config| config.release_sha256 = pins()).version, old.prior.version);
    let renamed = old.plan(|config| config.data_dir = HOME.into());
    assert_eq!(renamed.version.as_deref(), Some("3.5.37"), "one restart serves both");
    let planned = old.plan(|config| config.data_dir = CONVENTIONAL_HOME.into());
    assert_eq!(planned.data_dir.as_deref(), Some(CONVENTIONAL_HOME));
}

#[test]
fn the_data_moves_only_if_it_is_in_danger_and_every_host_can_rename_it() {
    let moves = |old: Installation| !old.plan(|_| {}).data_dir.is_null();
    assert!(moves(Installation::new(3).with_kubeadm()));
    assert!(!moves(Installation::new(3)));
    assert!(!moves(Installation::new(3).with_kubeadm().with(mount_disk)));
}

#[test]
fn the_restart_waits_while_it_would_be_noticed_or_its_archive_is_missing() {
    let old = |members| Installation::new(members).with_kubeadm();
    assert!(!old(3).is_unchanged());
    assert!(old(1).is_unchanged());
    assert!(old(3).with(|facts| lose(facts, "3")).is_unchanged());
    assert!(old(3).with(|facts| stop(facts, "3")).is_unchanged());
    assert!(old(3).with(|facts| host_mut(facts, "2").archives.clear()).is_unchanged());
}

#[test]
fn another_change_of_the_members_comes_first() {
    let old = Installation::new(3).with_kubeadm();
    let planned = old.plan(|next| next.common.nodes = config(5).common.nodes);
    assert_eq!((&planned.version, &planned.data_dir), (&old.prior.version, &Attr::Null));
    let planned = old.plan(|next| next.client_port = Attr::unknown());
    assert!(planned.version.is_unknown() && planned.data_dir.is_unknown());
}

#[test]
fn an_interrupted_rename_is_found_and_finished() {
    let mut old = Installation::new(3).with_kubeadm().with(|facts| stop(facts, "2"));
    let files = &mut host_mut(&mut old.facts, "2").files;
    let moved = files.extract_if(.., |path, _| path.starts_with("/var/lib/etcd/etcd-k8s-2"));
    let moved: Vec<_> =
        moved.map(|(path, file)| (path.replace(CONVENTIONAL_HOME, HOME), file)).collect();
    files.extend(moved);
    let before = read(&old.prior);
    let host = old.facts.host(&key("2")).expect("it is observed");
    assert_eq!(disks_on(&before, host).data, HOME);
    let desired = read(&old.plan(|_| {})).with_previous(&before);
    assert_eq!(desired.disks.data, HOME);
    let steps = planned(&desired, &old.facts);
    assert!(steps.contains("start node 2") && !steps.contains("remove"), "{steps}");
    let old = old.with(|facts| lose(facts, "3"));
    assert_eq!(old.plan(|_| {}).data_dir.as_deref(), Some(HOME), "node 2 does not move back");
}

#[test]
fn what_waits_is_a_problem_with_the_line_to_write() {
    expect![[r#"
        etcd 3.5.35 has known vulnerabilities, and its upgrade waits because it would interrupt the cluster: set version = "3.5.37" and apply
        `kubeadm reset` on 10.0.1.11 would delete /var/lib/etcd with the members' data: set data_dir = "/var/lib/etcd-members" and apply"#]].assert_eq(&Installation::new(1).with_kubeadm().problems());
    let air_gapped = Installation::new(3).with_kubeadm().with(mount_disk).with(|facts| {
        host_mut(facts, "1").archives.insert("/opt/etcd/3.5.37".to_owned(), false);
    });
    expect![[r#"
        etcd 3.5.35 has known vulnerabilities, and its upgrade waits because its archive is not available: set version = "3.5.37" and apply
        `kubeadm reset` on 10.0.1.11 would delete /var/lib/etcd with the members' data: remove that program, or set data_dir to another disk"#]].assert_eq(&air_gapped.problems());
}
