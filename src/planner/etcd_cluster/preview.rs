//! Previews an apply, using the same tables as the apply itself.

use crate::{
    etcd_cluster::{
        change::Desired,
        phases::{
            plan::{plan_with, transition},
            table::SPLIT,
            transitions::stage::Forecast,
        },
        state::root_certificate::reissued,
    },
    lifecycle::on_hosts::{Outlook, View},
};

pub(crate) fn outlook(view: &View<Desired>) -> Outlook {
    let mut forecast = Forecast {
        outlook: Outlook::default(),
        plan: plan_with,
    };
    let before = view.before.as_ref();
    if let Some((summary, detail)) = before.and_then(|before| reissued(before, &view.desired)) {
        forecast.outlook.refusal = Some(("issuer", summary, detail));
        return forecast.outlook;
    }
    for update in (SPLIT.views)(view) {
        (transition(&update.desired).preview)(&update, &mut forecast);
    }
    forecast.outlook
}
