//! Property tests of the parsers of task IDs, fingerprints and file names.

use property::{check, check_mutations, mutated};

use crate::{ContentKind, Fingerprint, Upid, check_file_name, normalise_file_name};

#[test]
fn an_accepted_task_id_names_its_node_and_type() {
    let sample = "UPID:pve02:0000A1B2:00C0FFEE:66F00000:imgcopy::root@pam!ci:";
    check_mutations(1000, &[sample], |text| {
        let Ok(upid) = Upid::try_from(text.to_owned()) else {
            return false;
        };
        assert_eq!(upid.to_string(), text);
        assert_ne!(upid.node(), "");
        assert!(text.starts_with(&format!("UPID:{}:", upid.node())));
        assert!(text.contains(&format!(":{}:", upid.kind())));
        true
    });
}

#[test]
fn every_spelling_of_a_fingerprint_has_the_same_digits() {
    let printed = Fingerprint::of(b"certificate").to_string();
    let bare = format!(" {}\n", printed.replace(':', "").to_lowercase());
    check_mutations(1000, &[&printed, &bare], |text| {
        let Ok(fingerprint) = text.parse::<Fingerprint>() else {
            return false;
        };
        let digits = |text: &str| {
            let value = text.rsplit('=').next().unwrap_or_default();
            value.replace([':', ' ', '\u{feff}'], "").trim().to_uppercase()
        };
        assert_eq!(digits(&fingerprint.to_string()), digits(text));
        true
    });
}

#[test]
fn a_normalised_file_name_is_stable_and_has_no_directory() {
    let inputs = mutated(&["../images\\talos v1.11.5.iso"]);
    check(1000, inputs, |name| {
        let kept = normalise_file_name(&name);
        assert!(kept.is_ascii() && !kept.contains(['/', '\\']));
        assert_eq!(normalise_file_name(&kept), kept);
        if check_file_name(ContentKind::Iso, &name).is_ok() {
            assert_eq!(check_file_name(ContentKind::Iso, &kept), Ok(()));
        }
    });
}
