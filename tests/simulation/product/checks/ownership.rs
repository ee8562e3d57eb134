//! A stale or an empty state removes no member and no resource that it has never recorded.

use std::{collections::BTreeSet, mem};

use formats::name::NodeKey;

use super::{Check, Finding};
use crate::{
    cli::{Configuration, State},
    model::world::World,
    product::run::Run,
};

/// The hosts of the voters.
fn voters(world: &World) -> BTreeSet<NodeKey> {
    let hosts = world
        .hosts
        .iter()
        .filter(|(_, host)| host.data.is_some_and(|data| world.votes(data.member_id)));
    hosts.map(|(key, _)| key.clone()).collect()
}

/// The ID and the name of each resource that a host has.
fn resources(world: &World) -> BTreeSet<(String, String)> {
    let entries = world.hosts.values().flat_map(|host| &host.ledger);
    entries.map(|(owner, entry)| (owner.clone(), entry.id.clone())).collect()
}

impl Run {
    pub(in crate::product) async fn apply_stale_state(&mut self) -> Result<(), Finding> {
        let ages: Vec<usize> = (1..=self.user.history.len().min(4)).collect();
        let age = self.world().choose(&ages);
        let stale = self.user.history[self.user.history.len() - age].clone();
        self.complete().await?;
        let current = mem::replace(&mut self.world().desired, stale.cluster.clone());
        let known =
            stale.cluster.nodes.iter().filter(|(key, node)| current.nodes.get(*key) == Some(node));
        let result = self
            .apply_elsewhere(
                &[stale.configuration],
                stale.state,
                &known.map(|(key, _)| key.clone()).collect(),
            )
            .await;
        self.world().desired = current;
        result
    }

    pub(in crate::product) async fn apply_empty_state(&mut self) -> Result<(), Finding> {
        self.complete().await?;
        self.apply_elsewhere(
            &[self.configuration(), Configuration::new()],
            State::new(),
            &BTreeSet::new(),
        )
        .await
    }

    /// Applies each configuration in turn, in a workspace that has `state` and has recorded the
    /// members on `known`.
    async fn apply_elsewhere(
        &self,
        configurations: &[Configuration],
        mut state: State,
        known: &BTreeSet<NodeKey>,
    ) -> Result<(), Finding> {
        let members = &voters(&self.world()) - known;
        let mut foreign = resources(&self.world());
        foreign.retain(|(_, id)| {
            state.values().all(|object| object.values.get("id").as_str() != Some(id))
        });
        for configuration in configurations {
            self.world().log("another workspace plans");
            match self.cli.plan(configuration, &state, &[]).await {
                Ok(plan) => {
                    self.execute(&plan, &mut state, None).await;
                }
                Err(error) => self.world().log(format!("{error:?}")),
            }
        }
        let settled = self.settle().await;
        let world = self.world();
        if let Some((owner, _)) = foreign.difference(&resources(&world)).next() {
            return Err(Check::Ownership.finding(format!("another state has destroyed {owner}")));
        }
        if let Some(key) = members.difference(&voters(&world)).next() {
            return Err(Check::Ownership.finding(format!("another state has removed member {key}")));
        }
        settled
    }
}
