//! Deltas, as text and as a sequence of well-formed lines with any numbers.

#![no_main]

use serde_json::json;
use store_fuzz::{DELTA, SNAPSHOT, read};

/// A number near the snapshot's revision, or near a limit.
fn number(byte: u8) -> i64 {
    match byte {
        0..200 => i64::from(byte % 40),
        200..220 => i64::MAX - i64::from(byte - 200),
        220..240 => i64::MIN + i64::from(byte - 220),
        240.. => -i64::from(byte - 240),
    }
}

fn line([kind, first, second]: [u8; 3]) -> String {
    let key = format!("k{}", second % 40);
    let line = match kind % 5 {
        0 => json!({"begin": {
            "format": 1, "timeline": "a.0", "from": number(first), "to": number(second),
        }}),
        1 => json!({"lease": {"id": number(first), "ttl_s": number(second)}}),
        2 => json!({"put": {
            "revision": number(first), "key": key, "created": number(first), "version": 1,
            "lease": number(kind / 5), "value": "YWJj",
        }}),
        3 => json!({"delete": {"revision": number(first), "key": key}}),
        _ => json!("end"),
    };
    format!("{line}\n")
}

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let [form, after, target, rest @ ..] = input else { return };
    let deltas = if form % 2 == 0 {
        rest.as_chunks().0.iter().copied().map(line).collect::<String>().into_bytes()
    } else {
        // The input replaces a part of a valid delta.
        let (head, tail) = DELTA.as_bytes().split_at(usize::from(*after));
        [head, rest, tail.get(usize::from(form / 2)..).unwrap_or_default()].concat()
    };
    // `history` takes both revisions from an object's name.
    let _ = store::database::changes(deltas.as_slice(), number(*after), number(*target), drop);
    read(&SNAPSHOT, &deltas, number(*target));
});
