//! The output of `history`.

use std::fmt::Write as _;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use planner::{
    backup::delta::Point,
    etcd_status::Timestamp,
    key::escape,
    undo::{History, Prefix, SavedChange},
    units::{ago, count},
};
use serde_json::{Value, json};

use crate::backups::table;

fn time(at_s: i64) -> Timestamp {
    Timestamp(at_s.saturating_mul(1000))
}

fn operation(saved: &SavedChange) -> &'static str {
    if saved.change.stored.is_some() { "put" } else { "delete" }
}

/// One row for the changes of one kind in one transaction.
fn row(changes: &[SavedChange], shows_values: bool) -> [String; 4] {
    let first = &changes[0];
    let keys = || changes.iter().map(|saved| &saved.change.key);
    let mut subject = match (keys().min(), keys().max()) {
        (Some(lowest), Some(highest)) if changes.len() > 1 => {
            format!("{} keys, {} to {}", changes.len(), escape(lowest), escape(highest))
        }
        _ => escape(&first.change.key),
    };
    if let Some(stored) = first.change.stored.as_ref().filter(|_| shows_values) {
        let _ = write!(subject, " = {}", escape(&stored.value));
    }
    let revision = first.change.revision.to_string();
    [revision, time(first.by_s).to_string(), operation(first).to_owned(), subject]
}

/// The latest series of deletions is the most likely accident, even if each was a transaction.
fn advice(changes: &[SavedChange]) -> String {
    let mut deletions = changes.rsplit(|saved| saved.change.stored.is_some());
    match deletions.find_map(|series| Some((series.first()?.change.revision, series.len()))) {
        Some((revision, keys)) => format!(
            "The latest deletion in this list has {}, from revision {revision} on. To revert it, \
             run undo with --to-revision {}.\n",
            count(keys, "key"),
            revision - 1
        ),
        None => "To revert a put, run undo with its key as the prefix, --overwrite, and \
                 --to-revision one below its revision.\n"
            .to_owned(),
    }
}

/// The changes, what the deltas lack, and how to go on.
pub fn text(history: &History, prefix: &Prefix, shows_values: bool, now: Timestamp) -> String {
    let History { period, span, changes } = history;
    let groups = changes.chunk_by(|one, next| {
        one.change.revision == next.change.revision
            && operation(one) == operation(next)
            && !(shows_values && one.change.stored.is_some())
    });
    let mut text = if changes.is_empty() {
        let (since, until) = (time(*period.0.start()), time(*period.0.end()));
        format!("The deltas have no change below {prefix} from {since} to {until}.\n")
    } else {
        let rows = groups.map(|group| row(group, shows_values));
        table(["REVISION", "WRITTEN BY", "CHANGE", "KEYS"], rows) + "\n"
    };
    let point = |point: Point| format!("revision {} ({})", point.revision, time(point.at_s));
    if let Some(start) = span.late_start {
        let _ = writeln!(text, "The deltas start after {}.", point(start));
    }
    for gap in &span.gaps {
        let _ = writeln!(
            text,
            "Gap: no delta has the changes between {} and {}.",
            point(gap.after),
            point(gap.until)
        );
    }
    let _ = writeln!(
        text,
        "The deltas reach {}, {}. Later changes follow with the next delta.",
        point(span.end),
        ago(time(span.end.at_s).0, now.0)
    );
    if !changes.is_empty() {
        text += &advice(changes);
    }
    text
}

/// One object for each changed key.
pub fn json(history: &History, prefix: &Prefix, shows_values: bool) -> Value {
    let point = |point: Point| json!({"revision": point.revision, "time": time(point.at_s)});
    let change = |saved: &SavedChange| {
        let mut object = json!({
            "revision": saved.change.revision,
            "written_by": time(saved.by_s),
            "operation": operation(saved),
            "key": escape(&saved.change.key),
            "key_base64": BASE64_STANDARD.encode(&saved.change.key),
        });
        if let Some(stored) = &saved.change.stored {
            object["has_lease"] = stored.has_lease.into();
            if shows_values {
                object["value_base64"] = BASE64_STANDARD.encode(&stored.value).into();
            }
        }
        object
    };
    let History { period, span, changes } = history;
    let gaps = span.gaps.iter();
    let gaps = gaps.map(|gap| json!({"after": point(gap.after), "until": point(gap.until)}));
    json!({
        "prefix": prefix.to_string(),
        "since": time(*period.0.start()),
        "until": time(*period.0.end()),
        "changes": changes.iter().map(change).collect::<Vec<_>>(),
        "gaps": gaps.collect::<Vec<_>>(),
        "deltas_start": span.late_start.map(point),
        "deltas_end": point(span.end),
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use planner::{
        backup::delta::{Gap, Span},
        key::{Change, Stored},
        undo::Period,
    };

    use super::*;

    fn history() -> History {
        let saved = |revision, key: &[u8], value: Option<&[u8]>| {
            let stored = value.map(|value| Stored { value: value.to_vec(), has_lease: false });
            SavedChange { change: Change { revision, key: key.to_vec(), stored }, by_s: 60 }
        };
        let after = Point { revision: 9, at_s: 60 };
        let until = Point { revision: 20, at_s: 300 };
        let gaps = vec![Gap { after, until }];
        History {
            period: Period(0..=360),
            span: Span { deltas: Vec::new(), gaps, late_start: None, end: until },
            changes: vec![
                saved(7, b"/r/\x1b[2J", Some(b"s3cret\n")),
                saved(8, b"/r/1", None),
                saved(8, b"/r/2", None),
                saved(9, b"/r/3", None),
            ],
        }
    }

    #[test]
    fn groups_a_transaction_and_names_a_gap() {
        let prefix = "/r/".parse().expect("a prefix");
        expect![[r"
            REVISION  WRITTEN BY            CHANGE  KEYS
            7         1970-01-01T00:01:00Z  put     /r/\x1b[2J
            8         1970-01-01T00:01:00Z  delete  2 keys, /r/1 to /r/2
            9         1970-01-01T00:01:00Z  delete  /r/3

            Gap: no delta has the changes between revision 9 (1970-01-01T00:01:00Z) and revision 20 (1970-01-01T00:05:00Z).
            The deltas reach revision 20 (1970-01-01T00:05:00Z), 1 min ago. Later changes follow with the next delta.
            The latest deletion in this list has 3 keys, from revision 8 on. To revert it, run undo with --to-revision 7.
        "]].assert_eq(&text(&history(), &prefix, false, Timestamp(360_000)));
    }

    #[test]
    fn advises_the_revision_before_the_first_of_many_deletions() {
        let mut changes = history().changes;
        for (revision, saved) in (10..).zip(&mut changes) {
            saved.change.revision = revision;
        }
        assert!(advice(&changes).ends_with("--to-revision 10.\n"));
        assert!(advice(&changes[..1]).contains("--overwrite"));
        let put = changes.remove(0);
        changes.insert(2, put);
        assert!(advice(&changes).contains("has 1 key, from revision 13 on"));
    }

    #[test]
    fn prints_values_only_on_request() {
        let prefix = "/r/".parse().expect("a prefix");
        for shows_values in [false, true] {
            let text = text(&history(), &prefix, shows_values, Timestamp(0));
            assert_eq!(text.contains(r"= s3cret\x0a"), shows_values);
            let json = json(&history(), &prefix, shows_values).to_string();
            assert_eq!(json.contains("czNjcmV0Cg=="), shows_values);
        }
    }
}
