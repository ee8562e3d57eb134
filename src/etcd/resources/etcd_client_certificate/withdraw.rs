//! Ends the access of the client certificates that an update or a destroy withdraws.

use std::time::Duration;

use futures::{FutureExt as _, future::join};
use model::Diagnostics;
use planner::{
    etcd_client_certificate::{Config, Desired, withdrawal},
    observation::observed::Observed,
};
use tf_plugin::provider::Change;
use tokio::time::timeout;

use super::EtcdClientCertificate;
use crate::{
    on_hosts::{Target, remove_from_hosts},
    pki::revocation,
};

/// Revokes what the update has withdrawn, and drops that from `observed`.
pub(super) async fn after_update(
    target: &Target<Desired>,
    change: &Change<Config>,
    observed: &mut Observed,
) -> Diagnostics {
    let Change { prior, planned, .. } = change;
    let desired = &target.desired;
    let serials = withdrawal::withdrawn(desired, observed);
    if serials.is_empty() {
        return Diagnostics::new();
    }
    // The previous certificates are valid only for the previous cluster, which may be gone.
    let has_other_cluster =
        prior.cluster.or_default().client_name != planned.cluster.or_default().client_name;
    let cluster = if has_other_cluster { &prior.cluster } else { &planned.cluster };
    let context = target.hosts.context();
    let revoked = revocation::revoke(context, cluster, serials.clone(), has_other_cluster).await;
    if revoked.is_ok() {
        observed.holdings.retain(|holding| !serials.contains(&holding.serial));
    }
    revoked.unwrap_or_else(|errors| errors)
}

/// How long the hosts can delay the revocation. One of them may be compromised.
const REMOVAL_HEAD_START: Duration = Duration::from_secs(15);

/// Deletes the files before it revokes. If the destroy is interrupted and the resource is kept, no
/// host then has a revoked certificate that looks valid.
pub(super) async fn remove(
    target: &Target<Desired>,
    state: &Config,
    known: &Observed,
) -> Result<Diagnostics, Diagnostics> {
    let desired = &target.desired;
    let removal = remove_from_hosts::<EtcdClientCertificate>(target, state, Diagnostics::new());
    let removal = removal.boxed().shared();
    let _ = timeout(REMOVAL_HEAD_START, removal.clone()).await;
    let revoke = async {
        if !desired.revokes() {
            return Ok(Diagnostics::new());
        }
        let (context, serials) = (target.hosts.context(), withdrawal::all(desired, known));
        revocation::revoke(context, &state.cluster, serials, known.is_cluster_disposable).await
    };
    let (removed, revoked) = join(removal, revoke).await;
    let is_revoked_early = removed.is_err() && revoked.is_ok() && desired.revokes();
    let found =
        [removed, revoked].into_iter().flat_map(|one| one.unwrap_or_else(|errors| errors).0);
    let mut warnings = Diagnostics(found.collect());
    warnings.0.extend(is_revoked_early.then(revocation::warn_already_revoked));
    if warnings.has_errors() { Err(warnings) } else { Ok(warnings) }
}
