//! Maps each step to the attribute that its diagnostics point to.

use model::Path;

use super::{
    desired::{Desired, Source, Tagged},
    step::{Origin, Step},
};

/// The attribute that caused `step`.
pub fn attribute(desired: &Desired, step: &Step) -> Path {
    let is_copy = matches!(desired.source, Source::Copy(_));
    match step {
        Step::FetchImage { .. } if is_copy => at(&["source"]),
        Step::EnsureSchematic { .. }
        | Step::ResolveInstallerDigest { .. }
        | Step::FetchImage {
            origin: Origin::Factory(_) | Origin::Handle,
            ..
        } => at(&["factory_url"]),
        Step::FetchImage {
            origin: Origin::Artifact(_),
            ..
        } => at(&["artifact_repository"]),
        Step::FetchImage {
            origin: Origin::Path(_),
            ..
        }
        | Step::WriteLocal { .. }
        | Step::AdoptLocal { .. }
        | Step::RemoveLocal { .. } => at(&["local_file"]),
        Step::Build { .. } => at(&["builder", "imager"]),
        Step::AdoptFile(place)
        | Step::Upload { place, .. }
        | Step::DownloadByNode { place, .. } => storage(desired, &place.storage, &place.nodes),
        Step::RemoveFile {
            storage: id, node, ..
        } => storage(desired, id, std::slice::from_ref(node)),
        Step::PushInstaller { place, .. }
        | Step::CopyInstaller { place, .. }
        | Step::PublishArtifact { place, .. }
        | Step::AdoptTag { place, .. }
        | Step::RestoreTag { place, .. } => repository(desired, place),
    }
}

/// The `proxmox` block with this storage and one of these nodes, or the first block if none
/// matches.
fn storage(desired: &Desired, id: &str, nodes: &[String]) -> Path {
    let index = desired.targets.iter().position(|target| {
        target.storage == id && nodes.iter().any(|node| target.nodes.contains(node))
    });
    at(&["proxmox", &index.unwrap_or_default().to_string(), "storage"])
}

fn repository(desired: &Desired, place: &Tagged) -> Path {
    if desired.artifact.as_ref() == Some(place) {
        at(&["artifact_repository"])
    } else {
        at(&["installer", "repository"])
    }
}

fn at(parts: &[&str]) -> Path {
    parts.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        config::Config,
        fixture::{World, config, proxmox, read},
        plan,
    };

    #[test]
    fn points_to_the_block_that_lists_the_node() {
        let desired = read(&Config {
            proxmox: vec![proxmox("local", &["pve01"]), proxmox("local", &["pve02"])],
            ..config()
        });
        let mut world = World::new(&[]);
        world.run(&desired);
        world.files.clear();
        world.cached_image = None;
        let steps = plan(&desired, &world.observe(&desired)).steps;
        let places: Vec<String> = steps
            .iter()
            .map(|step| attribute(&desired, step).dotted())
            .collect();
        assert_eq!(
            places,
            ["factory_url", "proxmox.0.storage", "proxmox.1.storage"],
            "{steps:?}"
        );
        let removal = Step::RemoveFile {
            storage: "former".to_owned(),
            node: "pve01".to_owned(),
            volume: "iso/x.iso".to_owned(),
            is_shared: false,
        };
        assert_eq!(attribute(&desired, &removal).dotted(), "proxmox.0.storage");
    }
}
