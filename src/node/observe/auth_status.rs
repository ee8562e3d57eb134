//! etcd's `AuthStatus` call, which `etcd-client` lacks.

use std::time::Duration;

use etcd_client::{Error, TlsOptions};
use tonic::{
    Request, Response, client::Grpc, codegen::http::uri::PathAndQuery, transport::Endpoint,
};
use tonic_prost::ProstCodec;

/// The message of this name in etcd's `rpc.proto`, without the fields that are not needed.
#[derive(Clone, PartialEq, prost::Message)]
struct AuthStatusResponse {
    #[prost(bool, tag = "2")]
    enabled: bool,
}

/// Whether authentication is enabled. The answer needs quorum.
pub(super) async fn is_enabled(
    endpoint: &str,
    tls: TlsOptions,
    limit: Duration,
) -> Result<bool, Error> {
    let endpoint = Endpoint::from_shared(endpoint.to_owned())?.tls_config(tls)?;
    let endpoint = endpoint.connect_timeout(limit).timeout(limit);
    let mut client = Grpc::new(endpoint.connect().await?);
    client.ready().await?;
    let path = PathAndQuery::from_static("/etcdserverpb.Auth/AuthStatus");
    let codec = ProstCodec::<(), AuthStatusResponse>::default();
    let response: Response<AuthStatusResponse> =
        client.unary(Request::new(()), path, codec).await?;
    Ok(response.into_inner().enabled)
}
