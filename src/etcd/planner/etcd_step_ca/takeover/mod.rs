//! The takeover of a step-ca that another tool runs (`docs/adr/0026-adopted-ca.md`).

use formats::pki::ca::Part;
use model::Diagnostics;

use super::{config::Config, desired::Desired, names};
use crate::{
    config::node::NodeConfig,
    lifecycle::on_hosts::View,
    observation::facts::{Fact, HostFacts, PreviousCa},
};

fn previous(host: &HostFacts) -> Option<&PreviousCa> {
    host.ca.as_ref()?.previous.as_ref()
}

/// Whether the previous unit runs on a host, or will after a reboot.
fn is_in_service(unit: &str, host: &HostFacts) -> bool {
    let fact = host.units.get(unit);
    fact.is_some_and(|fact| fact.is_up() || fact.is_enabled())
}

/// Whether the previous unit still listens on the CA's port, which can be claimed only after it has
/// stopped.
pub fn is_port_held(desired: &Desired, host: &HostFacts) -> bool {
    let port = host.ports.get(&desired.port).filter(|port| port.listening);
    port.is_some_and(|port| Some(&port.unit) == desired.previous_unit.as_ref())
}

/// The previous unit, if it must be stopped on a host. A unit that runs a different CA is left
/// alone.
pub(super) fn unit_to_retire<'a>(desired: &'a Desired, host: &HostFacts) -> Option<&'a str> {
    let unit = desired.previous_unit.as_deref()?;
    let found = &previous(host)?.root_fingerprint;
    let copied = host.ca.as_ref().map(|ca| &ca.root_fingerprint);
    let own = desired.root_fingerprint.as_ref().or(copied);
    let is_same = !found.is_empty() && own.is_none_or(|own| own.is_empty() || own == found);
    (is_same && is_in_service(unit, host)).then_some(unit)
}

/// Checks the CA that a creation takes over, and reports what its clients will notice.
pub(super) fn check_creation(view: &View<Desired>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let found = view.observed.host(&desired.active).and_then(previous);
    let (Some(unit), Some(found)) = (&desired.previous_unit, found) else {
        return;
    };
    let label = desired.label(&desired.active);
    let refusal = if !found.obstacle.is_empty() {
        let hint = "Check active_node and the unit's name. A CA with unsupported features can \
                    stay with its current tool, and be used as an external issuer.";
        Some((Config::TAKE_OVER_UNIT, found.obstacle.clone(), hint.to_owned()))
    } else if found.port != u32::from(desired.port) {
        let why = format!("its clients renew their certificates on port {}", found.port);
        Some((Config::PORT, why, format!("Set port = {}.", found.port)))
    } else if found.provisioners.contains(&desired.provisioner) {
        let why = format!(
            "it already has a provisioner named {}, whose password this provider does not have",
            desired.provisioner
        );
        let hint = "Set provisioner_name to another name, such as \"terraform\". The existing \
                    provisioner is kept.";
        Some((Config::PROVISIONER_NAME, why, hint.to_owned()))
    } else {
        None
    };
    if let Some((attribute, why, hint)) = refusal {
        diagnostics
            .error(
                attribute,
                format!("The CA on {label} cannot be taken over"),
                format!("For {unit}, {why}. Nothing was changed."),
            )
            .hint(hint);
        return;
    }
    check_standbys(view, &found.root_fingerprint, diagnostics);
    diagnostics.warning(
        Config::TAKE_OVER_UNIT,
        format!("CA {} takes over {unit} on {label}", desired.name),
        effects(desired, unit, found),
    );
}

fn effects(desired: &Desired, unit: &str, found: &PreviousCa) -> String {
    let mut lines = vec![
        format!(
            "The root ({}), the port and the provisioners ({}) stay the same, so existing \
             certificates stay valid and renewable. Renewals pause for a few seconds.",
            found.root_fingerprint,
            found.provisioners.join(", ")
        ),
        format!(
            "{unit} is stopped and disabled, and its binary and files stay in place. {} replaces \
             it, runs permanently, and listens on all addresses.",
            names::unit(desired.instance.as_ref())
        ),
    ];
    if found.has_database {
        lines.push(
            "The database is not copied, so a certificate that was revoked with `step ca revoke` \
             can be renewed again."
                .to_owned(),
        );
    }
    if !found.has_root_key {
        lines.push(
            "The root key was not found, so the provider cannot renew the intermediate.".to_owned(),
        );
    }
    lines.join("\n")
}

/// Checks the standbys that a change adds.
pub(super) fn check_joining(view: &View<Desired>, diagnostics: &mut Diagnostics) {
    if !view.joining.is_empty()
        && let Some(root) = &view.desired.root_fingerprint
    {
        check_standbys(view, root, diagnostics);
    }
}

/// etcd-ansible initializes a separate CA on each standby, and replaces it only when it replicates
/// the keys. Such a CA is harmless while it is disabled. If it is in service, it may have clients
/// of its own.
fn check_standbys(view: &View<Desired>, root: &str, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let Some(unit) = &desired.previous_unit else {
        return;
    };
    for key in desired.nodes.keys() {
        let Some(host) = view.observed.host(key).filter(|host| host.owner.is_none()) else {
            continue;
        };
        let is_same = previous(host).is_some_and(|found| found.root_fingerprint == root);
        if !is_same && is_in_service(unit, host) {
            diagnostics
                .error(
                    NodeConfig::path(key, NodeConfig::HOST),
                    format!("{unit} on {} runs a different CA", desired.label(key)),
                    "Its root is not that of the active node, so the provider does not stop it. \
                     Nothing was changed.",
                )
                .hint(format!(
                    "If it is a standby that never received the keys, run `systemctl disable \
                     --now {unit}` on that host. Otherwise, choose another host."
                ));
        }
    }
}

/// Refuses a takeover by an existing CA, and warns when the previous provisioners are removed or
/// restored.
pub(super) fn check_change(view: &View<Desired>, diagnostics: &mut Diagnostics) {
    let Some(before) = &view.before else {
        return;
    };
    let hosts = view.observed.hosts.values().filter_map(Fact::known);
    let mut cas = hosts.filter_map(|host| host.ca.as_ref());
    let was_adopted = cas.any(|ca| ca.parts.contains_key(Part::Previous.key()));
    match (&before.previous_unit, &view.desired.previous_unit) {
        (None, Some(_)) if !was_adopted => diagnostics
            .error(
                Config::TAKE_OVER_UNIT,
                "take_over_unit applies only to a new CA",
                "It would replace the root that the members trust. Nothing was changed.",
            )
            .hint("Create a second CA with this attribute, and rotate the clusters to it."),
        (None, Some(unit)) => diagnostics
            .warning(
                Config::TAKE_OVER_UNIT,
                format!("CA {} will accept the passwords of the previous tool again", before.name),
                format!(
                    "The provisioners of {unit} are restored. Anyone with one of their passwords \
                     can issue certificates, and their certificates can be renewed."
                ),
            )
            .hint("If this configuration is outdated, update it, or remove take_over_unit."),
        (Some(unit), None) => diagnostics
            .warning(
                Config::TAKE_OVER_UNIT,
                format!(
                    "CA {} will stop renewing the certificates of the previous tool",
                    before.name
                ),
                format!(
                    "The provisioners and server names of {unit} are removed. Certificates that \
                     they issued stay valid until they expire."
                ),
            )
            .hint(
                "Keep take_over_unit while a client still uses such a certificate. Setting it \
                 again restores the provisioners.",
            ),
        _ => {}
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
