//! Maps each step to the attribute that its diagnostics point to.

use model::Path;

use super::{
    config::{BuilderConfig, Common, Config, CopyConfig, InstallerConfig, ProxmoxConfig},
    desired::{Desired, Source, Tagged},
    step::{Origin, Step},
};

/// The attribute that caused `step`.
pub fn attribute(desired: &Desired, step: &Step) -> Path {
    let is_copy = matches!(desired.source, Source::Copy(_));
    match step {
        Step::FetchImage { .. } if is_copy => CopyConfig::SOURCE.into(),
        Step::EnsureSchematic { .. }
        | Step::ResolveInstallerDigest { .. }
        | Step::FetchImage { origin: Origin::Factory(_) | Origin::Handle, .. } => {
            Config::FACTORY_URL.into()
        }
        Step::FetchImage { origin: Origin::Artifact(_), .. } => Config::ARTIFACT_REPOSITORY.into(),
        Step::FetchImage { origin: Origin::Path(_), .. }
        | Step::WriteLocal { .. }
        | Step::AdoptLocal { .. }
        | Step::RemoveLocal { .. } => Common::LOCAL_FILE.into(),
        Step::Build { .. } => Config::BUILDER.member(BuilderConfig::IMAGER),
        Step::AdoptFile(place)
        | Step::Upload { place, .. }
        | Step::DownloadByNode { place, .. } => {
            storage_attribute(desired, &place.storage, &place.nodes)
        }
        Step::RemoveFile { storage: id, node, .. } => {
            storage_attribute(desired, id, std::slice::from_ref(node))
        }
        Step::PushInstaller { place, .. }
        | Step::CopyInstaller { place, .. }
        | Step::PublishArtifact { place, .. }
        | Step::AdoptTag { place, .. }
        | Step::RestoreTag { place, .. } => repository_attribute(desired, place),
    }
}

/// The `proxmox` block with this storage and one of these nodes, or the first block if none
/// matches.
fn storage_attribute(desired: &Desired, id: &str, nodes: &[String]) -> Path {
    let index = desired.targets.iter().position(|target| {
        target.storage == id && nodes.iter().any(|node| target.nodes.contains(node))
    });
    ProxmoxConfig::path(index.unwrap_or_default(), ProxmoxConfig::STORAGE)
}

fn repository_attribute(desired: &Desired, place: &Tagged) -> Path {
    if desired.artifact.as_ref() == Some(place) {
        Config::ARTIFACT_REPOSITORY.into()
    } else {
        Config::INSTALLER.member(InstallerConfig::REPOSITORY)
    }
}

#[cfg(test)]
mod tests {
    use model::List;

    use super::*;
    use crate::{
        fixture::{World, changed, config, proxmox, read},
        plan,
    };

    #[test]
    fn points_to_the_block_that_lists_the_node() {
        let desired = read(&changed(config(), |config| {
            config.common.proxmox =
                List::from_iter([proxmox("local", &["pve01"]), proxmox("local", &["pve02"])]);
        }));
        let mut world = World::new(&[]);
        world.run(&desired);
        world.files.clear();
        world.cached_image = None;
        let steps = plan(&desired, &world.observe(&desired)).steps;
        let places: Vec<String> =
            steps.iter().map(|step| attribute(&desired, step).dotted()).collect();
        assert_eq!(places, ["factory_url", "proxmox.0.storage", "proxmox.1.storage"], "{steps:?}");
        let removal = Step::RemoveFile {
            storage: "former".to_owned(),
            node: "pve01".to_owned(),
            volume: "iso/x.iso".to_owned(),
            is_shared: false,
        };
        assert_eq!(attribute(&desired, &removal).dotted(), "proxmox.0.storage");
    }
}
