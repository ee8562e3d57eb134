use std::assert_matches;

use property::assert_error;

use super::*;
use crate::backup::{
    Manifest,
    delta::{
        Entry, EntryKind,
        RecoveryTarget::{Latest, Revision, Time},
        Timeline,
    },
};

fn name(history: &str, taken_s: i64) -> BackupName {
    BackupName { taken_s, cluster_id: history.to_owned(), schedule: "k8s".to_owned() }
}

fn listed(path: String) -> Listed {
    Listed { path, size: 1, written_s: 0 }
}

/// Each entry is a snapshot at its second, with a delta 10 and 20 seconds later. Each has a
/// timeline of its own, and one revision per second. Later incarnations have their markers.
fn catalogue(snapshots: &[(&str, i64)]) -> Catalogue {
    let (mut files, mut deltas) = (Vec::new(), Vec::new());
    for &(history, start) in snapshots {
        files
            .extend([name(history, start).snapshot(), name(history, start).manifest()].map(listed));
        files.extend(
            history.contains('r').then(|| listed(ClusterIdentity::parse(history).marker())),
        );
        for (kind, from, to) in
            [(EntryKind::Base, 0, 0), (EntryKind::Delta, 0, 10), (EntryKind::Delta, 10, 20)]
        {
            let timeline = Timeline { membership: start.to_string(), epoch: 0 };
            let entry =
                Entry { at_s: start + to, kind, timeline, from: start + from, to: start + to };
            deltas.push(listed(format!("{history}-k8s/{}", entry.path())));
        }
    }
    Catalogue::new(files, Some(deltas))
}

fn lineage(history: &str, ancestors: &[&str]) -> Lineage {
    let ClusterIdentity { id, incarnation } = ClusterIdentity::parse(history);
    let ancestors = ancestors.iter().map(ToString::to_string).collect();
    Lineage { id: id.to_owned(), incarnation, ancestors, source: None }
}

fn chosen(
    of: &Catalogue,
    lineage: &Lineage,
    target: RecoveryTarget,
) -> Result<BackupName, Unavailable> {
    of.choose(lineage, target).map(|choice| choice.snapshot)
}

#[test]
fn latest_never_selects_another_cluster_with_the_same_name() {
    let (both, new) = (catalogue(&[("a", 100), ("b", 200)]), Lineage::default());
    assert_eq!(chosen(&both, &lineage("a", &[]), Latest), Ok(name("a", 100)));
    let sources = [name("b", 200), name("a", 100)].map(|name| name.snapshot() + "@latest");
    assert_eq!(both.choose(&new, Latest), Err(Unavailable::SeveralClusters(sources.into())));
    assert!(catalogue(&[("a", 100)]).choose(&new, Latest).is_ok());
    assert_error(catalogue(&[]).choose(&new, Latest), "NoWindow");
}

#[test]
fn a_time_before_a_cluster_is_found_only_in_an_ancestor() {
    let (both, restored) = (catalogue(&[("a", 100), ("b", 200), ("a", 300)]), lineage("b", &["a"]));
    assert_eq!(
        both.choose(&restored, Time(115)).map(|choice| choice.name()),
        Ok(name("a", 100).snapshot() + "@110")
    );
    for after in [150, 315] {
        assert_matches!(both.choose(&restored, Time(after)), Err(Unavailable::Outside(_)));
    }
    assert_eq!(
        both.choose(&lineage("b", &[]), Time(115)),
        Err(Unavailable::Unrelated(vec![name("a", 100).snapshot()]))
    );
}

#[test]
fn a_time_after_the_last_delta_is_never_taken_from_a_drill() {
    let both = catalogue(&[("a", 100), ("d", 112)]);
    assert_matches!(both.choose(&lineage("a", &[]), Time(125)), Err(Unavailable::Unrelated(_)));
    let new = Lineage::default();
    assert_matches!(both.choose(&new, Time(125)), Err(Unavailable::SeveralClusters(_)));
    assert_eq!(chosen(&both, &new, Time(111)), Ok(name("a", 100)));
    assert_eq!(chosen(&both, &new, Revision(105)), Ok(name("a", 100)));
}

#[test]
fn later_objects_of_a_superseded_or_another_cluster_never_change_a_choice() {
    let (own, recovered) = ([("a", 100), ("ar2", 200)], lineage("ar2", &[]));
    for history in ["a", "b", "br3"] {
        for at_s in (200..300).step_by(7) {
            let with_others = catalogue(&[own[0], own[1], (history, at_s + 1)]);
            for target in [Latest, Time(115), Time(215), Revision(105), Revision(215)] {
                let expected = catalogue(&own).choose(&recovered, target).expect("a point");
                assert_eq!(
                    with_others.choose(&recovered, target),
                    Ok(expected),
                    "{history} {at_s}"
                );
            }
            assert_error(with_others.choose(&recovered, Time(230)), "Outside|Unrelated");
        }
    }
    let returned = catalogue(&[("a", 100), ("ar2", 200), ("a", 300)]);
    assert_eq!(chosen(&returned, &Lineage::default(), Latest), Ok(name("ar2", 200)));
    assert_eq!(returned.newest_current(), Some(name("ar2", 200)));
}

#[test]
fn only_an_ancestors_data_from_before_the_recovery_is_of_a_lineage() {
    // The lost hosts of `a` went on writing after `ar2` had started.
    let all = catalogue(&[("a", 100), ("ar2", 115), ("a", 300), ("d", 400)]);
    let recovered = lineage("ar2", &[]);
    let is_own = |history, taken_s, target| {
        let search = Search {
            lineage: &recovered,
            snapshot: Some(name(history, taken_s)),
            target,
            period: None,
        };
        all.is_of(&recovered, &all.find(&search).expect("a named snapshot"))
    };
    assert!(is_own("ar2", 115, Some(Latest)) && is_own("a", 100, Some(Revision(110))));
    assert!(!is_own("a", 100, Some(Revision(120))));
    assert!(!is_own("a", 300, None) && !is_own("d", 400, None));
    let span = all.span(&recovered, &(0..=1000)).expect("deltas");
    assert_eq!(span.deltas.iter().map(|one| one.entry.to).collect::<Vec<_>>(), [110, 125, 135]);
}

#[test]
fn an_incarnation_that_a_recovery_passed_over_must_be_named() {
    let all = catalogue(&[("a", 100), ("ar2", 200), ("ar3", 300)]);
    let recovered = Lineage { source: Some("a".to_owned()), ..lineage("ar3", &[]) };
    assert_eq!(chosen(&all, &recovered, Time(115)), Ok(name("a", 100)));
    assert_eq!(chosen(&all, &recovered, Latest), Ok(name("ar3", 300)));
    assert_eq!(
        all.choose(&recovered, Time(215)),
        Err(Unavailable::Unrelated(vec![name("ar2", 200).snapshot()]))
    );
}

#[test]
fn a_marker_ends_the_previous_history_before_the_first_backup() {
    let Catalogue { mut files, delta_files, .. } = catalogue(&[("a", 100), ("a", 300)]);
    files.push(Listed { written_s: 200, ..listed(ClusterIdentity::parse("ar2").marker()) });
    let marked = Catalogue::new(files, delta_files);
    assert_eq!(marked.incarnation("a"), 2);
    assert_eq!(chosen(&marked, &lineage("ar2", &[]), Latest), Ok(name("a", 100)));
}

#[test]
fn an_incarnation_above_that_of_the_state_must_be_named() {
    let sources = [name("ar2", 200), name("a", 100)].map(|name| name.snapshot() + "@latest");
    assert_eq!(
        catalogue(&[("a", 100), ("ar2", 200)]).choose(&lineage("a", &[]), Latest),
        Err(Unavailable::LaterIncarnation { own: 1, found: 2, sources: sources.into() })
    );
}

#[test]
fn a_postdated_snapshot_is_skipped_and_named_but_a_copied_one_counts() {
    let written_at = |written_s| {
        let Catalogue { mut files, .. } = catalogue(&[("a", 100), ("a", 9000)]);
        for file in &mut files {
            file.written_s = written_s;
        }
        Catalogue::new(files, Some(Vec::new()))
    };
    let (own, forged) = (lineage("a", &[]), written_at(200));
    let choice = forged.choose(&own, Latest).expect("a backup");
    assert_eq!(choice.snapshot, name("a", 100));
    assert!(forged.remarks(&own, &choice)[0].starts_with(&name("a", 9000).snapshot()));
    assert_eq!(chosen(&written_at(900_000), &own, Latest), Ok(name("a", 9000)));
}

#[test]
fn the_remarks_name_other_histories_and_later_points() {
    let remarks = |snapshots: &[(&str, i64)], lineage: &Lineage| {
        let bare = Choice { snapshot: name("a", 100), recovery: None };
        catalogue(snapshots).remarks(lineage, &bare).join(" ").replace("1970/01/19700101", "")
    };
    assert_eq!(
        remarks(&[("a", 100), ("a", 200)], &lineage("a", &[])),
        "Later writes are not restored. Its deltas continue until 1970-01-01T00:02:00Z: from = \
         \"T000140Z-a-k8s.db.age@latest\". The latest recovery point is that of \
         1970-01-01T00:03:40Z: from = \"T000320Z-a-k8s.db.age@latest\"."
    );
    let other = remarks(&[("a", 100), ("ar2", 200), ("c", 50)], &lineage("b", &["a"]));
    for expected in [
        "from another cluster, with the ID a, which this one descends from",
        "which incarnation 2 has superseded",
        "Another cluster with this name has backups until 1970-01-01T00:01:10Z",
    ] {
        assert!(other.contains(expected), "{other}");
    }
    let (one, own) = (catalogue(&[("a", 100)]), lineage("a", &[]));
    assert_eq!(one.remarks(&own, &one.choose(&own, Latest).expect("a point")), [""; 0]);
}

fn without_marker(catalogue: Catalogue, history: &str) -> Catalogue {
    let Catalogue { mut files, delta_files, .. } = catalogue;
    files.retain(|file| file.path != ClusterIdentity::parse(history).marker());
    Catalogue::new(files, delta_files)
}

#[test]
fn a_history_without_a_marker_is_latest_until_an_earlier_one_outlives_it() {
    let copied = without_marker(catalogue(&[("a", 100), ("ar2", 200)]), "ar2");
    assert_eq!(chosen(&copied, &Lineage::default(), Latest), Ok(name("ar2", 200)));

    let abandoned = without_marker(catalogue(&[("a", 100), ("ar2", 200), ("a", 300)]), "ar2");
    let sources = [name("a", 300), name("ar2", 200)].map(|name| name.snapshot() + "@latest");
    for reader in [Lineage::default(), lineage("ar2", &[])] {
        let refusal = Unavailable::Abandoned { found: 2, sources: sources.to_vec() };
        assert_eq!(abandoned.choose(&reader, Latest), Err(refusal));
    }
    assert_eq!(abandoned.newest_current(), Some(name("a", 300)));
}

#[test]
fn the_next_recovery_passes_over_an_abandoned_one_even_without_a_state() {
    let all = catalogue(&[("a", 100), ("ar2", 200), ("a", 300), ("ar3", 400)]);
    let (all, new) = (without_marker(all, "ar2"), Lineage::default());
    assert_eq!(chosen(&all, &new, Latest), Ok(name("ar3", 400)));
    assert_eq!(chosen(&all, &new, Time(315)), Ok(name("a", 300)));
    assert_error(all.choose(&new, Time(215)), "Outside");
}

#[test]
fn a_snapshot_without_quorum_is_latest_only_if_no_backup_has_a_higher_revision() {
    // The first snapshot has revision 100, and its deltas lead to 120.
    let latest = |has_deltas: bool, later: &[(i64, Option<bool>)]| {
        let Catalogue { mut files, delta_files, .. } = catalogue(&[("a", 100)]);
        let taken: BTreeMap<i64, _> = (200..).zip(later.iter().copied()).collect();
        for name in taken.keys().map(|at_s| name("a", *at_s)) {
            files.extend([name.snapshot(), name.manifest()].map(listed));
        }
        let (mut all, new) =
            (Catalogue::new(files, delta_files.filter(|_| has_deltas)), Lineage::default());
        while let Some(name) = all.unread_manifests(&new).pop_first() {
            let (revision_at_least, has_quorum) =
                *taken.get(&name.taken_s).unwrap_or(&(100, Some(true)));
            let (draft, written_by) = (Manifest::draft("k8s", "a", "1", 0), "0.5.0".to_owned());
            all.add_manifest(
                name,
                Some(&Manifest { written_by, revision_at_least, has_quorum, ..draft }),
            );
        }
        chosen(&all, &new, Latest).expect("a backup").taken_s
    };
    for without in [Some(false), None] {
        assert_eq!(latest(false, &[(90, without), (95, without)]), 100);
        assert_eq!(latest(false, &[(110, without), (105, without)]), 200);
        assert_eq!(latest(true, &[(110, without)]), 100);
        assert_eq!(latest(true, &[(130, without)]), 200);
    }
    assert_eq!(latest(true, &[(90, Some(true))]), 200);
}
