//! The resolver of a static binary: `/etc/hosts`, and then the name servers in their order.
//!
//! `/etc/resolv.conf` may list a company's server, and a public one as a fallback. If both are
//! asked at once, the public one learns internal names, and its faster NXDOMAIN wins. So a server
//! is asked only when the previous one has failed or is late, and never overrules it with NXDOMAIN.
//! As in glibc, the servers are asked for one name of the search list after the other. Unlike
//! glibc, the next name does not wait for a late server.

use std::{collections::BTreeSet, io, net::IpAddr, time::Duration};

use futures::{StreamExt as _, future::BoxFuture, stream::FuturesOrdered};
use hickory_resolver::{
    Hosts, TokioResolver,
    config::{LookupIpStrategy, ResolveHosts, ResolverConfig, ResolverOpts},
    net::{NetError, runtime::TokioRuntimeProvider},
    proto::{
        op::Query,
        rr::{Name, RecordType},
    },
    system_conf,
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
        let (config, options) = read_configuration()
            .map_err(|error| io::Error::other(format!("/etc/resolv.conf is unusable: {error}")))?;
        let answer = timeout(TIMEOUT, ask_in_order(&config, options, host)).await;
        answer.unwrap_or(Err(NetError::Timeout)).map_err(io::Error::other)
    })
}

#[cfg(not(target_os = "linux"))]
fn read_configuration() -> Result<(ResolverConfig, ResolverOpts), NetError> {
    Ok(system_conf::read_system_conf()?)
}

#[cfg(target_os = "linux")]
fn read_configuration() -> Result<(ResolverConfig, ResolverOpts), NetError> {
    parse_configuration(&std::fs::read("/etc/resolv.conf").unwrap_or_default())
}

/// As in glibc, a file without a name server means the local one. hickory drops the zone of a
/// link-local server, and cannot reach it then, so such a server is skipped.
#[cfg(target_os = "linux")]
fn parse_configuration(text: &[u8]) -> Result<(ResolverConfig, ResolverOpts), NetError> {
    let (config, options) = system_conf::parse_resolv_conf(text).or_else(|_| {
        system_conf::parse_resolv_conf([text, b"\nnameserver 127.0.0.1\n"].concat())
    })?;
    let mut servers = config.name_servers().to_vec();
    servers.retain(|server| !matches!(server.ip, IpAddr::V6(ip) if ip.is_unicast_link_local()));
    if servers.is_empty() {
        let cause = "it has only link-local name servers. Add another one, or list the name in \
                     /etc/hosts";
        return Err(io::Error::other(cause).into());
    }
    let (domain, search) = (config.domain().cloned(), config.search().to_vec());
    Ok((ResolverConfig::from_parts(domain, search, servers), options))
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

/// The fully qualified names to try for `host`, in the order of resolv.conf(5).
fn candidates(config: &ResolverConfig, ndots: usize, host: &str) -> Result<Vec<Name>, NetError> {
    // Unlike glibc, the strict parser rejects underscores.
    let name = Name::from_str_relaxed(host)?;
    if name.is_fqdn() {
        return Ok(vec![name]);
    }
    let domains = config.search().iter().chain(config.domain());
    let mut names: Vec<_> =
        domains.filter_map(|domain| name.clone().append_domain(domain).ok()).collect();
    let position = if usize::from(name.num_labels()) > ndots { 0 } else { names.len() };
    names.insert(position, name.append_domain(&Name::root())?);
    let mut seen = BTreeSet::new();
    names.retain(|name| seen.insert(name.clone()));
    Ok(names)
}

/// One resolver for each name server.
fn resolvers(
    config: &ResolverConfig,
    mut options: ResolverOpts,
) -> Result<Vec<TokioResolver>, NetError> {
    options.ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
    options.use_hosts_file = ResolveHosts::Never;
    // Each query is retransmitted within its own timeout.
    options.attempts = 0;
    let resolvers = config.name_servers().iter().map(|server| {
        let alone = ResolverConfig::from_parts(None, Vec::new(), vec![server.clone()]);
        let builder = TokioResolver::builder_with_config(alone, TokioRuntimeProvider::default());
        builder.with_options(options.clone()).build()
    });
    resolvers.collect()
}

async fn ask_in_order(
    config: &ResolverConfig,
    options: ResolverOpts,
    host: &str,
) -> Result<Vec<IpAddr>, NetError> {
    let names = candidates(config, options.ndots, host)?;
    let resolvers = resolvers(config, options)?;
    let mut late_servers = BTreeSet::new();
    let mut late_queries = FuturesOrdered::new();
    let mut first_failure = None;
    for name in names {
        let mut failure = NetError::Timeout;
        for (server, resolver) in resolvers.iter().enumerate() {
            let mut query = Box::pin(resolver.lookup_ip(name.clone()));
            // A server that is down delays the lookup once, not once for each name.
            let is_late = late_servers.contains(&server);
            let delay = if is_late { Duration::ZERO } else { NEXT_SERVER_DELAY };
            match timeout(delay, &mut query).await {
                Ok(Ok(found)) => return Ok(found.iter().collect()),
                Ok(Err(error)) => failure = error,
                Err(_) => {
                    late_servers.insert(server);
                    late_queries.push_back(query);
                }
            }
            if failure.is_no_records_found() {
                break;
            }
        }
        first_failure.get_or_insert(failure);
    }
    while let Some(answer) = late_queries.next().await {
        if let Ok(found) = answer {
            return Ok(found.iter().collect());
        }
    }
    Err(first_failure.unwrap_or(NetError::Timeout))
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
        answering_by_name(move |_| code, delay).await
    }

    async fn answering_by_name(
        code_for: impl Fn(&str) -> ResponseCode + Send + 'static,
        delay: Duration,
    ) -> NameServerConfig {
        let ((socket, server), mut buffer) = (silent().await, [0; 512]);
        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            while let Ok((size, client)) = socket.recv_from(&mut buffer).await {
                let mut message =
                    Message::from_vec(&buffer[..size]).expect("a query").into_response();
                let query = message.queries[0].clone();
                let code = code_for(&query.name().to_ascii());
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
    #[cfg(target_os = "linux")]
    fn a_file_without_a_usable_server_means_the_local_one_or_names_the_cause() {
        let servers = |text: &str| {
            let (config, _) =
                parse_configuration(text.as_bytes()).map_err(|why| why.to_string())?;
            Ok::<_, String>(Vec::from_iter(config.name_servers().iter().map(|server| server.ip)))
        };
        assert_eq!(servers("search corp.test"), Ok(vec![Ipv4Addr::LOCALHOST.into()]));
        let link_local = "nameserver fe80::1%eth0\n";
        assert_eq!(servers(&format!("{link_local}nameserver {ADDRESS}")), Ok(vec![ADDRESS.into()]));
        assert!(servers(link_local).is_err_and(|why| why.contains("link-local")));
    }

    #[test]
    fn one_address_family_in_the_hosts_file_is_enough() {
        let mut hosts = Hosts::default();
        hosts.read_hosts_conf(&b"192.0.2.1 one.corp.test one # etcd"[..]).expect("a hosts file");
        assert_eq!(lookup_in_hosts_file(&hosts, "One"), [ADDRESS]);
    }

    /// A server that has one name, and says that no other exists.
    async fn having(own: &'static str) -> NameServerConfig {
        let code_for = move |name: &str| {
            if name == own { ResponseCode::NoError } else { ResponseCode::NXDomain }
        };
        answering_by_name(code_for, Duration::ZERO).await
    }

    async fn search(servers: [NameServerConfig; 2], domains: &[&str], host: &str) -> Vec<IpAddr> {
        let domains = domains.iter().map(|domain| domain.parse().expect("a domain")).collect();
        let config = ResolverConfig::from_parts(None, domains, servers.into());
        let found = timeout(TIMEOUT, ask_in_order(&config, ResolverOpts::default(), host)).await;
        found.expect("an answer in time").expect("an address")
    }

    #[tokio::test]
    async fn a_search_domain_does_not_hide_the_failure_of_the_first_server() {
        for failure in [ResponseCode::Refused, ResponseCode::ServFail] {
            let code_for = move |name: &str| {
                if name.ends_with(".corp.test.") { ResponseCode::NXDomain } else { failure }
            };
            let first = answering_by_name(code_for, Duration::ZERO).await;
            let servers = [first, having("store.example.test.").await];
            assert_eq!(search(servers, &["corp.test"], "store.example.test").await, [ADDRESS]);
        }
    }

    #[tokio::test]
    async fn a_server_that_is_down_delays_a_long_search_list_only_once() {
        let (_socket, down) = silent().await;
        let domains = ["a.test", "b.test", "c.test", "d.test", "e.test", "f.test"];
        let servers = [down, having("backup_store.f.test.").await];
        assert_eq!(search(servers, &domains, "backup_store").await, [ADDRESS]);
    }

    #[test]
    fn names_are_tried_in_the_order_of_glibc() {
        let corp = || "corp.test".parse::<Name>().expect("a domain");
        let config = ResolverConfig::from_parts(Some(corp()), vec![corp()], Vec::new());
        for (host, expected) in [
            ("a", &["a.corp.test.", "a."][..]),
            ("a_b.c", &["a_b.c.", "a_b.c.corp.test."]),
            ("a.", &["a."]),
        ] {
            let names = candidates(&config, 1, host).expect("a name");
            assert_eq!(names.iter().map(Name::to_ascii).collect::<Vec<_>>(), expected);
        }
    }
}
