//! Records a resource's certificates on its remaining hosts during an update (see
//! [`planner::observation::holdings`]).

use futures::future::join_all;
use host::{proto::EnsureRequest, rpc};
use planner::{
    lifecycle::on_hosts::{OnHosts, OnHostsExt as _, View},
    name::NodeKey,
    observation::holdings::unsaved_path,
};

use super::{Job, ResourceType};
use crate::remote::{hosts::Hosts, requests::public_record};

impl<K: ResourceType> Job<'_, K> {
    /// Precedes the installation of a certificate on the host of `key`. A refresh finds those on
    /// the remaining hosts by itself.
    pub(crate) async fn record_unsaved_certificates(&self, key: &NodeKey) {
        if self.view.before.iter().any(|before| self.desired.joining(before).contains(key)) {
            record_holdings(&self.target.hosts, self.desired, &self.view).await;
        }
    }
}

/// Precedes all changes of an update. The record matters only if the apply is killed, so a failure
/// is only logged.
pub(super) async fn record_holdings<D: OnHosts>(hosts: &Hosts, desired: &D, view: &View<D>) {
    let Some(joining) = view.before.as_ref().map(|before| desired.joining(before)) else {
        return;
    };
    let remains = |key: &NodeKey| desired.nodes().contains_key(key) && !joining.contains(key);
    let context = hosts.context();
    // An older record must not overwrite a newer one.
    let _turn = context.recording.lock().await;
    let mut holdings = view.observed.clone().with_certificates_of(&view.known).holdings;
    let issued = context.issued.lock().get(desired.id()).cloned();
    holdings.extend(issued.unwrap_or_default());
    if holdings.is_empty() {
        return;
    }
    // Without `now_ms`, the ledger records no change, so printed `leave` commands stay valid.
    let request = EnsureRequest {
        owner: desired.owner(),
        id: desired.id().to_owned(),
        items: vec![public_record(unsaved_path(&desired.owner()), &holdings)],
        ..EnsureRequest::default()
    };
    let has_resource = |key| view.observed.host(key).is_some_and(|host| host.owner.is_some());
    let witnesses = hosts.keys().filter(|key| remains(key) && has_resource(key));
    let writes = witnesses.map(|key| {
        let request = request.clone();
        hosts.call(key, "Ensure", rpc!(ensure, request))
    });
    for result in join_all(writes).await {
        if let Err(error) = result {
            tracing::warn!(error = error.line(), "a host has not recorded the certificates");
        }
    }
}
