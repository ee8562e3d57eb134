//! Reads a member's `/version` over the connection that then carries the gRPC calls.
//!
//! On a TLS port, etcd routes each HTTP/2 request by its content type (`grpcHandlerFunc`). Sharing
//! the connection saves both sides a handshake.

use std::{future::poll_fn, pin::pin};

use formats::etcd::etcd_request::Minor;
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

impl Version {
    /// The oldest version that a member of the cluster can have. Without a cluster version, that is
    /// the one before this member's, because etcd mixes only adjacent minor versions. A cluster
    /// with a token key has no old members.
    pub(super) fn oldest(&self, has_token_key: bool) -> Minor {
        Minor::of_cluster(&self.etcdcluster).unwrap_or_else(|| {
            let previous = Minor::parse(&self.etcdserver).map_or(0, |own| own.0.saturating_sub(1));
            let managed = if has_token_key { Minor::OLDEST_JOINED.0 + 1 } else { 0 };
            Minor(previous.max(managed))
        })
    }

    /// Whether [`Self::oldest`] may rise within seconds, without a change of the members.
    pub(super) fn is_undecided(&self) -> bool {
        Minor::of_cluster(&self.etcdcluster).is_none()
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_undecided_cluster_may_have_a_member_of_the_previous_version() {
        for (server, cluster, has_token_key, oldest) in [
            ("3.5.35", "3.4.0", false, 4),
            ("3.5.35", "3.4.0", true, 4),
            ("3.5.35", "3.5.0", false, 5),
            ("3.5.35", "3.0.0", false, 4),
            ("3.5.35", "not_decided", true, 5),
            ("3.6.16", "not_decided", false, 5),
            ("unknown", "", false, 0),
        ] {
            let version = Version {
                etcdserver: server.to_owned(),
                etcdcluster: cluster.to_owned(),
                storage: String::new(),
            };
            assert_eq!(version.oldest(has_token_key), Minor(oldest), "{server} in {cluster}");
        }
    }
}
