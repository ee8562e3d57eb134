//! Property tests of the msgpack and JSON decoders.

use std::cell::Cell;

use model::{Number, Object, Refinement, Type, Value, json};
use property::{bytes, check, mutated_bytes, number, one_of};
use proptest::{collection::vec, prelude::*};

use super::{decode, encode, tests::goldens};

fn any_text() -> impl Strategy<Value = String> {
    one_of(["", "a", "e\u{301}", "10.0.1.10", "\u{1f600}", "x y"]).prop_map(str::to_owned)
}

fn any_number() -> impl Strategy<Value = Number> {
    let parsed = |text: String| Number::parse(&text).expect("a number");
    prop_oneof![
        any::<i64>().prop_map(Number::from),
        number().prop_map(Number::from),
        (0..=i64::MAX, 0..=i64::MAX)
            .prop_map(move |(whole, fraction)| parsed(format!("-{whole}.{fraction}"))),
        (any::<u8>(), 0..40).prop_map(move |(digits, scale)| parsed(format!("{digits}e-{scale}"))),
    ]
}

fn any_type(depth: usize) -> BoxedStrategy<Type> {
    let simple = one_of([Type::String, Type::Number, Type::Bool, Type::Dynamic]);
    if depth == 0 {
        return simple;
    }
    let inner = any_type(depth - 1);
    let object = |types: Vec<Type>| {
        let members = types.into_iter().enumerate().map(|(index, ty)| (format!("m{index}"), ty));
        Type::Object(Object { members: members.collect(), optional: Vec::new() })
    };
    prop_oneof![
        4 => simple,
        1 => inner.clone().prop_map(Type::list),
        1 => inner.clone().prop_map(|element| Type::Set(Box::new(element))),
        1 => inner.clone().prop_map(Type::map),
        1 => vec(inner.clone(), 0..4).prop_map(Type::Tuple),
        1 => vec(inner, 0..4).prop_map(object),
    ]
    .boxed()
}

fn any_unknown(ty: Type) -> impl Strategy<Value = Value> {
    (any_text(), any_number(), any::<[bool; 2]>()).prop_map(move |(prefix, max, flags)| {
        let [is_inclusive, is_not_null] = flags;
        let mut refinement = Refinement::default();
        match ty {
            Type::String => refinement.prefix = Some(prefix),
            Type::Number => refinement.number_max = Some((max, is_inclusive)),
            Type::List(_) | Type::Set(_) | Type::Map(_) => refinement.length_min = Some(1),
            _ => {}
        }
        refinement.null = (is_not_null && ty != Type::Dynamic).then_some(false);
        Value::Unknown(Box::new(refinement))
    })
}

fn any_value(ty: &Type) -> BoxedStrategy<Value> {
    let known = match ty {
        Type::String => any_text().prop_map(Value::string).boxed(),
        Type::Number => any_number().prop_map(Value::Number).boxed(),
        Type::Bool => any::<bool>().prop_map(Value::Bool).boxed(),
        Type::List(element) | Type::Set(element) => {
            vec(any_value(element), 0..4).prop_map(Value::List).boxed()
        }
        Type::Map(element) => {
            vec((any_text(), any_value(element)), 0..4).prop_map(Value::object).boxed()
        }
        Type::Tuple(types) => {
            Vec::from_iter(types.iter().map(any_value)).prop_map(Value::List).boxed()
        }
        Type::Object(object) => {
            let members =
                object.members.iter().map(|(name, ty)| (Just(name.clone()), any_value(ty)));
            Vec::from_iter(members).prop_map(Value::object).boxed()
        }
        Type::Dynamic => typed_value(2)
            .prop_map(|(ty, value)| match ty {
                Type::Dynamic => Value::Null,
                ty => Value::Dynamic(Box::new((ty, value))),
            })
            .boxed(),
    };
    prop_oneof![1 => Just(Value::Null), 1 => any_unknown(ty.clone()), 6 => known].boxed()
}

fn typed_value(depth: usize) -> impl Strategy<Value = (Type, Value)> {
    any_type(depth).prop_flat_map(|ty| (Just(ty.clone()), any_value(&ty)))
}

/// Asserts that decoding does not panic and that a decoded value round-trips. Returns whether
/// decoding succeeded.
fn is_decoded(bytes: &[u8], ty: &Type) -> bool {
    let Ok(value) = decode(bytes, ty) else {
        return false;
    };
    let written = encode(&value, ty);
    assert_eq!(decode(&written, ty).ok().as_ref(), Some(&value), "{bytes:x?} as {ty:?}");
    true
}

#[test]
fn decoding_random_bytes_never_panics() {
    let goldens: Vec<_> = goldens().map(|golden| (golden.bytes, golden.ty)).collect();
    let other = one_of(Vec::from_iter(goldens.iter().map(|(_, ty)| ty.clone())));
    let (cases, read) = (500 * goldens.len(), Cell::new(0));
    let mutated = one_of(goldens).prop_flat_map(|(bytes, ty)| (mutated_bytes(bytes), Just(ty)));
    check(cases, (mutated, other), |((bytes, own), other)| {
        read.update(|count| count + usize::from(is_decoded(&bytes, &own)));
        is_decoded(&bytes, &other);
    });
    assert!(read.get() > 1000, "mutations leave something to read: {read:?}");
    check(50_000, (bytes(0..=63), any_type(3)), |(bytes, ty)| {
        is_decoded(&bytes, &ty);
    });
}

#[test]
fn parsing_mutated_state_json_never_panics() {
    let texts: Vec<_> = goldens().filter_map(|golden| Some((golden.json?, golden.ty))).collect();
    let (cases, read) = (200 * texts.len(), Cell::new(0));
    let mutated = one_of(texts).prop_flat_map(|(text, ty)| (mutated_bytes(text.into()), Just(ty)));
    check(cases, mutated, |(bytes, ty)| {
        if let Ok(value) = json::from_slice(&bytes, &ty) {
            assert_eq!(json::from_json(&json::to_json(&value), &ty), Ok(value));
            read.update(|count| count + 1);
        }
    });
    assert!(read.get() > 1000, "mutations leave something to read: {read:?}");
}

#[test]
fn random_values_round_trip() {
    check(50_000, typed_value(3), |(ty, value)| {
        let written = encode(&value, &ty);
        // Decoding normalises strings to NFC.
        let read = decode(&written, &ty).expect("what was written can be read");
        assert!(is_decoded(&written, &ty));
        assert_eq!(encode(&read, &ty), written);
    });
}
