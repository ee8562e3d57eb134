//! The checks that keep a change from locking out the provider, or removing access that the plan
//! did not mention.

use std::collections::BTreeSet;

use formats::{etcd::etcd_request::Minor, pki::role::ROOT_USER};
use model::{Diagnostics, Path};

use super::{
    config::Config,
    desired::{Desired, is_default_user},
    step::Step,
};
use crate::{
    etcd_backup_schedule::Member,
    name::NodeKey,
    observation::facts::{Fact, HostFacts},
};

/// Requires a cluster whose provider, backups and timers authenticate as root.
pub fn check_administrator(admin_user: Option<&str>, diagnostics: &mut Diagnostics) {
    if admin_user != Some(ROOT_USER) {
        diagnostics
            .error(
                Config::CLUSTER,
                "The cluster has no separate administrator",
                "The provider, backups and timers do not authenticate as the etcd user root, so \
                 authentication could lock them out.",
            )
            .hint(
                "Set admin_user = \"root\" in the etcd_cluster, which restarts no member. If \
                 take_over is set, finish the takeover and remove it.",
            );
    }
}

/// The checks for a cluster with password-only clients. `is_new` is whether this plan is the
/// first to see that setting.
pub fn check_password_only(
    what: &str,
    desired: &Desired,
    is_new: bool,
    diagnostics: &mut Diagnostics,
) {
    if !desired.rules.is_enabled {
        diagnostics
            .error(
                Config::ENABLED,
                format!("{what}: authentication cannot be disabled"),
                "The cluster admits clients by password, so anyone who can reach its client port \
                 could read and write all keys.",
            )
            .hint("Keep authentication enabled, or change client_admission of the etcd_cluster.");
        return;
    }
    let users = desired.rules.users.keys();
    let locked_out = users.filter(|user| !desired.password_versions.contains_key(*user));
    let lines: Vec<String> = locked_out.map(|user| format!("  - {user}")).collect();
    if is_new && !lines.is_empty() {
        diagnostics
            .warning(
                Path::NONE,
                format!("{what}: users without a password cannot log in"),
                format!(
                    "The cluster admits clients by password, so certificates no longer identify \
                     these users:\n{}",
                    lines.join("\n")
                ),
            )
            .hint("Give them a password, or remove them.");
    }
}

/// Refuses all steps while an old member would apply some of them differently.
pub fn check_cluster_version(
    what: &str,
    steps: &[Step],
    cluster_version: &str,
    diagnostics: &mut Diagnostics,
) {
    let oldest =
        Minor::of_cluster(cluster_version).filter(|oldest| !oldest.applies_auth_requests());
    if let Some(oldest) = oldest
        && !steps.is_empty()
    {
        diagnostics
            .error(
                Config::CLUSTER,
                format!("{what}: users and roles cannot change while a member runs etcd {oldest}"),
                "etcd does not support authentication in this mix of versions, and that member \
                 would store every new password as an empty one. No user or role was changed.",
            )
            .hint(
                "Make this change in or after the apply that sets clients_moved = true in the \
                 etcd_cluster. etcd raises its cluster version once all remaining members are up.",
            );
    }
}

/// Refuses steps that remove access, or switch authentication, unless the plan announced them.
pub fn check_announced(
    what: &str,
    steps: &[Step],
    announced: &[Step],
    is_creation: bool,
    diagnostics: &mut Diagnostics,
) {
    let announced: BTreeSet<&Step> = announced.iter().collect();
    let unannounced = steps.iter().filter(|step| step.needs_consent() && !announced.contains(step));
    let lines: Vec<String> = unannounced.map(|step| format!("  - {}", step.drift())).collect();
    if lines.is_empty() {
        return;
    }
    let (summary, hint) = if is_creation {
        (
            "the cluster already has other users or roles",
            "Import this resource with the ID NAME@HOST, which names the cluster and one of its \
             hosts. The plan then shows what would be removed.",
        )
    } else {
        ("users or roles have changed since the plan", "Plan again.")
    };
    let detail =
        format!("The provider changes none of these without announcing it:\n{}", lines.join("\n"));
    diagnostics.error(Path::NONE, format!("{what}: {summary}"), detail).hint(hint);
}

/// Whether the steps would lock out a host that does not authenticate as root, so that all hosts
/// must be verified first.
pub fn needs_all_members(steps: &[Step]) -> bool {
    steps.iter().any(|step| match step {
        Step::DeleteUser { user } | Step::RevokeRole { user, .. } => is_default_user(user),
        step => *step == Step::Enable,
    })
}

/// Requires that a member accepts its host's client certificate as root's. `host` is `None` if
/// `nodes` lacks the member.
pub fn check_member(
    key: &NodeKey,
    member: &Member,
    host: Option<&Fact<HostFacts>>,
    diagnostics: &mut Diagnostics,
) {
    let (why, hint) = match host {
        None => ("nodes has no entry with its key".to_owned(), "Add it to nodes, or remove nodes."),
        Some(Fact::Unknown(why)) => (
            format!("its host could not be observed ({why})"),
            "Bring the host back or replace it, and apply again.",
        ),
        Some(Fact::Known(host)) => match administrator_fault(member, host) {
            Some(why) => (why, "Apply the etcd_cluster with admin_user = \"root\" first."),
            None => return,
        },
    };
    diagnostics
        .error(
            Config::CLUSTER,
            format!("Cannot verify the administrator on node \"{key}\""),
            format!(
                "This change could lock out the node's backups and timers, because {why}. Nothing \
                 was changed."
            ),
        )
        .hint(hint);
}

fn administrator_fault(member: &Member, host: &HostFacts) -> Option<String> {
    let path = &member.tls.certificate_file;
    let file = &member.configuration_file;
    let certificate = host.certificates.get(path);
    if !certificate.is_some_and(|fact| fact.key_matches && fact.common_name == ROOT_USER) {
        return Some(format!("{path} is not a usable certificate with the common name root"));
    }
    let options = host.configuration(file).unwrap_or_default();
    if options.is_password_only() {
        // Such a cluster is open to anyone until authentication is enabled, and its hosts sign
        // tokens for root.
        return None;
    }
    // Without this option, etcd ignores common names (`AuthInfoFromCtx`).
    let is_verified = options.client("client-cert-auth") == Some("true");
    (!is_verified).then(|| format!("{file} does not enable client-cert-auth"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        backup::Tls,
        etcd_cluster::{self, fixture as cluster},
        etcd_rbac::{Rules, Versions, fixture::desired, plan},
    };

    #[test]
    fn a_creation_may_add_to_existing_rules_but_not_remove_any() {
        let configured = desired(&["a: read=/a/"], &["app: a"]);
        let steps = |observed: &Rules| plan(&configured, observed, &Versions::new());
        let is_refused = |roles: &[&str], users: &[&str]| {
            let mut diagnostics = Diagnostics::default();
            check_announced(
                "",
                &steps(&desired(roles, users).rules),
                &steps(&Rules::default()),
                true,
                &mut diagnostics,
            );
            diagnostics.has_errors()
        };
        assert!(!is_refused(&["a:"], &[]));
        assert!(is_refused(&["a: readwrite=/a/"], &[]));
        assert!(is_refused(&[], &["other:"]));
    }

    #[test]
    fn the_former_administrator_is_removed_only_after_all_hosts_are_verified() {
        let needs = |user: &str| {
            needs_all_members(&plan(
                &desired(&[], &[]),
                &desired(&[], &[user]).rules,
                &Versions::new(),
            ))
        };
        assert!(needs("k8s.client.etcd.internal: root"));
        assert!(!needs("app: root"));
    }

    #[test]
    fn every_host_must_authenticate_as_root() {
        let (spec, key) = (cluster::desired(1), cluster::key("1"));
        let member = Member {
            host: String::new(),
            url: String::new(),
            tls: Tls {
                ca_file: String::new(),
                certificate_file: spec.certificate_stem(&key, "client") + ".crt",
                key_file: String::new(),
            },
            configuration_file: spec.configuration_path(&key),
            data_directory: String::new(),
        };
        let passes = |observed: &etcd_cluster::Observed| {
            let mut diagnostics = Diagnostics::default();
            check_member(&key, &member, observed.hosts.get(&key), &mut diagnostics);
            !diagnostics.has_errors()
        };
        let mut observed = cluster::observed(&spec);
        assert!(!passes(&observed));
        for certificate in cluster::host_mut(&mut observed, "1").certificates.values_mut() {
            ROOT_USER.clone_into(&mut certificate.common_name);
        }
        assert!(passes(&observed));
        cluster::edit(
            &mut observed,
            "1",
            &member.configuration_file,
            "client-cert-auth: true",
            "client-cert-auth: false",
        );
        assert!(!passes(&observed));
        cluster::lose(&mut observed, "1");
        assert!(!passes(&observed));
    }

    #[test]
    fn nothing_changes_while_a_member_runs_3_4() {
        let is_refused = |steps: &[Step], version| {
            let mut diagnostics = Diagnostics::default();
            check_cluster_version("", steps, version, &mut diagnostics);
            diagnostics.has_errors()
        };
        assert!(is_refused(&[Step::Enable], "3.4.0"));
        assert!(!is_refused(&[], "3.4.0"));
        assert!(!is_refused(&[Step::Enable], "3.5.0"));
        assert!(
            !is_refused(&[Step::Enable], "3.0.0"),
            "the helper waits for the version of a new cluster"
        );
    }
}
