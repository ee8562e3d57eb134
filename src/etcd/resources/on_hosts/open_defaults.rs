//! Chooses the defaults of a creation that depend on what exists already, such as the version of
//! the backup that it restores.
//!
//! The same apply may create the hosts or the bucket, and Core rejects a value that changes between
//! its two plans. So the planned value stays unknown. The plan chooses one for its checks, and the
//! apply chooses again.

use model::Diagnostics;
use planner::{
    lifecycle::{check::CheckStage, on_hosts::View},
    observation::observed::Observed,
};

use super::{ResourceType, Target};
use crate::remote::facts::Facts;

/// Completes `planned`, given the `facts` of the hosts. Returns `false` if it has got fallback
/// values. The creation's own checks report every failure.
pub(super) async fn choose<K: ResourceType>(
    target: &Target<K::Desired>,
    stage: CheckStage,
    facts: Facts,
    config: &K::Config,
    planned: &mut K::Config,
) -> bool {
    let mut view = View::of(target.desired.clone(), Observed::of(facts));
    K::query(target, stage, &mut view, config, &mut planned.clone(), &mut Diagnostics::new()).await;
    K::choose(&view, planned)
}
