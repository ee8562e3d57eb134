//! Property tests of the parsers of schematics, import IDs, versions and factory URLs.

use property::{check, check_mutations, number, text};
use proptest::prelude::*;

use super::{FactoryUrl, ImportedFile, Overlay, Schematic, TalosVersion, Value};

const SCHEMATIC: &str = "overlay:
  name: rpi_generic
  options:
    numbers: [0x1f, -017, 1_000, 1.5e3, .inf, 1:30]
    times: [2026-12-21, 2026-12-21T09:30:00.250+02:00]
    base: &base {a10: yes, a9: ~, 3: 'it''s'}
    merged: {<<: *base, b: \"\\u00e9\\t\"}
customization:
  embeddedMachineConfiguration: |
    machine: {}
  extraKernelArgs:
    - console=ttyS0 # serial
  meta: [{key: 10, value: foo}]
";

#[test]
fn a_damaged_schematic_has_an_id_or_errors_with_positions() {
    check_mutations(1000, &[SCHEMATIC], |yaml| match Schematic::parse(yaml) {
        Ok(schematic) => {
            let commented = Schematic::parse(&format!("# A comment\n{yaml}"));
            // A byte order mark is special only at the start.
            if !yaml.starts_with('\u{feff}') {
                assert_eq!(commented.map(|same| same.id()), Ok(schematic.id()));
            }
            true
        }
        Err(invalid) => {
            assert_ne!(invalid.0.len(), 0);
            assert!(invalid.0.iter().all(|at| at.line > 0 && at.column > 0));
            false
        }
    });
}

/// Line feeds and separators are left out, because the factory cannot read all of its own output
/// for them either.
#[test]
fn any_string_without_line_feeds_round_trips_as_key_and_value() {
    let inputs = text().prop_map(|text| text.replace(['\n', '\u{2028}'], ""));
    check(1000, inputs, |text| {
        let schematic = Schematic {
            overlay: Overlay {
                options: vec![(text.clone(), Value::Text(text.clone()))],
                ..Overlay::default()
            },
            kernel_args: vec![text],
            ..Schematic::default()
        };
        assert_eq!(Schematic::parse(&schematic.canonical()), Ok(schematic));
    });
}

#[test]
fn an_integer_is_the_same_in_every_base() {
    check(200, number(), |size| {
        for text in [
            format!("{size}_"),
            format!("{size:#x}"),
            format!("{size:#o}"),
            format!("0{size:o}"),
            format!("{size:#b}"),
        ] {
            let yaml = format!("customization: {{diskImage: {{sectorSize: {text}}}}}");
            let parsed = Schematic::parse(&yaml).map(|schematic| schematic.sector_size);
            assert_eq!(parsed, Ok(size), "{text}");
        }
    });
}

#[test]
fn an_accepted_import_id_round_trips() {
    let sample = "pve01/local:iso/talos.iso, pve-02/ceph_fs:import/talos.qcow2";
    check_mutations(1000, &[sample], |id| {
        let Some(files) = ImportedFile::parse_id(id) else {
            return false;
        };
        let written: Vec<String> = files.iter().map(ToString::to_string).collect();
        assert_eq!(written, id.split(',').map(str::trim).collect::<Vec<_>>());
        true
    });
}

#[test]
fn an_accepted_version_round_trips() {
    check_mutations(1000, &["v1.11.5", "1.13.0-alpha.1-12-gabcdef0"], |text| {
        let Ok(version) = TalosVersion::parse(text) else {
            return false;
        };
        assert_eq!(TalosVersion::parse(&version.to_string()), Ok(version));
        true
    });
}

#[test]
fn an_accepted_factory_url_has_only_a_host() {
    let samples = ["https://factory.talos.dev/", "http://[::1]:8080"];
    check_mutations(1000, &samples, |text| {
        let Some(url) = FactoryUrl::parse(text) else {
            return false;
        };
        assert!(!url.host().is_empty() && !url.host().contains(['/', '@', '?', '#']));
        assert_eq!(FactoryUrl::parse(url.as_str()), Some(url));
        true
    });
}
