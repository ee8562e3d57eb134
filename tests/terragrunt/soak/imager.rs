//! Imager mode end to end: a custom extension, and a container on a build host that adds it to the
//! image and the installer.

use std::{collections::BTreeSet, error::Error, fs, os::unix::fs::PermissionsExt as _};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use lab::{Home, Host, Lab, Release, Spec, containers::build_host};
use registries::{Login, Options, PASSWORD, RegistryServer, USER};
use registry::{Image, Keychain, Progress, Registries, Settings};
use serde_json::json;
use tests::Outcome;

use super::artifacts::Works;
use crate::tree::{Tree, files};

/// A mock container engine on the Terragrunt machine that records its arguments.
/// [`Shop::push_extension`] does its push.
const ENGINE: &str = "#!/bin/sh\necho \"$*\" >>\"$0.arguments\"\n";
/// The location of the mock imager.
const IMAGER: &str = "ghcr.io/siderolabs/imager:v1.11.5";
const IMAGE_MIB: u32 = 3;
const ISO: &str = "talos-frr-v1.11.5-nocloud-amd64.iso";

/// A tree in mode imager, with a build host, and a registry that requires a login and has a private
/// CA.
struct Shop {
    works: Works,
    lab: Lab,
    registry: RegistryServer,
}

impl Shop {
    fn new() -> Result<Self, Box<dyn Error>> {
        let mut works = Works::new()?;
        let options = Options { login: Login::Basic, has_tls: true, ..Options::default() };
        let registry = works.runtime.block_on(RegistryServer::start(options));
        let name = format!("extension-{}", std::process::id());
        let hosts = vec![build_host::spec(Release::Bookworm)];
        let lab = Lab::up(&Home::open()?, &Spec::ephemeral(&name, hosts))?;
        let host = &lab.hosts()[0];
        build_host::prepare(host, IMAGE_MIB)?;
        host.root_text(&["podman", "tag", build_host::IMAGE, IMAGER])?;

        let tree = &mut works.tree;
        let auth = STANDARD.encode(format!("{USER}:{PASSWORD}"));
        let login = json!({ "auths": { registry.host(): { "auth": auth } } });
        fs::write(tree.live("config.json"), login.to_string())?;
        tree.set("DOCKER_CONFIG", &tree.live("").display().to_string());
        fs::write(tree.live("registry-ca.pem"), registry.ca_pem().ok_or("a CA")?)?;
        tree.set_schematic(
            "registry_ca_file",
            &tree.live("registry-ca.pem").display().to_string(),
        )?;
        let engine = tree.live("podman");
        fs::write(&engine, ENGINE)?;
        fs::set_permissions(&engine, fs::Permissions::from_mode(0o755))?;
        let path = std::env::var("PATH").unwrap_or_default();
        tree.set("PATH", &format!("{}:{path}", tree.live("").display()));
        tree.set_schematic("container_engine", "podman")?;
        tree.set_schematic("build_host", &host.address().to_string())?;
        tree.log_in(host);
        for name in ["installer", "images", "extension"] {
            tree.edit(
                "common/install-schematic.hcl",
                &format!("\"registry.example.org/infra/talos-frr-{name}\""),
                &format!("\"{}/talos-frr-{name}\"", registry.host()),
            )?;
        }
        tree.edit(
            "common/install-schematic.hcl",
            "mode        = \"factory\"",
            "mode        = \"imager\"",
        )?;
        tree.edit(
            "common/install-schematic.hcl",
            "build_extension      = false",
            "build_extension      = true",
        )?;
        Ok(Self { works, lab, registry })
    }

    fn host(&self) -> &Host {
        &self.lab.hosts()[0]
    }

    /// Pushes an image for two architectures. Returns the digests of their layers, amd64 first.
    fn push_extension(&self, reference: &str) -> Result<[String; 2], Box<dyn Error>> {
        let directory = tempfile::tempdir()?;
        let [amd64, arm64] =
            [b"amd64", b"arm64"].map(|content| [registries::layer(&[("manifest.yaml", content)])]);
        registries::layout(directory.path(), &[("arm64", &arm64), ("amd64", &amd64)]);
        let registries = Registries::new(Settings {
            keychain: Keychain::file(self.works.tree.live("config.json")),
            ca_pem: self.registry.ca_pem().map(Into::into),
            ..Settings::default()
        })?;
        self.works.runtime.block_on(async {
            let image = Image::open(directory.path()).await?;
            registries.push(&image, &reference.parse()?, false, &Progress::silent()).await?;
            Ok([amd64, arm64].map(|[layer]| registry::Digest::of(&layer.compressed).hex()))
        })
    }

    /// The engine's invocations so far, one per line.
    fn reported(&self) -> Vec<String> {
        let reported =
            fs::read_to_string(self.works.tree.live("podman.arguments")).unwrap_or_default();
        reported.lines().map(str::to_owned).collect()
    }

    /// Builds the extension with a real engine, using the recorded arguments, and inspects it.
    fn expect_extension(&self, reported: &str) -> Outcome {
        let host = self.host();
        let context = self.works.tree.module("talos-extension/context");
        for file in files(&context)? {
            let text = fs::read_to_string(context.join(&file))?;
            build_host::write(host, &format!("/srv/context/{file}"), &text)?;
        }
        for image in ["docker.io/library/alpine:3.22", "quay.io/frrouting/frr:10.4.1"] {
            host.root_text(&["podman", "tag", build_host::IMAGE, image])?;
        }
        let mut build = vec!["env", "BUILDAH_ISOLATION=chroot", "podman"];
        build.extend(reported.split(' '));
        *build.last_mut().ok_or("a context")? = "/srv/context";
        host.root_text(&build)?;
        let tag = reported.split(' ').skip_while(|word| *word != "--tag").nth(1);
        let inspect = "cd \"$(podman image mount \"$1\")\"\nfind . -maxdepth 1\ncat manifest.yaml\n\
                       find rootfs/usr/local -maxdepth 4\n\
                       test -x rootfs/usr/local/lib/containers/frr/start";
        let found = host.root_text(&["sh", "-ceu", inspect, "sh", tag.ok_or("a tag")?])?;
        host.root_text(&["podman", "image", "umount", "--all"])?;
        // Talos accepts nothing else at the top level, and only certain paths below it.
        let top: BTreeSet<_> = found.lines().take_while(|line| line.starts_with('.')).collect();
        assert_eq!(top, BTreeSet::from([".", "./manifest.yaml", "./rootfs"]));
        for line in [
            "  version: \"1.0.18\"",
            "rootfs/usr/local/etc/containers/frr.yaml",
            "rootfs/usr/local/lib/containers/frr/start",
            "rootfs/usr/local/lib/containers/frr/bin",
        ] {
            assert!(found.lines().any(|there| there == line), "{line}: {found}");
        }
        Ok(())
    }

    /// Builds an image with the README's commands, and checks that the files for the next steps
    /// exist.
    fn expect_image_by_hand(&self) -> Outcome {
        let readme = fs::read_to_string(self.works.tree.live("artifacts/README.md"))?;
        let by_hand = readme.split_once("To build an image manually").ok_or("a recipe")?.1;
        let recipe = by_hand.split("```").nth(1).ok_or("commands")?;
        let (builds, rest) = recipe.split_once("crane push").ok_or("a push")?;
        let builds = builds.trim_prefix("shell").replace("docker ", "podman ");
        assert_eq!(builds.matches("podman run").count(), 2, "{recipe}");
        let host = self.host();
        let image = IMAGER.replace("v1.11.5", "v1.12.0");
        host.root_text(&["podman", "tag", build_host::IMAGE, &image])?;
        let run = format!("mkdir -p /srv/by-hand/out\ncd /srv/by-hand\n{builds}\nls out");
        let built = host.root_text(&["sh", "-ceu", &run])?;
        for name in ["installer-amd64.tar", "nocloud-amd64.iso"] {
            assert!(built.contains(name), "{built}");
            assert!(rest.contains(&format!(" out/{name} ")), "{rest}");
        }
        Ok(())
    }

    /// How often the imager ran.
    fn builds(&self) -> Result<usize, Box<dyn Error>> {
        Ok(build_host::containers_so_far(self.host())?.len())
    }
}

/// The imager's output while it built a file.
fn printed(log: &str, file: &str) -> Vec<String> {
    let file = format!("what={file} ");
    log.lines()
        .filter(|line| line.contains("imager output") && line.contains(&file))
        .filter_map(|line| Some(line.split_once("line=\"")?.1.split_once('"')?.0.to_owned()))
        .collect()
}

/// Extensions that it pulled, in their order.
fn pulled(printed: &[String]) -> Vec<String> {
    printed
        .iter()
        .filter_map(|line| line.strip_circumfix("pulling ", "..."))
        .filter(|image| !image.contains("/installer-base:"))
        .map(str::to_owned)
        .collect()
}

#[test]
fn a_custom_extension_is_in_the_image_and_in_the_installer() -> Outcome {
    let mut shop = Shop::new()?;
    let log = shop.works.tree.live("provider.log");
    shop.works.tree.set("TF_LOG_PROVIDER", "debug");
    shop.works.tree.set("TF_LOG_PATH", &log.display().to_string());
    let tree = &shop.works.tree;

    // Everything can be planned before anything is created.
    let plan = tree.all("artifacts", &["plan", "-no-color"])?;
    plan.expect_ok();
    plan.expect_output("Succeeded 3");
    let repository = format!("{}/talos-frr-extension:v1.0.18-", shop.registry.host());
    plan.expect_output(&repository);
    for step in
        ["build the ISO for nocloud", "build the installer for metal", "upload resources:iso/"]
    {
        plan.expect_output(step);
    }
    assert_eq!(shop.reported(), Vec::<String>::new(), "a plan makes nothing");

    let mut words = plan.text.split(['"', ' ', '\n']);
    let planned = words.find(|word| word.starts_with(&repository)).ok_or("the extension")?;
    let [own_layer, other_layer] = shop.push_extension(planned)?;
    let apply = tree.all("artifacts", &["apply", "-no-color"])?;
    apply.expect_ok();
    apply.expect_output("Succeeded 3");
    let extension = shop.works.output("extension", "extension_image")?;
    let extension = extension.as_str().ok_or("a reference")?.to_owned();
    assert!(extension.starts_with(&repository), "{extension}");
    let reported = shop.reported();
    assert_eq!(reported.len(), 2, "one build, one push: {reported:?}");
    let build = reported[0].strip_suffix("/context").ok_or("a context")?;
    assert!(
        build.starts_with(&format!(
            "build --platform linux/amd64 --build-arg VERSION=1.0.18 --build-arg \
             FRR_IMAGE=quay.io/frrouting/frr:10.4.1 --tag {extension} /"
        )),
        "{build}"
    );
    assert_eq!(reported[1], format!("push {extension}"));

    shop.expect_extension(build)?;

    // One ISO and one installer, of the same version and the same extensions in the same order.
    assert_eq!(shop.builds()?, 2);
    let log = fs::read_to_string(&log)?;
    let extensions = extensions(tree)?;
    for (file, platform) in
        [("nocloud-amd64.iso", "platform: nocloud"), ("installer-amd64.tar", "platform: metal")]
    {
        let printed = printed(&log, file);
        assert_eq!(pulled(&printed), extensions, "{printed:?}");
        assert!(printed.iter().any(|line| line == platform), "{printed:?}");
        // The private one comes last, from the controller.
        let delivered = format!("using OCI image from /layouts/extension-{}...", extensions.len());
        assert!(printed.contains(&delivered), "{printed:?}");
        assert!(printed.contains(&format!("blob {own_layer}")), "{printed:?}");
        assert!(!printed.contains(&format!("blob {other_layer}")), "{printed:?}");
    }
    let leftovers =
        format!("find / -xdev -name {own_layer}; grep -rl '{PASSWORD}' /etc /opt /var/lib");
    assert_eq!(shop.host().root(&["sh", "-c", &leftovers])?.stdout, b"");
    let there = shop.works.proxmox.path("pve03", "resources", "iso", ISO);
    assert_eq!(fs::metadata(there)?.len(), u64::from(IMAGE_MIB) << 20);
    let iso = format!("resources:iso/{ISO}");
    assert_eq!(
        shop.works.output("registry", "talos_image_file_ids")?,
        json!({"pve01": iso, "pve02": iso, "pve03": iso})
    );
    let installer = format!("{}/talos-frr-installer:v1.11.5", shop.registry.host());
    assert_eq!(shop.works.output("images", "installer_image")?, installer);
    shop.works.expect_no_change()?;
    tree.all("artifacts", &["apply", "-no-color"])?.expect_ok();
    assert_eq!(shop.reported(), reported, "it is built once");
    assert_eq!(shop.builds()?, 2);

    shop.expect_image_by_hand()?;

    // The installer of the clusters includes BGP.
    let config = "clusters/cluster-103/config";
    tree.terragrunt(config, &["apply", "-auto-approve", "-no-color"])?.expect_ok();
    let configurations = tree.json(config, &["output", "-json", "machine_configurations"])?;
    let worker = configurations["terrawk01"].as_str().ok_or("a text")?;
    assert!(worker.contains("router bgp 4210103021"), "{worker}");
    assert!(worker.contains(&format!("image: {installer}")), "{worker}");

    // A changed file yields a new extension, and no existing artifact is overwritten.
    let daemons = tree.module("talos-extension/context/daemons");
    let text = fs::read_to_string(&daemons)?;
    fs::write(&daemons, text.replace("bfdd=yes", "bfdd=no"))?;
    tree.terragrunt("artifacts/extension", &["apply", "-auto-approve", "-no-color"])?.expect_ok();
    let newer = shop.works.output("extension", "extension_image")?;
    assert_ne!(newer, extension);
    assert_eq!(shop.reported().len(), 4, "one more build, one more push");
    let plan = || tree.terragrunt("artifacts/images", &["plan", "-no-color"]);
    let refused = plan()?;
    assert_ne!(refused.code, 0, "{refused}");
    refused.expect_output(&format!("{installer} points to"));
    refused.expect_output("a different installer, sha256:");
    for name in ["installer_tag        = ", "iso_name             = "] {
        let file = "common/install-schematic.hcl";
        let text = fs::read_to_string(tree.live(file))?;
        let line = text.lines().find(|line| line.contains(name));
        tree.edit(file, line.ok_or("a name")?, &format!("  {name}null"))?;
    }
    let newer = newer.as_str().ok_or("a reference")?;
    let plan = plan()?;
    plan.expect_ok();
    for words in [newer, "build the installer for metal", "push the image to"] {
        plan.expect_output(words);
    }
    shop.lab.down()?;
    Ok(())
}

/// The official extensions as the tree pins them.
fn extensions(tree: &Tree) -> Result<Vec<String>, Box<dyn Error>> {
    let found = tree.json("artifacts/images", &["render", "--format", "json"])?;
    let pinned = &found["inputs"]["system_extensions"];
    Ok(pinned
        .as_array()
        .ok_or("a list")?
        .iter()
        .filter_map(|image| image.as_str().map(ToOwned::to_owned))
        .collect())
}
