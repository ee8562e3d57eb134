//! What goes into an image: the schematic, the mode and their attributes.

use expect_test::expect;
use model::{Attr, List, Map};

use super::check;
use crate::{
    Config, OverlayConfig,
    fixture::{config, imager_config, target},
};

#[test]
fn validates_a_raw_schematic_and_its_conflicts() {
    check(
        config(),
        |config| {
            config.schematic = "customization: {}".into();
            config.kernel_args = List::from_iter(["a"]);
            config.bootloader = "grub".into();
        },
        &expect![[r#"
            E extensions: extensions conflicts with schematic: The schematic defines the entire image. Move extensions into the schematic, or remove one of the two.
            E kernel_args: kernel_args conflicts with schematic: The schematic defines the entire image. Move kernel_args into the schematic, or remove one of the two.
            E bootloader: bootloader conflicts with schematic: The schematic defines the entire image. Move bootloader into the schematic, or remove one of the two."#]],
    );
    let raw = Config { extensions: Attr::Null, schematic: "customization: {}".into(), ..config() };
    check(
        raw.clone(),
        |config| config.schematic = "customisation: {}\nx: y".into(),
        &expect![[r#"
            E schematic: Invalid schematic: line 1, column 1: unknown field customisation in a schematic (did you mean customization?).
            E schematic: Invalid schematic: line 2, column 1: unknown field x in a schematic (expected one of owner, overlay, customization)."#]],
    );
    let args = "customization: {extraKernelArgs: [talos.platform=metal]}";
    check(
        raw,
        |config| config.schematic = args.into(),
        &expect![
            "E schematic: talos.platform conflicts with platform: talos.platform=metal would \
             override the image's platform, nocloud, so the node would ignore that platform's \
             metadata, such as its IP address. Remove the argument, or change platform."
        ],
    );
}

#[test]
fn rejects_attributes_of_the_other_mode() {
    check(
        config(),
        |config| {
            config.extension_images = List::from_iter(["ghcr.io/x/y:v1"]);
            config.builder = imager_config().builder;
        },
        &expect![[r#"
            E extension_images: extension_images requires mode "imager": An Image Factory runs the build itself and supports only official extensions. Set mode = "imager", or remove this setting.
            E builder: builder requires mode "imager": An Image Factory runs the build itself and supports only official extensions. Set mode = "imager", or remove this setting."#]],
    );
    check(
        imager_config(),
        |config| {
            config.schematic = "customization: {}".into();
            config.extensions = List::from_iter(["siderolabs/a"]);
            config.factory_url = "https://example.com".into();
            config.bootloader = "grub".into();
            config.secure_boot = true.into();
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
        |config| config.builder = Attr::Null,
        &expect![[
            r#"E builder: Missing builder block: The imager runs in a container on a host that the provider reaches over SSH. Add builder { host = "…" }."#
        ]],
    );
    check(
        imager_config(),
        |config| config.image_format = "qcow2".into(),
        &expect![[
            r#"E image_format: The imager cannot build qcow2 images: Set image_format to "iso" or "raw", or set mode = "factory"."#
        ]],
    );
    check(
        imager_config(),
        |config| target(&mut config.common, 0).transfer = "download".into(),
        &expect![
            "E proxmox.0.transfer: No URL to download from: A node can download only images from \
             an Image Factory. Remove transfer to upload the image instead."
        ],
    );
    check(
        imager_config(),
        |config| {
            config.extension_images = List::from_iter(["ghcr.io/x/y", "y:v1"]);
            let builder = config.builder.known_mut().expect("a builder");
            builder.imager = "ghcr.io/siderolabs/imager:v1.12.0".into();
            builder.base_installer = "x".into();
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
            config.artifact_repository = Attr::Null;
            config.common.proxmox = Attr::Null;
        },
        &expect![[
            r#"E artifact_repository: The image has no destination: The build host does not keep what it builds. Set artifact_repository, local_file or a proxmox block, or set image_format = "none" to build only an installer."#
        ]],
    );
    check(
        imager_config(),
        |config| config.artifact_repository = Attr::Null,
        &expect![[
            r#"W artifact_repository: The image is kept on Proxmox storages only: An image cannot be downloaded from a storage, and no two builds have the same bytes. If a file is lost or a node is added, the image is rebuilt and replaced on every storage. Set artifact_repository or local_file to keep it."#
        ]],
    );
    check(
        imager_config(),
        |config| {
            config.image_format = "none".into();
            config.installer = Attr::Null;
            config.common.proxmox = Attr::Null;
            config.artifact_repository = Attr::Null;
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
            config.kernel_args = List::from_iter([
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
            config.talos_version = "v1.9.5".into();
            config.kernel_args = List::from_iter(["console=ttyS0"]);
        },
        &expect![
            "W kernel_args: The installer ignores kernel arguments: The arguments apply to the \
             boot image but are lost after installation. Before Talos 1.10, the installer reads \
             them from machine.install.extraKernelArgs in the machine configuration."
        ],
    );
    check(
        config(),
        |config| {
            config.image_format = "none".into();
            config.common.proxmox = Attr::Null;
            config.meta = Map::from_iter([("10", "x")]);
            config.bootloader = "grub".into();
        },
        &expect![[r#"
            W bootloader: bootloader has no effect: It applies only to disk images, and to ISOs since Talos 1.12. It still changes the schematic ID.
            W meta: meta has no effect: Only boot images contain META values, and image_format is "none"."#]],
    );
    check(
        config(),
        |config| config.meta = Map::from_iter([("0x0a", "x")]),
        &expect![[
            r#"E meta.0x0a: Invalid META key: "0x0a" is not a number from 0 to 255, such as "10"."#
        ]],
    );
    check(
        config(),
        |config| {
            config.secure_boot = true.into();
            config.bootloader = "dual-boot".into();
        },
        &expect![[r#"
            E bootloader: Secure Boot requires sd-boot: Secure Boot images boot with sd-boot, because dual-boot cannot be verified. Set bootloader to sd-boot, or remove it.
            W bootloader: bootloader has no effect: It applies only to disk images, and to ISOs since Talos 1.12. It still changes the schematic ID."#]],
    );
    check(
        config(),
        |config| config.bootloader = "sd-boot".into(),
        &expect![
            "W bootloader: bootloader has no effect: It applies only to disk images, and to ISOs \
             since Talos 1.12. It still changes the schematic ID."
        ],
    );
    check(
        config(),
        |config| {
            config.extensions =
                List::from_iter(["qemu-guest-agent", "siderolabs/a", "siderolabs/a"]);
        },
        &expect![[r#"
            E extensions.0: Invalid extension name: "qemu-guest-agent" is not an extension name such as siderolabs/qemu-guest-agent. To use a container image, set mode = "imager" and list it in extension_images.
            E extensions.2: Duplicate extension: "siderolabs/a" is listed more than once, which would give the same image a different schematic ID. Remove the duplicate."#]],
    );
    check(
        config(),
        |config| {
            config.talos_version = "v1.6.0".into();
            config.overlay = Attr::Known(OverlayConfig {
                image: "siderolabs/sbc-raspberrypi".into(),
                name: "rpi_generic".into(),
                options: Attr::Null,
            });
        },
        &expect!["E overlay: Overlays not supported: Overlays require Talos 1.7 or later."],
    );
    check(
        imager_config(),
        |config| {
            config.overlay = Attr::Known(OverlayConfig {
                image: "siderolabs/sbc-raspberrypi".into(),
                name: "rpi_generic".into(),
                options: Map::from_iter([("@a", "x"), ("b", "@/etc/shadow")]),
            });
        },
        &expect![[r#"
            E overlay.image: Invalid image: "siderolabs" is not a registry. Include the registry host, such as docker.io/siderolabs/sbc-raspberrypi.
            E overlay.options: Invalid overlay option: Option @a must be a single string, and neither its name nor its value may start with "@".
            E overlay.options: Invalid overlay option: Option b must be a single string, and neither its name nor its value may start with "@"."#]],
    );
}
