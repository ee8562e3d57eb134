//! Destroy, which removes only the files that the resource wrote.

use model::{Diagnostic, Diagnostics, Path};
use planning::{config::timeouts::Operation, fact::Fact};
use runtime::{
    diagnostics::{self, sentence},
    executor,
    setup::ready,
};
use talos_planner::{self as planner_artifact, Observed, Recorded};
use tf_plugin::provider::{Current, Outcome};

use super::{at_attribute, cluster_error, desired_state, display_name, load_observed, server_id};
use crate::{
    claims::Place,
    context::{Context, Setup},
    error,
    observe::{self, Depth},
    resource_type::ResourceType,
    work::ArtifactWork,
};

/// Releases the resource's claims on adopted files.
fn release_adopted(context: &Context, id: &str, recorded: &Recorded) {
    for file in recorded.files.iter().filter(|file| !file.is_owned) {
        context.claims.release(id, &Place::Volume(file.key()));
    }
    for local in recorded.local.iter().filter(|local| !local.is_owned) {
        context.claims.release(id, &Place::Local(local.path.clone()));
    }
}

/// Hands over files that other resources of this run use, and warns about the files that will be
/// removed. This happens at plan time, because the delete runs in a process that may never see
/// those resources.
pub(crate) fn plan_delete(
    setup: &Setup,
    current: Current<impl ResourceType>,
) -> (Vec<u8>, Diagnostics) {
    if current.state.is_imported_only() {
        let warning = Diagnostic::warning(
            "The imported files are kept",
            "No apply has compared them with the configured image, so the resource is only \
             removed from the state.",
        );
        return (current.private, warning.into());
    }
    let Ok(context) = ready(setup) else {
        return (current.private, Diagnostics::new());
    };
    let mut observed = match load_observed(&current.private) {
        Ok(observed) => observed,
        Err(too_new) => return (current.private, too_new),
    };
    let id = current.state.common().id.or_default();
    context.claims.register(&id, &mut observed.recorded);
    release_adopted(&context, &id, &observed.recorded);
    let mut diagnostics = Diagnostics::new();
    let mut kept = Vec::new();
    let mut removed = Vec::new();
    for file in &mut observed.recorded.files {
        if !file.is_owned {
            continue;
        }
        file.is_owned = !context.claims.release(&id, &Place::Volume(file.key()));
        let list = if file.is_owned { &mut removed } else { &mut kept };
        list.push(format!("{}:{} on {}", file.storage, file.volume, file.node));
    }
    for local in observed.recorded.local.iter_mut().filter(|local| local.is_owned) {
        local.is_owned = !context.claims.release(&id, &Place::Local(local.path.clone()));
        if !local.is_owned {
            kept.push(local.path.clone());
        }
    }
    if !kept.is_empty() {
        diagnostics.warning(
            Path::NONE,
            "Files kept for another resource",
            format!(
                "Another resource in this configuration uses these files: {}. If it adopts them \
                 as existing files, it will not remove them either. To rename a resource without \
                 losing ownership of its files, use a `moved` block.",
                kept.join(", ")
            ),
        );
    }
    if !removed.is_empty() {
        diagnostics.warning(
            Path::NONE,
            "Files to be removed may still be in use",
            format!(
                "The provider cannot see other states. These files will be removed even if a \
                 resource in another state has adopted them (with the warning \"File already \
                 exists\") or VMs boot from them: {}.",
                removed.join(", ")
            ),
        );
    }
    (observed.store(), diagnostics)
}

pub(crate) async fn delete<K: ResourceType>(setup: &Setup, current: Current<K>) -> Outcome<K> {
    match try_delete(setup, &current).await {
        Ok((observed, diagnostics)) if diagnostics.has_errors() => {
            Outcome::new(current.state, observed.store(), diagnostics)
        }
        Ok((_, diagnostics)) => Outcome::absent(diagnostics),
        Err(diagnostics) => Outcome::unchanged(current, diagnostics),
    }
}

async fn try_delete<K: ResourceType>(
    setup: &Setup,
    current: &Current<K>,
) -> Result<(Observed, Diagnostics), Diagnostics> {
    let context = ready(setup)?;
    let before = load_observed(&current.private)?;
    let state = &current.state;
    if state.is_imported_only() {
        return Ok((before, Diagnostics::new()));
    }
    let server_id = server_id(state, state, Some(&context.services));
    let desired = desired_state(&context, state, server_id)?;
    let mut actual = observe::all(&context, &desired, &before, Depth::Plan).await;
    let id = state.common().id.or_default();
    context.claims.register(&id, &mut actual.recorded);
    release_adopted(&context, &id, &actual.recorded);
    if let Some(error) = cluster_error(&actual)
        && actual.recorded.files.iter().any(|file| file.is_owned)
    {
        return Err(error.into());
    }
    let forgets = state.common().forget_unreachable.is_true();
    let mut diagnostics = Diagnostics::new();
    for file in actual.recorded.files.iter().filter(|file| file.is_owned) {
        let Some(Fact::Unknown(reason)) = actual.storage(&file.storage, &file.node) else {
            continue;
        };
        let place = format!("{}:{} on {}", file.storage, file.volume, file.node);
        if forgets {
            diagnostics.warning(
                Path::NONE,
                format!("{place} is no longer tracked"),
                sentence(reason),
            );
        } else {
            diagnostics.push(
                Diagnostic::error(
                    format!("Cannot remove {place}"),
                    format!("{}\nNothing was removed.", sentence(reason)),
                )
                .with_hint(
                    "Run destroy again when the storage is reachable. If it is permanently lost, \
                     set forget_unreachable = true, apply, and destroy again.",
                )
                .at(error::proxmox_attribute()),
            );
        }
    }
    if diagnostics.has_errors() {
        return Err(diagnostics);
    }
    for sentence in planner_artifact::kept_modified_files(&actual) {
        diagnostics.warning(Path::NONE, planner_artifact::MODIFIED_FILE, sentence);
    }
    let steps = planner_artifact::plan_removal(&actual);
    let what = display_name(&desired);
    let limits = context.limits(state.common().timeouts.limit(Operation::Delete));
    let work =
        ArtifactWork::new(&context, &id, &desired, None, actual, limits.timeout).removing(steps);
    let result = executor::run(&work, limits).await;
    let (observed, warnings) = work.end(result.is_ok()).await;
    diagnostics.extend(warnings);
    if let Err(error) = result {
        let next = "The remaining files stay in the state. Run destroy again.";
        let diagnostic = diagnostics::run(&format!("Removal of {what}"), &error, next);
        diagnostics.push(at_attribute(diagnostic, &desired, &observed, &error));
    }
    Ok((observed, diagnostics))
}
