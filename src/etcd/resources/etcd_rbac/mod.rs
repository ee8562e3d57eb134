//! The `etcd_rbac` resource: the users, roles and authentication of a cluster (ADR 20).

mod apply;
mod baseline;
mod members;

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{Attr, Diagnostic, Diagnostics, Model as _, Path, Schema, field::Field as _};
use parking_lot::Mutex;
use planner::{
    config::timeouts::Operation,
    etcd_rbac::{
        CLOSE_CONNECTIONS, Config, Desired, check_administrator, check_announced,
        check_cluster_version, check_password_only, drift, plan, warn,
    },
};
use runtime::{
    computed::report,
    diagnostics,
    setup::{ready, skip_refresh},
};
use tf_plugin::provider::{Change, Current, Import, Outcome, Plan, Resource};
use tokio::time::timeout;

pub(crate) use self::members::rules;
use self::{
    apply::Run,
    baseline::{Baseline, store},
    members::{Members, Observed},
};
use crate::{
    context::{Setup, Shared, known_archives},
    etcd_cluster::{EtcdCluster, migration::is_cutover_planned, restored::is_restored, unused},
    on_hosts::{HostResource, ResourceType as _},
};

const READY: &str = "ready";
const AFTER_RESTORE: &str = "after the restore, set the configured passwords, and correct every \
                             user and role that differs from the configuration";

pub(crate) struct EtcdRbac(pub(crate) Arc<Shared>);

impl Resource<Config> for EtcdRbac {
    fn type_name(&self) -> &'static str {
        "etcd_rbac"
    }

    fn schema(&self) -> Schema {
        Config::schema()
    }

    fn validate<'a>(&'a self, values: &'a Config) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::default();
            Desired::read(values, &mut diagnostics);
            values.check_passwords(&mut diagnostics);
            diagnostics.extend(values.nodes.check());
            diagnostics.extend(values.timeouts.check());
            diagnostics
        })
    }

    fn read(&self, mut current: Current<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            let setup = self.0.get();
            if !matches!(setup, Setup::Ready(_)) {
                return skip_refresh(&setup, current);
            }
            let mut diagnostics = Diagnostics::new();
            match self.observe(&current.state).await {
                Ok(Observed { rules, .. }) => {
                    let desired = Desired::read(&current.state, &mut Diagnostics::default())
                        .unwrap_or_default();
                    report(&mut current.state.reports, &drift(&desired, &rules), READY);
                    current.private = store(&rules);
                }
                // An error would block the plan that repairs the cluster.
                Err(why) => {
                    current.state.reports.status = "users and roles could not be read".into();
                    diagnostics.warning(
                        Path::NONE,
                        format!("{} was not refreshed", current.state.title()),
                        format!("{why} The plan uses the last known users and roles."),
                    );
                }
            }
            Outcome::unchanged(current, diagnostics)
        })
    }

    fn plan(&self, change: Change<Config>) -> BoxFuture<'_, Plan<Config>> {
        Box::pin(async move {
            let mut planned = change.planned.clone();
            let mut diagnostics = Diagnostics::default();
            planned.nodes = change.config.nodes.normalize(&change.prior.nodes);
            planned.reports.clear_drift();
            let what = change.config.title();
            let admin_user = change.config.cluster.member(|cluster| &cluster.admin_user);
            if !admin_user.is_unknown() {
                check_administrator(admin_user.as_deref(), &mut diagnostics);
            }
            let baseline = self.baseline(&change);
            let desired = Desired::read(&change.config, &mut diagnostics);
            let is_password_only = |values: &Config| {
                let cluster = values.cluster.known();
                cluster.is_some_and(|cluster| cluster.password_only_clients.is_true())
            };
            if let Some(desired) = &desired
                && is_password_only(&change.config)
            {
                check_password_only(
                    &what,
                    desired,
                    !is_password_only(&change.prior),
                    &mut diagnostics,
                );
            }
            let mut steps = Vec::new();
            match &desired {
                Some(_) if diagnostics.has_errors() => {}
                Some(desired) => {
                    steps.extend(baseline.steps(desired).iter().map(ToString::to_string));
                    steps.extend(
                        (baseline.is_restored && !baseline.is_creation)
                            .then(|| AFTER_RESTORE.to_owned()),
                    );
                    let closes = baseline.closes_connections(desired);
                    steps.extend(closes.then(|| CLOSE_CONNECTIONS.to_owned()));
                    self.check(&change, &baseline, desired, &mut diagnostics).await;
                }
                None if self.has_no_clients(&change.config) => {}
                None => {
                    diagnostics.warning(
                        Path::NONE,
                        format!("{what}: clients may lose access"),
                        "Some users or roles are known only after apply, so the plan cannot list \
                         the changes.",
                    );
                }
            }
            // The steps differ if the cluster turns out to be a new one.
            if desired.is_none()
                || (!baseline.is_creation && change.config.cluster_id().known().is_none())
            {
                planned.reports.change_plan = Attr::unknown();
                planned.reports.status = Attr::unknown();
            } else if baseline.is_creation || !steps.is_empty() {
                planned.reports.announce(&change.prior.reports, steps.clone());
                planned.reports.status = READY.into();
            }
            if !change.is_creation() && planned.reports.change_plan.is_unknown() {
                planner::lifecycle::assessment::list_steps(&what, &steps, &mut diagnostics);
            }
            Plan { planned, private: change.private, identity: change.identity, diagnostics }
        })
    }

    fn create(&self, change: Change<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            let result = self.apply(&change, Operation::Create).await;
            result.unwrap_or_else(Outcome::absent)
        })
    }

    fn update(&self, change: Change<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            let result = self.apply(&change, Operation::Update).await;
            result.unwrap_or_else(|diagnostics| {
                Outcome::new(change.prior, change.private, diagnostics)
            })
        })
    }

    fn plan_delete(&self, current: Current<Config>) -> BoxFuture<'_, (Vec<u8>, Diagnostics)> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::new();
            if current.state.enabled.known() != Some(&false) {
                diagnostics
                    .warning(
                        Path::NONE,
                        format!("{}: authentication stays enabled", current.state.title()),
                        "Destroying this resource changes nothing in etcd, so all users keep their \
                         access.",
                    )
                    .hint("To disable authentication, first apply enabled = false.");
            }
            (current.private, diagnostics)
        })
    }

    fn delete(&self, _current: Current<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            // Without a state, the resource is removed.
            Outcome::absent(Diagnostics::new())
        })
    }

    fn import(&self, target: Import) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move { self.find(target).await.unwrap_or_else(Outcome::absent) })
    }
}

impl EtcdRbac {
    /// Reads the rules for a refresh, plan or import. The error is a sentence.
    async fn observe(&self, values: &Config) -> Result<Observed, String> {
        let members = ready(&self.0.get()).and_then(|context| Members::of(&context, values));
        let members = members.map(Members::with_brief_patience).map_err(|diagnostics| {
            let details = diagnostics.iter().map(Diagnostic::detail);
            details.collect::<Vec<_>>().join(" ")
        })?;
        let limit = values.timeouts.limit(Operation::Read);
        match timeout(limit, members.read()).await {
            Ok(Ok((_, observed))) => Ok(observed),
            Ok(Err(error)) => Err(diagnostics::sentence(&error.line())),
            Err(_) => Err(format!("No member answered within {} s.", limit.as_secs())),
        }
    }

    fn baseline(&self, change: &Change<Config>) -> Baseline {
        Baseline::of(
            change,
            ready(&self.0.get())
                .is_ok_and(|context| is_restored(&context, &change.config.cluster.or_default())),
        )
    }

    fn has_no_clients(&self, values: &Config) -> bool {
        ready(&self.0.get())
            .is_ok_and(|context| unused::is_unused(&context, &values.cluster.or_default()))
    }

    /// Reports which clients lose access. The cluster is asked for its version, and before a
    /// creation, which no refresh precedes, for its rules.
    async fn check(
        &self,
        change: &Change<Config>,
        baseline: &Baseline,
        desired: &Desired,
        diagnostics: &mut Diagnostics,
    ) {
        let values = &change.config;
        let announced = baseline.steps(desired);
        let is_known = values.cluster.is_wholly_known() && values.nodes.is_wholly_known();
        diagnostics.extend(values.missing_passwords(&announced, baseline.is_restored).warning());
        let mut observed = None;
        // Core plans an update before a destroy, which may roll a migration back, so drift alone
        // fails only the apply.
        let is_edited = change.planned != change.prior && !announced.is_empty();
        if is_known && (baseline.is_creation || is_edited) {
            // The apply reports a cluster that is unreachable.
            observed = self.observe(values).await.ok();
        }
        let rules = match &observed {
            Some(observed) if baseline.is_creation => &observed.rules,
            _ => &baseline.rules,
        };
        let what = values.title();
        let steps = plan(desired, rules, &baseline.applied);
        if let Some(observed) = &observed
            && !ready(&self.0.get())
                .is_ok_and(|context| is_cutover_planned(&context, &values.cluster.or_default()))
        {
            check_cluster_version(&what, &steps, &observed.cluster_version, diagnostics);
        }
        if !baseline.is_restored {
            check_announced(&what, &steps, &announced, baseline.is_creation, diagnostics);
        } else if baseline.is_creation {
            diagnostics.warning(
                Path::NONE,
                format!("{what}: the restored rules will be replaced"),
                "Users, roles and permissions that are in the backup but not in this \
                 configuration are removed.",
            );
        }
        if !diagnostics.has_errors() && !self.has_no_clients(values) {
            warn(&what, rules, &desired.rules, &steps, diagnostics);
        }
    }

    async fn apply(
        &self,
        change: &Change<Config>,
        operation: Operation,
    ) -> Result<Outcome<Config>, Diagnostics> {
        let mut diagnostics = Diagnostics::default();
        let desired = Desired::read(&change.config, &mut diagnostics);
        change.config.check_passwords(&mut diagnostics);
        let valid = if diagnostics.has_errors() { None } else { desired };
        let Some(desired) = valid else {
            diagnostics.error(
                Path::NONE,
                "Invalid users or roles",
                "The configuration is invalid or incomplete. Nothing was changed.",
            );
            return Err(diagnostics);
        };
        let baseline = self.baseline(change);
        change
            .config
            .missing_passwords(&baseline.steps(&desired), baseline.is_restored)
            .require()
            .map_err(crate::secrets_hint::add)?;
        let mut private = change.private.clone();
        let mut warnings = Diagnostics::new();
        let closes = baseline.closes_connections(&desired);
        let has_steps = closes || !baseline.steps(&desired).is_empty();
        if baseline.is_creation || baseline.is_restored || has_steps {
            let run = Run {
                members: Members::of(&ready(&self.0.get())?, &change.planned)?,
                desired: &desired,
                baseline,
                config: &change.config,
                progress: Mutex::default(),
            };
            let converged =
                Box::pin(run.converge(change.planned.timeouts.limit(operation))).await?;
            private = store(&converged.rules);
            if closes || converged.has_ended_reading {
                warnings.extend(run.members.close_connections().await);
            }
            warnings.extend(run.members.save().await);
        }
        Ok(Outcome::new(change.planned.clone(), private, warnings))
    }

    /// Finds the cluster as its own import would, and reads its rules.
    async fn find(&self, target: Import) -> Result<Outcome<Config>, Diagnostics> {
        let found = HostResource::<EtcdCluster>::new(Arc::clone(&self.0)).import(target).await;
        let mut cluster = found.state.unwrap_or_default();
        let mut diagnostics = found.diagnostics;
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let read = EtcdCluster::read(&cluster, &known_archives(&self.0.get()), &mut diagnostics);
        let Some(desired) = read.desired else {
            diagnostics.error(
                Path::NONE,
                "Cannot import users and roles",
                "The cluster's record on its hosts is incomplete. Apply the cluster first.",
            );
            return Err(diagnostics);
        };
        EtcdCluster::set_derived(&mut cluster, Some(&desired));

        let mut state =
            Config { cluster: cluster.cluster, nodes: cluster.common.nodes, ..Config::default() };
        state.reports.change_plan = Attr::Known(Vec::new());
        let Observed { rules, .. } = self.observe(&state).await.map_err(|why| {
            let hint = "If authentication is enabled, first apply admin_user = \"root\" in the \
                        etcd_cluster.";
            Diagnostic::error(format!("Cannot import {}", state.title()), why).with_hint(hint)
        })?;
        state.set_from_rules(&rules);
        report(&mut state.reports, &[], READY);
        Ok(Outcome::new(state, store(&rules), Diagnostics::new()))
    }
}
