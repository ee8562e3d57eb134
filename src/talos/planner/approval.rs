//! Checks that an apply takes only the steps of the plan that the user approved.

use super::{
    desired::{Desired, Tagged},
    observed::Observed,
    step::{FilePlace, Step},
};

/// Returns the first of `steps` that `approved` does not cover. `observed` is the observation
/// that `steps` were planned from.
///
/// Facts that the plan did not have, such as a storage that was not yet observed, may narrow or
/// split a step. They may widen it only if the configuration allows that. Preparatory steps touch
/// no user data and need no approval.
pub fn first_unapproved_step<'a>(
    desired: &Desired,
    observed: &Observed,
    approved: &[Step],
    steps: &'a [Step],
) -> Option<&'a Step> {
    let approval = Approved { desired, observed, steps: approved };
    // A rebuilt image is pushed to the registry even if the steps after that are not approved.
    let is_publish = |step: &&Step| matches!(step, Step::PublishArtifact { .. });
    let last = steps.iter().find(is_publish).map_or(u8::MAX, Step::stage);
    let mut steps = steps.iter().filter(|step| step.stage() <= last);
    steps.find(|step| !approval.covers(step))
}

/// The steps that the user saw in the plan.
struct Approved<'a> {
    desired: &'a Desired,
    observed: &'a Observed,
    steps: &'a [Step],
}

impl Approved<'_> {
    fn any(&self, covers: impl Fn(&Step) -> bool) -> bool {
        self.steps.iter().any(covers)
    }

    fn covers(&self, step: &Step) -> bool {
        match step {
            Step::EnsureSchematic { .. }
            | Step::FetchImage { .. }
            | Step::ResolveInstallerDigest { .. } => true,
            Step::Build { .. } | Step::WriteLocal { .. } | Step::RemoveLocal { .. } => {
                self.any(|known| known == step)
            }
            Step::AdoptLocal { path } => self.any(|known| {
                known == step || matches!(known, Step::WriteLocal { path: to } if to == path)
            }),
            Step::AdoptFile(place) => self.covers_file(place, |_| true),
            Step::Upload { place, replaces } | Step::DownloadByNode { place, replaces } => {
                // Only an apply can find out whether a file from an interrupted run is complete.
                let is_unfinished = self.observed.unfinished_uploads.contains(&place.key());
                let may_replace = self.desired.overwrite || is_unfinished;
                self.covers_file(place, |known| match known {
                    Step::Upload { replaces: planned_replaces, .. }
                    | Step::DownloadByNode { replaces: planned_replaces, .. } => {
                        !replaces || *planned_replaces || may_replace
                    }
                    _ => is_unfinished,
                })
            }
            Step::AdoptTag { place, .. } => self.any(|known| tag_of(known) == Some(place)),
            Step::RestoreTag { place, .. } => self.any(|known| {
                let is_planned = matches!(known, Step::RestoreTag { .. }) || overwrites_tag(known);
                is_planned && tag_of(known) == Some(place)
            }),
            Step::PushInstaller { place, replaces }
            | Step::CopyInstaller { place, replaces, .. }
            | Step::PublishArtifact { place, replaces } => self.any(|known| {
                let is_written = !matches!(known, Step::AdoptTag { .. } | Step::RestoreTag { .. });
                let may_move = !replaces || overwrites_tag(known) || self.may_overwrite_tag(place);
                tag_of(known) == Some(place) && is_written && may_move
            }),
            Step::RemoveFile { storage, node, volume, is_shared } => self.any(|known| {
                matches!(
                    known,
                    Step::RemoveFile {
                        storage: planned_storage,
                        node: planned_node,
                        volume: planned_volume,
                        is_shared: planned_is_shared,
                    } if planned_storage == storage
                        && planned_volume == volume
                        && planned_is_shared == is_shared
                        && (*is_shared || planned_node == node)
                )
            }),
        }
    }

    /// Whether the plan lists every node that receives the file, in a step that `allows` accepts.
    fn covers_file(&self, place: &FilePlace, allows: impl Fn(&Step) -> bool) -> bool {
        let is_planned = |node: &String| {
            self.any(|known| {
                let (Step::AdoptFile(at)
                | Step::Upload { place: at, .. }
                | Step::DownloadByNode { place: at, .. }) = known
                else {
                    return false;
                };
                let is_same = at.storage == place.storage && at.volume == place.volume;
                is_same && at.nodes.contains(node) && allows(known)
            })
        };
        if place.is_shared {
            // There is only one file, and any node can write it.
            place.nodes.iter().any(is_planned)
        } else {
            place.nodes.iter().all(is_planned)
        }
    }

    /// Whether the configuration allows this tag to be overwritten.
    fn may_overwrite_tag(&self, place: &Tagged) -> bool {
        let installer = self.desired.installer.as_ref();
        installer.is_some_and(|expected| expected.place == *place && expected.overwrite_tag)
    }
}

/// The tag that a step creates or adopts.
fn tag_of(step: &Step) -> Option<&Tagged> {
    match step {
        Step::PushInstaller { place, .. }
        | Step::CopyInstaller { place, .. }
        | Step::PublishArtifact { place, .. }
        | Step::AdoptTag { place, .. }
        | Step::RestoreTag { place, .. } => Some(place),
        _ => None,
    }
}

/// Whether a step overwrites a tag that points to other content.
fn overwrites_tag(step: &Step) -> bool {
    matches!(
        step,
        Step::PushInstaller { replaces: true, .. }
            | Step::CopyInstaller { replaces: true, .. }
            | Step::PublishArtifact { replaces: true, .. }
    )
}

#[cfg(test)]
mod tests {
    use model::{Attr, List};

    use crate::{
        Config, Desired, InstallerConfig, Observed, first_unapproved_step,
        fixture::{World, changed, config, proxmox, push, read, target},
        plan,
    };

    fn applied(config: &Config, shared: &[&str]) -> World {
        let mut world = World::new(shared);
        world.run(&read(config));
        world
    }

    /// The first step that is needed now but was not in the plan for `before`.
    fn unapproved(desired: &Desired, before: &Observed, world: &World) -> Option<String> {
        let approved = plan(desired, before).steps;
        let observed = world.observe(desired);
        let steps = plan(desired, &observed).steps;
        first_unapproved_step(desired, &observed, &approved, &steps).map(ToString::to_string)
    }

    #[test]
    fn rejects_upload_of_a_file_deleted_since_the_plan() {
        let mut world = applied(&config(), &[]);
        let before = world.observe(&read(&config()));
        let mut fewer = config();
        target(&mut fewer.common, 0).nodes.known_mut().and_then(Vec::pop);
        let fewer = read(&fewer);
        assert_eq!(unapproved(&fewer, &before, &world), None);
        world.files.retain(|(_, node, _), _| node != "pve01");
        let step_text = unapproved(&fewer, &before, &world).expect("an upload");
        assert!(step_text.starts_with("upload resources:iso/"), "{step_text}");
        assert!(step_text.ends_with(" on pve01"), "{step_text}");
    }

    #[test]
    fn rejects_overwriting_a_file_created_since_the_plan() {
        let mut world = applied(&config(), &[]);
        let desired = read(&config());
        let files = world.files.clone();
        world.files.clear();
        let before = world.observe(&desired);
        world.files = files;
        assert_eq!(unapproved(&desired, &before, &world), None, "fewer steps need no approval");
        world.files.values_mut().for_each(|file| file.size = 3);
        let step_text = unapproved(&desired, &before, &world).expect("a replacement");
        assert!(step_text.ends_with("replacing the existing one"), "{step_text}");
        let overwriting = read(&changed(config(), |config| {
            config.common.overwrite = true.into();
        }));
        assert_eq!(unapproved(&overwriting, &before, &world), None);
    }

    #[test]
    fn plan_covers_storages_that_were_not_observed() {
        for shared in [&["local"][..], &[]] {
            let world = applied(&config(), shared);
            let before = world.observe(&read(&config()));
            let mut more = config();
            push(&mut more.common.proxmox, proxmox("local", &["pve04", "pve05"]));
            assert_eq!(unapproved(&read(&more), &before, &world), None);
        }
    }

    #[test]
    fn rejects_a_removal_that_was_not_planned() {
        let mut world = applied(&config(), &["resources"]);
        let mut moved = config();
        moved.common.proxmox = List::from_iter([proxmox("local", &["pve01"])]);
        let moved = read(&moved);
        world.down = ["pve01", "pve02", "pve03"].map(str::to_owned).into();
        let mut before = world.observe(&moved);
        before.storages.remove("local");
        world.down.clear();
        let step_text = unapproved(&moved, &before, &world).expect("a removal");
        assert!(step_text.starts_with("remove resources:iso/"), "{step_text}");
    }

    #[test]
    fn rejects_restoring_a_tag_changed_since_the_plan() {
        let installed = Config {
            installer: Attr::Known(InstallerConfig {
                repository: "ghcr.io/x/installer".into(),
                ..InstallerConfig::default()
            }),
            ..config()
        };
        let desired = read(&installed);
        let mut world = applied(&installed, &["resources"]);
        let before = world.observe(&desired);
        assert_eq!(unapproved(&desired, &before, &world), None);
        world.tags.clear();
        let step_text = unapproved(&desired, &before, &world).expect("a tag");
        assert!(step_text.starts_with("restore tag ghcr.io/x/installer:"), "{step_text}");
    }
}
