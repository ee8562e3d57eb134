//! Keeps a cluster's entry in the register of its CA current.

use model::Diagnostics;
use planner::etcd_cluster::{Desired, preflight::Registration};

use super::{EtcdCluster, certify};
use crate::{
    on_hosts::{Event, Read, Target},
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
        Event::GenerationRecorded => Diagnostics::new(),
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
