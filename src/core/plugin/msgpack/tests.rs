//! Tests against go-cty's output.

use std::assert_matches;

use model::{Number, Refinement, json};
use property::assert_error;

use super::*;

/// A line of the golden table.
pub(super) struct Golden {
    line: usize,
    pub(super) ty: Type,
    /// The state JSON. `None` if the value is not wholly known.
    pub(super) json: Option<&'static str>,
    pub(super) bytes: Vec<u8>,
    /// The bytes after decoding and re-encoding. Inexact floats, which only arithmetic produces,
    /// become decimal strings.
    again: Vec<u8>,
}

pub(super) fn goldens() -> impl Iterator<Item = Golden> {
    let table = include_str!("../golden/go-cty.tsv");
    let lines = (1..).zip(table.lines()).filter(|(_, text)| !text.starts_with('#'));
    lines.map(|(line, text)| {
        let columns: Vec<&str> = text.split('\t').collect();
        let [ty, json, bytes, again] = columns[..] else { panic!("line {line} has four columns") };
        let ty = serde_json::from_str(ty).expect("the type is JSON");
        let bytes = hex::decode(bytes).expect("the bytes are hexadecimal");
        Golden {
            line,
            ty: Type::from_json(&ty).expect("the type is one"),
            json: (json != "-").then_some(json),
            again: match again {
                "=" => bytes.clone(),
                again => hex::decode(again).expect("the bytes are hexadecimal"),
            },
            bytes,
        }
    })
}

#[test]
fn reads_and_writes_the_bytes_of_go_cty() {
    assert!(goldens().count() > 150, "the table is there");
    for Golden { line, ty, json, bytes, again } in goldens() {
        let value = decode(&bytes, &ty).unwrap_or_else(|error| panic!("line {line}: {error}"));
        assert_eq!(hex::encode(encode(&value, &ty)), hex::encode(&again), "line {line}: {value:?}");
        assert_eq!(value.is_wholly_known(), json.is_some(), "line {line}: {value:?}");
        if let Some(json) = json {
            let parsed = json::from_slice(json.as_bytes(), &ty);
            assert_eq!(parsed.as_ref(), Ok(&value), "line {line}: {json}");
            assert_eq!(json::from_json(&json::to_json(&value), &ty), Ok(value), "line {line}");
        }
    }
}

#[test]
fn decodes_forms_that_go_cty_accepts_but_never_writes() {
    let read = |hex: &str, ty: &Type| decode(&hex::decode(hex).expect("hexadecimal"), ty).ok();
    let number = |text: &str| Some(Value::Number(Number::parse(text).expect("a number")));
    assert_eq!(decode(&[], &Type::Number).ok(), Some(Value::Null), "nothing at all");
    assert_eq!(read("cf8000000000000000", &Type::Number), number("9223372036854775808"));
    assert_eq!(read("d3ffffffffffffffff", &Type::Number), number("-1"), "more bytes than needed");
    assert_eq!(read("ca3f000000", &Type::Number), number("0.5"), "a short float");
    assert_eq!(read("cb7ff0000000000000", &Type::Number), None, "infinity");
    assert_eq!(read("a3316531", &Type::Number), number("10"), "an exponent");
    assert_eq!(read("a2317a", &Type::Number), None, "text that is no number");
    assert_eq!(read("c40161", &Type::String), Some(Value::string("a")), "text as bytes");
    assert_eq!(read("a365cc81", &Type::String), Some(Value::string("\u{e9}")), "decomposed text");
    assert_eq!(read("a1ff", &Type::String), None, "text that is not UTF-8");
    assert!(read("92a822737472696e6722a178", &Type::Dynamic).is_some(), "type as text");
}

#[test]
fn an_extension_is_an_unknown_value_or_an_error() {
    let read = |hex: &str, ty: &Type| decode(&hex::decode(hex).expect("hexadecimal"), ty).ok();
    let unknown = Some(Value::unknown());
    assert_eq!(read("d40500", &Type::String), unknown, "one byte, whatever its type");
    assert_eq!(read("c70000", &Type::String), unknown, "no byte");
    assert_eq!(read("c7030c8101c2", &Type::Dynamic), unknown, "a dynamic value has no refinements");
    assert_eq!(read("d5010000", &Type::String), None, "another extension is no unknown value");
    let long = format!("c805000c8101c2{}", "00".repeat(1280 - 3));
    assert_eq!(read(&long, &Type::String), None, "longer than go-cty reads");
    // Key 9 is an unsupported refinement. The ones before it still apply.
    let refined =
        Value::Unknown(Box::new(Refinement { null: Some(false), ..Refinement::default() }));
    assert_eq!(read("c7050c8201c209c0", &Type::String), Some(refined));
}

#[test]
fn omits_a_refinement_that_core_would_reject() {
    let long = Value::Unknown(Box::new(Refinement {
        prefix: Some("p".repeat(2000)),
        ..Refinement::default()
    }));
    assert_eq!(hex::encode(encode(&long, &Type::String)), "d40000");
}

#[test]
fn rejects_values_of_the_wrong_type() {
    let object = Type::object([("a", Type::String)]);
    for (bytes, ty) in [
        (&[0x80][..], &object),
        (&[0x81, 0xa1, b'b', 0xa1, b'x'], &object),
        (&[0x82, 0xa1, b'a', 0xc0, 0xa1, b'b', 0xc0], &object),
        (&[0x91, 0xc0], &Type::Tuple(vec![])),
        (&[0xc3], &Type::String),
        (&[0x01], &Type::Bool),
        (&[0xdd, 0xff, 0xff, 0xff, 0xff], &Type::list(Type::Bool)),
        (&[0xdb, 0xff, 0xff, 0xff, 0xff], &Type::String),
        (&[0x93, 0xc0, 0xc0, 0xc0], &Type::Dynamic),
    ] {
        assert_error(decode(bytes, ty), "Malformed|Member|Mismatch");
    }
}

#[test]
fn rejects_excessive_nesting() {
    let mut ty = Type::String;
    for _ in 0..=DEPTH_LIMIT {
        ty = Type::list(ty);
    }
    let bytes = vec![0x91; DEPTH_LIMIT + 2];
    assert_matches!(decode(&bytes, &ty), Err(DecodeError::TooDeep));
    // A dynamic value whose type is recursively dynamic.
    let mut bytes = Vec::new();
    for _ in 0..100_000 {
        bytes.extend_from_slice(b"\x92\xc4\x09\"dynamic\"");
    }
    assert_matches!(decode(&bytes, &Type::Dynamic), Err(DecodeError::TooDeep));
}

#[test]
fn a_missing_attribute_is_null() {
    let ty = Type::object([("a", Type::String), ("b", Type::Number)]);
    let bytes = encode(&Value::object([("a", Value::string("x"))]), &ty);
    assert_eq!(hex::encode(bytes), "82a161a178a162c0");
}

#[test]
fn a_state_encodes_numbers_as_strings() {
    let ty = Type::object([("any", Type::Dynamic), ("count", Type::list(Type::Number))]);
    let five = Value::integer(5);
    let value = Value::object([
        ("any", Value::Dynamic(Box::new((Type::Number, five.clone())))),
        ("count", Value::List(vec![five, Value::Null])),
    ]);
    let bytes = encode_state(&value, &ty);
    assert_eq!(hex::encode(&bytes), "82a3616e7992c408226e756d62657222a135a5636f756e7492a135c0");
    assert_eq!(decode(&bytes, &ty).ok(), Some(value));
}
