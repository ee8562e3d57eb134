//! The source of a copy.

use expect_test::{Expect, expect};
use model::Problems;

use crate::{
    CopyConfig, Desired, Handle,
    fixture::{World, config, copy_config, handle, lines, read},
};

#[test]
fn a_copy_requires_a_source_with_an_image() {
    let source = read(&config());
    let world = World::new(&[]);
    let check = |change: fn(&mut Handle), expected: Expect| {
        let mut given = handle(&source, &world);
        change(&mut given);
        let mut problems = Problems::default();
        let copy = Desired::read_copy(&copy_config(given), &mut problems);
        assert_eq!(copy.is_none(), problems.has_errors());
        expected.assert_eq(&lines(&problems.0));
    };
    check(|_| {}, expect![""]);
    check(
        |given| given.format = "none".to_owned(),
        expect![[r#"
            E source: The source has no image: The source has image_format = "none", so there is nothing to copy.
            E proxmox: No image to store: With image_format = "none" there is no image file. Remove proxmox."#]],
    );
    check(
        |given| given.url = None,
        expect![
            "E source: The source has no location: The source has no url, oci or path. Set artifact_repository or local_file on the talos_artifact that builds it."
        ],
    );
}

#[test]
fn validates_the_attributes_of_a_source() {
    let source = Handle {
        artifact_id: "a".to_owned(),
        talos_version: "v1.11.5".to_owned(),
        platform: "nocloud".to_owned(),
        architecture: "amd64".to_owned(),
        format: "iso".to_owned(),
        file_name: Some("x.iso".to_owned()),
        url: Some("https://factory.talos.dev/x.iso".to_owned()),
        ..Handle::default()
    };
    let faults = |source: Handle| {
        let config = CopyConfig {
            source,
            ..CopyConfig::default()
        };
        let mut problems = Problems::default();
        let desired = Desired::read_copy(&config, &mut problems);
        assert_eq!(desired.is_none(), problems.has_errors());
        problems.0.len()
    };
    assert_eq!(faults(source.clone()), 0);
    let with = |member: fn(&mut Handle, String), text: &str| {
        let mut source = source.clone();
        member(&mut source, text.to_owned());
        faults(source)
    };
    let digest = format!("ghcr.io/x/images@sha256:{}", "a".repeat(64));
    for (member, good, bad) in [
        (
            (|source, text| source.url = Some(text)) as fn(&mut Handle, String),
            "http://[::1]:8080/x.iso",
            &[
                "ftp://x/y.iso",
                "https:///x.iso",
                "https://x/my image.iso",
                "",
            ][..],
        ),
        (
            |source, text| source.oci = Some(text),
            &digest,
            &[
                "ghcr.io/x/images",
                "images:v1",
                "ghcr.io/x/images@sha256:aa",
            ],
        ),
        (
            |source, text| source.sha256 = Some(text),
            &"0a".repeat(32),
            &["", "0A", "sha256:00"],
        ),
    ] {
        assert_eq!(with(member, good), 0, "{good}");
        let is_place = !good.starts_with("0a");
        assert_eq!(with(member, Handle::UNKNOWN) == 0, is_place);
        for text in bad {
            assert_eq!(with(member, text), 1, "{text}");
        }
    }
    for name in [
        None,
        Some("../my image.iso"),
        Some("my image.iso"),
        Some("x.qcow2"),
    ] {
        let named = Handle {
            file_name: name.map(str::to_owned),
            ..source.clone()
        };
        assert_eq!(faults(named), 1, "{name:?}");
    }
    for other in [
        Handle {
            architecture: "amd65".to_owned(),
            ..source.clone()
        },
        Handle {
            format: "vmdk".to_owned(),
            ..source.clone()
        },
    ] {
        assert_eq!(faults(other), 1);
    }
}
