//! Sends read-only calls to hosts, without taking locks.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use host::{
    Node, NodeError, Patience, Pool, SshTarget,
    proto::{ObserveRequest, ObserveResponse},
};
use model::Diagnostic;
use planner::{
    config::node::NodeConfig,
    etcd_status::{Problem, ProblemKind},
};

use super::login_hints::LoginHints;
use crate::context::Context;

/// The time limit for observing one host from a data source.
const DATA_SOURCE_TIMEOUT: Duration = Duration::from_secs(40);

/// Resolves the SSH settings of a node.
type Route = dyn Fn(&NodeConfig) -> Result<SshTarget, Diagnostic> + Send + Sync;

/// The response of a host, or the reason why it is unreachable.
pub(super) type HostResult = Result<ObserveResponse, Unobserved>;

/// Why a call has no response.
#[derive(Clone, Debug)]
pub(crate) struct Unobserved {
    pub(crate) reason: String,
    /// Whether the host answers, and the read-only login lacks what it needs there.
    pub(super) is_read_only_failure: bool,
    /// Whether the host presents another key than the state has, so that `known_hosts` cannot help.
    pub(super) has_outdated_pin: bool,
}

impl From<String> for Unobserved {
    fn from(reason: String) -> Self {
        Self { reason, is_read_only_failure: false, has_outdated_pin: false }
    }
}

pub(super) type HostResults = HashMap<SshTarget, HostResult>;

/// Connections to hosts, with the SSH settings of either the provider block or the CLI.
pub(crate) struct HostAccess {
    pub(crate) pool: Pool,
    pub(crate) route: Box<Route>,
    pub(crate) patience: Patience,
    /// The time limit for connecting to one host and observing it.
    pub(crate) timeout: Duration,
    pub(crate) hints: LoginHints,
}

impl HostAccess {
    /// Uses the settings and connections of the provider block.
    pub(crate) fn from_context(context: &Arc<Context>) -> Self {
        let context = Arc::clone(context);
        Self {
            pool: context.pool.clone(),
            route: Box::new(move |node| context.logins.known_target(node)),
            patience: Patience::BriefUnlessRecentlyFailed,
            timeout: DATA_SOURCE_TIMEOUT,
            hints: LoginHints {
                fallback: "check the provider's ssh block and the settings of the node",
                ..LoginHints::default()
            },
        }
    }

    /// One problem for each of `hosts` that failed in `results`.
    pub(crate) fn unreachable(&self, hosts: &[NodeConfig], results: &HostResults) -> Vec<Problem> {
        let problem = |node: &NodeConfig| {
            let Unobserved { reason, is_read_only_failure, .. } =
                self.reachable_target(node, results).err()?;
            Some(if is_read_only_failure {
                Problem::new(ProblemKind::NotReported, reason)
            } else {
                Problem::new(
                    ProblemKind::HostsUnreachable,
                    format!("{} is unreachable: {reason}", node.host),
                )
            })
        };
        hosts.iter().filter_map(problem).collect()
    }

    /// The target of a node, unless its settings are invalid or it failed in `results`.
    pub(super) fn reachable_target(
        &self,
        node: &NodeConfig,
        results: &HostResults,
    ) -> Result<SshTarget, Unobserved> {
        let target = (self.route)(node).map_err(|bad| bad.cause)?;
        match results.get(&target) {
            Some(Err(reason)) => Err(reason.clone()),
            _ => Ok(target),
        }
    }

    /// Sends the same request to each distinct host, concurrently.
    pub(crate) async fn observe_all<'a>(
        &self,
        nodes: impl Iterator<Item = &'a NodeConfig>,
        request: &ObserveRequest,
    ) -> HostResults {
        let targets: HashSet<SshTarget> =
            nodes.filter_map(|node| (self.route)(node).ok()).collect();
        let calls = targets.into_iter().map(|target| async move {
            let result = self.observe(&target, request.clone()).await;
            (target, result)
        });
        join_all(calls).await.into_iter().collect()
    }

    pub(crate) async fn observe(&self, target: &SshTarget, request: ObserveRequest) -> HostResult {
        self.call(target, |node| async move { node.observe(self.timeout, request).await }).await
    }

    /// Makes a call on one node after another until it succeeds. `None` if there is no node.
    pub(super) async fn call_any<T, F: Future<Output = Result<T, NodeError>>>(
        &self,
        calls: Vec<(&NodeConfig, impl FnOnce(Node) -> F)>,
    ) -> Option<Result<T, String>> {
        let mut result = None;
        for (node, call) in calls {
            let Ok(target) = (self.route)(node) else { continue };
            if result.insert(self.call(&target, call).await.map_err(|error| error.reason)).is_ok() {
                break;
            }
        }
        result
    }

    /// Makes a call on one host, within the time limit.
    pub(crate) async fn call<T, F: Future<Output = Result<T, NodeError>>>(
        &self,
        target: &SshTarget,
        call: impl FnOnce(Node) -> F,
    ) -> Result<T, Unobserved> {
        let failed = |reason, is_down: bool| Unobserved {
            reason,
            is_read_only_failure: target.profile.is_read_only && !is_down,
            has_outdated_pin: false,
        };
        let call = async {
            let node = self.pool.reach(target, self.patience).await;
            let node = node.map_err(|error| Unobserved {
                has_outdated_pin: error.is_wrong_key() && target.host_key.is_some(),
                ..failed(
                    self.hints.explain(&error, target.profile.proxy_command.is_some()),
                    error.is_unreachable(),
                )
            })?;
            call(node).await.map_err(|error| failed(error.to_string(), error.is_lost()))
        };
        let result = tokio::time::timeout(self.timeout, call).await;
        result.unwrap_or_else(|_| {
            let banner = self.pool.pending_banner(target);
            Err(format!("no response within {} s{banner}", self.timeout.as_secs()).into())
        })
    }
}
