//! Manifests, as text and with any numbers, and the choice of a backup that they influence.

#![no_main]

use formats::{
    backup::{
        BackupName, Catalogue, Lineage, Listed, Manifest, delta::RecoveryTarget, exceeds_quota,
    },
    timestamp::rfc3339,
};

fn manifest(form: u8, input: &[u8]) -> Option<Manifest> {
    let mut manifest = Manifest::draft("k8s", "0123456789abcdef", "1", 0);
    if form % 2 == 1 {
        // The input replaces a part of a valid manifest.
        let text = serde_json::to_vec(&manifest).expect("JSON");
        let (head, tail) = text.split_at(usize::from(form).min(text.len()));
        let (removed, inserted) = input.split_first()?;
        let tail = tail.get(usize::from(*removed)..).unwrap_or_default();
        return serde_json::from_slice(&[head, inserted, tail].concat()).ok();
    }
    let [taken_ms, revision, size, ..] = input.as_chunks().0 else { return None };
    manifest.taken_ms = i64::from_le_bytes(*taken_ms);
    manifest.revision_at_least = i64::from_le_bytes(*revision);
    manifest.size = u64::from_le_bytes(*size);
    manifest.has_quorum = [None, Some(true), Some(false)][usize::from(form / 2 % 3)];
    Some(manifest)
}

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let [form, rest @ ..] = input else { return };
    let Some(manifest) = manifest(*form, rest) else { return };
    let text = serde_json::to_vec(&manifest).expect("JSON");
    assert_eq!(serde_json::from_slice::<Manifest>(&text).expect("a manifest"), manifest);
    let _ = (rfc3339(manifest.taken_ms), manifest.min_object_size());
    let _ = exceeds_quota(manifest.size, 2 << 30);

    let name = |taken_s| BackupName {
        taken_s,
        cluster_id: "0123456789abcdef".to_owned(),
        schedule: "k8s".to_owned(),
    };
    let names = [name(60), name(120)];
    let paths = names.iter().flat_map(|name| [name.snapshot(), name.manifest()]);
    let files = paths.map(|path| Listed { path, size: 1, written_s: 120 });
    let mut catalogue = Catalogue::new(files.collect(), None);
    let lineage = Lineage::latest_of("0123456789abcdef");
    let [earlier, later] = names;
    catalogue.add_manifest(earlier, Some(&Manifest::draft("k8s", "0123456789abcdef", "1", 0)));
    catalogue.add_manifest(later, Some(&manifest));
    if let Ok(choice) = catalogue.choose(&lineage, RecoveryTarget::Latest) {
        let _ = catalogue.remarks(&lineage, &choice);
    }
});
