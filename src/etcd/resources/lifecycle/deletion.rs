//! Deletion protection, and the removal of a resource from its hosts.

use futures::future::join_all;
use host::proto::RemoveRequest;
use model::{Attr, Path, Problem, Problems};
use planner::{
    config::{common::Common, timeouts::Operation},
    etcd_cluster::names,
};
use runtime::diagnostics::ToProblem;

use crate::{clock::now_ms, remote::hosts::Hosts};

/// Returns an error if `deletion_protection` is enabled.
pub(crate) fn protected(protection: &Attr<bool>, name: &Attr<String>, what: &str) -> Problems {
    if *protection == false.into() {
        return Problems::new();
    }
    let name = name.or_default();
    Problem::error(
        format!("The {what} {name} is protected from deletion"),
        "Nothing was changed.",
    )
    .with_hint(
        "To destroy it, set deletion_protection = false, apply, and \
         then destroy. If the plan replaces it unexpectedly, remove the -replace option, or run \
         the `untaint` command on the resource. If you have renamed it, add a `moved` block \
         from its previous address to the new one.",
    )
    .at(Common::DELETION_PROTECTION)
    .into()
}

/// Removes a resource from all of its hosts. After an error, calling it again resumes the removal.
/// `holds` is added to the warning about retained data.
pub(crate) async fn remove(hosts: &Hosts, state: &Common, owner: &str, holds: &str) -> Problems {
    let (id, limit) = (
        state.id.as_deref().unwrap_or_default(),
        state.timeouts.limit(Operation::Delete),
    );
    let delete_data = state.delete_data.is_true();
    let forget = state.forget_unreachable.is_true();
    let removals = hosts.keys().map(|key| {
        let request = RemoveRequest {
            owner: owner.to_owned(),
            id: id.to_owned(),
            delete_data,
            now_ms: now_ms(),
        };
        let removal = hosts.call(key, "Remove", |mut client| async move {
            client.remove(request).await
        });
        async move { (key, tokio::time::timeout(limit, removal).await) }
    });
    let mut diagnostics = Problems::new();
    // Core shows only the first of several warnings with the same summary, so these name the owner.
    for (key, removal) in join_all(removals).await {
        let host = &hosts.target(key).host;
        match removal {
            Ok(Ok(response)) => {
                for kept in response.kept {
                    tracing::info!(host, path = kept, "data was moved aside");
                    diagnostics.warning(Path::NONE, format!("Data of {owner} is kept on {host}"), format!(
                            "It was moved to {kept}.{holds} Delete it when you no longer need it."
                        ));
                }
            }
            Ok(Err(error)) if forget && error.is_unreachable() => diagnostics.warning(Path::NONE, format!("Host {host} of {owner} was forgotten"), format!("The host is unreachable ({}). Its files and units were not removed, and the \
                     units will start if it comes back.", error.line())).hint(format!("If the host comes back, run this \
                     command on it:\n  {}", names::leave_command(owner, id))),
            Ok(Err(error)) => {
                let mut diagnostic = error.problem(format!("Deleting from {host} failed"));
                if error.is_unreachable() {
                    diagnostic.add_line("If the host is permanently lost, set forget_unreachable = true and \
                         apply. If you were destroying the resource, then run the destroy again.",
                    );
                }
                diagnostics.push(diagnostic);
            }
            Err(_) => { diagnostics.error(Path::NONE, format!("Deleting from {host} timed out"), format!(
                    "The deletion did not finish within {} s. Run the destroy again to resume it.",
                    limit.as_secs()
                )); },
        }
    }
    diagnostics
}
