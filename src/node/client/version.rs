//! Reads a member's `/version` over the connection that then carries the gRPC calls.
//!
//! On a TLS port, etcd routes each HTTP/2 request by its content type (`grpcHandlerFunc`). Sharing the connection saves both
//! sides a handshake.

use std::{future::poll_fn, pin::pin};

use serde::Deserialize;
use tonic::{
    body::Body,
    codegen::{Body as _, http::Request},
    transport::Channel,
};
use tower::ServiceExt as _;

/// The response has about 70 bytes.
const MAX_BYTES: usize = 4096;

#[derive(Deserialize)]
pub(crate) struct Version {
    pub(crate) etcdserver: String,
    #[serde(default)]
    pub(crate) etcdcluster: String,
    /// Since 3.6.
    #[serde(default)]
    pub(crate) storage: String,
}

/// `None` if the request fails, or the response is not a version.
pub(super) async fn read(channel: Channel) -> Option<Version> {
    let request = Request::get("/version").body(Body::empty()).ok()?;
    let response = channel.oneshot(request).await.ok()?;
    let mut body = pin!(response.into_body());
    let mut text = Vec::new();
    while let Some(frame) = poll_fn(|context| body.as_mut().poll_frame(context)).await {
        text.extend_from_slice(&frame.ok()?.into_data().ok()?);
        if text.len() > MAX_BYTES {
            return None;
        }
    }
    serde_json::from_slice(&text).ok()
}
