//! `tofu plan`: refreshes and plans each resource after those that it refers to.

use std::collections::{BTreeMap, BTreeSet};

use model::{Diagnostics, Value};
use tf_plugin::provider::{Change, Resource};

use super::{
    Cli, Configuration, Object, State, depth,
    process::{ApplyError, errors},
    resource, store,
    values::{Scope, evaluate, proposed, received, schema},
};
use crate::model::world::locked;

/// A saved plan.
#[derive(Clone, Debug, Default)]
pub(crate) struct Plan {
    pub(super) configuration: Configuration,
    pub(crate) refreshed: State,
    /// The planned values of the resources to create or update.
    pub(crate) changes: BTreeMap<String, Value>,
    /// Includes the resources to replace.
    pub(crate) destroyed: BTreeSet<String>,
    /// The text of each resource's warnings.
    pub(crate) warnings: BTreeMap<String, String>,
}

impl Plan {
    pub(crate) fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.destroyed.is_empty()
    }

    /// Gives the apply the values that were unknown.
    pub(crate) fn with_known(self, configuration: &Configuration) -> Self {
        Self { configuration: configuration.clone(), ..self }
    }

    /// The steps that it announces for a resource.
    pub(crate) fn steps(&self, address: &str) -> Vec<&str> {
        let before = self.refreshed.get(address).map(|object| object.values.get("change_plan"));
        let steps = self.changes.get(address).map(|planned| planned.get("change_plan"));
        let steps = steps.filter(|_| steps != before).and_then(Value::as_list);
        let steps = steps.into_iter().flatten().filter_map(Value::as_str);
        // While `change_plan` is unknown, a warning has the steps as a numbered list.
        let warnings = self.warnings.get(address).into_iter();
        let listed = warnings
            .filter_map(|text| text.split_once("steps of this change: "))
            .flat_map(|(_, list)| list.lines().take_while(|line| line.starts_with(' ')));
        steps.chain(listed).collect()
    }

    /// Everything that a user reads about a resource.
    pub(crate) fn text(&self, address: &str) -> String {
        format!(
            "{}{}",
            self.steps(address).join("; "),
            self.warnings.get(address).map_or("", String::as_str)
        )
    }

    fn report(&mut self, address: &str, diagnostics: &Diagnostics) -> Result<(), ApplyError> {
        errors(diagnostics).map_err(|error| error.at(address))?;
        for found in diagnostics.iter() {
            self.warnings.entry(address.to_owned()).or_default().extend([
                "\nWarning: ",
                &found.summary,
                ": ",
                &found.detail(),
            ]);
        }
        Ok(())
    }

    async fn refresh(&mut self, resource: &dyn Resource, address: &str) -> Result<(), ApplyError> {
        let Some(object) = self.refreshed.get(address) else {
            return Ok(());
        };
        let (outcome, depth) = (resource.read(object.current()).await, object.depth);
        self.report(address, &outcome.diagnostics)?;
        store(&mut self.refreshed, address, depth, outcome)
    }
}

/// Plans one resource.
pub(super) async fn change(
    resource: &dyn Resource,
    address: &str,
    prior: Option<&Object>,
    config: Value,
) -> (Change, Diagnostics) {
    let (prior, private) = prior.map_or_else(
        || (Value::Null, Vec::new()),
        |object| (object.values.clone(), object.private.clone()),
    );
    let change = Change {
        planned: proposed(schema(address), &prior, &config),
        prior,
        config,
        private,
        identity: Value::Null,
    };
    let mut diagnostics = resource.validate(&change.config).await;
    if diagnostics.has_errors() {
        return (change, diagnostics);
    }
    let plan = resource.plan(change.clone()).await;
    diagnostics.extend(plan.diagnostics);
    (
        Change { planned: received(address, plan.planned), private: plan.private, ..change },
        diagnostics,
    )
}

impl Cli {
    /// `replaced` has the arguments of `-replace`.
    pub(crate) async fn plan(
        &self,
        configuration: &Configuration,
        state: &State,
        replaced: &[String],
    ) -> Result<Plan, ApplyError> {
        let provider = self.start().await;
        locked(&self.network.world).may_reveal_work = false;
        let mut plan = Plan {
            configuration: configuration.clone(),
            refreshed: state.clone(),
            ..Plan::default()
        };
        let mut removed: Vec<&String> =
            state.keys().filter(|address| !configuration.contains_key(*address)).collect();
        removed.sort_by_key(|address| state[*address].depth);
        for address in removed.into_iter().rev() {
            let resource = resource(&provider, address);
            plan.refresh(&*resource, address).await?;
            if let Some(object) = plan.refreshed.get(address) {
                let (_, diagnostics) = resource.plan_delete(object.current()).await;
                plan.report(address, &diagnostics)?;
                plan.destroyed.insert(address.clone());
            }
        }
        let mut addresses: Vec<&String> = configuration.keys().collect();
        addresses.sort_by_key(|address| depth(configuration, address));
        let mut scope = Scope::new();
        for address in addresses {
            let resource = resource(&provider, address);
            plan.refresh(&*resource, address).await?;
            let mut prior = plan.refreshed.get(address).cloned();
            if let Some(object) = prior.as_mut().filter(|_| replaced.contains(address)) {
                // Core plans the new object with the private state of the old one.
                object.values = Value::Null;
                plan.destroyed.insert(address.clone());
            }
            let config = evaluate(schema(address), &configuration[address], &scope);
            let (change, diagnostics) = change(&*resource, address, prior.as_ref(), config).await;
            locked(&self.network.world).review_warnings(&diagnostics);
            plan.report(address, &diagnostics)?;
            if change.planned != change.prior {
                plan.changes.insert(address.clone(), change.planned.clone());
            }
            scope.insert(address.clone(), change.planned);
        }
        Ok(plan)
    }
}
