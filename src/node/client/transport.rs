//! The gRPC and HTTP connections to a member.

use std::sync::Arc;

use hyper_util::{client::legacy::connect::HttpConnector, rt::TokioIo};
use reqwest::header::HeaderMap;
use rustls::{CertificateError, pki_types::ServerName};
use tokio::{io::AsyncWriteExt as _, net::TcpStream};
use tokio_rustls::{TlsConnector, client::TlsStream};
use tonic::transport::{Channel, Endpoint, Uri};
use tower::{BoxError, ServiceExt as _};

use super::{endpoint::request_timeout, error::failed, tls};
use crate::{
    failure::{Failed, chain},
    files::root::Root,
    pki::ca,
    proto::{EtcdQuery, failure::Kind},
};

pub(super) async fn open(root: &Root, query: &EtcdQuery) -> Result<Channel, Failed> {
    let unconnected = |error: tonic::transport::Error| failed(query, &error.into());
    let endpoint = |url: String| {
        let endpoint = Endpoint::from_shared(url).map_err(unconnected)?;
        Ok::<_, Failed>(
            endpoint.connect_timeout(request_timeout(query)).timeout(request_timeout(query)),
        )
    };
    let direct = endpoint(query.endpoint.clone())?;
    let Some(mut config) = tls::config(root, query)? else {
        return Box::pin(direct.connect()).await.map_err(unconnected);
    };
    config.alpn_protocols = vec![b"h2".to_vec()];
    let connector = TlsConnector::from(Arc::new(config));
    let name = tls::server_name(query)?;
    let uri = direct.uri().clone();
    // tonic takes no TLS configuration of rustls, and would add its own to an https URL.
    let plain = endpoint(query.endpoint.replacen("https:", "http:", 1))?.origin(uri.clone());
    let connector =
        tower::service_fn(move |_| handshake(connector.clone(), name.clone(), uri.clone()));
    Box::pin(plain.connect_with_connector(connector)).await.map_err(unconnected)
}

async fn handshake(
    connector: TlsConnector,
    name: Option<ServerName<'static>>,
    uri: Uri,
) -> Result<TokioIo<TlsStream<TcpStream>>, BoxError> {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    let stream = tcp.oneshot(uri).await?.into_inner();
    let name = name.map_or_else(|| host.try_into(), Ok)?;
    Ok(TokioIo::new(connector.connect(name, stream).await?))
}

/// Whether the server behind `stream` has a certificate for `host`. `None` if the handshake fails
/// for another reason, such as the roots of an unfinished CA rotation.
pub(crate) async fn presents_own_name(
    root: &Root,
    query: &EtcdQuery,
    host: &str,
    stream: TcpStream,
) -> Option<bool> {
    let connector = TlsConnector::from(Arc::new(tls::config(root, query).ok()??));
    match connector.connect(host.to_owned().try_into().ok()?, stream).await {
        Ok(mut session) => {
            // Without this, the member logs an unexpected end of the connection.
            let _ = session.shutdown().await;
            Some(true)
        }
        Err(error) => match error.get_ref()?.downcast_ref()? {
            rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            ) => Some(false),
            _ => None,
        },
    }
}

/// Sends an HTTP GET request to the member, and returns the body of the response.
pub(crate) async fn get(root: &Root, query: &EtcdQuery, path: &str) -> Result<String, Failed> {
    Ok(get_with_headers(root, query, path).await?.1)
}

pub(super) async fn get_with_headers(
    root: &Root,
    query: &EtcdQuery,
    path: &str,
) -> Result<(HeaderMap, String), Failed> {
    let client =
        tls::config(root, query)?.map_or_else(|| ca::client("", None, None), ca::with_tls)?;
    let unanswered = |error| Failed::new(Kind::NotYet, &query.endpoint, chain(&error));
    let url = format!("{}/{path}", query.endpoint.trim_end_matches('/'));
    let response =
        client.get(url).timeout(request_timeout(query)).send().await.map_err(unanswered)?;
    Ok((response.headers().clone(), ca::text(response).await.map_err(unanswered)?))
}
