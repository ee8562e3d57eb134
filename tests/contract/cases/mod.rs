//! Calls to the helper, written once for real hosts and for the model. Both must produce
//! `transcript.txt`.
//!
//! Hosts 1 to 3 have the members of a cluster with authentication and a backup schedule, and host 1
//! has its CA. Host 4 is empty.

/// Makes a unary call on a host. The fields that are not given have their defaults.
macro_rules! call {
    (@value $field:ident) => { $field };
    (@value $field:ident $value:expr) => { $value };
    (
        $site:expr,
        $host:expr => $method:ident($request:ident { $($field:ident $(: $value:expr)?),* $(,)? })
    ) => {{
        #[allow(
            clippy::needless_update,
            clippy::useless_conversion,
            reason = "only some calls need them"
        )]
        let request = host::proto::$request {
            $($field: call!(@value $field $($value)?).into(),)* ..Default::default()
        };
        let mut client = $site.helper($host).await.client();
        let result = Box::pin(client.$method(request)).await;
        $crate::cases::Reply::of(stringify!($method), result)
    }};
}

mod backups;
mod certificates;
mod database;
mod ledger;
mod members;

use std::{fmt::Debug, time::Duration};

use host::{
    Node, NodeError, Pool, SshTarget,
    proto::{EtcdFact, EtcdQuery, Outcome, control_unit_request::Verb, failure::Kind},
};
use serde_json::{Value as Json, json};
use tokio::time::{Instant, sleep};
use tonic::{Response, Status};

pub(crate) const EXPECTED: &str = include_str!("../transcript.txt");

/// The oldest and the newest supported release of etcd.
pub(crate) const VERSIONS: [&str; 2] = ["3.5.21", "3.7.5"];

const CLUSTER: &str = "etcd_cluster/k8s";
/// The owner of what the cases create.
const PROBE: &str = "etcd_client_certificate/probe";
const ID: &str = "00000000000000aa";
const OTHER_ID: &str = "00000000000000bb";
const USER: &str = "etcd-k8s";
const RECIPIENT: &str = "age10usckal2ulglp66epr4ur08fwwqwn07u3pwmzkdzyc7hs2la3ezsjprucr";

/// The resources that the cases expect, by address, in Terraform's JSON syntax.
pub(crate) fn resources(
    version: &str,
    hosts: &[SshTarget],
    s3: &Json,
) -> [(&'static str, Json); 4] {
    let nodes = |count: usize| {
        (1..=count)
            .map(|number| (number.to_string(), json!({ "host": hosts[number - 1].host })))
            .collect::<Json>()
    };
    let handle = "${etcd_cluster.k8s.cluster}";
    [
        ("etcd_step_ca.main", json!({ "name": "main", "nodes": nodes(1), "active_node": "1" })),
        (
            "etcd_cluster.k8s",
            json!({
                "name": "k8s",
                "issuer": "${etcd_step_ca.main.issuer}",
                "nodes": nodes(3),
                "version": version,
                "admin_user": "root",
                "quota_backend_bytes": 16 << 20,
            }),
        ),
        ("etcd_rbac.k8s", json!({ "cluster": handle })),
        (
            "etcd_backup_schedule.k8s",
            json!({
                "name": "k8s",
                "cluster": handle,
                "schedule": "yearly",
                "recipients": [RECIPIENT],
                "secrets_version": 1,
                "s3": s3,
            }),
        ),
    ]
}

/// Fails with the lines that differ from [`EXPECTED`].
pub(crate) fn compare(transcript: &str) {
    let pairs =
        EXPECTED.lines().zip(transcript.lines()).filter(|(expected, found)| expected != found);
    let differences: Vec<String> =
        pairs.map(|(expected, found)| format!("- {expected}\n+ {found}")).collect();
    assert!(differences.is_empty(), "\n{}", differences.join("\n"));
    assert_eq!(EXPECTED, transcript);
}

/// Real or modelled hosts with the [`resources`].
pub(crate) struct Site<'a> {
    pub(crate) pool: Pool,
    pub(crate) hosts: Vec<SshTarget>,
    pub(crate) version: &'a str,
    /// The URL of the bucket.
    pub(crate) bucket: String,
    /// Overwrites a key until the cluster refuses writes.
    pub(crate) fill_database: &'a dyn Fn(),
    /// Cuts the power of these hosts.
    pub(crate) crash: &'a dyn Fn(&[usize]),
}

/// One line for each call: its name, the situation and the result.
#[derive(Default)]
struct Transcript(String);

/// The result of a call.
pub(crate) struct Reply<T> {
    method: &'static str,
    result: Result<T, Kind>,
}

impl<T> Reply<T> {
    pub(crate) fn of(method: &'static str, result: Result<Response<T>, Status>) -> Self {
        Self::new(
            method,
            result.map(Response::into_inner).map_err(|status| {
                host::failure(&status).unwrap_or_else(|| panic!("{method}: {status}"))
            }),
        )
    }

    fn of_stream(method: &'static str, result: Result<T, NodeError>) -> Self {
        Self::new(
            method,
            result.map_err(|error| {
                error.failure().unwrap_or_else(|| panic!("{method}: {error}")).clone()
            }),
        )
    }

    #[expect(clippy::print_stdout, reason = "the messages differ, but they explain a failed test")]
    fn new(method: &'static str, result: Result<T, host::Failure>) -> Self {
        let result = result.inspect_err(|failure| println!("{method}: {}", failure.message));
        Self { method, result: result.map_err(|failure| failure.kind()) }
    }

    /// For a call that later cases depend on.
    #[track_caller]
    fn ok(self) -> T {
        match self.result {
            Ok(value) => value,
            Err(kind) => panic!("{} failed: {kind:?}", self.method),
        }
    }
}

impl Transcript {
    /// Records the part of a reply that `shown` returns.
    fn show<T, D: Debug>(
        &mut self,
        situation: &str,
        reply: &Reply<T>,
        shown: impl FnOnce(&T) -> D,
    ) {
        let result = format!("{:?}", reply.result.as_ref().map(shown));
        self.0.extend([reply.method, ", ", situation, ": ", &result, "\n"]);
    }

    /// Records only whether the call has succeeded.
    fn note<T>(&mut self, situation: &str, reply: &Reply<T>) {
        self.show(situation, reply, |_| ());
    }
}

/// The provider treats an addition and an update alike.
fn change(outcome: i32) -> &'static str {
    if outcome == i32::from(Outcome::NotNeeded) { "not needed" } else { "changed" }
}

/// Repeats a call until its result satisfies `is_done`, for at most two minutes.
async fn until<T>(call: impl AsyncFn() -> Reply<T>, is_done: impl Fn(&T) -> bool) -> Reply<T> {
    let deadline = Instant::now() + Duration::from_mins(2);
    loop {
        let reply = call().await;
        if reply.result.as_ref().map_or_else(|kind| *kind != Kind::NotYet, &is_done)
            || Instant::now() > deadline
        {
            return reply;
        }
        sleep(Duration::from_millis(500)).await;
    }
}

/// Repeats a call while it fails with a transient error, as the provider does.
async fn eventually<T>(call: impl AsyncFn() -> Reply<T>) -> Reply<T> {
    until(call, |_| true).await
}

fn unit(member: usize) -> String {
    format!("etcd-k8s-{member}.service")
}

fn data(member: usize) -> String {
    format!("/var/lib/etcd-members/etcd-k8s-{member}")
}

/// How the helper reaches the member on its host.
fn local(member: usize) -> EtcdQuery {
    EtcdQuery {
        endpoint: "https://127.0.0.1:2379".to_owned(),
        ca_path: "/etc/etcd/ssl/main-root_ca.crt".to_owned(),
        certificate_path: format!("/etc/etcd/ssl/etcd-k8s-{member}-client.crt"),
        key_path: format!("/etc/etcd/ssl/etcd-k8s-{member}-client.key"),
        ..EtcdQuery::default()
    }
}

impl Site<'_> {
    /// Runs all cases, and returns their transcript.
    pub(crate) async fn run(&self) -> String {
        let out = &mut Transcript::default();
        Box::pin(ledger::run(self, out)).await;
        Box::pin(certificates::run(self, out)).await;
        let taken = Box::pin(backups::run(self, out)).await;
        Box::pin(database::run(self, out)).await;
        Box::pin(members::run(self, out)).await;
        Box::pin(backups::restore(self, out, taken)).await;
        std::mem::take(&mut out.0)
    }

    async fn helper(&self, host: usize) -> Node {
        self.pool.node(&self.hosts[host - 1]).await.expect("a helper")
    }

    fn etcdutl(&self) -> String {
        format!("/opt/etcd/{}/etcdutl", self.version)
    }

    async fn cluster_id(&self) -> String {
        call!(self, 1 => observe(ObserveRequest { owners: [CLUSTER.to_owned()] }))
            .ok()
            .owners
            .remove(0)
            .id
    }

    async fn member(&self, host: usize, query: EtcdQuery) -> Reply<EtcdFact> {
        let Reply { method, result } =
            call!(self, host => observe(ObserveRequest { etcd: [query] }));
        Reply { method, result: result.map(|mut facts| facts.etcd.remove(0)) }
    }

    async fn read(&self, host: usize, path: &str) -> String {
        let query = host::proto::FileQuery { path: path.to_owned(), content: true };
        call!(self, host => observe(ObserveRequest { files: [query] }))
            .ok()
            .files
            .remove(0)
            .content
            .expect("a text file")
    }

    /// Starts or stops a member, and waits for that.
    async fn control(&self, member: usize, verb: Verb) -> Reply<host::proto::ControlUnitResponse> {
        call!(self, member => control_unit(ControlUnitRequest {
            owner: CLUSTER, unit: unit(member), verb, timeout_ms: 120_000_u32,
        }))
    }
}
