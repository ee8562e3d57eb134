//! Records the certificates of new hosts on the remaining ones (see
//! [`planner::observation::holdings`]).

use formats::mutex::lock_ignoring_poison;
use futures::future::join_all;
use host::proto::{EnsureRequest, File, Item, item};
use planner::{
    lifecycle::on_hosts::{OnHosts as _, OnHostsExt as _},
    name::NodeKey,
    observation::holdings::unsaved_path,
};

use super::{Job, ResourceType};
use crate::remote::requests::ensure;

impl<K: ResourceType> Job<'_, K> {
    /// Precedes the installation of a certificate on the host of `key`. The record matters only if
    /// the apply is killed, so a failure is only logged.
    pub(crate) async fn record_unsaved_certificates(&self, key: &NodeKey) {
        let (desired, hosts, view) = (self.desired, &self.target.hosts, &self.view);
        let joining = view.before.as_ref().map(|before| desired.joining(before));
        let Some(joining) = joining.filter(|joining| joining.contains(key)) else { return };
        let remains = |key: &NodeKey| desired.nodes().contains_key(key) && !joining.contains(key);
        let context = hosts.context();
        // An older record must not overwrite a newer one.
        let _turn = context.recording.lock().await;
        let mut holdings = view.known.holdings.clone();
        let issued = lock_ignoring_poison(&context.issued).get(desired.id()).cloned();
        holdings.extend(issued.unwrap_or_default());
        holdings.retain(|holding| !remains(&holding.node));
        let file = File {
            path: unsaved_path(&desired.owner()),
            user: "root".to_owned(),
            group: "root".to_owned(),
            mode: 0o644,
            content: serde_json::to_vec(&holdings).expect("plain data serializes to JSON"),
            ..File::default()
        };
        let request = EnsureRequest {
            owner: desired.owner(),
            id: desired.id().to_owned(),
            items: vec![Item { item: Some(item::Item::File(file)) }],
            ..EnsureRequest::default()
        };
        let has_resource = |key| view.observed.host(key).is_some_and(|host| host.owner.is_some());
        let witnesses = hosts.keys().filter(|key| remains(key) && has_resource(key));
        for result in join_all(witnesses.map(|key| ensure(hosts, key, request.clone()))).await {
            if let Err(error) = result {
                tracing::warn!(error = error.line(), "a host has not recorded the new certificate");
            }
        }
    }
}
