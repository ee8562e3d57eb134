//! Writes a CA's computed attributes to the state.

use planner::{
    etcd_step_ca::{Config, Desired, Observed},
    lifecycle::on_hosts::OnHosts as _,
};
use runtime::computed;

use crate::config::issuer_handle;

/// Sets the attributes that follow from the configuration. The fingerprint is unknown until the
/// root exists.
pub(super) fn set_derived(state: &mut Config, desired: &Desired) {
    let handle = desired.issuer();
    state.urls = handle.urls.iter().cloned().collect();
    let issuer = issuer_handle::value(&handle, &desired.provisioner, &state.common.nodes);
    state.issuer = issuer.into();
}

/// Sets the observed attributes. Values that were not observed are kept, and a different root is
/// never adopted.
pub(super) fn set_observed(state: &mut Config, desired: &Desired, observed: &Observed) {
    // The active node may not have received the keys from another node yet.
    let keys = std::iter::once(&desired.active).chain(desired.nodes.keys());
    let hosts = keys.filter_map(|key| observed.host(key)?.ca.as_ref());
    let found = hosts.into_iter().find(|ca| {
        let known = desired.root_fingerprint.as_ref();
        ca.present && known.is_none_or(|known| *known == ca.root_fingerprint)
    });
    if let Some(ca) = found {
        state.root_certificate = ca.root_pem.clone().into();
        state.root_fingerprint = ca.root_fingerprint.clone().into();
        if state.intermediate_csr.known().is_none() {
            let request = Some(ca.request_pem.as_str()).filter(|pem| !pem.is_empty());
            state.intermediate_csr = request.into();
        }
        let desired =
            Desired { root_fingerprint: Some(ca.root_fingerprint.clone()), ..desired.clone() };
        set_derived(state, &desired);
    }
    computed::report(
        &mut state.common.reports,
        &desired.drift(observed),
        &desired.status(observed),
    );
}
