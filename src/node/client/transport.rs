//! The gRPC and HTTP connections to a member.

use std::io;

use tonic::transport::{Channel, Endpoint};

use super::{
    endpoint::limit,
    error::failed,
    tls::{self, server_name},
};
use crate::{
    failure::{Failed, chain},
    files::{bounded, root::Root},
    pki::ca,
    proto::{EtcdQuery, failure::Kind},
};

pub(super) async fn open(root: &Root, query: &EtcdQuery) -> Result<Channel, Failed> {
    let unconnected = |error: tonic::transport::Error| failed(query, &error.into());
    let mut endpoint = Endpoint::from_shared(query.endpoint.clone()).map_err(unconnected)?;
    if !query.ca_path.is_empty() {
        endpoint = endpoint
            .tls_config(tls::options(root, query)?)
            .map_err(unconnected)?;
    }
    let endpoint = endpoint.connect_timeout(limit(query)).timeout(limit(query));
    Box::pin(endpoint.connect()).await.map_err(unconnected)
}

/// Sends an HTTP GET request to the member.
pub(crate) async fn get(root: &Root, query: &EtcdQuery, path: &str) -> Result<String, Failed> {
    let read = |path: &str| {
        let place = root.checked_path(path)?;
        let read = bounded::read(&place);
        read.and_then(|file| String::from_utf8(file.bytes).map_err(io::Error::other))
            .map_err(|error| Failed::io("reading", &place, &error))
    };
    let client = || {
        if query.ca_path.is_empty() {
            return ca::client("", None, None);
        }
        let (certificate, key) = (read(&query.certificate_path)?, read(&query.key_path)?);
        let identity = Some((certificate.as_str(), key.as_str()));
        ca::client(&read(&query.ca_path)?, identity, server_name(query))
    };
    let unanswered = |error| Failed::new(Kind::NotYet, &query.endpoint, chain(&error));
    let response = client()?
        .get(format!("{}/{path}", query.endpoint.trim_end_matches('/')))
        .timeout(limit(query))
        .send()
        .await
        .map_err(unanswered)?;
    ca::text(response).await.map_err(unanswered)
}
