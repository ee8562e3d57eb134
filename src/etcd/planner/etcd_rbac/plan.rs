//! The steps and the drift between configured and observed rules.

use std::collections::BTreeSet;

use super::{
    desired::{Desired, Versions},
    rules::{Permission, Rules},
    step::Step,
};

/// The ordered steps from `observed` to `desired`. `applied` has the versions of the passwords that
/// were last set.
pub fn plan(desired: &Desired, observed: &Rules, applied: &Versions) -> Vec<Step> {
    let rules = &desired.rules;
    let mut steps = Vec::new();
    match (observed.is_enabled, rules.is_enabled) {
        (false, true) => steps.push(Step::Enable),
        (true, false) => steps.push(Step::Disable),
        _ => {}
    }
    for (role, permissions) in &rules.roles {
        plan_role(role, permissions, observed.roles.get(role), &mut steps);
    }
    let none = BTreeSet::new();
    for (name, roles) in &rules.users {
        let user = name.clone();
        let version = desired.password_versions.get(name);
        let granted = observed.users.get(name);
        if granted.is_none() {
            let has_password = version.is_some();
            steps.push(Step::CreateUser { user, has_password });
        } else if version != applied.get(name) {
            steps.push(match version {
                Some(_) => Step::SetPassword { user },
                None => Step::RemovePassword { user },
            });
        }
        for role in roles.symmetric_difference(granted.unwrap_or(&none)) {
            let user = name.clone();
            let role = role.clone();
            steps.push(if roles.contains(&role) {
                Step::GrantRole { user, role }
            } else {
                Step::RevokeRole { user, role }
            });
        }
    }
    let users = observed.users.keys().filter(|user| !rules.users.contains_key(*user));
    steps.extend(users.cloned().map(|user| Step::DeleteUser { user }));
    let unlisted = observed.roles.keys().filter(|role| !rules.roles.contains_key(*role));
    steps.extend(unlisted.cloned().map(|role| Step::DeleteRole { role }));
    steps.sort();
    // etcd can store several permissions for the same keys.
    steps.dedup();
    steps
}

/// The steps that [`plan`] cannot derive, because etcd does not reveal passwords. A user that the
/// plan announced as new may exist with any password, and so may every user of a restored backup.
pub fn unobservable_steps(
    desired: &Desired,
    observed: &Rules,
    announced: &[Step],
    is_restored: bool,
) -> Vec<Step> {
    let is_new = |name: &String| {
        announced.iter().any(|step| matches!(step, Step::CreateUser { user, .. } if user == name))
    };
    let users = desired
        .rules
        .users
        .keys()
        .filter(|user| observed.users.contains_key(*user) && (is_restored || is_new(user)));
    let passwords = users.cloned().map(|user| {
        if desired.password_versions.contains_key(&user) {
            Step::SetPassword { user }
        } else {
            Step::RemovePassword { user }
        }
    });
    // Enabling also removes the password of root.
    passwords.chain(announced.contains(&Step::Enable).then_some(Step::Enable)).collect()
}

fn plan_role(
    name: &str,
    desired: &BTreeSet<Permission>,
    observed: Option<&BTreeSet<Permission>>,
    steps: &mut Vec<Step>,
) {
    if observed.is_none() {
        steps.push(Step::CreateRole { role: name.to_owned() });
    }
    let granted = || observed.into_iter().flatten();
    for permission in desired {
        let same_keys: Vec<&Permission> =
            granted().filter(|other| other.keys == permission.keys).collect();
        let role = name.to_owned();
        let permission = permission.clone();
        if same_keys.iter().any(|other| !permission.access.includes(other.access)) {
            steps.push(Step::Restrict { role, permission });
        } else if !same_keys.contains(&&permission) {
            steps.push(Step::Grant { role, permission });
        }
    }
    for extra in
        granted().filter(|other| desired.iter().all(|permission| permission.keys != other.keys))
    {
        let role = name.to_owned();
        let keys = extra.keys.clone();
        steps.push(Step::Revoke { role, keys });
    }
}

/// The differences, one sentence each.
pub fn drift(desired: &Desired, observed: &Rules) -> Vec<String> {
    let steps = plan(desired, observed, &desired.password_versions);
    steps.iter().map(Step::drift).collect()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::etcd_rbac::fixture::desired;

    fn planned(desired: &Desired, observed: &Rules, applied: &Versions) -> String {
        let steps = plan(desired, observed, applied);
        steps.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn enables_authentication_last_and_disables_it_first() {
        let mut desired = desired(&["a: readwrite=/a/"], &["app: a"]);
        expect![[r#"
            create role a
            grant role a readwrite access to prefix "/a/"
            create user app without a password
            grant role a to user app
            create or replace user root without a password, and enable authentication"#]]
        .assert_eq(&planned(&desired, &Rules::default(), &Versions::new()));
        let observed = desired.rules.clone();
        assert_eq!(planned(&desired, &observed, &Versions::new()), "");
        desired.rules.is_enabled = false;
        desired.rules.users.clear();
        assert_eq!(
            planned(&desired, &observed, &Versions::new()),
            "disable authentication\ndelete user app"
        );
    }

    #[test]
    fn grants_access_before_it_removes_any() {
        let observed =
            desired(&["a: readwrite=/a/ read=/b/ read=/c/", "old:"], &["app: a old", "gone: a"])
                .rules;
        let desired = desired(&["a: read=/a/ readwrite=/b/", "new: write=/a/"], &["app: a new"]);
        expect![[r#"
            create role new
            grant role a readwrite access to prefix "/b/"
            grant role new write access to prefix "/a/"
            grant role new to user app
            limit role a to read access to prefix "/a/"
            revoke access to prefix "/c/" from role a
            revoke role old from user app
            delete user gone
            delete role old"#]]
        .assert_eq(&planned(&desired, &observed, &Versions::new()));
        assert!(
            drift(&desired, &observed)
                .contains(&"user gone exists, but is not configured".to_owned())
        );
    }

    #[test]
    fn sets_a_password_only_when_its_version_changes() {
        let version = |version: Option<&str>| -> Versions {
            let entry = version.map(|version| ("app".to_owned(), version.to_owned()));
            entry.into_iter().collect()
        };
        let change = |before, after| {
            let mut desired = desired(&[], &["app:"]);
            desired.password_versions = version(after);
            planned(&desired, &desired.rules, &version(before))
        };
        assert_eq!(change(Some("1"), Some("1")), "");
        assert_eq!(change(None, Some("1")), "set the password of user app");
        assert_eq!(change(Some("1"), Some("2")), "set the password of user app");
        assert_eq!(change(Some("1"), None), "remove the password of user app");
    }

    #[test]
    fn a_creation_over_existing_users_replaces_their_passwords() {
        let desired = desired(&["a: read=/"], &["app: a"]);
        let announced = plan(&desired, &Rules::default(), &Versions::new());
        let removal = || Step::RemovePassword { user: "app".to_owned() };
        assert_eq!(
            unobservable_steps(&desired, &desired.rules, &announced, false),
            [removal(), Step::Enable]
        );
        assert_eq!(unobservable_steps(&desired, &desired.rules, &[], true), [removal()]);
        assert_eq!(unobservable_steps(&desired, &desired.rules, &[], false), []);
    }
}
