//! Property tests of the msgpack and JSON decoders.

use model::{Number, Object, Refinement, Type, Value, json};
use property::{Generator, check};

use super::{decode, encode, tests::goldens};

fn any_text(random: &mut Generator) -> String {
    let texts = ["", "a", "e\u{301}", "10.0.1.10", "\u{1f600}", "x y"];
    random.pick(&texts).to_owned()
}

fn any_number(random: &mut Generator) -> Number {
    match random.below(4) {
        0 => Number::from(random.between(i64::MIN..=i64::MAX)),
        1 => Number::from(random.number()),
        2 => {
            let [whole, fraction] = [(); 2].map(|()| random.between(0..=i64::MAX));
            Number::parse(&format!("-{whole}.{fraction}")).expect("a number")
        }
        _ => Number::parse(&format!("{}e-{}", random.byte(), random.below(40))).expect("a number"),
    }
}

fn any_type(random: &mut Generator, depth: usize) -> Type {
    match random.below(if depth == 0 { 4 } else { 9 }) {
        0 => Type::String,
        1 => Type::Number,
        2 => Type::Bool,
        3 => Type::Dynamic,
        4 => Type::list(any_type(random, depth - 1)),
        5 => Type::Set(Box::new(any_type(random, depth - 1))),
        6 => Type::map(any_type(random, depth - 1)),
        7 => Type::Tuple((0..random.below(4)).map(|_| any_type(random, depth - 1)).collect()),
        _ => Type::Object(Object {
            members: (0..random.below(4))
                .map(|index| (format!("m{index}"), any_type(random, depth - 1)))
                .collect(),
            optional: Vec::new(),
        }),
    }
}

fn any_refinement(random: &mut Generator, ty: &Type) -> Refinement {
    let mut refinement = Refinement::default();
    match ty {
        Type::Dynamic => return refinement,
        Type::String => refinement.prefix = Some(any_text(random)),
        Type::Number => refinement.number_max = Some((any_number(random), random.flag())),
        Type::List(_) | Type::Set(_) | Type::Map(_) => refinement.length_min = Some(1),
        _ => {}
    }
    refinement.null = random.flag().then_some(false);
    refinement
}

fn any_value(random: &mut Generator, ty: &Type) -> Value {
    match random.below(8) {
        0 => return Value::Null,
        1 => return Value::Unknown(Box::new(any_refinement(random, ty))),
        _ => {}
    }
    match ty {
        Type::String => Value::string(any_text(random)),
        Type::Number => Value::Number(any_number(random)),
        Type::Bool => Value::Bool(random.flag()),
        Type::List(element) | Type::Set(element) => {
            Value::List((0..random.below(4)).map(|_| any_value(random, element)).collect())
        }
        Type::Map(element) => Value::object(
            (0..random.below(4)).map(|_| (any_text(random), any_value(random, element))),
        ),
        Type::Tuple(types) => Value::List(types.iter().map(|ty| any_value(random, ty)).collect()),
        Type::Object(object) => {
            let members = object.members.iter();
            Value::object(members.map(|(name, ty)| (name.clone(), any_value(random, ty))))
        }
        Type::Dynamic => match any_type(random, 2) {
            Type::Dynamic => Value::Null,
            ty => {
                let value = any_value(random, &ty);
                Value::Dynamic(Box::new((ty, value)))
            }
        },
    }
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
    let goldens: Vec<_> = goldens().collect();
    let mutated = |random: &mut Generator| {
        let [own, other] = [(); 2].map(|()| &goldens[random.below(goldens.len())]);
        (random.mutate_bytes(&own.bytes), &own.ty, &other.ty)
    };
    let mut read = 0;
    check(500 * goldens.len(), mutated, |(bytes, own, other)| {
        read += usize::from(is_decoded(&bytes, own));
        is_decoded(&bytes, other);
    });
    assert!(read > 1000, "mutations leave something to read: {read}");
    let arbitrary = |random: &mut Generator| (random.bytes(0..=63), any_type(random, 3));
    check(50_000, arbitrary, |(bytes, ty)| {
        is_decoded(&bytes, &ty);
    });
}

#[test]
fn parsing_mutated_state_json_never_panics() {
    let texts: Vec<_> = goldens().filter_map(|golden| Some((golden.json?, golden.ty))).collect();
    let mutated = |random: &mut Generator| {
        let (text, ty) = &texts[random.below(texts.len())];
        (random.mutate_bytes(text.as_bytes()), ty)
    };
    let mut read = 0;
    check(200 * texts.len(), mutated, |(bytes, ty)| {
        if let Ok(value) = json::from_slice(&bytes, ty) {
            assert_eq!(json::from_json(&json::to_json(&value), ty), Ok(value));
            read += 1;
        }
    });
    assert!(read > 1000, "mutations leave something to read: {read}");
}

#[test]
fn random_values_round_trip() {
    let generate = |random: &mut Generator| {
        let ty = any_type(random, 3);
        (any_value(random, &ty), ty)
    };
    check(50_000, generate, |(value, ty)| {
        let written = encode(&value, &ty);
        // Decoding normalises strings to NFC.
        let read = decode(&written, &ty).expect("what was written can be read");
        assert!(is_decoded(&written, &ty));
        assert_eq!(encode(&read, &ty), written);
    });
}
