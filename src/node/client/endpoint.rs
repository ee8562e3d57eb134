//! The endpoint, the certificate and the timeout that a query uses.

use std::time::Duration;

use formats::{
    endpoint::Endpoint,
    etcd::{configuration::Configuration, member::local_endpoint},
};

use crate::{
    files::{bounded, root::Root},
    proto::EtcdQuery,
    system::latency::{SLOW_TIMEOUT, accepts},
};

/// Returns the query with the endpoint that the member currently listens on. After a port change,
/// it keeps the old port until it is restarted.
pub(crate) async fn with_current_endpoint(root: &Root, query: &EtcdQuery) -> EtcdQuery {
    let configured_endpoint =
        configured_endpoint(root, &query.configuration_path).unwrap_or_default();
    let candidates = [&configured_endpoint, &query.endpoint, &query.former_endpoint];
    let mut endpoint = &query.endpoint;
    if candidates.iter().any(|place| !place.is_empty() && *place != endpoint) {
        for place in candidates.into_iter().filter(|place| !place.is_empty()) {
            if accepts(place).await {
                endpoint = place;
                break;
            }
        }
    }
    EtcdQuery {
        endpoint: endpoint.clone(),
        configuration_path: String::new(),
        former_endpoint: String::new(),
        ..with_preferred_certificate(root, query.clone())
    }
}

fn with_preferred_certificate(root: &Root, mut query: EtcdQuery) -> EtcdQuery {
    let stem = std::mem::take(&mut query.preferred_stem);
    let certificate_path = format!("{stem}.crt");
    if !stem.is_empty() && root.at(&certificate_path).exists() {
        query.certificate_path = certificate_path;
        query.key_path = format!("{stem}.key");
    }
    query
}

/// The loopback client URL in a member's configuration file.
fn configured_endpoint(root: &Root, path: &str) -> Option<String> {
    let file = bounded::read(&root.checked_path(path).ok()?).ok()?;
    let text = String::from_utf8(file.bytes).ok()?;
    let is_local = |url: Endpoint<'_>| matches!(url.host, "127.0.0.1" | "::1");
    local_endpoint(&Configuration::parse(&text))
        .filter(|url| Endpoint::split(url).is_some_and(is_local))
}

pub(crate) fn request_timeout(query: &EtcdQuery) -> Duration {
    if query.timeout_ms == 0 {
        SLOW_TIMEOUT
    } else {
        Duration::from_millis(query.timeout_ms.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn finds_the_endpoint_that_the_member_listens_on() {
        // Keep the sockets bound instead of closing them: a process that another test forks could
        // hold a closed port open.
        let free = || {
            let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
            socket.bind(([127, 0, 0, 1], 0).into()).expect("a port");
            let address = socket.local_addr().expect("an address");
            (socket, format!("https://{address}"))
        };
        let ((here, former), (there, configured_endpoint), (_closed, desired)) =
            (free(), free(), free());
        let directory = tempfile::tempdir().expect("a directory");
        let text =
            format!("name: a\nlisten-client-urls: \"https://10.0.1.11:1,{configured_endpoint}\"\n");
        std::fs::write(directory.path().join("a.yaml"), text).expect("a file");
        let query = EtcdQuery {
            endpoint: desired.clone(),
            configuration_path: "/a.yaml".to_owned(),
            former_endpoint: former.clone(),
            ..EtcdQuery::default()
        };
        let root = Root::below(directory.path());
        let probe = async || with_current_endpoint(&root, &query).await.endpoint;
        assert_eq!(probe().await, desired);
        let _here = here.listen(8).expect("it listens");
        assert_eq!(probe().await, former);
        let _there = there.listen(8).expect("it listens");
        assert_eq!(probe().await, configured_endpoint);
    }
}
