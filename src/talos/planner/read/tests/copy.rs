//! The source of a copy.

use expect_test::{Expect, expect};
use model::{Attr, Diagnostics};

use crate::{
    CopyConfig, Desired, Handle,
    fixture::{World, config, copy_config, handle, lines, read},
};

type Member = fn(&mut Handle) -> &mut Attr<String>;

#[test]
fn a_copy_requires_a_source_with_an_image() {
    let source = read(&config());
    let world = World::new(&[]);
    let check = |change: fn(&mut Handle), expected: Expect| {
        let mut given = handle(&source, &world);
        change(&mut given);
        let mut diagnostics = Diagnostics::default();
        let copy = Desired::read_copy(&copy_config(given), &mut diagnostics);
        assert_eq!(copy.is_none(), diagnostics.has_errors());
        expected.assert_eq(&lines(&diagnostics.0));
    };
    check(|_| {}, expect![""]);
    check(
        |given| given.format = "none".into(),
        expect![[r#"
            E source: The source has no image: The source has image_format = "none", so there is nothing to copy.
            E proxmox: No image to store: With image_format = "none" there is no image file. Remove proxmox."#]],
    );
    check(
        |given| given.url = Attr::Null,
        expect![
            "E source: The source has no location: The source has no url, oci or path. Set \
             artifact_repository or local_file on the talos_artifact that builds it."
        ],
    );
}

#[test]
fn validates_the_attributes_of_a_source() {
    let source = Handle {
        artifact_id: "a".into(),
        talos_version: "v1.11.5".into(),
        platform: "nocloud".into(),
        architecture: "amd64".into(),
        format: "iso".into(),
        file_name: "x.iso".into(),
        url: "https://factory.talos.dev/x.iso".into(),
        ..Handle::default()
    };
    let faults = |source: Handle| {
        let config = CopyConfig { source: source.into(), ..CopyConfig::default() };
        let mut diagnostics = Diagnostics::default();
        let desired = Desired::read_copy(&config, &mut diagnostics);
        assert_eq!(desired.is_none(), diagnostics.has_errors());
        diagnostics.0.len()
    };
    assert_eq!(faults(source.clone()), 0);
    let with = |member: Member, value: Attr<String>| {
        let mut source = Handle { path: "/srv/x.iso".into(), ..source.clone() };
        *member(&mut source) = value;
        faults(source)
    };
    let digest = format!("ghcr.io/x/images@sha256:{}", "a".repeat(64));
    for (member, good, bad) in [
        (
            (|source| &mut source.url) as Member,
            "http://[::1]:8080/x.iso",
            &["ftp://x/y.iso", "https:///x.iso", "https://x/my image.iso", ""][..],
        ),
        (
            |source| &mut source.oci,
            &digest,
            &["ghcr.io/x/images", "images:v1", "ghcr.io/x/images@sha256:aa"],
        ),
        (
            |source| &mut source.sha256,
            &"0a".repeat(32),
            &["", "0A", "sha256:00", "(known after apply)"],
        ),
    ] {
        assert_eq!(with(member, good.into()), 0, "{good}");
        assert_eq!(with(member, Attr::unknown()), 0);
        for text in bad {
            assert_eq!(with(member, (*text).into()), 1, "{text}");
        }
    }
    let unpublished = Handle { url: Attr::Null, oci: Attr::unknown(), ..source.clone() };
    assert_eq!(faults(unpublished), 0);
    for name in [None, Some("../my image.iso"), Some("my image.iso"), Some("x.qcow2")] {
        let named = Handle { file_name: name.into(), ..source.clone() };
        assert_eq!(faults(named), 1, "{name:?}");
    }
    for other in [
        Handle { architecture: "amd65".into(), ..source.clone() },
        Handle { format: "vmdk".into(), ..source.clone() },
    ] {
        assert_eq!(faults(other), 1);
    }
}
