//! Keeps a cluster's entry in the register of its CA current.

use host::proto::RenewEndpointUse;
use model::Diagnostics;
use planner::etcd_cluster::{Config, Desired, Observed, preflight::Registration};
use tf_plugin::provider::Change;

use super::{EtcdCluster, certify};
use crate::{
    on_hosts::{Event, Read, Target},
    pki::renew_endpoint,
    remote::hosts::Hosts,
};

pub(super) async fn follow(target: &Target<Desired>, event: Event<'_, EtcdCluster>) -> Diagnostics {
    let Target { ca, desired, .. } = target;
    match event {
        // The name may still be registered to a creation that was just removed, and the CA would
        // then refuse to sign.
        Event::Creating { view, id } => match &view.answers.registered {
            Some(former) if former.id != id => {
                certify::forget(ca, &desired.with(|next| next.id.clone_from(&former.id))).await
            }
            _ => Diagnostics::new(),
        },
        Event::Changed { prior } => update(ca, desired, prior).await,
        Event::Changing { .. } | Event::GenerationRecorded => Diagnostics::new(),
        Event::Removed => certify::forget(ca, desired).await,
    }
}

async fn update(ca: &Hosts, desired: &Desired, prior: &Read<Desired>) -> Diagnostics {
    let Some(former) = &prior.issuer else { return Diagnostics::new() };
    match Registration::after_change(desired, &former.issuer, prior.desired.as_ref()) {
        Registration::Current => Diagnostics::new(),
        Registration::Reregister => certify::register_again(ca, desired).await,
        Registration::LeaveFormerCa => {
            let registered = desired.with(|next| next.issuer = former.issuer.clone());
            match Hosts::known(ca.context(), &former.nodes) {
                Ok(ca) => certify::forget(&ca, &registered).await,
                Err(diagnostics) => diagnostics,
            }
        }
    }
}

/// Reports whether the members need the CA's `/renew`, if that may have changed or the CA may not
/// know it.
pub(super) async fn report_renewals(
    target: &Target<Desired>,
    change: &Change<Config>,
    before: &Observed,
    observed: &Observed,
) -> Diagnostics {
    let Target { ca, desired, .. } = target;
    let Change { prior, planned, .. } = change;
    let is_needed = observed.needs_renew_endpoint(desired.nodes.keys());
    let was_needed = before.clone().with_certificates_of(observed);
    let was_needed = was_needed.needs_renew_endpoint(desired.nodes.keys());
    let is_known = is_needed == was_needed
        && prior.issuer == planned.issuer
        && prior.renew_trigger == planned.renew_trigger
        && prior.common.nodes == planned.common.nodes;
    if is_known || !desired.issuer.keeps_serials {
        return Diagnostics::new();
    }
    let report = RenewEndpointUse { client: String::new(), is_needed };
    renew_endpoint::report(ca, &desired.issuer, certify::consumer(desired), report).await
}
