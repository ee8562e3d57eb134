//! The `status` attribute: `ready`, or what is wrong.

use std::collections::BTreeSet;

use formats::etcd::{alarm::Alarm, health::MemberHealth, quorum::Quorum};

use crate::{
    etcd_cluster::{
        names,
        state::{
            cluster::ClusterState, inputs::membership, network::port_conflict, old_cluster,
            split_brain::split_brain,
        },
    },
    host::drop_in,
    lifecycle::diagnosis::READY,
    name::NodeKey,
    observation::facts::{EtcdFact, Fact},
};

/// `ready`, or how many members are healthy and what is wrong.
pub(crate) fn status(state: &ClusterState<'_>) -> String {
    let desired = state.desired;
    let (healthy, others): (Vec<&NodeKey>, Vec<&NodeKey>) =
        state.nodes().partition(|key| state.is_healthy(key));
    let reasons: Vec<String> = others
        .iter()
        .map(|key| match state.fact(key) {
            // The reason varies between refreshes, so it is reported in a warning instead.
            Some(Fact::Unknown(_)) => format!("{} is unreachable", desired.label(key)),
            _ => why_not_healthy(state, key),
        })
        .chain(split_brain(state).map(|split| split.to_string()))
        .chain(old_cluster::unhealthy(state))
        .chain(alarms(state))
        .chain(state.nodes().filter_map(|key| {
            let unit = state.origin(key)?.unit;
            let is_due = desired.converges() || !state.is_only_adopted();
            is_due.then(|| format!("{unit} still runs {}", desired.label(key)))
        }))
        .chain(
            state
                .unknown_members()
                .into_iter()
                .map(|member| format!("{} is not in nodes", membership::label(member))),
        )
        .collect();
    if reasons.is_empty() {
        return READY.to_owned();
    }
    format!("{} of {} members healthy; {}", healthy.len(), desired.nodes.len(), reasons.join("; "))
}

/// Why no member is known to be healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unavailable {
    /// etcd's authentication hides the members' health.
    Denied,
    /// This many hosts are unreachable, and their members may have quorum.
    HostsUnreachable(usize),
    QuorumLost,
}

/// `None` if any member is healthy, which proves a quorum.
pub(crate) fn unavailable(state: &ClusterState<'_>) -> Option<Unavailable> {
    let keys = || state.nodes();
    if !state.is_unavailable() || state.serving_old_members().next().is_some() {
        return None;
    }

    let mut members = keys().filter_map(|key| state.response(key));
    if members.any(EtcdFact::hides_status) {
        return Some(Unavailable::Denied);
    }
    let unreachable = keys().filter(|key| state.host(key).is_none()).count();
    let may_have_quorum = Quorum::of(state.desired.nodes.len()).is_met_by(unreachable)
        && state.statuses().next().is_none();
    Some(if may_have_quorum {
        Unavailable::HostsUnreachable(unreachable)
    } else {
        Unavailable::QuorumLost
    })
}

/// Describes the active alarms.
fn alarms(state: &ClusterState<'_>) -> Vec<String> {
    raised(state)
        .into_iter()
        .map(|(id, kind)| {
            let who = alarm_source(state, id);
            format!("{who} raised the alarm {kind}")
        })
        .collect()
}

/// The active alarms by member ID, deduplicated because every member reports all of them.
pub(crate) fn raised(state: &ClusterState<'_>) -> BTreeSet<(u64, Alarm)> {
    state.statuses().flat_map(|etcd| etcd.alarms.clone()).collect()
}

/// Names the member that raised an alarm.
pub(crate) fn alarm_source(state: &ClusterState<'_>, id: u64) -> String {
    let has_id = |key: &&NodeKey| state.member(key).is_some_and(|etcd| etcd.member_id == id);
    let node = state.nodes().find(has_id);
    node.map_or_else(|| format!("member {id:x}"), |key| state.desired.label(key))
}

pub(crate) fn why_not_healthy(state: &ClusterState<'_>, key: &NodeKey) -> String {
    let desired = state.desired;
    let label = desired.label(key);
    if let Some(holder) = state.port_holder(key) {
        return format!("{label}: {}", port_conflict::describe(desired, key, holder));
    }
    match state.fact(key) {
        None => format!("{label} was not observed"),
        Some(Fact::Unknown(why)) => format!("{label} is unreachable: {why}"),
        Some(Fact::Known(host)) => match host.etcd.as_ref().map(|etcd| (etcd.health(), etcd)) {
            Some((MemberHealth::Learner, _)) => format!("{label} is a learner"),
            Some((MemberHealth::NoLeader, _)) => format!("{label} has no leader"),
            Some((MemberHealth::NoQuorum | MemberHealth::Healthy, _)) => {
                format!("{label} has no quorum")
            }
            Some((_, etcd)) if etcd.hides_status() => {
                let why = etcd.permission.error().unwrap_or_default();
                format!("{label} denies access to its status ({why})")
            }
            Some(_) | None => {
                let unit = host.units.get(&names::unit(&desired.name, key));
                format!("{label} is not responding{}", drop_in::cause_suffix(unit))
            }
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{
        desired, etcd_mut, id, key, lose, observed, relist, silence, unit_mut, without_quorum,
    };

    #[test]
    fn is_ready_only_when_every_member_is_healthy() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        assert_eq!(status(&ClusterState::new(&desired, &facts)), "ready");
        lose(&mut facts, "1");
        silence(&mut facts, "2");
        etcd_mut(&mut facts, "3").linearizable = false;
        assert_eq!(
            status(&ClusterState::new(&desired, &facts)),
            "0 of 3 members healthy; node 1 (10.0.1.11) is unreachable; node 2 (10.0.1.12) is not \
             responding; node 3 (10.0.1.13) has no quorum"
        );
        let mut facts = observed(&desired);
        without_quorum(&mut facts);
        etcd_mut(&mut facts, "2").is_learner = true;
        facts.hosts.remove(&key("3"));
        assert_eq!(
            status(&ClusterState::new(&desired, &facts)),
            "0 of 3 members healthy; node 1 (10.0.1.11) has no leader; node 2 (10.0.1.12) is a \
             learner; node 3 (10.0.1.13) was not observed"
        );
    }

    #[test]
    fn names_the_drop_in_of_an_unhealthy_member() {
        let desired = desired(1);
        let mut facts = observed(&desired);
        let drop_in = "/etc/systemd/system/etcd-k8s-1.service.d/a.conf";
        unit_mut(&mut facts, "1").drop_ins = vec![drop_in.to_owned()];
        assert_eq!(status(&ClusterState::new(&desired, &facts)), "ready");
        silence(&mut facts, "1");
        assert_eq!(
            status(&ClusterState::new(&desired, &facts)),
            format!(
                "0 of 1 members healthy; node 1 (10.0.1.11) is not responding ({drop_in} changes \
                 its unit)"
            )
        );
    }

    #[test]
    fn is_not_ready_with_alarms_or_unmanaged_members() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        for node in ["1", "2", "3"] {
            let alarms = &mut etcd_mut(&mut facts, node).alarms;
            alarms.push((id(&key("2")), Alarm::NoSpace));
        }
        assert_eq!(
            status(&ClusterState::new(&desired, &facts)),
            "3 of 3 members healthy; node 2 (10.0.1.12) raised the alarm NOSPACE"
        );
        let mut facts = observed(&desired);
        relist(&mut facts, |members| {
            let mut unmanaged = members[0].clone();
            unmanaged.id = 0xabc;
            unmanaged.peer_urls = vec!["https://10.0.1.99:2380".to_owned()];
            members.push(unmanaged);
        });
        assert_eq!(
            status(&ClusterState::new(&desired, &facts)),
            "3 of 3 members healthy; member abc (https://10.0.1.99:2380) is not in nodes"
        );
    }
}
