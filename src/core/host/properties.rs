//! Property tests of the parsers of keys, `known_hosts` files and remote output.

use std::assert_matches;

use aws_lc_rs::hmac;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use property::{bytes, check, check_mutations, hex, line, mutated, one_of, port, word};
use proptest::{collection::vec, prelude::*};
use russh::keys::PublicKey;

use crate::{
    HostKey, KnownHosts, expand_tokens,
    known_hosts::{self, KnownKeys, Verdict},
    launch::{self, Line},
    private_key, text,
};

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";
const OTHER_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJdD7y3aLq454yWBdwLWbieU1ebz9/cu7/QEXn9OIeZJ";

/// A throwaway key with the passphrase `invented`.
const ENCRYPTED_PEM: &str = include_str!("loopback/keys/ecdsa-aes128.pem");

/// The verdict on [`KEY`].
fn verdict(file: &str, host: &str, port: u16) -> Verdict {
    let source = KnownHosts::Text { name: "known_hosts".into(), text: file.into() };
    let keys = KnownKeys::read(&known_hosts::Sources::default(), &[source], host, port)
        .expect("a text can be read");
    keys.check(&PublicKey::from_openssh(KEY).expect("a key"))
}

fn hashed(name: &str, salt: &[u8]) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, salt);
    let hash = STANDARD.encode(hmac::sign(&key, name.as_bytes()));
    format!("|1|{}|{hash}", STANDARD.encode(salt))
}

#[test]
fn every_spelling_of_a_known_host_gives_the_same_verdicts() {
    let address = ("[a-z]{1,8}\\.example", prop_oneof![Just(22), port()]);
    let before = (one_of(["", "\u{feff}"]), line(), one_of(["\n", "\r\n"]))
        .prop_map(|(mark, comment, ending)| format!("{mark}# {comment}{ending}"));
    let inputs = (address, before, bytes(20..=20), 0..5_usize, one_of([" ", "\t", "  "]), line());
    check(300, inputs, |((host, port), before, salt, spelling, gap, comment)| {
        let name = known_hosts::name(&host, port);
        let patterns = [
            name.to_uppercase(),
            name.replace(".example", ".*"),
            name.replace('.', "?"),
            format!("10.0.0.1,!other,{name}"),
            hashed(&name, &salt),
        ];
        let pattern = format!("{}{gap}", patterns[spelling]);
        let of = |marker: &str, key: &str| {
            let file = format!("{before}{marker}{pattern}{key} {comment}\r\n");
            verdict(&file, &host, port)
        };
        assert_eq!(of("", KEY), Verdict::Known);
        assert_matches!(of("", OTHER_KEY), Verdict::Changed { .. });
        assert_matches!(of("@revoked ", KEY), Verdict::Revoked { .. });
        assert_matches!(of("#", KEY), Verdict::Unknown { .. });
    });
}

#[test]
fn a_damaged_known_hosts_file_trusts_only_a_key_that_it_contains() {
    let name = hashed("db1.example", &[7; 20]);
    let plain = format!("@revoked * {OTHER_KEY}\ndb?.example,!db2.* {KEY} a comment\n");
    let samples = [plain, format!("{name} {KEY}\n")];
    let (_, blob) = KEY.split_once(' ').expect("a type and a key");
    check_mutations(1000, &[&samples[0], &samples[1]], |file| {
        let is_known = verdict(file, "db1.example", 22) == Verdict::Known;
        assert!(!is_known || file.contains(blob));
        is_known
    });
}

#[test]
fn an_accepted_host_key_round_trips() {
    let fingerprint = format!("SHA256:{}=", "a".repeat(43));
    let commented = format!("{KEY} root@db1\n");
    check_mutations(1000, &[&commented, &fingerprint], |text| {
        let Ok(key) = text.parse::<HostKey>() else {
            return false;
        };
        assert_eq!(key.to_string().parse::<HostKey>(), Ok(key));
        true
    });
}

#[test]
fn a_private_key_survives_any_mix_of_mangled_line_breaks() {
    let key = private_key::decode(ENCRYPTED_PEM, Some("invented")).expect("a key");
    let line_break = one_of(["\n", "\r\n", "\r\n    ", "\\n", "\\r\\n", " ", ""]);
    let breaks = vec(line_break, ENCRYPTED_PEM.lines().count());
    let inputs = (one_of(["", "\u{feff}", "\n  "]), one_of(["", "\"", "'"]), breaks, any::<bool>());
    check(20, inputs, |(start, quote, breaks, is_encoded)| {
        let body: String = ENCRYPTED_PEM.lines().zip(breaks).flat_map(<[_; 2]>::from).collect();
        let pem = format!("{start}{quote}{body}{quote}");
        let pem = if is_encoded { STANDARD.encode(pem) } else { pem };
        let repaired = private_key::decode(&pem, Some("invented")).expect("a key");
        assert_eq!(repaired.public_key(), key.public_key());
    });
}

/// Without the passphrase no key is derived, which keeps each case cheap.
#[test]
fn a_damaged_encrypted_key_is_never_read_without_its_passphrase() {
    let wrapped = STANDARD.encode(ENCRYPTED_PEM);
    check_mutations(1000, &[ENCRYPTED_PEM, &wrapped], |text| {
        let error = private_key::decode(text, None).expect_err("it is encrypted");
        error == private_key::KeyError::Encrypted(None)
    });
}

#[test]
fn a_launch_line_is_found_after_any_banner_and_needs_the_nonce() {
    let inputs = (property::text(), hex(32), word());
    check(500, inputs, |(banner, nonce, machine)| {
        let line = format!("{banner}ETCD-NODE-NEED {nonce} {machine}");
        assert_eq!(launch::parse(&line, "another"), None);
        assert_eq!(launch::parse(&line, &nonce), Some(Line::Need { machine }));
    });
    check_mutations(1000, &["ETCD-NODE-READY 0123abcd 0.2.2"], |line| {
        let Some(Line::Ready { version }) = launch::parse(line, "0123abcd") else {
            return false;
        };
        assert!(line.contains(" 0123abcd ") && !version.contains(char::is_control));
        true
    });
}

#[test]
fn remote_output_is_shown_in_one_bounded_line() {
    let sample = mutated(&["sudo: a Password is: x\r\ntoken=y\n"]);
    let inputs = (sample, property::text(), one_of([1, 1, 1, 120]))
        .prop_map(|(sample, rest, times)| format!("{sample}{rest}").repeat(times));
    check(200, inputs, |output| {
        let printable = text::redacted_excerpt(&output, &["sudo"]);
        assert!(printable.len() <= 1024 && !printable.contains("sudo"));
        assert!(!printable.contains(char::is_control));
        assert!(!text::sanitize(&output).contains(char::is_control));
    });
}

#[test]
fn doubled_percent_signs_expand_to_the_original_text() {
    check(1000, property::text(), |original| {
        let template = format!("{}%h", original.replace('%', "%%"));
        let expanded = expand_tokens(&template, |token| Ok(format!("<{token}>")));
        assert_eq!(expanded, Ok(format!("{original}<h>")));
    });
}
