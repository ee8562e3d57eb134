//! Plays the part of Terraform Core for a configuration of several resources. A plan and its apply
//! each start a provider.

mod apply;
mod plan;
pub(crate) mod process;
pub(crate) mod values;

use std::{collections::BTreeMap, sync::Arc};

use model::Value;
use provider::{EtcdProvider, command::doctor_over};
use serde_json::{Value as Json, json};
use tf_plugin::provider::{Current, Import, Outcome, Provider, Resource};

pub(crate) use apply::INCONSISTENT;
pub(crate) use plan::Plan;
use process::{ApplyError, errors, start_named};

use crate::model::{names, network::Network, world::Shared};

/// The body of each resource, by address.
pub(crate) type Configuration = BTreeMap<String, Json>;

/// A state file.
pub(crate) type State = BTreeMap<String, Object>;

#[derive(Clone, Debug)]
pub(crate) struct Object {
    pub(crate) values: Value,
    private: Vec<u8>,
    /// Its [`depth`] when it was last applied. It orders a destroy, which has no configuration.
    depth: usize,
}

impl Object {
    fn current(&self) -> Current {
        Current { state: self.values.clone(), private: self.private.clone(), identity: Value::Null }
    }
}

/// The length of the longest chain of references from a resource.
fn depth(configuration: &Configuration, address: &str) -> usize {
    let arguments = configuration[address].as_object().expect("a block").values();
    arguments
        .filter_map(values::reference)
        .map(|(other, _)| depth(configuration, other) + 1)
        .max()
        .unwrap_or(0)
}

fn resource(provider: &EtcdProvider, address: &str) -> Arc<dyn Resource> {
    let mut resources = provider.resources().into_iter();
    resources
        .find(|resource| resource.type_name() == values::kind(address))
        .expect("a resource type")
}

/// Core stores the state of an outcome even if it has errors.
fn store(
    state: &mut State,
    address: &str,
    depth: usize,
    outcome: Outcome,
) -> Result<(), ApplyError> {
    if outcome.state.is_null() {
        state.remove(address);
    } else {
        let values = values::received(address, outcome.state);
        state.insert(address.to_owned(), Object { values, private: outcome.private, depth });
    }
    errors(&outcome.diagnostics).map_err(|error| error.at(address))
}

pub(crate) struct Cli {
    pub(crate) network: Arc<Network>,
    /// The provider's `state_name`.
    pub(crate) state_name: Option<&'static str>,
    /// An argument of the cluster in `ignore_changes`. Only an apply receives this value.
    pub(crate) ignored: Option<(&'static str, Value)>,
}

impl Cli {
    pub(crate) fn new(world: &Shared) -> Self {
        Self { network: Network::new(world), state_name: None, ignored: None }
    }

    async fn start(&self) -> EtcdProvider {
        start_named(&self.network, self.state_name).await
    }

    /// The output of `terraform-provider-etcd doctor`. The model has no `known_hosts`, and
    /// accepts every key that is not pinned.
    pub(crate) async fn doctor(&self, state: &State, known_hosts: Option<&str>) -> String {
        let resource = |(address, object): (&String, &Object)| {
            json!({
                "mode": "managed",
                "type": values::kind(address),
                "name": address,
                "instances": [{ "attributes": model::json::to_json(&object.values) }],
            })
        };
        let file =
            json!({ "version": 4, "resources": state.iter().map(resource).collect::<Vec<_>>() });
        let file = file.to_string();
        let output = doctor_over(
            self.network.clone(),
            file.as_bytes(),
            names::CLUSTER,
            known_hosts.map(str::to_owned),
        );
        Box::pin(output).await.unwrap_or_else(|error| panic!("{error}"))
    }

    pub(crate) async fn import(
        &self,
        configuration: &Configuration,
        state: &mut State,
        address: &str,
        id: &str,
    ) -> Result<(), ApplyError> {
        let resource = resource(&self.start().await, address);
        let depth = depth(configuration, address);
        store(state, address, depth, resource.import(Import::Id(id.to_owned())).await)?;
        let outcome = resource.read(state[address].current()).await;
        store(state, address, depth, outcome)
    }
}
