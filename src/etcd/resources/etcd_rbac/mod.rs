//! The `etcd_rbac` resource: the users, roles and authentication of a cluster (ADR 20).

mod apply;
mod baseline;
mod config;
mod maps;
mod members;
mod schema;

use std::sync::Arc;

use async_trait::async_trait;
use model::{Path, Problem, Problems, Schema, Value};
use planner::etcd_rbac::{
    Desired, check_administrator, check_announced, check_cluster_version, check_password_only,
    drift, plan, warn,
};
use runtime::{
    computed::set_sentences,
    config::{
        change_plan::{self, CHANGE_PLAN},
        nodes, timeouts,
    },
    diagnostics,
    setup::{not_read, ready},
};
use tf_plugin::provider::{Change, Current, Import, Outcome, Plan, Resource};
use tokio::time::timeout;

use self::{
    apply::Run,
    baseline::{Baseline, store, what},
    members::{Members, Observed},
};
use crate::{
    context::{Setup, Shared, known_archives},
    etcd_cluster::{EtcdCluster, migration::is_cutover_planned, restored::is_restored, unused},
    lifecycle::outcome::{created, removed},
    on_hosts::{HostResource, Kind as _},
};

const READY: &str = "ready";
const AFTER_RESTORE: &str = "after the restore, set the configured passwords, and correct every user and role that differs from the configuration";

pub(crate) struct EtcdRbac(pub(crate) Arc<Shared>);

#[async_trait]
impl Resource for EtcdRbac {
    fn type_name(&self) -> &'static str {
        "etcd_rbac"
    }

    fn schema(&self) -> Schema {
        schema::schema()
    }

    async fn validate(&self, values: &Value) -> Problems {
        let mut problems = Problems::default();
        config::read(values, &mut problems);
        config::check_passwords(values, &mut problems);
        let mut diagnostics = problems;
        nodes::read(values.get("nodes"), &mut diagnostics);
        timeouts::validate(values, &mut diagnostics);
        diagnostics
    }

    async fn read(&self, mut current: Current) -> Outcome {
        let setup = self.0.get();
        if !matches!(setup, Setup::Ready(_)) {
            return not_read(&setup, current);
        }
        let mut diagnostics = Problems::new();
        match self.observe(&current.state).await {
            Ok(Observed { rules, .. }) => {
                let desired =
                    config::read(&current.state, &mut Problems::default()).unwrap_or_default();
                set_sentences(&mut current.state, &drift(&desired, &rules), READY);
                current.private = store(&rules);
            }
            // An error would block the plan that repairs the cluster.
            Err(why) => {
                current
                    .state
                    .set("status", Value::string("users and roles could not be read"));
                diagnostics.warning(
                    Path::NONE,
                    format!("{} was not refreshed", what(&current.state)),
                    format!("{why} The plan uses the last known users and roles."),
                );
            }
        }
        Outcome::unchanged(current, diagnostics)
    }

    async fn plan(&self, change: Change) -> Plan {
        let (mut planned, mut problems) = (change.planned.clone(), Problems::default());
        planned.set(
            "nodes",
            nodes::normalize(change.prior.get("nodes"), change.config.get("nodes")),
        );
        planned.set("drift", Value::List(Vec::new()));
        let (cluster, what) = (change.config.get("cluster"), what(&change.config));
        if !cluster.is_unknown() && !cluster.get("admin_user").is_unknown() {
            check_administrator(cluster.get("admin_user").as_str(), &mut problems);
        }
        let baseline = self.baseline(&change);
        let desired = config::read(&change.config, &mut problems);
        let is_password_only = |values: &Value| {
            values.get("cluster").get("password_only_clients").as_bool() == Some(true)
        };
        if let Some(desired) = desired
            .as_ref()
            .filter(|_| is_password_only(&change.config))
        {
            check_password_only(
                &what,
                desired,
                !is_password_only(&change.prior),
                &mut problems,
            );
        }
        let mut steps = Vec::new();
        match &desired {
            Some(_) if problems.has_errors() => {}
            Some(desired) => {
                steps.extend(baseline.steps(desired).iter().map(ToString::to_string));
                steps.extend(
                    (baseline.is_restored && !baseline.is_creation)
                        .then(|| AFTER_RESTORE.to_owned()),
                );
                self.check(&change, &baseline, desired, &mut problems).await;
            }
            None if self.has_no_clients(&change.config) => {}
            None => {
                problems.warning(
                &[],
                format!("{what}: clients may lose access"),
                "Some users or roles are known only after apply, so the plan cannot list the changes.",
            );
            }
        }
        // The steps differ if the cluster turns out to be a new one.
        if desired.is_none() || (!baseline.is_creation && cluster.get("id").as_str().is_none()) {
            planned.set(CHANGE_PLAN, Value::unknown());
            planned.set("status", Value::unknown());
        } else if baseline.is_creation || !steps.is_empty() {
            change_plan::announce(&mut planned, &change.prior, steps.clone());
            planned.set("status", Value::string(READY));
        }
        let mut diagnostics = problems;
        if !change.prior.is_null() {
            change_plan::list_steps(&what, &steps, &mut diagnostics);
        }
        Plan {
            planned,
            private: change.private,
            identity: change.identity,
            diagnostics,
        }
    }

    async fn create(&self, change: Change) -> Outcome {
        created(self.apply(&change, "create").await)
    }

    async fn update(&self, change: Change) -> Outcome {
        let result = self.apply(&change, "update").await;
        result.unwrap_or_else(|diagnostics| outcome(change.prior, change.private, diagnostics))
    }

    async fn plan_delete(&self, current: Current) -> (Vec<u8>, Problems) {
        let mut diagnostics = Problems::new();
        if current.state.get("enabled").as_bool() != Some(false) {
            diagnostics.warning(Path::NONE, format!("{}: authentication stays enabled", what(&current.state)), "Destroying this resource changes nothing in etcd, so all users keep their access.").hint("To disable \
                 authentication, first apply enabled = false.");
        }
        (current.private, diagnostics)
    }

    async fn delete(&self, _current: Current) -> Outcome {
        removed(Problems::new())
    }

    async fn import(&self, target: Import) -> Outcome {
        self.find(target).await.unwrap_or_else(Outcome::failed)
    }
}

impl EtcdRbac {
    /// Reads the rules for a refresh, plan or import. The error is a sentence.
    async fn observe(&self, values: &Value) -> Result<Observed, String> {
        let members = ready(&self.0.get()).and_then(|context| Members::of(&context, values));
        let members = members.map(Members::hurried).map_err(|diagnostics| {
            let details = diagnostics.iter().map(Problem::detail);
            details.collect::<Vec<_>>().join(" ")
        })?;
        let limit = timeouts::limit(values, "read");
        match timeout(limit, members.read()).await {
            Ok(Ok((_, observed))) => Ok(observed),
            Ok(Err(error)) => Err(diagnostics::sentence(&error.line())),
            Err(_) => Err(format!("No member answered within {} s.", limit.as_secs())),
        }
    }

    fn baseline(&self, change: &Change) -> Baseline {
        Baseline::of(
            change,
            ready(&self.0.get())
                .is_ok_and(|context| is_restored(&context, change.config.get("cluster"))),
        )
    }

    fn has_no_clients(&self, values: &Value) -> bool {
        ready(&self.0.get()).is_ok_and(|context| unused::is_unused(&context, values.get("cluster")))
    }

    /// Reports which clients lose access. The cluster is asked for its version, and before a creation, which no refresh
    /// precedes, for its rules.
    async fn check(
        &self,
        change: &Change,
        baseline: &Baseline,
        desired: &Desired,
        problems: &mut Problems,
    ) {
        let (values, announced) = (&change.config, baseline.steps(desired));
        let is_known = ["cluster", "nodes"]
            .iter()
            .all(|name| values.get(name).is_wholly_known());
        let mut observed = None;
        // Core plans an update before a destroy, which may roll a migration back, so drift alone fails only the apply.
        let is_edited = change.planned != change.prior && !announced.is_empty();
        if is_known && (baseline.is_creation || is_edited) {
            // The apply reports a cluster that is unreachable.
            observed = self.observe(values).await.ok();
        }
        let created = observed.as_ref().filter(|_| baseline.is_creation);
        let (rules, what) = (
            created.map_or(&baseline.rules, |observed| &observed.rules),
            what(values),
        );
        let steps = plan(desired, rules, &baseline.applied);
        if let Some(observed) = &observed
            && !ready(&self.0.get())
                .is_ok_and(|context| is_cutover_planned(&context, values.get("cluster")))
        {
            check_cluster_version(&what, &steps, &observed.cluster_version, problems);
        }
        if !baseline.is_restored {
            check_announced(&what, &steps, &announced, baseline.is_creation, problems);
        } else if baseline.is_creation {
            problems.warning(&[], format!("{what}: the restored rules will be replaced"), "Users, roles and permissions that are in the backup but not in this configuration are removed.");
        }
        if !problems.has_errors() && !self.has_no_clients(values) {
            warn(&what, rules, &desired.rules, &steps, problems);
        }
    }

    async fn apply(&self, change: &Change, operation: &str) -> Result<Outcome, Problems> {
        let mut problems = Problems::default();
        let desired = config::read(&change.config, &mut problems);
        config::check_passwords(&change.config, &mut problems);
        let Some(desired) = desired.filter(|_| !problems.has_errors()) else {
            problems.error(
                &[],
                "Invalid users or roles",
                "The configuration is invalid or incomplete. Nothing was changed.",
            );
            return Err(problems);
        };
        let baseline = self.baseline(change);
        let (mut private, mut warnings) = (change.private.clone(), Problems::new());
        if baseline.is_creation || baseline.is_restored || !baseline.steps(&desired).is_empty() {
            let run = Run {
                members: Members::of(&ready(&self.0.get())?, &change.planned)?,
                desired: &desired,
                baseline,
                config: &change.config,
            };
            private =
                store(&Box::pin(run.finish(timeouts::limit(&change.planned, operation))).await?);
            warnings = run.members.save().await;
        }
        Ok(outcome(change.planned.clone(), private, warnings))
    }

    /// Finds the cluster as its own import would, and reads its rules.
    async fn find(&self, target: Import) -> Result<Outcome, Problems> {
        let found = HostResource::<EtcdCluster>::new(Arc::clone(&self.0))
            .import(target)
            .await;
        let (mut cluster, mut diagnostics) = (found.state, found.diagnostics);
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
        EtcdCluster::set_derived(&mut cluster, &desired);
        let mut state = Value::object([
            ("cluster", cluster.get("cluster").clone()),
            ("nodes", cluster.get("nodes").clone()),
            (CHANGE_PLAN, Value::List(Vec::new())),
        ]);
        let Observed { rules, .. } = self.observe(&state).await.map_err(|why| {
            let hint = "If authentication is enabled, first apply admin_user = \"root\" in the etcd_cluster.";
            Problem::error(format!("Cannot import {}", what(&state)), why).with_hint(hint)
        })?;
        config::describe(&mut state, &rules);
        set_sentences(&mut state, &[], READY);
        Ok(outcome(state, store(&rules), Problems::new()))
    }
}

fn outcome(state: Value, private: Vec<u8>, diagnostics: Problems) -> Outcome {
    Outcome {
        state,
        private,
        identity: Value::Null,
        diagnostics,
    }
}
