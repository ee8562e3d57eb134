//! The start of a creation on hosts: reserving its name and ports, and detecting what it replaces
//! or resumes.

use model::{Diagnostic, Diagnostics, Path};
use planner::{
    config::common::Common,
    lifecycle::on_hosts::{self, OnHosts, View},
    name::Name,
    observation::{facts::Fact, observed::Observed},
};
use runtime::{
    diagnostics::{HostError, ToDiagnostic},
    setup::ready,
};

use super::deletion::protected;
use crate::{
    context::{Context, Setup, When},
    remote::{facts::Facts, hosts::Hosts},
};

/// Records an object in the state, so that a later creation with its name is recognized as a
/// replacement.
pub(crate) fn record_in_state<D: OnHosts>(setup: &Setup, state: &Common) {
    let name = state.name.known().and_then(|name| Name::parse(name).ok());
    if let Ok(context) = ready(setup)
        && let Some(name) = name
    {
        context.in_state.note(on_hosts::owner::<D>(&name), state);
    }
}

/// Refuses to replace a protected object. Core plans the new object with the private state of the
/// old one, so this works even if the new one has other hosts, or values that are not known yet.
pub(crate) fn check_replacement<D: OnHosts>(setup: &Setup, private: &[u8]) -> Diagnostics {
    let known = Observed::stored(private);
    let mut owners = known.hosts.values().filter_map(|host| host.known()?.owner.as_ref());
    let replaced = ready(setup)
        .ok()
        .and_then(|context| owners.find_map(|owner| context.in_state.get(&owner.id)));
    replaced.map_or_else(Diagnostics::new, |state| {
        protected(&state.deletion_protection, &state.name, D::WHAT)
    })
}

/// Reserves the name of a planned creation, and returns the ID of the object that it replaces.
/// Fails if that object is protected from deletion.
pub(crate) fn reserve_planned_name(
    hosts: &Hosts,
    owner: &str,
    what: &str,
    facts: &Facts,
    diagnostics: &mut Diagnostics,
) -> Result<Option<String>, Diagnostics> {
    let context = hosts.context();
    let replaced = replaced(context, owner, what, facts, diagnostics)?;
    let names = hosts.keys().map(|key| hosts.target(key).host.as_str());
    if !context.names.reserve(When::Planned, owner, names) {
        diagnostics.push(duplicate_name(owner));
    }
    Ok(replaced)
}

/// Reserves the ports of a planned creation. The hosts cannot detect a conflict between two
/// creations in the same plan.
pub(crate) fn reserve_ports(
    hosts: &Hosts,
    view: &View<impl OnHosts>,
    diagnostics: &mut Diagnostics,
) {
    for (attribute, port) in view.new_ports() {
        let names = hosts.keys().map(|key| hosts.target(key).host.as_str());
        let claim = format!("port {port}");
        if !hosts.context().names.reserve(When::Planned, &claim, names) {
            let error = Diagnostic::error(
                format!("Two resources use port {port}"),
                "Another new resource in this configuration uses the same port on the same hosts.",
            )
            .with_hint("Give each resource its own ports.");
            diagnostics.push(error.at(attribute));
        }
    }
}

/// Reserves the name on the observed machines when a creation starts. Fails if another creation in
/// this run has it.
pub(crate) fn reserve_name_on_machines(
    context: &Context,
    owner: &str,
    facts: &Facts,
) -> Result<(), Diagnostics> {
    let machines = facts.values().filter_map(Fact::known);
    let machines = machines.map(|host| host.machine_id.as_str());
    if context.names.reserve(When::Created, owner, machines) {
        Ok(())
    } else {
        Err(duplicate_name(owner).into())
    }
}

/// The error for a creation that failed before its first step.
pub(crate) fn start_failed<D: OnHosts>(desired: &D, error: &HostError) -> Diagnostics {
    let summary = format!("Creation of {} {} could not start", D::WHAT, desired.name());
    error.diagnostic(summary).into()
}

/// The error for two resources with the same name on the same hosts.
fn duplicate_name(owner: &str) -> Diagnostic {
    let (kind, name) = owner.split_once('/').unwrap_or_default();
    Diagnostic::error(
        format!("Two {kind} resources are named {name}"),
        "Another new resource in this configuration has the same name on the same hosts. Both \
         would own the same files, and destroying one would destroy the other. Nothing was \
         changed.",
    )
    .with_hint("Give each resource a unique name, such as name = each.key with for_each.")
    .at(Common::NAME)
}

/// The ID of the object in the state that a creation replaces, if any. Fails if that object is
/// protected from deletion.
fn replaced(
    context: &Context,
    owner: &str,
    what: &str,
    facts: &Facts,
    diagnostics: &mut Diagnostics,
) -> Result<Option<String>, Diagnostics> {
    let Some((id, state)) = context.in_state.find_on_hosts(owner, facts) else {
        return Ok(None);
    };
    let protected = protected(&state.deletion_protection, &state.name, what);
    if protected.has_errors() {
        return Err(protected);
    }
    let name = state.name.or_default();
    diagnostics.warning(
        Path::NONE,
        format!("The {what} {name} exists on its hosts and would be recreated"),
        format!(
            "If this is a replacement, the existing one is destroyed first, and delete_data \
             decides whether its data is deleted or moved aside. With create_before_destroy, here \
             or on a resource that refers to this one, the apply will fail and change nothing: \
             remove that setting first. If you meant to add a second resource, the apply will \
             fail: give it a name other than {name}. If you have renamed the resource, add a \
             `moved` block instead."
        ),
    );
    Ok(Some(id))
}
