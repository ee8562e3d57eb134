//! Property tests of the parsers of image references and HTTP headers.

use property::{bytes, check, check_mutations, one_of, text, word};
use proptest::{collection::vec, option, prelude::*};

use crate::{
    Digest, Reference,
    blob::uploaded_bytes,
    challenge::{Challenge, challenges},
    endpoint::endpoint,
};

#[test]
fn a_reference_is_split_into_the_parts_it_was_built_from() {
    let host = one_of(["ghcr.io", "localhost", "10.0.0.9:5000", "[::1]:5000"]);
    let name = (vec(word(), 1..=4), one_of(["/", ".", "_", "__", "-", "---"]))
        .prop_map(|(words, separator)| words.join(separator));
    let digest = bytes(0..=4).prop_map(|content| Digest::of(&content));
    let inputs = (host, name, option::of("v[aZ09_.-]{0,127}"), option::of(digest));
    check(500, inputs, |(host, name, tag, digest)| {
        let text = format!(
            "{host}/{name}{}{}",
            tag.as_ref().map_or_else(String::new, |tag| format!(":{tag}")),
            digest.map_or_else(String::new, |digest| format!("@{digest}"))
        );
        let reference: Reference = text.parse().expect("a reference");
        assert_eq!(reference.repository().host(), host);
        assert_eq!(reference.repository().name(), name);
        assert_eq!(reference.tag(), tag.as_deref());
        assert_eq!(reference.digest(), digest);
    });
}

#[test]
fn an_accepted_reference_round_trips_and_adds_nothing_to_the_url() {
    let pinned = format!("[::1]:5000/a__b/c--d:v1@{}", Digest::of(b""));
    let samples = ["ghcr.io/siderolabs/installer:v1.11.5", &pinned];
    check_mutations(2000, &samples, |text| {
        let Ok(reference) = text.parse::<Reference>() else {
            return false;
        };
        assert_eq!(reference.to_string(), text);
        assert!(!reference.repository().name().contains(".."));
        if let Some(found) = endpoint(reference.repository().host(), &[]) {
            assert_eq!((found.base.path(), found.base.fragment()), ("/", None));
        }
        true
    });
}

#[test]
fn every_spelling_of_a_challenge_gives_the_same_parameters() {
    let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    let spelling = (
        one_of(["=", " = ", "\t="]),
        one_of(["Bearer", "bearer", "BEARER"]),
        one_of([",", ", ", " ,\t"]),
        0..3_usize,
    );
    let inputs = ([text(), text(), text()], word(), spelling);
    check(1000, inputs, |([realm, scope, basic], service, (equals, scheme, comma, rotation))| {
        let mut parameters = [
            format!("realm{equals}{}", quoted(&realm)),
            format!("scope{equals}{}", quoted(&scope)),
            format!("Service{equals}{service}"),
        ];
        parameters.rotate_left(rotation);
        let header = format!("Basic realm={}, {scheme} {}", quoted(&basic), parameters.join(comma));
        let bearer = Challenge::Bearer { realm, service: Some(service) };
        assert_eq!(challenges(&header), [Challenge::Basic, bearer]);
    });
}

#[test]
fn a_damaged_header_yields_only_the_schemes_that_it_names() {
    let sample = r#"Basic realm="a \"b\"", Bearer realm="https://ghcr.io/token",service=ghcr.io"#;
    check_mutations(2000, &[sample], |header| {
        let (found, lower) = (challenges(header), header.to_ascii_lowercase());
        let named = lower.matches("basic").count() + lower.matches("bearer").count();
        assert!(found.len() <= named);
        !found.is_empty()
    });
}

#[test]
fn an_uploaded_range_is_one_byte_longer_than_its_last_offset() {
    check_mutations(2000, &["0-1023", "bytes=0-7"], |range| {
        let Some(length) = uploaded_bytes(range) else {
            return false;
        };
        assert!(range.trim_end().ends_with(&(length - 1).to_string()));
        true
    });
}
