//! Keeps the outdated copy on a former host from becoming the source of the CA's keys.
//!
//! The active host fails and is replaced. Later, a cluster is registered or the intermediate is
//! rotated. If the host returns and is added to `nodes` again, it still signs, so it looks like
//! the most recent copy. The standby would be overwritten with it, and a `restore` block would be
//! ignored. The next backup would then make that copy `latest`.

use model::Problems;

use super::{Desired, View, copies};
use crate::{
    config::common::Common,
    lifecycle::on_hosts::{OnHosts as _, leave_command},
    observation::{facts::HostFacts, generation::Generation},
};

/// Moves the copy of the CA `id` aside, together with its backup schedules.
pub(super) fn removal_command(desired: &Desired, address: &str, id: &str) -> String {
    format!("ssh {address} {} --forgotten", leave_command(&desired.owner(), id))
}

/// Whether `current` has other keys than `host`, or a consumer that `host` lacks.
fn lacks_changes(host: &HostFacts, current: &HostFacts) -> bool {
    host.ca.as_ref().zip(current.ca.as_ref()).is_some_and(|(own, current)| {
        own.parts != current.parts
            || current.consumers.iter().any(|name| !own.consumers.contains(name))
    })
}

/// Accepts that copy if there is no better source. The view must have the facts of the new hosts.
pub fn refuse_former_host(view: &View, problems: &mut Problems) {
    let View { before: Some(before), desired, observed, known, .. } = view else { return };
    let generation = |host: &HostFacts| Generation::number_of(host.generation.as_ref(), &before.id);
    let joining = desired.joining(before);
    let source = copies::source(desired, observed).filter(|key| joining.contains(*key));
    let Some((key, host)) = source.and_then(|key| Some((key, observed.host(key)?))) else { return };
    if host.owner.is_none() || generation(host) >= before.generation {
        return;
    }
    // An interrupted move or restore has left neither.
    let has_served = host.generation.is_some() || host.has_backup_schedule;
    let current = copies::source(before, known).and_then(|key| {
        let fresh = observed.host(key).filter(|_| !joining.contains(key));
        fresh.or_else(|| known.host(key)).filter(|current| generation(current) >= generation(host))
    });
    let other = match current {
        Some(current) if has_served || lacks_changes(host, current) => "the current keys",
        None if has_served && desired.restore.is_some() => "the backup",
        _ => return,
    };
    let address = &desired.nodes[key].host;
    problems
        .error(
            Common::NODES.key(key.as_str()),
            format!("An outdated copy of CA {} is on {address}", desired.name),
            format!(
                "That host was not part of the CA's last completed change, but its copy would be \
                 used instead of {other}. Nothing was changed."
            ),
        )
        .hint(format!(
            "Remove it from that host, and apply again. The command moves the copy aside. Keep it \
             until the apply has succeeded.\n  {}",
            removal_command(desired, address, &desired.id)
        ));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{bare, pair, pair_hosts, read, two};

    /// Node 1 moves from a wiped host to one that has an active copy.
    fn is_refused(change: impl Fn(&mut Desired, &mut HostFacts, &mut HostFacts)) -> bool {
        let mut moved = two();
        moved.common.nodes.get_mut("1").expect("a node").host = "10.0.1.30".to_owned();
        let before = Desired { generation: 4, ..read(&two()) };
        let (mut desired, [mut first, mut second]) = (read(&moved), pair_hosts());
        change(&mut desired, &mut first, &mut second);
        let known = pair(bare(), second.clone());
        let view = View::of(desired.succeeding(&before), pair(first, second));
        let mut problems = Problems::new();
        refuse_former_host(&View { before: Some(before), known, ..view }, &mut problems);
        problems.has_errors()
    }

    fn register(host: &mut HostFacts) {
        host.ca.as_mut().expect("a CA").consumers.push("etcd_cluster/events".to_owned());
    }

    #[test]
    fn a_former_host_does_not_overwrite_a_newer_standby() {
        assert!(is_refused(|_, _, standby| register(standby)));
        assert!(!is_refused(|_, _, _| ()));
    }

    #[test]
    fn a_copy_is_accepted_if_it_is_newer_than_the_standby_or_the_state() {
        let record = |number| {
            let (digests, by) = Default::default();
            Some(Generation { id: read(&two()).id, number, digests, by })
        };
        for (own, of_standby, expected) in [(3, 4, true), (3, 2, false), (5, 5, false)] {
            let refused = is_refused(|_, active, standby| {
                (active.generation, standby.generation) = (record(own), record(of_standby));
            });
            assert_eq!(refused, expected, "{own} and {of_standby}");
        }
    }

    #[test]
    fn a_former_host_replaces_no_backup_but_an_interrupted_restore_resumes() {
        for (restores, has_served) in [(true, true), (true, false), (false, true)] {
            let refused = is_refused(|desired, active, standby| {
                desired.restore = restores.then(|| "latest".to_owned());
                (active.has_backup_schedule, *standby) = (has_served, bare());
            });
            assert_eq!(refused, restores && has_served);
        }
    }
}
