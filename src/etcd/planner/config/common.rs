//! The attributes that every resource on hosts has.

use model::{Attr, Block, List, Map, Mode, Model, json::to_json};
use planning::config::{
    descriptions::{HOST_KEYS, ID},
    nodes::Nodes,
    reports::Reports,
    timeouts::Timeouts,
};

use super::cluster_handle::ClusterHandle;

/// A resource flattens this with [`Common::described`].
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Common {
    #[tf(computed, description = ID)]
    pub id: Attr<String>,
    pub nodes: Nodes,
    pub name: Attr<String>,
    /// Whether to refuse to destroy or replace the {noun}. To destroy it, set this to `false` and
    /// apply first. Default: `true`.
    #[tf(optional, may_be_unknown)]
    pub deletion_protection: Attr<bool>,
    #[tf(optional, may_be_unknown)]
    pub delete_data: Attr<bool>,
    /// Whether to skip unreachable hosts when removing the {noun} from them, instead of failing.
    /// Its files and units stay on a skipped host. Default: `false`.
    #[tf(optional, may_be_unknown)]
    pub forget_unreachable: Attr<bool>,
    /// An existing user of the hosts who may observe the {noun} through the [read-only
    /// login](../guides/read-only-login.md). By default, only root may.
    #[tf(optional)]
    pub read_only_user: Attr<String>,
    #[tf(flatten)]
    pub reports: Reports,
    /// The [problems](../guides/problems.md) that neither `drift` nor `status` shows, such as a
    /// full disk, one sentence each. No apply repairs them, so test this in a `check` block, and
    /// not in a `postcondition`.
    #[tf(computed)]
    pub problems: List<String>,
    /// Increases with each completed apply that reaches the hosts, which record it too. A [state
    /// that is behind them](../guides/many-clusters.md#when-a-state-is-out-of-date) cannot change
    /// or destroy the resource. An import takes the number from the hosts.
    #[tf(computed)]
    pub generation: Attr<i64>,
    #[tf(computed, description = HOST_KEYS)]
    pub host_keys: Map<String>,
    #[tf(flatten)]
    pub timeouts: Timeouts,
}

/// The parts of the schema that differ between the resources.
#[derive(Clone, Copy, Debug)]
pub struct Descriptions<'a> {
    /// What the resource is called, such as `cluster`.
    pub noun: &'a str,
    pub name: &'a str,
    /// See [`describe_nodes`](planning::config::descriptions::describe_nodes).
    pub nodes: &'a str,
    /// Whether `nodes` is optional, and defaults to the hosts of another resource.
    pub inherits_nodes: bool,
    /// The description of `delete_data`, without the sentence about its default.
    pub delete_data: &'a str,
}

impl Common {
    pub fn described(texts: Descriptions<'_>) -> Block {
        let mut block = Self::block();
        for attribute in &mut block.attributes {
            attribute.description = attribute.description.replace("{noun}", texts.noun);
        }
        if texts.inherits_nodes {
            block = block.adjust(Self::NODES, |nodes| nodes.mode = Mode::OptionalComputed);
        }
        block
            .describe(Self::NAME, texts.name)
            .describe(Self::NODES, texts.nodes)
            .describe(Self::DELETE_DATA, format!("{} Default: `false`.", texts.delete_data))
    }

    /// Copies the attributes that affect only later runs, not the hosts. They are stored even if an
    /// update fails, because they are needed to delete a resource whose hosts are permanently lost.
    pub fn copy_settings(&mut self, from: &Self) {
        self.deletion_protection.clone_from(&from.deletion_protection);
        self.delete_data.clone_from(&from.delete_data);
        self.forget_unreachable.clone_from(&from.forget_unreachable);
        self.timeouts.clone_from(&from.timeouts);
    }
}

/// The arguments without blocks and secrets, as JSON. They are stored on the hosts so that an
/// import can recover them.
#[allow(clippy::disallowed_methods, reason = "the names come from the schema")]
pub fn record<M: Model>(model: &M) -> String {
    let values = model.to_value();
    let attributes = M::block().attributes.into_iter();
    let given = attributes
        .filter(|attribute| attribute.mode != Mode::Computed)
        .filter(|attribute| !attribute.sensitive && !attribute.write_only)
        .map(|attribute| {
            let mut value = to_json(values.get(attribute.name));
            // The SSH settings in a cluster's handle never reach the hosts.
            if attribute.name == ClusterHandle::ATTRIBUTE.as_str()
                && let Some(handle) = value.as_object_mut()
            {
                handle.remove(ClusterHandle::SSH.as_str());
            }
            (attribute.name.to_owned(), value)
        });
    serde_json::Value::Object(given.collect()).to_string()
}
