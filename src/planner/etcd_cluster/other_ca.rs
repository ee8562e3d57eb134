//! From one CA to another while the members serve.
//!
//! A member reads the roots that it trusts when it starts, and its certificates at each handshake. So all members first
//! trust both CAs, then get certificates from the new one, and then trust that alone. Nothing is asked of the former CA:
//! it may be lost.
//!
//! With `trusted_roots` the user takes the first and the last stage by applies of their own, and clients follow in between.

use std::collections::BTreeSet;

use super::{
    desired::Desired,
    kept::Trust,
    membership::{Standing, standing},
    names,
    observed::Observed,
    overlap::{BOTH, Overlap},
    passage::Passage,
    plan::{plan, plan_without_ca},
    refusal::Refusal,
    render::parse,
    role::Role,
    safety::voters::later_restart,
    safety::{nobody_serves, quorum, tolerance},
};
use crate::{
    facts::{Fact, HostFacts},
    item::Item,
    name::NodeKey,
    on_hosts::Outlook,
    problem::Problems,
    roots,
};

/// The cluster at each stage of its way to the wanted CA, by what its members were told to trust. The last one is wanted.
///
/// Unreachable or refused members are left out: each gets what it lacks from a later plan, when it answers.
pub fn stages(desired: &Desired, observed: &Observed) -> Vec<Desired> {
    let wanted = Desired {
        former_issuer: None,
        ..desired.clone()
    };
    let Some(overlap) = overlap(desired).filter(|_| !desired.trusted_roots.is_set()) else {
        return vec![wanted];
    };
    let silent: BTreeSet<NodeKey> = silent(desired, observed).cloned().collect();
    let is_together = is_over(desired, observed);
    let wanted = Desired {
        passage: Some(Passage {
            without: silent.clone(),
            is_together,
        }),
        ..wanted
    };
    if is_together || has_begun(desired, observed) {
        return vec![wanted];
    }
    let issued = Desired {
        overlap: Some(overlap.clone()),
        ..wanted.clone()
    };
    let expired = desired.nodes.keys().filter(|key| {
        let host = observed.host(key);
        host.is_some_and(|host| has_expired(desired, key, host))
    });
    let without: BTreeSet<NodeKey> = silent.into_iter().chain(expired.cloned()).collect();
    let trusts_both = |key: &NodeKey| trusted(desired, observed, key).contains(&overlap.path());
    let mut others = desired.nodes.keys().filter(|key| !without.contains(*key));
    if without.len() < desired.nodes.len() && others.all(trusts_both) {
        return vec![issued, wanted];
    }
    let prepared = Desired {
        issuer: overlap.former,
        passage: Some(Passage {
            without,
            is_together: false,
        }),
        ..issued.clone()
    };
    vec![prepared, issued, wanted]
}

/// Both CAs, if the wanted one is another than before.
fn overlap(desired: &Desired) -> Option<Overlap> {
    Some(Overlap {
        former: desired.former_issuer.clone()?,
        next: desired.issuer.clone(),
    })
}

/// Nodes whose hosts do not answer.
fn silent<'a>(desired: &'a Desired, observed: &Observed) -> impl Iterator<Item = &'a NodeKey> {
    let is_silent = |key: &&NodeKey| matches!(observed.hosts.get(*key), Some(Fact::Unknown(_)));
    desired.nodes.keys().filter(is_silent)
}

/// The text of the configuration of a member, which names the file with the roots that it trusts.
fn trusted<'a>(desired: &Desired, observed: &'a Observed, key: &NodeKey) -> &'a str {
    let text = observed.configuration(&desired.name, key);
    text.unwrap_or_default()
}

/// Whether some member was told to trust the wanted CA alone.
fn has_begun(desired: &Desired, observed: &Observed) -> bool {
    let next = desired.issuer.root_path();
    let mut keys = desired.nodes.keys();
    keys.any(|key| trusted(desired, observed, key).contains(&next))
}

/// Whether others refuse a member because its certificates have ended.
fn has_expired(desired: &Desired, key: &NodeKey, host: &HostFacts) -> bool {
    [Role::Peer, Role::Server].into_iter().any(|role| {
        let stem = names::certificate_stem(&desired.name, key, role.as_str());
        let certificate = host.certificates.get(&format!("{stem}.crt"));
        certificate.is_some_and(|fact| fact.not_after_ms != 0 && fact.ends_ms() <= host.now_ms)
    })
}

/// Whether no quorum can come about with the certificates that members have and the CAs that they trust.
fn is_over(desired: &Desired, observed: &Observed) -> bool {
    let next = desired.issuer.root_path();
    let (mut of_former, mut of_next, mut seen) = (0, 0, 0);
    for key in desired.nodes.keys() {
        let Some(host) = observed.host(key) else {
            continue;
        };
        seen += 1;
        let text = trusted(desired, observed, key);
        if has_expired(desired, key, host) {
            continue;
        }
        if text.contains(BOTH) && !text.contains(roots::FILE_END) {
            of_former += 1;
            of_next += 1;
        } else if !text.contains(&next) {
            of_former += usize::from(!is_from_next(desired, key, host));
        } else if !owes_restart(observed, key) {
            of_next += 1;
        }
    }
    let needed = quorum(desired.nodes.len());
    seen > 0 && nobody_serves(desired, observed) && of_former.max(of_next) < needed
}

/// Whether a member still runs with what its files said before.
fn owes_restart(observed: &Observed, key: &NodeKey) -> bool {
    let manifest = observed.manifest(key);
    manifest.is_some_and(|manifest| manifest.started_with.is_empty())
}

/// Whether a member has a certificate from the next CA.
fn is_from_next(desired: &Desired, key: &NodeKey, host: &HostFacts) -> bool {
    let stem = names::certificate_stem(&desired.name, key, Role::Peer.as_str());
    let certificate = host.certificates.get(&format!("{stem}.crt"));
    let chain_error = certificate.map_or("", |fact| &fact.chain_error);
    // Its chain was compared with the root that was asked for: at plan with that of the former CA.
    match host.certificates.get(&desired.issuer.root_path()) {
        Some(root) => root.present && chain_error.is_empty(),
        None => !chain_error.is_empty(),
    }
}

/// Why the others cannot go on without a host that does not answer: its member serves all the same, and the others would
/// refuse it.
pub fn serves_unseen(desired: &Desired, observed: &Observed) -> Option<Refusal> {
    let hosts = observed.hosts.values().filter_map(Fact::known);
    let heard: BTreeSet<u64> = hosts.flat_map(|host| host.heard.iter().copied()).collect();
    let mut silent = silent(desired, observed);
    let key = silent.find(|key| match standing(desired, observed, key) {
        Standing::Voter(member) | Standing::Learner(member) => heard.contains(&member.id),
        Standing::Absent | Standing::Unknown => false,
    })?;
    Some(Refusal {
        why: format!(
            "the member on {} serves, but its host does not answer here: the others would cut it off",
            desired.called(key)
        ),
        hint: "let this machine reach that host again, or take the node out of nodes by an apply of its own.".to_owned(),
    })
}

/// Whether a change to another CA was cut off, and its end was not reached: some member trusts that one alone. If most
/// trust the configured one, it was the other way round: the host of that member was away when the others went.
pub(super) fn is_ahead(desired: &Desired, observed: &Observed) -> bool {
    let path = |key: &NodeKey| {
        let file = names::configuration(&desired.name, key);
        let file = observed.host(key)?.files.get(&file)?;
        let options = parse(file.content.as_deref().filter(|_| !file.is_edited())?);
        let path = options.get("peer-transport-security.trusted-ca-file")?;
        Some(path.trim_matches('"').to_owned())
    };
    let paths: Vec<String> = desired.nodes.keys().filter_map(path).collect();
    let is_own = |path: &&String| **path == desired.issuer.root_path();
    let own = paths.iter().filter(is_own).count();
    let is_other = |path: &String| !is_own(&path) && !path.ends_with(BOTH);
    desired.former_issuer.is_none()
        && own < quorum(desired.nodes.len())
        && paths.iter().any(is_other)
}

/// Whether a cluster, as the register of a CA has it, needs that CA no more: every member has all its certificates from
/// another one. A change of the issuer that was cut off and taken back leaves such an entry.
pub fn has_left(registered: &Desired, observed: &Observed) -> bool {
    let (name, issuer) = (&registered.name, &registered.issuer);
    registered.nodes.keys().all(|key| {
        let Some((host, manifest)) = observed.host(key).zip(observed.manifest(key)) else {
            return false;
        };
        let is_from_another = |role: &Role| {
            let stem = names::certificate_stem(name, key, role.as_str());
            let certificate = host.certificates.get(&format!("{stem}.crt"));
            certificate.is_some_and(|fact| !fact.chain_error.is_empty())
        };
        manifest.id == registered.id
            && manifest.issuer != issuer.name.as_str()
            && Role::ALL.iter().all(is_from_another)
    })
}

/// What an apply does on the way, in sentences.
pub(super) fn announce(desired: &Desired, observed: &Observed) -> Outlook {
    let stages = stages(desired, observed);
    let (next, mut blocked) = (&desired.issuer.name, Vec::new());
    let left_out = silent(desired, observed).map(|key| {
        let called = desired.called(key);
        format!("go on without {called}, which does not answer: it gets certificates from {next} when it is back")
    });
    let mut steps: Vec<String> = left_out.collect();
    for stage in &stages {
        let passage = stage.passage.as_ref();
        match &stage.overlap {
            Some(overlap) if stage.is_leaving_its_ca() => {
                let former = &overlap.former.name;
                steps.push(format!("let all members trust {next} beside {former}"));
                let plan = plan_without_ca(stage, observed);
                steps.extend(plan.sentences());
                blocked.extend(plan.blocked);
            }
            Some(_) => steps.push(format!(
                "issue all certificates anew from {next}, without a restart"
            )),
            None if stage.trusted_roots.is_set() => {
                steps.push(format!(
                    "issue all certificates anew from {next}, which the members trust already"
                ));
                let plan = plan(stage, observed);
                steps.extend(plan.sentences());
                blocked.extend(plan.blocked);
            }
            None => {
                let is_together = passage.is_some_and(|passage| passage.is_together);
                if is_together {
                    steps.extend(plan(stage, observed).sentences());
                }
                // A refresh asks members in the name of the former CA. Those that have left it may serve all the same.
                if !is_together || has_begun(desired, observed) {
                    steps.push(format!("let all members trust {next} alone"));
                    let silent: Vec<&NodeKey> = silent(desired, observed).collect();
                    let others = stage.nodes.keys().filter(|key| !silent.contains(key));
                    let restarts = others.map(|key| later_restart(stage, observed, key, None));
                    steps.extend(restarts.map(|step| step.to_string()));
                }
            }
        }
    }
    Outlook::of(&steps, blocked)
}

/// Refuses certificates from the next CA while a member may not have read `trusted_roots`.
pub(super) fn check_roots(desired: &Desired, observed: &Observed, problems: &mut Problems) {
    let path = desired.trusted_roots.path(&desired.name);
    if path.is_some() && (desired.trust != Trust::Issuer || desired.was_kept) {
        problems.error(
            &["trusted_roots"],
            "The members have the certificates of another tool",
            "Take take_over out and apply; set trusted_roots after that. Nothing was changed.",
        );
    }
    let Some(former) = &desired.former_issuer else {
        return;
    };
    let is_behind = |key| {
        path.as_ref().is_some_and(|path| {
            !trusted(desired, observed, key).contains(path) || owes_restart(observed, key)
        })
    };
    let mut seen = desired
        .nodes
        .keys()
        .filter(|key| observed.host(key).is_some());
    // Without trusted_roots the way of one apply is taken, which needs nothing of a lost CA.
    if path.is_some() && (desired.has_new_roots || seen.any(is_behind)) {
        problems.error(
            &["trusted_roots"],
            "trusted_roots and the CA cannot change in one apply",
            format!(
                "Not all members of {} run with these trusted_roots yet. Apply with {} as the issuer first, and change the \
                 issuer after that. If that CA is lost, leave trusted_roots out. Nothing was changed.",
                desired.name, former.name
            ),
        );
    }
}

/// Warns where no quorum is left while a member restarts.
pub(super) fn warn(desired: &Desired, observed: &Observed, problems: &mut Problems) {
    let stages = stages(desired, observed);
    let (first, members) = (&stages[0], desired.nodes.len());
    let passage = first.passage.as_ref();
    let Some(passage) = passage.filter(|passage| !passage.is_together) else {
        return;
    };
    if members == 1 || tolerance(first).is_some() {
        return;
    }
    let way = if passage.without.is_empty() {
        "give the cluster a third member"
    } else {
        "bring the others back, or give their nodes other hosts,"
    };
    let former = desired.former_issuer.as_ref();
    let former = former.map_or("the former CA", |former| former.name.as_str());
    problems.warning(
        &["issuer"],
        format!("Cluster {} stops for seconds at each restart", desired.name),
        format!(
            "{} of {members} members can serve, and a quorum is {}. Each restarts up to twice, one at a time, and no write that \
             was confirmed is lost.\nHint: If {former} still signs, {way} before this change: then clients are served all \
             the time.",
            members - passage.without.len(),
            quorum(members)
        ),
    );
}

/// What hosts do not need any more when the way is done.
pub fn left_behind(desired: &Desired) -> Vec<Item> {
    let Some(overlap) = overlap(desired) else {
        // Former `trusted_roots` stay: backups and clients name that file until they are applied too.
        return Vec::new();
    };
    let former = &overlap.former;
    let paths = [overlap.path(), former.root_path(), former.file_path()];
    paths.into_iter().map(Item::Absent).collect()
}

impl Desired {
    /// Whether nothing is asked of its CA any more.
    pub(super) fn is_leaving_its_ca(&self) -> bool {
        let overlap = self.overlap.as_ref();
        overlap.is_some_and(|overlap| overlap.former == self.issuer)
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
