//! Performs the steps of a cluster through the helpers on its hosts.

mod install;
mod maintenance;
mod members;
mod reconnect;
mod removal;
mod restore;
mod revoke;
mod rollout;
mod roots;
mod signing;
mod start_order;
mod step_log;
mod takeover;
mod token_key;
mod upgrade;

use std::collections::{BTreeMap, BTreeSet};

use futures::future::{BoxFuture, OptionFuture, join};
use host::proto::{EnsureRequest, maintain_request::Work as Maintenance};
use parking_lot::Mutex;
use planner::{
    etcd_cluster::{
        ClusterState, Desired, Observed, Plan, Removal, Step,
        apply::{Handover, Route, Run, may_hold_data, transient_fault},
        forecast::{Audit, Surprise},
        names,
        render::{InitialState, Note, Notes},
    },
    host::item::Item,
    name::NodeKey,
};
pub(super) use rollout::{converge_once, run};
use runtime::{
    diagnostics::HostError,
    executor::{Ensure, Next, Retry, Work},
};
use semver::Version;
use step_log::StepLog;
use tokio::{sync::OnceCell, time::Instant};
use tracing::{Level, debug, enabled};

use crate::{
    etcd_cluster::{EtcdCluster, ca_firewalls, observe},
    on_hosts::{Job, OBSERVE_TIMEOUT},
    remote::{facts::Facts, hosts::Hosts, requests},
};

/// The wait for members to become healthy.
#[derive(Clone, Copy, Debug)]
struct Waiting {
    since: Instant,
    /// Whether peer connectivity has been checked.
    is_diagnosed: bool,
}

impl Waiting {
    fn new() -> Self {
        Self { since: Instant::now(), is_diagnosed: false }
    }
}

/// A cluster change in progress.
struct ClusterWork<'a> {
    job: &'a Job<'a, EtcdCluster>,
    hosts: &'a Hosts,
    desired: &'a Desired,
    /// What was known of certificates and revocations when the change began.
    certificates: Observed,
    run: Mutex<Run>,
    audit: Mutex<Audit>,
    steps: StepLog<'a>,
    last_observed: Mutex<Observed>,
    notes: Mutex<Notes>,
    archives: Mutex<BTreeMap<String, String>>,
    waiting: Mutex<Option<Waiting>>,
    /// When a step last changed something.
    last_change_at: Mutex<Option<Instant>>,
    /// The members that the current full restart has stopped, and may have started again.
    stopped_together: Mutex<BTreeSet<NodeKey>>,
    restore: Mutex<restore::Progress>,
    /// The version that all members must reach before any step runs.
    awaited_version: Option<Version>,
    is_version_reached: OnceCell<()>,
    root: OnceCell<String>,
    /// The node on whose host this apply has generated the token key.
    token_key_source: OnceCell<NodeKey>,
}

impl<'a> ClusterWork<'a> {
    /// The state at the latest observation.
    fn state(&self) -> ClusterState<'a> {
        ClusterState::new(self.desired, &self.last_observed.lock())
    }

    fn new(
        job: &'a Job<'a, EtcdCluster>,
        desired: &'a Desired,
        run: Run,
        observed: &Observed,
    ) -> Self {
        let work = Self {
            job,
            hosts: &job.target.hosts,
            desired,
            certificates: Observed::default()
                .with_certificates_of(&job.view.known)
                .with_certificates_of(&job.view.observed),
            run: Mutex::new(run),
            audit: Mutex::default(),
            steps: StepLog::default(),
            awaited_version: None,
            is_version_reached: OnceCell::new(),
            archives: Mutex::default(),
            last_observed: Mutex::default(),
            notes: Mutex::default(),
            waiting: Mutex::default(),
            last_change_at: Mutex::default(),
            stopped_together: Mutex::default(),
            restore: Mutex::default(),
            root: OnceCell::new(),
            token_key_source: OnceCell::new(),
        };
        work.record_observation(observed.clone().with_certificates_of(&work.certificates));
        work
    }

    fn log_surprise(&self, observed: &Observed, plan: &Plan) {
        if !enabled!(target: "forecast", Level::DEBUG) {
            return;
        }
        let run = self.run.lock();
        let surprise = self.audit.lock().compare(&run, self.desired, observed, plan);
        if let Some(Surprise { after, expected, blocked, observed }) = surprise {
            debug!(target: "forecast", ?after, ?expected, ?blocked, ?observed, "unexpected wave");
        }
    }

    /// Whether the cluster may already hold data.
    fn may_hold_data(&self) -> bool {
        may_hold_data(self.desired, &self.last_observed.lock(), &self.notes.lock())
    }

    fn record_observation(&self, observed: Observed) {
        self.notes.lock().take(&observed);
        *self.last_observed.lock() = observed;
    }

    fn owner(&self) -> String {
        names::owner(&self.desired.name)
    }

    fn request(&self, items: Vec<Item>) -> EnsureRequest {
        requests::ensure_request(self.desired, items, None)
    }

    async fn ensure(&self, key: &NodeKey, items: Vec<Item>) -> Result<Ensure, HostError> {
        requests::ensure(self.hosts, key, self.request(items)).await
    }

    /// Writes items together with a journal note, which is written first.
    async fn write_with_note(
        &self,
        key: &NodeKey,
        note: Note,
        mut request: EnsureRequest,
    ) -> Result<Ensure, HostError> {
        let manifest = self.notes.lock().manifest(self.desired, key, note);
        request.manifest = Some(manifest.to_json());
        let done = requests::ensure(self.hosts, key, request).await?;
        self.notes.lock().wrote(key, &manifest);
        Ok(done)
    }

    async fn observe_hosts(&self) -> Result<(Facts, Vec<HostError>), HostError> {
        self.await_cluster_version().await?;
        let is_creation = self.run.lock().is_creation();
        let departed =
            observe::Departed::of(self.desired, &self.job.view.known, &self.last_observed.lock());
        Ok(observe::before_wave(self.hosts, self.desired, OBSERVE_TIMEOUT, is_creation, &departed)
            .await)
    }

    /// The error for a host that became unreachable during this run, while it is still being waited
    /// for.
    fn became_unreachable(&self, failures: Vec<HostError>) -> Option<HostError> {
        let last = self.last_observed.lock();
        failures.into_iter().find(|error| {
            let key = error.key();
            let was_observed = key.is_some_and(|key| last.host(key).is_some());
            was_observed && error.is_unreachable() && self.retry(error) != Retry::Permanent
        })
    }
}

impl Work for ClusterWork<'_> {
    type Step = Step;
    type Error = HostError;

    fn next(&self) -> BoxFuture<'_, Result<Next<Step>, HostError>> {
        Box::pin(async move {
            let (mut facts, mut failures) =
                self.job.locked.observe(|| self.observe_hosts()).await??;
            ca_firewalls::add(&self.job.target.ca, &mut facts).await;
            let observed = Observed::of(facts).with_certificates_of(&self.certificates);
            let is_observed = observed.hosts.values().any(|fact| fact.known().is_some());
            if (self.run.lock().needs_every_host(&observed) || !is_observed) && !failures.is_empty()
            {
                return Err(failures.swap_remove(0));
            }
            if !is_observed {
                return Err(HostError::NotYet("no host responds".to_owned()));
            }
            let plan = self.run.lock().next(self.desired, &observed)?;
            let transient = || {
                let elapsed = (*self.last_change_at.lock())?.elapsed();
                Some(HostError::NotYet(transient_fault(&plan, &observed, elapsed)?.to_owned()))
            };
            let wave = plan.wave();
            if wave.is_empty()
                && !plan.blocked.is_empty()
                && let Some(error) = self.became_unreachable(failures).or_else(transient)
            {
                return Err(error);
            }
            self.log_surprise(&observed, &plan);
            self.run.lock().follow(self.desired, &observed, &plan);
            self.record_observation(observed);
            self.steps.update_restart_total(&plan.steps);
            // The peer URLs are recorded before the wave, because its steps write manifests
            // concurrently.
            for step in &wave {
                self.record_peer_url(step).await?;
            }
            Ok(Next {
                wave,
                left: plan.steps,
                blocked: plan.blocked.iter().map(ToString::to_string).collect(),
            })
        })
    }

    fn apply<'a>(&'a self, step: &'a Step) -> BoxFuture<'a, Result<Ensure, HostError>> {
        Box::pin(async move {
            self.steps.start(step);
            let ensure = self.run_step(step).await?;
            self.steps.complete(step, ensure, self.job.locked);
            self.run.lock().complete(step);
            if ensure != Ensure::NotNeeded {
                *self.last_change_at.lock() = Some(Instant::now());
            }
            Ok(ensure)
        })
    }

    fn lane(&self, step: &Step) -> String {
        step.node().map_or_else(|| "all".to_owned(), ToString::to_string)
    }

    fn may_overlap(&self, running: &Step, next: &Step) -> bool {
        self.run.lock().may_overlap(&self.last_observed.lock(), running, next)
    }

    fn retry(&self, error: &HostError) -> Retry {
        self.hosts.retry(error)
    }

    /// A restore continues from the marks and the data that its failed attempt has left.
    fn invalidates_plan(&self, step: &Step, error: &HostError) -> bool {
        let is_restore = matches!(
            step,
            Step::RestoreMembers { .. }
                | Step::ForceNewCluster { .. }
                | Step::SetOldDataAside { .. }
        );
        is_restore && self.retry(error) == Retry::Transient
    }

    fn log_hint(&self, step: &Step) -> Option<String> {
        let key = step.member()?;
        Some(requests::journal(&names::unit(&self.desired.name, key), &self.hosts.target(key).host))
    }
}

/// Only a forecast has steps without their member's ID.
fn require_member_id(member_id: Option<u64>) -> Result<u64, HostError> {
    member_id.ok_or_else(|| HostError::NotYet("the member is not in the member list".to_owned()))
}

impl ClusterWork<'_> {
    async fn run_step(&self, step: &Step) -> Result<Ensure, HostError> {
        let defers_step_cli = self.run.lock().defers_step_cli();
        match step {
            Step::PrepareHost { node } => self.prepare(node).await,
            Step::InstallTmpfilesRule { node } => self.install_tmpfiles_rule(node).await,
            Step::InstallBinaries { node, version } => match &self.desired.change.former_version {
                Some(former) if *version != self.desired.version.to_string() => {
                    self.reinstall_former(node, former).await
                }
                _ => self.install(node, defers_step_cli).await,
            },
            Step::IssueCertificate { node, role } => self.issue(node, *role).await,
            Step::WriteFiles { node, requires_restart } => {
                let phase = self.notes.lock().phase();
                if *requires_restart {
                    self.write(node, phase, Note::NeedsRestart).await
                } else {
                    let note = Note::of_written_files(&self.state(), node);
                    self.write_without_restart(node, phase, note).await
                }
            }
            Step::EnableUnits { node } => self.enable(node).await,
            Step::KeepSnapshot { node, .. } => self.keep_snapshot(node).await,
            Step::ChangeFormat { node, line, is_older } => {
                self.change_format(node, line, *is_older).await
            }
            Step::Defragment { node, .. } => self.maintain(node, Maintenance::Defragment, "").await,
            Step::Compact { node } => self.compact(node).await,
            Step::Disarm { node } => self.maintain(node, Maintenance::Disarm, "").await,
            Step::DisarmCorrupt { node } => {
                self.maintain(node, Maintenance::DisarmCorrupt, "").await
            }
            Step::RestoreMembers { nodes, stops, .. } => self.restore(nodes, *stops).await,
            Step::ForceNewCluster { node } => self.force_new_cluster(node).await,
            Step::SetOldDataAside { nodes } => self.set_old_data_aside(nodes).await,
            Step::KeepCertificates { node, .. } => self.keep_certificates(node).await,
            Step::Adopt { node } => self.adopt(node).await,
            Step::RetireJob { node, job } => self.retire_job(node, job).await,
            Step::TakeOver { node, .. } => self.take_over(node).await,
            Step::StartMembers { nodes } => {
                let are_restored = self.are_just_restored(nodes);
                if are_restored {
                    self.start_restored(nodes).await?;
                } else {
                    self.start_all(nodes).await?;
                }
                let sending =
                    OptionFuture::from(defers_step_cli.then(|| self.send_step_cli(nodes)));
                let comparing =
                    OptionFuture::from(are_restored.then(|| self.compare_hashes(nodes)));
                let (_, compared) = Box::pin(join(sending, comparing)).await;
                compared.transpose()?;
                Ok(Ensure::Updated)
            }
            Step::AwaitHealthy { nodes } => self.check_healthy(nodes).await,
            Step::FinishBootstrap { node } => {
                self.write_without_restart(node, InitialState::Existing, Note::Bootstrapped).await
            }
            Step::MoveLeader { node, to } => {
                let successor =
                    self.last_observed.lock().member(to).map_or(0, |etcd| etcd.member_id);
                self.move_leader(Route::Own(node.clone()), successor).await
            }
            Step::UpdateMember { node, member_id, peer_url } => {
                self.update_member(node, require_member_id(*member_id)?, peer_url).await
            }
            Step::RestartMember { node, user, data_dir, .. } => {
                Box::pin(self.restart(node, user.is_some(), data_dir.is_some())).await
            }
            Step::Reconnect { nodes } => self.reconnect(nodes).await,
            Step::RestartTogether { nodes } => self.restart_all(nodes).await,
            Step::StopMember { node } => self.stop(node).await,
            Step::SetDataAside { node } => self.set_aside(node).await,
            Step::ChangeDisks { node, .. } => self.change_disks(node).await,
            Step::RemoveMember { node, member_id, why: Removal::Withdrawn } => {
                let member_id = require_member_id(*member_id)?;
                self.hand_over_and_remove(member_id, |last| Handover::to_old(last, node)).await
            }
            Step::RemoveOldMember { member_id: id, .. } => {
                self.hand_over_and_remove(*id, |last| Handover::from_old(self.desired, last, *id))
                    .await
            }
            Step::RemoveMember { node, member_id, .. } => {
                self.remove(self.route(node)?, require_member_id(*member_id)?).await
            }
            Step::RetireMember { node, member_id: id, .. } => {
                self.hand_over_and_remove(*id, |last| {
                    Handover::from_former(self.desired, last, node, *id)
                })
                .await
            }
            Step::AddLearner { node } => self.add_learner(node).await,
            Step::PromoteLearner { node, member_id } => {
                self.promote(node, require_member_id(*member_id)?).await
            }
            Step::Revoke { nodes } => Ok(self.revoke(nodes).await),
            Step::ClaimCreation { node } => self.job.claim(node).await,
        }
    }
}
