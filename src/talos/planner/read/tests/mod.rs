mod content;
mod copy;
mod destinations;

use expect_test::{Expect, expect};
use model::{Attr, Diagnostics, List, Map};

use crate::{
    Config, Desired, FactoryInputs, InstallerConfig,
    fixture::{changed, config, imager_config, read, target, validate},
};

/// Applies `change` to a valid configuration and compares the diagnostics with `expected`.
fn check(config: Config, change: impl Fn(&mut Config), expected: &Expect) {
    assert_eq!(validate(&config), "");
    let mut config = config;
    change(&mut config);
    expected.assert_eq(&validate(&config));
}

fn installer(repository: &str, tag: Option<&str>, platform: Option<&str>) -> Attr<InstallerConfig> {
    Attr::Known(InstallerConfig {
        repository: repository.into(),
        tag: tag.into(),
        platform: platform.into(),
        overwrite_tag: false.into(),
    })
}

#[test]
fn derives_outputs_at_plan_time() {
    let desired =
        read(&Config { installer: installer("ghcr.io/x/installer", None, None), ..config() });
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
    let desired = read(&changed(imager_config(), |config| {
        config.common.file_name = "talos-frr-v1.11.5-nocloud-amd64.iso".into();
        config.installer =
            installer("registry.example.org/infra/talos-frr-installer", Some("v1.11.5"), None);
    }));
    assert_eq!(desired.file_ids()["pve01"], "local:iso/talos-frr-v1.11.5-nocloud-amd64.iso");
    assert_eq!(
        desired.installer_image().as_deref(),
        Some("registry.example.org/infra/talos-frr-installer:v1.11.5")
    );
}

#[test]
fn prefers_the_id_that_the_factory_returned() {
    let other = "a".repeat(64);
    let inputs = FactoryInputs { server_id: Some(other.clone()), default_url: None };
    let desired = Desired::read(&config(), &inputs, &mut Diagnostics::default())
        .expect("a valid configuration");
    assert_eq!(desired.artifact_id(), other);
    assert!(desired.file_name.contains("-aaaaaaaa."));
}

#[test]
fn validates_enumerations_and_versions() {
    check(
        config(),
        |config| config.talos_version = "1.11".into(),
        &expect![[r#"E talos_version: Invalid version: "1.11" is not a version such as v1.11.5."#]],
    );
    check(
        config(),
        |config| config.talos_version = "v1.11.5+frr".into(),
        &expect![[
            r#"E talos_version: Invalid version: "v1.11.5+frr" is not a version such as v1.11.5."#
        ]],
    );
    check(
        config(),
        |config| config.kubernetes_version = "one".into(),
        &expect![[
            r#"E kubernetes_version: Invalid version: "one" is not a version such as 1.34.1."#
        ]],
    );
    check(
        config(),
        |config| config.kubernetes_version = "v1.28.0".into(),
        &expect![
            "W kubernetes_version: Incompatible Talos and Kubernetes versions: Talos v1.11.5 \
             supports Kubernetes 1.29 to 1.34, not 1.28.0. The image is not affected, because the \
             machine configuration selects the Kubernetes version."
        ],
    );
    check(
        config(),
        |config| config.platform = "noclod".into(),
        &expect![[
            r#"E platform: Invalid platform: "noclod" is not one of nocloud, metal, akamai, aws, azure, cloudstack, digital-ocean, equinixMetal, exoscale, gcp, hcloud, opennebula, openstack, oracle, scaleway, upcloud, vmware, vultr. Did you mean "nocloud"?"#
        ]],
    );
    check(
        config(),
        |config| config.architecture = "x86_64".into(),
        &expect![[r#"E architecture: Invalid architecture: "x86_64" is not one of amd64, arm64."#]],
    );
    check(
        config(),
        |config| config.mode = "build".into(),
        &expect![[r#"E mode: Invalid mode: "build" is not one of factory, imager."#]],
    );
    check(
        config(),
        |config| config.image_format = "vmdk".into(),
        &expect![[
            r#"E image_format: Invalid image_format: "vmdk" is not one of iso, qcow2, raw, none."#
        ]],
    );
    check(
        config(),
        |config| config.bootloader = "sdboot".into(),
        &expect![[
            r#"E bootloader: Invalid bootloader: "sdboot" is not one of dual-boot, sd-boot, grub. Did you mean "sd-boot"?"#
        ]],
    );
    check(
        config(),
        |config| {
            config.platform = "hcloud".into();
            config.architecture = "arm64".into();
        },
        &expect!["E platform: Unsupported platform: Platform hcloud has no images for arm64."],
    );
}

#[test]
fn warns_if_image_and_installer_platforms_differ() {
    check(
        config(),
        |config| config.installer = installer("ghcr.io/x/installer", None, Some("metal")),
        &expect![
            "W installer.platform: Image and installer have different platforms: Since Talos \
             1.10, the installer sets the platform. A node that boots the nocloud image and \
             installs the metal installer no longer reads nocloud metadata, such as its hostname \
             and addresses. Configure its network in the machine configuration, or remove \
             installer.platform."
        ],
    );
    // With the imager, a different platform is deliberate.
    let chosen = Config {
        installer: installer("ghcr.io/x/installer", None, Some("metal")),
        ..imager_config()
    };
    assert_eq!(validate(&chosen), "");
    // Before Talos 1.10, all platforms shared one installer.
    let old = Config {
        talos_version: "v1.9.5".into(),
        installer: installer("ghcr.io/x/installer", None, Some("metal")),
        ..config()
    };
    assert_eq!(validate(&old), "");
}

#[test]
fn rejects_null_elements() {
    check(
        config(),
        |config| {
            config.kernel_args = List::from_iter([Some("quiet"), None]);
            config.meta = Map::from_iter([("10", None::<&str>)]);
            target(&mut config.common, 0).nodes = List::from_iter([None::<&str>]);
        },
        &expect![[r#"
            E kernel_args.1: Null element not allowed: Set a value, or remove the element.
            E proxmox.0.nodes.0: Null element not allowed: Set a value, or remove the element.
            E meta.10: Null element not allowed: Set a value, or remove the element."#]],
    );
}
