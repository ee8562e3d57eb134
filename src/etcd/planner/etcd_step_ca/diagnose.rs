//! The problems of a CA (see [`crate::problem`]).

use model::Diagnostics;

use super::{
    copies,
    desired::{Desired, View},
};
use crate::{
    lifecycle::{dead_host::Impact, on_hosts::OnHosts as _, problems},
    name::NodeKey,
    observation::{facts::Fact, observed::Observed},
    problem::{Action, Problem, ProblemKind},
};

const DAY_MS: i64 = 24 * 3_600_000;

/// How long before its expiry a CA has a problem. Distributing a new root takes weeks.
const SOON_DAYS: i64 = 90;

/// A plan gives notice of a necessary rotation earlier, without failing a health check for a year.
const NOTICE_DAYS: i64 = 365;

/// The root or the intermediate on one host.
struct Expiry<'a> {
    host: &'a str,
    what: &'static str,
    left_ms: i64,
    /// A parent CA may sign for as little as a year, and signing again needs no rotation.
    is_signed_by_parent: bool,
}

impl<'a> Expiry<'a> {
    fn all(desired: &'a Desired, observed: &Observed) -> Vec<Self> {
        let mut all = Vec::new();
        for (key, node) in &desired.nodes {
            let Some(host) = observed.host(key).filter(|host| host.now_ms != 0) else { continue };
            let Some(ca) = &host.ca else { continue };
            let has_parent =
                !ca.request_pem.is_empty() && ca.intermediate_fingerprint != ca.root_fingerprint;
            for (what, end_ms, is_signed_by_parent) in [
                ("intermediate", ca.intermediate_not_after_ms, has_parent),
                ("root", ca.root_not_after_ms, false),
            ] {
                let left_ms = end_ms - host.now_ms;
                let host = &node.host;
                all.extend((end_ms != 0).then_some(Self {
                    host,
                    what,
                    left_ms,
                    is_signed_by_parent,
                }));
            }
        }
        all
    }

    fn days(&self) -> i64 {
        self.left_ms / DAY_MS
    }

    fn problem(self) -> Problem {
        let when = match self.left_ms {
            ..=0 => "has expired".to_owned(),
            _ => format!("expires in {} days", self.days()),
        };
        let problem = Problem::new(
            ProblemKind::CaExpires,
            format!("its {} on {} {when}", self.what, self.host),
        );
        if self.is_signed_by_parent {
            return problem.without_remedy().detail(
                "Have intermediate_csr signed again by the parent CA, and set signed_chain to the \
                 result. The key and the root stay the same, and no member restarts.",
            );
        }
        problem.detail(
            "When it expires, every certificate that it signed becomes invalid and the members \
             reject each other.",
        )
    }
}

pub(super) fn find(desired: &Desired, observed: &Observed) -> Vec<Problem> {
    let expiring = Expiry::all(desired, observed).into_iter().filter(|one| one.days() < SOON_DAYS);
    let standbys = desired.nodes.iter().filter(|(key, _)| **key != desired.active);
    let unreachable =
        standbys.filter(|(key, _)| observed.host(key).is_none()).map(|(key, node)| {
            let text = format!("the standby on {} is unreachable", desired.label(key));
            Problem::new(ProblemKind::StandbyUnreachable, text)
                .action(Action::CheckSsh(node.host.clone()))
        });
    expiring
        .map(Expiry::problem)
        .chain(unreachable)
        .chain(damaged_root_key(desired, observed))
        .collect()
}

/// If another node has an intact copy, this is drift instead.
fn damaged_root_key(desired: &Desired, observed: &Observed) -> Option<Problem> {
    let key = copies::source(desired, observed)?;
    let why = observed.host(key)?.ca.as_ref()?.root_key.error()?;
    let text = format!("the root key on {} is damaged", desired.label(key));
    let detail = format!("The CA still signs, but cannot renew its intermediate: {why}.");
    Some(Problem::new(ProblemKind::RootKeyDamaged, text).detail(detail))
}

pub(super) fn rated_drift(desired: &Desired, observed: &Observed) -> Vec<Problem> {
    let drift = desired.drift(observed).into_iter();
    let status = Some(desired.status(observed)).filter(|status| status != "ready");
    let status = status.map(|status| match observed.hosts.get(&desired.active) {
        Some(Fact::Known(_)) => Problem::repairable(ProblemKind::CaDown, status),
        Some(Fact::Unknown(why)) => {
            let active = desired.label(&desired.active);
            let next = successor(desired, observed);
            Problem::new(
                ProblemKind::HostsUnreachable,
                format!("{active} is unreachable ({why}){next}"),
            )
            .action(Action::CheckSsh(desired.nodes[&desired.active].host.clone()))
        }
        None => Problem::new(ProblemKind::HostsUnreachable, status),
    });
    drift.map(|sentence| Problem::repairable(ProblemKind::Drift, sentence)).chain(status).collect()
}

/// A hint that names the standby that can replace the active node.
pub(super) fn successor(desired: &Desired, observed: &Observed) -> String {
    copies::source(desired, observed).map_or_else(String::new, |key| {
        format!("; {} has its keys: set active_node = \"{key}\" and apply", desired.label(key))
    })
}

pub(super) fn impact(desired: &Desired, key: &NodeKey, observed: &Observed) -> Impact {
    let name = &desired.name;
    let label = desired.label(key);
    if *key != desired.active {
        return Impact {
            summary: Some(format!("CA {name} cannot fail over to {label}")),
            text: format!("If that host is lost, change the host of node \"{key}\", and apply."),
            stops_signing: false,
        };
    }
    let next = match copies::source(desired, observed) {
        Some(standby) => format!("To fail over, set active_node = \"{standby}\", and apply."),
        None => {
            "If its host is lost, see \"Recover a lost CA\" in the guide \"Disaster recovery\"."
                .to_owned()
        }
    };
    Impact {
        summary: Some(format!("CA {name} cannot sign: {label} is unreachable")),
        text: format!("Existing certificates stay valid, but no member can be replaced. {next}"),
        stops_signing: true,
    }
}

/// The warnings of a refresh.
pub(super) fn warnings(view: &View, diagnostics: &mut Diagnostics) {
    problems::warn(view, diagnostics);
    let mut later = Expiry::all(&view.desired, &view.observed);
    later.retain(|one| (SOON_DAYS..NOTICE_DAYS).contains(&one.days()) && !one.is_signed_by_parent);
    diagnostics.extend(view.desired.warnings(later.into_iter().map(Expiry::problem)));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{config, host, observation_of, read};

    #[test]
    fn warns_a_year_before_the_ca_expires() {
        let desired = read(&config());
        let warn = |days: i64| {
            let mut host = host(&desired);
            host.now_ms = 1_700_000_000_000;
            let ca = host.ca.as_mut().expect("a CA");
            ca.root_not_after_ms = host.now_ms + 4000 * DAY_MS;
            ca.intermediate_not_after_ms = host.now_ms + days * DAY_MS;
            let mut diagnostics = Diagnostics::default();
            warnings(&View::of(desired.clone(), observation_of(host)), &mut diagnostics);
            let summaries = diagnostics.0.into_iter().map(|diagnostic| diagnostic.summary);
            summaries.collect::<Vec<_>>()
        };
        assert_eq!(warn(400), Vec::<String>::new());
        assert_eq!(warn(300), ["CA main: its intermediate on 10.0.1.10 expires in 300 days"]);
        assert_eq!(warn(-1), ["CA main: its intermediate on 10.0.1.10 has expired"]);
    }

    #[test]
    fn the_only_root_key_is_reported_if_it_is_damaged() {
        let desired = read(&config());
        let mut host = host(&desired);
        host.ca.as_mut().expect("a CA").root_key = "it is truncated".to_owned().into();
        let observed = observation_of(host);
        let problems = problems::attribute(&desired, &observed);
        assert_eq!(problems, ["the root key on node 1 (10.0.1.10) is damaged"]);
        assert_eq!((&*desired.status(&observed), desired.drift(&observed)), ("ready", vec![]));
    }

    #[test]
    fn an_overriding_drop_in_causes_a_warning_but_no_restart() {
        let desired = read(&config());
        let warn = |host| {
            let mut diagnostics = Diagnostics::default();
            warnings(&View::of(desired.clone(), observation_of(host)), &mut diagnostics);
            diagnostics.0.len()
        };
        let mut host = host(&desired);
        assert_eq!(warn(host.clone()), 0);
        let unit = host.units.get_mut("step-ca.service").expect("a unit");
        unit.drop_ins = vec!["/etc/systemd/system/step-ca.service.d/a.conf".to_owned()];
        unit.exec_start = vec!["/bin/sleep 1000".to_owned()];
        unit.executable_sha256 = "other".to_owned();
        assert_eq!(warn(host.clone()), 1);
        assert_eq!(desired.drift(&observation_of(host)), Vec::<String>::new());
    }
}
