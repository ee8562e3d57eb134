//! Test configurations, and an in-memory model on which steps take effect.

use std::collections::{BTreeMap, BTreeSet};

use formats::digest::sha256;
use model::{Attr, List, Problem, Problems};
use planning::fact::Fact;

use super::{
    Absent, BuilderConfig, Bytes, Common, Config, CopyConfig, Desired, FactoryInputs, Handle,
    ImagerOutput, InstallerConfig, Observed, ObservedLocalFile, ObservedStorage, ObservedTag,
    Origin, ProxmoxConfig, Recorded, Source, Step, StepOutcome, VolumeKey, drift,
    findings::findings, first_unapproved_step, plan, queries, schematic_at, status, tags, wave,
};

pub(super) fn proxmox(storage: &str, nodes: &[&str]) -> ProxmoxConfig {
    ProxmoxConfig {
        storage: storage.into(),
        nodes: nodes.iter().copied().collect(),
        transfer: Attr::Null,
    }
}

pub(super) fn changed(mut config: Config, change: impl FnOnce(&mut Config)) -> Config {
    change(&mut config);
    config
}

/// The `proxmox` block at `index`.
pub(super) fn target(common: &mut Common, index: usize) -> &mut ProxmoxConfig {
    let blocks = common.proxmox.known_mut().expect("proxmox blocks");
    blocks[index].known_mut().expect("a known block")
}

pub(super) fn push<T: Clone>(list: &mut List<T>, element: T) {
    *list = list.to_vec().into_iter().chain([element]).collect();
}

/// A factory ISO on three nodes.
pub(super) fn config() -> Config {
    Config {
        talos_version: "v1.11.5".into(),
        extensions: List::from_iter(["siderolabs/qemu-guest-agent"]),
        common: Common {
            proxmox: List::from_iter([proxmox("resources", &["pve01", "pve02", "pve03"])]),
            keep_previous: false.into(),
            ..Common::default()
        },
        ..Config::default()
    }
}

/// An ISO and an installer from the imager, both in a registry. The ISO is also on one node.
pub(super) fn imager_config() -> Config {
    Config {
        talos_version: "v1.11.5".into(),
        mode: "imager".into(),
        extension_images: List::from_iter([
            "registry.example.org/infra/talos-frr-extension:v1.0.18",
        ]),
        builder: Attr::Known(BuilderConfig {
            host: "10.0.0.5".into(),
            ..BuilderConfig::default()
        }),
        artifact_repository: "registry.example.org/infra/talos-images".into(),
        installer: Attr::Known(InstallerConfig {
            repository: "registry.example.org/infra/talos-frr-installer".into(),
            ..InstallerConfig::default()
        }),
        common: Common {
            proxmox: List::from_iter([proxmox("local", &["pve01"])]),
            keep_previous: false.into(),
            ..Common::default()
        },
        ..Config::default()
    }
}

/// A configuration's diagnostics, one per line: `E` or `W`, attribute, summary and detail.
pub(super) fn problems(config: &Config) -> String {
    let mut problems = Problems::default();
    let desired = Desired::read(config, &FactoryInputs::default(), &mut problems);
    assert_eq!(desired.is_none(), problems.has_errors(), "{problems:?}");
    lines(&problems.0)
}

pub(super) fn lines(problems: &[Problem]) -> String {
    let lines: Vec<String> = problems
        .iter()
        .map(|problem| {
            format!(
                "{} {}: {}: {}",
                if problem.is_error() { 'E' } else { 'W' },
                problem.path.dotted(),
                problem.summary,
                problem.detail()
            )
        })
        .collect();
    lines.join("\n")
}

pub(super) fn read(config: &Config) -> Desired {
    let mut problems = Problems::default();
    Desired::read(config, &FactoryInputs::default(), &mut problems)
        .unwrap_or_else(|| panic!("{}", lines(&problems.0)))
}

/// The `image` output of the artifact in `world`.
pub(super) fn handle(desired: &Desired, world: &World) -> Handle {
    let bytes = world.observe(desired).bytes(desired);
    Handle {
        artifact_id: desired.artifact_id().into(),
        talos_version: desired.variant.version.to_string().into(),
        kubernetes_version: Attr::Null,
        platform: desired.variant.platform.clone().into(),
        architecture: desired.variant.architecture.to_string().into(),
        format: desired.format.to_string().into(),
        file_name: desired.file_name.clone().into(),
        url: desired.image_url().into(),
        path: desired.local_file.clone().into(),
        sha256: bytes.as_ref().map(|bytes| bytes.sha256.clone()).into(),
        size_bytes: bytes
            .and_then(|bytes| i64::try_from(bytes.size_bytes).ok())
            .into(),
        installer_image: desired.installer_image().into(),
        ..Handle::default()
    }
}

pub(super) fn copy_config(source: Handle) -> CopyConfig {
    CopyConfig {
        source: source.into(),
        common: Common {
            proxmox: List::from_iter([proxmox("local", &["pve04"])]),
            keep_previous: false.into(),
            ..Common::default()
        },
        ..CopyConfig::default()
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct File {
    pub(super) size: u64,
    pub(super) sha256: String,
}

/// A model of the factory, the storages, the registry and the local machine.
#[derive(Clone, Debug, Default)]
pub(super) struct World {
    /// The schematics that the factory has.
    pub(super) schematics: BTreeSet<String>,
    pub(super) factory_is_down: bool,
    /// Storages that all nodes share.
    pub(super) shared: BTreeSet<String>,
    /// Unreachable nodes.
    pub(super) down: BTreeSet<String>,
    /// Storages and nodes that the cluster does not have.
    pub(super) absent: BTreeSet<String>,
    /// Uploads that an interrupted run recorded.
    pub(super) unfinished_uploads: BTreeSet<VolumeKey>,
    /// Files by storage, node (empty for shared ones) and volume.
    pub(super) files: BTreeMap<(String, String, String), File>,
    pub(super) content: Vec<String>,
    pub(super) available: Option<u64>,
    pub(super) tags: BTreeMap<String, ObservedTag>,
    pub(super) registry_is_down: bool,
    /// Manifests by `REPOSITORY@DIGEST`.
    pub(super) manifests: BTreeMap<String, ObservedTag>,
    /// Files on this machine by path.
    pub(super) local: BTreeMap<String, Bytes>,
    /// How often the factory lost its build cache. Each rebuild has different bytes.
    pub(super) rebuilds: u64,
    /// The number of imager runs. Each build has different bytes.
    pub(super) builds: u64,
    pub(super) cached_image: Option<Bytes>,
    pub(super) cached_installer: Option<String>,
    pub(super) recorded: Recorded,
    /// The executed steps, in order.
    pub(super) log: Vec<String>,
}

pub(super) fn bytes(text: &str) -> Bytes {
    Bytes {
        sha256: sha256(text.as_bytes()),
        // Each content gets a distinct size, so that the size identifies it.
        size_bytes: sha256(text.as_bytes())
            .bytes()
            .take(8)
            .fold(1000, |size, letter| size * 16 + u64::from(letter % 16)),
    }
}

/// Digest of the factory's installer under a reference.
fn installer_of(reference: &str) -> String {
    format!("sha256:{}", sha256(reference.as_bytes()))
}

const DOWN: &str = "connection refused";

impl World {
    pub(super) fn new(shared: &[&str]) -> Self {
        Self {
            shared: shared.iter().map(|storage| (*storage).to_owned()).collect(),
            content: vec!["iso".to_owned(), "import".to_owned()],
            ..Self::default()
        }
    }

    pub(super) fn key(&self, storage: &str, node: &str, volume: &str) -> (String, String, String) {
        let node = if self.shared.contains(storage) {
            ""
        } else {
            node
        };
        (storage.to_owned(), node.to_owned(), volume.to_owned())
    }

    fn storage(&self, storage: &str, node: &str) -> Fact<ObservedStorage> {
        if self.down.contains(node) {
            return Fact::Unknown(DOWN.to_owned());
        }
        let absent = if self.absent.contains(node) {
            Some(Absent::Node)
        } else {
            self.absent.contains(storage).then_some(Absent::Storage)
        };
        if absent.is_some() {
            return Fact::Known(ObservedStorage {
                absent,
                ..ObservedStorage::default()
            });
        }
        let (_, node, _) = self.key(storage, node, "");
        let files = self.files.iter();
        let files = files.filter(|((at, on, _), _)| at == storage && *on == node);
        Fact::Known(ObservedStorage {
            absent: None,
            is_shared: self.shared.contains(storage),
            kind: "dir".to_owned(),
            content: self.content.clone(),
            available_bytes: self.available,
            files: files
                .map(|((_, _, volume), file)| (volume.clone(), file.size))
                .collect(),
        })
    }

    /// Observes everything that the planner queries.
    pub(super) fn observe(&self, desired: &Desired) -> Observed {
        let mut observed = Observed {
            recorded: self.recorded.clone(),
            unfinished_uploads: self.unfinished_uploads.clone(),
            cached_image: self.cached_image.as_ref().map(|image| image.sha256.clone()),
            cached_installer: self.cached_installer.clone(),
            ..Observed::default()
        };
        if let Source::Factory { url, id, .. } = &desired.source {
            let fact = if self.factory_is_down {
                Fact::Unknown(DOWN.to_owned())
            } else {
                Fact::Known(self.schematics.contains(&schematic_at(url, id)))
            };
            observed.schematics.insert(schematic_at(url, id), fact);
        }
        for query in queries(desired, &observed) {
            let fact = self.storage(&query.storage, &query.node);
            let nodes = observed.storages.entry(query.storage).or_default();
            nodes.insert(query.node, fact);
        }
        for place in tags(desired) {
            let fact = if self.registry_is_down {
                Fact::Unknown(DOWN.to_owned())
            } else {
                Fact::Known(self.tags.get(&place.to_string()).cloned())
            };
            observed.tags.insert(place.to_string(), fact);
        }
        if !self.registry_is_down {
            observed.existing_manifests = self.manifests.keys().cloned().collect();
        }
        let recorded = self.recorded.local.iter().map(|local| &local.path);
        let configured = desired.local_file.iter().chain(desired.only_source_path());
        for path in configured.chain(recorded) {
            let actual = self.local.get(path).map(|file| ObservedLocalFile {
                size_bytes: file.size_bytes,
                sha256: Some(file.sha256.clone()),
                ..ObservedLocalFile::default()
            });
            observed.local.insert(path.clone(), Fact::Known(actual));
        }
        observed
    }

    fn write(&mut self, key: (String, String, String), bytes: &Bytes) {
        let file = File {
            size: bytes.size_bytes,
            sha256: bytes.sha256.clone(),
        };
        self.files.insert(key, file);
    }

    /// Whether the remote side rejects the step after a comparison that a plan cannot do: an
    /// existing file has a different checksum, or the tag points to a different image.
    pub(super) fn fails(&self, step: &Step) -> bool {
        match step {
            Step::DownloadByNode {
                place,
                replaces: false,
            } => {
                let key = self.key(&place.storage, &place.nodes[0], &place.volume);
                let file = self.files.get(&key);
                file.zip(place.bytes.as_ref())
                    .is_some_and(|(file, bytes)| file.sha256 != bytes.sha256)
            }
            Step::CopyInstaller {
                from,
                place,
                replaces: false,
            } => {
                let tag = self.tags.get(&place.to_string());
                tag.is_some_and(|tag| tag.digest != installer_of(from))
            }
            _ => false,
        }
    }

    /// The bytes that the factory serves at `url`.
    pub(super) fn serve(&self, url: &str) -> Bytes {
        match self.rebuilds {
            0 => bytes(url),
            rebuilds => bytes(&format!("{url} {rebuilds}")),
        }
    }

    /// Whether the fetch returns a different build than the destinations have. That build is not
    /// written, but it becomes the expected one.
    fn is_other_build(&mut self, desired: &Desired, step: &Step) -> bool {
        let expected = self.observe(desired).bytes(desired);
        let before = self.recorded.clone();
        self.apply(desired, step);
        let got = self.recorded.image.clone();
        let is_other = expected
            .zip(got.filter(|got| got.content == desired.content()))
            .is_some_and(|(expected, got)| expected.sha256 != got.bytes.sha256);
        if is_other && matches!(desired.source, Source::Copy(_)) {
            self.recorded = before;
        }
        is_other
    }

    /// Executes one step.
    pub(super) fn apply(&mut self, desired: &Desired, step: &Step) {
        self.log.push(step.to_string());
        let mut done = StepOutcome {
            is_changed: true,
            ..StepOutcome::default()
        };
        match step {
            Step::EnsureSchematic { factory, id } => {
                assert!(!self.factory_is_down);
                self.schematics.insert(format!("{id} at {factory}"));
            }
            Step::FetchImage {
                origin,
                keeps_bytes,
            } => {
                let found = match origin {
                    Origin::Factory(url) => self.serve(url),
                    Origin::Path(path) => self.local[path].clone(),
                    Origin::Handle => {
                        let Source::Copy(handle) = &desired.source else {
                            panic!("no copy")
                        };
                        self.serve(handle.url.as_deref().expect("a URL"))
                    }
                    Origin::Artifact(reference) => {
                        let actual = &self.manifests[reference];
                        Bytes {
                            sha256: actual.sha256.clone().expect("an artifact"),
                            size_bytes: actual.size_bytes.expect("an artifact"),
                        }
                    }
                };
                if *keeps_bytes {
                    self.cached_image = Some(found.clone());
                }
                done.bytes = Some(found);
            }
            Step::Build { output, .. } => {
                self.builds += 1;
                if *output == ImagerOutput::Installer {
                    self.cached_installer = desired.installer_content();
                } else {
                    let built = bytes(&format!("{} {}", desired.content(), self.builds));
                    self.cached_image = Some(built.clone());
                    done.bytes = Some(built);
                }
            }
            Step::AdoptFile(place) => {
                let file = &self.files[&self.key(&place.storage, &place.nodes[0], &place.volume)];
                assert_eq!(
                    Some(file.size),
                    place.bytes.as_ref().map(|bytes| bytes.size_bytes)
                );
                done.is_changed = self.unfinished_uploads.iter().any(|unfinished_uploads| {
                    unfinished_uploads.storage == place.storage
                        && unfinished_uploads.volume == place.volume
                });
            }
            Step::Upload { place, replaces } => {
                assert_eq!(self.cached_image, place.bytes);
                assert!(place.is_shared || place.nodes.len() == 1);
                let key = self.key(&place.storage, &place.nodes[0], &place.volume);
                assert_eq!(self.files.contains_key(&key), *replaces, "{step}");
                let image = self.cached_image.clone().expect("an image");
                self.write(key, &image);
            }
            Step::DownloadByNode { place, replaces } => {
                let image = place.bytes.clone().expect("a checksum");
                let key = self.key(&place.storage, &place.nodes[0], &place.volume);
                match self.files.get(&key) {
                    Some(file) if !replaces => {
                        assert_eq!(file.sha256, image.sha256, "checksum mismatch");
                        done.is_changed = false;
                    }
                    _ => self.write(key, &image),
                }
            }
            Step::PushInstaller { place, .. } => {
                assert_eq!(self.cached_installer, desired.installer_content());
                let digest = format!(
                    "sha256:{}",
                    sha256(format!("installer {}", self.builds).as_bytes())
                );
                let content = desired.installer_content();
                done.digest =
                    Some(self.push(place.to_string(), &place.repository, digest, content, None));
            }
            Step::CopyInstaller { from, place, .. } => {
                assert!(!self.fails(step));
                let digest = installer_of(from);
                let known = self.tags.get(&place.to_string());
                done.is_changed = known.is_none_or(|tag| tag.digest != digest);
                let tag = place.to_string();
                done.digest = Some(self.push(tag, &place.repository, digest, None, None));
            }
            Step::ResolveInstallerDigest { from } => {
                assert!(!self.factory_is_down);
                done.digest = Some(installer_of(from));
            }
            Step::PublishArtifact { place, .. } => {
                let image = self.cached_image.clone().expect("an image");
                let digest = format!("sha256:{}", sha256(image.sha256.as_bytes()));
                let content = Some(desired.content());
                let tag = place.to_string();
                done.digest = Some(self.push(tag, &place.repository, digest, content, Some(image)));
            }
            Step::AdoptTag { place, digest } => {
                let actual = &self.tags[&place.to_string()];
                assert_eq!(actual.digest, *digest);
                done.bytes = self.observe(desired).bytes(desired);
                if let (Some(sha256), Some(bytes)) = (&actual.sha256, &done.bytes) {
                    assert_eq!(*sha256, bytes.sha256, "never another build");
                }
                done.is_changed = false;
            }
            Step::RestoreTag { place, digest } => {
                let manifest = self.manifests[&format!("{}@{digest}", place.repository)].clone();
                self.tags.insert(place.to_string(), manifest);
            }
            Step::WriteLocal { path } => {
                assert_eq!(self.cached_image, self.observe(desired).bytes(desired));
                let is_owned = self
                    .recorded
                    .local(path)
                    .is_some_and(|local| local.is_owned);
                let image = self.cached_image.clone().expect("an image");
                let replaced = self.local.insert(path.clone(), image);
                assert!(
                    replaced.is_none() || is_owned || desired.overwrite,
                    "{step}"
                );
                done.bytes.clone_from(&self.cached_image);
            }
            Step::AdoptLocal { path } => {
                done.bytes = self.observe(desired).bytes(desired);
                assert_eq!(done.bytes.as_ref(), Some(&self.local[path]));
                done.is_changed = false;
            }
            Step::RemoveLocal { path } => {
                assert!(
                    self.recorded
                        .local(path)
                        .is_some_and(|local| local.is_owned)
                );
                assert!(self.local.remove(path).is_some(), "{step}");
            }
            Step::RemoveFile {
                storage,
                node,
                volume,
                ..
            } => {
                assert!(
                    self.recorded
                        .file(storage, node, volume)
                        .is_some_and(|file| file.is_owned)
                );
                let key = self.key(storage, node, volume);
                assert!(self.files.remove(&key).is_some(), "{step}");
            }
        }
        self.recorded.record(desired, step, &done);
    }

    fn push(
        &mut self,
        tag: String,
        repository: &str,
        digest: String,
        content: Option<String>,
        image: Option<Bytes>,
    ) -> String {
        let actual = ObservedTag {
            digest: digest.clone(),
            content,
            sha256: image.as_ref().map(|image| image.sha256.clone()),
            size_bytes: image.map(|image| image.size_bytes),
        };
        self.manifests
            .insert(format!("{repository}@{digest}"), actual.clone());
        self.tags.insert(tag, actual);
        digest
    }

    /// Applies until no step is left, and returns the log.
    pub(super) fn run(&mut self, desired: &Desired) -> String {
        self.log.clear();
        // Each run starts with an empty cache.
        self.cached_image = None;
        self.cached_installer = None;
        let mut previous = Vec::new();
        let planned = plan(desired, &self.observe(desired));
        for _ in 0..10 {
            let actual = self.observe(desired);
            let mut steps = plan(desired, &actual).steps;
            steps.retain(|step| !self.fails(step));
            let now = wave(&steps);
            if planned.blocked().is_empty()
                && let Some(unapproved) =
                    first_unapproved_step(desired, &actual, &planned.steps, &steps)
            {
                let has_built = self.log.iter().any(|done| done.starts_with("build "));
                assert!(has_built, "{unapproved}, of {:?}", planned.steps);
                self.log.push("the facts changed".to_owned());
                return self.log.join("\n");
            }
            assert!(now.is_empty() || now != previous, "stuck at {now:?}");
            if now.is_empty() {
                let actual = self.observe(desired);
                self.recorded.reconcile(desired, &actual);
                return self.log.join("\n");
            }
            for step in &now {
                if !matches!(step, Step::FetchImage { .. }) {
                    self.apply(desired, step);
                } else if self.is_other_build(desired, step) {
                    self.log.push("other bytes".to_owned());
                    return self.log.join("\n");
                }
            }
            previous = now;
        }
        panic!("no end: {}", self.log.join("\n"));
    }

    /// Renders the drift, steps, diagnostics and status of a plan, one per line.
    pub(super) fn describe(&self, desired: &Desired) -> String {
        // Each run starts with an empty cache.
        let observed = Observed {
            cached_image: None,
            cached_installer: None,
            ..self.observe(desired)
        };
        assert_eq!(
            Observed::load(&observed.store()),
            Ok(Some(observed.clone()))
        );
        describe(desired, &observed)
    }
}

/// The outages that do not block the apply.
pub(super) fn outage(desired: &Desired, observed: &Observed) -> impl Iterator<Item = String> {
    let found = findings(desired, observed).into_iter();
    found.filter_map(|finding| finding.outage)
}

pub(super) fn describe(desired: &Desired, observed: &Observed) -> String {
    let found = plan(desired, observed);
    assert_eq!(found, plan(desired, observed));
    let mut lines: Vec<String> = drift(desired, observed)
        .into_iter()
        .map(|sentence| format!("drift: {sentence}"))
        .collect();
    lines.extend(found.steps.iter().map(ToString::to_string));
    lines.extend(
        found
            .waits
            .iter()
            .map(|wait| format!("waits: {}", wait.reason)),
    );
    lines.extend(outage(desired, observed).map(|it| format!("unreachable: {it}")));
    for problem in found.refusals.iter().chain(&found.warnings) {
        let kind = if problem.is_error() {
            "refused"
        } else {
            "warned"
        };
        lines.push(format!(
            "{kind} at {}: {}",
            problem.path.dotted(),
            problem.summary
        ));
    }
    lines.push(format!("status: {}", status(desired, observed)));
    lines.join("\n")
}
