//! From facts to the state of a CA.

use planner::{
    etcd_step_ca::{Desired, Observed},
    on_hosts::OnHosts as _,
};
use tf_plugin::{Diagnostics, Value};

use crate::{common, issuer, nodes};

/// Sets what follows from the configuration alone. The fingerprint of a root that is not there yet is unknown.
pub(super) fn set_derived(state: &mut Value, desired: &Desired) {
    let handle = desired.issuer();
    let nodes = nodes::read(state.get("nodes"), &mut Diagnostics::new());
    state.set(
        "urls",
        Value::strings(handle.urls.iter().map(String::as_str)),
    );
    state.set(
        "issuer",
        issuer::value(&handle, &desired.provisioner, &nodes.entries),
    );
}

/// Sets what was seen. What was not seen stays as it was, and another root is not taken over.
pub(super) fn set_seen(state: &mut Value, desired: &Desired, observed: &Observed) {
    // Before the active node has its keys, another one may have them.
    let keys = std::iter::once(&desired.active).chain(desired.nodes.keys());
    let hosts = keys.filter_map(|key| observed.host(key)?.ca.as_ref());
    let found = hosts.into_iter().find(|ca| {
        let known = desired.root_fingerprint.as_ref();
        ca.present && known.is_none_or(|known| *known == ca.root_fingerprint)
    });
    if let Some(ca) = found {
        state.set("root_certificate", Value::string(&ca.root_pem));
        state.set("root_fingerprint", Value::string(&ca.root_fingerprint));
        let desired = Desired {
            root_fingerprint: Some(ca.root_fingerprint.clone()),
            ..desired.clone()
        };
        set_derived(state, &desired);
    }
    common::set_sentences(state, &desired.drift(observed), &desired.status(observed));
}
