//! `etcd-node etcdctl`: runs etcdctl with the endpoint and the certificate of a cluster's member.

use std::{os::unix::process::CommandExt as _, path::Path, process::Command};

use formats::etcd::member::{cluster_of, is_run_by_another_tool};

use super::local;
use crate::{failure::Failed, files::root::Root, proto::EtcdQuery, state::ledger::Ledger};

/// Replaces this process with etcdctl, so it returns only a failure.
pub(crate) fn run(cluster: &str, arguments: &[String]) -> Failed {
    let root = Root::host();
    match local::ledger(&root).and_then(|ledger| find(&root, &ledger, cluster)) {
        Ok((binary, query)) => {
            let error = command(&binary, &query, arguments).exec();
            Failed::io("running", Path::new(&binary), &error)
        }
        Err(failed) => failed,
    }
}

/// The cluster's etcdctl, and how it connects.
fn find(root: &Root, ledger: &Ledger, cluster: &str) -> Result<(String, EtcdQuery), Failed> {
    let mut owners = ledger.owners.iter();
    let found =
        owners.find(|(name, _)| cluster_of(name).is_some_and(|one| one.as_str() == cluster));
    let (name, owner) = found.ok_or_else(|| {
        Failed::invalid(cluster, format!("cluster {cluster} has no member on this host"))
            .hint("`etcd-node status` lists the clusters here.")
    })?;
    if is_run_by_another_tool(&owner.manifest) {
        return Err(Failed::invalid(
            cluster,
            format!("another tool still runs the member of {cluster}"),
        )
        .hint("Use etcdctl with that tool's certificates until the takeover has converged."));
    }
    let installed = ledger.shared.iter().filter(|(_, shared)| shared.owners.contains(name));
    let binary = installed
        .map(|(path, _)| path)
        .rfind(|path| path.starts_with("/opt/etcd/") && path.ends_with("/etcdctl"));
    let query = owner.items.keys().find_map(|path| local::advertised(root, owner, path));
    binary.cloned().zip(query).ok_or_else(|| {
        Failed::invalid(cluster, format!("the files of the member of {cluster} are incomplete"))
            .hint("An apply repairs them. Until then, use another member's host.")
    })
}

/// A flag that the user passes replaces the default. The matching `ETCDCTL_` variables are removed,
/// because they may be left from another cluster.
#[expect(clippy::disallowed_methods, reason = "it replaces this process")]
fn command(binary: &str, query: &EtcdQuery, arguments: &[String]) -> Command {
    let mut command = Command::new(binary);
    for (name, value) in [
        ("endpoints", &query.endpoint),
        ("cacert", &query.ca_path),
        ("cert", &query.certificate_path),
        ("key", &query.key_path),
    ] {
        let flag = format!("--{name}");
        if arguments.iter().all(|argument| argument.split('=').next() != Some(&flag)) {
            command.arg(format!("{flag}={value}"));
        }
        command.env_remove(format!("ETCDCTL_{}", name.to_uppercase()));
    }
    command.args(arguments);
    command
}
