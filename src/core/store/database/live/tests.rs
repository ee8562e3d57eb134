use std::{assert_matches, collections::BTreeMap};

use tempfile::NamedTempFile;

use super::*;
use crate::database::{
    bolt::{
        Appender,
        fixture::{empty_database, file_with},
    },
    mvcc::record_key,
};

/// A put of a value, or a deletion.
pub(crate) type Write<'a> = (&'a str, Option<&'a str>);

/// The file of a member that has applied each write at its own revision, starting at 2, and has
/// compacted as etcd does. `edit` receives the records and the bucket `meta`.
pub(crate) fn member(
    writes: &[Write<'_>],
    compacted: i64,
    edit: impl Fn(&mut BTreeMap<Vec<u8>, Vec<u8>>, &mut BTreeMap<Vec<u8>, Vec<u8>>),
) -> NamedTempFile {
    let mut records = BTreeMap::new();
    let mut latest: BTreeMap<&str, (Vec<u8>, i64)> = BTreeMap::new();
    for (revision, (key, value)) in (2..).zip(writes) {
        let previous = latest.remove(key);
        let version = previous.as_ref().map_or(0, |(_, version)| *version) + 1;
        let position = record_key(revision, 0, value.is_none());
        let mut pair = KeyValue { key: (*key).into(), ..KeyValue::default() };
        if let Some(value) = value {
            pair = KeyValue { mod_revision: revision, version, value: (*value).into(), ..pair };
            latest.insert(key, (position.clone(), version));
        }
        if let Some((position, _)) = previous.filter(|_| revision <= compacted) {
            records.remove(&position);
        }
        if value.is_some() || revision > compacted {
            records.insert(position, pair.encode_to_vec());
        }
    }
    let mut meta = COMPACTED.map(|name| (name.to_vec(), record_key(compacted, 0, false))).into();
    edit(&mut records, &mut meta);
    let file = file_with(&empty_database());
    let mut database = Database::open(file.path()).expect("a database");
    let records = Appender::of(&mut database, records).expect("ordered records");
    let meta = Appender::of(&mut database, meta).expect("ordered records");
    database.commit([(KEYS, records), (META, meta)]).expect("a writable file");
    file
}

pub(crate) fn open(file: &NamedTempFile) -> Result<Live, LiveError> {
    Live::new(file.reopen().expect("a readable file"))
}

const WRITES: [Write<'_>; 9] = [
    ("/a/1", Some("old")),
    ("/a/2", Some("first life")),
    ("/a/1", Some("new")),
    ("/a/2", None),
    ("/b", Some("other")),
    ("/a/2", Some("second life")),
    ("/a/1", None),
    ("/a/2", Some("latest")),
    ("/a/2", None),
];

fn read(live: &Live, query: &HistoryQuery) -> Result<(Vec<String>, Option<i64>), LiveError> {
    let query = HistoryQuery { prefixes: vec![b"/a/".into()], ..query.clone() };
    let mut lines = Vec::new();
    let omitted = live.history(&query, |Change { revision, key, stored }| {
        let value = stored.map_or_else(|| b"deleted".into(), |stored| stored.value);
        let [key, value] = [key, value].map(|bytes| String::from_utf8(bytes).expect("text"));
        lines.push(format!("{revision} {key} {value}"));
        ControlFlow::Continue(())
    })?;
    Ok((lines, omitted))
}

#[test]
fn the_state_at_each_revision_matches_the_writes_unless_it_is_compacted() {
    for compacted in 1..=10 {
        let live = open(&member(&WRITES, compacted, |_, _| {})).expect("a database");
        assert_eq!((live.compacted, live.revision), (compacted, 10));
        let mut state = BTreeMap::new();
        for (after, (key, value)) in (2..).zip(WRITES) {
            match value.filter(|_| key != "/b") {
                Some(value) => state.insert(key, format!("{after} {key} {value}")),
                None => state.remove(key),
            };
            let query =
                HistoryQuery { after, with_state: true, with_values: true, ..Default::default() };
            let (mut found, _) = read(&live, &query).expect("a history");
            let mut expected: Vec<_> = state.values().filter(|_| after >= compacted).collect();
            found.sort();
            expected.sort();
            assert!(found.iter().eq(expected), "at {after}, compacted {compacted}: {found:?}");
        }
    }
}

#[test]
fn lists_the_newest_changes_without_values() {
    let live = open(&member(&WRITES, 4, |_, _| {})).expect("a database");
    let query = HistoryQuery { puts_until: 8, with_deletions: true, ..HistoryQuery::default() };
    let all = ["10 /a/2 deleted", "8 /a/1 deleted", "7 /a/2 ", "5 /a/2 deleted"];
    assert_eq!(read(&live, &query).expect("a history"), (all.map(String::from).into(), None));
    let limited = read(&live, &HistoryQuery { max_revisions: Some(2), ..query });
    assert_eq!(limited.expect("a history"), (vec![all[0].into(), all[1].into()], Some(7)));
}

#[test]
fn refuses_a_missing_revision_and_an_unfinished_compaction() {
    let query = HistoryQuery { with_deletions: true, ..HistoryQuery::default() };
    for revision in [2, 6] {
        let file = member(&WRITES, 1, |records, _| {
            records.remove(&record_key(revision, 0, false));
        });
        let live = open(&file).expect("a database");
        assert_matches!(read(&live, &query), Err(LiveError::Changed), "{revision}");
    }
    let file = member(&WRITES, 4, |_, meta| {
        meta.insert(COMPACTED[1].into(), record_key(8, 0, false));
    });
    assert_matches!(open(&file).err(), Some(LiveError::Compacting));
}
