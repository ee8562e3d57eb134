//! A working directory for scenarios that are written out, instead of generated.

use serde_json::Value as Json;
use tests::random::Random;

use super::{
    blueprint::{Blueprint, CA_HOST, CLUSTER, key},
    run::SETTLE,
};
use crate::{
    cli::{Cli, Configuration, State, process::ApplyError},
    model::{
        event::Setup,
        world::{Shared, locked},
    },
};

/// A working directory with a CA, a cluster and a backup schedule.
pub(super) struct Workspace {
    pub(super) world: Shared,
    pub(super) cli: Cli,
    pub(super) configuration: Configuration,
    pub(super) state: State,
}

pub(super) fn run(test: impl AsyncFnOnce(Workspace)) {
    crate::model::run(Setup::of_three("3.7.5", 1), Random::new(0), async |world| {
        locked(&world).assign_new_host(&key(CA_HOST));
        let configuration = Blueprint::default().render(&locked(&world));
        let cli = Cli::new(&world);
        Box::pin(test(Workspace { world, cli, configuration, state: State::new() })).await;
    });
}

impl Workspace {
    pub(super) fn cluster(&mut self) -> &mut Json {
        self.configuration.get_mut(CLUSTER).expect("a cluster")
    }

    pub(super) fn set_snapshot_count(&mut self, count: i64) {
        self.cluster()["snapshot_count"] = count.into();
        locked(&self.world).desired.snapshot_count = count.try_into().expect("a count");
    }

    /// Returns what the plan has said about the cluster.
    pub(super) async fn apply(&mut self) -> Result<String, ApplyError> {
        let plan = self.cli.plan(&self.configuration, &self.state, &[]).await?;
        self.cli.apply(&plan, &mut self.state, None).await?;
        tokio::time::sleep(SETTLE).await;
        Ok(plan.text(CLUSTER))
    }

    /// Applies, and keeps the state from before.
    pub(super) async fn apply_unsaved(&mut self) {
        let before = self.state.clone();
        self.apply().await.expect("an apply");
        self.state = before;
    }

    pub(super) async fn expect_refusal(&self, words: &str) {
        match self.cli.plan(&self.configuration, &self.state, &[]).await {
            Err(ApplyError::Refused(text)) => assert!(text.contains(words), "{text}"),
            _ => panic!("the plan is not refused"),
        }
    }

    pub(super) async fn expect_no_change(&self) {
        let plan = self.cli.plan(&self.configuration, &self.state, &[]).await.expect("a plan");
        assert!(plan.is_empty(), "{:?}", plan.changes.keys());
    }
}
