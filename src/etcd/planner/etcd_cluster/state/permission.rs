//! The provider's permissions when etcd authentication (RBAC) is enabled.
//!
//! etcd takes the user from the common name of the client certificate (`AuthInfoFromTLS`). Changing
//! members and moving the leader require the `root` role (`IsAdminPermitted`).

use std::collections::BTreeSet;

use formats::pki::role::{Role, common_name};
use planning::text::sentence;

use crate::{
    config::shell,
    etcd_cluster::{spec::trust::Trust, state::cluster::ClusterState},
    problem::{Problem, ProblemKind},
};

/// The consequence of the commands that [`denied`] gives, and the alternative.
pub(crate) const GRANT_CAVEAT: &str = "The grant makes every client whose certificate has that \
                                       common name an etcd root user, which can read and write all \
                                       keys and run `auth disable`. To avoid this, set admin_user \
                                       = \"root\" instead. During a takeover, that takes effect \
                                       only once take_over is removed.";

/// Why the provider cannot change members, and the commands that grant access. `None` if it has
/// access, or gets it with the certificates that an apply issues first.
pub(crate) fn denied(state: &ClusterState<'_>) -> Option<[String; 2]> {
    let desired = state.desired;
    if desired.is_root() {
        return None;
    }
    let members = state.hosts();
    let members = members.filter_map(|host| host.etcd.as_ref());
    let denied = members.filter(|etcd| etcd.permission.has_failed()).collect::<Vec<_>>();
    let own = common_name(&desired.name, Role::Client);
    let users: BTreeSet<&str> = if desired.trust == Trust::PreviousTool {
        // The previous tool's certificates often have another name on each host.
        denied.iter().map(|etcd| etcd.presented_name.as_str()).collect()
    } else {
        [own.as_str()].into()
    };
    Some(explain(&users.into_iter().collect::<Vec<_>>(), denied.first()?.permission.error()?))
}

/// Why etcd answers `denied` to certificates with these common names, and the commands that grant
/// them access.
pub(crate) fn explain(users: &[&str], denied: &str) -> [String; 2] {
    if users.contains(&"") || denied.contains("user name is empty") {
        return [
            "authentication is enabled, and etcd derives no user from the certificate that the \
             provider presents"
                .to_owned(),
            "set client-cert-auth to true on every member, and name a certificate with the common \
             name of a root user in take_over_credentials"
                .to_owned(),
        ];
    }
    let is_missing = denied.contains("not found");
    let users = users.iter().map(|user| shell::quote(user)).collect::<Vec<_>>();
    let commands = users.iter().map(|user| {
        let grant = format!("`etcdctl user grant-role {user} root`");
        if is_missing {
            format!("`etcdctl user add {user} --no-password`, then {grant}")
        } else {
            grant
        }
    });
    let names = users.join(" or ");
    let why = if is_missing {
        format!(
            "authentication is enabled, and etcd has no user {names}, which the provider \
             authenticates as"
        )
    } else {
        format!(
            "authentication is enabled, and the etcd user {names}, which the provider \
             authenticates as, lacks the root role ({denied})"
        )
    };
    [why, format!("run {}", commands.collect::<Vec<_>>().join("; "))]
}

/// Reports in advance that a failed member could not be replaced.
pub(crate) fn problem(state: &ClusterState<'_>) -> Option<Problem> {
    let desired = state.desired;
    let [why, commands] = denied(state)?;
    let later = if desired.trust == Trust::PreviousTool {
        let own = common_name(&desired.name, Role::Client);
        format!(
            " After converging, backups and timers authenticate as {own}, which needs the role too."
        )
    } else {
        String::new()
    };
    let problem =
        Problem::new(ProblemKind::AccessDenied, "the provider lacks permission to change members")
            .detail(format!(
                "{} Until this is fixed, members cannot be added, removed or replaced, and no \
             pre-upgrade snapshot can be taken.",
                sentence(&why)
            ));
    Some(
        problem
            .hint(format!("As an etcd user with the root role, {commands}.{later} {GRANT_CAVEAT}")),
    )
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{desired, etcd_mut, lose_data, observed, planned, relist, silence, warned},
            state::status::status,
        },
        observation::{facts::CheckResult, observed::Observed},
    };

    fn deny(observed: &mut Observed, why: &str) {
        for node in ["1", "2", "3"] {
            etcd_mut(observed, node).permission = CheckResult::reported(Some(why.to_owned()));
        }
    }

    #[test]
    fn reports_a_missing_user_or_role_with_the_commands_to_fix_it() {
        let desired = desired(3);
        let reported = |why: &str| {
            let mut facts = observed(&desired);
            deny(&mut facts, why);
            warned(&desired, &facts)
        };
        assert_eq!(reported(""), "");
        expect![[r#"
            Cluster k8s: the provider lacks permission to change members
            Authentication is enabled, and etcd has no user k8s.client.etcd.internal, which the provider authenticates as. Until this is fixed, members cannot be added, removed or replaced, and no pre-upgrade snapshot can be taken.
            Hint: As an etcd user with the root role, run `etcdctl user add k8s.client.etcd.internal --no-password`, then `etcdctl user grant-role k8s.client.etcd.internal root`. The grant makes every client whose certificate has that common name an etcd root user, which can read and write all keys and run `auth disable`. To avoid this, set admin_user = "root" instead. During a takeover, that takes effect only once take_over is removed."#]].assert_eq(&reported("etcdserver: user name not found"));
        expect![[r#"
            Cluster k8s: the provider lacks permission to change members
            Authentication is enabled, and the etcd user k8s.client.etcd.internal, which the provider authenticates as, lacks the root role (etcdserver: permission denied). Until this is fixed, members cannot be added, removed or replaced, and no pre-upgrade snapshot can be taken.
            Hint: As an etcd user with the root role, run `etcdctl user grant-role k8s.client.etcd.internal root`. The grant makes every client whose certificate has that common name an etcd root user, which can read and write all keys and run `auth disable`. To avoid this, set admin_user = "root" instead. During a takeover, that takes effect only once take_over is removed."#]].assert_eq(&reported("etcdserver: permission denied"));
    }

    #[test]
    fn a_takeover_names_the_users_in_the_previous_certificates() {
        let mut facts = observed(&desired(3));
        deny(&mut facts, "etcdserver: user name not found");
        for (node, name) in [("1", "member-1"), ("2", "etcd server"), ("3", "member-1")] {
            name.clone_into(&mut etcd_mut(&mut facts, node).presented_name);
        }
        let kept = desired(3).with(|next| next.trust = Trust::PreviousTool);
        let detail =
            problem(&ClusterState::new(&kept, &facts)).expect("a problem").advice().concat();
        for part in [
            "etcd has no user 'etcd server' or member-1, which",
            "`etcdctl user grant-role 'etcd server' root`; `etcdctl user add member-1 \
             --no-password`",
            "backups and timers authenticate as k8s.client.etcd.internal",
        ] {
            assert!(detail.contains(part), "{detail}");
        }
    }

    #[test]
    fn does_not_start_a_replacement_without_permission() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        deny(&mut facts, "etcdserver: user name not found");
        lose_data(&desired, &mut facts, "3");
        expect![[r#"
            blocked: node 3 (10.0.1.13) cannot join: authentication is enabled, and etcd has no user k8s.client.etcd.internal, which the provider authenticates as; run `etcdctl user add k8s.client.etcd.internal --no-password`, then `etcdctl user grant-role k8s.client.etcd.internal root`
        "#]].assert_eq(&planned(&desired, &facts));
        let mut learner = observed(&desired);
        deny(&mut learner, "etcdserver: user name not found");
        relist(&mut learner, |members| members[2].is_learner = true);
        etcd_mut(&mut learner, "3").is_learner = true;
        expect![[r#"
            blocked: node 3 (10.0.1.13) cannot join: authentication is enabled, and etcd has no user k8s.client.etcd.internal, which the provider authenticates as; run `etcdctl user add k8s.client.etcd.internal --no-password`, then `etcdctl user grant-role k8s.client.etcd.internal root`
        "#]].assert_eq(&planned(&desired, &learner));
    }

    #[test]
    fn restarts_need_no_user_because_etcd_hands_leadership_over_itself() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        deny(&mut facts, "etcdserver: user name not found");
        let mut configured = desired.clone();
        configured.options.set("snapshot-count", "20000");
        expect![[r#"
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
            write configuration and units on node 3
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            write configuration and units on node 1
            restart node 1; the cluster keeps serving, unless another member fails
            wait until node 1 is healthy
        "#]]
        .assert_eq(&planned(&configured, &facts));
    }

    /// etcd 3.5.28 to 3.5.31, and 3.6 before 3.6.12, return even their status only to root.
    #[test]
    fn a_denied_status_request_is_not_drift_and_blocks_restarts() {
        let desired = desired(1);
        let mut facts = observed(&desired);
        silence(&mut facts, "1");
        etcd_mut(&mut facts, "1").permission =
            CheckResult::Failed("etcdserver: user name not found".to_owned());
        expect![].assert_eq(&planned(&desired, &facts));
        expect![
            "0 of 1 members healthy; node 1 (10.0.1.11) denies access to its status (etcdserver: \
             user name not found)"
        ]
        .assert_eq(&status(&ClusterState::new(&desired, &facts)));
        let mut configured = desired.clone();
        configured.options.set("snapshot-count", "20000");
        expect![[r#"
            blocked: node 1 (10.0.1.11) needs a restart, but no member with quorum returned the member list and the alarms (etcdserver: user name not found)
        "#]].assert_eq(&planned(&configured, &facts));
    }
}
