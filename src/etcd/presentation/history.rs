//! The output of `history`.

use std::fmt::Write as _;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use planner::{
    backup::delta::Point,
    config::shell::quote,
    etcd_status::Timestamp,
    key::escape,
    undo::{History, ListedChange, LiveBounds, Prefix, UnknownChanges},
    units::ago,
};
use serde_json::{Value, json};

use crate::backups::table;

/// What the operator has asked for.
#[expect(missing_docs, reason = "the names are enough")]
pub struct Request<'a> {
    pub cluster: &'a str,
    pub prefix: &'a Prefix,
    pub shows_values: bool,
}

fn time(at_s: i64) -> Timestamp {
    Timestamp(at_s.saturating_mul(1000))
}

fn time_or_dash(at_s: Option<i64>) -> String {
    at_s.map_or_else(|| "-".to_owned(), |at_s| time(at_s).to_string())
}

fn operation(listed: &ListedChange) -> &'static str {
    if listed.change.stored.is_some() { "put" } else { "delete" }
}

/// One row for the changes of one kind in one transaction.
fn row(changes: &[ListedChange], shows_values: bool) -> [String; 4] {
    let first = &changes[0];
    let keys = || changes.iter().map(|listed| &listed.change.key);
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
    [revision, time_or_dash(first.by_s), operation(first).to_owned(), subject]
}

fn gap_row(gap: &UnknownChanges) -> [String; 4] {
    let (first, last) = (gap.after.revision + 1, gap.until_revision);
    let (revisions, subject) = if last < first {
        ("-".to_owned(), format!("unknown: the cluster went back to revision {last}"))
    } else {
        let revisions = if first == last { first.to_string() } else { format!("{first}-{last}") };
        (revisions, format!("unknown: the changes after {} are lost", time(gap.after.at_s)))
    };
    [revisions, time_or_dash(gap.until_s), "gap".to_owned(), subject]
}

fn rows(history: &History, shows_values: bool) -> Vec<[String; 4]> {
    let groups = history.changes.chunk_by(|one, next| {
        one.change.revision == next.change.revision
            && operation(one) == operation(next)
            && !(shows_values && one.change.stored.is_some())
    });
    let mut gaps = history.gaps.iter().peekable();
    let mut rows = Vec::new();
    for group in groups {
        let ListedChange { change, by_s } = &group[0];
        let precedes = |gap: &&UnknownChanges| {
            change.revision > gap.after.revision || by_s.is_some_and(|by_s| by_s > gap.after.at_s)
        };
        rows.extend(std::iter::from_fn(|| gaps.next_if(precedes)).map(gap_row));
        rows.push(row(group, shows_values));
    }
    rows.extend(gaps.map(gap_row));
    rows
}

/// The changes and the gaps, where they were read, and how to revert one.
pub fn text(history: &History, request: &Request<'_>, now: Timestamp) -> String {
    let rows = rows(history, request.shows_values);
    let mut text = if rows.is_empty() {
        format!("No change below {} was found.\n", request.prefix)
    } else if history.span.is_some() {
        table(["REVISION", "WRITTEN BY", "CHANGE", "KEYS"], rows.into_iter()) + "\n"
    } else {
        let rows = rows.into_iter().map(|[revision, _, change, keys]| [revision, change, keys]);
        table(["REVISION", "CHANGE", "KEYS"], rows) + "\n"
    };
    text += &sources(history, now);
    let has = |name| history.changes.iter().any(|listed| operation(listed) == name);
    if has("delete") {
        let _ = writeln!(
            text,
            "To revert a deletion, pass its revision, or FIRST-LAST for several:\n  \
             terraform-provider-etcd undo {} {} --deleted REVISION",
            request.cluster,
            quote(&request.prefix.to_string())
        );
    }
    if has("put") {
        text += "To revert puts, pass --overwrite, and --to-revision one below the first. That \
                 applies to every key below the prefix, so check it with --dry-run.\n";
    }
    text
}

fn sources(history: &History, now: Timestamp) -> String {
    let mut text = String::new();
    let point = |point: Point| format!("revision {} ({})", point.revision, time(point.at_s));
    if let Some(span) = &history.span {
        let since = time(*history.period.seconds.start());
        let start = span.late_start.map_or_else(|| since.to_string(), point);
        let age = ago(time(span.end.at_s).0, now.0);
        let end = point(span.end);
        let _ = writeln!(text, "The deltas were read from {start} on. They reach {end}, {age}.");
    }
    if let Some(LiveBounds { compacted, revision, omitted }) = history.live {
        let start = if compacted > 1 {
            format!("after revision {compacted}")
        } else {
            "from the start".to_owned()
        };
        let _ = writeln!(
            text,
            "etcd has the changes {start}, up to revision {revision}, without times, so \
             --since does not apply to them."
        );
        if let Some(omitted) = omitted {
            let _ = writeln!(
                text,
                "Its changes up to revision {omitted} are not listed (see --limit)."
            );
        }
    }
    text
}

/// One object for each changed key.
pub fn json(history: &History, request: &Request<'_>) -> Value {
    let point = |point: Point| json!({"revision": point.revision, "time": time(point.at_s)});
    let change = |listed: &ListedChange| {
        let mut object = json!({
            "revision": listed.change.revision,
            "written_by": listed.by_s.map(time),
            "operation": operation(listed),
            "key": escape(&listed.change.key),
            "key_base64": BASE64_STANDARD.encode(&listed.change.key),
        });
        if let Some(stored) = &listed.change.stored {
            object["has_lease"] = stored.has_lease.into();
            if request.shows_values {
                object["value_base64"] = BASE64_STANDARD.encode(&stored.value).into();
            }
        }
        object
    };
    let History { period, span, live, gaps, changes } = history;
    let gap = |gap: &UnknownChanges| {
        let until = json!({"revision": gap.until_revision, "time": gap.until_s.map(time)});
        json!({"after": point(gap.after), "until": until})
    };
    let live = live.map(|LiveBounds { compacted, revision, omitted }| {
        json!({"compacted_revision": compacted, "revision": revision, "omitted_until": omitted})
    });
    json!({
        "prefix": request.prefix.to_string(),
        "since": span.is_some().then(|| time(*period.seconds.start())),
        "until": span.is_some().then(|| time(*period.seconds.end())),
        "changes": changes.iter().map(change).collect::<Vec<_>>(),
        "gaps": gaps.iter().map(gap).collect::<Vec<_>>(),
        "deltas_start": span.as_ref().and_then(|span| span.late_start).map(point),
        "deltas_end": span.as_ref().map(|span| point(span.end)),
        "etcd": live,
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

    fn change(revision: i64, key: &[u8], value: Option<&[u8]>) -> Change {
        let stored = value.map(|value| Stored { value: value.to_vec(), has_lease: false });
        Change { revision, key: key.to_vec(), stored }
    }

    fn history() -> History {
        let after = Point { revision: 9, at_s: 60 };
        let until = Point { revision: 20, at_s: 300 };
        let gaps = vec![Gap { after, until }];
        let span = Span { deltas: Vec::new(), gaps, late_start: None, end: until };
        let saved = [
            change(7, b"/r/\x1b[2J", Some(b"s3cret\n")),
            change(8, b"/r/1", None),
            change(8, b"/r/2", None),
            change(9, b"/r/3", None),
        ];
        let saved = saved.map(|change| ListedChange { change, by_s: Some(60) });
        let period = Period { seconds: 0..=360, has_end: false };
        let mut history = History::of_deltas(period, Some(span), saved.into());
        let bounds = LiveBounds { compacted: 20, revision: 22, omitted: None };
        history.add_live(bounds, vec![change(21, b"/r/4", None)]);
        history
    }

    #[test]
    fn groups_a_transaction_shows_a_gap_in_its_place_and_guesses_no_revision() {
        let prefix = &"/r/".parse().expect("a prefix");
        let request = Request { cluster: "k8s", prefix, shows_values: false };
        expect![[r"
            REVISION  WRITTEN BY            CHANGE  KEYS
            7         1970-01-01T00:01:00Z  put     /r/\x1b[2J
            8         1970-01-01T00:01:00Z  delete  2 keys, /r/1 to /r/2
            9         1970-01-01T00:01:00Z  delete  /r/3
            10-20     1970-01-01T00:05:00Z  gap     unknown: the changes after 1970-01-01T00:01:00Z are lost
            21        -                     delete  /r/4

            The deltas were read from 1970-01-01T00:00:00Z on. They reach revision 20 (1970-01-01T00:05:00Z), 1 min ago.
            etcd has the changes after revision 20, up to revision 22, without times, so --since does not apply to them.
            To revert a deletion, pass its revision, or FIRST-LAST for several:
              terraform-provider-etcd undo k8s /r/ --deleted REVISION
            To revert puts, pass --overwrite, and --to-revision one below the first. That applies to every key below the prefix, so check it with --dry-run.
        "]]
        .assert_eq(&text(&history(), &request, Timestamp(360_000)));
    }

    #[test]
    fn prints_values_only_on_request() {
        let prefix = &"/r/".parse().expect("a prefix");
        for shows_values in [false, true] {
            let request = Request { cluster: "k8s", prefix, shows_values };
            let text = text(&history(), &request, Timestamp(0));
            assert_eq!(text.contains(r"= s3cret\x0a"), shows_values);
            let json = json(&history(), &request).to_string();
            assert_eq!(json.contains("czNjcmV0Cg=="), shows_values);
        }
    }
}
