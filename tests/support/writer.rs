//! A client that writes and reads during an operation on its cluster, and checks every response.

use std::{
    collections::BTreeSet,
    error::Error,
    fs,
    io::Write as _,
    net::SocketAddr,
    path::PathBuf,
    thread,
    time::{Duration, Instant, SystemTime},
};

use etcd_client::{Certificate, Client, ConnectOptions, GetOptions, Identity, TlsOptions};
use tokio::{
    sync::oneshot,
    task::JoinSet,
    time::{MissedTickBehavior, interval},
};

use crate::cluster::Member;

/// The interval between requests. Requests overlap, so a member that is down does not hide that
/// others serve.
const PACE: Duration = Duration::from_millis(50);
const LIMIT: Duration = Duration::from_secs(5);

/// A user and its password.
type Login = (&'static str, &'static str);

/// A client URL, and how to connect to it.
#[derive(Clone, Debug)]
pub struct Endpoint {
    pub url: String,
    /// The files with the roots, the certificate and the key, which are read for each connection.
    pub tls: Option<[PathBuf; 3]>,
}

/// A write that the cluster acknowledged.
#[derive(Debug)]
pub struct Acknowledged {
    pub key: String,
    pub revision: i64,
    pub sent_at: SystemTime,
}

/// The responses that the client received.
#[derive(Debug, Default)]
pub struct History {
    /// The prefix of its keys.
    prefix: String,
    pub written: Vec<Acknowledged>,
    /// The highest revision in any response.
    revision: i64,
    /// Stale reads, which missed a write that was acknowledged before they began.
    pub stale: Vec<String>,
    /// The longest time in which no write was acknowledged.
    pub longest_pause: Duration,
}

impl History {
    /// Acknowledged keys that this member does not have.
    pub fn lost(&self, member: &Member<'_>) -> Result<Vec<&String>, Box<dyn Error>> {
        let there = member.etcdctl(&["get", &self.prefix, "--prefix", "--keys-only"])?;
        let there: BTreeSet<&str> = there.lines().collect();
        let written = self.written.iter().map(|write| &write.key);
        Ok(written.filter(|key| !there.contains(key.as_str())).collect())
    }
}

/// The outcome of one request.
enum Answer {
    Written(Acknowledged),
    Read(i64),
    Stale(String),
}

/// Writes through these members in turn during an operation. Checks that no read is stale and no
/// acknowledged write is lost, and prints the longest time without an acknowledged write.
///
/// # Errors
/// The operation failed, a write was lost, or a read was stale.
pub fn while_writing(
    members: &[Member<'_>],
    work: impl FnOnce() -> Result<(), Box<dyn Error>>,
) -> Result<(), Box<dyn Error>> {
    let (result, history) = record(members, PACE, work)?;
    result?;
    let lost = history.lost(&members[0])?;
    check(&history, &lost, &format!("cluster {}", members[0].cluster))
}

/// Like [`while_writing`], for members of any layout. One of them must serve after the operation.
///
/// # Errors
/// The operation failed, a write was lost, or a read was stale.
pub fn while_writing_to(
    endpoints: &[Endpoint],
    work: impl FnOnce() -> Result<(), Box<dyn Error>>,
) -> Result<(), Box<dyn Error>> {
    while_writing_with(None, endpoints, work)
}

/// Like [`while_writing`]. The client also logs in, and does so again after each failed request.
///
/// # Errors
/// The operation failed, a write was lost, or a read was stale.
pub fn while_writing_as(
    login: Login,
    members: &[Member<'_>],
    work: impl FnOnce() -> Result<(), Box<dyn Error>>,
) -> Result<(), Box<dyn Error>> {
    let endpoints = members.iter().map(|member| endpoint(member, member.port));
    while_writing_with(Some(login), &endpoints.collect::<Vec<_>>(), work)
}

fn while_writing_with(
    login: Option<Login>,
    endpoints: &[Endpoint],
    work: impl FnOnce() -> Result<(), Box<dyn Error>>,
) -> Result<(), Box<dyn Error>> {
    let (result, history) = record_at(login, endpoints, PACE, work)?;
    result?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut listings = endpoints.iter();
    let there =
        listings.find_map(|endpoint| runtime.block_on(keys(endpoint, login, &history.prefix)));
    let there = there.ok_or("no endpoint serves")?;
    let written = history.written.iter().map(|write| &write.key);
    let lost: Vec<&String> = written.filter(|key| !there.contains(*key)).collect();
    check(&history, &lost, &endpoints[0].url)
}

async fn keys(endpoint: &Endpoint, login: Option<Login>, prefix: &str) -> Option<BTreeSet<String>> {
    let options = GetOptions::new().with_prefix().with_keys_only();
    let mut client = connect(endpoint, login).await?;
    let response = client.get(prefix, Some(options)).await.ok()?;
    let keys = response.kvs().iter().filter_map(|pair| pair.key_str().ok());
    Some(keys.map(str::to_owned).collect())
}

fn check(history: &History, lost: &[&String], target: &str) -> Result<(), Box<dyn Error>> {
    let History { written, stale, longest_pause, .. } = history;
    let _ = writeln!(
        std::io::stderr(),
        "{}, {target}: {} writes acknowledged, longest pause {} ms",
        thread::current().name().unwrap_or_default(),
        written.len(),
        longest_pause.as_millis()
    );
    if written.is_empty() || !lost.is_empty() || !stale.is_empty() {
        return Err(
            format!("{} writes; lost: {lost:?}; stale reads: {stale:?}", written.len()).into()
        );
    }
    Ok(())
}

/// Writes and reads once in each `period` during `work`. Members that have no certificate on their
/// host are skipped.
pub fn record<T>(
    members: &[Member<'_>],
    period: Duration,
    work: impl FnOnce() -> T,
) -> Result<(T, History), Box<dyn Error>> {
    let endpoints = members.iter().flat_map(|member| {
        let ports = std::iter::once(member.port).chain(member.other_port);
        ports.map(move |port| endpoint(member, port))
    });
    record_at(None, &endpoints.collect::<Vec<_>>(), period, work)
}

fn record_at<T>(
    login: Option<Login>,
    endpoints: &[Endpoint],
    period: Duration,
    work: impl FnOnce() -> T,
) -> Result<(T, History), Box<dyn Error>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    // Keys of an earlier writer must not mask lost ones.
    let prefix = format!("written/{}/", std::time::UNIX_EPOCH.elapsed()?.as_nanos());
    Ok(thread::scope(|scope| {
        // It is also dropped if the work panics.
        let (running, over) = oneshot::channel::<()>();
        let writer =
            scope.spawn(|| runtime.block_on(write(login, endpoints, prefix, period, over)));
        let result = work();
        drop(running);
        (result, writer.join().expect("the writer does not panic"))
    }))
}

async fn write(
    login: Option<Login>,
    places: &[Endpoint],
    prefix: String,
    period: Duration,
    mut over: oneshot::Receiver<()>,
) -> History {
    let mut clients: Vec<Option<Client>> = vec![None; places.len()];
    let (mut history, mut requests) = (History::default(), JoinSet::new());
    let (mut ticks, mut number, mut last) = (interval(period), 0, Instant::now());
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = &mut over => break,
            _ = ticks.tick() => {
                let mut place = 0;
                for _ in places {
                    number += 1;
                    place = number % places.len();
                    if clients[place].is_none() {
                        clients[place] = connect(&places[place], login).await;
                    }
                    if clients[place].is_some() {
                        break;
                    }
                }
                let Some(client) = &clients[place] else { continue };
                let writing = put(client.clone(), format!("{prefix}{number}"));
                requests.spawn(async move { (place, writing.await) });
                if let Some(write) = history.written.last() {
                    let reading = get(client.clone(), write.key.clone(), history.revision);
                    requests.spawn(async move { (place, reading.await) });
                }
            }
            Some(ended) = requests.join_next() => match ended.expect("no request panics") {
                // The host may have other certificates by now.
                (place, None) => clients[place] = None,
                (_, Some(Answer::Stale(what))) => history.stale.push(what),
                (
                    _, Some(Answer::Read(revision))
                ) => history.revision = history.revision.max(revision),
                (_, Some(Answer::Written(write))) => {
                    history.revision = history.revision.max(write.revision);
                    history.written.push(write);
                    history.longest_pause = history.longest_pause.max(last.elapsed());
                    last = Instant::now();
                }
            },
        }
    }
    history.longest_pause = history.longest_pause.max(last.elapsed());
    History { prefix, ..history }
}

async fn put(mut client: Client, key: String) -> Option<Answer> {
    let sent_at = SystemTime::now();
    let answer = client.put(key.as_str(), "x", None).await.ok()?;
    Some(Answer::Written(Acknowledged { key, revision: answer.header()?.revision(), sent_at }))
}

/// Reads a key that was acknowledged, when `known` was the highest revision.
async fn get(mut client: Client, key: String, known: i64) -> Option<Answer> {
    let answer = client.get(key.as_str(), None).await.ok()?;
    let revision = answer.header()?.revision();
    Some(if revision < known || answer.kvs().is_empty() {
        Answer::Stale(format!("{key} at revision {revision}, after {known}"))
    } else {
        Answer::Read(revision)
    })
}

fn endpoint(member: &Member<'_>, port: u16) -> Endpoint {
    let directory = member.host.root_directory().join("etc/etcd/ssl");
    let own = |end: &str| format!("etcd-{}-{}-client.{end}", member.cluster, member.key);
    let names = ["main-root_ca.crt".to_owned(), own("crt"), own("key")];
    Endpoint {
        url: format!("https://{}", SocketAddr::new(member.host.address(), port)),
        tls: Some(names.map(|name| directory.join(name))),
    }
}

async fn connect(endpoint: &Endpoint, login: Option<Login>) -> Option<Client> {
    let mut options = ConnectOptions::new().with_connect_timeout(LIMIT).with_timeout(LIMIT);
    if let Some([roots, certificate, key]) = &endpoint.tls {
        let identity = Identity::from_pem(fs::read(certificate).ok()?, fs::read(key).ok()?);
        let roots = Certificate::from_pem(fs::read(roots).ok()?);
        options = options.with_tls(TlsOptions::new().ca_certificate(roots).identity(identity));
    }
    if let Some((user, password)) = login {
        options = options.with_user(user, password);
    }
    Client::connect([&endpoint.url], Some(options)).await.ok()
}
