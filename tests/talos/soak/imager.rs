//! Images that the imager builds on a build host and that are stored in a registry.

use std::fs;

use lab::containers::build_host;
use tests::Outcome;

use crate::{
    scene::{LOCAL, on_local, on_shared},
    workshop::{Workshop, state},
};

/// The OCI artifact reference from the state.
fn reference(workdir: &tests::Workdir) -> Result<registry::Reference, Box<dyn std::error::Error>> {
    let oci = state(workdir, "image")?["oci"].clone();
    let oci = oci.as_str().unwrap_or_default();
    assert!(oci.contains("@sha256:"), "{oci}");
    Ok(oci.parse()?)
}

fn registries() -> Result<registry::Registries, registry::Error> {
    registry::Registries::new(registry::Settings {
        keychain: registry::Keychain::anonymous(),
        ..registry::Settings::default()
    })
}

#[test]
fn an_image_in_a_registry_is_built_once_for_all() -> Outcome {
    let shop = Workshop::new("imager")?;
    let scene = &shop.scene;
    let content = format!(
        "{}  extension_images = [\"ghcr.io/siderolabs/frr:v1\"]\n  kernel_args = \
         [\"console=ttyS0\"]\n  meta = {{ \"10\" = \"x\" }}\n",
        shop.in_registry(),
    );
    shop.artifact(&scene.workdir, &format!("{content}{}", on_local()))?;
    scene.workdir.init()?;
    let plan = scene.changes()?;
    plan.expect_output("build the ISO for nocloud");
    plan.expect_output("build the installer for metal");
    scene.workdir.apply()?.expect_ok();
    assert_eq!(shop.builds()?, 2, "one ISO, one installer");
    // The image is stored in the registry. The host keeps only the imager.
    assert_eq!(shop.changes()?, Vec::<String>::new());
    assert_eq!(build_host::images(shop.host())?, [shop.imager.as_str()]);
    scene.workdir.expect_no_change()?;

    let registries = registries()?;
    let place = reference(&scene.workdir)?;
    let find = registries.find_artifact(&place);
    let found = scene.runtime.block_on(find)?.expect("it is there");
    let sha256 = state(&scene.workdir, "sha256")?;
    assert_eq!(sha256, found.file.digest.hex());
    assert_eq!(scene.proxmox.files().len(), 3);
    let name = state(&scene.workdir, "talos_image_file_name")?;
    let name = name.as_str().unwrap_or_default();
    for node in ["pve01", "pve02", "pve03"] {
        let file = fs::read(scene.proxmox.path(node, LOCAL, "iso", name))?;
        assert_eq!(sha256, registry::Digest::of(&file).hex());
    }
    let digest = state(&scene.workdir, "installer_image_digest")?;
    let installer: registry::Reference = digest.as_str().unwrap_or_default().parse()?;
    assert!(scene.runtime.block_on(registries.find(&installer))?.is_some());

    // From here on, no build is possible. The registry suffices, even for a runner with an empty
    // cache.
    shop.host().kill()?;
    fs::remove_file(scene.proxmox.path("pve02", LOCAL, "iso", name))?;
    fs::remove_dir_all(scene.workdir.directory().join("cache"))?;
    let plan = scene.changes()?;
    plan.expect_output(&format!("pve02: {LOCAL}:iso/{name} is missing"));
    assert!(!plan.text.contains(". build the "), "{plan}");
    assert!(!plan.text.contains("~ sha256"), "the bytes are known: {plan}");
    scene.workdir.apply()?.expect_ok();
    assert_eq!(state(&scene.workdir, "sha256")?, sha256);
    assert_eq!(scene.proxmox.files().len(), 3);
    scene.workdir.expect_no_change()?;

    // A second state with the same content, and a copy of it, need no build host either.
    let other = shop.workdir()?;
    shop.artifact(&other, &content)?;
    let copy = on_shared();
    other.write(
        "copy.tf",
        &format!(
            "resource \"talos_artifact_copy\" \"copy\" {{\n  provider = etcd\n  source   = \
             talos_artifact.image.image\n{copy}}}\n"
        ),
    )?;
    other.init()?;
    other.apply()?.expect_ok();
    assert_eq!(state(&other, "sha256")?, sha256);
    assert_eq!(state(&other, "installer_image_digest")?, digest);
    assert_eq!(scene.proxmox.files().len(), 4);
    other.expect_no_change()?;
    other.destroy()?.expect_ok();
    assert_eq!(scene.proxmox.files().len(), 3);

    scene.workdir.destroy()?.expect_ok();
    assert!(scene.proxmox.files().is_empty());
    // The tag survives the destroy, because other clusters may install from it.
    assert!(scene.runtime.block_on(registries.find(&installer))?.is_some());
    shop.down()
}
