//! Property test with random configurations and faults: an apply that is not blocked leaves an
//! empty plan.

use model::Attr;

use crate::{
    Config, Desired, InstallerConfig, Observed, ObservedTag, Recorded, Step, VolumeKey,
    fixture::{File, World, bytes, config, imager_config, outage, proxmox, push, read},
    plan, status,
};

/// A deterministic random number generator.
struct Rng(u64);

impl Rng {
    fn below(&mut self, end: u64) -> u64 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % end
    }

    fn once_in(&mut self, times: u64) -> bool {
        self.below(times) == 0
    }
}

fn random_config(rng: &mut Rng) -> Config {
    let is_imager = rng.once_in(2);
    let mut config = if is_imager { imager_config() } else { config() };
    config.talos_version = format!("v1.11.{}", rng.below(3)).into();
    config.common.file_name = rng.once_in(4).then(|| "talos.iso".to_owned()).into();
    config.common.overwrite = rng.once_in(2).into();
    config.common.keep_previous = rng.once_in(4).into();
    config.common.proxmox = Attr::Null;
    for (storage, nodes) in
        [("resources", vec!["pve01", "pve02"]), ("local", vec!["pve03", "pve04"])]
    {
        if !rng.once_in(4) {
            let mut block = proxmox(storage, &nodes);
            if rng.once_in(3) {
                block.nodes.known_mut().and_then(Vec::pop);
            }
            if !is_imager && rng.once_in(4) {
                block.transfer = "download".into();
            }
            push(&mut config.common.proxmox, block);
        }
    }
    let has_image = !is_imager || !rng.once_in(8);
    config.common.local_file =
        (has_image && rng.once_in(2)).then(|| format!("/srv/{}.iso", rng.below(2))).into();
    let needs_registry =
        is_imager && config.common.proxmox.is_null() && config.common.local_file.is_null();
    let is_registered = has_image && (needs_registry || !rng.once_in(3));
    config.artifact_repository = is_registered.then(|| "ghcr.io/x/images".to_owned()).into();
    config.installer = (is_imager || rng.once_in(2))
        .then(|| InstallerConfig {
            repository: "ghcr.io/x/installer".into(),
            tag: rng.once_in(4).then(|| "latest".to_owned()).into(),
            platform: Attr::Null,
            overwrite_tag: rng.once_in(2).into(),
        })
        .into();
    if !has_image {
        config.image_format = "none".into();
        config.common.file_name = Attr::Null;
        config.common.proxmox = Attr::Null;
    }
    config
}

fn inject_fault(rng: &mut Rng, world: &mut World, desired: &Desired) {
    let other = ObservedTag { digest: "sha256:other".to_owned(), ..ObservedTag::default() };
    match rng.below(13) {
        0 => world.schematics.clear(),
        1 => world.files.clear(),
        2 => {
            if let Some(file) = world.files.values_mut().next() {
                file.size = 12;
            }
        }
        3 => world.tags.clear(),
        4 => world.tags.values_mut().for_each(|tag| *tag = other.clone()),
        5 => {
            world.tags.clear();
            world.manifests.clear();
        }
        6 => {
            let key = world.key("local", "pve03", &desired.volume());
            let file = File { size: 5, sha256: "other".to_owned() };
            world.files.entry(key).or_insert(file);
        }
        // An interrupted apply: its effects remain, but its record is lost, and sometimes its
        // journal too.
        7 => {
            world.recorded = Recorded::default();
            world.unfinished_uploads.clear();
            if rng.once_in(2) {
                let nodes = world.files.keys().map(|(storage, node, volume)| VolumeKey {
                    storage: storage.clone(),
                    node: node.clone(),
                    volume: volume.clone(),
                });
                world.unfinished_uploads = nodes.collect();
            }
        }
        8 => world.rebuilds += 1,
        9 => world.local.clear(),
        10 => {
            world.local.insert("/srv/0.iso".to_owned(), bytes("another file"));
        }
        _ => {}
    }
    world.factory_is_down = rng.once_in(12);
    world.registry_is_down = rng.once_in(12);
    world.down.clear();
    if rng.once_in(8) {
        world.down.insert("pve03".to_owned());
    }
}

/// Asserts that every destination has the build that the outputs report.
fn assert_one_build(seed: u64, desired: &Desired, world: &World) {
    let Some(bytes) = world.observe(desired).bytes(desired) else {
        return;
    };
    if !desired.has_image() {
        return;
    }
    for target in &desired.targets {
        for node in &target.nodes {
            let key = world.key(&target.storage, node, &desired.volume());
            let file = &world.files[&key];
            assert_eq!(file.sha256, bytes.sha256, "seed {seed}: {key:?}");
        }
    }
    if let Some(file) = desired.local_file.as_ref().and_then(|path| world.local.get(path)) {
        assert_eq!(*file, bytes, "seed {seed}");
    }
    if let Some(place) = &desired.artifact {
        let tag = &world.tags[&place.to_string()];
        assert_eq!(tag.sha256.as_ref(), Some(&bytes.sha256), "seed {seed}");
    }
}

#[test]
fn random_changes_and_faults_converge() {
    let mut ready = 0;
    let mut refused = 0;
    for seed in 0..300 {
        let mut rng = Rng(seed);
        let shared: &[&str] = if rng.once_in(2) { &["resources"] } else { &[] };
        let mut world = World::new(shared);
        let mut desired = read(&random_config(&mut rng));
        for _ in 0..8 {
            if rng.once_in(2) {
                desired = read(&random_config(&mut rng));
            }
            inject_fault(&mut rng, &mut world, &desired);
            let before = world.clone();
            let needs_new_plan =
                |log: &str| log.ends_with("other bytes") || log.ends_with("the facts changed");
            if needs_new_plan(&world.run(&desired)) {
                // The next plan covers the new build.
                let log = world.run(&desired);
                assert!(!needs_new_plan(&log), "seed {seed}: {log}");
            }
            let observed = world.observe(&desired);
            let now = plan(&desired, &observed);
            let (failing, left): (Vec<_>, Vec<_>) =
                now.steps.iter().partition(|step| world.fails(step));
            // Removals wait for the other steps.
            let is_old = |step: &&&Step| {
                matches!(step, Step::RemoveFile { .. } | Step::RemoveLocal { .. })
                    && !failing.is_empty()
            };
            let left = left.iter().filter(|step| !is_old(step)).count();
            assert_eq!(left, 0, "seed {seed}: {:?}", now.steps);
            if now.blocked().is_empty()
                && outage(&desired, &observed).next().is_none()
                && failing.is_empty()
            {
                assert_eq!(status(&desired, &observed), "ready", "seed {seed}");
                assert_one_build(seed, &desired, &world);
                ready += 1;
            } else {
                refused += 1;
            }
            // The stored observation gives the same plan.
            let stored = Observed::load(&observed.store());
            let stored = stored.ok().flatten().unwrap_or_default();
            assert_eq!(plan(&desired, &stored), now, "seed {seed}");
            // An image that is in the registry is never rebuilt.
            let had_artifact = desired.artifact.as_ref().is_some_and(|place| {
                let tag = before.tags.get(&place.to_string());
                tag.is_some_and(|tag| tag.content.as_ref() == Some(&desired.content()))
            });
            if had_artifact {
                assert!(!world.log.contains(&"build the ISO for nocloud".to_owned()));
            }
        }
    }
    assert!(ready > 1000 && refused > 100, "{ready} {refused}");
}
