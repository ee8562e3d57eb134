//! What a change does next, by the current facts, and what stops it.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    desired::Desired,
    forgotten::forgotten,
    lint::lint,
    manifest::{Manifest, Noted},
    observed::Observed,
    origin::Origin,
    place::wrong_machine,
    plan::{plan, plan_without_ca},
    refusal::Refusal,
    rejoin::take_back,
    render::{Phase, fingerprint},
    restored::Restored,
    status::status,
    step::{Plan, Step},
};
use crate::{facts::Fact, name::NodeKey};

/// A change under way.
#[derive(Clone, Debug)]
pub struct Run {
    /// The machines that it began on.
    pub machines: Observed,
    /// Disruptive steps that the plan announced; `None` while the cluster is being made.
    pub announced: Option<BTreeSet<String>>,
}

impl Run {
    /// Whether it can do nothing before every host was seen: one that is missing would never get its member.
    pub fn needs_every_host(&self, observed: &Observed) -> bool {
        self.announced.is_none() && !observed.bootstrapped()
    }

    /// What is to be done now. `is_ca_silent` is whether the CA did not sign: then comes first what needs no signature.
    ///
    /// # Errors
    /// Something is as it must not be, and a person has to look.
    pub fn next(
        &self,
        desired: &Desired,
        observed: &Observed,
        is_ca_silent: bool,
    ) -> Result<Plan, Refusal> {
        self.check_hosts(desired, observed)?;
        let rest = is_ca_silent.then(|| plan_without_ca(desired, observed));
        let rest = rest.filter(|plan| !plan.steps.is_empty());
        let mut plan = match rest {
            Some(rest) => rest,
            None if desired.is_leaving_its_ca() => plan_without_ca(desired, observed),
            None => plan(desired, observed),
        };
        if self.announced.is_none() {
            // Its object stands in no state yet.
            plan.steps
                .retain(|step| !matches!(step, Step::ClaimCreation { .. }));
        }
        check_safety(desired, observed, &plan)?;
        self.check_consent(desired, observed, plan)
    }

    /// Whether these are the hosts that it began on, and what is on them is this cluster.
    fn check_hosts(&self, desired: &Desired, observed: &Observed) -> Result<(), Refusal> {
        let refuse = |why: String, hint: &str| {
            let hint = hint.to_owned();
            Err(Refusal { why, hint })
        };
        let forgotten = forgotten(desired, observed);
        if let (Some(key), true) = (forgotten.first(), self.announced.is_some()) {
            let host = &desired.nodes[*key].host;
            return refuse(
                format!("the ledger on {host} does not know this cluster any more"),
                "run plan again: it says what to do.",
            );
        }
        let wrong = wrong_machine(desired, observed, &self.machines);
        if !wrong.is_empty() {
            return refuse(
                wrong.join("; "),
                "give each node the host that it had, and run plan again.",
            );
        }
        let mut hosts = observed.hosts.values().filter_map(Fact::known);
        let is_known = hosts.any(|host| {
            let owner = host.owner.as_ref();
            owner.is_some_and(|owner| owner.id == desired.id)
        });
        if self.announced.is_some() && !is_known {
            return refuse(
                "no host that answers knows this cluster any more".to_owned(),
                "see that the right hosts answer and that their disks are mounted, then run plan again.",
            );
        }
        Ok(())
    }

    /// Refuses a disruptive step that the plan did not announce, and blocks one that has become riskier than announced.
    /// A cluster that has become healthier since the plan needs no new consent.
    fn check_consent(
        &self,
        desired: &Desired,
        observed: &Observed,
        plan: Plan,
    ) -> Result<Plan, Refusal> {
        let Some(announced) = &self.announced else {
            return Ok(plan);
        };
        let most = desired.nodes.len() + desired.former.len();
        for step in plan.wave().iter().filter(|step| step.needs_consent()) {
            let mut tolerances = std::iter::once(None).chain((0..=most).map(Some));
            let is_announced =
                |tolerance: &_| announced.contains(&step.with_tolerance(*tolerance).to_string());
            let Some(promised) = tolerances.find(is_announced) else {
                return Err(Refusal {
                    why: format!("the facts changed since the plan: it did not say \"{step}\""),
                    hint: "run plan again, read what it says now, and apply that.".to_owned(),
                });
            };
            // Stopping a member that does not serve costs no fault tolerance.
            if let Some((node, tolerance)) = step.outage()
                && tolerance < promised
                && observed.is_healthy(node)
            {
                // Blocked and not refused, so that the apply waits for a host that is unreachable only briefly.
                let reason = format!(
                    "the facts changed since the plan: it announced \"{}\", but the cluster now tolerates fewer failures \
                     ({}). Repair the cluster, or run plan again and apply that",
                    step.with_tolerance(promised),
                    status(desired, observed)
                );
                return Ok(Plan {
                    steps: Vec::new(),
                    blocked: vec![reason],
                });
            }
        }
        Ok(plan)
    }
}

/// Refuses a plan whose next wave the linter rejects.
fn check_safety(desired: &Desired, observed: &Observed, plan: &Plan) -> Result<(), Refusal> {
    match lint(desired, observed, plan).into_iter().next() {
        Some(violation) => Err(Refusal {
            why: format!("the plan breaks a rule of safety: {}", violation.0),
            hint: "this is a defect of the provider; please report it. Nothing was changed."
                .to_owned(),
        }),
        None => Ok(()),
    }
}

/// The steps that roll back the join of one of the `joining` nodes after a failed change; empty if none is a learner.
///
/// # Errors
/// The linter rejects one of the steps, given the member list that the steps before it leave.
pub fn roll_back_join(
    desired: &Desired,
    observed: &Observed,
    joining: &BTreeSet<NodeKey>,
) -> Result<Vec<Step>, Refusal> {
    let mut keys = joining.iter();
    let steps = keys.find_map(|key| take_back(desired, observed, key));
    let steps: Vec<Step> = steps.into_iter().flatten().collect();
    let mut observed = observed.clone();
    for step in &steps {
        let wave = Plan {
            steps: vec![step.clone()],
            blocked: Vec::new(),
        };
        check_safety(desired, &observed, &wave)?;
        if let Step::RemoveMember { member_id, .. } = step {
            observed = observed.without_members(|id| id == *member_id);
        }
    }
    Ok(steps)
}

/// What a step lets a host write down about its member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// What it knew before.
    Nothing,
    /// The member owes a restart, whatever its files say.
    OwesRestart,
    /// It starts with what its files say now.
    Started,
    /// The cluster had its first quorum.
    Bootstrapped,
    /// It gets the data of a backup.
    Restored(Restored),
    /// Another tool runs it until it is taken over.
    Found(Origin),
    /// Its data is where the configuration says from now on.
    Relocated,
    /// That tool's unit is stopped next. From then on every apply goes on with the takeover.
    TakenOver,
}

/// What hosts have written down last, as far as steps change it.
#[derive(Clone, Debug, Default)]
pub struct Notes(BTreeMap<NodeKey, Noted>);

impl Notes {
    /// Takes over what hosts were seen with.
    pub fn take(&mut self, observed: &Observed) {
        for key in observed.hosts.keys() {
            if let Some(manifest) = observed.manifest(key) {
                self.0.insert(key.clone(), manifest.noted());
            }
        }
    }

    /// What the host of a node writes down next.
    pub fn manifest(&self, desired: &Desired, key: &NodeKey, note: Note) -> Manifest {
        let mut noted = self.0.get(key).cloned().unwrap_or_default();
        match note {
            Note::Nothing => {}
            Note::OwesRestart => noted.started_with.clear(),
            Note::Started => {
                noted.started_with = fingerprint(desired, key, &desired.nodes[key]);
                noted.former_origin = noted.origin.take().or(noted.former_origin);
                noted.restored = self.restored_at_start(desired, noted.restored);
            }
            Note::Bootstrapped => noted.bootstrapped = true,
            Note::Restored(restored) => noted.restored = Some(restored),
            Note::Found(origin) => noted.origin = Some(origin),
            Note::Relocated => noted.disks = None,
            Note::TakenOver => {
                noted.bootstrapped = true;
                if let Some(origin) = &mut noted.origin {
                    origin.is_untouched = false;
                }
            }
        }
        Manifest::new(desired, key, &noted)
    }

    /// The restore that the data of a member is from when it is started; `own` is what its host had written down.
    fn restored_at_start(&self, desired: &Desired, own: Option<Restored>) -> Option<Restored> {
        // No member is started in the middle of a restore from a backup: such a mark is of one that was replaced.
        let own = own.filter(|mark| mark.is_done || mark.is_of_survivor());
        // A member that joins has the data of the others. If they all go one day, it must not be replaced again.
        let marks = self.0.values().filter_map(|other| other.restored.as_ref());
        let mut done = marks.filter(|mark| mark.is_done);
        let is_wanted = |mark: &&Restored| {
            mark.trigger.is_some() && mark.trigger.as_deref() == desired.restore_trigger()
        };
        let wanted = done.clone().find(is_wanted).cloned();
        wanted.or(own).or_else(|| done.next().cloned())
    }

    /// The member that another tool runs on the host of a node.
    pub fn origin(&self, key: &NodeKey) -> Option<&Origin> {
        self.0.get(key)?.origin.as_ref()
    }

    /// Remembers what a host has written down.
    pub fn wrote(&mut self, key: &NodeKey, manifest: &Manifest) {
        self.0.insert(key.clone(), manifest.noted());
    }

    /// Whether the cluster had its first quorum.
    pub fn is_bootstrapped(&self) -> bool {
        self.0.values().any(|noted| noted.bootstrapped)
    }

    /// What files are written for.
    pub fn phase(&self) -> Phase {
        if self.is_bootstrapped() {
            Phase::Existing
        } else {
            Phase::New
        }
    }
}

/// The node whose member is asked for a change of the member list that is about `key`: one that sees a quorum, and the
/// leader if it can be. Others hand a promotion on to it, in vain if authentication is on (before 3.5.28 and 3.6.6).
pub fn spokesman<'a>(
    desired: &'a Desired,
    observed: &Observed,
    key: &NodeKey,
) -> Result<&'a NodeKey, Refusal> {
    let others = desired.nodes.keys();
    let healthy = others.filter(|other| *other != key && observed.is_healthy(other));
    let other = healthy.min_by_key(|other| !observed.leads(other));
    other.ok_or_else(|| Refusal {
        why: "no healthy member can be asked for a change of the member list".to_owned(),
        hint: "bring a majority of the members back first.".to_owned(),
    })
}

/// The same for a change that its own member can be asked for, if there is no other.
pub fn speaker<'a>(
    desired: &'a Desired,
    observed: &Observed,
    key: &'a NodeKey,
) -> Result<&'a NodeKey, Refusal> {
    let other = spokesman(desired, observed, key);
    other.or_else(|refusal| {
        let is_healthy = observed.is_healthy(key);
        is_healthy.then_some(key).ok_or(refusal)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::{
        Restore,
        fixture::{desired, host_mut, key, lose, lose_data, observed, relist, silence, stop},
    };

    fn run(announced: Option<&[&str]>) -> Run {
        Run {
            machines: Observed::default(),
            announced: announced.map(|steps| steps.iter().map(ToString::to_string).collect()),
        }
    }

    #[test]
    fn a_disruptive_step_waits_for_consent_and_others_do_not() {
        let desired = desired(3);
        let mut seen = observed(&desired);
        stop(&mut seen, "2");
        assert!(run(Some(&[])).next(&desired, &seen, false).is_ok());
        lose_data(&desired, &mut seen, "3");
        let mut seen = observed(&desired);
        lose_data(&desired, &mut seen, "3");
        let plan = run(None).next(&desired, &seen, false).expect("a plan");
        let step = plan.steps[0].to_string();
        let refused = run(Some(&[])).next(&desired, &seen, false);
        let refused = refused.expect_err("nobody was told");
        assert!(refused.why.contains(&step), "{refused:?}");
        assert!(run(Some(&[&step])).next(&desired, &seen, false).is_ok());
    }

    #[test]
    fn the_rollback_of_a_join_is_linted() {
        let desired = desired(3);
        let (mut seen, joining) = (observed(&desired), BTreeSet::from([key("3")]));
        assert_eq!(roll_back_join(&desired, &seen, &joining), Ok(Vec::new()));
        silence(&mut seen, "3");
        relist(&mut seen, |members| members[2].is_learner = true);
        let steps = roll_back_join(&desired, &seen, &joining).expect("a rollback");
        assert!(
            matches!(
                steps[..],
                [Step::RemoveMember { .. }, Step::StopMember { .. }]
            ),
            "{steps:?}"
        );
        for node in ["1", "2", "3"] {
            host_mut(&mut seen, node).owner = None;
        }
        let refusal =
            roll_back_join(&desired, &seen, &joining).expect_err("no host knows the cluster");
        assert!(
            refusal.why.contains("breaks a rule of safety"),
            "{refusal:?}"
        );
    }

    #[test]
    fn hosts_that_do_not_know_the_cluster_are_left_alone() {
        let desired = desired(3);
        let mut seen = observed(&desired);
        for node in ["1", "2", "3"] {
            host_mut(&mut seen, node).owner = None;
            host_mut(&mut seen, node).files.clear();
        }
        let refused = run(Some(&[])).next(&desired, &seen, false);
        let refused = refused.expect_err("it may be another disk");
        assert!(
            refused.why.starts_with("no host that answers"),
            "{refused:?}"
        );
        assert!(run(None).needs_every_host(&seen));
        assert!(!run(None).needs_every_host(&observed(&desired)));
    }

    #[test]
    fn the_leader_speaks_for_others_and_no_sick_member_does() {
        let desired = desired(3);
        let mut seen = observed(&desired);
        let leader = seen.hosts.keys().find(|key| seen.leads(key));
        let leader = leader.expect("one leads").clone();
        let other = desired.nodes.keys().find(|key| **key != leader);
        let other = other.expect("another").clone();
        assert_eq!(spokesman(&desired, &seen, &other), Ok(&leader));
        assert_ne!(spokesman(&desired, &seen, &leader), Ok(&leader));
        lose(&mut seen, leader.as_str());
        for key in desired.nodes.keys().filter(|key| **key != leader) {
            silence(&mut seen, key.as_str());
        }
        assert!(spokesman(&desired, &seen, &other).is_err());
    }

    #[test]
    fn a_host_notes_what_its_member_was_started_with() {
        let desired = desired(3);
        let (one, mut notes) = (key("1"), Notes::default());
        assert_eq!(notes.phase(), Phase::New);
        notes.take(&observed(&desired));
        assert_eq!(notes.phase(), Phase::Existing);
        let owed = notes.manifest(&desired, &one, Note::OwesRestart);
        assert_eq!((&*owed.started_with, owed.bootstrapped), ("", true));
        notes.wrote(&one, &owed);
        assert_eq!(
            notes.manifest(&desired, &one, Note::Nothing).started_with,
            ""
        );
        let started = notes.manifest(&desired, &one, Note::Started);
        assert_eq!(
            started.started_with,
            fingerprint(&desired, &one, &desired.nodes[&one])
        );
    }

    #[test]
    fn a_member_has_the_restore_of_the_others_from_its_start_on() {
        let restore = |trigger: &str| Restore {
            trigger: Some(trigger.to_owned()),
            ..Restore::default()
        };
        let desired = Desired {
            restore: Some(restore("new")),
            ..desired(3)
        };
        let mut notes = Notes::default();
        for (node, trigger) in [("1", "new"), ("2", "old")] {
            let done = Restored {
                is_done: true,
                ..Restored::begin(Some(&restore(trigger)), "a.db".to_owned(), 0)
            };
            let manifest = notes.manifest(&desired, &key(node), Note::Restored(done));
            notes.wrote(&key(node), &manifest);
        }
        let trigger = |node, note| notes.manifest(&desired, &key(node), note).restored?.trigger;
        // A host that was wiped in the middle of the restore still has to get the backup.
        assert_eq!(trigger("3", Note::Nothing), None);
        for node in ["2", "3"] {
            assert_eq!(trigger(node, Note::Started).as_deref(), Some("new"));
        }
    }
}
