//! Problems of the members' hosts that no apply can repair.

use formats::{pki::role::Role, unit_state::ActiveState};

use crate::{
    etcd_cluster::{
        findings::files::edited_kept_roots,
        names,
        spec::config::Config,
        state::{
            cluster::ClusterState,
            hosts::root_certificate::{ca_firewall_advice, without_ca},
        },
    },
    host::disk_space,
    name::NodeKey,
    pki::renewal::check_interval_minutes,
    problem::{Problem, ProblemKind},
};

pub(super) fn of_node(state: &ClusterState<'_>, key: &NodeKey) -> Vec<Problem> {
    let desired = state.desired;
    let Some(host) = state.host(key) else { return Vec::new() };
    let name = &desired.nodes[key].host;
    let failed_renewal = |role: Role| {
        let stem = names::renewal(&desired.name, role.as_str());
        (host.units.get(&format!("{stem}.service"))?.active_state == ActiveState::Failed).then(
            || {
                let text = format!("the last renewal of the {role} certificate on {name} failed");
                Problem::new(ProblemKind::RenewalFailed, text)
                    .detail(format!(
                        "The timer also tests renewals that are not due yet. It retries every {} \
                     minutes.",
                        check_interval_minutes(desired.certificate_lifetime_s)
                    ))
                    .hint(format!(
                        "To retry now, run `systemctl start {stem}` on {name}. `journalctl -u \
                     {stem}` shows the cause."
                    ))
            },
        )
    };
    let renewals = Role::ALL.into_iter().filter_map(failed_renewal);
    let disks: Vec<&str> = desired.disks.by_attribute().map(|(_, path)| path).collect();
    let roots = edited_kept_roots(desired, host).map(|path| {
        Problem::new(ProblemKind::KeptRootsEdited, format!("{path} was edited on {name}"))
            .detail("From its next start, the member trusts every root in that file.")
    });
    disk_space::problem(name, host, &disks).into_iter().chain(roots).chain(renewals).collect()
}

/// This is not drift: an apply cannot open a port, and it can still issue certificates for these
/// hosts through the provider.
pub(super) fn unreachable_ca(state: &ClusterState<'_>) -> Option<Problem> {
    let desired = state.desired;
    let without_ca = without_ca(state);
    let (first, why) = without_ca.first()?;
    let nodes: Vec<String> = without_ca.iter().map(|(key, _)| desired.label(key)).collect();
    let text = format!("{} cannot reach the CA {}", nodes.join(", "), desired.issuer.name);
    let problem = Problem::new(ProblemKind::CaUnreachable, text)
        .at(Config::ISSUER)
        .detail(format!("Certificates on these hosts cannot be renewed automatically: {why}."));
    let host = state.host(first)?;
    let remedy = problem.kind.definition().remedy;
    let is_port_open = desired.issuer.addresses().any(|address| host.connects_to(&address));
    Some(match ca_firewall_advice(state, first) {
        _ if is_port_open => problem.without_remedy(),
        Some(advice) => problem.hint(format!("{remedy} {advice}")),
        None => problem,
    })
}
