//! The resolver of a static binary: `/etc/hosts`, and then the name servers in their order.
//!
//! `/etc/resolv.conf` may list a company's server, and a public one as a fallback. If both are
//! asked at once, the public one learns internal names, and its faster NXDOMAIN wins. So a server
//! is asked only when the previous one has failed or is late, and never overrules it with NXDOMAIN.

use std::{io, net::IpAddr, time::Duration};

use futures::{StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use hickory_resolver::{
    Hosts, TokioResolver,
    config::{LookupIpStrategy, ResolveHosts, ResolverConfig, ResolverOpts},
    net::{NetError, runtime::TokioRuntimeProvider},
    proto::{
        op::Query,
        rr::{Name, RecordType},
    },
    system_conf::read_system_conf,
};
use tokio::time::timeout;

/// Shorter than glibc's 5 s, because the connect timeouts of HTTP clients include the lookup.
const NEXT_SERVER_DELAY: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) fn lookup(host: &str) -> BoxFuture<'_, io::Result<Vec<IpAddr>>> {
    Box::pin(async move {
        let listed = lookup_in_hosts_file(&Hosts::from_system().unwrap_or_default(), host);
        if !listed.is_empty() {
            return Ok(listed);
        }
        let (config, options) = read_system_conf()
            .map_err(|error| io::Error::other(format!("/etc/resolv.conf is unusable: {error}")))?;
        let answer = timeout(TIMEOUT, ask_in_order(&config, options, host)).await;
        answer.unwrap_or(Err(NetError::Timeout)).map_err(io::Error::other)
    })
}

fn lookup_in_hosts_file(hosts: &Hosts, host: &str) -> Vec<IpAddr> {
    let Ok(name) = Name::from_str_relaxed(host) else { return Vec::new() };
    let mut addresses = Vec::new();
    for kind in [RecordType::A, RecordType::AAAA] {
        if let Some(found) = hosts.lookup_static_host(&Query::query(name.clone(), kind)) {
            addresses.extend(found.answers().iter().filter_map(|record| record.data.ip_addr()));
        }
    }
    addresses
}

async fn ask_in_order(
    config: &ResolverConfig,
    mut options: ResolverOpts,
    host: &str,
) -> Result<Vec<IpAddr>, NetError> {
    options.ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
    options.use_hosts_file = ResolveHosts::Never;
    // Each query is retransmitted within its own timeout.
    options.attempts = 0;
    let mut pending = FuturesUnordered::new();
    let mut failure = NetError::Timeout;
    for server in config.name_servers() {
        let domain = config.domain().cloned();
        let search = config.search().to_vec();
        let alone = ResolverConfig::from_parts(domain, search, vec![server.clone()]);
        let builder = TokioResolver::builder_with_config(alone, TokioRuntimeProvider::default());
        let resolver = builder.with_options(options.clone()).build()?;
        pending.push(async move { Ok(resolver.lookup_ip(host).await?.iter().collect()) });
        match timeout(NEXT_SERVER_DELAY, pending.next()).await {
            Ok(Some(Ok(addresses))) => return Ok(addresses),
            Ok(Some(Err(error))) => failure = error,
            Ok(None) | Err(_) => {}
        }
        if failure.is_no_records_found() {
            break;
        }
    }
    while let Some(answer) = pending.next().await {
        if answer.is_ok() {
            return answer;
        }
    }
    Err(failure)
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use hickory_resolver::{
        config::NameServerConfig,
        proto::{
            op::{Message, ResponseCode},
            rr::{RData, Record},
        },
    };
    use tokio::net::UdpSocket;

    use super::*;

    const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

    async fn silent() -> (UdpSocket, NameServerConfig) {
        let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a port");
        let address = socket.local_addr().expect("an address");
        let mut server = NameServerConfig::udp(address.ip());
        server.connections[0].port = address.port();
        (socket, server)
    }

    async fn answering(code: ResponseCode, delay: Duration) -> NameServerConfig {
        let ((socket, server), mut buffer) = (silent().await, [0; 512]);
        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            while let Ok((size, client)) = socket.recv_from(&mut buffer).await {
                let mut message =
                    Message::from_vec(&buffer[..size]).expect("a query").into_response();
                let query = message.queries[0].clone();
                message.metadata.response_code = code;
                if code == ResponseCode::NoError && query.query_type() == RecordType::A {
                    message.add_answer(Record::from_rdata(
                        query.name().clone(),
                        1,
                        RData::A(ADDRESS.into()),
                    ));
                }
                let _ = socket.send_to(&message.to_vec().expect("a response"), client).await;
            }
        });
        server
    }

    async fn resolves(servers: [NameServerConfig; 2]) -> bool {
        let config = ResolverConfig::from_parts(None, Vec::new(), servers.into());
        let found = ask_in_order(&config, ResolverOpts::default(), "one.corp.test").await;
        found.is_ok_and(|addresses| addresses == [ADDRESS])
    }

    #[tokio::test]
    async fn the_second_server_is_not_asked_if_the_first_answers() {
        for (code, is_found) in [(ResponseCode::NoError, true), (ResponseCode::NXDomain, false)] {
            let (public, second) = silent().await;
            assert_eq!(resolves([answering(code, Duration::ZERO).await, second]).await, is_found);
            assert!(public.try_recv(&mut [0; 512]).is_err(), "the name was disclosed");
        }
    }

    #[tokio::test]
    async fn the_second_server_replaces_one_that_fails_or_is_down() {
        let (_socket, down) = silent().await;
        for first in [down, answering(ResponseCode::ServFail, Duration::ZERO).await] {
            assert!(
                resolves([first, answering(ResponseCode::NoError, Duration::ZERO).await]).await
            );
        }
    }

    #[tokio::test]
    async fn the_second_server_does_not_overrule_a_slow_one() {
        let slow =
            answering(ResponseCode::NoError, NEXT_SERVER_DELAY + NEXT_SERVER_DELAY / 4).await;
        assert!(resolves([slow, answering(ResponseCode::NXDomain, Duration::ZERO).await]).await);
    }

    #[test]
    fn one_address_family_in_the_hosts_file_is_enough() {
        let mut hosts = Hosts::default();
        hosts.read_hosts_conf(&b"192.0.2.1 one.corp.test one # etcd"[..]).expect("a hosts file");
        assert_eq!(lookup_in_hosts_file(&hosts, "One"), [ADDRESS]);
    }
}
