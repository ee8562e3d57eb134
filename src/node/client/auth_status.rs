//! etcd's `AuthStatus` call, which `etcd-client` lacks.

use etcd_client::Channel;
use tonic::{
    Request, Response, Status, client::Grpc, codegen::http::uri::PathAndQuery,
    metadata::AsciiMetadataValue,
};
use tonic_prost::ProstCodec;

/// The metadata key of a token (`TokenFieldNameGRPC`).
pub(super) const TOKEN: &str = "token";

/// The message of this name in etcd's `rpc.proto`, without the fields that are not needed.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct AuthStatusResponse {
    #[prost(bool, tag = "2")]
    pub(super) enabled: bool,
    /// Increases with each change to users and roles.
    #[prost(uint64, tag = "3")]
    pub(super) revision: u64,
}

/// Sends the request, which etcd answers only with quorum.
pub(super) async fn read(
    channel: Channel,
    token: Option<String>,
) -> Result<AuthStatusResponse, Status> {
    let mut request = Request::new(());
    if let Some(token) = token {
        let mut token = AsciiMetadataValue::try_from(token)
            .map_err(|_| Status::internal("the token is not ASCII"))?;
        token.set_sensitive(true);
        request.metadata_mut().insert(TOKEN, token);
    }
    let mut client = Grpc::new(channel);
    let ready = client.ready().await;
    ready.map_err(|error| Status::unavailable(error.to_string()))?;
    let path = PathAndQuery::from_static("/etcdserverpb.Auth/AuthStatus");
    let codec = ProstCodec::<(), AuthStatusResponse>::default();
    let response: Response<AuthStatusResponse> = client.unary(request, path, codec).await?;
    Ok(response.into_inner())
}
