//! `tofu apply` of a saved plan: destroys dependents first, then creates and updates dependencies
//! first.

use std::{cell::RefCell, time::Duration};

use futures::future::join_all;
use provider::EtcdProvider;
use tests::client::{conforms_to_plan, refines_plan};
use tokio::time::timeout;

use super::{
    Cli, Plan, State, depth,
    plan::change,
    process::{ApplyError, errors},
    resource, store,
    values::{evaluate, kind, schema},
};

use crate::model::{leave::Leave, world::locked};

/// The start of the errors that Core calls a bug in the provider.
pub(crate) const INCONSISTENT: &str = "Provider produced inconsistent";

struct Apply<'a> {
    provider: EtcdProvider,
    cli: &'a Cli,
    plan: &'a Plan,
    state: RefCell<&'a mut State>,
}

impl Cli {
    /// Resources that do not depend on each other are applied concurrently. The provider is killed
    /// after `kill_after`, or after the number of calls that the world has set.
    pub(crate) async fn apply(
        &self,
        plan: &Plan,
        state: &mut State,
        kill_after: Option<Duration>,
    ) -> Result<(), ApplyError> {
        state.clone_from(&plan.refreshed);
        let apply =
            Apply { provider: self.start().await, cli: self, plan, state: RefCell::new(state) };
        let kill = locked(&self.network.world).kill.clone();
        let applied = timeout(kill_after.unwrap_or(Duration::MAX), Box::pin(apply.run()));
        tokio::select! {
            biased;
            () = kill.notified() => Err(ApplyError::Killed),
            result = applied => result.unwrap_or(Err(ApplyError::Killed)),
        }
    }
}

impl Apply<'_> {
    async fn run(&self) -> Result<(), ApplyError> {
        let plan = self.plan;
        for level in (0..plan.refreshed.len() + plan.configuration.len()).rev() {
            let addresses =
                plan.destroyed.iter().filter(|address| plan.refreshed[*address].depth == level);
            join_all(addresses.map(|address| self.destroy(address)))
                .await
                .into_iter()
                .collect::<Result<(), _>>()?;
        }
        for level in 0..plan.configuration.len() {
            let addresses =
                plan.changes.keys().filter(|address| depth(&plan.configuration, address) == level);
            join_all(addresses.map(|address| self.create_or_update(address, level)))
                .await
                .into_iter()
                .collect::<Result<(), _>>()?;
        }
        Ok(())
    }

    async fn destroy(&self, address: &str) -> Result<(), ApplyError> {
        let object = &self.plan.refreshed[address];
        let outcome = resource(&self.provider, address).delete(object.current()).await;
        store(&mut self.state.borrow_mut(), address, object.depth, outcome)
    }

    /// Core plans again, with the values that have become known.
    async fn create_or_update(&self, address: &str, depth: usize) -> Result<(), ApplyError> {
        let (resource, prior) =
            (resource(&self.provider, address), self.state.borrow().get(address).cloned());
        let scope = self
            .state
            .borrow()
            .iter()
            .map(|(address, object)| (address.clone(), object.values.clone()))
            .collect();
        let config = evaluate(schema(address), &self.plan.configuration[address], &scope);
        let (mut change, diagnostics) = change(&*resource, address, prior.as_ref(), config).await;
        errors(&diagnostics).map_err(|error| error.at(address))?;
        let planned = change.planned.clone();
        consistent(address, "final plan", &refines_plan(&self.plan.changes[address], &planned))?;
        if let Some((name, value)) =
            self.cli.ignored.clone().filter(|_| kind(address) == "etcd_cluster")
        {
            change.config.set(name, value);
        }
        let outcome = match prior {
            Some(_) if planned == change.prior => return Ok(()),
            Some(_) => resource.update(change).await,
            None => resource.create(change).await,
        };
        for diagnostic in outcome.diagnostics.iter() {
            locked(&self.cli.network.world).printed.extend(Leave::all_in(&diagnostic.detail()));
        }
        let mut state = self.state.borrow_mut();
        store(&mut state, address, depth, outcome)?;
        consistent(address, "result", &conforms_to_plan(&planned, &state[address].values))
    }
}

fn consistent(address: &str, what: &str, differences: &[String]) -> Result<(), ApplyError> {
    match differences.first() {
        None => Ok(()),
        Some(difference) => {
            Err(ApplyError::Refused(format!("{INCONSISTENT} {what}: {difference}")).at(address))
        }
    }
}
