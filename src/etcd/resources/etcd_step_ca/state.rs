//! Writes a CA's computed attributes to the state.

use model::{Problems, Value};
use planner::{
    etcd_step_ca::{Desired, Observed},
    lifecycle::on_hosts::OnHosts as _,
};
use runtime::{computed, config::nodes};

use crate::config::issuer_handle;

/// Sets the attributes that follow from the configuration. The fingerprint is unknown until the
/// root exists.
pub(super) fn set_derived(state: &mut Value, desired: &Desired) {
    let handle = desired.issuer();
    let nodes = nodes::read(state.get("nodes"), &mut Problems::new());
    state.set(
        "urls",
        Value::strings(handle.urls.iter().map(String::as_str)),
    );
    state.set(
        "issuer",
        issuer_handle::value(&handle, &desired.provisioner, &nodes.entries),
    );
}

/// Sets the observed attributes. Values that were not observed are kept, and a different root is
/// never adopted.
pub(super) fn set_observed(state: &mut Value, desired: &Desired, observed: &Observed) {
    // The active node may not have received the keys from another node yet.
    let keys = std::iter::once(&desired.active).chain(desired.nodes.keys());
    let hosts = keys.filter_map(|key| observed.host(key)?.ca.as_ref());
    let found = hosts.into_iter().find(|ca| {
        let known = desired.root_fingerprint.as_ref();
        ca.present && known.is_none_or(|known| *known == ca.root_fingerprint)
    });
    if let Some(ca) = found {
        state.set("root_certificate", Value::string(&ca.root_pem));
        state.set("root_fingerprint", Value::string(&ca.root_fingerprint));
        if state.get("intermediate_csr").as_str().is_none() {
            let request = Some(ca.request_pem.as_str()).filter(|pem| !pem.is_empty());
            state.set("intermediate_csr", Value::optional_string(request));
        }
        let desired = Desired {
            root_fingerprint: Some(ca.root_fingerprint.clone()),
            ..desired.clone()
        };
        set_derived(state, &desired);
    }
    computed::set_sentences(state, &desired.drift(observed), &desired.status(observed));
}
