//! From findings to the next steps, in order.

use std::collections::BTreeSet;

use super::{
    corruption::verdict,
    desired::Desired,
    findings::{self, Finding, Remedy},
    impasse::impasse,
    leader::move_leader_first,
    leave::{after_leaving, leave, leave_later, untold},
    maintenance::{Relief, defragment},
    membership::{Standing, standing},
    names,
    observed::Observed,
    permission::denied,
    place,
    reach::port_conflict,
    readdress::{is_expected_back, is_renamed, update},
    rejoin::{can_run, is_idle, make_way, rejoin},
    relocate,
    render::fingerprint,
    restore,
    role::Role,
    safety::voters::count_observed_health,
    safety::{may_disrupt, may_disrupt_later, nobody_serves, quorum, tolerance, voters},
    step::{Plan, Step, mended},
    takeover,
    trust::without_ca,
    unseen::unseen,
    upgrade::{change_format, runs_another, snapshot_first},
    user::{former_user, is_torn},
};
use crate::{facts::UnitFact, name::NodeKey};

/// What a creation is announced as, before any fact is known.
pub(super) fn announce_creation(desired: &Desired) -> Vec<String> {
    let hosts: Vec<String> = desired
        .nodes
        .keys()
        .map(|key| desired.called(key))
        .collect();
    let mut steps = vec![
        format!("install etcd {} on {}", desired.version, hosts.join(", ")),
        format!(
            "issue peer, server and client certificates from {} for each",
            desired.issuer.name
        ),
    ];
    if let Some(restore) = &desired.restore {
        steps.push(format!(
            "give all members the data of backup {}",
            restore.from
        ));
    }
    steps.push(format!(
        "start {} member{} side by side and wait until all vote",
        hosts.len(),
        if hosts.len() == 1 { "" } else { "s" }
    ));
    steps
}

/// Steps from `observed` to `desired`, in order; empty when nothing is left to do.
///
/// At most one step disrupts a voter before the next observation, because older facts no longer
/// hold. Hosts that were not seen are left alone once the cluster exists; a cluster that is being
/// made waits for all.
pub fn plan(desired: &Desired, observed: &Observed) -> Plan {
    let mut plan = plan_for(desired, observed, findings::all(desired, observed));
    plan.steps.splice(0..0, takeover::upkeep(desired, observed));
    count_observed_health(desired, observed, &mut plan.steps);
    plan
}

/// What can be done for a cluster that exists while its CA signs nothing.
pub fn plan_without_ca(desired: &Desired, observed: &Observed) -> Plan {
    if !observed.bootstrapped() {
        return Plan::default();
    }
    let mut plan = plan_for(desired, observed, findings::without_ca(desired, observed));
    count_observed_health(desired, observed, &mut plan.steps);
    plan
}

fn plan_for(
    desired: &Desired,
    observed: &Observed,
    mut all: Vec<(&NodeKey, Vec<Finding>)>,
) -> Plan {
    let mut plan = Plan {
        blocked: place::wrong_machine(desired, observed, &Observed::default()),
        ..Plan::default()
    };
    if !plan.blocked.is_empty() {
        return plan;
    }
    if let Some(takeover) = takeover::plan(desired, observed) {
        return takeover;
    }
    let bootstrapped = observed.bootstrapped();
    if !bootstrapped {
        plan.blocked = unseen(desired, observed);
        if !plan.blocked.is_empty() {
            return plan;
        }
    }
    if bootstrapped {
        let mut lacking = Vec::new();
        for (key, found) in &all {
            quiet(desired, key, found, &mut lacking);
            if has(found, |remedy| remedy == Remedy::Write) {
                let (node, owes_restart) = ((*key).clone(), false);
                lacking.push(Step::WriteFiles { node, owes_restart });
            }
        }
        if let Some(restore) = restore::in_place(desired, observed, lacking) {
            // A member whose port is taken could not start again.
            if port_conflict::is_port_taken(desired, observed) {
                plan.blocked
                    .extend(port_conflict::blocker(desired, observed));
                return plan;
            }
            return restore;
        }
        plan.blocked.extend(impasse(desired, observed));
        if !plan.blocked.is_empty() {
            return plan;
        }
        if let Some(verdict) = verdict(desired, observed) {
            let mut plan = self::plan(desired, &verdict.after(observed));
            plan.steps.splice(..0, verdict.steps(observed));
            return plan;
        }
    }
    for (key, found) in &mut all {
        sift(desired, observed, bootstrapped, key, found);
    }
    for (key, found) in &all {
        prepared(desired, key, found, &mut plan.steps);
        if !(bootstrapped && keeps_names(desired, observed, key, found)) {
            certified(key, found, &mut plan.steps);
        } else if !observed.is_healthy(key) {
            // It may not answer for want of these, and other members never see them.
            let roles = [Role::Server, Role::Client]
                .into_iter()
                .filter(|role| has(found, |remedy| remedy == Remedy::Issue(*role)));
            plan.steps.extend(roles.map(|role| Step::IssueCertificate {
                node: (*key).clone(),
                role,
            }));
        }
        if !waits(desired, observed, key, found) {
            written(key, found, &mut plan.steps);
        }
    }
    if bootstrapped {
        let together = restart_together(desired, observed, &all);
        if !together.is_empty() {
            plan.steps.extend(together);
            return plan;
        }
        plan.blocked.extend(untold(desired, observed));
        let must_rejoin: Vec<&NodeKey> = nodes_with(&all, Remedy::Rejoin).collect();
        match leave(desired, observed) {
            Ok(steps) => plan.steps.extend(steps),
            Err(reason) => {
                // Others may be mended first, and then it can.
                let way = make_way(desired, observed, &must_rejoin);
                plan.blocked.extend(way.is_none().then_some(reason));
                starts(desired, observed, &all, &mut plan);
                plan.steps.extend(way);
                restart_sick(desired, observed, &all, &mut plan);
                return plan;
            }
        }
        let observed = &*after_leaving(observed, &plan.steps);
        plan.steps.extend(snapshot_first(desired, observed));
        let format = change_format(desired, observed);
        // etcd changes the format only when it has heard from every member.
        let way = format
            .as_ref()
            .and_then(|_| make_way(desired, observed, &must_rejoin));
        let place = plan.steps.len();
        plan.steps.extend(format);
        members(desired, observed, &all, &must_rejoin, &mut plan);
        if let Some(way) = way {
            plan.steps.retain(|step| *step != way);
            plan.steps.insert(place, way);
        }
    } else {
        plan.blocked = unrenewable(desired, observed, &all);
        if !plan.blocked.is_empty() {
            return plan;
        }
        plan.steps.extend(restore::at_creation(desired, observed));
        creation(&all, &mut plan.steps);
        plan.steps.extend(finishes(&all));
    }
    for key in nodes_with(&all, Remedy::Claim) {
        plan.steps.push(Step::ClaimCreation { node: key.clone() });
    }
    plan
}

/// Restarts what only a restart can mend, while a former member stays for want of a quorum without it.
fn restart_sick(
    desired: &Desired,
    observed: &Observed,
    all: &[(&NodeKey, Vec<Finding>)],
    plan: &mut Plan,
) {
    let sick = nodes_with(all, Remedy::Await).filter(|key| owes_restart(all, key));
    let sick: Vec<&NodeKey> = sick.collect();
    if !sick.is_empty() && change_format(desired, observed).is_none() {
        plan.steps.extend(snapshot_first(desired, observed));
        restarts(desired, observed, all, sick, plan);
    }
}

/// Members start, join, restart and move their data, in that order.
fn members(
    desired: &Desired,
    observed: &Observed,
    all: &[(&NodeKey, Vec<Finding>)],
    must_rejoin: &[&NodeKey],
    plan: &mut Plan,
) {
    plan.steps.extend(finishes(all));
    for key in nodes_with(all, Remedy::Update).filter(|key| !owes_restart(all, key)) {
        match updated(desired, observed, key) {
            Ok(step) => plan.steps.extend(step),
            Err(reason) => plan.blocked.push(reason),
        }
    }
    starts(desired, observed, all, plan);
    let learns = |key: &NodeKey| matches!(standing(desired, observed, key), Standing::Learner(_));
    let (learners, others): (Vec<&NodeKey>, Vec<&NodeKey>) = all
        .iter()
        .map(|(key, _)| *key)
        .filter(|key| owes_restart(all, key) || has_free_space(all, key))
        .filter(|key| can_run(desired, observed, key))
        .partition(|key| learns(key) && owes_restart(all, key));
    // One that runs with other options than it should may never catch up.
    for key in learners {
        plan.steps.extend(renamed(desired, observed, all, key));
        plan.steps.extend(rewritten(desired, observed, all, key));
        plan.steps.push(restart(desired, observed, key));
    }

    rejoin(desired, observed, must_rejoin, plan);
    leave_later(desired, observed, plan);
    let is_last = others.is_empty();
    restarts(desired, observed, all, others, plan);
    let raiser = nodes_with(all, Remedy::Relieve(Relief::Disarm)).next();
    plan.steps.extend(raiser.filter(|_| is_last).map(|node| {
        let node = node.clone();
        Step::Disarm { node }
    }));
    let elsewhere = nodes_with(all, Remedy::Relocate)
        .filter(|key| can_run(desired, observed, key) && !observed.is_outdated(key));
    relocate::plan(desired, observed, elsewhere.collect(), plan);
}

/// Leaves the findings that are worth a step, in the order of their remedies.
fn sift(
    desired: &Desired,
    observed: &Observed,
    bootstrapped: bool,
    key: &NodeKey,
    found: &mut Vec<Finding>,
) {
    if bootstrapped && is_idle(desired, observed, key) {
        found.retain(|finding| finding.remedy == Remedy::Rejoin);
    }
    if bootstrapped && relocate::replaces_start(desired, observed, key) {
        found.retain(|finding| !matches!(finding.remedy, Remedy::Start | Remedy::Await));
    }
    found.sort_by_key(|finding| finding.remedy);
}

/// Writing down that the cluster exists: at once where it does, at the end where it is being made.
fn finishes(all: &[(&NodeKey, Vec<Finding>)]) -> Vec<Step> {
    nodes_with(all, Remedy::Finish)
        .map(|key| Step::FinishBootstrap { node: key.clone() })
        .collect()
}

fn nodes_with<'a>(
    all: &'a [(&'a NodeKey, Vec<Finding>)],
    remedy: Remedy,
) -> impl Iterator<Item = &'a NodeKey> {
    all.iter()
        .filter(move |(_, found)| has(found, |other| other == remedy))
        .map(|(key, _)| *key)
}

fn has(found: &[Finding], remedy: impl Fn(Remedy) -> bool) -> bool {
    found.iter().any(|finding| remedy(finding.remedy))
}

/// Steps that no client notices.
fn quiet(desired: &Desired, key: &NodeKey, found: &[Finding], steps: &mut Vec<Step>) {
    prepared(desired, key, found, steps);
    certified(key, found, steps);
}

/// What its host gets for a member.
fn prepared(desired: &Desired, key: &NodeKey, found: &[Finding], steps: &mut Vec<Step>) {
    let node = || key.clone();
    if has(found, |remedy| remedy == Remedy::Prepare) {
        steps.push(Step::PrepareHost { node: node() });
    } else if has(found, |remedy| remedy == Remedy::InstallTmpfilesRule) {
        steps.push(Step::InstallTmpfilesRule { node: node() });
    }
    if has(found, |remedy| remedy == Remedy::Install) {
        let version = desired.version.to_string();
        steps.push(Step::InstallPrograms {
            node: node(),
            version,
        });
    }
}

fn certified(key: &NodeKey, found: &[Finding], steps: &mut Vec<Step>) {
    for role in Role::ALL {
        if has(found, |remedy| remedy == Remedy::Issue(role)) {
            let node = key.clone();
            steps.push(Step::IssueCertificate { node, role });
        }
    }
}

/// Whether a member needs the names in its certificates until it is restarted.
fn keeps_names(desired: &Desired, observed: &Observed, key: &NodeKey, found: &[Finding]) -> bool {
    has(found, owes) && can_run(desired, observed, key) && is_renamed(desired, observed, key)
}

/// New certificates for a node that is restarted next, if they wait for that.
fn renamed(
    desired: &Desired,
    observed: &Observed,
    all: &[(&NodeKey, Vec<Finding>)],
    key: &NodeKey,
) -> Vec<Step> {
    let mut steps = Vec::new();
    for (other, found) in all {
        if *other == key && keeps_names(desired, observed, key, found) {
            certified(key, found, &mut steps);
        }
    }
    steps
}

/// What enters a member in the list where it is from now on, if that has it elsewhere, or why it may not.
fn updated(desired: &Desired, observed: &Observed, key: &NodeKey) -> Result<Option<Step>, String> {
    let url = desired.peer_url(&desired.nodes[key]);
    let moves = desired
        .former_places
        .get(key)
        .is_some_and(|was| was.peer_url != url);
    if moves && observed.is_healthy(key) && observed.members().is_none() {
        let called = desired.called(key);
        return Err(format!(
            "{called} cannot be at another address: no member returned the member list"
        ));
    }
    match (update(desired, observed, key), denied(desired, observed)) {
        (Some(_), Some([why, way])) => {
            let called = desired.called(key);
            Err(format!(
                "{called} cannot be at another address: {why}; {way}"
            ))
        }
        (step, _) => Ok(step),
    }
}

/// Whether files are written only right before the restart that shows what they are worth: an option that
/// etcd does not take must be met by one member, and not wait for the crash of the next.
fn waits(desired: &Desired, observed: &Observed, key: &NodeKey, found: &[Finding]) -> bool {
    if revives(desired, observed) {
        return false;
    }
    // The file may be all that tells which entry of the member list is this member.
    let is_updated = has(found, |remedy| remedy == Remedy::Update);
    if (is_updated && has(found, owes)) || is_expected_back(desired, observed, key) {
        return true;
    }
    let mut owed = found
        .iter()
        .filter(|finding| finding.remedy == Remedy::WriteAndRestart);
    let Some(finding) = owed.next() else {
        return false;
    };
    // What it was started with last is known to be good.
    let is_proven = observed.manifest(key).is_some_and(|manifest| {
        manifest.started_with == fingerprint(desired, key, &desired.nodes[key])
            && !runs_another(desired, observed, key)
    });
    // A member that does not serve, and whose files are broken, has nothing to lose.
    let is_broken = !finding.sentence.is_empty() && !observed.is_healthy(key);
    // One that is down alone starts with them: what it was stopped with may be why.
    let unit = names::unit(&desired.name, key);
    let unit = observed.host(key).and_then(|host| host.units.get(&unit));
    let is_down = !unit.is_some_and(UnitFact::is_up) && may_disrupt(desired, observed, key).is_ok();
    !is_proven && !is_broken && !is_down && !is_torn(desired, observed, key)
}

/// Files, and units that start at boot.
fn written(key: &NodeKey, found: &[Finding], steps: &mut Vec<Step>) {
    let node = || key.clone();
    let owes_restart = has(found, |remedy| remedy == Remedy::WriteAndRestart);
    if owes_restart || has(found, |remedy| remedy == Remedy::Write) {
        steps.push(Step::WriteFiles {
            node: node(),
            owes_restart,
        });
    }
    if has(found, |remedy| remedy == Remedy::Enable) {
        steps.push(Step::EnableUnits { node: node() });
    }
}

/// The same for a node that is restarted next, if its files wait for that.
fn rewritten(
    desired: &Desired,
    observed: &Observed,
    all: &[(&NodeKey, Vec<Finding>)],
    key: &NodeKey,
) -> Vec<Step> {
    let mut steps = Vec::new();
    for (other, found) in all {
        if *other == key && waits(desired, observed, key, found) {
            written(key, found, &mut steps);
        }
    }
    steps
}

/// Why a new cluster does not start: hosts that cannot reach its CA. Later that would show when the first
/// certificate ends, years after a person closed a port.
fn unrenewable(
    desired: &Desired,
    observed: &Observed,
    all: &[(&NodeKey, Vec<Finding>)],
) -> Vec<String> {
    if nodes_with(all, Remedy::Start).next().is_none() {
        return Vec::new();
    }
    let sentence = |(key, why): (&NodeKey, &str)| {
        format!(
            "{} cannot reach the CA {}, and could never renew a certificate: {why}. Open that port to it, and \
             apply again",
            desired.called(key),
            desired.issuer.name
        )
    };
    let without_ca = without_ca(desired, observed);
    without_ca.into_iter().map(sentence).collect()
}

/// Members of a new cluster: none becomes ready before a majority runs, so they start together.
fn creation(all: &[(&NodeKey, Vec<Finding>)], steps: &mut Vec<Step>) {
    let down: Vec<NodeKey> = nodes_with(all, Remedy::Start).cloned().collect();
    if !down.is_empty() {
        steps.push(Step::StartMembers { nodes: down });
    }
    let waiting: Vec<NodeKey> = nodes_with(all, Remedy::Await).cloned().collect();
    if !waiting.is_empty() {
        steps.push(Step::AwaitHealthy { nodes: waiting });
    }
}

/// Starting what is down disrupts nothing. What is waited for here blocks only steps that
/// disrupt others.
fn starts(
    desired: &Desired,
    observed: &Observed,
    all: &[(&NodeKey, Vec<Finding>)],
    plan: &mut Plan,
) {
    let down: Vec<NodeKey> = nodes_with(all, Remedy::Start).cloned().collect();
    let (owing, sick): (Vec<&NodeKey>, Vec<&NodeKey>) =
        nodes_with(all, Remedy::Await).partition(|key| owes_restart(all, key));
    let mut waiting: BTreeSet<NodeKey> = sick.into_iter().chain(&down).cloned().collect();
    for key in owing {
        // A member that will be restarted may never answer before that.
        let will_be = may_disrupt(desired, observed, key).is_ok()
            || may_disrupt_later(desired, observed, key, &waiting);
        if !will_be {
            waiting.insert(key.clone());
        }
    }
    if !down.is_empty() {
        plan.steps.push(Step::StartMembers { nodes: down });
    }
    if waiting.is_empty() {
        return;
    }
    let voters = voters(desired, observed);
    let able = all
        .iter()
        .filter(|(_, found)| !has(found, |remedy| remedy == Remedy::Rejoin));
    let able = able.count();
    if able >= quorum(voters) {
        plan.steps.push(Step::AwaitHealthy {
            nodes: waiting.into_iter().collect(),
        });
    } else {
        let called: Vec<String> = waiting.iter().map(|key| desired.called(key)).collect();
        plan.blocked.push(format!(
            "{} cannot answer yet: {able} of {voters} members were seen with their data, and a quorum is \
             {}",
            called.join(", "),
            quorum(voters)
        ));
    }
}

/// Whether no member can serve before a quorum of them has other certificates, and trusts these.
fn revives(desired: &Desired, observed: &Observed) -> bool {
    let passage = desired.passage.as_ref();
    passage.is_some_and(|passage| passage.is_together) && nobody_serves(desired, observed)
}

/// All members that such a restart is owed to. One alone would wait for others in vain.
fn restart_together(
    desired: &Desired,
    observed: &Observed,
    all: &[(&NodeKey, Vec<Finding>)],
) -> Vec<Step> {
    let keys = all.iter().map(|(key, _)| *key);
    let owing = keys.filter(|key| owes_restart(all, key));
    let nodes: Vec<NodeKey> = owing.cloned().collect();
    if nodes.is_empty() || !revives(desired, observed) {
        return Vec::new();
    }
    let restart = Step::RestartTogether {
        nodes: nodes.clone(),
    };
    vec![restart, Step::AwaitHealthy { nodes }]
}

fn owes(remedy: Remedy) -> bool {
    matches!(remedy, Remedy::Restart | Remedy::WriteAndRestart)
}

fn owes_restart(all: &[(&NodeKey, Vec<Finding>)], key: &NodeKey) -> bool {
    all.iter()
        .any(|(other, found)| *other == key && has(found, owes))
}

/// Whether the database of a member is full and a part of it is free.
fn has_free_space(all: &[(&NodeKey, Vec<Finding>)], key: &NodeKey) -> bool {
    nodes_with(all, Remedy::Relieve(Relief::Defragment)).any(|full| full == key)
}

fn restart(desired: &Desired, observed: &Observed, key: &NodeKey) -> Step {
    let host = observed.host(key);
    let moves = host.is_some_and(|host| former_user(desired, key, host).is_some());
    Step::RestartMember {
        node: key.clone(),
        tolerance: tolerance(desired),
        user: moves.then(|| desired.user.clone()),
        version: runs_another(desired, observed, key).then(|| desired.version.to_string()),
    }
}

/// Restarts of voters, one at a time: first the unhealthy ones, the leader last.
fn restarts(
    desired: &Desired,
    observed: &Observed,
    all: &[(&NodeKey, Vec<Finding>)],
    mut restarts: Vec<&NodeKey>,
    plan: &mut Plan,
) {
    restarts.sort_by_key(|key| (observed.leads(key), observed.is_healthy(key), *key));
    let mut mended = mended(&plan.steps);
    for key in restarts {
        if let Err(reason) = may_disrupt(desired, observed, key) {
            // Steps before it may make it safe: they end their waves, and then it is asked again.
            if !may_disrupt_later(desired, observed, key, &mended) {
                let needs = if owes_restart(all, key) {
                    "a restart"
                } else {
                    "to give free space back"
                };
                let called = desired.called(key);
                plan.blocked
                    .push(format!("{called} needs {needs}, but {reason}"));
                continue;
            }
        }
        let update =
            updated(desired, observed, key).map(|step| step.filter(|_| owes_restart(all, key)));
        match update {
            Ok(step) => {
                plan.steps.extend(renamed(desired, observed, all, key));
                plan.steps.extend(step);
            }
            Err(reason) => {
                plan.blocked.push(reason);
                continue;
            }
        }
        mended.insert(key.clone());
        plan.steps.extend(rewritten(desired, observed, all, key));
        plan.steps.extend(move_leader_first(desired, observed, key));
        let restart = owes_restart(all, key).then(|| restart(desired, observed, key));
        let defragment = has_free_space(all, key).then(|| defragment(desired, key));
        for step in restart.into_iter().chain(defragment) {
            plan.steps.push(step);
            plan.steps.push(Step::AwaitHealthy {
                nodes: vec![key.clone()],
            });
        }
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
