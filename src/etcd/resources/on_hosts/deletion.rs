//! Deletion protection, and the removal of a resource from its hosts.

use futures::future::join_all;
use host::{SshTarget, proto::RemoveRequest, rpc};
use model::{Attr, Diagnostic, Diagnostics, Path};
use planner::{
    config::{common::Common, timeouts::Operation},
    lifecycle::{
        leave::AsOf,
        on_hosts::{OnHosts, OnHostsExt as _},
    },
};
use runtime::diagnostics::ToDiagnostic;

use crate::{clock::now_ms, config::ssh::ssh_command, context::Context, remote::hosts::Hosts};

/// Whether `deletion_protection` is enabled, as it is by default.
pub(crate) fn is_protected(protection: &Attr<bool>) -> bool {
    *protection != false.into()
}

/// Returns an error if `deletion_protection` is enabled.
pub(crate) fn protected(protection: &Attr<bool>, name: &Attr<String>, what: &str) -> Diagnostics {
    if !is_protected(protection) {
        return Diagnostics::new();
    }
    let name = name.or_default();
    Diagnostic::error(
        format!("The {what} {name} is protected from deletion"),
        "Nothing was changed.",
    )
    .with_hint(
        "To destroy it, set deletion_protection = false, apply, and then destroy. If the plan \
             replaces it unexpectedly, remove the -replace option, or run the `untaint` command \
             on the resource. If you have renamed it, add a `moved` block from its previous \
             address to the new one.",
    )
    .at(Common::DELETION_PROTECTION)
    .into()
}

/// Removes a resource from all of its hosts. After an error, calling it again resumes the removal.
/// `kept_data_note` is added to the warning about retained data.
pub(crate) async fn remove(
    hosts: &Hosts,
    state: &Common,
    desired: &impl OnHosts,
    kept_data_note: &str,
) -> Diagnostics {
    let owner = &desired.owner();
    let id = state.id.as_deref().unwrap_or_default();
    let limit = state.timeouts.limit(Operation::Delete);
    let delete_data = state.delete_data.is_true();
    let forget = state.forget_unreachable.is_true();
    let removals = hosts.keys().map(|key| {
        let request = RemoveRequest {
            owner: owner.to_owned(),
            id: id.to_owned(),
            delete_data,
            now_ms: now_ms(),
        };
        let removal = hosts.call(key, "Remove", rpc!(remove, request));
        async move { (key, tokio::time::timeout(limit, removal).await) }
    });
    let mut diagnostics = Diagnostics::new();
    let mut kept = Vec::new();
    let mut forgotten = Vec::new();
    for (key, removal) in join_all(removals).await {
        let host = hosts.target(key).host.as_str();
        match removal {
            Ok(Ok(response)) => kept.extend(response.kept.into_iter().map(|path| (host, path))),
            Ok(Err(error)) if forget && error.is_unreachable() => {
                forgotten.push(hosts.target(key));
            }
            Ok(Err(error)) => {
                let mut diagnostic = error.diagnostic(format!("Deleting from {host} failed"));
                if error.is_unreachable() {
                    diagnostic.add_line(
                        "If the host is permanently lost, set forget_unreachable = true and \
                         apply. If you were destroying the resource, then run the destroy again.",
                    );
                }
                diagnostics.push(diagnostic);
            }
            Err(_) => {
                diagnostics.error(
                    Path::NONE,
                    format!("Deleting from {host} timed out"),
                    format!(
                        "The deletion did not finish within {} s. Run the destroy again to resume \
                         it.",
                        limit.as_secs()
                    ),
                );
            }
        }
    }
    let what = if delete_data {
        "delete_data deletes only the copies that the host has recorded for this resource."
    } else {
        "It was moved aside."
    };
    diagnostics.extend(warn_kept(owner, &format!("{what}{kept_data_note}"), &kept));
    diagnostics.0.extend(warn_forgotten(hosts.context(), desired, id, &forgotten));
    diagnostics
}

/// The warning of a resource that stays on these unreachable hosts.
pub(super) fn warn_forgotten(
    context: &Context,
    desired: &impl OnHosts,
    id: &str,
    hosts: &[&SshTarget],
) -> Option<Diagnostic> {
    let logins: Vec<_> = hosts.iter().map(|target| (&*target.host, as_root(target))).collect();
    context.dead_hosts.lock().forget(
        (&desired.owner(), id),
        desired.removed_with_owner().as_deref(),
        &logins,
        AsOf(now_ms()),
    )
}

/// One warning for the data on all hosts. Its summary names the owner, because Core shows only the
/// first of several warnings with the same summary.
fn warn_kept(owner: &str, cause: &str, paths: &[(&str, String)]) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    if !paths.is_empty() {
        let detail = format!("{cause} Delete it when you no longer need it:\n{}", by_host(paths));
        diagnostics.warning(Path::NONE, format!("Data of {owner} is kept"), detail);
    }
    diagnostics
}

/// The start of a command that runs as root on a host.
fn as_root(target: &SshTarget) -> String {
    let sudo = if target.user() == "root" { "" } else { " sudo" };
    ssh_command(target) + sudo
}

/// The CLI does not wrap indented lines.
fn by_host(entries: &[(&str, String)]) -> String {
    let lines: Vec<String> =
        entries.iter().map(|(host, text)| format!("  {host}: {text}")).collect();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(diagnostics: &Diagnostics) -> Vec<String> {
        let texts = diagnostics
            .iter()
            .map(|diagnostic| format!("{}: {}", diagnostic.summary, diagnostic.detail()));
        texts.collect()
    }

    #[test]
    fn one_warning_lists_the_kept_data_of_all_hosts() {
        let paths = [("a", "/deleted/1".to_owned()), ("b", "/deleted/2".to_owned())];
        assert_eq!(
            texts(&warn_kept("etcd_cluster/k8s", "It was moved aside.", &paths)),
            ["Data of etcd_cluster/k8s is kept: It was moved aside. \
              Delete it when you no longer need it:\n  a: /deleted/1\n  b: /deleted/2"]
        );
        assert_eq!(texts(&warn_kept("etcd_cluster/k8s", "", &[])), [""; 0]);
    }
}
