//! Property tests of the parsers of this crate.

use std::collections::BTreeSet;

use property::{check, check_mutations, hex, line, mutated_bytes, number, one_of, word};
use proptest::{collection::vec, prelude::*};

use crate::{
    backup::{
        BackupName, Manifest,
        delta::{Entry, EntryKind, RecoveryTarget, Timeline},
        etcd_ansible::FileName,
    },
    etcd::member,
    name::{Name, NodeKey},
    pki::{revocation, serial::Serial},
    text,
    timestamp::rfc3339,
};

/// Unix seconds up to the end of the year 9999.
fn instant_s() -> impl Strategy<Value = i64> {
    0..=253_402_300_799_i64
}

#[test]
fn text_is_the_same_in_every_encoding_and_line_ending() {
    let lines = vec((word(), line()).prop_map(|(start, rest)| format!("{start}{rest}")), 1..=4);
    let inputs = (lines, one_of(["", "\u{feff}"]), one_of(["\n", "\r\n", "\r"]));
    check(500, inputs, |(lines, mark, ending)| {
        let saved = format!("{mark}{}", lines.join(ending));
        let utf16 = |unit: fn(u16) -> [u8; 2]| saved.encode_utf16().flat_map(unit).collect();
        for bytes in [saved.as_bytes().to_vec(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            assert_eq!(text::decode(bytes), lines.join("\n"));
        }
    });
}

#[test]
fn any_bytes_decode_to_text_without_crlf_or_byte_order_mark() {
    let samples: [&[u8]; 3] =
        [b"\xef\xbb\xbfa \xc3\xbc\r\nb\r\n", b"\xff\xfea\0\x3d\xd8\0\xde\r\0\n\0", b"\0a\0\r\0b"];
    let inputs = one_of(samples).prop_flat_map(|sample| mutated_bytes(sample.to_vec()));
    check(2000, inputs, |bytes| {
        let decoded = text::decode(bytes);
        assert!(!decoded.contains("\r\n") && !decoded.starts_with('\u{feff}'));
    });
}

#[test]
fn accepted_names_are_safe_in_paths_and_unit_names() {
    check_mutations(1000, &["team-a-events", "etcd1"], |text| {
        let is_accepted = Name::parse(text).is_ok() || NodeKey::parse(text).is_ok();
        let is_safe = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
        if is_accepted {
            assert!(text.bytes().all(is_safe) && !text.is_empty() && !text.starts_with('-'));
        }
        is_accepted
    });
}

#[test]
fn backup_names_round_trip_and_sort_by_time() {
    let name = || {
        (instant_s(), hex(16), vec(word(), 1..=3)).prop_map(|(taken_s, cluster_id, words)| {
            BackupName { taken_s, cluster_id, schedule: words.join("-") }
        })
    };
    check(500, (name(), name()), |(one, other)| {
        assert_eq!(one < other, one.snapshot() < other.snapshot());
        let parsed = [one.snapshot(), one.manifest()].map(|path| BackupName::parse(&path));
        assert_eq!(parsed, [Some((one.clone(), false)), Some((one, true))]);
    });
}

/// Retention deletes by the parsed name, so that name must lead back to the listed file.
#[test]
fn an_accepted_backup_or_delta_name_has_one_spelling() {
    let samples = [
        "2026/12/20261221T093000Z-0123456789abcdef-k8s-daily.db.age",
        "2026/12/20261221T093000Z-0123456789abcdef-k8s.json",
        "20261221T093001Z-0123456789ab.0-1200-1290.delta.age",
        "20261221T093001Z-0123456789ab.7-1-1.base",
    ];
    check_mutations(3000, &samples, |path| {
        let written = match BackupName::parse(path) {
            Some((name, true)) => Some(name.manifest()),
            Some((name, false)) => Some(name.snapshot()),
            None => Entry::parse(path).map(|entry| entry.path()),
        };
        written.inspect(|again| assert_eq!(again, path)).is_some()
    });
}

#[test]
fn delta_names_round_trip() {
    let timeline = (hex(12), one_of([0, 1, u32::MAX]))
        .prop_map(|(membership, epoch)| Timeline { membership, epoch });
    let kind = one_of([EntryKind::Base, EntryKind::Delta]);
    let revisions = (0..=i64::MAX).prop_flat_map(|from| (Just(from), from..=i64::MAX));
    let inputs = (instant_s(), kind, timeline, revisions)
        .prop_map(|(at_s, kind, timeline, (from, to))| Entry { at_s, kind, timeline, from, to });
    check(500, inputs, |entry| {
        assert_eq!(Entry::parse(&entry.path()), Some(entry));
    });
}

#[test]
fn a_recovery_target_is_split_off_or_left_in_place() {
    let samples = ["s3://a@b/c.db.age@1290", "/a.db.age@latest"];
    check_mutations(1000, &samples, |from| {
        let (snapshot, target) = RecoveryTarget::split(from);
        let expected = from.rsplit_once('@').filter(|_| target.is_some());
        assert_eq!(snapshot, expected.map_or(from, |(before, _)| before));
        target.is_some()
    });
}

#[test]
fn a_printed_time_is_the_same_instant_for_every_reader() {
    check(500, instant_s(), |at_s| {
        let printed = rfc3339(at_s * 1000 + 999);
        assert_eq!(RecoveryTarget::time(&printed), Some(RecoveryTarget::Time(at_s)));
        let shifted = printed.replace('Z', ".5+02:00");
        assert_eq!(RecoveryTarget::time(&shifted), Some(RecoveryTarget::Time(at_s - 7200)));

        let local = printed.replace('T', "_").replace('Z', "");
        let earlier = FileName::parse(&format!("k8s-{local}-snapshot.db"));
        let later = format!("k8s-{}-online-snapshot.db.kms", local.replace(':', "-"));
        assert!(earlier.is_some());
        assert_eq!(FileName::parse(&later), earlier);
    });
}

#[test]
fn only_snapshots_of_etcd_ansible_are_accepted() {
    let samples = [
        "2024/01/k8s-2024-01-02_03:04:05-snapshot.db",
        "2026/12/k8s-2026-12-21_10-30-00-offline-snapshot.db.enc",
    ];
    check_mutations(2000, &samples, |path| {
        let Some(name) = FileName::parse(path) else {
            return false;
        };
        assert!(path.contains("-snapshot.db"));
        assert!(!name.is_offline || path.contains("-offline-"));
        true
    });
}

#[test]
fn an_accepted_manifest_round_trips() {
    let sample = r#"{"format": 2, "written_by": "0.2.0", "cluster": "k8s", "cluster_id": "a",
        "client_name": "", "member": "1", "taken_ms": 1797845400000, "etcd_version": "3.5.21",
        "revision_at_least": 12, "keys": 3, "size": 4096, "sha256": "ab", "object_size": 440,
        "compression": "zstd", "compressed_size": 200, "sealed": {"recipients": ["age1"]},
        "limits": {"quota-backend-bytes": 8}}"#;
    check_mutations(1000, &[sample], |text| {
        let Ok(manifest) = serde_json::from_str::<Manifest>(text) else {
            return false;
        };
        let written = serde_json::to_string(&manifest).expect("JSON");
        assert_eq!(serde_json::from_str::<Manifest>(&written).ok(), Some(manifest));
        true
    });
}

#[test]
fn revocation_lists_round_trip_with_either_line_ending() {
    let inputs = vec(number(), 0..=8);
    check(500, inputs, |serials| {
        let serials: BTreeSet<Serial> = serials.into_iter().map(Serial::from).collect();
        let list = revocation::render(&serials);
        assert_eq!(revocation::parse(&list), serials);
        assert_eq!(revocation::parse(&list.replace('\n', "\r\n")), serials);
    });
}

#[test]
fn a_member_configuration_yields_only_its_own_cluster() {
    let sample = "# A comment: ignored\nname: \"etcd-k8s-1\"\n\
                  listen-client-urls: \"https://10.0.1.10:2379\"\n\
                  client-transport-security:\n  cert-file: /a/server.crt\n  client-cert-auth: \
                  false\npeer-transport-security:\n  trusted-ca-file: /a/ca.crt\n  \
                  allowed-hostname: [k8s.peer.etcd.internal]\n";
    check_mutations(1000, &[sample], |text| {
        let Some(placed) = member::placed(text) else {
            return false;
        };
        let prefix = format!("etcd-{}-", placed.cluster);
        assert!(placed.member.starts_with(&prefix));
        let with_crlf = text.replace('\n', "\r\n");
        assert_eq!(member::placed(&with_crlf), Some(placed));
        true
    });
}
