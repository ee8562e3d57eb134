//! Refreshes, plans and applies a single `etcd_cluster`, and invokes its actions.
//!
//! The recorded regressions depend on the exact calls and times of this driver. [`crate::cli`] runs
//! whole configurations.

use std::{sync::Arc, time::Duration};

use model::{Type, Value};
use provider::EtcdProvider;
use tests::client::conforms_to_plan;
use tf_plugin::provider::{Change, Current, Outcome, Progress, Provider, Resource};
use tokio::time::timeout;

pub(crate) use crate::cli::process::ApplyError;
use crate::{
    cli::{
        process::{errors, start},
        values::proposed,
    },
    model::{
        network::Network,
        world::{Shared, locked},
    },
};

/// The resource's entry in the state file, and the network to its hosts.
pub(crate) struct Terraform {
    pub(crate) world: Shared,
    network: Arc<Network>,
    /// Null until the resource is created.
    pub(crate) state: Value,
    private: Vec<u8>,
}

impl Terraform {
    pub(crate) fn new(world: &Shared) -> Self {
        Self {
            world: world.clone(),
            network: Network::new(world),
            state: Value::Null,
            private: Vec::new(),
        }
    }

    /// Starts and configures a provider instance.
    async fn start(&self) -> (EtcdProvider, Arc<dyn Resource>) {
        let provider = start(&self.network).await;
        let mut resources = provider.resources().into_iter();
        let resource = resources.find(|resource| resource.type_name() == "etcd_cluster");
        (provider, resource.expect("the resource"))
    }

    fn current(&self) -> Current {
        Current { state: self.state.clone(), private: self.private.clone(), identity: Value::Null }
    }

    fn store(&mut self, outcome: Outcome) -> Result<(), ApplyError> {
        self.state = outcome.state;
        self.private = outcome.private;
        errors(&outcome.diagnostics)
    }

    /// Reads the resource, as Terraform does before every plan.
    pub(crate) async fn refresh(&mut self) -> Result<(), ApplyError> {
        let (_provider, resource) = self.start().await;
        let outcome = resource.read(self.current()).await;
        self.store(outcome)
    }

    /// Plans the current configuration.
    async fn plan(&self, resource: &dyn Resource) -> Result<Change, ApplyError> {
        let config = {
            let mut world = locked(&self.world);
            world.may_reveal_work = false;
            world.planned = Some(world.desired.clone());
            world.desired.to_value(resource)
        };
        let change = Change {
            prior: self.state.clone(),
            planned: proposed(&resource.schema().block, &self.state, &config),
            config,
            private: self.private.clone(),
            identity: Value::Null,
        };
        let plan = resource.plan(change.clone()).await;
        locked(&self.world).review_warnings(&plan.diagnostics);
        errors(&plan.diagnostics)?;
        Ok(Change { planned: plan.planned, private: plan.private, ..change })
    }

    /// The attributes that a plan would change, with their new values.
    pub(crate) async fn changes(&self) -> Result<Vec<String>, ApplyError> {
        let (_provider, resource) = self.start().await;
        let planned = self.plan(&*resource).await?.planned;
        let attributes = planned.as_map().into_iter().flatten();
        let changed = attributes.filter(|(name, value)| self.state.get(name) != *value);
        Ok(changed.map(|(name, value)| format!("{name}: {value:?}")).collect())
    }

    /// Destroys the resource. The provider is killed after `kill_after` if it is still running.
    pub(crate) async fn destroy(&mut self, kill_after: Option<Duration>) -> Result<(), ApplyError> {
        if !self.state.is_null() {
            self.refresh().await?;
        }
        if self.state.is_null() {
            return Ok(());
        }
        let (provider, resource) = self.start().await;
        errors(&resource.plan_delete(self.current()).await.1)?;
        locked(&self.world).log("destroy");
        let work = resource.delete(self.current());
        let outcome = match kill_after {
            Some(kill_after) => timeout(kill_after, work).await.map_err(|_| ApplyError::Killed)?,
            None => work.await,
        };
        drop((provider, resource));
        self.store(outcome)
    }

    /// Plans and invokes an action on the cluster. The provider is killed after `kill_after` if it
    /// is still running.
    pub(crate) async fn invoke(
        &mut self,
        name: &str,
        kill_after: Duration,
    ) -> Result<(), ApplyError> {
        self.refresh().await?;
        let (provider, _) = self.start().await;
        let mut actions = provider.actions().into_iter();
        let action = actions.find(|action| action.type_name() == name);
        let action = action.expect("the action");
        // Core drops the attributes that the argument's type does not have.
        let schema = action.schema();
        let Some(Type::Object(ty)) = schema.block.attribute("cluster").map(|found| &found.ty)
        else {
            panic!("{name} takes no cluster");
        };
        let members = ty.members.keys();
        let cluster = Value::object(members.map(|key| (key.clone(), self.state.get(key).clone())));
        let config = Value::object([("cluster", cluster)]);
        errors(&action.plan(&config).await)?;
        locked(&self.world).log(format!("invoke: {name}"));
        let (progress, _lines) = Progress::channel();
        let result = timeout(kill_after, action.invoke(config, &progress)).await;
        errors(&result.map_err(|_| ApplyError::Killed)?)
    }

    /// Like [`Self::apply`], while no fault occurs.
    pub(crate) async fn apply_undisturbed(
        &mut self,
        kill_after: Option<Duration>,
    ) -> Result<(), ApplyError> {
        locked(&self.world).is_undisturbed = true;
        let result = self.apply(kill_after).await;
        locked(&self.world).is_undisturbed = false;
        result
    }

    /// Plans and applies. The provider is killed after `kill_after` if it is still running.
    pub(crate) async fn apply(&mut self, kill_after: Option<Duration>) -> Result<(), ApplyError> {
        if !self.state.is_null() {
            self.refresh().await?;
        }
        let (provider, resource) = self.start().await;
        let change = self.plan(&*resource).await?;
        if change.planned == self.state {
            return Ok(());
        }
        let steps = change.planned.get("change_plan").as_list();
        let steps = steps.into_iter().flatten().filter_map(Value::as_str);
        let steps = steps.collect::<Vec<_>>().join("; ");
        locked(&self.world).log(format!("apply: {steps}"));
        locked(&self.world).review_plan(&steps);
        let (planned, is_new) = (change.planned.clone(), self.state.is_null());
        locked(&self.world).is_apply_ending = false;
        let mut work = if is_new { resource.create(change) } else { resource.update(change) };
        let outcome = match timeout(kill_after.unwrap_or(Duration::MAX), &mut work).await {
            Ok(outcome) => outcome,
            // The way out of an unsaved result may be an import, which the runs of the whole
            // product cover.
            Err(_) if locked(&self.world).is_apply_ending => (&mut work).await,
            Err(_) => return Err(ApplyError::Killed),
        };
        drop(work);
        drop((provider, resource));
        self.store(outcome)?;
        let problems = conforms_to_plan(&planned, &self.state);
        if !problems.is_empty() {
            locked(&self.world)
                .report_violation(format!("inconsistent result after apply: {problems:?}"));
        }
        let mut world = locked(&self.world);
        world.has_applied_nodes = true;
        world.applied = world.planned.take();
        Ok(())
    }
}
