//! File names, repositories and storages.

use expect_test::expect;

use super::{check, installer};
use crate::fixture::{config, proxmox, push, target};

#[test]
fn validates_names_and_destinations() {
    check(
        config(),
        |config| config.common.file_name = "talos frr.iso".into(),
        &expect![[
            r#"E file_name: Invalid file name: Proxmox would rename the file to "talos_frr.iso". Use only letters, digits, "_", "." and "-", without a directory."#
        ]],
    );
    check(
        config(),
        |config| config.common.file_name = "x.raw.xz".into(),
        &expect![[
            r#"E file_name: Invalid file name: With image_format "iso", the file name must end with .iso or .img. Proxmox cannot use compressed images, so the provider decompresses raw images before the upload."#
        ]],
    );
    check(
        config(),
        |config| config.factory_url = "factory.example".into(),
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
        |config| config.artifact_repository = "Images".into(),
        &expect![
            "E artifact_repository: Invalid repository: A repository must include a registry and \
             a path, such as ghcr.io/example/installer."
        ],
    );
    check(
        config(),
        |config| {
            config.image_format = "none".into();
            config.common.file_name = "x.iso".into();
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
            push(&mut config.common.proxmox, proxmox("resources", &["pve03", "pve04"]));
            push(&mut config.common.proxmox, proxmox("a:b", &[]));
            push(
                &mut config.common.proxmox,
                proxmox("local", &["pve05.example", "pve06", "pve06"]),
            );
            target(&mut config.common, 3).transfer = "scp".into();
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
            config.image_format = "raw".into();
            target(&mut config.common, 0).transfer = "download".into();
        },
        &expect![[
            r#"E proxmox.0.transfer: Nodes cannot download raw images: The factory serves raw images compressed. Set transfer = "upload", which decompresses the image first, or use image_format = "qcow2"."#
        ]],
    );
}
