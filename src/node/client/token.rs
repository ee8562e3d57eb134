//! Authenticates the helper to a member that does not ask for client certificates (ADR 25).
//!
//! Such a member verifies JSON web tokens with a key that all hosts of the cluster have, so the
//! helper signs its own tokens for the user root. Unlike a login, that needs no quorum and no
//! password that a restore could replace.

use std::{future::poll_fn, sync::Arc};

use aws_lc_rs::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use etcd_client::Channel;
use formats::{etcd::member::token_key_beside, pki::role::ROOT_USER};
use tonic::{
    Status,
    body::Body,
    codegen::http::{HeaderValue, Request, Response},
};
use tower::{BoxError, Service as _};

use super::auth_status;
use crate::{
    clock,
    files::{bounded, root::Root},
    proto::EtcdQuery,
    secret::Secret,
};

/// Each request has a new token, so the lifetime only has to exceed the clock difference between
/// two hosts.
const LIFETIME_S: i64 = 3600;

/// etcd rejects a token whose revision is below that of its users and roles, which never gets this
/// high. It reads the number as a float.
const ANY_REVISION: u64 = 1 << 53;

/// The calls that require the exact revision (`EtcdServer.doSerialize`).
const READS: [&str; 3] =
    ["/etcdserverpb.KV/Range", "/etcdserverpb.KV/RangeStream", "/etcdserverpb.KV/Txn"];

/// Signs tokens with a cluster's token key.
#[derive(Clone)]
pub(super) struct Signer(Arc<EcdsaKeyPair>);

impl Signer {
    /// `None` unless the host has a usable token key for the cluster of the query's certificate.
    pub(super) fn load(root: &Root, query: &EtcdQuery) -> Option<Self> {
        let place = root.checked_path(&token_key_beside(&query.key_path)?);
        let pem = Secret::new(bounded::read(&place.ok()?).ok()?.bytes);
        Self::parse(std::str::from_utf8(pem.expose()).ok()?)
    }

    fn parse(pem: &str) -> Option<Self> {
        let key = rcgen::KeyPair::from_pem(pem).ok()?;
        let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, key.serialized_der());
        Some(Self(Arc::new(key.ok()?)))
    }

    /// The claims are those of `tokenJWT.assign`.
    fn sign(&self, revision: u64) -> Result<String, Status> {
        let claims = serde_json::json!({
            "username": ROOT_USER,
            "revision": revision,
            "exp": clock::now_ms() / 1000 + LIFETIME_S,
        });
        let header = URL_SAFE_NO_PAD.encode(r#"{"alg":"ES256","typ":"JWT"}"#);
        let signed = format!("{header}.{}", URL_SAFE_NO_PAD.encode(claims.to_string()));
        let signature = self
            .0
            .sign(&SystemRandom::new(), signed.as_bytes())
            .map_err(|_| Status::internal("the token key cannot sign"))?;
        Ok(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }

    /// Sends a request with a token.
    pub(super) async fn send(
        self,
        mut channel: Channel,
        mut request: Request<Body>,
    ) -> Result<Response<Body>, BoxError> {
        let mut token = self.sign(ANY_REVISION)?;
        let is_read = READS.contains(&request.uri().path());
        if is_read {
            let status = auth_status::read(channel.clone(), Some(token)).await?;
            token = self.sign(status.revision)?;
        }
        let mut token = HeaderValue::try_from(token)?;
        token.set_sensitive(true);
        request.headers_mut().insert(auth_status::TOKEN, token);
        poll_fn(|context| channel.poll_ready(context)).await?;
        channel.call(request).await
    }
}

/// Whether the cluster of the query's certificate has a token key on this host. It has one from
/// before the first member admits clients without a certificate until after the last one has
/// stopped doing so.
pub(crate) fn has_token_key(root: &Root, query: &EtcdQuery) -> bool {
    token_key_beside(&query.key_path).is_some_and(|path| root.at(&path).exists())
}
