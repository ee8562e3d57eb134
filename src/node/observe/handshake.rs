//! Whether this host reaches the right member at a URL.
//!
//! A TCP connection only shows that something listens, and etcd logs it as a rejected peer. A TLS
//! handshake shows whose certificate it has. A slow handshake proves nothing, because a busy host
//! causes one too; the kernel accepts connections regardless of its load.

use std::{collections::HashMap, time::Duration};

use formats::endpoint::Endpoint;
use futures::future::{join_all, select_ok};
use tokio::{net::TcpStream, time::timeout};

use super::{resolve, unresponsive};
use crate::{client::presents_own_name, files::root::Root, proto::EtcdQuery};

/// Allows for a lost SYN, and ends before a refresh gives up on a dead host.
const TIMEOUT: Duration = Duration::from_millis(2500);
/// For a host that has just timed out. Each of its clusters would otherwise wait again.
const SHORT_TIMEOUT: Duration = Duration::from_millis(400);

pub(super) async fn all(root: &Root, queries: &[EtcdQuery]) -> HashMap<String, bool> {
    let probes = queries.iter().map(|query| async move {
        Some((query.endpoint.clone(), Box::pin(probe(root, query)).await?))
    });
    join_all(probes).await.into_iter().flatten().collect()
}

async fn probe(root: &Root, query: &EtcdQuery) -> Option<bool> {
    let url = Endpoint::split(&query.endpoint)?;
    let addresses = resolve::endpoint(root, url.authority).await.filter(|all| !all.is_empty())?;
    let attempts = addresses.into_iter().map(|address| Box::pin(TcpStream::connect(address)));
    let limit = if unresponsive::contains(url.host) { SHORT_TIMEOUT } else { TIMEOUT };
    let Ok(connected) = timeout(limit, select_ok(attempts)).await else {
        if limit == TIMEOUT {
            unresponsive::insert(url.host);
        }
        return Some(false);
    };
    unresponsive::remove(url.host);
    let Ok((stream, _)) = connected else { return Some(false) };
    timeout(TIMEOUT, presents_own_name(root, query, url.host, stream)).await.ok()?
}
