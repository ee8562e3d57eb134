//! The hosts of one resource: their targets, and calls to them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Deref,
    sync::Arc,
    time::Duration,
};

use formats::name::NodeKey;
use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use host::{
    Client, Node, NodeError, Patience, SshTarget,
    proto::{
        Failure, ObserveRequest, ObserveResponse, ReadRbacRequest, ReadRbacResponse, failure::Kind,
    },
};
use model::{Diagnostic, Diagnostics};
use parking_lot::Mutex;
use planning::config::node::{NODES, NodeConfig};
use tokio::time::{Instant, timeout_at};

use crate::{diagnostics::HostError, executor::Retry, session::Session};

/// How long a host may be unreachable during a change before the change fails.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_mins(1);

/// How long to wait for another run's lock.
const LOCK_TIMEOUT: Duration = Duration::from_mins(2);

/// The timeout of a call that only writes a record or takes a lock. The helper waits up to a minute
/// for a host lock.
const RECORD_TIMEOUT: Duration = Duration::from_mins(2);

/// The timeout of any other call. The slowest one removes the data of a large member.
const CALL_LIMIT: Duration = Duration::from_mins(15);

/// Longest wait for the answer to a call: an unresponsive host must not block a run forever.
/// A call that builds an image, or moves a database or an archive, takes as long as its size and
/// the link require. So does a unit that takes a backup, and each `ControlUnit` has a timeout.
fn limit(call: &str) -> Duration {
    match call {
        "BuildImage" | "DownloadSnapshot" | "ReadSnapshot" | "KeepSnapshot" | "BackUp"
        | "BackUpCluster" | "StageMember" | "PrepareDatabase" | "InstallData" | "Install"
        | "ControlUnit" => Duration::from_hours(24),
        "Lock" | "Unlock" | "WriteJournal" | "ClearJournal" => RECORD_TIMEOUT,
        _ => CALL_LIMIT,
    }
}

/// The hosts of one resource by node key.
pub struct Hosts<Context> {
    context: Arc<Context>,
    targets: BTreeMap<NodeKey, SshTarget>,
    /// The nodes that do not get [`Patience::Full`].
    patience: BTreeMap<NodeKey, Patience>,
    /// Nodes with `machine`, whose hosts may have been created seconds ago.
    with_machine: BTreeSet<NodeKey>,
    /// When each host's transient errors began.
    failing: Mutex<BTreeMap<NodeKey, Instant>>,
    unreported: Mutex<BTreeMap<NodeKey, String>>,
}

impl<Context: Deref<Target = Session> + Send + Sync> Hosts<Context> {
    /// Resolves the target of each node; errors are attached to the node.
    pub fn new(
        context: &Arc<Context>,
        nodes: &BTreeMap<String, NodeConfig>,
    ) -> Result<Self, Diagnostics> {
        Self::resolve(context, nodes, |node| context.target(node))
    }

    /// Like [`Self::new`], for callers that store no pin: each host needs `host_key`, known hosts
    /// or an existing pin.
    pub fn known(
        context: &Arc<Context>,
        nodes: &BTreeMap<String, NodeConfig>,
    ) -> Result<Self, Diagnostics> {
        Self::resolve(context, nodes, |node| context.logins.known_target(node))
    }

    fn resolve(
        context: &Arc<Context>,
        nodes: &BTreeMap<String, NodeConfig>,
        route: impl Fn(&NodeConfig) -> Result<SshTarget, Diagnostic>,
    ) -> Result<Self, Diagnostics> {
        let mut diagnostics = Diagnostics::new();
        let mut targets = BTreeMap::new();
        let mut with_machine = BTreeSet::new();
        for (key, config) in nodes {
            let Ok(parsed) = NodeKey::parse(key) else {
                continue;
            };
            if config.machine.is_some() {
                with_machine.insert(parsed.clone());
            }
            match route(config) {
                Ok(target) => {
                    targets.insert(parsed, target);
                }
                Err(bad) => {
                    diagnostics.push(
                        Diagnostic::error(
                            format!("{} of node \"{key}\" cannot be used", bad.path),
                            bad.cause,
                        )
                        .at(NODES.key(key)),
                    );
                }
            }
        }
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        Ok(Self {
            context: Arc::clone(context),
            targets,
            patience: BTreeMap::new(),
            with_machine,
            failing: Mutex::default(),
            unreported: Mutex::default(),
        })
    }

    /// Sets how long to wait for the selected nodes if they are dead.
    pub fn set_patience(&mut self, patience: Patience, is_selected: impl Fn(&NodeKey) -> bool) {
        let selected = self.targets.keys().filter(|key| is_selected(key));
        self.patience.extend(selected.map(|key| (key.clone(), patience)));
    }

    /// Whether a connection to the host of this node has failed in the last minute.
    pub fn has_just_failed(&self, key: &NodeKey) -> bool {
        let target = self.targets.get(key);
        target.is_some_and(|target| self.context.pool.is_overdue(target, Duration::MAX))
    }

    /// Whether a plan must tolerate this error because the apply waits for the host. Core plans
    /// again right after it has created a machine, and that plan is indistinguishable from the
    /// first one.
    pub fn may_be_booting(&self, error: &HostError) -> bool {
        error.is_unreachable()
            || matches!(
                error,
                HostError::Connect { key, source }
                    if self.with_machine.contains(key) && source.may_be_booting()
            )
    }

    pub fn context(&self) -> &Arc<Context> {
        &self.context
    }

    pub fn keys(&self) -> impl Iterator<Item = &NodeKey> {
        self.targets.keys()
    }

    pub fn target(&self, key: &NodeKey) -> &SshTarget {
        &self.targets[key]
    }

    /// The helper on the host of a node.
    pub async fn node(&self, key: &NodeKey) -> Result<Node, HostError> {
        let patience = self.patience.get(key).copied().unwrap_or_default();
        let node = self.context.pool.reach(&self.targets[key], patience).await;
        node.map_err(|source| HostError::Connect { key: key.clone(), source: Box::new(source) })
    }

    /// One call to the helper on the host of a node. Boxed to reduce compile time: otherwise the
    /// compiler analyzes this future again for every caller.
    pub fn call<'a, T, C, F>(
        &'a self,
        key: &'a NodeKey,
        name: &'static str,
        call: C,
    ) -> BoxFuture<'a, Result<T, HostError>>
    where
        T: Send + 'a,
        C: FnOnce(Client) -> F + Send + 'a,
        F: Future<Output = Result<tonic::Response<T>, tonic::Status>> + Send + 'a,
    {
        self.send(
            key,
            name,
            move |node, limit| async move { node.call_within(limit, name, call).await },
        )
    }

    fn send<'a, T: Send + 'a, F>(
        &'a self,
        key: &'a NodeKey,
        name: &'static str,
        send: impl FnOnce(Node, Duration) -> F + Send + 'a,
    ) -> BoxFuture<'a, Result<T, HostError>>
    where
        F: Future<Output = Result<T, NodeError>> + Send + 'a,
    {
        Box::pin(async move {
            let node = self.node(key).await?;
            tracing::debug!(node = %key, host = self.targets[key].host, call = name, "calling");
            let answer = send(node, limit(name)).await;
            if answer.is_ok() {
                self.failing.lock().remove(key);
            }
            answer.map_err(|source| HostError::Call { key: key.clone(), source: Box::new(source) })
        })
    }

    /// Calls all nodes concurrently. Once a call has succeeded, the others get `grace` to finish. A
    /// host that has already failed to connect within it is not waited for again.
    pub async fn call_all<'a, T>(
        &'a self,
        grace: Duration,
        call: impl Fn(&'a NodeKey) -> BoxFuture<'a, Result<T, HostError>>,
    ) -> Vec<(&'a NodeKey, Result<T, HostError>)> {
        let mut calls: FuturesUnordered<_> =
            self.keys().map(|key| call(key).map(move |answer| (key, answer))).collect();
        let mut awaited: BTreeSet<_> = self.keys().collect();
        let mut answers = Vec::new();
        let mut deadline = None;
        loop {
            let next = match deadline {
                None => calls.next().await,
                Some(_) if awaited.is_empty() => None,
                Some(deadline) => timeout_at(deadline, calls.next()).await.unwrap_or_default(),
            };
            let Some((key, answer)) = next else { return answers };
            if answer.is_ok() && deadline.is_none() {
                deadline = Some(Instant::now() + grace);
                awaited.retain(|key| !self.context.pool.is_overdue(self.target(key), grace));
            }
            awaited.remove(key);
            answers.push((key, answer));
        }
    }

    /// Observes one host.
    pub async fn observe(
        &self,
        key: &NodeKey,
        request: ObserveRequest,
    ) -> Result<ObserveResponse, HostError> {
        let observe = |node: Node, limit| async move { node.observe(limit, request).await };
        let answer = self.send(key, "Observe", observe).await;
        if let Err(error) = &answer
            && self.targets[key].profile.is_read_only
            && !(error.is_unreachable() || error.is_wrong_key() || error.is_broken())
        {
            self.unreported.lock().insert(key.clone(), error.line());
        }
        answer
    }

    /// The reachable hosts on which an observation through the read-only login has failed, each
    /// with the cause.
    pub fn unreported(&self) -> BTreeMap<NodeKey, String> {
        self.unreported.lock().clone()
    }

    /// Reads a cluster's users and roles on one host.
    pub async fn read_rbac(
        &self,
        key: &NodeKey,
        request: ReadRbacRequest,
    ) -> Result<ReadRbacResponse, HostError> {
        self.send(
            key,
            "ReadRbac",
            |node, limit| async move { node.read_rbac(limit, request).await },
        )
        .await
    }

    /// Whether the same call can succeed soon. An unreachable host is waited for, but not forever.
    pub fn retry(&self, error: &HostError) -> Retry {
        let (key, patience, kind) = match error {
            HostError::NotYet(_) => return Retry::NotYet,
            HostError::Ca { retry, .. } => return *retry,
            HostError::Download { .. } | HostError::Refused(_) => return Retry::Permanent,
            HostError::Connect { source, .. } if !source.is_transient() => return Retry::Permanent,
            HostError::Connect { key, .. } => (key, UNREACHABLE_TIMEOUT, Retry::Transient),
            HostError::Call { key, source } if source.is_lost() => {
                (key, UNREACHABLE_TIMEOUT, Retry::Transient)
            }
            HostError::Call { key, source } => match source.failure().map(Failure::kind) {
                Some(Kind::Locked) => (key, LOCK_TIMEOUT, Retry::Transient),
                Some(Kind::NotYet) => (key, LOCK_TIMEOUT, Retry::NotYet),
                Some(Kind::CaUnavailable) => (key, UNREACHABLE_TIMEOUT, Retry::Transient),
                _ => return Retry::Permanent,
            },
        };
        let mut failing = self.failing.lock();
        let since = failing.entry(key.clone()).or_insert_with(Instant::now);
        if since.elapsed() < patience { kind } else { Retry::Permanent }
    }
}
