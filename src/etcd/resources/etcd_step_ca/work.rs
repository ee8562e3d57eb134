//! Performs a CA's steps through the helper on each host.

use std::{collections::BTreeSet, time::Duration};

use formats::unit_state::ActiveState;
use futures::future::{BoxFuture, join_all};
use host::{
    proto::{
        EnsureRequest, InitialiseCaRequest, OfferKeyRequest, PlaceCaRequest, RetireCaRequest,
        SealCaRequest, control_unit_request::Verb,
    },
    rpc,
};
use parking_lot::Mutex;
use planner::{
    etcd_step_ca as planner_ca,
    etcd_step_ca::{Desired, Observed, Part, Step},
    host::item::Item,
    lifecycle::on_hosts::OnHostsExt as _,
    name::NodeKey,
    observation::facts::Fact,
    release::tools::{STEP, STEP_CA},
};
use runtime::{
    diagnostics::HostError,
    executor::{Ensure, Limits, Next, Retry, Work},
};
use tokio::time::{Instant, timeout};

use super::{observe, origin, restore};
use crate::{
    download::Project,
    etcd_step_ca::EtcdStepCa,
    on_hosts::{self, Job, OBSERVE_TIMEOUT, RunResult},
    remote::archives::Supply,
    remote::{
        binaries,
        facts::{self, Facts},
        hosts::Hosts,
        requests::{self, control, ensure, ensure_request, ensured},
    },
};

/// step-ca normally responds within a second of starting.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The timeout while its first process is still running, which may only be slow.
const SLOW_START_TIMEOUT: Duration = Duration::from_mins(3);

/// The root and the intermediate are valid for ten years.
const LIFETIME_HOURS: u32 = 87_600;

struct CaWork<'a> {
    job: &'a Job<'a, EtcdStepCa>,
    hosts: &'a Hosts,
    desired: &'a Desired,
    /// Standbys that were unreachable when the change began. They are skipped without another
    /// attempt, because each attempt takes seconds to time out.
    unreachable: BTreeSet<NodeKey>,
    last_observed: Mutex<Observed>,
    waiting_since: Mutex<Option<Instant>>,
}

/// Runs the CA's steps until none is left.
pub(super) async fn run(job: Job<'_, EtcdStepCa>, limits: Limits) -> RunResult {
    let work = CaWork {
        job: &job,
        hosts: &job.target.hosts,
        desired: job.desired,
        unreachable: planner_ca::unreachable_standbys(job.desired, &job.view.observed),
        last_observed: Mutex::new(job.view.observed.clone()),
        waiting_since: Mutex::new(None),
    };
    let result = on_hosts::run(&work, limits).await;
    // A CA whose creation failed has issued no certificate yet.
    RunResult::of(result, work.last_observed.into_inner())
}

impl CaWork<'_> {
    /// Observes all reachable nodes, and fails with the first error.
    async fn observe_all(&self) -> Result<Observed, HostError> {
        let reachable = self.hosts.keys().filter(|key| !self.unreachable.contains(*key));
        let observations = reachable.map(|key| async move {
            let observation = self.hosts.observe(key, observe::request(self.desired));
            (key, timeout(OBSERVE_TIMEOUT, observation).await)
        });
        let mut facts = Facts::new();
        for (key, observation) in join_all(observations).await {
            let response = observation.map_err(|_| {
                let host = &self.hosts.target(key).host;
                HostError::NotYet(format!(
                    "{host} did not respond within {} s",
                    OBSERVE_TIMEOUT.as_secs()
                ))
            })??;
            let fact = Fact::Known(facts::from_response(response, &self.desired.owner()));
            facts.insert(key.clone(), fact);
        }
        let supply = Supply::new(self.hosts, &self.desired.archives);
        supply.add_tools(&[STEP_CA, STEP], &self.desired.owner(), &mut facts).await;
        for key in &self.unreachable {
            facts.insert(
                key.clone(),
                Fact::Unknown("it was unreachable when the change began".to_owned()),
            );
        }
        Ok(Observed::of(facts))
    }

    fn unit(&self) -> String {
        planner_ca::unit(self.desired.instance.as_ref())
    }

    /// The symlink that the unit starts on the host of a node.
    fn link(&self, key: &NodeKey) -> &'static str {
        let last_observed = self.last_observed.lock();
        let instance = self.desired.instance.as_ref();
        let host = last_observed.host(key);
        host.map_or(planner_ca::LINK, |host| planner_ca::link(instance, host))
    }

    fn manifest(&self, step: &Step) -> String {
        let last_observed = self.last_observed.lock();
        planner_ca::manifest(self.desired, &last_observed, step).to_json()
    }

    fn request(&self, manifest: Option<String>) -> EnsureRequest {
        ensure_request(self.desired, Vec::new(), manifest)
    }

    async fn prepare(&self, key: &NodeKey, step: &Step) -> Result<Ensure, HostError> {
        let is_held = self
            .last_observed
            .lock()
            .host(key)
            .is_some_and(|host| planner_ca::is_port_held(self.desired, host));
        self.record(key, step, !is_held).await?;
        Ok(Ensure::Added)
    }

    /// Writes the manifest of a step. After a takeover, the port is claimed only when the previous
    /// unit has stopped.
    async fn record(
        &self,
        key: &NodeKey,
        step: &Step,
        claims_ports: bool,
    ) -> Result<Ensure, HostError> {
        let mut request = self.request(Some(self.manifest(step)));
        if matches!(step, Step::PrepareHost { .. }) {
            // The command that abandons a failed creation runs it.
            request.items = requests::items(vec![Item::TimerHelper]);
        }
        request.claims_ports = claims_ports;
        request.ports = vec![self.desired.port.into()];
        ensure(self.hosts, key, request).await
    }

    async fn retire(&self, key: &NodeKey, unit: &str) -> Result<Ensure, HostError> {
        let request = RetireCaRequest {
            owner: self.desired.owner(),
            unit: unit.to_owned(),
            ca_directory: planner_ca::directory(self.desired.instance.as_ref()),
        };
        let retired = self.hosts.call(key, "RetireCa", rpc!(retire_ca, request));
        Ok(ensured(retired.await?.outcome()))
    }

    fn versions(&self, key: &NodeKey) -> planner_ca::Versions {
        planner_ca::Versions::on(self.desired, &self.last_observed.lock(), key)
    }

    async fn install(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let machine =
            self.last_observed.lock().host(key).map_or_default(|host| host.architecture.clone());
        let versions = self.versions(key);
        let installation = binaries::Installation {
            owner: &self.desired.owner(),
            id: &self.desired.id,
            project: Project::StepCa,
            version: &versions.step_ca,
            step_version: &versions.step,
            unit_link: self.link(key),
            machine: &machine,
            address: self.desired.nodes.get(key).map(|node| node.address),
            archives: &self.desired.archives,
            defers_step_cli: false,
        };
        let installed = binaries::install(self.hosts, key, &installation).await?;
        Ok(installed.ensure)
    }

    /// Copies the CA's keys from another node, or else from the backup, encrypted to the receiving
    /// helper.
    async fn copy(&self, key: &NodeKey, from: Option<&NodeKey>) -> Result<Ensure, HostError> {
        let offered = self.hosts.call(key, "OfferKey", rpc!(offer_key, OfferKeyRequest {}));
        let directory = planner_ca::directory(self.desired.instance.as_ref());
        let recipient = offered.await?.recipient;
        let sealed = if let Some(from) = from {
            let request = SealCaRequest { ca_directory: directory.clone(), recipient };
            let sealed = self.hosts.call(from, "SealCa", rpc!(seal_ca, request));
            sealed.await?.sealed
        } else {
            Box::pin(restore::seal(self.desired, self.job.config, recipient)).await?.into()
        };
        let request = PlaceCaRequest {
            owner: self.desired.owner(),
            id: self.desired.id.clone(),
            ca_directory: directory,
            root_fingerprint: self.desired.expected_root().cloned().unwrap_or_default(),
            sealed,
        };
        let placed = self.hosts.call(key, "PlaceCa", rpc!(place_ca, request));
        Ok(ensured(placed.await?.outcome()))
    }

    /// Makes a node active or a standby.
    async fn set_role(&self, key: &NodeKey, step: &Step) -> Result<Ensure, HostError> {
        self.record(key, step, self.desired.previous_unit.is_some()).await?;
        if planner_ca::stops(self.desired, step) {
            for verb in [Verb::Disable, Verb::Stop] {
                control(self.hosts, key, &self.desired.owner(), &self.unit(), verb, true).await?;
            }
        }
        Ok(Ensure::Updated)
    }

    /// Creates whatever is missing, and replaces the intermediate if the step says so.
    async fn initialise(&self, key: &NodeKey, step: &Step) -> Result<Ensure, HostError> {
        let desired = self.desired;
        let is_copy = matches!(step, Step::Configure { .. });
        let signed = match step {
            Step::InstallIntermediate { .. } => desired.origin.intermediate(),
            _ => None,
        };
        let [min, default, max] = desired.lifetimes.clone();
        let request = InitialiseCaRequest {
            owner: self.desired.owner(),
            id: desired.id.clone(),
            directory: planner_ca::directory(desired.instance.as_ref()),
            name: desired.name.to_string(),
            provisioner: desired.provisioner.clone(),
            dns_names: desired.dns_names(),
            listen: format!(":{}", desired.port),
            root_lifetime_hours: LIFETIME_HOURS,
            intermediate_lifetime_hours: LIFETIME_HOURS,
            min_lifetime: min,
            default_lifetime: default,
            max_lifetime: max,
            step_path: STEP.binary(&self.versions(key).step),
            is_copy,
            root_fingerprint: desired.root_fingerprint.clone().unwrap_or_default(),
            renews_intermediate: matches!(step, Step::RenewIntermediate { .. }),
            previous_unit: desired.previous_unit.clone().unwrap_or_default(),
            has_parent: desired.origin.parent_root.is_some(),
            import: if is_copy { None } else { origin::import(desired, self.job.config) },
            signed_intermediate_pem: signed.map_or_default(|signed| signed.pem.clone()),
        };
        let response = self.hosts.call(key, "InitialiseCa", rpc!(initialise_ca, request)).await?;
        Ok(ensured(response.outcome()))
    }

    fn items(&self, key: &NodeKey, part: Part) -> Vec<Item> {
        planner_ca::layout(self.desired, self.link(key), &self.versions(key)).items(&[part])
    }

    async fn write(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let mut request = self.request(None);
        request.items = requests::items(self.items(key, Part::Unit));
        ensure(self.hosts, key, request).await
    }

    async fn start(&self, key: &NodeKey, step: &Step, verb: Verb) -> Result<Ensure, HostError> {
        let done =
            control(self.hosts, key, &self.desired.owner(), &self.unit(), verb, true).await?;
        self.record(key, step, self.desired.previous_unit.is_some()).await?;
        Ok(done)
    }

    async fn await_healthy(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let response = self.hosts.observe(key, observe::request(self.desired)).await?;
        let fact = response.cas.into_iter().next().unwrap_or_default();
        if fact.healthy {
            return Ok(Ensure::NotNeeded);
        }
        let since = *self.waiting_since.lock().get_or_insert_with(Instant::now);
        let mut units = response.units.iter();
        let limit = if units.any(|unit| {
            ActiveState::parse(&unit.active_state) == ActiveState::Active && unit.restarts == 0
        }) {
            SLOW_START_TIMEOUT
        } else {
            START_TIMEOUT
        };
        if since.elapsed() < limit {
            return Err(HostError::NotYet(format!(
                "step-ca is not responding yet: {}",
                fact.error
            )));
        }
        Err(HostError::refused(
            format!(
                "step-ca on {} is not responding {} s after it was started: {}",
                self.desired.label(key),
                limit.as_secs(),
                fact.error
            ),
            requests::journal(&self.unit(), &self.hosts.target(key).host),
        ))
    }
}

impl Work for CaWork<'_> {
    type Step = Step;
    type Error = HostError;

    fn next(&self) -> BoxFuture<'_, Result<Next<Step>, HostError>> {
        Box::pin(async move {
            let observed = self.job.locked.observe(|| self.observe_all()).await??;
            let (mut steps, blocked) = planner_ca::plan(self.desired, &observed);
            // The creation's journal may be closed only once the CA is in a state.
            steps.retain(|step| {
                self.job.announced.is_some() || !matches!(step, Step::ClaimCreation { .. })
            });
            *self.last_observed.lock() = observed;
            Ok(Next { wave: planner_ca::wave(self.desired, &steps), left: steps, blocked })
        })
    }

    fn apply<'a>(&'a self, step: &'a Step) -> BoxFuture<'a, Result<Ensure, HostError>> {
        Box::pin(async move {
            let ensure = match step {
                Step::PrepareHost { node } => self.prepare(node, step).await,
                Step::InstallBinaries { node } => self.install(node).await,
                Step::Initialise { node }
                | Step::RenewIntermediate { node }
                | Step::InstallIntermediate { node }
                | Step::Configure { node } => self.initialise(node, step).await,
                Step::CopyKeys { node, from } => self.copy(node, Some(from)).await,
                Step::RestoreKeys { node } => self.copy(node, None).await,
                Step::RetirePrevious { node, unit } => self.retire(node, unit).await,
                Step::WriteFiles { node } => self.write(node).await,
                Step::WriteSudoRules { node } => {
                    let mut request = self.request(None);
                    request.items = requests::items(self.items(node, Part::SudoRules));
                    ensure(self.hosts, node, request).await
                }
                Step::EnableUnit { node } => {
                    control(
                        self.hosts,
                        node,
                        &self.desired.owner(),
                        &self.unit(),
                        Verb::Enable,
                        true,
                    )
                    .await
                }
                Step::StartUnit { node } => self.start(node, step, Verb::Start).await,
                Step::RestartUnit { node } => self.start(node, step, Verb::Restart).await,
                Step::AwaitHealthy { node } => self.await_healthy(node).await,
                Step::Activate { node } | Step::StandBy { node } => self.set_role(node, step).await,
                Step::ClaimCreation { node } => self.job.claim(node).await,
            }?;
            self.job.locked.log_done(step, ensure);
            Ok(ensure)
        })
    }

    fn lane(&self, step: &Step) -> String {
        step.node().to_string()
    }

    fn log_hint(&self, step: &Step) -> Option<String> {
        let (Step::StartUnit { node } | Step::RestartUnit { node } | Step::AwaitHealthy { node }) =
            step
        else {
            return None;
        };
        Some(requests::journal(&self.unit(), &self.hosts.target(node).host))
    }

    fn retry(&self, error: &HostError) -> Retry {
        self.hosts.retry(error)
    }
}
