//! The checks of a client certificate, each with the stages at which it runs.

use model::{Diagnostics, Severity};

use super::{config::Config, desired::Desired, install::DIRECTORIES};
use crate::{
    config::common::Common,
    host::paths,
    lifecycle::{
        admission,
        check::{ALL_WRITES, CREATIONS, Check, CheckStage, JOINS, row},
        on_hosts, problems,
    },
};

/// The input of every decision about a client certificate.
pub type View = on_hosts::View<Desired>;

pub(super) const CHECKS: [Check<View>; 11] = [
    row(&[CheckStage::PlanChange], refuse_immutable_changes),
    // Not at plan time, because the same apply may create the new machine.
    row(&[CheckStage::Change], on_hosts::refuse_unreachable_new_hosts),
    row(CREATIONS, admit),
    row(JOINS, admission::admit_joining),
    row(CREATIONS, on_hosts::warn_resumed),
    // Hosts may have changed since the plan.
    row(ALL_WRITES, check_paths_unused),
    row(ALL_WRITES, check_user_exists),
    row(ALL_WRITES, check_parents_writable_only_by_root),
    row(&[CheckStage::Read, CheckStage::Removal], refuse_lost_ledger),
    row(&[CheckStage::Read, CheckStage::Change], on_hosts::refuse_different_id),
    row(&[CheckStage::Read], problems::warn),
];

/// A certificate is replaced routinely. Core restores a deposed object after an error of the apply,
/// but not after one of the plan that it repeats, so that plan leaves the refusal to the apply.
fn admit(view: &View, diagnostics: &mut Diagnostics) {
    let mut found = Diagnostics::new();
    admission::admit(view, &mut found);
    for diagnostic in &mut found.0 {
        if view.may_hide_deposed && diagnostic.path.is_in(Common::NAME) {
            diagnostic.severity = Severity::Warning;
            diagnostic.cause.push_str(" The apply will refuse to create it.");
        }
    }
    diagnostics.extend(found);
}

fn refuse_lost_ledger(view: &View, diagnostics: &mut Diagnostics) {
    let name = &view.desired.name;
    let path = &view.desired.certificate_file;
    on_hosts::refuse_missing_ledger_entry(
        view,
        &format!("Client certificate {name}"),
        path,
        diagnostics,
    );
}

/// Rejects changes that would leave files behind on the hosts.
fn refuse_immutable_changes(view: &View, diagnostics: &mut Diagnostics) {
    let Some(before) = &view.before else { return };
    let desired = &view.desired;
    let names = [(Common::NAME, before.name.as_str(), desired.name.as_str())].into_iter();
    let paths = before.paths().into_iter().zip(desired.paths());
    let paths = paths.map(|((attribute, old), (_, new))| (attribute, old, new));
    for (attribute, old, new) in names.chain(paths).filter(|(_, old, new)| old != new) {
        diagnostics
            .error(
                attribute,
                format!("{attribute} cannot be changed"),
                format!(
                    "The plan would change it from \"{old}\" to \"{new}\", but services on the \
                     hosts read the existing files. Nothing was changed."
                ),
            )
            .hint(
                "Create a second certificate, switch the services to it, and then destroy this \
                 one.",
            );
    }
}

/// Refuses to overwrite files that belong to something else.
fn check_paths_unused(view: &View, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    for (key, node) in &desired.nodes {
        let host = view.observed.host(key).filter(|host| host.owner.is_none());
        let taken = |path: &str| host.is_some_and(|host| host.files.contains_key(path));
        for (attribute, path) in desired.paths().into_iter().filter(|(_, path)| taken(path)) {
            diagnostics
                .error(
                    attribute,
                    format!("{path} already exists on {}", node.host),
                    "The file does not belong to this certificate. Nothing was changed.",
                )
                .hint(
                    "Remove the file, or choose a different path. Certificates of one cluster \
                     that share a host each need their own ca_file, certificate_file and key_file.",
                );
        }
    }
}

/// Checks that the user who is to own the key exists.
fn check_user_exists(view: &View, diagnostics: &mut Diagnostics) {
    let user = &view.desired.user;
    for (key, node) in &view.desired.nodes {
        let host = view.observed.host(key);
        if user != "root" && host.is_some_and(|host| !host.users.contains(user)) {
            diagnostics.error(
                Config::USER,
                format!("User {user} does not exist on {}", node.host),
                "The private key must be owned by the user of the service that reads it. Install \
                 that service first. Nothing was changed.",
            );
        }
    }
}

/// Checks that only root can write to the parent directories, because root writes to the paths by
/// name.
fn check_parents_writable_only_by_root(view: &View, diagnostics: &mut Diagnostics) {
    for (key, node) in &view.desired.nodes {
        if let Some(mut host) = view.observed.host(key).cloned() {
            // Its own directories are drift, which the apply repairs before it writes there.
            if host.owner.is_some() {
                host.files
                    .retain(|path, fact| !(fact.is_created && DIRECTORIES.contains(&&**path)));
            }
            for (attribute, path) in view.desired.paths() {
                paths::check_root_only(attribute, path, &node.host, &host, diagnostics);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_client_certificate::fixture::{bare, config, desired, host, observation_of, validate},
        lifecycle::on_hosts::OnHosts as _,
        observation::facts::{FileFact, HostFacts},
        pki::trusted_roots::Roots,
    };

    fn summaries(stage: CheckStage, host: HostFacts) -> Vec<String> {
        let view = View::of(desired(), observation_of(host));
        let diagnostics = Desired::check(stage, &view).0.into_iter();
        diagnostics.map(|diagnostic| diagnostic.summary).collect()
    }

    #[test]
    fn a_healthy_certificate_passes_at_every_stage() {
        for stage in
            [CheckStage::PlanChange, CheckStage::Change, CheckStage::Read, CheckStage::Removal]
        {
            assert_eq!(summaries(stage, host(&desired())), Vec::<String>::new());
        }
        assert_eq!(summaries(CheckStage::Creation, bare()), Vec::<String>::new());
    }

    #[test]
    fn rejects_directories_that_other_users_can_write_to() {
        let mut host = bare();
        let directory = FileFact { user: "kube".to_owned(), mode: 0o755, ..FileFact::default() };
        host.files.insert("/etc/etcd-client".to_owned(), directory);
        let found = summaries(CheckStage::Creation, host);
        assert_eq!(found.len(), 3, "{found:?}");
        assert_eq!(found[0], "/etc/etcd-client on 10.0.2.11 is writable by users other than root");
    }

    #[test]
    fn files_of_others_and_other_certificates_are_left_alone() {
        let mut taken = bare();
        taken.files.insert(desired().key_file, FileFact::default());
        let found = summaries(CheckStage::Creation, taken.clone());
        assert_eq!(summaries(CheckStage::Change, taken), found, "an added node");
        let path = "/etc/etcd-client/ssl/etcd-k8s-client.key";
        assert_eq!(found, [format!("{path} already exists on 10.0.2.11")]);
        let mut theirs = host(&desired());
        theirs.owner.as_mut().expect("an owner").id = "another".to_owned();
        for stage in [CheckStage::Read, CheckStage::Change, CheckStage::Creation] {
            assert_eq!(summaries(stage, theirs.clone()).len(), 1, "{stage:?}");
        }
        let mut forgotten = host(&desired());
        forgotten.owner = None;
        assert_eq!(summaries(CheckStage::Read, forgotten).len(), 1);
    }

    #[test]
    fn a_repeated_plan_leaves_the_refusal_of_a_replacement_to_the_apply() {
        let mut deposed = host(&desired());
        deposed.owner.as_mut().expect("an owner").id = "another".to_owned();
        let mut view = View::of(desired(), observation_of(deposed));
        assert!(Desired::check(CheckStage::PlanCreation, &view).has_errors());
        view.may_hide_deposed = true;
        let diagnostics = Desired::check(CheckStage::PlanCreation, &view);
        assert!(!diagnostics.has_errors() && diagnostics.0.len() == 1, "{diagnostics:?}");
    }

    #[test]
    fn a_client_cannot_have_the_name_of_a_peer() {
        let mut config = config();
        config.sans = ["0123456789abcdef.k8s.peer.ETCD.internal"].into_iter().collect();
        assert_eq!(validate(&config)[0].summary, "Reserved name in sans");
    }

    #[test]
    fn an_external_ca_requires_a_common_name() {
        let Desired { cluster, mut issuer, .. } = desired();
        issuer.directory.clear();
        let (mut config, mut diagnostics) = (config(), Diagnostics::default());
        assert!(
            Desired::read(
                &config,
                cluster.clone(),
                issuer.clone(),
                Roots::default(),
                &mut diagnostics
            )
            .is_some()
        );
        config.common_name = "".into();
        assert_eq!(
            Desired::read(&config, cluster, issuer, Roots::default(), &mut diagnostics),
            None
        );
        assert_eq!(diagnostics.0[0].summary, "An external step-ca requires a common name");
    }
}
