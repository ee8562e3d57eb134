//! The sudo rules that let users of the CA's hosts get client certificates.

use std::fmt::Write as _;

use super::desired::Desired;
use crate::{
    host::{item::Item, rendered_file::RenderedFile},
    lifecycle::finding::{self, Cause},
    name::Name,
    observation::facts::HostFacts,
    pki::renewal::TIMER_HELPER,
};

/// Path of the sudoers file.
pub fn path(ca: &Name) -> String {
    format!("/etc/sudoers.d/etcd-issue-{ca}")
}

/// The sudoers file, or `None` if no user may issue. sudo matches all arguments, so a user cannot
/// run any other helper command.
fn file(desired: &Desired) -> Option<RenderedFile> {
    let ca = &desired.name;
    let mut rules = String::new();
    for (cluster, users) in &desired.may_issue {
        for user in users {
            let _ = writeln!(
                rules,
                "\"{user}\" ALL=(root) NOPASSWD: {TIMER_HELPER} issue --cluster {cluster} --ca \
                 {ca}"
            );
        }
    }
    let content = format!("# Written by terraform-provider-etcd.\n{rules}");
    (!rules.is_empty())
        .then(|| RenderedFile { mode: 0o440, ..RenderedFile::public(path(ca), content) })
}

/// The items that write or remove the sudoers file.
pub fn items(desired: &Desired) -> Vec<Item> {
    match file(desired) {
        Some(file) => vec![Item::TimerHelper, Item::File(file)],
        None => vec![Item::Absent(path(&desired.name))],
    }
}

/// How the rules on a host differ from the configuration.
pub(super) fn differences(desired: &Desired, host: &HostFacts) -> Vec<Cause> {
    let path = path(&desired.name);
    let fact = host.files.get(&path);
    let Some(file) = file(desired) else {
        let left = fact.filter(|fact| !fact.owner.is_empty());
        return left
            .map(|_| Cause::Drift(format!("{path} still allows users to issue certificates")))
            .into_iter()
            .collect();
    };
    finding::of_files(host, &[], &[file], &[])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_step_ca::fixture::{config, lost, read, validate},
        lifecycle::on_hosts::OnHosts,
    };

    #[test]
    fn a_rule_has_one_user_and_one_command() {
        let with = |cluster: &str, user: &str| {
            let mut config = config();
            config.may_issue = [(cluster, vec![user.into()])].into_iter().collect();
            config
        };
        let rules = file(&read(&with("k8s", "%oncall"))).expect("rules").content;
        assert_eq!(
            rules.lines().nth(1),
            Some(
                "\"%oncall\" ALL=(root) NOPASSWD: /opt/etcd-node/current/etcd-node issue \
                 --cluster k8s --ca main"
            )
        );
        for (cluster, user) in [
            ("*", "ada"),
            ("k8s, ALL", "ada"),
            ("k8s", "ALL"),
            ("k8s", "%"),
            ("k8s", "a\" ALL=ALL\n#"),
        ] {
            assert_eq!(validate(&with(cluster, user)).len(), 1, "{cluster} {user}");
        }
        assert_eq!(file(&read(&config())), None);
    }

    #[test]
    fn a_revoked_right_is_not_applied_while_a_node_is_unreachable() {
        let (desired, mut before) = (read(&config()), read(&config()));
        before.may_issue.insert("k8s".to_owned(), vec!["ada".to_owned()]);
        assert_eq!(before.not_applied(&desired, &lost()).len(), 1);
        assert!(desired.not_applied(&desired, &lost()).is_empty());
    }
}
