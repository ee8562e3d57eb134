//! Applies the creation that a plan has announced: a new one, or the update that completes an
//! unfinished one (see [`super::unfinished`]).

use std::sync::Arc;

use model::Diagnostics;
use planner::{
    lifecycle::{
        check::CheckStage,
        on_hosts::{OnHosts as _, OnHostsExt as _},
        resumption::failure_hint,
    },
    observation::facts::JournalFact,
};
use runtime::setup::ready;
use tf_plugin::provider::{Change, Outcome, Plan};

use super::{
    ResourceType, Target, attributes::Hosted, create, open_defaults, reservation,
    unfinished::Unfinished, update,
};
use crate::{
    context::{Context, Setup},
    remote::session,
};

pub(super) async fn create<K: ResourceType>(
    setup: &Setup,
    change: &Change<K::Config>,
) -> Outcome<K::Config> {
    let result = async {
        let context = ready(setup)?;
        let change = &Box::pin(with_chosen_defaults::<K>(&context, change)).await?;
        let target = Target::read::<K>(&context, &change.planned)?;
        let view = create::observe_creation::<K>(&target, change).await?;
        let hosts = &view.observed.hosts;
        let Some(unfinished) = Unfinished::<K>::find(setup, change, hosts).await else {
            return Box::pin(create::try_create::<K>(&context, &target, change, view)).await;
        };
        reservation::reserve_name_on_machines(&context, &target.desired.owner(), hosts)?;
        Box::pin(unfinished.apply(setup, &target)).await
    };
    // A failed creation stores nothing, so nothing is tainted.
    Box::pin(result).await.unwrap_or_else(Outcome::absent)
}

async fn with_chosen_defaults<K: ResourceType>(
    context: &Arc<Context>,
    change: &Change<K::Config>,
) -> Result<Change<K::Config>, Diagnostics> {
    let Some(mut planned) = K::Config::with_open_defaults(&change.config, &change.planned) else {
        return Ok(change.clone());
    };
    let target = Target::read::<K>(context, &planned)?;
    let facts = create::observe_creation::<K>(&target, change).await?.observed.hosts;
    open_defaults::choose::<K>(&target, CheckStage::Creation, facts, &change.config, &mut planned)
        .await;
    Ok(Change { planned, ..change.clone() })
}

impl<K: ResourceType> Unfinished<K> {
    /// All hosts of `target` have just been observed.
    async fn apply(
        self,
        setup: &Setup,
        target: &Target<K::Desired>,
    ) -> Result<Outcome<K::Config>, Diagnostics> {
        let Plan { planned, private, diagnostics, .. } = self.plan(setup, target).await;
        if diagnostics.has_errors() {
            return Err(diagnostics.errors());
        }
        let Target { hosts, desired, .. } = target;
        let JournalFact { id, fingerprint, .. } = &self.journal;
        let owner = desired.owner();
        // A new host without an entry would suggest that a state has the resource.
        session::begin(hosts, &owner, id, fingerprint)
            .await
            .map_err(|error| reservation::start_failed(desired, &error))?;
        let hint = failure_hint::<K::Desired>(self.change.prior.common());
        let change = Change { planned, private, ..self.change };
        let mut outcome = Box::pin(update::update::<K>(setup, change)).await;
        if let Some(error) = outcome.diagnostics.0.iter_mut().find(|found| found.is_error()) {
            error.add_line(&hint);
            return Err(outcome.diagnostics);
        }
        session::record_finished(hosts, &owner, id, &desired.creation_fingerprint()).await;
        Ok(outcome)
    }
}
