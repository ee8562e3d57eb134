//! Any other change, and a creation: the phases run once for each etcd version on the way.

use semver::Version;

use crate::{
    etcd_cluster::{
        change::{Desired, nodes::joining},
        phases::{
            draft::Ca,
            remove_members::{growth, with_former_health},
            transitions::{
                change_version::{self, announce_hop, at_version, version_path},
                renew_certificates::{VERIFICATION_STEP, renewing},
                rotate_ca::clean_up,
                stage::{Forecast, Halt, Progress, Stage, Task, Transition},
            },
        },
        refusal::Refusal,
    },
    lifecycle::on_hosts::{OnHosts as _, View},
    observation::{
        facts::{Fact, HostFacts},
        observed::Observed,
    },
};

pub(crate) const TRANSITION: Transition = Transition {
    applies: |_| true,
    preview,
    stages,
};

#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
fn stages(progress: &Progress<'_>, desired: &Desired) -> Result<Vec<Stage>, Halt> {
    let desired = &with_former_health(renewing(desired, progress.observed), &progress.view.known);
    let mut stages = vec![Stage::decide(change_version::stages, desired)];
    if !desired.change.replaced.is_empty() {
        stages.push(Stage::Perform(Task::VerifyCertificates(Box::new(
            desired.clone(),
        ))));
    }
    if desired.change.has_new_roots {
        stages.push(Stage::decide(update_links, desired));
    }
    Ok(stages)
}

/// Links switch to the new roots only when the state does, so not while a host is unreachable.
fn update_links(progress: &Progress<'_>, desired: &Desired) -> Result<Vec<Stage>, Halt> {
    if desired
        .nodes
        .keys()
        .any(|key| progress.observed.host(key).is_none())
    {
        return Ok(Vec::new());
    }
    clean_up(progress, desired)
}

fn preview(view: &View<Desired>, forecast: &mut Forecast) {
    let Preview {
        desired,
        observed,
        path,
    } = &match Preview::of(view) {
        Ok(preview) => preview,
        Err(Refusal { why, hint }) => {
            let detail = format!("{why}. Nothing is changed until then.\nHint: {hint}");
            let summary = format!("Cannot change to etcd {} now", view.desired.version);
            forecast
                .outlook
                .refusal
                .get_or_insert(("version", summary, detail));
            return;
        }
    };
    let before = view.before.as_ref();
    if let Some(growth) = before.and_then(|before| growth(before, desired, observed)) {
        forecast.note(growth);
    }
    let blockers = forecast.phases(&at_version(desired, &path[0]), observed, Ca::Available);
    forecast.report(&blockers);
    for version in &path[1..] {
        announce_hop(&at_version(desired, version), observed, forecast);
    }
    if !desired.change.replaced.is_empty() {
        forecast.note(VERIFICATION_STEP.to_owned());
    }
    if let Some(before) = before {
        forecast
            .outlook
            .blocked
            .extend(before.not_applied(&view.desired, &view.observed));
    }
}

/// The inputs from which a change is announced.
#[derive(Clone)]
pub(crate) struct Preview {
    /// The desired cluster, with its former members and the certificates to replace.
    pub(crate) desired: Desired,
    /// The observation, without facts that change by themselves.
    pub(crate) observed: Observed,
    /// The etcd versions that the change passes through; never empty.
    pub(crate) path: Vec<Version>,
}

impl Preview {
    /// # Errors
    /// The desired version cannot be reached now.
    pub(crate) fn of(view: &View<Desired>) -> Result<Self, Refusal> {
        let desired = with_former_health(renewing(&view.desired, &view.observed), &view.known);
        let path = version_path(&desired, &view.observed)?;
        // The leader can change at any time, and the plan must not depend on it.
        let mut observed = view.observed.without_leader();
        if let Some(before) = &view.before {
            // A host that is created in the same apply has nothing yet.
            for key in joining(before, &view.desired).nodes.keys() {
                if !view.joining.contains(key) {
                    observed
                        .hosts
                        .insert(key.clone(), Fact::Known(HostFacts::default()));
                }
            }
        }
        Ok(Self {
            desired,
            observed,
            path,
        })
    }
}
