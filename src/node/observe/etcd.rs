//! Facts about an etcd member, from its API.

use std::{
    io,
    time::{Duration, Instant},
};

use etcd_client::{Certificate, ConnectOptions, GetOptions, Identity, TlsOptions};
use formats::role::ROOT_USER;
use tonic::transport::{Channel, Endpoint};

use super::{
    alarms::status_and_alarms,
    auth_status,
    token::Signer,
    unresponsive,
    version::{self, Version},
};
use crate::{
    failure::{Failed, chain},
    files::{bounded, root::Root},
    pki::{ca, x509},
    proto::{CertificateFact, EtcdFact, EtcdMember, EtcdQuery, failure::Kind},
    system::latency::{SLOW_TIMEOUT, accepts},
};

/// The timeout of the first probe. A member without a leader blocks some requests for this long.
const FIRST_TIMEOUT_MS: u32 = 2000;

/// The timeout for hashing all keys. It must be shorter than the provider's timeout for observing a
/// host.
const HASH_TIMEOUT_MS: u32 = 25_000;
/// A key that is never written. A linearizable read of it still requires quorum.
pub(crate) const PROBE_KEY: &str = "etcd-node/health";

/// Part of etcd's message for a request that has neither a token nor a certificate.
const NO_USER: &str = "user name is empty";

pub(crate) struct Client(pub(crate) etcd_client::Client);

impl Client {
    /// Connects with the identity of the query's certificate, or with tokens if the member ignores certificates.
    pub(crate) async fn connect(root: &Root, query: &EtcdQuery) -> Result<Self, Failed> {
        let query = &with_current_endpoint(root, query).await;
        if let Some(signer) = Signer::load(root, query) {
            return Box::pin(Self::connect_with(root, query, signer)).await;
        }
        let mut options = ConnectOptions::new()
            .with_connect_timeout(limit(query))
            .with_timeout(limit(query));
        if !query.ca_path.is_empty() {
            options = options.with_tls(tls(root, query)?);
        }
        etcd_client::Client::connect([&query.endpoint], Some(options))
            .await
            .map(Self)
            .map_err(|error| failed(query, &error))
    }

    async fn connect_with(root: &Root, query: &EtcdQuery, signer: Signer) -> Result<Self, Failed> {
        let channel = open(root, query).await?;
        Self::authenticated(query, channel, Some(signer)).await
    }

    /// Uses an open connection, with tokens if the member needs them.
    async fn authenticated(
        query: &EtcdQuery,
        channel: Channel,
        signer: Option<Signer>,
    ) -> Result<Self, Failed> {
        if let Some(signer) = signer
            && Box::pin(needs_token(query, &channel)).await?
        {
            return Self::over(query, signer.wrap(channel)).await;
        }
        Self::over(query, etcd_client::Channel::Tonic(channel)).await
    }

    async fn over(query: &EtcdQuery, channel: etcd_client::Channel) -> Result<Self, Failed> {
        etcd_client::Client::from_channel(channel, None)
            .await
            .map(Self)
            .map_err(|error| failed(query, &error))
    }
}

async fn open(root: &Root, query: &EtcdQuery) -> Result<Channel, Failed> {
    let unconnected = |error: tonic::transport::Error| failed(query, &error.into());
    let tls = tls(root, query)?;
    let endpoint = Endpoint::from_shared(query.endpoint.clone())
        .and_then(|endpoint| endpoint.tls_config(tls))
        .map_err(unconnected)?;
    let endpoint = endpoint.connect_timeout(limit(query)).timeout(limit(query));
    Box::pin(endpoint.connect()).await.map_err(unconnected)
}

/// Whether the member requires a user and ignores the certificate. Members differ during a rolling change, and one that
/// uses certificates rejects the helper's tokens. Learners and members without quorum also answer this request.
async fn needs_token(query: &EtcdQuery, channel: &Channel) -> Result<bool, Failed> {
    let channel = etcd_client::Channel::Tonic(channel.clone());
    let mut client = Client::over(query, channel).await?.0;
    let options = GetOptions::new().with_serializable().with_count_only();
    let Err(error) = client.get(PROBE_KEY, Some(options)).await else {
        return Ok(false);
    };
    let failure = failed(query, &error);
    if failure.0.kind() == Kind::NotYet {
        return Err(failure);
    }
    Ok(text(&error).contains(NO_USER))
}

fn read(root: &Root, path: &str) -> Result<Vec<u8>, Failed> {
    let place = root.checked_path(path)?;
    let file = bounded::read(&place).map_err(|error| Failed::io("reading", &place, &error))?;
    Ok(file.bytes)
}

fn tls(root: &Root, query: &EtcdQuery) -> Result<TlsOptions, Failed> {
    let ca = Certificate::from_pem(read(root, &query.ca_path)?);
    let identity = Identity::from_pem(
        read(root, &query.certificate_path)?,
        read(root, &query.key_path)?,
    );
    let tls = TlsOptions::new().ca_certificate(ca).identity(identity);
    Ok(match server_name(query) {
        Some(name) => tls.domain_name(name),
        None => tls,
    })
}

/// Whether the query's certificate has the common name of etcd's user root.
pub(crate) fn authenticates_as_root(root: &Root, query: &EtcdQuery) -> bool {
    common_name(root, query) == ROOT_USER
}

fn common_name(root: &Root, query: &EtcdQuery) -> String {
    let mut fact = CertificateFact::default();
    let chain = read(root, &query.certificate_path).unwrap_or_default();
    x509::describe(&mut fact, &chain, None);
    fact.common_name
}

pub(crate) async fn has_authentication(root: &Root, query: &EtcdQuery) -> Result<bool, Failed> {
    let channel = open(root, query).await?;
    has_authentication_over(root, query, channel).await
}

async fn has_authentication_over(
    root: &Root,
    query: &EtcdQuery,
    channel: Channel,
) -> Result<bool, Failed> {
    let denied = |status: tonic::Status| failed(query, &status.into());
    let mut token = None;
    if let Some(signer) = Signer::load(root, query)
        && Box::pin(needs_token(query, &channel)).await?
    {
        token = Some(signer.token().map_err(denied)?);
    }
    let status = Box::pin(auth_status::read(channel, token)).await;
    Ok(status.map_err(denied)?.enabled)
}

/// Returns the query with the endpoint that the member currently listens on. After a port change,
/// it keeps the old port until it is restarted.
async fn with_current_endpoint(root: &Root, query: &EtcdQuery) -> EtcdQuery {
    let configured_endpoint =
        configured_endpoint(root, &query.configuration_path).unwrap_or_default();
    let candidates = [
        &configured_endpoint,
        &query.endpoint,
        &query.former_endpoint,
    ];
    let mut endpoint = &query.endpoint;
    if candidates
        .iter()
        .any(|place| !place.is_empty() && *place != endpoint)
    {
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
    let mut lines = text.lines();
    let urls = lines.find_map(|line| line.strip_prefix("listen-client-urls:"))?;
    let mut urls = urls.trim().trim_matches('"').split(',');
    let url = urls.find(|url| url.contains("//127.0.0.1:") || url.contains("//[::1]:"))?;
    Some(url.to_owned())
}

/// The name that only this cluster's members have. Another cluster's member on this host, under the
/// same CA, has the same addresses in its certificate and could answer while the port is free.
fn server_name(query: &EtcdQuery) -> Option<&str> {
    (!query.server_name.is_empty()).then_some(query.server_name.as_str())
}

fn limit(query: &EtcdQuery) -> Duration {
    if query.timeout_ms == 0 {
        SLOW_TIMEOUT
    } else {
        Duration::from_millis(query.timeout_ms.into())
    }
}

/// Converts a client error, and classifies it as transient or permanent.
pub(crate) fn failed(query: &EtcdQuery, error: &etcd_client::Error) -> Failed {
    // Messages from `api/v3rpc/rpctypes/error.go`. The gRPC codes alone do not identify these
    // errors.
    const TRANSIENT: [&str; 8] = [
        "unhealthy cluster",
        "not ready",
        "no leader",
        "leader changed",
        "in sync with leader",
        "timed out",
        "too many learner",
        "server stopped",
    ];
    let text = text(error);
    let is_unanswered = matches!(error, etcd_client::Error::TransportError(_))
        || matches!(error, etcd_client::Error::GRpcStatus(status)
            if matches!(status.code(), tonic::Code::Unavailable | tonic::Code::DeadlineExceeded | tonic::Code::Cancelled));
    let is_transient = is_unanswered || TRANSIENT.iter().any(|part| text.contains(part));
    let kind = if is_transient {
        Kind::NotYet
    } else {
        Kind::Etcd
    };
    Failed::new(
        kind,
        &query.endpoint,
        format!(
            "the request to the member at {} failed: {text}",
            query.endpoint
        ),
    )
    .output(&text)
}

/// etcd's own message if it responded, or else the transport error.
fn text(error: &etcd_client::Error) -> String {
    match error {
        etcd_client::Error::GRpcStatus(status) => status.message().to_owned(),
        other => chain(other),
    }
}

/// Whether etcd's RBAC denied the request. A read is denied only after consensus
/// (`EtcdServer.Range`), so a denial still proves quorum.
fn is_denied(error: &etcd_client::Error) -> bool {
    let text = text(error);
    [
        "permission denied",
        NO_USER,
        "invalid auth token",
        "user name not found",
        "user not found",
    ]
    .iter()
    .any(|part| text.contains(part))
}

/// Observes a member. Unless the query sets a timeout, a member that is slow to respond gets a second, longer probe.
pub(crate) async fn fact(root: &Root, query: &EtcdQuery) -> EtcdFact {
    let query = &with_current_endpoint(root, query).await;
    if query.timeout_ms != 0 {
        return attempt(root, query).await;
    }
    let first = EtcdQuery {
        timeout_ms: FIRST_TIMEOUT_MS,
        ..query.clone()
    };
    let mut fact = attempt(root, &first).await;
    if fact.timed_out && !unresponsive::contains(&query.endpoint) {
        if accepts(&query.endpoint).await {
            fact = attempt(root, query).await;
        }
        if fact.timed_out {
            unresponsive::insert(&query.endpoint);
        }
    }
    if spans_election(&fact) {
        fact = attempt(root, query).await;
    }
    fact
}

/// Whether a leader was elected during the probe, so that its result is already out of date.
fn spans_election(fact: &EtcdFact) -> bool {
    fact.linearizable_error.contains("leader changed") || (fact.linearizable && fact.leader_id == 0)
}

async fn attempt(root: &Root, query: &EtcdQuery) -> EtcdFact {
    let started = Instant::now();
    let mut fact = EtcdFact {
        endpoint: query.endpoint.clone(),
        ..EtcdFact::default()
    };
    if let Err(why) = Box::pin(probe(root, query, &mut fact)).await {
        fact.error = why;
    }
    let has_failed = !fact.error.is_empty() || !(fact.linearizable || fact.is_learner);
    let is_leaderless = fact.reachable && fact.leader_id == 0;
    // The HTTP client, the gRPC client and etcd each report a timeout in their own way.
    fact.timed_out = has_failed && !is_leaderless && started.elapsed() >= limit(query);
    if !fact.timed_out {
        unresponsive::remove(&query.endpoint);
    }
    fact
}

async fn probe(root: &Root, query: &EtcdQuery, fact: &mut EtcdFact) -> Result<(), String> {
    let (version, channel) = Box::pin(contact(root, query)).await?;
    fact.version = version.etcdserver;
    if version.etcdcluster != "not_decided" {
        fact.cluster_version = version.etcdcluster;
    }
    fact.storage_version = version.storage;
    if query.disk {
        // An old member, or one with a separate metrics port, serves no metrics here.
        let metrics = get(root, query, "metrics").await.unwrap_or_default();
        fact.disk_ms = disk_ms(&metrics).unwrap_or_default();
    }
    let client = match channel.clone() {
        Some(channel) => Client::authenticated(query, channel, Signer::load(root, query)).await,
        None => Client::connect(root, query).await,
    };
    let mut client = client.map_err(|failed| failed.0.message)?.0;
    let (mut lister, mut reader, mut hasher) = (client.clone(), client.clone(), client.clone());
    let options = GetOptions::new().with_limit(1).with_count_only();
    let read = reader.get(PROBE_KEY, Some(options));
    let ((status, alarms), members, read, hash) = tokio::join!(
        Box::pin(status_and_alarms(client.clone(), query.lazy_alarms)),
        lister.member_list(),
        read,
        // Like membership changes, this requires the root role in all versions. The future revision
        // means that nothing is hashed.
        hasher.hash_kv(i64::MAX),
    );
    if let Err(error) = hash
        && is_denied(&error)
    {
        fact.denied = text(&error);
        fact.presented_name = common_name(root, query);
    }
    let status = status.map_err(|error| format!("status: {}", text(&error)))?;
    fact.reachable = true;
    if let Some(header) = status.header() {
        fact.cluster_id = header.cluster_id();
        fact.member_id = header.member_id();
        fact.revision = header.revision();
    }
    fact.leader_id = status.leader();
    fact.database_size_bytes = status.db_size();
    fact.database_size_in_use_bytes = status.raft_used_db_size();
    fact.is_learner = status.is_learner();
    let downgrade = status.downgrade_info().filter(|info| info.enabled());
    fact.downgrade_target =
        downgrade.map_or_else(String::new, |info| info.target_version().to_owned());
    match read {
        Ok(_) => fact.linearizable = true,
        Err(error) if is_denied(&error) => fact.linearizable = true,
        // Users or roles changed while a token was in flight, which etcd also checks after consensus.
        Err(error) if text(&error).contains("revision of auth store is old") => {
            fact.linearizable = true;
        }
        // etcd 3.5 rejects all reads during a CORRUPT alarm, but only after consensus.
        Err(error) if text(&error).contains("corrupt cluster") => fact.linearizable = true,
        Err(error) => fact.linearizable_error = text(&error),
    }
    let members = members.map_err(|error| format!("member list: {}", text(&error)))?;
    fact.members = members.members().iter().map(member).collect();
    fact.alarms = alarms.map_err(|error| format!("alarms: {}", text(&error)))?;
    if fact.linearizable && fact.alarms.iter().any(|alarm| alarm.kind == "CORRUPT") {
        fact.data_hash = data_hash(root, query).await.unwrap_or_default();
    }
    if fact.linearizable && authenticates_as_root(root, query) {
        let is_enabled = match channel {
            Some(channel) => has_authentication_over(root, query, channel).await.ok(),
            None => has_authentication(root, query).await.ok(),
        };
        fact.is_authentication_off = is_enabled == Some(false);
        fact.is_authentication_on = is_enabled == Some(true);
    }
    if fact.revision > 1 && fact.alarms.iter().any(|alarm| alarm.kind == "NOSPACE") {
        // etcd rejects a read of a compacted revision.
        let previous = GetOptions::new().with_revision(fact.revision - 1);
        fact.has_history = client.get(PROBE_KEY, Some(previous)).await.is_ok();
    }
    Ok(())
}

async fn data_hash(root: &Root, query: &EtcdQuery) -> Option<String> {
    let long_query = EtcdQuery {
        timeout_ms: HASH_TIMEOUT_MS,
        ..query.clone()
    };
    let mut client = Client::connect(root, &long_query).await.ok()?.0;
    let hashed = client.hash_kv(0).await.ok()?;
    Some(format!(
        "{}/{}/{}",
        hashed.header()?.revision(),
        hashed.compact_version(),
        hashed.hash()
    ))
}

/// Reads the member's version. Also returns the connection, if it can carry gRPC calls.
async fn contact(root: &Root, query: &EtcdQuery) -> Result<(Version, Option<Channel>), String> {
    // Without TLS, etcd takes every HTTP/2 connection for gRPC.
    if query.ca_path.is_empty() {
        return Ok((version_alone(root, query).await?, None));
    }
    let attempts = async {
        if let Ok(channel) = open(root, query).await
            && let Some(version) = version::read(channel.clone()).await
        {
            return Ok((version, Some(channel)));
        }
        version_alone(root, query)
            .await
            .map(|version| (version, None))
    };
    let result = tokio::time::timeout(limit(query), attempts).await;
    result.map_err(|_| format!("the request for {}/version timed out", query.endpoint))?
}

/// Requests the version on a connection of its own. Unlike gRPC, this names the cause if the member rejects the certificate.
async fn version_alone(root: &Root, query: &EtcdQuery) -> Result<Version, String> {
    let text = get(root, query, "version").await?;
    serde_json::from_str(&text)
        .map_err(|error| format!("the /version response cannot be parsed: {error}"))
}

/// The 99th percentile of WAL fsync latency, as the upper bound of its histogram bucket.
fn disk_ms(metrics: &str) -> Option<u32> {
    const NAME: &str = "etcd_disk_wal_fsync_duration_seconds_";
    let lines = metrics.lines().filter_map(|line| line.strip_prefix(NAME));
    let mut all = 0.0;
    let mut buckets: Vec<(f64, f64)> = Vec::new();
    for line in lines {
        let (name, value) = line.rsplit_once(' ')?;
        let value: f64 = value.parse().ok()?;
        if name == "count" {
            all = value;
        } else if let Some(limit) = name.strip_prefix("bucket{le=\"") {
            let limit: f64 = limit.trim_end_matches("\"}").parse().ok()?;
            buckets.push((limit, value));
        }
    }
    let (limit, _) = buckets
        .into_iter()
        .find(|(_, count)| all > 0.0 && *count >= all * 0.99)?;
    let limit = Duration::try_from_secs_f64(limit).ok()?;
    u32::try_from(limit.as_millis()).ok()
}

/// Sends an HTTP GET request to the member.
async fn get(root: &Root, query: &EtcdQuery, path: &str) -> Result<String, String> {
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
    let client = client().map_err(|failed| failed.0.message)?;
    let response = client
        .get(format!("{}/{path}", query.endpoint.trim_end_matches('/')))
        .timeout(limit(query))
        .send()
        .await
        .map_err(|error| chain(&error))?;
    ca::text(response).await.map_err(|error| chain(&error))
}

pub(crate) fn member(member: &etcd_client::Member) -> EtcdMember {
    EtcdMember {
        id: member.id(),
        name: member.name().to_owned(),
        peer_urls: member.peer_urls().to_vec(),
        client_urls: member.client_urls().to_vec(),
        is_learner: member.is_learner(),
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

    #[test]
    fn reads_the_fsync_latency_from_the_histogram() {
        let name = "etcd_disk_wal_fsync_duration_seconds";
        let text = |counts: [u32; 3]| {
            format!(
                "# TYPE {name} histogram\n{name}_bucket{{le=\"0.001\"}} {}\n{name}_bucket{{le=\"0.016\"}} {}\n\
                 {name}_bucket{{le=\"+Inf\"}} {}\n{name}_sum 1.5\n{name}_count {}\n",
                counts[0], counts[1], counts[2], counts[2]
            )
        };
        assert_eq!(disk_ms(&text([100, 100, 100])), Some(1));
        assert_eq!(disk_ms(&text([90, 99, 100])), Some(16));
        assert_eq!(
            disk_ms(&text([0, 0, 100])),
            None,
            "slower than the last bucket"
        );
        assert_eq!(disk_ms(&text([0, 0, 0])), None);
        assert_eq!(disk_ms("other 1\n"), None);
    }
}
