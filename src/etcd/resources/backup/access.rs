//! Has a host save a change of access in the buckets of its cluster (ADR 35).

use std::time::Duration;

use host::{proto::SaveAccessRequest, rpc};
use model::{Diagnostic, Diagnostics};
use planner::name::{Name, NodeKey};
use runtime::diagnostics::sentence;
use tokio::time::timeout;

use crate::remote::hosts::Hosts;

const TIMEOUT: Duration = Duration::from_secs(20);

/// Asks these hosts in turn until one has saved the change. The change is in effect already, so a
/// failure is a warning.
pub(crate) async fn save(hosts: &Hosts, keys: Vec<&NodeKey>, name: &Name, id: &str) -> Diagnostics {
    let mut failure = None;
    for key in keys {
        let request = SaveAccessRequest { cluster_id: id.to_owned() };
        let call = hosts.call(key, "SaveAccess", rpc!(save_access, request));
        match timeout(TIMEOUT, call).await {
            Ok(Ok(saved)) if saved.schedules > 0 => return Diagnostics::new(),
            // The host has no schedule, or is not known to have one.
            Ok(Ok(_)) => {}
            Ok(Err(error)) if error.is_unreachable() => {}
            Ok(Err(error)) => failure = Some(error.line()),
            Err(_) => failure = Some(format!("saving it timed out after {} s", TIMEOUT.as_secs())),
        }
    }
    failure.map_or_else(Diagnostics::new, |why| {
        let detail = format!(
            "{} The change is in effect, but a recovery on new hosts would revert it until the \
             next backup succeeds.",
            sentence(&why)
        );
        let hint =
            format!("Run `terraform-provider-etcd backup {name}` when the bucket is available.");
        Diagnostic::warning("The change of access was not saved in the bucket", detail)
            .with_hint(hint)
            .into()
    })
}
