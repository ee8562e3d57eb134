//! What a plan assumes about the cluster, from the prior state and the last refresh.

use model::Diagnostics;
use planner::etcd_rbac::{Config, Desired, Rules, Step, Versions, ends_reading, plan};
use serde_json::{Value as Json, json};
use tf_plugin::provider::Change;

/// The version of the private state.
const FORMAT: u32 = 1;

#[derive(Default)]
pub(super) struct Baseline {
    /// Whether the resource has not been applied to this cluster yet.
    pub(super) is_creation: bool,
    /// This run restores the cluster, so the plan announces that anything else in the backup is
    /// removed.
    pub(super) is_restored: bool,
    pub(super) rules: Rules,
    /// The versions of the passwords that were last set.
    pub(super) applied: Versions,
    /// The rules in the prior state. An interrupted apply may have replaced them in etcd already.
    configured: Rules,
}

impl Baseline {
    pub(super) fn of(change: &Change<Config>, is_restored: bool) -> Self {
        let id = change.config.cluster_id();
        let is_other_cluster = id.known().is_some() && id != change.prior.cluster_id();
        if change.is_creation() || is_other_cluster {
            return Self { is_creation: true, is_restored, ..Self::default() };
        }
        let before = Desired::read(&change.prior, &mut Diagnostics::default()).unwrap_or_default();
        Self {
            is_creation: false,
            is_restored,
            rules: load(&change.private).unwrap_or_else(|| before.rules.clone()),
            configured: before.rules,
            applied: before.password_versions,
        }
    }

    /// The steps that the plan announces.
    pub(super) fn steps(&self, desired: &Desired) -> Vec<Step> {
        plan(desired, &self.rules, &self.applied)
    }

    /// Whether the plan announces that connections are closed.
    pub(super) fn closes_connections(&self, desired: &Desired) -> bool {
        let steps = self.steps(desired);
        [&self.rules, &self.configured].iter().any(|was| ends_reading(was, &desired.rules, &steps))
    }
}

/// The private state for observed rules.
pub(super) fn store(rules: &Rules) -> Vec<u8> {
    json!({ "format": FORMAT, "rules": rules }).to_string().into_bytes()
}

fn load(private: &[u8]) -> Option<Rules> {
    let stored = serde_json::from_slice::<Json>(private).ok();
    let stored = stored.filter(|stored| stored["format"] == FORMAT)?;
    serde_json::from_value(stored["rules"].clone()).ok()
}
