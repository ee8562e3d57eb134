//! Decides when a CA of an earlier release gets the current step-ca, unit and provisioners.
//!
//! An update needs the active node, and Core skips a cluster if the update of its CA fails. For
//! example, a user installs this release to recover a cluster whose first host, which also had the
//! CA, is lost. So the CA stays as it is while its active node is down, and is upgraded once that
//! node returns or another one becomes active.

use semver::Version;

use super::{config::Config, desired::Desired, observed::Observed};
use crate::{
    lifecycle::on_hosts::OnHostsExt as _,
    name::NodeKey,
    observation::facts::{CaFact, Fact},
    release::{
        tools::{STEP, STEP_CA, Tool},
        version::EARLIER_STEP,
    },
};

/// The versions of the binaries on a host of the CA.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Versions {
    pub step_ca: Version,
    pub step: Version,
}

impl Default for Versions {
    fn default() -> Self {
        Self { step_ca: STEP_CA.current(), step: STEP.current() }
    }
}

impl Versions {
    pub fn on(desired: &Desired, observed: &Observed, key: &NodeKey) -> Self {
        let Some(host) = observed.host(key) else { return Self::default() };
        let owner = desired.owner();
        let version = |tool: Tool| {
            if waits(desired, observed) && tool.has_earlier(host) && !tool.is_current(host, &owner)
            {
                EARLIER_STEP
            } else {
                tool.version_on(host, &owner)
            }
        };
        Self { step_ca: version(STEP_CA), step: version(STEP) }
    }
}

/// Whether every upgrade waits for the active node.
pub(super) fn waits(desired: &Desired, observed: &Observed) -> bool {
    is_down(observed, desired.active.as_str())
}

fn is_down(observed: &Observed, active: &str) -> bool {
    let mut hosts = observed.hosts.iter();
    hosts.any(|(key, fact)| key.as_str() == active && matches!(fact, Fact::Unknown(_)))
}

/// Whether the provisioners of a node are updated now.
pub(super) fn is_due(desired: &Desired, observed: &Observed, ca: &CaFact) -> bool {
    ca.has_outdated_provisioners && !waits(desired, observed)
}

impl Config {
    /// Reports to consumers that renewals keep serial numbers, unless the update has to wait.
    pub fn plan_stable_serials(&mut self, prior: &Self, refreshed: &Observed) {
        let must_wait = self.active_node == prior.active_node
            && self.common.nodes == prior.common.nodes
            && is_down(refreshed, &prior.active_node.or_default());
        if !must_wait && let Some(issuer) = self.issuer.known_mut() {
            issuer.stable_serial_numbers = true.into();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        config::issuer_handle::IssuerHandle,
        etcd_step_ca::fixture::{describe_plan, key, pair, pair_hosts, read, two},
    };

    fn outdated(is_first_down: bool) -> Observed {
        let mut hosts = pair_hosts();
        for host in &mut hosts {
            host.ca.as_mut().expect("a CA").has_outdated_provisioners = true;
        }
        let [first, second] = hosts;
        let mut observed = pair(first, second);
        if is_first_down {
            observed.hosts.insert(key(), Fact::Unknown("no route".to_owned()));
        }
        observed
    }

    #[test]
    fn step_ca_is_upgraded_if_its_archive_is_available_and_its_active_node_is_up() {
        for (is_available, is_first_down) in [(true, false), (false, false), (true, true)] {
            let [first, second] = pair_hosts().map(|mut host| {
                for tool in [STEP_CA, STEP] {
                    let [new, old] =
                        tool.versions().map(|version| tool.project.directory(&version));
                    let rename = |path: &str| path.replace(&new, &old);
                    host.files = host
                        .files
                        .iter()
                        .map(|(path, file)| (rename(path), file.clone()))
                        .collect();
                    host.files
                        .values_mut()
                        .for_each(|file| file.link_target = rename(&file.link_target));
                    host.archives.insert(new, is_available);
                }
                host
            });
            let mut observed = pair(first, second);
            if is_first_down {
                observed.hosts.insert(key(), Fact::Unknown("no route".to_owned()));
            }
            let plan = describe_plan(&read(&two()), &observed);
            let is_upgraded = is_available && !is_first_down;
            for step in ["install step-ca and step on node 2", "restart step-ca on node 1"] {
                assert_eq!(plan.contains(step), is_upgraded, "{plan}");
            }
        }
    }

    #[test]
    fn the_update_waits_for_the_active_node_or_a_failover() {
        let prior = Config { issuer: IssuerHandle::default().into(), ..two() };
        for (active, is_first_down, is_updated) in
            [("1", false, true), ("1", true, false), ("2", true, true)]
        {
            let observed = outdated(is_first_down);
            let mut planned = Config { active_node: active.into(), ..prior.clone() };
            planned.plan_stable_serials(&prior, &observed);
            let is_promised = planned.issuer.or_default().stable_serial_numbers.is_true();
            let plan = describe_plan(&read(&planned), &observed);
            let has_steps = plan.contains("prepare the host of node 2");
            assert_eq!([is_promised, has_steps], [is_updated; 2], "{active}: {plan}");
        }
    }
}
