//! All checks of a client certificate, each with the moments at which it runs.

use super::desired::Desired;
use crate::{
    admission,
    check::{self, ALL_WRITES, CREATIONS, Check, JOINS, Stage, row},
    on_hosts, place,
    problem::Problems,
};

/// All that is known when something is decided about a client certificate.
pub type View = on_hosts::View<Desired>;

/// What stands against it at this moment, and what a person should know of it.
pub(super) fn check(stage: Stage, view: &View) -> Problems {
    check::run(&CHECKS, stage, view)
}

const CHECKS: [Check<View>; 10] = [
    row(&[Stage::PlanChange], refuse),
    // Not at plan: the same apply may make the new machine.
    row(&[Stage::Change], on_hosts::refuse_unseen_successors),
    row(CREATIONS, admission::admit),
    row(JOINS, admission::admit_joining),
    row(CREATIONS, on_hosts::warn_resumed),
    // Hosts may have changed since the plan.
    row(ALL_WRITES, is_free),
    row(ALL_WRITES, can_read),
    row(ALL_WRITES, lies_safely),
    row(&[Stage::Read, Stage::Removal], |view, problems| {
        let (name, path) = (&view.wanted.name, &view.wanted.certificate_file);
        on_hosts::refuse_forgotten(view, &format!("Client certificate {name}"), path, problems);
    }),
    row(&[Stage::Read, Stage::Change], on_hosts::refuse_another),
];

/// Changes that would leave files behind on hosts.
fn refuse(view: &View, problems: &mut Problems) {
    let (Some(before), wanted) = (&view.before, &view.wanted) else {
        return;
    };
    let names = [("name", before.name.as_str(), wanted.name.as_str())].into_iter();
    let paths = before.paths().into_iter().zip(wanted.paths());
    let paths = paths.map(|((attribute, is), (_, should))| (attribute, is, should));
    for (attribute, is, should) in names.chain(paths).filter(|(_, is, should)| is != should) {
        problems.error(
            &[attribute],
            format!("{attribute} cannot change"),
            format!(
                "It is \"{is}\" and would be \"{should}\", and services on the hosts read the former files. Nothing was \
                 changed.\nHint: Make a second certificate, let services use it, and destroy this one."
            ),
        );
    }
}

/// Files of others stay as they are.
fn is_free(view: &View, problems: &mut Problems) {
    let desired = &view.wanted;
    for (key, node) in &desired.nodes {
        let host = view.seen.host(key).filter(|host| host.owner.is_none());
        let taken = |path: &str| host.is_some_and(|host| host.files.contains_key(path));
        for (attribute, path) in desired.paths().into_iter().filter(|(_, path)| taken(path)) {
            problems.error(
                &[attribute],
                format!("{path} on {} is there already", node.host),
                "It was not made for this certificate. Choose another place, or remove it. Nothing was changed.",
            );
        }
    }
}

/// Is there a user to own the key?
fn can_read(view: &View, problems: &mut Problems) {
    let user = &view.wanted.user;
    for (key, node) in &view.wanted.nodes {
        let host = view.seen.host(key);
        if user != "root" && host.is_some_and(|host| !host.users.contains(user)) {
            problems.error(
                &["user"],
                format!("There is no user {user} on {}", node.host),
                "The key belongs to the user of the service that reads it. Install that service first. Nothing was changed.",
            );
        }
    }
}

/// Root writes at the paths by their names.
fn lies_safely(view: &View, problems: &mut Problems) {
    for (key, node) in &view.wanted.nodes {
        if let Some(host) = view.seen.host(key) {
            for (attribute, path) in view.wanted.paths() {
                place::is_roots(attribute, path, &node.host, host, problems);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_client_certificate::fixture::{bare, config, desired, host, problems, seen},
        facts::{FileFact, HostFacts},
    };

    fn told(stage: Stage, host: HostFacts) -> Vec<String> {
        let view = View::of(desired(), seen(host));
        let problems = check(stage, &view).0.into_iter();
        problems.map(|problem| problem.summary).collect()
    }

    #[test]
    fn a_certificate_that_is_well_passes_at_every_moment() {
        for stage in [
            Stage::PlanChange,
            Stage::Change,
            Stage::Read,
            Stage::Removal,
        ] {
            assert_eq!(told(stage, host(&desired())), Vec::<String>::new());
        }
        assert_eq!(told(Stage::Creation, bare()), Vec::<String>::new());
    }

    #[test]
    fn root_writes_only_where_nobody_else_does() {
        let mut host = bare();
        let directory = FileFact {
            user: "kube".to_owned(),
            mode: 0o755,
            ..FileFact::default()
        };
        host.files.insert("/etc/etcd-client".to_owned(), directory);
        let found = told(Stage::Creation, host);
        assert_eq!(found.len(), 3, "{found:?}");
        assert_eq!(
            found[0],
            "/etc/etcd-client on 10.0.2.11 is not root's alone"
        );
    }

    #[test]
    fn files_of_others_and_other_certificates_are_left_alone() {
        let mut taken = bare();
        taken.files.insert(desired().key_file, FileFact::default());
        let found = told(Stage::Creation, taken.clone());
        assert_eq!(told(Stage::Change, taken), found, "a node that is added");
        let path = "/etc/etcd-client/ssl/etcd-k8s-client.key";
        assert_eq!(found, [format!("{path} on 10.0.2.11 is there already")]);
        let mut theirs = host(&desired());
        theirs.owner.as_mut().expect("an owner").id = "another".to_owned();
        for stage in [Stage::Read, Stage::Change, Stage::Creation] {
            assert_eq!(told(stage, theirs.clone()).len(), 1, "{stage:?}");
        }
        let mut forgotten = host(&desired());
        forgotten.owner = None;
        assert_eq!(told(Stage::Read, forgotten).len(), 1);
    }

    #[test]
    fn a_client_cannot_have_the_name_of_a_peer() {
        let mut config = config();
        config.sans = vec!["0123456789abcdef.k8s.peer.ETCD.internal".to_owned()];
        assert_eq!(
            problems(&config)[0].summary,
            "A name that lets into something else"
        );
    }

    #[test]
    fn a_ca_that_others_run_is_refused_before_any_host_is_touched() {
        let (
            Desired {
                cluster,
                mut issuer,
                ..
            },
            mut problems,
        ) = (desired(), Problems::default());
        issuer.directory.clear();
        assert_eq!(
            Desired::read(&config(), cluster, issuer, &mut problems),
            None
        );
        assert_eq!(
            problems.0[0].summary,
            "The CA of this cluster is not managed here"
        );
    }
}
