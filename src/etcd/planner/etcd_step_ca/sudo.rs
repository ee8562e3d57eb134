//! The sudo rules that let users of the CA's hosts get client certificates.

use std::fmt::Write as _;

use super::desired::Desired;
use crate::{host::rendered_file::RenderedFile, name::Name, pki::renewal::TIMER_HELPER};

/// Path of the sudoers file.
pub(super) fn path(ca: &Name) -> String {
    format!("/etc/sudoers.d/etcd-issue-{ca}")
}

/// The sudoers file, or `None` if no user may issue. sudo matches all arguments, so a user cannot
/// run any other helper command.
pub(super) fn file(desired: &Desired) -> Option<RenderedFile> {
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
        assert_eq!(desired.not_applied(&desired, &lost()).len(), 0);
    }
}
