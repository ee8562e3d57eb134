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
    safety::{nobody_serves, quorum, tolerance},
    step::Step,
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
                    steps.extend(others.map(|key| restart(stage, key)));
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

fn restart(desired: &Desired, key: &NodeKey) -> String {
    let restart = Step::RestartMember {
        node: key.clone(),
        tolerance: tolerance(desired),
        user: None,
        version: None,
    };
    restart.to_string()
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
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{desired, edit, host_mut, id, key, lines, lose, observed, silence},
            lint::lint,
        },
        name::Name,
    };

    /// Three members of the CA `main` that are to go to `next`.
    fn moving() -> Desired {
        moving_with(3)
    }

    fn moving_with(members: usize) -> Desired {
        let mut wanted = desired(members);
        wanted.former_issuer = Some(wanted.issuer.clone());
        wanted.issuer.name = Name::parse("next").expect("a name");
        wanted.issuer.fingerprint = Some("f00d".to_owned());
        wanted
    }

    #[test]
    fn members_trust_both_before_the_first_certificate_changes() {
        let wanted = moving();
        let seen = observed(&desired(3));
        expect![[r#"
            let all members trust next beside main
            restart 2, 3, 1 one at a time, the leader last
            write configuration and units on 2
            restart 2; 0 further failures tolerated meanwhile
            wait until 2 is healthy
            write configuration and units on 3
            restart 3; 0 further failures tolerated meanwhile
            wait until 3 is healthy
            write configuration and units on 1
            move leadership from 1 to 2
            restart 1; 0 further failures tolerated meanwhile
            wait until 1 is healthy
            issue all certificates anew from next, without a restart
            let all members trust next alone
            restart 1; 0 further failures tolerated meanwhile
            restart 2; 0 further failures tolerated meanwhile
            restart 3; 0 further failures tolerated meanwhile"#]]
        .assert_eq(&announced(&wanted, &seen));
        let roots = "/etc/etcd/ssl/main-next-roots.crt";
        let [prepared, issued, last] = &stages(&wanted, &seen)[..] else {
            panic!("three stages");
        };
        assert_eq!(prepared.trusted_path(), roots);
        assert!(prepared.is_leaving_its_ca() && !issued.is_leaving_its_ca());
        assert_eq!(issued.trusted_path(), roots);
        assert_eq!(issued.issuer, wanted.issuer);
        assert_eq!(last.trusted_path(), "/etc/etcd/ssl/next-root_ca.crt");
    }

    #[test]
    fn a_way_that_was_cut_off_goes_on_where_it_was() {
        let wanted = moving();
        let mut seen = observed(&desired(3));
        let mut trust = |node: &str, from: &str, to: &str| {
            let file = format!("/etc/etcd/etcd-k8s-{node}-conf.yaml");
            let path = |name: &str| format!("/etc/etcd/ssl/{name}");
            edit(&mut seen, node, &file, &path(from), &path(to));
            stages(&wanted, &seen).len()
        };
        let (main, both, next) = (
            "main-root_ca.crt",
            "main-next-roots.crt",
            "next-root_ca.crt",
        );
        assert_eq!(trust("1", main, both), 3);
        assert_eq!(trust("2", main, both), 3);
        assert_eq!(trust("3", main, both), 2, "all trust both");
        assert_eq!(trust("1", both, next), 1, "all have new certificates");
    }

    /// What a plan says, and a line for each thing that waits.
    fn announced(wanted: &Desired, seen: &Observed) -> String {
        let outlook = announce(wanted, seen);
        let blocked = outlook.blocked.into_iter();
        let blocked = blocked.map(|reason| format!("blocked: {reason}"));
        outlook
            .steps
            .into_iter()
            .chain(blocked)
            .collect::<Vec<_>>()
            .join("\n")
    }

    /// What a plan warns of, in a word.
    fn warned(wanted: &Desired, seen: &Observed) -> Vec<String> {
        let mut problems = Problems::default();
        warn(wanted, seen, &mut problems);
        problems
            .0
            .into_iter()
            .map(|problem| problem.summary)
            .collect()
    }

    /// All certificates of a member have ended, and it refuses all.
    fn expire(seen: &mut Observed, node: &str) {
        let host = host_mut(seen, node);
        for fact in host
            .certificates
            .values_mut()
            .filter(|fact| fact.not_after_ms != 0)
        {
            fact.not_after_ms = host.now_ms - 1;
        }
        silence(seen, node);
    }

    #[test]
    fn the_others_go_without_a_host_that_is_lost() {
        let (wanted, mut seen) = (moving(), observed(&desired(3)));
        lose(&mut seen, "3");
        expect![[r#"
            go on without 3 (10.0.1.13), which does not answer: it gets certificates from next when it is back
            let all members trust next beside main
            restart 2, 1 one at a time, the leader last
            write configuration and units on 2
            restart 2; the cluster stops meanwhile
            wait until 2 is healthy
            write configuration and units on 1
            move leadership from 1 to 2
            restart 1; the cluster stops meanwhile
            wait until 1 is healthy
            issue all certificates anew from next, without a restart
            let all members trust next alone
            restart 1; the cluster stops meanwhile
            restart 2; the cluster stops meanwhile"#]]
        .assert_eq(&announced(&wanted, &seen));
        assert_eq!(
            warned(&wanted, &seen),
            ["Cluster k8s stops for seconds at each restart"]
        );
        let stages = stages(&wanted, &seen);
        let plan = plan_without_ca(&stages[0], &seen);
        assert_eq!(
            lint(&stages[0], &seen, &plan),
            [],
            "it is safe as announced"
        );
        // Of five members the others are a quorum all the time.
        let (wanted, mut seen) = (moving_with(5), observed(&desired(5)));
        lose(&mut seen, "3");
        assert_eq!(warned(&wanted, &seen), [""; 0]);
        assert_eq!(announce(&wanted, &seen).blocked, [""; 0]);
    }

    #[test]
    fn two_members_go_although_nobody_is_served_while_one_restarts() {
        let (wanted, seen) = (moving_with(2), observed(&desired(2)));
        expect![[r#"
            let all members trust next beside main
            restart 2, 1 one at a time, the leader last
            write configuration and units on 2
            restart 2; the cluster stops meanwhile
            wait until 2 is healthy
            write configuration and units on 1
            move leadership from 1 to 2
            restart 1; the cluster stops meanwhile
            wait until 1 is healthy
            issue all certificates anew from next, without a restart
            let all members trust next alone
            restart 1; the cluster stops meanwhile
            restart 2; the cluster stops meanwhile"#]]
        .assert_eq(&announced(&wanted, &seen));
        assert_eq!(warned(&wanted, &seen).len(), 1);
        // One restarts only when the other one serves.
        let mut seen = seen;
        silence(&mut seen, "2");
        let stage = &stages(&wanted, &seen)[0];
        let plan = plan_without_ca(stage, &seen);
        assert_eq!(lint(stage, &seen, &plan), []);
        assert_eq!(plan.steps[0].node(), Some(&key("2")), "{plan:?}");
    }

    #[test]
    fn members_whose_certificates_have_ended_restart_together() {
        let (wanted, mut seen) = (moving(), observed(&desired(3)));
        for node in ["1", "2"] {
            expire(&mut seen, node);
        }
        lose(&mut seen, "3");
        expect![[r#"
            go on without 3 (10.0.1.13), which does not answer: it gets certificates from next when it is back
            prepare the host of 1
            issue the peer certificate of 1
            issue the server certificate of 1
            issue the client certificate of 1
            write configuration and units on 1
            prepare the host of 2
            issue the peer certificate of 2
            issue the server certificate of 2
            issue the client certificate of 2
            write configuration and units on 2
            restart all members together with new certificates: no quorum lets each other in with the former ones
            wait until 1, 2 are healthy"#]]
        .assert_eq(&announced(&wanted, &seen));
        let [stage] = &stages(&wanted, &seen)[..] else {
            panic!("there is nothing to keep up");
        };
        expect![[r#"
            prepare the host of 1
            issue the peer certificate of 1
            issue the server certificate of 1
            issue the client certificate of 1
            write configuration and units on 1
            prepare the host of 2
            issue the peer certificate of 2
            issue the server certificate of 2
            issue the client certificate of 2
            write configuration and units on 2
            restart all members together with new certificates: no quorum lets each other in with the former ones
            wait until 1, 2 are healthy
        "#]]
        .assert_eq(&lines(stage, &seen, &plan(stage, &seen)));
        // It was cut off when the first one had its new certificates.
        let host = host_mut(&mut seen, "1");
        for fact in host
            .certificates
            .values_mut()
            .filter(|fact| fact.not_after_ms != 0)
        {
            fact.not_after_ms = host.now_ms + 1;
            "not signed by main".clone_into(&mut fact.chain_error);
        }
        assert_eq!(stages(&wanted, &seen).len(), 1);
        // Where one member alone has expired, the others keep serving.
        let mut seen = observed(&desired(3));
        expire(&mut seen, "1");
        assert_eq!(stages(&wanted, &seen).len(), 3);
        let plan = plan_without_ca(&stages(&wanted, &seen)[0], &seen);
        let restarts = plan
            .steps
            .iter()
            .filter(|step| matches!(step, Step::RestartMember { .. }));
        assert_eq!(restarts.count(), 2, "{plan:?}");
    }

    #[test]
    fn a_member_that_serves_is_not_left_behind() {
        let (wanted, mut seen) = (moving(), observed(&desired(3)));
        lose(&mut seen, "3");
        assert_eq!(serves_unseen(&wanted, &seen), None);
        host_mut(&mut seen, "1").heard.insert(id(&key("3")));
        let refusal = serves_unseen(&wanted, &seen).expect("the others hear it");
        assert!(
            refusal
                .why
                .starts_with("the member on 3 (10.0.1.13) serves"),
            "{refusal:?}"
        );
    }

    #[test]
    fn who_comes_back_with_the_former_ca_is_mended_and_turns_nobody_back() {
        let mut wanted = moving();
        wanted.former_issuer = None;
        let mut seen = observed(&wanted);
        let (next, main) = ("next-root_ca.crt", "main-root_ca.crt");
        edit(&mut seen, "3", "/etc/etcd/etcd-k8s-3-conf.yaml", next, main);
        let recorded = |seen: &mut Observed, node: &str| {
            let path = format!("/etc/etcd/etcd-k8s-{node}-conf.yaml");
            let file = host_mut(seen, node).files.get_mut(&path).expect("a file");
            file.recorded_sha256.clone_from(&file.sha256);
        };
        recorded(&mut seen, "3");
        assert!(!is_ahead(&wanted, &seen));
        edit(&mut seen, "2", "/etc/etcd/etcd-k8s-2-conf.yaml", next, main);
        recorded(&mut seen, "2");
        assert!(is_ahead(&wanted, &seen), "most trust the other one");
    }

    #[test]
    fn a_lost_ca_is_asked_for_nothing() {
        let mut wanted = moving();
        let mut seen = observed(&desired(3));
        // Its certificates have to be issued anew, and it signs none.
        wanted.certificate_lifetime_s = 3600;
        let stage = &stages(&wanted, &seen)[0];
        for fact in seen.hosts.values_mut() {
            if let Fact::Known(host) = fact {
                host.ca_error = "connection refused".to_owned();
            }
        }
        let steps = plan_without_ca(stage, &seen).steps;
        assert!(!steps.is_empty());
        let asks = |step: &&Step| matches!(step, Step::IssueCertificate { .. });
        assert_eq!(steps.iter().find(asks), None);
    }

    #[test]
    fn members_that_run_with_both_roots_go_without_a_restart() {
        let (mut before, mut wanted) = (desired(3), moving());
        before
            .trusted_roots
            .0
            .insert("f00d".to_owned(), "root".to_owned());
        wanted.trusted_roots = before.trusted_roots.clone();
        let is_refused = |seen: &Observed| {
            let mut problems = Problems::default();
            check_roots(&wanted, seen, &mut problems);
            problems.has_errors()
        };
        assert!(is_refused(&observed(&desired(3))), "they trust one root");
        let seen = observed(&before);
        assert!(!is_refused(&seen));
        let steps = announced(&wanted, &seen);
        assert!(
            steps.contains("anew from next") && !steps.contains("restart"),
            "{steps}"
        );

        let mut problems = Problems::default();
        before.trusted_roots.check(&before.issuer, &mut problems);
        assert!(problems.has_errors(), "the root of main is not among them");
    }

    #[test]
    fn trusted_roots_do_not_block_the_way_out_of_a_lost_ca() {
        let (mut before, mut wanted) = (desired(3), moving());
        before
            .trusted_roots
            .0
            .insert("beef".to_owned(), "root".to_owned());
        wanted.has_new_roots = true;
        let (mut seen, mut problems) = (observed(&before), Problems::default());
        lose(&mut seen, "3");
        check_roots(&wanted, &seen, &mut problems);
        assert_eq!(problems.0, []);
        assert_eq!(
            stages(&wanted, &seen)[0].checking_path(),
            "/etc/etcd/ssl/main-next-roots.crt"
        );
    }

    #[test]
    fn a_ca_is_free_only_when_no_member_has_a_certificate_from_it() {
        let (registered, mut seen) = (moving(), observed(&desired(3)));
        for node in ["1", "2", "3"] {
            assert!(!has_left(&registered, &seen));
            for fact in host_mut(&mut seen, node).certificates.values_mut() {
                "not signed by next".clone_into(&mut fact.chain_error);
            }
        }
        assert!(has_left(&registered, &seen));
        assert!(!has_left(&desired(3), &seen), "it is still their issuer");
        lose(&mut seen, "3");
        assert!(!has_left(&registered, &seen));
    }
}
