//! Gives a host the cluster's token key, which the provider sees only encrypted.

use host::{
    proto::{Item, OfferKeyRequest, SealTokenKeyRequest, TokenKey, item},
    rpc,
};
use planner::{
    etcd_cluster::{
        names,
        render::{TokenKeyAction, token_key_action},
    },
    host::item::Item as Planned,
    name::NodeKey,
};
use runtime::diagnostics::HostError;

use super::ClusterWork;
use crate::remote::requests;

impl ClusterWork<'_> {
    /// The host must already have the member's user.
    pub(super) async fn ensure_token_key(&self, key: &NodeKey) -> Result<(), HostError> {
        let action = token_key_action(&self.state(), key);
        match action {
            TokenKeyAction::Keep => Ok(()),
            TokenKeyAction::CopyFrom(source) => self.copy_token_key(key, &source).await,
            TokenKeyAction::Generate => {
                // Hosts are prepared concurrently, and only the first may generate a key.
                let generate = || async {
                    self.write_token_key(key, Vec::new()).await?;
                    Ok::<_, HostError>(key.clone())
                };
                let source = self.token_key_source.get_or_try_init(generate).await?;
                self.copy_token_key(key, source).await
            }
            TokenKeyAction::Remove => {
                let path = self.desired.token_key_path(key);
                self.ensure(key, vec![Planned::Absent(path)]).await.map(drop)
            }
        }
    }

    async fn copy_token_key(&self, key: &NodeKey, source: &NodeKey) -> Result<(), HostError> {
        let offered = self.hosts.call(key, "OfferKey", rpc!(offer_key, OfferKeyRequest {}));
        let request = SealTokenKeyRequest {
            owner: self.owner(),
            path: self.desired.token_key_path(source),
            recipient: offered.await?.recipient,
        };
        let sealed = self.hosts.call(source, "SealTokenKey", rpc!(seal_token_key, request));
        let sealed = sealed.await?.sealed;
        if sealed.is_empty() {
            // The receiving host would generate a key of its own.
            return Err(HostError::NotYet(format!("node {source} sent no token key")));
        }
        self.write_token_key(key, sealed).await
    }

    async fn write_token_key(&self, key: &NodeKey, sealed: Vec<u8>) -> Result<(), HostError> {
        let token_key = TokenKey {
            path: self.desired.token_key_path(key),
            user: self.current_configuration(key).user.clone(),
            group: names::GROUP.to_owned(),
            sealed,
        };
        let mut request = self.request(Vec::new());
        request.items.push(Item { item: Some(item::Item::TokenKey(token_key)) });
        requests::ensure(self.hosts, key, request).await.map(drop)
    }
}
