use super::*;
use crate::backup::{
    Catalogue, ClusterSchedule, Lineage, Retention, Tiers, delta::RecoveryTarget::Latest, expired,
};

/// The first member's ID after a bootstrap, and after a recovery.
const BOOTSTRAPPED: u64 = 1;
const RECOVERED: u64 = 99;

fn at(index: u64, members: &[u64]) -> Position {
    let founders = [(BOOTSTRAPPED, BootstrapMode::Empty), (RECOVERED, BootstrapMode::Recovered)];
    let first_member = founders.into_iter().find(|(id, _)| members.contains(id));
    Position { term: 2, index, members: members.iter().copied().collect(), first_member }
}

#[derive(Default)]
struct Folder {
    files: Vec<Listed>,
    now_s: i64,
}

impl Folder {
    /// Takes a backup a week after the last, and keeps only that one of its history.
    fn back_up(&mut self, voters: &[Position]) -> Selection {
        self.now_s += 7 * 86_400;
        let addresses = [1, 2, 3].map(|port| Address { host: "cp".to_owned(), port });
        let voters: Vec<_> = addresses.iter().zip(voters).collect();
        let found = Histories::read("a", &self.files).select(&voters).expect("a voter");
        let chosen =
            voters.iter().find(|(address, _)| !found.other_cluster_nodes.contains(address));
        let (cluster_id, schedule) = (found.history.clone(), "s".to_owned());
        let name = BackupName { taken_s: self.now_s, cluster_id, schedule };
        let record = chosen.expect("a voter").1.path(&found.history, self.now_s * 1000);
        for path in [record, name.snapshot(), name.manifest()] {
            self.files.push(Listed { path, size: 1, written_s: self.now_s });
        }
        let rules =
            Retention { days: 1, keep_last: 1, tiers: Tiers::default(), deletes_versions: false };
        let owner = ClusterSchedule { cluster_id: &found.history, schedule: "s" };
        let expired = expired(&self.files, owner, self.now_s, &rules);
        self.files.retain(|file| !expired.contains(&file.path));
        found
    }

    fn latest(&self) -> Option<String> {
        let catalogue = Catalogue::new(self.files.clone(), None);
        let choice = catalogue.choose(&Lineage::default(), Latest).ok().map(|found| found.snapshot);
        assert_eq!(catalogue.newest_current(), choice);
        choice.map(|name| name.cluster_id)
    }
}

#[test]
fn an_empty_bootstrap_between_recoveries_is_never_the_latest_and_prunes_nothing() {
    let mut folder = Folder::default();
    for (position, history, is_latest) in [
        (at(900, &[BOOTSTRAPPED, 2, 3]), "a", true),
        (at(950, &[BOOTSTRAPPED, 2, 4]), "a", true),
        (at(20, &[RECOVERED]), "ar2", true),
        (at(40, &[RECOVERED, 5, 6]), "ar2", true),
        (at(5000, &[BOOTSTRAPPED, 7, 8]), "aempty3", false),
        (at(6000, &[BOOTSTRAPPED, 7, 8]), "aempty3", false),
        (at(9000, &[RECOVERED, 9, 10]), "ar4", true),
    ] {
        let found = folder.back_up(&[position]);
        assert_eq!((&*found.history, found.warnings().is_empty()), (history, is_latest));
        assert_eq!(folder.latest().as_deref(), is_latest.then_some(history));
    }
    assert_eq!(folder.files.len(), 4 * 3, "each history keeps one backup and its record");
}

#[test]
fn without_shared_members_only_an_advanced_log_continues_a_history() {
    for (earlier, later, continues) in [
        (at(900, &[BOOTSTRAPPED]), at(901, &[BOOTSTRAPPED]), true),
        (at(900, &[BOOTSTRAPPED]), at(20, &[BOOTSTRAPPED]), false),
        (at(30, &[BOOTSTRAPPED, 2, 3]), at(40, &[BOOTSTRAPPED, 4, 5]), false),
        (at(200_000, &[BOOTSTRAPPED, 2, 3]), at(210_000, &[4, 5, 6]), true),
        (at(200_000, &[2, 3, 4]), at(210_000, &[BOOTSTRAPPED]), false),
    ] {
        assert_eq!(later.continues(&earlier), continues, "{earlier:?}, {later:?}");
    }
}

#[test]
fn a_control_plane_with_its_own_cluster_never_displaces_the_others() {
    let mut folder = Folder::default();
    folder.back_up(&[at(900, &[BOOTSTRAPPED, 2, 3])]);
    assert_eq!(folder.back_up(&[at(5, &[BOOTSTRAPPED])]).history, "aempty2");
    for first_member in [BOOTSTRAPPED, RECOVERED] {
        let found = folder.back_up(&[at(9, &[first_member]), at(950, &[2, 3])]);
        assert_eq!((&*found.history, found.warnings().len()), ("a", 1));
        assert_eq!(folder.latest().as_deref(), Some("a"));
    }
}

#[test]
fn backups_without_their_records_are_not_continued() {
    let mut folder = Folder::default();
    folder.back_up(&[at(900, &[BOOTSTRAPPED])]);
    folder.files.retain(|file| !file.path.starts_with(RECORDS));
    assert_eq!(folder.latest().as_deref(), Some("a"));
    assert_eq!(folder.back_up(&[at(950, &[BOOTSTRAPPED])]).history, "aempty2");

    folder.files.retain(|file| file.path.contains("aempty2"));
    assert_eq!(folder.back_up(&[at(960, &[BOOTSTRAPPED])]).warnings(), [""; 0]);
    assert_eq!(folder.latest().as_deref(), Some("aempty2"));
}

#[test]
fn members_that_return_after_a_recovery_are_reported_and_are_not_the_latest() {
    let mut folder = Folder::default();
    folder.back_up(&[at(900, &[BOOTSTRAPPED, 2, 3])]);
    folder.back_up(&[at(9, &[RECOVERED])]);
    let returned = || at(950, &[BOOTSTRAPPED, 2, 3]);
    assert_eq!(folder.back_up(&[returned(), returned(), at(10, &[RECOVERED])]).history, "ar2");
    assert_eq!(folder.back_up(&[returned()]).warnings().len(), 1);
    let latest = Catalogue::new(folder.files, None).choose(&Lineage::default(), Latest);
    property::assert_error(latest, "Abandoned");
}
