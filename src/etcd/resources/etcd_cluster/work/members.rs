//! Starts, restarts and awaits members, and changes the member list.

use std::time::Duration;

use formats::unit_state::ActiveState;
use futures::future::join_all;
use host::{
    proto::{
        AddLearnerRequest, ControlUnitRequest, EtcdQuery, MemberRequest, ObserveRequest,
        SetDataAsideRequest, UnitFact, control_unit_request::Verb, failure::Kind,
        maintain_request::Work,
    },
    rpc,
};
use planner::{
    etcd_cluster as cluster,
    etcd_cluster::{ClusterState, Observed, names, render::Note},
    lifecycle::on_hosts::OnHostsExt as _,
    name::NodeKey,
    observation::facts::Fact,
};
use runtime::{
    diagnostics::{HostError, sentence},
    executor::{Ensure, Retry},
};

use super::{ClusterWork, OBSERVE_TIMEOUT, Waiting};
use crate::{
    etcd_cluster::observe,
    remote::{
        hosts::observe_hosts,
        requests::{
            control, ensured, {self},
        },
    },
};

/// How long members may take to become voters with a quorum. Elections take seconds, and replaying
/// a large database takes a minute.
const HEALTH_TIMEOUT: Duration = Duration::from_mins(3);

/// After this delay, peer connectivity is checked once. Members are usually healthy in a third of
/// it.
const DIAGNOSE_AFTER: Duration = Duration::from_secs(10);

/// How often the peer ports are probed while a promotion keeps failing.
const PROMOTION_PROBE_INTERVAL: Duration = Duration::from_mins(1);
/// How long to wait for systemd when a member starts. An immediate crash shows by then, and a slow
/// start is polled instead.
const START_TIMEOUT_MS: u32 = 20_000;

/// Timeout of one health query while waiting for a member, in milliseconds.
const QUERY_TIMEOUT_MS: u32 = 400;

/// Timeout of one health query once the member is late. A busy host or a slow disk cannot respond
/// within the short one.
const LATE_QUERY_TIMEOUT_MS: u32 = 10_000;

/// A member that systemd has restarted this often will not recover by itself.
const MAX_CRASHES: u32 = 3;

/// etcd's error for a learner that has not caught up (`ErrGRPCLearnerNotReady`).
const LEARNER_NOT_READY: &str = "in sync with leader";

/// systemd restarts a member that exited, but not one that it refused to start.
fn is_down(unit: &UnitFact) -> bool {
    let state = ActiveState::parse(&unit.active_state);
    state == ActiveState::Inactive || (unit.restarts >= MAX_CRASHES && state != ActiveState::Active)
}

impl ClusterWork<'_> {
    /// Starts a member. A stopped member starts with the content of its files, so its manifest
    /// records that first.
    pub(super) async fn start(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        if cluster::state::downgrade_blocks_start(self.desired, &self.last_observed.lock(), key) {
            self.maintain(&self.healthy_peer(key)?, Work::CancelDowngrade, "").await?;
        }
        let items = cluster::render::to_start(&self.state(), key);
        self.write_with_note(key, Note::Started, self.request(items)).await?;
        let unit = names::unit(&self.desired.name, key);
        control(self.hosts, key, &self.owner(), &unit, Verb::Start, false).await
    }

    pub(super) async fn stop(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let unit = names::unit(&self.desired.name, key);
        control(self.hosts, key, &self.owner(), &unit, Verb::Stop, true).await
    }

    /// Stops a member, unless an earlier attempt of the current full restart has stopped it.
    pub(super) async fn stop_once(&self, key: &NodeKey) -> Result<(), HostError> {
        if !self.stopped_together.lock().contains(key) {
            self.stop(key).await?;
            self.stopped_together.lock().insert(key.clone());
        }
        Ok(())
    }

    pub(super) async fn check_healthy(&self, nodes: &[NodeKey]) -> Result<Ensure, HostError> {
        // Query only the members, with a short timeout: a read would block until there is a leader.
        let is_late = self.waiting.lock().is_some_and(|waiting| waiting.is_diagnosed);
        let queries = join_all(nodes.iter().map(|key| async move {
            let query = EtcdQuery {
                timeout_ms: if is_late { LATE_QUERY_TIMEOUT_MS } else { QUERY_TIMEOUT_MS },
                ..observe::member(self.desired, key)
            };
            let request = ObserveRequest {
                etcd: vec![query],
                units: vec![names::unit(&self.desired.name, key)],
                ..ObserveRequest::default()
            };
            (key, self.hosts.observe(key, request).await)
        }));
        let mut observed = self.last_observed.lock().clone();
        let mut down = Vec::new();
        for (key, response) in queries.await {
            let response = response?;
            down.extend(response.units.iter().any(is_down).then_some(key));
            let facts = crate::remote::facts::from_response(response, &self.owner());
            if let Some(Fact::Known(host)) = observed.hosts.get_mut(key) {
                host.etcd = facts.etcd;
            }
        }
        for key in down {
            if cluster::apply::awaits_rejoin(&ClusterState::new(self.desired, &observed), key) {
                *self.waiting.lock() = None;
                return Ok(Ensure::NotNeeded);
            }
            // Start it again and wait, to learn why it exits.
            self.start_and_check(key, Verb::Start)
                .await
                .map_err(|error| self.add_crash_hint(key, error))?;
        }
        let unhealthy: Vec<&NodeKey> =
            nodes.iter().filter(|key| !observed.is_healthy(key)).collect();
        let why = self.desired.status(&observed);
        let first = unhealthy.first().map(|key| (*key).clone());
        // Always keep the observation: the meaning of a failure depends on whether there was a
        // quorum.
        *self.last_observed.lock() = observed;
        let Some(first) = first else {
            *self.waiting.lock() = None;
            return Ok(Ensure::NotNeeded);
        };
        Err(self.not_healthy_error(&first, why).await)
    }

    /// Starts, stops or restarts one member while clients use the others.
    pub(super) async fn control_member(
        &self,
        key: &NodeKey,
        verb: Verb,
    ) -> Result<Ensure, HostError> {
        let request = ControlUnitRequest {
            owner: self.owner(),
            unit: names::unit(&self.desired.name, key),
            verb: verb.into(),
            no_block: false,
            timeout_ms: START_TIMEOUT_MS,
            limits_shutdown: cluster::phases::limits_shutdown(&self.last_observed.lock(), key),
        };
        requests::control_unit(self.hosts, key, request).await
    }

    /// Starts a member through systemd, and detects an immediate exit.
    async fn start_and_check(&self, key: &NodeKey, verb: Verb) -> Result<(), HostError> {
        match self.control_member(key, verb).await {
            Err(error) if error.failed_with(Kind::Deadline) => Ok(()),
            other => other.map(|_| ()),
        }
    }

    /// The error for a started member that is not healthy yet. It is retried until a timeout,
    /// unless the member cannot reach its peers.
    async fn not_healthy_error(&self, key: &NodeKey, condition: String) -> HostError {
        let Waiting { since, is_diagnosed } = *self.waiting.lock().get_or_insert_with(Waiting::new);
        let is_over = since.elapsed() >= HEALTH_TIMEOUT;
        if since.elapsed() < DIAGNOSE_AFTER || (is_diagnosed && !is_over) {
            return HostError::NotYet(condition);
        }
        if let Some(waiting) = &mut *self.waiting.lock() {
            waiting.is_diagnosed = true;
        }
        let observed = self.diagnose().await;
        let unit = names::unit(&self.desired.name, key);
        let unit_fact = observed.host(key).and_then(|host| host.units.get(&unit));
        let setup_error = unit_fact.and_then(|unit| unit.setup_error.observed());
        if let Some(error) = setup_error.filter(|error| !error.is_empty()) {
            *self.waiting.lock() = None;
            let host = &self.hosts.target(key).host;
            return HostError::refused(
                format!("{error}; {condition}"),
                format!(
                    "correct the setting that `systemctl cat {unit}` shows on {host}, and apply \
                     again."
                ),
            );
        }
        // A DNS record that the same apply creates may still appear.
        if is_over
            && let Some(refusal) = ClusterState::new(self.desired, &observed).name_refusal(key)
        {
            *self.waiting.lock() = None;
            return refusal.into();
        }
        // A member that started listening between two probes looks like a firewall, so probe again.
        if !cluster::state::cut_off(&ClusterState::new(self.desired, &observed), &[key]).is_empty()
            && let Some(error) = self.blocked_port_error(&[key], &condition).await
        {
            *self.waiting.lock() = None;
            return error;
        }
        if !is_over {
            return HostError::NotYet(condition);
        }
        *self.waiting.lock() = None;
        let reason = unit_fact.and_then(|unit| unit.reason.observed()).map_or("", String::as_str);
        let log_excerpt = match reason {
            "" => String::new(),
            reason => format!(". etcd logged:{}", host::indented(reason)),
        };
        let mut hints = vec![requests::journal(&unit, &self.hosts.target(key).host)];
        hints.extend(cluster::apply::start_hints(
            &self.state(),
            self.notes.lock().is_bootstrapped(),
        ));
        HostError::refused(
            format!("{condition} {} s after the start{log_excerpt}", HEALTH_TIMEOUT.as_secs()),
            hints.join(" "),
        )
    }

    async fn diagnose(&self) -> Observed {
        let request = |key: &_| observe::diagnose_start(self.desired, key);
        Observed::of(observe_hosts(self.hosts, &self.owner(), OBSERVE_TIMEOUT, request).await.0)
    }

    /// The error for `failure`, if peer connections to or from these nodes are blocked.
    async fn blocked_port_error(&self, keys: &[&NodeKey], failure: &str) -> Option<HostError> {
        let state = ClusterState::new(self.desired, &self.diagnose().await);
        let cut_off = cluster::state::cut_off(&state, keys);
        (!cut_off.is_empty()).then(|| {
            HostError::refused(
                format!("{}; {failure}", cut_off.join("; ")),
                cluster::state::firewall_hint_for_peers(&state),
            )
        })
    }

    /// Adds a hint for a member that crashes repeatedly, whose data may be corrupt.
    fn add_crash_hint(&self, key: &NodeKey, error: HostError) -> HostError {
        if !error.failed_with(Kind::UnitFailed) || self.healthy_peer(key).is_err() {
            return error;
        }
        let Some(command) = cluster::apply::discard_data(&self.state(), key) else { return error };
        let host = &self.hosts.target(key).host;
        HostError::refused(
            error.line(),
            format!(
                "{} If the data is corrupt, run `{command}` on {host} as root and apply: the \
                 member rejoins and gets its data from the other members.",
                sentence(&error.hint())
            ),
        )
    }

    /// Restarts a member, and changes its system user or its directory while it is stopped.
    pub(super) async fn restart(
        &self,
        key: &NodeKey,
        changes_user: bool,
        renames_data: bool,
    ) -> Result<Ensure, HostError> {
        if changes_user {
            self.change_user(key).await?;
        }
        if renames_data {
            self.rename_data(key).await?;
        }
        self.start_and_check(key, Verb::Restart).await?;
        self.write_with_note(key, Note::Started, self.request(Vec::new())).await?;
        Ok(Ensure::Updated)
    }

    /// Stops all given members before starting any, because their old certificates keep them from
    /// reaching each other.
    ///
    /// If a host fails, the other members still start. A retry leaves them running, because they
    /// may have quorum by then.
    pub(super) async fn restart_all(&self, nodes: &[NodeKey]) -> Result<Ensure, HostError> {
        let stops = join_all(nodes.iter().map(|key| self.stop_once(key))).await;
        let mut stopped = nodes.to_vec();
        stopped.retain(|key| self.stopped_together.lock().contains(key));
        let started = self.start_all(&stopped).await;
        stops.into_iter().collect::<Result<(), _>>().and(started)?;
        self.stopped_together.lock().clear();
        Ok(Ensure::Updated)
    }

    /// The node whose member receives membership changes.
    fn healthy_peer(&self, key: &NodeKey) -> Result<NodeKey, HostError> {
        let via = cluster::state::healthy_peer(self.desired, &self.last_observed.lock(), key);
        Ok(via?.clone())
    }

    pub(super) async fn set_aside(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        self.move_aside(key).await.map(|_| Ensure::Updated)
    }

    /// Moves the member's directories aside, and returns their new paths.
    pub(super) async fn move_aside(&self, key: &NodeKey) -> Result<Vec<String>, HostError> {
        let mut moved_to = Vec::new();
        let now_ms = self.last_observed.lock().host(key).map_or(0, |host| host.now_ms);
        // Move the WAL first: without it, the unit does not start.
        for path in self.current_configuration(key).paths(key).directories().into_iter().rev() {
            let request = SetDataAsideRequest {
                owner: self.owner(),
                path,
                unit: names::unit(&self.desired.name, key),
                now_ms,
                ..SetDataAsideRequest::default()
            };
            let response =
                self.hosts.call(key, "SetDataAside", rpc!(set_data_aside, request)).await?;
            tracing::info!("moved the data of node {key} to {}", response.moved_to);
            moved_to.insert(0, response.moved_to);
        }
        Ok(moved_to)
    }

    /// Updates a member's peer URL.
    pub(super) async fn update_member(
        &self,
        key: &NodeKey,
        member_id: u64,
        peer_url: &str,
    ) -> Result<Ensure, HostError> {
        let via =
            cluster::state::healthy_peer_or_self(self.desired, &self.last_observed.lock(), key)?
                .clone();
        let request = MemberRequest {
            etcd: Some(observe::member(self.desired, &via)),
            member_id,
            peer_urls: vec![peer_url.to_owned()],
        };
        let response = self.hosts.call(&via, "UpdateMember", rpc!(update_member, request)).await?;
        Ok(ensured(response.outcome()))
    }

    /// Records on the hosts the peer URL that this step adds or removes. One host is enough.
    pub(super) async fn record_peer_url(&self, step: &cluster::Step) -> Result<(), HostError> {
        let is_new = |key: &NodeKey| self.job.view.joining.contains(key);
        let notes = cluster::state::manifests_before_step(
            step,
            self.desired,
            &self.last_observed.lock(),
            is_new,
        );
        let writes = notes.into_iter().map(|(key, manifest)| async move {
            let mut request = self.request(Vec::new());
            request.manifest = Some(manifest.to_json());
            requests::ensure(self.hosts, key, request).await?;
            self.notes.lock().wrote(key, &manifest);
            Ok(())
        });
        let written = join_all(writes).await;
        written.into_iter().reduce(Result::or).unwrap_or(Ok(()))
    }

    pub(super) async fn add_learner(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let (via, etcd) = self.query(self.route(key)?);
        let request = AddLearnerRequest {
            etcd,
            peer_urls: vec![self.desired.peer_url(&self.desired.nodes[key])],
        };
        self.hosts.call(&via, "AddLearner", rpc!(add_learner, request)).await.map_err(|error| {
            if !error.failed_with(Kind::NotYet) || self.hosts.retry(&error) != Retry::Permanent {
                return error;
            }
            HostError::refused(
                format!("{}; {}", error.line(), self.desired.status(&self.last_observed.lock())),
                "etcd adds a member only if the running members form a quorum of the enlarged \
                     cluster. Recover or replace the other members first.",
            )
        })?;
        Ok(Ensure::Added)
    }

    pub(super) async fn promote(&self, key: &NodeKey, member_id: u64) -> Result<Ensure, HostError> {
        let (via, etcd) = self.query(self.route(key)?);
        let (has_data, is_running) = self.observe_learner(key).await?;
        if !has_data {
            let condition = format!("{} has no data yet", self.desired.label(key));
            return Err(self.not_healthy_error(key, condition).await);
        }
        self.ensure(key, cluster::render::before_promotion(self.desired, key)).await?;
        let request = MemberRequest { etcd, member_id, peer_urls: Vec::new() };
        let call = self.hosts.call(&via, "PromoteLearner", rpc!(promote_learner, request));
        let Err(error) = call.await else {
            *self.waiting.lock() = None;
            return Ok(Ensure::Updated);
        };
        // Transferring a large database takes longer than the usual wait for a "not yet" response.
        let is_behind = is_running && error.line().contains(LEARNER_NOT_READY);
        let since = self.waiting.lock().get_or_insert_with(Waiting::new).since;
        if since.elapsed() >= PROMOTION_PROBE_INTERVAL
            || (!is_behind && self.hosts.retry(&error) == Retry::Permanent)
        {
            *self.waiting.lock() = None;
            // A follower forwards the request to the leader's peer port.
            let involved = [key, &via];
            if let Some(blocked) = self
                .blocked_port_error(&involved[..if is_behind { 1 } else { 2 }], &error.line())
                .await
            {
                return Err(blocked);
            }
        }
        Err(if is_behind { HostError::NotYet(error.line()) } else { error })
    }

    /// Whether a joining member has its own data yet, and whether it is running.
    async fn observe_learner(&self, key: &NodeKey) -> Result<(bool, bool), HostError> {
        let desired = self.current_configuration(key);
        let request = ObserveRequest {
            files: observe::data(&desired, key),
            units: vec![names::unit(&self.desired.name, key)],
            ..ObserveRequest::default()
        };
        let response = self.hosts.observe(key, request).await?;
        let is_running = !response.units.iter().any(is_down);
        let facts = crate::remote::facts::from_response(response, &self.owner());
        Ok((desired.paths(key).missing(&facts).is_none(), is_running))
    }
}
