//! Property tests of the parsers of bbolt pages and delta files.

use std::{
    assert_matches,
    cell::Cell,
    collections::BTreeMap,
    fs::{self, File},
    ops::ControlFlow,
};

use property::{assert_error, bytes, check, mutated, mutated_bytes, number, text};
use proptest::{collection::vec, prelude::*};

use super::{
    Database,
    file::Pages,
    fixture::{PAGE_BYTES, empty_database, file_with},
    page::{Element, Node},
};
use crate::database::{
    ReplayError, changes,
    line::{Key, Line},
    replay,
};

const DELTA: &str = r#"{"begin":{"format":1,"timeline":"a.0","from":1,"to":3}}
{"lease":{"id":7,"ttl_s":60}}
{"put":{"revision":2,"key":"a","created":2,"version":1,"lease":7,"value":"YQ=="}}
{"delete":{"revision":3,"key":{"base64":"/w=="}}}
"end"
"#;

fn node() -> impl Strategy<Value = Node> {
    let of = |is_leaf, max_value_bytes, tag_shift: u32| {
        let element = (bytes(0..=20), bytes(0..=max_value_bytes), number())
            .prop_map(move |(key, value, tag)| Element { key, value, tag: tag >> tag_shift });
        vec(element, 0..=4).prop_map(move |elements| Node { is_leaf, elements })
    };
    prop_oneof![of(true, 200, 32), of(false, 0, 0)]
}

#[test]
fn a_page_round_trips() {
    check(500, node(), |written| {
        let page = written.encode(2, PAGE_BYTES).expect("it fits");
        assert_eq!(page.len() % PAGE_BYTES, 0);
        assert_eq!(Node::decode(&page).expect("a page"), written);
    });
}

#[test]
fn a_damaged_page_is_rejected_or_round_trips() {
    let inputs = node().prop_flat_map(|node| mutated_bytes(node.encode(2, 16).expect("it fits")));
    let accepted = Cell::new(0);
    check(2000, inputs, |page| {
        if let Ok(read) = Node::decode(&page) {
            let again = read.encode(2, PAGE_BYTES).expect("it fits");
            assert_eq!(Node::decode(&again).expect("a page"), read);
            accepted.update(|count| count + 1);
        }
    });
    assert!(accepted.get() > 100, "{accepted:?}");
}

#[test]
fn a_page_whose_elements_overlap_is_rejected() {
    let element = |value| Element { key: Vec::new(), value, tag: 0 };
    let leaf = Node { is_leaf: true, elements: vec![element(Vec::new()), element(vec![0; 400])] };
    let mut page = leaf.encode(2, PAGE_BYTES).expect("it fits");
    // The size of the first value.
    page[28..32].copy_from_slice(&400_u32.to_le_bytes());
    assert_error(Node::decode(&page), "overlap");
}

#[test]
fn branches_that_share_their_children_are_rejected() {
    let file = file_with(&empty_database());
    let mut pages =
        Pages::new(File::options().read(true).write(true).open(file.path()).expect("a file"))
            .expect("pages");
    let mut id = pages.append(&Node { is_leaf: true, elements: Vec::new() }).expect("a page");
    for _ in 0..8 {
        let child = Element { key: Vec::new(), value: Vec::new(), tag: id };
        id = pages.append(&Node { is_leaf: false, elements: vec![child; 2] }).expect("a page");
    }
    let bucket =
        Element { key: "key".into(), value: [id, 0].map(u64::to_le_bytes).concat(), tag: 1 };
    let root = pages.append(&Node { is_leaf: true, elements: vec![bucket] }).expect("a page");
    drop(pages.commit(root).expect("a writable file"));
    let database = Database::open(file.path()).expect("a database");
    assert_error(database.read(b"key"), "share a page");
    assert_error(database.verify(), "out of order");
    assert_error(
        database.visit_backwards(b"key", |_, _| ControlFlow::Continue(())),
        "share a page",
    );
}

#[test]
fn a_revision_at_the_limit_of_its_type_is_an_error() {
    let delete = |revision: i64| format!(r#"{{"delete":{{"revision":{revision},"key":"a"}}}}"#);
    let begin = r#"{"begin":{"format":1,"timeline":"a.0","from":-9,"to":0}}"#;
    for (after, revisions) in
        [(-2, vec![i64::MAX]), (i64::MAX - 2, vec![i64::MAX - 1, i64::MAX, i64::MAX - 1])]
    {
        let lines: Vec<_> = revisions.into_iter().map(delete).collect();
        let delta = format!("{begin}\n{}", lines.join("\n"));
        assert_error(changes(delta.as_bytes(), after, i64::MAX, drop), "Missing");
    }
}

#[test]
fn appended_keys_are_read_back() {
    let inputs = vec((bytes(1..=60), bytes(0..=700)), 0..=80);
    check(10, inputs, |pairs| {
        let pairs: BTreeMap<Vec<u8>, Vec<u8>> = pairs.into_iter().collect();
        let file = file_with(&empty_database());
        let mut database = Database::open(file.path()).expect("a database");
        let mut keys = database.appender(b"key").expect("a bucket");
        for (key, value) in pairs.clone() {
            keys.push(&mut database, key, value).expect("a later key");
        }
        let changed = [(b"key".as_slice(), keys)];
        database
            .commit(changed)
            .and_then(super::WithoutChecksum::append_checksum)
            .expect("a writable file");
        let database = Database::open(file.path()).expect("a database");
        assert_eq!(database.read(b"key").expect("a bucket"), pairs);
    });
}

#[test]
fn any_key_round_trips_through_a_line_of_a_delta() {
    let inputs = prop_oneof![text().prop_map(String::into_bytes), bytes(0..=12)];
    check(1000, inputs, |bytes| {
        let key = Key::new(&bytes);
        let line = serde_json::to_string(&Line::Delete { revision: 2, key }).expect("JSON");
        assert!(!line.contains('\n'));
        let Ok(Line::Delete { key, .. }) = serde_json::from_str::<Line>(&line) else {
            panic!("{line} is not a deletion");
        };
        assert_eq!(key.into_bytes(), Some(bytes));
    });
}

/// The delta ends before the target, so that no case waits for an `fsync`.
#[test]
fn damaged_input_never_reaches_a_revision_that_it_lacks() {
    let (database, file) = (empty_database(), file_with(&[]));
    let run = |snapshot: &[u8], delta: &str| {
        // Truncating a file that has data makes some file systems flush it.
        fs::remove_file(file.path()).expect("a file");
        fs::write(file.path(), snapshot).expect("a writable directory");
        replay(file.path(), delta.as_bytes(), 12_345).expect_err("the target is out of reach")
    };
    assert_matches!(run(&database, DELTA), ReplayError::Missing(4));
    check(500, mutated(&[DELTA]), |delta| {
        assert!(!matches!(run(&database, &delta), ReplayError::Io(_)));
    });
    check(
        500,
        // The third page is the root.
        (2 * PAGE_BYTES..3 * PAGE_BYTES, any::<u8>()),
        |(at, byte)| {
            let mut damaged = database.clone();
            damaged[at] = byte;
            let error = run(&damaged, DELTA);
            assert!(!matches!(error, ReplayError::Malformed(_)), "{error}");
        },
    );
}

#[test]
fn a_snapshot_for_manual_use_is_rewritten_only_to_clear_an_alarm() {
    let file = file_with(&empty_database());
    let open = || Database::open(file.path()).expect("a database");
    open().prepare_for_manual_use(false).expect("a readable file");
    assert_eq!(fs::read(file.path()).expect("a file"), empty_database());
    let mut database = open();
    let mut alarms = database.appender(b"alarm").expect("a bucket");
    alarms.push(&mut database, b"NOSPACE".to_vec(), Vec::new()).expect("a key");
    database
        .commit([(b"alarm".as_slice(), alarms)])
        .and_then(super::WithoutChecksum::append_checksum)
        .expect("a writable file");
    open().prepare_for_manual_use(false).expect("a writable file");
    assert!(open().read(b"alarm").expect("a bucket").is_empty());
}
