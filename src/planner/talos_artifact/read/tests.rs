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

/// Applies `change` to a valid configuration and compares the diagnostics with `expected`.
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
fn derives_outputs_at_plan_time() {
    let desired = read(&Config {
        installer: installer("ghcr.io/x/installer", None, None),
        ..config()
    });
    let description = format!(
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
        ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso"#]].assert_eq(&description);
}

#[test]
fn uses_explicit_file_name_and_tag() {
    let desired = read(&Config {
        file_name: text("talos-frr-v1.11.5-nocloud-amd64.iso"),
        installer: installer(
            "registry.example.org/infra/talos-frr-installer",
            Some("v1.11.5"),
            None,
        ),
        ..imager_config()
    });
    assert_eq!(
        desired.file_ids()["pve01"],
        "local:iso/talos-frr-v1.11.5-nocloud-amd64.iso"
    );
    assert_eq!(
        desired.installer_image().as_deref(),
        Some("registry.example.org/infra/talos-frr-installer:v1.11.5")
    );
}

#[test]
fn prefers_the_id_that_the_factory_returned() {
    let other = "a".repeat(64);
    let desired = read(&Config {
        server_id: Some(other.clone()),
        ..config()
    });
    assert_eq!(desired.artifact_id(), other);
    assert!(desired.file_name.contains("-aaaaaaaa."));
}

#[test]
fn validates_enumerations_and_versions() {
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
            "W kubernetes_version: Incompatible Talos and Kubernetes versions: Talos v1.11.5 supports Kubernetes 1.29 to 1.34, not 1.28.0. The image is not affected, because the machine configuration selects the Kubernetes version."
        ],
    );
    check(
        config(),
        |config| config.platform = text("noclod"),
        &expect![[
            r#"E platform: Invalid platform: "noclod" is not one of nocloud, metal, akamai, aws, azure, cloudstack, digital-ocean, equinixMetal, exoscale, gcp, hcloud, opennebula, openstack, oracle, scaleway, upcloud, vmware, vultr. Did you mean "nocloud"?"#
        ]],
    );
    check(
        config(),
        |config| config.architecture = text("x86_64"),
        &expect![[r#"E architecture: Invalid architecture: "x86_64" is not one of amd64, arm64."#]],
    );
    check(
        config(),
        |config| config.mode = text("build"),
        &expect![[r#"E mode: Invalid mode: "build" is not one of factory, imager."#]],
    );
    check(
        config(),
        |config| config.image_format = text("vmdk"),
        &expect![[
            r#"E image_format: Invalid image_format: "vmdk" is not one of iso, qcow2, raw, none."#
        ]],
    );
    check(
        config(),
        |config| config.bootloader = text("sdboot"),
        &expect![[
            r#"E bootloader: Invalid bootloader: "sdboot" is not one of dual-boot, sd-boot, grub. Did you mean "sd-boot"?"#
        ]],
    );
    check(
        config(),
        |config| {
            config.platform = text("hcloud");
            config.architecture = text("arm64");
        },
        &expect!["E platform: Unsupported platform: Platform hcloud has no images for arm64."],
    );
}

#[test]
fn validates_a_raw_schematic_and_its_conflicts() {
    check(
        config(),
        |config| {
            config.schematic = text("customization: {}");
            config.kernel_args = texts(&["a"]);
            config.bootloader = text("grub");
        },
        &expect![[r#"
            E extensions: extensions conflicts with schematic: The schematic defines the entire image. Move extensions into the schematic, or remove one of the two.
            E kernel_args: kernel_args conflicts with schematic: The schematic defines the entire image. Move kernel_args into the schematic, or remove one of the two.
            E bootloader: bootloader conflicts with schematic: The schematic defines the entire image. Move bootloader into the schematic, or remove one of the two."#]],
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
            E schematic: Invalid schematic: line 1, column 1: unknown field customisation in a schematic (did you mean customization?).
            E schematic: Invalid schematic: line 2, column 1: unknown field x in a schematic (expected one of owner, overlay, customization)."#]],
    );
    let args = "customization: {extraKernelArgs: [talos.platform=metal]}";
    check(
        raw,
        |config| config.schematic = text(args),
        &expect![
            "E schematic: talos.platform conflicts with platform: talos.platform=metal would override the image's platform, nocloud, so the node would ignore that platform's metadata, such as its IP address. Remove the argument, or change platform."
        ],
    );
}

#[test]
fn rejects_attributes_of_the_other_mode() {
    check(
        config(),
        |config| {
            config.extension_images = texts(&["ghcr.io/x/y:v1"]);
            config.builder = imager_config().builder;
        },
        &expect![[r#"
            E extension_images: extension_images requires mode "imager": An Image Factory runs the build itself and supports only official extensions. Set mode = "imager", or remove this setting.
            E builder: builder requires mode "imager": An Image Factory runs the build itself and supports only official extensions. Set mode = "imager", or remove this setting."#]],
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
            E schematic: schematic requires mode "factory": Use kernel_args, meta, overlay and extension_images instead.
            E extensions: extensions requires mode "factory": Only an Image Factory can resolve extension names. List the container images in extension_images instead.
            E factory_url: factory_url requires mode "factory": The imager runs on the build host and uses no factory. Remove factory_url.
            E bootloader: bootloader requires mode "factory": The imager has no flag that selects the bootloader. Remove bootloader.
            E secure_boot: Secure Boot requires mode "factory": This resource cannot pass signing keys to the imager. Set mode = "factory" to have the image signed with the factory's keys."#]],
    );
    check(
        imager_config(),
        |config| config.builder = None,
        &expect![[
            r#"E builder: Missing builder block: The imager runs in a container on a host that the provider reaches over SSH. Add builder { host = "…" }."#
        ]],
    );
    check(
        imager_config(),
        |config| config.image_format = text("qcow2"),
        &expect![[
            r#"E image_format: The imager cannot build qcow2 images: Set image_format to "iso" or "raw", or set mode = "factory"."#
        ]],
    );
    check(
        imager_config(),
        |config| config.proxmox[0].transfer = text("download"),
        &expect![
            "E proxmox.0.transfer: No URL to download from: A node can download only images from an Image Factory. Remove transfer to upload the image instead."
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
            E extension_images.0: Invalid image: "ghcr.io/x/y": The reference must include a tag or a digest.
            E extension_images.1: Invalid image: "y:v1": A repository must include a registry and a path, such as ghcr.io/example/installer.
            E builder.base_installer: Invalid image: "x": A repository must include a registry and a path, such as ghcr.io/example/installer.
            W builder.imager: Imager version differs from talos_version: The imager determines the kernel in the image. ghcr.io/siderolabs/imager:v1.12.0 builds Talos v1.12.0, but talos_version is v1.11.5."#]],
    );
    check(
        imager_config(),
        |config| {
            config.artifact_repository = None;
            config.proxmox.clear();
        },
        &expect![[
            r#"E artifact_repository: The image has no destination: The build host does not keep what it builds. Set artifact_repository, local_file or a proxmox block, or set image_format = "none" to build only an installer."#
        ]],
    );
    check(
        imager_config(),
        |config| config.artifact_repository = None,
        &expect![[
            r#"W artifact_repository: The image is kept on Proxmox storages only: An image cannot be downloaded from a storage, and no two builds have the same bytes. If a file is lost or a node is added, the image is rebuilt and replaced on every storage. Set artifact_repository or local_file to keep it."#
        ]],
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
            r#"E installer: Nothing to build: Add an installer block, or set image_format to a value other than "none"."#
        ]],
    );
}

#[test]
fn reports_invalid_and_ineffective_content() {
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
            E kernel_args.4: Invalid kernel argument: A kernel argument must not be empty or contain whitespace. Use one list element for each argument.
            E kernel_args.0: talos.platform conflicts with platform: talos.platform=metal would override the image's platform, nocloud, so the node would ignore that platform's metadata, such as its IP address. Remove the argument, or change platform.
            W kernel_args.1: Redundant talos.platform argument: Images for platform nocloud already set this argument. Remove talos.platform=nocloud.
            W kernel_args.2: Kernel argument has no effect: Talos 1.11 and later always use the unified cgroup hierarchy, and only log this argument. Removing it still changes the image ID."#]],
    );
    check(
        config(),
        |config| {
            config.talos_version = "v1.9.5".to_owned();
            config.kernel_args = texts(&["console=ttyS0"]);
        },
        &expect![
            "W kernel_args: The installer ignores kernel arguments: The arguments apply to the boot image but are lost after installation. Before Talos 1.10, the installer reads them from machine.install.extraKernelArgs in the machine configuration."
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
            W bootloader: bootloader has no effect: It applies only to disk images, and to ISOs since Talos 1.12. It still changes the schematic ID.
            W meta: meta has no effect: Only boot images contain META values, and image_format is "none"."#]],
    );
    check(
        config(),
        |config| config.meta = BTreeMap::from([("0x0a".to_owned(), "x".to_owned())]),
        &expect![[
            r#"E meta.0x0a: Invalid META key: "0x0a" is not a number from 0 to 255, such as "10"."#
        ]],
    );
    check(
        config(),
        |config| {
            config.secure_boot = true;
            config.bootloader = text("dual-boot");
        },
        &expect![[r#"
            E bootloader: Secure Boot requires sd-boot: Secure Boot images boot with sd-boot, because dual-boot cannot be verified. Set bootloader to sd-boot, or remove it.
            W bootloader: bootloader has no effect: It applies only to disk images, and to ISOs since Talos 1.12. It still changes the schematic ID."#]],
    );
    check(
        config(),
        |config| config.bootloader = text("sd-boot"),
        &expect![
            "W bootloader: bootloader has no effect: It applies only to disk images, and to ISOs since Talos 1.12. It still changes the schematic ID."
        ],
    );
    check(
        config(),
        |config| config.extensions = texts(&["qemu-guest-agent", "siderolabs/a", "siderolabs/a"]),
        &expect![[r#"
            E extensions.0: Invalid extension name: "qemu-guest-agent" is not an extension name such as siderolabs/qemu-guest-agent. To use a container image, set mode = "imager" and list it in extension_images.
            E extensions.2: Duplicate extension: "siderolabs/a" is listed more than once, which would give the same image a different schematic ID. Remove the duplicate."#]],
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
        &expect!["E overlay: Overlays not supported: Overlays require Talos 1.7 or later."],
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
            E overlay.image: Invalid image: "siderolabs" is not a registry. Include the registry host, such as docker.io/siderolabs/sbc-raspberrypi.
            E overlay.options: Invalid overlay option: Option a must be a single string, and neither its name nor its value may start with "@".
            E overlay.options: Invalid overlay option: Option b must be a single string, and neither its name nor its value may start with "@"."#]],
    );
}

#[test]
fn warns_if_image_and_installer_platforms_differ() {
    check(
        config(),
        |config| config.installer = installer("ghcr.io/x/installer", None, Some("metal")),
        &expect![
            "W installer.platform: Image and installer have different platforms: Since Talos 1.10, the installer sets the platform. A node that boots the nocloud image and installs the metal installer no longer reads nocloud metadata, such as its hostname and addresses. Configure its network in the machine configuration, or remove installer.platform."
        ],
    );
    // With the imager, a different platform is deliberate.
    let chosen = Config {
        installer: installer("ghcr.io/x/installer", None, Some("metal")),
        ..imager_config()
    };
    assert_eq!(problems(&chosen), "");
    // Before Talos 1.10, all platforms shared one installer.
    let old = Config {
        talos_version: "v1.9.5".to_owned(),
        installer: installer("ghcr.io/x/installer", None, Some("metal")),
        ..config()
    };
    assert_eq!(problems(&old), "");
}

#[test]
fn validates_names_and_destinations() {
    check(
        config(),
        |config| config.file_name = text("talos frr.iso"),
        &expect![[
            r#"E file_name: Invalid file name: Proxmox would rename the file to "talos_frr.iso". Use only letters, digits, "_", "." and "-", without a directory."#
        ]],
    );
    check(
        config(),
        |config| config.file_name = text("x.raw.xz"),
        &expect![[
            r#"E file_name: Invalid file name: With image_format "iso", the file name must end with .iso or .img. Proxmox cannot use compressed images, so the provider decompresses raw images before the upload."#
        ]],
    );
    check(
        config(),
        |config| config.factory_url = text("factory.example"),
        &expect![[
            r#"E factory_url: Invalid URL: "factory.example" must consist of only a scheme and a host, such as https://factory.talos.dev. Set credentials in the provider's factory block."#
        ]],
    );
    check(
        config(),
        |config| config.installer = installer("installer", Some("v1.11.5+frr"), None),
        &expect![[r#"
            E installer.repository: Invalid repository: A repository must include a registry and a path, such as ghcr.io/example/installer.
            E installer.tag: Invalid tag: Registries do not allow a plus sign in a tag. Use "-" instead."#]],
    );
    check(
        config(),
        |config| config.installer = installer("ghcr.io/x/installer", None, Some("nocluod")),
        &expect![[
            r#"E installer.platform: Invalid platform: "nocluod" is not a Talos platform. Did you mean "nocloud"?"#
        ]],
    );
    check(
        config(),
        |config| config.artifact_repository = text("Images"),
        &expect![
            "E artifact_repository: Invalid repository: A repository must include a registry and a path, such as ghcr.io/example/installer."
        ],
    );
    check(
        config(),
        |config| {
            config.image_format = text("none");
            config.file_name = text("x.iso");
        },
        &expect![[r#"
            E file_name: No image to name: With image_format = "none" there is no image file. Remove file_name.
            E proxmox: No image to store: With image_format = "none" there is no image file. Remove proxmox."#]],
    );
}

#[test]
fn validates_storages_and_nodes() {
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
            E proxmox.1.nodes: Duplicate node: pve03 already receives the image on storage resources. A node may appear in only one proxmox block, because talos_image_file_ids has one ID per node.
            E proxmox.2.storage: Invalid storage: "a:b" is not a valid storage ID, such as local.
            E proxmox.2.nodes: No nodes listed: List the nodes that use the image, even for a shared storage. Each node gets an entry in talos_image_file_ids.
            E proxmox.3.nodes: Invalid node: "pve05.example" is not a valid node name. Use the name without a domain, such as pve01.
            E proxmox.3.nodes: Duplicate node: pve06 is listed more than once.
            E proxmox.3.transfer: Invalid transfer: "scp" is not one of upload, download."#]],
    );
    check(
        config(),
        |config| {
            config.image_format = text("raw");
            config.proxmox[0].transfer = text("download");
        },
        &expect![[
            r#"E proxmox.0.transfer: Nodes cannot download raw images: The factory serves raw images compressed. Set transfer = "upload", which decompresses the image first, or use image_format = "qcow2"."#
        ]],
    );
}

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
