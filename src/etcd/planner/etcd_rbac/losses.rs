//! Reports which clients lose access through a change.

use std::collections::BTreeSet;

use formats::pki::role::ROOT_USER;
use model::{Diagnostics, Path};

use super::{
    config::Config,
    desired::is_default_user,
    rules::{Access, Keys, Permission, Rules},
    step::Step,
};

/// Warns about what the `steps` from `before` to `after` mean for clients. `what` names the
/// resource.
pub fn warn(
    what: &str,
    before: &Rules,
    after: &Rules,
    steps: &[Step],
    diagnostics: &mut Diagnostics,
) {
    if steps.contains(&Step::Disable) {
        diagnostics.warning(
            Config::ENABLED,
            format!("{what}: authentication will be disabled"),
            "Every client with a certificate for this cluster can then read and write all keys, \
             and change users and roles.",
        );
    }
    let losses = losses(before, after, steps);
    if !losses.is_empty() {
        let lines: Vec<String> = losses.iter().map(|loss| format!("  - {loss}")).collect();
        let summary = format!("{what}: clients will lose access");
        diagnostics.warning(Path::NONE, summary, lines.join("\n"));
    }
}

/// The step that follows a change which [`ends_reading`].
pub const CLOSE_CONNECTIONS: &str = "close the client connections of one member at a time, \
    which ends the watches that are no longer allowed; clients reconnect";

/// Whether a watch that is open may no longer be allowed. etcd authorises a watch only when it is
/// created (`recvLoop` in `v3rpc/watch.go`).
pub fn ends_reading(before: &Rules, after: &Rules, steps: &[Step]) -> bool {
    let changes_password =
        |step: &Step| matches!(step, Step::SetPassword { .. } | Step::RemovePassword { .. });
    let reads_less = |user: &String| {
        let kept = permissions(user, after);
        let mut readable = &permissions(user, before) - &kept;
        readable.retain(|permission| permission.access.includes(Access::Read));
        !is_administrator(user, after)
            && (is_administrator(user, before)
                || readable.iter().any(|lost| !covers(&kept, Access::Read, &lost.keys)))
    };
    after.is_enabled
        && (!before.is_enabled
            || steps.iter().any(changes_password)
            || before.users.keys().any(reads_less))
}

fn losses(before: &Rules, after: &Rules, steps: &[Step]) -> Vec<String> {
    match (before.is_enabled, after.is_enabled) {
        (_, false) => Vec::new(),
        (false, true) => on_enabling(after),
        (true, true) => {
            let users = before.users.keys();
            let mut losses: Vec<String> =
                users.flat_map(|user| of_user(user, before, after)).collect();
            for step in steps {
                if let Step::SetPassword { user } | Step::RemovePassword { user } = step {
                    losses.push(format!(
                        "user {user:?} can no longer log in with a previous password"
                    ));
                }
            }
            losses
        }
    }
}

fn on_enabling(after: &Rules) -> Vec<String> {
    let mut losses = vec![
        "every client loses all access, unless it authenticates as a user of this resource"
            .to_owned(),
    ];
    if !after.users.keys().any(|user| is_default_user(user)) {
        losses.push(
            "this includes all certificates with the default common name, and those from may_issue"
                .to_owned(),
        );
    }
    for user in after.users.keys().filter(|user| !is_administrator(user, after)) {
        let kept: Vec<String> = permissions(user, after).iter().map(ToString::to_string).collect();
        losses.push(if kept.is_empty() {
            format!("user {user:?} keeps no access")
        } else {
            format!("user {user:?} keeps only {}", kept.join(", "))
        });
    }
    losses
}

fn of_user(user: &str, before: &Rules, after: &Rules) -> Vec<String> {
    if !after.users.contains_key(user) {
        return vec![format!("user {user:?} loses all access")];
    }
    if is_administrator(user, after) {
        return Vec::new();
    }
    if is_administrator(user, before) {
        return vec![format!("user {user:?} loses the role root")];
    }
    let kept = permissions(user, after);
    let mut losses = Vec::new();
    for Permission { keys, access } in permissions(user, before).difference(&kept) {
        for lost in [Access::Read, Access::Write] {
            if access.includes(lost) && !covers(&kept, lost, keys) {
                losses.push(format!("user {user:?} loses {} access within {keys}", lost.as_str()));
            }
        }
    }
    losses
}

fn is_administrator(user: &str, rules: &Rules) -> bool {
    rules.users.get(user).is_some_and(|roles| roles.contains(ROOT_USER))
}

/// The permissions of all roles of a user, ordered by their first key.
fn permissions<'a>(user: &str, rules: &'a Rules) -> BTreeSet<&'a Permission> {
    let granted = rules.users.get(user).into_iter().flatten();
    granted.filter_map(|role| rules.roles.get(role)).flatten().collect()
}

/// Whether `permissions` together allow `access` to all of `keys`.
fn covers(permissions: &BTreeSet<&Permission>, access: Access, keys: &Keys) -> bool {
    let mut uncovered = keys.key.clone();
    for permission in permissions {
        if permission.access.includes(access) && permission.keys.key <= uncovered {
            match permission.keys.end() {
                Some(end) => uncovered = uncovered.max(end),
                None => return true,
            }
        }
    }
    keys.end().is_some_and(|end| end <= uncovered)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::etcd_rbac::fixture::desired;

    #[test]
    fn enabling_lists_what_each_user_keeps() {
        let after =
            desired(&["a: readwrite=/a/ read=/b/"], &["app: a", "idle:", "ops: root"]).rules;
        expect![[r#"
            every client loses all access, unless it authenticates as a user of this resource
            this includes all certificates with the default common name, and those from may_issue
            user "app" keeps only readwrite access to prefix "/a/", read access to prefix "/b/"
            user "idle" keeps no access"#]]
        .assert_eq(&losses(&Rules::default(), &after, &[]).join("\n"));
    }

    #[test]
    fn reports_only_access_that_no_other_permission_provides() {
        let before = desired(&["a: readwrite=/a/"], &["app: a"]).rules;
        let lost = |roles: &[&str], users: &[&str]| {
            losses(&before, &desired(roles, users).rules, &[]).join("\n")
        };
        assert_eq!(lost(&["b: read=/a", "c: write="], &["app: b c"]), "");
        assert_eq!(lost(&[], &["app: root"]), "");
        assert_eq!(lost(&[], &[]), r#"user "app" loses all access"#);
        assert_eq!(
            lost(&["a: read=/a/ write=/a/b"], &["app: a"]),
            r#"user "app" loses write access within prefix "/a/""#
        );
    }

    #[test]
    fn only_a_loss_of_read_access_ends_the_open_watches() {
        let before = desired(&["a: readwrite=/a/"], &["app: a"]).rules;
        let ends = |roles: &[&str], users: &[&str]| {
            ends_reading(&before, &desired(roles, users).rules, &[])
        };
        assert!(!ends(&["a: read=/a/"], &["app: a"]));
        assert!(!ends(&["b: read=/"], &["app: b", "other: b"]));
        assert!(!ends(&[], &["app: root"]));
        assert!(ends(&["a: write=/a/"], &["app: a"]));
        assert!(ends(&["a: readwrite=/a/b"], &["app: a"]));
        assert!(ends(&["a: readwrite=/a/"], &["app:"]));
        assert!(ends(&[], &[]));
        assert!(ends_reading(&Rules::default(), &before, &[]), "authentication is enabled");
        assert!(!ends_reading(&before, &Rules::default(), &[]), "authentication is disabled");
        let new_password = Step::SetPassword { user: "app".to_owned() };
        assert!(ends_reading(&before, &before, &[new_password]));
    }
}
