//! What a run reports about an unreachable host.
//!
//! One host may run a CA, a member, two backup schedules and a client. Five warnings would bury the
//! two facts that matter: the cluster tolerates no further failure, and the CA cannot sign. Core
//! folds warnings with the same summary, but shows only the first in the order of the files. So:
//!
//! | Resource | Warns |
//! |---|---|
//! | A cluster | Under the host's summary, with its fault tolerance |
//! | A CA | Under its own summary, so that neither hides the other |
//! | Any other | Under the host's summary, unless this run has reported the host |

use std::collections::{BTreeMap, BTreeSet};

use model::Diagnostic;

use super::leave::{self, AsOf};

/// What an unreachable host means for a cluster or a CA.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Impact {
    /// Replaces the host's summary.
    pub(crate) summary: Option<String>,
    /// What the refresh observed, in sentences.
    pub(crate) text: String,
    /// What to edit, in sentences. Only a plan that keeps the host prints it.
    pub(crate) advice: Option<String>,
    pub(crate) stops_signing: bool,
}

/// The unreachable hosts that a run has warned about.
#[derive(Debug, Default)]
pub struct Reported {
    hosts: BTreeSet<String>,
    signing_hosts: BTreeSet<String>,
    /// The owner names and IDs of the resources that have left each host behind.
    forgotten: BTreeMap<String, BTreeMap<String, String>>,
}

impl Reported {
    /// `subject` is the resource, and `why` the error of the connection.
    pub fn warn(
        &mut self,
        subject: &str,
        host: &str,
        why: &str,
        impact: Option<Impact>,
    ) -> Option<Diagnostic> {
        let is_new = self.hosts.insert(host.to_owned());
        let text = format!("{subject} cannot be checked there.");
        let impact = impact.or_else(|| is_new.then(|| Impact { text, ..Impact::default() }))?;
        self.signing_hosts.extend(impact.stops_signing.then(|| host.to_owned()));
        let summary = impact.summary.unwrap_or_else(|| format!("Host {host} is unreachable"));
        Some(Diagnostic::warning(
            summary,
            format!("{}\nObserved before any change: {why}.", impact.text),
        ))
    }

    /// The warning of a resource that leaves its files on these hosts, each given with its login.
    ///
    /// It cannot know which resources will follow. So its command includes the earlier ones, and
    /// the longest command of a run cleans the host.
    pub fn forget(
        &mut self,
        (owner, id): (&str, &str),
        removed_with_owner: Option<&str>,
        logins: &[(&str, String)],
        as_of: AsOf,
    ) -> Option<Diagnostic> {
        let mut hosts = Vec::new();
        let mut commands = Vec::new();
        for (host, login) in logins {
            let left = self.forgotten.entry((*host).to_owned()).or_default();
            if removed_with_owner.is_some_and(|other| left.contains_key(other)) {
                continue;
            }
            left.insert(owner.to_owned(), id.to_owned());
            let resources = left.iter().map(|(owner, id)| (owner.as_str(), id.as_str()));
            commands.push(format!("  {login} {}", leave::forgotten_command(resources, as_of)));
            hosts.push(host);
        }
        let summary = match hosts[..] {
            [] => return None,
            [host] => format!("Host {host} of {owner} was forgotten"),
            _ => format!("{} hosts of {owner} were forgotten", hosts.len()),
        };
        let detail = format!(
            "If an unreachable host comes back, its units start again. Then clean it with this \
             command, unless another warning of this apply has a longer one:\n{}",
            commands.join("\n")
        );
        Some(Diagnostic::warning(summary, detail))
    }

    /// Whether this run has warned that the host is unreachable.
    pub fn has(&self, host: &str) -> bool {
        self.hosts.contains(host)
    }

    /// Whether a CA has reported that it cannot sign without this host.
    pub fn stops_signing(&self, host: &str) -> bool {
        self.signing_hosts.contains(host)
    }
}

#[cfg(test)]
mod tests {
    use formats::etcd::member::TIMER_HELPER;

    use super::*;

    #[test]
    fn a_command_names_only_what_has_left_its_host() {
        let mut reported = Reported::default();
        let logins = ["a", "b"].map(|host| (host, format!("ssh {host}")));
        reported.forget(("ca", "1"), None, &logins[..1], AsOf(7)).expect("a warning");
        let warning = reported.forget(("cluster", "2"), None, &logins, AsOf(8)).expect("a warning");
        assert_eq!(warning.summary, "2 hosts of cluster were forgotten");
        assert_eq!(
            warning.cause.lines().skip(1).collect::<Vec<_>>(),
            [
                format!("  ssh a {TIMER_HELPER} leave ca 1 cluster 2 as-of 8 --forgotten"),
                format!("  ssh b {TIMER_HELPER} leave cluster 2 as-of 8 --forgotten"),
            ]
        );
        assert_eq!(reported.forget(("schedule", "3"), Some("cluster"), &logins, AsOf(8)), None);
        assert!(
            reported
                .forget(("schedule", "4"), Some("in another state"), &logins, AsOf(8))
                .is_some()
        );
    }
}
