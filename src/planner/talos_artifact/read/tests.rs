use std::collections::BTreeMap;

use expect_test::{Expect, expect};

use crate::{
    problem::Problems,
    talos_artifact::{
        Config, CopyConfig, Desired, Handle, InstallerConfig, OverlayConfig, Value,
        fixture::{
            World, config, copy_config, handle, imager_config, lines, problems, proxmox, read,
        },
    },
};

/// Problems after a change of a configuration that has none.
fn check(config: Config, change: impl Fn(&mut Config), expected: &Expect) {
    assert_eq!(problems(&config), "");
    let mut config = config;
    change(&mut config);
    expected.assert_eq(&problems(&config));
}

#[expect(clippy::unnecessary_wraps, reason = "attributes are options")]
fn text(text: &str) -> Option<String> {
    Some(text.to_owned())
}

fn texts(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

#[expect(clippy::unnecessary_wraps, reason = "blocks are options")]
fn installer(
    repository: &str,
    tag: Option<&str>,
    platform: Option<&str>,
) -> Option<InstallerConfig> {
    Some(InstallerConfig {
        repository: repository.to_owned(),
        tag: tag.map(str::to_owned),
        platform: platform.map(str::to_owned),
        overwrite_tag: false,
    })
}

#[test]
fn known_at_plan() {
    let desired = read(&Config {
        installer: installer("ghcr.io/x/installer", None, None),
        ..config()
    });
    let told = format!(
        "{}\n{}\n{:?}\n{:?}\n{:?}\n{}",
        desired.artifact_id(),
        desired.file_name,
        desired.file_ids(),
        desired.installer_image(),
        desired.factory_installer(),
        desired.content(),
    );
    expect![[r#"
        ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515
        talos-v1.11.5-nocloud-amd64-ce4c9805.iso
        {"pve01": "resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso", "pve02": "resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso", "pve03": "resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso"}
        Some("ghcr.io/x/installer:v1.11.5-ce4c9805")
        Some("factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5")
        ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso"#]].assert_eq(&told);
}

#[test]
fn names_as_the_original_layout_spells_them() {
    let desired = read(&Config {
        file_name: text("talos-frr-v1.11.5-nocloud-amd64.iso"),
        installer: installer("ghcr.io/sulibot/talos-frr-installer", Some("v1.11.5"), None),
        ..imager_config()
    });
    assert_eq!(
        desired.file_ids()["pve01"],
        "local:iso/talos-frr-v1.11.5-nocloud-amd64.iso"
    );
    assert_eq!(
        desired.installer_image().as_deref(),
        Some("ghcr.io/sulibot/talos-frr-installer:v1.11.5")
    );
}

#[test]
fn the_id_of_the_server_wins() {
    let other = "a".repeat(64);
    let desired = read(&Config {
        server_id: Some(other.clone()),
        ..config()
    });
    assert_eq!(desired.artifact_id(), other);
    assert!(desired.file_name.contains("-aaaaaaaa."));
}

#[test]
fn words_and_versions_are_checked() {
    check(
        config(),
        |config| config.talos_version = "1.11".to_owned(),
        &expect![[r#"E talos_version: Invalid version: "1.11" is not a version such as v1.11.5."#]],
    );
    check(
        config(),
        |config| config.talos_version = "v1.11.5+frr".to_owned(),
        &expect![[
            r#"E talos_version: Invalid version: "v1.11.5+frr" is not a version such as v1.11.5."#
        ]],
    );
    check(
        config(),
        |config| config.kubernetes_version = text("one"),
        &expect![[
            r#"E kubernetes_version: Invalid version: "one" is not a version such as 1.34.1."#
        ]],
    );
    check(
        config(),
        |config| config.kubernetes_version = text("v1.28.0"),
        &expect![
            "W kubernetes_version: The versions do not fit each other: Talos v1.11.5 runs Kubernetes 1.29 to 1.34, not 1.28.0. The image does not contain Kubernetes: the machine configuration decides."
        ],
    );
    check(
        config(),
        |config| config.platform = text("noclod"),
        &expect![[
            r#"E platform: Invalid platform: "noclod" is none of nocloud, metal, akamai, aws, azure, cloudstack, digital-ocean, equinixMetal, exoscale, gcp, hcloud, opennebula, openstack, oracle, scaleway, upcloud, vmware, vultr. Did you mean "nocloud"?"#
        ]],
    );
    check(
        config(),
        |config| config.architecture = text("x86_64"),
        &expect![[r#"E architecture: Invalid architecture: "x86_64" is none of amd64, arm64."#]],
    );
    check(
        config(),
        |config| config.mode = text("build"),
        &expect![[r#"E mode: Invalid mode: "build" is none of factory, imager."#]],
    );
    check(
        config(),
        |config| config.image_format = text("vmdk"),
        &expect![[
            r#"E image_format: Invalid image_format: "vmdk" is none of iso, qcow2, raw, none."#
        ]],
    );
    check(
        config(),
        |config| config.bootloader = text("sdboot"),
        &expect![[
            r#"E bootloader: Invalid bootloader: "sdboot" is none of dual-boot, sd-boot, grub. Did you mean "sd-boot"?"#
        ]],
    );
    check(
        config(),
        |config| {
            config.platform = text("hcloud");
            config.architecture = text("arm64");
        },
        &expect!["E platform: There is no such image: Platform hcloud has no images for arm64."],
    );
}

#[test]
fn a_raw_schematic_is_the_whole_content() {
    check(
        config(),
        |config| {
            config.schematic = text("customization: {}");
            config.kernel_args = texts(&["a"]);
            config.bootloader = text("grub");
        },
        &expect![[r#"
            E extensions: schematic and extensions exclude each other: A schematic is the whole content. Write extensions in it, or remove it.
            E kernel_args: schematic and kernel_args exclude each other: A schematic is the whole content. Write kernel_args in it, or remove it.
            E bootloader: schematic and bootloader exclude each other: A schematic is the whole content. Write bootloader in it, or remove it."#]],
    );
    let raw = Config {
        extensions: Vec::new(),
        schematic: text("customization: {}"),
        ..config()
    };
    check(
        raw.clone(),
        |config| config.schematic = text("customisation: {}\nx: y"),
        &expect![[r#"
            E schematic: Invalid schematic: line 1, column 1: field customisation is unknown in a schematic (did you mean customization?).
            E schematic: Invalid schematic: line 2, column 1: field x is unknown in a schematic (there are owner, overlay, customization)."#]],
    );
    let args = "customization: {extraKernelArgs: [talos.platform=metal]}";
    check(
        raw,
        |config| config.schematic = text(args),
        &expect![
            "E schematic: talos.platform contradicts the platform: talos.platform=metal would overwrite the nocloud of the image: the node would not read what it is given there, such as its address. Remove it, or set platform."
        ],
    );
}

#[test]
fn modes_have_attributes_of_their_own() {
    check(
        config(),
        |config| {
            config.extension_images = texts(&["ghcr.io/x/y:v1"]);
            config.builder = imager_config().builder;
        },
        &expect![[r#"
            E extension_images: extension_images needs mode "imager": A factory builds from official extensions only, and builds them itself. Set mode = "imager", or remove it.
            E builder: builder needs mode "imager": A factory builds from official extensions only, and builds them itself. Set mode = "imager", or remove it."#]],
    );
    check(
        imager_config(),
        |config| {
            config.schematic = text("customization: {}");
            config.extensions = texts(&["siderolabs/a"]);
            config.factory_url = text("https://example.com");
            config.bootloader = text("grub");
            config.secure_boot = true;
        },
        &expect![[r#"
            E schematic: schematic needs mode "factory": Write kernel_args, meta, overlay and extension_images instead.
            E extensions: extensions needs mode "factory": Names are resolved by a factory: name the images in extension_images instead.
            E factory_url: factory_url needs mode "factory": The imager runs on the builder: remove it.
            E bootloader: bootloader needs mode "factory": The imager has no flag for it: remove it.
            E secure_boot: No secure boot with the imager: The imager signs with keys that this resource does not hand over. A factory has keys of its own: set mode = "factory"."#]],
    );
    check(
        imager_config(),
        |config| config.builder = None,
        &expect![[
            r#"E builder: A builder is missing: The imager runs in a container on a host that is reached by SSH: builder { host = "…" }."#
        ]],
    );
    check(
        imager_config(),
        |config| config.image_format = text("qcow2"),
        &expect![[
            r#"E image_format: The imager makes no qcow2: Its flags know ISO and raw disk images: take "iso" or "raw", or mode "factory"."#
        ]],
    );
    check(
        imager_config(),
        |config| config.proxmox[0].transfer = text("download"),
        &expect![
            "E proxmox.0.transfer: Nothing to download from: A node can fetch an image from a factory only. Images of the imager are uploaded: remove transfer."
        ],
    );
    check(
        imager_config(),
        |config| {
            config.extension_images = texts(&["ghcr.io/x/y", "y:v1"]);
            let builder = config.builder.as_mut().expect("a builder");
            builder.imager = text("ghcr.io/siderolabs/imager:v1.12.0");
            builder.base_installer = text("x");
        },
        &expect![[r#"
            E extension_images.0: Invalid image: "ghcr.io/x/y": It has neither a tag nor a digest, so it could be any image.
            E extension_images.1: Invalid image: "y:v1": A repository is a registry and a path, such as ghcr.io/example/installer.
            E builder.base_installer: Invalid image: "x": A repository is a registry and a path, such as ghcr.io/example/installer.
            W builder.imager: The imager is of another version: The imager decides which kernel is in the image: ghcr.io/siderolabs/imager:v1.12.0 makes Talos v1.12.0, while talos_version is v1.11.5."#]],
    );
    check(
        imager_config(),
        |config| {
            config.artifact_repository = None;
            config.proxmox.clear();
        },
        &expect![[
            r#"E artifact_repository: Nothing would keep the image: The build host does not keep what it builds. Set artifact_repository, local_file or a proxmox block, or set image_format = "none" to build only an installer."#
        ]],
    );
    check(
        imager_config(),
        |config| config.artifact_repository = None,
        &expect![
            "W artifact_repository: The image is kept on Proxmox storages only: An image cannot be downloaded from a storage, and no two builds have the same bytes. If a file is lost or a node is added, the image is rebuilt and replaced on every storage. Set artifact_repository or local_file to keep it."
        ],
    );
    check(
        imager_config(),
        |config| {
            *config = Config {
                image_format: text("none"),
                installer: None,
                proxmox: Vec::new(),
                artifact_repository: None,
                ..config.clone()
            };
        },
        &expect![[
            r#"E installer: Nothing would be made: image_format is "none" and there is no installer block."#
        ]],
    );
}

#[test]
fn content_that_cannot_work_or_has_no_effect_is_named() {
    check(
        config(),
        |config| {
            config.kernel_args = texts(&[
                "talos.platform=metal",
                "talos.platform=nocloud",
                "talos.unified_cgroup_hierarchy=0",
                "talos.unified_cgroup_hierarchy=1",
                "a b",
            ]);
        },
        &expect![[r#"
            E kernel_args.4: Invalid argument for the kernel: An argument is one word without spaces; each is an entry of its own.
            E kernel_args.0: talos.platform contradicts the platform: talos.platform=metal would overwrite the nocloud of the image: the node would not read what it is given there, such as its address. Remove it, or set platform.
            W kernel_args.1: talos.platform is set already: Images of platform nocloud say so themselves: remove talos.platform=nocloud.
            W kernel_args.2: An argument without effect: From Talos 1.11 on there is one hierarchy of control groups, and a node only logs that this asks for another. It is part of the id all the same: without it, the image has another one."#]],
    );
    check(
        config(),
        |config| {
            config.talos_version = "v1.9.5".to_owned();
            config.kernel_args = texts(&["console=ttyS0"]);
        },
        &expect![
            "W kernel_args: Arguments of the kernel are not in the installer: They are in the image, and gone after the installation: before Talos 1.10 an installer takes them from machine.install.extraKernelArgs of the machine configuration."
        ],
    );
    check(
        config(),
        |config| {
            config.image_format = text("none");
            config.proxmox = Vec::new();
            config.meta = BTreeMap::from([("10".to_owned(), "x".to_owned())]);
            config.bootloader = text("grub");
        },
        &expect![[r#"
            W bootloader: The boot loader reaches nothing: It is chosen for disk images, and for ISOs from Talos 1.12 on. It is part of the id all the same.
            W meta: META reaches nothing: Only images hold META, installers do not, and image_format is "none"."#]],
    );
    check(
        config(),
        |config| config.meta = BTreeMap::from([("0x0a".to_owned(), "x".to_owned())]),
        &expect![[
            r#"E meta.0x0a: Invalid key of META: "0x0a" is not a number from 0 to 255, such as "10"."#
        ]],
    );
    check(
        config(),
        |config| {
            config.secure_boot = true;
            config.bootloader = text("dual-boot");
        },
        &expect![[r#"
            E bootloader: Secure boot needs sd-boot: Images with secure boot are started by sd-boot; dual-boot cannot be verified.
            W bootloader: The boot loader reaches nothing: It is chosen for disk images, and for ISOs from Talos 1.12 on. It is part of the id all the same."#]],
    );
    check(
        config(),
        |config| config.bootloader = text("sd-boot"),
        &expect![
            "W bootloader: The boot loader reaches nothing: It is chosen for disk images, and for ISOs from Talos 1.12 on. It is part of the id all the same."
        ],
    );
    check(
        config(),
        |config| config.extensions = texts(&["qemu-guest-agent", "siderolabs/a", "siderolabs/a"]),
        &expect![[r#"
            E extensions.0: Invalid name of an extension: "qemu-guest-agent" is not a name such as siderolabs/qemu-guest-agent. Images of extensions need mode "imager" and extension_images.
            E extensions.2: An extension stands twice: "siderolabs/a" stands above already; it would make another id of the same content."#]],
    );
    check(
        config(),
        |config| {
            config.talos_version = "v1.6.0".to_owned();
            config.overlay = Some(OverlayConfig {
                image: "siderolabs/sbc-raspberrypi".to_owned(),
                name: "rpi_generic".to_owned(),
                options: BTreeMap::new(),
            });
        },
        &expect!["E overlay: No overlays in this version: Overlays came with Talos 1.7."],
    );
    check(
        imager_config(),
        |config| {
            config.overlay = Some(OverlayConfig {
                image: "siderolabs/sbc-raspberrypi".to_owned(),
                name: "rpi_generic".to_owned(),
                options: [
                    ("a".to_owned(), Value::List(Vec::new())),
                    ("b".to_owned(), Value::Text("@/etc/shadow".to_owned())),
                ]
                .into(),
            });
        },
        &expect![[r#"
            E overlay.image: Invalid image: "siderolabs" is no registry: write the host in full, such as docker.io/siderolabs/sbc-raspberrypi.
            E overlay.options: Invalid option of an overlay: The imager takes a as one text that does not begin with "@".
            E overlay.options: Invalid option of an overlay: The imager takes b as one text that does not begin with "@"."#]],
    );
}

#[test]
fn image_and_installer_of_different_platforms_are_warned_about() {
    check(
        config(),
        |config| config.installer = installer("ghcr.io/x/installer", None, Some("metal")),
        &expect![
            "W installer.platform: Image and installer are of different platforms: From Talos 1.10 on the installer fixes the platform: a node that boots the nocloud image and is installed with the metal installer reads no nocloud data (host name, addresses) after the installation. Put its network into the machine configuration, or leave installer.platform out."
        ],
    );
    // With the imager, it is a choice.
    let chosen = Config {
        installer: installer("ghcr.io/x/installer", None, Some("metal")),
        ..imager_config()
    };
    assert_eq!(problems(&chosen), "");
    // Before 1.10 there was one installer for all of them.
    let old = Config {
        talos_version: "v1.9.5".to_owned(),
        installer: installer("ghcr.io/x/installer", None, Some("metal")),
        ..config()
    };
    assert_eq!(problems(&old), "");
}

#[test]
fn names_and_places_are_checked() {
    check(
        config(),
        |config| config.file_name = text("talos frr.iso"),
        &expect![[
            r#"E file_name: Invalid file name: Proxmox would store it as "talos_frr.iso": a file name is letters, digits, "_", "." and "-", without a directory."#
        ]],
    );
    check(
        config(),
        |config| config.file_name = text("x.raw.xz"),
        &expect![[
            r#"E file_name: Invalid file name: The file of image_format "iso" ends with .iso or .img. Proxmox cannot use packed images; raw images are unpacked on the way."#
        ]],
    );
    check(
        config(),
        |config| config.factory_url = text("factory.example"),
        &expect![[
            r#"E factory_url: Invalid URL: "factory.example" is not a scheme and a host such as https://factory.talos.dev, with nothing else. A login is given in the factory block of the provider."#
        ]],
    );
    check(
        config(),
        |config| config.installer = installer("installer", Some("v1.11.5+frr"), None),
        &expect![[r#"
            E installer.repository: Invalid repository: A repository is a registry and a path, such as ghcr.io/example/installer.
            E installer.tag: Invalid tag: A tag has no plus sign: registries refuse it. Write "-" instead."#]],
    );
    check(
        config(),
        |config| config.installer = installer("ghcr.io/x/installer", None, Some("nocluod")),
        &expect![[
            r#"E installer.platform: Invalid platform: "nocluod" is no platform of Talos. Did you mean "nocloud"?"#
        ]],
    );
    check(
        config(),
        |config| config.artifact_repository = text("Images"),
        &expect![
            "E artifact_repository: Invalid repository: A repository is a registry and a path, such as ghcr.io/example/installer."
        ],
    );
    check(
        config(),
        |config| {
            config.image_format = text("none");
            config.file_name = text("x.iso");
        },
        &expect![[r#"
            E file_name: There is no file: image_format is "none", so file_name has no use.
            E proxmox: There is no image: image_format is "none", so proxmox has nothing to hold."#]],
    );
}

#[test]
fn storages_and_nodes_are_checked() {
    check(
        config(),
        |config| {
            config
                .proxmox
                .push(proxmox("resources", &["pve03", "pve04"]));
            config.proxmox.push(proxmox("a:b", &[]));
            config
                .proxmox
                .push(proxmox("local", &["pve05.example", "pve06", "pve06"]));
            config.proxmox[3].transfer = text("scp");
        },
        &expect![[r#"
            E proxmox.1.nodes: A node stands twice: pve03 has the image on storage resources already, and talos_image_file_ids has one id for each node.
            E proxmox.2.storage: Invalid storage: "a:b" is not the id of a storage, such as local.
            E proxmox.2.nodes: No nodes: Name the nodes that use the image, also on a shared storage: each gets its file id.
            E proxmox.3.nodes: Invalid node: "pve05.example" is not the name of a node, such as pve01 (no domain).
            E proxmox.3.nodes: A node stands twice: pve06 is in this list already.
            E proxmox.3.transfer: Invalid transfer: "scp" is neither upload nor download."#]],
    );
    check(
        config(),
        |config| {
            config.image_format = text("raw");
            config.proxmox[0].transfer = text("download");
        },
        &expect![
            "E proxmox.0.transfer: A node cannot unpack this image: Raw images come packed. Upload it, which unpacks it on the way, or take qcow2."
        ],
    );
}

#[test]
fn a_copy_needs_something_to_copy() {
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
        E source: The source has no image: It was made with image_format = "none", so there is nothing to copy.
        E proxmox: There is no image: image_format is "none", so proxmox has nothing to hold."#]],
    );
    check(
        |given| given.url = None,
        expect![
            "E source: The source can be fetched from nowhere: It has no url, oci or path. Set artifact_repository or local_file on the talos_artifact that builds it."
        ],
    );
}

#[test]
fn what_a_copy_takes_from_its_source_is_checked() {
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
        assert_eq!(with(member, Handle::OPEN) == 0, is_place);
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
