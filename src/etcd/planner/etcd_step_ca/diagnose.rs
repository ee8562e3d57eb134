//! The diagnosis of a CA (see [`crate::lifecycle::diagnosis`]).

use model::{Diagnostic, Diagnostics};

use super::{
    copies,
    desired::{Desired, View},
    findings::findings,
    names,
    root::other_root,
};
use crate::{
    host::drop_in,
    lifecycle::{
        dead_host::Impact,
        diagnosis::{Diagnosis, READY},
        finding,
        on_hosts::OnHostsExt as _,
        problems,
    },
    name::NodeKey,
    observation::{
        facts::{CaFact, CheckResult, Fact},
        observed::Observed,
    },
    problem::{Action, Problem, ProblemKind},
};

const DAY_MS: i64 = 24 * 3_600_000;

/// How many days in advance a CA's expiry is reported as a problem. Distributing a new root takes
/// weeks.
const EXPIRY_PROBLEM_DAYS: i64 = 90;

/// A plan gives notice of a necessary rotation earlier, without failing a health check for a year.
const EXPIRY_NOTICE_DAYS: i64 = 365;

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

pub(super) fn diagnose(desired: &Desired, observed: &Observed) -> Diagnosis {
    let mut problems = other_than_drift(desired, observed);
    let outage = if let Some(Diagnostic { summary, .. }) = other_root(desired, observed) {
        // With a different root, the rest of the CA is not ours either.
        problems.push(Problem::drift(ProblemKind::Drift, summary.clone()));
        Some(Outage::with_cause(desired, observed, summary))
    } else {
        for key in desired.nodes.keys() {
            let drift = finding::drift(desired, key, findings(desired, observed, key));
            problems.extend(drift.map(|(_, text)| Problem::drift(ProblemKind::Drift, text)));
        }
        let cause = why_not_signing(desired, observed);
        cause.map(|cause| Outage::with_cause(desired, observed, cause))
    };
    let mut status = READY.to_owned();
    if let Some(outage) = outage {
        status = outage.status;
        problems.push(outage.problem);
    }
    let unreachable = desired.nodes.keys().filter(|key| observed.host(key).is_none());
    let impacts = unreachable.map(|key| (key.clone(), impact(desired, key, observed))).collect();
    Diagnosis { impacts, ..Diagnosis::new(problems, status) }
}

fn other_than_drift(desired: &Desired, observed: &Observed) -> Vec<Problem> {
    let expiring =
        Expiry::all(desired, observed).into_iter().filter(|one| one.days() < EXPIRY_PROBLEM_DAYS);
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

/// The CA is not known to sign.
struct Outage {
    status: String,
    problem: Problem,
}

impl Outage {
    fn with_cause(desired: &Desired, observed: &Observed, status: String) -> Self {
        let problem = match observed.hosts.get(&desired.active) {
            Some(Fact::Known(_)) => Problem::repairable(ProblemKind::CaDown, &status),
            Some(Fact::Unknown(why)) => {
                let active = desired.label(&desired.active);
                let failover = failover_hint(desired, observed);
                let sentence = format!("{active} is unreachable ({why}){failover}");
                Problem::new(ProblemKind::HostsUnreachable, sentence)
                    .action(Action::CheckSsh(desired.nodes[&desired.active].host.clone()))
            }
            None => Problem::new(ProblemKind::HostsUnreachable, &status),
        };
        Self { status, problem }
    }
}

/// `None` if the active node signs, and would do so after a restart.
fn why_not_signing(desired: &Desired, observed: &Observed) -> Option<String> {
    let label = desired.label(&desired.active);
    let host = match observed.hosts.get(&desired.active) {
        Some(Fact::Known(host)) => host,
        // The reason changes from run to run, and the refresh reports it in a warning.
        Some(Fact::Unknown(_)) => {
            return Some(format!("{label} is unreachable{}", failover_hint(desired, observed)));
        }
        None => return Some(format!("{label} was not observed")),
    };
    Some(match &host.ca {
        Some(ca) if host.owner.is_some() && !ca.lost.is_empty() => {
            format!("step-ca on {label} will not start again: {} is missing", ca.lost.join(", "))
        }
        Some(CaFact { healthy: true, signing: CheckResult::Failed(why), .. }) => {
            format!("step-ca on {label} will not start again: {why}")
        }
        Some(ca) if ca.healthy => return None,
        Some(ca) if ca.present => {
            let unit = host.units.get(&names::unit(desired.instance.as_ref()));
            format!("step-ca on {label} is not responding{}", drop_in::cause_suffix(unit))
        }
        _ => format!("there is no CA on {label}"),
    })
}

/// A hint that names the standby that can replace the active node.
fn failover_hint(desired: &Desired, observed: &Observed) -> String {
    copies::source(desired, observed).map_or_else(String::new, |key| {
        format!(
            "; {} has its keys: give node {} another host, or set active_node = \"{key}\", and \
             apply",
            desired.label(key),
            desired.active
        )
    })
}

fn impact(desired: &Desired, key: &NodeKey, observed: &Observed) -> Impact {
    let name = &desired.name;
    let label = desired.label(key);
    if *key != desired.active {
        return Impact {
            summary: Some(format!("CA {name} could not fail over to {label}")),
            text: "Existing certificates are not affected.".to_owned(),
            advice: Some(format!(
                "If the host is lost, change the host of node \"{key}\", and apply."
            )),
            stops_signing: false,
        };
    }
    let next = match copies::source(desired, observed) {
        Some(standby) => format!(
            "If the host is lost, change the host of node \"{key}\", and apply. To fail over \
             without a new host, set active_node = \"{standby}\"."
        ),
        None => {
            "If its host is lost, see \"Recover a lost CA\" in the guide \"Disaster recovery\"."
                .to_owned()
        }
    };
    Impact {
        summary: Some(format!("CA {name} could not sign: {label} was unreachable")),
        text: "Existing certificates are not affected.".to_owned(),
        advice: Some(format!("No member can be replaced until the CA signs again. {next}")),
        stops_signing: true,
    }
}

/// The warnings of a refresh.
pub(super) fn warnings(view: &View, diagnostics: &mut Diagnostics) {
    problems::warn(view, diagnostics);
    let mut later = Expiry::all(&view.desired, &view.observed);
    later.retain(|one| {
        (EXPIRY_PROBLEM_DAYS..EXPIRY_NOTICE_DAYS).contains(&one.days()) && !one.is_signed_by_parent
    });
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
        let problems = diagnose(&desired, &observed).problems_attribute();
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
