//! Finds the hosts of a cluster's schedule that have no member.
//!
//! A backup needs the member's files on its own host. A schedule with explicit `nodes` stays behind
//! when a member moves. Another `host` than the member's does not prove that, because it may be
//! another name of the same machine, so the member's configuration file decides.

use model::Diagnostics;

use super::desired::Desired;
use crate::{
    config::common::Common,
    lifecycle::on_hosts::{OnHostsExt as _, View},
    name::NodeKey,
    observation::observed::Observed,
    problem::{Problem, ProblemKind},
};

const HINT: &str = "Remove nodes from the schedule, so that it follows the members.";

/// The file to observe, if the node's host may not be its member's.
pub(super) fn evidence<'a>(desired: &'a Desired, key: &NodeKey) -> Option<&'a str> {
    let member = desired.cluster.members.get(key).filter(|member| !member.host.is_empty())?;
    (member.host != desired.nodes.get(key)?.host).then_some(&member.configuration_file)
}

fn sentence(desired: &Desired, observed: &Observed, key: &NodeKey) -> Option<String> {
    let lacks_member = !observed.host(key)?.files.contains_key(evidence(desired, key)?);
    lacks_member.then(|| {
        let member = &desired.cluster.members[key].host;
        format!("{} cannot take backups, because its member is on {member}", desired.label(key))
    })
}

/// Refuses only a host that this change adds, so that an existing one blocks no replacement.
pub(super) fn refuse(view: &View<Desired>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let is_new = |key: &&NodeKey| {
        let before = view.before.as_ref().and_then(|before| before.nodes.get(*key));
        before.is_none_or(|node| node.host != desired.nodes[*key].host)
    };
    for key in desired.nodes.keys().filter(is_new) {
        if let Some(sentence) = sentence(desired, &view.observed, key) {
            let cause =
                format!("In backup schedule {}, {sentence}. Nothing was changed.", desired.name);
            diagnostics
                .error(Common::NODES.key(key.as_str()), "The host has no member", cause)
                .hint(HINT);
        }
    }
}

pub(super) fn problem(desired: &Desired, observed: &Observed, key: &NodeKey) -> Option<Problem> {
    let problem =
        Problem::new(ProblemKind::BackupHostWithoutMember, sentence(desired, observed, key)?);
    Some(problem.at(Common::NODES))
}

#[cfg(test)]
mod tests {
    use super::{
        super::fixture::{config, read_valid},
        *,
    };
    use crate::observation::facts::{Fact, FileFact, HostFacts};

    #[test]
    fn a_host_without_its_member_is_refused_only_when_it_is_new() {
        let key = NodeKey::parse("3").expect("a key");
        let mut pinned = read_valid(&config());
        pinned.cluster.members.get_mut(&key).expect("a member").host = "10.0.1.14".to_owned();
        let bare = Observed::of([(key.clone(), Fact::Known(HostFacts::default()))].into());
        let errors = |before: Option<&Desired>, observed: &Observed| {
            let view =
                View { before: before.cloned(), ..View::of(pinned.clone(), observed.clone()) };
            let mut diagnostics = Diagnostics::new();
            refuse(&view, &mut diagnostics);
            diagnostics.0.len()
        };
        assert_eq!((errors(None, &bare), errors(Some(&read_valid(&config())), &bare)), (1, 0));
        assert!(problem(&pinned, &bare, &key).is_some());

        let files = [(evidence(&pinned, &key).expect("a file").to_owned(), FileFact::default())];
        let host = HostFacts { files: files.into(), ..HostFacts::default() };
        let other_name = Observed::of([(key.clone(), Fact::Known(host))].into());
        assert_eq!(errors(None, &other_name), 0);
    }
}
