use std::{fs, ops::Range};

use property::{assert_error, check};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::*;
use crate::database::{
    Selection,
    bolt::fixture::{PAGE_BYTES, empty_database, file_with},
    mvcc::{LEASES, compacted_revision},
    replay,
};

const SHORT: i64 = 7;
const LONG: i64 = 8;

/// A snapshot with one revision for each change: a key, and its lease or `None` for a deletion.
fn snapshot(changes: &[(String, Option<i64>)]) -> NamedTempFile {
    let last = 1 + i64::try_from(changes.len()).expect("a few");
    let mut lines: Vec<Value> = vec![
        json!({"begin": {"format": 1, "timeline": "a.0", "from": 1, "to": last}}),
        json!({"lease": {"id": SHORT, "ttl_s": 600}}),
        json!({"lease": {"id": LONG, "ttl_s": 601}}),
    ];
    for (revision, (key, lease)) in (2..).zip(changes) {
        lines.push(match lease {
            Some(lease) => json!({"put": {
                "revision": revision, "key": key, "created": 2, "version": 1, "lease": lease,
                "value": "YQ==",
            }}),
            None => json!({"delete": {"revision": revision, "key": key}}),
        });
    }
    lines.push(json!("end"));
    let delta: Vec<String> = lines.iter().map(Value::to_string).collect();
    let file = file_with(&empty_database());
    replay(file.path(), delta.join("\n").as_bytes(), last).expect("a valid delta");
    file
}

fn puts(numbers: Range<u32>, lease: i64) -> Vec<(String, Option<i64>)> {
    numbers.map(|number| (format!("key-{number}"), Some(lease))).collect()
}

fn open(file: &NamedTempFile) -> Database {
    Database::open(file.path()).expect("a database")
}

fn keys(file: &NamedTempFile) -> Vec<String> {
    let selection = Selection::of_snapshot(&open(file), |_| true, |_| {}).expect("its keys");
    selection.keys.into_keys().map(|key| String::from_utf8(key).expect("text")).collect()
}

#[test]
fn only_keys_whose_latest_version_has_a_short_lease_are_dropped() {
    let changes = [
        ("leader", Some(SHORT)),
        ("long", Some(LONG)),
        ("plain", Some(0)),
        ("detached", Some(SHORT)),
        ("detached", Some(0)),
        ("attached", Some(0)),
        ("attached", Some(SHORT)),
        ("deleted", Some(SHORT)),
        ("deleted", None),
    ];
    let file = snapshot(&changes.map(|(key, lease)| (key.to_owned(), lease)));
    let prepared = open(&file).prepare(None, Some(600)).expect("a valid database");
    assert_eq!((prepared.revision, prepared.dropped), (10, Dropped { leases: 1, keys: 2 }));
    assert_eq!(keys(&file), ["detached", "long", "plain"]);
    let leases = open(&file).read(LEASES).expect("a bucket");
    assert_eq!(leases.into_keys().collect::<Vec<_>>(), [LONG.to_be_bytes()]);
    open(&file).verify().expect("a valid database");
}

#[test]
fn more_keys_than_fit_into_memory_are_dropped_identically_on_every_host() {
    let changes = [puts(0..200, SHORT), puts(190..210, 0)].concat();
    let [one, other] = [snapshot(&changes), snapshot(&changes)];
    for file in [&one, &other] {
        let prepared = open(file).prepare(None, Some(600)).expect("a valid database");
        assert_eq!(prepared.dropped.keys, 190);
    }
    assert_eq!(keys(&one).len(), 20);
    assert_eq!(fs::read(one.path()).ok(), fs::read(other.path()).ok());
}

#[test]
fn without_a_limit_every_lease_stays() {
    let file = snapshot(&puts(0..3, SHORT));
    let prepared = open(&file).prepare(None, None).expect("a valid database");
    assert_eq!((prepared.dropped, keys(&file).len()), (Dropped::default(), 3));
}

#[test]
fn a_graft_keeps_the_keys_and_compacts_every_earlier_revision() {
    let file = snapshot(&puts(0..50, LONG));
    let skeleton = file_with(&[]);
    open(&file).write_skeleton(skeleton.reopen().expect("a file")).expect("written");
    assert_eq!(keys(&skeleton), [""; 0]);
    assert_eq!(open(&file).graft(&open(&skeleton), 1000).ok(), Some(1051));
    open(&file).verify().expect("a valid database");
    assert_eq!(compacted_revision(&open(&file)).ok(), Some(1051));
    assert_eq!(keys(&file).iter().filter(|key| key.starts_with("key-")).count(), 50);
    assert_eq!(open(&file).read(LEASES).expect("a bucket").len(), 1);
    assert_error(open(&file).graft(&open(&snapshot(&puts(0..1, 0))), 1), "writes keys or leases");
}

#[test]
fn a_graft_raises_the_revision_of_a_database_without_records() {
    let file = file_with(&empty_database());
    let skeleton = file_with(&[]);
    open(&file).write_skeleton(skeleton.reopen().expect("a file")).expect("written");
    assert_eq!(open(&file).graft(&open(&skeleton), 1000).ok(), Some(1001));
}

#[test]
fn a_damaged_page_size_is_rejected_before_the_page_is_read() {
    let mut bytes = fs::read(snapshot(&puts(0..500, 0)).path()).expect("a file");
    bytes[4 * PAGE_BYTES + 12] = 8;
    let file = file_with(&bytes);
    assert_error(open(&file).verify(), "a page is larger than its elements");
}

#[test]
fn a_zeroed_page_fails_verification_wherever_it_is() {
    let bytes = fs::read(snapshot(&puts(0..50, 0)).path()).expect("a file");
    // The first pages are the two meta pages, and the list of buckets before the replay.
    for page in 4..bytes.len() / PAGE_BYTES {
        let mut damaged = bytes.clone();
        damaged[page * PAGE_BYTES..][..PAGE_BYTES].fill(0);
        let file = file_with(&damaged);
        let verified = Database::open(file.path()).and_then(|database| database.verify());
        assert_error(verified, "the database is corrupt");
    }
}

#[test]
fn one_valid_meta_page_is_enough() {
    let bytes = fs::read(snapshot(&puts(0..3, 0)).path()).expect("a file");
    let without = |pages: Range<usize>| {
        let mut damaged = bytes.clone();
        damaged[pages.start * PAGE_BYTES..pages.end * PAGE_BYTES].fill(0);
        file_with(&damaged)
    };
    for pages in [0..1, 1..2] {
        assert_eq!(keys(&without(pages)).len(), 3);
    }
    assert_error(Database::open(without(0..2).path()).map(drop), "not in bbolt's format");
}

#[test]
fn a_damaged_database_is_rejected_or_stays_valid() {
    let changes = [puts(0..20, SHORT), puts(15..30, LONG)].concat();
    let bytes = fs::read(snapshot(&changes).path()).expect("a file");
    check(300, (0..bytes.len(), 0..=u8::MAX), |(at, byte)| {
        let mut damaged = bytes.clone();
        damaged[at] = byte;
        let file = file_with(&damaged);
        let database = Database::open(file.path());
        if database.and_then(|database| database.prepare(None, Some(600))).is_ok() {
            open(&file).verify().expect("a valid database");
        }
    });
}
