//! Refresh.

use std::collections::BTreeMap;

use model::{Diagnostics, Path};
use planning::{config::timeouts::Operation, fact::Fact};
use runtime::{
    diagnostics::sentence,
    setup::{ready, skip_refresh},
};
use talos_planner::{Desired, Observed, listed};
use tf_plugin::provider::{Current, Outcome};

use super::{cluster_error, desired_state, display_name, load_observed, outcome, server_id};
use crate::{
    context::Setup,
    observe::{self, Depth},
    resource_type::ResourceType,
    state,
};

pub(crate) async fn read<K: ResourceType>(setup: &Setup, current: Current<K>) -> Outcome<K> {
    let Ok(context) = ready(setup) else {
        return skip_refresh(setup, current);
    };
    let mut before = match load_observed(&current.private) {
        Ok(before) => before,
        Err(diagnostics) => return Outcome::unchanged(current, diagnostics),
    };
    if current.state.is_imported_only() {
        let observed = observe::imported(&context.services, before.recorded).await;
        return outcome(current.state, &observed, Diagnostics::new());
    }
    // Register the files before anything slow, so that a concurrent delete knows about them.
    let id = current.state.common().id.or_default();
    context.claims.register(&id, &mut before.recorded);
    let server_id = server_id(&current.state, &current.state, Some(&context.services));
    let desired = match desired_state(&context, &current.state, server_id) {
        Ok(desired) => desired,
        Err(diagnostics) => return Outcome::unchanged(current, diagnostics),
    };
    let limit = current.state.common().timeouts.limit(Operation::Read);
    let observation = observe::all(&context, &desired, &before, Depth::Plan);
    let Ok(mut observed) = tokio::time::timeout(limit, observation).await else {
        let mut diagnostics = Diagnostics::new();
        diagnostics.warning(
            Path::NONE,
            format!("{}: refresh timed out", display_name(&desired)),
            format!(
                "The refresh took longer than {} s. The last known state is used.",
                limit.as_secs()
            ),
        );
        return Outcome::unchanged(current, diagnostics);
    };
    let diagnostics = outage_warnings(&desired, &observed);
    if diagnostics.has_errors() {
        return Outcome::unchanged(current, diagnostics);
    }
    let actual = observed.clone();
    observed.recorded.reconcile(&desired, &actual);
    let mut values = current.state;
    context.claims.register(&id, &mut observed.recorded);
    state::set_observed(&mut values, &desired, &observed);
    // Replace the planned steps with those that the apply actually took.
    if let Some(done) = &observed.recorded.completed_steps {
        values.common_mut().reports.correct(done);
    }
    outcome(values, &observed, diagnostics)
}

/// Warns about unreachable services, once per reason. A rejected login and a different cluster are
/// errors, because plans would otherwise report no changes forever.
fn outage_warnings(desired: &Desired, observed: &Observed) -> Diagnostics {
    if let Some(error) = cluster_error(observed) {
        return error.into();
    }
    let mut unreachable: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    let mut note = |reason, what| unreachable.entry(reason).or_default().push(what);
    for (id, fact) in &observed.schematics {
        if let Fact::Unknown(reason) = fact {
            note(reason, format!("schematic {id}"));
        }
    }
    for (storage, nodes) in &observed.storages {
        let mut alike: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (node, fact) in nodes {
            if let Fact::Unknown(reason) = fact {
                alike.entry(reason).or_default().push(node.clone());
            }
        }
        for (reason, nodes) in alike {
            note(reason, format!("storage {storage} on {}", listed(&nodes)));
        }
    }
    for (tag, fact) in &observed.tags {
        if let Fact::Unknown(reason) = fact {
            note(reason, format!("tag {tag}"));
        }
    }
    let mut diagnostics = Diagnostics::new();
    for (reason, what) in unreachable {
        diagnostics.warning(
            Path::NONE,
            format!("{}: {} could not be checked", display_name(desired), what.join(", ")),
            format!("{} The last known state is used.", sentence(reason)),
        );
    }
    diagnostics
}
