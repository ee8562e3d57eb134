//! Plan, create, read, update, delete and import an artifact or a copy.

mod apply;
mod delete;
mod import;
mod plan;
mod read;

use formats::endpoint::Endpoint;
use model::{Diagnostic, Diagnostics};
use planning::text::ADDRESS;
use runtime::{diagnostics::sentence, executor};
use talos_planner::{
    self as planner_artifact, Desired, FactoryInputs, Observed, Refused, Source, Step,
};
use tf_plugin::provider::Outcome;

use super::error::{self, ArtifactError};
use crate::{
    context::{Context, Setup},
    resource_type::ResourceType,
    services::Services,
};

pub(super) use apply::{create, update};
pub(super) use delete::{delete, plan_delete};
pub(super) use import::import;
pub(super) use plan::plan;
pub(super) use read::read;

fn services(setup: &Setup) -> Option<&Services> {
    match setup {
        Setup::Ready(context) => Some(&context.services),
        _ => None,
    }
}

fn factory_inputs(services: Option<&Services>, server_id: Option<String>) -> FactoryInputs {
    FactoryInputs {
        default_url: services.map(|known| known.factory.url.as_str().to_owned()),
        server_id,
    }
}

/// The schematic ID in the prior state, if it still applies. A factory with accounts assigns its
/// own IDs.
fn server_id<K: ResourceType>(
    values: &K,
    prior: &K,
    services: Option<&Services>,
) -> Option<String> {
    let local = |values: &K| {
        let inputs = factory_inputs(services, None);
        match values.desired(&inputs, &mut Diagnostics::new())?.source {
            Source::Factory { url, id, .. } => Some((url, id.to_string())),
            _ => None,
        }
    };
    let artifact = prior.artifact()?;
    let assigned = artifact.schematic_id.cloned()?;
    let (_, before) = local(prior)?;
    let (url, now) = local(values)?;
    // A different factory may assign a different ID.
    let served = artifact.image.member(|image| &image.url).cloned().or_else(|| {
        // With an `installer` block, `installer_image` names the user's registry, not the factory.
        if !artifact.installer.is_null() {
            return None;
        }
        let image = artifact.common.installer_image.known()?;
        Some(format!("https://{image}"))
    });
    let is_same_factory = served
        .is_none_or(|served| Endpoint::split(&served).map(|at| at.authority) == Some(url.host()));
    (now == before && (assigned == now || is_same_factory)).then_some(assigned)
}

/// Whether the factory may assign its own IDs, which cannot be computed locally.
fn assigns_own_ids(services: Option<&Services>, desired: &Desired) -> bool {
    match (&desired.source, services) {
        (Source::Factory { url, .. }, Some(services)) => {
            services.factory_at(Some(url)).credentials.is_some()
        }
        _ => false,
    }
}

/// The name of the artifact in diagnostics.
fn display_name(desired: &Desired) -> String {
    if desired.has_image() {
        format!("Talos image {}", desired.file_name)
    } else {
        let installer = desired.installer_image().unwrap_or_default();
        format!("Talos installer {installer}")
    }
}

/// The desired state of a fully known configuration.
fn desired_state(
    context: &Context,
    values: &impl ResourceType,
    server_id: Option<String>,
) -> Result<Desired, Diagnostics> {
    let mut diagnostics = Diagnostics::new();
    let inputs = factory_inputs(Some(&context.services), server_id);
    values.desired(&inputs, &mut diagnostics).ok_or_else(|| diagnostics.errors())
}

fn load_observed(private: &[u8]) -> Result<Observed, Diagnostics> {
    Observed::load(private).map(Option::unwrap_or_default).map_err(|too_new| {
        Diagnostic::error("The state is from a newer provider", sentence(&too_new.to_string()))
            .into()
    })
}

fn outcome<K: ResourceType>(state: K, observed: &Observed, diagnostics: Diagnostics) -> Outcome<K> {
    Outcome::new(state, observed.store(), diagnostics)
}

/// The error for a Proxmox cluster that rejects the connection or is not the recorded cluster.
/// Neither case may be treated as a lost storage.
fn cluster_error(observed: &Observed) -> Option<Diagnostic> {
    if let Some(refused) = &observed.refused {
        return Some(connection_error(refused));
    }
    observed.is_different_cluster().then(different_cluster_error)
}

fn different_cluster_error() -> Diagnostic {
    Diagnostic::error(
        "The endpoint belongs to a different Proxmox cluster",
        "The cluster at the provider's endpoint has a different CA than the cluster that holds \
         this resource's files, so the same names refer to different files. Nothing was changed.",
    )
    .with_hint(format!(
        "Restore the previous endpoint in the provider's proxmox block, or configure one provider \
         per cluster with `alias`. To abandon the old files, remove the resource from the state \
         (`tofu state rm ADDRESS`) and apply. It is then recreated on this cluster and adopts any \
         existing files. {ADDRESS}",
    ))
    .at(error::proxmox_attribute())
}

fn connection_error(refused: &Refused) -> Diagnostic {
    let (summary, reason, hint) = match refused {
        Refused::Login(reason) => (
            "Proxmox authentication failed",
            reason,
            "Set api_token, or username and password, in the provider's proxmox block.",
        ),
        Refused::Certificate(reason) => (
            "The certificate of the Proxmox node is not trusted",
            reason,
            "Set ca_file or fingerprint in the provider's proxmox block.",
        ),
    };
    Diagnostic::error(
        summary,
        format!(
            "{}\nThe storages could not be checked, and nothing was changed.",
            sentence(reason)
        ),
    )
    .with_hint(hint)
    .at(error::proxmox_attribute())
}

/// Attaches the diagnostic of a failed run to the responsible attribute, if there is one.
fn at_attribute(
    diagnostic: Diagnostic,
    desired: &Desired,
    observed: &Observed,
    error: &executor::Error<Step, ArtifactError>,
) -> Diagnostic {
    let place = match error {
        executor::Error::Step { step, source, .. } => source.attribute_for_step(desired, step),
        executor::Error::Blocked(_) => {
            let plan = planner_artifact::plan(desired, observed);
            plan.blocked_at().cloned()
        }
        _ => None,
    };
    match place {
        Some(place) => diagnostic.at(place),
        None => diagnostic,
    }
}
