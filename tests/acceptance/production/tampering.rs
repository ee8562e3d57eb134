//! Every manual change is reported, and one apply restores the behaviour or refuses with a way out.
//!
//! The changes are generated from a comparison of the host's file system before and after the first
//! apply, so a file that a later release adds is tested without being listed. The read-only login
//! must plan the same repairs as root.

use std::{collections::BTreeMap, error::Error, io::Write as _};

use tests::Outcome;

use super::{
    HELPER, Production,
    changes::{Change, LIST_PATHS, MARK, Verb},
    read_only::{UNKNOWN, findings},
};

const SAVED: &str = "/var/tmp/saved.tar";

struct Trial {
    production: Production,
    /// What the apply has added.
    items: BTreeMap<String, String>,
    /// The units that it has enabled.
    units: Vec<String>,
    /// The changes by their result.
    results: BTreeMap<&'static str, Vec<Change>>,
}

fn paths(production: &Production) -> Result<BTreeMap<String, String>, Box<dyn Error>> {
    let listing = production.shell(LIST_PATHS)?;
    let lines = listing.lines().filter_map(|line| line.split_once('\t'));
    Ok(lines.map(|(path, about)| (path.to_owned(), about.trim().to_owned())).collect())
}

/// Whether the read-only login needs the path, and may therefore report only that it cannot
/// observe.
fn is_of_login(change: &Change) -> bool {
    ["/opt/etcd-node", "/etc/etcd-node", "/etc/sudoers.d"]
        .iter()
        .any(|start| change.path.starts_with(start))
}

/// A member may exit, or a timer run, between two plans. So they get three attempts to agree.
fn expect_same_plans(production: &Production, batch: &[Change]) -> Outcome {
    let mut difference = String::new();
    for _ in 0..3 {
        let read_only = production.read_only_plan()?;
        if is_of_login(&batch[0]) && read_only.text.contains(UNKNOWN) {
            return Ok(());
        }
        let of_root = production.site.plan()?;
        if findings(&read_only) == findings(&of_root) {
            return Ok(());
        }
        difference = format!("after {batch:?}: {read_only}\nas root: {of_root}");
    }
    Err(difference.into())
}

impl Trial {
    fn start(name: &str) -> Result<Self, Box<dyn Error>> {
        let production = Production::prepared(name)?.with_read_only_user()?;
        production.admit(Some("drift"))?;
        let before = paths(&production)?;
        let production = production.applied()?;
        production.expect_quiet_plan()?;
        production.member(1).etcdctl(&["put", "first", "kept"])?;
        let mut items = paths(&production)?;
        items.retain(|path, _| !before.contains_key(path));
        production.test_renewals()?;
        let units = items.keys().filter_map(|path| Some(path.split_once(".wants/")?.1.to_owned()));
        Ok(Self { units: units.collect(), production, items, results: BTreeMap::new() })
    }

    fn record(&mut self, result: &'static str, changes: &[Change]) {
        for Change { verb, path } in changes {
            let _ = writeln!(std::io::stderr(), "{result}: {verb:?} {path}");
            self.results
                .entry(result)
                .or_default()
                .push(Change { verb: *verb, path: path.clone() });
        }
    }

    /// Makes the selected changes, as many at once as are independent.
    fn run(mut self, is_selected: impl Fn(&Change) -> bool) -> Outcome {
        let all = Change::all(&self.items, &self.units).into_iter().filter(is_selected);
        let (excepted, mut open): (Vec<_>, Vec<_>) = all.partition(|one| one.exception().is_some());
        self.record("excepted", &excepted);
        assert_ne!(open.len(), 0);
        while !open.is_empty() {
            let mut batch: Vec<Change> = Vec::new();
            open.retain(|change| {
                let waits = batch.iter().any(|other| {
                    other.interferes_with(change) || is_of_login(other) != is_of_login(change)
                });
                batch.extend((!waits).then(|| change.clone()));
                waits
            });
            self.settle(&batch)?;
        }
        let counts: Vec<_> = self.results.iter().map(|(result, all)| (result, all.len())).collect();
        writeln!(std::io::stderr(), "{} items: {counts:?}", self.items.len())?;
        assert_eq!(self.results.get("missed"), None);
        self.production.site.hosts()[0].root_text(&[
            "systemctl",
            "restart",
            "step-ca",
            "etcd-k8s-1",
        ])?;
        self.expect_behaviour()?;
        self.production.site.down()
    }

    /// Tries a batch, and then in smaller ones the changes whose result it has left open.
    fn settle(&mut self, batch: &[Change]) -> Outcome {
        let (production, site) = (&self.production, &self.production.site);
        let targets = batch.iter().map(|one| one.path.as_str()).collect::<Vec<_>>().join(" ");
        let depth = if batch[0].verb == Verb::Delete { "" } else { "--no-recursion" };
        // The member keeps writing its data, so a copy of that must never be restored.
        production.shell(&format!(
            "tar -cPf {SAVED} --exclude '/srv/*' {depth} {targets} || [ $? = 1 ]"
        ))?;
        let script: Vec<String> = batch.iter().map(Change::script).collect();
        production.shell(&format!("{}\nsystemctl daemon-reload", script.join("\n")))?;

        expect_same_plans(production, batch)?;
        let apply = site.apply()?;
        let is_reported = !apply.text.contains("No changes.");
        let now = paths(production)?;
        let edited = production.shell(&format!("grep -lsx -d skip {MARK} {targets} || true"))?;
        let is_restored = |one: &Change| {
            now.get(&one.path) == self.items.get(&one.path)
                && edited.lines().all(|path| path != one.path)
        };
        let (repaired, open): (Vec<Change>, Vec<Change>) = batch.iter().cloned().partition(|one| {
            apply.is_ok()
                && is_restored(one)
                && (one.is_named_in(&apply.text) || (is_reported && batch.len() == 1))
        });
        let left: Vec<&Change> = batch.iter().filter(|one| !is_restored(one)).collect();
        for Change { path, .. } in left.iter().filter(|one| !one.path.starts_with("/srv/")) {
            production.shell(&format!("tar -xpPf {SAVED} {depth} {path}"))?;
        }
        if !apply.is_ok() || !left.is_empty() {
            writeln!(
                std::io::stderr(),
                "{left:?} {}",
                apply.text.split_once("Error: ").unwrap_or_default().1
            )?;
            site.apply()?.expect_ok();
        }
        self.expect_behaviour().map_err(|error| format!("after {batch:?}: {error}"))?;

        self.record("repaired", &repaired);
        let has_way_out = !apply.is_ok() && apply.text.contains("Hint:");
        match batch.len() {
            _ if open.is_empty() => {}
            1 if has_way_out => self.record("refused", &open),
            _ if batch.len() == 1 || !is_reported => self.record("missed", &open),
            _ if !repaired.is_empty() => self.settle(&open)?,
            count => open.chunks(count.div_ceil(2)).try_for_each(|half| self.settle(half))?,
        }
        Ok(())
    }

    /// The units run, the client writes, the data is there, and renewals and backups work.
    fn expect_behaviour(&self) -> Outcome {
        let (production, units) = (&self.production, self.units.join(" "));
        let states = production
            .shell(&format!("systemctl is-active {units}; systemctl is-enabled {units}"))?;
        assert!(states.lines().all(|state| ["active", "enabled"].contains(&state)), "{states}");
        let client = "/etc/etcd-client/ssl/etcd-k8s-client";
        production.shell(&format!(
            "{HELPER} renew --force --certificate {client}.crt --key {client}.key --issuer \
             /etc/etcd/issuers/main.json; systemctl start etcd-backup-k8s etcd-backup-ca \
             step-renew-k8s-peer step-renew-k8s-server step-renew-k8s-client"
        ))?;
        production.write_as(client)?;
        assert!(production.member(1).etcdctl(&["get", "first"])?.contains("kept"));
        production.expect_quiet_plan()
    }
}

#[test]
fn a_sample_of_the_changes_is_reported_and_repaired() -> Outcome {
    Trial::start("sample")?.run(|Change { verb, path }| match verb {
        Verb::Chmod => path.starts_with("/etc/"),
        Verb::Delete => path.starts_with("/opt/bin/") || path.starts_with("/var/log/"),
        _ => false,
    })
}

mod soak {
    use super::*;

    #[test]
    fn every_change_of_a_mode_an_owner_or_a_unit() -> Outcome {
        Trial::start("modes")?.run(|change| change.verb < Verb::Edit)
    }

    #[test]
    fn every_edit() -> Outcome {
        Trial::start("edits")?.run(|change| change.verb == Verb::Edit)
    }

    #[test]
    fn every_deletion() -> Outcome {
        Trial::start("deletions")?.run(|change| change.verb == Verb::Delete)
    }
}
