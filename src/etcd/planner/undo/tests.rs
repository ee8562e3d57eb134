use std::{assert_matches, collections::BTreeMap};

use formats::etcd::alarm::Alarm;

use super::*;
use crate::{
    backup::delta::{Gap, Point, Span},
    digest::sha256,
    etcd_cluster::{
        fixture::{desired, etcd_mut, host_mut, key, lose, observed, without_quorum},
        spec::RequestLimits,
    },
    key::{Change, Stored},
    observation::generation::{Digests, Generation},
};

fn stored(value: &[u8]) -> Stored {
    Stored { value: value.to_vec(), has_lease: false }
}

fn absent() -> Current {
    Current { mod_revision: 0, has_lease: false, value_sha256: String::new() }
}

fn present(value: &[u8]) -> Current {
    Current { mod_revision: 7, has_lease: false, value_sha256: sha256(value) }
}

fn prefix(text: &str) -> Prefix {
    text.parse().expect("a prefix")
}

fn deleted(count: usize, value_bytes: usize) -> Difference {
    let entry =
        |index: usize| ((index.to_string().into(), stored(&vec![0; value_bytes])), absent());
    Difference::of((0..count).map(entry), false, RequestLimits::DEFAULT)
}

#[test]
fn only_absent_keys_are_written_unless_overwriting_and_never_one_with_a_lease() {
    use Verdict::{Changed, Leased, Overwrite, Recreate, TooLarge, Unchanged};
    let leased_then = Stored { has_lease: true, ..stored(b"a") };
    let leased_now = Current { has_lease: true, ..present(b"b") };
    for (past, current, expected) in [
        (stored(b"a"), absent(), [Recreate, Recreate]),
        (stored(b""), absent(), [Recreate, Recreate]),
        (stored(b""), present(b""), [Unchanged, Unchanged]),
        (stored(b"a"), present(b"b"), [Changed, Overwrite]),
        (leased_then.clone(), absent(), [Leased, Leased]),
        (leased_then, present(b"b"), [Leased, Leased]),
        (stored(b"a"), leased_now, [Leased, Leased]),
        (stored(&vec![0; (3 << 19) - 50]), absent(), [TooLarge, TooLarge]),
    ] {
        let verdicts = [false, true].map(|overwrites| {
            let keys = [((b"k".to_vec(), past.clone()), current.clone())].into_iter();
            let entry = Difference::of(keys, overwrites, RequestLimits::DEFAULT).entries.remove(0);
            assert_eq!(entry.mod_revision, current.mod_revision);
            entry.verdict
        });
        assert_eq!(verdicts, expected);
    }
}

#[test]
fn a_prefix_is_never_empty_and_may_have_any_byte() {
    assert!("".parse::<Prefix>().is_err() && r"a\b".parse::<Prefix>().is_err());
    assert!(prefix(r"\xff/").covers(b"\xff/a"));
}

#[test]
fn transactions_stay_within_the_limits_and_keep_every_key() {
    let shape = |difference: &Difference, limits| {
        let calls = calls(&difference.entries, limits, |entry| (&entry.key, &entry.value));
        let sizes = |call: &Vec<&[Entry]>| call.iter().map(|batch| batch.len()).collect::<Vec<_>>();
        calls.iter().map(sizes).collect::<Vec<_>>()
    };
    let default = RequestLimits::DEFAULT;
    assert_eq!(shape(&deleted(2100, 1), default), [vec![128; 16], vec![52]]);
    assert_eq!(shape(&deleted(3, 1_500_000), default), [[1], [1], [1]]);
    assert_eq!(shape(&deleted(5, 1), RequestLimits { operations: 2, ..default }), [[2, 2, 1]]);
    assert_eq!(shape(&deleted(5, 400), RequestLimits { bytes: 1000, ..default }), [[2, 2, 1]]);
    assert_eq!(shape(&deleted(0, 0), default).len(), 0);
}

#[test]
fn keys_of_kubernetes_and_patroni_are_recognized_under_any_prefix() {
    let backup: [(&str, &[u8]); 11] = [
        ("/blue/pods/a", b"k8s\0"),
        ("/green/secrets/a", b"k8s:enc:aescbc:"),
        ("/red/crds/a", br#"{"kind":"CustomResourceDefinition","apiVersion":"v1"}"#),
        ("/registry/health", b"1"),
        ("/db/main/config", b"{}"),
        ("/db/main/initialize", b"7318350215461298213"),
        ("/db/notes", b""),
        ("/service/pg/leader", b"pg-1"),
        ("/service/web/config", b"{}"),
        ("/jobs/a/initialize", b"run.sh"),
        ("/routes/1", b"{\"kind\":1}"),
    ];
    let manager = |text: &str| {
        let prefix = prefix(text);
        let context = prefix.with_context();
        let is_needed = |key: &str| context.iter().any(|start| key.as_bytes().starts_with(start));
        let needed = backup.iter().filter(|(key, _)| is_needed(key));
        let keys: BTreeMap<_, _> =
            needed.map(|(key, value)| (key.as_bytes().to_vec(), stored(value))).collect();
        match prefix.check_name().and_then(|()| prefix.check_keys(&keys)) {
            Err(Refusal::Managed { manager, .. }) => Some(manager),
            _ => None,
        }
    };
    for text in ["/", "/blue/", "/green/secrets/a", "/red/", "/reg", "/registry/pods/"] {
        assert_eq!(manager(text), Some(Manager::Kubernetes), "{text}");
    }
    for text in ["/db/", "/db/main/config", "/service/", "/service/pg/leader"] {
        assert_eq!(manager(text), Some(Manager::Patroni), "{text}");
    }
    for text in ["/routes/", "/db/notes", "/db/main/other", "/service/web/", "/jobs/"] {
        assert_eq!(manager(text), None, "{text}");
    }
}

#[test]
fn only_the_healthy_cluster_of_a_current_state_is_written_to() {
    let desired = desired(3);
    let destination = |change: &dyn Fn(&mut _)| {
        let mut facts = observed(&desired);
        change(&mut facts);
        Destination::of(&desired, Some(1), &facts)
    };
    let degraded = destination(&|facts| lose(facts, "1")).expect("a quorum");
    assert!(degraded.node != key("1") && degraded.unchecked == [key("1")]);
    let split = destination(&|facts| {
        let forced = etcd_mut(facts, "1");
        forced.members.truncate(1);
        (forced.members[0].id, forced.member_id, forced.leader_id) = (7, 7, 7);
    });
    assert_matches!(split, Err(Refusal::SplitBrain { .. }));
    assert_matches!(destination(&without_quorum), Err(Refusal::Unavailable { .. }));
    let replaced = destination(&|facts| {
        host_mut(facts, "3").owner.as_mut().expect("an owner").id = "another".to_owned();
    });
    assert_eq!(replaced, Err(Refusal::OtherCluster("3".to_owned())));
    let outdated = destination(&|facts| {
        let (id, by) = (desired.id.clone(), "ci".to_owned());
        let later = Generation {
            id,
            number: 2,
            digests: Digests::default(),
            by,
            has_default_version: false,
        };
        host_mut(facts, "2").generation = Some(later);
    });
    assert_eq!(outdated, Err(Refusal::OutdatedState("ci".to_owned())));
    let full = destination(&|facts| etcd_mut(facts, "2").alarms.push((1, Alarm::NoSpace)));
    assert_matches!(full, Err(Refusal::Alarm { .. }));
}

#[test]
fn the_fullest_member_must_have_room_for_all_keys() {
    let mut desired = desired(3);
    desired.options.set("quota-backend-bytes", (64 << 20).to_string());
    let fits = |file_mib: u64, used_mib: u64, count, value_bytes| {
        let mut facts = observed(&desired);
        let member = etcd_mut(&mut facts, "3");
        member.database_size_bytes = file_mib << 20;
        member.database_used_bytes = used_mib << 20;
        let destination = Destination::of(&desired, None, &facts);
        destination.and_then(|found| found.check_quota(&deleted(count, value_bytes))).is_ok()
    };
    assert!(fits(50, 50, 10, 1 << 20) && !fits(50, 50, 14, 1 << 20));
    assert!(fits(60, 10, 10_000, 1000), "small values reuse free pages");
    assert!(!fits(60, 10, 10, 1 << 20), "the free pages may be scattered");
    assert!(!fits(63, 10, 1000, 1000), "etcd adds a request to the size of the file");
    assert!(!fits(64, 10, 0, 0));
}

#[test]
fn a_period_takes_times_and_durations() {
    assert_eq!(
        Period::parse("1h", None, 5000),
        Ok(Period { seconds: 1400..=5000, has_end: false })
    );
    assert_eq!(
        Period::parse("1970-01-01T00:01:00Z", Some("10s"), 100),
        Ok(Period { seconds: 60..=90, has_end: true })
    );
    assert!(
        Period::parse("1M", None, 0).is_err() && Period::parse("1m", Some("1h"), 9000).is_err()
    );
}

#[test]
fn live_history_fills_what_the_deltas_lack_back_to_its_compaction() {
    let point = |revision| Point { revision, at_s: revision };
    let gaps = vec![Gap { after: point(50), until: point(60) }];
    let span = Span { deltas: Vec::new(), gaps, late_start: None, end: point(90) };
    let change = |revision| Change { revision, key: b"k".to_vec(), stored: None };
    let merged = |compacted, has_end| {
        let saved = [40, 70].map(|at| ListedChange { change: change(at), by_s: Some(at) });
        let period = Period { seconds: 0..=80, has_end };
        let mut history = History::of_deltas(period, Some(span.clone()), saved.into());
        assert_eq!(history.needs_live_after(), Some(50));
        let live = [52, 58, 70, 99].into_iter().filter(|at| *at > compacted).map(change);
        history.add_live(LiveBounds { compacted, revision: 100, omitted: None }, live.collect());
        let gaps = history.gaps.iter().map(|gap| (gap.after.revision, gap.until_revision));
        let revisions = history.changes.iter().map(|listed| listed.change.revision);
        (Vec::from_iter(revisions), Vec::from_iter(gaps))
    };
    assert_eq!(merged(1, false), (vec![40, 52, 58, 70, 99], vec![]));
    assert_eq!(merged(55, false), (vec![40, 58, 70, 99], vec![(50, 55)]));
    assert_eq!(merged(95, false), (vec![40, 70, 99], vec![(50, 60), (90, 95)]));
    assert_eq!(merged(95, true), (vec![40, 70], vec![(50, 60)]));
}
